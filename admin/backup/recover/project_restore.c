/* admin/backup/recover/project_restore.c - restores every bucket, image, volume and server of a project as of a time.
 *
 * The record lists the chosen backups. Each gets an ordinary restore, with the roles of whoever asked, and with an ID
 * that follows from the backup's, so that a second attempt begins no second one. */
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "admin/backup/recover/kinds.h"
#include "admin/backup/protect/protection_private.h"

enum { PARTS_MAX = 10000, PARTS_AT_ONCE = 8, NAME_SHOWN = 255, STALLED_S = 3600 };

/* --- Choosing. --- */

/* Backups that were found come first, so that their warnings are never the notes that are dropped.
 * "x_segments" comes before "x", whose large objects would create that container. Of two buckets that have had one
 * name, the newer one comes first and gets the name. */
static int compare_choices(const void *left, const void *right)
{
    const struct backup_entry *a = &((const struct backup_choice *)left)->entry,
                              *b = &((const struct backup_choice *)right)->entry;
    int order = (int)((const struct backup_choice *)left)->outcome -
                (int)((const struct backup_choice *)right)->outcome;

    if (order == 0)
        order = strcmp(a->kind->name, b->kind->name);

    if (order == 0)
        order = slice_compare(b->source_name, a->source_name);
    return order ? order : (a->taken_at < b->taken_at) - (a->taken_at > b->taken_at);
}

static void add_choice(struct rest_call *call, const struct backup_choice *choice,
                       Rs__RecoveryRestore *restore)
{
    const struct backup_entry *e = &choice->entry;
    Rs__RestoreJob *job = restore->job;
    char what[sizeof "volume ''" + NAME_SHOWN];

    /* Only the records of the original's volume backups give that container a meaning. */
    if (choice->outcome == CHOICE_IN_SERVER || (e->admins_only && !call->admin) ||
        (e->kind == &backup_kind_bucket && slice_is(e->source_name, "volumebackups")))
        return;
    snprintf(what, sizeof what, "%s '%.*s'", e->kind->name, SLICE_ARG(e->source_name));
    if (choice->outcome == CHOICE_DELETED)
        restore_add_note(call->arena, restore, "Left out: %s, which was deleted by then.", what);
    else if (choice->outcome == CHOICE_TOO_NEW)
        restore_add_note(call->arena, restore, "Left out: %s, which had no usable backup by then.", what);
    else if (choice->outcome == CHOICE_DAMAGED)
        restore_add_missing(call->arena, job, "%s: none of its backups is whole", what);
    else
        job->pending[job->n_pending++] = rest_str(call, e->id);
    if (choice->outcome == CHOICE_FOUND && choice->damaged_at > e->taken_at)
        restore_add_note(call->arena, restore,
                         "The last backup of %s is not whole, so an older one is restored.", what);
}

struct unsaved {
    struct rest_call *call;
    Rs__RecoveryRestore *restore;
    const struct backup_choice *choices;
    size_t count;
};

static void report_unsaved(void *ctx, const struct protected_item *item)
{
    const struct unsaved *u = ctx;

    if (item->saved_at || strcmp(item->project, u->restore->job->source_project) != 0)
        return;
    for (size_t i = 0; i < u->count; i++)
        if (strcmp(u->choices[i].entry.source_id, item->id) == 0 ||
            (u->choices[i].outcome == CHOICE_FOUND && item->id[0] &&
             backup_holds_source(&u->choices[i].entry, item->id)))
            return;
    if (strcmp(item->kind, "buckets") == 0)
        restore_add_note(u->call->arena, u->restore, "Some buckets of the project may have no backup.");
    else
        restore_add_note(u->call->arena, u->restore, "Left out: %s '%s', which has no backup.", item->kind,
                         item->name);
}

/* Every point has all of the project's security groups and routers, and the newest one counts. "": there is none. */
static const char *find_newest_point(struct rest_call *call, const struct backup_choice *choices,
                                     size_t count)
{
    const struct backup_entry *newest = NULL;

    for (size_t i = 0; i < count; i++) {
        const struct backup_entry *e = &choices[i].entry;

        if (choices[i].outcome == CHOICE_FOUND &&
            rest_is_word("server volume share", slice_str(e->kind->name)) &&
            (newest == NULL || e->taken_at > newest->taken_at))
            newest = e;
    }
    return newest ? rest_str(call, newest->id) : "";
}

