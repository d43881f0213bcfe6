/* cmd/node/cluster_ca.c - see cluster_ca.h. OpenSSL does the work. */
#include "cmd/node/cluster_ca.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static int failed(struct error *err, const char *what)
{
    return error_set(err, -EIO, "OpenSSL could not make %s", what);
}

/* What was written, as a text of the caller's. */
static char *take_text(BIO *bio)
{
    char *data, *text = NULL;
    long  size = bio ? BIO_get_mem_data(bio, &data) : 0;

    if (size > 0 && size < CA_PEM_MAX && (text = malloc((size_t)size + 1)) != NULL) {
        memcpy(text, data, (size_t)size);
        text[size] = '\0';
    }
    BIO_free(bio);
    return text;
}

static char *key_text(EVP_PKEY *key)
{
    BIO *bio = BIO_new(BIO_s_mem());

    if (bio)
        PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL);
    return take_text(bio);
}

static char *cert_text(X509 *cert)
{
    BIO *bio = BIO_new(BIO_s_mem());

    if (bio)
        PEM_write_bio_X509(bio, cert);
    return take_text(bio);
}

static X509 *read_cert(const char *text)
{
    BIO  *bio = BIO_new_mem_buf(text, -1);
    X509 *cert = bio ? PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL;

    BIO_free(bio);
    return cert;
}

static EVP_PKEY *read_key(const char *text)
{
    BIO      *bio = BIO_new_mem_buf(text, -1);
    EVP_PKEY *key = bio ? PEM_read_bio_PrivateKey(bio, NULL, NULL, NULL) : NULL;

    BIO_free(bio);
    return key;
}

static X509_REQ *read_request(const char *text)
{
    BIO      *bio = BIO_new_mem_buf(text, -1);
    X509_REQ *request = bio ? PEM_read_bio_X509_REQ(bio, NULL, NULL, NULL) : NULL;

    BIO_free(bio);
    return request;
}

static bool set_name(X509_NAME *to, const char *name)
{
    return X509_NAME_add_entry_by_txt(to, "CN", MBSTRING_UTF8, (const unsigned char *)name, -1, -1, 0) == 1;
}

static bool add_extension(X509 *cert, X509 *issuer, int kind, const char *value)
{
    X509V3_CTX      ctx;
    X509_EXTENSION *extension;

    X509V3_set_ctx_nodb(&ctx);
    X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
    extension = X509V3_EXT_conf_nid(NULL, &ctx, kind, value);
    bool good = extension && X509_add_ext(cert, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return good;
}

/* What all certificates have: a serial number by chance, times, a name and a key. Begins a day ago, for clocks that are behind. */
static X509 *begin_cert(const char *name, EVP_PKEY *key)
{
    unsigned char serial[16];
    X509         *cert = X509_new();
    BIGNUM       *number = RAND_bytes(serial, sizeof serial) == 1 ? BN_bin2bn(serial, sizeof serial - 1, NULL) : NULL;
    bool          good = cert && number && X509_set_version(cert, 2) == 1 && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(cert)) &&
                X509_gmtime_adj(X509_getm_notBefore(cert), -24 * 3600L) && X509_gmtime_adj(X509_getm_notAfter(cert), CA_DAYS * 24 * 3600L) &&
                set_name(X509_get_subject_name(cert), name) && X509_set_pubkey(cert, key) == 1;

    BN_free(number);
    if (good)
        return cert;
    X509_free(cert);
    return NULL;
}

int ca_make(const char *name, char **ret_key, char **ret_cert, struct error *err)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509     *cert = key ? begin_cert(name, key) : NULL;
    char     *key_pem = NULL, *cert_pem = NULL;

    if (cert && X509_set_issuer_name(cert, X509_get_subject_name(cert)) == 1 &&
        add_extension(cert, cert, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
        add_extension(cert, cert, NID_key_usage, "critical,keyCertSign,cRLSign") && add_extension(cert, cert, NID_subject_key_identifier, "hash") &&
        X509_sign(cert, key, EVP_sha256()) > 0) {
        key_pem = key_text(key);
        cert_pem = cert_text(cert);
    }
    X509_free(cert);
    EVP_PKEY_free(key);
    if (!key_pem || !cert_pem) {
        free(key_pem);
        free(cert_pem);
        return failed(err, "a certificate authority");
    }
    *ret_key = key_pem;
    *ret_cert = cert_pem;
    return 0;
}

int ca_request(const char *name, char **ret_key, char **ret_request, struct error *err)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509_REQ *request = X509_REQ_new();
    char     *key_pem = NULL, *text = NULL;

    if (key && request && set_name(X509_REQ_get_subject_name(request), name) && X509_REQ_set_pubkey(request, key) == 1 &&
        X509_REQ_sign(request, key, EVP_sha256()) > 0) {
        BIO *bio = BIO_new(BIO_s_mem());
        if (bio)
            PEM_write_bio_X509_REQ(bio, request);
        text = take_text(bio);
        key_pem = key_text(key);
    }
    X509_REQ_free(request);
    EVP_PKEY_free(key);
    if (!key_pem || !text) {
        free(key_pem);
        free(text);
        return failed(err, "a request for a certificate");
    }
    *ret_key = key_pem;
    *ret_request = text;
    return 0;
}

