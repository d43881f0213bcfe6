/* admin/backup/recover/bucket_restore_segments.c - restores the segments of Swift's large objects along with their manifests.
 *
 * The backup of a manifest holds its segments. Those of an earlier release are in the backups of their container.
 * A bucket that keeps its name gets the missing segments back where they were. A copy gets segments of its own, because
 * clients delete a large object's segments with it. No segment is overwritten by other bytes. */
#include "admin/backup/recover/bucket_restore.h"
#include "proxy/backup/bucket/segments.h"
#include "proxy/swift/slo.h"

enum { LIST_PAGE = 1000 };

/* The segments of one manifest that are in one container. */
struct segments {
    struct bucket_restore *br;
    uint32_t depth;
    struct slice container, prefix;
    struct container *home;
    const Rs__BucketSegments *held; /* NULL: the rest serves the search in other backups. */
    json_t *wanted; /* Of a static manifest: the ETags of the segments that are still lacking, by name. */
    uint64_t found, failed;
    bool overwritten;                                      /* Another object has the name of a segment. */
    struct bucket_source nearest[SEGMENT_SOURCES], source; /* 'source' is being read. */
};

/* With 'searches', it also restores the segments, from the backups of their containers. */
WAITS static int follow_static(struct bucket_restore *br, const struct container *to, uint32_t depth,
                               bool searches, struct bucket_version *version, struct arena *arena,
                               struct error *err);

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
    const char *usual =
        arena_printf(arena, "%.*s_segments", SLICE_ARG(pb_slice(br->source.series.record->name)));
    if (slice_equal(container, slice_str(usual)))
        return slice_str(arena_printf(arena, "%s_segments", br->record->name));
    /* Segments of several containers may have one name. */
    return slice_str(arena_printf(arena, "%s_segments_%.*s", br->record->name, SLICE_ARG(container)));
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

bool bucket_segment_matches(const Rs__ObjectMeta *live, const Rs__ObjectMeta *saved)
{
    struct slice etag;
    char hex[33];

    object_etag(saved, hex, &etag);
    return has_etag(live, etag) && slice_equal(symlink_of(live).target, symlink_of(saved).target);
}

/* The manifest records how its segments were encrypted, and answers say so. */
static bool is_weaker(const Rs__Encryption *live, const Rs__Encryption *saved)
{
    return saved && (live == NULL || (live->kind == ENCRYPTION_S3 && saved->kind == ENCRYPTION_KMS));
}

/* By the saved segment, or without one by the ETag. -ENOENT: it is missing, or its key cannot be used. -EEXIST: another object has the name, or a client has
 * just deleted it. */
WAITS static int check_segment(struct segments *s, struct slice name, const Rs__ObjectMeta *saved,
                               struct slice etag, struct arena *arena, struct error *err)
{
    struct object live = {0};
    int rc = object_read(s->br->cloud->services->objects, s->home, name, ROW_META,
                         attempt_deadline(s->br->attempt), arena, &live, err);

    if (rc == -ENOENT && live.meta && live.meta->modified_us >= (uint64_t)s->br->record->created_at)
        return -EEXIST;
    if (rc)
        return rc;
    if (saved ? !bucket_segment_matches(live.meta, saved) : !has_etag(live.meta, etag))
        return -EEXIST;
    if (saved && is_weaker(live.meta->encryption, saved->encryption))
        return -ENOENT;
    rc = bucket_restore_check_key(s->br, s->home, name, live.meta->encryption, arena, &(bool){false}, err);
    return rc == -ENOKEY ? -ENOENT : rc;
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

/* -EEXIST as above. */
WAITS static int put_segment(struct segments *s, const Rs__ProtectedBucket *from,
                             struct bucket_version *segment, struct arena *arena, struct error *err)
{
    struct bucket_restore *br = s->br;
    struct stored_version *v = &segment->stored;

