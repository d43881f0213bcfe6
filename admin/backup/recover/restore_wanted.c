/* admin/backup/recover/restore_wanted.c - see restore.h: what `cluster recover` changes in the records of a lost cloud.
 *
 * Each thing with data gets a "wanted" record, and a state in which nobody uses it until its data is back. */
#include "admin/backup/recover/restore.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/record.h"
#include "admin/backup/recover/disaster.h"
#include "proto/cinder.pb-c.h"
#include "proto/cinder_backup.pb-c.h"
#include "proto/image.pb-c.h"
#include "proto/protection.pb-c.h"
#include "proto/recovery.pb-c.h"
#include "proto/server.pb-c.h"
#include "proxy/block/api/lazy_restore.h"
#include "proxy/backup/target/state.h"

struct wanting {
    struct restore *r;
    struct keyset added, deleted; /* Apart, since those changes move the entries that are being walked. */
    const struct control_entry *entry;
    struct arena arena;
    uint32_t wanted;
};

enum outcome { KEEP, REPLACE, DELETE };

static void want_with(struct wanting *w, const char *kind, const char *id, struct slice value)
{
    const char *key = arena_printf(&w->arena, DISASTER_WANTED "%s/%s", kind, id);

    w->added.failed |= key == NULL;
    keyset_set(&w->added, slice_str(key), value);
    w->wanted++;
}

static void want(struct wanting *w, const char *kind, const char *id)
{
    want_with(w, kind, id, w->entry->value);
}

static void add_finding(struct wanting *w, const struct finding *finding, const char *why)
{
    struct control_entry entry = finding_entry_why(&w->arena, finding, why);

    w->added.failed |= entry.value.size == 0;
    keyset_set(&w->added, entry.key, entry.value);
}

static void report(struct wanting *w, const char *kind, const char *id, const char *name, const char *why)
{
    add_finding(w, &(struct finding){kind, id, name, NOT_RETURNED}, why);
}

/* The copies that reinstate earlier versions have only the bucket's default retention. */
static void forget_lock(const struct wanting *w, int64_t *locked_until)
{
    if (w->r->target->as_of_us)
        *locked_until = 0;
}

/* --- Each kind. --- */

static enum outcome edit_volume(struct wanting *w, void *record)
{
    Rs__CinderVolume *v = record;

    if (v->job == RS__CINDER_JOB__CINDER_DELETE)
        return KEEP;
    want(w, v->share ? "share" : "volume", v->id);
    v->job = RS__CINDER_JOB__CINDER_NOTHING;
    v->status = "restoring-backup";
    v->previous_status = v->revert_to = "";
    v->new_size = 0;
    v->upload = NULL;
    v->retype = NULL;
    return REPLACE;
}

static enum outcome edit_snapshot(struct wanting *w, void *record)
{
    const Rs__CinderSnapshot *s = record;

    if (s->job != RS__CINDER_JOB__CINDER_DELETE)
        report(w, "snapshot", s->id, s->name, "snapshots are in no backup");
    return DELETE;
}

/* One that was being made gets a record from the target if it was finished. Its job would fail, and might delete it. */
static enum outcome edit_backup(struct wanting *w, void *record)
{
    Rs__CinderBackup *b = record;
    Rs__CinderBackupJob job = b->job ? b->job : b->work;

    if (job == RS__CINDER_BACKUP_JOB__BACKUP_CREATE)
        return DELETE;
    if (job == RS__CINDER_BACKUP_JOB__BACKUP_DELETE)
        return KEEP;
    if (!b->target[0]) {
        want(w, "volume-backup", b->id);
        b->status = "error";
        b->fail_reason = "Its bucket has not been recovered yet.";
    } else if (job == RS__CINDER_BACKUP_JOB__BACKUP_RESTORE) {
        b->status = "available";
    }
    b->job = b->work = RS__CINDER_BACKUP_JOB__BACKUP_NOTHING;
    b->restore_volume_id = b->undo_snapshot_id = "";
    forget_lock(w, &b->locked_until);
    return REPLACE;
}

static enum outcome edit_point(struct wanting *w, void *record)
{
    const Rs__RecoveryPoint *point = record;

    if (strcmp(point->status, "creating") != 0)
        return KEEP;
    keyset_set(&w->deleted, slice_str(arena_printf(&w->arena, "recovery-document/%s", point->id)),
               SLICE("1"));
    return DELETE;
}

static enum outcome edit_schedule(struct wanting *w, void *record)
{
    (void)w;
    ((Rs__RecoverySchedule *)record)->running = "";
    return REPLACE;
}

/* One that went on would write to disks that are coming back, or delete them when it fails. */
static enum outcome edit_restore(struct wanting *w, void *record)
{
    const Rs__RecoveryRestore *restore = record;

