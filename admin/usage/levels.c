/* admin/usage/levels.c - see levels.h. */
#include "admin/usage/levels.h"

#include <stdio.h>

#include "admin/backup/protect/protection.h"
#include "admin/projects/buckets.h"
#include "admin/services.h"
#include "admin/usage/meters.h"
#include "base/json.h"
#include "base/log.h"
#include "compute/server/pci.h"
#include "compute/server/server.h"
#include "control/index.h"
#include "proxy/backup/target/target.h"
#include "proxy/block/api/backup_private.h"

enum {
    MIB_PER_GIB = 1024,
    BYTES_PER_GIB = 1 << 30,
    REST_MS_PER_BUCKET = 100, /* A project with many buckets is listed less often, ... */
    REST_MS_MAX = 3600 * 1000 /* ... but at least this often. */
};

static void add_level(json_t *levels, const char *kind, const char *variant, int64_t amount, int64_t per_unit)
{
    char meter[METER_MAX];

    if (amount <= 0)
        return;
    snprintf(meter, sizeof meter, "%s%s%s", kind, variant[0] ? ":" : "", variant);
    json_object_set_new(
        levels, meter,
        json_real(json_number_value(json_object_get(levels, meter)) + (double)amount / (double)per_unit));
}

/* --- Servers. --- */

/* A stopped server keeps its place on the host. One that is shelved and offloaded has none. */
static bool occupies_host(const Rs__NovaServer *s)
{
    return s->flavor && s->launched_at && s->host[0] && strcmp(s->vm_state, "soft-delete") != 0;
}

static void count_server(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__NovaServer *s = (const Rs__NovaServer *)record;

    if (!occupies_host(s))
        return;
    mirror_add(adder, s->flavor->vcpus, "cpu %s", s->project_id);
    mirror_add(adder, s->flavor->ram, "memory %s", s->project_id);
    mirror_add(adder, server_disk(s, s->flavor), "disk %s", s->project_id);
    mirror_add(adder, pci_is_wanted(s->flavor), "devices %s", s->project_id);
}

static void add_servers(json_t *levels, const struct mirror *mirror, const char *project)
{
    static const struct mirror_counter servers = {SERVER, count_server};
    struct pci_request request;
    char meter[METER_MAX];

    add_level(levels, "cpu", "", mirror_sum(mirror, &servers, "cpu %s", project), 1);
    add_level(levels, "memory", "", mirror_sum(mirror, &servers, "memory %s", project), MIB_PER_GIB);
    add_level(levels, "server-disk", "", mirror_sum(mirror, &servers, "disk %s", project), 1);
    if (mirror_sum(mirror, &servers, "devices %s", project) == 0)
        return;
    MIRROR_EACH_BY(record, mirror, SERVER, "project_id", project) {
        if (!occupies_host(SERVER_OF(record)))
            continue;
        pci_request_of(SERVER_OF(record)->flavor, &request);
        for (const struct pci_wish *wish = request.wish; wish < request.wish + request.count; wish++)
            add_level(levels, meter_of_device(wish->resource_class, meter), "", wish->amount, 1);
    }
}

/* --- Volumes, shares and backups. --- */

static void count_volume(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__CinderVolume *v = (const Rs__CinderVolume *)record;

    if (!v->never_used && v->job != RS__CINDER_JOB__CINDER_CREATE)
        mirror_add(adder, v->size, "%s %s %s", v->share ? "share" : "volume", v->project_id,
                   cinder_volume_policy(v));
}

static void count_snapshot(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__CinderSnapshot *s = (const Rs__CinderSnapshot *)record;

    mirror_add(adder, s->size, "%s", s->project_id);
}

static void count_backup(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__CinderBackup *b = (const Rs__CinderBackup *)record;

    if (b->target[0])
        mirror_add(adder, b->stored_bytes, "%s %s", b->project_id, b->target);
}

static void add_volumes(json_t *levels, struct cloud *cloud, const char *project)
{
    static const struct mirror_counter volumes = {VOLUME, count_volume},
                                       snapshots = {SNAPSHOT, count_snapshot},
                                       backups = {BACKUP, count_backup};
    const struct services *services = cloud->services;
    const struct mirror *mirror = &cinder_rest(services->cinder)->mirror;
    const struct policy *policy;

    for (uint32_t i = 0; (policy = object_service_policy_at(services->objects, i)); i++) {
        const char *name = policy->name;
        add_level(levels, "volume", name, mirror_sum(mirror, &volumes, "volume %s %s", project, name), 1);
        add_level(levels, "share", name, mirror_sum(mirror, &volumes, "share %s %s", project, name), 1);
    }
    add_level(levels, "snapshot", "", mirror_sum(mirror, &snapshots, "%s", project), 1);
    for (const Rs__Target *t = target_next(services->targets, NULL); t;
         t = target_next(services->targets, t->name))
        add_level(levels, "target-backup", t->name,
                  mirror_sum(mirror, &backups, "%s %s", project, t->name) +
                      protection_bucket_bytes(cloud, project, t->name),
                  BYTES_PER_GIB);
}

