/* proxy/http/client.h - one GET to another server, for what this cloud has to ask others: the keys of OpenID providers.
 *
 * A connection each; redirects are answers as any other. Nothing is asked of link-local addresses: where hypervisors give secrets
 * to whoever asks (169.254.169.254), a URL that a tenant chose must not lead. */
#ifndef PROXY_HTTP_CLIENT_H
#define PROXY_HTTP_CLIENT_H

#include "proxy/http/http.h"

enum { HTTP_URL_MAX = 1024 };

struct http_url {
    bool        tls;
    char        host[256];      /* For TLS: "::1" without brackets. */
    char        authority[264]; /* As given, for Host: "example.org", "[::1]:81". */
    char        address[272];   /* With the port. */
    const char *target;         /* Borrowed: "/path?query". */
};

int http_url_parse(const char *url, struct http_url *ret_url);   /* -EINVAL */

struct http_answer {
    struct arena *arena;
    size_t        limit, size, capacity, seen;
    uint8_t      *body;
    int           status;
    bool          done;
    bool          keep;         /* When done: the connection may be asked again. */
    void         *parser;
};
int http_answer_begin(struct http_answer *answer, struct arena *arena, size_t limit);   /* -ENOMEM */
/* The next bytes; empty: the server ended its side. 0 until 'done'. -E_SYNTAX, -E_LIMIT, -ENOMEM. */
int http_answer_add(struct http_answer *answer, struct slice bytes);

#endif
