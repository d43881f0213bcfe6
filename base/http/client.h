/* base/http/client.h - the HTTP/1.1 client for servers that the operator names: etcd, other nodes, the target of a benchmark.
 *
 * Callers own their connections and decide about reuse and retries. URLs that tenants choose go through fetch.h. */
#ifndef PROXY_HTTP_CLIENT_H
#define PROXY_HTTP_CLIENT_H

#include <llhttp.h>

#include "base/http/http.h"

enum { HTTP_URL_MAX = 1024 };

struct http_url {
    bool        tls;
    char        host[256];      /* For TLS: "::1" without brackets. */
    char        authority[264]; /* As given, for Host: "example.org", "[::1]:81". */
    char        address[272];   /* With the port. */
    const char *target;         /* Borrowed: "/path?query". */
};

int http_url_parse(const char *url, struct http_url *ret_url);   /* -EINVAL */

/* A response header to keep. 'value' is zeroed by the caller, and stays empty if the header does not fit. */
struct http_capture {
    const char *name;
    char       *value;
    size_t      capacity;
};

struct http_answer {
    struct arena *arena;
    size_t        limit, size, capacity, seen;
    uint8_t      *body;
    int           status;
    bool          done;
    bool          keep;         /* When done: the connection may be asked again. */
    /* Optional, set after http_answer_begin(). */
    bool          head;         /* The request was HEAD. */
    const struct http_capture *capture;                  /* Ends with a NULL name. */
    void        (*sink)(void *ctx, struct slice bytes);  /* Takes the body instead of the arena. */
    void         *ctx;
    /* Private. */
    llhttp_t      parser;
    char          name[32];
    size_t        name_size, value_size;
};
void http_answer_begin(struct http_answer *answer, struct arena *arena, size_t limit);
/* The next bytes; empty: the server ended its side. 0 until 'done'. -E_SYNTAX, -E_LIMIT, -ENOMEM. */
int http_answer_add(struct http_answer *answer, struct slice bytes);

struct http_call {
    const char  *method, *target, *host;
    const char  *headers;       /* Whole lines; may be NULL. */
    struct slice body;          /* data NULL: no Content-Length. */
    uint64_t     body_more;     /* Further bytes of the body, which the caller writes next. */
};
/* 'tls' NULL: plain. 'name': as conn_start_tls(). */
WAITS int http_connect(struct env *env, const char *address, struct tls *tls, const char *name, int64_t deadline, struct conn **ret_conn);
WAITS int http_send(struct conn *conn, const struct http_call *call, int64_t deadline);
/* Reads through 'buffer' until the answer is done. -E_CLOSED: the server closed before that. */
WAITS int http_receive(struct conn *conn, struct http_answer *answer, void *buffer, size_t capacity, int64_t deadline);

#endif
