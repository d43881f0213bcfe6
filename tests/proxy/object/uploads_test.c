/* tests/proxy/object/uploads_test.c - multipart uploads over real rows and blobs. */
#include "tests/lib/cases.h"
#include "tests/lib/test.h"

#include "base/rpc_private.h"
#include "proto/row.pb-c.h"
#include "proxy/object/checksum.h"
#include "proxy/object/upload.h"
#include "storage/row/row_fsm.h"
#include "tests/proxy/object/upload_fixture.h"

#include <stdio.h>

enum { PART = 200 * 1024, LAST = 777 };

static uint32_t parts_there(struct upload *u)
{
    struct row_range range = { .limit = 1000, .uncounted = true };
    struct row_page  page;
    struct row_name  name;
    struct held      held;

    range.prefix = name_parts(&name, u->id, -1);
    assert_int_equal(held_container(u->f->service, u->c->shard.id, u->c->policy, (struct ballot) { 0, 0 }, &held, NULL), 0);
    assert_int_equal(row_list(u->f->rows->client, &held.shard, &range, u->f->soon, &u->f->arena, &page, NULL), 0);
    held_drop(&held);
    return page.count;
}

static void body(struct upload *u, uint64_t seed)
{
    assert_int_equal(send_part(u, 1, seed, 0, PART), 0);
    assert_int_equal(send_part(u, 2, seed, PART, PART), 0);
    assert_int_equal(send_part(u, 7, seed, 2 * PART, LAST), 0);
}

/* --- The usual way. --- */

static void whole(struct object_cluster *f)
{
    struct container  *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct shard_stats stats;
    struct object_body b;
    struct object      o;
    struct upload      u;
    Rs__ObjectMeta    *meta;
    struct slice       bytes, tag;
    uint8_t            expected[100];
    char               hex[33];

    begin(f, c, "o", CHECKSUM_CRC32C, false, &u);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 0, 0), -ENOENT);
    body(&u, 5);
    assert_int_equal(complete_as(&u, NULL, &meta, NULL), 0);
    assert_int_equal(meta->part_count, 3);
    object_etag(meta, hex, &tag);
    assert_true(tag.size == 34 && memcmp(tag.data + 32, "-3", 2) == 0);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 5, 2 * PART + LAST), 0);
    assert_int_equal(container_stats(f->service, c, f->soon, &stats, NULL), 0);
    assert_int_equal(stats.count, 1);
    assert_int_equal(stats.bytes, 2 * PART + LAST);
    /* The checksum is that of the whole. */
    struct checksum sum;
    uint8_t         value[CHECKSUM_BYTES_MAX];
    checksum_init(&sum, CHECKSUM_CRC32C);
    for (uint32_t at = 0; at < 2 * PART + LAST; at++) {
        object_cluster_fill(5, at, value, 1);
        checksum_add(&sum, value, 1);
    }
    checksum_end(&sum, value);
    assert_true(slice_equal(pb_slice(meta->checksum), slice_of(value, 4)));
    /* A range over the border of two parts. */
    assert_int_equal(object_read(f->service, c, SLICE("o"), ROW_FULL, f->soon, &f->arena, &o, NULL), 0);
    assert_int_equal(object_body_open(f->service, &o, PART - 50, 100, f->soon, &b, NULL), 0);
    object_cluster_fill(5, PART - 50, expected, sizeof expected);
    for (size_t at = 0; at < 100; at += bytes.size) {
        assert_int_equal(object_body_next(&b, &bytes, NULL), 0);
        assert_true(bytes.size > 0 && bytes.size <= 100 - at);
        assert_memory_equal(bytes.data, expected + at, bytes.size);
    }
    object_body_close(&b);
    /* Said again it is said again; its parts stay as long as it. */
    assert_int_equal(complete(&u), 0);
    object_cluster_collect(f, 4);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 5, 2 * PART + LAST), 0);
    assert_int_equal(abort_upload(&u), -ENOENT);
    assert_int_equal(send_part(&u, 3, 5, 0, 10), -ENOENT);
    assert_int_equal(object_cluster_put(f, c, "o", 6, 10, NULL, NULL), 0);
    assert_int_equal(complete(&u), -ENOENT);
    object_cluster_collect(f, 6);
    assert_int_equal(object_cluster_blobs(f), 0);
    assert_int_equal(parts_there(&u), 0);
    container_unref(c);
}

