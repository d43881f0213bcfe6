/* Takes the snapshots of a point's disks at one instant.
 *
 * Meanwhile a server is held: it has a task state but no job, which keeps migrations and changes of its disks away. Its
 * request ID says which point holds it. */
#include "compute/backup/private.h"
#include "compute/server/machine.h"
#include "proxy/block/api/shares.h"
#include "proxy/block/disk/reclaim.h"

#define HOLD_TASK "image_backup"
#define GIB (UINT64_C(1) << 30)

enum {
    FROZEN_STEP_MS = 20 * 1000, /* Less than FREEZE_MAX_S. */
    RECLAIM_ATTEMPT = 3         /* After 45 seconds, in which a node that only restarts is back. */
};

/* --- The parts. --- */

static Rs__RecoveryPart *add_part(struct attempt *a, Rs__RecoveryPoint *point, const char *disk_id)
{
    Rs__RecoveryPart *part = record_new(a->arena, &rs__recovery_part__descriptor);

    assert(point->n_parts < SERVER_DISKS_MAX);
    if (part == NULL || (part->id = attempt_new_id(a)) == NULL)
        return NULL;
    part->type = point->method;
    part->disk_id = (char *)disk_id;
    point->parts[point->n_parts++] = part;
    return part;
}

static int plan_volume(struct attempt *a, const Rs__RecoveryPoint *point, Rs__RecoveryPart *part)
{
    const char *steady = text_is(point->method, "snapshot")
                             ? "available in-use"
                             : "available in-use reserved backing-up uploading awaiting-transfer";
    struct cinder_volume volume;
    int rc = cinder_volume_get(a->services->cinder, part->disk_id, a->arena, &volume);

    if (rc == -ENOENT || (rc == 0 && !text_is(volume.project, point->project_id)))
        return error_set(a->err, -ENOENT, "The project has no volume %s.", part->disk_id);
    if (rc)
        return rc;
    if (!rest_is_word(steady, slice_str(volume.status)))
        return error_set(a->err, strncmp(volume.status, "error", 5) == 0 ? -EINVAL : -EAGAIN,
                         "Volume %s has the status %s.", volume.id, volume.status);
    if (volume.is_blank) /* A restore would be a share that nothing may format. */
        return error_set(a->err, -EAGAIN, "Share %s has no file system yet.", volume.id);
    part->size = volume.size;
    part->name = (char *)volume.name;
    return 0;
}

WAITS static int plan_own_disk(struct attempt *a, const Rs__RecoveryPoint *point, Rs__RecoveryPart *part)
{
    struct disk_id id = disk_id_of(part->disk_id);
    struct disk_info info;
    int rc = disk_info(a->services->disks, &id, attempt_deadline(a), &info, a->err);

    if (rc)
        return rc;
    part->own = true;
    part->size = (int64_t)((info.size + GIB - 1) / GIB);
    if (text_is(point->method, "snapshot"))
        part->type = "image";
    return 0;
}

/* Swap holds nothing that outlives a boot, and an installer's CD-ROM is an image. */
static bool is_saved(const Rs__NovaDisk *disk)
{
    return !rest_is_word("swap iso", slice_str(disk->kind));
}

static int check_idle(struct attempt *a, const Rs__NovaServer *s)
{
    if (s->task_state[0] || s->job != RS__NOVA_JOB__NOVA_NOTHING)
        return error_set(a->err, -EAGAIN, "The server is busy: %s.", s->task_state);
    if (s->launched_at == 0)
        return error_set(a->err, -EINVAL, "The server has never run.");
    for (size_t i = 0; i < s->n_disks; i++) {
        const Rs__NovaDisk *disk = s->disks[i];
        if (disk->state == RS__NOVA_PART_STATE__NOVA_ATTACHED || !is_saved(disk))
            continue;
        if (s->host[0])
            return error_set(a->err, -EAGAIN, "A disk is being attached or detached.");
        if (disk->volume_id[0] == '\0')
            return error_set(a->err, -EINVAL, "The server is shelved, and its disk is an image.");
    }
    return 0;
}

