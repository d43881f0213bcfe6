/* admin/recover/bucket_restore_segments.c - restores the segments of Swift's large objects along with their manifests.
 *
 * Segments are often in another container, which has backups of its own. A bucket that keeps its name gets the missing
 * segments back where they were. A copy gets segments of its own, because clients delete a large object's segments with it.
 * No segment is overwritten. */
#include "admin/recover/bucket_restore.h"
#include "proxy/kms/objects.h"
#include "proxy/object/manifest.h"
#include "proxy/swift/slo.h"

enum {
    LIST_BYTES_MAX = 32 * 1024 * 1024,
    SAME_ROUND_S = 600 /* A later backup of the segments can be of the same state as the manifest's. */
};

/* The segments of one manifest that are in one container. */
struct segments {
    struct bucket_restore *br;
    uint32_t depth;
    struct slice container, prefix;
    json_t *wanted; /* Of a static manifest: the ETags of the segments that are still lacking, by name. */
    uint64_t found, failed;
    bool overwritten;                  /* Another object has the name of a segment. */
    struct backup_entry before, after; /* The container's nearest backups; without a kind: there is none. */
    struct bucket_source nearest[2], source; /* Those two, the likelier first; the one that is being read. */
    struct container *home;
};

WAITS static int follow_manifest(struct bucket_restore *br, const struct container *to, uint32_t depth,
                                 struct stored_version *v, struct stored_source *io_source,
                                 struct arena *arena, struct error *err);

static bool is_own(const struct bucket_restore *br, struct slice container)
{
    return slice_equal(container, pb_slice(br->source.series.record->name));
}

/* Where the segments of this container go. Empty without memory. */
static struct slice home_name(const struct bucket_restore *br, struct slice container, struct arena *arena)
{
    if (is_own(br, br->container->name))
        return container;
    if (is_own(br, container))
        return br->container->name;
    return slice_str(arena_printf(arena, "%s_segments", br->record->name));
}

/* The walk over the bucket restores these itself. */
static bool is_selected(const struct bucket_restore *br, struct slice container, struct slice name)
{
    return is_own(br, container) && bucket_selection_has(bucket_restore_selection(br->record->job), name);
}

/* --- One container of segments. --- */

static bool has_etag(const Rs__ObjectMeta *meta, struct slice wanted)
{
    struct slice etag;
    char hex[33];

    object_etag(meta, hex, &etag);
    return slice_equal(etag, wanted);
}

/* -ENOENT. -EEXIST: another object has the name, or a client has just deleted it. */
WAITS static int check_segment(struct segments *s, struct slice name, struct slice etag, struct arena *arena,
                               struct error *err)
{
    struct object live = {0};
    int rc = object_read(s->br->cloud->services->objects, s->home, name, ROW_META,
                         attempt_deadline(s->br->attempt), arena, &live, err);

    if (rc == -ENOENT && live.meta && live.meta->modified_us >= (uint64_t)s->br->record->created_at)
        return -EEXIST;
    return rc == 0 && !has_etag(live.meta, etag) ? -EEXIST : rc;
}

/* As in a restore in place. A container that this restore, or that of its project, has made is exempt. */
static bool is_guarded(const struct segments *s)
{
    const Rs__RecoveryRestore *restore = s->br->record;
    const struct mirror_record *parent =
        mirror_get(&recovery_rest(s->br->attempt->recovery)->mirror, RESTORE, restore->parent_id);

    return !restore->job->bypass_policy &&
           s->home->config->created_us < (uint64_t)(parent ? RESTORE_OF(parent) : restore)->created_at &&
           bucket_policy_has_deny(container_document(s->home, SLICE("policy")));
}

WAITS static int restore_segment(void *ctx, struct stored_version *v, bool newest,
                                 struct stored_source source, struct arena *arena, struct error *err)
{
    struct segments *s = ctx;
    struct bucket_restore *br = s->br;
    const json_t *wanted = json_object_getn(s->wanted, (const char *)v->name.data, v->name.size);
    struct slice etag;
    char hex[33];

