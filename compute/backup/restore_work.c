/* The agent of restores. Everything that it makes has its ID in the record first, so each stage can be repeated.
 *
 *   QUEUED: volumes ---> HANDING: ports, firmware state, the server ---> SAVING: it is built and filled ---> completed
 *      '--------------------'---> error, CLEANING
 *
 * Damage in the backup of a server that runs gives the status "error" within SAVING, since the disks may yet become whole. */
#include "base/counter.h"
#include "base/log_event.h"
#include "base/utf8.h"
#include "compute/backup/private.h"
#include "compute/network/saved/saved_port.h"
#include "compute/server/machine.h"
#include "proxy/block/api/bin.h"
#include "proxy/block/api/lazy_restore.h"

COUNTER(restores_completed, "Restores of recovery points that were completed.");
COUNTER(restores_failed, "Restores of recovery points that failed.");

void restore_count_end(const Rs__RecoveryRestore *restore)
{
    if (text_is(restore->status, "completed")) {
        counter_inc(restores_completed);
        log_event(LOG_EVENT(LOG_INFO, "restore.done", .kind = "restore", .id = restore->id,
                            .name = restore->name, .project = restore->project_id));
        return;
    }
    counter_inc(restores_failed);
    log_event(LOG_EVENT(LOG_WARN, "restore.failed", .kind = "restore", .id = restore->id,
                        .name = restore->name, .project = restore->project_id, .failed = true,
                        .why = restore->fail_reason));
}

static bool has_met_damage(const Rs__RecoveryRestore *restore)
{
    return restore->stage == STAGE(SAVING) && !restore_is_running(restore);
}

static bool lacks_blocks(const struct recovery *recovery, const Rs__RecoveryRestore *restore)
{
    for (size_t i = 0; i < restore->n_volume_ids; i++)
        if (cinder_lazy_check(recovery->nova->options.cinder, restore->volume_ids[i], NULL))
            return true;
    return false;
}

bool restore_wants(void *recovery, const struct mirror_record *record)
{
    if (RESTORE_OF(record)->step != IN_PLACE(DONE) ||
        (RESTORE_OF(record)->job && restore_is_running(RESTORE_OF(record))))
        return false;
    if (has_met_damage(RESTORE_OF(record)))
        return !lacks_blocks(recovery, RESTORE_OF(record));
    return RESTORE_OF(record)->stage != STAGE(DONE) ||
           project_is_gone(recovery, RESTORE_OF(record)->project_id);
}

/* --- The server's record. These run as handlers of the server service. --- */

struct new_server {
    const Rs__RecoveryDocument *document;
    const Rs__RecoveryRestore *restore;
};

static const char *volume_for(const struct new_server *n, const Rs__NovaDisk *disk)
{
    const Rs__RecoveryPoint *point = n->document->point;

    for (size_t i = 0; i < point->n_parts && i < n->restore->n_volume_ids; i++)
        if (text_is(point->parts[i]->disk_id, disk->disk_id))
            return n->restore->volume_ids[i];
    return NULL;
}

/* Saved disks become volumes in their old places. Swap is made anew. */
static void place_disks(struct rest_call *call, const struct new_server *n, Rs__NovaServer *s)
{
    size_t kept = 0;

    for (size_t i = 0; i < s->n_disks; i++) {
        Rs__NovaDisk *disk = s->disks[i];
        const char *volume = volume_for(n, disk);
        char attachment[UUID_TEXT_MAX];

        if (volume == NULL && !(text_is(disk->kind, "swap") && disk->size <= s->flavor->swap))
            continue;
        uuid_new(call->rest->env, attachment);
        disk->disk_id = rest_str(call, volume ? volume : attachment);
        disk->state = RS__NOVA_PART_STATE__NOVA_WANTED;
        disk->image_id = disk->source = disk->source_id = disk->volume_type = "";
        disk->volume_id = disk->attachment_id = "";
        if (volume) {
            disk->kind = "volume";
            disk->volume_id = disk->disk_id;
            disk->attachment_id = rest_str(call, attachment);
        }
        s->disks[kept++] = disk;
    }
    s->n_disks = kept;
}

