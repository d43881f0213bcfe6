/* Goal: while a drive expects garbage, a rebuild leaves its last room to clients, but only for a limited time.
 * Method: writes of each class to a drive whose free space is made up. */
#include <stdio.h>
#include <xxhash.h>

#include "storage/blob/blob_store_private.h"
#include "tests/lib/test.h"
#include "tests/storage/env_posix.h"

#define HOUR (3600 * NS_PER_S)

enum { CHUNK = 1000, DRIVE_MIB = 1000 };

WAITS static int put(struct device *device, enum flow_class flow_class, uint64_t free_mib)
{
    static uint8_t blobs;
    struct volume_record record = {.blob = {++blobs},
                                   .k = 1,
                                   .m = 2,
                                   .unit = CHUNK_BYTES_MAX,
                                   .length = CHUNK,
                                   .segment_bytes = CHUNK,
                                   .owner_name = SLICE("name")};
    struct buf_part part = {buf_new(CHUNK), 0, CHUNK};

    memset(part.buf->data, blobs, CHUNK);
    chunk_checksums(part.buf->data, CHUNK, record.checksum);
    record.segment_checksum = XXH3_64bits(part.buf->data, CHUNK);
    device->total_bytes = (uint64_t)DRIVE_MIB << 20;
    device->reserve_bytes = 0;
    device->free_bytes = free_mib << 20;
    struct flow former = task_set_class(flow_class);
    int rc = blob_store_write(device->blobs, &record, &part, 1, true);
    task_set_flow(former);
    buf_unref(part.buf);
    return rc;
}

static void find_garbage_after(struct blob_store *store, int64_t ns)
{
    store->garbage_since -= ns;
    store->garbage_until -= ns;
    blob_store_expect_garbage(store, HOUR, HOUR);
}

WAITS static void rebuild_task(void *arg)
{
    struct test_env *t = arg;
    struct device *device = NULL;
    struct hlc hlc;
    char path[128];

    hlc_init(&hlc, &t->env);
    snprintf(path, sizeof path, "%s/d", t->dir);
    const struct device_options options = {.id = 3,
                                           .path = path,
                                           .cluster_id = 77,
                                           .journal_segment_bytes = 64 * 1024,
                                           .volume_bytes = 4 * 1024 * 1024};
    assert_int_equal(device_open(&t->env, &hlc, &options, &device, &(struct error){0}), 0);
    assert_int_equal(put(device, FLOW_REBUILD, 90), 0);

    find_garbage_after(device->blobs, 0);
    assert_int_equal(put(device, FLOW_REBUILD, 90), -E_OVERLOAD);
    assert_int_equal(put(device, FLOW_REBUILD, 110), 0);
    assert_int_equal(put(device, FLOW_URGENT_REBUILD, 90), 0);
    assert_int_equal(put(device, FLOW_BULK, 90), 0);

    find_garbage_after(device->blobs, HOUR * 3 / 2);
    assert_int_equal(put(device, FLOW_REBUILD, 90), 0);
    find_garbage_after(device->blobs, HOUR);
    assert_int_equal(put(device, FLOW_REBUILD, 90), -E_OVERLOAD);
    device_close(device);
}

static void rebuild_room__is_left_while_garbage_is_expected(void **state)
{
    struct test_env *t = test_env_new();

    (void)state;
    test_env_run(t, rebuild_task, t);
    test_env_free(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(rebuild_room__is_left_while_garbage_is_expected)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
