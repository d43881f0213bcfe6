/* tests/compute/server/life_test.c - what makes servers so, on virtual time, over a ledger instead of a hypervisor (tests/lib/fake_world.h). */
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/progress.h"
#include "tests/lib/fake_world.h"
#include "tests/lib/test.h"

/* --- From nothing to nothing. --- */

static void build__runs_with_all_that_it_has(void)
{
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    const struct fake_thing *g = fake_find(FAKE_GUEST, SERVER_ID(1));
    assert_int_equal(g->exports, 3);
    assert_int_equal(g->nics, 2);
    assert_string_equal(fake_find(FAKE_DISK, ROOT_ID)->of, IMAGE_ID);
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "in-use");
    assert_string_equal(server(SERVER_ID(1))->disks[1]->device, "/dev/vdb");
    assert_int_equal(used_by("host1"), 512);
    const struct mirror_record *action = mirror_get(&world.process->nova.rest.mirror, ACTION, SERVER_ID(1) "/req-1");
    assert_int_equal(ACTION_OF(action)->n_events, 1);
    assert_string_equal(ACTION_OF(action)->events[0]->result, "Success");
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_DELETE });
    settle(SERVER_ID(1));
    assert_nothing_left();
}

static void put_firmware(void *arg)
{
    assert_int_equal(control_put(world.process->control, SLICE("nova-firmware/" SERVER_ID(1)), SLICE("state"), NULL), 0);
    ((struct request *)arg)->made = ((struct request *)arg)->done = true;
}

static void expect_no_firmware(void *arg)
{
    assert_int_equal(control_delete(world.process->control, SLICE("nova-firmware/" SERVER_ID(1)), NULL), -ENOENT);
    ((struct request *)arg)->made = ((struct request *)arg)->done = true;
}

static void delete__takes_the_firmware_state_along(void)
{
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    request(put_firmware, (struct request) { 0 });
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_DELETE });
    settle(SERVER_ID(1));
    request(expect_no_firmware, (struct request) { 0 });
}

/* The same volume, with what is in the image. */
static void rebuild__fills_the_volume_it_boots_from(void)
{
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_REBUILD, .edit = other_image_of_volume });
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->of, IMAGE_ID);
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "in-use");
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->exports, 3);
    fake.fails = -EINVAL;
    fake.fails_in = "cinder_volume_refill";
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_REBUILD, .edit = other_image_of_volume });
    settle(SERVER_ID(1));
    assert_string_equal(server(SERVER_ID(1))->vm_state, "error");
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_DELETE });
    settle(SERVER_ID(1));
    assert_nothing_left();
}

static void shelve__what_cannot_come_back_stays(void)
{
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_SHELVE });
    settle(SERVER_ID(1));
    assert_int_equal(used_by("host1"), 0);
    fake.fails = -EINVAL;
    fake.fails_in = "disk_create";
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_UNSHELVE });
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "shelved_offloaded", GUEST_OFF);
    assert_string_equal(server(SERVER_ID(1))->host, "");
    assert_int_equal(used_by("host1"), 0);
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_UNSHELVE });
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
}

/* --- Two hosts. --- */

static void plain(Rs__NovaServer *s) { (void)s; }

static const char *host_of(const char *id) { return server(id)->host; }

