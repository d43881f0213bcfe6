/* compute/image/survey.c - see survey.h. */
#include "compute/image/survey.h"

#include <stdlib.h>

#include "base/bytes.h"
#include "compute/image/vmdk_split.h"

enum {
    GAP_UNITS_MIN = 4, /* Each part starts a process, which takes longer than a shorter gap. */
    READ_BYTES = 64 * 1024,
    HEADER_BYTES = 512,
    MIB = 1024 * 1024
};

struct tables {
    const struct survey_source *source;
    uint64_t size;  /* Of the disk. */
    uint64_t top;   /* Where the table of the highest level is. */
    uint64_t block; /* Bytes that an entry of the lowest level stands for. */
    uint8_t bytes[READ_BYTES];
};

WAITS static bool read_at(struct tables *t, uint64_t offset, uint8_t *out, size_t size)
{
    return image_file_read(&t->source->file, offset, out, size, &(struct error){0}) == 0;
}

WAITS static bool is_hole(struct tables *t, uint64_t offset, uint64_t size)
{
    const struct image_file *file = &t->source->file;

    return offset <= file->size && size <= file->size - offset &&
           t->source->is_hole(file->ctx, file->offset + offset, size);
}

static uint64_t count_units(uint64_t from, uint64_t to, uint64_t unit)
{
    return (to - from + unit - 1) / unit;
}

/* --- VHDX ([MS-VHDX], 2.5). --- */

WAITS static bool open_vhdx(struct tables *t)
{
    return vhdx_find_table(&t->source->file, &t->top, &t->block, &(struct error){0}) == 0 &&
           t->block >= MIB && SURVEY_UNIT_BYTES % t->block == 0;
}

WAITS static bool is_empty_vhdx(struct tables *t, uint64_t from, uint64_t to)
{
    enum { STATE_MASK = 7, ABSENT_MAX = 3, FULLY_PRESENT = 6 };
    const uint64_t chunk_bytes = UINT64_C(1) << 32; /* The entry of a sector bitmap follows those of each. */
    uint64_t first = from / t->block + from / chunk_bytes, count = count_units(from, to, t->block);

    if (!read_at(t, t->top + first * sizeof(uint64_t), t->bytes, count * sizeof(uint64_t)))
        return false;
    for (uint64_t i = 0; i < count; i++) {
        uint64_t entry = get_u64le(t->bytes + i * sizeof entry), state = entry & STATE_MASK;

        if (state > ABSENT_MAX && !(state == FULLY_PRESENT && is_hole(t, entry / MIB * MIB, t->block)))
            return false;
    }
    return true;
}

/* --- VMDK. --- */

WAITS static bool open_vmdk(struct tables *t)
{
    enum {
        CAPACITY_AT = 12,
        GRAIN_AT = 20,
        TABLE_ENTRIES_AT = 44,
        DIRECTORY_AT = 56,
        FOOTER_FROM_END = 1024
    };
    const uint8_t *h = t->bytes;
    uint64_t file_size = t->source->file.size;

    if (!read_at(t, 0, t->bytes, HEADER_BYTES))
        return false;
    if (get_u64le(h + DIRECTORY_AT) == UINT64_MAX && /* A stream has its real header in the footer. */
        (file_size % VMDK_SECTOR || !read_at(t, file_size - FOOTER_FROM_END, t->bytes, HEADER_BYTES)))
        return false;
    t->top = get_u64le(h + DIRECTORY_AT) * VMDK_SECTOR;
    return memcmp(h, "KDMV", 4) == 0 && get_u64le(h + CAPACITY_AT) == t->size / VMDK_SECTOR &&
           get_u64le(h + GRAIN_AT) == VMDK_GRAIN_SECTORS &&
           get_u32le(h + TABLE_ENTRIES_AT) == VMDK_TABLE_ENTRIES;
}

WAITS static bool is_empty_vmdk(struct tables *t, uint64_t from, uint64_t to)
{
    enum {
        SPAN_BYTES = VMDK_TABLE_ENTRIES * VMDK_GRAIN_SECTORS * VMDK_SECTOR,
        TABLE_BYTES = VMDK_TABLE_ENTRIES * sizeof(uint32_t)
    };
    uint8_t directory[SURVEY_UNIT_BYTES / SPAN_BYTES * sizeof(uint32_t)];
    uint64_t count = count_units(from, to, SPAN_BYTES);

    if (!read_at(t, t->top + from / SPAN_BYTES * sizeof(uint32_t), directory, count * sizeof(uint32_t)))
        return false;
    for (uint64_t i = 0; i < count; i++) {
        uint64_t table = (uint64_t)get_u32le(directory + i * sizeof(uint32_t)) * VMDK_SECTOR;

        if (table == 0 || is_hole(t, table, TABLE_BYTES))
            continue;
        if (!read_at(t, table, t->bytes, TABLE_BYTES) || t->bytes[0] ||
            memcmp(t->bytes, t->bytes + 1, TABLE_BYTES - 1) != 0)
            return false;
    }
    return true;
}

