/* Chunks on one device: what is synced survives, what rots is found, what is deleted is won back. */
#include "tests/lib/test.h"

#include <xxhash.h>

#include "base/counter.h"
#include "storage/blob/blob_store_private.h"
#include "storage/row/row_store.h"
#include "tests/lib/crash_copy.h"
#include "tests/storage/env_posix.h"

enum { VOLUME = 4 * 1024 * 1024 };

struct world {
    struct test_env *t;
    struct hlc       hlc;
    struct device   *device;
    char             path[128];
};

WAITS static int reopen_code(struct world *w)
{
    struct device_options o = { .id = 3, .path = w->path, .cluster_id = 77, .journal_segment_bytes = 64 * 1024,
                                .volume_bytes = VOLUME };
    struct error          err = { 0 };
    int                   rc;

    w->device = device_close(w->device);
    rc = device_open(&w->t->env, &w->hlc, &o, &w->device, &err);
    if (rc)
        assert_string_not_equal(err.text, "");
    return rc;
}

WAITS static void reopen(struct world *w)
{
    assert_int_equal(reopen_code(w), 0);
}

/* As after a power cut or kill: the files as they are now, none of the closing. */
WAITS static void crash(struct world *w)
{
    char command[512], old[128];

    snprintf(old, sizeof old, "%s", w->path);
    strcat(w->path, "x");
    test_crash_copy(old, w->path);
    reopen(w);
    snprintf(command, sizeof command, "rm -rf %s", old);
    assert_int_equal(system(command), 0);
}

static uint8_t byte_at(uint32_t blob, uint32_t segment, uint32_t i)
{
    return (uint8_t)(blob * 37 + segment * 11 + i * 7 + i / 251);
}

static void fill(uint8_t *data, uint32_t blob, uint32_t segment, uint32_t size)
{
    for (uint32_t i = 0; i < size; i++)
        data[i] = byte_at(blob, segment, i);
}

static struct chunk_id id_of(uint32_t blob, uint8_t fragment, uint32_t segment)
{
    struct chunk_id id = { .fragment = fragment, .segment = segment };

    memcpy(id.blob, &blob, sizeof blob);
    id.blob[15] = 9;
    return id;
}

/* 'shift': how the payload lies in its buffer; 'cut': where it is cut in two parts (0: not). */
WAITS static int put_how(struct world *w, uint32_t blob, uint32_t segment, uint32_t size, bool sync, uint32_t shift,
                         uint32_t cut)
{
    struct chunk_id      id = id_of(blob, 1, segment);
    struct volume_record r = { .fragment = 1, .k = 1, .m = 2, .segment = segment, .unit = CHUNK_BYTES_MAX, .length = size,
                               .segment_bytes = size };
    struct buf          *buf = buf_new(size + shift);
    struct buf_part      parts[2] = { { buf, shift, cut ? cut : size }, { buf, shift + cut, size - cut } };
    int                  rc;

    memcpy(r.blob, id.blob, 16);
    if (segment == 0)
        r.owner_name = slice_str("a/name");
    fill(buf->data + shift, blob, segment, size);
    chunk_checksums(buf->data + shift, size, r.checksum);
    r.segment_checksum = XXH3_64bits(buf->data + shift, size);
    rc = blob_store_write(w->device->blobs, &r, parts, cut ? 2 : 1, sync);
    buf_unref(buf);
    return rc;
}

WAITS static int put(struct world *w, uint32_t blob, uint32_t segment, uint32_t size, bool sync)
{
    return put_how(w, blob, segment, size, sync, 0, 0);
}

WAITS static int get(struct world *w, uint32_t blob, uint32_t segment, uint32_t offset, uint32_t size, uint32_t expect)
{
    struct chunk_id      id = id_of(blob, 1, segment);
    struct buf_part      part;
    struct volume_record r;
    int                  rc = blob_store_read(w->device->blobs, &id, offset, size, &part, &r);

    if (rc)
        return rc;
    assert_int_equal(part.size, expect);
    for (uint32_t i = 0; i < part.size; i++)
        if (part.buf->data[part.offset + i] != byte_at(blob, segment, offset + i))
            fail_msg("blob %u segment %u byte %u", blob, segment, offset + i);
    buf_unref(part.buf);
    return 0;
}

static void run(void **task)
{
    struct world w = { .t = test_env_new() };

    hlc_init(&w.hlc, &w.t->env);
    snprintf(w.path, sizeof w.path, "%s/d", w.t->dir);
    test_env_run(w.t, (task_fn)*task, &w);
    test_env_free(w.t);
}

#define CASE(name) { #name, run, NULL, NULL, (void *)(name) }

static const uint32_t sizes[] = { 1, 511, 4096, 65023, 65024, 65025, 65535, 65536, 65537, 70000, 131072, 262144, 262143,
                                  1048575, 1048576 };
enum { SIZES = sizeof sizes / sizeof *sizes };

