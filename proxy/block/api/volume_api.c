/* proxy/block/api/volume_api.c - /volumes: lists, creation, changes, deletion. */
#include <stdio.h>

#include "identity/encryption.h"
#include "proxy/block/api/attachment.h"
#include "proxy/block/api/lazy_wait.h"
#include "proxy/block/api/private.h"

/* What has no place in the record is null: this cloud has neither groups of volumes nor replication. */
static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_BRIEF | REST_SORT },
    { .name = "name", REST_TEXT, REST_NULL | REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "status", REST_TEXT, REST_FILTER | REST_SORT },
    { .name = "size", REST_NUMBER, REST_FILTER | REST_SORT },
    { .name = "availability_zone", REST_TEXT, REST_NULL | REST_FILTER | REST_SORT },
    { .name = "created_at", REST_TIME, REST_FILTER | REST_SORT, .filtered = 60 },
    { .name = "updated_at", REST_TIME, REST_FILTER | REST_SORT, .filtered = 60 },
    { .name = "description", REST_TEXT, REST_NULL },
    { .name = "snapshot_id", REST_TEXT, REST_NULL | REST_FILTER_ADMIN },
    { .name = "source_volid", REST_TEXT, REST_NULL | REST_FILTER_ADMIN },
    { .name = "user_id", REST_TEXT, REST_FILTER_ADMIN },
    { .name = "metadata", REST_PAIRS, REST_FILTER },
    { .name = "bootable", REST_BOOL, REST_FILTER | REST_SORT },
    { .name = "multiattach", REST_BOOL, 0 },
    { .name = "replication_status", REST_TEXT, 0 },
    { .name = "consistencygroup_id", REST_TEXT, 0 },
    { .name = "migration_status", REST_TEXT, REST_NULL | REST_ADMIN },
    { .name = "project_id", REST_TEXT, REST_HIDDEN | REST_FILTER_ADMIN },
    { .name = "display_name", REST_TEXT, REST_HIDDEN | REST_FILTER | REST_SORT, .at = "name" },   /* Its name of old. */
    { .name = "group_id", REST_TEXT, REST_NULL | REST_FILTER, .since = 13, .filtered = 10 },
    { .name = "provider_id", REST_TEXT, REST_ADMIN, .since = 21 },
    { .name = "service_uuid", REST_TEXT, 0, .since = 48 },
    { .name = "cluster_name", REST_TEXT, REST_ADMIN, .since = 61 },
    { .name = "volume_type_id", REST_TEXT, REST_NULL, .at = "type_id", .since = 63 },
};
const struct cinder_resource cinder_volume_resource = { "volume", fields, REST_COUNT(fields) };

json_t *cinder_links_json(struct rest_call *call, const char *collection, const char *id)
{
    const char *self = rest_url(call, "%s/%s", collection, id), *host = rest_host_url(call);
    const char *path = self + strlen(host) + strlen(call->rest->api->path);   /* The bookmark has no version. */

    return json_pack("[{s:s, s:s}, {s:s, s:s}]", "rel", "self", "href", self, "rel", "bookmark", "href",
                     rest_str(call, arena_printf(call->arena, "%s%s", host, path)));
}

