/* tests/compute/server/life_kill_test.c - agents are killed at each call of what they stand on, before it did its work and after.
 *
 * Whatever they had begun must come to the same end after a restart, and nothing may be left of a server that was deleted. */
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "tests/lib/fake_world.h"
#include "tests/lib/test.h"

enum { JOBS_MAX = 4, CALLS_MAX = 600 };

/* A server is made on host1, goes through these, and is deleted. */
struct story {
    struct { Rs__NovaJob job; void (*edit)(Rs__NovaServer *s); const char *vm_state; int power; } jobs[JOBS_MAX];
    const char *hosts[JOBS_MAX];   /* Where it is after each; none: there is only host1. */
    size_t      disks[JOBS_MAX];   /* That it has then; 0: all three. */
    bool        spares_first;
};

/* Record, guest, ports, volume and Placement say the same. */
static void assert_whole(const char *host, size_t disks)
{
    const Rs__NovaServer    *s = server(SERVER_ID(1));
    const struct fake_thing *guest = fake_find(FAKE_GUEST, s->id);

    assert_string_equal(s->host, host);
    assert_string_equal(guest->host, host);
    assert_int_equal(guest->state, GUEST_RUNNING);
    assert_int_equal(s->n_disks, disks);
    assert_int_equal(guest->exports, disks);
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, disks == 3 ? "in-use" : "available");
    for (size_t i = 0; i < s->n_nics; i++)
        assert_string_equal(fake_find(FAKE_PORT, s->nics[i]->port_id)->host, host);
    assert_int_equal(used_by(host), s->flavor->ram);
    assert_int_equal(used_by("host1") + used_by("host2"), s->flavor->ram);
}

static void go_through(const struct story *story)
{
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    if (story->hosts[0])
        world.second = start("host2", world.process->control);
    for (int i = 0; i < JOBS_MAX && story->jobs[i].vm_state; i++) {
        request(ask, (struct request) { .id = SERVER_ID(1), .job = story->jobs[i].job, .edit = story->jobs[i].edit });
        settle(SERVER_ID(1));
        assert_state(SERVER_ID(1), story->jobs[i].vm_state, story->jobs[i].power);
        if (strcmp(story->jobs[i].vm_state, "active") == 0)
            assert_whole(story->hosts[i] ? story->hosts[i] : "host1", story->disks[i] ? story->disks[i] : 3);
        if (story->jobs[i].job == RS__NOVA_JOB__NOVA_MIGRATE_LIVE || story->jobs[i].job == RS__NOVA_JOB__NOVA_NOTHING)
            assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 1);
    }
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_DELETE });
    settle(SERVER_ID(1));
}

static void tell(const struct story *story)
{
    bool killed = true;

    for (uint32_t n = 1; killed; n++) {
        prepare();
        fake.kill_at = n;
        world.spares_first = story->spares_first;
        go_through(story);
        killed = fake.kill_at == 0;   /* Else there were not so many calls. */
        fake.kill_at = 0;
        assert_nothing_left();
        close_world();
        assert_true(killed ? n < CALLS_MAX : n > 20);
    }
}

/* --- One host. --- */

static void bigger(Rs__NovaServer *s)
{
    static Rs__NovaFlavorCopy big = RS__NOVA_FLAVOR_COPY__INIT;

    big.id = "2";
    big.vcpus = 2;
    big.ram = 1024;
    big.disk = 2;
    s->new_flavor = &big;
    s->migration_id = "migration";
    s->target_host = "";
}

static void other_image(Rs__NovaServer *s) { s->job_image = IMAGE_ID; }

static void build__killed_anywhere_ends_the_same(void **state)
{
    (void)state;
    tell(&(struct story) { 0 });
}

static void rebuild__killed_anywhere_ends_the_same(void **state)
{
    (void)state;
    tell(&(struct story) { .jobs = { { RS__NOVA_JOB__NOVA_REBUILD, other_image, "active", GUEST_RUNNING },
                                     { RS__NOVA_JOB__NOVA_RESCUE, NULL, "rescued", GUEST_RUNNING },
                                     { RS__NOVA_JOB__NOVA_UNRESCUE, NULL, "active", GUEST_RUNNING },
                                     { RS__NOVA_JOB__NOVA_REBUILD, other_image_of_volume, "active", GUEST_RUNNING } } });
}

static void shelve__killed_anywhere_ends_the_same(void **state)
{
    (void)state;
    tell(&(struct story) { .jobs = { { RS__NOVA_JOB__NOVA_SHELVE, NULL, "shelved_offloaded", GUEST_OFF },
                                     { RS__NOVA_JOB__NOVA_UNSHELVE, NULL, "active", GUEST_RUNNING } } });
}

static void resize__killed_anywhere_ends_the_same(void **state)
{
    (void)state;
    tell(&(struct story) { .jobs = { { RS__NOVA_JOB__NOVA_RESIZE, bigger, "resized", GUEST_RUNNING },
                                     { RS__NOVA_JOB__NOVA_REVERT, NULL, "active", GUEST_RUNNING },
                                     { RS__NOVA_JOB__NOVA_RESIZE, bigger, "resized", GUEST_RUNNING },
                                     { RS__NOVA_JOB__NOVA_CONFIRM, NULL, "active", GUEST_RUNNING } } });
}

static void attach__killed_anywhere_ends_the_same(void **state)
{
    (void)state;
    tell(&(struct story) { .jobs = { { RS__NOVA_JOB__NOVA_NOTHING, leaves, "active", GUEST_RUNNING },
                                     { RS__NOVA_JOB__NOVA_NOTHING, comes, "active", GUEST_RUNNING } },
                           .disks = { 2, 3 } });
}

/* --- Two: both are killed, or only host2, which is the target first and then the source. --- */

static void migrate_live__killed_anywhere_ends_the_same(void **state)
{
    (void)state;
    for (int one = 0; one < 2; one++)
        tell(&(struct story) { .jobs = { { RS__NOVA_JOB__NOVA_MIGRATE_LIVE, moves, "active", GUEST_RUNNING },
                                         { RS__NOVA_JOB__NOVA_MIGRATE_LIVE, moves, "active", GUEST_RUNNING } },
                               .hosts = { "host2", "host1" }, .spares_first = one });
}

static void migrate_cold__killed_anywhere_ends_the_same(void **state)
{
    (void)state;
    for (int one = 0; one < 2; one++)
        tell(&(struct story) { .jobs = { { RS__NOVA_JOB__NOVA_RESIZE, moves, "resized", GUEST_RUNNING },
                                         { RS__NOVA_JOB__NOVA_REVERT, NULL, "active", GUEST_RUNNING },
                                         { RS__NOVA_JOB__NOVA_RESIZE, moves, "resized", GUEST_RUNNING },
                                         { RS__NOVA_JOB__NOVA_CONFIRM, NULL, "active", GUEST_RUNNING } },
                               .hosts = { "host2", "host1", "host2", "host2" }, .spares_first = one });
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(build__killed_anywhere_ends_the_same),
        cmocka_unit_test(rebuild__killed_anywhere_ends_the_same),
        cmocka_unit_test(shelve__killed_anywhere_ends_the_same),
        cmocka_unit_test(resize__killed_anywhere_ends_the_same),
        cmocka_unit_test(attach__killed_anywhere_ends_the_same),
        cmocka_unit_test(migrate_live__killed_anywhere_ends_the_same),
        cmocka_unit_test(migrate_cold__killed_anywhere_ends_the_same),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