/* --- All projects. --- */

struct measuring {
    struct cloud *cloud;
    const json_t *accounts, *held;
    json_t *projects;
    bool failed;
};

static void add_objects(json_t *levels, const struct measuring *m, const char *project)
{
    const json_t *account = json_object_get(m->accounts, project);
    json_t *known = json_object_get(account ? account : json_object_get(m->held, project), "amounts"), *level;
    const char *meter;

    json_object_foreach(known, meter, level)
        if (slice_starts(slice_str(meter), SLICE("object:")) ||
            slice_starts(slice_str(meter), SLICE("backup:")))
            json_object_set(levels, meter, level);
}

static void add_project(void *arg, const struct identity_project *p)
{
    struct measuring *m = arg;
    const struct services *services = m->cloud->services;
    json_t *levels = json_object();
    int64_t images, image_mib;

    add_servers(levels, &nova_rest(services->nova)->mirror, p->id);
    add_volumes(levels, m->cloud, p->id);
    add_objects(levels, m, p->id);
    glance_usage(services->glance, p->id, &images, &image_mib);
    add_level(levels, "image", "", image_mib, MIB_PER_GIB);
    add_level(levels, "floating-ip", "", rest_usage(neutron_rest(services->neutron), p->id, "floatingip"), 1);
    m->failed |= json_object_set_new(m->projects, p->id,
                                     json_pack("{s:s, s:s, s:o}", "name", p->name, "domain", p->domain_name,
                                               "amounts", levels)) != 0;
}

json_t *levels_measure(struct cloud *cloud, const json_t *accounts, const json_t *held)
{
    struct measuring m = {cloud, accounts, held, json_object(), false};

    identity_each_project(cloud->services->identity, add_project, &m);
    if (!m.failed)
        return m.projects;
    json_decref(m.projects);
    return NULL;
}

/* --- Accounts. --- */

struct listing {
    struct object_service *objects;
    json_t *levels;
    int64_t buckets;
};

WAITS static int add_bucket(void *arg, const json_t *project, const struct container_item *item)
{
    struct listing *listing = arg;
    const struct policy *policy;

    (void)project;
    listing->buckets++;
    for (uint32_t i = 0; (policy = object_service_policy_at(listing->objects, i)); i++)
        if (policy->index == item->policy)
            add_level(listing->levels, slice_is(item->name, BACKUP_CONTAINER) ? "backup" : "object",
                      policy->name, (int64_t)item->bytes, BYTES_PER_GIB);
    return 0;
}

/* Returns {"at", "buckets", "amounts"}. An account that cannot be read stays as it was, which may be NULL. */
WAITS static json_t *read_account(struct cloud *cloud, const char *id, json_t *before)
{
    json_int_t now = env_now(cloud->env), age_ms = (now - json_number_of(before, "at")) / NS_PER_MS;

    if (before && age_ms < REST_MS_MAX && age_ms < json_number_of(before, "buckets") * REST_MS_PER_BUCKET)
        return json_incref(before);
    struct listing listing = {cloud->services->objects, json_object(), 0};
    json_t *project = json_pack("{s:s}", "project_id", id);
    int rc = project ? buckets_each_of(cloud, project, add_bucket, &listing, NULL) : -ENOMEM;
    json_decref(project);
    if (rc == 0)
        return json_pack("{s:I, s:I, s:o}", "at", now, "buckets", (json_int_t)listing.buckets, "amounts",
                         listing.levels);
    if (!task_cancelled())
        log_info("usage.objects_not_read", "project=%s why=\"%s\"", id, error_text(rc));
    json_decref(listing.levels);
    return json_incref(before);
}

static void add_id(void *ids, const struct identity_project *project)
{
    json_array_append_new(ids, json_string(project->id));
}

json_t *levels_read_accounts(struct cloud *cloud, const json_t *before)
{
    json_t *ids = json_array(), *accounts = json_object();

    identity_each_project(cloud->services->identity, add_id, ids);
    for (size_t i = 0; i < json_array_size(ids) && !task_cancelled(); i++) {
        const char *id = json_string_value(json_array_get(ids, i));
        json_object_set_new(accounts, id, read_account(cloud, id, json_object_get(before, id)));
    }
    json_decref(ids);
    return accounts;
}