    if (restore_job_is_interrupted(br->attempt, br->record))
        return -E_CONDITION;
    if (v->meta->delete_marker || is_selected(br, s->container, v->name) ||
        (s->wanted ? !has_etag(v->meta, json_slice(wanted)) : !newest))
        return 0;
    int rc = bucket_restore_adapt_version(br, s->source.series.record, s->home, v, arena, err);
    if (rc == 0 && v->meta->manifest)
        rc = follow_manifest(br, s->home, s->depth + 1, v, &source, arena, err);
    object_etag(v->meta, hex, &etag);
    source.within_quota = true;
    if (rc == 0 && (rc = check_segment(s, v->name, etag, arena, err)) == -ENOENT) {
        if (is_guarded(s))
            return error_set(err, -E_CONFLICT,
                             "The policy of %.*s, which holds segments, has Deny statements. To write all "
                             "the same, bypass the policy.",
                             SLICE_ARG(s->home->name));
        rc = stored_version_put(br->cloud->services->objects, s->home, v, (uint64_t)br->record->created_at,
                                source, err);
        br->record->job->restored_bytes += rc == 0 ? v->size : 0;
    }
    if (rc == 0)
        json_object_deln(s->wanted, (const char *)v->name.data, v->name.size);
    s->found += rc == 0;
    s->failed += rc != 0;
    s->overwritten |= rc == -EEXIST;
    return rc == -EEXIST ? 0 : rc;
}

WAITS static int count_loss(void *ctx, struct slice name, const char *version, const char *why)
{
    (void)name, (void)version, (void)why;
    ((struct segments *)ctx)->failed++;
    return 0;
}

static void keep_nearest(void *ctx, const struct backup_entry *entry)
{
    struct segments *s = ctx;

    if (!slice_equal(entry->source_name, s->container) ||
        entry->admins_only != s->br->source.series.record->service)
        return;
    if (entry->taken_at <= s->br->record->taken_at && entry->taken_at > s->before.taken_at)
        s->before = *entry;
    if (entry->taken_at > s->br->record->taken_at && (!s->after.kind || entry->taken_at < s->after.taken_at))
        s->after = *entry;
}

/* Of the saved container's settings, the new one gets only the policy. */
WAITS static int create_home(struct segments *s, struct slice name, struct arena *arena, struct error *err)
{
    const struct bucket_source *source = &s->nearest[s->nearest[0].snapshot == NULL];
    struct meta_change policy = {SLICE("policy"), SLICE_NONE};
    struct bucket_restore *br = s->br;
    const struct policy *storage = NULL;
    Rs__ContainerConfig *saved = NULL;
    bool created;

    if (source->snapshot == NULL)
        return -ENOENT;
    int rc = bucket_backup_settings(&source->series, source->snapshot, arena, &saved, &storage, err);
    for (size_t i = 0; rc == 0 && i < saved->n_documents; i++) {
        if (!slice_equal(pb_slice(saved->documents[i]->name), policy.name))
            continue;
        rc = bucket_restore_adapt_policy(br->record, protection_text(arena, name), saved->documents[i],
                                         br->attempt->arena);
        policy.value = pb_slice(saved->documents[i]->value);
    }
    if (rc)
        return rc == -E_CORRUPT ? -ENOENT : rc;
    restore_add_note(br->attempt->arena, br->record,
                     "Container %.*s was made for the segments of large objects.", SLICE_ARG(name));
    const struct config_changes changes = {.documents = &policy, .document_count = policy.value.size > 0};
    return container_create(br->cloud->services->objects, br->container->account, name,
                            policy_current(br->container->data_policy), &changes,
                            attempt_deadline(br->attempt), &created, err);
}

WAITS static int open_home(struct segments *s, struct arena *arena, struct error *err)
{
    struct bucket_restore *br = s->br;
    struct object_service *objects = br->cloud->services->objects;
    struct slice name = home_name(br, s->container, arena), account = br->container->account;
    const Rs__RecoveryRestore *other = bucket_restore_writing(br->cloud, br->record->project_id, name);
    int64_t deadline = attempt_deadline(br->attempt);

    if (name.size == 0 || name.size > CONTAINER_NAME_MAX)
        return error_set(err, -ENODATA, "the container of its segments has no valid name");
    if (other && !other->job->created)
        return -EAGAIN;
    int rc = container_open(objects, account, name, true, deadline, &s->home, err);
    if (rc != -ENOENT || (rc = create_home(s, name, arena, err)) != 0)
        return rc;
    return container_open(objects, account, name, true, attempt_deadline(br->attempt), &s->home, err);
}

static bool lacks_segments(const struct segments *s)
{
    return s->wanted ? json_object_size(s->wanted) > 0 : s->found + s->failed == 0;
}

