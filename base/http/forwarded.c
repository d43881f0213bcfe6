/* Only the X-Forwarded- headers are read. A proxy that sets them passes a client's own Forwarded header on unchanged. */
#include "base/http/forwarded.h"

#include <arpa/inet.h>

#include "base/http/private.h"
#include "base/text.h"

enum { IPV4_MAPPED_BITS = 96 };

static bool parse_address(struct slice text, uint8_t out[16], bool *ret_v4)
{
    char copy[INET6_ADDRSTRLEN];

    if (text.size == 0 || text.size >= sizeof copy || memchr(text.data, 0, text.size))
        return false;
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    memset(out, 0, 10);
    out[10] = out[11] = 0xff;
    *ret_v4 = inet_pton(AF_INET, copy, out + 12) == 1;
    return *ret_v4 || inet_pton(AF_INET6, copy, out) == 1;
}

/* "10.0.0.1", "10.0.0.1:80", "::1" or "[::1]:80". */
static bool parse_peer(struct slice text, uint8_t out[16])
{
    bool v4, bracket = text.size && text.data[0] == '[';

    if (parse_address(text, out, &v4))
        return true;
    const uint8_t *end = text.size ? memchr(text.data, bracket ? ']' : ':', text.size) : NULL;
    return end && parse_address(slice_of(text.data + bracket, (size_t)(end - text.data) - bracket), out, &v4);
}

int http_proxies_add(struct http_proxies *proxies, const char *text)
{
    size_t size = strcspn(text, "/");
    uint64_t bits = 128;
    bool v4;

    if (proxies->count == HTTP_PROXIES_MAX)
        return -E_LIMIT;
    if (!parse_address(slice_of(text, size), proxies->range[proxies->count].address, &v4))
        return -E_SYNTAX;
    if (text[size]) {
        if (!slice_u64(slice_str(text + size + 1), &bits) || bits > (v4 ? 32U : 128U))
            return -E_SYNTAX;
        bits += v4 ? IPV4_MAPPED_BITS : 0;
    }
    proxies->range[proxies->count++].bits = (uint8_t)bits;
    return 0;
}

static bool is_trusted(const struct http_proxies *proxies, const uint8_t address[16])
{
    for (uint32_t i = 0; proxies && i < proxies->count; i++) {
        const uint8_t *first = proxies->range[i].address;
        unsigned whole = proxies->range[i].bits / 8U, rest = proxies->range[i].bits % 8U;
        if (memcmp(first, address, whole) == 0 &&
            (rest == 0 || (first[whole] ^ address[whole]) >> (8 - rest) == 0))
            return true;
    }
    return false;
}

bool http_proxies_trust(const struct http_proxies *proxies, const char *peer)
{
    uint8_t address[16];

    return proxies && proxies->count && parse_peer(slice_str(peer), address) && is_trusted(proxies, address);
}

/* Takes the last item off a list that commas part. */
static struct slice take_last(struct slice *list)
{
    const uint8_t *comma = list->size ? memrchr(list->data, ',', list->size) : NULL;
    size_t at = comma ? (size_t)(comma - list->data) : 0;
    struct slice item = slice_trim(slice_from(*list, comma ? at + 1 : 0));

    list->size = at;
    return item;
}

/* Each proxy appends whom it saw. Whatever stands before the last address that is not ours came from that client. */
void http_forwarded_for(const struct http_request *rq, const struct http_proxies *proxies, const char *peer,
                        char out[CONN_ADDRESS_MAX])
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    uint8_t address[16];

    out[0] = '\0';
    if (!parse_peer(slice_str(peer), address))
        return;
    for (uint32_t i = rq->header_count; i-- > 0 && is_trusted(proxies, address);) {
        struct slice list =
            slice_is_nocase(rq->headers[i].name, "X-Forwarded-For") ? rq->headers[i].value : SLICE_NONE;
        while (list.size && is_trusted(proxies, address))
            if (!parse_peer(take_last(&list), address))
                return;
    }
    if (memcmp(address, mapped, sizeof mapped) == 0)
        inet_ntop(AF_INET, address + sizeof mapped, out, CONN_ADDRESS_MAX);
    else
        inet_ntop(AF_INET6, address, out, CONN_ADDRESS_MAX);
}

static const struct http_proxies *proxies_of(const struct http_request *rq)
{
    return rq->server ? rq->server->options.proxies : NULL;
}

void http_client_address(const struct http_request *rq, char out[CONN_ADDRESS_MAX])
{
    struct slice of_job = rq->conn ? SLICE_NONE : http_header(rq, HTTP_JOB_ADDRESS);
    char peer[CONN_ADDRESS_MAX] = "";

    if (rq->conn)
        conn_peer(rq->conn, peer, sizeof peer);
    else if (of_job.size && of_job.size < sizeof peer)
        memcpy(peer, of_job.data, of_job.size);
    http_forwarded_for(rq, proxies_of(rq), peer, out);
}

/* The nearest proxy's word; none, unless the connection is a trusted proxy's. */
static struct slice forwarded(const struct http_request *rq, const char *name)
{
    char peer[CONN_ADDRESS_MAX];

    if (!rq->conn || !proxies_of(rq) || !proxies_of(rq)->count)
        return SLICE_NONE;
    conn_peer(rq->conn, peer, sizeof peer);
    for (uint32_t i = http_proxies_trust(proxies_of(rq), peer) ? rq->header_count : 0; i-- > 0;) {
        struct slice list = rq->headers[i].value;
        if (slice_is_nocase(rq->headers[i].name, name))
            return take_last(&list);
    }
    return SLICE_NONE;
}

bool http_is_secure(const struct http_request *rq)
{
    struct slice scheme = forwarded(rq, "X-Forwarded-Proto");

    if (!rq->conn)
        return http_header(rq, HTTP_JOB_SECURE).size > 0;
    return scheme.size ? slice_is_nocase(scheme, "https") : conn_is_tls(rq->conn);
}

const char *http_origin(const struct http_request *rq, struct arena *arena)
{
    struct slice host = forwarded(rq, "X-Forwarded-Host");

    if (rq->server && rq->server->options.public_url)
        return rq->server->options.public_url;
    if (host.size == 0 || !http_host_valid(host))
        host = rq->host;
    return arena_printf(arena, "%s://%.*s", http_is_secure(rq) ? "https" : "http", SLICE_ARG(host));
}
