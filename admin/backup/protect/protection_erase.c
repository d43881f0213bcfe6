/* admin/backup/protect/protection_erase.c - `ringstack protect erase`, the one way to delete a backup before its keep-until date.
 *
 * The call only marks records. The agents of points, backups and buckets then delete the bytes. */
#include <stdio.h>
#include <stdlib.h>

#include "base/json.h"
#include "base/log_event.h"
#include "base/text.h"
#include "admin/backup/protect/protection_private.h"
#include "admin/proxy_call.h"
#include "proxy/block/api/backups.h"

#define ERASURE_OF(record) MIRROR_MESSAGE(record, Rs__ProtectionErasure)
#define ERASURE_WARNS_US PROTECTION_DAY_US

enum { ERASURES_SHOWN = 32 };

/* --- Choosing. --- */

struct selection {
    struct protection *pr;
    const char *id, *bucket; /* "": any. */
    char project[IDENTITY_ID_MAX];
    json_t *found;
    bool failed, names_snapshot;
    struct arena arena;
};

struct selected {
    const char *kind, *id, *name, *project, *target, *failure;
    int64_t taken_at, keep_until;
    bool erasing;
    const char *series; /* Of a bucket. */
};

static void add_selected(struct selection *s, const struct selected *one)
{
    if (s->project[0] && strcmp(s->project, one->project) != 0)
        return;
    json_t *json = json_pack("{s:s, s:s, s:s, s:s, s:s, s:I, s:I, s:b, s:o}", "kind", one->kind, "id",
                             one->id, "name", one->name, "project_id", one->project, "target", one->target,
                             "taken_at", (json_int_t)(one->taken_at / PROTECTION_SECOND_US), "keep_until",
                             (json_int_t)(one->keep_until / PROTECTION_SECOND_US), "erasing", one->erasing,
                             "error", json_text_or_null(one->erasing ? one->failure : ""));
    s->failed |= json_object_set_new(json, "series", json_string(one->series)) != 0;
    s->failed |= json_array_append_new(s->found, json) != 0;
}

static bool is_selected_id(const struct selection *s, const char *id)
{
    return !s->id[0] || strcmp(s->id, id) == 0;
}

static bool is_deleting(const char *status)
{
    return rest_is_word("deleting error_deleting", slice_str(status));
}

static void select_point(struct selection *s, const Rs__RecoveryPoint *p)
{
    bool wanted = is_selected_id(s, p->id) || is_selected_id(s, p->source_id);
    const char *failure = p->fail_reason;

    for (size_t i = 0; i < p->n_parts; i++) {
        struct cinder_backup backup;

        wanted |= is_selected_id(s, p->parts[i]->id) || is_selected_id(s, p->parts[i]->disk_id);
        if (is_deleting(p->status) &&
            cinder_backup_get(s->pr->cloud->services->cinder, p->parts[i]->id, &s->arena, &backup) == 0 &&
            is_deleting(backup.status) && backup.fail_reason[0])
            failure = backup.fail_reason;
    }
    if (p->protection && wanted)
        add_selected(s, &(struct selected){p->source_type, p->id, p->source_name, p->project_id, p->target,
                                           failure, p->taken_at, p->keep_until, is_deleting(p->status), ""});
}

/* The backup of an image, or of a disk whose point is lost. */
static void select_backup(struct selection *s, const Rs__CinderBackup *b)
{
    const char *image = protection_image_of(b);

    if (!b->protection || protection_has_point(s->pr, b))
        return;
    if (is_selected_id(s, b->id) || is_selected_id(s, image ? image : b->volume_id))
        add_selected(s, &(struct selected){image ? "image" : "disk", b->id, b->name, b->project_id, b->target,
                                           b->fail_reason, b->data_timestamp, b->keep_until,
                                           is_deleting(b->status), ""});
}

/* A series without snapshots may have objects at the target, so it gets an entry too. */
static void select_series(struct selection *s, const Rs__ProtectedBucket *b)
{
    const char *name = protection_bucket_name(&s->arena, b);
    struct selected one = {"bucket",   b->id, name, b->project_id, b->target,
                           b->failure, 0,     0,    b->erased,     b->id};
    bool wanted = !s->id[0] && (!s->bucket[0] || strcmp(s->bucket, name) == 0);
    char id[UUID_TEXT_MAX];

    if (wanted && b->n_snapshots == 0)
        add_selected(s, &one);
    for (size_t i = 0; i < b->n_snapshots; i++) {
        protection_name_snapshot(b->snapshots[i], id);
        s->names_snapshot |= strcmp(s->id, id) == 0;
        one.id = id;
        one.taken_at = b->snapshots[i]->taken_at;
        one.keep_until = b->snapshots[i]->keep_until;
        if (wanted)
            add_selected(s, &one);
    }
}