    if (strcmp(restore->status, "restoring") == 0)
        report(w, "restore", restore->id, restore->name, "the cloud was lost during this restore; repeat it");
    return strcmp(restore->status, "completed") == 0 ? KEEP : DELETE;
}

static enum outcome edit_server(struct wanting *w, void *record)
{
    Rs__NovaServer *s = record;

    s->host = s->target_host = s->source_host = s->migration_id = s->started_on = "";
    if (strcmp(s->vm_state, "soft-delete") == 0)
        s->job = RS__NOVA_JOB__NOVA_DELETE;
    if (s->job == RS__NOVA_JOB__NOVA_DELETE)
        return REPLACE;
    want(w, "server", s->id);
    s->fault = record_new(&w->arena, &rs__nova_fault__descriptor);
    if (s->fault == NULL) {
        w->added.failed = true;
        return KEEP;
    }
    s->fault->code = 503;
    s->fault->message = DISASTER_SERVER_FAULT;
    s->fault->created_at = env_wall(w->r->env) / NS_PER_US;
    s->vm_state = "error";
    s->task_state = "rebuilding";
    s->job = RS__NOVA_JOB__NOVA_NOTHING;
    s->power_state = 0;
    s->wants_power = false;
    return REPLACE;
}

static enum outcome edit_firmware(struct wanting *w, void *record)
{
    (void)w;
    ((Rs__NovaFirmware *)record)->host = ""; /* The server's first host takes it. */
    return REPLACE;
}

static enum outcome edit_image(struct wanting *w, void *record)
{
    Rs__GlanceImage *image = record;

    if (!image->n_copies && !image->incoming && !image->staged && strcmp(image->status, "saving") != 0)
        return KEEP;
    want(w, "image", image->id);
    image->status = "saving";
    image->n_copies = 0;
    image->incoming = image->staged = image->view = NULL;
    image->writer = "";
    image->viewed = false;
    if (image->import)
        image->import->over = true;
    return REPLACE;
}

static enum outcome edit_account(struct wanting *w, void *record)
{
    want(w, "account", ((const Rs__ProtectedAccount *)record)->id);
    return KEEP;
}

static enum outcome edit_bucket(struct wanting *w, void *record)
{
    Rs__ProtectedBucket *b = record;

    if (b->gone_at == 0)
        want(w, "bucket", b->id);
    if (b->gone_at == 0 && !b->superseded &&
        !w->r->backup) /* An operator who names the records asks for their time. */
        want(w, "catalog", b->id);
    forget_lock(w, &b->locked_until);
    return REPLACE;
}

static enum outcome edit_protected_image(struct wanting *w, void *record)
{
    forget_lock(w, &((Rs__ProtectedImage *)record)->locked_until);
    return REPLACE;
}

/* --- All of them. --- */

static const struct {
    const char *prefix;
    const ProtobufCMessageDescriptor *type;
    enum outcome (*edit)(struct wanting *w, void *record);
} kinds[] = {{"cinder/volume/", &rs__cinder_volume__descriptor, edit_volume},
             {"cinder/snapshot/", &rs__cinder_snapshot__descriptor, edit_snapshot},
             {"cinder/backup/", &rs__cinder_backup__descriptor, edit_backup},
             {"recovery/point/", &rs__recovery_point__descriptor, edit_point},
             {"recovery/schedule/", &rs__recovery_schedule__descriptor, edit_schedule},
             {"recovery/restore/", &rs__recovery_restore__descriptor, edit_restore},
             {"nova/server/", &rs__nova_server__descriptor, edit_server},
             {"nova-firmware/", &rs__nova_firmware__descriptor, edit_firmware},
             {"glance/image/", &rs__glance_image__descriptor, edit_image},
             {"protect/account/", &rs__protected_account__descriptor, edit_account},
             {"protect/image/", &rs__protected_image__descriptor, edit_protected_image},
             {"protect/bucket/", &rs__protected_bucket__descriptor, edit_bucket}};

static void edit_entry(struct wanting *w, size_t kind)
{
    ProtobufCMessage *record = record_unpack(&w->arena, kinds[kind].type, w->entry->value);
    enum outcome outcome = record ? kinds[kind].edit(w, record) : KEEP;

    if (outcome == DELETE)
        keyset_set(&w->deleted, w->entry->key, SLICE("1"));
    if (outcome == REPLACE) {
        struct slice value = record_pack(&w->arena, record);

        w->added.failed |= value.data == NULL;
        keyset_set(&w->r->records, w->entry->key, value);
    }
    arena_reset(&w->arena);
}

