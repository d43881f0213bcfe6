/* cluster/cluster_ca.c - see cluster_ca.h. OpenSSL does the work. */
#include "cluster/cluster_ca.h"
#include "base/text.h"
#include "base/thread_memo.h"
#include "cluster/cluster.h"
#include "cluster/member_text.h"
#include "control/cluster_time.h"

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

enum { BACKDATE_S = 24 * 3600 };   /* For clocks that are behind. */
#define NEVER_S INT64_C(253402300799)   /* The end of the year 9999 (RFC 5280). */

static int failed(struct error *err, const char *what)
{
    return error_set(err, -EIO, "OpenSSL could not create %s", what);
}

/* What was written, as a text of the caller's. */
static char *take_text(BIO *bio, long limit)
{
    char *data, *text = NULL;
    long  size = bio ? BIO_get_mem_data(bio, &data) : 0;

    if (size > 0 && size < limit && (text = malloc((size_t)size + 1)) != NULL) {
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
    return take_text(bio, CA_PEM_MAX);
}

static char *cert_text(X509 *cert)
{
    BIO *bio = BIO_new(BIO_s_mem());

    if (bio)
        PEM_write_bio_X509(bio, cert);
    return take_text(bio, CA_PEM_MAX);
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

/* While the CA is replaced, the text has several certificates. */
static X509 *read_cert_of(const char *text, const EVP_PKEY *key)
{
    BIO  *bio = key ? BIO_new_mem_buf(text, -1) : NULL;
    X509 *cert = NULL;

    while (bio && (cert = PEM_read_bio_X509(bio, NULL, NULL, NULL)) != NULL && X509_check_private_key(cert, key) != 1)
        X509_free(cert);
    BIO_free(bio);
    ERR_clear_error();
    return cert;
}

bool ca_key_fits(const char *key_pem, const char *certs)
{
    EVP_PKEY *key = read_key(key_pem);
    X509     *cert = read_cert_of(certs, key);
    bool      fits = cert != NULL;

    X509_free(cert);
    EVP_PKEY_free(key);
    return fits;
}

bool ca_has_signed_x509(const char *cas, X509 *cert)
{
    BIO  *bio = BIO_new_mem_buf(cas, -1);
    X509 *ca;
    bool  has = false;

    while (!has && bio && cert && (ca = PEM_read_bio_X509(bio, NULL, NULL, NULL)) != NULL) {
        has = X509_verify(cert, X509_get0_pubkey(ca)) == 1;
        X509_free(ca);
    }
    BIO_free(bio);
    ERR_clear_error();
    return has;
}

bool ca_has_signed(const char *cas, const char *cert_pem)
{
    X509 *cert = read_cert(cert_pem);
    bool  has = ca_has_signed_x509(cas, cert);

    X509_free(cert);
    return has;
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

int ca_new_serial(char ret[TLS_SERIAL_MAX], struct error *err)
{
    unsigned char bytes[15];
    BIGNUM       *number = RAND_bytes(bytes, sizeof bytes) == 1 ? BN_bin2bn(bytes, sizeof bytes, NULL) : NULL;
    char         *text = number ? BN_bn2hex(number) : NULL;
    int           rc = text ? 0 : failed(err, "a serial number");

    snprintf(ret, TLS_SERIAL_MAX, "%s", text ? text : "");
    OPENSSL_free(text);
    BN_free(number);
    return rc;
}

/* What all certificates have: a serial number, times, a name and a key. */
static X509 *begin_cert(const char *name, EVP_PKEY *key, const char *serial, int64_t issued_s, int64_t expires_s)
{
    X509   *cert = X509_new();
    BIGNUM *number = NULL;
    bool    good = cert && BN_hex2bn(&number, serial) && X509_set_version(cert, 2) == 1 && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(cert)) &&
                ASN1_TIME_set(X509_getm_notBefore(cert), issued_s - BACKDATE_S) && ASN1_TIME_set(X509_getm_notAfter(cert), expires_s) &&
                set_name(X509_get_subject_name(cert), name) && X509_set_pubkey(cert, key) == 1;

    BN_free(number);
    if (good)
        return cert;
    X509_free(cert);
    return NULL;
}

/* It is never issued again, so it must outlast a correction of the clock. */
int ca_make(const char *name, int64_t now_s, char **ret_key, char **ret_cert, struct error *err)
{
    if (now_s < CLUSTER_TIME_EARLIEST_S)
        return error_set(err, -EINVAL, "this machine's clock is in the past; set it first, for example with 'timedatectl set-ntp true'");
    EVP_PKEY *key = EVP_EC_gen("P-256");
    char      serial[TLS_SERIAL_MAX];
    X509     *cert = key && ca_new_serial(serial, err) == 0 ? begin_cert(name, key, serial, CLUSTER_TIME_EARLIEST_S, now_s + CA_DAYS * 24 * 3600L) : NULL;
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

int ca_request_again(const char *name, const char *key_pem, char **ret_request, struct error *err)
{
    EVP_PKEY *key = read_key(key_pem);
    X509_REQ *request = X509_REQ_new();
    char     *text = NULL;

    if (key && request && set_name(X509_REQ_get_subject_name(request), name) && X509_REQ_set_pubkey(request, key) == 1 &&
        X509_REQ_sign(request, key, EVP_sha256()) > 0) {
        BIO *bio = BIO_new(BIO_s_mem());

        if (bio)
            PEM_write_bio_X509_REQ(bio, request);
        text = take_text(bio, CA_PEM_MAX);
    }
    X509_REQ_free(request);
    EVP_PKEY_free(key);
    if (!text)
        return failed(err, "a certificate request");
    *ret_request = text;
    return 0;
}

int ca_request(const char *name, char **ret_key, char **ret_request, struct error *err)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    char     *key_pem = key ? key_text(key) : NULL;
    int       rc = key_pem ? ca_request_again(name, key_pem, ret_request, err) : failed(err, "a key");

    EVP_PKEY_free(key);
    if (rc) {
        free(key_pem);
        return rc;
    }
    *ret_key = key_pem;
    return 0;
}

/* Only what is an address or a host name may stand in a certificate. */
static bool alternative_name(const char *address, char out[300])
{
    unsigned char bytes[16];
    bool          ip = inet_pton(AF_INET, address, bytes) == 1 || inet_pton(AF_INET6, address, bytes) == 1;
    const char   *name = strncmp(address, "*.", 2) == 0 ? address + 2 : address;
    size_t        size = strlen(name);

    if (!ip && (size == 0 || size > 253 || strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-") != size))
        return false;
    snprintf(out, 300, "%s:%s", ip ? "IP" : "DNS", address);
    return true;
}

bool ca_name_good(const char *name)
{
    return alternative_name(name, (char[300]) { 0 });
}

static bool add_unit(X509 *cert, const char *text)
{
    return X509_NAME_add_entry_by_txt(X509_get_subject_name(cert), "OU", MBSTRING_UTF8, (const unsigned char *)text, -1, -1, 0) == 1;
}

static bool add_units(X509 *cert, const struct ca_subject *subject)
{
    char unit[MEMBER_ROLES_TEXT_MAX + 8], role[MEMBER_ROLES_TEXT_MAX];

    snprintf(unit, sizeof unit, "node:%u", subject->node);
    bool good = subject->node == 0 || add_unit(cert, unit);
    for (uint32_t bit = NODE_CONTROL; good && subject->node && bit <= NODE_COMPUTE; bit <<= 1) {
        member_roles_text(bit, role);
        snprintf(unit, sizeof unit, "role:%s", role);
        good = !(subject->roles & bit) || add_unit(cert, unit);
    }
    return good;
}

enum { NAMES_TEXT_MAX = (3 + CA_MORE_NAMES_MAX) * 300 };

static int alternative_names(const struct ca_subject *subject, char out[NAMES_TEXT_MAX], struct error *err)
{
    const char *bad = alternative_name(subject->address, out) ? NULL : subject->address;

    if (!bad && subject->other_address && strcmp(subject->other_address, subject->address) != 0) {
        size_t size = strlen(out);

        out[size] = ',';
        bad = alternative_name(subject->other_address, out + size + 1) ? NULL : subject->other_address;
    }
    if (!bad && subject->shared_address) {
        size_t size = strlen(out);

        out[size] = ',';
        bad = alternative_name(subject->shared_address, out + size + 1) ? NULL : subject->shared_address;
    }
    for (int i = 0; !bad && subject->more_names && i < CA_MORE_NAMES_MAX && subject->more_names[i]; i++) {
        size_t size = strlen(out);

        if (alternative_name(subject->more_names[i], out + size + 1))
            out[size] = ',';
    }
    return bad ? error_set(err, -E_SYNTAX, "'%.100s' is neither an address nor a host name", bad) : 0;
}

int ca_sign(const char *ca_key, const char *ca_cert, const char *request_text, const struct ca_subject *subject, char **ret_cert, struct error *err)
{
    /* A certificate without any extended key usage would be good for all. ipsecEndSystem is one that no TLS peer looks for. */
    static const char *const usages[] = { [CA_CLIENT_AND_SERVER] = "serverAuth,clientAuth", [CA_MEMBER] = "ipsecEndSystem", [CA_SERVER] = "serverAuth" };
    X509_REQ *request = read_request(request_text);
    EVP_PKEY *theirs = request ? X509_REQ_get_pubkey(request) : NULL, *key = read_key(ca_key);
    X509     *issuer = read_cert_of(ca_cert, key), *cert = NULL;
    char      names[NAMES_TEXT_MAX], *text = NULL;
    int       rc = alternative_names(subject, names, err);

    if (!theirs || X509_REQ_verify(request, theirs) != 1)
        rc = error_set(err, -E_SYNTAX, "the certificate request is malformed or wrongly signed");
    else if (rc == 0 && key && issuer && (cert = begin_cert(subject->address, theirs, subject->serial, subject->issued_s, subject->expires_s)) != NULL &&
             add_units(cert, subject) && X509_set_issuer_name(cert, X509_get_subject_name(issuer)) == 1 &&
             add_extension(cert, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
             add_extension(cert, issuer, NID_key_usage, "critical,digitalSignature") &&
             add_extension(cert, issuer, NID_ext_key_usage, usages[subject->usage]) &&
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
    X509          *cert = read_cert(text);
    BIO           *bio = BIO_new_mem_buf(text, -1);
    EVP_MD_CTX    *hash = EVP_MD_CTX_new();
    bool           good = cert && bio && hash && EVP_DigestInit_ex(hash, EVP_sha256(), NULL) == 1;
    char          *name, *header;
    unsigned char *der;
    long           size;

    /* Who believes the fingerprint trusts the whole text, so every block counts. */
    while (good && PEM_read_bio(bio, &name, &header, &der, &size) == 1) {
        good = EVP_DigestUpdate(hash, der, (size_t)size) == 1;
        OPENSSL_free(name);
        OPENSSL_free(header);
        OPENSSL_free(der);
    }
    good = good && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE && EVP_DigestFinal_ex(hash, ret, NULL) == 1;
    ERR_clear_error();
    EVP_MD_CTX_free(hash);
    BIO_free(bio);
    X509_free(cert);
    return good ? 0 : error_set(err, -E_SYNTAX, "the certificate is malformed");
}

static bool read_serial(const X509 *cert, char ret[RPC_SERIAL_MAX])
{
    BIGNUM *number = ASN1_INTEGER_to_BN(X509_get0_serialNumber(cert), NULL);
    char   *serial = number ? BN_bn2hex(number) : NULL;
    bool    good = serial && strlen(serial) < RPC_SERIAL_MAX;

    if (good)
        memcpy(ret, serial, strlen(serial) + 1);
    OPENSSL_free(serial);
    BN_free(number);
    return good;
}

/* Other units are an operator's. A role that this version does not know grants nothing. */
static bool read_unit(struct slice unit, struct rpc_credential *credential)
{
    char     role[MEMBER_ROLES_TEXT_MAX];
    uint64_t node;
    uint32_t bits;

    if (slice_starts(unit, SLICE("node:"))) {
        if (credential->node || !slice_u64(slice_from(unit, strlen("node:")), &node) || node == 0 || node > UINT32_MAX)
            return false;
        credential->node = (uint32_t)node;
    } else if (slice_starts(unit, SLICE("role:"))) {
        snprintf(role, sizeof role, "%.*s", SLICE_ARG(slice_from(unit, strlen("role:"))));
        credential->roles |= member_roles(role, &bits, NULL) == 0 ? bits : 0;
    }
    return true;
}

bool ca_credential(X509 *cert, int64_t now_s, struct rpc_credential *ret)
{
    const X509_NAME *name = X509_get_subject_name(cert);
    time_t           now = (time_t)now_s;

    *ret = (struct rpc_credential) { .expired = X509_cmp_time(X509_get0_notAfter(cert), &now) <= 0 };
    for (int at = -1; (at = X509_NAME_get_index_by_NID(name, NID_organizationalUnitName, at)) >= 0;) {
        const ASN1_STRING *unit = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at));

        if (!read_unit(slice_of(ASN1_STRING_get0_data(unit), (size_t)ASN1_STRING_length(unit)), ret))
            return false;
    }
    return read_serial(cert, ret->serial);
}

bool ca_holder_of_x509(X509 *cert, struct ca_holder *ret)
{
    struct rpc_credential credential;
    bool                  good = ca_credential(cert, 0, &credential) && X509_pubkey_digest(cert, EVP_sha256(), ret->key, NULL) == 1;

    ret->node = credential.node;
    return good;
}

bool ca_holder_of(const char *cas, const char *cert_pem, struct ca_holder *ret)
{
    X509 *cert = read_cert(cert_pem);
    bool  good = ca_has_signed_x509(cas, cert) && ca_holder_of_x509(cert, ret);

    X509_free(cert);
    return good;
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
    ASN1_TIME *since = ASN1_TIME_set(NULL, CLUSTER_TIME_EARLIEST_S), *until = ASN1_TIME_set(NULL, NEVER_S);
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
        text = take_text(bio, CA_LIST_MAX);
    }
    ASN1_TIME_free(since);
    ASN1_TIME_free(until);
    X509_CRL_free(list);
    X509_free(cert);
    EVP_PKEY_free(key);
    if (!text)
        return failed(err, "a certificate revocation list");
    *ret_list = text;
    return 0;
}

static int64_t seconds_of(const ASN1_TIME *time)
{
    struct tm tm;

    return ASN1_TIME_to_tm(time, &tm) ? timegm(&tm) : 0;
}

/* Clients look for an address only among the certificate's addresses. X509_check_host() would find it among the names too. */
static bool covers(X509 *cert, const char *host)
{
    enum { NO_ADDRESS = -2 };
    int found = X509_check_ip_asc(cert, host, 0);

    return (found == NO_ADDRESS ? X509_check_host(cert, host, 0, 0, NULL) : found) == 1;
}

static bool parse_facts(const unsigned char *der, long size, const char *address, struct ca_facts *ret)
{
    X509 *cert = d2i_X509(NULL, &der, size);
    bool  good = cert && ca_credential(cert, 0, &ret->credential);
    if (cert) {
        ret->issued_s = seconds_of(X509_get0_notBefore(cert)) + BACKDATE_S;
        ret->expires_s = seconds_of(X509_get0_notAfter(cert));
        ret->covers = address && covers(cert, address);
    }
    X509_free(cert);
    return good;
}

/* A node looks at its certificates every second, and OpenSSL takes half a millisecond to parse one. */
static bool recall_facts(const unsigned char *der, long size, const char *address, struct ca_facts *ret)
{
    XXH128_hash_t key = XXH3_128bits_withSeed(der, (size_t)size, address ? XXH3_64bits(address, strlen(address)) : 0);

    _Static_assert(sizeof *ret <= THREAD_MEMO_BYTES_MAX, "the facts fit the memo");
    if (thread_memo_get(key, ret, sizeof *ret))
        return true;
    if (!parse_facts(der, size, address, ret))
        return false;
    thread_memo_put(key, ret, sizeof *ret);
    return true;
}

bool ca_file_facts(const char *path, const char *address, struct ca_facts *ret)
{
    BIO           *bio = BIO_new_file(path, "r");
    unsigned char *der = NULL;
    long           size = 0;

    *ret = (struct ca_facts) { 0 };
    bool good = bio && PEM_bytes_read_bio(&der, &size, NULL, PEM_STRING_X509, bio, NULL, NULL) == 1 && recall_facts(der, size, address, ret);
    OPENSSL_free(der);
    BIO_free(bio);
    ERR_clear_error();
    return good;
}

static X509 *read_cert_file(const char *path)
{
    BIO  *bio = BIO_new_file(path, "r");
    X509 *cert = bio ? PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL;

    BIO_free(bio);
    return cert;
}

bool ca_file_may_have_signed(const char *ca_path, const char *path)
{
    X509 *ca = read_cert_file(ca_path), *cert = read_cert_file(path);
    bool  may = !ca || !cert || X509_verify(cert, X509_get0_pubkey(ca)) == 1;

    X509_free(ca);
    X509_free(cert);
    ERR_clear_error();
    return may;
}

int64_t ca_file_expiry(const char *path)
{
    struct ca_facts facts;

    ca_file_facts(path, NULL, &facts);
    return facts.expires_s;
}
