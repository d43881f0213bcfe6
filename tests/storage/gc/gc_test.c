/* Background work of rows: garbage, expiry, purge of tombstones, repair. */
#include "tests/lib/cases.h"
#include "tests/storage/gc/gc_fixture.h"

/* --- Repair. --- */

static void repair(struct row_cluster *c, struct fixture *f)
{
    struct device *away = row_cluster_holder(c, 1);
    char           name[16];

    for (int i = 0; i < 50; i++) {
        snprintf(name, sizeof name, "k%02d", i);
        assert_int_equal(put(c, name, "one", NULL, 0, 0), 0);
    }
    row_cluster_quiet(c);
    row_cluster_down(away);
    for (int i = 0; i < 50; i += 2) {
        snprintf(name, sizeof name, "k%02d", i);
        assert_int_equal(i % 4 ? put(c, name, "two", NULL, 0, 0) : erase(c, name), 0);
    }
    assert_int_equal(put(c, "new", "two", NULL, 0, 0), 0);
    row_cluster_up(away);
    /* A purge raises the floor over all that it missed. */
    assert_int_equal(put(c, "gone", "one", NULL, 0, 0), 0);
    assert_int_equal(erase(c, "gone"), 0);
    later(f, 6);
    /* Now only the one that was away and one other are left. */
    row_cluster_down(row_cluster_holder(c, 0));
    int64_t repairs = counter_value("row_read_repairs");
    for (int i = 0; i < 50; i++) {
        snprintf(name, sizeof name, "k%02d", i);
        assert_int_equal(exists(c, name), i % 4 != 0);
    }
    assert_true(exists(c, "new"));
    assert_int_equal(counter_value("row_read_repairs"), repairs);   /* They agree already. */
    row_cluster_up(row_cluster_holder(c, 0));
    /* And then it is quiet. */
    int64_t differ = counter_value("repair_shards_differ");
    later(f, 3);
    assert_int_equal(counter_value("repair_shards_differ"), differ);
}

/* The last replica refuses the rows that it missed, since they are below its floor, and the two that have them answer first. */
static void repair_below_floor(struct row_cluster *c, struct fixture *f)
{
    struct device *away = row_cluster_holder(c, 2);
    char           name[16];

    row_cluster_down(away);
    for (int i = 0; i < 30; i++) {
        snprintf(name, sizeof name, "k%02d", i);
        assert_int_equal(put(c, name, "one", NULL, 0, 0), 0);
    }
    row_cluster_quiet(c);
    row_cluster_up(away);
    assert_int_equal(erase(c, "gone"), 0);
    later(f, 1);
    int64_t differ = counter_value("repair_shards_differ");
    later(f, 1);
    assert_int_equal(counter_value("repair_shards_differ"), differ);
}

static void repair_large(struct row_cluster *c, struct fixture *f)
{
    struct device *away = row_cluster_holder(c, 2);
    char           name[16];

    for (uint32_t i = 0; i < 2100; i++) {   /* Three pages. */
        snprintf(name, sizeof name, "row-%04u", i);
        assert_int_equal(put(c, name, "one", NULL, 0, 0), 0);
    }
    row_cluster_quiet(c);
    row_cluster_down(away);
    assert_int_equal(put(c, "row-1500", "two", NULL, 0, 0), 0);
    row_cluster_quiet(c);
    row_cluster_up(away);
    for (uint32_t i = 0; i < 3; i++)
        assert_int_equal(accept_log_abandon(c->device[i]->rows, c->shard.id), 0);
    int64_t equal = counter_value("row_walk_pages_equal"), repaired = counter_value("repair_rows");
    later(f, 2);
    assert_int_equal(counter_value("repair_rows") - repaired, 1);
    assert_int_equal(counter_value("row_walk_pages_equal") - equal, 2);
}

/* --- Purge. --- */