/* 2 if it has the given bucket and prefix, and one more for the endpoint. A copy of the bucket may have none of them. */
static int likeness(const Rs__Target *t, const Rs__Target *given)
{
    const char *prefix = given->prefix;
    size_t size = strlen(prefix) - (prefix[0] && prefix[strlen(prefix) - 1] == '/');
    bool same_prefix = strncmp(t->prefix, prefix, size) == 0 && strlen(t->prefix) == (size ? size + 1 : 0);

    return 2 * same_prefix + 2 * (strcmp(t->bucket, given->bucket) == 0) +
           (strncmp(t->endpoint, given->endpoint, strlen(t->endpoint)) == 0);
}

/* The plan that names the target, or NULL. */
static const struct control_entry *plan_with(struct wanting *w, const char *target)
{
    const struct control_entry *found = NULL;
    struct arena arena;

    arena_init(&arena, DUMP_ARENA);
    KEYSET_EACH(e, &w->r->records, "protect/plan/") {
        const Rs__ProtectionPlan *plan = RECORD_UNPACK(&arena, rs__protection_plan, e->value);

        if (plan && strcmp(plan->target, target) == 0)
            found = e;
        arena_reset(&arena);
    }
    arena_done(&arena);
    return found;
}

/* Which of the lost cloud's targets the operator has given. Of several names for one place, protection's counts. */
static int find_target(struct wanting *w, const char **ret_name)
{
    const Rs__Target *best = NULL;
    bool tie = false;

    KEYSET_EACH(e, &w->r->records, "target/record/") {
        const Rs__Target *t = RECORD_UNPACK(&w->arena, rs__target, e->value);

        if (t == NULL || t->bucket[0] == '\0')
            continue;
        int lead = best ? likeness(t, &w->r->target->record) - likeness(best, &w->r->target->record) : 1;
        bool same = target_is_same_place(best, t);
        if (lead > 0 || (same && plan_with(w, t->name)))
            best = t;
        if (lead >= 0 && !same)
            tie = lead == 0;
    }
    if (best == NULL || tie)
        return error_set(&w->r->err, -E_CONFLICT,
                         "no single target of the lost cloud matches --endpoint, --bucket and --prefix");
    *ret_name = best->name;
    return 0;
}

/* The command imports the backups at the given target. The others of the plans may have newer ones than the records too. */
static void want_other_targets(struct wanting *w, const char *given)
{
    KEYSET_EACH(e, &w->r->records, "target/record/") {
        const Rs__Target *t = RECORD_UNPACK(&w->arena, rs__target, e->value);

        w->entry = t && strcmp(t->name, given) != 0 ? plan_with(w, t->name) : NULL;
        if (w->entry)
            want(w, "target", t->name);
    }
}

static int add_state(struct wanting *w)
{
    struct restore *r = w->r;
    const char *target = "";
    char time[RESTORE_TIME_MAX];
    int rc = find_target(w, &target);

    if (rc)
        return rc;
    want_other_targets(w, target);
    snprintf(r->target_name, sizeof r->target_name, "%s", target);
    if (r->target->as_of_us && !r->rehearsal)
        want_with(w, DISASTER_VERSIONS, target, SLICE("/"));
    if (r->newer_damaged)
        add_finding(w,
                    &(struct finding){"records", restore_time_text(r->restored.time_us, time), "", "older"},
                    "newer backups of the records are damaged, so users, keys and buckets are of this time");
    json_t *state =
        json_pack("{s:s, s:s, s:b, s:I, s:I, s:s, s:I}", "phase", "backups", "target", target, "rehearsal",
                  r->rehearsal, "backup_time", (json_int_t)(r->restored.time_us / 1000000), "total",
                  (json_int_t)w->wanted, "backup", r->name, "as_of_us", (json_int_t)r->target->as_of_us);
    json_object_set_new(state, "revision", json_integer((json_int_t)r->restored.revision));
    char *text = json_dumps(state, JSON_COMPACT);
    r->records.failed |= text == NULL;
    keyset_set(&r->records, SLICE(DISASTER_STATE), slice_str(text));
    free(text);
    json_decref(state);
    return 0;
}

int restore_want_data(struct restore *r)
{
    struct wanting w = {.r = r};

    arena_init(&w.arena, DUMP_ARENA);
    for (size_t kind = 0; kind < sizeof kinds / sizeof kinds[0]; kind++) {
        KEYSET_EACH(entry, &r->records, kinds[kind].prefix) {
            w.entry = entry;
            edit_entry(&w, kind);
        }
    }
    keyset_delete_prefix(&r->records, SLICE("cinder/group-snapshot/"));
    keyset_delete_prefix(&r->records, SLICE(CINDER_LAZY_PREFIX));
    KEYSET_EACH(e, &w.deleted, "")
        keyset_delete(&r->records, e->key);
    int rc = add_state(&w);
    KEYSET_EACH(e, &w.added, "")
        keyset_set(&r->records, e->key, e->value);
    r->records.failed |= w.added.failed || w.deleted.failed;
    keyset_done(&w.added);
    keyset_done(&w.deleted);
    arena_done(&w.arena);
    return rc;
}
