/* tests/lib/disk_model.c - see disk_model.h. */
#include "tests/lib/compare.h"
#include "tests/lib/disk_model.h"

#include <stdlib.h>

#include "tests/lib/test.h"

void model_open(struct model *m)
{
    struct error err = {0};

    if (disk_open(m->f->service, &m->id, NULL, 0, m->f->soon, &m->disk, &err))
        fail_msg("open: %s", err.text);
    assert_int_equal(disk_size(m->disk), m->size);
}

void model_start(struct model *m, struct disk_cluster *f, uint64_t size, uint16_t policy)
{
    struct disk_shape shape = {.size = size, .policy = policy % COMPRESSED, .compress = policy >= COMPRESSED};

    *m = (struct model){.f = f, .size = size, .bytes = calloc(1, size), .compressible = shape.compress};
    rng_init(&m->rng, size + policy, 1);
    memset(m->id.bytes, shape.policy + 1 + 64 * shape.compress, DISK_ID_BYTES);
    assert_int_equal(disk_create(f->service, &m->id, &shape, f->soon, NULL), 0);
    model_open(m);
}

void model_end(struct model *m)
{
    disk_close(m->disk);
    free(m->bytes);
}

/* In parts of odd sizes, so that blocks lie across them. */
void model_write(struct model *m, uint64_t offset, uint32_t size)
{
    struct buf_part parts[64];
    uint32_t count = 0;
    struct error err = {0};

    rng_fill(&m->rng, m->bytes + offset, size);
    if (m->compressible && rng_chance(&m->rng, 3, 4))
        for (uint32_t i = 0; i < size; i++)
            if ((offset + i) % 512 >= 64)
                m->bytes[offset + i] = (uint8_t)(offset >> 12);
    for (uint32_t at = 0; at < size; count++) {
        uint32_t n = count == 63 ? size - at : (uint32_t)rng_between(&m->rng, 1, size - at);

        parts[count] = (struct buf_part){buf_new(n + 8), 8, n};
        memcpy(parts[count].buf->data + 8, m->bytes + offset + at, n);
        at += n;
    }
    if (disk_write(m->disk, offset, parts, count, &err))
        fail_msg("write: %s", err.text);
    for (uint32_t i = 0; i < count; i++)
        buf_unref(parts[i].buf);
}

void model_zero(struct model *m, uint64_t offset, uint64_t size)
{
    memset(m->bytes + offset, 0, size);
    assert_int_equal(disk_zero(m->disk, offset, size, rng_chance(&m->rng, 1, 2), NULL), 0);
}

void model_check(struct model *m, uint64_t offset, uint32_t size)
{
    struct arena arena;
    struct buf_part *parts;
    struct error err = {0};
    uint32_t count, at = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    if (disk_read(m->disk, offset, size, &arena, &parts, &count, &err))
        fail_msg("read of %u at %llu: %s", size, (unsigned long long)offset, err.text);
    for (uint32_t i = 0; i < count; i++) {
        assert_compare(parts[i].size, >, 0);
        assert_compare(at + parts[i].size, <=, size);
        if (memcmp(parts[i].buf->data + parts[i].offset, m->bytes + offset + at, parts[i].size) != 0)
            fail_msg("read of %u at %llu: other bytes from %u on", size, (unsigned long long)offset, at);
        at += parts[i].size;
        buf_unref(parts[i].buf);
    }
    assert_int_equal(at, size);
    arena_done(&arena);
}

/* What is said to be zeros must be, and the extents cover the range. */
void model_check_extents(struct model *m, uint64_t offset, uint64_t size)
{
    struct disk_extent extents[16];
    uint32_t count;

    while (size > 0) {
        assert_int_equal(disk_extents(m->disk, NULL, offset, size, extents, 16, &count, NULL), 0);
        assert_in_range(count, 1, 16);
        for (uint32_t i = 0; i < count; i++) {
            assert_in_range(extents[i].size, 1, size);
            assert_true(i == 0 || extents[i].flags != extents[i - 1].flags);
            if (extents[i].flags & DISK_ZERO)
                for (uint64_t b = 0; b < extents[i].size; b++)
                    assert_int_equal(m->bytes[offset + b], 0);
            offset += extents[i].size;
            size -= extents[i].size;
        }
    }
}

void model_check_all(struct model *m)
{
    model_check_extents(m, 0, m->size);
    model_check_extents(m, 512, m->size - 1024);
    for (uint64_t at = 0; at < m->size; at += MIB)
        model_check(m, at, m->size - at < MIB ? (uint32_t)(m->size - at) : MIB);
}
