/* Does one computation and prints its result, so that arm64_test.py can see which instructions that takes. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "proxy/object/checksum.h"
#include "storage/blob/ec.h"

enum { K = 4, M = 2, BYTES = 4099 };

static uint8_t data[K][BYTES], result[M][BYTES];

static void encode(void)
{
    uint8_t *in[K] = {data[0], data[1], data[2], data[3]}, *out[M] = {result[0], result[1]};
    struct ec *ec;
    int rc = ec_new(K, M, &ec);

    assert(rc == 0);
    ec_encode(ec, in, out, BYTES);
    ec_free(ec);
}

static void sum(enum checksum_kind kind)
{
    struct checksum checksum;

    checksum_init(&checksum, kind);
    checksum_add(&checksum, data, sizeof data);
    checksum_end(&checksum, result[0]);
}

int main(int argc, char **argv)
{
    if (argc != 2 || fread(data, sizeof data, 1, stdin) != 1)
        return 2;
    if (strcmp(argv[1], "parity") == 0)
        encode();
    else if (strcmp(argv[1], "xxh3") == 0)
        XXH64_canonicalFromHash((XXH64_canonical_t *)result[0], XXH3_64bits(data, sizeof data));
    else if (strcmp(argv[1], "crc32") == 0)
        sum(CHECKSUM_CRC32);
    else if (strcmp(argv[1], "crc32c") == 0)
        sum(CHECKSUM_CRC32C);
    else if (strcmp(argv[1], "crc64") == 0)
        sum(CHECKSUM_CRC64NVME);
    return fwrite(result, sizeof result, 1, stdout) != 1;
}
