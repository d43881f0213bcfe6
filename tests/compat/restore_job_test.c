/* Fixed samples of what restores of buckets, images and projects store keep their meaning. */
#include "compute/backup/private.h"
#include "proto/object.pb-c.h"
#include "proto/protection.pb-c.h"
#include "tests/lib/test.h"

#define RESTORE_BYTES                                                                                        \
    "\062\011restoring\322\005\006bucket\362\005\022\100\007Z\001ap\001z\002ab\362\001\004next"
#define ENCRYPTION_BYTES "\010\003\322\005\020abcdefghijklmnop\332\005\006photos"
#define DAMAGED_BYTES "\062\005error\070\004\102\007damaged\122\001v"
#define IMAGE_BYTES "\012\001i\322\005\010\032\006golden"

static void job__resumes_at_its_page_and_is_no_work_for_an_older_release(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__RecoveryRestore *restore = RECORD_UNPACK(&arena, rs__recovery_restore, SLICE(RESTORE_BYTES));
    assert_true(restore_is_running(restore) && restore->stage == STAGE(DONE) &&
                restore->step == IN_PLACE(DONE));
    assert_string_equal(restore->source_type, "bucket");
    assert_string_equal(restore->job->prefix, "a");
    assert_string_equal(restore->job->pending[0], "next");
    assert_true(restore->job->delete_extra && restore->job->position == 7);
    assert_true(slice_is(pb_slice(restore->job->last_name), "ab"));
    arena_done(&arena);
}

static void restore__that_met_damage_has_failed_and_is_not_cleaned_up(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__RecoveryRestore *restore = RECORD_UNPACK(&arena, rs__recovery_restore, SLICE(DAMAGED_BYTES));
    assert_true(!restore_is_running(restore) && restore->stage == STAGE(SAVING));
    assert_string_equal(restore->fail_reason, "damaged");
    assert_string_equal(restore->volume_ids[0], "v");
    arena_done(&arena);
}

static void records__name_the_first_container_and_the_image(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__Encryption *e = RECORD_UNPACK(&arena, rs__encryption, SLICE(ENCRYPTION_BYTES));
    assert_true(slice_is(pb_slice(e->bound_container), "abcdefghijklmnop"));
    assert_true(slice_is(pb_slice(e->bound_bucket), "photos"));
    assert_string_equal(RECORD_UNPACK(&arena, rs__protected_image, SLICE(IMAGE_BYTES))->description->name,
                        "golden");
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(job__resumes_at_its_page_and_is_no_work_for_an_older_release),
        cmocka_unit_test(restore__that_met_damage_has_failed_and_is_not_cleaned_up),
        cmocka_unit_test(records__name_the_first_container_and_the_image),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
