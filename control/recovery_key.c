/* control/recovery_key.c - see recovery_key.h. */
#include "control/recovery_key.h"

#include <ctype.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/gcm.h"
#include "base/hex.h"
#include "base/typed.h"

#define SEALED_MAGIC "RSSEALD"

enum {
    VERSION = 1,
    KEY_BYTES = 32,
    ID_BYTES = 8,
    CHECK_BYTES = 5,
    CODE_BYTES = RECOVERY_SECRET_BYTES + CHECK_BYTES,
    DIGITS = CODE_BYTES * 8 / 5,
    GROUP_DIGITS = 5,
    /* Offsets in sealed bytes. */
    AT_VERSION = 7,
    AT_ID = 8,
    AT_EPHEMERAL = AT_ID + ID_BYTES,
    AT_CIPHERTEXT = AT_EPHEMERAL + KEY_BYTES,
    RECORD_BYTES = 1 + 8 + 2 * KEY_BYTES
};
_Static_assert(AT_CIPHERTEXT + GCM_TAG_BYTES == RECOVERY_SEAL_BYTES, "the header tells callers the overhead");
_Static_assert(sizeof RECOVERY_TEXT_PREFIX + DIGITS + DIGITS / GROUP_DIGITS == RECOVERY_TEXT_MAX,
               "the text fits");

static const char alphabet[] = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"; /* Crockford's base 32. */
static const uint8_t nonce[GCM_NONCE_BYTES];                       /* Each AES key seals one message. */

/* --- The key and its text. --- */

static bool derive(const uint8_t secret[RECOVERY_SECRET_BYTES], const char *label, uint8_t ret[KEY_BYTES])
{
    return HMAC(EVP_sha256(), secret, RECOVERY_SECRET_BYTES, (const uint8_t *)label, strlen(label), ret,
                NULL);
}

static bool public_of(const uint8_t private_key[KEY_BYTES], uint8_t ret[KEY_BYTES])
{
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, private_key, KEY_BYTES);
    size_t size = KEY_BYTES;
    bool good = key && EVP_PKEY_get_raw_public_key(key, ret, &size) == 1;

    EVP_PKEY_free(key);
    return good;
}

static int expand(struct recovery_key *key)
{
    bool good = derive(key->secret, "ringstack recovery private", key->private_key) &&
                derive(key->secret, "ringstack recovery auth", key->sealer.auth_key) &&
                public_of(key->private_key, key->sealer.public_key);

    return good ? 0 : -EIO;
}

int recovery_key_new(uint64_t now_us, struct recovery_key *ret)
{
    *ret = (struct recovery_key){.sealer.created_us = now_us};
    return RAND_priv_bytes(ret->secret, sizeof ret->secret) == 1 ? expand(ret) : -EIO;
}

void recovery_key_wipe(struct recovery_key *key)
{
    OPENSSL_cleanse(key, sizeof *key);
}

void recovery_key_text(const struct recovery_key *key, char ret[RECOVERY_TEXT_MAX])
{
    uint8_t code[RECOVERY_SECRET_BYTES + SHA256_DIGEST_LENGTH];
    char *out = stpcpy(ret, RECOVERY_TEXT_PREFIX);

    memcpy(code, key->secret, RECOVERY_SECRET_BYTES);
    SHA256(key->secret, RECOVERY_SECRET_BYTES, code + RECOVERY_SECRET_BYTES);
    for (int i = 0; i < DIGITS; i++) {
        int bit = 5 * i, pair = code[bit / 8] << 8 | code[bit / 8 + 1];

        if (i % GROUP_DIGITS == 0)
            *out++ = '-';
        *out++ = alphabet[pair >> (11 - bit % 8) & 31];
    }
    *out = '\0';
    OPENSSL_cleanse(code, sizeof code);
}

static int digit_value(int c)
{
    c = toupper(c);
    if (c == 'O')
        return 0;
    if (c == 'I' || c == 'L')
        return 1;
    const char *at = strchr(alphabet, c);
    return at ? (int)(at - alphabet) : -1;
}

/* Bytes above ASCII are the dashes and spaces of word processors. */
static bool is_separator(uint8_t c)
{
    return c == '-' || c == '_' || c >= 0x80 || isspace(c);
}

