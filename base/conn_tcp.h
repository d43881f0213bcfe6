/* base/conn_tcp.h - how the kernel queues what a TCP connection sends. */
#ifndef BASE_CONN_TCP_H
#define BASE_CONN_TCP_H

#include "base/conn.h"

/* In conn.c: the kernel's <linux/tcp.h> clashes with the headers that conn_private.h needs. */
int conn_socket(const struct conn *conn);

enum { CONN_UNSENT_BYTES_MAX = 256 * 1024 }; /* Of an accepted connection. */
/* Writes wait while the kernel holds so many bytes that it has not sent. Bytes in flight do not count. */
void conn_limit_unsent(struct conn *conn, int bytes);
/* The connection's packets go first in queueing disciplines with bands, such as pfifo_fast and fq. */
void conn_raise_priority(struct conn *conn);

/* Limits what the peer may have in flight. Returns the former limit. */
int conn_limit_window(struct conn *conn, int bytes);

/* Grows the receive buffer for at least 'bytes', as far as net.ipv4.tcp_rmem allows. */
void conn_grow_receive_buffer(struct conn *conn, int bytes);
/* Stops or resumes the kernel's growing of that buffer. Has no effect before Linux 5.14. */
void conn_lock_receive_buffer(struct conn *conn, bool locked);

struct tcp_progress {
    uint64_t acked;       /* Bytes since the connection began. */
    uint64_t lost;        /* Bytes that were sent in vain, at least. */
    uint32_t unacked;     /* Written bytes, sent or not. */
    uint32_t peer_window; /* So many of them have room at the peer. */
    uint32_t segment_bytes;
    int64_t round_trip_min; /* Of the last minutes, in ns. */
};
bool conn_read_progress(const struct conn *conn,
                        struct tcp_progress *ret_progress); /* False: the kernel does not tell. */

struct tcp_arrivals {
    uint32_t out_of_order; /* Packets since the connection began. */
    uint32_t free_bytes;   /* Roughly, in the receive buffer. */
};
struct tcp_arrivals conn_read_arrivals(const struct conn *conn); /* Zeros where the kernel does not tell. */

/* Is the peer on this machine's own network stack, with no link between? */
bool conn_is_loopback(const struct conn *conn);

#endif