static void blob_store__sizes_and_ranges(void *arg)
{
    struct world *w = arg;

    reopen(w);
    for (uint32_t i = 0; i < SIZES; i++) {
        assert_int_equal(put_how(w, i, 0, sizes[i], true, i % 3 == 1 ? 8 : 0, i % 3 == 2 && sizes[i] > 9 ? 9 : 0), 0);
        assert_int_equal(get(w, i, 0, 0, 0, sizes[i]), 0);
    }
    reopen(w);
    for (uint32_t i = 0; i < SIZES; i++) {
        uint32_t n = sizes[i];

        assert_int_equal(get(w, i, 0, 0, 0, n), 0);
        assert_int_equal(get(w, i, 0, n - 1, 0, 1), 0);
        assert_int_equal(get(w, i, 0, n / 2, n / 3 + 1, n / 3 + 1), n / 2 + n / 3 + 1 <= n ? 0 : -EINVAL);
        assert_int_equal(get(w, i, 0, 0, 1, 1), 0);
        assert_int_equal(get(w, i, 0, n, 0, 0), -EINVAL);
        assert_int_equal(get(w, i, 0, 0, n + 1, 0), -EINVAL);
    }
    assert_int_equal(get(w, 0, 1, 0, 0, 0), -ENOENT);
    assert_int_equal(get(w, 1000, 0, 0, 0, 0), -ENOENT);
    assert_int_equal(w->device->state, DEVICE_IN_SERVICE);
    device_close(w->device);
}

static void blob_store__synced_survives_a_crash(void *arg)
{
    struct world     *w = arg;
    struct blob_usage usage;
    struct chunk_id   id = id_of(1, 1, 0);

    reopen(w);
    for (uint32_t round = 0; round < 4; round++) {
        for (uint32_t s = 0; s < 5; s++)
            assert_int_equal(put(w, round, s, 300000 + s, false), 0);
        assert_int_equal(blob_store_sync(w->device->blobs, id_of(round, 1, 0).blob, 1, 6), -ENOENT);
        assert_int_equal(blob_store_sync(w->device->blobs, id_of(round, 1, 0).blob, 1, 5), 0);
        assert_int_equal(blob_store_sync(w->device->blobs, id_of(round, 1, 0).blob, 1, 5), 0);   /* Again. */
        assert_int_equal(put(w, 100 + round, 0, 5000, false), 0);   /* Never synced. */
        crash(w);
    }
    for (uint32_t round = 0; round < 4; round++)
        for (uint32_t s = 0; s < 5; s++)
            assert_int_equal(get(w, round, s, 0, 0, 300000 + s), 0);
    blob_store_usage(w->device->blobs, &usage);
    assert_int_equal(usage.open, 0);
    assert_true(usage.live_bytes >= 4 * 5 * 300000);
    assert_int_equal(blob_store_sync(w->device->blobs, id.blob, 2, 1), -ENOENT);
    device_close(w->device);
}

static void blob_store__repeated_writes_count_once(void *arg)
{
    struct world     *w = arg;
    struct blob_usage before, after;
    struct blob_stat  stat;

    reopen(w);
    assert_int_equal(put(w, 5, 0, 4000, false), 0);
    assert_int_equal(put(w, 5, 0, 4000, false), 0);
    assert_int_equal(put(w, 5, 1, 4000, true), 0);
    blob_store_usage(w->device->blobs, &before);
    assert_int_equal(put(w, 5, 0, 4000, false), 0);   /* Late repetitions. */
    assert_int_equal(put(w, 5, 1, 4000, true), 0);
    blob_store_usage(w->device->blobs, &after);
    assert_int_equal(before.live_bytes, after.live_bytes);
    assert_int_equal(blob_store_stat(w->device->blobs, id_of(5, 0, 0).blob, &stat), 0);
    assert_int_equal(stat.chunks[1], 2);
    assert_int_equal(stat.chunks[0], 0);
    assert_int_equal(get(w, 5, 1, 0, 0, 4000), 0);
    device_close(w->device);
}

static void blob_store__index_is_rebuilt_behind_damage(void *arg)
{
    struct world *w = arg;
    char          command[512];

    reopen(w);
    for (uint32_t i = 0; i < 12; i++)
        assert_int_equal(put(w, i, 0, 20000 + 90000 * (i % 3), true), 0);
    device_close(w->device);
    w->device = NULL;
    /* The index is gone (and the journal with it, or rows would be missed); the header of blob 1 rots. */
    snprintf(command, sizeof command,
             "rm -rf %s/index %s/journal && printf X | dd of=%s/volumes/00000001.vol bs=1 seek=%u conv=notrunc status=none",
             w->path, w->path, w->path, 4096 + 24576 + 30);
    assert_int_equal(system(command), 0);
    reopen(w);
    for (uint32_t i = 0; i < 12; i++)
        assert_int_equal(get(w, i, 0, 0, 0, 20000 + 90000 * (i % 3)), i == 1 ? -ENOENT : 0);
    assert_int_equal(w->device->state, DEVICE_IN_SERVICE);
    device_close(w->device);
}

