/* Fixed samples of messages added since release 0.2 keep their meaning, since nodes of two releases exchange them. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include "cluster/cluster.h"
#include "cluster/credential_lease.h"
#include "proto/blob.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "proto/credentials.pb-c.h"
#include "proto/disk.pb-c.h"
#include "proto/row_changes.pb-c.h"
#include "proto/shard_watch.pb-c.h"
#include "proto/storage.pb-c.h"
#include "storage/row/row_change_log.h"
#include "storage/row/shard_watch.h"

static void status__of_a_proxy_that_reaches_the_store(void **state)
{
    static const uint8_t sample[] = "\x10\x04\x28\x01\x38\x80\x84\x30\xe0\x03\x01";
    Rs__NodeStatusReply *status = rs__node_status_reply__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_compare(status->roles, ==, NODE_PROXY);
    assert_true(status->ready);
    assert_true(status->current);
    assert_int_equal(status->features, 0xc0200);
    rs__node_status_reply__free_unpacked(status, NULL);
}

static void credentials__revision(void **state)
{
    static const uint8_t sample[] = "\x08\xac\x02";
    Rs__CredentialRevision *told = rs__credential_revision__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_int_equal(METHOD_CREDENTIAL_REVISION, 96);
    assert_int_equal(told->revision, 300);
    rs__credential_revision__free_unpacked(told, NULL);
}

static void shared_disk__request(void **state)
{
    static const uint8_t sample[] = "\x08\x07\x52\x23\x08\x03\x11\x05\0\0\0\0\0\0\0\x18\x80\x20\x20\x80\x04"
                                    "\x29\x02\x01\0\0\0\0\0\0\x30\x09\x38\x01\x40\x0b\x4a\x01s";
    Rs__DiskAsk *ask = rs__disk_ask__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_non_null(ask);
    const Rs__DiskIo *io = ask->io;
    assert_compare(ask->what, ==, RS__DISK_ASK__WHAT__IO);
    assert_compare(io->op, ==, RS__DISK_IO__OP__ZERO);
    assert_compare(io->epoch, ==, 5);
    assert_compare(io->offset, ==, 4096);
    assert_compare(io->size, ==, 512);
    assert_compare(io->sender, ==, 0x102);
    assert_compare(io->sequence, ==, 9);
    assert_true(io->keep_allocated);
    assert_compare(io->extents, ==, 11);
    assert_compare(io->since.len, ==, 1);
    assert_compare(RS__DISK_IO__OP__READ, ==, 1);
    assert_compare(RS__DISK_IO__OP__WRITE, ==, 2);
    assert_compare(RS__DISK_IO__OP__EXTENTS, ==, 4);
    rs__disk_ask__free_unpacked(ask, NULL);
}

static void shared_disk__reply(void **state)
{
    static const uint8_t sample[] = "\x18\x09\x22\x04\x83\x20\x80\x04";
    Rs__DiskTold *told = rs__disk_told__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_compare(told->error, ==, -EIO);
    assert_compare(told->n_extents, ==, 2);
    assert_compare(told->extents[0], ==, 4096 + 3);
    assert_compare(told->extents[1], ==, 512);
    rs__disk_told__free_unpacked(told, NULL);
}

static void blob_read__of_a_caller_that_checks_the_segment(void **state)
{
    static const uint8_t sample[] = "\x08\x02\x40\x01";
    Rs__BlobRead *read = rs__blob_read__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_true(read->checks_segment);
    assert_false(read->unverified);
    rs__blob_read__free_unpacked(read, NULL);
}

static void disk_log_append__before_a_discard(void **state)
{
    static const uint8_t sample[] = "\x08\x02\x38\x01";
    Rs__DiskLogAppend *append = rs__disk_log_append__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_compare(append->device, ==, 2);
    assert_true(append->use_reserve);
    rs__disk_log_append__free_unpacked(append, NULL);
}

/* Stored as well: a configuration row while a range is copied. */
static void row_value__of_a_shard_that_splits(void **state)
{
    static const uint8_t sample[] =
        "\x42\x0b\x22\x02\x20\x01\x68\x01\x70\x08\x7a\x01s\x51\x02\x01\0\0\0\0\0\0";
    Rs__RowValue *value = rs__row_value__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_non_null(value);
    assert_true(value->pieces->copying && value->pieces->pieces[0]->full);
    assert_compare(value->pieces->mover, ==, 8);
    assert_true(slice_is(slice_of(value->pieces->surplus.data, value->pieces->surplus.len), "s"));
    assert_compare(value->missed_before, ==, 0x102);
    rs__row_value__free_unpacked(value, NULL);
}

