/* tools/sim/site_clients.c - clients of whole nodes: they write objects, and compare what they can read with health. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/health/health.h"
#include "base/json.h"
#include "tools/sim/s3_common.h"
#include "tools/sim/site_run.h"

enum {
    REQUEST_MS = 5000,
    HELD_S = 300,
    HELD_LOOK_MS = 100,
    WRITE_PAUSE_MS_MAX = 16000,
    READ_PAUSE_MS = 1000,
    UNREADABLE_S = 30,
    OBJECT_BYTES_MAX = 3 * ROW_INLINE_MAX,
    NAME_BYTES = 16
};

static const struct slice account = SLICE("acc");

static int64_t soon(const struct cloud *cloud)
{
    return env_now(cloud->env) + REQUEST_MS * NS_PER_MS;
}

static struct slice name_of(uint32_t number, char name[NAME_BYTES])
{
    return slice_of(name, (size_t)snprintf(name, NAME_BYTES, "o%u", number));
}

int site_make_containers(struct cloud *cloud, void *unused)
{
    int rc = 0;

    (void)unused;
    for (uint32_t i = 0; i < cloud->plan->policy_count && rc == 0; i++) {
        const struct policy *policy = &cloud->plan->policies[i];
        bool created;

        rc = container_create(cloud->services->objects, account, slice_str(policy->name), policy,
                              &(struct config_changes){0}, soon(cloud), &created, &(struct error){0});
    }
    return rc;
}

/* Objects take turns among the policies. */
WAITS static int open_container(struct cloud *cloud, uint32_t number, struct container **ret_container,
                                struct error *err)
{
    const struct policy *policy = &cloud->plan->policies[number % cloud->plan->policy_count];

    return container_open(cloud->services->objects, account, slice_str(policy->name), false, soon(cloud),
                          ret_container, err);
}

WAITS static int write_object(struct cloud *cloud, const struct site_write *write, struct error *err)
{
    uint32_t number = write->number, size = write->size, first = size - write->held;
    int64_t hold = write->held ? HELD_S * NS_PER_S : 0;
    struct buf *bytes = buf_new(size);
    struct container *container = NULL;
    struct object_put *put = NULL;
    Rs__ObjectMeta meta = RS__OBJECT_META__INIT;
    struct arena arena;
    char name[NAME_BYTES];

    assert(bytes);
    s3_fill(number + 1, 0, bytes->data, size);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = open_container(cloud, number, &container, err);
    if (rc == 0)
        rc = object_put_new(cloud->services->objects, container, name_of(number, name), size,
                            soon(cloud) + hold, &arena, &put, err);
    if (rc == 0)
        rc = object_put_bytes(put, slice_of(bytes->data, first), err);
    while (rc == 0 && write->held)
        rc = task_sleep(HELD_LOOK_MS * NS_PER_MS);
    if (rc == 0 && first < size)
        rc = object_put_bytes(put, slice_of(bytes->data + first, size - first), err);
    if (rc == 0)
        rc = object_put_end(put, err);
    if (rc == 0)
        rc = object_put_commit(put, container, &meta, 0, NULL, soon(cloud), err);
    object_put_free(put);
    container_unref(container);
    arena_done(&arena);
    buf_unref(bytes);
    return rc;
}

int site_write(struct cloud *cloud, void *arg)
{
    struct site_run *run = site_run_of(cloud);
    struct site_write *write = arg;
    int64_t began = run->site.sim.now;

    assert(run->objects < SITE_OBJECTS_MAX + SITE_OBJECTS_BESIDES);
    write->number = run->objects++;
    struct site_object *object = &run->object[write->number];
    object->size = write->size;
    object->acknowledged = write_object(cloud, write, &(struct error){0}) == 0 && !cloud->env->dead;
    run->ok += object->acknowledged;
    run->failed += !object->acknowledged;
    if (object->acknowledged && run->acknowledged)
        run->acknowledged(run, cloud->plan->node_id, write->number, began);
    return object->acknowledged ? 0 : -E_UNAVAILABLE;
}

WAITS static void write_task(void *arg)
{
    struct site_write *write = arg;

    write->rc = site_write(write->cloud, write);
    write->done = true;
}

void site_write_begin(struct site *site, uint32_t node, struct site_write *write)
{
    write->cloud = &site->node[node].process->cloud;
    write->done = false;
    if (env_spawn(write->cloud->env, "write", write_task, write) != 0)
        abort();
}