/* Records of 20,000 bytes: 24,576 with header and padding, the first at 4096. */
static void blob_store__unreadable_sectors_at_start_cost_only_their_chunks(void *arg)
{
    struct world *w = arg;
    char          command[512];

    reopen(w);
    for (uint32_t i = 0; i < 12; i++)
        assert_int_equal(put(w, i, 0, 20000, true), 0);
    /* Blob 5 rots and blob 3 can't be read; the crash comes before the index was flushed. */
    snprintf(command, sizeof command, "printf X | dd of=%s/volumes/00000001.vol bs=1 seek=%u conv=notrunc status=none",
             w->path, 4096 + 5 * 24576 + 9000);
    assert_int_equal(system(command), 0);
    w->t->bad_from = 4096 + 3 * 24576 + 8192;
    w->t->bad_to = w->t->bad_from + 512;
    crash(w);
    assert_int_equal(w->device->state, DEVICE_IN_SERVICE);
    for (uint32_t i = 0; i < 12; i++)
        assert_int_equal(get(w, i, 0, 0, 0, 20000), i == 3 || i == 5 ? -ENOENT : 0);
    assert_int_equal(w->device->state, DEVICE_IN_SERVICE);
    assert_int_equal(put(w, 100, 0, 20000, true), 0);
    assert_int_equal(get(w, 100, 0, 0, 0, 20000), 0);
    device_close(w->device);
}

/* The record at this place of the first volume, as a program of another version would have written it. */
static void relabel(const struct world *w, long position, uint8_t version)
{
    char     path[512];
    uint8_t  header[8192];
    uint64_t seed;

    snprintf(path, sizeof path, "%s/volumes/00000001.vol", w->path);
    FILE *file = fopen(path, "r+b");
    assert_non_null(file);
    assert_int_equal(fseek(file, 32, SEEK_SET), 0);
    assert_int_equal(fread(&seed, sizeof seed, 1, file), 1);
    assert_int_equal(fseek(file, position, SEEK_SET), 0);
    assert_int_equal(fread(header, sizeof header, 1, file), 1);
    uint32_t size = header[6] | (uint32_t)header[7] << 8;
    header[4] = version;
    uint64_t sum = XXH3_64bits_withSeed(header, size - 8, seed);
    memcpy(header + size - 8, &sum, sizeof sum);
    assert_int_equal(fseek(file, position, SEEK_SET), 0);
    assert_int_equal(fwrite(header, size, 1, file), 1);
    fclose(file);
}

/* A drive that a later version wrote to is not for this one; what it did not understand is still there afterwards. */
static void blob_store__a_later_versions_record_is_no_damage(void *arg)
{
    struct world *w = arg;
    char          old[128];

    reopen(w);
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(put(w, i, 0, 20000, true), 0);
    snprintf(old, sizeof old, "%s", w->path);
    strcat(w->path, "x");
    test_crash_copy(old, w->path);
    relabel(w, 4096 + 2 * 24576, 2);
    assert_int_equal(reopen_code(w), -E_TOO_NEW);
    w->device = NULL;
    relabel(w, 4096 + 2 * 24576, 1);
    reopen(w);
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(get(w, i, 0, 0, 0, 20000), 0);
    device_close(w->device);
}

static void blob_store__unreadable_sectors_that_the_index_names_are_dropped(void *arg)
{
    struct world *w = arg;
    char          command[512];

    reopen(w);
    for (uint32_t i = 0; i < 12; i++)
        assert_int_equal(put(w, i, 0, 20000, true), 0);
    assert_int_equal(kv_flush(w->device->kv), 0);
    /* The checkpoint goes back to the beginning: what the index names is scanned. */
    struct kv_batch *batch = kv_batch_new();
    assert_int_equal(kv_batch_delete(batch, SLICE("Bc")), 0);
    assert_int_equal(kv_write(w->device->kv, batch), 0);
    kv_batch_free(batch);
    assert_int_equal(kv_flush(w->device->kv), 0);
    snprintf(command, sizeof command, "printf X | dd of=%s/volumes/00000001.vol bs=1 seek=%u conv=notrunc status=none",
             w->path, 4096 + 5 * 24576 + 9000);
    assert_int_equal(system(command), 0);
    w->t->bad_from = 4096 + 3 * 24576;
    w->t->bad_to = w->t->bad_from + 512;
    crash(w);
    for (uint32_t i = 0; i < 12; i++)
        assert_int_equal(get(w, i, 0, 0, 0, 20000), i == 3 || i == 5 ? -ENOENT : 0);
    assert_int_equal(w->device->state, DEVICE_IN_SERVICE);
    device_close(w->device);
}