static const struct mirror_record *server_of(struct attempt *a, const Rs__RecoveryPoint *point)
{
    return mirror_get(&a->recovery->nova->rest.mirror, SERVER, point->source_id);
}

WAITS static int plan_server(struct attempt *a, Rs__RecoveryPoint *point)
{
    const struct mirror_record *record = server_of(a, point);

    if (record == NULL)
        return error_set(a->err, -ENOENT, "The project has no server %s.", point->source_id);
    const Rs__NovaServer *s = record_copy(a->arena, record->message);
    int rc = s ? check_idle(a, s) : -ENOMEM;
    if (rc)
        return rc;
    if (s->n_disks > SERVER_DISKS_MAX || server_root(s) == NULL)
        return error_set(a->err, -EINVAL, "The server has no boot disk, or too many disks.");
    point->source_name = s->name;
    for (size_t i = 0; i < s->n_disks && rc == 0; i++) {
        const Rs__NovaDisk *disk = s->disks[i];
        if (!is_saved(disk))
            continue;
        Rs__RecoveryPart *part = add_part(a, point, disk->disk_id);
        if (part == NULL)
            return -ENOMEM;
        part->device = disk->device;
        rc = disk->volume_id[0] ? plan_volume(a, point, part) : plan_own_disk(a, point, part);
    }
    return rc;
}

int capture_plan(struct attempt *a, Rs__RecoveryPoint *point)
{
    point->n_parts = 0;
    point->parts = arena_array(a->arena, Rs__RecoveryPart *, SERVER_DISKS_MAX);
    if (point->parts == NULL)
        return -ENOMEM;
    if (text_is(point->source_type, "server"))
        return plan_server(a, point);
    Rs__RecoveryPart *part = add_part(a, point, point->source_id);
    int rc = part ? plan_volume(a, point, part) : -ENOMEM;
    if (rc == 0)
        point->source_name = part->name;
    return rc;
}

/* --- Holding the server. --- */

static bool has_planned_disks(const Rs__NovaServer *s, const Rs__RecoveryPoint *point)
{
    size_t next = 0;

    for (size_t i = 0; i < s->n_disks; i++)
        if (is_saved(s->disks[i]) &&
            (next == point->n_parts || !text_is(s->disks[i]->disk_id, point->parts[next++]->disk_id)))
            return false;
    return next == point->n_parts;
}

static bool is_held(const struct attempt *a, const struct mirror_record *record)
{
    const Rs__NovaServer *s = record ? SERVER_OF(record) : NULL;

    return s && s->job == RS__NOVA_JOB__NOVA_NOTHING && text_is(s->task_state, HOLD_TASK) &&
           text_is(s->request_id, a->trace);
}

int capture_set_task(struct attempt *a, const struct mirror_record *record, char *task,
                     Rs__NovaServer **ret_server)
{
    Rs__NovaServer *s = record_copy(a->arena, record->message);
    struct txn *txn = arena_new(a->arena, struct txn);

    if (s == NULL || txn == NULL)
        return -ENOMEM;
    s->task_state = task;
    s->request_id = (char *)a->trace;
    txn_begin(txn, &a->recovery->nova->rest.mirror, a->arena);
    txn_replace(txn, record, &s->base);
    if (ret_server)
        *ret_server = s;
    return txn_commit(txn);
}

WAITS static int hold_server(struct attempt *a, const Rs__RecoveryPoint *point, Rs__NovaServer **ret_server)
{
    const struct mirror_record *record = server_of(a, point);

    if (record == NULL || check_idle(a, SERVER_OF(record)) || !has_planned_disks(SERVER_OF(record), point))
        return error_set(a->err, -EAGAIN, "The server changed meanwhile.");
    return capture_set_task(a, record, HOLD_TASK, ret_server);
}

