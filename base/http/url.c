/* base/http/url.c - see url.h. */
#include "base/http/url.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* False: the URL lacks the part, or it does not fit. */
static bool copy_part(CURLU *url, CURLUPart which, unsigned flags, char *out, size_t capacity)
{
    char *part = NULL;
    bool copied = curl_url_get(url, which, &part, flags) == CURLUE_OK &&
                  (size_t)snprintf(out, capacity, "%s", part) < capacity;

    curl_free(part);
    return copied;
}

bool url_read_origin(const char *url, struct url_origin *ret)
{
    CURLU *parsed = url ? curl_url() : NULL;
    char port[sizeof "65535"];
    bool valid = parsed && curl_url_set(parsed, CURLUPART_URL, url, CURLU_DISALLOW_USER) == CURLUE_OK &&
                 copy_part(parsed, CURLUPART_SCHEME, 0, ret->scheme, sizeof ret->scheme) &&
                 copy_part(parsed, CURLUPART_HOST, 0, ret->host, sizeof ret->host) &&
                 copy_part(parsed, CURLUPART_PORT, CURLU_DEFAULT_PORT, port, sizeof port);

    if (valid) {
        ret->port = (uint16_t)strtoul(port, NULL, 10);
        ret->has_port = copy_part(parsed, CURLUPART_PORT, 0, port, sizeof port);
        ret->is_ipv6 = ret->host[0] == '[';
    }
    if (valid && ret->is_ipv6) {
        size_t size = strlen(ret->host) - strlen("[]");

        memmove(ret->host, ret->host + 1, size);
        ret->host[size] = '\0';
    }
    curl_url_cleanup(parsed);
    return valid;
}