int project_restore_begin(struct cloud *cloud, struct rest_call *call, char *project, int64_t as_of)
{
    struct backup_choice *choices = NULL;
    struct identity_project found;
    Rs__RecoveryRestore restore;
    size_t count = 0;

    restore_init(call, &restore);
    if (restore_set_destination(cloud, call, project, true, &restore))
        return call->status;
    Rs__RestoreJob *job = restore.job;
    int rc =
        backups_choose(cloud, project, as_of, strcmp(restore.project_id, project) != 0, &choices, &count);
    call->arena->limit = PROTECTION_ARENA;
    job->pending = arena_array(call->arena, char *, count + 1);
    job->roles = arena_array(call->arena, char *, IDENTITY_ROLES_MAX);
    if (count)
        qsort(choices, count, sizeof *choices, compare_choices);
    for (size_t i = 0; job->pending && i < count; i++)
        add_choice(call, &choices[i], &restore);
    struct protection *pr = cloud->services->protection;
    struct unsaved unsaved = {call, &restore, choices, count};
    recovery_each_source(cloud->services->recovery, protection_plans(pr), report_unsaved, &unsaved);
    protection_each_image(pr, report_unsaved, &unsaved);
    protection_each_bucket(pr, report_unsaved, &unsaved);
    const char *newest_point = find_newest_point(call, choices, count);
    free(choices);
    if (rc || job->pending == NULL || job->roles == NULL)
        return rest_no_memory(call);
    if (job->n_pending == 0)
        return rest_fail(call, 409,
                         "Project %s has no backup to restore%s. A removed project is named by its ID.",
                         project, as_of ? " as of that time" : "");
    if (job->n_pending > PARTS_MAX)
        return rest_fail(call, 413, "The restore of a project has at most %d resources. Restore them singly.",
                         PARTS_MAX);
    if (restore_check_room(call, restore.project_id))
        return call->status;
    for (; job->n_roles < call->who.role_count; job->n_roles++)
        job->roles[job->n_roles] = call->who.roles[job->n_roles];
    job->token_project = rest_str(call, call->project);
    job->admin = call->admin;
    bool exists = identity_project(call->rest->identity, slice_str(project), &found) == 0;
    restore.name = restore.source_name = exists ? rest_str(call, found.name) : project;
    restore.source_type = "project";
    restore.taken_at = as_of;
    if (newest_point[0])
        restore_project_networking(call, newest_point, &restore);
    else
        restore_add_note(
            call->arena, &restore,
            "Left out: security groups and routers, which only backups of servers and volumes hold.");
    return restore_store(call, &restore);
}

/* --- Running. --- */

struct part {
    struct cloud *cloud;
    const Rs__RecoveryRestore *parent;
    const char *backup_id;
    char id[UUID_TEXT_MAX];
};

static void act_as_requester(struct rest_call *call, const Rs__RestoreJob *job)
{
    struct identity_context *who = &call->who;
    struct identity_project project;

    call->admin = job->admin;
    call->rq->env = call->rest->env;
    call->rq->host = SLICE("localhost");
    for (who->role_count = 0; who->role_count < job->n_roles && who->role_count < IDENTITY_ROLES_MAX;
         who->role_count++)
        snprintf(who->roles[who->role_count], sizeof who->roles[0], "%s", job->roles[who->role_count]);
    who->system = job->admin && !job->token_project[0];
    if (identity_project(call->rest->identity, slice_str(job->token_project), &project) != 0)
        return;
    snprintf(who->project_name, sizeof who->project_name, "%s", project.name);
    snprintf(who->project_domain_id, sizeof who->project_domain_id, "%s", project.domain_id);
}

WAITS static int store_part(struct rest_call *call)
{
    const struct part *part = call->inside->arg;
    Rs__RecoveryRestore restore;
    struct backup_entry entry;

    if (mirror_get(call->mirror, RESTORE, part->id))
        return 0;
    if (backup_find(part->cloud, part->parent->job->source_project, part->backup_id, &entry) != 0)
        return rest_fail(call, 404, "The backup is gone.");
    act_as_requester(call, part->parent->job);
    restore_init(call, &restore);
    restore.id = rest_str(call, part->id);
    restore.parent_id = part->parent->id;
    return restore_begin(part->cloud, call, &entry, &restore);
}

