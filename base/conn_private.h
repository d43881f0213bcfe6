/* base/conn_private.h - what the files of conn share. Inside base/ only. */
#ifndef BASE_CONN_PRIVATE_H
#define BASE_CONN_PRIVATE_H

#include <netinet/in.h>
#include <openssl/ssl.h>
#include <sys/queue.h>
#include <sys/un.h>

#include "base/conn.h"
#include "base/env_kernel_private.h"

struct conn {
    struct kernel       *kernel;
    struct poller_fd     pfd;
    SSL                 *ssl;       /* NULL: plain. */
    bool                 member;    /* TLS between two nodes of a cluster. */
    bool                 failed;    /* TLS: no close_notify may follow an error. */
    bool                 cut;       /* conn_cut.h */
    bool                 ended;     /* conn_end() was called. */
    bool                 borrowed;  /* Another process goes on with the socket. */
    struct conn_tally   *received, *sent;   /* NULL: none is kept. */
    int64_t              patience;  /* During a write of conn_paced.h: how long the peer may take nothing, in ns. Else 0. */
    int                  extensions;   /* How many more times the peer gets 'patience', while memory lasts. */
    struct conn_pace    *pace;      /* Of conn_bulk.c; may be NULL. */
    uint32_t             calls;     /* Reads and writes since it last let others run. */
    struct sockaddr_storage peer;
    struct {                        /* Of conn_members.c. */
        LIST_ENTRY(conn) link;
        uint64_t         number;    /* 0: it is not listed. */
        X509            *peer;      /* NULL: it has shown none yet. */
        bool             established, is_rpc;
    } listed;
};

struct listener {
    struct kernel   *kernel;
    struct poller_fd pfd;
    uint32_t         users;     /* Tasks inside listener_accept(). */
    bool             freed;     /* By listener_free(); the last user frees the memory. */
    bool             kept;      /* The next process has it, too: its unix socket stays. */
    uint16_t         port;
    char             path[sizeof((struct sockaddr_un *)0)->sun_path];   /* Of a unix socket; else empty. */
    char             address[sizeof((struct sockaddr_un *)0)->sun_path + 8];   /* As given to listener_new(). */
    struct listener *next, *previous;   /* Of the process: heir.c. */
};

/* heir.c: the listeners of the process, and those that it inherited. heir_take() gives the socket that an earlier process had under
 * this address, or -1. */
void heir_add(struct listener *listener);
void heir_remove(struct listener *listener);
int  heir_take(const char *address, struct sockaddr_storage *ret_bound);
bool heir_release(const char *address);   /* Closes the inherited sockets on that port which nobody has taken. False: there is none. */

int conn_of_socket(struct kernel *kernel, int fd, const struct sockaddr_storage *peer, struct conn **ret_conn);   /* Owns 'fd'. */

/* Lets other tasks run now and then where a fast peer leaves nothing to wait for. */
WAITS int conn_breathe(struct conn *conn, int64_t deadline);
/* As conn_write(), but without TLS it does not wait for room once 'least' bytes have gone. */
WAITS int conn_write_at_least(struct conn *conn, const struct iovec *iov, int count, size_t least, int64_t deadline, size_t *ret_sent);

/* conn_paced.c. Waits for room in the socket: until the deadline, or without one as 'patience' says. */
WAITS int conn_wait_writable(struct conn *conn, int64_t deadline);

/* conn_address.c. Parses a numeric "ADDR:PORT" or "[V6]:PORT"; -EINVAL. */
int  address_parse(const char *text, struct sockaddr_storage *ret_address, socklen_t *ret_size);
void address_format(const struct sockaddr_storage *address, char *ret_text, size_t capacity);
bool address_global(const struct sockaddr_storage *address);   /* One of the Internet's. */
enum { ADDRESS_RESULTS_MAX = 8 };
/* As address_parse(), and asks the resolver (on a worker) about names. */
WAITS int address_resolve(struct env *env, const char *text, struct sockaddr_storage ret_addresses[ADDRESS_RESULTS_MAX],
                          uint32_t *ret_count);
socklen_t address_size(const struct sockaddr_storage *address);

/* conn_pass.c: as recv() and sendmsg(). */
ssize_t conn_tally_recv(struct conn_tally *tally, int fd, void *data, size_t capacity);
ssize_t conn_tally_send(struct conn_tally *tally, int fd, const struct msghdr *message);

/* conn_members.c: before a member's handshake; after it; and before any connection is freed. */
void conn_members_add(struct conn *conn);
void conn_members_note_handshake(struct conn *conn);
void conn_members_remove(struct conn *conn);

/* conn_tls.c */
WAITS int conn_tls_read(struct conn *conn, void *data, size_t capacity, int64_t deadline, size_t *ret_size);
WAITS int conn_tls_write(struct conn *conn, const struct iovec *iov, int count, int64_t deadline);
bool conn_tls_peer_closed(struct conn *conn);   /* When it hung up: is all read? */
void conn_tls_end(struct conn *conn);    /* Sends close_notify if that needs no waiting. */
void conn_tls_free(struct conn *conn);

#endif
