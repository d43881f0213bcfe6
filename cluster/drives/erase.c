/* cluster/drives/erase.c - see erase.h. */
#include "cluster/drives/erase.h"

#include <stdio.h>

#include "base/attention.h"
#include "base/log.h"
#include "base/record.h"
#include "cluster/drives/drive_parts.h"
#include "cluster/drives/free_space.h"
#include "cluster/members/cluster_members.h"
#include "storage/node/device_erase.h"

enum { PATIENCE_MS = 5000 /* Of one call. */, LOOK_MS = 20, MARK_TRIES = 8 };

struct erasure {
    struct erasure *next;
    struct cloud *cloud;
    uint16_t drive;
    bool running;
    bool asked; /* A caller waits for the result, which is therefore kept until erase_report_end(). */
    int rc;
    struct error failure;
    struct free_space_status space;
};

json_t *erase_report_new(void)
{
    return json_pack("{s:[], s:b}", "drives", "erasing", false);
}

bool erase_report_goes_on(const json_t *report)
{
    return json_is_true(json_object_get(report, "erasing"));
}

/* Returns the drive's entry, borrowed. */
static json_t *report_drive(json_t *report, uint32_t id, const char *path, const char *why)
{
    json_t *drive =
        json_pack("{s:i, s:s, s:b, s:s*}", "id", (int)id, "path", path, "erased", why == NULL, "why", why);

    return json_array_append_new(json_object_get(report, "drives"), drive) == 0 ? drive : NULL;
}

