/* Listeners, and the certificates of those that terminate TLS. */
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <strings.h>

#include "base/text.h"
#include "compute/network/balancer/private.h"
#include "compute/network/sealed.h"
#include "proxy/secret/barbican.h"

enum { DAYS_24_MS = 2073600000, CERTIFICATES_MAX = 256 /* In one request. */ };

/* --- Certificates. A listener keeps a sealed copy of them: its PEM bundles, each ended by a NUL. --- */

struct certificate {
    struct certificate *next;
    const char *ref;
    struct slice pem;
};

WAITS static int fetch(struct rest_call *call, const char *ref)
{
    uint32_t count = 0;

    if (!ref || !ref[0])
        return 0;
    for (const struct certificate *c = call->drafts; c; c = c->next, count++)
        if (lb_is(c->ref, ref))
            return 0;
    struct certificate *c = count < CERTIFICATES_MAX ? arena_new(call->arena, struct certificate) : NULL;
    if (!c)
        return lb_invalid(call, "One request names at most %d certificates.", CERTIFICATES_MAX);
    *c = (struct certificate){.next = call->drafts, .ref = ref};
    call->drafts = c;
    return barbican_certificate(((struct octavia *)call->rest)->barbican, call, ref, &c->pem);
}

WAITS static int fetch_of(struct rest_call *call, const json_t *body)
{
    const json_t *names = json_object_get(body, "sni_container_refs");

    for (size_t i = 0; i < json_array_size(names); i++)
        if (fetch(call, json_string_value(json_array_get(names, i))))
            return call->status;
    return fetch(call, json_string_value(json_object_get(body, "default_tls_container_ref")));
}

static bool names_certificates(const struct rest_call *call)
{
    return json_object_get(call->body, "default_tls_container_ref") ||
           json_object_get(call->body, "sni_container_refs");
}

int lb_fetch_certificates(struct rest_call *call)
{
    const json_t *listeners = json_object_get(call->body, "listeners");
    const struct mirror_record *record = mirror_get(call->mirror, LB_LISTENER, call->param[0]);

    call->arena->limit = call->arena->limit > REST_MANY_ARENA_MAX ? call->arena->limit : REST_MANY_ARENA_MAX;
    /* An update of one of the two members needs the certificates of the other one too. */
    const Rs__LbListener *old =
        record && rest_sees(call, record) && names_certificates(call) ? rest_copy(call, record) : NULL;
    if (old && !json_object_get(call->body, "default_tls_container_ref") &&
        fetch(call, old->default_tls_container_ref))
        return call->status;
    for (size_t i = 0;
         old && !json_object_get(call->body, "sni_container_refs") && i < old->n_sni_container_refs; i++)
        if (fetch(call, old->sni_container_refs[i]))
            return call->status;
    for (size_t i = 0; i < json_array_size(listeners); i++)
        if (fetch_of(call, json_array_get(listeners, i)))
            return call->status;
    return fetch_of(call, call->body);
}

static int seal_certificates(struct rest_call *call, const Rs__LbListener *listener)
{
    struct text all = {.limit = SEALED_BYTES_MAX};

    for (size_t i = 0; i <= listener->n_sni_container_refs && call->status == 0; i++) {
        const char *ref = i ? listener->sni_container_refs[i - 1] : listener->default_tls_container_ref;
        const struct certificate *c = call->drafts;
        while (c && !lb_is(c->ref, ref))
            c = c->next;
        if (!c) {
            rest_fail(call, 409, "The listener's certificates were changed meanwhile.");
            break;
        }
        text_add(&all, c->pem);
        text_add(&all, slice_of("", 1));
    }
    if (all.failed)
        lb_invalid(call, "The certificates of a listener have at most %d bytes.", SEALED_BYTES_MAX);
    if (call->status == 0)
        sealed_put(call, listener->id, listener->loadbalancer_id, text_slice(&all));
    if (all.data)
        OPENSSL_cleanse(all.data, all.size);
    text_done(&all);
    return call->status;
}

static bool ciphers_exist(const char *ciphers)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
    bool exist = ctx && SSL_CTX_set_cipher_list(ctx, ciphers) == 1;

    SSL_CTX_free(ctx);
    ERR_clear_error();
    return exist;
}

