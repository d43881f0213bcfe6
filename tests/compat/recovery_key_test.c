/* The recovery key of docs/formats/recovery-key.md: fixed samples, typing, and what must not open. */
#include "tests/lib/test.h"

#include "base/hex.h"
#include "control/recovery_key.h"

#define KEY "RSK1-CHJPC-SV8D5-N6PV3-DDSQQ-0WBJE-DT7AX-KQT43-33S2C"

enum { SAMPLE_BYTES = RECOVERY_SEAL_BYTES + 6 };

static const char sample[] = "52535345414c4401345df0bea72f705bfb41b1fcf75c1227fa08876056a5ed07ac44fe"
                             "0c116ec2de80b8e523959d7824977efc321fdfcdd92d2216ec648d0c70aeae516d471f";

static struct recovery_key parsed(struct slice text)
{
    struct recovery_key key;

    assert_int_equal(recovery_key_parse(text, &key, NULL), 0);
    return key;
}

static void sample__opens_unless_changed(void **state)
{
    struct recovery_key key = parsed(SLICE(KEY));
    uint8_t bytes[SAMPLE_BYTES], plain[6];
    struct slice sealed = slice_of(bytes, sizeof bytes);

    (void)state;
    assert_true(hex_decode(bytes, sizeof bytes, slice_str(sample)));
    assert_int_equal(recovery_open(&key, SLICE("context"), sealed, plain, NULL), 0);
    assert_memory_equal(plain, "sample", 6);
    assert_int_equal(recovery_open(&key, SLICE("other"), sealed, plain, NULL), -E_CORRUPT);
    for (size_t i = 0; i < sizeof bytes; i++) {
        assert_int_not_equal(recovery_open(&key, SLICE("context"), slice_of(bytes, i), plain, NULL), 0);
        bytes[i] ^= 1;
        assert_int_not_equal(recovery_open(&key, SLICE("context"), sealed, plain, NULL), 0);
        bytes[i] ^= 1;
    }
}

static void text__as_people_save_it(void **state)
{
    const char *const good[] = {"\xef\xbb\xbf" KEY "\r\n", "# the safe\nRecovery key:  " KEY " (keep it)\n",
                                "rsk1 chjpc sv8d5 n6pv3 ddsqq 0wbje dt7ax kqt43 33s2c",
                                "CHJPCSV8D5N6PV3DDSQQOWBJEDT7AXKQT4333S2C", KEY "\n" KEY};
    char text[RECOVERY_TEXT_MAX], two[2 * RECOVERY_TEXT_MAX];
    struct recovery_key key;

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        key = parsed(slice_str(good[i]));
        recovery_key_text(&key, text);
        assert_string_equal(text, KEY);
    }
    for (size_t i = 0; i < sizeof KEY - 1; i++) {
        memcpy(text, KEY, sizeof KEY);
        assert_int_equal(recovery_key_parse(slice_of(text, i), &key, NULL), -E_SYNTAX);
        text[i] = text[i] == '7' ? '8' : '7';
        assert_int_equal(recovery_key_parse(slice_str(text), &key, NULL), -E_SYNTAX);
    }
    assert_int_equal(recovery_key_new(1, &key), 0);
    recovery_key_text(&key, stpcpy(two, KEY "\n"));
    assert_int_equal(recovery_key_parse(slice_str(two), &key, NULL), -E_SYNTAX);
}

static void seal__needs_the_whole_sealer(void **state)
{
    struct recovery_key key, other = parsed(SLICE(KEY));
    uint8_t bytes[SAMPLE_BYTES], plain[6];
    struct slice sealed = slice_of(bytes, sizeof bytes);

    (void)state;
    assert_int_equal(recovery_key_new(1, &key), 0);
    struct recovery_sealer sealer = key.sealer;
    assert_int_equal(recovery_seal(&sealer, SLICE_NONE, SLICE("secret"), bytes), 0);
    assert_int_equal(recovery_open(&key, SLICE_NONE, sealed, plain, NULL), 0);
    assert_memory_equal(plain, "secret", 6);
    assert_int_equal(recovery_open(&other, SLICE_NONE, sealed, plain, NULL), -E_FORBIDDEN);
    sealer.auth_key[0] ^= 1;
    assert_int_equal(recovery_seal(&sealer, SLICE_NONE, SLICE("forged"), bytes), 0);
    assert_int_equal(recovery_open(&key, SLICE_NONE, sealed, plain, NULL), -E_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sample__opens_unless_changed),
        cmocka_unit_test(text__as_people_save_it),
        cmocka_unit_test(seal__needs_the_whole_sealer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
