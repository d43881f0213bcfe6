/* proxy/block/disk/columns.c - see columns.h. */
#include "proxy/block/disk/columns.h"

#include <assert.h>
#include <stdlib.h>

enum field { BLOCKS, PACKED, K, LEAF, LIVE, NEXT, FIELDS };
enum { WORD_BITS = 64, VALUE_BITS = 32, STORED_HEAD_BYTES = 5 };
static_assert((int)GROUP_SEGMENTS == (int)WORD_BITS, "a column takes one word for each bit of its width");

struct columns {
    uint64_t present; /* A bit for each slot. */
    uint32_t least[FIELDS];
    uint8_t width[FIELDS], first_word[FIELDS];
    uint8_t word_count;
    uint64_t words[];
};

/* Returns the width. */
static uint8_t measure_column(const uint32_t *values, uint32_t *ret_least)
{
    uint32_t least = UINT32_MAX, most = 0;

    *ret_least = values[0];
    if (memcmp(values, values + 1, (GROUP_SEGMENTS - 1) * sizeof *values) == 0) /* Most are constant. */
        return 0;
    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++) {
        least = values[slot] < least ? values[slot] : least;
        most = values[slot] > most ? values[slot] : most;
    }
    *ret_least = least;
    return (uint8_t)(32 - __builtin_clz(most - least));
}

static void put_column(struct columns *columns, enum field field, const uint32_t *values)
{
    uint64_t *words = columns->words + columns->first_word[field], word = 0;
    uint32_t width = columns->width[field], least = columns->least[field], used = 0;

    for (uint32_t slot = 0; width && slot < GROUP_SEGMENTS; slot++) {
        uint64_t value = values[slot] - least;

        word |= value << used;
        used += width;
        if (used >= WORD_BITS) {
            *words++ = word;
            used -= WORD_BITS;
            word = value >> (width - used);
        }
    }
}

static inline uint32_t get_value(const struct columns *columns, enum field field, uint32_t slot)
{
    const uint64_t *words = columns->words + columns->first_word[field];
    uint32_t width = columns->width[field], bit = slot * width, shift = bit % WORD_BITS;

    if (width == 0)
        return columns->least[field];
    uint64_t value = words[bit / WORD_BITS] >> shift;
    if (shift > 0 && shift + width > WORD_BITS)
        value |= words[bit / WORD_BITS + 1] << (WORD_BITS - shift);
    return columns->least[field] + (uint32_t)(value & ((UINT64_C(1) << width) - 1));
}

static void share_column(struct columns *columns, enum field to, enum field from)
{
    columns->least[to] = columns->least[from];
    columns->width[to] = columns->width[from];
    columns->first_word[to] = columns->first_word[from];
}

struct columns *columns_pack(const struct segment segments[GROUP_SEGMENTS])
{
    uint32_t values[FIELDS][GROUP_SEGMENTS];
    const struct segment *filler = segments; /* Stands in for absent ones, which would widen the columns. */
    uint64_t present = UINT64_MAX;

    while (filler->state == SEGMENT_NONE && filler < segments + GROUP_SEGMENTS - 1)
        filler++;
    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++) {
        const struct segment *s = &segments[slot];

        if (s->state == SEGMENT_FRESH)
            return NULL;
        if (s->state == SEGMENT_NONE) {
            present &= ~(UINT64_C(1) << slot);
            s = filler;
        }
        values[BLOCKS][slot] = s->blocks;
        values[PACKED][slot] = s->packed;
        values[K][slot] = s->k;
        values[LEAF][slot] = s->leaf - SEGMENT_MAP; /* The special values wrap around to small ones. */
        values[LIVE][slot] = s->live;
        values[NEXT][slot] = s->next;
    }
    struct columns head = {.present = present};
    enum field end = memcmp(values[LIVE], values[NEXT], sizeof values[LIVE]) == 0 ? NEXT : FIELDS;
    for (enum field field = 0; field < end; field++) {
        head.first_word[field] = head.word_count;
        head.width[field] = measure_column(values[field], &head.least[field]);
        head.word_count += head.width[field];
    }
    struct columns *columns = malloc(columns_bytes(&head));
    if (!columns)
        return NULL;
    *columns = head;
    for (enum field field = 0; field < end; field++)
        put_column(columns, field, values[field]);
    if (end == NEXT)
        columns_reset_counts(columns);
    return columns;
}

size_t columns_bytes(const struct columns *columns)
{
    return sizeof *columns + columns->word_count * sizeof columns->words[0];
}

