/* compute/server/api/ssh_key.c - see ssh_key.h. */
#include "compute/server/api/ssh_key.h"

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/bytes.h"

/* --- Judging. --- */

static void fingerprint(const char *digest, struct slice bytes, char out[SSH_FINGERPRINT_MAX])
{
    uint8_t sum[EVP_MAX_MD_SIZE];
    size_t  size = 0, at = 0;

    if (EVP_Q_digest(NULL, digest, NULL, bytes.data, bytes.size, sum, &size) != 1)
        size = 0;
    for (size_t i = 0; i < size && at + 3 < SSH_FINGERPRINT_MAX; i++)
        at += (size_t)snprintf(out + at, SSH_FINGERPRINT_MAX - at, "%s%02x", i ? ":" : "", sum[i]);
    out[at] = '\0';
}

static struct slice take_string(struct bytes_reader *reader)
{
    return bytes_take(reader, bytes_u32be(reader));
}

/* A positive number without needless zeroes; its bits, or 0. */
static size_t take_number(struct bytes_reader *reader)
{
    struct slice n = take_string(reader);

    if (n.size == 0 || (n.data[0] & 0x80) || (n.size > 1 && n.data[0] == 0 && !(n.data[1] & 0x80)))
        return 0;
    if (n.data[0] == 0)
        n = slice_from(n, 1);
    return n.size ? n.size * 8 - (size_t)(__builtin_clz(n.data[0]) - 24) : 0;
}

/* Is it a point of the curve? OpenSSL refuses a key that is not. */
static bool is_point(const char *curve, struct slice point)
{
    OSSL_PARAM    params[] = { OSSL_PARAM_construct_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, (char *)(uintptr_t)curve, 0),
                               OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PUB_KEY, (void *)(uintptr_t)point.data, point.size), OSSL_PARAM_construct_end() };
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, "EC", NULL);
    EVP_PKEY     *key = NULL;
    bool          good = ctx && point.size && EVP_PKEY_fromdata_init(ctx) == 1 && EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_PUBLIC_KEY, params) == 1;

    EVP_PKEY_free(key);
    EVP_PKEY_CTX_free(ctx);
    return good;
}

enum shape { SHAPE_RSA, SHAPE_EC, SHAPE_ED };
static const struct type {
    const char *name;
    enum shape  shape;
    const char *curve, *group;   /* In SSH's words and in OpenSSL's. */
    bool        token;           /* On a token: an application follows. */
} types[] = {
    { "ssh-rsa", SHAPE_RSA, NULL, NULL, false },
    { "ecdsa-sha2-nistp256", SHAPE_EC, "nistp256", "P-256", false },
    { "ecdsa-sha2-nistp384", SHAPE_EC, "nistp384", "P-384", false },
    { "ecdsa-sha2-nistp521", SHAPE_EC, "nistp521", "P-521", false },
    { "ssh-ed25519", SHAPE_ED, NULL, NULL, false },
    { "sk-ecdsa-sha2-nistp256@openssh.com", SHAPE_EC, "nistp256", "P-256", true },
    { "sk-ssh-ed25519@openssh.com", SHAPE_ED, NULL, NULL, true },
};

static bool is_key(const struct type *type, struct slice blob)
{
    struct bytes_reader reader;
    bool                good = false;

    bytes_reader_init(&reader, blob);
    if (!slice_equal(take_string(&reader), slice_str(type->name)))
        return false;
    switch (type->shape) {
    case SHAPE_RSA: good = take_number(&reader) > 1 && take_number(&reader) >= SSH_KEY_BITS_MIN; break;
    case SHAPE_EC: good = slice_equal(take_string(&reader), slice_str(type->curve)) && is_point(type->group, take_string(&reader)); break;
    case SHAPE_ED: good = take_string(&reader).size == 32; break;
    }
    if (type->token)
        good &= take_string(&reader).size > 0;
    return good && bytes_done(&reader);
}

