/* base/http/plain.h - requests without TLS on the public ports: whether they are served, and who sends them.
 *
 * Like the log, this is the process's. Any loop. */
#ifndef BASE_HTTP_PLAIN_H
#define BASE_HTTP_PLAIN_H

#include "base/http/http.h"

enum http_plain {
    HTTP_PLAIN_REFUSED,
    HTTP_PLAIN_LOOPBACK, /* Served only to clients that connect from a loopback address. */
    HTTP_PLAIN_ALLOWED,
    HTTP_PLAIN_UNASKED, /* Served, since clients of an earlier release need it, but no operator has chosen that. */
    HTTP_PLAIN_MODES
};
extern const char *const http_plain_names[HTTP_PLAIN_MODES];
/* A name that this release does not know refuses. */
enum http_plain http_plain_parse(struct slice name);

/* 'exposed': the ports can be reached from other machines. */
void http_plain_set(enum http_plain mode, bool exposed);
enum http_plain http_plain_mode(void);
bool http_plain_serves_all(void);
/* Do the URLs that clients are given say http://, although there may be a certificate? */
bool http_plain_is_usual(void);

/* From now on the server tells TLS from plain HTTP by a connection's first byte. Before it listens. */
void http_server_share_port(struct http_server *server);
/* Lists the sender of a request that was served without TLS. */
void http_plain_count(const struct http_request *rq);

enum { HTTP_PLAIN_CLIENTS_MAX = 128, HTTP_PLAIN_TEXT_MAX = 68 };
struct http_plain_client {
    char address[CONN_ADDRESS_MAX];
    char user[HTTP_PLAIN_TEXT_MAX];  /* Its ID; "": no request named one. */
    char agent[HTTP_PLAIN_TEXT_MAX]; /* Of a recent request; printable. */
    uint64_t requests;
    int64_t last_s; /* Since 1970. */
};
/* Returns their number. A further client replaces the one that was seen longest ago. */
uint32_t http_plain_list(struct http_plain_client ret[HTTP_PLAIN_CLIENTS_MAX]);

#endif