/* -EINPROGRESS: the part has begun. 0: it was refused, and is counted as missing. */
WAITS static int begin_part(struct attempt *a, const struct part *part)
{
    const Rs__RecoveryRestore *parent = part->parent;
    bool moves = strcmp(parent->project_id, parent->job->source_project) != 0;
    json_t *body = json_pack("{s:s*}", "to_project", moves ? parent->project_id : NULL);
    const struct rest_inside inside = {.project = parent->job->token_project,
                                       .user = parent->user_id,
                                       .trace = a->trace,
                                       .body = body,
                                       .arg = part};
    int rc = body ? rest_inside(recovery_rest(a->recovery), &inside, store_part, a->err) : -ENOMEM;
    struct backup_entry entry;

    json_decref(body);
    bool stalled =
        parent->fail_reason[0] && rc != -ECANCELED &&
        env_wall(part->cloud->env) / NS_PER_US - parent->updated_at > STALLED_S * PROTECTION_SECOND_US;
    if (rc == 0 || (attempt_may_pass(rc) && !stalled))
        return rc ? rc : -EINPROGRESS;
    if (backup_find(part->cloud, parent->job->source_project, part->backup_id, &entry) == 0)
        restore_add_missing(a->arena, parent->job, "%s '%.*s': %s", entry.kind->name,
                            SLICE_ARG(entry.source_name), a->err->text);
    else
        restore_add_missing(a->arena, parent->job, "backup %s: %s", part->backup_id, a->err->text);
    return 0;
}

static void count_part(struct arena *arena, Rs__RecoveryRestore *parent, const Rs__RecoveryRestore *part)
{
    if (strcmp(part->status, "completed") == 0)
        parent->job->restored++;
    else
        restore_add_missing(arena, parent->job, "%s '%s', in restore %s: %s", part->source_type,
                            part->source_name, part->id, part->fail_reason);
    parent->job->restored_bytes += part->job ? part->job->restored_bytes : 0;
    if (strcmp(part->name, part->source_name) != 0)
        restore_add_note(arena, parent, "The copy of %s '%s' is '%s'.", part->source_type, part->source_name,
                         part->name);
    for (size_t i = 0; i < part->n_notes; i++)
        restore_add_note(arena, parent, "%s '%s': %s", part->source_type, part->name, part->notes[i]);
}

/* 0: the part has ended, and is counted. */
WAITS static int follow_part(struct cloud *cloud, struct attempt *a, Rs__RecoveryRestore *parent,
                             const char *backup_id)
{
    struct part part = {cloud, parent, backup_id, ""};
    XXH128_canonical_t hash;

    XXH128_canonicalFromHash(&hash, XXH3_128bits_withSeed(backup_id, strlen(backup_id),
                                                          XXH3_64bits(parent->id, strlen(parent->id))));
    uuid_text(hash.digest, part.id);
    const struct mirror_record *record = mirror_get(&recovery_rest(a->recovery)->mirror, RESTORE, part.id);
    if (record == NULL)
        return begin_part(a, &part);
    if (restore_is_running(RESTORE_OF(record)))
        return -EINPROGRESS;
    count_part(a->arena, parent, RESTORE_OF(record));
    return 0;
}

int project_restore_run(struct cloud *cloud, struct attempt *a, Rs__RecoveryRestore *restore)
{
    Rs__RestoreJob *job = restore->job;
    size_t kept = 0, count = job->n_pending;
    int failure = 0;

    for (size_t i = 0; i < count; i++) {
        int rc = kept < PARTS_AT_ONCE ? follow_part(cloud, a, restore, job->pending[i]) : -EINPROGRESS;

        if (rc)
            job->pending[kept++] = job->pending[i];
        if (rc && rc != -EINPROGRESS)
            failure = rc;
    }
    job->n_pending = kept;
    if (kept == 0)
        return 0;
    if (kept < count || (!failure && restore->fail_reason[0]))
        failure = restore_job_save(a, restore);
    return failure ? failure : -EAGAIN;
}