void site_writer(void *arg)
{
    struct cloud *cloud = arg;
    struct site_run *run = site_run_of(cloud);
    struct rng *rng = &run->site.sim.rng;

    while (task_sleep((int64_t)rng_below(rng, WRITE_PAUSE_MS_MAX) * NS_PER_MS) == 0 &&
           run->objects < SITE_OBJECTS_MAX)
        site_write(cloud, &(struct site_write){.size = (uint32_t)rng_between(rng, 1, OBJECT_BYTES_MAX)});
}

WAITS static int read_body(struct cloud *cloud, const struct object *object, uint32_t number,
                           struct error *err)
{
    struct site_run *run = site_run_of(cloud);
    struct object_body body = {0};
    struct slice bytes;
    uint64_t done = 0;
    int rc = object_body_open(cloud->services->objects, object, 0, object->size, soon(cloud), &body, err);

    while (rc == 0 && (rc = object_body_next(&body, &bytes, err)) == 0 && bytes.size &&
           s3_matches(number + 1, done, bytes))
        done += bytes.size;
    object_body_close(&body);
    if (rc == 0 && done != run->object[number].size)
        sim_fail(&run->site.sim, "object %u has wrong bytes from %llu on", number, (unsigned long long)done);
    return rc;
}

int site_look_up(struct cloud *cloud, uint32_t number, struct arena *arena, struct object *ret,
                 struct error *err)
{
    struct container *container = NULL;
    char name[NAME_BYTES];
    int rc = open_container(cloud, number, &container, err);

    if (rc == 0)
        rc = object_read(cloud->services->objects, container, name_of(number, name), ROW_FULL, soon(cloud),
                         arena, ret, err);
    if (rc == -ENOENT)
        sim_fail(&site_run_of(cloud)->site.sim, "object %u was acknowledged, and is gone", number);
    container_unref(container);
    return rc;
}

WAITS static int read_object(struct cloud *cloud, uint32_t number, struct error *err)
{
    struct object object;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = site_look_up(cloud, number, &arena, &object, err);
    if (rc == 0)
        rc = read_body(cloud, &object, number, err);
    arena_done(&arena);
    return rc;
}

int site_read(struct cloud *cloud, void *number)
{
    return read_object(cloud, *(const uint32_t *)number, &(struct error){0});
}

static void expect_error(struct cloud *cloud, uint32_t number, const struct error *why)
{
    struct health_report report;

    health_report(cloud, &report);
    if (report.level != HEALTH_ERROR)
        sim_fail(&site_run_of(cloud)->site.sim,
                 "node %u could not read object %u for %d s (%s), and its health is %s", cloud->plan->node_id,
                 number, UNREADABLE_S, why->text, health_level_names[report.level]);
    health_report_done(&report);
}

void site_reader(void *arg)
{
    struct cloud *cloud = arg;
    struct site_run *run = site_run_of(cloud);
    const struct sim *sim = &run->site.sim;
    int64_t failing_since = 0;
    uint32_t number = 0;

    while (task_sleep(READ_PAUSE_MS * NS_PER_MS) == 0) {
        struct error err = {0};

        if (!failing_since)
            number = (uint32_t)rng_below(&run->site.sim.rng, run->objects + 1);
        if (number >= run->objects || !run->object[number].acknowledged)
            continue;
        if (read_object(cloud, number, &err) == 0 || cloud->env->dead) {
            failing_since = 0;
            continue;
        }
        if (!failing_since || failing_since < run->node[cloud->plan->node_id].thawed_at)
            failing_since = sim->now;
        /* A read that was sent during the fault may fail after its end. */
        if (sim->now - failing_since >= UNREADABLE_S * NS_PER_S &&
            run->changed_at < sim->now - 3 * REQUEST_MS * NS_PER_MS)
            expect_error(cloud, number, &err);
    }
}

int site_read_all(struct cloud *cloud, void *count)
{
    struct site_run *run = site_run_of(cloud);

    for (uint32_t number = 0; number < *(const uint32_t *)count; number++) {
        struct error err = {0};
        int rc = run->object[number].acknowledged ? read_object(cloud, number, &err) : 0;

        if (rc) {
            sim_note(&run->site.sim, "node %u cannot read object %u: %s", cloud->plan->node_id, number,
                     err.text);
            return rc;
        }
    }
    return 0;
}