WAITS static int find_nearest(struct segments *s, struct arena *arena, struct error *err)
{
    struct bucket_restore *br = s->br;
    int rc = backup_kind_bucket.list(br->cloud, br->record->job->source_project, keep_nearest, s, err);
    int64_t later_by = s->after.taken_at - br->record->taken_at;
    bool later_first = later_by < SAME_ROUND_S * PROTECTION_SECOND_US &&
                       later_by < br->record->taken_at - s->before.taken_at;

    if (rc == 0 && s->before.kind)
        rc = bucket_source_open(br->cloud, &s->before, arena, &s->nearest[later_first]);
    if (rc == 0 && s->after.kind)
        rc = bucket_source_open(br->cloud, &s->after, arena, &s->nearest[!later_first]);
    return rc;
}

WAITS static int load_nearest(struct segments *s, struct error *err)
{
    const struct bucket_loader loader = {.lost = count_loss,
                                         .ctx = s,
                                         .selection.prefix = s->prefix,
                                         .place = restore_segment,
                                         .expects_damage = s->br->record->job->missing_count > 0};
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && i < REST_COUNT(s->nearest) && lacks_segments(s); i++) {
        s->source = s->nearest[i];
        rc = s->source.snapshot
                 ? bucket_backup_load(&s->source.series, s->source.snapshot, NULL, &loader, err)
                 : 0;
        s->failed += rc == -E_CORRUPT;
        rc = rc == -E_CORRUPT ? 0 : rc;
    }
    return rc;
}

/* -ENODATA, with a sentence: the large object would not be whole. */
WAITS static int restore_container(struct segments *s, struct arena *arena, struct error *err)
{
    int rc = find_nearest(s, arena, err);

    if (rc == 0)
        rc = open_home(s, arena, err);
    if (rc == 0)
        rc = load_nearest(s, err);
    /* What no backup has may still be in the cloud. */
    for (void *at = json_object_iter(s->wanted); rc == 0 && at; at = json_object_iter_next(s->wanted, at))
        rc = check_segment(s, slice_str(json_object_iter_key(at)), json_slice(json_object_iter_value(at)),
                           arena, err);
    container_unref(s->home);
    /* Nothing tells a dynamic large object without segments from one whose segments no backup has. */
    bool dynamic_failed = rc == 0 && !s->wanted && (s->failed || s->found == 0);
    if (s->overwritten && (rc == -EEXIST || dynamic_failed))
        return error_set(err, -ENODATA,
                         "a segment in '%.*s' was changed after the backup, and is not overwritten; restore "
                         "a copy under a new name, with --name",
                         SLICE_ARG(home_name(s->br, s->container, arena)));
    if (rc == -ENOENT || rc == -EEXIST || dynamic_failed)
        return error_set(err, -ENODATA, "a segment in '%.*s' has no backup that can be read",
                         SLICE_ARG(s->container));
    return rc;
}

/* --- Manifests. --- */

WAITS static int follow_dynamic(struct bucket_restore *br, Rs__ObjectMeta *meta, struct arena *arena,
                                struct error *err)
{
    struct segments s = {.br = br};
    int rc = stored_name_decode(arena, manifest_where(meta), &s.prefix);

    if (rc)
        return rc == -E_SYNTAX ? 0 : rc;
    s.container = slice_cut(&s.prefix, '/');
    struct slice home = home_name(br, s.container, arena);
    const char *where = arena_printf(arena, "%.*s/%.*s", SLICE_ARG(home), SLICE_ARG(s.prefix));
    struct slice quoted = http_quote(arena, slice_str(where), "/");
    if (quoted.size == 0)
        return -ENOMEM;
    for (size_t i = 0; i < meta->n_headers && !slice_equal(home, s.container); i++)
        if (slice_is(pb_slice(meta->headers[i]->name), "x-object-manifest"))
            meta->headers[i]->value = pb_data(quoted);
    if (!br->record->job->object[0] && is_selected(br, s.container, s.prefix))
        return 0;
    return restore_container(&s, arena, err);
}

/* Restores the segments from '*io_at' on that are in one container, and gives them their new place in the list. */
WAITS static int follow_run(struct bucket_restore *br, uint32_t depth, const Rs__SegmentList *list,
                            size_t *io_at, struct arena *arena, struct error *err)
{
    const Rs__Segment *first = list->segments[*io_at];
    struct segments s = {br, depth, pb_slice(first->container), pb_slice(first->object),
                         .wanted = json_object()};
    struct slice home = home_name(br, s.container, arena);
    int rc = 0;

    for (; rc == 0 && *io_at < list->n_segments; ++*io_at) {
        Rs__Segment *segment = list->segments[*io_at];
        struct slice name = pb_slice(segment->object);

        if (segment->data.len)
            continue;
        if (!slice_equal(pb_slice(segment->container), s.container))
            break;
        segment->container = pb_data(home);
        while (!slice_starts(name, s.prefix))
            s.prefix.size--;
        if (!is_selected(br, s.container, name) &&
            json_object_setn_new_nocheck(s.wanted, (const char *)name.data, name.size,
                                         json_stringn((const char *)segment->etag.data, segment->etag.len)) !=
                0)
            rc = -ENOMEM;
    }
    if (rc == 0 && json_object_size(s.wanted))
        rc = restore_container(&s, arena, err);
    json_decref(s.wanted);
    return rc;
}

