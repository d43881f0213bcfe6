/* identity/token.c - see token.h. */
#include "identity/token.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/gcm.h"
#include "base/hex.h"

enum { HEAD_BYTES = 5, PAYLOAD_MAX = 512 };
enum { SEALED_MAX = TOKEN_SEAL_BYTES + PAYLOAD_MAX };
_Static_assert(TOKEN_SEAL_BYTES == HEAD_BYTES + GCM_NONCE_BYTES + GCM_TAG_BYTES, "as written below");
_Static_assert(SEALED_MAX * 4 / 3 + 4 < TOKEN_TEXT_MAX, "every token fits its text");

enum { FLAG_USER_HEX = 1, FLAG_SCOPE_HEX = 2, FLAG_PARENT = 4, FLAG_VIA = 8, FLAG_VIA_HEX = 16 };

struct token_key {
    uint32_t        id;
    int64_t         created_s;
    bool            seen;
    struct gcm     *cipher;
};

struct token_ring {
    pthread_mutex_t  lock;   /* Of the ciphers' state: any loop opens tokens. */
    struct token_key key[TOKEN_KEYS_MAX];
    uint32_t         count;
};

/* --- Keys. --- */

struct token_ring *token_ring_new(void)
{
    struct token_ring *ring = calloc(1, sizeof *ring);

    if (ring)
        pthread_mutex_init(&ring->lock, NULL);
    return ring;
}

static void key_done(struct token_key *key)
{
    gcm_free(key->cipher);
    memset(key, 0, sizeof *key);
}

struct token_ring *token_ring_free(struct token_ring *ring)
{
    if (ring) {
        for (uint32_t i = 0; i < ring->count; i++)
            key_done(&ring->key[i]);
        free(ring);
    }
    return NULL;
}

void token_ring_begin(struct token_ring *ring)
{
    for (uint32_t i = 0; i < ring->count; i++)
        ring->key[i].seen = false;
}

int token_ring_add(struct token_ring *ring, uint32_t id, const uint8_t secret[TOKEN_KEY_BYTES], int64_t created_s)
{
    for (uint32_t i = 0; i < ring->count; i++) {
        if (ring->key[i].id == id) {
            ring->key[i].seen = true;
            ring->key[i].created_s = created_s;   /* Changes when the secrets are replaced. */
            return 0;
        }
    }
    if (ring->count == TOKEN_KEYS_MAX)
        return -E_LIMIT;
    struct token_key *key = &ring->key[ring->count];
    *key = (struct token_key) { id, created_s, true, gcm_new(secret) };
    if (key->cipher == NULL)
        return -ENOMEM;
    ring->count++;
    return 0;
}

void token_ring_end(struct token_ring *ring)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < ring->count; i++) {
        if (!ring->key[i].seen)
            key_done(&ring->key[i]);
        else
            ring->key[kept++] = ring->key[i];
    }
    ring->count = kept;
}

/* The newest key that everybody has by now; at first there is only a fresh one. */
static struct token_key *sealing_key(struct token_ring *ring, int64_t now_s)
{
    struct token_key *best = NULL, *oldest = NULL;

    for (uint32_t i = 0; i < ring->count; i++) {
        struct token_key *key = &ring->key[i];
        if (oldest == NULL || key->created_s < oldest->created_s)
            oldest = key;
        if (key->created_s + TOKEN_KEY_SETTLE_S <= now_s && (best == NULL || key->created_s > best->created_s))
            best = key;
    }
    return best ? best : oldest;
}

/* --- The payload. --- */

static void put_id(struct bytes_writer *w, const char *id, bool hex, const uint8_t packed[16])
{
    if (hex) {
        bytes_put(w, packed, 16);
    } else {
        bytes_put_u8(w, (uint8_t)strlen(id));
        bytes_put(w, id, strlen(id));
    }
}

static void get_id(struct bytes_reader *r, bool hex, char out[IDENTITY_ID_MAX])
{
    struct slice bytes = bytes_take(r, hex ? 16 : bytes_u8(r));

    if (r->failed || (!hex && (bytes.size >= IDENTITY_ID_MAX || memchr(bytes.data, 0, bytes.size)))) {
        r->failed = true;
        return;
    }
    if (!hex) {
        memcpy(out, bytes.data, bytes.size);
        out[bytes.size] = '\0';
        return;
    }
    hex_encode(out, bytes.data, 16);
}

static size_t pack(const struct token *token, uint8_t out[PAYLOAD_MAX])
{
    struct bytes_writer w;
    uint8_t             user[16], scope[16], via[16];
    bool                user_hex = hex_decode_lower(user, 16, slice_str(token->user_id));
    bool                scoped = token->scope == TOKEN_PROJECT || token->scope == TOKEN_DOMAIN;
    bool                scope_hex = scoped && hex_decode_lower(scope, 16, slice_str(token->scope_id)), via_hex = token->via && hex_decode_lower(via, 16, slice_str(token->via_id));

    bytes_writer_init(&w, out, PAYLOAD_MAX);
    bytes_put_u8(&w, (uint8_t)((user_hex ? FLAG_USER_HEX : 0) | (scope_hex ? FLAG_SCOPE_HEX : 0) |
                               (token->has_parent ? FLAG_PARENT : 0) | (token->via ? FLAG_VIA : 0) | (via_hex ? FLAG_VIA_HEX : 0)));
    bytes_put_u8(&w, (uint8_t)token->scope);
    bytes_put_u8(&w, token->methods);
    bytes_put_u64be(&w, (uint64_t)token->issued_us);
    bytes_put_u64be(&w, (uint64_t)token->expires_us);
    bytes_put(&w, token->audit, TOKEN_AUDIT_BYTES);
    if (token->has_parent)
        bytes_put(&w, token->parent, TOKEN_AUDIT_BYTES);
    put_id(&w, token->user_id, user_hex, user);
    if (scoped)
        put_id(&w, token->scope_id, scope_hex, scope);
    if (token->via) {
        bytes_put_u8(&w, (uint8_t)token->via);
        put_id(&w, token->via_id, via_hex, via);
    }
    return w.failed ? 0 : w.size;
}