/* For a thaw, '*ret_yes' says that the guest was frozen until now. */
WAITS static int tell_host(struct attempt *a, const Rs__NovaServer *s, Rs__NovaAsk__What what, bool *ret_yes,
                           struct error *err)
{
    Rs__NovaAsk question = RS__NOVA_ASK__INIT;
    json_t *answer = NULL;

    question.what = what;
    int rc = nova_tell(a->recovery->nova, s, &question, a->arena, &answer, err);
    *ret_yes = rc == 0 && json_is_true(answer);
    json_decref(answer);
    return rc;
}

int capture_release(struct attempt *a, const Rs__RecoveryPoint *point)
{
    const struct mirror_record *record = server_of(a, point);
    struct error ignored;
    bool was_frozen;

    if (!is_held(a, record))
        return 0;
    Rs__NovaServer *s = record_copy(a->arena, record->message);
    if (s == NULL)
        return -ENOMEM;
    /* If the host does not hear this, it thaws the guest by itself. */
    if (point->stage != STAGE(HANDING) && s->host[0])
        tell_host(a, s, RS__NOVA_ASK__WHAT__THAW, &was_frozen, &ignored);
    record = server_of(a, point);
    return is_held(a, record) ? capture_set_task(a, record, "", NULL) : 0;
}

/* --- The instant. --- */

struct instant {
    struct disk_id disks[SERVER_DISKS_MAX], snapshots[SERVER_DISKS_MAX];
    Rs__NovaFirmware *firmware;
};

WAITS static int read_firmware(struct attempt *a, const char *server_id, Rs__NovaFirmware **ret_firmware)
{
    const char *key = arena_printf(a->arena, FIRMWARE_KEY, server_id);
    struct control_entry entry;
    int rc = key ? control_get(a->services->control, slice_str(key), a->arena, &entry) : -ENOMEM;

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    *ret_firmware = record_unpack(a->arena, &rs__nova_firmware__descriptor, entry.value);
    return *ret_firmware ? 0 : -E_CORRUPT;
}

WAITS static int snapshot_disks(struct attempt *a, Rs__RecoveryPoint *point, const struct instant *instant,
                                int64_t deadline)
{
    point->taken_at = recovery_now_us(a->recovery);
    return disk_snapshot(a->services->disks, instant->disks, instant->snapshots, (uint32_t)point->n_parts,
                         deadline, a->err);
}

WAITS static int snapshot_server(struct attempt *a, Rs__RecoveryPoint *point, const Rs__NovaServer *s,
                                 struct instant *instant)
{
    bool runs = text_is(s->vm_state, "active") || (text_is(s->vm_state, "resized") && s->wants_power);
    struct error why = {0};
    struct machine machine;
    bool frozen = false;
    int rc = machine_of(s, s->flavor, &machine, a->err);

    if (rc)
        return rc;
    bool asked = runs && machine.guest.agent;
    int freeze_rc = asked ? tell_host(a, s, RS__NOVA_ASK__WHAT__FREEZE, &frozen, &why) : -ENOSYS;
    int64_t deadline =
        freeze_rc ? attempt_deadline(a) : env_now(a->services->env) + FROZEN_STEP_MS * NS_PER_MS;
    rc = snapshot_disks(a, point, instant, deadline);
    /* After a failed freeze too: its answer may have been lost. */
    if (asked)
        tell_host(a, s, RS__NOVA_ASK__WHAT__THAW, &frozen, &(struct error){0});
    if (rc)
        return rc;
    frozen = frozen && freeze_rc == 0;
    if (runs && !frozen && machine.require_quiesce)
        return error_set(a->err, freeze_rc == -ENOSYS ? -EINVAL : -E_UNAVAILABLE,
                         "The image has os_require_quiesce, but the QEMU guest agent did not freeze the file "
                         "systems.");
    if (asked && !frozen)
        log_warn("recovery_point.not_frozen", "point=%s server=%s why=\"%s\"", point->id, s->id, why.text);
    if (frozen)
        point->consistency = "frozen";
    else if (rest_is_word("stopped shelved shelved_offloaded", slice_str(s->vm_state)))
        point->consistency = "stopped";
    return read_firmware(a, s->id, &instant->firmware);
}

