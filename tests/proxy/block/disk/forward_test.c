/* Forwarding rows are written and erased while devices fail. */
#include "tests/lib/cases.h"

#include "proxy/block/disk/forward.h"
#include "tests/lib/disk_cluster.h"

enum { MIB = 1024 * 1024 };

static void removal__a_mover_waits_for_lost_devices_and_a_guest_does_not(struct disk_cluster *f)
{
    struct blob_ref segment = {.id = {1}, .size = BLOCK_BYTES}, moved;
    struct buf_part part = {f->service->zeros, 0, BLOCK_BYTES};
    struct disk_id id = {.bytes = {1}};
    struct buf *buf = buf_new(BLOCK_BYTES);

    memcpy(f->rows->shard.id, id.bytes, DISK_ID_BYTES);
    f->policies[0].successor = &f->policies[1];
    blob_client_strict(f->blobs, true);
    for (uint32_t i = 0, down = 0; down < 2; i++)
        if (f->rows->device[i] != row_cluster_holder(f->rows, 0) &&
            f->rows->device[i] != row_cluster_holder(f->rows, 1)) {
            row_cluster_down(f->rows->device[i]);
            down++;
        }
    assert_int_equal(forward_store(f->service, &f->rows->shard, &segment, &segment, &part, 1, NULL),
                     -E_UNAVAILABLE);
    assert_int_equal(forward_store(f->service, &f->rows->shard, &segment, NULL, &part, 1, NULL), 0);
    assert_int_equal(forward_read(f->service, &id, segment.id, &moved, NULL), 0);
    assert_int_equal(bytes_read_once(f->service, &moved, 0, BLOCK_BYTES, buf, f->soon, NULL), 0);
    assert_memory_equal(buf->data, part.buf->data, BLOCK_BYTES);
    buf_unref(buf);
    for (uint32_t i = 0; i < f->rows->devices; i++)
        row_cluster_up(f->rows->device[i]);
}

static bool has_row(struct disk_cluster *f, uint64_t number)
{
    struct disk_id id = {.bytes = {1}};
    struct blob_ref moved;
    uint8_t segment[BLOB_ID_BYTES] = {0};

    put_u64be(segment, number);
    return forward_read(f->service, &id, segment, &moved, NULL) != -ENOENT;
}

static void interrupt_erasure(void *arg)
{
    struct disk_cluster *f = arg;

    while (has_row(f, 40))
        task_sleep(NS_PER_MS / 10);
    for (uint32_t i = 0; i < f->rows->devices; i++)
        row_cluster_down(f->rows->device[i]);
}

static void removal__many_rows_are_erased_in_several_attempts(struct disk_cluster *f)
{
    enum { ROWS = 1100 };
    struct disk_id id = {.bytes = {1}};
    Rs__RowValue value = RS__ROW_VALUE__INIT;
    uint8_t segment[BLOB_ID_BYTES] = {0}, name[FORWARD_ROW_BYTES];

    assert_int_equal(disk_create(f->service, &id, &(struct disk_shape){.size = MIB}, f->soon, NULL), 0);
    memcpy(f->rows->shard.id, id.bytes, DISK_ID_BYTES);
    for (uint64_t i = 0; i < ROWS; i++) {
        put_u64be(segment, i);
        assert_int_equal(row_write(f->rows->client, &f->rows->shard, forward_row(segment, name), &value,
                                   f->soon, NULL, NULL, NULL),
                         0);
    }
    assert_int_equal(env_spawn(f->rows->env, "interrupt", interrupt_erasure, f), 0);
    assert_int_equal(disk_delete(f->service, &id, row_cluster_soon(f->rows), NULL), -EAGAIN);
    for (uint32_t i = 0; i < f->rows->devices; i++)
        row_cluster_up(f->rows->device[i]);
    assert_int_equal(disk_delete(f->service, &id, f->soon, NULL), 0);
    for (uint64_t i = 0; i < ROWS; i++)
        assert_false(has_row(f, i));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DISK_CASE(removal__a_mover_waits_for_lost_devices_and_a_guest_does_not),
        DISK_CASE(removal__many_rows_are_erased_in_several_attempts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