static void row_changes__request(void **state)
{
    static const uint8_t sample[] = "\x08\x07\x12\x01s\x18\x03\x21\x02\x01\0\0\0\0\0\0\x28\x09\x30\xac\x02";
    Rs__RowChangesRequest *request = rs__row_changes_request__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_non_null(request);
    assert_compare(METHOD_ROW_CHANGES, ==, 13);
    assert_compare(request->device, ==, 7);
    assert_true(slice_is(slice_of(request->shard.data, request->shard.len), "s"));
    assert_compare(request->replicas, ==, 3);
    assert_compare(request->log, ==, 0x102);
    assert_compare(request->since, ==, 9);
    assert_compare(request->from, ==, 300);
    rs__row_changes_request__free_unpacked(request, NULL);
}

static void shard_watch__reply(void **state)
{
    static const uint8_t sample[] = "\x09\x02\x01\0\0\0\0\0\0\x10\x09\x1a\x03\x07\xff\x7f\x20\x01";
    Rs__ShardWatchReply *reply = rs__shard_watch_reply__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_non_null(reply);
    assert_compare(METHOD_SHARD_WATCH, ==, 29);
    assert_compare(reply->opened, ==, 0x102);
    assert_compare(reply->commits, ==, 9);
    assert_compare(reply->n_slots, ==, 2);
    assert_compare(reply->slots[0], ==, shard_slot((const uint8_t *)"\x00\x1f"));
    assert_compare(reply->slots[1], ==, shard_slot((const uint8_t *)"\xff\xfc"));
    assert_true(reply->all);
    rs__shard_watch_reply__free_unpacked(reply, NULL);
}

static int64_t time_zero(struct env *env)
{
    (void)env;
    return 0;
}

static void fill_with_ones(struct env *env, void *bytes, size_t size)
{
    (void)env;
    memset(bytes, 1, size);
}

/* The names are those of a replica's log, byte for byte. */
static void row_changes__reply(void **state)
{
    static const uint8_t sample[] = "\x09\x02\x01\0\0\0\0\0\0\x10\x07\x1a\x07\0\x01x\0\x02yz";
    static const uint8_t shard[SHARD_ID_BYTES];
    static const struct env_ops ops = {.now = time_zero, .random = fill_with_ones};
    Rs__RowChangesReply *reply = rs__row_changes_reply__unpack(NULL, sizeof sample - 1, sample);
    struct row_change_logs *logs = NULL;
    struct row_log_position start;
    struct slice names;

    (void)state;
    assert_non_null(reply);
    assert_compare(reply->log, ==, 0x102);
    assert_int_equal(row_change_log_open(&logs, &(struct env){.ops = &ops}, shard, &start), 0);
    row_change_log_add(logs, shard, SLICE("x"));
    row_change_log_add(logs, shard, SLICE("yz"));
    assert_int_equal(row_change_log_read(logs, shard, start, &names), 0);
    assert_true(slice_equal(names, slice_of(reply->names.data, reply->names.len)));
    assert_compare(reply->end, ==, start.at + names.size);
    row_change_logs_free(logs);
    rs__row_changes_reply__free_unpacked(reply, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(status__of_a_proxy_that_reaches_the_store),
        cmocka_unit_test(credentials__revision),
        cmocka_unit_test(shared_disk__request),
        cmocka_unit_test(shared_disk__reply),
        cmocka_unit_test(blob_read__of_a_caller_that_checks_the_segment),
        cmocka_unit_test(disk_log_append__before_a_discard),
        cmocka_unit_test(row_value__of_a_shard_that_splits),
        cmocka_unit_test(row_changes__request),
        cmocka_unit_test(shard_watch__reply),
        cmocka_unit_test(row_changes__reply),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