static json_t *cinder_volume_json(struct rest_call *call, const Rs__CinderVolume *volume, enum view view)
{
    json_t     *object = rest_show(call, fields, REST_COUNT(fields), &volume->base, view == VIEW_BRIEF);
    const char *type_id = volume->retype ? volume->retype->old_type_id : volume->type_id;
    const char *type = cinder_type_name(call->mirror, type_id);

    json_object_set_new(object, "links", cinder_links_json(call, "volumes", volume->id));
    if (view == VIEW_BRIEF)
        return object;
    json_object_set_new(object, "status", json_string(cinder_shown_status(cinder_of(call), volume)));
    json_object_set_new(object, "size", json_integer(cinder_shown_size(cinder_of(call), volume)));
    json_object_set_new(object, "bootable", json_string(volume->bootable ? "true" : "false"));
    json_object_set_new(object, "volume_type", type[0] ? json_string(type) : json_null());
    json_object_set_new(object, "encrypted", json_boolean(cinder_volume_encrypted(volume)));
    if (call->version >= 63)
        json_object_set_new(object, "volume_type_id", json_string(type_id));
    if (call->version >= 64 && cinder_volume_encrypted(volume))
        json_object_set_new(object, "encryption_key_id", json_string(volume->id));
    json_object_set_new(object, "attachments", cinder_attachments_json(call, volume));
    if (volume->readonly[0])
        json_object_set_new(json_object_get(object, "metadata"), "readonly", json_string(volume->readonly));
    if (call->version >= 48)
        json_object_set_new(object, "shared_targets", json_false());
    if (call->version >= 65)
        json_object_set_new(object, "consumes_quota", json_true());
    if (view == VIEW_PLAIN)
        return object;
    if (volume->n_image_metadata)
        json_object_set_new(object, "volume_image_metadata", rest_pairs_json(volume->image_metadata, volume->n_image_metadata));
    json_object_set_new(object, "os-vol-tenant-attr:tenant_id", json_string(volume->project_id));
    if (call->admin) {
        const struct cinder_options *o = &cinder_of(call)->options;
        const char *pool = policy_shown(o->policies, o->policy_count, cinder_volume_policy(volume));
        const char *host = rest_str(call, arena_printf(call->arena, CINDER_HOST "#%s", pool));
        json_object_set_new(object, "os-vol-host-attr:host", cinder_volume_policy(volume)[0] ? json_string(host) : json_null());
        json_object_set_new(object, "os-vol-mig-status-attr:migstat", volume->migration_status[0] ? json_string(volume->migration_status) : json_null());
        json_object_set_new(object, "os-vol-mig-status-attr:name_id", json_null());
    }
    return object;
}

/* --- Lists. --- */

static json_t *show_brief(struct rest_call *call, const ProtobufCMessage *record)
{
    return cinder_volume_json(call, (const Rs__CinderVolume *)record, VIEW_BRIEF);
}

static json_t *show_full(struct rest_call *call, const ProtobufCMessage *record)
{
    return cinder_volume_json(call, (const Rs__CinderVolume *)record, VIEW_FULL);
}

/* Since 3.2 only a boolean says whether a volume is bootable. */
static int check_bootable(struct rest_call *call)
{
    struct slice text = http_query(call->rq, "bootable");
    bool         yes;

    if (call->version < 2 || text.data == NULL || rest_bool_parse(text, &yes))
        return 0;
    return rest_fail(call, 400, "Invalid input received: 'bootable = %.*s'", (int)(text.size < 50 ? text.size : 50), (const char *)text.data);
}

static bool shows_wanted_status(struct rest_call *call, const ProtobufCMessage *record)
{
    struct slice wanted = http_query(call->rq, "status");

    return wanted.data == NULL || slice_is(wanted, cinder_shown_status(cinder_of(call), (const Rs__CinderVolume *)record));
}

int cinder_volume_list(struct rest_call *call)
{
    bool                   unstored = slice_is(http_query(call->rq, "status"), "detaching");
    const struct rest_list list = { .kind = VOLUME, .collection = "volumes", .path = call->route->path + 1, .fields = fields,
                                    .field_count = REST_COUNT(fields), .show = cinder_wants_detail(call) ? show_full : show_brief,
                                    .listed = shows_wanted_status, .ignored = unstored ? "status" : NULL };
    return check_bootable(call) ? call->status : rest_list(call, &list);
}

/* Each name of metadata with all its values. */
static void add_metadata(json_t *all, const Rs__CinderVolume *volume)
{
    for (size_t i = 0; i < volume->n_metadata; i++) {
        const char *value = volume->metadata[i]->value;
        json_t     *values = json_object_get(all, volume->metadata[i]->name), *old;
        bool        there = false;
        size_t      k;
        if (values == NULL) {
            values = json_array();
            json_object_set_new(all, volume->metadata[i]->name, values);
        }
        json_array_foreach (values, k, old)
            there |= strcmp(json_string_value(old), value) == 0;
        if (!there)
            json_array_append_new(values, json_string(value));
    }
}