static struct {
    struct rpc_method real;
    struct upload    *upload;
    struct event      changed;
} ending;

/* Changes the settings when the object is made, before its upload's row goes. */
static int change_before_erasure(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__RowAcceptRequest *accept = (const Rs__RowAcceptRequest *)request->message->head;
    struct upload              *u = ending.upload;
    struct slice                acl = SLICE(".r:*");

    if (!(accept->flags & ROW_FLAG_TOMBSTONE) || !slice_starts(pb_slice(accept->name), SLICE("\0u")))
        return ending.real.handler(ctx, request, reply, err);
    ending.upload = NULL;
    if (u) {
        assert_int_equal(container_update(u->f->service, u->c, &(struct config_changes) { .read_acl = &acl }, u->f->soon, NULL), 0);
        event_set(&ending.changed);
    }
    assert_int_equal(event_wait(&ending.changed, TASK_FOREVER), 0);
    return ending.real.handler(ctx, request, reply, err);
}

static void complete__beside_a_change_of_settings_leaves_no_upload(struct object_cluster *f)
{
    struct container  *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct rpc_method *accept = &f->rows->rpc->methods[METHOD_ROW_ACCEPT];
    struct upload      u;

    begin(f, c, "o", CHECKSUM_CRC32C, false, &u);
    body(&u, 5);
    ending.real = *accept;
    ending.upload = &u;
    accept->handler = change_before_erasure;
    assert_int_equal(complete(&u), 0);
    assert_null(ending.upload);
    row_cluster_quiet(f->rows);
    *accept = ending.real;
    container_unref(c);
    c = object_cluster_open(f, "box");
    struct shard_stats stats;
    assert_int_equal(container_stats(f->service, c, f->soon, &stats, NULL), 0);
    assert_int_equal(stats.bytes, 2 * PART + LAST);
    container_unref(c);
}

/* Enables versioning when the completion is decided, before the object is made. */
static int change_before_object(void *ctx, const struct rpc_request *request, struct rpc_message *reply, struct error *err)
{
    const Rs__RowAcceptRequest *accept = (const Rs__RowAcceptRequest *)request->message->head;
    struct upload              *u = ending.upload;

    if (!slice_equal(pb_slice(accept->name), SLICE("o")))
        return ending.real.handler(ctx, request, reply, err);
    ending.upload = NULL;
    if (u) {
        container_unref(object_cluster_switch(u->f, container_ref(u->c), VERSIONING_ENABLED));
        event_set(&ending.changed);
    }
    assert_int_equal(event_wait(&ending.changed, TASK_FOREVER), 0);
    return ending.real.handler(ctx, request, reply, err);
}

static void complete__refused_by_new_settings_is_judged_anew(struct object_cluster *f)
{
    struct container  *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct rpc_method *accept = &f->rows->rpc->methods[METHOD_ROW_ACCEPT];
    struct upload      u;

    begin(f, c, "o", 0, false, &u);
    body(&u, 5);
    ending.real = *accept;
    ending.upload = &u;
    event_clear(&ending.changed);
    accept->handler = change_before_object;
    assert_int_equal(complete(&u), -E_STALE);
    row_cluster_quiet(f->rows);
    *accept = ending.real;
    container_unref(c);
    u.c = c = object_cluster_open(f, "box");
    assert_int_equal(object_cluster_put(f, c, "o", 1, 10, NULL, NULL), 0);
    assert_int_equal(complete(&u), 0);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 5, 2 * PART + LAST), 0);
    container_unref(c);
}

static void set_lock_days(struct object_cluster *f, struct container *c, uint32_t days)
{
    struct lock_config lock = { .mode = LOCK_GOVERNANCE, .days = days };

    assert_int_equal(container_update(f->service, c, &(struct config_changes) { .lock = &lock }, f->soon, NULL), 0);
}

