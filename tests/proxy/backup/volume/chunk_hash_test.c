/* Goal: each chunk gets its SHA-256, for any number of chunks, also where the lanes are not the usual way.
 * Method: random chunks at odd addresses, against OpenSSL. */
#include <openssl/sha.h>

#include "base/rng.h"
#include "proxy/backup/volume/chunk_hash.h"
#include "proxy/backup/volume/format.h"
#include "tests/lib/test.h"

enum { CHUNKS = 38 };

static void chunk_hash__gives_sha256(void **state)
{
    static uint8_t data[CHUNKS][BACKUP_CHUNK + 1];
    uint8_t expected[CHUNKS][CHUNK_DIGEST_BYTES];
    struct rng rng;

    (void)state;
    rng_init(&rng, 1, 0);
    for (uint32_t i = 0; i < CHUNKS; i++) {
        rng_fill(&rng, data[i], BACKUP_CHUNK);
        SHA256(data[i], BACKUP_CHUNK, expected[i]);
    }
    for (uint32_t count = 0; count < CHUNKS; count++) {
        struct chunk_hash all[CHUNKS] = {0}, in_lanes[CHUNKS] = {0};

        for (uint32_t i = 0; i < count; i++)
            all[i].data = in_lanes[i].data = data[i];
        assert_int_equal(chunk_hash_all(all, count), 0);
        for (uint32_t i = 0; i < count; i++)
            assert_memory_equal(all[i].digest, expected[i], CHUNK_DIGEST_BYTES);
        assert_memory_equal(all[count].digest, (uint8_t[CHUNK_DIGEST_BYTES]){0}, CHUNK_DIGEST_BYTES);
        for (uint32_t i = chunk_hash_in_lanes(in_lanes, count); i-- > 0;)
            assert_memory_equal(in_lanes[i].digest, expected[i], CHUNK_DIGEST_BYTES);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(chunk_hash__gives_sha256)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
