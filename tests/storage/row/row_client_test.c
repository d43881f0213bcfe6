/* Rows on real devices in one process: writes, reads, conditions, repair,
 * listings, restart. */
#include "tests/lib/cases.h"
#include "tests/lib/test.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/counter.h"
#include "storage/row/row_rings.h"
#include "storage/row/row_stats.h"
#include "storage/row/row_store_private.h"
#include "storage/row/row_walk.h"
#include "tests/lib/row_cluster.h"

static Rs__RowValue *make_value(struct arena *arena, const char *meta, size_t data)
{
    Rs__RowValue *v = arena_new(arena, Rs__RowValue);

    rs__row_value__init(v);
    v->meta = (ProtobufCBinaryData) { .len = strlen(meta), .data = (uint8_t *)arena_str(arena, slice_str(meta)) };
    v->data = (ProtobufCBinaryData) { .len = data, .data = arena_alloc(arena, data) };
    memset(v->data.data, 'x', data);
    v->size = data;
    v->counted = true;
    return v;
}

static int put(struct row_cluster *c, const char *name, const char *meta, size_t data)
{
    struct arena arena;
    struct error err = { 0 };
    int          rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = row_write(c->client, &c->shard, slice_str(name), make_value(&arena, meta, data), row_cluster_soon(c), NULL,
                   NULL, &err);
    arena_done(&arena);
    return rc;
}

static int erase(struct row_cluster *c, const char *name, bool *ret_existed)
{
    Rs__RowValue v = RS__ROW_VALUE__INIT;

    v.tombstone = true;
    return row_write(c->client, &c->shard, slice_str(name), &v, row_cluster_soon(c), NULL, ret_existed, NULL);
}

/* The row's meta; "-" when there is none, "!" on failure. Borrowed until the next call. */
static const char *get(struct row_cluster *c, const char *name)
{
    static char      text[256];
    struct arena     arena;
    struct row_state state;
    int              rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = row_read(c->client, &c->shard, slice_str(name), ROW_FULL, row_cluster_soon(c), &arena, &state, NULL);
    if (rc)
        snprintf(text, sizeof text, "!%s", error_name(rc));
    else if (!state.exists)
        snprintf(text, sizeof text, "-");
    else
        snprintf(text, sizeof text, "%.*s", (int)state.value->meta.len, state.value->meta.data);
    arena_done(&arena);
    return text;
}

/* --- One row. --- */

static void writes_and_reads(struct row_cluster *c, void *arg)
{
    struct arena     arena;
    struct row_state state;
    bool             existed;

    (void)arg;
    assert_string_equal(get(c, "a"), "-");
    assert_int_equal(put(c, "a", "one", 0), 0);
    assert_string_equal(get(c, "a"), "one");
    assert_int_equal(put(c, "a", "two", 4096), 0);
    assert_string_equal(get(c, "a"), "two");

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_read(c->client, &c->shard, SLICE("a"), ROW_FULL, row_cluster_soon(c), &arena, &state, NULL), 0);
    assert_int_equal(state.value->data.len, 4096);
    assert_int_equal(state.value->data.data[4095], 'x');
    assert_int_equal(row_read(c->client, &c->shard, SLICE("a"), ROW_META, row_cluster_soon(c), &arena, &state, NULL), 0);
    assert_int_equal(state.value->data.len, 0);
    arena_done(&arena);

    assert_int_equal(erase(c, "a", &existed), 0);
    assert_true(existed);
    assert_string_equal(get(c, "a"), "-");
    assert_int_equal(erase(c, "a", &existed), 0);
    assert_false(existed);
}

static void row_client__writes_and_reads(void **state)
{
    (void)state;
    row_cluster_run(3, 3, writes_and_reads, NULL);
    row_cluster_run(6, 5, writes_and_reads, NULL);
    row_cluster_run(1, 1, writes_and_reads, NULL);
}

/* 'ctx' is the new value; NULL refuses. */
static int decide_given(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value, struct error *err)
{
    (void)now, (void)arena, (void)err;
    *ret_value = ctx;
    return ctx ? 0 : -E_CONDITION;
}

