/* base/conn_cut.h - tells the two causes of -ECONNRESET on a TLS connection apart. */
#ifndef BASE_CONN_CUT_H
#define BASE_CONN_CUT_H

#include "base/conn.h"

/* The last read has met an orderly end of TCP without the goodbye of TLS, and no reset. */
bool conn_tls_was_cut(const struct conn *conn);

#endif