static int read_tls(struct rest_call *call, Rs__LbListener *listener)
{
    static char *versions[] = {"TLSv1.2", "TLSv1.3"}, *protocols[] = {"h2", "http/1.1", "http/1.0"};

    if (!lb_is(listener->protocol, "TERMINATED_HTTPS")) {
        if (listener->default_tls_container_ref[0] || listener->n_sni_container_refs ||
            listener->tls_ciphers[0] || listener->n_tls_versions || listener->n_alpn_protocols)
            return lb_invalid(call, "Certificates and TLS settings are only for TERMINATED_HTTPS listeners.");
        return 0;
    }
    if (!listener->default_tls_container_ref[0])
        return lb_invalid(call, "A default_tls_container_ref is required for TERMINATED_HTTPS listeners.");
    if (listener->n_sni_container_refs > LB_SNI_MAX)
        return lb_invalid(call, "A listener has at most %d sni_container_refs.", LB_SNI_MAX);
    if (!listener->tls_ciphers[0])
        listener->tls_ciphers = "ECDHE+AESGCM:ECDHE+CHACHA20";
    if (listener->n_tls_versions == 0) {
        listener->tls_versions = versions;
        listener->n_tls_versions = REST_COUNT(versions);
    }
    const char *rest = listener->tls_ciphers;
    bool enough = !lb_allows_tls(listener, "TLSv1.2") && lb_next_suite(&rest);
    if (!lb_made_of(listener->tls_ciphers, "-_+:!@=.") || !(enough || ciphers_exist(listener->tls_ciphers)))
        return lb_invalid(call, "tls_ciphers is not an OpenSSL cipher list with a cipher for TLS 1.2.");
    if (listener->n_alpn_protocols == 0) {
        listener->alpn_protocols = protocols;
        listener->n_alpn_protocols = REST_COUNT(protocols);
    }
    return names_certificates(call) ? seal_certificates(call, listener) : 0;
}

/* --- Other settings. --- */

static int read_headers(struct rest_call *call, Rs__LbListener *listener)
{
    const json_t *given = json_object_get(call->body, "insert_headers");
    struct rest_pairs headers = {0};

    if (!given || rest_pairs_merge(call, headers, given, &headers))
        return call->status;
    for (size_t i = 0; i < headers.count; i++) {
        const Rs__RestPair *header = headers.pair[i];
        if (!lb_speaks_http(listener))
            return lb_invalid(call, "insert_headers is only for HTTP and TERMINATED_HTTPS listeners.");
        if (slice_starts(slice_str(header->name), SLICE("X-SSL-")))
            return lb_unsupported(call, header->name);
        if (!rest_is_word("X-Forwarded-For X-Forwarded-Port X-Forwarded-Proto", slice_str(header->name)))
            return rest_fail(call, 400, "%s is not a valid option for insert_headers.", header->name);
        if (strcasecmp(header->value, "true") != 0 && strcasecmp(header->value, "false") != 0)
            return lb_invalid(call, "The value of %s in insert_headers is 'true' or 'false'.", header->name);
    }
    listener->insert_headers = headers.pair;
    listener->n_insert_headers = headers.count;
    return 0;
}

static int read_cidrs(struct lb_draft *draft, Rs__LbListener *listener)
{
    int version = strchr(draft->lb->vip_address, ':') ? 6 : 4;
    char text[PREFIX_TEXT_MAX];
    struct prefix prefix;

    for (size_t i = 0; i < listener->n_allowed_cidrs; i++) {
        if (!prefix_parse(listener->allowed_cidrs[i], &prefix, NULL) || prefix.first.version != version)
            return lb_invalid(draft->call, "%s in allowed_cidrs is not an IPv%d CIDR, as the VIP needs.",
                              listener->allowed_cidrs[i], version);
        listener->allowed_cidrs[i] = rest_str(draft->call, prefix_text(prefix, text));
    }
    return 0;
}

static int read_listener(struct lb_draft *draft, void *node, const void *old)
{
    struct rest_call *call = draft->call;
    Rs__LbListener *listener = node;

    LB_EACH(Rs__LbListener, other, draft->tree, LB_LISTENER, NULL)
        if (other != listener && other->protocol_port == listener->protocol_port &&
            lb_is(other->protocol, "UDP") == lb_is(listener->protocol, "UDP"))
            return rest_fail(
                call, 409,
                "Another Listener on this Load Balancer is already using protocol %s and protocol_port %d.",
                other->protocol, (int)other->protocol_port);
    if (read_headers(call, listener) || read_cidrs(draft, listener) || read_tls(call, listener))
        return call->status;
    if (listener->default_pool_id[0] && !lb_draft_find(draft, LB_POOL, listener->default_pool_id))
        return call->status;
    if (old)
        return 0;
    if (rest_has(call, "default_pool")) {
        const Rs__LbPool *pool = lb_inline_pool(draft, json_object_get(call->body, "default_pool"));
        if (!pool)
            return call->status;
        listener->default_pool_id = pool->id;
    }
    return lb_draft_add_all(draft, LB_POLICY, listener->id, "l7policies");
}

static int removing(struct lb_draft *draft, const void *node)
{
    const Rs__LbListener *listener = node;

    if (listener->default_tls_container_ref[0])
        sealed_drop(draft->call, listener->id);
    return 0;
}

