/* The progress of a fill never falls, although each attempt begins at the first damaged part. */
#define lazy_record_change(...) fake_record_change(__VA_ARGS__)
#include "proxy/block/api/lazy_fill.c" // NOLINT(bugprone-suspicious-include)
#include "tests/lib/test.h"

static Rs__CinderLazyRestore stored = RS__CINDER_LAZY_RESTORE__INIT;

int fake_record_change(struct cinder *cinder, const char *disk_id,
                       void (*change)(Rs__CinderLazyRestore *record, void *arg), void *arg)
{
    (void)cinder, (void)disk_id;
    change(&stored, arg);
    return 0;
}

static void progress__outlasts_an_attempt(void **state)
{
    Rs__CinderLazyRestore found = stored;
    struct fill first = {.lazy = &found, .part = 3, .damage.code = -E_CORRUPT};

    (void)state;
    pass_damage(&first);
    assert_int_equal(stored.done_bytes, 3 * BACKUP_PART);
    found = stored;
    struct fill second = {.lazy = &found};
    set_progress(&stored, &second);
    assert_int_equal(stored.done_bytes, 3 * BACKUP_PART);
    second.part = 4;
    set_progress(&stored, &second);
    assert_int_equal(stored.done_bytes, 4 * BACKUP_PART);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(progress__outlasts_an_attempt)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