static void moves__between_hosts(void)
{
    char first[32];

    world.second = start("host2", world.process->control);
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    snprintf(first, sizeof first, "%s", host_of(SERVER_ID(1)));
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_MIGRATE_LIVE, .edit = moves });
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_string_not_equal(host_of(SERVER_ID(1)), first);
    assert_string_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->host, host_of(SERVER_ID(1)));
    assert_string_equal(fake_find(FAKE_PORT, "port0")->host, host_of(SERVER_ID(1)));
    assert_int_equal(used_by(first), 0);
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_RESIZE, .edit = moves });   /* A cold migration. */
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "resized", GUEST_RUNNING);
    assert_string_equal(host_of(SERVER_ID(1)), first);
    assert_int_equal(used_by("host1") + used_by("host2"), 1024);   /* Both, until it is confirmed. */
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_REVERT });
    settle(SERVER_ID(1));
    assert_string_not_equal(host_of(SERVER_ID(1)), first);
    assert_int_equal(used_by("host1") + used_by("host2"), 512);
    fake.fails = -EIO;   /* It stays where it is, and runs. */
    fake.fails_in = "guest_migrate";
    snprintf(first, sizeof first, "%s", host_of(SERVER_ID(1)));
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_MIGRATE_LIVE, .edit = moves });
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_string_equal(host_of(SERVER_ID(1)), first);
    assert_int_equal(used_by(first), 512);
    uint32_t boots = fake_find(FAKE_GUEST, SERVER_ID(1))->boots;
    fake.fails = -E_UNAVAILABLE;   /* It has left all the same, and the target has the only copy. */
    fake.fails_in = "guest_migrate's reply";
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_MIGRATE_LIVE, .edit = moves });
    settle(SERVER_ID(1));
    fake.fails = 0;
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_string_not_equal(host_of(SERVER_ID(1)), first);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, boots);
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_DELETE });
    settle(SERVER_ID(1));
    assert_nothing_left();
}

/* What an admin wants of the migration of a server; 'job' says it. */
static void wish(void *arg)
{
    struct request   *r = arg;
    struct mirror    *mirror = &world.process->nova.rest.mirror;
    struct arena      arena;
    Rs__NovaMigration m = RS__NOVA_MIGRATION__INIT;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn *txn = arena_new(&arena, struct txn);
    m.id = "migration";
    m.server_id = (char *)(uintptr_t)r->id;
    m.status = "running";
    m.wish = (Rs__NovaWish)r->job;
    txn_begin(txn, mirror, &arena);
    txn_put(txn, &m.base, "migration/%s/%s", r->id, m.id);
    r->made = txn_commit(txn) == 0;
    r->done = true;
    arena_done(&arena);
}

static const Rs__NovaMigration *migration(void)
{
    return MIGRATION_OF(mirror_get(&world.process->nova.rest.mirror, MIGRATION, SERVER_ID(1) "/migration"));
}

static void moves__as_admins_want(void)
{
    static const struct { Rs__NovaWish before, then; bool goes; const char *status; } cases[] = {
        { RS__NOVA_WISH__NOVA_GO_ON, RS__NOVA_WISH__NOVA_ABORT, false, "cancelled" },
        { RS__NOVA_WISH__NOVA_ABORT, RS__NOVA_WISH__NOVA_ABORT, false, "cancelled" },   /* Before it was begun. */
        { RS__NOVA_WISH__NOVA_GO_ON, RS__NOVA_WISH__NOVA_FORCE, true, "completed" },
    };
    char first[32];

    world.second = start("host2", world.process->control);
    fake.slow = true;
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        snprintf(first, sizeof first, "%s", host_of(SERVER_ID(1)));
        request(wish, (struct request) { .id = SERVER_ID(1), .job = (Rs__NovaJob)cases[i].before });
        request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_MIGRATE_LIVE, .edit = moves });
        if (cases[i].before == RS__NOVA_WISH__NOVA_GO_ON) {
            sim_run_until(&world.sim, world.sim.now + 10 * NS_PER_S);
            assert_int_equal(server(SERVER_ID(1))->job, RS__NOVA_JOB__NOVA_MIGRATE_LIVE);
            assert_int_equal(migration()->memory_left, 30);
            request(wish, (struct request) { .id = SERVER_ID(1), .job = (Rs__NovaJob)cases[i].then });
        }
        settle(SERVER_ID(1));
        assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
        assert_string_equal(migration()->status, cases[i].status);
        assert_int_equal(strcmp(host_of(SERVER_ID(1)), first) != 0, cases[i].goes);
        assert_int_equal(used_by("host1") + used_by("host2"), 512);
    }
}

