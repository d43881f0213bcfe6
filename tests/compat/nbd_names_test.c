/* Fixed samples of what decides about NBD names (docs/formats/nbd-names.md) and erasures (members.md). */
#include "proto/cluster.pb-c.h"
#include "proxy/block/api/attachment.h"
#include "tests/lib/test.h"

#define ID "11111111-2222-3333-4444-555555555555"
#define SHARED_NAME ID ".70ba287341940b1f6c85975004a5c77c" /* As release 0.5 signs it. */
#define VOLUME_RECORD "\012\044" ID "\022\001p"
#define ATTACHED "\312\002\001a"
#define CONNECTION "\362\013\011\012\001c\022\001h\032\001a"
#define SHARED_NAME_ENDED "\370\013\001"
#define OLD_ATTACHMENT "\012\001a\102\010attached"
#define HELD "\150\001"
#define OWN_NAME "\160\001"

enum { UPGRADED = 1, GOES_ON = 2, WAS_OPEN = 4 };

static bool is_upgraded(void *flags)
{
    return *(unsigned *)flags & UPGRADED;
}

static void put(struct mirror *mirror, const char *key, struct slice value)
{
    const struct control_entry entry = {.key = slice_str(key), .value = value, .mod_revision = 1};

    assert_int_equal(mirror_apply(mirror, &entry, false), 0);
}

static bool holds(const char *name, struct slice volume, struct slice attachment, unsigned flags)
{
    struct cinder cinder = {.options = {.nbd_secret = "secret",
                                        .nbd_was_open = flags & WAS_OPEN,
                                        .all_upgraded = is_upgraded,
                                        .ctx = &flags}};
    struct mirror *mirror = &cinder.rest.mirror;

    assert_int_equal(mirror_init(mirror, NULL, NULL, "cinder/", cinder_api.kinds, cinder_api.kind_count), 0);
    put(mirror, "cinder/volume/" ID, volume);
    put(mirror, "cinder/attachment/a", attachment);
    bool held = cinder_name_holds(&cinder, slice_str(name), flags & GOES_ON, &(bool){false});
    mirror_done(mirror);
    return held;
}

static void shared_name__lasts_as_long_as_an_attachment_of_0_5(void **state)
{
    const struct slice attached = SLICE(VOLUME_RECORD ATTACHED);

    (void)state;
    assert_true(holds(SHARED_NAME, attached, SLICE(OLD_ATTACHMENT), UPGRADED));
    assert_true(
        holds(SHARED_NAME, SLICE(VOLUME_RECORD ATTACHED SHARED_NAME_ENDED), SLICE(OLD_ATTACHMENT), UPGRADED));
    assert_false(holds(SHARED_NAME, attached, SLICE(OLD_ATTACHMENT HELD), UPGRADED));
    assert_false(holds(SHARED_NAME, attached, SLICE(OLD_ATTACHMENT OWN_NAME), UPGRADED));
    assert_false(holds(ID, attached, SLICE(OLD_ATTACHMENT), UPGRADED));
    assert_true(holds(ID, attached, SLICE(OLD_ATTACHMENT), UPGRADED | WAS_OPEN));
    assert_false(holds(ID, attached, SLICE(OLD_ATTACHMENT OWN_NAME), UPGRADED | WAS_OPEN));
}

static void shared_name__without_an_attachment_only_goes_on(void **state)
{
    const struct slice other = SLICE(OLD_ATTACHMENT), ended = SLICE(VOLUME_RECORD SHARED_NAME_ENDED);

    (void)state;
    assert_true(holds(SHARED_NAME, SLICE(VOLUME_RECORD), other, 0));
    assert_false(holds(SHARED_NAME, SLICE(VOLUME_RECORD), other, UPGRADED));
    assert_true(holds(SHARED_NAME, SLICE(VOLUME_RECORD), other, UPGRADED | GOES_ON));
    assert_false(holds(SHARED_NAME, ended, other, UPGRADED | GOES_ON));
}

static void records__keep_their_meaning(void **state)
{
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    const Rs__CinderVolume *volume =
        RECORD_UNPACK(&arena, rs__cinder_volume, SLICE(VOLUME_RECORD CONNECTION));
    assert_int_equal(volume->n_connections, 1);
    assert_string_equal(volume->connections[0]->id, "c");
    assert_string_equal(volume->connections[0]->client, "h");
    assert_string_equal(volume->connections[0]->attachment_id, "a");
    const Rs__ClusterDevice *drive =
        RECORD_UNPACK(&arena, rs__cluster_device, SLICE("\050\001\110\001\120\001\132\001w"));
    assert_true(drive->left && drive->erase && drive->erased);
    assert_string_equal(drive->free_space_kept, "w");
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shared_name__lasts_as_long_as_an_attachment_of_0_5),
        cmocka_unit_test(shared_name__without_an_attachment_only_goes_on),
        cmocka_unit_test(records__keep_their_meaning),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
