/* Goal: a restore and a recovery leave records that are safe to act on, and forget no loss.
 * Method: records in memory, and a data directory without a cloud. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/env_kernel.h"
#include "base/record.h"
#include "admin/backup/recover/disaster.h"
#include "admin/backup/recover/restore.h"
#include "cluster/file_system.h"
#include "proto/cinder.pb-c.h"
#include "proto/cinder_backup.pb-c.h"
#include "proto/protection.pb-c.h"
#include "proto/recovery.pb-c.h"
#include "proxy/backup/target/state.h"
#include "tests/lib/test.h"

struct fixture {
    struct restore r;
    struct target_settings target;
    struct arena arena;
    void (*test)(struct fixture *f);
};

static void put_record(struct fixture *f, const char *key, const ProtobufCMessage *record)
{
    keyset_set(&f->r.records, slice_str(key), record_pack(&f->arena, record));
}

static struct slice value_of(const struct fixture *f, const char *key)
{
    const struct control_entry *entry = keyset_find(&f->r.records, slice_str(key));

    return entry ? entry->value : SLICE_NONE;
}

static Rs__CinderVolume volume_with(const char *id)
{
    Rs__CinderVolume v = RS__CINDER_VOLUME__INIT;

    v.id = (char *)id;
    v.project_id = "p";
    v.type_id = "t";
    v.status = "in-use";
    return v;
}

static void put_loss(struct fixture *f, const char *kind, const char *id, const Rs__CinderVolume *v)
{
    Rs__LostResource lost = RS__LOST_RESOURCE__INIT;

    lost.kind = (char *)kind;
    lost.id = (char *)id;
    if (v)
        lost.record = pb_data(record_pack(&f->arena, &v->base));
    put_record(f, arena_printf(&f->arena, DISASTER_LOST "%s/%s", kind, id), &lost.base);
}

WAITS static void recovery__wants_the_data_and_keeps_the_time(struct fixture *f)
{
    const Rs__CinderVolume v = volume_with("v");

    f->target.as_of_us = 7;
    put_record(f, "cinder/volume/v", &v.base);
    assert_int_equal(restore_prepare(&f->r), 0);
    assert_true(slice_equal(value_of(f, DISASTER_WANTED "volume/v"), record_pack(&f->arena, &v.base)));
    assert_true(value_of(f, DISASTER_WANTED DISASTER_VERSIONS "/far").size);
    const Rs__TargetRestore *last =
        RECORD_UNPACK(&f->arena, rs__target_restore, value_of(f, TARGET_RESTORE_KEY));
    assert_true(last->recovering && last->as_of == 7);
    assert_string_equal(last->as_of_target, "far");
    assert_int_equal(restore_prepare(&f->r),
                     -E_CONFLICT); /* These are records from the middle of a recovery. */
}

WAITS static void recovery__takes_up_earlier_losses(struct fixture *f)
{
    Rs__CinderVolume kept = volume_with("kept"), erased = volume_with("erased");
    Rs__CinderBackup backup = RS__CINDER_BACKUP__INIT;
    Rs__RecoveryPoint point = RS__RECOVERY_POINT__INIT;
    struct control_entry finding =
        finding_entry(&f->arena, &(struct finding){"image", "i", "", NOT_RETURNED});

    kept.attachments = (char *[]){"gone"};
    kept.n_attachments = 1;
    backup.target = point.target = "far";
    backup.volume_id = "kept";
    point.source_id = "s";
    keyset_set(&f->r.records, SLICE("identity/project/p"), SLICE("1"));
    keyset_set(&f->r.records, SLICE("cinder/type/t"), SLICE("1"));
    keyset_set(&f->r.records, finding.key, finding.value);
    put_record(f, "cinder/backup/b", &backup.base);
    put_record(f, "recovery/point/p", &point.base);
    put_loss(f, "volume", "kept", &kept);
    put_loss(f, "volume", "erased", &erased);
    put_loss(f, "server", "s", NULL);
    assert_int_equal(restore_prepare(&f->r), 0);

    const Rs__CinderVolume *v =
        RECORD_UNPACK(&f->arena, rs__cinder_volume, value_of(f, "cinder/volume/kept"));
    assert_string_equal(v->status, "restoring-backup");
    assert_int_equal(v->n_attachments, 0);
    assert_true(value_of(f, RESTORE_FINDINGS NOT_RETURNED "/server/s").size);
    assert_true(value_of(f, RESTORE_FINDINGS NOT_RETURNED "/image/i").size);
    assert_false(value_of(f, "cinder/volume/erased").size || value_of(f, DISASTER_LOST "volume/erased").size);
}

