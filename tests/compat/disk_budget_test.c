/* The write budget in a virtual disk's head, as release 0.5 stores it. */
#include "base/slice.h"
#include "proto/disk.pb-c.h"
#include "tests/lib/test.h"

static void head__holds_an_overdrawn_budget(void **state)
{
    struct slice sample = SLICE("\222\1\4\10\1\110\5");
    Rs__DiskHead *head = rs__disk_head__unpack(NULL, sample.size, sample.data);

    (void)state;
    assert_int_equal(head->usage->needed, 1);
    assert_int_equal(head->usage->budget, -3);
    rs__disk_head__free_unpacked(head, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(head__holds_an_overdrawn_budget)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
