/* Fixed samples of the jobs on objects and of a project's removal keep their meaning. */
#include "base/record.h"
#include "proto/object_job.pb-c.h"
#include "proto/project_removal.pb-c.h"
#include "tests/lib/test.h"

static const char job_bytes[] =
    "\012\001j\022\001p\032\021\012\001u\020\002\032\001a\040\005\052\003\072\072\061\060\001\040\004\052\003"
    "box\062\020ab"
    "cdefghijklmnop\072\002a\057B\002b\057P\001i\011\000\000\000\000\000\000\000p\007x"
    "\003";
static const char removal_bytes[] = "\012\001p\020\002\032\004held";

static void records__keep_their_action_state_and_caller(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__ObjectJob *job =
        RECORD_UNPACK(&arena, rs__object_job, slice_of(job_bytes, sizeof job_bytes - 1));
    assert_true(job->action == RS__OBJECT_JOB__ACTION__RENAME_FOLDER &&
                job->state == RS__OBJECT_JOB__STATE__RUNNING);
    assert_true(job->newest_us == 9 && job->total == 7 && job->done == 3);
    assert_true(slice_is(pb_slice(job->bucket_id), "abcdefghijklmnop"));
    assert_string_equal(job->bucket, "box");
    assert_string_equal(job->name, "a/");
    assert_string_equal(job->to, "b/");
    assert_string_equal(job->caller->user_id, "u");
    assert_string_equal(job->caller->address, "::1");
    assert_true(job->caller->via == 2 && job->caller->issued_us == 5 && job->caller->secure);
    const Rs__ProjectRemoval *removal =
        RECORD_UNPACK(&arena, rs__project_removal, slice_of(removal_bytes, sizeof removal_bytes - 1));
    assert_true(removal->state == RS__PROJECT_REMOVAL__STATE__REFUSED && removal->n_obstacles == 1);
    assert_string_equal(removal->project_id, "p");
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(records__keep_their_action_state_and_caller)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
