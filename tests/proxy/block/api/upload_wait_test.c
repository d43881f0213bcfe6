/* An upload that has waited for a lazy disk begins anew, so that it has all its attempts. */
#define cinder_image_create fake_image_create
#define cinder_lazy_check fake_lazy_check
#define rest_inside(...) fake_inside(__VA_ARGS__)
#include "proxy/block/api/work.c" // NOLINT(bugprone-suspicious-include)
#include "tests/lib/test.h"

static char image_id[] = "i";
static Rs__CinderVolume volume;
static struct world {
    int lazy, image, store; /* What each answers. */
    int made, fills;
} world;

int fake_image_create(struct cinder *cinder, const Rs__CinderVolume *v)
{
    (void)cinder, (void)v;
    world.made++;
    return 0;
}

int fake_lazy_check(const struct cinder *cinder, const char *disk_id, struct error *why)
{
    (void)cinder, (void)disk_id, (void)why;
    return world.lazy;
}

int fake_inside(struct rest *rest, const struct rest_inside *inside, int (*handler)(struct rest_call *),
                struct error *err)
{
    (void)rest, (void)inside, (void)err;
    if (world.store == 0)
        volume.copied_for = handler == begin_wait ? image_id : "";
    return world.store;
}

static int find_image(void *ctx, const char *id, const char *policy, struct disk_id *ret, struct error *err)
{
    (void)ctx, (void)id, (void)policy, (void)ret, (void)err;
    return world.image;
}

static int fail_fill(void *ctx, const char *id, const struct disk_id *disk, int64_t deadline,
                     struct error *err)
{
    (void)ctx, (void)id, (void)disk, (void)deadline, (void)err;
    world.fills++;
    return -E_UNAVAILABLE;
}

static int attempt(void)
{
    static struct cinder_images images = {.disk = find_image, .fill = fail_fill};
    static struct cinder cinder = {.images = &images};

    return upload(&cinder, &volume, TASK_FOREVER, NULL);
}

static int wait_for_the_fill(void **state)
{
    static Rs__CinderUpload wanted = {.image_id = image_id};

    (void)state;
    volume = (Rs__CinderVolume)RS__CINDER_VOLUME__INIT;
    volume.id = "00000000-0000-4000-8000-000000000001";
    volume.upload = &wanted;
    world = (struct world){.lazy = -EAGAIN, .image = -EAGAIN};
    for (int i = 0; i <= CINDER_TRIES_MAX; i++)
        assert_int_equal(attempt(), -EAGAIN);
    world.lazy = 0;
    return 0;
}

static void upload__begins_anew_before_it_can_fail(void **state)
{
    (void)state;
    world.store = -E_UNAVAILABLE;
    assert_int_equal(attempt(), -EAGAIN);
    world.store = 0;
    assert_int_equal(attempt(), WAIT_ENDED);
    assert_int_equal(world.fills, 0);
    assert_int_equal(attempt(), -E_UNAVAILABLE);
}

static void upload__makes_no_deleted_image_again(void **state)
{
    (void)state;
    world.image = -ENOENT;
    assert_int_equal(attempt(), 0);
    assert_int_equal(world.made, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(upload__begins_anew_before_it_can_fail, wait_for_the_fill),
        cmocka_unit_test_setup(upload__makes_no_deleted_image_again, wait_for_the_fill)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