static void select_all(struct selection *s)
{
    const struct mirror *points = &recovery_rest(s->pr->cloud->services->recovery)->mirror;
    const struct mirror *backups = &cinder_rest(s->pr->cloud->services->cinder)->mirror;

    assert(task_loop() == 0);
    for (const struct mirror_record *r = s->pr->mirror.first[PROTECTED_BUCKET]; r; r = r->after) {
        select_series(s, PROTECTED_BUCKET_OF(r));
        arena_reset(&s->arena);
    }
    if (s->bucket[0])
        return;
    for (const struct mirror_record *r = points->first[mirror_kind_of(points, "point/")]; r; r = r->after) {
        select_point(s, MIRROR_MESSAGE(r, Rs__RecoveryPoint));
        arena_reset(&s->arena);
    }
    for (const struct mirror_record *r = backups->first[mirror_kind_of(backups, "backup/")]; r; r = r->after)
        select_backup(s, MIRROR_MESSAGE(r, Rs__CinderBackup));
}

static int read_selection(const json_t *request, struct selection *s, struct error *err)
{
    const char *project = json_text_of(request, "project"), *id = NULL;

    s->id = json_text_of(request, "id");
    s->bucket = json_text_of(request, "bucket");
    /* An unset variable in a script must not widen the selection. */
    if ((json_object_get(request, "id") && !s->id[0]) ||
        (json_object_get(request, "bucket") && !s->bucket[0]))
        return error_set(err, -E_SYNTAX, "an ID or the name of a bucket is empty");
    if (!project[0] == !s->id[0] || (s->bucket[0] && !project[0]))
        return error_set(err, -E_SYNTAX, "name an ID, a project, or a project and one of its buckets");
    int rc = project[0] ? proxy_call_project(s->pr->cloud, project, &id, err) : 0;
    if (rc && id)
        return rc;
    snprintf(s->project, sizeof s->project, "%s", id ? id : project); /* A removed project has only its ID. */
    return 0;
}

/* --- Erasing. --- */

static bool is_recent(struct protection *pr, const Rs__ProtectionErasure *erasure)
{
    return llabs(protection_now_us(pr) - erasure->erased_at) < ERASURE_WARNS_US;
}

/* The record comes before the deletions, so that no crash leaves an erasure without its alert. */
WAITS static int store_erasure(struct selection *s)
{
    const json_t *first = json_array_get(s->found, 0);
    Rs__ProtectionErasure erasure = RS__PROTECTION_ERASURE__INIT;
    uint32_t dropped = 0;
    char id[UUID_TEXT_MAX];
    struct txn txn;

    uuid_new(s->pr->cloud->env, id);
    erasure.id = id;
    erasure.erased_at = protection_now_us(s->pr);
    erasure.node = s->pr->cloud->plan->node_id;
    erasure.project_id = (char *)json_text_of(first, "project_id");
    erasure.backups = (uint32_t)json_array_size(s->found);
    txn_begin(&txn, &s->pr->mirror, &s->arena);
    for (const struct mirror_record *r = s->pr->mirror.first[ERASURE]; r; r = r->after)
        if (!is_recent(s->pr, ERASURE_OF(r)) && dropped++ < ERASURES_SHOWN)
            txn_replace(&txn, r, NULL);
    txn_set(&txn, ERASURE, id, &erasure.base);
    return txn_commit(&txn);
}

WAITS static int try_erase_series(struct selection *s, const char *id)
{
    const struct mirror_record *record = mirror_get(&s->pr->mirror, PROTECTED_BUCKET, id);
    struct txn txn;

    if (record == NULL || (PROTECTED_BUCKET_OF(record)->erased && !PROTECTED_BUCKET_OF(record)->failure[0]))
        return 0;
    Rs__ProtectedBucket b = *PROTECTED_BUCKET_OF(record);
    b.erased = true;
    b.n_snapshots = 0;
    b.current_at = 0;
    b.failure = "";
    txn_begin(&txn, &s->pr->mirror, &s->arena);
    txn_replace(&txn, record, &b.base);
    return txn_commit(&txn);
}