static void purge(struct row_cluster *c, struct fixture *f)
{
    struct device *away = row_cluster_holder(c, 2);

    assert_int_equal(put(c, "a", "one", NULL, 0, 0), 0);
    row_cluster_quiet(c);
    row_cluster_down(away);
    assert_int_equal(erase(c, "a"), 0);
    later(f, 2);
    /* One replica does not know of the deletion: nothing goes. */
    assert_int_equal(keys(row_cluster_holder(c, 0), 't'), 1);
    assert_int_equal(keys(row_cluster_holder(c, 0), 'r'), 1);
    row_cluster_up(away);
    later(f, 4);
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(keys(row_cluster_holder(c, i), 't'), 0);
        assert_int_equal(keys(row_cluster_holder(c, i), 'r'), 0);
    }
    assert_false(exists(c, "a"));
    /* And what is written afterwards stays. */
    assert_int_equal(put(c, "a", "two", NULL, 0, 0), 0);
    later(f, 2);
    assert_true(exists(c, "a"));
}

/* --- Expiry. --- */

static void expiry(struct row_cluster *c)
{
    uint64_t       now = (uint64_t)(env_wall(c->env) / NS_PER_S);
    struct fixture f;

    setup(&f, c);
    assert_int_equal(put(c, "past", "x", NULL, 0, now - 5), 0);
    assert_int_equal(put(c, "future", "x", NULL, 0, now + 3600), 0);
    assert_int_equal(put(c, "changed", "x", NULL, 0, now - 5), 0);
    assert_int_equal(put(c, "changed", "y", NULL, 0, now + 3600), 0);
    later(&f, 2);
    assert_false(exists(c, "past"));
    assert_true(exists(c, "future"));
    assert_true(exists(c, "changed"));
    teardown(&f);
}

static uint32_t expired;

static int expire_some(void *ctx, const struct shard *shard, struct slice name, struct ballot ballot)
{
    (void)ctx;
    (void)shard;
    (void)ballot;
    expired += !slice_starts(name, SLICE("stuck"));
    return slice_starts(name, SLICE("stuck")) ? -EAGAIN : 0;
}

static void stuck(struct row_cluster *c)
{
    uint64_t       now = (uint64_t)(env_wall(c->env) / NS_PER_S);
    struct fixture f;
    char           name[16];

    setup(&f, c);
    for (uint32_t i = 0; i < f.gc->count; i++)
        f.gc->worker[i]->o.expire = expire_some;
    expired = 0;
    for (uint32_t i = 0; i < GC_BATCH + 10; i++) {
        snprintf(name, sizeof name, "stuck-%03u", i);
        assert_int_equal(put(c, name, "x", NULL, 0, now - 500), 0);
    }
    assert_int_equal(put(c, "later", "x", NULL, 0, now - 400), 0);
    later(&f, 3);
    assert_true(expired > 0);
    teardown(&f);
}

/* --- Garbage. --- */

static void garbage(struct row_cluster *c)
{
    Rs__Extent   **first, **second;
    size_t         first_count, second_count;
    struct fixture f;
    struct arena   arena;

    setup(&f, c);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    first_count = write_blob(&f, &arena, "a", &first);
    second_count = write_blob(&f, &arena, "a", &second);
    assert_int_equal(put(c, "a", "one", first, first_count, 0), 0);
    later(&f, 2);
    assert_int_equal(read_blob(&f, first, first_count), 0);
    /* New metadata, same blob: not garbage. */
    assert_int_equal(put(c, "a", "two", first, first_count, 0), 0);
    later(&f, 2);
    assert_int_equal(read_blob(&f, first, first_count), 0);
    /* Overwritten: garbage. Not while the row can't be asked. */
    assert_int_equal(put(c, "a", "three", second, second_count, 0), 0);
    assert_true(keys(row_cluster_holder(c, 0), 'g') + keys(row_cluster_holder(c, 1), 'g') +
                keys(row_cluster_holder(c, 2), 'g') >= 2);
    row_cluster_down(row_cluster_holder(c, 1));
    row_cluster_down(row_cluster_holder(c, 2));
    later(&f, 1);
    row_cluster_up(row_cluster_holder(c, 1));
    row_cluster_up(row_cluster_holder(c, 2));
    assert_int_equal(read_blob(&f, first, first_count), 0);
    teardown(&f);   /* A new one does not wait before it tries again. */
    setup(&f, c);
    later(&f, 3);
    assert_int_not_equal(read_blob(&f, first, first_count), 0);
    assert_int_equal(read_blob(&f, second, second_count), 0);
    assert_int_equal(keys(row_cluster_holder(c, 0), 'g'), 0);
    /* Deleted. */
    assert_int_equal(erase(c, "a"), 0);
    later(&f, 3);
    assert_int_not_equal(read_blob(&f, second, second_count), 0);
    arena_done(&arena);
    teardown(&f);
}