    if (restore_job_is_interrupted(br->attempt, br->record))
        return -E_CONDITION;
    int rc = bucket_restore_adapt_version(br, from, s->home, v, arena, err);
    if (rc == -ENODATA && check_segment(s, v->name, v->meta, SLICE_NONE, arena, &(struct error){0}) == 0)
        return 0;
    if (rc == 0 && v->meta->manifest && !(s->held && s->held->linked))
        rc = follow_static(br, s->home, s->depth + 1, s->held == NULL, segment, arena, err);
    if (rc || (rc = check_segment(s, v->name, v->meta, SLICE_NONE, arena, err)) != -ENOENT)
        return rc;
    if (is_guarded(s))
        return error_set(err, -E_CONFLICT,
                         "The policy of %.*s, which holds segments, has Deny statements. To write all "
                         "the same, bypass the policy.",
                         SLICE_ARG(s->home->name));
    rc = bucket_restore_put(br, s->home, segment, arena, err);
    br->record->job->restored_bytes += rc == 0 ? v->size : 0;
    /* The restore of the segments' own container may have come first. */
    if (rc == -EEXIST && check_segment(s, v->name, v->meta, SLICE_NONE, arena, err) == 0)
        return 0;
    return rc;
}

static int fail_overwritten(struct slice home, struct error *err)
{
    return error_set(err, -ENODATA,
                     "a segment in '%.*s' was changed after the backup, and is not overwritten; restore "
                     "a copy under a new name, with --name",
                     SLICE_ARG(home));
}

/* --- The container that gets them. --- */

WAITS static int read_guards(const struct segments *s, struct arena *arena, Rs__ContainerConfig **ret,
                             struct error *err)
{
    const struct bucket_source *source = &s->nearest[0];
    const struct policy *storage = NULL;
    Rs__ContainerConfig *saved = NULL;

    if (s->held) {
        *ret = RECORD_UNPACK(arena, rs__container_config, pb_slice(s->held->guards));
        return *ret ? 0 : -ENOMEM;
    }
    int rc = source->snapshot
                 ? bucket_backup_settings(&source->series, source->snapshot, arena, &saved, &storage, err)
                 : -ENOENT;
    if (rc)
        return rc == -E_CORRUPT ? -ENOENT : rc;
    *ret = segments_guards(saved, arena);
    return *ret ? 0 : -ENOMEM;
}

WAITS static int create_home(struct segments *s, struct slice name, struct arena *arena, struct error *err)
{
    struct bucket_restore *br = s->br;
    Rs__ContainerConfig *guards = NULL;
    int rc = read_guards(s, arena, &guards, err);

    if (rc == 0)
        rc = bucket_restore_adapt_documents(br, protection_text(arena, name), guards, err);
    if (rc)
        return rc;
    restore_add_note(br->attempt->arena, br->record,
                     "Container %.*s was made for the segments of large objects.", SLICE_ARG(name));
    return segments_create_home(br->cloud->services->objects, br->container, name, guards, arena, err);
}

WAITS static int open_home(struct segments *s, struct arena *arena, struct error *err)
{
    struct bucket_restore *br = s->br;
    struct object_service *objects = br->cloud->services->objects;
    struct slice name = s->held && s->held->linked ? s->container : home_name(br, s->container, arena);
    struct slice account = br->container->account;
    const Rs__RecoveryRestore *other = bucket_restore_writing(br->cloud, br->record->project_id, name);
    int64_t deadline = attempt_deadline(br->attempt);

    if (name.size == 0 || name.size > CONTAINER_NAME_MAX)
        return error_set(err, -ENODATA, "the container of its segments has no valid name");
    if (other && !other->job->created && strcmp(other->id, br->record->id) != 0)
        return -EAGAIN;
    int rc = container_open(objects, account, name, true, deadline, &s->home, err);
    if (rc != -ENOENT || (rc = create_home(s, name, arena, err)) != 0)
        return rc;
    return container_open(objects, account, name, true, attempt_deadline(br->attempt), &s->home, err);
}

/* --- Segments that the backup holds. --- */

struct held_segments {
    struct segments in; /* The container at hand. */
    struct credit turn; /* For opening that. */
    bool selected; /* It restores only the segments that the walk was to bring, or else only the others. */
};

WAITS static int restore_held(void *ctx, const Rs__BucketSegments *saved, struct bucket_version *segment,
                              struct arena *arena, struct error *err)
{
    struct held_segments *h = ctx;
    struct bucket_restore *br = h->in.br;
    Rs__ProtectedBucket from = *br->source.series.record;
    bool stays = saved->linked && !is_own(br, br->container->name);