static void moves__not_after_the_source_lost_power(void)
{
    fake.slow = true;
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    world.second = start("host2", world.process->control);
    request(wish, (struct request) { .id = SERVER_ID(1), .job = (Rs__NovaJob)RS__NOVA_WISH__NOVA_GO_ON });
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_MIGRATE_LIVE, .edit = moves });
    sim_run_until(&world.sim, world.sim.now + 10 * NS_PER_S);
    fake.move = FAKE_STAYS;
    fake.kill(fake.ctx);
    fake_find(FAKE_GUEST, SERVER_ID(1))->state = GUEST_OFF;
    settle(SERVER_ID(1));
    sim_run_until(&world.sim, world.sim.now + 10 * NS_PER_S);
    assert_string_equal(host_of(SERVER_ID(1)), "host1");
    assert_string_equal(migration()->status, "error");
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 2);
    assert_int_equal(used_by("host2"), 0);
}

static void build__another_host_tries(void)
{
    static const char *const ids[] = { SERVER_ID(1), SERVER_ID(2), SERVER_ID(3), SERVER_ID(4) };

    world.second = start("host2", world.process->control);
    fake.broken = "host1";
    for (int i = 0; i < 4; i++) {
        request(create, (struct request) { .id = ids[i], .edit = plain });
        settle(ids[i]);
        assert_state(ids[i], "active", GUEST_RUNNING);
        assert_string_equal(host_of(ids[i]), "host2");
        assert_int_equal(server(ids[i])->n_tried_hosts, 0);
    }
    assert_int_equal(used_by("host1"), 0);
    assert_int_equal(used_by("host2"), 2048);
    fake.broken = "host2";   /* That the other one was broken before is forgotten. */
    request(create, (struct request) { .id = SERVER_ID(5), .edit = plain });
    settle(SERVER_ID(5));
    assert_string_equal(host_of(SERVER_ID(5)), "host1");
}

static void host_ends(void *arg)
{
    (void)arg;
    nova_host_stop(&world.process->nova);
}

static void evacuate__from_a_host_that_is_gone(void)
{
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    world.second = start("host2", world.process->control);
    spawn(&world.process->env.env, host_ends, NULL);   /* Its guest runs on. */
    sim_run_until(&world.sim, world.sim.now + 2 * SERVER_DEAD_S * NS_PER_S);
    fake_find(FAKE_GUEST, SERVER_ID(1))->state = GUEST_OFF;
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_EVACUATE, .edit = moves });
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_string_equal(host_of(SERVER_ID(1)), "host2");
    assert_int_equal(used_by("host1"), 0);
}

static void evacuate__does_not_wake_what_a_migration_left(void)
{
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    world.second = start("host2", world.process->control);
    spawn(&world.process->env.env, host_ends, NULL);
    struct fake_thing *left = fake_find(FAKE_GUEST, SERVER_ID(1));
    snprintf(left->host, sizeof left->host, "host2");
    left->state = GUEST_PAUSED;
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_EVACUATE, .edit = moves });
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 2);
}

static void build__deleted_on_the_way(void **state)
{
    (void)state;
    for (uint32_t ms = 0; ms < 40; ms += 3) {
        prepare();
        request(create, (struct request) { .id = SERVER_ID(1) });
        sim_run_until(&world.sim, world.sim.now + ms * NS_PER_MS);
        request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_DELETE });
        settle(SERVER_ID(1));
        assert_null(server(SERVER_ID(1)));
        assert_nothing_left();
        close_world();
    }
}