/* --- Orphans. --- */

/* Of the blob, on all devices. */
static uint32_t chunks(struct fixture *f, Rs__Extent *const *extents)
{
    uint32_t         n = 0;
    struct blob_stat stat;

    for (uint32_t i = 0; i < f->c->devices; i++) {
        assert_int_equal(blob_store_stat(f->c->device[i]->blobs, extents[0]->blob.data, &stat), 0);
        for (uint32_t j = 0; j < POLICY_FRAGMENTS_MAX; j++)
            n += stat.chunks[j];
    }
    return n;
}

static void orphan(struct row_cluster *c)
{
    Rs__Extent        **dead, **named, **inherited, **open_extents;
    struct blob_writer *w;
    struct buf         *buf = buf_new(8192);
    size_t              count;
    struct fixture      f;
    struct arena        arena;

    setup_with(&f, c, 1);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    memset(buf->data, 'o', 8192);
    assert_int_equal(blob_writer_new(f.blobs, &f.policy, &c->shard, SLICE("open"), row_cluster_soon(c), &w, NULL), 0);
    assert_int_equal(blob_write(w, buf, 0, 8192, NULL), 0);
    assert_int_equal(blob_writer_finish(w, &arena, &open_extents, &count, NULL), 0);
    later(&f, 5);
    assert_int_equal(chunks(&f, open_extents), 3);   /* Its writer lives. */
    blob_writer_free(w);
    for (int i = 0; i < 100 && chunks(&f, open_extents) > 0; i++)
        later(&f, 1);
    assert_int_equal(chunks(&f, open_extents), 0);

    count = write_blob(&f, &arena, "named", &named);
    assert_int_equal(put(c, "named", "one", named, count, 0), 0);
    count = write_blob(&f, &arena, "moved", &inherited);
    assert_int_equal(put(c, "heir:moved:1", "one", inherited, count, 0), 0);
    write_blob(&f, &arena, "dead", &dead);
    row_cluster_down(row_cluster_holder(c, 1));
    later(&f, 5);
    row_cluster_up(row_cluster_holder(c, 1));
    assert_int_equal(chunks(&f, dead), 3);   /* Not every replica could be asked. */
    for (int i = 0; i < 100 && chunks(&f, dead) > 0; i++)
        later(&f, 1);
    assert_int_equal(chunks(&f, dead), 0);
    assert_int_equal(chunks(&f, named), 3);
    assert_int_equal(chunks(&f, inherited), 3);
    assert_int_equal(read_blob(&f, named, 1), 0);
    buf_unref(buf);
    arena_done(&arena);
    teardown(&f);
}

static void young_orphan(struct row_cluster *c)
{
    Rs__Extent   **extents;
    struct fixture f;
    struct arena   arena;
    char           name[16];

    setup_with(&f, c, 1);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (uint32_t i = 0; i < 4 * GC_ORPHAN_BATCH; i++) {
        snprintf(name, sizeof name, "named-%u", i);
        size_t count = write_blob(&f, &arena, name, &extents);
        assert_int_equal(put(c, name, "one", extents, count, 0), 0);
    }
    int64_t named = counter_value("gc_orphans_named");
    for (int i = 0; i < 100 && counter_value("gc_orphans_named") < named + 3 * 4 * GC_ORPHAN_BATCH; i++)
        later(&f, 1);
    later(&f, 10);
    named = counter_value("gc_orphans_named");
    write_blob(&f, &arena, "dead", &extents);
    for (int i = 0; i < 100 && chunks(&f, extents) > 0; i++)
        later(&f, 1);
    assert_int_equal(chunks(&f, extents), 0);
    assert_int_equal(counter_value("gc_orphans_named"), named);
    arena_done(&arena);
    teardown(&f);
}

