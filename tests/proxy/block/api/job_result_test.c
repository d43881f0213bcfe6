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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(job__fails_also_on_a_busy_disk),
                                       cmocka_unit_test(deletion__leaves_an_open_volume_usable)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
