/* cluster/drives/erase.c - see erase.h. */
#include "cluster/drives/erase.h"

#include <stdio.h>

#include "base/attention.h"
#include "base/log.h"
#include "base/record.h"
#include "cluster/drives/drive_parts.h"
#include "cluster/members/cluster_members.h"
#include "storage/node/device_erase.h"

enum { PATIENCE_MS = 5000 /* Of one call. */, LOOK_MS = 20, MARK_TRIES = 8 };

json_t *erase_report_new(void)
{
    return json_pack("{s:[], s:b}", "drives", "erasing", false);
}

static void report_drive(json_t *report, uint32_t id, const char *path, const char *why)
{
    json_array_append_new(
        json_object_get(report, "drives"),
        json_pack("{s:i, s:s, s:b, s:s*}", "id", (int)id, "path", path, "erased", why == NULL, "why", why));
}

void erase_report_kept(json_t *report, uint32_t id, const char *path, const char *why)
{
    assert(why);
    report_drive(report, id, path, why);
}

/* --- The drive's record. --- */

WAITS static int read_record(struct cloud *cloud, uint16_t id, struct arena *arena,
                             struct control_entry *ret_entry, Rs__ClusterDevice **ret_record)
{
    char key[MEMBER_KEY_MAX];

    snprintf(key, sizeof key, "cluster/device/%u", id);
    int rc = control_get(cloud->control, slice_str(key), arena, ret_entry);
    if (rc)
        return rc;
    *ret_record = record_unpack(arena, &rs__cluster_device__descriptor, ret_entry->value);
    if (!*ret_record)
        return -E_CORRUPT;
    return (*ret_record)->node == cloud->plan->node_id ? 0 : -E_GONE;
}

WAITS static int try_mark(struct cloud *cloud, uint16_t id, bool erased, struct arena *arena)
{
    struct control_entry entry;
    Rs__ClusterDevice *record;
    int rc = read_record(cloud, id, arena, &entry, &record);

    if (rc || record->erased)
        return rc;
    record->left = record->erase = true;
    record->erased = erased;
    const struct control_compare same = {
        .kind = CONTROL_IF_MOD_REVISION, .key = entry.key, .revision = entry.mod_revision};
    const struct control_op put = {
        .kind = CONTROL_PUT, .key = entry.key, .value = record_pack(arena, &record->base)};
    return put.value.data ? control_txn(cloud->control, &same, 1, &put, 1, NULL, NULL) : -ENOMEM;
}

WAITS static int mark_record(struct cloud *cloud, uint16_t id, bool erased, struct error *err)
{
    struct arena arena;
    int rc = -E_CONDITION;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (int i = 0; i < MARK_TRIES && (rc == -E_CONDITION || rc == -E_UNSURE); i++)
        rc = try_mark(cloud, id, erased, &arena);
    arena_done(&arena);
    return rc ? cloud_store_error(err, rc) : 0;
}

/* --- The erasure. One runs at a time, in a task of its own. --- */

WAITS static bool is_at(struct cloud *cloud, uint16_t id, const char *path)
{
    uint64_t cluster;
    uint16_t found;

    return device_identify(cloud->env, path, &cluster, &found) == 0 && cluster == cloud->cluster_id &&
           found == id;
}

/* A machine's drives may have changed places. NULL: none of its paths has this one. */
WAITS static const char *find_path(struct cloud *cloud, const Rs__ClusterDevice *record)
{
    if (is_at(cloud, (uint16_t)record->id, record->path))
        return record->path;
    for (uint32_t id = 0; id < RING_NONE && !record->erased; id++) {
        const Rs__ClusterDevice *other = cloud->members->drive[id];

        if (other && other->node == record->node && is_at(cloud, (uint16_t)record->id, other->path))
            return other->path;
    }
    return NULL;
}

WAITS static int erase_recorded(struct cloud *cloud, const Rs__ClusterDevice *record, struct error *err)
{
    assert(record->left && record->erase);
    const char *path = find_path(cloud, record);

    if (!path)
        return record->erased
                   ? 0
                   : error_set(err, -ENOENT, "it is not at %.150s, or cannot be read", record->path);
    int rc = device_erase(cloud->env, path, err);
    if (rc == 0 && !is_at(cloud, (uint16_t)record->id, path))
        rc = error_set(err, -ENOENT, "%.150s was unmounted meanwhile", path);
    if (rc == 0)
        rc = mark_record(cloud, (uint16_t)record->id, true, err);
    if (rc == 0)
        rc = device_erase_identity(cloud->env, path, err);
    if (rc == 0)
        log_info("device.erased", "device=%u path=\"%s\"", record->id, path);
    return rc;
}

