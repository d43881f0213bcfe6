/* Fixed samples of docs/formats/machine-import.md keep their meaning. */
#include <zstd.h>

#include "base/text.h"
#include "compute/image/decode.h"
#include "compute/image/vmdk_split.h"
#include "proto/server.pb-c.h"
#include "tests/lib/test.h"

#define DECODING "vmdk-split 384 134*2 140"
#define FIRMWARE "\022\000\022\021\050\265\057\375\044\004\041\000\000\166\141\162\163\032\330\333\270"

struct files {
    size_t count;
    uint64_t read, written;
};

/* Each extent has 128 sectors of the disk. Its file has a header, a directory, a table and the one grain. */
static int read_files(void *ctx, uint8_t *out, uint64_t size)
{
    static const uint8_t starts[4][VMDK_HEADER_BYTES] = {
        {'K', 'D', 'M', 'V', 1, [12] = 128, [20] = 128, [45] = 2, [56] = 1, [64] = 6}, {2}, {6}, {'x'}};
    struct files *files = ctx;

    files->read += size;
    if (!out)
        return 0;
    memset(out, 0, size);
    memcpy(out, starts[files->count++ % 4], VMDK_HEADER_BYTES);
    return 0;
}

static int write_disk(void *ctx, uint64_t offset, struct slice bytes)
{
    struct files *files = ctx;

    assert_int_equal(offset, files->written);
    assert_int_equal(bytes.data[0], 'x');
    files->written += bytes.size;
    return 0;
}

WAITS static void decoding__has_the_sectors_of_the_disk_and_of_each_file(void **state)
{
    struct slice sizes = SLICE(DECODING);
    struct files files = {0};
    uint64_t capacity = 0;

    (void)state;
    assert_true(slice_is(slice_cut(&sizes, ' '), DECODE_EXTENTS));
    assert_true(slice_u64(slice_cut(&sizes, ' '), &capacity));
    assert_int_equal(
        vmdk_split_read(&(struct vmdk_stream){read_files, write_disk, &files}, capacity, sizes, NULL), 0);
    assert_int_equal(files.read, (134 + 134 + 140) * VMDK_SECTOR);
    assert_int_equal(files.written, 384 * VMDK_SECTOR);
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
