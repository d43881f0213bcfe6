/* Reads the certificates, keys and revocation lists that a load balancer names. */
#include <openssl/err.h>
#include <openssl/pem.h>

#include "proxy/secret/bundle.h"
#include "proxy/secret/private.h"

static int unusable(struct rest_call *call, const char *ref, const char *problem)
{
    return rest_fail(call, 400, "Could not retrieve certificate %.255s: %s.", ref, problem);
}

WAITS static int gather(struct barbican *barbican, struct rest_call *call, const char *ref, struct bundle *c)
{
    static const char *const names[BUNDLE_PARTS] = {"certificate", "private_key", "private_key_passphrase",
                                                    "intermediates"};
    const struct mirror_record *record = barbican_get(barbican, call, SECRET, basename(ref));

    if (record)
        return secret_payload(barbican, call, record, &c->pkcs12);
    record = barbican_get(barbican, call, CONTAINER, basename(ref));
    if (!record)
        return unusable(call, ref, "this project has no such secret or container");
    const Rs__SecretContainer *container = rest_copy(call, record);
    for (int i = 0; i < BUNDLE_PARTS && call->status == 0; i++) {
        const char *id = rest_pair(container->secrets, container->n_secrets, names[i]);
        record = id ? barbican_get(barbican, call, SECRET, id) : NULL;
        if (record)
            secret_payload(barbican, call, record, &c->part[i]);
        else if (id)
            unusable(call, ref, "one of its secrets is gone");
    }
    return call->status;
}

/* For a worker. The secret's payload is in c->pkcs12, whatever its format. */
static void copy_public(struct bundle *c, bool revocations)
{
    BIO *in = BIO_new_mem_buf(c->pkcs12.size ? c->pkcs12.data : (const uint8_t *)"", (int)c->pkcs12.size);
    STACK_OF(X509_INFO) *items = in ? PEM_X509_INFO_read_bio(in, NULL, NULL, "") : NULL;
    bool whole = (c->pem = BIO_new(BIO_s_mem())) != NULL;

    for (int i = 0; whole && i < sk_X509_INFO_num(items); i++) {
        const X509_INFO *item = sk_X509_INFO_value(items, i);

        if (revocations && item->crl)
            whole = PEM_write_bio_X509_CRL(c->pem, item->crl);
        if (!revocations && item->x509)
            whole = PEM_write_bio_X509(c->pem, item->x509);
    }
    if (!whole || BIO_ctrl_pending(c->pem) == 0)
        c->problem = revocations ? "it is not a secret with a revocation list in PEM"
                                 : "it is not a secret with CA certificates in PEM";
    sk_X509_INFO_pop_free(items, X509_INFO_free);
    BIO_free(in);
    ERR_clear_error();
}

static void copy_authorities(void *bundle)
{
    copy_public(bundle, false);
}

static void copy_revocations(void *bundle)
{
    copy_public(bundle, true);
}

WAITS static int read_pem(struct barbican *barbican, struct rest_call *call, const char *ref,
                          void (*convert)(void *bundle), struct slice *ret_pem)
{
    struct bundle c = {0};
    char *pem;

    if (!rest_may(call, "secret:decrypt", POLICY_MEMBER))
        return rest_fail(call, 403, "Policy doesn't allow secret:decrypt to be performed.");
    if (gather(barbican, call, ref, &c))
        return call->status = call->status == 404 ? 400 : call->status;
    int rc = env_work(barbican->rest.env, WORK_IO, convert, &c);
    if (rc) {
        rest_fail(call, 503, "%s", error_text(rc));
    } else if (c.problem) {
        unusable(call, ref, c.problem);
    } else {
        long size = BIO_get_mem_data(c.pem, &pem);
        *ret_pem = slice_str(rest_str(call, arena_str(call->arena, slice_of(pem, (size_t)size))));
    }
    BIO_free(c.pem);
    return call->status;
}

int barbican_certificate(struct barbican *barbican, struct rest_call *call, const char *ref,
                         struct slice *ret_pem)
{
    return read_pem(barbican, call, ref, bundle_convert, ret_pem);
}

int barbican_trust(struct barbican *barbican, struct rest_call *call, const char *ref, bool revocations,
                   struct slice *ret_pem)
{
    return read_pem(barbican, call, ref, revocations ? copy_revocations : copy_authorities, ret_pem);
}
