/* compute/image/vmdk_join.c - see vmdk_join.h. The format is the hosted sparse extent of VMware's Virtual Disk Format. */
#include "compute/image/vmdk_join.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/text.h"

enum {
    /* The header. */
    VERSION_AT = 4,
    FLAGS_AT = 8,
    CAPACITY_AT = 12,
    GRAIN_AT = 20,
    DESCRIPTOR_AT = 28,
    DESCRIPTOR_SIZE_AT = 36,
    TABLE_ENTRIES_AT = 44,
    DIRECTORY_AT = 56,
    METADATA_AT = 64,
    COMPRESSED_OR_MARKED = 3 << 16,

    DESCRIPTOR_SECTORS = 20,
    ENTRY_BYTES = 4,
    ZEROED = 1, /* An entry that, like 0, stands for zeros. */
    TABLE_ENTRIES = 512,
    TABLE_SECTORS = TABLE_ENTRIES * ENTRY_BYTES / VMDK_SECTOR,
    DIRECTORY_BYTES_MAX = VMDK_JOIN_SECTORS_MAX / VMDK_GRAIN_SECTORS / TABLE_ENTRIES * ENTRY_BYTES
};

/* The first failure stays in 'rc', and nothing is read or written after it. */
struct join {
    const struct vmdk_stream *stream;
    struct error *err;
    int rc;
    unsigned number;     /* Of the extent that is being read, from 1. */
    uint64_t sector;     /* The next one of that extent. */
    uint64_t next_grain; /* The sector of the output at which that extent's grains begin. */
    uint64_t joined;     /* Sectors of the disk in the extents before. */
    uint64_t written_bytes;
    uint8_t table[TABLE_SECTORS * VMDK_SECTOR], directory[DIRECTORY_BYTES_MAX];
};

static uint64_t divide_up(uint64_t count, uint64_t unit)
{
    return (count + unit - 1) / unit;
}

static uint64_t count_tables(uint64_t capacity)
{
    return divide_up(capacity, (uint64_t)VMDK_GRAIN_SECTORS * TABLE_ENTRIES);
}

static uint64_t directory_sectors(uint64_t capacity)
{
    return divide_up(count_tables(capacity) * ENTRY_BYTES, VMDK_SECTOR);
}

bool vmdk_extent_parse(struct slice header, uint64_t file_sectors, struct vmdk_extent *ret)
{
    const uint8_t *h = header.data;

    if (header.size < VMDK_SECTOR || !slice_starts(header, SLICE("KDMV")))
        return false;
    *ret = (struct vmdk_extent){get_u64le(h + CAPACITY_AT), get_u64le(h + DIRECTORY_AT),
                                get_u64le(h + METADATA_AT)};
    return get_u32le(h + VERSION_AT) <= 3 && !(get_u32le(h + FLAGS_AT) & COMPRESSED_OR_MARKED) &&
           get_u64le(h + GRAIN_AT) == VMDK_GRAIN_SECTORS &&
           get_u32le(h + TABLE_ENTRIES_AT) == TABLE_ENTRIES && ret->capacity <= VMDK_JOIN_SECTORS_MAX &&
           ret->directory > 0 && ret->directory < ret->metadata && ret->metadata <= file_sectors &&
           file_sectors <= UINT32_MAX;
}

static void fail(struct join *j, const char *why)
{
    if (j->rc == 0)
        j->rc = error_set(j->err, -EILSEQ, "extent %u of the disk %s", j->number, why);
}

WAITS static void put(struct join *j, const uint8_t *bytes, size_t size)
{
    if (j->rc == 0)
        j->rc = j->stream->write(j->stream->ctx, slice_of(bytes, size));
    j->written_bytes += size;
}

WAITS static void pad_to(struct join *j, uint64_t sector)
{
    static const uint8_t zeros[VMDK_SECTOR];

    while (j->rc == 0 && j->written_bytes < sector * VMDK_SECTOR)
        put(j, zeros, VMDK_SECTOR - j->written_bytes % VMDK_SECTOR);
}

WAITS static void read_metadata(struct join *j, const struct vmdk_extent *e, uint64_t sector, uint8_t *out,
                                size_t count)
{
    if (sector < j->sector || sector + count > e->metadata)
        fail(j, "has its tables out of order; make one file of the disk with qemu-img convert");
    for (; j->rc == 0 && j->sector < sector; j->sector++)
        j->rc = j->stream->read(j->stream->ctx, j->table, VMDK_SECTOR);
    if (j->rc == 0 && count)
        j->rc = j->stream->read(j->stream->ctx, out, count * VMDK_SECTOR);
    j->sector += count;
}

