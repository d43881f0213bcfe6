/* proxy/block/api/backup_catalog.c - lists the backups at a target with the recovery key, and gives them records.
 *
 * Only a cloud that has the recovery key's sealer can write a manifest that the key opens, so what one says is
 * trusted. An import claims no quota: it brings back what exists. */
#include <stdlib.h>

#include "base/log_event.h"
#include "base/task_each.h"
#include "control/recovery_key.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backups.h"
#include "proxy/backup/target/state.h"
#include "proxy/backup/target/pool.h"
#include "proxy/backup/volume/look.h"

enum { READS_AT_ONCE = 4, AUDIT_ARENA = 64 * 1024 * 1024, ENTRY_ARENA = 4 * 1024 * 1024, PAGE_FULL = 1 };

struct entry {
    Rs__CinderBackup record;
    const char *project_name, *volume_name;
    uint8_t key[BACKUP_KEY_BYTES];
    int rc;
    struct error err;
};

struct page {
    struct cinder *cinder;
    const struct cinder_catalog_request *request;
    struct arena *arena;
    struct backups tools;
    struct recovery_key key; /* Only its sealer if the request has no recovery key. */
    struct entry entry[CINDER_CATALOG_PAGE];
    uint32_t count;
    json_t *listed; /* Keys: the prefixes that the listing had. */
    bool adopts;
    uint32_t unknown;
};

static bool given(const char *text)
{
    return text && text[0];
}

/* --- Reading. --- */

static int add_entry(void *ctx, struct slice prefix, struct error *err)
{
    struct page *p = ctx;

    if (slice_compare(prefix, slice_str(p->request->marker)) <= 0)
        return 0;
    if (p->count == CINDER_CATALOG_PAGE)
        return PAGE_FULL;
    struct entry *e = &p->entry[p->count++];
    rs__cinder_backup__init(&e->record);
    e->project_name = e->volume_name = "";
    e->record.prefix = arena_str(p->arena, prefix);
    e->record.target = arena_str(p->arena, slice_str(p->request->target));
    if (e->record.prefix == NULL || e->record.target == NULL ||
        json_object_set_new(p->listed, e->record.prefix, json_null()) != 0)
        return error_set(err, -ENOMEM, "no memory to list backups");
    e->record.id = strchr(e->record.prefix, '/') + 1;
    e->record.status = "";
    return 0;
}

/* That of a backup in the same series, or else the one that this cloud would have given the series. */
WAITS static int find_own_key(struct page *p, struct entry *e, struct arena *arena)
{
    struct slice series = backup_series(&e->record);

    for (const struct mirror_record *r = p->cinder->rest.mirror.first[BACKUP]; r; r = r->after) {
        const Rs__CinderBackup *b = BACKUP_OF(r);

        if (!b->series_key.len || !slice_equal(backup_series(b), series) ||
            (b->foreign && !slice_is(slice_str(e->record.id), b->id)))
            continue;
        struct slice wrapped = arena_dup(arena, slice_of(b->series_key.data, b->series_key.len));
        return wrapped.data ? backup_key_unwrap(p->cinder, wrapped, e->key, &e->err) : -ENOMEM;
    }
    return backup_key_derive(&p->key.sealer, series, e->key);
}

struct opening {
    const struct recovery_key *with;
    uint8_t *key;
};

static int open_key(void *ctx, struct slice wrapped, struct error *err)
{
    const struct opening *opening = ctx;

    if (wrapped.size != BACKUP_KEY_BYTES + RECOVERY_SEAL_BYTES)
        return error_set(err, -E_CORRUPT, "the backup's key is damaged");
    int rc = recovery_open(opening->with, BACKUP_KEY_CONTEXT, wrapped, opening->key, err);
    return rc == -E_FORBIDDEN ? -E_UNAUTHORIZED : rc; /* Not the target's refusal. */
}

WAITS static int look(struct page *p, struct entry *e, struct arena *arena, struct backup_info *ret_info)
{
    const struct backup_place place = {.prefix = slice_str(e->record.prefix), .key = e->key};
    struct opening opening = {&p->key, e->key};

    if (p->request->recovery_key.size)
        return backup_look_opening(&p->tools, &place, open_key, &opening, arena, ret_info, &e->err);
    int rc = find_own_key(p, e, arena);
    return rc ? rc : backup_look(&p->tools, &place, arena, ret_info, &e->err);
}

