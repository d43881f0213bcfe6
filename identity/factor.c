/* identity/factor.c - what proves a user beside his password: one-time codes and application credentials; and whether one
 * proof is enough. */
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "identity/resource.h"
#include "identity/private.h"

/* --- One-time codes. --- */

int totp_key(struct slice text, uint8_t ret_key[TOTP_KEY_MAX], size_t *ret_size)
{
    uint32_t v = 0, bits = 0;
    size_t   n = 0;

    while (text.size && text.data[text.size - 1] == '=')
        text.size--;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        int     digit = c >= 'A' && c <= 'Z' ? c - 'A' : c >= 'a' && c <= 'z' ? c - 'a' : c >= '2' && c <= '7' ? c - '2' + 26 : -1;
        if (digit < 0 || n == TOTP_KEY_MAX)
            return -E_SYNTAX;
        v = v << 5 | (uint32_t)digit;
        bits += 5;
        if (bits >= 8) {
            bits -= 8;
            ret_key[n++] = (uint8_t)(v >> bits);
            v &= (1u << bits) - 1;
        }
    }
    *ret_size = n;
    return n ? 0 : -E_SYNTAX;
}

int totp_code(struct slice key, int64_t unix_s, uint32_t *ret_code)
{
    uint8_t  counter[8], digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;

    put_u64be(counter, (uint64_t)(unix_s / TOTP_STEP_S));
    if (HMAC(EVP_sha1(), key.data, (int)key.size, counter, sizeof counter, digest, &size) == NULL || size != 20)
        return -ENOMEM;
    *ret_code = (get_u32be(digest + (digest[19] & 15)) & 0x7fffffff) % 1000000;
    return 0;
}

int64_t totp_step_of(struct slice blob, int64_t now_s, struct slice passcode)
{
    uint8_t  key[TOTP_KEY_MAX];
    size_t   size;
    int64_t  step = 0;
    uint32_t code;
    char     text[TOTP_DIGITS + 1];

    if (totp_key(blob, key, &size))
        return 0;
    for (int back = 1; back >= 0; back--) {
        if (totp_code(slice_of(key, size), now_s - back * TOTP_STEP_S, &code))
            continue;
        snprintf(text, sizeof text, "%06u", code % 1000000);
        if (passcode.size == TOTP_DIGITS && CRYPTO_memcmp(passcode.data, text, TOTP_DIGITS) == 0)
            step = now_s / TOTP_STEP_S - back;
    }
    explicit_bzero(key, sizeof key);
    return step;
}

/* --- Enough of them. --- */

static uint8_t method_of(const char *name)
{
    return strcmp(name, "password") == 0 ? TOKEN_BY_PASSWORD : strcmp(name, "totp") == 0 ? TOKEN_BY_TOTP : 0;
}

bool factor_enough(const Rs__IdentityUser *user, uint8_t methods)
{
    json_t       *on = option_get(&user->base, "multi_factor_auth_enabled"), *rules = option_get(&user->base, "multi_factor_auth_rules");
    const json_t *rule, *name;
    size_t        i, k;
    bool          enough = json_array_size(rules) == 0 || json_is_false(on);

    json_array_foreach (rules, i, rule) {
        uint8_t needs = 0;
        json_array_foreach (rule, k, name)
            needs |= method_of(json_string_value(name));
        enough |= needs && (methods & needs) == needs;
    }
    json_decref(on);
    json_decref(rules);
    return enough;
}

/* --- Application credentials. --- */

int factor_application(struct identity *identity, const char *id, struct slice secret, struct slice address, struct token *token)
{
    const Rs__IdentityApplicationCredential *application = model_application(identity, id);
    char                                     hash[PASSWORD_HASH_MAX] = "", made[SHA256_TEXT];

    if (secret.size > IDENTITY_PASSWORD_MAX)
        return -E_UNAUTHORIZED;
    token->methods = TOKEN_BY_APPLICATION;
    token->via = IDENTITY_BY_APPLICATION;
    if (application && strlen(application->user_id) < sizeof token->user_id && strlen(application->secret_hash) < sizeof hash) {
        text_copy(token->user_id, sizeof token->user_id, application->user_id);
        text_copy(token->via_id, sizeof token->via_id, application->id);
        text_copy(hash, sizeof hash, application->secret_hash);
    }
    /* A secret that was made here cannot be guessed: a fast hash is enough, and only for the right one is the answer fast. */
    if (strncmp(hash, "sha256:", 7) == 0) {
        sha256_text(secret, made);
        if (strlen(hash + 7) == 64 && CRYPTO_memcmp(hash + 7, made, 64) == 0)
            return 0;
        hash[0] = '\0';
    }
    return password_check_from(identity->guard, address, hash, secret, false);
}

/* --- Uses of trusts. --- */

static int take_use(void *arg, struct txn *txn, ProtobufCMessage *record)
{
    Rs__IdentityTrust *trust = (Rs__IdentityTrust *)record;

    (void)arg;
    (void)txn;
    if (trust->uses_left <= 0)
        return -E_FORBIDDEN;
    trust->uses_left--;
    return 0;
}

int trust_spend(struct identity *identity, const char *id)
{
    const Rs__IdentityTrust *trust = model_trust(identity, id);
    struct arena             arena;
    char                     copy[IDENTITY_ID_MAX];

    if (trust && !trust->counted)
        return 0;
    text_copy(copy, sizeof copy, id);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = api_edit(identity, &arena, MODEL_TRUST, copy, take_use, NULL);
    arena_done(&arena);
    return rc == -ENOENT ? -E_UNAUTHORIZED : rc;
}