static bool decode(const char *text, uint8_t ret[RECOVERY_SECRET_BYTES])
{
    uint8_t code[CODE_BYTES + 1] = {0}, digest[SHA256_DIGEST_LENGTH];
    int digits = 0;

    for (; *text && digits < DIGITS; text++) {
        if (is_separator((uint8_t)*text))
            continue;
        int value = digit_value((uint8_t)*text), bit = 5 * digits;
        if (value < 0)
            break;
        value <<= 11 - bit % 8;
        code[bit / 8] |= (uint8_t)(value >> 8);
        code[bit / 8 + 1] |= (uint8_t)value;
        digits++;
    }
    SHA256(code, RECOVERY_SECRET_BYTES, digest);
    memcpy(ret, code, RECOVERY_SECRET_BYTES);
    bool good = digits == DIGITS && memcmp(digest, code + RECOVERY_SECRET_BYTES, CHECK_BYTES) == 0;
    OPENSSL_cleanse(code, sizeof code);
    return good;
}

/* The key follows its prefix anywhere in the text, so that the saved output of a command will do. */
static int find_key(const char *text, struct recovery_key *ret, struct error *err)
{
    struct recovery_key key = {0};
    uint8_t secret[RECOVERY_SECRET_BYTES];
    bool found = decode(text, key.secret), several = false, prefixed = false;

    for (const char *at = text; (at = strcasestr(at, RECOVERY_TEXT_PREFIX));) {
        at += strlen(RECOVERY_TEXT_PREFIX);
        prefixed = true;
        if (!decode(at, secret))
            continue;
        several |= found && memcmp(secret, key.secret, sizeof secret) != 0;
        memcpy(key.secret, secret, sizeof secret);
        found = true;
    }
    int rc = 0;
    if (several)
        rc = error_set(err, -E_SYNTAX, "there is more than one recovery key; give only one");
    else if (!found && prefixed)
        rc = error_set(err, -E_SYNTAX,
                       "the recovery key is mistyped or incomplete: its checksum does not match");
    else if (!found)
        rc = error_set(err, -E_SYNTAX, "there is no recovery key; one begins with " RECOVERY_TEXT_PREFIX "-");
    else if (expand(&key) != 0)
        rc = error_set(err, -EIO, "OpenSSL cannot derive the recovery key");
    else
        *ret = key;
    OPENSSL_cleanse(secret, sizeof secret);
    recovery_key_wipe(&key);
    return rc;
}

int recovery_key_parse(struct slice text, struct recovery_key *ret, struct error *err)
{
    char *plain;

    if (text.size > RECOVERY_FILE_MAX)
        return error_set(err, -E_SYNTAX, "this is too long for a recovery key");
    int rc = typed_text(text, &plain, err);
    if (rc)
        return rc;
    rc = find_key(plain, ret, err);
    OPENSSL_cleanse(plain, strlen(plain));
    free(plain);
    return rc;
}

/* --- The sealer. --- */

static void id_of(const struct recovery_sealer *sealer, uint8_t ret[ID_BYTES])
{
    uint8_t digest[SHA256_DIGEST_LENGTH];

    SHA256(sealer->public_key, KEY_BYTES, digest);
    memcpy(ret, digest, ID_BYTES);
}

void recovery_sealer_id(const struct recovery_sealer *sealer, char ret[RECOVERY_ID_MAX])
{
    uint8_t id[ID_BYTES];

    id_of(sealer, id);
    hex_encode(ret, id, sizeof id);
}

static int unpack_sealer(struct slice record, struct recovery_sealer *ret)
{
    if (record.size && record.data[0] > VERSION)
        return -E_TOO_NEW;
    if (record.size != RECORD_BYTES)
        return -E_CORRUPT;
    ret->created_us = get_u64le(record.data + 1);
    memcpy(ret->public_key, record.data + 9, KEY_BYTES);
    memcpy(ret->auth_key, record.data + 9 + KEY_BYTES, KEY_BYTES);
    return 0;
}

int recovery_sealer_load(struct control *control, struct recovery_sealer *ret)
{
    struct control_entry entry;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_get(control, SLICE(RECOVERY_SEALER_KEY), &arena, &entry);
    if (rc == 0)
        rc = unpack_sealer(entry.value, ret);
    arena_done(&arena);
    return rc;
}

int recovery_sealer_store(struct control *control, const struct recovery_sealer *sealer, bool replace)
{
    uint8_t record[RECORD_BYTES] = {VERSION};
    struct control_compare missing = {.kind = CONTROL_IF_MISSING, .key = SLICE(RECOVERY_SEALER_KEY)};
    struct control_op put = {
        .kind = CONTROL_PUT, .key = missing.key, .value = slice_of(record, sizeof record)};

    put_u64le(record + 1, sealer->created_us);
    memcpy(record + 9, sealer->public_key, KEY_BYTES);
    memcpy(record + 9 + KEY_BYTES, sealer->auth_key, KEY_BYTES);
    return control_txn(control, &missing, replace ? 0 : 1, &put, 1, NULL, NULL);
}