/* --- qcow2, without extended L2 entries. --- */

#define QCOW2_OFFSET_MASK UINT64_C(0x00fffffffffffe00)
#define QCOW2_COMPRESSED (UINT64_C(1) << 62)

WAITS static bool open_qcow2(struct tables *t)
{
    enum { VERSION_AT = 4, BITS_AT = 20, L1_AT = 40, FEATURES_AT = 72, EXTENDED_L2 = 1 << 4 };
    enum { BITS_MIN = 16, BITS_MAX = 21 }; /* A smaller cluster takes too many reads. */
    const uint8_t *h = t->bytes;

    if (!read_at(t, 0, t->bytes, HEADER_BYTES) || get_u32be(h + BITS_AT) < BITS_MIN ||
        get_u32be(h + BITS_AT) > BITS_MAX)
        return false;
    t->block = UINT64_C(1) << get_u32be(h + BITS_AT);
    t->top = get_u64be(h + L1_AT);
    return get_u32be(h + VERSION_AT) == 2 || !(get_u64be(h + FEATURES_AT) & EXTENDED_L2);
}

/* Of a range within one L2 table. */
WAITS static bool is_empty_l2(struct tables *t, uint64_t from, uint64_t to)
{
    uint64_t entries = t->block / sizeof(uint64_t), cluster = from / t->block;
    uint64_t count = count_units(from, to, t->block);

    if (!read_at(t, t->top + cluster / entries * sizeof(uint64_t), t->bytes, sizeof(uint64_t)))
        return false;
    uint64_t table = get_u64be(t->bytes) & QCOW2_OFFSET_MASK;
    if (table == 0)
        return true;
    if (!read_at(t, table + cluster % entries * sizeof(uint64_t), t->bytes, count * sizeof(uint64_t)))
        return false;
    for (uint64_t i = 0; i < count; i++) {
        uint64_t entry = get_u64be(t->bytes + i * sizeof entry), offset = entry & QCOW2_OFFSET_MASK;

        if (entry & QCOW2_COMPRESSED || (offset && !is_hole(t, offset, t->block)))
            return false;
    }
    return true;
}

WAITS static bool is_empty_qcow2(struct tables *t, uint64_t from, uint64_t to)
{
    uint64_t middle = from + SURVEY_UNIT_BYTES / 2; /* The smallest L2 table covers half a unit. */

    if (to <= middle)
        return is_empty_l2(t, from, to);
    return is_empty_l2(t, from, middle) && is_empty_l2(t, middle, to);
}

/* --- Any format. --- */

static const struct format {
    const char *driver;
    WAITS bool (*open)(struct tables *t);
    WAITS bool (*is_empty)(struct tables *t, uint64_t from, uint64_t to); /* Of one unit. */
} formats[] = {{"vhdx", open_vhdx, is_empty_vhdx},
               {"vmdk", open_vmdk, is_empty_vmdk},
               {"qcow2", open_qcow2, is_empty_qcow2}};

WAITS static void survey_as(const struct format *format, struct tables *t, struct survey *survey)
{
    if (!format->open(t) || t->top > t->source->file.size)
        return;
    for (uint64_t i = 0; i < SURVEY_UNITS_MAX && i * SURVEY_UNIT_BYTES < t->size; i++) {
        uint64_t from = i * SURVEY_UNIT_BYTES, to = from + SURVEY_UNIT_BYTES;

        survey->empty[i] = format->is_empty(t, from, to < t->size ? to : t->size);
    }
}

void survey_make(const struct survey_source *source, const struct image_inside *disk, struct survey *survey)
{
    struct tables *t =
        disk->driver && disk->size > GAP_UNITS_MIN * SURVEY_UNIT_BYTES ? malloc(sizeof *t) : NULL;

    if (!t)
        return;
    t->source = source;
    t->size = disk->size;
    for (size_t i = 0; i < sizeof formats / sizeof formats[0]; i++)
        if (strcmp(formats[i].driver, disk->driver) == 0)
            survey_as(&formats[i], t, survey);
    free(t);
}

uint64_t survey_next(const struct survey *survey, uint64_t *offset, uint64_t end)
{
    uint64_t unit = *offset / SURVEY_UNIT_BYTES, units = count_units(0, end, SURVEY_UNIT_BYTES);

    while (unit < units && survey->empty[unit])
        *offset = ++unit * SURVEY_UNIT_BYTES;
    if (*offset >= end)
        return *offset = end;
    uint64_t after = unit + 1;
    for (unit++; unit < units && unit < after + GAP_UNITS_MIN; unit++)
        if (!survey->empty[unit])
            after = unit + 1;
    return after < units ? after * SURVEY_UNIT_BYTES : end;
}
