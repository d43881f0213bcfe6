/* An abandoned intent is judged for good: a write that only one replica has cannot appear after its intent went. */
#include "tests/lib/cases.h"

#include "proxy/object/event.h"
#include "proxy/object/version.h"
#include "proxy/object/replication.h"
#include "tests/lib/object_cluster.h"

enum { SIZE = 100, REPLICAS = 3 };

static void leave_out(struct object_cluster *f, uint32_t slots)
{
    row_cluster_quiet(f->rows);
    for (uint32_t slot = 0; slot < REPLICAS; slot++)
        (slots >> slot & 1 ? row_cluster_down : row_cluster_up)(row_cluster_holder(f->rows, slot));
}

/* Leaves a creation or deletion of "o" on the first replica alone, and returns its intent. */
static Rs__Event *interrupt(struct object_cluster *f, struct container *c, enum event_type type)
{
    Rs__Event *event = record_new(&f->arena, &rs__event__descriptor);
    const char *model = type == EVENT_PUT ? "model" : "o";
    Rs__ObjectMeta *meta;
    struct row_state row;
    struct held held;

    assert_int_equal(object_cluster_put(f, c, model, 1, SIZE, NULL, &meta), 0);
    assert_int_equal(held_container(f->service, c->shard.id, c->policy, c->shard.config, &held, NULL), 0);
    f->rows->shard = held.shard;
    assert_int_equal(
        row_read(f->rows->client, &held.shard, slice_str(model), ROW_FULL, f->soon, &f->arena, &row, NULL),
        0);
    Rs__RowValue tombstone = RS__ROW_VALUE__INIT;
    tombstone.tombstone = true;
    leave_out(f, 6);
    assert_int_equal(row_write(f->rows->client, &held.shard, SLICE("o"),
                               type == EVENT_PUT ? row.value : &tombstone, f->soon, NULL, NULL, NULL),
                     -E_UNSURE);
    held_drop(&held);
    event->type = type;
    event->account = c->config->account;
    event->bucket = c->config->name;
    event->key = pb_data(SLICE("o"));
    event->intent = record_new(&f->arena, &rs__event_intent__descriptor);
    event->intent->container = pb_data(slice_of(c->shard.id, SHARD_ID_BYTES));
    event->intent->modified_us = meta->modified_us;
    return event;
}

static void judge(struct object_cluster *f, const char *bucket, enum event_type type, uint32_t absent)
{
    struct container *c = object_cluster_container(f, bucket, VERSIONING_OFF);
    Rs__Event *event = interrupt(f, c, type);

    leave_out(f, 1U << absent);
    int verdict = event_resolve(f->service, event, true, f->soon, &f->arena);
    assert_int_equal(verdict, absent == 0 ? -ENOENT : 0);
    bool exists = (type == EVENT_PUT) == (verdict == 0);
    for (uint32_t slot = REPLICAS; slot-- > 0;) {
        leave_out(f, 1U << slot);
        assert_int_equal(object_cluster_check(f, c, "o", NULL, 1, SIZE), exists ? 0 : -ENOENT);
    }
    leave_out(f, 0);
    container_unref(c);
}

static void intent__every_later_quorum_agrees_with_its_verdict(struct object_cluster *f)
{
    for (uint32_t absent = 0; absent < REPLICAS; absent++) {
        judge(f, arena_printf(&f->arena, "put-%u", absent), EVENT_PUT, absent);
        judge(f, arena_printf(&f->arena, "delete-%u", absent), EVENT_DELETE, absent);
    }
}

static const struct ring *ring_of(void *f)
{
    return ((struct object_cluster *)f)->rows->ring;
}

/* An edit whose outcome is not known leaves its intent in the queue. */
static int end_unsure(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    (void)ctx;
    (void)arena;
    (void)meta;
    (void)expires_s;
    return -E_UNSURE;
}

