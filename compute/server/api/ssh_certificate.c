/* compute/server/api/ssh_certificate.c - X.509 certificates as key pairs: Windows guests let their owner in by one (WinRM). */
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>
#include <stdio.h>

#include "base/base64.h"
#include "compute/server/api/ssh_key.h"

enum { YEARS = 10, DER_MAX = SSH_KEY_PRIVATE_MAX / 4 * 3 - 4 };

static void fingerprint(const X509 *cert, char out[SSH_FINGERPRINT_MAX])
{
    uint8_t  sum[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    size_t   at = 0;

    if (X509_digest(cert, EVP_sha1(), sum, &size) != 1)
        size = 0;
    for (unsigned i = 0; i < size && at + 3 < SSH_FINGERPRINT_MAX; i++)
        at += (size_t)snprintf(out + at, SSH_FINGERPRINT_MAX - at, "%s%02x", i ? ":" : "", sum[i]);
    out[at] = '\0';
}

int ssh_certificate_check(struct slice text, char ret_fingerprint[SSH_FINGERPRINT_MAX])
{
    BIO  *bio = text.size && text.size <= SSH_KEY_TEXT_MAX ? BIO_new_mem_buf(text.data, (int)text.size) : NULL;
    X509 *cert = bio ? PEM_read_bio_X509(bio, NULL, NULL, (void *)(uintptr_t)"") : NULL;

    if (cert)
        fingerprint(cert, ret_fingerprint);
    bool good = cert != NULL;
    X509_free(cert);
    BIO_free(bio);
    ERR_clear_error();
    return good ? 0 : -E_SYNTAX;
}

static bool add_extension(X509 *cert, int nid, const char *value)
{
    X509V3_CTX      ctx;
    X509V3_set_ctx_nodb(&ctx);
    X509V3_set_ctx(&ctx, cert, cert, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &ctx, nid, value);
    bool            good = extension && X509_add_ext(cert, extension, -1) == 1;

    X509_EXTENSION_free(extension);
    return good;
}

/* WinRM knows who it is by the principal name among the certificate's other names. */
static X509 *certify(const char *user, time_t now, EVP_PKEY *key)
{
    X509          *cert = X509_new();
    unsigned char  serial[16];
    char           name[300];
    BIGNUM        *number = BN_new();

    snprintf(name, sizeof name, "otherName:1.3.6.1.4.1.311.20.2.3;UTF8:%.200s@localhost", user);
    bool good = cert && number && BN_rand(number, (int)sizeof serial * 8 - 1, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY) == 1 && X509_set_version(cert, 2) == 1 &&
                BN_to_ASN1_INTEGER(number, X509_get_serialNumber(cert)) && X509_time_adj(X509_getm_notBefore(cert), 0, &now) &&
                X509_time_adj_ex(X509_getm_notAfter(cert), YEARS * 365, 0, &now) && X509_set_pubkey(cert, key) == 1 &&
                X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "CN", MBSTRING_UTF8, (const unsigned char *)user, -1, -1, 0) == 1 &&
                X509_set_issuer_name(cert, X509_get_subject_name(cert)) == 1 && add_extension(cert, NID_ext_key_usage, "clientAuth") &&
                add_extension(cert, NID_subject_alt_name, name) && X509_sign(cert, key, EVP_sha256()) > 0;

    BN_free(number);
    if (good)
        return cert;
    X509_free(cert);
    return NULL;
}

static bool write_private(EVP_PKEY *key, X509 *cert, struct ssh_pair *pair)
{
    PKCS12  *bag = PKCS12_create("", NULL, key, cert, NULL, 0, 0, 0, 0, 0);
    int      size = bag ? i2d_PKCS12(bag, NULL) : 0;
    uint8_t  der[DER_MAX], *at = der;
    bool     good = size > 0 && size <= DER_MAX && i2d_PKCS12(bag, &at) == size;

    if (good)
        pair->private_key[base64_encode(pair->private_key, der, (size_t)size)] = '\0';
    OPENSSL_cleanse(der, sizeof der);
    PKCS12_free(bag);
    return good;
}

int ssh_certificate_make(const char *user, int64_t now_s, struct ssh_pair *ret)
{
    EVP_PKEY *key = EVP_RSA_gen(SSH_KEY_BITS);
    X509     *cert = key ? certify(user, (time_t)now_s, key) : NULL;
    BIO      *bio = cert ? BIO_new(BIO_s_mem()) : NULL;
    int       size = bio && PEM_write_bio_X509(bio, cert) == 1 ? BIO_read(bio, ret->public_key, sizeof ret->public_key - 1) : 0;
    bool      good = size > 0 && write_private(key, cert, ret);

    if (good) {
        ret->public_key[size] = '\0';
        fingerprint(cert, ret->fingerprint);
    }
    BIO_free(bio);
    X509_free(cert);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return good ? 0 : -ENOMEM;
}
