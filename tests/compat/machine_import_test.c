/* Fixed samples of docs/formats/machine-import.md keep their meaning. */
#include <zstd.h>

#include "compute/image/decode.h"
#include "compute/image/vmdk_join.h"
#include "proto/server.pb-c.h"
#include "tests/lib/test.h"

#define DECODING "vmdk-extents 256 130 2"
#define FIRMWARE "\022\000\022\021\050\265\057\375\044\004\041\000\000\166\141\162\163\032\330\333\270"

/* Each extent has 128 sectors of the disk. Its metadata is a header and an empty directory. */
static int read_sector(void *ctx, uint8_t *out, size_t size)
{
    static const uint8_t sectors[2][VMDK_SECTOR] = {
        {'K', 'D', 'M', 'V', 1, [12] = 128, [20] = 128, [45] = 2, [56] = 1, [64] = 2}};
    size_t *count = ctx;

    assert_int_equal(size, VMDK_SECTOR);
    memcpy(out, sectors[(*count)++ % 2], size);
    return 0;
}

static int discard(void *ctx, struct slice bytes)
{
    (void)ctx;
    (void)bytes;
    return 0;
}

WAITS static void decoding__has_the_sectors_of_the_disk_and_of_each_file(void **state)
{
    struct slice sizes = SLICE(DECODING);
    size_t count = 0;
    const struct vmdk_stream stream = {read_sector, discard, &count};
    uint64_t grain_bytes = 0;

    (void)state;
    assert_true(slice_is(slice_cut(&sizes, ' '), DECODE_EXTENTS));
    assert_int_equal(vmdk_join(&stream, sizes, &grain_bytes, NULL), 0);
    assert_int_equal(grain_bytes, 128 * VMDK_SECTOR);
}

static void firmware__of_an_import_names_no_host(void **state)
{
    const struct slice sample = SLICE(FIRMWARE);
    Rs__NovaFirmware *record = rs__nova_firmware__unpack(NULL, sample.size, sample.data);
    char text[4];

    (void)state;
    assert_non_null(record);
    assert_string_equal(record->host, "");
    assert_true(record->n_files == 2 && record->files[0].len == 0);
    assert_int_equal(ZSTD_decompress(text, sizeof text, record->files[1].data, record->files[1].len), 4);
    assert_memory_equal(text, "vars", sizeof text);
    rs__nova_firmware__free_unpacked(record, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(decoding__has_the_sectors_of_the_disk_and_of_each_file),
        cmocka_unit_test(firmware__of_an_import_names_no_host),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
