/* See bin.h. */
#include "proxy/block/api/private.h"

#include "base/log.h"
#include "proto/bin.pb-c.h"
#include "proxy/block/disk/reclaim.h"
#include "proxy/block/disk/survey.h"

/* --- Settings and limits. --- */

bool bin_is_enabled(const struct mirror *mirror)
{
    const struct mirror_record *record = mirror_find(mirror, BIN_SETTINGS, BIN_SETTINGS_KEY);

    return record && MIRROR_MESSAGE(record, Rs__BinSettings)->enabled;
}

int bin_read_enabled(struct mirror *mirror, bool *ret_enabled)
{
    int rc = mirror_refresh(mirror, SLICE("cinder/" BIN_SETTINGS_KEY));

    if (rc == 0)
        *ret_enabled = bin_is_enabled(mirror);
    return rc;
}

void bin_put_enabled(struct txn *txn, bool enabled)
{
    Rs__BinSettings settings = RS__BIN_SETTINGS__INIT;

    settings.enabled = enabled;
    txn_put(txn, &settings.base, BIN_SETTINGS_KEY);
}

void bin_put_entry(struct txn *txn, Rs__BinEntry *entry)
{
    int64_t wall = env_wall(txn->mirror->env), certain = env_wall_certain(txn->mirror->env);

    entry->created_at = (wall > certain ? wall : certain) / NS_PER_US;
    entry->expires_at = entry->created_at + BIN_KEEP_US;
    txn_set(txn, BIN_ENTRY, entry->id, &entry->base);
}

static void count_record_bytes(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    mirror_add(adder, (int64_t)protobuf_c_message_get_packed_size(record), "%s",
               record_text(record, "project_id"));
}

int bin_check_limits(const struct mirror *mirror, struct rest_call *call, const char *project)
{
    static const struct mirror_counter entries = {BIN_ENTRY, count_record_bytes},
                                       snapshots = {BIN_SNAPSHOT, count_record_bytes};
    int64_t bytes =
        mirror_sum(mirror, &entries, "%s", project) + mirror_sum(mirror, &snapshots, "%s", project);

    if (!bin_is_enabled(mirror) ||
        (mirror_count(mirror, BIN_ENTRY, project) < BIN_ENTRIES_MAX && bytes >> 20 < BIN_RECORD_MIB_MAX))
        return 0;
    return rest_fail(
        call, 413,
        "The project's recycle bin has reached %d entries or %d MiB of records. Wait until entries "
        "expire, or have an admin run 'ringstack bin empty'.",
        BIN_ENTRIES_MAX, BIN_RECORD_MIB_MAX);
}

/* --- Into the bin. --- */

struct recycling {
    const Rs__CinderVolume *volume;
    struct disk_survey disk;
};

static int move_to_bin(struct rest_call *call)
{
    const struct recycling *r = call->inside->arg;
    const struct mirror_record *record = mirror_get(call->mirror, VOLUME, r->volume->id);
    Rs__BinEntry entry = RS__BIN_ENTRY__INIT;
    Rs__BinDisk disk = RS__BIN_DISK__INIT, *disks[] = {&disk};

    if (record == NULL || VOLUME_OF(record)->job != RS__CINDER_JOB__CINDER_DELETE)
        return 0;
    Rs__CinderVolume *v = rest_copy(call, record);
    if (v == NULL)
        return call->status;
    v->size =
        (int64_t)((r->disk.size + GIB - 1) / GIB); /* A forced deletion may have interrupted an extension. */
    disk.id = entry.id = v->id;
    disk.policy = r->disk.policy;
    entry.project_id = v->project_id;
    entry.name = v->name;
    entry.type = v->share ? "share" : "volume";
    entry.size = v->size;
    entry.disks = disks;
    entry.n_disks = 1;
    entry.volume = v;
    agent_fence(cinder_of(call)->volumes, call->txn);
    txn_replace(call->txn, record, NULL);
    bin_put_entry(call->txn, &entry);
    for (const struct mirror_record *s = NULL; (s = cinder_snapshot_of(call->mirror, v->id, s));) {
        if (disk_survey_has_snapshot(&r->disk, SNAPSHOT_OF(s)->id))
            txn_put(call->txn, s->message, "bin-snapshot/%s", SNAPSHOT_OF(s)->id);
        txn_replace(call->txn, s, NULL);
    }
    return 0;
}

