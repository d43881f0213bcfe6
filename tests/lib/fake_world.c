/* tests/lib/fake_world.c - see fake_world.h. */
#include "tests/lib/fake_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/sim/kv_sim.h"
#include "tests/lib/test.h"

enum { DISK_BYTES = 64 * 1024 * 1024, WAIT_S = 600 };

/* --- Processes. --- */

struct world world;

static const struct rest_api api = { .name = "nova", .records = "nova/", .path = "/v2.1", .major = 2, .newest = 1, .kinds = nova_kinds,
                                     .kind_count = NOVA_KINDS };
static const struct policy policy = { .name = "replicated-3", .k = 1, .m = 2, .is_default = true };

static void boot(void *arg)
{
    struct process          *p = arg;
    struct env              *env = &p->env.env;
    struct error             err = { 0 };
    struct nova_host_options host = { .name = p->host, .directory = p->directory, .virt_type = "qemu", .nbd_socket = "nbd", .migrate_ip = "10.0.0.1",
                                              .disk_gb = 1000, .keep = true };

    snprintf(p->directory, sizeof p->directory, "srv/%s", p->host);
    p->nova.options = (struct nova_options) { .env = env, .policies = &policy, .policy_count = 1 };
    if (p->control == NULL) {
        p->owns = true;
        assert_int_equal(control_open_embedded(env, "srv/control", &kv_sim, &p->control, &err), 0);
    }
    assert_int_equal(rest_start(&p->nova.rest, &api, env, p->control, NULL, &p->nova, &err), 0);
    assert_int_equal(life_start(&p->nova, &err), 0);
    if (nova_host_start(&p->nova, &host, &err) && !env->dead)
        fail_msg("%s", err.text);
}

void spawn(struct env *env, void (*fn)(void *arg), void *arg)
{
    assert_int_equal(env ? env_spawn(env, "test", fn, arg) : task_spawn(world.sim.sched, &world.group, "test", fn, arg), 0);
}

struct process *start(const char *host, struct control *control)
{
    struct process *p = calloc(1, sizeof *p);

    env_sim_init(&p->env, &world.sim, world.disk[control != NULL], control ? 2 : 1);
    p->control = control;
    snprintf(p->host, sizeof p->host, "%s", host);
    spawn(&p->env.env, boot, p);
    sim_run_until(&world.sim, world.sim.now + NS_PER_S);
    return p;
}

static void stop_agents(void *arg)
{
    life_stop(&((struct process *)arg)->nova);
}

/* Agents have task groups of their own, which would outlive the env and go on calling the ledger. */
static void kill_process(struct process *p)
{
    env_sim_kill(&p->env, false);
    spawn(NULL, stop_agents, p);
}

static void on_kill(void *ctx)
{
    (void)ctx;
    if (world.second)
        kill_process(world.second);
    if (!world.spares_first)
        kill_process(world.process);
    world.killed = true;
    if (task_self())   /* In a call of the ledger, which it must not go on with if it is of the dead. */
        assert_true(task_sleep(NS_PER_MS) == -ECANCELED || world.spares_first);
}

static void bury(void *arg)
{
    struct process *p = arg;

    for (int i = 0; p->env.env.group.count > 0 || p->nova.life; i++) {
        assert_true(i < 60000);
        sim_pause(&world.sim, NS_PER_MS);
    }
    rest_stop(&p->nova.rest);
    if (p->owns)
        control_close(p->control);
    free(p);
}

static void end(struct process *p)
{
    if (!p->env.env.dead)
        kill_process(p);
    spawn(NULL, bury, p);
    sim_run_until(&world.sim, world.sim.now + 60 * NS_PER_S);
    assert_int_equal(world.group.count, 0);
}

static void open_world(void)
{
    memset(&fake, 0, sizeof fake);
    memset(&world, 0, sizeof world);
    fake.kill = on_kill;
    sim_init(&world.sim, 1);
    task_group_init(&world.group, world.sim.sched);
    for (int i = 0; i < 2; i++) {
        world.disk[i] = drive_new(rng_fork(&world.sim.rng), DISK_BYTES);
        drive_mount(world.disk[i], "srv");
    }
    world.process = start("host1", NULL);
}

