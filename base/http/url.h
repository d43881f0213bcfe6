/* base/http/url.h - where a URL leads, as libcurl reads it. Any thread. */
#ifndef BASE_HTTP_URL_H
#define BASE_HTTP_URL_H

#include <stdbool.h>
#include <stdint.h>

struct url_origin {
    char scheme[16]; /* In lower case. */
    char host[256];  /* An IPv6 address has no brackets here. An IPv4 address has four decimal parts. */
    uint16_t port;   /* The scheme's own, unless 'has_port'. */
    bool has_port, is_ipv6;
};

/* False: 'url' is NULL or malformed, names a user, or has a scheme that libcurl does not know. */
bool url_read_origin(const char *url, struct url_origin *ret);

#endif