    if ((is_selected(br, pb_slice(saved->name), segment->stored.name) && !stays) != h->selected)
        return 0;
    int rc = credit_take(&h->turn, 1, TASK_FOREVER);
    if (rc)
        return rc;
    if (h->in.held != saved || h->in.home == NULL) {
        container_unref(h->in.home);
        h->in = (struct segments){.br = br, .container = pb_slice(saved->name), .held = saved};
        rc = open_home(&h->in, arena, err);
    }
    credit_give(&h->turn, 1);
    from.name = saved->name;
    from.container = saved->container;
    if (rc == 0)
        rc = put_segment(&h->in, &from, segment, arena, err);
    return rc == -EEXIST ? fail_overwritten(h->in.home->name, err) : rc;
}

WAITS static int restore_all_held(struct bucket_restore *br, const struct bucket_version *version,
                                  bool selected, struct error *err)
{
    struct held_segments h = {.in.br = br, .selected = selected};

    credit_init(&h.turn, 1, UINT32_MAX);
    int rc = bucket_version_each_segment(version, restore_held, &h, err);
    container_unref(h.in.home);
    return rc;
}

/* Any other object under the prefix of a dynamic manifest would become a part of it. */
WAITS static int check_listed(struct bucket_restore *br, struct slice container, struct slice prefix,
                              uint32_t listed, struct arena *arena, struct error *err)
{
    struct object_service *objects = br->cloud->services->objects;
    struct slice name = home_name(br, container, arena);
    struct row_range range = {.prefix = prefix, .limit = LIST_PAGE};
    struct row_page page = {.more = true};
    struct container *home = NULL;
    uint32_t count = 0;
    int rc = container_open(objects, br->container->account, name, true, attempt_deadline(br->attempt), &home,
                            err);

    while (rc == 0 && page.more && count <= listed) {
        rc = container_list(objects, home, &range, attempt_deadline(br->attempt), arena, &page, err);
        if (rc || page.count == 0)
            break;
        count += page.count;
        range.after = page.entries[page.count - 1].name;
    }
    container_unref(home);
    return rc == 0 && count > listed ? fail_overwritten(name, err) : rc;
}

/* --- Segments in the backups of their container. --- */

WAITS static int restore_found(void *ctx, struct bucket_version *segment, struct arena *arena,
                               struct error *err)
{
    struct segments *s = ctx;
    const struct stored_version *v = &segment->stored;
    const json_t *wanted = json_object_getn(s->wanted, (const char *)v->name.data, v->name.size);
    bool walked = is_selected(s->br, s->container, v->name) && s->source.snapshot == s->br->source.snapshot &&
                  segment->newest;
    bool matches = wanted && (has_etag(v->meta, json_slice(wanted)) ||
                              (segment->newest && symlink_of(v->meta).target.size));