WAITS static int erase_one(struct selection *s, const json_t *one, struct error *err)
{
    const char *kind = json_text_of(one, "kind"), *id = json_text_of(one, "id");
    int rc;

    if (strcmp(kind, "bucket") == 0)
        rc = txn_retry_in(&s->arena, try_erase_series(s, json_text_of(one, "series")));
    else if (rest_is_word("image disk", slice_str(kind)))
        rc = cinder_backup_erase(s->pr->cloud->services->cinder, id, err);
    else
        rc = recovery_erase_point(s->pr->cloud->services->recovery, id);
    if (rc == -EBUSY || rc == -EAGAIN)
        return error_set(err, -E_CONFLICT, "backup %s is being restored; repeat the command afterwards", id);
    if (rc)
        return error_set(err, rc, "backup %s cannot be erased: %s; repeat the command", id, error_text(rc));
    log_event_with(LOG_EVENT(LOG_WARN, "protection.erased", .kind = "backup", .id = id,
                             .project = json_text_of(one, "project_id")),
                   "kind=%s", kind);
    return 0;
}

/* The agents would only forget the records of backups at such a target, and the bytes would stay. */
static int check_targets(const struct selection *s, struct error *err)
{
    const struct targets *targets = s->pr->cloud->services->targets;

    for (size_t i = 0; i < json_array_size(s->found); i++) {
        const char *name = json_text_of(json_array_get(s->found, i), "target");

        if (target_find(targets, name) == NULL)
            return error_set(err, -E_CONFLICT, "target '%s' was removed; add it again to erase backups there",
                             name);
        if (target_state(targets, name)->other_owner[0])
            return error_set(err, -E_CONFLICT, "another cloud owns the prefix of target '%s'", name);
    }
    return 0;
}

WAITS static int erase_selected(struct selection *s, struct error *err)
{
    if (protection_is_paused(s->pr))
        return error_set(err, -E_CONFLICT,
                         "this cloud is being recovered or is a rehearsal, and erases nothing");
    int rc = check_targets(s, err);
    if (rc)
        return rc;
    rc = store_erasure(s);
    if (rc)
        return error_set(err, rc, "the control store: %s", error_text(rc));
    for (size_t i = 0; rc == 0 && i < json_array_size(s->found); i++)
        rc = erase_one(s, json_array_get(s->found, i), err);
    return rc;
}

WAITS static int answer_selection(struct cloud *cloud, const json_t *request, bool erases,
                                  json_t **ret_answer, struct error *err)
{
    struct selection s = {.pr = cloud->services->protection};
    int rc = proxy_call_begin(cloud, err);

    if (rc || (rc = read_selection(request, &s, err)) != 0)
        return rc;
    s.found = json_array();
    arena_init(&s.arena, PROTECTION_ARENA);
    select_all(&s);
    if (s.failed)
        rc = error_set(err, -ENOMEM, "no memory");
    else if (s.names_snapshot)
        rc = error_set(
            err, -E_CONFLICT,
            "the backups of a bucket share their objects; erase them all with --project and --bucket");
    else if (erases && json_array_size(s.found))
        rc = erase_selected(&s, err);
    if (rc == 0)
        *ret_answer = json_pack("{s:O}", "backups", s.found);
    arena_done(&s.arena);
    json_decref(s.found);
    return rc;
}

int protection_call_erasable(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err)
{
    return answer_selection(cloud, request, false, ret_answer, err);
}

int protection_call_erase(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return answer_selection(cloud, request, true, ret_answer, err);
}

/* --- Health. --- */

void protection_add_erasures(struct cloud *cloud, json_t *troubles)
{
    struct protection *pr = cloud->services->protection;
    uint32_t shown = 0;

    if (pr == NULL || !cloud->ready)
        return;
    for (const struct mirror_record *r = pr->mirror.first[ERASURE]; r; r = r->after) {
        const Rs__ProtectionErasure *erasure = ERASURE_OF(r);
        char when[TIME_ISO_MAX];

        if (!is_recent(pr, erasure) || shown++ >= ERASURES_SHOWN)
            continue;
        time_iso((uint64_t)erasure->erased_at, when);
        json_t *cause = json_sprintf("root on node %u erased %u protected backups of project %s at %s",
                                     erasure->node, erasure->backups, erasure->project_id, when);
        json_array_append_new(troubles,
                              json_pack("{s:i, s:s, s:s, s:o, s:s}", "kind", BACKUP_ERASED, "subject_kind",
                                        "erasure", "subject_id", erasure->id, "cause", cause, "fix",
                                        "if nobody meant to erase them, treat that machine as compromised; "
                                        "the warning ends after a day"));
    }
}