void close_world(void)
{
    if (world.second)
        end(world.second);
    end(world.process);
    drive_free(world.disk[0]);
    drive_free(world.disk[1]);
    sim_done(&world.sim);
}

void restart_if_killed(void)
{
    if (!world.killed)
        return;
    fake.kill_at = 0;
    world.killed = false;
    if (world.second)
        end(world.second);
    if (!world.spares_first) {
        end(world.process);
        world.process = start("host1", NULL);
    }
    if (world.second)
        world.second = start("host2", world.process->control);
}

/* --- Requests. --- */

Rs__NovaFlavorCopy flavor = RS__NOVA_FLAVOR_COPY__INIT;

const Rs__NovaServer *server(const char *id)
{
    const struct mirror_record *r = mirror_get(&world.process->nova.rest.mirror, SERVER, id);
    return r ? SERVER_OF(r) : NULL;
}

/* A server with an image's disk, a volume that is there, one that is made with it, and two ports. */
static void fill(Rs__NovaServer *s, struct arena *arena)
{
    s->disks = arena_array(arena, Rs__NovaDisk *, 8);
    s->nics = arena_array(arena, Rs__NovaNic *, 8);
    for (s->n_disks = 0; s->n_disks < 3; s->n_disks++) {
        Rs__NovaDisk *d = record_new(arena, &rs__nova_disk__descriptor);
        s->disks[s->n_disks] = d;
        d->boot_index = s->n_disks ? -1 : 0;
        d->kind = s->n_disks ? "volume" : "root";
        d->disk_id = s->n_disks == 0 ? ROOT_ID : s->n_disks == 1 ? VOLUME_ID : "44444444-0000-4000-8000-000000000000";
        d->volume_id = s->n_disks ? d->disk_id : "";
        d->attachment_id = s->n_disks ? arena_printf(arena, "attachment%zu", s->n_disks) : "";
        d->size = 1;
    }
    s->disks[0]->image_id = IMAGE_ID;
    s->disks[2]->source = "blank";
    s->disks[2]->delete_on_termination = true;
    for (s->n_nics = 0; s->n_nics < 2; s->n_nics++) {
        s->nics[s->n_nics] = record_new(arena, &rs__nova_nic__descriptor);
        s->nics[s->n_nics]->port_id = s->n_nics ? "port1" : "port0";
        s->nics[s->n_nics]->own = s->n_nics == 0;
    }
}

void create(void *arg)
{
    struct request *r = arg;
    struct mirror  *mirror = &world.process->nova.rest.mirror;
    struct arena    arena;
    Rs__NovaServer  s = RS__NOVA_SERVER__INIT;
    Rs__NovaAction  a = RS__NOVA_ACTION__INIT;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn *txn = arena_new(&arena, struct txn);
    s.id = s.name = (char *)(uintptr_t)r->id;
    s.project_id = "project";
    s.image_id = IMAGE_ID;
    s.vm_state = "building";
    s.task_state = "scheduling";
    s.job = RS__NOVA_JOB__NOVA_BUILD;
    s.flavor = &flavor;
    s.request_id = "req-1";
    a.server_id = s.id;
    a.request_id = s.request_id;
    a.action = "create";
    if (r->edit == NULL)
        fill(&s, &arena);
    else
        r->edit(&s);
    txn_begin(txn, mirror, &arena);
    txn_require(txn, CONTROL_IF_MISSING, 0, "server/%s", s.id);
    txn_put(txn, &s.base, "server/%s", s.id);
    txn_put(txn, &a.base, "action/%s/%s", s.id, a.request_id);
    r->made = txn_commit(txn) == 0;
    r->done = true;
    arena_done(&arena);
}

