/* base/http/exchange.h - requests to servers outside the cluster, with libcurl.
 *
 * The caller's guard sees every address just before a socket is opened to it, so DNS answers do not get around
 * it. For the same reason redirects are not followed, and proxy settings in the environment are ignored.
 * Only a command's session has no guard. */
#ifndef BASE_HTTP_EXCHANGE_H
#define BASE_HTTP_EXCHANGE_H

#include <sys/socket.h>

#include "base/env.h"
#include "base/text.h"

enum {
    HTTP_EXCHANGE_URL_MAX = 16 * 1024,
    HTTP_EXCHANGE_HEAD_MAX = 256 * 1024 /* Bytes of an answer's headers. */
};

/* A kept-alive connection. It belongs to the loop of its env, and serves one task at a time. */
struct http_session;

struct http_session_options {
    /* The guard; runs on a worker thread. 'origin' is the URL's "host:port". */
    bool (*allowed)(void *ctx, const char *origin, const struct sockaddr_storage *address);
    void *ctx;
    const char
        *ca; /* PEM; borrowed. NULL: the system's certificate authorities, or those in SSL_CERT_FILE. */
    bool system_too;     /* With 'ca': the authorities in the system's directory stay trusted. */
    const char *ca_file; /* Without 'ca': trusted beside the system's directory. May be NULL. */
    bool of_command;     /* The user names the server, so there is no guard, and proxy settings apply. */
};

/* The guard for servers that the operator names, which may have private addresses. What only this machine or its
 * link can reach, such as a metadata service, is refused; the loopback too, unless the URL names it itself. */
bool http_operator_guard(void *ctx, const char *origin, const struct sockaddr_storage *address);

struct http_session *http_session_new(struct env *env, const struct http_session_options *options);
struct http_session *http_session_free(struct http_session *session); /* Accepts NULL. */

#define HTTP_SIZE_UNKNOWN UINT64_MAX

struct http_exchange {
    const char *method, *url;
    const char *const *headers; /* "Name: value", or "Name;" for an empty value. */
    uint32_t header_count;
    uint64_t
        size; /* Of the body. HTTP_SIZE_UNKNOWN: it is sent in chunks, until the source lends no bytes. */
    /* Lends the bytes from 'offset' on, at least one, until it is called again. It may be asked from 0 again. */
    WAITS int (*source)(void *ctx, uint64_t offset, struct slice *ret_bytes, struct error *err);
    /* Receives the answer's body in pieces. 'status' and 'head' are set by then. */
    WAITS int (*sink)(void *ctx, struct slice bytes, struct error *err);
    /* Asked all along, also while nothing arrives. False ends the request with -ENOENT. May be NULL. */
    bool (*wanted)(void *ctx);
    void *ctx;
    bool once;            /* Never sent again, not even when a reused connection closes without an answer. */
    bool sends_at_once;   /* A large body does not wait a round trip for "100 Continue". */
    int64_t stall;        /* For how long nothing may move, in ns. */
    uint32_t stall_bytes; /* Up to so many bytes count as nothing. */
    int64_t deadline;

    int status; /* 0: there was no answer. */
    /* Borrowed until the session's next request: */
    struct slice head;    /* The answer's header lines. */
    const char *origin;   /* The URL's "host:port". */
    const char *location; /* The absolute URL of a redirect, or NULL. */
};

/* 0: the whole answer was taken, whatever its status. -EINVAL: bad URL; -E_FORBIDDEN: refused by the guard;
 * -ETIMEDOUT; -E_UNAVAILABLE: any other failure; or a callback's error. Errors name only the origin: a query may
 * hold a signature. */
WAITS int http_exchange(struct http_session *session, struct http_exchange *exchange, struct error *err);

/* The value of the answer's first header of this name. No data: there is none. */
struct slice http_exchange_header(const struct http_exchange *exchange, const char *name);

#endif