static void show(const struct lb_tree *tree, const void *node, json_t *object)
{
    static const char *const null_if_empty[] = {"allowed_cidrs", "tls_versions", "alpn_protocols"};

    json_object_set_new(object, "loadbalancers", lb_one_id(tree->lb->id));
    json_object_set_new(object, "l7policies", lb_ids(tree, LB_POLICY, LB_NODE(node)->id));
    json_object_set_new(object, "client_authentication", json_string("NONE"));
    for (uint32_t i = 0; i < REST_COUNT(null_if_empty); i++)
        if (json_array_size(json_object_get(object, null_if_empty[i])) == 0)
            json_object_set_new(object, null_if_empty[i], json_null());
}

static const struct rest_field fields[] = {
    LB_FIELDS,
    LB_TEXT("name"),
    LB_TEXT("description"),
    LB_TEXT("protocol"),
    LB_NUMBER("protocol_port"),
    LB_NUMBER("connection_limit"),
    LB_OPTIONAL("default_pool_id"),
    LB_NUMBER("timeout_client_data"),
    LB_NUMBER("timeout_member_connect"),
    LB_NUMBER("timeout_member_data"),
    LB_NUMBER("timeout_tcp_inspect"),
    LB_OPTIONAL("default_tls_container_ref"),
    LB_OPTIONAL("tls_ciphers"),
    {.name = "insert_headers", REST_PAIRS, 0},
    {.name = "allowed_cidrs", REST_TEXTS, 0},
    {.name = "sni_container_refs", REST_TEXTS, 0},
    {.name = "tls_versions", REST_TEXTS, 0},
    {.name = "alpn_protocols", REST_TEXTS, 0},
    {.name = "client_ca_tls_container_ref", REST_TEXT, 0},
    {.name = "client_crl_container_ref", REST_TEXT, 0},
    {.name = "loadbalancer_id", REST_TEXT, REST_FILTER | REST_HIDDEN},
    {.name = "load_balancer_id", REST_TEXT, REST_FILTER | REST_HIDDEN, .at = "loadbalancer_id"},
};

#define TIMEOUT(member)                                                                                      \
    {                                                                                                        \
        .name = (member), REST_NUMBER, REST_NULL, 0, DAYS_24_MS                                              \
    }
#define CHANGEABLE                                                                                           \
    LB_CHANGEABLE, LB_OPTIONAL("name"), LB_OPTIONAL("description"), LB_OPTIONAL("default_pool_id"),          \
        {.name = "connection_limit", REST_NUMBER, REST_NULL, -1, INT32_MAX},                                 \
        {.name = "insert_headers", REST_PAIRS, REST_NULL}, TIMEOUT("timeout_client_data"),                   \
        TIMEOUT("timeout_member_connect"), TIMEOUT("timeout_member_data"), TIMEOUT("timeout_tcp_inspect"),   \
        {.name = "allowed_cidrs", REST_TEXTS, REST_NULL | REST_LONG},                                        \
        LB_OPTIONAL("default_tls_container_ref"),                                                            \
        {.name = "sni_container_refs", REST_TEXTS, REST_NULL, 1, 255},                                       \
        {.name = "tls_ciphers", REST_TEXT, REST_NULL, 0, 2048},                                              \
        {.name = "tls_versions", REST_TEXTS, REST_NULL, .words = "TLSv1.2 TLSv1.3"},                         \
        {.name = "alpn_protocols", REST_TEXTS, REST_NULL, .words = "h2 http/1.1 http/1.0"},                  \
        LB_OTHER("client_authentication"), LB_OTHER("client_ca_tls_container_ref"),                          \
        LB_OTHER("client_crl_container_ref"), LB_OTHER("hsts_max_age"), LB_OTHER("hsts_include_subdomains"), \
        LB_OTHER("hsts_preload")
static const struct rest_field update_fields[] = {CHANGEABLE};
static const struct rest_field create_fields[] = {
    CHANGEABLE,
    NEUTRON_NEW,
    {.name = "protocol", REST_TEXT, REST_REQUIRED, .words = "TCP UDP HTTP HTTPS TERMINATED_HTTPS"},
    {.name = "protocol_port", REST_NUMBER, REST_REQUIRED, 1, 65535},
    {.name = "loadbalancer_id", REST_UUID, 0, .at = "-"},
    LB_OTHER("default_pool"),
    LB_OTHER("l7policies"),
};

static void set_defaults(void *node)
{
    Rs__LbListener *listener = node;

    listener->connection_limit = -1;
    listener->timeout_client_data = listener->timeout_member_data = 50000;
    listener->timeout_member_connect = 5000;
}

const struct resource lb_listeners = {
    .member = "listener",
    .collection = "listeners",
    .noun = "Listener",
    .most = LB_LISTENERS_MAX,
    .parent = BALANCER,
    .fields = fields,
    .field_count = REST_COUNT(fields),
    .create = {REST_TABLE(create_fields)},
    .update = {REST_TABLE(update_fields)},
    .unsupported = "client_authentication client_ca_tls_container_ref client_crl_container_ref hsts_max_age "
                   "hsts_include_subdomains hsts_preload",
    .set_defaults = set_defaults,
    .read = read_listener,
    .removing = removing,
    .show = show,
};