/* Gives a noncurrent version a legal hold on the first replica alone. */
static void hold_on_one(struct object_cluster *f, const struct version_ref *version)
{
    struct row_name buffer;
    struct row_state row;
    struct slice name;

    assert_true(version_row(&(struct head){0}, SLICE("o"), version, &buffer, &name));
    assert_int_equal(
        row_read(f->rows->client, &f->rows->shard, name, ROW_FULL, f->soon, &f->arena, &row, NULL), 0);
    Rs__ObjectMeta *meta = RECORD_UNPACK(&f->arena, rs__object_meta, pb_slice(row.value->meta));
    Rs__RowValue value = *row.value;
    meta->legal_hold = true;
    value.meta = pb_data(record_pack(&f->arena, &meta->base));
    leave_out(f, 6);
    assert_int_equal(row_write(f->rows->client, &f->rows->shard, name, &value, f->soon, NULL, NULL, NULL),
                     -E_UNSURE);
}

static void replication__an_interrupted_edit_of_a_noncurrent_version_is_settled(struct object_cluster *f)
{
    struct event_queues queues = {
        .env = f->rows->env, .rows = f->rows->client, .ring = ring_of, .ring_ctx = f};
    Rs__ReplicationRule rule = RS__REPLICATION_RULE__INIT;
    Rs__ReplicationRules rules = RS__REPLICATION_RULES__INIT;
    struct container *c = object_cluster_container(f, "versions", VERSIONING_ENABLED);
    char text[VERSION_TEXT_MAX + 1];
    struct version_ref version;
    struct event_page page;
    struct object object;
    Rs__ObjectMeta *meta;
    struct held held;

    assert_int_equal(object_cluster_put(f, c, "o", 1, SIZE, NULL, &meta), 0);
    assert_int_equal(object_cluster_put(f, c, "o", 2, SIZE, NULL, NULL), 0);
    assert_int_equal(version_parse(version_text(meta, text), &version), 0);
    rule.enabled = true;
    rule.target = "far";
    rules.rules = (Rs__ReplicationRule *[]){&rule};
    rules.n_rules = 1;
    const struct meta_change document = {REPLICATION_DOCUMENT, record_pack(&f->arena, &rules.base)};
    assert_int_equal(container_update(f->service, c,
                                      &(struct config_changes){.documents = &document, .document_count = 1},
                                      f->soon, NULL),
                     0);
    container_unref(c);
    c = object_cluster_open(f, "versions");
    assert_int_equal(held_container(f->service, c->shard.id, c->policy, c->shard.config, &held, NULL), 0);
    f->rows->shard = held.shard;
    f->service->options.events = &queues;
    leave_out(f, 0);
    assert_int_equal(object_update_version(f->service, c, SLICE("o"), &version, end_unsure, NULL, f->soon,
                                           &f->arena, NULL, NULL),
                     -E_UNSURE);
    hold_on_one(f, &version);
    leave_out(f, 1);
    int64_t deadline = env_now(f->rows->env) + 60 * NS_PER_S;
    struct event_key first = event_key_at(0, 0);
    assert_int_equal(event_queue_list(&queues, replication_queue_of("far").name, &first, INT64_MAX, 2,
                                      deadline, &f->arena, &page),
                     0);
    assert_int_equal(page.count, 1);
    assert_int_equal(event_settle(f->service, c, page.entries[0].event, deadline, &f->arena), 0);
    for (uint32_t slot = REPLICAS; slot-- > 0;) {
        leave_out(f, 1U << slot);
        assert_int_equal(object_read_version(f->service, c, SLICE("o"), &version, ROW_META, deadline,
                                             &f->arena, &object, NULL),
                         0);
        assert_false(object.meta->legal_hold);
    }
    leave_out(f, 0);
    f->service->options.events = NULL;
    held_drop(&held);
    container_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        OBJECT_CASE(intent__every_later_quorum_agrees_with_its_verdict),
        OBJECT_CASE(replication__an_interrupted_edit_of_a_noncurrent_version_is_settled)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