int cinder_volume_summary(struct rest_call *call)
{
    const struct mirror_record *r = NULL;
    json_t                     *metadata = json_object(), *summary;
    int64_t                     count = 0, size = 0;
    bool                        all = false;

    rest_bool_parse(http_query(call->rq, "all_tenants"), &all);
    all &= call->admin;
    for (r = all ? call->mirror->first[VOLUME] : mirror_owned(call->mirror, VOLUME, call->project, NULL); r;
         r = all ? r->after : mirror_owned(call->mirror, VOLUME, call->project, r)) {
        if (rest_hides(call, r))
            continue;
        count++;
        size += VOLUME_OF(r)->size;
        add_metadata(metadata, VOLUME_OF(r));
    }
    summary = json_pack("{s:I, s:I}", "total_count", (json_int_t)count, "total_size", (json_int_t)size);
    if (call->version >= 36)
        json_object_set(summary, "metadata", metadata);
    json_decref(metadata);
    return rest_answer_one(call, "volume-summary", summary);
}

/* --- Creation. --- */

/* The size that the source has, and the type that goes without saying. */
struct source {
    int64_t     size;
    const char *type_id, *what;
    const Rs__CinderVolume *volume;      /* Whose data a clone shares. Its type may name another policy by now. */
    bool        bootable, encrypted;
    const struct mirror_record *backup;
    const char *image;
    struct rest_pairs image_metadata;    /* Of the image, or that the source has from its own. */
};

static int read_source(struct rest_call *call, struct source *ret)
{
    const char                 *snapshot = rest_text(call, "snapshot_id"), *volume = rest_text(call, "source_volid"), *backup = rest_text(call, "backup_id"),
                               *image = rest_text(call, "imageRef");
    const struct mirror_record *record;

    if (snapshot[0]) {
        record = rest_find(call, SNAPSHOT, snapshot, "Snapshot");
        if (record == NULL)
            return call->status;
        const Rs__CinderSnapshot   *s = SNAPSHOT_OF(record);
        const struct mirror_record *of = mirror_get(call->mirror, VOLUME, s->volume_id);
        if (strcmp(s->status, "available") != 0)
            return rest_fail(call, 400, "Invalid snapshot: Originating snapshot status must be one of 'available' values");
        txn_require_same(call->txn, record);
        *ret = (struct source) { .size = s->size, .type_id = s->type_id, .what = "the snapshot", .bootable = of && VOLUME_OF(of)->bootable,
                                 .encrypted = of && cinder_volume_encrypted(VOLUME_OF(of)), .volume = of ? VOLUME_OF(of) : NULL };
        if (of)
            ret->image_metadata = PAIRS(VOLUME_OF(of), image_metadata);
    } else if (volume[0]) {
        record = rest_find(call, VOLUME, volume, "Volume");
        if (record == NULL)
            return call->status;
        const Rs__CinderVolume *v = VOLUME_OF(record);
        if (!rest_is_word("available in-use", slice_str(v->status)))
            return rest_fail(call, 400, "Invalid volume: Originating source volume status must be one of 'available, in-use' values");
        txn_require_same(call->txn, record);
        *ret = (struct source) { .size = v->size, .type_id = v->type_id, .what = "original volume", .bootable = v->bootable,
                                 .encrypted = cinder_volume_encrypted(v), .image_metadata = PAIRS(v, image_metadata), .volume = v };
    } else if (backup[0]) {
        ret->backup = cinder_backup_source(call, backup, &ret->size);
        ret->what = "the backup";
        return ret->backup ? 0 : call->status;
    } else if (image[0] || rest_text(call, "image_id")[0]) {
        ret->what = "the image";
        ret->bootable = true;
        return cinder_image_source(call, image[0] ? image : rest_text(call, "image_id"), rest_number(call, "size", 0), &ret->image, &ret->image_metadata);
    }
    return 0;
}