static void blob_store__a_drive_with_many_unreadable_sectors_stays_out(void *arg)
{
    struct world *w = arg;
    char          command[512];

    reopen(w);
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(put(w, i, 0, 1000000, true), 0);
    device_close(w->device);
    w->device = NULL;
    snprintf(command, sizeof command, "rm -rf %s/index %s/journal", w->path, w->path);   /* All is scanned. */
    assert_int_equal(system(command), 0);
    w->t->bad_from = 8192;
    w->t->bad_to = 8192 + VOLUME_UNREADABLE_MAX * 4096;
    reopen(w);
    assert_int_equal(get(w, 0, 0, 0, 0, 1000000), -ENOENT);
    assert_int_equal(get(w, 2, 0, 0, 0, 1000000), 0);
    device_close(w->device);
    w->device = NULL;
    assert_int_equal(system(command), 0);
    w->t->bad_to += 4096;
    assert_int_equal(reopen_code(w), -EIO);
}

static void blob_store__rot_is_quarantined_and_the_device_stays(void *arg)
{
    struct world    *w = arg;
    struct blob_lost lost;
    char             command[512];

    reopen(w);
    assert_int_equal(put(w, 1, 0, 300000, true), 0);
    assert_int_equal(put(w, 2, 0, 300000, true), 0);
    snprintf(command, sizeof command,
             "printf XXXX | dd of=%s/volumes/00000001.vol bs=1 seek=%u conv=notrunc status=none", w->path, 4096 * 2 + 150000);
    assert_int_equal(system(command), 0);
    assert_int_equal(get(w, 1, 0, 0, 100, 100), 0);   /* Another block than the rotten one. */
    assert_false(blob_store_lost(w->device->blobs, &lost));
    assert_int_equal(get(w, 1, 0, 0, 0, 300000), -E_CORRUPT);
    assert_int_equal(w->device->state, DEVICE_IN_SERVICE);
    assert_int_equal(get(w, 1, 0, 0, 100, 100), -ENOENT);
    assert_int_equal(get(w, 2, 0, 0, 0, 300000), 0);
    assert_true(blob_store_lost(w->device->blobs, &lost));
    assert_memory_equal(lost.blob, id_of(1, 1, 0).blob, 16);
    assert_false(blob_store_lost(w->device->blobs, &lost));
    reopen(w);   /* The scan does not take it back, ... */
    assert_int_equal(get(w, 1, 0, 0, 0, 300000), -ENOENT);
    assert_int_equal(put(w, 1, 0, 300000, true), 0);   /* ... but it may be written anew. */
    assert_int_equal(get(w, 1, 0, 0, 0, 300000), 0);
    device_close(w->device);
}

static void blob_store__a_lost_sector_is_quarantined_but_a_dead_drive_fails(void *arg)
{
    struct world *w = arg;

    reopen(w);
    assert_int_equal(put(w, 1, 0, 300000, true), 0);
    assert_int_equal(put(w, 2, 0, 300000, true), 0);
    w->t->bad_from = 4096 * 10;
    w->t->bad_to = w->t->bad_from + 4096;
    assert_int_equal(get(w, 1, 0, 0, 0, 300000), -EIO);
    assert_int_equal(get(w, 1, 0, 0, 0, 300000), -ENOENT);
    assert_int_equal(w->device->state, DEVICE_IN_SERVICE);
    w->t->bad_from = 0;
    w->t->bad_to = UINT64_MAX;
    assert_int_equal(get(w, 2, 0, 0, 0, 300000), -EIO);
    assert_int_equal(w->device->state, DEVICE_FAILED);
    assert_int_equal(put(w, 3, 0, 10, true), -E_DEVICE);
    w->t->bad_to = 0;
    reopen(w);
    assert_int_equal(get(w, 2, 0, 0, 0, 300000), 0);   /* Nothing was forgotten for it. */
    device_close(w->device);
}

static void blob_store__failed_sync_is_final(void *arg)
{
    struct world *w = arg;

    reopen(w);
    assert_int_equal(put(w, 1, 0, 300000, false), 0);
    w->t->fail_sync_after = 1;
    assert_int_equal(blob_store_sync(w->device->blobs, id_of(1, 1, 0).blob, 1, 1), -EIO);
    assert_int_equal(w->device->state, DEVICE_FAILED);
    assert_int_equal(blob_store_sync(w->device->blobs, id_of(1, 1, 0).blob, 1, 1), -E_DEVICE);
    device_close(w->device);
    w->device = NULL;
    reopen(w);
    w->t->fail_write_after = 1;
    assert_int_equal(put(w, 1, 0, 300000, false), -EIO);
    assert_int_equal(w->device->state, DEVICE_FAILED);
    device_close(w->device);
}

static uint32_t volume_files(struct world *w)
{
    struct env_entry *entries;
    char              path[256];
    uint32_t          count = 0;

    snprintf(path, sizeof path, "%s/volumes", w->path);
    assert_int_equal(env_list(&w->t->env, path, &entries, &count), 0);
    free(entries);
    return count;
}

WAITS static int peek(struct world *w, uint32_t blob, uint32_t offset)
{
    struct chunk_id id = id_of(blob, 1, 0);
    struct buf_part part;
    int             rc = blob_store_peek(w->device->blobs, &id, offset, 4096, &part);

    if (rc)
        return rc;
    for (uint32_t i = 0; i < 4096; i++)
        assert_int_equal(part.buf->data[part.offset + i], byte_at(blob, 0, offset + i));
    buf_unref(part.buf);
    return 0;
}

