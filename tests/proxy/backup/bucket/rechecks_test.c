/* Which changes make a backup look at the segments of an unchanged manifest again. */
#include <stdio.h>

#include "proxy/backup/bucket/saving.h"
#include "proxy/backup/bucket/segments.h"
#include "tests/lib/test.h"

enum { OTHERS = 100 };

static void rechecks__only_for_a_watched_container(void **state)
{
    uint64_t changed[OTHERS + 1], watched = bucket_name_bits(SLICE("dumps_segments"));
    struct bucket_saver saver = {.kms = (struct kms *)changed, .changed = changed, .changed_count = OTHERS};
    const struct saving saving = {.saver = &saver};
    char name[16];

    (void)state;
    for (int i = 0; i < OTHERS; i++) {
        snprintf(name, sizeof name, "busy-%d", i);
        changed[i] = bucket_name_bits(slice_str(name));
    }
    assert_false(saving_rechecks(&saving, watched));
    changed[saver.changed_count++] = watched;
    assert_true(saving_rechecks(&saving, watched));
    changed[OTHERS] = 0;
    assert_true(saving_rechecks(&saving, watched));
    assert_false(saving_rechecks(&saving, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(rechecks__only_for_a_watched_container)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