void ask(void *arg)
{
    struct request *r = arg;
    struct mirror  *mirror = &world.process->nova.rest.mirror;
    struct arena    arena;
    int             rc = -E_CONDITION;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn *txn = arena_new(&arena, struct txn);
    while (rc == -E_CONDITION) {
        txn_begin(txn, mirror, &arena);
        Rs__NovaServer *s = txn_edit(txn, SERVER, r->id);
        assert_non_null(s);
        s->job = r->job;
        s->request_id = "req-2";
        if (r->edit)
            r->edit(s);
        txn_set(txn, SERVER, r->id, &s->base);
        rc = txn_commit(txn);
    }
    r->made = rc == 0;
    r->done = true;
    arena_done(&arena);
}

void request(void (*fn)(void *arg), struct request r)
{
    r.done = false;
    spawn(&world.process->env.env, fn, &r);
    assert_true(sim_run_while(&world.sim, &r.done, world.sim.now + WAIT_S * NS_PER_S));
    assert_true(r.made);
}

void settle(const char *id)
{
    for (int i = 0; i < WAIT_S * 10; i++) {
        restart_if_killed();
        const Rs__NovaServer *s = server(id);
        if (s == NULL || (s->job == RS__NOVA_JOB__NOVA_NOTHING && !(s->host[0] ? life_wants(s, s->host) : life_parts_due(s))))
            return;
        sim_run_until(&world.sim, world.sim.now + NS_PER_S / 10);
    }
    fail_msg("the server does not settle: job %d, %s", (int)server(id)->job, server(id)->vm_state);
}

void assert_state(const char *id, const char *vm_state, int power)
{
    const Rs__NovaServer *s = server(id);

    assert_non_null(s);
    if (strcmp(s->vm_state, vm_state) != 0)
        fail_msg("it is %s, not %s: %s", s->vm_state, vm_state, s->fault ? s->fault->message : "");
    assert_int_equal(s->power_state, power);
    assert_string_equal(s->task_state, "");
}

int64_t used_by(const char *host)
{
    const struct mirror *mirror = &world.process->nova.rest.mirror;

    for (const struct mirror_record *r = mirror->first[PROVIDER]; r; r = r->after) {
        const Rs__PlacementProvider *p = MIRROR_MESSAGE(r, Rs__PlacementProvider);
        for (size_t i = 0; strcmp(p->name, host) == 0 && i < p->n_used; i++)
            if (strcmp(p->used[i]->resource_class, "MEMORY_MB") == 0)
                return p->used[i]->total;
    }
    return 0;
}

void assert_nothing_left(void)
{
    assert_int_equal(fake_count(FAKE_DISK), 0);
    assert_int_equal(fake_count(FAKE_GUEST), 0);
    assert_int_equal(fake_count(FAKE_PORT), 1);
    assert_string_equal(fake_find(FAKE_PORT, "port1")->of, "");
    assert_int_equal(fake_count(FAKE_VOLUME), 1);
    assert_string_equal(fake_find(FAKE_VOLUME, VOLUME_ID)->status, "available");
    assert_int_equal(used_by("host1") + used_by("host2"), 0);
}

void prepare(void)
{
    open_world();
    flavor.id = "1";
    flavor.vcpus = 1;
    flavor.ram = 512;
    flavor.disk = 1;
    snprintf(fake_add(FAKE_VOLUME, VOLUME_ID)->status, 16, "available");
    fake_add(FAKE_PORT, "port1");
}

/* --- What the API would write. --- */

void other_image_of_volume(Rs__NovaServer *s)
{
    s->job_image = IMAGE_ID;
    s->disks[0]->boot_index = -1;
    s->disks[1]->boot_index = 0;
}

void moves(Rs__NovaServer *s)
{
    s->new_flavor = NULL;
    s->migration_id = "migration";
    s->target_host = "";
}

void leaves(Rs__NovaServer *s) { s->disks[1]->state = RS__NOVA_PART_STATE__NOVA_LEAVING; }

void comes(Rs__NovaServer *s)
{
    static Rs__NovaDisk  disk = RS__NOVA_DISK__INIT;
    static Rs__NovaDisk *disks[8];

    memcpy(disks, s->disks, s->n_disks * sizeof *disks);
    disk.disk_id = disk.volume_id = VOLUME_ID;
    disk.attachment_id = "attachment9";
    disk.boot_index = -1;
    disks[s->n_disks++] = &disk;
    s->disks = disks;
}
