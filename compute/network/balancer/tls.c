/* TLS settings of listeners and pools. Each keeps a sealed copy of the secrets that it names: PEM texts, each
 * ended by a NUL. */
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "base/text.h"
#include "compute/network/balancer/private.h"
#include "compute/network/sealed.h"
#include "proxy/secret/barbican.h"

#define DEFAULT_CIPHERS "ECDHE+AESGCM:ECDHE+CHACHA20"

enum { CERTIFICATES_MAX = 256 /* In one request. */ };

static char *default_versions[] = {"TLSv1.2", "TLSv1.3"},
            *default_protocols[] = {"h2", "http/1.1", "http/1.0"};
static const char *const pool_refs[LB_SECRETS] = {"tls_container_ref", "ca_tls_container_ref",
                                                  "crl_container_ref"};

/* --- Reading secrets. --- */

struct certificate {
    struct certificate *next;
    enum lb_secret kind;
    const char *ref;
    struct slice pem;
};

WAITS static int fetch(struct rest_call *call, enum lb_secret kind, const char *ref)
{
    struct barbican *barbican = ((struct octavia *)call->rest)->barbican;
    uint32_t count = 0;

    if (call->status || !ref || !ref[0])
        return call->status;
    for (const struct certificate *c = call->drafts; c; c = c->next, count++)
        if (c->kind == kind && lb_is(c->ref, ref))
            return 0;
    struct certificate *c = count < CERTIFICATES_MAX ? arena_new(call->arena, struct certificate) : NULL;
    if (!c)
        return lb_invalid(call, "One request names at most %d certificates.", CERTIFICATES_MAX);
    *c = (struct certificate){.next = call->drafts, .kind = kind, .ref = ref};
    call->drafts = c;
    if (kind == LB_KEY_PAIR)
        return barbican_certificate(barbican, call, ref, &c->pem);
    return barbican_trust(barbican, call, ref, kind == LB_REVOCATIONS, &c->pem);
}

WAITS static void fetch_of_pool(struct rest_call *call, const json_t *body)
{
    for (int kind = 0; kind < LB_SECRETS; kind++)
        fetch(call, kind, json_string_value(json_object_get(body, pool_refs[kind])));
}

WAITS static void fetch_of_listener(struct rest_call *call, const json_t *body)
{
    const json_t *names = json_object_get(body, "sni_container_refs");
    const json_t *policies = json_object_get(body, "l7policies");

    for (size_t i = 0; i < json_array_size(names); i++)
        fetch(call, LB_KEY_PAIR, json_string_value(json_array_get(names, i)));
    fetch(call, LB_KEY_PAIR, json_string_value(json_object_get(body, "default_tls_container_ref")));
    fetch_of_pool(call, json_object_get(body, "default_pool"));
    for (size_t i = 0; i < json_array_size(policies); i++)
        fetch_of_pool(call, json_object_get(json_array_get(policies, i), "redirect_pool"));
}

static bool names_listener_secrets(const struct rest_call *call)
{
    return json_object_get(call->body, "default_tls_container_ref") ||
           json_object_get(call->body, "sni_container_refs");
}

static bool names_pool_secrets(const struct rest_call *call)
{
    for (int kind = 0; kind < LB_SECRETS; kind++)
        if (json_object_get(call->body, pool_refs[kind]))
            return true;
    return false;
}

static const void *copy_updated(struct rest_call *call, int kind)
{
    const struct mirror_record *record = mirror_get(call->mirror, kind, call->param[0]);

    return record && rest_sees(call, record) ? rest_copy(call, record) : NULL;
}

/* An update of one secret seals the others anew. */
WAITS static void fetch_unchanged(struct rest_call *call)
{
    const Rs__LbListener *listener = names_listener_secrets(call) ? copy_updated(call, LB_LISTENER) : NULL;
    const Rs__LbPool *pool = names_pool_secrets(call) ? copy_updated(call, LB_POOL) : NULL;

    if (listener && !json_object_get(call->body, "default_tls_container_ref"))
        fetch(call, LB_KEY_PAIR, listener->default_tls_container_ref);
    if (listener && !json_object_get(call->body, "sni_container_refs"))
        for (size_t i = 0; i < listener->n_sni_container_refs; i++)
            fetch(call, LB_KEY_PAIR, listener->sni_container_refs[i]);
    for (int kind = 0; pool && kind < LB_SECRETS; kind++)
        if (!json_object_get(call->body, pool_refs[kind]))
            fetch(call, kind, lb_pool_secret(pool, kind));
}

int lb_fetch_certificates(struct rest_call *call)
{
    const json_t *listeners = json_object_get(call->body, "listeners");
    const json_t *pools = json_object_get(call->body, "pools");

    call->arena->limit = call->arena->limit > REST_MANY_ARENA_MAX ? call->arena->limit : REST_MANY_ARENA_MAX;
    fetch_unchanged(call);
    for (size_t i = 0; i < json_array_size(listeners); i++)
        fetch_of_listener(call, json_array_get(listeners, i));
    for (size_t i = 0; i < json_array_size(pools); i++)
        fetch_of_pool(call, json_array_get(pools, i));
    fetch_of_listener(call, call->body);
    fetch_of_pool(call, call->body);
    fetch_of_pool(call, json_object_get(call->body, "redirect_pool"));
    return call->status;
}