/* Only what is an address or a host name may stand in a certificate. */
static bool alternative_name(const char *address, char out[300])
{
    unsigned char bytes[16];
    bool          ip = inet_pton(AF_INET, address, bytes) == 1 || inet_pton(AF_INET6, address, bytes) == 1;
    size_t        size = strlen(address);

    if (!ip && (size == 0 || size > 253 || strspn(address, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-") != size))
        return false;
    snprintf(out, 300, "%s:%s", ip ? "IP" : "DNS", address);
    return true;
}

int ca_sign(const char *ca_key, const char *ca_cert, const char *request_text, const char *name, const char *address, char **ret_cert, struct error *err)
{
    X509_REQ *request = read_request(request_text);
    EVP_PKEY *theirs = request ? X509_REQ_get_pubkey(request) : NULL, *key = read_key(ca_key);
    X509     *issuer = read_cert(ca_cert), *cert = NULL;
    char      names[300], *text = NULL;
    int       rc = 0;

    if (!theirs || X509_REQ_verify(request, theirs) != 1)
        rc = error_set(err, -E_SYNTAX, "that is no request for a certificate, or its maker has not the key");
    else if (!alternative_name(address, names))
        rc = error_set(err, -E_SYNTAX, "'%.100s' is neither an address nor a host name", address);
    else if (key && issuer && (cert = begin_cert(name, theirs)) != NULL && X509_set_issuer_name(cert, X509_get_subject_name(issuer)) == 1 &&
             add_extension(cert, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
             add_extension(cert, issuer, NID_key_usage, "critical,digitalSignature") &&
             add_extension(cert, issuer, NID_ext_key_usage, "serverAuth,clientAuth") &&
             add_extension(cert, issuer, NID_authority_key_identifier, "keyid") && add_extension(cert, issuer, NID_subject_alt_name, names) &&
             X509_sign(cert, key, EVP_sha256()) > 0)
        text = cert_text(cert);
    X509_free(cert);
    X509_free(issuer);
    EVP_PKEY_free(key);
    EVP_PKEY_free(theirs);
    X509_REQ_free(request);
    if (rc)
        return rc;
    if (!text)
        return failed(err, "a certificate: is the authority's key the right one?");
    *ret_cert = text;
    return 0;
}

int ca_fingerprint(const char *text, unsigned char ret[CA_FINGERPRINT_BYTES], struct error *err)
{
    X509        *cert = read_cert(text);
    unsigned int size = 0;
    bool         good = cert && X509_digest(cert, EVP_sha256(), ret, &size) == 1 && size == CA_FINGERPRINT_BYTES;

    X509_free(cert);
    return good ? 0 : error_set(err, -E_SYNTAX, "that is no certificate");
}

int ca_serial(const char *text, char ret[TLS_SERIAL_MAX], struct error *err)
{
    X509   *cert = read_cert(text);
    BIGNUM *number = cert ? ASN1_INTEGER_to_BN(X509_get0_serialNumber(cert), NULL) : NULL;
    char   *serial = number ? BN_bn2hex(number) : NULL;
    bool    good = serial && strlen(serial) < TLS_SERIAL_MAX;

    if (good)
        memcpy(ret, serial, strlen(serial) + 1);
    OPENSSL_free(serial);
    BN_free(number);
    X509_free(cert);
    return good ? 0 : error_set(err, -E_SYNTAX, "that is no certificate");
}

static bool add_revoked(X509_CRL *list, const char *serial, ASN1_TIME *since)
{
    BIGNUM       *number = NULL;
    X509_REVOKED *one = X509_REVOKED_new();
    ASN1_INTEGER *integer = BN_hex2bn(&number, serial) ? BN_to_ASN1_INTEGER(number, NULL) : NULL;
    bool          good = one && integer && X509_REVOKED_set_serialNumber(one, integer) == 1 && X509_REVOKED_set_revocationDate(one, since) == 1 &&
                X509_CRL_add0_revoked(list, one) == 1;

    if (!good)
        X509_REVOKED_free(one);
    ASN1_INTEGER_free(integer);
    BN_free(number);
    return good;
}

int ca_list(const char *signer_key, const char *signer, const char (*serials)[TLS_SERIAL_MAX], uint32_t count, char **ret_list, struct error *err)
{
    EVP_PKEY  *key = read_key(signer_key);
    X509      *cert = read_cert(signer);
    X509_CRL  *list = X509_CRL_new();
    ASN1_TIME *since = X509_gmtime_adj(NULL, -24 * 3600L), *until = X509_gmtime_adj(NULL, CA_DAYS * 24 * 3600L);
    char      *text = NULL;
    bool       good = key && cert && list && since && until && X509_CRL_set_version(list, 1) == 1 &&
                X509_CRL_set_issuer_name(list, X509_get_subject_name(cert)) == 1 && X509_CRL_set1_lastUpdate(list, since) == 1 &&
                X509_CRL_set1_nextUpdate(list, until) == 1;

    for (uint32_t i = 0; i < count && good; i++)
        good = add_revoked(list, serials[i], since);
    if (good && X509_CRL_sort(list) == 1 && X509_CRL_sign(list, key, EVP_sha256()) > 0) {
        BIO *bio = BIO_new(BIO_s_mem());
        if (bio)
            PEM_write_bio_X509_CRL(bio, list);
        text = take_text(bio);
    }
    ASN1_TIME_free(since);
    ASN1_TIME_free(until);
    X509_CRL_free(list);
    X509_free(cert);
    EVP_PKEY_free(key);
    if (!text)
        return failed(err, "a list of certificates that were called back");
    *ret_list = text;
    return 0;
}

int64_t ca_file_expiry(const char *path)
{
    BIO      *bio = BIO_new_file(path, "r");
    X509     *cert = bio ? PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL;
    struct tm tm;
    int64_t   expires_s = cert && ASN1_TIME_to_tm(X509_get0_notAfter(cert), &tm) ? timegm(&tm) : 0;

    X509_free(cert);
    BIO_free(bio);
    ERR_clear_error();
    return expires_s;
}