WAITS static int snapshot_volume(struct attempt *a, Rs__RecoveryPoint *point, const struct instant *instant)
{
    struct cinder_volume volume;
    bool frozen = false;

    if (cinder_volume_get(a->services->cinder, point->source_id, a->arena, &volume) != 0 || !volume.is_share)
        return snapshot_disks(a, point, instant, attempt_deadline(a));
    point->taken_at = recovery_now_us(a->recovery);
    int rc =
        cinder_share_snapshot(a->services->cinder, point->source_id, instant->snapshots, &frozen, a->err);
    if (frozen)
        point->consistency = "frozen";
    return rc;
}

/* No guest uses it. 's' is the held server, if the point is of one. */
static bool is_unused(struct attempt *a, const Rs__RecoveryPart *part, const Rs__NovaServer *s)
{
    struct cinder_volume volume;

    if (!part->own && cinder_volume_get(a->services->cinder, part->disk_id, a->arena, &volume) != 0)
        return false;
    if (s == NULL)
        return !part->own && !volume.is_share && text_is(volume.status, "available");
    return rest_is_word("stopped shelved shelved_offloaded", slice_str(s->vm_state)) &&
           (part->own || !volume.multiattach);
}

/* A proxy that died during an earlier capture is still the writer of the disks, and nobody else would replace it. */
WAITS static int reclaim_disks(struct attempt *a, const Rs__RecoveryPoint *point, const Rs__NovaServer *s,
                               const struct instant *instant)
{
    int rc = 0;

    for (size_t i = 0; i < point->n_parts && rc == 0; i++)
        if (is_unused(a, point->parts[i], s))
            rc = disk_reclaim(a->services->disks, &instant->disks[i], attempt_deadline(a), a->err);
    return rc;
}

static bool is_being_restored(struct attempt *a, const Rs__RecoveryPart *part)
{
    struct cinder_volume volume;

    return cinder_volume_get(a->services->cinder, part->disk_id, a->arena, &volume) == 0 &&
           text_is(volume.status, "restoring-backup");
}

int capture_take(struct attempt *a, Rs__RecoveryPoint *point)
{
    struct instant *instant = arena_new(a->arena, struct instant);
    Rs__NovaServer *s = NULL;
    int rc = instant ? 0 : -ENOMEM;

    assert(point->stage == STAGE(CAPTURING) && point->n_parts > 0);
    point->consistency = "crash";
    if (rc == 0 && text_is(point->source_type, "server"))
        rc = hold_server(a, point, &s);
    for (size_t i = 0; i < point->n_parts && rc == 0; i++) {
        instant->disks[i] = disk_id_of(point->parts[i]->disk_id);
        rc = point_part_prepare(a, point, point->parts[i], s, &instant->snapshots[i]);
    }
    if (rc == 0 && point->attempts >= RECLAIM_ATTEMPT)
        rc = reclaim_disks(a, point, s, instant);
    if (rc)
        return rc;
    rc = s ? snapshot_server(a, point, s, instant) : snapshot_volume(a, point, instant);
    if (rc == 0 && s && !is_held(a, server_of(a, point)))
        rc = error_set(a->err, -EAGAIN, "The server was evacuated or deleted meanwhile.");
    if (rc == 0 && s == NULL && is_being_restored(a, point->parts[0]))
        rc = error_set(a->err, -EAGAIN, "The volume is being restored.");
    return rc ? rc : document_store(a, point, s, instant->firmware);
}