/* The header, the descriptor and the directory. Returns the sector of the first grain. */
WAITS static uint64_t put_start(struct join *j, uint64_t capacity)
{
    uint64_t directory = 1 + DESCRIPTOR_SECTORS, tables = directory + directory_sectors(capacity);
    uint64_t grains =
        divide_up(tables + count_tables(capacity) * TABLE_SECTORS, VMDK_GRAIN_SECTORS) * VMDK_GRAIN_SECTORS;
    uint8_t start[2 * VMDK_SECTOR] = "KDMV";

    put_u32le(start + VERSION_AT, 1);
    put_u64le(start + CAPACITY_AT, capacity);
    put_u64le(start + GRAIN_AT, VMDK_GRAIN_SECTORS);
    put_u64le(start + DESCRIPTOR_AT, 1);
    put_u64le(start + DESCRIPTOR_SIZE_AT, DESCRIPTOR_SECTORS);
    put_u32le(start + TABLE_ENTRIES_AT, TABLE_ENTRIES);
    put_u64le(start + DIRECTORY_AT, directory);
    put_u64le(start + METADATA_AT, grains);
    snprintf((char *)start + VMDK_SECTOR, VMDK_SECTOR,
             "# Disk DescriptorFile\nversion=1\nCID=fffffffe\nparentCID=ffffffff\n"
             "createType=\"monolithicSparse\"\nRW %" PRIu64 " SPARSE \"disk.vmdk\"\n",
             capacity);
    put(j, start, sizeof start);
    pad_to(j, directory);
    for (uint64_t i = 0; i < count_tables(capacity); i++)
        put_u32le(j->directory + i * ENTRY_BYTES, (uint32_t)(tables + i * TABLE_SECTORS));
    put(j, j->directory, count_tables(capacity) * ENTRY_BYTES);
    pad_to(j, tables);
    return grains;
}

/* An extent need not end with a whole table, so only the entries in use are passed on. */
WAITS static void put_table(struct join *j, const struct vmdk_extent *e, uint64_t index,
                            uint64_t file_sectors)
{
    uint64_t sector = get_u32le(j->directory + index * ENTRY_BYTES);
    uint64_t left = divide_up(e->capacity, VMDK_GRAIN_SECTORS) - index * TABLE_ENTRIES;
    size_t size = (left < TABLE_ENTRIES ? left : TABLE_ENTRIES) * ENTRY_BYTES;

    memset(j->table, 0, sizeof j->table);
    if (sector > ZEROED)
        read_metadata(j, e, sector, j->table, TABLE_SECTORS);
    for (uint8_t *entry = j->table; entry < j->table + size; entry += ENTRY_BYTES) {
        uint64_t grain = get_u32le(entry);

        if (grain > ZEROED && (grain < e->metadata || grain + VMDK_GRAIN_SECTORS > file_sectors))
            fail(j, "is truncated or damaged");
        put_u32le(entry, grain > ZEROED ? (uint32_t)(j->next_grain + grain - e->metadata) : 0);
    }
    put(j, j->table, size);
}

WAITS static void put_extent(struct join *j, struct slice size, uint64_t capacity)
{
    struct vmdk_extent e;
    uint64_t file_sectors;

    j->number++;
    j->sector = 1;
    j->rc = j->stream->read(j->stream->ctx, j->table, VMDK_SECTOR);
    if (!slice_u64(size, &file_sectors) ||
        !vmdk_extent_parse(slice_of(j->table, VMDK_SECTOR), file_sectors, &e) ||
        j->joined % VMDK_GRAIN_SECTORS || e.capacity > capacity - j->joined ||
        j->next_grain + file_sectors > UINT32_MAX) {
        fail(j, "has a header that does not fit");
        return;
    }
    read_metadata(j, &e, e.directory, j->directory, directory_sectors(e.capacity));
    for (uint64_t i = 0; j->rc == 0 && i < count_tables(e.capacity); i++)
        put_table(j, &e, i, file_sectors);
    read_metadata(j, &e, e.metadata, NULL, 0);
    j->joined += e.capacity;
    j->next_grain += file_sectors - e.metadata;
}

int vmdk_join(const struct vmdk_stream *stream, struct slice sizes, uint64_t *ret_grain_bytes,
              struct error *err)
{
    uint64_t capacity;

    if (!slice_u64(slice_cut(&sizes, ' '), &capacity) || capacity > VMDK_JOIN_SECTORS_MAX)
        return error_set(err, -EILSEQ, "the size of the split disk is invalid");
    struct join *j = calloc(1, sizeof *j);
    if (!j)
        return -ENOMEM;
    j->stream = stream;
    j->err = err;
    uint64_t first_grain = j->next_grain = put_start(j, capacity);
    while (j->rc == 0 && sizes.size)
        put_extent(j, slice_cut(&sizes, ' '), capacity);
    if (j->joined != capacity)
        fail(j, "is not its last");
    pad_to(j, first_grain);
    *ret_grain_bytes = (j->next_grain - first_grain) * VMDK_SECTOR;
    int rc = j->rc;
    free(j);
    return rc;
}