WAITS static int erase_drive(struct cloud *cloud, uint16_t id, struct error *err)
{
    struct control_entry entry;
    Rs__ClusterDevice *record = NULL;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = read_record(cloud, id, &arena, &entry, &record);
    if (rc)
        cloud_store_error(err, rc);
    else if (!record->left || !record->erase) /* The control store was restored meanwhile. */
        rc = error_set(err, -E_CONFLICT, "its record does not allow that");
    else
        rc = erase_recorded(cloud, record, err);
    arena_done(&arena);
    char subject[sizeof "65535"];
    snprintf(subject, sizeof subject, "%u", id);
    attention_note(ATTENTION_ERASURE, subject, rc, err->text);
    if (rc && rc != -ECANCELED)
        log_error("device.not_erased", "device=%u why=\"%s\"", id, err->text);
    return rc;
}

WAITS static void erase_asked(void *arg)
{
    struct cloud *cloud = arg;
    struct erasure *e = &cloud->healing->erasure;

    e->rc = erase_drive(cloud, e->drive, &e->failure);
    e->running = false;
    e->untold = true;
}

WAITS static void erase_interrupted(void *arg)
{
    struct cloud *cloud = arg;

    for (uint32_t id = 0; id < RING_NONE && !task_cancelled(); id++) {
        const Rs__ClusterDevice *record = cloud->members->drive[id];

        if (record && record->erase && record->node == cloud->plan->node_id)
            erase_drive(cloud, (uint16_t)id, &(struct error){0});
    }
    cloud->healing->erasure.running = false;
}

int erase_resume(struct cloud *cloud)
{
    struct erasure *e = &cloud->healing->erasure;

    if (!cloud->plan->stored || !cloud->plan->storage || e->running)
        return 0;
    e->running = true;
    return env_spawn(cloud->env, "device.erase", erase_interrupted, cloud);
}

/* -EINPROGRESS: it goes on. */
WAITS static int await_erasure(struct cloud *cloud, uint16_t id, struct error *err)
{
    struct erasure *e = &cloud->healing->erasure;
    int64_t deadline = env_now(cloud->env) + PATIENCE_MS * NS_PER_MS;

    while (!(e->untold && e->drive == id)) {
        if (!e->running) {
            *e = (struct erasure){.drive = id, .running = true};
            if (env_spawn(cloud->env, "device.erase", erase_asked, cloud) != 0) {
                e->running = false;
                return error_set(err, -ENOMEM, "no memory");
            }
        }
        if (env_now(cloud->env) > deadline || task_sleep(LOOK_MS * NS_PER_MS) != 0)
            return -EINPROGRESS;
    }
    e->untold = false;
    *err = e->failure;
    return e->rc;
}

/* --- Removal. --- */

static struct device *find_open(const struct cloud *cloud, uint16_t id)
{
    for (uint32_t i = 0; i < cloud->plan->device_count; i++)
        if (cloud->drives->device[i] && cloud->drives->device[i]->id == id)
            return cloud->drives->device[i];
    return NULL;
}

static bool serves(const struct device *device)
{
    return device && device->state == DEVICE_IN_SERVICE;
}

WAITS static int prove_and_remove(struct cloud *cloud, const struct device *device, struct error *err)
{
    int rc = cluster_holds_nothing(cloud, device->id, err);

    if (rc == 0 && !serves(device)) /* The proof passes over such a drive. */
        return error_set(err, -EAGAIN, "drive %u has just gone out of service; try again", device->id);
    return rc ? rc : mark_record(cloud, device->id, false, err);
}

WAITS static int remove_recorded(struct cloud *cloud, const Rs__ClusterDevice *record, json_t *report,
                                 struct error *err)
{
    uint16_t id = (uint16_t)record->id;
    struct device *device = find_open(cloud, id);
    const char *path = device ? device->path : record->path;
    struct error why = {0};

    if (!record->erase && !serves(device)) {
        report_drive(report, id, path, "it is not in service");
        return members_remove_drive(cloud->control, id, err);
    }
    int rc = record->erase ? 0 : prove_and_remove(cloud, device, err);
    if (rc)
        return rc;
    if (device) {
        struct task_visit visit;

        task_visit(&visit, device->env);
        device_retire(device);
        task_visit_end(&visit);
    }
    /* Asking again for one that is done would displace the result of the next. */
    bool done = record->erased && !is_at(cloud, id, path);
    rc = done ? 0 : await_erasure(cloud, id, &why);
    if (rc == -EINPROGRESS) {
        json_object_set_new(report, "erasing", json_true());
        report_drive(report, id, path, "its erasure is under way");
        return 0;
    }
    report_drive(report, id, path, rc ? why.text : NULL);
    if (rc == 0)
        return 0;
    return error_set(err, -E_DEVICE,
                     "drive %u is removed but NOT erased (%.150s); repeat the command, or wipe the disk", id,
                     why.text);
}

int erase_remove_drive(struct cloud *cloud, uint16_t id, json_t *report, struct error *err)
{
    struct control_entry entry;
    Rs__ClusterDevice *record = NULL;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = read_record(cloud, id, &arena, &entry, &record);
    rc = rc ? cloud_store_error(err, rc) : remove_recorded(cloud, record, report, err);
    arena_done(&arena);
    return rc;
}