static int read_size(struct rest_call *call, const struct source *source, int64_t *ret)
{
    int64_t limit = source->volume && source->volume->share ? -1 : rest_limit(call, call->project, "per_volume_gigabytes");

    *ret = rest_number(call, "size", source->size);
    if (*ret <= 0)
        return rest_fail(call, 400, "Invalid input received: Volume size '%lld' must be an integer and greater than 0", (long long)*ret);
    if (*ret < source->size)
        return rest_fail(call, 400, "Invalid input received: Volume size '%lld'GB cannot be smaller than %s size %lldGB. They must be >= "
                         "original size.", (long long)*ret, source->what, (long long)source->size);
    if (*ret > CINDER_SIZE_MAX)
        return rest_fail(call, 400, "Invalid input received: a volume has up to %d GB", CINDER_SIZE_MAX);
    if (limit >= 0 && *ret > limit)
        return rest_fail(call, 413, "Requested volume size %lldG is larger than maximum allowed limit %lldG.", (long long)*ret, (long long)limit);
    return 0;
}

/* A clone shares its source's data, so it is stored as that is. */
static int choose_type(struct rest_call *call, const struct source *source, Rs__CinderVolume *volume)
{
    const char                 *hint = source->image ? rest_pair(source->image_metadata.pair, source->image_metadata.count, "cinder_img_volume_type") : NULL;
    const char                 *wanted = rest_text(call, "volume_type");

    if (wanted[0] == '\0' && hint && cinder_type_named(call->mirror, hint, false))
        wanted = hint;
    const struct mirror_record *record = wanted[0] || !source->type_id ? cinder_type_find(call, wanted) : mirror_get(call->mirror, TYPE, source->type_id);
    const struct cinder        *cinder = cinder_of(call);
    bool                        compress;

    if (record == NULL)
        return call->status ? call->status : rest_fail(call, 404, "Volume type %s could not be found.", source->type_id);
    const struct policy *policy = cinder_type_place(cinder, TYPE_OF(record), &compress);
    if (source->type_id && strcmp(source->type_id, TYPE_OF(record)->id) != 0) {
        if (source->volume && cinder_policy_named(cinder, cinder_volume_policy(source->volume)) != policy)
            return rest_fail(call, 400, "Invalid input received: Invalid volume_type provided: %s (requested type is not compatible; either "
                             "match source volume, or omit type argument).", TYPE_OF(record)->id);
    }
    /* The project's setting encrypts volumes of plain types too. */
    if (source->type_id && source->encrypted != cinder_type_encrypts(TYPE_OF(record)) &&
        !(source->encrypted && strcmp(source->type_id, TYPE_OF(record)->id) == 0) && !encryption_is_required(call->rest->identity, call->project))
        return rest_fail(call, 400, "Invalid input received: Invalid volume_type provided: %s (a clone is encrypted exactly if its source is).",
                         TYPE_OF(record)->id);
    cinder_type_apply(call, record, volume);
    if (source->volume)
        volume->policy = rest_str(call, source->volume->policy);
    /* A host's kernel mounts a share, so a share has nothing but zeros, or what another share had. */
    const Rs__ShareSettings *parent = source->volume ? source->volume->share : NULL;
    if (source->what && TYPE_OF(record)->for_shares != (parent != NULL))
        return rest_fail(call, 400, "Invalid input received: only a share can be made of a share, and of nothing else.");
    return TYPE_OF(record)->for_shares ? cinder_share_begin(call, volume, parent ? parent->network_id : "", !parent) : 0;
}

static int refuse_unbuilt(struct rest_call *call)
{
    if (rest_text(call, "consistencygroup_id")[0])
        return rest_fail(call, 501, "Volumes cannot be made by 'consistencygroup_id' yet.");
    if (rest_bool(call, "multiattach", false))
        return rest_fail(call, 400, "multiattach parameter has been removed. The default behavior is to use multiattach enabled volume types.");
    return 0;
}

static int join_group(struct rest_call *call, Rs__CinderVolume *volume)
{
    const char                 *id = rest_text(call, "group_id");
    const struct mirror_record *group = id[0] ? rest_find(call, GROUP, id, "Group") : NULL;

    if (id[0] == '\0')
        return 0;
    volume->group_id = rest_text(call, "group_id");
    return group ? cinder_group_check(call, group, volume->id, volume->type_id) : call->status;
}

