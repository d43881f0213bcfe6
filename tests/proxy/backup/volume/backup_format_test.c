/* The bytes of backups: what is written is read again, within the limits, and nothing else is taken for it. */
#include "tests/lib/test.h"

#include <stdlib.h>

#include "proxy/backup/volume/format.h"

static struct manifest sample(struct arena *arena, uint32_t chain, uint64_t size)
{
    struct manifest m = { .size = size, .time_us = 1769860800123456, .chain_count = chain, .part_count = backup_parts(size), .objects = 3,
                          .stored_bytes = 77, .about = SLICE("{\"name\":\"a \\\"b\\\"\"}") };

    m.chain = arena_array(arena, struct backup_link, chain);
    m.part = arena_array(arena, uint16_t, m.part_count);
    for (uint32_t i = 0; i < chain; i++) {
        memset(m.chain[i].id, (int)(i % 251), UUID_BYTES);
        m.chain[i].prefix = slice_str(arena_printf(arena, "volume_1/%u", i));
        m.chain[i].container = i % 2 ? SLICE("elsewhere") : SLICE_NONE;
    }
    for (uint32_t i = 0; i < m.part_count; i++)
        m.part[i] = i % 3 == 0 ? BACKUP_PART_NONE : (uint16_t)(i / 7 % chain);
    return m;
}

static void same(const struct manifest *a, const struct manifest *b)
{
    assert_int_equal(a->size, b->size);
    assert_int_equal(a->time_us, b->time_us);
    assert_int_equal(a->objects, b->objects);
    assert_int_equal(a->stored_bytes, b->stored_bytes);
    assert_int_equal(a->chain_count, b->chain_count);
    assert_int_equal(a->part_count, b->part_count);
    assert_memory_equal(a->part, b->part, a->part_count * sizeof a->part[0]);
    for (uint32_t i = 0; i < a->chain_count; i++) {
        assert_memory_equal(a->chain[i].id, b->chain[i].id, UUID_BYTES);
        assert_true(slice_equal(a->chain[i].container, b->chain[i].container));
        assert_true(slice_equal(a->chain[i].prefix, b->chain[i].prefix));
    }
    assert_true(slice_equal(a->about, b->about));
}

static void round_trip(uint32_t chain, uint64_t size)
{
    struct arena    arena;
    struct manifest m, again;
    struct slice    text;
    struct error    err = { 0 };

    arena_init(&arena, 64 * 1024 * 1024);
    m = sample(&arena, chain, size);
    if (manifest_encode(&m, &arena, &text, &err) || manifest_decode(text, &arena, &again, &err))
        fail_msg("%s", err.text);
    same(&m, &again);
    arena_done(&arena);
}

static void manifest__is_read_as_it_was_written(void **state)
{
    (void)state;
    round_trip(1, 1);
    round_trip(3, BACKUP_PART * 20 + 5);
    round_trip(BACKUP_CHAIN_MAX, BACKUP_PART * BACKUP_PARTS_MAX);
}

static void manifest__has_limits(void **state)
{
    struct arena    arena;
    struct manifest m;
    struct slice    text;

    (void)state;
    arena_init(&arena, 16 * 1024 * 1024);
    m = sample(&arena, BACKUP_CHAIN_MAX + 1, 1);
    assert_int_equal(manifest_encode(&m, &arena, &text, NULL), -E_LIMIT);
    m.chain_count = 1;
    m.about = slice_of(arena_alloc(&arena, BACKUP_ABOUT_MAX + 1), BACKUP_ABOUT_MAX + 1);
    assert_int_equal(manifest_encode(&m, &arena, &text, NULL), -E_LIMIT);
    arena_done(&arena);
}

static void manifest__with_any_other_byte_is_refused(void **state)
{
    struct arena    arena;
    struct manifest m, again;
    struct slice    text;

    (void)state;
    arena_init(&arena, 64 * 1024 * 1024);
    m = sample(&arena, 2, BACKUP_PART * 3);
    assert_int_equal(manifest_encode(&m, &arena, &text, NULL), 0);
    for (size_t i = 0; i + 1 < text.size; i++) {   /* The very last byte is a line end that nobody looks at. */
        ((uint8_t *)(uintptr_t)text.data)[i] ^= 4;
        assert_int_equal(manifest_decode(text, &arena, &again, NULL), -E_CORRUPT);
        ((uint8_t *)(uintptr_t)text.data)[i] ^= 4;
        assert_int_equal(manifest_decode(slice_of(text.data, i), &arena, &again, NULL), -E_CORRUPT);
    }
    arena_done(&arena);
}

static void part_index__is_read_as_it_was_written(void **state)
{
    static struct part_index one, two;
    static uint8_t           tail[BACKUP_TAIL_MAX];
    size_t                   size;

    (void)state;
    one = (struct part_index) { .number = 9, .at = 5000000, .count = BACKUP_PART_CHUNKS };
    for (uint32_t i = 0; i < one.count; i++)
        one.entry[i] = (struct chunk_entry) { (uint16_t)i, (uint16_t)(i % 3), i * 100, 1 + i % BACKUP_CHUNK, { (uint8_t)i }, BACKUP_ALL_BLOCKS, BACKUP_ALL_BLOCKS };
    size = part_index_encode(&one, tail);
    assert_int_equal(size, BACKUP_TAIL_MAX);
    assert_int_equal(part_index_decode(slice_of(tail, size), one.at + size, 3, &two, NULL), 0);
    assert_memory_equal(&one, &two, sizeof one);
    assert_int_equal(part_index_decode(slice_of(tail, size), one.at + size, 2, &two, NULL), -E_CORRUPT);      /* Names a backup that is not there. */
    assert_int_equal(part_index_decode(slice_of(tail, size), one.at + size + 1, 3, &two, NULL), -E_CORRUPT);
    assert_int_equal(part_index_decode(slice_of(tail + 1, size - 1), one.at + size, 3, &two, NULL), -E_CORRUPT);
    one.entry[7].chunk = 6;
    size = part_index_encode(&one, tail);
    assert_int_equal(part_index_decode(slice_of(tail, size), one.at + size, 3, &two, NULL), -E_CORRUPT);
    one.count = 0;
    size = part_index_encode(&one, tail);
    assert_int_equal(part_index_decode(slice_of(tail, size), one.at + size, 3, &two, NULL), 0);
    assert_int_equal(part_index_decode(slice_of(tail, 10), 10, 3, &two, NULL), -E_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(manifest__is_read_as_it_was_written),
        cmocka_unit_test(manifest__has_limits),
        cmocka_unit_test(manifest__with_any_other_byte_is_refused),
        cmocka_unit_test(part_index__is_read_as_it_was_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
