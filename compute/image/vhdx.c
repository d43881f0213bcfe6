/* compute/image/vhdx.c - the size of the disk in a VHDX file, and whether QEMU can read it ([MS-VHDX], 2.2 and 2.6). */
#include "base/bytes.h"
#include "compute/image/locate.h"

enum {
    REGIONS_AT = 192 * 1024,
    ENTRY_BYTES = 32, /* In both tables. */
    ENTRIES_MAX = 2047,
    GUID_BYTES = 16,
    HAS_PARENT = 2
};

#define TABLE_REGION "\x66\x77\xc2\x2d\x23\xf6\x00\x42\x9d\x64\x11\x5e\x9b\xfd\x4a\x08"
#define METADATA_REGION "\x06\xa2\x7c\x8b\x90\x47\x9a\x4b\xb8\xfe\x57\x5f\x05\x0f\x88\x6e"
#define FILE_PARAMETERS "\x37\x67\xa1\xca\x36\xfa\x43\x4d\xb3\xb6\x33\xf0\xaa\x44\xe7\x6b"
#define VIRTUAL_DISK_SIZE "\x24\x42\xa5\x2f\x1b\xcd\x76\x48\xb2\x11\x5d\xbe\xd8\x3b\xf4\xb8"
#define LOGICAL_SECTOR_SIZE "\x1d\xbf\x41\x81\x6f\xa9\x09\x47\xba\x47\xf2\x33\xa8\xfa\xab\x5f"

static int damaged(struct error *err)
{
    return error_set(err, -E_SYNTAX, "this is no vhdx image, or a damaged one");
}

WAITS static int find_entry(const struct image_file *file, uint64_t first, uint32_t count, const char *guid,
                            uint8_t ret_entry[ENTRY_BYTES], struct error *err)
{
    for (uint32_t i = 0; i < count && i < ENTRIES_MAX; i++) {
        int rc = image_file_read(file, first + (uint64_t)i * ENTRY_BYTES, ret_entry, ENTRY_BYTES, err);
        if (rc || memcmp(ret_entry, guid, GUID_BYTES) == 0)
            return rc;
    }
    return damaged(err);
}

WAITS static int find_region(const struct image_file *file, const char *guid, uint64_t *ret_offset,
                             struct error *err)
{
    uint8_t table[16] = {0}, entry[ENTRY_BYTES] = {0};
    int rc = image_file_read(file, REGIONS_AT, table, sizeof table, err);

    if (rc)
        return rc;
    if (memcmp(table, "regi", 4) != 0)
        return damaged(err);
    rc = find_entry(file, REGIONS_AT + sizeof table, get_u32le(table + 8), guid, entry, err);
    *ret_offset = get_u64le(entry + GUID_BYTES);
    return rc;
}

WAITS static int read_item(const struct image_file *file, uint64_t metadata, const char *guid, uint8_t *out,
                           size_t size, struct error *err)
{
    uint8_t table[ENTRY_BYTES] = {0}, entry[ENTRY_BYTES] = {0};
    int rc =
        image_file_read(file, metadata, table, sizeof table, err); /* Bounds 'metadata' for the sums below. */

    if (rc)
        return rc;
    if (memcmp(table, "metadata", 8) != 0)
        return damaged(err);
    rc = find_entry(file, metadata + sizeof table, get_u16le(table + 10), guid, entry, err);
    return rc ? rc : image_file_read(file, metadata + get_u32le(entry + GUID_BYTES), out, size, err);
}

int vhdx_inspect(const struct image_file *file, struct image_inside *ret, struct error *err)
{
    uint8_t mark[8] = {0}, parameters[8] = {0}, size[8] = {0}, sector[4] = {0};
    uint64_t metadata = 0;
    int rc = file->size >= sizeof mark ? image_file_read(file, 0, mark, sizeof mark, err) : 0;

    if (rc == 0 && memcmp(mark, "vhdxfile", sizeof mark) != 0)
        return damaged(err);
    if (rc == 0)
        rc = find_region(file, METADATA_REGION, &metadata, err);
    if (rc == 0)
        rc = read_item(file, metadata, FILE_PARAMETERS, parameters, sizeof parameters, err);
    if (rc == 0)
        rc = read_item(file, metadata, VIRTUAL_DISK_SIZE, size, sizeof size, err);
    if (rc == 0)
        rc = read_item(file, metadata, LOGICAL_SECTOR_SIZE, sector, sizeof sector, err);
    if (rc)
        return rc;
    if (get_u32le(parameters + 4) & HAS_PARENT)
        return error_set(err, -E_FORBIDDEN, "this is a differencing disk; merge it with its parent first");
    if (get_u32le(sector) != 512)
        return error_set(err, -ENOTSUP, "the disk has logical sectors of %u bytes, and volumes have 512",
                         get_u32le(sector));
    *ret = (struct image_inside){.size = get_u64le(size), .driver = "vhdx"};
    return 0;
}

int vhdx_find_table(const struct image_file *file, uint64_t *ret_offset, uint64_t *ret_block_bytes,
                    struct error *err)
{
    uint8_t parameters[8] = {0};
    uint64_t metadata = 0;
    int rc = find_region(file, METADATA_REGION, &metadata, err);

    if (rc == 0)
        rc = read_item(file, metadata, FILE_PARAMETERS, parameters, sizeof parameters, err);
    *ret_block_bytes = get_u32le(parameters);
    return rc ? rc : find_region(file, TABLE_REGION, ret_offset, err);
}