/* In its index, not only in its cache. */
static void assert_replica_has(struct row_cluster *c, uint32_t slot, size_t size, uint8_t byte)
{
    struct row_key key;
    struct slice   data;
    struct arena   arena;

    row_cluster_quiet(c);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(kv_get(row_cluster_holder(c, slot)->kv, row_key_make(&key, ROW_KEY_DATA, c->shard.id, SLICE("a")), &arena, &data), 0);
    assert_int_equal(data.size, size);
    assert_int_equal(data.data[size - 1], byte);
    arena_done(&arena);
}

static void replaces(struct row_cluster *c)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(put(c, "a", "one", 4096), 0);
    row_cluster_quiet(c);
    row_cluster_down(row_cluster_holder(c, 2));
    assert_int_equal(put(c, "a", "two", 8192), 0);
    row_cluster_quiet(c);
    row_cluster_up(row_cluster_holder(c, 2));

    /* A refusal first brings what it judged to a quorum, with the data that the first promises left out. */
    row_cluster_down(row_cluster_holder(c, 0));
    assert_int_equal(row_replace(c->client, &c->shard, SLICE("a"), decide_given, NULL, false, row_cluster_soon(c), &arena, NULL), -E_CONDITION);
    assert_replica_has(c, 2, 8192, 'x');

    /* The hint is not believed: these replicas have other data of the same size. */
    Rs__RowValue *value = make_value(&arena, "three", 8192);
    memset(value->data.data, 'y', 8192);
    assert_int_equal(row_replace(c->client, &c->shard, SLICE("a"), decide_given, value, true, row_cluster_soon(c), &arena, NULL), 0);
    assert_replica_has(c, 1, 8192, 'y');
    assert_replica_has(c, 2, 8192, 'y');

    value->meta = (ProtobufCBinaryData) { .len = 4, .data = (uint8_t *)arena_str(&arena, SLICE("four")) };
    assert_int_equal(row_replace(c->client, &c->shard, SLICE("a"), decide_given, value, true, row_cluster_soon(c), &arena, NULL), 0);
    assert_string_equal(get(c, "a"), "four");
    for (uint32_t slot = 1; slot < 3; slot++) {
        assert_replica_has(c, slot, 8192, 'y');
        row_cluster_reopen(row_cluster_holder(c, slot));
    }
    assert_string_equal(get(c, "a"), "four");
    arena_done(&arena);
}

/* The clock of a proxy was a day ahead for a moment. Once it is right again, so are its ballots. */
static void clock_that_jumped(struct row_cluster *c)
{
    struct row_client *client = c->client;
    struct hlc         hlc;

    hlc_init(&hlc, c->env);
    hlc.last = hlc_next(&c->hlc) + hlc_of_ms(86400000);
    c->client = row_client_new(c->rpc, &hlc);
    assert_int_equal(put(c, "a", "one", 0), 0);
    assert_false(hlc_is_ahead(c->env, hlc.last));
    assert_int_equal(put(c, "a", "two", 0), 0);
    assert_string_equal(get(c, "a"), "two");
    row_client_free(c->client);
    c->client = client;
    assert_int_equal(put(c, "a", "three", 0), 0);
}

static void limits(struct row_cluster *c)
{
    static uint8_t name[ROW_NAME_MAX + 1];
    struct arena   arena;
    struct error   err = { 0 };

    memset(name, 'n', sizeof name);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(row_write(c->client, &c->shard, slice_of(name, ROW_NAME_MAX), make_value(&arena, "m", ROW_INLINE_MAX),
                               row_cluster_soon(c), NULL, NULL, &err), 0);
    assert_int_equal(row_write(c->client, &c->shard, slice_of(name, ROW_NAME_MAX + 1), make_value(&arena, "m", 1),
                               row_cluster_soon(c), NULL, NULL, &err), -E_LIMIT);
    assert_int_equal(row_write(c->client, &c->shard, SLICE("b"), make_value(&arena, "m", ROW_INLINE_MAX + 1),
                               row_cluster_soon(c), NULL, NULL, &err), -E_LIMIT);
    arena_done(&arena);
}

