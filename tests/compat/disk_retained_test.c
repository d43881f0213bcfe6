/* What a virtual disk's head says about the cleaner's pending work, as release 0.5 stores it. */
#include "base/slice.h"
#include "proto/disk.pb-c.h"
#include "tests/lib/test.h"

static void head__holds_the_charges_of_snapshots_and_unfinished_work(void **state)
{
    struct slice sample =
        SLICE("\222\1\6\240\1\11\250\1\1\360\1\1\372\1\13\5\377\377\377\377\377\377\377\377\377\1\200\2\7");
    Rs__DiskHead *head = rs__disk_head__unpack(NULL, sample.size, sample.data);

    (void)state;
    assert_int_equal(head->usage->leftovers_from, 9);
    assert_true(head->usage->wants_checkpoint);
    assert_true(head->retained_known);
    assert_int_equal(head->n_retained, 2);
    assert_int_equal(head->retained[0], 5);
    assert_true(head->retained[1] == UINT64_MAX);
    assert_int_equal(head->released, 7);
    rs__disk_head__free_unpacked(head, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(head__holds_the_charges_of_snapshots_and_unfinished_work)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
