/* base/conn_tcp.h - how the kernel queues what a TCP connection sends. */
#ifndef BASE_CONN_TCP_H
#define BASE_CONN_TCP_H

#include "base/conn.h"

/* In conn.c: the kernel's <linux/tcp.h> clashes with the headers that conn_private.h needs. */
int conn_socket(const struct conn *conn);

/* Writes wait while the kernel holds so many bytes that it has not sent. Bytes in flight do not count. */
void conn_limit_unsent(struct conn *conn, int bytes);
/* The connection's packets go first in queueing disciplines with bands, such as pfifo_fast and fq. */
void conn_raise_priority(struct conn *conn);

#endif
