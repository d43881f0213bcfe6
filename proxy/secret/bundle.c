/* See bundle.h. */
#include "proxy/secret/bundle.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/ssl.h>

#include "base/error.h"

enum { ITERATIONS_MAX = 2000000 /* In all. */, SECURITY_LEVEL = 2 /* As Debian's HAProxy has it. */ };

struct conversion {
    struct slice pkcs12, *part;
    X509 *certificate;
    EVP_PKEY *key;
    STACK_OF(X509) * chain;
    BIO *pem;
    uint64_t iterations;
};

static BIO *reader(struct slice bytes)
{
    return BIO_new_mem_buf(bytes.size ? (const char *)bytes.data : "", (int)bytes.size);
}

/* --- Key derivation costs what the sender says, and could occupy a worker for hours. So it is counted first. --- */

static bool charge(struct conversion *c, uint64_t iterations)
{
    c->iterations += iterations <= ITERATIONS_MAX ? iterations : ITERATIONS_MAX + 1;
    return c->iterations <= ITERATIONS_MAX;
}

/* The work is at most the sum of the INTEGERs among the parameters, or for scrypt their product. */
static bool charge_algorithm(struct conversion *c, const X509_ALGOR *algorithm)
{
    const ASN1_OBJECT *scrypt = OBJ_nid2obj(NID_id_scrypt);
    unsigned char *der = NULL;
    long total = i2d_X509_ALGOR(algorithm, &der), size;
    const unsigned char *at = der;
    uint64_t cost = 1;
    bool multiplies = false;
    int tag, class;

    if (total <= 0)
        return false;
    while (at < der + total && cost <= ITERATIONS_MAX) {
        int flags = ASN1_get_object(&at, &size, &tag, &class, der + total - at);
        if (flags & 0x80)
            cost = UINT64_MAX;
        if (flags & (0x80 | V_ASN1_CONSTRUCTED))
            continue;
        multiplies |=
            tag == V_ASN1_OBJECT &&
            slice_equal(slice_of(at, (size_t)size), slice_of(OBJ_get0_data(scrypt), OBJ_length(scrypt)));
        uint64_t number = 0;
        for (long i = 0; tag == V_ASN1_INTEGER && i < size && number <= ITERATIONS_MAX; i++)
            number = number << 8 | at[i];
        cost = multiplies && number ? cost * number : cost + number;
        at += size;
    }
    OPENSSL_free(der);
    return charge(c, cost);
}

static bool charge_key(struct conversion *c, const X509_SIG *encrypted)
{
    const X509_ALGOR *algorithm;

    X509_SIG_get0(encrypted, &algorithm, NULL);
    return charge_algorithm(c, algorithm);
}

/* Takes the bags, which may be NULL. */
static bool charge_bags(struct conversion *c, STACK_OF(PKCS12_SAFEBAG) * bags)
{
    bool affordable = true;

    for (int i = 0; affordable && i < sk_PKCS12_SAFEBAG_num(bags); i++) {
        const PKCS12_SAFEBAG *bag = sk_PKCS12_SAFEBAG_value(bags, i);
        const X509_SIG *key = PKCS12_SAFEBAG_get0_pkcs8(bag);
        affordable = PKCS12_SAFEBAG_get_nid(bag) != NID_safeContentsBag && (!key || charge_key(c, key));
    }
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    return affordable;
}

/* An encrypted safe may hide encrypted keys. PKCS#12 has two empty passwords. */
static bool charge_safe(struct conversion *c, PKCS7 *safe)
{
    if (!safe->d.ptr)
        return false;
    if (!PKCS7_type_is_encrypted(safe))
        return charge_bags(c, PKCS12_unpack_p7data(safe));
    return charge_algorithm(c, safe->d.encrypted->enc_data->algorithm) &&
           charge_bags(c, PKCS12_unpack_p7encdata(safe, "", 0)) &&
           charge_bags(c, PKCS12_unpack_p7encdata(safe, NULL, 0));
}