WAITS static int read_manifest(struct page *p, struct entry *e, struct arena *arena)
{
    Rs__CinderBackup *b = &e->record;
    struct backup_info info;
    int rc = look(p, e, arena, &info);

    if (rc == 0)
        rc = backup_read_about(p->arena, info.about, b, &e->project_name, &e->volume_name);
    if (rc)
        return rc;
    b->sealed = b->detached = true;
    b->availability_zone = b->target;
    /* The manifest has no time of the end, and 0 would put 'needed_bytes' in doubt. */
    b->created_at = b->data_timestamp = b->finished_at = (int64_t)info.time_us;
    b->object_count = info.objects;
    b->stored_bytes = (int64_t)info.stored_bytes;
    b->needed_bytes = (int64_t)info.needed_bytes;
    b->encrypted = info.encrypted;
    b->has_document = info.has_document;
    return 0;
}

WAITS static void read_entry(void *arg, uint32_t at)
{
    struct page *p = arg;
    struct arena arena;

    arena_init(&arena, ENTRY_ARENA);
    p->entry[at].rc = read_manifest(p, &p->entry[at], &arena);
    arena_done(&arena);
}

static bool is_wanted(const struct page *p, const Rs__CinderBackup *b)
{
    const char *id = p->request->id;

    return !given(id) || strcmp(id, b->id) == 0 || strcmp(id, b->group_id) == 0 ||
           strcmp(id, b->volume_id) == 0 || strcmp(id, b->project_id) == 0;
}

/* --- Importing. --- */

/* The ID of the project with this ID, or else this name; NULL: there is none. */
static const char *find_project(const struct page *p, const char *id, const char *name)
{
    struct identity *identity = p->cinder->options.identity;
    struct identity_project project;

    return identity_project(identity, slice_str(id), &project) == 0 ? project.id
                                                                    : identity_project_id(identity, name);
}

struct import {
    const struct page *page;
    const struct entry *entry;
};

/* It never ended here, or was missing at an earlier import. The manifest says that it is whole. */
static bool is_revivable(const Rs__CinderBackup *b, const Rs__CinderBackup *found)
{
    return strcmp(b->status, "error") == 0 && !b->damaged && strcmp(b->volume_id, found->volume_id) == 0;
}

static void revive(Rs__CinderBackup *b, const Rs__CinderBackup *found)
{
    if (strcmp(b->prefix, found->prefix) != 0) /* The record is from before its series was chosen. */
        b->parent_id = "";
    b->prefix = found->prefix;
    b->object_count = found->object_count;
    b->stored_bytes = found->stored_bytes;
    b->needed_bytes = found->needed_bytes;
    b->finished_at = b->created_at;
    b->encrypted = found->encrypted;
    b->status = "available";
    b->fail_reason = "";
}

/* A record that exists gets the key again, as this cloud's key service may not have wrapped it. */
static int renew_record(struct rest_call *call, const struct import *import,
                        const struct mirror_record *record)
{
    const Rs__CinderBackup *found = &import->entry->record;
    Rs__CinderBackup *b = rest_copy(call, record);

    if (b == NULL)
        return call->status;
    bool same = strcmp(b->prefix, found->prefix) == 0;
    if (!same && b->target[0] && backup_job_of(b) == RS__CINDER_BACKUP_JOB__BACKUP_CREATE)
        return rest_fail(call, 409, "this cloud is still trying to make it; import it when that has failed");
    if (b->target[0] == '\0' || !(same || is_revivable(b, found)))
        return rest_fail(call, 409, "another backup has this ID");
    if (backup_job_of(b) != RS__CINDER_BACKUP_JOB__BACKUP_NOTHING)
        return 0;
    if (strcmp(b->target, found->target) != 0) { /* A copy of the bucket, or the same one by another name. */
        if (target_find(cinder_of(call)->targets, b->target))
            return rest_fail(call, 409, "this cloud has the backup at the target '%s'", b->target);
        b->target = b->availability_zone = found->target;
    }
    b->series_key = found->series_key;
    b->foreign &= !import->page->request->take_over;
    b->protection |= found->protection && !b->foreign;
    b->hidden &= !import->page->request->import;
    if (is_revivable(b, found)) {
        revive(b, found);
    } else if (b->damaged &&
               strcmp(b->status, "error") == 0) { /* Only reading it shows whether it was repaired. */
        backup_set_job(b, RS__CINDER_BACKUP_JOB__BACKUP_VERIFY);
        b->done_bytes = 0;
    }
    return rest_put(call, record, &b->base);
}