static void blob_store__peeks_remember_places_until_they_change(void *arg)
{
    struct world *w = arg;
    int64_t       hinted = counter_value("blob_peeks_hinted");
    uint32_t      chunks;
    bool          done;

    reopen(w);
    for (uint32_t i = 0; i < 40; i++) {
        assert_int_equal(put(w, i, 0, 400000, true), 0);
        assert_int_equal(peek(w, i, 0), 0);
        assert_int_equal(peek(w, i, 8192), 0);
    }
    assert_int_equal(counter_value("blob_peeks_hinted"), hinted + 40);
    for (uint32_t i = 0; i < 40; i++)
        if (i % 4) {
            assert_int_equal(blob_store_delete(w->device->blobs, id_of(i, 0, 0).blob, &chunks), 0);
            assert_int_equal(peek(w, i, 0), -ENOENT);
        }
    uint32_t before = volume_files(w);
    do {
        assert_int_equal(blob_store_compact(w->device->blobs, &done), 0);
        for (uint32_t i = 0; i < 40; i += 4)
            assert_int_equal(peek(w, i, 4096), 0);
    } while (done);
    assert_true(volume_files(w) < before);
    device_close(w->device);
}

static void blob_store__deleted_space_comes_back(void *arg)
{
    struct world *w = arg;
    uint32_t      chunks, before;
    bool          done = true;

    reopen(w);
    for (uint32_t i = 0; i < 40; i++)
        assert_int_equal(put(w, i, 0, 400000, true), 0);
    before = volume_files(w);
    assert_true(before >= 4);
    assert_int_equal(blob_store_compact(w->device->blobs, &done), 0);
    assert_false(done);
    for (uint32_t i = 0; i < 40; i++)
        if (i % 4) {
            assert_int_equal(blob_store_delete(w->device->blobs, id_of(i, 0, 0).blob, &chunks), 0);
            assert_int_equal(chunks, 1);
            assert_int_equal(blob_store_delete(w->device->blobs, id_of(i, 0, 0).blob, &chunks), 0);
            assert_int_equal(chunks, 0);
        }
    do
        assert_int_equal(blob_store_compact(w->device->blobs, &done), 0);
    while (done);
    assert_true(volume_files(w) < before);
    for (uint32_t round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < 40; i++)
            assert_int_equal(get(w, i, 0, 0, 0, 400000), i % 4 ? -ENOENT : 0);
        crash(w);
    }
    for (uint32_t i = 0; i < 40; i += 4)
        assert_int_equal(get(w, i, 0, 0, 0, 400000), 0);
    device_close(w->device);
}

static void blob_store__a_dead_active_volume_is_sealed(void *arg)
{
    struct world     *w = arg;
    struct blob_usage usage;
    uint32_t          chunks;
    bool              done;

    reopen(w);
    for (uint32_t i = 0; i < 5; i++)
        assert_int_equal(put(w, i, 0, 400000, true), 0);
    for (uint32_t i = 1; i < 5; i++)
        assert_int_equal(blob_store_delete(w->device->blobs, id_of(i, 0, 0).blob, &chunks), 0);
    assert_int_equal(blob_store_compact(w->device->blobs, &done), 0);
    assert_true(done);
    assert_int_equal(volume_files(w), 1);
    blob_store_usage(w->device->blobs, &usage);
    assert_int_equal(usage.dead_bytes, 0);
    crash(w);
    assert_int_equal(get(w, 0, 0, 0, 0, 400000), 0);
    device_close(w->device);
}

static void blob_store__full_disk_keeps_reading_and_its_sources(void *arg)
{
    struct world *w = arg;
    uint32_t      chunks, count;
    bool          done;

    reopen(w);
    for (uint32_t i = 0; i < 30; i++)
        assert_int_equal(put(w, i, 0, 400000, true), 0);
    for (uint32_t i = 0; i < 20; i++)
        if (i % 5)
            assert_int_equal(blob_store_delete(w->device->blobs, id_of(i, 0, 0).blob, &chunks), 0);
    w->device->full = true;
    assert_int_equal(put(w, 99, 0, 1000, true), -ENOSPC);
    assert_int_equal(get(w, 25, 0, 0, 0, 400000), 0);
    assert_int_equal(blob_store_compact(w->device->blobs, &done), 0);   /* It would take the reserve. */
    assert_false(done);
    /* A write of the copies fails: nothing is lost, the source stays. */
    w->device->full = false;
    count = volume_files(w);
    w->t->fail_write_after = 2;
    assert_int_not_equal(blob_store_compact(w->device->blobs, &done), 0);
    assert_true(volume_files(w) >= count);
    w->t->fail_write_after = 0;
    crash(w);
    for (uint32_t i = 0; i < 30; i++)
        if (i >= 20 || i % 5 == 0)
            assert_int_equal(get(w, i, 0, 0, 0, 400000), 0);
    w->device->full = false;
    assert_int_equal(put(w, 99, 0, 1000, true), 0);
    device_close(w->device);
}

