/* Fixed samples of the records in docs/formats/recovery-points.md keep their meaning. */
#include "compute/backup/private.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

static const char document[] =
    "\010\001\022s\012$11111111-1111-4111-8111-111111111111\022\001p\042\002db*\006server2\001sB\010sn"
    "apshot\202\001\006frozen\210\001\200\300\320\221\355\376\230\003\242\001\033\012\001i\022\005imag"
    "e\032\001d \001(\0102\010/dev/vda\0324\042\002db:\010\022\001f\030\002 \200\004J\030\012\020hw_fi"
    "rmware_type\022\004uefi\222\001\011\012\001d*\004root\042%\022\001n\042\003web*\033\012\01310.0.0"
    ".0/24\020\004 \001:\01010.0.0.7*\006\022\004vars";
static const char schedule[] =
    "\012\001c*\006volume:\006backupB\003farH\200\365$P\240\212 X\001`\001h\002p\003x\004\200\001\005\210"
    "\001\006\240\001\240\342\301\331\006\250\001\011";

static void document__describes_a_server(void **state)
{
    Rs__RecoveryDocument *d = NULL;
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(document_unpack(&arena, slice_of(document, sizeof document - 1), &d, NULL), 0);
    assert_string_equal(d->point->consistency, "frozen");
    assert_int_equal(d->point->taken_at, INT64_C(1798761600000000));
    assert_true(d->point->parts[0]->own);
    assert_compare(d->point->parts[0]->size, ==, 8);
    assert_string_equal(d->point->parts[0]->disk_id, server_root(d->server)->disk_id);
    assert_int_equal(d->server->flavor->ram, 512);
    assert_string_equal(d->server->image_properties[0]->value, "uefi");
    assert_string_equal(d->ports[0]->security_groups[0], "web");
    assert_string_equal(d->ports[0]->subnets[0]->address, "10.0.0.7");
    assert_memory_equal(d->firmware->files[0].data, "vars", 4);

    assert_int_equal(document_unpack(&arena, slice_of(document, 40), &d, NULL), -E_CORRUPT);
    assert_int_equal(document_unpack(&arena, SLICE("\010\002"), &d, NULL), -E_TOO_NEW);
    arena_done(&arena);
}

static void schedule__runs_on_sundays(void **state)
{
    char at[CALENDAR_TEXT_MAX];
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__RecoverySchedule *s =
        RECORD_UNPACK(&arena, rs__recovery_schedule, slice_of(schedule, sizeof schedule - 1));
    calendar_at_text(schedule_calendar(s), at);
    assert_string_equal(at, "sun 02:00");
    assert_int_equal(calendar_slot(schedule_calendar(s), s->last_slot + 1), s->last_slot);
    assert_true(s->enabled);
    assert_compare(s->keep_last, ==, 1);
    assert_compare(s->keep_hourly, ==, 2);
    assert_compare(s->keep_daily, ==, 3);
    assert_compare(s->keep_weekly, ==, 4);
    assert_compare(s->keep_monthly, ==, 5);
    assert_compare(s->keep_yearly, ==, 6);
    assert_compare(s->runs, ==, 9);
    assert_string_equal(s->target, "far");
    arena_done(&arena);
}

static void restore__in_place_is_no_work_for_an_older_release(void **state)
{
    static const char restore[] = "\062\011restoring\360\001\001\370\001\003\202\002\001d\220\002\005";
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__RecoveryRestore *r =
        RECORD_UNPACK(&arena, rs__recovery_restore, slice_of(restore, sizeof restore - 1));
    assert_true(r->in_place);
    assert_compare(r->step, ==, IN_PLACE(WRITING));
    assert_compare(r->stage, ==, STAGE(DONE));
    assert_true(in_place_overwrites(r, "d"));
    assert_compare(r->written_disks, ==, 0);
    assert_compare(r->written_parts, ==, 5);
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(document__describes_a_server),
        cmocka_unit_test(schedule__runs_on_sundays),
        cmocka_unit_test(restore__in_place_is_no_work_for_an_older_release),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
