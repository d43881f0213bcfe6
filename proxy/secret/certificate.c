/* Reads the PKCS#12 secret or certificate container that a listener names. */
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
    const struct mirror_record *record = barbican_get(barbican, call, SECRET, barbican_id(ref));

    if (record)
        return secret_payload(barbican, call, record, &c->pkcs12);
    record = barbican_get(barbican, call, CONTAINER, barbican_id(ref));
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

int barbican_certificate(struct barbican *barbican, struct rest_call *call, const char *ref,
                         struct slice *ret_pem)
{
    struct bundle c = {0};
    char *pem;

    if (!rest_may(call, "secret:decrypt", POLICY_MEMBER))
        return rest_fail(call, 403, "Policy doesn't allow secret:decrypt to be performed.");
    if (gather(barbican, call, ref, &c))
        return call->status = call->status == 404 ? 400 : call->status;
    int rc = env_work(barbican->rest.env, WORK_IO, bundle_convert, &c);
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
