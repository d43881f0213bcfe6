/* The provider's AES-128-GCM against OpenSSL's own, used as TLS 1.3 uses a cipher. */
#include "base/tls_gcm.h"

#include <openssl/evp.h>
#include <openssl/provider.h>

#include "base/rng.h"
#include "tests/lib/test.h"

enum { TEXT_MAX = 16385, ROUNDS = 400 };

struct record {
    uint8_t key[16], nonce[12], header[5], tag[16], text[TEXT_MAX];
    int size;
};

static EVP_CIPHER *ours, *theirs;

static EVP_CIPHER_CTX *keyed(const EVP_CIPHER *cipher, const struct record *r, bool seals)
{
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();

    assert_int_equal(EVP_CipherInit_ex(ctx, cipher, NULL, r->key, NULL, seals), 1);
    return ctx;
}

/* In place. False: it was refused. */
static bool apply(const EVP_CIPHER *cipher, struct record *r, bool seals)
{
    EVP_CIPHER_CTX *ctx = keyed(cipher, r, seals);
    int size;
    bool good = EVP_CipherInit_ex(ctx, NULL, NULL, NULL, r->nonce, seals) > 0 &&
                (seals || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, sizeof r->tag, r->tag) > 0) &&
                EVP_CipherUpdate(ctx, NULL, &size, r->header, sizeof r->header) > 0 &&
                EVP_CipherUpdate(ctx, r->text, &size, r->text, r->size) > 0 &&
                EVP_CipherFinal_ex(ctx, r->text + size, &size) > 0 &&
                (!seals || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, sizeof r->tag, r->tag) > 0);

    EVP_CIPHER_CTX_free(ctx);
    return good;
}

static void draw(struct rng *rng, struct record *r)
{
    rng_fill(rng, r, sizeof *r);
    r->size = 1 + (int)rng_below(rng, rng_below(rng, 2) ? TEXT_MAX : 300);
}

static void records_are_the_same_as_openssl_makes(void **state)
{
    static struct record plain, a, b;
    struct rng rng;

    (void)state;
    rng_init(&rng, 1, 0);
    for (int i = 0; i < ROUNDS; i++) {
        draw(&rng, &plain);
        a = b = plain;
        assert_true(apply(ours, &a, true) && apply(theirs, &b, true));
        assert_memory_equal(a.text, b.text, sizeof a.text);
        assert_memory_equal(a.tag, b.tag, sizeof a.tag);
        assert_true(apply(ours, &b, false));
        assert_memory_equal(b.text, plain.text, sizeof b.text);
    }
}

static void a_changed_bit_is_refused(void **state)
{
    static struct record r;
    struct rng rng;

    (void)state;
    rng_init(&rng, 2, 0);
    for (int i = 0; i < ROUNDS; i++) {
        draw(&rng, &r);
        assert_true(apply(theirs, &r, true));
        uint8_t *bytes = (uint8_t *)&r;
        size_t span = offsetof(struct record, text) + (i % 2 ? (size_t)r.size : 0);
        bytes[rng_below(&rng, span)] ^= 1 << rng_below(&rng, 8);
        assert_false(apply(ours, &r, false));
    }
}

static void a_nonce_is_spent_and_a_tag_is_needed(void **state)
{
    static struct record r = {.size = 100};
    int size;

    (void)state;
    for (int seals = 0; seals < 2; seals++) {
        EVP_CIPHER_CTX *ctx = keyed(ours, &r, seals);

        assert_int_equal(EVP_CipherInit_ex(ctx, NULL, NULL, NULL, r.nonce, seals), 1);
        assert_int_equal(EVP_CipherUpdate(ctx, NULL, &size, r.header, sizeof r.header), 1);
        assert_int_equal(EVP_CipherUpdate(ctx, r.text, &size, r.text, r.size), 1);
        assert_int_equal(EVP_CipherFinal_ex(ctx, r.text, &size), seals);
        assert_int_equal(EVP_CipherUpdate(ctx, r.text, &size, r.text, r.size), 0);
        EVP_CIPHER_CTX_free(ctx);
    }
}

/* Without the library, OpenSSL's own cipher is used, and has to pass the same. */
static void the_query_finds_the_provider_if_it_is_built(void **state)
{
    (void)state;
    assert_string_equal(OSSL_PROVIDER_get0_name(EVP_CIPHER_get0_provider(ours)),
                        tls_gcm_library() ? "ringstack" : "default");
    assert_true(tls_gcm_library() || !tls_gcm_is_faster());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_query_finds_the_provider_if_it_is_built),
        cmocka_unit_test(records_are_the_same_as_openssl_makes),
        cmocka_unit_test(a_changed_bit_is_refused),
        cmocka_unit_test(a_nonce_is_spent_and_a_tag_is_needed),
    };

    ours = EVP_CIPHER_fetch(tls_gcm_library(), "id-aes128-GCM", TLS_GCM_PROPERTIES);
    theirs = EVP_CIPHER_fetch(NULL, "AES-128-GCM", NULL);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    EVP_CIPHER_free(ours);
    EVP_CIPHER_free(theirs);
    return failed;
}