static void copied_under_old_settings(struct object_cluster *f)
{
    struct container  *c = object_cluster_container(f, "box", VERSIONING_ENABLED);
    Rs__ObjectMeta     meta = RS__OBJECT_META__INIT;
    struct object_put *put;
    struct object      source;
    struct upload      u;

    begin(f, c, "o", CHECKSUM_CRC32C, false, &u);
    body(&u, 5);
    assert_int_equal(complete(&u), 0);
    set_lock_days(f, c, 1);
    container_unref(c);
    c = object_cluster_open(f, "box");
    assert_int_equal(object_read(f->service, c, SLICE("o"), ROW_FULL, f->soon, &f->arena, &source, NULL), 0);
    assert_int_equal(object_put_new(f->service, c, SLICE("copy"), source.size, f->soon, &f->arena, &put, NULL), 0);
    assert_true(object_put_share(put, c, SLICE("o"), &source));
    set_lock_days(f, c, 700);
    assert_int_equal(object_put_commit(put, c, &meta, 0, NULL, f->soon, NULL), -E_STALE);
    assert_int_equal(meta.lock_mode, LOCK_NONE);
    assert_true(meta.upload.len == 0 && meta.part_count == 0 && !meta.checksum_composite);
    object_put_free(put);
    container_unref(c);
}

static void unused(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct part_item *items;
    struct upload     u;
    uint32_t          count;
    bool              more;

    begin(f, c, "o", CHECKSUM_SHA256, true, &u);
    assert_int_equal(send_part(&u, 1, 9, 0, PART), 0);
    u.count = 0;
    body(&u, 5);   /* Part 1 again: the later one counts. */
    assert_int_equal(send_part(&u, 9, 9, 0, 100), 0);
    assert_int_equal(upload_list_parts(f->service, c, u.id, 0, 3, f->soon, &f->arena, &items, &count, &more, NULL), 0);
    assert_int_equal(count, 3);
    assert_true(more);
    assert_int_equal(items[2].number, 7);
    assert_memory_equal(items[0].part->etag.data, u.parts[0].etag, 16);
    assert_int_equal(upload_list_parts(f->service, c, u.id, 7, 3, f->soon, &f->arena, &items, &count, &more, NULL), 0);
    assert_int_equal(count, 1);
    assert_false(more);
    u.count = 3;
    assert_int_equal(complete(&u), 0);
    assert_int_equal(parts_there(&u), 3);   /* The others went with the upload. */
    object_cluster_collect(f, 4);
    assert_int_equal(object_cluster_blobs(f), 3);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 5, 2 * PART + LAST), 0);
    container_unref(c);
}

static void wrong(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct upload     u;
    uint32_t          which;

    begin(f, c, "o", 0, false, &u);
    body(&u, 5);
    u.parts[1].etag[0] ^= 1;
    assert_int_equal(complete_as(&u, NULL, NULL, &which), -EINVAL);
    assert_int_equal(which, 2);
    u.parts[1].etag[0] ^= 1;
    u.parts[1].number = 3;
    assert_int_equal(complete_as(&u, NULL, NULL, &which), -EINVAL);
    assert_int_equal(which, 3);
    u.parts[1].number = 2;
    f->service->options.part_size_min = PART + 1;
    assert_int_equal(complete_as(&u, NULL, NULL, &which), -E_LIMIT);
    assert_int_equal(which, 1);
    f->service->options.part_size_min = PART;
    assert_int_equal(send_part(&u, 0, 5, 0, 10), -EINVAL);
    assert_int_equal(send_part(&u, PART_NUMBER_MAX + 1, 5, 0, 10), -EINVAL);
    /* A condition that does not hold leaves the upload open. */
    assert_int_equal(object_cluster_put(f, c, "o", 6, 10, NULL, NULL), 0);
    struct object_condition missing = { .must_be_missing = true };
    assert_int_equal(complete_as(&u, &missing, NULL, NULL), -E_CONDITION);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 6, 10), 0);
    assert_int_equal(object_delete(f->service, c, SLICE("o"), f->soon, NULL), 0);
    assert_int_equal(complete_as(&u, &missing, NULL, NULL), 0);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 5, 2 * PART + LAST), 0);
    container_unref(c);
}

