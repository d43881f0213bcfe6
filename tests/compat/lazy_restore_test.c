/* The head of a lazy disk, the records of its restore, and its filler's RPC, as release 0.5 has them. */
#include "admin/backup/recover/disaster_private.h"
#include "base/slice.h"
#include "compute/server/image_wait.h"
#include "proto/cinder.pb-c.h"
#include "proto/cinder_backup.pb-c.h"
#include "proto/disk.pb-c.h"
#include "proto/server.pb-c.h"
#include "tests/lib/test.h"

static void head__holds_the_pending_range_and_the_view(void **state)
{
    struct slice sample =
        SLICE("\302\2\45\12\4\10\200\200\4\22\20backup-id-16byte\30\2\40\20\51\7\0\0\0\0\0\0\0");
    Rs__DiskHead *head = rs__disk_head__unpack(NULL, sample.size, sample.data);

    (void)state;
    assert_null(head->view);
    assert_int_equal(head->lazy->view->size, 65536);
    assert_memory_equal(head->lazy->source.data, "backup-id-16byte", 16);
    assert_int_equal(head->lazy->first, 2);
    assert_int_equal(head->lazy->end, 16);
    assert_int_equal(head->lazy->token, 7);
    rs__disk_head__free_unpacked(head, NULL);
}

static void record__names_the_disk_and_its_backup(void **state)
{
    struct slice sample = SLICE("\12\1d\22\1b\32\1p\40\1\50\5\62\1f\70\1\100\1\112\1r\120\11");
    Rs__CinderLazyRestore *lazy = rs__cinder_lazy_restore__unpack(NULL, sample.size, sample.data);

    (void)state;
    assert_int_equal(lazy->base.n_unknown_fields, 0);
    assert_string_equal(lazy->id, "d");
    assert_string_equal(lazy->backup_id, "b");
    assert_string_equal(lazy->fail_reason, "f");
    assert_int_equal(lazy->done_bytes, 5);
    assert_true(lazy->makes_volume && lazy->damaged && lazy->no_room);
    rs__cinder_lazy_restore__free_unpacked(lazy, NULL);
}

static void server__tells_that_its_image_waits(void **state)
{
    struct slice sample = SLICE("\210\2\15\232\2\1i\250\3\1");
    Rs__NovaServer *server = rs__nova_server__unpack(NULL, sample.size, sample.data);

    (void)state;
    assert_int_equal(server->job, RS__NOVA_JOB__NOVA_SNAPSHOT);
    assert_string_equal(server->job_image, "i");
    assert_int_equal(server->step, IMAGE_AWAITS_ROOT);
    rs__nova_server__free_unpacked(server, NULL);
}

static void volume__tells_that_its_image_waits(void **state)
{
    struct slice sample = SLICE("\250\1\5\352\2\3\12\1i\252\13\1i");
    Rs__CinderVolume *volume = rs__cinder_volume__unpack(NULL, sample.size, sample.data);

    (void)state;
    assert_int_equal(volume->job, RS__CINDER_JOB__CINDER_UPLOAD);
    assert_string_equal(volume->upload->image_id, "i");
    assert_string_equal(volume->copied_for, "i");
    rs__cinder_volume__free_unpacked(volume, NULL);
}

static void ask__carries_a_fill(void **state)
{
    struct slice sample = SLICE("\10\12\22\1d\132\17\10\1\21\7\0\0\0\0\0\0\0\30\2\40\3");
    Rs__DiskAsk *ask = rs__disk_ask__unpack(NULL, sample.size, sample.data);

    (void)state;
    assert_int_equal(ask->what, RS__DISK_ASK__WHAT__FILL);
    assert_int_equal(ask->fill->op, RS__DISK_FILL__OP__WRITE);
    assert_int_equal(ask->fill->token, 7);
    assert_int_equal(ask->fill->first, 2);
    assert_int_equal(ask->fill->count, 3);
    assert_int_equal(RS__DISK_FILL__OP__CHECK, 0);
    assert_int_equal(RS__DISK_FILL__OP__SETTLE, 2);
    rs__disk_ask__free_unpacked(ask, NULL);

    sample = SLICE("\30\171");
    Rs__DiskTold *told = rs__disk_told__unpack(NULL, sample.size, sample.data);
    assert_int_equal(told->error, -ENODATA);
    rs__disk_told__free_unpacked(told, NULL);
}

static bool starts_early(const char *sample)
{
    json_t *recovery = json_loads(sample, 0, NULL);

    assert_non_null(recovery);
    bool early = disaster_starts_early(recovery);
    json_decref(recovery);
    return early;
}

static void recovery__starts_early_unless_its_state_forbids(void **state)
{
    (void)state;
    assert_true(starts_early("{\"phase\":\"data\",\"target\":\"far\",\"give_up\":false}"));
    assert_false(starts_early("{\"phase\":\"data\",\"target\":\"far\",\"no_early_start\":true}"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(head__holds_the_pending_range_and_the_view),
                                       cmocka_unit_test(record__names_the_disk_and_its_backup),
                                       cmocka_unit_test(server__tells_that_its_image_waits),
                                       cmocka_unit_test(volume__tells_that_its_image_waits),
                                       cmocka_unit_test(ask__carries_a_fill),
                                       cmocka_unit_test(recovery__starts_early_unless_its_state_forbids)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
