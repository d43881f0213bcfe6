/* admin/health/usage.c - see usage.h. The counts are those that quotas use. */
#include "admin/health/usage.h"

#include "admin/call.h"
#include "admin/projects/buckets.h"
#include "admin/health/disk_maintenance.h"
#include "admin/health/health.h"
#include "admin/services.h"
#include "admin/proxy_call.h"
#include "proxy/rest/rest.h"

enum { ACCOUNTS_AT_ONCE = 16, USAGE_MS = OPERATOR_CALL_MS - 10000 };

struct usage {
    struct cloud *cloud;
    json_t *projects;
    size_t next; /* The next project whose account is read. */
    int64_t deadline;
    int code; /* Of the first failure. */
    struct error err;
};

static void set_count(json_t *project, const char *name, int64_t count)
{
    json_object_set_new(project, name, json_integer(count));
}

static void add_project(void *arg, const struct identity_project *p)
{
    struct usage *usage = arg;
    struct cloud *cloud = usage->cloud;
    const struct {
        const char *name;
        struct rest *service;
        const char *quota;
    } counts[] = {
        {"volumes", cinder_rest(cloud->services->cinder), "volumes"},
        {"snapshots", cinder_rest(cloud->services->cinder), "snapshots"},
        {"volume_gib", cinder_rest(cloud->services->cinder), "gigabytes"},
        {"backups", cinder_rest(cloud->services->cinder), "backups"},
        {"shares", manila_rest(cloud->services->manila), "shares"},
        {"share_snapshots", manila_rest(cloud->services->manila), "snapshots"},
        {"share_gib", manila_rest(cloud->services->manila), "gigabytes"},
        {"servers", nova_rest(cloud->services->nova), "instances"},
        {"vcpus", nova_rest(cloud->services->nova), "cores"},
        {"ram_mib", nova_rest(cloud->services->nova), "ram"},
        {"server_disk_gib", nova_rest(cloud->services->nova), "disk"},
        {"floating_ips", neutron_rest(cloud->services->neutron), "floatingip"},
    };
    json_t *project = json_pack("{s:s, s:s, s:s}", "id", p->id, "name", p->name, "domain", p->domain_name);
    int64_t images, image_mib;

    for (size_t i = 0; i < REST_COUNT(counts); i++)
        set_count(project, counts[i].name, rest_usage(counts[i].service, p->id, counts[i].quota));
    glance_usage(cloud->services->glance, p->id, &images, &image_mib);
    set_count(project, "images", images);
    set_count(project, "image_mib", image_mib);
    if (json_array_append_new(usage->projects, project) != 0)
        usage->code = error_set(&usage->err, -ENOMEM, "no memory");
}

WAITS static int add_account(struct usage *usage, json_t *project, struct arena *arena, struct error *err)
{
    const char *name = arena_printf(arena, "AUTH_%s", json_string_value(json_object_get(project, "id")));
    struct account account;

    if (!name)
        return -ENOMEM;
    int rc =
        account_get(usage->cloud->services->objects, slice_str(name), usage->deadline, arena, &account, err);
    if (rc != 0)
        return rc;
    set_count(project, "containers", (int64_t)account.containers);
    set_count(project, "objects", (int64_t)account.objects);
    set_count(project, "object_bytes", (int64_t)account.bytes);
    return 0;
}

WAITS static void add_accounts(void *arg)
{
    struct usage *usage = arg;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (usage->code == 0 && usage->next < json_array_size(usage->projects)) {
        json_t *project = json_array_get(usage->projects, usage->next++);
        struct error err = {0};
        int rc = add_account(usage, project, &arena, &err);
        if (rc != 0)
            usage->code = error_set(&usage->err, rc,
                                    "cannot count the objects of project %s: %s; see 'ringstack health'",
                                    json_string_value(json_object_get(project, "id")), error_text(rc));
        arena_reset(&arena);
    }
    arena_done(&arena);
}

int usage_measure_project(void *ctx, const char *project, int64_t deadline, uint64_t *ret_bytes)
{
    struct usage usage = {.cloud = ctx, .deadline = deadline};
    const struct cloud *cloud = ctx;
    json_t *counts = json_pack("{s:s}", "id", project);
    int64_t images, image_mib;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = counts ? add_account(&usage, counts, &arena, &usage.err) : -ENOMEM;
    glance_usage(cloud->services->glance, project, &images, &image_mib);
    *ret_bytes =
        (uint64_t)json_integer_value(json_object_get(counts, "object_bytes")) + ((uint64_t)image_mib << 20);
    arena_done(&arena);
    json_decref(counts);
    return rc;
}

/* Null while no proxy has the sums, which must not keep the rest of the report from the operator. */
WAITS static json_t *disk_space(struct cloud *cloud)
{
    struct disk_totals totals = {0};
    struct error err;

    if (disk_maintenance_totals(cloud, &totals, &err) != 0 || !totals.known)
        return json_null();
    return json_pack("{s:I, s:I, s:I}", "needed_bytes", (json_int_t)totals.needed_bytes, "snapshot_bytes",
                     (json_int_t)totals.snapshot_bytes, "reclaimable_bytes",
                     (json_int_t)totals.reclaimable_bytes);
}

int usage_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_check(cloud, err);

    if (rc)
        return rc;
    if (json_is_true(json_object_get(request, "buckets")))
        return buckets_report(cloud, env_now(cloud->env) + USAGE_MS * NS_PER_MS, ret_answer, err);

    struct usage usage = {
        .cloud = cloud, .projects = json_array(), .deadline = env_now(cloud->env) + USAGE_MS * NS_PER_MS};
    identity_each_project(cloud->services->identity, add_project, &usage);
    env_parallel(cloud->env, "usage", ACCOUNTS_AT_ONCE, add_accounts, &usage);
    if (usage.code != 0) {
        json_decref(usage.projects);
        *err = usage.err;
        return usage.code;
    }
    json_t *space = health_space(cloud);
    json_object_set_new(space, "disks", disk_space(cloud));
    *ret_answer = json_pack("{s:o, s:o}", "projects", usage.projects, "space", space);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}