static const char *inherited_zone(struct rest_call *call, const struct source *source)
{
    const struct mirror_record *group = mirror_get(call->mirror, GROUP, rest_text(call, "group_id"));

    if (group)
        return record_text(group->message, "availability_zone");
    if (source->backup)
        return cinder_backup_zone(source->backup);
    return source->volume ? source->volume->availability_zone : "";
}

int cinder_volume_create(struct rest_call *call)
{
    Rs__CinderVolume  volume = RS__CINDER_VOLUME__INIT;
    struct source     source = { 0 };
    struct rest_pairs metadata;
    char             *name = rest_text(call, "name"), *text = rest_text(call, "description");

    if (refuse_unbuilt(call) || read_source(call, &source) || read_size(call, &source, &volume.size) || choose_type(call, &source, &volume))
        return call->status;
    if (cinder_zone_read(call, inherited_zone(call, &source), &volume.availability_zone))
        return call->status;
    if (rest_pairs_merge(call, (struct rest_pairs) { 0 }, json_object_get(call->body, "metadata"), &metadata) ||
        cinder_quota_claim(call, call->project, volume.type_id, 1, 0, volume.size))
        return call->status;
    SET_PAIRS(&volume, metadata, metadata);
    volume.id = rest_new_id(call);
    volume.project_id = rest_str(call, call->project);
    volume.user_id = rest_str(call, call->who.user_id);
    volume.name = name[0] ? name : rest_text(call, "display_name");
    volume.description = text[0] ? text : rest_text(call, "display_description");
    volume.snapshot_id = rest_text(call, "snapshot_id");
    volume.source_volid = rest_text(call, "source_volid");
    if (lazy_refuse_damaged(call, volume.source_volid))
        return call->status;
    volume.bootable = source.bootable;
    volume.image_id = (char *)(uintptr_t)(source.image ? source.image : "");
    SET_PAIRS(&volume, image_metadata, source.image_metadata);
    volume.status = "creating";
    volume.job = source.backup ? RS__CINDER_JOB__CINDER_NOTHING : RS__CINDER_JOB__CINDER_CREATE;
    volume.request_id = rest_str(call, call->rq->trace);
    volume.created_at = rest_now_us(call);
    if (join_group(call, &volume))
        return call->status;
    cinder_volume_add(call, &volume);
    if ((source.image && cinder_image_check_encryption(call, &volume)) || (source.backup && cinder_backup_fill(call, source.backup, &volume)))
        return call->status;
    return rest_answer_one(call, "volume", cinder_volume_json(call, &volume, VIEW_PLAIN));
}

/* --- One volume. --- */

Rs__CinderVolume *cinder_volume_copy(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = rest_find(call, VOLUME, call->param[0], cinder_call_is_for_shares(call) ? "Share" : "Volume");
    return *ret_record ? rest_copy(call, *ret_record) : NULL;
}

int cinder_volume_put(struct rest_call *call, const struct mirror_record *record, Rs__CinderVolume *volume)
{
    if (!rest_is_word("error deleting", slice_str(volume->status)))
        volume->never_used = false;
    return rest_put(call, record, &volume->base);
}

int cinder_volume_show(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, VOLUME, call->param[0], "Volume");
    return record ? rest_answer_one(call, "volume", cinder_volume_json(call, VOLUME_OF(record), VIEW_FULL)) : call->status;
}