static int put_record(struct rest_call *call)
{
    const struct import *import = call->inside->arg;
    Rs__CinderBackup b = import->entry->record;
    const struct mirror_record *record = mirror_get(call->mirror, BACKUP, b.id);
    const char *wanted = import->page->request->project;
    const char *owner = given(wanted) ? find_project(import->page, wanted, wanted)
                                      : find_project(import->page, b.project_id, import->entry->project_name);

    if (record)
        return renew_record(call, import, record);
    if (owner == NULL)
        return rest_fail(call, 404, "there is no project '%s': create it, or name another",
                         import->entry->project_name);
    b.project_id = rest_str(call, owner);
    b.status = "available";
    b.foreign = !import->page->request->take_over;
    b.protection &= !b.foreign; /* Deleting it here only removes its record. */
    if (b.foreign) /* Its own cloud verifies it, and a drill should download only what it restores. */
        b.checked_at = rest_now_us(call);
    else /* If it was made here, its disk may still have the snapshot. */
        b.basis = b.id;
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "backup/%s", b.id);
    txn_put(call->txn, &b.base, "backup/%s", b.id);
    return 0;
}

WAITS static int import_entry(struct page *p, struct entry *e)
{
    struct import import = {p, e};
    struct rest_inside inside = {.arg = &import};
    int rc = backup_key_wrap(p->cinder, e->key, p->arena, &e->record.series_key, &e->err);

    return rc ? rc : rest_inside(&p->cinder->rest, &inside, put_record, &e->err);
}

/* --- Records that have outlived their backups, as in a restored control store. --- */

/* Would the page have it? 'last' is the prefix that ends the page, or NULL. */
static bool is_unlisted(const struct page *p, const Rs__CinderBackup *b, const char *last)
{
    if (strcmp(b->target, p->request->target) != 0 || strcmp(b->status, "available") != 0 ||
        !is_wanted(p, b) || slice_compare(slice_str(b->prefix), slice_str(p->request->marker)) <= 0 ||
        (last && strcmp(b->prefix, last) > 0))
        return false;
    return json_object_get(p->listed, b->prefix) == NULL;
}

static int mark_missing(struct rest_call *call)
{
    struct backup_news *news = *(struct backup_news *const *)call->inside->arg;
    const struct mirror_record *record = mirror_get(call->mirror, BACKUP, call->param[0]);
    Rs__CinderBackup *b = record ? rest_copy(call, record) : NULL;

    *news = (struct backup_news){0};
    if (b == NULL || strcmp(b->status, "available") != 0 ||
        backup_job_of(b) != RS__CINDER_BACKUP_JOB__BACKUP_NOTHING)
        return call->status;
    b->status = "error";
    b->fail_reason = BACKUP_MISSING_TEXT;
    b->verified_at = b->checked_at = 0;
    backup_report_damage(call->txn, b, news);
    return rest_put(call, record, &b->base);
}

/* The target refuses one manifest or fails to give it, which says nothing about the others. */
static bool is_unreadable(int rc)
{
    return rc == -E_FORBIDDEN || rc == -E_UNAVAILABLE || rc == -E_SYNTAX;
}

/* It may have been finished after the listing, so its manifest is asked for. */
WAITS static int check_unlisted(struct page *p, const char *prefix, struct error *err)
{
    static const uint8_t any_key[BACKUP_KEY_BYTES];
    const struct backup_place place = {.prefix = slice_str(prefix), .key = any_key};
    struct backup_news *news = &(struct backup_news){0};
    const struct rest_inside inside = {.param = strchr(prefix, '/') + 1, .arg = &news};
    struct slice wrapped;
    struct arena arena;

    arena_init(&arena, ENTRY_ARENA);
    int rc = backup_wrapped_key(&p->tools, &place, false, &arena, &wrapped, err);
    arena_done(&arena);
    if (is_unreadable(rc) && !p->request->import) /* Its verification will tell. */
        return 0;
    if (rc != -ENOENT)
        return rc == -E_CORRUPT || rc == -E_TOO_NEW ? 0 : rc;
    log_event_with(
        LOG_EVENT(LOG_WARN, "backup.missing", .kind = "backup", .id = inside.param, .failed = true),
        "target=%s", p->request->target);
    rc = rest_inside(&p->cinder->rest, &inside, mark_missing, err);
    backup_tell(inside.param, news, rc);
    return rc;
}