/* A write of unknown outcome: one replica has it, and any later read may make it the value. */
static void unsure(struct row_cluster *c)
{
    Rs__Extent   **extents;
    size_t         count;
    struct fixture f;
    struct arena   arena;

    setup_with(&f, c, 1);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    count = write_blob(&f, &arena, "a", &extents);
    row_cluster_down(row_cluster_holder(c, 1));
    row_cluster_down(row_cluster_holder(c, 2));
    assert_int_not_equal(put(c, "a", "one", extents, count, 0), 0);
    row_cluster_down(row_cluster_holder(c, 0));
    row_cluster_up(row_cluster_holder(c, 1));
    row_cluster_up(row_cluster_holder(c, 2));
    assert_false(exists(c, "a"));
    later(&f, 5);
    row_cluster_up(row_cluster_holder(c, 0));
    assert_int_equal(chunks(&f, extents), 3);
    later(&f, 5);
    assert_true(exists(c, "a"));   /* Repair settled it. */
    assert_int_equal(read_blob(&f, extents, count), 0);
    arena_done(&arena);
    teardown(&f);
}

/* Mending asks from tasks of its own. It takes AddressSanitizer, or MALLOC_PERTURB_, to be sure that a freed ring is noticed. */
static void ring_changes(struct row_cluster *c)
{
    struct blob_owner owner = { .name = SLICE("none"), .kind = { .k = 1, .m = 2 } };
    uint8_t           blob[BLOB_ID_BYTES] = { 1 };
    struct fixture    f;
    bool              named = true;

    setup(&f, c);
    f.ring_changes = true;
    assert_int_equal(gc_blob_named(f.gc, blob, &owner, &named), 0);
    assert_false(named || f.ring_changes);
    teardown(&f);
}

/* A write of a new blob that only the first replica accepted, and that another write then replaced. */
static void lose_write(struct fixture *f, struct arena *arena, struct row_target *target, struct row_proposal *proposal,
                       Rs__RowValue *value)
{
    struct row_cluster *c = f->c;

    rs__row_value__init(value);
    value->n_extents = write_blob(f, arena, "k", &value->extents);
    assert_int_equal(row_target_init(target, c->client, &c->shard, SLICE("k"), NULL), 0);
    assert_int_equal(row_proposal_pack(proposal, value, NULL), 0);
    proposal->ballot = row_next_ballot(c->client, (struct ballot) { 0 });
    target->skip = ~UINT32_C(1);
    assert_int_equal(row_vote_collect(target, proposal, 0, row_cluster_soon(c), NULL, NULL), -E_UNSURE);
    target->skip = 0;
    assert_int_equal(put(c, "k", "other", NULL, 0, 0), 0);
    row_cluster_quiet(c);
}

static void lost_write(struct row_cluster *c, struct fixture *f)
{
    const struct rpc_reply *reply;
    struct row_proposal     proposal;
    struct row_target       target;
    struct rpc_fan          fan;
    struct arena            arena;
    Rs__RowValue            value;
    bool                    existed = false;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    /* The writer is first. */
    lose_write(f, &arena, &target, &proposal, &value);
    assert_int_equal(row_write_resolve(&target, &proposal, (struct ballot) { 0 }, row_cluster_soon(c), &existed), 0);
    row_proposal_done(&proposal);
    later(f, 2);
    assert_int_equal(read_blob(f, value.extents, value.n_extents), 0);
    /* Garbage collection is first. */
    lose_write(f, &arena, &target, &proposal, &value);
    later(f, 2);
    assert_int_not_equal(read_blob(f, value.extents, value.n_extents), 0);
    assert_int_equal(row_write_resolve(&target, &proposal, (struct ballot) { 0 }, row_cluster_soon(c), &existed), -E_UNSURE);
    row_proposal_done(&proposal);
    /* It comes between the writer's promises and its second try. */
    lose_write(f, &arena, &target, &proposal, &value);
    struct ballot lost = proposal.ballot;
    proposal.ballot = row_next_ballot(c->client, lost);
    rpc_fan_open(&fan, c->rpc, row_cluster_soon(c));
    for (uint8_t i = 0; i < 3; i++) {
        assert_true(row_send_prepare(&fan, &target, i, proposal.ballot, lost, ROW_FULL));
        assert_int_equal(rpc_fan_next(&fan, fan.deadline, &reply), 0);
        assert_true(reply->code == 0 && ((const Rs__RowReadReply *)reply->message->head)->has_history);
    }
    rpc_fan_close(&fan);
    later(f, 2);
    assert_int_not_equal(read_blob(f, value.extents, value.n_extents), 0);
    assert_int_equal(row_vote_collect(&target, &proposal, 0, row_cluster_soon(c), NULL, NULL), -E_OUTBID);
    row_proposal_done(&proposal);
    arena_done(&arena);
}