static void build__what_cannot_be_is_an_error(void)
{
    fake.fails = -EINVAL;
    fake.fails_in = "disk_create";
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "error", 0);
    assert_string_equal(server(SERVER_ID(1))->fault->message, "disk_create fails");
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_DELETE });
    settle(SERVER_ID(1));
    assert_nothing_left();
    fake.fails = -E_UNAVAILABLE;   /* What may pass is tried again. */
    request(create, (struct request) { .id = SERVER_ID(2) });
    settle(SERVER_ID(2));
    assert_state(SERVER_ID(2), "active", GUEST_RUNNING);
}

/* --- Hosts. --- */

static void schedule__never_promises_twice(void)
{
    char ids[10][UUID_TEXT_MAX];
    int  active = 0;

    flavor.ram = 1000;   /* Four fit. */
    for (int i = 0; i < 10; i++) {
        snprintf(ids[i], sizeof ids[i], "00000000-0000-4000-8000-00000000000%d", i);
        request(create, (struct request) { .id = ids[i], .edit = plain });
    }
    for (int i = 0; i < 10; i++) {
        settle(ids[i]);
        active += strcmp(server(ids[i])->vm_state, "active") == 0;
        if (strcmp(server(ids[i])->vm_state, "error") == 0)
            assert_memory_equal(server(ids[i])->fault->message, "No valid host was found.", 24);
    }
    assert_int_equal(active, 4);
    assert_int_equal(used_by("host1"), 4000);
    for (int i = 0; i < 10; i++) {   /* Those without a host can be deleted, too. */
        request(ask, (struct request) { .id = ids[i], .job = RS__NOVA_JOB__NOVA_DELETE });
        settle(ids[i]);
        assert_null(server(ids[i]));
    }
    assert_int_equal(used_by("host1"), 0);
}

/* --- Jobs of a server that runs. --- */

static void jobs__change_what_clients_see(void)
{
    static const struct { Rs__NovaJob job; const char *vm_state; int power; enum guest_state guest; } steps[] = {
        { RS__NOVA_JOB__NOVA_STOP, "stopped", 4, GUEST_OFF }, { RS__NOVA_JOB__NOVA_START, "active", 1, GUEST_RUNNING },
        { RS__NOVA_JOB__NOVA_PAUSE, "paused", 3, GUEST_PAUSED }, { RS__NOVA_JOB__NOVA_UNPAUSE, "active", 1, GUEST_RUNNING },
        { RS__NOVA_JOB__NOVA_SUSPEND, "suspended", 4, GUEST_SAVED }, { RS__NOVA_JOB__NOVA_RESUME, "active", 1, GUEST_RUNNING },
        { RS__NOVA_JOB__NOVA_REBOOT, "active", 1, GUEST_RUNNING },
    };

    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        request(ask, (struct request) { .id = SERVER_ID(1), .job = steps[i].job });
        settle(SERVER_ID(1));
        assert_state(SERVER_ID(1), steps[i].vm_state, steps[i].power);
        assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->state, steps[i].guest);
    }
}

static void resume__boots_a_guest_whose_memory_is_lost(void)
{
    static const enum guest_state found[] = { GUEST_SAVED, GUEST_OFF, GUEST_CRASHED, GUEST_NONE };

    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    for (size_t i = 0; i < sizeof found / sizeof found[0]; i++) {
        request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_SUSPEND });
        settle(SERVER_ID(1));
        fake_find(FAKE_GUEST, SERVER_ID(1))->state = found[i];
        request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_RESUME });
        settle(SERVER_ID(1));
        assert_state(SERVER_ID(1), "active", 1);
        assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->state, GUEST_RUNNING);
        assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->boots, 1 + i);
    }
}

static void last_leaves(Rs__NovaServer *s) { s->disks[s->n_disks - 1]->state = RS__NOVA_PART_STATE__NOVA_LEAVING; }

