/* A request as its client made it, also when a trusted reverse proxy forwarded it. */
#ifndef BASE_HTTP_FORWARDED_H
#define BASE_HTTP_FORWARDED_H

#include "base/http/http.h"

enum { HTTP_PROXIES_MAX = 64 };

struct http_proxies {
    struct {
        uint8_t address[16]; /* IPv4 as mapped IPv6. */
        uint8_t bits;
    } range[HTTP_PROXIES_MAX];
    uint32_t count;
};
/* An address or a CIDR block. -E_SYNTAX, -E_LIMIT. */
int http_proxies_add(struct http_proxies *proxies, const char *text);

/* A job repeats its caller's request without a connection. These headers then stand for that connection. No client
 * can send them, since their names are no tokens. */
#define HTTP_JOB_ADDRESS "job address"
#define HTTP_JOB_SECURE "job is secure"

/* Without port or brackets. "": unknown, as when a proxy forwarded something that is no address. */
void http_client_address(const struct http_request *rq, char out[CONN_ADDRESS_MAX]);
bool http_is_secure(const struct http_request *rq);
/* Where links lead: "https://host:port". NULL: no memory. */
const char *http_origin(const struct http_request *rq, struct arena *arena);

/* The first two for a connection from `peer` ("address:port"). `proxies` may be NULL. */
bool http_proxies_trust(const struct http_proxies *proxies, const char *peer);
void http_forwarded_for(const struct http_request *rq, const struct http_proxies *proxies, const char *peer,
                        char out[CONN_ADDRESS_MAX]);

#endif
