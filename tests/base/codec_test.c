/* tests/base/codec_test.c - hex, base64 and AES-GCM against OpenSSL and a published vector. */
#include <openssl/evp.h>

#include "base/base64.h"
#include "base/gcm.h"
#include "base/hex.h"
#include "tests/lib/test.h"

static void hex__is_strict(void **state)
{
    char text[] = "xxxxx";
    uint8_t bytes[2];

    (void)state;
    assert_true(hex_decode(bytes, 2, SLICE("0aF9")));
    assert_int_equal(hex_put(text, bytes, 2), 4);
    assert_string_equal(text, "0af9x");
    assert_int_equal(hex_encode(text, bytes, 1), 2);
    assert_string_equal(text, "0a");
    assert_false(hex_decode(bytes, 2, SLICE("0af")) || hex_decode(bytes, 1, SLICE("0af")));
    for (int c = 1; c < 256; c++) {
        text[1] = (char)c;
        assert_int_equal(hex_decode(bytes, 1, slice_str(text)), strchr(HEX_LOWER HEX_UPPER, c) != NULL);
        assert_int_equal(hex_decode_lower(bytes, 1, slice_str(text)), strchr(HEX_LOWER, c) != NULL);
    }
}

static void base64__agrees_with_openssl(void **state)
{
    uint8_t bytes[256], back[256];
    char ours[BASE64_SIZE(256)], theirs[BASE64_SIZE(256)];
    size_t size;

    (void)state;
    for (size_t n = 1; n <= sizeof bytes; n++) {
        bytes[n - 1] = (uint8_t)(n * 37);
        assert_int_equal(base64_encode(ours, bytes, n), EVP_EncodeBlock((uint8_t *)theirs, bytes, (int)n));
        assert_string_equal(ours, theirs);
        base64url_encode(ours, bytes, n);
        for (int url = 0; url < 2; url++) {
            struct slice text = slice_str(url ? ours : theirs);
            bool same = strcmp(ours, theirs) == 0;
            assert_int_equal(base64_decode(back, n, text, &size) == 0, same || !url);
            assert_int_equal(base64url_decode(back, n, text, &size) == 0, same || url);
            assert_int_equal(base64_decode_any(back, n - 1, text, &size), -E_LIMIT);
            assert_int_equal(base64_decode_any(back, n, text, &size), 0);
            assert_true(slice_equal(slice_of(back, size), slice_of(bytes, n)));
        }
    }
}

/* Test case 14 of the GCM specification: key, nonce and one block of zeros. */
static void gcm__seals_and_opens_with_one_key(void **state)
{
    uint8_t zeros[GCM_KEY_BYTES] = {0}, sealed[32], back[16];
    char text[65];
    struct gcm *gcm = gcm_new(zeros);

    (void)state;
    for (size_t i = 0; i < sizeof sealed; i++) {
        assert_int_equal(gcm_seal(gcm, zeros, SLICE_NONE, slice_of(zeros, 16), sealed), 0);
        hex_encode(text, sealed, sizeof sealed);
        assert_string_equal(text, "cea7403d4d606b6e074ec5d3baf39d18d0d1c8a799996bf0265b98b5d48ab919");
        assert_int_equal(gcm_open(gcm, zeros, SLICE("aad"), slice_of(sealed, 32), back), -E_CORRUPT);
        assert_int_equal(gcm_open(gcm, zeros, SLICE_NONE, slice_of(sealed, i), back), -E_CORRUPT);
        assert_int_equal(gcm_open(gcm, zeros, SLICE_NONE, slice_of(sealed, 32), back), 0);
        sealed[i] ^= 1;
        assert_int_equal(gcm_open(gcm, zeros, SLICE_NONE, slice_of(sealed, 32), back), -E_CORRUPT);
        assert_memory_equal(back, zeros, sizeof back);
    }
    gcm_free(gcm);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hex__is_strict),
        cmocka_unit_test(base64__agrees_with_openssl),
        cmocka_unit_test(gcm__seals_and_opens_with_one_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