static void report_erased(json_t *report, uint32_t id, const char *path, const char *free_space_kept)
{
    json_t *drive = report_drive(report, id, path, NULL);

    if (free_space_kept[0])
        json_object_set_new(drive, "free_space_kept", json_string(free_space_kept));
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

/* 'erased' NULL: the erasure is yet to begin. */
WAITS static int try_mark(struct cloud *cloud, uint16_t id, struct free_space_status *erased,
                          struct arena *arena)
{
    struct control_entry entry;
    Rs__ClusterDevice *record;
    int rc = read_record(cloud, id, arena, &entry, &record);

    if (rc || record->erased)
        return rc;
    record->left = record->erase = true;
    record->erased = erased != NULL;
    if (erased)
        record->free_space_kept = erased->kept;
    const struct control_compare same = {
        .kind = CONTROL_IF_MOD_REVISION, .key = entry.key, .revision = entry.mod_revision};
    const struct control_op put = {
        .kind = CONTROL_PUT, .key = entry.key, .value = record_pack(arena, &record->base)};
    return put.value.data ? control_txn(cloud->control, &same, 1, &put, 1, NULL, NULL) : -ENOMEM;
}

WAITS static int mark_record(struct cloud *cloud, uint16_t id, struct free_space_status *erased,
                             struct error *err)
{
    struct arena arena;
    int rc = -E_CONDITION;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (int i = 0; i < MARK_TRIES && (rc == -E_CONDITION || rc == -E_UNSURE); i++)
        rc = try_mark(cloud, id, erased, &arena);
    arena_done(&arena);
    return rc ? cloud_store_error(err, rc) : 0;
}

/* --- The erasure. Each drive has a task of its own, since a hard disk takes days. --- */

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

WAITS static int erase_recorded(struct erasure *e, const Rs__ClusterDevice *record, struct error *err)
{
    assert(record->left && record->erase);
    struct cloud *cloud = e->cloud;
    const char *path = find_path(cloud, record);

    snprintf(e->space.kept, sizeof e->space.kept, "%s", record->free_space_kept);
    if (!path)
        return record->erased
                   ? 0
                   : error_set(err, -ENOENT, "it is not at %.150s, or cannot be read", record->path);
    int rc = device_erase(cloud->env, path, err);
    if (rc == 0 && !record->erased)
        rc = free_space_erase(cloud->env, path, &e->space, err);
    if (rc == 0 && !is_at(cloud, e->drive, path))
        rc = error_set(err, -ENOENT, "%.150s was unmounted meanwhile", path);
    if (rc == 0)
        rc = mark_record(cloud, e->drive, &e->space, err);
    if (rc == 0)
        rc = device_erase_identity(cloud->env, path, err);
    if (rc == 0)
        log_info("device.erased", "device=%u path=\"%s\" free_space_kept=\"%s\"", record->id, path,
                 e->space.kept);
    return rc;
}

WAITS static void erase_drive(void *arg)
{
    struct erasure *e = arg;
    struct error *err = &e->failure;
    struct control_entry entry;
    Rs__ClusterDevice *record = NULL;
    struct arena arena;

    task_set_flow((struct flow){.flow_class = FLOW_BACKGROUND});
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = read_record(e->cloud, e->drive, &arena, &entry, &record);
    if (rc)
        cloud_store_error(err, rc);
    else if (!record->left || !record->erase) /* The control store was restored meanwhile. */
        rc = error_set(err, -E_CONFLICT, "its record does not allow that");
    else
        rc = erase_recorded(e, record, err);
    arena_done(&arena);
    char subject[sizeof "65535"];
    snprintf(subject, sizeof subject, "%u", e->drive);
    attention_note(ATTENTION_ERASURE, subject, rc, err->text);
    if (rc && rc != -ECANCELED)
        log_error("device.not_erased", "device=%u why=\"%s\"", e->drive, err->text);
    e->rc = rc;
    e->running = false;
}

static struct erasure *find_erasure(const struct cloud *cloud, json_int_t id)
{
    struct erasure *e = cloud->healing->erasures;

    while (e && e->drive != id)
        e = e->next;
    return e;
}

/* Unless it runs, or has a result that is still to be told. NULL: no memory. */
static struct erasure *start_erasure(struct cloud *cloud, uint16_t id)
{
    struct erasure *e = find_erasure(cloud, id);

    if (e && (e->running || e->asked))
        return e;
    if (!e && (e = cloud_alloc(cloud, sizeof *e)) != NULL) {
        e->next = cloud->healing->erasures;
        cloud->healing->erasures = e;
    }
    if (!e)
        return NULL;
    *e = (struct erasure){.next = e->next, .cloud = cloud, .drive = id, .running = true};
    if (env_spawn(cloud->env, "device.erase", erase_drive, e) == 0)
        return e;
    e->running = false;
    return NULL;
}

int erase_resume(struct cloud *cloud)
{
    for (uint32_t id = 0; cloud->plan->stored && cloud->plan->storage && id < RING_NONE; id++) {
        const Rs__ClusterDevice *record = cloud->members->drive[id];

        if (record && record->erase && record->node == cloud->plan->node_id &&
            !start_erasure(cloud, (uint16_t)id))
            return -ENOMEM;
    }
    return 0;
}

/* Waits only for a report's first unfinished drive, so that a call stays short. */
WAITS static int report_erasure(struct cloud *cloud, uint16_t id, const char *path, json_t *report,
                                struct error *err)
{
    struct erasure *e = start_erasure(cloud, id);
    int64_t deadline = env_now(cloud->env) + (erase_report_goes_on(report) ? 0 : PATIENCE_MS * NS_PER_MS);

    if (!e)
        return error_set(err, -ENOMEM, "no memory");
    e->asked = true;
    while (e->running && env_now(cloud->env) < deadline && task_sleep(LOOK_MS * NS_PER_MS) == 0)
        ;
    if (e->running) {
        json_object_set_new(report, "erasing", json_true());
        json_object_set_new(report_drive(report, id, path, "its erasure is under way"), "percent",
                            json_integer(e->space.percent));
        return 0;
    }
    if (e->rc == 0) {
        report_erased(report, id, path, e->space.kept);
        return 0;
    }
    report_drive(report, id, path, e->failure.text);
    return error_set(err, -E_DEVICE,
                     "drive %u is removed but NOT erased (%.150s); repeat the command, or wipe the disk", id,
                     e->failure.text);
}

void erase_report_end(struct cloud *cloud, json_t *report, int rc)
{
    const json_t *drive;
    size_t i;

    json_array_foreach(json_object_get(report, "drives"), i, drive) {
        struct erasure *e = find_erasure(cloud, json_integer_value(json_object_get(drive, "id")));

        if (e && (rc || !erase_report_goes_on(report)))
            e->asked = false;
    }
    json_decref(report);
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
    return rc ? rc : mark_record(cloud, device->id, NULL, err);
}

WAITS static int remove_recorded(struct cloud *cloud, const Rs__ClusterDevice *record, json_t *report,
                                 struct error *err)
{
    uint16_t id = (uint16_t)record->id;
    struct device *device = find_open(cloud, id);
    const char *path = device ? device->path : record->path;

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
    if (!record->erased || is_at(cloud, id, path))
        return report_erasure(cloud, id, path, report, err);
    report_erased(report, id, path, record->free_space_kept);
    return 0;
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
