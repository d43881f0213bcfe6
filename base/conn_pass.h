/* base/conn_pass.h - connections that pass to another process, over a unix socket. */
#ifndef BASE_CONN_PASS_H
#define BASE_CONN_PASS_H

#include <sys/socket.h>

#include "base/conn.h"

int conn_adopt(struct env *env, int fd, struct conn **ret_conn); /* Non-blocking. Owns it, also on failure. */
/* Sends a copy of a connection without TLS, and a note, over a SOCK_SEQPACKET. -EAGAIN: the channel is full. */
int conn_pass(int channel, const struct conn *conn, const void *note, size_t size);
/* -E_CLOSED: the sender has ended. -EBADMSG: this one was lost, and others may follow. */
WAITS int conn_take(struct conn *channel, void *ret_note, size_t size, struct conn **ret_conn);
bool conn_hung_up(const struct conn *conn);    /* The peer has ended its side, though bytes may be unread. */
bool conn_has_unread(const struct conn *conn); /* In the socket. Both also work on a detached connection. */

/* As conn_pass(), over a stream and with a file. The sender keeps the connection for later. */
int conn_lend(struct conn *channel, const struct conn *conn, int file, const void *note, size_t size);
/* conn_shutdown() of a borrowed connection does not reach the peer. -EBADMSG: the note came without both. */
WAITS int conn_borrow(struct conn *channel, void *ret_note, size_t size, int64_t deadline,
                      struct conn **ret_conn, int *ret_file);

/* Counts the bytes of one direction, from zeroed memory. The kernel stores each call's result here before the call
 * returns. So in shared memory that is locked, the count is exact whenever the process is killed. */
struct conn_tally {
    struct conn_call {
        _Atomic uint64_t before;
        struct mmsghdr message;
    } calls[2]; /* One keeps the total while the other is prepared. */
};
void conn_keep_tally(struct conn *conn, struct conn_tally *received,
                     struct conn_tally *sent); /* Without TLS. */
uint64_t conn_tally_total(const struct conn_tally *tally);

#endif
