/* Whatever X-Forwarded-For says, the result is an address or nothing, and only a trusted peer changes it. */
#include <arpa/inet.h>
#include <stdlib.h>

#include "base/http/forwarded.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct http_header header = {SLICE("X-Forwarded-For"), slice_of(data, size)};
    struct http_request rq = {.headers = &header, .header_count = 1};
    struct http_proxies proxies = {0};
    char client[CONN_ADDRESS_MAX], text[64] = "";
    uint8_t raw[16];

    if (http_proxies_add(&proxies, "10.0.0.0/9") || http_proxies_add(&proxies, "fd00::/8"))
        abort();
    http_forwarded_for(&rq, &proxies, "10.128.0.1:80", client);
    if (strcmp(client, "10.128.0.1") != 0)
        abort();
    http_forwarded_for(&rq, &proxies, "[fd00::1]:80", client);
    if (client[0] && inet_pton(strchr(client, ':') ? AF_INET6 : AF_INET, client, raw) != 1)
        abort();
    if (size && size < sizeof text)
        memcpy(text, data, size);
    (void)http_proxies_add(&proxies, text);
    return 0;
}