static uint64_t allocated_bytes(struct world *w)
{
    char        path[256];
    struct stat st;
    uint64_t    bytes = 0;

    for (int number = 1; number < 100; number++) {
        snprintf(path, sizeof path, "%s/volumes/%08d.vol", w->path, number);
        bytes += stat(path, &st) == 0 ? (uint64_t)st.st_blocks * 512 : 0;
    }
    return bytes;
}

/* Every file stays three quarters live, which is too much for compaction. */
WAITS static void delete_a_quarter(struct world *w)
{
    uint32_t chunks;

    for (uint32_t i = 0; i < 40; i++)
        assert_int_equal(put(w, i, 0, 400000, true), 0);
    for (uint32_t i = 0; i < 40; i += 4)
        assert_int_equal(blob_store_delete(w->device->blobs, id_of(i, 0, 0).blob, &chunks), 0);
}

WAITS static void check_the_rest(struct world *w)
{
    for (uint32_t i = 0; i < 40; i++)
        assert_int_equal(get(w, i, 0, 0, 0, 400000), i % 4 ? 0 : -ENOENT);
}

static void blob_store__holes_return_space_on_a_full_drive(void *arg)
{
    struct world     *w = arg;
    struct blob_usage usage;

    reopen(w);
    assert_int_equal(put(w, 77, 0, 300000, false), 0);   /* Written, but not in the index yet. */
    delete_a_quarter(w);
    w->device->full = true;
    uint64_t before = allocated_bytes(w);
    assert_int_equal(blob_store_reclaim(w->device->blobs), 0);
    assert_in_range(before - allocated_bytes(w), 10 * 400000, 10 * 410000);
    assert_int_equal(put(w, 77, 1, 300000, true), 0);   /* What was begun may finish. */
    blob_store_usage(w->device->blobs, &usage);
    assert_int_equal(usage.dead_bytes, 0);
    crash(w);
    check_the_rest(w);
    assert_int_equal(get(w, 77, 0, 0, 0, 300000), 0);
    blob_store_usage(w->device->blobs, &usage);
    assert_int_equal(usage.quarantined, 0);
    device_close(w->device);
}

static void blob_store__a_resting_drive_keeps_little_unused_space(void *arg)
{
    struct world *w = arg;

    reopen(w);
    struct blob_store *store = w->device->blobs;
    for (uint32_t blob = 0; blob < 50; blob++)
        assert_int_equal(put(w, blob, 0, 5000, true), 0);
    assert_int_equal(credit_take(&store->space_lock, 1, TASK_FOREVER), 0);   /* No pass runs meanwhile. */
    assert_int_equal(blob_store_delete(store, id_of(7, 0, 0).blob, &(uint32_t) { 0 }), 0);
    store->rests_below = store->active->position + 100000;
    assert_true(store_reclaim_due(store, false));
    assert_int_equal(store_trim(store), 0);
    assert_int_equal(put(w, 50, 0, 5000, true), 0);
    assert_in_range(store->active->allocated - store->active->position, 0, 128 * 1024);
    for (uint32_t blob = 51; blob < 53; blob++)   /* More than a trickle. */
        assert_int_equal(put(w, blob, 0, 300000, true), 0);
    assert_in_range(store->active->allocated - store->active->position, VOLUME / 2, VOLUME);
    credit_give(&store->space_lock, 1);
    device_close(w->device);
}

static void blob_store__a_drive_without_room_for_its_index_is_given_some(void *arg)
{
    struct world *w = arg;

    reopen(w);
    delete_a_quarter(w);
    w->device = device_close(w->device);
    uint64_t before = allocated_bytes(w);
    w->t->space_free = 1;
    reopen(w);
    assert_true(before - allocated_bytes(w) >= 10 * 400000);
    check_the_rest(w);
    device_close(w->device);
}

static void blob_store__without_holes_a_nearly_full_drive_compacts_more(void *arg)
{
    struct world *w = arg;
    bool          done = true;

    reopen(w);
    delete_a_quarter(w);
    w->t->no_punch = true;
    w->t->space_free = w->device->reserve_bytes * 3 / 2;
    assert_int_equal(device_space_refresh(w->device), 0);
    assert_int_equal(blob_store_reclaim(w->device->blobs), -EOPNOTSUPP);
    assert_int_equal(w->device->state, DEVICE_IN_SERVICE);
    assert_int_equal(blob_store_compact(w->device->blobs, &done), 0);
    assert_true(done);
    check_the_rest(w);
    device_close(w->device);
}

