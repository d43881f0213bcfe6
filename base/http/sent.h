/* base/http/sent.h - how much of an answer has left. */
#ifndef BASE_HTTP_SENT_H
#define BASE_HTTP_SENT_H

#include "base/http/http.h"

uint64_t http_reply_sent(const struct http_request *rq); /* Bytes written to the client, with the head. */

#endif