static int place_nics(struct rest_call *call, const Rs__RecoveryRestore *restore, Rs__NovaServer *s)
{
    s->n_nics = 0;
    s->nics = arena_array(call->arena, Rs__NovaNic *, restore->n_ports + 1);
    for (size_t i = 0; i < restore->n_ports; i++) {
        Rs__NovaNic *nic = record_new(call->arena, &rs__nova_nic__descriptor);
        if (nic == NULL || s->nics == NULL)
            return rest_no_memory(call);
        nic->port_id = restore->ports[i]->id;
        nic->network_id = restore->ports[i]->network_id;
        nic->tag = restore->ports[i]->tag;
        nic->own = true;
        s->nics[s->n_nics++] = nic;
    }
    return 0;
}

bool server_was_running(const Rs__NovaServer *server)
{
    return text_is(server->vm_state, "active") ||
           (text_is(server->vm_state, "resized") && server->wants_power);
}

/* A build always starts the guest, so a server that must stay off takes the way of one from the recycle bin. */
static void set_first_job(Rs__NovaServer *s)
{
    s->wants_power = server_was_running(s);
    s->vm_state = s->wants_power ? "building" : "shelved_offloaded";
    s->task_state = s->wants_power ? "scheduling" : "restoring";
    s->job = s->wants_power ? RS__NOVA_JOB__NOVA_BUILD : RS__NOVA_JOB__NOVA_RESTORE;
    s->launched_at = s->wants_power ? 0 : s->created_at;
}

/* NULL: the call has failed. */
static Rs__NovaServer *draft_server(struct rest_call *call)
{
    const struct new_server *n = call->inside->arg;
    const Rs__RecoveryRestore *restore = n->restore;
    Rs__NovaServer *s = record_copy(call->arena, &n->document->server->base);
    struct machine machine;

    if (s == NULL) {
        rest_no_memory(call);
        return NULL;
    }
    if (!text_is(s->name, restore->name))
        s->hostname = server_host_name(call, restore->name, restore->server_id);
    s->id = restore->server_id;
    s->project_id = restore->project_id;
    s->user_id = restore->user_id;
    s->name = restore->name;
    s->flavor = restore->flavor;
    s->launch_index = "0";
    s->reservation_id = rest_str(call, arena_printf(call->arena, "r-%.8s", restore->id));
    s->request_id = call->rq->trace;
    s->created_at = s->updated_at = rest_now_us(call);
    set_first_job(s);
    place_disks(call, n, s);
    if (place_nics(call, restore, s) || server_check_machine(call, s, false, &machine) ||
        server_claim(call, s->project_id, 1, s->flavor->vcpus, s->flavor->ram, server_disk(s, s->flavor)))
        return NULL;
    return s;
}

static int try_server(struct rest_call *call)
{
    return draft_server(call) ? 0 : call->status;
}

static bool server_was_made(const struct mirror *mirror, const char *id)
{
    return mirror_get(mirror, SERVER, id) || mirror_get(mirror, GONE, id);
}

WAITS static int put_server(struct rest_call *call)
{
    const struct new_server *n = call->inside->arg;

    if (server_was_made(call->mirror, n->restore->server_id))
        return 0;
    Rs__NovaServer *s = draft_server(call);
    if (s == NULL)
        return call->status;
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "server/%s", s->id);
    txn_put(call->txn, &s->base, "server/%s", s->id);
    server_action(call, s, "create", false);
    return server_reserve_volumes(call, s, 0);
}

WAITS static int in_server_service(struct recovery *recovery, struct new_server n, const char *trace,
                                   rest_handler handler, struct error *err)
{
    const struct rest_inside inside = {
        .project = n.restore->project_id, .user = n.restore->user_id, .trace = trace, .arg = &n};

    return rest_inside(&recovery->nova->rest, &inside, handler, err);
}