int cinder_volume_dispose(struct cinder *cinder, const Rs__CinderVolume *volume, int64_t deadline,
                          struct error *err)
{
    struct disk_service *disks = cinder->options.disks;
    struct disk_id id = disk_id_of(volume->id);
    struct recycling recycling = {.volume = volume};
    struct arena arena;
    bool keeps = false;
    int rc = volume->never_used ? 0 : bin_read_enabled(&cinder->rest.mirror, &keeps);

    if (rc)
        return rc;
    if (!keeps)
        return disk_delete(disks, &id, deadline, err);
    rc = disk_check_closed(disks, &id, deadline, err);
    if (rc == -ENOENT) /* The disk was never made, or is partly erased. */
        return disk_delete(disks, &id, deadline, err);
    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = disk_survey(disks, &id, deadline, &arena, &recycling.disk, err);
    if (rc == 0)
        rc = rest_inside(&cinder->rest, &(struct rest_inside){.arg = &recycling}, move_to_bin, err);
    arena_done(&arena);
    if (rc)
        return rc;
    log_info("bin.added", "volume=%s project=%s", volume->id, volume->project_id);
    return CINDER_RECYCLED;
}

/* --- Out of the bin. --- */

static bool type_fits(const Rs__CinderType *type, const Rs__CinderVolume *v)
{
    return type && type->for_shares == (v->share != NULL) &&
           cinder_type_encrypts(type) == cinder_volume_encrypted(v);
}

/* The disk has its own policy and key, so any type can stand in for a deleted one. */
static const Rs__CinderType *choose_restored_type(struct rest_call *call, const Rs__CinderVolume *v)
{
    const struct mirror_record *own = mirror_get(call->mirror, TYPE, v->type_id);
    const Rs__CinderType *standard = cinder_type_default(call->mirror, call->project, v->share != NULL);

    if (own &&
        (cinder_volume_encrypted(v) || type_fits(TYPE_OF(own), v))) /* Its project may have encrypted it. */
        return TYPE_OF(own);
    if (type_fits(standard, v))
        return standard;
    for (const struct mirror_record *r = call->mirror->first[TYPE]; r; r = r->after)
        if (type_fits(TYPE_OF(r), v) && cinder_type_usable(call, TYPE_OF(r)))
            return TYPE_OF(r);
    return standard;
}

struct quota_share {
    const char *type_id;
    bool of_share;
    int snapshots;
    int64_t gigabytes;
};

static int restore_snapshots(struct rest_call *call, const Rs__CinderVolume *v, struct quota_share *share)
{
    const struct bin_volumes *want = call->inside->arg;

    MIRROR_EACH_BY(r, call->mirror, BIN_SNAPSHOT, "volume_id", v->id) {
        Rs__CinderSnapshot *s = rest_copy(call, r);

        if (s == NULL)
            return call->status;
        /* After a transfer, a snapshot can be another project's. */
        if (strcmp(s->project_id, want->from_project) == 0) {
            s->project_id = v->project_id;
            share->snapshots++;
            share->gigabytes += s->size;
        }
        s->type_id = v->type_id;
        s->status = "available";
        s->job = RS__CINDER_JOB__CINDER_NOTHING;
        s->group_snapshot_id = "";
        txn_replace(call->txn, r, NULL);
        txn_put(call->txn, &s->base, "snapshot/%s", s->id);
    }
    return 0;
}