/* --- Sealing them. --- */

static void add_fetched(struct rest_call *call, struct text *all, enum lb_secret kind, const char *ref)
{
    const struct certificate *c = call->drafts;

    while (c && !(c->kind == kind && lb_is(c->ref, ref)))
        c = c->next;
    if (c)
        text_add(all, c->pem);
    else if (ref[0])
        rest_fail(call, 409, "The certificates were changed meanwhile.");
    text_add(all, slice_of("", 1));
}

/* Wipes and frees 'all'. */
static int seal(struct rest_call *call, const Rs__LbNode *node, struct text *all)
{
    if (all->failed)
        lb_invalid(call, "The certificates of a listener or pool have at most %d bytes.", SEALED_BYTES_MAX);
    if (call->status == 0)
        sealed_put(call, node->id, node->loadbalancer_id, text_slice(all));
    if (all->data)
        OPENSSL_cleanse(all->data, all->size);
    text_done(all);
    return call->status;
}

/* --- Settings. --- */

static bool ciphers_exist(const char *ciphers)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
    bool exist = ctx && SSL_CTX_set_cipher_list(ctx, ciphers) == 1;

    SSL_CTX_free(ctx);
    ERR_clear_error();
    return exist;
}

static int check_ciphers(struct rest_call *call, struct lb_tls tls)
{
    const char *rest = tls.ciphers;
    bool enough = !lb_allows_tls(tls, "TLSv1.2") && lb_next_suite(&rest);

    if (!lb_made_of(tls.ciphers, "-_+:!@=.") || !(enough || ciphers_exist(tls.ciphers)))
        return lb_invalid(call, "tls_ciphers is not an OpenSSL cipher list with a cipher for TLS 1.2.");
    return 0;
}

int lb_read_listener_tls(struct rest_call *call, Rs__LbListener *listener)
{
    struct text all = {.limit = SEALED_BYTES_MAX};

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
        listener->tls_ciphers = DEFAULT_CIPHERS;
    if (listener->n_tls_versions == 0) {
        listener->tls_versions = default_versions;
        listener->n_tls_versions = REST_COUNT(default_versions);
    }
    if (listener->n_alpn_protocols == 0) {
        listener->alpn_protocols = default_protocols;
        listener->n_alpn_protocols = REST_COUNT(default_protocols);
    }
    if (check_ciphers(call, LB_TLS(listener)) || !names_listener_secrets(call))
        return call->status;
    add_fetched(call, &all, LB_KEY_PAIR, listener->default_tls_container_ref);
    for (size_t i = 0; i < listener->n_sni_container_refs; i++)
        add_fetched(call, &all, LB_KEY_PAIR, listener->sni_container_refs[i]);
    return seal(call, LB_NODE(listener), &all);
}

static void set_pool_defaults(Rs__LbPool *pool)
{
    if (!pool->tls_ciphers[0])
        pool->tls_ciphers = DEFAULT_CIPHERS;
    if (pool->n_tls_versions == 0) {
        pool->tls_versions = default_versions;
        pool->n_tls_versions = REST_COUNT(default_versions);
    }
    /* Other pools may pass on whatever the client speaks, so they cannot offer HTTP/2. */
    if (pool->n_alpn_protocols == 0 && lb_is(pool->protocol, "HTTP")) {
        pool->alpn_protocols = default_protocols;
        pool->n_alpn_protocols = REST_COUNT(default_protocols);
    }
}

int lb_read_pool_tls(struct rest_call *call, Rs__LbPool *pool, const Rs__LbPool *old)
{
    struct text all = {.limit = SEALED_BYTES_MAX};

    if (lb_is(pool->protocol, "UDP") && (pool->tls_enabled || lb_has_secrets(pool)))
        return lb_invalid(call, "tls_enabled and certificates are not possible in a UDP pool.");
    if (pool->crl_container_ref[0] && !pool->ca_tls_container_ref[0])
        return lb_invalid(call, "crl_container_ref needs a ca_tls_container_ref.");
    if (pool->tls_enabled)
        set_pool_defaults(pool);
    if ((pool->tls_ciphers[0] && check_ciphers(call, LB_TLS(pool))) || !names_pool_secrets(call))
        return call->status;
    if (!lb_has_secrets(pool)) {
        if (old && lb_has_secrets(old))
            sealed_drop(call, pool->id);
        return 0;
    }
    for (int kind = 0; kind < LB_SECRETS; kind++)
        add_fetched(call, &all, kind, lb_pool_secret(pool, kind));
    return seal(call, LB_NODE(pool), &all);
}
