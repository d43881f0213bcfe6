/* identity/token.h - sealed tokens: what is in them, and the keys that seal them.
 *
 *   base64url( version 1 | key id, 4 bytes | nonce, 12 | AES-256-GCM of the payload | tag, 16 )
 *
 * Version and key id are authenticated too. Keys rotate: a new key opens tokens
 * at once and seals them only TOKEN_KEY_SETTLE_S after it was made, when every
 * process has it; a key is dropped when no token that it sealed can be alive. */
#ifndef IDENTITY_TOKEN_H
#define IDENTITY_TOKEN_H

#include "base/error.h"
#include "base/slice.h"
#include "identity/identity.h"

enum {
    TOKEN_KEYS_MAX = 16,
    TOKEN_KEY_BYTES = 32,
    TOKEN_AUDIT_BYTES = 16,
    TOKEN_KEY_SETTLE_S = 300,
    TOKEN_KEY_ROTATE_S = 24 * 3600
};

enum token_scope { TOKEN_UNSCOPED, TOKEN_PROJECT, TOKEN_DOMAIN, TOKEN_SYSTEM };
enum token_method {   /* Bits. */
    TOKEN_BY_PASSWORD = 1, TOKEN_BY_TOKEN = 2, TOKEN_BY_EC2 = 4, TOKEN_BY_APPLICATION = 8, TOKEN_BY_TOTP = 16,
    TOKEN_BY_OAUTH = 32, TOKEN_BY_FEDERATION = 64
};

struct token {
    char             user_id[IDENTITY_ID_MAX];
    enum token_scope scope;
    char             scope_id[IDENTITY_ID_MAX];     /* "" of the system. */
    enum identity_via via;                          /* Whose roles it has, if not simply the user's. */
    char             via_id[IDENTITY_ID_MAX];
    uint8_t          methods;
    int64_t          issued_us, expires_us;         /* Unix. */
    uint8_t          audit[TOKEN_AUDIT_BYTES];
    bool             has_parent;
    uint8_t          parent[TOKEN_AUDIT_BYTES];     /* Of the first token of the chain. */
};

struct token_ring;
struct token_ring *token_ring_new(void);
struct token_ring *token_ring_free(struct token_ring *ring);
/* Adds a key; those not mentioned since token_ring_begin() go at token_ring_end(). -E_LIMIT, -ENOMEM. */
void token_ring_begin(struct token_ring *ring);
int  token_ring_add(struct token_ring *ring, uint32_t id, const uint8_t secret[TOKEN_KEY_BYTES], int64_t created_s);
void token_ring_end(struct token_ring *ring);

/* Any bytes; what was sealed for one use is not opened for another. Version, key id, nonce and tag are TOKEN_SEAL_BYTES more
 * than the payload. -E_UNAVAILABLE without a key; -E_UNAUTHORIZED: not sealed by us for this, or damaged. */
enum token_use { TOKEN_FOR_LOGIN = 1, TOKEN_FOR_SESSION = 2 };
enum { TOKEN_SEAL_BYTES = 5 + 12 + 16 };
int token_seal_bytes(struct token_ring *ring, struct env *env, enum token_use use, struct slice payload, uint8_t *ret_sealed);
int token_open_bytes(struct token_ring *ring, enum token_use use, struct slice sealed, uint8_t *ret_payload);

/* 'ret_text' is NUL-terminated. -E_UNAVAILABLE without a key. */
int token_seal(struct token_ring *ring, struct env *env, const struct token *token, char ret_text[TOKEN_TEXT_MAX]);
/* -E_UNAUTHORIZED: not sealed by us, or damaged. Says nothing about expiry or revocation. */
int token_unseal(struct token_ring *ring, struct slice text, struct token *ret_token);
/* Of a token that was opened before: is its key still there? */
bool token_key_remains(const struct token_ring *ring, struct slice text);

#endif