/* --- Sealing. --- */

static bool exchange(const uint8_t private_key[KEY_BYTES], const uint8_t peer_key[KEY_BYTES],
                     uint8_t ret[KEY_BYTES])
{
    EVP_PKEY *own = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, private_key, KEY_BYTES);
    EVP_PKEY *peer = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, peer_key, KEY_BYTES);
    EVP_PKEY_CTX *ctx = own && peer ? EVP_PKEY_CTX_new(own, NULL) : NULL;
    size_t size = KEY_BYTES;
    bool good = ctx && EVP_PKEY_derive_init(ctx) == 1 && EVP_PKEY_derive_set_peer(ctx, peer) == 1 &&
                EVP_PKEY_derive(ctx, ret, &size) == 1;

    EVP_PKEY_CTX_free(ctx);
    EVP_PKEY_free(peer);
    EVP_PKEY_free(own);
    return good;
}

/* The cipher of the message with this header. Its key depends on the auth key too, so the public key alone
 * seals nothing. */
static int message_cipher(const struct recovery_sealer *sealer, const uint8_t *header,
                          const uint8_t private_key[KEY_BYTES], const uint8_t peer_key[KEY_BYTES],
                          struct gcm **ret)
{
    uint8_t input[AT_CIPHERTEXT + 2 * KEY_BYTES], key[GCM_KEY_BYTES];

    memcpy(input, header, AT_CIPHERTEXT);
    memcpy(input + AT_CIPHERTEXT, sealer->public_key, KEY_BYTES);
    bool good = exchange(private_key, peer_key, input + AT_CIPHERTEXT + KEY_BYTES) &&
                HMAC(EVP_sha256(), sealer->auth_key, KEY_BYTES, input, sizeof input, key, NULL);
    *ret = good ? gcm_new(key) : NULL;
    OPENSSL_cleanse(input, sizeof input);
    OPENSSL_cleanse(key, sizeof key);
    return good ? 0 : -EIO;
}

int recovery_seal(const struct recovery_sealer *sealer, struct slice context, struct slice plain,
                  uint8_t *out)
{
    uint8_t ephemeral[KEY_BYTES];
    struct gcm *gcm = NULL;
    int rc = -EIO;

    memcpy(out, SEALED_MAGIC, AT_VERSION);
    out[AT_VERSION] = VERSION;
    id_of(sealer, out + AT_ID);
    if (RAND_priv_bytes(ephemeral, sizeof ephemeral) == 1 && public_of(ephemeral, out + AT_EPHEMERAL))
        rc = message_cipher(sealer, out, ephemeral, sealer->public_key, &gcm);
    if (rc == 0)
        rc = gcm_seal(gcm, nonce, context, plain, out + AT_CIPHERTEXT);
    gcm_free(gcm);
    OPENSSL_cleanse(ephemeral, sizeof ephemeral);
    return rc;
}

bool recovery_sealed_id(struct slice sealed, char ret[RECOVERY_ID_MAX])
{
    if (sealed.size < RECOVERY_SEAL_BYTES || !slice_starts(sealed, SLICE(SEALED_MAGIC)))
        return false;
    hex_encode(ret, sealed.data + AT_ID, ID_BYTES);
    return true;
}

int recovery_open(const struct recovery_key *key, struct slice context, struct slice sealed, uint8_t *out,
                  struct error *err)
{
    char needed[RECOVERY_ID_MAX], given[RECOVERY_ID_MAX];
    struct gcm *gcm = NULL;

    if (!recovery_sealed_id(sealed, needed))
        return error_set(err, -E_CORRUPT, "the backup is damaged: it has an invalid header");
    if (sealed.data[AT_VERSION] > VERSION)
        return error_set(err, -E_TOO_NEW, "the backup was encrypted by a newer release");
    recovery_sealer_id(&key->sealer, given);
    if (strcmp(needed, given) != 0)
        return error_set(err, -E_FORBIDDEN,
                         "the backup needs the recovery key with the ID %s; this one has %s", needed, given);
    int rc = message_cipher(&key->sealer, sealed.data, key->private_key, sealed.data + AT_EPHEMERAL, &gcm);
    if (rc == 0)
        rc = gcm_open(gcm, nonce, context, slice_from(sealed, AT_CIPHERTEXT), out);
    gcm_free(gcm);
    if (rc == -ENOMEM)
        return error_set(err, rc, "no memory");
    return rc ? error_set(err, -E_CORRUPT, "the backup is damaged or was not written by the cluster") : 0;
}
