/* tests/proxy/block/disk/cipher_test.c - the cipher of encrypted disks. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include "base/hex.h"
#include "proxy/block/disk/disk.h"

/* IEEE 1619, vector 10: the first bytes of data unit 255. */
static void cipher__is_aes_xts_plain64(void **state)
{
    struct disk_key key;
    uint8_t data[2 * DISK_SECTOR] = {0};

    (void)state;
    assert_true(hex_decode(key.bytes, sizeof key.bytes,
                           SLICE("2718281828459045235360287471352662497757247093699959574966967627"
                                 "3141592653589793238462643383279502884197169399375105820974944592")));
    for (int i = 0; i < DISK_SECTOR; i++)
        data[DISK_SECTOR + i] = (uint8_t)i;
    assert_int_equal(disk_encrypt(&key, 255 * DISK_SECTOR, data + DISK_SECTOR, DISK_SECTOR), 0);
    assert_memory_equal(data + DISK_SECTOR,
                        "\x1c\x3b\x3a\x10\x2f\x77\x03\x86\xe4\x83\x6c\x99\xe3\x70\xcf\x9b", 16);
    assert_int_equal(disk_decrypt(&key, 254 * DISK_SECTOR, data, sizeof data), 0);
    for (int i = 0; i < DISK_SECTOR; i++) {
        assert_compare(data[i], ==, 0);
        assert_compare(data[DISK_SECTOR + i], ==, (uint8_t)i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(cipher__is_aes_xts_plain64)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