static struct gc_piece_limits roomy(void *ctx)
{
    (void)ctx;
    return (struct gc_piece_limits) { .rows = 1000 };
}

static void recount(struct row_cluster *c, struct fixture *f)
{
    Rs__RowValue        hidden = RS__ROW_VALUE__INIT;
    struct shard_record record;
    struct shard_stats  stats;

    assert_int_equal(row_write(c->client, &c->shard, SLICE_NONE, &hidden, row_cluster_soon(c), NULL, NULL, NULL), 0);
    assert_int_equal(put(c, "object", "x", NULL, 0, 0), 0);
    for (uint8_t i = 0; i < 5; i++)
        assert_int_equal(row_write(c->client, &c->shard, slice_of((uint8_t[]) { 0, 'v', i }, 3), &hidden, row_cluster_soon(c), NULL, NULL, NULL), 0);
    row_cluster_quiet(c);
    for (uint32_t i = 0; i < 3; i++) {   /* As an earlier release writes the record. */
        struct kv_batch *batch = kv_batch_new();
        struct row_key   key;
        struct slice     k = row_key_make(&key, ROW_KEY_SHARD, c->shard.id, SLICE_NONE);
        uint8_t          bytes[SHARD_RECORD_BYTES];

        assert_int_equal(gc_shard_record(c->device[i], c->shard.id, &record), 0);
        assert_int_equal(record.uncounted_1, 6);
        record.uncounted_1 = 0;
        shard_record_encode(&record, k, bytes);
        assert_int_equal(kv_batch_put(batch, k, slice_of(bytes, sizeof bytes)), 0);
        assert_int_equal(kv_write(c->device[i]->kv, batch), 0);
        kv_batch_free(batch);
        row_cluster_reopen(c->device[i]);
        f->gc->worker[i * GC_JOBS + GC_SHARDS]->o.piece_limits = roomy;
    }
    assert_int_equal(shard_stats(c->client, &c->shard, row_cluster_soon(c), &stats, NULL), 0);
    assert_int_equal(stats.uncounted, 0);
    later(f, 2);
    assert_int_equal(shard_stats(c->client, &c->shard, row_cluster_soon(c), &stats, NULL), 0);
    assert_int_equal(stats.uncounted, 5);
    assert_int_equal(stats.count, 1);
}

/* --- In bulk. --- */

enum { MANY = 40 };

/* Rows with a blob each, which are then replaced. */
static void make_garbage(struct fixture *f, struct arena *arena, Rs__Extent **blobs[MANY], uint64_t expires_s)
{
    char name[16];

    for (int i = 0; i < MANY; i++) {
        snprintf(name, sizeof name, "k%02d", i);
        assert_int_equal(write_blob(f, arena, name, &blobs[i]), 1);
        assert_int_equal(put(f->c, name, "one", blobs[i], 1, 0), 0);
        assert_int_equal(put(f->c, name, "two", NULL, 0, expires_s), 0);
    }
    row_cluster_quiet(f->c);
}

static uint32_t keys_everywhere(struct row_cluster *c, uint8_t kind)
{
    return keys(c->device[0], kind) + keys(c->device[1], kind) + keys(c->device[2], kind);
}