static void parts__may_leave_while_they_come(void)
{
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    request(ask, (struct request) { .id = SERVER_ID(1), .edit = leaves });
    settle(SERVER_ID(1));
    request(ask, (struct request) { .id = SERVER_ID(1), .edit = comes });
    sim_run_until(&world.sim, world.sim.now + FAKE_PLUG_MS / 2 * NS_PER_MS);
    request(ask, (struct request) { .id = SERVER_ID(1), .edit = last_leaves });
    settle(SERVER_ID(1));
    assert_int_equal(server(SERVER_ID(1))->n_disks, 2);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->exports, 2);
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "available");
}

static void parts__come_and_go(void)
{
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    fake.deaf = true;   /* The guest holds on: the volume stays in use. */
    request(ask, (struct request) { .id = SERVER_ID(1), .edit = leaves });
    settle(SERVER_ID(1));
    assert_int_equal(server(SERVER_ID(1))->n_disks, 3);
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "in-use");
    fake.deaf = false;
    request(ask, (struct request) { .id = SERVER_ID(1), .edit = leaves });
    settle(SERVER_ID(1));
    assert_int_equal(server(SERVER_ID(1))->n_disks, 2);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->exports, 2);
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "available");
}

static void another_volume(Rs__NovaServer *s)
{
    static Rs__NovaDisk  disk = RS__NOVA_DISK__INIT;
    static Rs__NovaDisk *disks[4];

    disk.disk_id = disk.volume_id = "55555555-0000-4000-8000-000000000000";
    disk.attachment_id = "attachment5";
    disk.boot_index = -1;
    memcpy(disks, s->disks, 3 * sizeof disks[0]);
    disks[3] = &disk;
    s->disks = disks;
    s->n_disks = 4;
}

/* Nobody else gets a volume while the server that it was given to is on the shelf. */
static void parts__volumes_are_taken_on_the_shelf(void)
{
    const struct fake_thing *volume;

    snprintf(fake_add(FAKE_VOLUME, "55555555-0000-4000-8000-000000000000")->status, sizeof volume->status, "available");
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_SHELVE });
    settle(SERVER_ID(1));
    request(ask, (struct request) { .id = SERVER_ID(1), .edit = another_volume });
    settle(SERVER_ID(1));
    assert_int_equal(server(SERVER_ID(1))->n_disks, 4);
    assert_string_equal(fake_find(FAKE_VOLUME, "55555555-0000-4000-8000-000000000000")->status, "in-use");
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "in-use");
    request(ask, (struct request) { .id = SERVER_ID(1), .job = RS__NOVA_JOB__NOVA_UNSHELVE });
    settle(SERVER_ID(1));
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->exports, 4);
}

static void guests__change_by_themselves(void)
{
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
    fake_find(FAKE_GUEST, SERVER_ID(1))->state = GUEST_PAUSED;   /* And nobody tells. */
    sim_run_until(&world.sim, world.sim.now + 2 * SERVER_ALIVE_S * NS_PER_S);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->state, GUEST_RUNNING);
    assert_state(SERVER_ID(1), "active", GUEST_RUNNING);
    fake.kill(NULL);   /* The machine was off: its guests were not told to stop. */
    fake_find(FAKE_GUEST, SERVER_ID(1))->state = GUEST_OFF;
    restart_if_killed();
    sim_run_until(&world.sim, world.sim.now + 5 * NS_PER_S);
    assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->state, GUEST_RUNNING);
    fake_guest_becomes(SERVER_ID(1), GUEST_OFF);
    sim_run_until(&world.sim, world.sim.now + 5 * NS_PER_S);
    assert_state(SERVER_ID(1), "stopped", GUEST_OFF);
}

static void build__that_hangs_is_a_stalled_job(void)
{
    struct stalled_job job;

    fake.hangs_in = "disk_create";
    request(create, (struct request) { .id = SERVER_ID(1) });
    sim_run_until(&world.sim, world.sim.now + (PROGRESS_STALLED_S + 60) * NS_PER_S);
    assert_int_equal(progress_list_stalled(&world.process->env.env, PROGRESS_STALLED_S, &job, 1), 1);
    assert_string_equal(job.job, "build");
    assert_non_null(strstr(job.subject, SERVER_ID(1)));
    fake.hangs_in = NULL;
    settle(SERVER_ID(1));
    assert_int_equal(progress_list_stalled(&world.process->env.env, 0, &job, 1), 0);
}