static void one_down(struct row_cluster *c, void *arg)
{
    (void)arg;
    assert_int_equal(put(c, "a", "one", 100), 0);
    for (uint32_t down = 0; down < 3; down++) {
        char meta[16];

        row_cluster_down(row_cluster_holder(c, down));
        snprintf(meta, sizeof meta, "without %u", down);
        assert_int_equal(put(c, "a", meta, 100), 0);
        assert_string_equal(get(c, "a"), meta);
        row_cluster_up(row_cluster_holder(c, down));
        /* The one that missed it is now asked again, and repaired when it is. */
        row_cluster_down(row_cluster_holder(c, (down + 1) % 3));
        assert_string_equal(get(c, "a"), meta);
        row_cluster_up(row_cluster_holder(c, (down + 1) % 3));
        row_cluster_down(row_cluster_holder(c, (down + 2) % 3));
        assert_string_equal(get(c, "a"), meta);
        row_cluster_up(row_cluster_holder(c, (down + 2) % 3));
    }
}

static void row_client__survives_one_of_three(void **state)
{
    (void)state;
    row_cluster_run(3, 3, one_down, NULL);
    assert_true(counter_value("row_read_repairs") > 0);
}

static void two_down(struct row_cluster *c)
{
    assert_int_equal(put(c, "a", "one", 1), 0);
    row_cluster_down(row_cluster_holder(c, 0));
    row_cluster_down(row_cluster_holder(c, 1));
    assert_string_equal(get(c, "a"), "!E_UNAVAILABLE");
    assert_int_equal(put(c, "a", "two", 1), -E_UNSURE);   /* One has it. */
    row_cluster_down(row_cluster_holder(c, 2));
    assert_int_equal(put(c, "a", "three", 1), -E_UNSURE);   /* Nobody has it, but they would take a duplicate later. */
    for (int i = 0; i < 3; i++)
        row_cluster_up(row_cluster_holder(c, i));
    const char *now = get(c, "a");
    assert_true(strcmp(now, "one") == 0 || strcmp(now, "two") == 0);
}

/* --- Conditional writes. --- */

struct condition {
    const char *expect;   /* Meta; NULL: absent. */
    const char *next;
    uint32_t    calls;
};

static int decide(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                  struct error *err)
{
    struct condition *condition = ctx;
    bool              same;

    condition->calls++;
    if (condition->expect)
        same = now->exists && now->value->meta.len == strlen(condition->expect) &&
               memcmp(now->value->meta.data, condition->expect, now->value->meta.len) == 0;
    else
        same = !now->exists;
    if (!same)
        return error_set(err, -E_CONDITION, "not so");
    *ret_value = make_value(arena, condition->next, 10);
    return 0;
}

static int update(struct row_cluster *c, const char *name, const char *expect, const char *next)
{
    struct condition condition = { expect, next, 0 };
    struct row_state before;
    struct arena     arena;
    struct error     err = { 0 };
    int              rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = row_update(c->client, &c->shard, slice_str(name), decide, &condition, row_cluster_soon(c), &arena, &before,
                    NULL, &err);
    arena_done(&arena);
    return rc;
}

static void conditions(struct row_cluster *c, void *arg)
{
    (void)arg;
    assert_int_equal(update(c, "a", NULL, "one"), 0);
    assert_string_equal(get(c, "a"), "one");
    assert_int_equal(update(c, "a", NULL, "two"), -E_CONDITION);
    assert_int_equal(update(c, "a", "one", "three"), 0);
    assert_int_equal(update(c, "a", "one", "four"), -E_CONDITION);
    assert_string_equal(get(c, "a"), "three");
    assert_int_equal(erase(c, "a", NULL), 0);
    assert_int_equal(update(c, "a", NULL, "again"), 0);
    row_cluster_down(row_cluster_holder(c, 1));
    assert_int_equal(update(c, "a", "again", "five"), 0);
    assert_int_equal(update(c, "a", "again", "six"), -E_CONDITION);
    assert_string_equal(get(c, "a"), "five");
}