static void everything_goes(struct row_cluster *c, struct fixture *f)
{
    static const char *const counted[] = { "gc_blobs_deleted", "gc_expired", "purge_done", "row_bulk_erased", "gc_blobs_judged_singly" };
    Rs__Extent   **blobs[MANY];
    struct arena   arena;
    int64_t        before[5];

    for (int i = 0; i < 5; i++)
        before[i] = counter_value(counted[i]);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    make_garbage(f, &arena, blobs, (uint64_t)(env_wall(c->env) / NS_PER_S) - 1);
    for (int i = 0; i < 100 && keys_everywhere(c, 'r') + keys_everywhere(c, 'g'); i++)
        later(f, 1);
    assert_int_equal(keys_everywhere(c, 'r') + keys_everywhere(c, 'g') + keys_everywhere(c, 'b') + keys_everywhere(c, 'w'), 0);
    for (int i = 0; i < 4; i++)   /* Each was done once. */
        assert_int_equal(counter_value(counted[i]) - before[i], MANY);
    assert_int_equal(counter_value("gc_blobs_judged_singly"), before[4]);
    arena_done(&arena);
}

static void erase_many(struct row_cluster *c)
{
    struct row_at rows[3] = { { .name = SLICE("a") }, { .name = SLICE("b") }, { .name = SLICE("never") } };
    Rs__RowValue  value = RS__ROW_VALUE__INIT;

    for (int i = 0; i < 2; i++)
        assert_int_equal(row_write(c->client, &c->shard, rows[i].name, &value, row_cluster_soon(c), &rows[i].ballot, NULL, NULL), 0);
    rows[2].ballot = rows[0].ballot;
    row_cluster_quiet(c);
    /* Of the two that will answer, only one has seen the new value. */
    row_cluster_down(row_cluster_holder(c, 0));
    assert_int_equal(put(c, "b", "again", NULL, 0, 0), 0);
    row_cluster_up(row_cluster_holder(c, 0));
    row_cluster_down(row_cluster_holder(c, 2));
    row_erase_many(c->client, &c->shard, rows, 3, row_cluster_soon(c));
    assert_true(rows[0].done && !rows[1].done && !rows[2].done);
    assert_false(exists(c, "a"));
    assert_true(exists(c, "b"));
    /* One promise is no quorum. */
    assert_int_equal(row_write(c->client, &c->shard, rows[0].name, &value, row_cluster_soon(c), &rows[0].ballot, NULL, NULL), 0);
    row_cluster_down(row_cluster_holder(c, 1));
    row_erase_many(c->client, &c->shard, rows, 1, row_cluster_soon(c));
    assert_false(rows[0].done);
    row_cluster_up(row_cluster_holder(c, 1));
    row_cluster_up(row_cluster_holder(c, 2));
    assert_true(exists(c, "a"));
}

static void erase_uncached(struct row_cluster *c)
{
    struct row_at rows[MANY];
    Rs__RowValue  value = RS__ROW_VALUE__INIT;
    char          name[MANY][16];

    for (int i = 0; i < MANY; i++) {
        snprintf(name[i], sizeof name[i], "k%02d", i);
        rows[i].name = slice_str(name[i]);
        assert_int_equal(row_write(c->client, &c->shard, rows[i].name, &value, row_cluster_soon(c), &rows[i].ballot, NULL, NULL), 0);
    }
    assert_int_equal(put(c, "k05", "again", NULL, 0, 0), 0);
    assert_int_equal(put(c, "k07-between", "one", NULL, 0, 0), 0);
    row_cluster_quiet(c);
    for (int i = 0; i < 3; i++)
        row_cache_clear(&c->device[i]->rows->rows);
    int64_t misses = counter_value("row_cache_misses");
    row_erase_many(c->client, &c->shard, rows, MANY, row_cluster_soon(c));
    assert_int_equal(counter_value("row_cache_misses") - misses, 3 * MANY);   /* None by a committer. */
    for (int i = 0; i < MANY; i++) {
        assert_int_equal(rows[i].done, i != 5);
        assert_int_equal(exists(c, name[i]), i == 5);
    }
    assert_true(exists(c, "k07-between"));
}