static void aborted(struct object_cluster *f)
{
    struct container   *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct upload_item *items;
    struct upload       u, v, w;
    uint32_t            count;
    bool                more;

    begin(f, c, "a/1", 0, false, &u);
    begin(f, c, "a/2", 0, false, &v);
    begin(f, c, "b", 0, false, &w);
    body(&u, 5);
    assert_int_equal(upload_list(f->service, c, SLICE_NONE, NULL, SLICE_NONE, SLICE("/"), 10, f->soon, &f->arena, &items, &count, &more, NULL), 0);
    assert_int_equal(count, 2);
    assert_true(items[0].folded && slice_equal(items[0].name, SLICE("a/")));
    assert_true(slice_equal(items[1].name, SLICE("b")));
    assert_int_equal(upload_list(f->service, c, SLICE("a/"), NULL, SLICE_NONE, SLICE("/"), 10, f->soon, &f->arena, &items, &count, &more, NULL), 0);
    assert_int_equal(count, 1);
    assert_int_equal(upload_list(f->service, c, SLICE("a/1"), NULL, SLICE("a"), SLICE_NONE, 1, f->soon, &f->arena, &items, &count, &more, NULL), 0);
    assert_int_equal(count, 1);
    assert_true(slice_equal(items[0].name, SLICE("a/2")));
    assert_memory_equal(items[0].id, v.id, UPLOAD_ID_BYTES);
    assert_false(more);
    assert_int_equal(abort_upload(&u), 0);
    assert_int_equal(abort_upload(&u), -ENOENT);
    assert_int_equal(complete(&u), -ENOENT);
    object_cluster_collect(f, 6);
    assert_int_equal(parts_there(&u), 0);
    assert_int_equal(object_cluster_blobs(f), 0);
    /* A container goes with its open uploads. */
    u = v;
    body(&v, 5);
    assert_int_equal(container_delete(f->service, SLICE("AUTH_test"), SLICE("box"), f->soon, NULL), 0);
    object_cluster_collect(f, 6);
    assert_int_equal(object_cluster_blobs(f), 0);
    container_unref(c);
}

static void set_quota(struct object_cluster *f, struct container **c, const char *name, const char *bytes)
{
    struct meta_change    quota = { SLICE("quota-bytes"), slice_str(bytes) };
    struct config_changes changes = { .meta = &quota, .meta_count = 1 };

    assert_int_equal(container_update(f->service, *c, &changes, f->soon, NULL), 0);
    container_unref(*c);
    *c = object_cluster_open(f, name);
}

/* As after parts that were in flight together: each passed its check, and all of them are over the quota. */
static void over_quota(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct upload     u;
    char              exact[24];

    begin(f, c, "o", 0, false, &u);
    body(&u, 5);
    snprintf(exact, sizeof exact, "%d", 2 * PART + LAST - 1);
    set_quota(f, &c, "box", exact);
    u.c = c;
    assert_int_equal(complete(&u), -EDQUOT);
    /* The upload is kept, and a part that is left out needs no room. */
    u.count--;
    snprintf(exact, sizeof exact, "%d", 2 * PART);
    set_quota(f, &c, "box", exact);
    u.c = c;
    assert_int_equal(complete(&u), 0);
    assert_int_equal(object_cluster_bytes(f, c), 2 * PART);
    container_unref(c);
}

static void abort_soon(void *upload)
{
    assert_int_equal(task_sleep(STATS_DELAY_MS * NS_PER_MS / 10), 0);
    assert_int_equal(abort_upload(upload), 0);
    ((struct upload *)upload)->count = 0;
}

static void briefly_over_quota(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct upload     u, other;

    begin(f, c, "o", 0, false, &u);
    begin(f, c, "p", 0, false, &other);
    body(&u, 5);
    body(&other, 6);
    set_quota(f, &c, "box", "500000");
    u.c = other.c = c;
    assert_int_equal(env_spawn(f->rows->env, "abort", abort_soon, &other), 0);
    assert_int_equal(complete(&u), 0);
    while (other.count)
        assert_int_equal(task_sleep(NS_PER_MS), 0);
    container_unref(c);
}

static void open_bytes(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct upload     u, v;

    set_quota(f, &c, "box", "500000");
    begin(f, c, "o", 0, false, &u);
    begin(f, c, "p", 0, false, &v);
    body(&u, 5);
    assert_int_equal(object_cluster_bytes(f, c), 2 * PART + LAST);
    assert_int_equal(send_part(&v, 1, 6, 0, PART), -EDQUOT);
    assert_int_equal(send_part(&v, 1, 6, 0, 1000), 0);
    assert_int_equal(send_part(&v, 1, 6, 0, 1000), 0);   /* Again: both are stored until the end. */
    assert_int_equal(object_cluster_bytes(f, c), 2 * PART + LAST + 2000);
    assert_int_equal(abort_upload(&v), 0);
    assert_int_equal(object_cluster_bytes(f, c), 2 * PART + LAST);
    /* What is there already needs no more room. */
    assert_int_equal(complete(&u), 0);
    assert_int_equal(object_cluster_bytes(f, c), 2 * PART + LAST);
    assert_int_equal(object_delete(f->service, c, SLICE("o"), f->soon, NULL), 0);
    assert_int_equal(object_cluster_bytes(f, c), 0);
    container_unref(c);
}