static void end_call_after(int seconds, int rc)
{
    fake.hangs_in = fake.fails_in = "disk_create";
    sim_run_until(&world.sim, world.sim.now + seconds * NS_PER_S);
    fake.fails = rc;
    fake.hangs_in = NULL;
    for (int i = 0; fake.fails; i++) {
        assert_true(i < 20);   /* The call was under way: no pause had grown. */
        sim_run_until(&world.sim, world.sim.now + NS_PER_S / 10);
    }
    fake.hangs_in = "disk_create";
}

static void build__uses_no_tries_for_a_slow_copy(void)
{
    fake.hangs_in = "disk_create";
    request(create, (struct request) { .id = SERVER_ID(1) });
    for (int minute = 1; minute <= 5 * LIFE_TRIES_MAX; minute++) {
        end_call_after(LIFE_STEP_MS / 1000, -EAGAIN);
        if (minute % LIFE_TRIES_MAX == 0)
            end_call_after(2, -ETIMEDOUT);
    }
    fake.hangs_in = NULL;
    settle(SERVER_ID(1));
    assert_state(SERVER_ID(1), "active", 1);
}

/* --- Requests that do not wait for each other. --- */

#define JOB(name) RS__NOVA_JOB__NOVA_##name

static void port_leaves(Rs__NovaServer *s) { s->nics[0]->state = RS__NOVA_PART_STATE__NOVA_LEAVING; }
static void hard(Rs__NovaServer *s) { s->hard = true; }

static void ask_and_run(Rs__NovaJob job, void (*edit)(Rs__NovaServer *s))
{
    request(ask, (struct request) { .id = SERVER_ID(1), .job = job, .edit = edit });
    sim_run_until(&world.sim, world.sim.now + 3 * NS_PER_S);
}

static void prepare_server(void)
{
    prepare();
    request(create, (struct request) { .id = SERVER_ID(1) });
    settle(SERVER_ID(1));
}

static void waits__end_with_a_stop_a_hard_reboot_or_a_delete(void **state)
{
    static const struct { const char *call; Rs__NovaJob job; void (*edit)(Rs__NovaServer *s); } waits[] = {
        { "guest_detach_disk", JOB(NOTHING), leaves }, { "guest_detach_nic", JOB(NOTHING), port_leaves },
        { "guest_reboot", JOB(REBOOT), NULL }, { "guest_freeze", JOB(SNAPSHOT), NULL },
    };
    static const Rs__NovaJob ends[] = { JOB(STOP), JOB(REBOOT), JOB(DELETE) };

    (void)state;
    for (size_t i = 0; i < REST_COUNT(waits); i++)
        for (size_t k = 0; k < REST_COUNT(ends); k++) {
            prepare_server();
            fake.hangs_in = waits[i].call;
            ask_and_run(waits[i].job, waits[i].edit);
            assert_true(life_wants(server(SERVER_ID(1)), "host1"));
            ask_and_run(ends[k], ends[k] == JOB(REBOOT) ? hard : NULL);
            if (ends[k] == JOB(DELETE))
                assert_nothing_left();
            else
                assert_int_equal(server(SERVER_ID(1))->job, JOB(NOTHING));
            if (ends[k] == JOB(STOP))
                assert_false(life_parts_due(server(SERVER_ID(1))));
            close_world();
        }
}

static void delete__ends_a_live_migration(void **state)
{
    (void)state;
    prepare_server();
    world.second = start("host2", world.process->control);
    fake.slow = true;
    ask_and_run(JOB(MIGRATE_LIVE), moves);
    assert_int_equal(fake.move, FAKE_MOVING);
    ask_and_run(JOB(DELETE), NULL);
    assert_null(server(SERVER_ID(1)));
    close_world();
}