void columns_unpack(const struct columns *columns, struct segment ret_segments[GROUP_SEGMENTS])
{
    const struct segment any =
        columns_get(columns, columns->present ? (uint32_t)__builtin_ctzll(columns->present) : 0);
    bool same_shape = !(columns->width[BLOCKS] | columns->width[PACKED] | columns->width[K]);

    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++) {
        struct segment *s = &ret_segments[slot];

        if (!(columns->present >> slot & 1)) {
            *s = (struct segment){0};
            continue;
        }
        *s = any;
        s->live = (uint16_t)get_value(columns, LIVE, slot);
        s->next = (uint16_t)get_value(columns, NEXT, slot);
        s->leaf = get_value(columns, LEAF, slot) + SEGMENT_MAP;
        if (same_shape)
            continue;
        s->blocks = (uint16_t)get_value(columns, BLOCKS, slot);
        s->packed = (uint16_t)get_value(columns, PACKED, slot);
        s->k = (uint8_t)get_value(columns, K, slot);
    }
}

struct segment columns_get(const struct columns *columns, uint32_t slot)
{
    assert(slot < GROUP_SEGMENTS);
    if (!(columns->present >> slot & 1))
        return (struct segment){0};
    return (struct segment){.blocks = (uint16_t)get_value(columns, BLOCKS, slot),
                            .packed = (uint16_t)get_value(columns, PACKED, slot),
                            .live = (uint16_t)get_value(columns, LIVE, slot),
                            .next = (uint16_t)get_value(columns, NEXT, slot),
                            .k = (uint8_t)get_value(columns, K, slot),
                            .state = SEGMENT_SETTLED,
                            .leaf = get_value(columns, LEAF, slot) + SEGMENT_MAP};
}

void columns_remove(struct columns *columns, uint64_t slots)
{
    columns->present &= ~slots;
}

void columns_reset_counts(struct columns *columns)
{
    share_column(columns, NEXT, LIVE);
}

void columns_commit_counts(struct columns *columns)
{
    share_column(columns, LIVE, NEXT);
}

size_t columns_stored_bytes(const struct columns *columns)
{
    size_t bytes = 0;

    for (enum field field = 0; field < NEXT; field++)
        bytes += STORED_HEAD_BYTES + columns->width[field] * sizeof(uint64_t);
    return bytes;
}

void columns_encode(const struct columns *columns, struct text *to)
{
    uint8_t *out = (uint8_t *)text_extend(to, columns_stored_bytes(columns));

    if (!out)
        return;
    for (enum field field = 0; field < NEXT; field++, out += STORED_HEAD_BYTES) {
        put_u32le(out, columns->least[field]);
        out[4] = columns->width[field];
    }
    for (enum field field = 0; field < NEXT; field++)
        for (uint32_t i = 0; i < columns->width[field]; i++, out += sizeof(uint64_t))
            put_u64le(out, columns->words[columns->first_word[field] + i]);
}

static bool is_within(const struct columns *columns, enum field field, uint32_t least, uint32_t most)
{
    if (columns->least[field] >= least &&
        columns->least[field] + (UINT64_C(1) << columns->width[field]) - 1 <= most)
        return true;
    for (uint64_t left = columns->present; left; left &= left - 1) {
        uint32_t value = get_value(columns, field, (uint32_t)__builtin_ctzll(left));

        if (value < least || value > most)
            return false;
    }
    return true;
}

int columns_decode(struct bytes_reader *from, uint64_t present, struct columns **ret_columns)
{
    struct columns head = {.present = present};

    for (enum field field = 0; field < NEXT; field++) {
        head.least[field] = bytes_u32le(from);
        head.width[field] = bytes_u8(from);
        if (head.width[field] > VALUE_BITS)
            return -E_CORRUPT;
        head.first_word[field] = head.word_count;
        head.word_count += head.width[field];
    }
    struct columns *columns = malloc(columns_bytes(&head));
    if (!columns)
        return -ENOMEM;
    *columns = head;
    for (uint32_t i = 0; i < head.word_count; i++)
        columns->words[i] = bytes_u64le(from);
    columns_reset_counts(columns);
    if (from->failed || !is_within(columns, BLOCKS, 1, SEGMENT_BLOCKS) ||
        !is_within(columns, PACKED, 0, SEGMENT_BLOCKS) || !is_within(columns, K, 1, INT8_MAX)) {
        free(columns);
        return -E_CORRUPT;
    }
    *ret_columns = columns;
    return 0;
}
