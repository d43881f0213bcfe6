/* base/conn_pass.h - connections that pass to another process, over a unix socket of type SOCK_SEQPACKET. */
#ifndef BASE_CONN_PASS_H
#define BASE_CONN_PASS_H

#include "base/conn.h"

int conn_adopt(struct env *env, int fd, struct conn **ret_conn); /* Non-blocking. Owns it, also on failure. */
/* Sends a copy of a connection without TLS, and a note. -EAGAIN: the channel is full. */
int conn_pass(int channel, const struct conn *conn, const void *note, size_t size);
/* -E_CLOSED: the sender has ended. -EBADMSG: this one was lost, and others may follow. */
WAITS int conn_take(struct conn *channel, void *ret_note, size_t size, struct conn **ret_conn);
bool conn_hung_up(const struct conn *conn); /* The peer has ended its side, though bytes may be unread. */

#endif