static void parts__are_not_lost_behind_a_job(void **state)
{
    static const Rs__NovaJob jobs[] = { JOB(STOP), JOB(PAUSE), JOB(SUSPEND), JOB(REBOOT), JOB(CRASH) };

    (void)state;
    for (size_t i = 0; i < REST_COUNT(jobs); i++) {
        prepare_server();
        ask_and_run(JOB(NOTHING), leaves);
        ask_and_run(jobs[i], comes);
        assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "in-use");
        if (jobs[i] != JOB(STOP))
            assert_int_equal(fake_find(FAKE_GUEST, SERVER_ID(1))->exports, 3);
        close_world();
    }
}

static void doomed_leaves(Rs__NovaServer *s)
{
    for (size_t i = 0; i < s->n_disks; i++)
        s->disks[i]->delete_on_termination = true;
    leaves(s);
}

static void delete__spares_a_volume_that_is_being_detached(void **state)
{
    (void)state;
    prepare_server();
    ask_and_run(JOB(DELETE), doomed_leaves);
    assert_non_null(fake_find(FAKE_VOLUME, VOLUME_ID));
    assert_nothing_left();
    close_world();
}

/* The volume that the build made outlasts the server, until its owner deletes it. */
static void delete_failed_server_and_new_volume(void)
{
    ask_and_run(JOB(DELETE), NULL);
    assert_int_equal(fake_count(FAKE_VOLUME), 2);
    for (uint32_t i = 0; i < fake.count; i++) {
        if (fake.things[i].kind != FAKE_VOLUME || &fake.things[i] == fake_find(FAKE_VOLUME, VOLUME_ID))
            continue;
        assert_string_equal(fake.things[i].status, "available");
        fake.things[i] = fake.things[--fake.count];
    }
}

static void build__that_fails_gives_its_volumes_back(void)
{
    fake.fails = -EINVAL;
    fake.fails_in = "guest_start";
    request(create, (struct request) { .id = SERVER_ID(1) });
    sim_run_until(&world.sim, world.sim.now + 10 * NS_PER_S);
    assert_state(SERVER_ID(1), "error", 0);
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "available");
    delete_failed_server_and_new_volume();
    assert_nothing_left();
}

static void doom(Rs__NovaServer *s) { s->disks[1]->delete_on_termination = true; }

/* The build waits before the start of a guest that cannot start. */
static void prepare_failing_build(void)
{
    prepare();
    fake.broken = "host";
    fake.hangs_in = "guest_start";
    request(create, (struct request) { .id = SERVER_ID(1) });
    ask_and_run(JOB(BUILD), doom);
}

static void build__that_fails_lists_no_volume(void **state)
{
    (void)state;
    prepare_failing_build();
    fake.hangs_in = "cinder_detach";
    settle(SERVER_ID(1));
    ask_and_run(JOB(NOTHING), NULL);
    assert_false(server(SERVER_ID(1))->disks[1]->delete_on_termination);   /* Before anybody else can have it. */
    fake.hangs_in = NULL;
    ask_and_run(JOB(NOTHING), NULL);
    assert_int_equal(server(SERVER_ID(1))->n_disks, 1);
    delete_failed_server_and_new_volume();
    assert_nothing_left();
    close_world();
}

static void build__keeps_its_volumes_until_its_guest_is_ended(void **state)
{
    (void)state;
    prepare_failing_build();
    fake.hangs_in = NULL;
    fake.fails_in = "guest_forget";
    for (int i = 0; i < 600; i++) {
        fake.fails = -EIO;
        sim_run_until(&world.sim, world.sim.now + NS_PER_S / 10);
    }
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "attaching");
    fake.fails = 0;
    ask_and_run(JOB(BUILD), NULL);
    assert_state(SERVER_ID(1), "error", 0);
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "available");
    close_world();
}