int cinder_volume_update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *volume = cinder_volume_copy(call, &record);
    struct rest_pairs           metadata;

    if (volume == NULL)
        return call->status;
    if (strcmp(volume->status, "maintenance") == 0)
        return rest_fail(call, 400, "Invalid volume: The volume cannot be updated during maintenance.");
    if (call->version >= 53 && json_object_size(call->body) == 0)
        return rest_fail(call, 400, "Invalid input for field/attribute volume. Value: {}. It has none of the members that can be changed.");
    for (int old = 1; old >= 0; old--) {   /* Today's names win. */
        const char *name = old ? "display_name" : "name", *text = old ? "display_description" : "description";
        if (json_object_get(call->body, name))
            volume->name = rest_text(call, name);
        if (json_object_get(call->body, text))
            volume->description = rest_text(call, text);
    }
    if (rest_has(call, "metadata")) {
        if (rest_pairs_merge(call, (struct rest_pairs) { 0 }, json_object_get(call->body, "metadata"), &metadata))
            return call->status;
        SET_PAIRS(volume, metadata, metadata);
    }
    cinder_volume_put(call, record, volume);
    return rest_answer_one(call, "volume", cinder_volume_json(call, volume, VIEW_PLAIN));
}

/* --- Deletion. --- */

/* With 'cascade' the snapshots go with it. A snapshot that is just being made must not be missed: it passes the same gate. */
static int delete_snapshots(struct rest_call *call, const Rs__CinderVolume *volume, bool force)
{
    const struct mirror_record *r = NULL;

    while ((r = cinder_snapshot_of(call->mirror, volume->id, r)) != NULL) {
        Rs__CinderSnapshot *snapshot = rest_copy(call, r);
        if (snapshot == NULL)
            return call->status;
        if (!force && !rest_is_word("available error deleting", slice_str(snapshot->status)) && !lazy_job_waits(cinder_of(call), r))
            return rest_fail(call, 400, "Invalid volume: Failed to update snapshot.");
        snapshot->status = "deleting";
        snapshot->job = RS__CINDER_JOB__CINDER_NOTHING;   /* The volume's job takes them along. */
        rest_put(call, r, &snapshot->base);
    }
    return 0;
}

static int delete(struct rest_call *call, bool force, bool cascade, bool unused)
{
    const struct mirror_record *record;
    Rs__CinderVolume           *volume = cinder_volume_copy(call, &record);

    if (volume == NULL || cinder_service_check_frozen(call))
        return call->status;
    bool waits = volume->n_attachments == 0 && lazy_job_waits(cinder_of(call), record);
    bool ready = force || waits || rest_is_word("available error error_restoring error_extending error_managing", slice_str(volume->status));
    if (!ready || volume->group_id[0] || (!cascade && cinder_snapshot_of(call->mirror, volume->id, NULL)))
        return rest_fail(call, 400, "Invalid volume: Volume status must be available or error or error_restoring or error_extending or "
                         "error_managing and must not be migrating, attached, belong to a group, have snapshots, awaiting a transfer, or be "
                         "disassociated from snapshots after volume transfer.");
    if (!force && attachment_check(call, volume, NULL))   /* A server may have a volume that is in error. */
        return call->status;
    rest_gate(call, volume->project_id);
    if (cascade && delete_snapshots(call, volume, force))
        return call->status;
    if (waits)
        cinder_retype_end(volume, false);
    volume->never_used &= strcmp(volume->status, "error") == 0;
    cinder_volume_detach(call, volume);
    volume->never_used |= unused || volume->job == RS__CINDER_JOB__CINDER_CREATE || volume->job == RS__CINDER_JOB__CINDER_COPY_IMAGE;
    cinder_status_begin(volume, "deleting");
    volume->job = RS__CINDER_JOB__CINDER_DELETE;
    volume->request_id = rest_str(call, call->rq->trace);
    return cinder_volume_put(call, record, volume);
}

int cinder_volume_delete(struct rest_call *call)
{
    bool cascade = false, force = false;

    rest_bool_parse(http_query(call->rq, "cascade"), &cascade);
    if (call->version >= 23)
        rest_bool_parse(http_query(call->rq, "force"), &force);
    if (force && !rest_privileged(call, "volume:force_delete"))
        return rest_fail(call, 403, "Policy doesn't allow volume:force_delete to be performed.");
    return delete(call, force, cascade, false);
}

int cinder_volume_delete_unused(struct rest_call *call)
{
    return delete(call, false, false, true);
}

int cinder_volume_force_delete(struct rest_call *call)
{
    return delete(call, true, false, false);
}