static void versions(struct object_cluster *f)
{
    struct container      *c = object_cluster_container(f, "box", VERSIONING_ENABLED);
    struct object_deletion d = { .condition = NULL };
    struct object_deleted  deleted;
    struct version_ref     va;
    char                   text[VERSION_TEXT_MAX + 1];
    struct upload          u;
    Rs__ObjectMeta        *meta;

    assert_int_equal(object_cluster_put(f, c, "o", 1, 10, NULL, NULL), 0);
    begin(f, c, "o", 0, false, &u);
    body(&u, 5);
    assert_int_equal(complete_as(&u, NULL, &meta, NULL), 0);
    assert_int_equal(version_parse(version_text(meta, text), &va), 0);
    assert_int_equal(object_cluster_put(f, c, "o", 2, 10, NULL, NULL), 0);
    object_cluster_collect(f, 4);
    assert_int_equal(object_cluster_check(f, c, "o", &va, 5, 2 * PART + LAST), 0);
    assert_int_equal(complete(&u), -ENOENT);
    assert_int_equal(object_cluster_blobs(f), 3);
    d.version = va;
    assert_int_equal(object_delete_version(f->service, c, SLICE("o"), &d, f->soon, &f->arena, &deleted, NULL), 0);
    object_cluster_collect(f, 6);
    assert_int_equal(object_cluster_blobs(f), 0);
    container_unref(c);
}

static void many(struct object_cluster *f)
{
    struct container *c = object_cluster_container(f, "box", VERSIONING_OFF);
    struct upload     u;
    struct object     o;
    Rs__PartTable    *table;

    begin(f, c, "o", 0, false, &u);
    for (uint32_t i = 0; i < PARTS_MAX; i++)
        assert_int_equal(send_part(&u, i + 1, 5, i * 1000, 1000), 0);
    assert_int_equal(complete(&u), 0);
    assert_int_equal(object_read(f->service, c, SLICE("o"), ROW_FULL, f->soon, &f->arena, &o, NULL), 0);
    assert_int_equal(o.meta->table_suffix.len, PART_SUFFIX_BYTES);   /* Too long for the row. */
    assert_int_equal(object_parts(f->service, &o, f->soon, &f->arena, &table, NULL), 0);
    assert_int_equal(table->n_parts, PARTS_MAX);
    assert_int_equal(table->parts[10]->number, 11);
    object_cluster_collect(f, 3);
    assert_int_equal(object_cluster_check(f, c, "o", NULL, 5, PARTS_MAX * 1000), 0);
    assert_int_equal(object_delete(f->service, c, SLICE("o"), f->soon, NULL), 0);
    object_cluster_collect(f, 8);
    assert_int_equal(object_cluster_blobs(f), 0);
    container_unref(c);
}

/* --- Half-done completions. --- */