static void row_update__writes_only_if_the_condition_holds(void **state)
{
    (void)state;
    row_cluster_run(3, 3, conditions, NULL);
    row_cluster_run(5, 5, conditions, NULL);
}

struct racer {
    struct row_cluster *c;
    uint32_t           *done, *won, *unsure;
};

static int add_one(void *ctx, const struct row_state *now, struct arena *arena, Rs__RowValue **ret_value,
                   struct error *err)
{
    (void)ctx;
    (void)err;
    int   n = now->exists ? atoi((const char *)now->value->meta.data) : 0;
    char *text = arena_printf(arena, "%d", n + 1);

    *ret_value = make_value(arena, text, 0);
    (*ret_value)->meta.len++;   /* With its NUL. */
    return 0;
}

static void racer_task(void *arg)
{
    struct racer    *r = arg;
    struct row_state before;
    struct arena     arena;

    for (int i = 0; i < 5; i++) {
        arena_init(&arena, ARENA_LIMIT_DEFAULT);
        int rc = row_update(r->c->client, &r->c->shard, SLICE("counter"), add_one, NULL, row_cluster_soon(r->c), &arena,
                            &before, NULL, NULL);
        arena_done(&arena);
        *r->won += rc == 0;
        *r->unsure += rc == -E_UNSURE;
    }
    ++*r->done;
}

static void race(struct row_cluster *c)
{
    uint32_t     done = 0, won = 0, unsure = 0;
    struct racer racer = { c, &done, &won, &unsure };

    for (int i = 0; i < 6; i++)
        assert_int_equal(env_spawn(c->env, "racer", racer_task, &racer), 0);
    while (done < 6)
        task_sleep(NS_PER_MS);
    uint32_t value = (uint32_t)atoi(get(c, "counter"));
    print_message("counter: %u, won %u, unsure %u\n", value, won, unsure);
    assert_in_range(value, won, won + unsure);
    assert_true(won > 0);
}

/* --- Restart. --- */

static void reopen(struct row_cluster *c)
{
    struct shard_stats stats;

    for (int i = 0; i < 300; i++) {
        char name[16];
        snprintf(name, sizeof name, "k%03d", i);
        assert_int_equal(put(c, name, name, 5000), 0);
    }
    assert_int_equal(erase(c, "k007", NULL), 0);
    for (int i = 0; i < 3; i++)
        row_cluster_reopen(row_cluster_holder(c, i));
    assert_string_equal(get(c, "k299"), "k299");
    assert_string_equal(get(c, "k007"), "-");
    assert_int_equal(shard_stats(c->client, &c->shard, row_cluster_soon(c), &stats, NULL), 0);
    assert_int_equal(stats.count, 299);
    assert_int_equal(stats.bytes, 299 * 5000);
}

/* --- Sums. --- */

static void put_without(struct row_cluster *c, uint32_t slot, const char *name, size_t size)
{
    row_cluster_down(row_cluster_holder(c, slot));
    assert_int_equal(put(c, name, "", size), 0);
    row_cluster_quiet(c);
    row_cluster_up(row_cluster_holder(c, slot));
}

static void expect_sums(struct row_cluster *c, uint64_t count, uint64_t bytes)
{
    struct shard_stats stats;
    bool               agreed = false;

    /* One call repairs for a limited time. Nothing else repairs in this test. */
    for (int calls = 0; !agreed && calls < 5; calls++) {
        task_sleep((calls ? ROW_STATS_PAUSE_MS : 0) * NS_PER_MS);
        assert_int_equal(shard_stats_agreed(c->client, &c->shard, INT64_MAX, row_cluster_soon(c), &stats, &agreed, NULL), 0);
    }
    assert_true(agreed);
    assert_int_equal(stats.count, count);
    assert_int_equal(stats.bytes, bytes);
}