/* Before each round one more row is written: none, one outside the prefixes, one between them, one under the first. */
static void probe_prefixes(struct row_cluster *c)
{
    static const char *const written[] = { NULL, "a", "h2", "h3-version" };
    struct row_probe probes[2] = { { .shard = c->shard, .name = SLICE("h3"), .prefix = true },
                                   { .shard = c->shard, .name = SLICE("h1"), .prefix = true } };

    for (int i = 0; i < 4; i++) {
        if (written[i])
            assert_int_equal(put(c, written[i], "one", NULL, 0, 0), 0);
        row_cluster_quiet(c);
        row_probe_many(c->client, probes, 2, row_cluster_soon(c));
        assert_true(probes[0].decided && probes[1].decided);
        assert_int_equal(ballot_is_zero(probes[0].ballot), i < 3);
        assert_true(ballot_is_zero(probes[1].ballot));
    }
}

/* The drive that is away is the one whose turn it is. */
static void deferred(struct row_cluster *c)
{
    struct device *away = row_cluster_holder(c, 0);
    Rs__Extent   **blobs[MANY];
    struct fixture f;
    struct arena   arena;

    setup(&f, c);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    make_garbage(&f, &arena, blobs, 0);
    assert_int_equal(blob_store_pin(row_cluster_holder(c, 1)->blobs, blobs[0][0]->blob.data), 0);
    row_cluster_down(away);
    later(&f, 4);
    assert_int_equal(keys(row_cluster_holder(c, 1), 'b'), 1);
    assert_int_equal(keys(row_cluster_holder(c, 2), 'b'), 0);
    assert_int_equal(keys(row_cluster_holder(c, 1), 'g'), 1);
    assert_int_equal(keys(away, 'b'), MANY);
    assert_int_equal(keys_everywhere(c, 'w'), MANY - 1);
    uint8_t      key[3 + BLOB_ID_BYTES] = { 'w', 0, (uint8_t)away->id };   /* As docs/formats/rows.md has it. */
    struct slice value;
    memcpy(key + 3, blobs[1][0]->blob.data, BLOB_ID_BYTES);
    struct device *keeper = row_cluster_holder(c, keys(row_cluster_holder(c, 1), 'w') ? 1 : 2);
    assert_int_equal(kv_get(keeper->kv, slice_of(key, sizeof key), &arena, &value), 0);
    assert_true(slice_equal(value, SLICE("\0\0")));
    /* What waits for the drive is not judged again. */
    int64_t probes = counter_value("row_probes");
    later(&f, 2);
    assert_true(counter_value("row_probes") - probes < MANY);
    teardown(&f);
    setup(&f, c);
    f.gc->worker[away->id * GC_JOBS + GC_GARBAGE]->o.blobs = NULL;   /* Its own entries would do it, too. */
    row_cluster_up(away);
    later(&f, 4);
    assert_int_equal(keys(away, 'b'), 0);
    assert_int_equal(keys_everywhere(c, 'w'), 0);
    arena_done(&arena);
    teardown(&f);
}

/* As if all clocks had been a year ahead when the value was replaced. */
static void ahead(struct row_cluster *c)
{
    struct device        *first = row_cluster_holder(c, 0);
    struct garbage_record record = { .replicas = 3, .name = SLICE("k") };
    struct kv_batch      *batch = kv_batch_new();
    Rs__Extent          **blob;
    struct fixture        f;
    struct arena          arena;
    uint8_t               key[1 + BLOB_ID_BYTES + 12] = { ROW_KEY_GARBAGE }, bytes[512];

    setup(&f, c);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    write_blob(&f, &arena, "k", &blob);
    row_cluster_quiet(c);
    record.ballot.time = hlc_of_ms((uint64_t)(env_wall(c->env) / NS_PER_MS) + UINT64_C(365) * 86400 * 1000);
    record.extent = record_pack(&arena, &blob[0]->base);
    memcpy(record.shard, c->shard.id, SHARD_ID_BYTES);
    memcpy(key + 1, blob[0]->blob.data, BLOB_ID_BYTES);
    put_u64be(key + 1 + BLOB_ID_BYTES, record.ballot.time);
    garbage_record_encode(&record, bytes);
    assert_int_equal(kv_batch_put(batch, slice_of(key, sizeof key), slice_of(bytes, garbage_record_size(&record))), 0);
    assert_int_equal(kv_write(first->kv, batch), 0);
    later(&f, 1);
    assert_int_equal(chunks(&f, blob), 3);   /* Its grace period has only begun. */
    later(&f, 2);
    assert_int_equal(chunks(&f, blob), 0);
    assert_true(ballot_compare(first->rows->history.closed, record.ballot) < 0);
    kv_batch_free(batch);
    arena_done(&arena);
    teardown(&f);
}