static void parts__leave_a_server_in_error(void **state)
{
    (void)state;
    prepare_server();
    fake.hangs_in = "guest_detach_disk";
    ask_and_run(JOB(NOTHING), leaves);
    ask_and_run(JOB(NOTHING), port_leaves);
    fake.fails = -EINVAL;
    fake.fails_in = "guest_start";
    ask_and_run(JOB(REBOOT), hard);
    assert_string_equal(server(SERVER_ID(1))->vm_state, "error");
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "available");
    assert_int_equal(server(SERVER_ID(1))->n_nics, 1);
    close_world();
}

static void growth__that_fails_is_known_after_a_restart(void **state)
{
    (void)state;
    prepare_server();
    fake_find(FAKE_VOLUME, VOLUME_ID)->size = UINT64_C(2) << 30;
    fake.fails = -EINVAL;
    fake.fails_in = "guest_refresh_disk";
    ask_and_run(JOB(NOTHING), NULL);
    assert_string_equal(ACTION_OF(mirror_get(&world.process->nova.rest.mirror, ACTION, SERVER_ID(1) "/req-volume"))->message, "Error");
    assert_int_equal(server(SERVER_ID(1))->disks[1]->size, 1);
    ask_and_run(JOB(REBOOT), hard);
    assert_int_equal(server(SERVER_ID(1))->disks[1]->size, 2);
    close_world();
}

/* Runs a case that takes no argument, after prepare(). */
static void run_prepared(void **test)
{
    prepare();
    ((void (*)(void)) * test)();
    close_world();
}
#define PREPARED_CASE(test) ((struct CMUnitTest){#test, run_prepared, NULL, NULL, (void *)(test)})

int main(void)
{
    const struct CMUnitTest tests[] = {
        PREPARED_CASE(build__that_hangs_is_a_stalled_job),
        PREPARED_CASE(build__uses_no_tries_for_a_slow_copy),
        PREPARED_CASE(delete__takes_the_firmware_state_along),
        PREPARED_CASE(build__runs_with_all_that_it_has),
        PREPARED_CASE(rebuild__fills_the_volume_it_boots_from),
        PREPARED_CASE(shelve__what_cannot_come_back_stays),
        PREPARED_CASE(moves__not_after_the_source_lost_power),
        PREPARED_CASE(build__another_host_tries),
        PREPARED_CASE(moves__between_hosts),
        PREPARED_CASE(moves__as_admins_want),
        PREPARED_CASE(evacuate__from_a_host_that_is_gone),
        PREPARED_CASE(evacuate__does_not_wake_what_a_migration_left),
        cmocka_unit_test(build__deleted_on_the_way),
        PREPARED_CASE(build__what_cannot_be_is_an_error),
        PREPARED_CASE(schedule__never_promises_twice),
        PREPARED_CASE(jobs__change_what_clients_see),
        PREPARED_CASE(resume__boots_a_guest_whose_memory_is_lost),
        PREPARED_CASE(parts__come_and_go),
        PREPARED_CASE(parts__may_leave_while_they_come),
        PREPARED_CASE(parts__volumes_are_taken_on_the_shelf),
        cmocka_unit_test(waits__end_with_a_stop_a_hard_reboot_or_a_delete),
        cmocka_unit_test(delete__ends_a_live_migration),
        cmocka_unit_test(parts__are_not_lost_behind_a_job),
        cmocka_unit_test(delete__spares_a_volume_that_is_being_detached),
        PREPARED_CASE(build__that_fails_gives_its_volumes_back),
        cmocka_unit_test(build__that_fails_lists_no_volume),
        cmocka_unit_test(build__keeps_its_volumes_until_its_guest_is_ended),
        cmocka_unit_test(parts__leave_a_server_in_error),
        cmocka_unit_test(growth__that_fails_is_known_after_a_restart),
        PREPARED_CASE(guests__change_by_themselves),
    };

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