static void blob_store__compaction_gives_way_to_holes_on_a_nearly_full_drive(void *arg)
{
    struct world *w = arg;
    uint32_t      chunks;
    bool          done;

    reopen(w);
    for (uint32_t i = 0; i < 40; i++)
        assert_int_equal(put(w, i, 0, 400000, true), 0);
    for (uint32_t i = 0; i < 40; i++)
        if (i % 4)
            assert_int_equal(blob_store_delete(w->device->blobs, id_of(i, 0, 0).blob, &chunks), 0);
    w->t->space_free = w->device->reserve_bytes + 2 * VOLUME;
    assert_int_equal(device_space_refresh(w->device), 0);
    w->device->blobs->deleted_at = env_now(&w->t->env) + 3600 * NS_PER_S;   /* Deletions go on. */
    int64_t copied = counter_value("compact_bytes");
    assert_int_equal(blob_store_compact(w->device->blobs, &done), 0);
    assert_false(done);
    assert_in_range(counter_value("compact_bytes") - copied, 400000, 410000);
    assert_int_equal(blob_store_reclaim(w->device->blobs), 0);
    crash(w);
    assert_int_equal(blob_store_compact(w->device->blobs, &done), 0);
    assert_true(done);
    for (uint32_t i = 0; i < 40; i++)
        assert_int_equal(get(w, i, 0, 0, 0, 400000), i % 4 ? -ENOENT : 0);
    device_close(w->device);
}

enum { MANY = 60 };   /* Blobs of 1 MiB: three to a file. */

static uint32_t open_data_files(void)
{
    DIR     *dir = opendir("/proc/self/fd");
    uint32_t count = 0;
    char     target[512];

    for (struct dirent *entry; (entry = readdir(dir));) {
        ssize_t size = readlinkat(dirfd(dir), entry->d_name, target, sizeof target);

        count += size > 4 && memcmp(target + size - 4, ".vol", 4) == 0;
    }
    closedir(dir);
    return count;
}

static void blob_store__few_files_are_open_however_many_there_are(void *arg)
{
    struct world *w = arg;
    uint32_t      chunks;

    reopen(w);
    for (uint32_t i = 0; i < MANY; i++)
        assert_int_equal(put(w, i, 0, CHUNK_BYTES_MAX, true), 0);
    assert_int_equal(open_data_files(), 4);
    reopen(w);
    assert_int_equal(open_data_files(), 1);
    for (uint32_t i = 0; i < 2 * MANY; i++)
        assert_int_equal(get(w, i * 7 % MANY, 0, 0, 0, CHUNK_BYTES_MAX), 0);
    assert_int_equal(open_data_files(), 4);
    for (uint32_t i = 0; i < MANY; i++)
        if (i % 3)
            assert_int_equal(blob_store_delete(w->device->blobs, id_of(i, 0, 0).blob, &chunks), 0);
    assert_int_equal(blob_store_reclaim(w->device->blobs), 0);
    assert_int_equal(open_data_files(), 4);
    w->device->full = false;
    for (bool done = true; done;)
        assert_int_equal(blob_store_compact(w->device->blobs, &done), 0);
    crash(w);
    for (uint32_t i = 0; i < MANY; i += 3)
        assert_int_equal(get(w, i, 0, 0, 0, CHUNK_BYTES_MAX), 0);
    device_close(w->device);
}

/* Its chunks must not pass for deleted or rotten: the drive may only have been unmounted. */
static void blob_store__a_closed_file_that_is_gone_or_another_fails_the_drive(void *arg)
{
    struct world *w = arg;
    char          first[256], second[256], aside[256];

    snprintf(first, sizeof first, "%s/volumes/00000001.vol", w->path);
    snprintf(second, sizeof second, "%s/volumes/00000002.vol", w->path);
    snprintf(aside, sizeof aside, "%s/aside", w->path);
    reopen(w);
    for (uint32_t i = 0; i < 24; i++)
        assert_int_equal(put(w, i, 0, CHUNK_BYTES_MAX, true), 0);
    for (int replaced = 0; replaced < 2; replaced++) {
        assert_int_equal(rename(first, aside), 0);
        if (replaced)
            assert_int_equal(link(second, first), 0);
        assert_int_equal(get(w, 0, 0, 0, 0, CHUNK_BYTES_MAX), replaced ? -E_CORRUPT : -EIO);
        assert_int_equal(w->device->state, DEVICE_FAILED);
        assert_int_equal(rename(aside, first), 0);
        reopen(w);
        for (uint32_t i = 0; i < 24; i++)
            assert_int_equal(get(w, i, 0, 0, 0, CHUNK_BYTES_MAX), 0);
    }
    device_close(w->device);
}

static void blob_store__holes_are_never_punched_into_another_file(void *arg)
{
    struct world *w = arg;
    char          first[256], second[256];

    snprintf(first, sizeof first, "%s/volumes/00000001.vol", w->path);
    snprintf(second, sizeof second, "%s/volumes/00000002.vol", w->path);
    reopen(w);
    delete_a_quarter(w);
    for (uint32_t i = 100; i < 112; i++)
        assert_int_equal(put(w, i, 0, CHUNK_BYTES_MAX, true), 0);
    assert_int_equal(rename(second, first), 0);
    uint64_t before = allocated_bytes(w);
    assert_int_equal(blob_store_reclaim(w->device->blobs), -E_CORRUPT);
    assert_int_equal(w->device->state, DEVICE_FAILED);
    assert_int_equal(allocated_bytes(w), before);
    device_close(w->device);
}

