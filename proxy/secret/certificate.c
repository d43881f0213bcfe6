/* Turns a PKCS#12 secret or a certificate container into one PEM bundle. What OpenSSL writes anew holds nothing else
 * that a user sent. */
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/ssl.h>

#include "proxy/secret/private.h"

enum { CERTIFICATE, PRIVATE_KEY, PASSPHRASE, INTERMEDIATES, PARTS };
enum { ITERATIONS_MAX = 1000000, SECURITY_LEVEL = 2 /* As Debian's HAProxy has it. */ };

struct conversion {
    struct slice pkcs12, part[PARTS];
    X509 *certificate;
    EVP_PKEY *key;
    STACK_OF(X509) * chain;
    BIO *pem;
    const char *problem; /* NULL: 'pem' is complete. */
};

static BIO *reader(struct slice bytes)
{
    return BIO_new_mem_buf(bytes.size ? (const char *)bytes.data : "", (int)bytes.size);
}

/* Iteration counts are the INTEGERs that follow a salt, an OCTET STRING. A large one would occupy a worker for hours. */
static bool is_affordable(struct slice der, int depth)
{
    const unsigned char *at = der.data, *end = der.data + der.size;
    int previous = 0, tag, class;
    long size;

    while (at < end && depth < 16) {
        int flags = ASN1_get_object(&at, &size, &tag, &class, end - at);
        if (flags & 0x80)
            break;
        uint64_t number = 0;
        for (long i = 0;
             tag == V_ASN1_INTEGER && previous == V_ASN1_OCTET_STRING && i < size && number <= ITERATIONS_MAX;
             i++)
            number = number << 8 | at[i];
        bool nested =
            (flags & V_ASN1_CONSTRUCTED) || (tag == V_ASN1_OCTET_STRING && size > 64 && at[0] == 0x30);
        if (number > ITERATIONS_MAX || (nested && !is_affordable(slice_of(at, (size_t)size), depth + 1)))
            return false;
        previous = tag;
        at += size;
    }
    return true;
}

static const char *read_pkcs12(struct conversion *c)
{
    const unsigned char *at = c->pkcs12.data;
    PKCS12 *bundle = is_affordable(c->pkcs12, 0) ? d2i_PKCS12(NULL, &at, (long)c->pkcs12.size) : NULL;
    bool parsed = bundle && PKCS12_parse(bundle, "", &c->key, &c->certificate, &c->chain) == 1;

    PKCS12_free(bundle);
    return parsed ? NULL : "it is not a PKCS#12 bundle with an empty password and a current cipher";
}

static int give_passphrase(char *out, int size, int writing, void *ctx)
{
    const struct slice *passphrase = ctx;

    (void)writing;
    if (passphrase->size == 0 || passphrase->size > (size_t)size)
        return -1;
    memcpy(out, passphrase->data, passphrase->size);
    return (int)passphrase->size;
}

static bool key_is_affordable(struct slice pem)
{
    BIO *in = reader(pem);
    char *name = NULL, *header = NULL;
    unsigned char *der = NULL;
    bool affordable = true;
    long size;

    while (in && affordable && PEM_read_bio(in, &name, &header, &der, &size)) {
        affordable = !strstr(name, "ENCRYPTED") || is_affordable(slice_of(der, (size_t)size), 0);
        OPENSSL_free(name);
        OPENSSL_free(header);
        OPENSSL_clear_free(der, (size_t)size);
    }
    BIO_free(in);
    return affordable;
}

static const char *read_pem(struct conversion *c)
{
    BIO *in[] = {reader(c->part[CERTIFICATE]), reader(c->part[INTERMEDIATES]), reader(c->part[PRIVATE_KEY])};
    struct slice none = SLICE_NONE;
    X509 *more;

    c->chain = sk_X509_new_null();
    if (in[0] && in[1] && in[2] && c->chain && key_is_affordable(c->part[PRIVATE_KEY])) {
        c->certificate = PEM_read_bio_X509(in[0], NULL, give_passphrase, &none);
        for (int i = 0; i < 2; i++)
            while ((more = PEM_read_bio_X509(in[i], NULL, give_passphrase, &none)))
                if (!sk_X509_push(c->chain, more))
                    X509_free(more);
        c->key = PEM_read_bio_PrivateKey(in[2], NULL, give_passphrase, &c->part[PASSPHRASE]);
    }
    for (uint32_t i = 0; i < REST_COUNT(in); i++)
        BIO_free(in[i]);
    return NULL;
}

static const char *write_pem(struct conversion *c, SSL_CTX *trial)
{
    if (!c->certificate || !c->key)
        return "it lacks a readable certificate or private key";
    if (X509_check_private_key(c->certificate, c->key) != 1)
        return "its private key does not match its certificate";
    if (!trial || !(c->pem = BIO_new(BIO_s_secmem())))
        return error_text(-ENOMEM);
    SSL_CTX_set_security_level(trial, SECURITY_LEVEL);
    bool usable =
        SSL_CTX_use_certificate(trial, c->certificate) == 1 && PEM_write_bio_X509(c->pem, c->certificate);
    for (int i = 0; usable && i < sk_X509_num(c->chain); i++)
        usable = SSL_CTX_add1_chain_cert(trial, sk_X509_value(c->chain, i)) == 1 &&
                 PEM_write_bio_X509(c->pem, sk_X509_value(c->chain, i));
    if (!usable || !PEM_write_bio_PrivateKey(c->pem, c->key, NULL, NULL, 0, NULL, NULL))
        return "its key or signature is too weak for TLS";
    return NULL;
}

/* On a worker. */
static void convert(void *arg)
{
    struct conversion *c = arg;
    SSL_CTX *trial = SSL_CTX_new(TLS_server_method());

    c->problem = c->pkcs12.size ? read_pkcs12(c) : read_pem(c);
    if (!c->problem)
        c->problem = write_pem(c, trial);
    SSL_CTX_free(trial);
    X509_free(c->certificate);
    EVP_PKEY_free(c->key);
    sk_X509_pop_free(c->chain, X509_free);
    ERR_clear_error();
}

static int unusable(struct rest_call *call, const char *ref, const char *problem)
{
    return rest_fail(call, 400, "Could not retrieve certificate %.255s: %s.", ref, problem);
}

WAITS static int gather(struct barbican *barbican, struct rest_call *call, const char *ref,
                        struct conversion *c)
{
    static const char *const names[PARTS] = {"certificate", "private_key", "private_key_passphrase",
                                             "intermediates"};
    const struct mirror_record *record = barbican_get(barbican, call, SECRET, barbican_id(ref));

    if (record)
        return secret_payload(barbican, call, record, &c->pkcs12);
    record = barbican_get(barbican, call, CONTAINER, barbican_id(ref));
    if (!record)
        return unusable(call, ref, "this project has no such secret or container");
    const Rs__SecretContainer *container = rest_copy(call, record);
    for (int i = 0; i < PARTS && call->status == 0; i++) {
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
    struct conversion c = {0};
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