static bool charge_pkcs12(struct conversion *c, const PKCS12 *bundle)
{
    STACK_OF(PKCS7) *safes = PKCS12_unpack_authsafes(bundle);
    const X509_ALGOR *algorithm;
    const ASN1_INTEGER *iterations;

    PKCS12_get0_mac(NULL, &algorithm, NULL, &iterations, bundle);
    bool affordable = safes && (!algorithm || charge_algorithm(c, algorithm)) &&
                      charge(c, (uint64_t)ASN1_INTEGER_get(iterations));
    for (int i = 0; affordable && i < sk_PKCS7_num(safes); i++)
        affordable = charge_safe(c, sk_PKCS7_value(safes, i));
    sk_PKCS7_pop_free(safes, PKCS7_free);
    return affordable;
}

static bool charge_pem(struct conversion *c, struct slice pem)
{
    BIO *in = reader(pem);
    char *name = NULL, *header = NULL;
    unsigned char *der = NULL;
    bool affordable = in != NULL;
    long size;

    while (affordable && PEM_read_bio(in, &name, &header, &der, &size)) {
        const unsigned char *at = der;
        X509_SIG *key = d2i_X509_SIG(NULL, &at, size);
        /* A header means the traditional encryption, which is cheap but must not hide another. */
        affordable = header[0]
                         ? strcmp(name, PEM_STRING_RSA) == 0 || strcmp(name, PEM_STRING_ECPRIVATEKEY) == 0
                         : !key || charge_key(c, key);
        X509_SIG_free(key);
        OPENSSL_free(name);
        OPENSSL_free(header);
        OPENSSL_clear_free(der, (size_t)size);
    }
    BIO_free(in);
    return affordable;
}

/* --- Reading and writing. --- */

static const char *read_pkcs12(struct conversion *c)
{
    const unsigned char *at = c->pkcs12.data;
    PKCS12 *bundle = d2i_PKCS12(NULL, &at, (long)c->pkcs12.size);
    bool parsed = bundle && charge_pkcs12(c, bundle) &&
                  PKCS12_parse(bundle, "", &c->key, &c->certificate, &c->chain) == 1;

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

static const char *read_pem(struct conversion *c)
{
    BIO *in[] = {reader(c->part[BUNDLE_CERTIFICATE]), reader(c->part[BUNDLE_INTERMEDIATES]),
                 reader(c->part[BUNDLE_PRIVATE_KEY])};
    struct slice none = SLICE_NONE;
    X509 *more;

    c->chain = sk_X509_new_null();
    if (in[0] && in[1] && in[2] && c->chain && charge_pem(c, c->part[BUNDLE_PRIVATE_KEY])) {
        c->certificate = PEM_read_bio_X509(in[0], NULL, give_passphrase, &none);
        for (int i = 0; i < 2; i++)
            while ((more = PEM_read_bio_X509(in[i], NULL, give_passphrase, &none)))
                if (!sk_X509_push(c->chain, more))
                    X509_free(more);
        c->key = PEM_read_bio_PrivateKey(in[2], NULL, give_passphrase, &c->part[BUNDLE_PASSPHRASE]);
    }
    for (size_t i = 0; i < sizeof in / sizeof in[0]; i++)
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

void bundle_convert(void *arg)
{
    struct bundle *bundle = arg;
    struct conversion c = {.pkcs12 = bundle->pkcs12, .part = bundle->part};
    SSL_CTX *trial = SSL_CTX_new(TLS_server_method());

    bundle->problem = c.pkcs12.size ? read_pkcs12(&c) : read_pem(&c);
    if (c.iterations > ITERATIONS_MAX)
        bundle->problem = "its encryption asks for more than 2,000,000 iterations";
    if (!bundle->problem)
        bundle->problem = write_pem(&c, trial);
    bundle->pem = c.pem;
    SSL_CTX_free(trial);
    X509_free(c.certificate);
    EVP_PKEY_free(c.key);
    sk_X509_pop_free(c.chain, X509_free);
    ERR_clear_error();
}