WAITS static int find_missing(struct page *p, const char *last, struct error *err)
{
    struct unlisted {
        const char *prefix;
        struct unlisted *next;
    } *first = NULL;
    int rc = 0;

    for (const struct mirror_record *r = p->cinder->rest.mirror.first[BACKUP]; r; r = r->after) {
        if (!is_unlisted(p, BACKUP_OF(r), last) || strchr(BACKUP_OF(r)->prefix, '/') == NULL)
            continue;
        struct unlisted *one = arena_new(p->arena, struct unlisted);
        const char *prefix = arena_str(p->arena, slice_str(BACKUP_OF(r)->prefix));
        if (one == NULL || prefix == NULL)
            return error_set(err, -ENOMEM, "no memory to list backups");
        *one = (struct unlisted){prefix, first};
        first = one;
    }
    for (; first && rc == 0; first = first->next)
        rc = check_unlisted(p, first->prefix, err);
    return rc;
}

/* --- A page. --- */

static bool is_own_fault(int rc)
{
    return rc == -E_CORRUPT || rc == -E_TOO_NEW || rc == -E_UNAUTHORIZED || rc == -ENOENT ||
           rc == -E_CONFLICT;
}

WAITS static int take_entry(struct page *p, struct entry *e, struct cinder_catalog *catalog,
                            struct error *err)
{
    if (e->rc == -ENOENT) /* Deleted since the listing. */
        return 0;
    /* Without its manifest, nothing shows that an entry is not one of those that were asked for. */
    bool reported = is_unreadable(e->rc) && is_wanted(p, &e->record);
    if (e->rc == 0 && p->request->import && is_wanted(p, &e->record))
        e->rc = import_entry(p, e);
    const char *why = e->err.text[0] ? e->err.text : error_text(e->rc);
    if (e->rc && !is_own_fault(e->rc) && !reported)
        return error_set(err, e->rc, "%s", why);
    if (!is_wanted(p, &e->record))
        return 0;

    struct cinder_backup *view = &catalog->backups[catalog->count++], known;
    backup_view(&e->record, view);
    view->project_name = e->project_name;
    view->volume_name = e->volume_name;
    view->fail_reason = e->rc ? arena_str(p->arena, slice_str(why)) : "";
    int rc = cinder_backup_get(p->cinder, e->record.id, p->arena, &known);
    if (rc == 0) {
        view->status = known.status;
        view->project = known.project;
        view->verified_at = known.verified_at;
    }
    return view->fail_reason && rc != -ENOMEM ? 0 : error_set(err, -ENOMEM, "no memory to list backups");
}

/* An empty listing may be a late one, and tests no key. Having imported the owner's control store is proof too. */
WAITS static int take_over_empty(struct page *p, struct error *err)
{
    int rc = target_own(p->cinder->targets, p->request->target, TARGET_TAKE_INHERITED, err);

    if (rc != -EEXIST)
        return rc;
    return error_set(
        err, -E_CONFLICT,
        "another cloud owns the prefix, and the target lists no backup to try the key on; if that "
        "cloud is gone, delete the object 'owner' there and import again");
}

/* The key shows that the prefix is the one that was meant: one that opens nothing takes nothing over. */
WAITS static int take_over(struct page *p, struct error *err)
{
    bool opened = false;

    if (p->count == 0 && !given(p->request->marker))
        return take_over_empty(p, err);
    for (uint32_t i = 0; i < p->count; i++)
        opened |= p->entry[i].rc == 0;
    return opened ? target_own(p->cinder->targets, p->request->target, TARGET_TAKE_OVER, err) : 0;
}

WAITS static int read_page(struct page *p, struct cinder_catalog *ret, struct error *err)
{
    int rc = backup_each(&p->tools, add_entry, p, err);

    if (rc == PAGE_FULL)
        ret->next = p->entry[p->count - 1].record.prefix;
    else if (rc)
        return rc == -ENODEV ? -ENOENT : rc;
    task_each(p->tools.env->sched, "backup.catalog", p->count, READS_AT_ONCE, read_entry, p);
    rc = task_cancelled() ? -ECANCELED : 0;
    if (rc == 0 && p->request->import && p->request->take_over)
        rc = take_over(p, err);
    for (uint32_t i = 0; i < p->count && rc == 0; i++)
        rc = take_entry(p, &p->entry[i], ret, err);
    if (rc == 0 && p->request->import)
        rc = find_missing(p, ret->next, err);
    return rc;
}