WAITS static void restore__stops_a_revert_and_keeps_a_rehearsal(struct fixture *f)
{
    Rs__TargetRestore rehearsal = RS__TARGET_RESTORE__INIT;
    Rs__CinderVolume v = volume_with("v");

    f->r.recover = false;
    v.job = RS__CINDER_JOB__CINDER_REVERT;
    rehearsal.rehearsal = true;
    rehearsal.as_of = 7;
    put_record(f, "cinder/volume/v", &v.base);
    put_record(f, TARGET_RESTORE_KEY, &rehearsal.base);
    assert_int_equal(restore_prepare(&f->r), 0);
    assert_true(value_of(f, RESTORE_FINDINGS "interrupted/volume/v").size);
    const Rs__TargetRestore *last =
        RECORD_UNPACK(&f->arena, rs__target_restore, value_of(f, TARGET_RESTORE_KEY));
    assert_true(last->rehearsal && last->as_of == 7);
}

WAITS static void prepare_blank_share(struct fixture *f, const Rs__CinderVolume **ret_volume,
                                      const Rs__ShareServer **ret_server)
{
    Rs__ShareSettings share = RS__SHARE_SETTINGS__INIT;
    Rs__ShareServer server = RS__SHARE_SERVER__INIT;
    Rs__CinderVolume v = volume_with("s");

    share.blank = share.served = server.blank = true;
    server.host = "a";
    v.share = &share;
    put_record(f, "cinder/volume/s", &v.base);
    put_record(f, "neutron/share/s", &server.base);
    assert_int_equal(restore_prepare(&f->r), 0);
    *ret_volume = RECORD_UNPACK(&f->arena, rs__cinder_volume, value_of(f, "cinder/volume/s"));
    *ret_server = RECORD_UNPACK(&f->arena, rs__share_server, value_of(f, "neutron/share/s"));
    assert_false((*ret_volume)->share->blank || (*ret_server)->blank);
}

WAITS static void recovery__keeps_hosts_off_a_share(struct fixture *f)
{
    const Rs__CinderVolume *v;
    const Rs__ShareServer *server;

    prepare_blank_share(f, &v, &server);
    assert_true(value_of(f, DISASTER_WANTED "share/s").size);
    assert_true(!v->share->served && server->stopped && !server->host[0]);
}

WAITS static void restore__lets_no_share_be_formatted(struct fixture *f)
{
    const Rs__CinderVolume *v;
    const Rs__ShareServer *server;

    f->r.recover = false;
    prepare_blank_share(f, &v, &server);
    assert_true(v->share->served && !server->stopped);
}

WAITS static void store__is_replaced_only_on_request_and_kept(struct fixture *f)
{
    assert_int_equal(restore_write_store(&f->r), 0);
    assert_int_equal(restore_write_store(&f->r), -E_CONFLICT);
    f->r.replace = true;
    assert_int_equal(restore_write_store(&f->r), 0);
    assert_int_equal(access(f->r.moved, F_OK), 0);
}

WAITS static void source__says_what_is_lacking(struct fixture *f)
{
    struct sealed_dumps list = {0};

    f->r.target = NULL;
    restore_find_places(&f->r);
    assert_int_equal(restore_read_backup(&f->r), -E_FORBIDDEN);
    assert_non_null(strstr(f->r.err.text, "--recovery-key"));
    assert_int_equal(restore_list(&f->r, &list), -ENOENT);
    assert_non_null(strstr(f->r.err.text, "--drive"));
}

static void ignore_notice(const char *format, ...)
{
    (void)format;
}

WAITS static void run_case(struct env *env, void *arg)
{
    struct fixture *f = arg;

    f->r.env = env;
    f->test(f);
}

static void run_in_loop(void **state)
{
    const struct kernel_options options = {.cpu_threads = 1, .io_threads = 2, .no_uring = true};
    char data[] = "/tmp/ringstack-restore-XXXXXX";
    struct fixture f = {
        .r = {.data = mkdtemp(data), .recover = true, .notify = ignore_notice, .places = json_object()},
        .target.record = RS__TARGET__INIT,
        .test = *state};

    arena_init(&f.arena, ARENA_LIMIT_DEFAULT);
    f.target.record.name = "far";
    f.target.record.bucket = "vault";
    f.r.target = &f.target;
    f.r.records.summary.revision = 1;
    put_record(&f, "target/record/far", &f.target.record.base);
    assert_int_equal(kernel_main(&options, run_case, &f), 0);
    keyset_done(&f.r.records);
    json_decref(f.r.places);
    arena_done(&f.arena);
    assert_int_equal(file_system_remove_tree(data), 0);
}

#define IN_LOOP(test) ((struct CMUnitTest){#test, run_in_loop, NULL, NULL, (void *)(test)})

int main(void)
{
    const struct CMUnitTest tests[] = {IN_LOOP(recovery__wants_the_data_and_keeps_the_time),
                                       IN_LOOP(recovery__takes_up_earlier_losses),
                                       IN_LOOP(recovery__keeps_hosts_off_a_share),
                                       IN_LOOP(restore__lets_no_share_be_formatted),
                                       IN_LOOP(restore__stops_a_revert_and_keeps_a_rehearsal),
                                       IN_LOOP(store__is_replaced_only_on_request_and_kept),
                                       IN_LOOP(source__says_what_is_lacking)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
