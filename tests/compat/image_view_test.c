/* Fixed samples of the image records in docs/formats/disk.md keep their meaning. */
#include "compute/image/private.h"
#include "tests/lib/test.h"

#define COPY "\242\1\6\n\1s\22\1d"
#define VHDX "B\4vhdxJ\4bare" COPY
#define VIEW_ERROR "\332\1\2no"
#define VIEW_FINAL "\350\1\1"

static bool is_unpacked(struct slice record)
{
    Rs__GlanceImage *image = rs__glance_image__unpack(NULL, record.size, record.data);

    assert_non_null(image);
    bool comes = glance_view_comes(image);
    rs__glance_image__free_unpacked(image, NULL);
    return comes;
}

static void view_error__is_tried_again_unless_it_is_final(void **state)
{
    (void)state;
    assert_true(is_unpacked(SLICE(VHDX VIEW_ERROR)));
    assert_false(is_unpacked(SLICE(VHDX VIEW_ERROR VIEW_FINAL)));
    assert_false(is_unpacked(SLICE("B\3rawJ\4bare" COPY)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(view_error__is_tried_again_unless_it_is_final)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