    if (v->meta->delete_marker || (s->wanted ? !matches : !segment->newest))
        return 0;
    int rc = walked ? 0 : put_segment(s, s->source.series.record, segment, arena, err);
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

static bool lacks_segments(const struct segments *s)
{
    return s->wanted ? json_object_size(s->wanted) > 0 : s->found + s->failed == 0;
}

WAITS static int load_nearest(struct segments *s, struct error *err)
{
    const struct bucket_loader loader = {.lost = count_loss,
                                         .ctx = s,
                                         .selection.prefix = s->prefix,
                                         .place = restore_found,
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
WAITS static int restore_container(struct segments *s, int64_t listed_us, struct arena *arena,
                                   struct error *err)
{
    int rc = protection_find_segment_sources(s->br->cloud->services->protection, &s->br->source, s->container,
                                             listed_us, arena, s->nearest);

    if (rc == 0)
        rc = open_home(s, arena, err);
    if (rc == 0)
        rc = load_nearest(s, err);
    /* What no backup has may still be in the cloud. */
    for (void *at = json_object_iter(s->wanted); rc == 0 && at; at = json_object_iter_next(s->wanted, at))
        rc = check_segment(s, slice_str(json_object_iter_key(at)), NULL,
                           json_slice(json_object_iter_value(at)), arena, err);
    container_unref(s->home);
    /* Nothing tells a dynamic large object without segments from one whose segments no backup has. */
    bool dynamic_failed = rc == 0 && !s->wanted && (s->failed || s->found == 0);
    if (s->overwritten && (rc == -EEXIST || dynamic_failed))
        return fail_overwritten(home_name(s->br, s->container, arena), err);
    if (rc == -ENOENT || rc == -EEXIST || dynamic_failed)
        return error_set(err, -ENODATA, "a segment in '%.*s' has no backup that can be read",
                         SLICE_ARG(s->container));
    return rc;
}

/* --- Manifests. --- */

WAITS static int follow_dynamic(struct bucket_restore *br, struct bucket_version *version,
                                struct arena *arena, struct error *err)
{
    Rs__ObjectMeta *meta = version->stored.meta;
    struct segments s = {.br = br};
    int rc = segments_parse_where(meta, arena, &s.container, &s.prefix);

    if (rc)
        return rc == -E_SYNTAX ? 0 : rc;
    struct slice home = home_name(br, s.container, arena);
    const char *where = arena_printf(arena, "%.*s/%.*s", SLICE_ARG(home), SLICE_ARG(s.prefix));
    struct slice quoted = http_quote(arena, slice_str(where), "/");
    if (quoted.size == 0)
        return -ENOMEM;
    for (size_t i = 0; i < meta->n_headers && !slice_equal(home, s.container); i++)
        if (slice_is(pb_slice(meta->headers[i]->name), "x-object-manifest"))
            meta->headers[i]->value = pb_data(quoted);
    if (!bucket_version_has_segments(version))
        return restore_container(&s, (int64_t)meta->modified_us, arena, err);
    return is_own(br, s.container)
               ? 0
               : check_listed(br, s.container, s.prefix, version->large->listed, arena, err);
}

WAITS static int lend_all(void *bytes, struct slice *ret_bytes, struct error *err)
{
    (void)err;
    *ret_bytes = *(const struct slice *)bytes;
    return 0;
}

static int follow_static(struct bucket_restore *br, const struct container *to, uint32_t depth, bool searches,
                         struct bucket_version *version, struct arena *arena, struct error *err)
{
    struct object_service *objects = br->cloud->services->objects;
    struct stored_version *v = &version->stored;
    struct slice *bytes = arena_new(arena, struct slice);
    uint8_t *md5 = arena_alloc(arena, 16);
    Rs__SegmentList *list = NULL;
    struct object object;

    if (depth > MANIFEST_DEPTH_MAX)
        return error_set(err, -ENODATA, "its manifests are nested too deeply");
    int rc = bytes && md5 ? segments_read_all(version->source, v->size, arena, bytes, err) : -ENOMEM;
    if (rc)
        return rc;
    version->source = (struct stored_source){.next = lend_all, .ctx = bytes};
    rc = segments_read_list(objects, br->cloud->services->kms, to, v, *bytes, arena, &object, &list, err);
    if (rc == -ENOKEY || rc == -E_CORRUPT)
        return -ENODATA;
    for (size_t at = 0; rc == 0 && searches && at < list->n_segments;) {
        struct segments s = {br, depth, .wanted = json_object()};

        rc = segments_take_run(list, &at, &s.container, &s.prefix, s.wanted);
        if (rc == 0 && json_object_size(s.wanted))
            rc = restore_container(&s, 0, arena, err);
        json_decref(s.wanted);
    }
    if (rc || is_own(br, br->container->name))
        return rc;
    for (size_t i = 0; i < list->n_segments; i++)
        if (list->segments[i]->data.len == 0)
            list->segments[i]->container =
                pb_data(home_name(br, pb_slice(list->segments[i]->container), arena));
    *bytes = record_pack(arena, &list->base);
    rc = bytes->data ? slo_manifest_md5(list, md5) : -ENOMEM;
    if (rc == 0 && v->meta->encryption)
        rc = stored_bytes_seal(objects, &object, arena, bytes, err);
    v->size = bytes->size;
    v->meta->etag = pb_data(slice_of(md5, 16));
    return rc;
}

int bucket_restore_segments(struct bucket_restore *br, struct bucket_version *version, struct arena *arena,
                            struct error *err)
{
    bool held = bucket_version_has_segments(version);

    if (version->large && version->large->lacks.len)
        return error_set(err, -ENODATA, "%.*s", SLICE_ARG(pb_slice(version->large->lacks)));
    int rc = credit_take(&br->segments, 1, TASK_FOREVER);
    if (rc)
        return rc;
    rc = held ? restore_all_held(br, version, false, err) : 0;
    if (rc == 0 && version->stored.meta->manifest)
        rc = follow_static(br, br->container, 0, !held, version, arena, err);
    else if (rc == 0)
        rc = follow_dynamic(br, version, arena, err);
    credit_give(&br->segments, 1);
    return rc;
}

int bucket_restore_own_segments(struct bucket_restore *br, struct bucket_version *version,
                                struct arena *arena, struct error *err)
{
    struct slice container, prefix;
    int rc = credit_take(&br->segments, 1, TASK_FOREVER);

    if (rc)
        return rc;
    rc = restore_all_held(br, version, true, err);
    if (rc == 0 && !version->stored.meta->manifest &&
        segments_parse_where(version->stored.meta, arena, &container, &prefix) == 0 && is_own(br, container))
        rc = check_listed(br, container, prefix, version->large->listed, arena, err);
    credit_give(&br->segments, 1);
    return rc;
}