/* Every replica has the newest write, and lacks another. 'arg' points to one that stays away, or is NULL. */
static void missed_writes(struct row_cluster *c, void *arg)
{
    put_without(c, 0, "a", 1);
    put_without(c, 1, "b", 20);
    put_without(c, 2, "c", 300);
    put_without(c, 0, "b", 40);
    assert_int_equal(put(c, "newest", "", 4000), 0);
    row_cluster_quiet(c);
    if (arg)
        row_cluster_down(row_cluster_holder(c, *(uint32_t *)arg));
    task_sleep((ROW_STATS_QUIET_MS + 50) * NS_PER_MS);
    expect_sums(c, 4, 4341);
    if (arg)
        row_cluster_up(row_cluster_holder(c, *(uint32_t *)arg));
    expect_sums(c, 4, 4341);
}

static void shard_stats_agreed__has_the_writes_that_replicas_missed(void **state)
{
    (void)state;
    row_cluster_run(3, 3, missed_writes, NULL);
    row_cluster_run(3, 3, missed_writes, &(uint32_t) { 1 });
}

static void written_in_the_future(struct row_cluster *c)
{
    struct shard_stats stats;
    bool               agreed = true;

    put_without(c, 0, "a", 1);
    put_without(c, 1, "b", 1);
    assert_int_equal(hlc_observe(&c->hlc, hlc_of_ms((uint64_t)(env_wall(c->env) / NS_PER_MS) + HLC_AHEAD_MAX_MS - 1000)), 0);
    assert_int_equal(put(c, "newest", "", 1), 0);
    row_cluster_quiet(c);
    task_sleep((ROW_STATS_QUIET_MS + 50) * NS_PER_MS);
    assert_int_equal(shard_stats_agreed(c->client, &c->shard, INT64_MAX, row_cluster_soon(c), &stats, &agreed, NULL), 0);
    assert_false(agreed);
}

static void differences(struct row_cluster *c)
{
    enum { RECENT_MS = 500, PURGE_MS = 5000 };
    static const struct { uint64_t age_ms; uint8_t flags; bool differs; } cases[] = {
        { RECENT_MS - 1, 0, false }, { RECENT_MS, 0, true }, { PURGE_MS, 0, true },
        { PURGE_MS - 1, ROW_FLAG_TOMBSTONE, true }, { PURGE_MS, ROW_FLAG_TOMBSTONE, false }
    };
    uint64_t          now_ms = (uint64_t)(env_wall(c->env) / NS_PER_MS);
    struct row_target target = { .client = c->client };
    struct row_walk   walk = { .target = &target, .got = 3, .members = 1 };   /* The second replica lacks the row. */

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        walk.entry[0] = (struct row_range_entry) { .ballot = { hlc_of_ms(now_ms - cases[i].age_ms), 1 }, .flags = cases[i].flags };
        assert_int_equal(row_walk_differs(&walk, now_ms, RECENT_MS, PURGE_MS), cases[i].differs);
    }
    walk.members = 3;   /* It has what the old tombstone deleted. */
    walk.entry[1].ballot = (struct ballot) { 1, 1 };
    assert_true(row_walk_differs(&walk, now_ms, RECENT_MS, PURGE_MS));
}

/* --- Configurations. --- */

static int set_config(struct row_cluster *c, bool sealed, struct ballot *ret_ballot)
{
    struct arena arena;
    int          rc;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    Rs__RowValue *v = make_value(&arena, "config", 0);
    v->counted = false;
    v->size = sealed;
    rc = row_write(c->client, &c->shard, SLICE_NONE, v, row_cluster_soon(c), ret_ballot, NULL, NULL);
    arena_done(&arena);
    return rc;
}

