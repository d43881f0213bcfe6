/* compute/image/vmdk_split.c - see vmdk_split.h. The format is the hosted sparse extent of VMware's Virtual Disk Format. */
#include "compute/image/vmdk_split.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/text.h"

enum {
    /* The header. */
    VERSION_AT = 4,
    FLAGS_AT = 8,
    CAPACITY_AT = 12,
    GRAIN_AT = 20,
    TABLE_ENTRIES_AT = 44,
    DIRECTORY_AT = 56,
    METADATA_AT = 64,
    COMPRESSED_OR_MARKED = 3 << 16,

    ENTRY_BYTES = 4,
    ZEROED = 1, /* An entry that, like 0, stands for zeros. */
    TABLE_BYTES = VMDK_TABLE_ENTRIES * ENTRY_BYTES,
    GRAIN_BYTES = VMDK_GRAIN_SECTORS * VMDK_SECTOR,

    /* The map of a file takes up to 128 MiB, so a process reads few files of more than 64 GiB at a time. */
    HUGE_GRAINS = 1 << 20,
    HUGE_FILES_MAX = 4
};
#define CAPACITY_MAX (UINT64_C(1) << 34) /* 8 TiB, the largest disk of VMware Workstation. */

static atomic_uint huge_files;

/* The first failure stays in 'rc', and nothing is read or written after it. */
struct reader {
    const struct vmdk_stream *stream;
    struct error *err;
    int rc;
    uint64_t start;  /* The sector of the disk at which the extent begins. */
    unsigned number; /* Of the extent, from 1. */
    struct vmdk_extent extent;
    uint64_t sector, grains; /* Of the extent's file: the next sector, and how many grains fit. */
    uint32_t *map;           /* For each grain of the file, its place in the extent, from 1. 0: unused. */
    uint8_t bytes[GRAIN_BYTES];
};

static uint64_t divide_up(uint64_t count, uint64_t unit)
{
    return (count + unit - 1) / unit;
}

bool vmdk_extent_parse(struct slice header, uint64_t file_sectors, struct vmdk_extent *ret)
{
    const uint8_t *h = header.data;

    if (header.size < VMDK_HEADER_BYTES || !slice_starts(header, SLICE("KDMV")))
        return false;
    *ret = (struct vmdk_extent){get_u64le(h + CAPACITY_AT), get_u64le(h + DIRECTORY_AT),
                                get_u64le(h + METADATA_AT)};
    return get_u32le(h + VERSION_AT) <= 3 && !(get_u32le(h + FLAGS_AT) & COMPRESSED_OR_MARKED) &&
           get_u64le(h + GRAIN_AT) == VMDK_GRAIN_SECTORS &&
           get_u32le(h + TABLE_ENTRIES_AT) == VMDK_TABLE_ENTRIES && ret->capacity > 0 &&
           ret->capacity <= CAPACITY_MAX && ret->directory > 0 && ret->directory < ret->metadata &&
           ret->metadata <= file_sectors && file_sectors <= UINT32_MAX;
}

static void fail(struct reader *r, const char *why)
{
    if (r->rc == 0)
        r->rc = error_set(r->err, -EILSEQ, "extent %u of the disk %s", r->number, why);
}

WAITS static void read_sectors(struct reader *r, uint64_t sector, uint8_t *out, uint64_t count)
{
    if (r->rc == 0 && sector > r->sector)
        r->rc = r->stream->read(r->stream->ctx, NULL, (sector - r->sector) * VMDK_SECTOR);
    if (r->rc == 0 && count)
        r->rc = r->stream->read(r->stream->ctx, out, count * VMDK_SECTOR);
    r->sector = sector + count;
}

WAITS static void read_metadata(struct reader *r, uint64_t sector, uint8_t *out, uint64_t count)
{
    if (sector < r->sector || sector + count > r->extent.metadata)
        fail(r, "has its tables out of order; make one file of the disk with qemu-img convert");
    read_sectors(r, sector, out, count);
}

static void map_grain(struct reader *r, uint64_t sector, uint64_t place)
{
    uint64_t offset = sector - r->extent.metadata, grain = offset / VMDK_GRAIN_SECTORS;

    if (sector < r->extent.metadata || grain >= r->grains)
        fail(r, "is truncated or damaged");
    else if (offset % VMDK_GRAIN_SECTORS || r->map[grain])
        fail(r, "has overlapping or unaligned data; make one file of the disk with qemu-img convert");
    else
        r->map[grain] = (uint32_t)(place + 1);
}

