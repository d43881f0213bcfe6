/* No failure of a volume's job ends as its success does. */
#include "proxy/block/api/work.c" // NOLINT(bugprone-suspicious-include)
#include "tests/lib/test.h"

static const char *status_after(Rs__CinderJob job, int rc)
{
    static const struct mirror mirror;
    Rs__CinderVolume volume = RS__CINDER_VOLUME__INIT;
    struct cinder_message why;

    volume.job = job;
    struct result result = result_of(&volume, rc, &why);
    assert_non_null(result.why);
    assert_false(result.gone);
    finish_volume(&mirror, &volume, &result);
    return volume.status;
}

static void job__fails_also_on_a_busy_disk(void **state)
{
    static const int failures[] = {-EBUSY, -ENOENT, -E_UNAVAILABLE};

    (void)state;
    for (size_t i = 0; i < REST_COUNT(failures); i++) {
        assert_string_equal(status_after(RS__CINDER_JOB__CINDER_CREATE, failures[i]), "error");
        assert_string_equal(status_after(RS__CINDER_JOB__CINDER_REVERT, failures[i]), "error");
        assert_string_equal(status_after(RS__CINDER_JOB__CINDER_REIMAGE, failures[i]), "error");
        assert_string_equal(status_after(RS__CINDER_JOB__CINDER_EXTEND, failures[i]), "error_extending");
    }
}

static void deletion__leaves_an_open_volume_usable(void **state)
{
    (void)state;
    assert_string_equal(status_after(RS__CINDER_JOB__CINDER_DELETE, -EBUSY), "available");
    assert_string_equal(status_after(RS__CINDER_JOB__CINDER_DELETE, -E_UNAVAILABLE), "error_deleting");
}

static void fail_to_delete(Rs__CinderVolume *volume, int rc)
{
    static const struct mirror mirror;
    struct cinder_message why;

    cinder_status_begin(volume, "deleting");
    volume->job = RS__CINDER_JOB__CINDER_DELETE;
    struct result result = result_of(volume, rc, &why);
    finish_volume(&mirror, volume, &result);
}

static void deletion__keeps_the_doubt_about_the_data(void **state)
{
    static const struct {
        char *status;
        Rs__CinderJob job;
        const char *afterwards;
    } cases[] = {{"error", RS__CINDER_JOB__CINDER_NOTHING, "error"},
                 {"restoring-backup", RS__CINDER_JOB__CINDER_NOTHING, "error_restoring"},
                 {"downloading", RS__CINDER_JOB__CINDER_REIMAGE, "error"},
                 {"reverting", RS__CINDER_JOB__CINDER_REVERT, "error"},
                 {"uploading", RS__CINDER_JOB__CINDER_UPLOAD, "available"},
                 {"error_extending", RS__CINDER_JOB__CINDER_NOTHING, "available"}};

    (void)state;
    for (size_t i = 0; i < REST_COUNT(cases); i++) {
        Rs__CinderVolume volume = RS__CINDER_VOLUME__INIT;

        volume.status = cases[i].status;
        volume.job = cases[i].job;
        fail_to_delete(&volume, -E_UNAVAILABLE);
        assert_string_equal(volume.status, "error_deleting");
        fail_to_delete(&volume, -EBUSY);
        assert_string_equal(volume.status, cases[i].afterwards);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(job__fails_also_on_a_busy_disk),
                                       cmocka_unit_test(deletion__leaves_an_open_volume_usable),
                                       cmocka_unit_test(deletion__keeps_the_doubt_about_the_data)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