/* Leaves the upload's row as a completer does that dies after its decision, made on the head as it is now. */
static void decided(struct upload *u)
{
    struct object_cluster *f = u->f;
    struct row_state       head, row;
    struct row_name        name;
    struct held            held;
    ProtobufCAllocator     allocator = arena_allocator_of(&f->arena);
    struct slice           object = slice_str(u->name), upload_row = name_upload(&name, object, u->id);
    Rs__Upload            *upload;
    Rs__PartTable          table = RS__PART_TABLE__INIT;

    assert_int_equal(held_container(f->service, u->c->shard.id, u->c->policy, u->c->shard.config, &held, NULL), 0);
    assert_int_equal(row_read(f->rows->client, &held.shard, object, ROW_META, f->soon, &f->arena, &head, NULL), 0);
    assert_int_equal(row_read(f->rows->client, &held.shard, upload_row, ROW_FULL, f->soon, &f->arena, &row, NULL), 0);
    upload = rs__upload__unpack(&allocator, row.value->meta.len, row.value->meta.data);
    upload->state = RS__UPLOAD__STATE__COMPLETING;
    upload->state_us = service_now_us(f->service);
    upload->head_time = head.ballot.time;
    upload->head_node = head.ballot.node;
    upload->meta->upload = pb_data(slice_of(u->id, UPLOAD_ID_BYTES));
    upload->meta->etag = pb_data(SLICE("0123456789abcdef"));
    uint8_t *version = arena_alloc(&f->arena, VERSION_BYTES);
    memset(version, 0xee, VERSION_BYTES);
    if (u->c->config->versioning)
        upload->meta->version = pb_data(slice_of(version, VERSION_BYTES));
    upload->meta->null_version = u->c->config->versioning == VERSIONING_SUSPENDED;
    row.value->meta = pb_data(record_pack(&f->arena, &upload->base));
    row.value->data = pb_data(record_pack(&f->arena, &table.base));
    assert_int_equal(row_write(f->rows->client, &held.shard, upload_row, row.value, f->soon, NULL, NULL, NULL), 0);
    held_drop(&held);
}

static bool is_upload(struct object_cluster *f, struct container *c, const char *name, const uint8_t *id)
{
    struct object o;
    int rc = object_read(f->service, c, slice_str(name), ROW_META, f->soon, &f->arena, &o, NULL);

    return rc == 0 && o.meta->upload.len == UPLOAD_ID_BYTES && memcmp(o.meta->upload.data, id, UPLOAD_ID_BYTES) == 0;
}

static void half_done(struct object_cluster *f, enum versioning versioning)
{
    struct container *c = object_cluster_container(f, "box", versioning);
    struct upload     u;

    /* Nothing came in between: whoever comes next ends it; also who wants to abort it. */
    begin(f, c, "a", 0, false, &u);
    body(&u, 5);
    decided(&u);
    assert_int_equal(complete(&u), 0);
    assert_true(is_upload(f, c, "a", u.id));
    begin(f, c, "b", 0, false, &u);
    body(&u, 5);
    decided(&u);
    assert_int_equal(abort_upload(&u), -ENOENT);
    assert_true(is_upload(f, c, "b", u.id));
    /* Another write came in between. */
    begin(f, c, "d", 0, false, &u);
    body(&u, 5);
    decided(&u);
    assert_int_equal(object_cluster_put(f, c, "d", 1, 10, NULL, NULL), 0);
    if (versioning == VERSIONING_OFF) {
        /* Nobody can tell whether it was done before; it is not done again. */
        assert_int_equal(complete(&u), -E_UNSURE);
        assert_int_equal(complete(&u), -ENOENT);
        assert_int_equal(object_cluster_check(f, c, "d", NULL, 1, 10), 0);
    } else {
        assert_int_equal(complete(&u), 0);
        assert_true(is_upload(f, c, "d", u.id));
        assert_int_equal(object_cluster_check(f, c, "d", NULL, 5, 2 * PART + LAST), 0);
    }
    container_unref(c);
}

static void half_done_plain(struct object_cluster *f)
{
    half_done(f, VERSIONING_OFF);
}

static void half_done_versioned(struct object_cluster *f)
{
    half_done(f, VERSIONING_ENABLED);
}

/* Decided while an object was replaced without a trace; ended when versions are kept. */
static void enabled_since(struct object_cluster *f, enum versioning before)
{
    struct container  *c = object_cluster_container(f, "box", before);
    struct version_ref null = { .given = true, .null_version = true };
    struct upload      u;
    Rs__ObjectMeta    *meta;

    assert_int_equal(object_cluster_put(f, c, "o", 1, 10, NULL, NULL), 0);
    begin(f, c, "o", 0, false, &u);
    body(&u, 5);
    decided(&u);
    u.c = c = object_cluster_switch(f, c, VERSIONING_ENABLED);
    assert_int_equal(complete_as(&u, NULL, &meta, NULL), 0);
    assert_false(meta_is_null(meta));
    assert_true(is_upload(f, c, "o", u.id));
    assert_int_equal(object_cluster_check(f, c, "o", &null, 1, 10), 0);
    container_unref(c);
}