static void blob_store__a_damaged_header_is_found_without_a_read(void *arg)
{
    struct world *w = arg;
    char          first[256];

    snprintf(first, sizeof first, "%s/volumes/00000001.vol", w->path);
    reopen(w);
    for (uint32_t i = 0; i < 9; i++)
        assert_int_equal(put(w, i, 0, CHUNK_BYTES_MAX, true), 0);
    int fd = open(first, O_WRONLY);
    assert_int_equal(pwrite(fd, "damage", 6, 32), 6);
    close(fd);
    reopen(w);
    for (int i = 0; i < 3000 && w->device->state != DEVICE_FAILED; i++)
        task_sleep(10 * NS_PER_MS);
    assert_non_null(strstr(w->device->failure, "reading the header failed at volume 1"));
    device_close(w->device);
}

static void blob_store__limits(void *arg)
{
    struct world        *w = arg;
    struct volume_record r = { .fragment = 0, .k = 1, .m = 0, .unit = CHUNK_BYTES_MAX, .length = 10, .segment_bytes = 10 };
    struct buf          *buf = buf_new(4096);
    struct buf_part      part = { buf, 0, 10 };

    reopen(w);
    assert_int_equal(put(w, 1, BLOB_CHUNKS_MAX, 10, false), -E_LIMIT);
    assert_int_equal(put(w, 1, BLOB_CHUNKS_MAX - 1, 10, false), 0);
    part.size = 9;
    assert_int_equal(blob_store_write(w->device->blobs, &r, &part, 1, false), -EINVAL);
    part.size = 10;
    r.fragment = 1;
    assert_int_equal(blob_store_write(w->device->blobs, &r, &part, 1, false), -E_LIMIT);
    r.fragment = 0;
    for (uint32_t i = 0; i < BLOB_OPEN_MAX - 1; i++) {
        memcpy(r.blob, &i, 4);
        assert_int_equal(blob_store_write(w->device->blobs, &r, &part, 1, false), 0);
    }
    r.blob[9] = 1;
    assert_int_equal(blob_store_write(w->device->blobs, &r, &part, 1, false), -E_OVERLOAD);
    buf_unref(buf);
    device_close(w->device);
}

static void device__identity(void *arg)
{
    struct world *w = arg;
    char          command[512];

    reopen(w);
    snprintf(command, sizeof command, "rm %s/device.id", w->path);
    assert_int_equal(system(command), 0);
    while (w->device->state == DEVICE_IN_SERVICE)   /* The look every second finds it. */
        task_sleep(50 * NS_PER_MS);
    assert_non_null(strstr(w->device->failure, "gone"));
    assert_int_equal(put(w, 1, 0, 10, true), -E_DEVICE);
    assert_int_equal(reopen_code(w), -ENOTEMPTY);
    w->device = NULL;
    strcat(w->path, "2");
    reopen(w);
    device_close(w->device);
    w->device = NULL;
    snprintf(command, sizeof command, "sed -i 's/^id 3/id 4/' %s/device.id", w->path);
    assert_int_equal(system(command), 0);
    assert_int_equal(reopen_code(w), -E_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(blob_store__sizes_and_ranges),
        CASE(blob_store__synced_survives_a_crash),
        CASE(blob_store__repeated_writes_count_once),
        CASE(blob_store__index_is_rebuilt_behind_damage),
        CASE(blob_store__a_later_versions_record_is_no_damage),
        CASE(blob_store__unreadable_sectors_at_start_cost_only_their_chunks),
        CASE(blob_store__unreadable_sectors_that_the_index_names_are_dropped),
        CASE(blob_store__a_drive_with_many_unreadable_sectors_stays_out),
        CASE(blob_store__rot_is_quarantined_and_the_device_stays),
        CASE(blob_store__a_lost_sector_is_quarantined_but_a_dead_drive_fails),
        CASE(blob_store__failed_sync_is_final),
        CASE(blob_store__peeks_remember_places_until_they_change),
        CASE(blob_store__deleted_space_comes_back),
        CASE(blob_store__a_dead_active_volume_is_sealed),
        CASE(blob_store__full_disk_keeps_reading_and_its_sources),
        CASE(blob_store__holes_return_space_on_a_full_drive),
        CASE(blob_store__a_resting_drive_keeps_little_unused_space),
        CASE(blob_store__a_drive_without_room_for_its_index_is_given_some),
        CASE(blob_store__without_holes_a_nearly_full_drive_compacts_more),
        CASE(blob_store__compaction_gives_way_to_holes_on_a_nearly_full_drive),
        CASE(blob_store__few_files_are_open_however_many_there_are),
        CASE(blob_store__a_closed_file_that_is_gone_or_another_fails_the_drive),
        CASE(blob_store__holes_are_never_punched_into_another_file),
        CASE(blob_store__a_damaged_header_is_found_without_a_read),
        CASE(blob_store__limits),
        CASE(device__identity),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