static int restore_volume(struct rest_call *call, const char *id, struct quota_share *ret_share)
{
    const struct bin_volumes *want = call->inside->arg;
    const struct mirror_record *record = mirror_get(call->mirror, BIN_ENTRY, id);
    const Rs__BinEntry *entry = record ? BIN_ENTRY_OF(record) : NULL;

    if (!entry || entry->erasing || !entry->volume || strcmp(entry->project_id, want->from_project) != 0)
        return rest_fail(call, 409, "Volume %s is no longer in the recycle bin.", id);
    Rs__CinderVolume *v = record_copy(call->arena, &entry->volume->base);
    if (v == NULL)
        return rest_no_memory(call);
    cinder_retype_end(v, false);
    const Rs__CinderType *type = choose_restored_type(call, v);
    if (type == NULL)
        return rest_fail(call, 409, "The type of volume %s is gone, and there is no default type.", id);
    if (strcmp(type->id, v->type_id) != 0)
        json_array_append_new(want->notes, json_sprintf("Volume %s has the type %s now.", id, type->name));
    if (v->group_id[0])
        json_array_append_new(want->notes, json_sprintf("Volume %s is no longer in a group.", id));
    v->type_id = rest_str(call, type->id);
    v->project_id = rest_str(call, want->to_project);
    v->job = RS__CINDER_JOB__CINDER_NOTHING;
    v->revert_to = v->group_id = "";
    v->new_size = 0;
    v->n_attachments = 0;
    v->upload = NULL;
    cinder_status_end(call->mirror, v);
    if (cinder_status_doubts_data(v->status))
        json_array_append_new(
            want->notes,
            json_sprintf("Volume %s has the status %s, because its data was in doubt when it was deleted.",
                         id, v->status));
    if (v->share &&
        strcmp(want->from_project, want->to_project) != 0) /* Its clients were another project's. */
        cinder_share_begin(call, v, "", v->share->blank);
    v->updated_at = rest_now_us(call);
    txn_require(call->txn, CONTROL_IF_EXISTS, 0, "type/%s", type->id);
    txn_replace(call->txn, record, NULL);
    txn_put(call->txn, &v->base, "volume/%s", id);
    *ret_share =
        (struct quota_share){.type_id = v->type_id, .of_share = v->share != NULL, .gigabytes = v->size};
    return restore_snapshots(call, v, ret_share);
}

/* The type "" stands for all volume types. */
static int claim_shares(struct rest_call *call, const struct quota_share *shares, size_t count,
                        const char *type_id)
{
    struct quota_share sum = {0};
    int volumes = 0;

    for (size_t i = 0; i < count; i++) {
        if (type_id[0] ? strcmp(shares[i].type_id, type_id) != 0 : shares[i].of_share)
            continue;
        volumes++;
        sum.snapshots += shares[i].snapshots;
        sum.gigabytes += shares[i].gigabytes;
    }
    return cinder_quota_take(call, call->project, type_id, volumes, sum.snapshots, sum.gigabytes);
}

static int restore_volumes(struct rest_call *call)
{
    const struct bin_volumes *want = call->inside->arg;
    struct quota_share *shares = arena_array(call->arena, struct quota_share, want->count);

    if (shares == NULL)
        return rest_no_memory(call);
    json_array_clear(want->notes);
    for (size_t i = 0; i < want->count; i++)
        if (restore_volume(call, want->ids[i], &shares[i]) ||
            claim_shares(call, shares, i + 1, shares[i].type_id))
            return call->status;
    int rc = claim_shares(call, shares, want->count, "");
    if (want->only_check)
        txn_begin(call->txn, call->mirror, call->arena);
    return rc;
}

int bin_restore_volumes(struct cinder *cinder, const struct bin_volumes *volumes, struct error *err)
{
    struct bin_volumes own = *volumes;

    if (own.count == 0)
        return 0;
    own.notes = json_array(); /* The handler may run several times. */
    int rc = rest_inside(&cinder->rest, &(struct rest_inside){.project = own.to_project, .arg = &own},
                         restore_volumes, err);
    if (rc == 0 && !own.only_check)
        json_array_extend(volumes->notes, own.notes);
    json_decref(own.notes);
    return rc;
}
