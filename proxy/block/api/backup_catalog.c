/* proxy/block/api/backup_catalog.c - lists the backups at a target with the recovery key, and gives them records.
 *
 * Only a cloud that has the recovery key's sealer can write a manifest that the key opens, so what one says is
 * trusted. An import claims no quota: it brings back what exists. */
#include "base/task_each.h"
#include "control/recovery_key.h"
#include "proxy/block/api/backup_private.h"
#include "proxy/block/api/backups.h"
#include "proxy/target/target.h"

enum { READS_AT_ONCE = 4, ENTRY_ARENA = 4 * 1024 * 1024, PAGE_FULL = 1 };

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
    struct recovery_key key;
    struct entry entry[CINDER_CATALOG_PAGE];
    uint32_t count;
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
    if (e->record.prefix == NULL || e->record.target == NULL)
        return error_set(err, -ENOMEM, "no memory to list backups");
    e->record.id = strchr(e->record.prefix, '/') + 1;
    e->record.status = "";
    return 0;
}

WAITS static int read_manifest(struct page *p, struct entry *e, struct arena *arena)
{
    Rs__CinderBackup *b = &e->record;
    struct backup_place place = {.prefix = slice_str(b->prefix), .key = e->key};
    struct backup_info info;
    struct slice wrapped;
    int rc = backup_wrapped_key(&p->tools, &place, false, arena, &wrapped, &e->err);

    if (rc)
        return rc;
    if (wrapped.size != BACKUP_KEY_BYTES + RECOVERY_SEAL_BYTES)
        return error_set(&e->err, -E_CORRUPT, "the backup's key is damaged");
    rc = recovery_open(&p->key, BACKUP_KEY_CONTEXT, wrapped, e->key, &e->err);
    if (rc == -E_FORBIDDEN)
        return -E_UNAUTHORIZED; /* Not the target's refusal. */
    if (rc == 0)
        rc = backup_look(&p->tools, &place, arena, &info, &e->err);
    if (rc == 0)
        rc = backup_read_about(p->arena, info.about, b, &e->project_name, &e->volume_name);
    if (rc)
        return rc;
    b->sealed = b->detached = true;
    b->availability_zone = b->target;
    b->created_at = b->data_timestamp = (int64_t)info.time_us;
    b->object_count = info.objects;
    b->stored_bytes = (int64_t)info.stored_bytes;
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

/* A record that exists gets the key again, as this cloud's key service may not have wrapped it. */
static int renew_record(struct rest_call *call, const struct import *import,
                        const struct mirror_record *record)
{
    const Rs__CinderBackup *found = &import->entry->record;
    Rs__CinderBackup *b = rest_copy(call, record);

    if (b == NULL)
        return call->status;
    if (b->target[0] == '\0' || strcmp(b->prefix, found->prefix) != 0)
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
    if (e->rc == 0 && p->request->import && is_wanted(p, &e->record))
        e->rc = import_entry(p, e);
    const char *why = e->err.text[0] ? e->err.text : error_text(e->rc);
    if (e->rc && !is_own_fault(e->rc))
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

WAITS static int read_page(struct page *p, struct cinder_catalog *ret, struct error *err)
{
    int rc = backup_each(&p->tools, add_entry, p, err);

    if (rc == PAGE_FULL)
        ret->next = p->entry[p->count - 1].record.prefix;
    else if (rc)
        return rc == -ENODEV ? -ENOENT : rc;
    task_each(p->tools.env->sched, "backup.catalog", p->count, READS_AT_ONCE, read_entry, p);
    rc = task_cancelled() ? -ECANCELED : 0;
    for (uint32_t i = 0; i < p->count && rc == 0; i++)
        rc = take_entry(p, &p->entry[i], ret, err);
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
    p->tools.target = backup_target_new(cinder->targets, cinder->options.env, request->target);
    int rc = p->tools.target ? recovery_key_parse(request->recovery_key, &p->key, err) : -ENOMEM;
    if (rc == 0)
        rc = read_page(p, ret, err);
    backup_target_free(p->tools.target);
    explicit_bzero(p, sizeof *p);
    return rc;
}
