/* The copy of an image for a server goes on where it paused, and never overwrites a disk that it has finished. */
#define PROXY_BLOCK_PRIVATE_H /* Its names clash with those of the volume service. */
#include "proxy/block/disk/disk.h"
#include "tests/lib/disk_cluster.h"
#include "tests/lib/test.h"

/* The fixture has no key service. And every call finds its time over. */
WAITS static int create_plain(struct disk_service *s, const struct disk_id *id, struct disk_shape shape,
                              int64_t deadline, struct error *err)
{
    assert_true(shape.encrypt);
    shape.encrypt = false;
    return disk_create(s, id, &shape, deadline, err);
}
#define disk_create(s, id, shape, deadline, err) create_plain(s, id, *(shape), deadline, err)
#define env_now(env) (env_now(env) + 3600 * NS_PER_S)
#include "proxy/block/api/disk_copy.c" // NOLINT(bugprone-suspicious-include)
#undef disk_create
#undef env_now

#define COPY "00000000-0000-4000-8000-000000000001"

enum { PIECE = DISK_COPY_PIECE_BYTES, PIECES = 12, GAP = 5 };

/* Writes the last block of a piece, unless 'fill' is 0. Returns the first byte that the block had. */
WAITS static int swap_block(struct disk_cluster *f, const struct disk_id *id, int piece, int fill)
{
    uint64_t offset = (uint64_t)(piece + 1) * PIECE - DISK_BLOCK;
    struct buf_part block = {buf_new(DISK_BLOCK), 0, DISK_BLOCK}, *parts;
    struct arena arena;
    struct disk *disk;
    uint32_t count;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(disk_open(f->service, id, NULL, 0, f->soon, &disk, NULL), 0);
    assert_int_equal(disk_read(disk, offset, DISK_BLOCK, &arena, &parts, &count, NULL), 0);
    int had = parts[0].buf->data[parts[0].offset];
    for (uint32_t i = 0; i < count; i++)
        buf_unref(parts[i].buf);
    memset(block.buf->data, fill, DISK_BLOCK);
    assert_int_equal(fill ? disk_write(disk, offset, &block, 1, NULL) : 0, 0);
    disk_close(disk);
    buf_unref(block.buf);
    arena_done(&arena);
    return had;
}

WAITS static void copy_in_steps(struct disk_cluster *f)
{
    static struct cinder cinder;
    const struct disk_shape shape = {.size = (uint64_t)PIECES * PIECE};
    struct disk_id image = id_of(1), copy = disk_id_of(COPY);
    int rc, calls = 0;

    cinder.options = (struct cinder_options){.env = f->rows->env, .disks = f->service};
    assert_int_equal(disk_create(f->service, &image, &shape, f->soon, NULL), 0);
    for (int i = 0; i < PIECES; i++)
        swap_block(f, &image, i, i < 3 || i >= 3 + GAP ? i + 1 : 0);
    assert_int_equal(disk_snapshot(f->service, &image, &image, 1, f->soon, NULL), 0);
    while ((rc = cinder_disk_encrypt_image(&cinder, COPY, &shape, &image, f->soon, NULL)) == -EAGAIN) {
        assert_true(++calls <= PIECES);
        assert_int_equal(disk_check_copied(f->service, COPY, f->soon, NULL), -ENOENT);
    }
    assert_int_equal(disk_check_copied(f->service, COPY, f->soon, NULL), 0);
    assert_int_equal(rc, 0);
    assert_true(calls > 1);
    for (int i = 0; i < PIECES; i++)
        assert_int_equal(swap_block(f, &copy, i, 99), i < 3 || i >= 3 + GAP ? i + 1 : 0);
    assert_int_equal(cinder_disk_encrypt_image(&cinder, COPY, &shape, &image, f->soon, NULL), 0);
    for (int i = 0; i < PIECES; i++)
        assert_int_equal(swap_block(f, &copy, i, 0), 99);
}

static void copy__resumes_and_then_leaves_the_disk_alone(void **state)
{
    (void)state;
    disk_cluster_run(copy_in_steps);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(copy__resumes_and_then_leaves_the_disk_alone)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