static int unpack(struct slice payload, struct token *ret)
{
    struct bytes_reader r;
    struct slice        audit, parent = SLICE_NONE;

    memset(ret, 0, sizeof *ret);
    bytes_reader_init(&r, payload);
    uint8_t flags = bytes_u8(&r), scope = bytes_u8(&r);
    ret->methods = bytes_u8(&r);
    ret->issued_us = (int64_t)bytes_u64be(&r);
    ret->expires_us = (int64_t)bytes_u64be(&r);
    audit = bytes_take(&r, TOKEN_AUDIT_BYTES);
    if (flags & FLAG_PARENT)
        parent = bytes_take(&r, TOKEN_AUDIT_BYTES);
    get_id(&r, flags & FLAG_USER_HEX, ret->user_id);
    if (scope == TOKEN_PROJECT || scope == TOKEN_DOMAIN)
        get_id(&r, flags & FLAG_SCOPE_HEX, ret->scope_id);
    if (flags & FLAG_VIA) {
        ret->via = bytes_u8(&r);
        get_id(&r, flags & FLAG_VIA_HEX, ret->via_id);
    }
    if (!bytes_done(&r) || scope > TOKEN_SYSTEM || ret->via > IDENTITY_BY_OAUTH)
        return -E_UNAUTHORIZED;
    ret->scope = scope;
    memcpy(ret->audit, audit.data, TOKEN_AUDIT_BYTES);
    ret->has_parent = flags & FLAG_PARENT;
    if (ret->has_parent)
        memcpy(ret->parent, parent.data, TOKEN_AUDIT_BYTES);
    return 0;
}

/* --- Sealing. --- */

int token_seal_bytes(struct token_ring *ring, struct env *env, enum token_use use, struct slice payload, uint8_t *sealed)
{
    struct token_key *key = sealing_key(ring, env_wall(env) / NS_PER_S);

    if (key == NULL)
        return -E_UNAVAILABLE;
    sealed[0] = (uint8_t)use;
    put_u32be(sealed + 1, key->id);
    env_random(env, sealed + HEAD_BYTES, GCM_NONCE_BYTES);
    pthread_mutex_lock(&ring->lock);
    int rc = gcm_seal(key->cipher, sealed + HEAD_BYTES, slice_of(sealed, HEAD_BYTES), payload, sealed + HEAD_BYTES + GCM_NONCE_BYTES);
    pthread_mutex_unlock(&ring->lock);
    return rc;
}

int token_open_bytes(struct token_ring *ring, enum token_use use, struct slice sealed, uint8_t *ret_payload)
{
    struct token_key *key = NULL;

    if (sealed.size < TOKEN_SEAL_BYTES || sealed.data[0] != use)
        return -E_UNAUTHORIZED;
    for (uint32_t i = 0; i < ring->count; i++) {
        if (ring->key[i].id == get_u32be(sealed.data + 1))
            key = &ring->key[i];
    }
    if (key == NULL)
        return -E_UNAUTHORIZED;
    struct slice body = slice_from(sealed, HEAD_BYTES + GCM_NONCE_BYTES);
    pthread_mutex_lock(&ring->lock);
    int rc = gcm_open(key->cipher, sealed.data + HEAD_BYTES, slice_of(sealed.data, HEAD_BYTES), body, ret_payload);
    pthread_mutex_unlock(&ring->lock);
    return rc ? -E_UNAUTHORIZED : 0;
}

int token_seal(struct token_ring *ring, struct env *env, const struct token *token, char ret_text[TOKEN_TEXT_MAX])
{
    uint8_t payload[PAYLOAD_MAX], sealed[SEALED_MAX];
    size_t  size = pack(token, payload);
    int     rc = size ? token_seal_bytes(ring, env, TOKEN_FOR_LOGIN, slice_of(payload, size), sealed) : -E_LIMIT;

    if (rc == 0)
        base64url_encode(ret_text, sealed, size + TOKEN_SEAL_BYTES);
    return rc;
}

int token_unseal(struct token_ring *ring, struct slice text, struct token *ret_token)
{
    uint8_t      sealed[SEALED_MAX], payload[PAYLOAD_MAX];
    struct token token;
    size_t       size;

    if (base64url_decode(sealed, sizeof sealed, text, &size) ||
        token_open_bytes(ring, TOKEN_FOR_LOGIN, slice_of(sealed, size), payload))
        return -E_UNAUTHORIZED;
    int rc = unpack(slice_of(payload, size - TOKEN_SEAL_BYTES), &token);
    if (rc == 0)
        *ret_token = token;
    return rc;
}

bool token_key_remains(const struct token_ring *ring, struct slice text)
{
    enum { HEAD_LETTERS = 8 };   /* Whole groups of base 64. */
    uint8_t head[HEAD_LETTERS];
    size_t  size;

    if (text.size < HEAD_LETTERS || base64url_decode(head, sizeof head, slice_of(text.data, HEAD_LETTERS), &size))
        return false;
    for (uint32_t i = 0; i < ring->count; i++)
        if (ring->key[i].id == get_u32be(head + 1))
            return true;
    return false;
}
