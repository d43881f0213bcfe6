/* The fixed entries of index-entries.txt mean to a drive what docs/formats/rows.md says. */
#include "tests/lib/cases.h"
#include "tests/storage/gc/gc_fixture.h"

#include <xxhash.h>

#include "base/hex.h"
#include "storage/blob/blob_private.h"
#include "storage/repair/quorum.h"
#include "storage/row/row_rings.h"

#define MS_2026 UINT64_C(1767225600000)
#define MS_2200 UINT64_C(7258118400000)

enum { SAMPLE_BYTES_MAX = 128, BLOB_BYTES = 4096 };
static const uint8_t blob[BLOB_ID_BYTES] = "blob-of-a-sample";

struct sample {
    uint8_t bytes[2][SAMPLE_BYTES_MAX];
    struct slice key, value;
};

static void load(const char *name, struct sample *ret)
{
    FILE *file = fopen("tests/compat/index-entries.txt", "r");
    char line[1024], word[3][2 * SAMPLE_BYTES_MAX + 1];

    assert_non_null(file);
    do
        assert_non_null(fgets(line, sizeof line, file));
    while (sscanf(line, "%256s %256s %256s", word[0], word[1], word[2]) != 3 || strcmp(word[0], name) != 0);
    assert_int_equal(fclose(file), 0);
    ret->key = slice_of(ret->bytes[0], strlen(word[1]) / 2);
    ret->value = slice_of(ret->bytes[1], strlen(word[2]) / 2);
    assert_true(hex_decode(ret->bytes[0], ret->key.size, slice_str(word[1])));
    assert_true(hex_decode(ret->bytes[1], ret->value.size, slice_str(word[2])));
}

WAITS static void plant_entry(struct device *device, struct slice key, struct slice value)
{
    struct kv_batch *batch = kv_batch_new();

    assert_int_equal(kv_batch_put(batch, key, value), 0);
    assert_int_equal(kv_write(device->kv, batch), 0);
    kv_batch_free(batch);
}

WAITS static void plant(struct device *device, const char *name)
{
    struct sample sample;

    load(name, &sample);
    plant_entry(device, sample.key, sample.value);
}

WAITS static void expect_entry(struct device *device, const char *name)
{
    struct sample sample;
    struct arena arena;
    struct slice value;

    load(name, &sample);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(kv_get(device->kv, sample.key, &arena, &value), 0);
    assert_true(slice_equal(value, sample.value));
    arena_done(&arena);
}

/* A replica on each drive. */
WAITS static void store_blob(struct row_cluster *c)
{
    struct buf_part part = {buf_new(BLOB_BYTES), 0, BLOB_BYTES};
    struct volume_record record = {
        .k = 1, .m = 2, .unit = CHUNK_BYTES_MAX, .length = BLOB_BYTES, .segment_bytes = BLOB_BYTES};

    memset(part.buf->data, 'b', BLOB_BYTES);
    memcpy(record.blob, blob, BLOB_ID_BYTES);
    chunk_checksums(part.buf->data, BLOB_BYTES, record.checksum);
    record.segment_checksum = XXH3_64bits(part.buf->data, BLOB_BYTES);
    for (; record.fragment < c->devices; record.fragment++)
        assert_int_equal(blob_store_write(c->device[record.fragment]->blobs, &record, &part, 1, true), 0);
    buf_unref(part.buf);
}

static void expect_ballot(struct ballot ballot, uint64_t ms, uint64_t count, uint32_t node)
{
    assert_int_equal(ballot.time, hlc_of_ms(ms) + count);
    assert_int_equal(ballot.node, node);
}

/* --- Votes. --- */

/* What a row of the shard may have promised, if its record is lost. */
WAITS static struct ballot highest_vote(struct device *device, const uint8_t *shard)
{
    struct arena arena;
    struct row_op op = {.kind = ROW_OP_EXAMINE, .shard = shard, .name = SLICE("row"), .arena = &arena};

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_store_submit(device->rows, &op), 0);
    arena_done(&arena);
    return op.highest;
}

WAITS static void promise(struct device *device, const uint8_t *shard, struct ballot ballot)
{
    struct arena arena;
    struct row_op op = {.kind = ROW_OP_PREPARE,
                        .shard = shard,
                        .name = SLICE("other"),
                        .replicas = 3,
                        .ballot = ballot,
                        .arena = &arena};

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_store_submit(device->rows, &op), 0);
    arena_done(&arena);
}

WAITS static void index__has_the_highest_votes_of_a_drive_and_of_a_shard(struct row_cluster *c)
{
    struct device *reader = c->device[0], *writer = c->device[1];

    promise(writer, c->shard.id, (struct ballot){hlc_of_ms(MS_2026) + 5, 7});
    promise(writer, c->shard.id, (struct ballot){hlc_of_ms(MS_2200) + 6, 8});
    row_cluster_reopen(writer);
    expect_entry(writer, "vote");
    expect_entry(writer, "vote-ahead");

    promise(reader, c->shard.id, (struct ballot){1, 1}); /* So that the drive has the shard. */
    row_cluster_reopen(reader);
    plant(reader, "vote");
    plant(reader, "vote-ahead");
    row_cluster_reopen(reader);
    expect_ballot(highest_vote(reader, (const uint8_t *)"some-other-shard"), MS_2026, 5, 7);
    expect_ballot(highest_vote(reader, c->shard.id), MS_2200, 6, 8);
}