int restore_check_server(struct recovery *recovery, const Rs__RecoveryDocument *document,
                         const Rs__RecoveryRestore *restore, struct error *err)
{
    return in_server_service(recovery, (struct new_server){document, restore}, NULL, try_server, err);
}

/* --- What the server needs first. --- */

static const char *volume_name(struct attempt *a, const Rs__RecoveryRestore *restore,
                               const Rs__RecoveryPart *part)
{
    const char *device = strrchr(part->device, '/');

    if (restore->server_id[0] && part->name[0])
        return part->name;
    if (device == NULL || utf8_count(slice_str(restore->name)) + strlen(device) > REST_TEXT_MAX)
        return restore->name;
    return arena_printf(a->arena, "%s-%s", restore->name, device + 1);
}

WAITS static int restore_volumes(struct attempt *a, const Rs__RecoveryPoint *point,
                                 const Rs__RecoveryRestore *restore)
{
    int result = 0;

    if (point->n_parts != restore->n_volume_ids)
        return error_set(a->err, -ENOENT, "The recovery point has lost its disks.");
    for (size_t i = 0; i < point->n_parts; i++) {
        struct cinder_volume_want want = {.id = restore->volume_ids[i],
                                          .project = restore->project_id,
                                          .user = restore->user_id,
                                          .name = volume_name(a, restore, point->parts[i]),
                                          .trace = a->trace};
        int rc = point_part_restore(a, point->parts[i], &want, restore->server_id[0] != '\0');
        if (rc && rc != -EAGAIN)
            return rc;
        result = result ? result : rc;
    }
    return result;
}

/* Each port has its own security groups, so the server's build must not make it. It keeps each address that is free. */
WAITS static int make_port(struct attempt *a, const Rs__RecoveryRestore *restore,
                           const Rs__RecoveryPort *planned)
{
    Rs__NeutronFixedIp addresses[SAVED_SUBNETS_MAX], *fixed_ips[SAVED_SUBNETS_MAX];
    Rs__NeutronPort port = RS__NEUTRON_PORT__INIT;

    for (; port.n_fixed_ips < planned->n_subnets && port.n_fixed_ips < SAVED_SUBNETS_MAX;
         port.n_fixed_ips++) {
        fixed_ips[port.n_fixed_ips] = &addresses[port.n_fixed_ips];
        rs__neutron_fixed_ip__init(fixed_ips[port.n_fixed_ips]);
        fixed_ips[port.n_fixed_ips]->ip = planned->subnets[port.n_fixed_ips]->address;
    }
    port.fixed_ips = fixed_ips;
    port.network_id = planned->network_id;
    port.port_security = !planned->unfiltered;
    port.admin_state_up = !planned->down;
    port.vnic_type = "normal";
    port.created_at = recovery_now_us(a->recovery);
    const struct saved_port_want want = {&port, planned, planned->id, restore->project_id, restore->server_id,
                                         NULL};
    return saved_port_create(a->services->neutron, &want, a->err);
}

/* It names no host, so the server's first host takes it. Once that host has saved, its state counts. */
WAITS static int put_firmware(struct attempt *a, const char *server_id, Rs__NovaFirmware *firmware)
{
    const char *key = arena_printf(a->arena, FIRMWARE_KEY, server_id);

    firmware->host = "";
    struct slice value = record_pack(a->arena, &firmware->base);
    if (key == NULL || value.data == NULL)
        return -ENOMEM;
    const struct control_compare missing = {.kind = CONTROL_IF_MISSING, .key = slice_str(key)};
    const struct control_op put = {.kind = CONTROL_PUT, .key = slice_str(key), .value = value};
    int rc = control_txn(a->services->control, &missing, 1, &put, 1, NULL, NULL);
    return rc == -E_CONDITION ? 0 : rc;
}

