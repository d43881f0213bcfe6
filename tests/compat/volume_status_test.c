/* Fixed samples of a volume's status (docs/formats/volume-status.md) keep their meaning. */
#include "proxy/block/api/private.h"
#include "proxy/block/api/servers.h"
#include "tests/lib/test.h"

#define SIZE_2 "\060\002"
#define NEW_SIZE_2 "\260\001\002"

static struct cinder_growth knows_one_gib(void *ctx, const char *id, int64_t gib, const char *request_id)
{
    (void)ctx, (void)id, (void)gib, (void)request_id;
    return (struct cinder_growth){.known_gib = 1};
}

static void expect(struct slice bytes, bool busy, int64_t shown_gib, const char *afterwards)
{
    static const struct cinder_servers servers = {.growth = knows_one_gib};
    static const struct cinder cinder = {.servers = &servers};
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    Rs__CinderVolume *volume = RECORD_UNPACK(&arena, rs__cinder_volume, bytes);
    assert_int_equal(cinder_status_is_busy(volume), busy);
    assert_int_equal(cinder_shown_size(&cinder, volume), shown_gib);
    cinder_status_end(&cinder.rest.mirror, volume);
    assert_string_equal(volume->status, afterwards);
    arena_done(&arena);
}

static void extension__waits_for_guests_only_with_a_new_size(void **state)
{
    (void)state;
    expect(SLICE(SIZE_2 "\072\011extending" NEW_SIZE_2), true, 1, "available");
    expect(SLICE(SIZE_2 "\072\017error_extending" NEW_SIZE_2), false, 1, "available");
    expect(SLICE(SIZE_2 "\072\011extending"), false, 2, "available");
    expect(SLICE(SIZE_2 "\072\017error_extending"), false, 2, "available");
}

static void previous_status__counts_only_as_an_error_of_the_data(void **state)
{
    (void)state;
    expect(SLICE(SIZE_2 "\072\012backing-up\102\006in-use"), true, 2, "available");
    expect(SLICE(SIZE_2 "\072\020restoring-backup\102\017error_restoring"), true, 2, "error_restoring");
    expect(SLICE(SIZE_2 "\072\010deleting\102\005error\250\001\003"), true, 2, "error");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(extension__waits_for_guests_only_with_a_new_size),
        cmocka_unit_test(previous_status__counts_only_as_an_error_of_the_data),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