/* An extent need not end with a whole table. */
WAITS static void read_table(struct reader *r, uint64_t sector, uint64_t first_place)
{
    uint64_t left = divide_up(r->extent.capacity, VMDK_GRAIN_SECTORS) - first_place;

    read_metadata(r, sector, r->bytes, TABLE_BYTES / VMDK_SECTOR);
    if (r->bytes[0] == 0 && memcmp(r->bytes, r->bytes + 1, TABLE_BYTES - 1) == 0)
        return;
    for (uint64_t i = 0; r->rc == 0 && i < VMDK_TABLE_ENTRIES && i < left; i++)
        if (get_u32le(r->bytes + i * ENTRY_BYTES) > ZEROED)
            map_grain(r, get_u32le(r->bytes + i * ENTRY_BYTES), first_place + i);
}

WAITS static void read_tables(struct reader *r)
{
    uint64_t tables = divide_up(r->extent.capacity, (uint64_t)VMDK_GRAIN_SECTORS * VMDK_TABLE_ENTRIES);
    uint64_t sectors = divide_up(tables * ENTRY_BYTES, VMDK_SECTOR);
    uint8_t *directory = malloc(sectors * VMDK_SECTOR);

    if (!directory) {
        r->rc = -ENOMEM;
        return;
    }
    read_metadata(r, r->extent.directory, directory, sectors);
    for (uint64_t i = 0; r->rc == 0 && i < tables; i++)
        if (get_u32le(directory + i * ENTRY_BYTES) > ZEROED)
            read_table(r, get_u32le(directory + i * ENTRY_BYTES), i * VMDK_TABLE_ENTRIES);
    free(directory);
}

WAITS static void copy_grains(struct reader *r)
{
    for (uint64_t i = 0; r->rc == 0 && i < r->grains; i++) {
        if (r->map[i] == 0)
            continue;
        uint64_t sector = (uint64_t)(r->map[i] - 1) * VMDK_GRAIN_SECTORS, left = r->extent.capacity - sector;
        size_t count = left < VMDK_GRAIN_SECTORS ? (size_t)left : VMDK_GRAIN_SECTORS;

        read_sectors(r, r->extent.metadata + i * VMDK_GRAIN_SECTORS, r->bytes, count);
        if (r->rc == 0)
            r->rc = r->stream->write(r->stream->ctx, (r->start + sector) * VMDK_SECTOR,
                                     slice_of(r->bytes, count * VMDK_SECTOR));
    }
}

WAITS static void read_mapped(struct reader *r)
{
    r->map = calloc(r->grains + 1, sizeof *r->map);
    if (!r->map) {
        r->rc = -ENOMEM;
        return;
    }
    read_tables(r);
    copy_grains(r);
    free(r->map);
}

WAITS static void read_extent(struct reader *r, uint64_t file_sectors, uint64_t capacity)
{
    r->number++;
    r->sector = 0;
    read_sectors(r, 0, r->bytes, 1);
    if (r->rc || !vmdk_extent_parse(slice_of(r->bytes, VMDK_SECTOR), file_sectors, &r->extent) ||
        r->extent.capacity > capacity - r->start) {
        fail(r, "is damaged, or has a header that does not fit");
        return;
    }
    r->grains = (file_sectors - r->extent.metadata) / VMDK_GRAIN_SECTORS;
    uint64_t plausible = 2 * divide_up(r->extent.capacity, VMDK_GRAIN_SECTORS) + VMDK_TABLE_ENTRIES;
    if (r->grains > plausible) /* A file that is far longer than its extent needs no longer map. */
        r->grains = plausible;
    unsigned huge = r->grains > HUGE_GRAINS;
    if (atomic_fetch_add(&huge_files, huge) + huge > HUGE_FILES_MAX && huge)
        r->rc = -E_OVERLOAD;
    else
        read_mapped(r);
    atomic_fetch_sub(&huge_files, huge);
    read_sectors(r, file_sectors, NULL, 0);
    r->start += r->extent.capacity;
}

int vmdk_split_read(const struct vmdk_stream *stream, uint64_t capacity, struct slice sizes,
                    struct error *err)
{
    struct reader *r = calloc(1, sizeof *r);

    if (!r)
        return -ENOMEM;
    r->stream = stream;
    r->err = err;
    while (r->rc == 0 && sizes.size) {
        struct slice word = slice_cut(&sizes, ' ');
        uint64_t file_sectors = 0, count = 1;

        if (!slice_u64(slice_cut(&word, '*'), &file_sectors) || (word.size && !slice_u64(word, &count)))
            r->rc = error_set(err, -EILSEQ, "the size of an extent is invalid");
        for (; r->rc == 0 && count; count--)
            read_extent(r, file_sectors, capacity);
    }
    if (r->start != capacity)
        fail(r, "is not its last");
    int rc = r->rc;
    free(r);
    return rc;
}
