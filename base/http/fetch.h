/* base/http/fetch.h - GET of an outside URL that a tenant chose, with libcurl.
 *
 * The caller's guard sees every address just before a socket is opened to it, so neither DNS answers nor
 * redirects get around it. Proxy settings in the environment are ignored for the same reason. Servers are
 * verified against the system's CAs, or those in SSL_CERT_FILE. */
#ifndef PROXY_HTTP_FETCH_H
#define PROXY_HTTP_FETCH_H

#include "base/http/exchange.h"

enum { HTTP_FETCH_URL_MAX = HTTP_EXCHANGE_URL_MAX };

struct http_fetch {
    /* The guard; runs on a worker thread. 'origin' is the URL's "host:port" and 'address' what it resolved
     * to, as "203.0.113.5:80". 'global': that is a public unicast address. */
    bool (*allowed)(void *ctx, const char *origin, const char *address, bool global);
    /* Receives the body in pieces. An error ends the fetch. */
    WAITS int (*take)(void *ctx, struct slice bytes, struct error *err);
    /* Asked all along, also while nothing arrives. False ends the fetch with -ENOENT. May be NULL. */
    bool (*wanted)(void *ctx);
    void *ctx;
    int redirects_max;
    int64_t deadline;
};

/* 0: the whole body of a 200 was taken. -EINVAL: bad URL; -E_FORBIDDEN: refused by the guard; -ETIMEDOUT;
 * -E_UNAVAILABLE: any other failure. Errors name only the origin: a query may hold a signature. */
WAITS int http_fetch(struct env *env, const char *url, const struct http_fetch *fetch, struct error *err);
/* For guards: is 'origin' in an operator's list "host:port host:port"? 'origins' may be NULL. */
bool http_fetch_listed(const char *origins, const char *origin);

#endif