int cinder_backup_catalog(struct cinder *cinder, const struct cinder_catalog_request *request,
                          struct arena *arena, struct cinder_catalog *ret, struct error *err)
{
    struct page *p = arena_array(arena, struct page, 1);

    *ret = (struct cinder_catalog){.backups = arena_array(arena, struct cinder_backup, CINDER_CATALOG_PAGE)};
    if (p == NULL || ret->backups == NULL)
        return error_set(err, -ENOMEM, "no memory to list backups");
    p->cinder = cinder;
    p->request = request;
    p->arena = arena;
    if (given(request->project) && find_project(p, request->project, request->project) == NULL)
        return error_set(err, -ENOENT, "there is no project '%.100s'", request->project);

    p->tools.env = cinder->options.env;
    p->tools.target = target_pool_new(cinder->targets, cinder->options.env, request->target);
    p->listed = json_object();
    int rc = p->tools.target ? recovery_key_parse(request->recovery_key, &p->key, err) : -ENOMEM;
    if (rc == 0)
        rc = read_page(p, ret, err);
    target_pool_free(p->tools.target);
    json_decref(p->listed);
    explicit_bzero(p, sizeof *p);
    return rc;
}

/* --- The same without the recovery key, for the audit. --- */

/* It was missing, or it failed here and was finished by the cloud whose records these were. An admin's reset
 * leaves no reason. */
static bool is_wrongly_failed(const struct page *p, const Rs__CinderBackup *b)
{
    return backup_is_missing(b) ||
           (p->adopts && strcmp(b->status, "error") == 0 && !b->damaged && b->fail_reason[0] &&
            b->basis[0] == '\0' && strcmp(b->target, p->request->target) == 0);
}

WAITS static int reconcile_one(void *ctx, struct slice prefix, struct error *err)
{
    struct page *p = ctx;
    struct entry *e = p->entry;

    arena_reset(p->arena);
    p->count = 0;
    *e = (struct entry){0};
    int rc = add_entry(p, prefix, err);
    if (rc)
        return rc;
    const struct mirror_record *record = mirror_get(&p->cinder->rest.mirror, BACKUP, e->record.id);
    if (record ? !is_wrongly_failed(p, BACKUP_OF(record)) : !p->adopts)
        return 0;
    bool known = record != NULL;
    struct cinder_catalog_request request = {.target = p->request->target, .take_over = !known};
    const struct cinder_catalog_request *whole = p->request;

    p->request = &request;
    read_entry(p, 0);
    e->project_name = ""; /* A later project of the same name may be another tenant's. */
    bool gone = e->rc == -ENOENT;
    rc = e->rc ? e->rc : import_entry(p, e);
    p->request = whole;
    if (rc == 0)
        log_info("backup.found", "backup=%s target=%s", e->record.id, request.target);
    if (rc && !is_own_fault(rc) && !is_unreadable(e->rc))
        return error_set(err, rc, "%s", e->err.text[0] ? e->err.text : error_text(rc));
    p->unknown += rc && !gone && !known;
    return 0;
}

int backup_catalog_reconcile(struct cinder *cinder, const char *target, bool adopt, uint32_t *ret_unknown,
                             struct error *err)
{
    const struct cinder_catalog_request request = {.target = target};
    struct page *p = calloc(1, sizeof *p);
    struct arena arena;

    if (p == NULL)
        return error_set(err, -ENOMEM, "no memory to list backups");
    arena_init(&arena, AUDIT_ARENA);
    p->cinder = cinder;
    p->request = &request;
    p->arena = &arena;
    p->adopts = adopt;
    p->listed = json_object();
    p->tools.env = cinder->options.env;
    p->tools.target = target_pool_new(cinder->targets, cinder->options.env, target);
    int rc = p->tools.target ? recovery_sealer_load(cinder->options.control, &p->key.sealer) : -ENOMEM;
    if (rc == -ENOENT) { /* A key that follows from no sealer would open what anybody wrote. */
        env_random(cinder->options.env, &p->key.sealer, sizeof p->key.sealer);
        rc = 0;
    }
    if (rc == 0)
        rc = backup_each(&p->tools, reconcile_one, p, err);
    if (rc == 0)
        rc = find_missing(p, NULL, err);
    *ret_unknown = p->unknown;
    target_pool_free(p->tools.target);
    json_decref(p->listed);
    explicit_bzero(p, sizeof *p);
    free(p);
    arena_done(&arena);
    return rc;
}
