/* Damaged chunks of large segments, whose blocks the devices do not verify at first. */
#include "tests/lib/test.h"

#include <assert.h>

#include "base/counter.h"
#include "storage/blob/blob_store_private.h"
#include "tests/storage/blob/blob_world.h"

enum { SEGMENT_BYTES = 1024 * 1024, READS_MAX = 1000 };

WAITS static void damage(struct world *w, const Rs__Extent *extent, uint32_t fragment, uint32_t segment)
{
    struct blob_store *store = w->device[extent->devices[fragment]]->blobs;
    struct chunk_id id = {.fragment = (uint8_t)fragment, .segment = segment};
    struct buf *sector = buf_new(VOLUME_ALIGN);
    struct volume_record record;
    struct buf_part part;
    struct place place;

    memcpy(id.blob, extent->blob.data, BLOB_ID_BYTES);
    memset(sector->data, 'x', VOLUME_ALIGN);
    assert_int_equal(index_get(store, &id, &place), 0);
    struct file *file = store_volume(store, place.volume)->file;
    assert_int_equal(file_write(file, sector->data, VOLUME_ALIGN, place.position + RECORD_HEADER_LARGE), 0);
    buf_unref(sector);
    assert_int_equal(blob_store_read_as(store, &id, 0, 0, false, &part, &record), 0);
    buf_unref(part.buf);
}

WAITS static void damage_task(void *arg)
{
    struct world *w = arg;
    Rs__Extent **extents = NULL;
    size_t count = 0;

    setup(w);
    assert_int_equal(put(w, UINT64_C(2) * SEGMENT_BYTES, 0, &extents, &count), 0);
    assert(extents);
    damage(w, extents[0], 0, 0);
    damage(w, extents[0], 1, 0);
    int64_t quarantined = counter_value("blob_chunks_quarantined");
    /* A hedged read may be served by the sound fragments alone. */
    for (int i = 0; i < READS_MAX && counter_value("blob_chunks_quarantined") == quarantined; i++)
        assert_int_equal(get(w, extents, count, 0, SEGMENT_BYTES), 0);
    assert_in_range(counter_value("blob_chunks_quarantined") - quarantined, 1, 2);

    /* One more than the policy survives. The reader gives up only when each device has reported its damage. */
    int64_t before = counter_value("blob_chunks_quarantined");
    int64_t reread = counter_value("blob_segments_reread");
    for (uint32_t fragment = 0; fragment < 3; fragment++)
        damage(w, extents[0], fragment, 1);
    assert_int_equal(get(w, extents, count, SEGMENT_BYTES, SEGMENT_BYTES), -E_CORRUPT);
    assert_in_range(counter_value("blob_chunks_quarantined") - before, 3, 5);
    assert_int_equal(counter_value("blob_segments_corrupt"), 0);
    assert_int_equal(counter_value("blob_segments_reread") - reread, 1);
    teardown(w);
}

static void blob_damage__is_found_and_never_delivered(void **state)
{
    static const char *const policies[] = {"replicated-3", "ec-4-2"};

    (void)state;
    for (size_t i = 0; i < sizeof policies / sizeof policies[0]; i++) {
        struct world w = {.t = test_env_new(), .name = policies[i], .devices = 6};

        test_env_run(w.t, damage_task, &w);
        test_env_free(w.t);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(blob_damage__is_found_and_never_delivered)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