/* --- Garbage. --- */

static const struct ring *ring_of_policy_1(void *ctx, uint16_t index)
{
    assert_int_equal(index, 1);
    return find_ring(ctx, index);
}

WAITS static void index__a_deferred_deletion_goes_to_its_drive(struct row_cluster *c)
{
    struct fixture f;

    setup(&f, c);
    f.blobs->directory.ring = ring_of_policy_1;
    store_blob(c);
    plant(c->device[0], "deferred");
    later(&f, 2);
    assert_int_equal(keys(c->device[0], 'b'), 1);
    assert_int_equal(keys(c->device[1], 'b'), 1);
    assert_int_equal(keys(c->device[2], 'b'), 0);
    assert_int_equal(keys(c->device[0], 'w'), 0);
    teardown(&f);
}

WAITS static void index__garbage_of_a_future_ballot_ages_from_when_it_was_first_seen(struct row_cluster *c)
{
    struct sample sample;
    struct gc_item item;
    struct fixture f;

    load("first-seen", &sample);
    assert_true(gc_item_decode(GC_GARBAGE, sample.key, sample.value, &item));
    assert_int_equal(item.since_ms, MS_2026);
    expect_ballot(item.ballot, MS_2200, 6, 8);
    assert_memory_equal(item.shard, c->shard.id, SHARD_ID_BYTES);
    assert_true(slice_equal(item.name, SLICE("k")));

    setup(&f, c);
    store_blob(c);
    plant(row_cluster_holder(c, 0), "first-seen");
    later(&f, 1); /* Its grace period is over, and does not begin anew. */
    for (uint32_t i = 0; i < c->devices; i++)
        assert_int_equal(keys(c->device[i], 'b') + keys(c->device[i], 'g'), 0);
    teardown(&f);
}

/* --- Probes. --- */

WAITS static uint64_t shards_without_quorum(struct row_cluster *c)
{
    struct fixture f = {.c = c};
    struct blob_directory directory = {.ctx = &f, .device_up = device_up};
    struct row_rings *rings = row_rings_new();
    struct quorum_loss loss = {0};

    assert_int_equal(row_rings_set(rings, c->ring), 0);
    row_cluster_quiet(c);
    row_cluster_down(c->device[1]);
    row_cluster_down(c->device[2]);
    assert_int_equal(quorum_count_shards(c->device[0], rings, &directory, &loss), 0);
    row_cluster_up(c->device[1]);
    row_cluster_up(c->device[2]);
    row_rings_free(rings);
    return loss.shards;
}

WAITS static void index__the_shard_of_a_probe_is_readable_and_nobodys_data(struct row_cluster *c)
{
    struct shard shard = {.id = "rs-probe\0\0\0\0\0\1\0\0", .ring = c->ring};
    struct row_state row;
    struct arena arena;

    for (uint32_t i = 0; i < c->devices; i++) {
        plant(c->device[i], "probe-head");
        plant(c->device[i], "probe-data");
        plant(c->device[i], "probe-shard");
    }
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_read(c->client, &shard, SLICE("\0?probe\0\0\0\1"), ROW_FULL, row_cluster_soon(c),
                              &arena, &row, NULL),
                     0);
    assert_true(row.exists);
    /* The row describes the blob but does not reference it, so what a probe leaves is an orphan. */
    assert_int_equal(row.value->n_extents, 0);
    const Rs__Extent *extent = record_unpack(&arena, &rs__extent__descriptor, pb_slice(row.value->data));
    assert_non_null(extent);
    assert_true(slice_equal(pb_slice(extent->blob), slice_of(blob, BLOB_ID_BYTES)));
    arena_done(&arena);

    assert_int_equal(shards_without_quorum(c), 0);
    assert_int_equal(put(c, "object", "meta", NULL, 0, 0), 0);
    assert_int_equal(shards_without_quorum(c), 1);
}

/* --- Shelves. --- */

WAITS static void index__shelved_rows_are_read_and_outbid_older_writes(struct row_cluster *c)
{
    static const char *const samples[] = {"shelf-tombstone", "shelf-marker", "shelves", "shelf-format"};
    struct row_op older = {.kind = ROW_OP_PREPARE, .shard = c->shard.id, .replicas = 1, .ballot = {1, 1}};
    struct row_state row;
    struct arena arena;

    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++)
        plant(c->device[0], samples[i]);
    row_cluster_reopen(c->device[0]);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (int marker = 0; marker < 2; marker++) {
        older.name = marker ? SLICE("mark") : SLICE("gone");
        assert_int_equal(
            row_read(c->client, &c->shard, older.name, ROW_META, row_cluster_soon(c), &arena, &row, NULL), 0);
        assert_int_equal(row.exists, marker);
        expect_ballot(row.ballot, MS_2026, 5, 7);
        assert_int_equal(row_store_submit(c->device[0]->rows, &older), -E_OUTBID);
    }
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ROW_CASE(index__has_the_highest_votes_of_a_drive_and_of_a_shard, 3),
        ROW_CASE(index__a_deferred_deletion_goes_to_its_drive, 3),
        ROW_CASE(index__garbage_of_a_future_ballot_ages_from_when_it_was_first_seen, 3),
        ROW_CASE(index__the_shard_of_a_probe_is_readable_and_nobodys_data, 3),
        ROW_CASE(index__shelved_rows_are_read_and_outbid_older_writes, 1),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