/* Up to the next blank. */
static struct slice next_word(struct slice *text)
{
    size_t from = 0, size = 0;

    while (from < text->size && (text->data[from] == ' ' || text->data[from] == '\t'))
        from++;
    while (from + size < text->size && text->data[from + size] > ' ')
        size++;
    struct slice word = slice_of(text->data ? text->data + from : NULL, size);
    *text = slice_from(*text, from + size);
    return word;
}

int ssh_key_check(struct slice text, char ret_fingerprint[SSH_FINGERPRINT_MAX])
{
    uint8_t      blob[SSH_KEY_TEXT_MAX];
    size_t       size = 0;
    struct slice name, base64;

    if (text.size > SSH_KEY_TEXT_MAX)
        return -E_SYNTAX;
    name = next_word(&text);
    base64 = next_word(&text);
    if (base64.size == 0 || base64_decode(blob, sizeof blob, base64, &size))
        return -E_SYNTAX;
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        if (slice_equal(name, slice_str(types[i].name)) && is_key(&types[i], slice_of(blob, size))) {
            fingerprint("MD5", slice_of(blob, size), ret_fingerprint);
            return 0;
        }
    }
    return -E_SYNTAX;
}

/* --- A new pair. --- */

static bool put_number(struct bytes_writer *writer, const EVP_PKEY *key, const char *name)
{
    uint8_t bytes[1 + SSH_KEY_BITS / 8] = { 0 };
    BIGNUM *n = NULL;
    int     size = EVP_PKEY_get_bn_param(key, name, &n) == 1 ? BN_num_bytes(n) : 0;
    bool    fits = size > 0 && size < (int)sizeof bytes;

    if (fits) {   /* A zero goes before a number whose first bit is set: it would be negative. */
        BN_bn2bin(n, bytes + 1);
        size_t skip = !(bytes[1] & 0x80);
        bytes_put_u32be(writer, (uint32_t)((size_t)size + 1 - skip));
        bytes_put(writer, bytes + skip, (size_t)size + 1 - skip);
    }
    BN_free(n);
    return fits;
}

static bool write_public(const EVP_PKEY *key, struct ssh_pair *pair)
{
    uint8_t             blob[SSH_KEY_BITS / 8 + 64];
    char                base64[sizeof blob * 4 / 3 + 8];
    struct bytes_writer writer;

    bytes_writer_init(&writer, blob, sizeof blob);
    bytes_put_u32be(&writer, strlen("ssh-rsa"));
    bytes_put(&writer, "ssh-rsa", strlen("ssh-rsa"));
    if (!put_number(&writer, key, OSSL_PKEY_PARAM_RSA_E) || !put_number(&writer, key, OSSL_PKEY_PARAM_RSA_N) || writer.failed)
        return false;
    base64[base64_encode(base64, blob, writer.size)] = '\0';
    snprintf(pair->public_key, sizeof pair->public_key, "ssh-rsa %s Generated-by-Ringstack", base64);
    fingerprint("MD5", slice_of(blob, writer.size), pair->fingerprint);
    return true;
}

/* The older form (PKCS #1): every SSH client reads it. */
static bool write_private(const EVP_PKEY *key, struct ssh_pair *pair)
{
    BIO *bio = BIO_new(BIO_s_secmem());
    int  size = bio && PEM_write_bio_PrivateKey_traditional(bio, key, NULL, NULL, 0, NULL, NULL) == 1 ?
                    BIO_read(bio, pair->private_key, sizeof pair->private_key - 1) : 0;

    pair->private_key[size > 0 ? size : 0] = '\0';
    BIO_free(bio);
    return size > 0;
}

int ssh_key_make(struct ssh_pair *ret)
{
    EVP_PKEY *key = EVP_RSA_gen(SSH_KEY_BITS);
    bool      good = key && write_public(key, ret) && write_private(key, ret);

    EVP_PKEY_free(key);
    return good ? 0 : -ENOMEM;
}
