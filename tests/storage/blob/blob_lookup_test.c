/* A chunk moves to another data file between its lookup in the index and its read. */
#include "tests/lib/test.h"

#include "storage/blob/blob_store_private.h"
#include "tests/storage/env_posix.h"

enum { CHUNKS = 12, FILE_BYTES = 4 * CHUNK_BYTES_MAX };

static struct blob_store *store;

WAITS static int get_then_compact(struct kv *kv, struct slice key, struct arena *arena,
                                  struct slice *ret_value)
{
    bool compacted = true;

    kv->backend = &kv_rocks;
    int rc = kv_get(kv, key, arena, ret_value);
    while (compacted)
        assert_int_equal(blob_store_compact(store, &compacted), 0);
    return rc;
}

/* Only the chunk of blob 1 stays. */
WAITS static void write_mostly_garbage(void)
{
    struct buf_part part = {.buf = buf_new(CHUNK_BYTES_MAX), .size = CHUNK_BYTES_MAX};
    struct volume_record record = {.k = 1,
                                   .m = 2,
                                   .unit = part.size,
                                   .length = part.size,
                                   .segment_bytes = part.size,
                                   .owner_name = SLICE("name")};
    uint32_t deleted;

    memset(part.buf->data, 'x', part.size);
    chunk_checksums(part.buf->data, part.size, record.checksum);
    for (record.blob[0] = 1; record.blob[0] <= CHUNKS; record.blob[0]++)
        assert_int_equal(blob_store_write(store, &record, &part, 1, true), 0);
    for (record.blob[0] = 2; record.blob[0] <= CHUNKS; record.blob[0]++)
        assert_int_equal(blob_store_delete(store, record.blob, &deleted), 0);
    buf_unref(part.buf);
}

WAITS static void read_during_compaction(void *arg)
{
    struct test_env *t = arg;
    struct device_options options = {.id = 1,
                                     .path = t->dir,
                                     .cluster_id = 1,
                                     .journal_segment_bytes = 64 * 1024,
                                     .volume_bytes = FILE_BYTES};
    struct kv_backend late = kv_rocks;
    struct volume_record record;
    struct device *device;
    struct buf_part part;
    struct hlc hlc;

    hlc_init(&hlc, &t->env);
    assert_int_equal(device_open(&t->env, &hlc, &options, &device, &(struct error){0}), 0);
    store = device->blobs;
    write_mostly_garbage();
    late.get = get_then_compact;
    device->kv->backend = &late;
    assert_int_equal(blob_store_read(store, &(struct chunk_id){.blob = {1}}, 0, 0, &part, &record), 0);
    assert_null(store_volume(store, 1));
    assert_int_equal(device->state, DEVICE_IN_SERVICE);
    buf_unref(part.buf);
    device_close(device);
}

static void compaction_may_overtake_a_lookup(void **state)
{
    struct test_env *t = test_env_new();

    (void)state;
    test_env_run(t, read_during_compaction, t);
    test_env_free(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(compaction_may_overtake_a_lookup)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
