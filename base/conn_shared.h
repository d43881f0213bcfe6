/* base/conn_shared.h - for a port that speaks TLS to some clients and not to others. */
#ifndef BASE_CONN_SHARED_H
#define BASE_CONN_SHARED_H

#include "base/conn.h"

/* As tls_new_server(), but the certificate's file may appear later. Handshakes fail until then. */
int tls_new_awaiting_server(const struct tls_options *options, struct tls **ret_tls, struct error *err);
/* Waits for the first byte, and leaves it unread. Errors as conn_wait_readable(). */
WAITS int conn_await_greeting(struct conn *conn, int64_t deadline, bool *ret_tls);
/* Unlike conn_is_loopback(), false for a client on this machine that connects to one of its other addresses. */
bool conn_has_loopback_peer(const struct conn *conn);

#endif