WAITS static int restore_server(struct attempt *a, const Rs__RecoveryPoint *point,
                                const Rs__RecoveryRestore *restore)
{
    Rs__RecoveryDocument *document = NULL;

    if (server_was_made(&a->recovery->nova->rest.mirror, restore->server_id))
        return 0;
    int rc = document_load(a->recovery, point, a->arena, &document, a->err);
    for (size_t i = 0; i < restore->n_ports && rc == 0; i++)
        rc = make_port(a, restore, restore->ports[i]);
    if (rc == 0 && document->firmware)
        rc = put_firmware(a, restore->server_id, document->firmware);
    if (rc)
        return rc;
    return in_server_service(a->recovery, (struct new_server){document, restore}, a->trace, put_server,
                             a->err);
}

/* The server runs meanwhile. */
WAITS static int check_filled(struct attempt *a, const Rs__RecoveryRestore *restore)
{
    struct cinder *cinder = a->services->cinder;
    int rc = 0;

    for (size_t i = 0; i < restore->n_volume_ids && rc == 0; i++) {
        const char *id = restore->volume_ids[i], *key = arena_printf(a->arena, CINDER_LAZY_PREFIX "%s", id);

        rc = key ? mirror_refresh(&cinder_rest(cinder)->mirror, slice_str(key)) : -ENOMEM;
        rc = rc ? -EAGAIN : cinder_lazy_check(cinder, id, a->err);
    }
    return rc;
}

WAITS static int check_built(struct attempt *a, const Rs__RecoveryRestore *restore)
{
    const struct mirror_record *record =
        mirror_get(&a->recovery->nova->rest.mirror, SERVER, restore->server_id);
    const Rs__NovaServer *s = record ? SERVER_OF(record) : NULL;

    if (s && s->job == RS__NOVA_JOB__NOVA_RESTORE)
        return -EAGAIN;
    if (s && s->launched_at)
        return check_filled(a, restore);
    if (s == NULL)
        return error_set(a->err, -ENOENT, "The server was deleted before its restore ended.");
    if (!text_is(s->vm_state, "error"))
        return -EAGAIN;
    return error_set(a->err, -EINVAL, "The server could not be built: %s", s->fault ? s->fault->message : "");
}

/* --- Stages. --- */

/* Once there is a server, its volumes and ports are its owner's to delete. */
WAITS static int clean_up(struct attempt *a, Rs__RecoveryRestore *restore)
{
    struct txn *txn = attempt_txn(a);
    const char *firmware = arena_printf(a->arena, FIRMWARE_KEY, restore->server_id);
    int rc = txn && firmware ? 0 : -ENOMEM;

    restore->stage = STAGE(DONE);
    if (rc || server_was_made(&a->recovery->nova->rest.mirror, restore->server_id))
        return rc ? rc : attempt_commit(a, txn, &restore->base);
    for (size_t i = 0; i < restore->n_ports && rc == 0; i++)
        rc = neutron_nic_leave(a->services->neutron, NULL, restore->ports[i]->id, restore->server_id, true,
                               a->err);
    for (size_t i = 0; i < restore->n_volume_ids && rc == 0; i++) {
        struct cinder_volume volume;
        if (cinder_volume_get(a->services->cinder, restore->volume_ids[i], a->arena, &volume) == 0 &&
            rest_is_word("creating downloading restoring-backup", slice_str(volume.status)))
            return -EAGAIN;
        rc = cinder_volume_discard(a->services->cinder, restore->volume_ids[i], a->err);
        rc = rc == -EINVAL ? 0 : rc; /* Somebody uses it already. */
    }
    if (rc)
        return rc;
    if (restore->server_id[0])
        txn_drop_foreign(txn, slice_str(firmware));
    restore->server_id = "";
    restore->n_volume_ids = 0;
    return attempt_commit(a, txn, &restore->base);
}