static void configs(struct row_cluster *c)
{
    struct ballot first, second;
    bool          existed = false;

    assert_int_equal(set_config(c, false, &first), 0);
    c->shard.config = first;
    assert_int_equal(put(c, "a", "one", 0), 0);
    row_cluster_down(row_cluster_holder(c, 0));
    assert_int_equal(set_config(c, false, &second), 0);
    row_cluster_up(row_cluster_holder(c, 0));
    /* A majority knows the newer configuration. */
    assert_int_not_equal(put(c, "a", "two", 0), 0);
    assert_string_equal(get(c, "a"), "!E_STALE");
    /* The one that missed it is brought up to it by the first request that needs it. */
    c->shard.config = second;
    row_cluster_down(row_cluster_holder(c, 1));
    assert_int_equal(put(c, "a", "three", 0), 0);
    assert_string_equal(get(c, "a"), "three");
    row_cluster_up(row_cluster_holder(c, 1));
    /* Sealed. */
    assert_int_equal(set_config(c, true, &second), 0);
    c->shard.config = second;
    assert_int_equal(put(c, "a", "four", 0), -E_GONE);
    assert_int_equal(update(c, "a", "three", "four"), -E_GONE);
    assert_string_equal(get(c, "a"), "three");
    assert_int_equal(erase(c, "a", &existed), 0);
    assert_true(existed);
}

static bool in_service(void *ctx, uint16_t device)
{
    return ((struct row_cluster *)ctx)->device[device]->state == DEVICE_IN_SERVICE;
}

/* -E_STALE makes callers write again under another ballot: no replica may be left that could take the first. */
static void stale_and_not_now(struct row_cluster *c)
{
    struct ballot second;

    assert_int_equal(set_config(c, false, &c->shard.config), 0);
    row_cluster_quiet(c);
    row_cluster_down(row_cluster_holder(c, 0));
    assert_int_equal(set_config(c, false, &second), 0);
    assert_int_equal(put(c, "a", "one", 0), -E_UNSURE);
    row_client_devices(c->client, in_service, c);   /* Now it is not sent there at all. */
    assert_int_equal(put(c, "a", "one", 0), -E_STALE);
    row_cluster_up(row_cluster_holder(c, 0));
}

static bool all_but_the_first(void *ctx, uint16_t device)
{
    struct row_cluster *c = ctx;

    return c->device[device] != row_cluster_holder(c, 0);
}

/* As in a rolling restart, between two looks at the devices. */
static void one_back_another_gone(struct row_cluster *c)
{
    row_client_devices(c->client, all_but_the_first, c);
    row_cluster_down(row_cluster_holder(c, 0));
    assert_int_equal(put(c, "a", "one", 0), 0);
    row_cluster_quiet(c);
    row_cluster_up(row_cluster_holder(c, 0));
    row_cluster_down(row_cluster_holder(c, 1));
    assert_string_equal(get(c, "a"), "one");   /* It has to be written back to the first. */
    row_cluster_up(row_cluster_holder(c, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(row_client__writes_and_reads),
        NAMED_ROW_CASE(row_client__clock_that_jumped_is_followed_back, clock_that_jumped, 3, 3),
        NAMED_ROW_CASE(row_client__refuses_what_is_too_large, limits, 3, 3),
        cmocka_unit_test(row_client__survives_one_of_three),
        NAMED_ROW_CASE(row_client__asks_a_device_thought_out_when_the_others_fail, one_back_another_gone, 3, 3),
        NAMED_ROW_CASE(row_client__says_unsure_only_when_it_is, two_down, 3, 3),
        NAMED_ROW_CASE(row_replace__leaves_the_data_on_a_quorum, replaces, 3, 3),
        cmocka_unit_test(row_update__writes_only_if_the_condition_holds),
        NAMED_ROW_CASE(row_update__concurrent_increments_are_not_lost, race, 3, 3),
        cmocka_unit_test(shard_stats_agreed__has_the_writes_that_replicas_missed),
        NAMED_ROW_CASE(shard_stats_agreed__takes_no_write_of_the_future_for_quiet, written_in_the_future, 3, 3),
        NAMED_ROW_CASE(row_walk_differs__spares_recent_writes_and_purged_tombstones, differences, 3, 3),
        NAMED_ROW_CASE(row_store__keeps_everything_over_a_restart, reopen, 3, 3),
        NAMED_ROW_CASE(row_client__takes_no_new_ballot_while_a_duplicate_could_be_accepted, stale_and_not_now, 3, 3),
        NAMED_ROW_CASE(row_client__requests_are_bound_by_the_configuration, configs, 3, 3),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
