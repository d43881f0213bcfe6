/* proxy/block/disk/columns.c - see columns.h. */
#include "proxy/block/disk/columns.h"

#include <assert.h>
#include <stdlib.h>

enum field { BLOCKS, PACKED, K, LEAF, LIVE, NEXT, FIELDS };
enum { WORD_BITS = 64 };
static_assert((int)GROUP_SEGMENTS == (int)WORD_BITS, "a column takes one word for each bit of its width");

struct columns {
    uint64_t present; /* A bit for each slot. */
    uint32_t least[FIELDS];
    uint8_t width[FIELDS], first_word[FIELDS];
    uint8_t word_count;
    uint64_t words[];
};

/* Returns the width. */
static uint8_t measure_column(const uint32_t *values, uint64_t present, uint32_t *ret_least)
{
    uint32_t least = UINT32_MAX, most = 0;

    *ret_least = values[0];
    if (memcmp(values, values + 1, (GROUP_SEGMENTS - 1) * sizeof *values) == 0) /* Most are constant. */
        return 0;
    for (; present; present &= present - 1) {
        uint32_t value = values[__builtin_ctzll(present)];

        least = value < least ? value : least;
        most = value > most ? value : most;
    }
    *ret_least = least;
    return most > least ? (uint8_t)(32 - __builtin_clz(most - least)) : 0;
}

static void put_column(struct columns *columns, enum field field, const uint32_t *values)
{
    uint64_t *words = columns->words + columns->first_word[field];
    uint32_t width = columns->width[field];

    for (uint64_t left = width ? columns->present : 0; left; left &= left - 1) {
        uint32_t slot = (uint32_t)__builtin_ctzll(left), bit = slot * width, shift = bit % WORD_BITS;
        uint64_t value = values[slot] - columns->least[field];

        words[bit / WORD_BITS] |= value << shift;
        if (shift > 0 && shift + width > WORD_BITS)
            words[bit / WORD_BITS + 1] |= value >> (WORD_BITS - shift);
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
    struct columns head = {0};

    for (uint32_t slot = 0; slot < GROUP_SEGMENTS; slot++) {
        const struct segment *s = &segments[slot];

        if (s->state == SEGMENT_FRESH)
            return NULL;
        head.present |= (uint64_t)(s->state == SEGMENT_SETTLED) << slot;
        values[BLOCKS][slot] = s->blocks;
        values[PACKED][slot] = s->packed;
        values[K][slot] = s->k;
        values[LEAF][slot] = s->leaf - SEGMENT_MAP; /* The special values wrap around to small ones. */
        values[LIVE][slot] = s->live;
        values[NEXT][slot] = s->next;
    }
    enum field end = memcmp(values[LIVE], values[NEXT], sizeof values[LIVE]) == 0 ? NEXT : FIELDS;
    for (enum field field = 0; field < end; field++) {
        head.first_word[field] = head.word_count;
        head.width[field] = measure_column(values[field], head.present, &head.least[field]);
        head.word_count += head.width[field];
    }
    struct columns *columns = calloc(1, columns_bytes(&head));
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