WAITS static int work_stage(struct attempt *a, const Rs__RecoveryRestore *restore)
{
    if (restore->stage == STAGE(SAVING))
        return check_built(a, restore);
    const struct mirror_record *record = mirror_get(&a->recovery->rest.mirror, POINT, restore->point_id);
    if (record == NULL)
        return error_set(a->err, -ENOENT, "The recovery point is gone.");
    const Rs__RecoveryPoint *point = record_copy(a->arena, record->message);
    if (point == NULL)
        return -ENOMEM;
    if (restore->stage == STAGE(QUEUED))
        return restore_volumes(a, point, restore);
    return restore_server(a, point, restore);
}

/* Tells the project what holds the restore up, for as long as it does. -EAGAIN: the work goes on as usual. */
WAITS static int report_delay(struct attempt *a, Rs__RecoveryRestore *restore, int rc)
{
    char *reason = rc == -EAGAIN ? "" : attempt_reason(a, rc);

    if (!text_is(restore->fail_reason, reason)) {
        restore->fail_reason = reason;
        attempt_commit(a, NULL, &restore->base);
    }
    return rc;
}

WAITS static int advance_restore(struct attempt *a, Rs__RecoveryRestore *restore)
{
    int rc = work_stage(a, restore);

    if (rc == -ECANCELED)
        return rc;
    if (rc == -EAGAIN || (rc && attempt_may_pass(rc) && a->tries < BUSY_TRIES_MAX))
        return report_delay(a, restore, rc);
    restore->fail_reason = "";
    if (rc) {
        restore->status = "error";
        if (restore->stage != STAGE(SAVING) || rc != -E_CORRUPT)
            restore->stage = STAGE(CLEANING);
        restore->fail_reason = attempt_reason(a, rc);
        restore_count_end(restore);
    } else if (restore->stage == STAGE(SAVING) || restore->server_id[0] == '\0') {
        restore->status = "completed";
        restore->stage = STAGE(DONE);
        restore_count_end(restore);
    } else {
        restore->stage = restore->stage == STAGE(QUEUED) ? STAGE(HANDING) : STAGE(SAVING);
    }
    return attempt_commit(a, NULL, &restore->base);
}

/* A disk also stops needing its backup when it is deleted. -ENOENT: one was. */
static int check_volumes_exist(struct attempt *a, const Rs__RecoveryRestore *restore)
{
    for (size_t i = 0; i < restore->n_volume_ids; i++) {
        struct cinder_volume volume;
        int rc = cinder_volume_get(a->services->cinder, restore->volume_ids[i], a->arena, &volume);

        if (rc)
            return rc;
        if (rest_is_word("deleting error_deleting", slice_str(volume.status)))
            return -ENOENT;
    }
    return 0;
}

WAITS static int end_after_damage(struct attempt *a, Rs__RecoveryRestore *restore)
{
    int rc = check_filled(a, restore) ? -EAGAIN : check_volumes_exist(a, restore);

    if (rc && rc != -ENOENT)
        return rc;
    restore->stage = STAGE(DONE);
    if (rc == 0) {
        restore->status = "completed";
        restore->fail_reason = ""; /* The restore was counted when it failed. */
    }
    return attempt_commit(a, NULL, &restore->base);
}

int restore_work(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct recovery *recovery = ctx;
    struct attempt a = {.recovery = recovery,
                        .agent = recovery->restores,
                        .kind = RESTORE,
                        .key = key,
                        .tries = tries,
                        .arena = arena,
                        .err = err};
    Rs__RecoveryRestore *restore = attempt_open(&a);
    int rc = 0;

    if (restore == NULL)
        return 0;
    if (restore->stage == STAGE(CLEANING))
        rc = clean_up(&a, restore);
    else if (has_met_damage(restore))
        rc = end_after_damage(&a, restore);
    else if (restore->stage != STAGE(DONE))
        rc = advance_restore(&a, restore);
    else if (project_is_gone(recovery, restore->project_id))
        rc = attempt_commit(&a, NULL, NULL);
    return attempt_result(&a, rc);
}