WAITS static int read_all(struct stored_source source, uint64_t size, struct arena *arena, struct slice *ret,
                          struct error *err)
{
    uint8_t *all = size <= LIST_BYTES_MAX ? arena_alloc(arena, size + 1) : NULL;
    struct slice bytes = SLICE_NONE;

    for (uint64_t at = 0; all && at < size; at += bytes.size) {
        int rc = source.next(source.ctx, &bytes, err);

        if (rc || bytes.size > size - at)
            return rc ? rc : -E_CORRUPT;
        slice_put(all + at, bytes);
    }
    *ret = slice_of(all, size);
    return all ? 0 : -ENOMEM;
}

WAITS static int lend_all(void *bytes, struct slice *ret_bytes, struct error *err)
{
    (void)err;
    *ret_bytes = *(const struct slice *)bytes;
    return 0;
}

/* The version as an object whose bytes are inline, with its key. */
WAITS static int open_manifest(struct bucket_restore *br, const struct container *to,
                               const struct stored_version *v, struct slice bytes, struct arena *arena,
                               struct object *ret, struct error *err)
{
    const Rs__Encryption *e = v->meta->encryption;

    *ret = (struct object){.value = record_new(arena, &rs__row_value__descriptor),
                           .meta = v->meta,
                           .size = object_size_of(v->meta, v->size),
                           .name = v->name};
    if (ret->value == NULL)
        return -ENOMEM;
    ret->value->data = pb_data(bytes);
    ret->value->size = v->size;
    memcpy(ret->shard, to->shard.id, SHARD_ID_BYTES);
    if (e == NULL || e->kind != ENCRYPTION_KMS)
        return 0;
    int rc = kms_restored_object_key(br->cloud->services->kms, to, v->name, e, arena, &ret->given_key, err);
    return rc > 0 ? -E_UNAVAILABLE : rc;
}

static int follow_manifest(struct bucket_restore *br, const struct container *to, uint32_t depth,
                           struct stored_version *v, struct stored_source *io_source, struct arena *arena,
                           struct error *err)
{
    struct slice *bytes = arena_new(arena, struct slice);
    uint8_t *md5 = arena_alloc(arena, 16);
    Rs__SegmentList *list = NULL;

    if (depth > MANIFEST_DEPTH_MAX)
        return error_set(err, -ENODATA, "its manifests are nested too deeply");
    int rc = bytes && md5 ? read_all(*io_source, v->size, arena, bytes, err) : -ENOMEM;
    if (rc)
        return rc;
    *io_source = (struct stored_source){.next = lend_all, .ctx = bytes};
    struct object object;
    rc = open_manifest(br, to, v, *bytes, arena, &object, err);
    if (rc == 0)
        rc = manifest_segments(br->cloud->services->objects, &object, attempt_deadline(br->attempt), arena,
                               &list, err);
    if (rc == -E_UNAUTHORIZED || rc == -E_CORRUPT)
        return -ENODATA;
    for (size_t at = 0; rc == 0 && at < list->n_segments;)
        rc = follow_run(br, depth, list, &at, arena, err);
    if (rc || is_own(br, br->container->name))
        return rc;
    *bytes = record_pack(arena, &list->base);
    rc = bytes->data ? slo_manifest_md5(list, md5) : -ENOMEM;
    if (rc == 0 && v->meta->encryption)
        rc = stored_bytes_seal(br->cloud->services->objects, &object, arena, bytes, err);
    v->size = bytes->size;
    v->meta->etag = pb_data(slice_of(md5, 16));
    return rc;
}

int bucket_restore_segments(struct bucket_restore *br, struct stored_version *v,
                            struct stored_source *io_source, struct arena *arena, struct error *err)
{
    int rc = credit_take(&br->segments, 1, TASK_FOREVER);

    if (rc)
        return rc;
    rc = v->meta->manifest ? follow_manifest(br, br->container, 0, v, io_source, arena, err)
                           : follow_dynamic(br, v->meta, arena, err);
    credit_give(&br->segments, 1);
    return rc;
}