static void enabled_since_off(struct object_cluster *f)
{
    enabled_since(f, VERSIONING_OFF);
}

static void enabled_since_suspended(struct object_cluster *f)
{
    enabled_since(f, VERSIONING_SUSPENDED);
}

static void complete__decided_before_versions_were_kept_keeps_what_it_replaces(void **state)
{
    (void)state;
    object_cluster_run(enabled_since_off);
    object_cluster_run(enabled_since_suspended);
}

/* --- Names of buckets, documents. --- */

static void buckets(struct object_cluster *f)
{
    struct slice          a = SLICE("AUTH_a"), b = SLICE("AUTH_b"), owner, domain = SLICE("default"), name = SLICE("pail");
    struct meta_change    document = { SLICE("policy"), SLICE("{}") };
    struct config_changes changes = { .domain = domain, .documents = &document, .document_count = 1 };
    struct container     *c;
    bool                  mine, created;

    assert_int_equal(bucket_account(f->service, domain, name, false, f->soon, &f->arena, &owner, NULL), -ENOENT);
    assert_int_equal(bucket_claim(f->service, domain, name, a, f->soon, &mine, NULL), 0);
    assert_int_equal(bucket_claim(f->service, domain, name, b, f->soon, &mine, NULL), -EEXIST);
    assert_false(mine);
    assert_int_equal(bucket_claim(f->service, domain, name, a, f->soon, &mine, NULL), -EEXIST);
    assert_true(mine);
    assert_int_equal(bucket_claim(f->service, SLICE("other"), name, b, f->soon, &mine, NULL), 0);
    assert_int_equal(bucket_release_claim(f->service, domain, name, b, 0, f->soon, NULL), 0);   /* Not b's. */
    assert_int_equal(bucket_account(f->service, domain, name, true, f->soon, &f->arena, &owner, NULL), 0);
    assert_true(slice_equal(owner, a));
    assert_int_equal(container_create(f->service, a, name, NULL, &changes, f->soon, &created, NULL), 0);
    assert_int_equal(container_open(f->service, a, name, true, f->soon, &c, NULL), 0);
    assert_true(slice_equal(container_document(c, SLICE("policy")), SLICE("{}")));
    document.value = SLICE_NONE;
    assert_int_equal(container_update(f->service, c, &changes, f->soon, NULL), 0);
    container_unref(c);
    assert_int_equal(container_open(f->service, a, name, true, f->soon, &c, NULL), 0);
    assert_int_equal(container_document(c, SLICE("policy")).size, 0);
    container_unref(c);
    /* The name is free again with the container. */
    assert_int_equal(container_delete(f->service, a, name, f->soon, NULL), 0);
    assert_int_equal(bucket_claim(f->service, domain, name, b, f->soon, &mine, NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("complete__makes_one_object_of_the_parts", .on_objects = whole),
        TEST_CASE("complete__leaves_parts_that_it_does_not_name", .on_objects = unused),
        TEST_CASE("complete__refuses_wrong_parts_and_conditions", .on_objects = wrong),
        TEST_CASE("abort__frees_the_parts", .on_objects = aborted),
        TEST_CASE("upload__counts_into_its_container_and_quota", .on_objects = open_bytes),
        TEST_CASE("complete__is_refused_when_its_parts_exceed_the_quota", .on_objects = over_quota),
        TEST_CASE("complete__waits_for_bytes_that_count_only_briefly", .on_objects = briefly_over_quota),
        TEST_CASE("complete__in_a_versioned_container_makes_a_version", .on_objects = versions),
        TEST_CASE("complete__of_many_parts_keeps_the_table_apart", .on_objects = many),
        TEST_CASE("complete__that_died_is_finished_by_the_next", .on_objects = half_done_plain),
        TEST_CASE("complete__that_died_among_versions_is_finished_or_judged_anew", .on_objects = half_done_versioned),
        cmocka_unit_test(complete__decided_before_versions_were_kept_keeps_what_it_replaces),
        TEST_CASE("copy__leaves_no_lock_or_parts_to_its_next_try", .on_objects = copied_under_old_settings),
        OBJECT_CASE(complete__beside_a_change_of_settings_leaves_no_upload),
        OBJECT_CASE(complete__refused_by_new_settings_is_judged_anew),
        TEST_CASE("bucket__name_belongs_to_one_account", .on_objects = buckets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
