/* base/http/transfer.h - a request that turns out to be large, such as a download or a server-side copy. */
#ifndef BASE_HTTP_TRANSFER_H
#define BASE_HTTP_TRANSFER_H

#include "base/http/http.h"

/* Before the first of 'bytes' is read. A large read may queue for minutes, and must not keep the seat of a small
 * request meanwhile (turn.h). */
WAITS void http_begin_transfer(struct http_request *rq, uint64_t bytes);

#endif