static void gc__a_backlog_is_growing_only_while_it_grows(void **state)
{
    struct gc_trend trend = { 0 };
    uint64_t        backlog = 1000000;

    (void)state;
    for (int i = 0; i < 20; i++)
        gc_trend_add(&trend, 0);
    for (int i = 0; i < 40; i++) {   /* A jump, and then noise. */
        gc_trend_add(&trend, backlog + (uint64_t)(i * 7919 % 5) * 1000);
        assert_false(trend.growing);
    }
    for (int i = 0; i < 20; i++) {
        gc_trend_add(&trend, backlog -= 10000);
        assert_false(trend.growing);
    }
    assert_false(trend.hurried);
    for (int i = 0; i < GC_TREND_SAMPLES; i++)
        gc_trend_add(&trend, backlog += 500);
    assert_true(trend.growing && trend.hurried);
    for (int i = 0; i < GC_TREND_SAMPLES / 3; i++)
        gc_trend_add(&trend, backlog);
    assert_true(!trend.growing && trend.hurried);
    gc_trend_add(&trend, backlog - 500 * GC_TREND_SAMPLES);
    assert_false(trend.hurried);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        NAMED_ROW_CASE(gc__a_search_outlives_the_ring_it_began_with, ring_changes, 3, 3),
        NAMED_GC_CASE(gc__gives_a_replica_what_it_missed, repair),
        NAMED_GC_CASE(gc__repairs_the_slowest_replica_in_one_round, repair_below_floor),
        NAMED_GC_CASE(gc__sends_only_the_pages_that_differ, repair_large),
        NAMED_ROW_CASE(gc__finds_a_young_orphan_without_asking_about_old_blobs, young_orphan, 3, 3),
        NAMED_GC_CASE(gc__purges_a_tombstone_that_every_replica_holds, purge),
        NAMED_ROW_CASE(gc__expires_rows_whose_time_has_come, expiry, 3, 3),
        NAMED_ROW_CASE(gc__passes_over_what_cannot_be_done_now, stuck, 3, 3),
        NAMED_ROW_CASE(gc__deletes_a_blob_only_when_its_row_does_not_name_it, garbage, 3, 3),
        NAMED_ROW_CASE(gc__deletes_a_blob_that_no_row_names_and_no_writer_holds, orphan, 3, 3),
        NAMED_ROW_CASE(gc__keeps_a_blob_that_a_single_replica_names, unsure, 3, 3),
        NAMED_GC_CASE(gc__never_takes_the_blob_of_a_write_that_is_tried_again, lost_write),
        NAMED_GC_CASE(gc__counts_the_hidden_rows_that_an_earlier_release_wrote, recount),
        NAMED_GC_CASE(gc__does_each_entry_once_and_in_bulk, everything_goes),
        NAMED_ROW_CASE(gc__deletes_in_bulk_only_what_was_not_written_again, erase_many, 3, 3),
        NAMED_ROW_CASE(gc__loads_the_rows_of_a_bulk_delete_together, erase_uncached, 3, 3),
        NAMED_ROW_CASE(gc__finds_the_one_row_under_many_prefixes, probe_prefixes, 3, 3),
        NAMED_ROW_CASE(gc__defers_what_a_drive_misses_and_goes_on, deferred, 3, 3),
        NAMED_ROW_CASE(gc__collects_what_a_ballot_of_the_future_replaced, ahead, 3, 3),
        cmocka_unit_test(gc__a_backlog_is_growing_only_while_it_grows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
