/* admin/backup/recover/backups_api.c - see backups_api.h. */
#include "admin/backup/recover/backups_api.h"

#include <stdlib.h>

#include "admin/backup/recover/kinds.h"
#include "admin/backup/protect/protection_private.h"

enum { STOP_LOOK_MS = 10 };

struct backups_service {
    struct rest rest; /* Over the records of the recovery service. It comes first, so a call leads here. */
    struct cloud *cloud;
    struct restore_jobs *jobs;
    uint32_t
        committing; /* Requests that are changing the protection's records, which a stop must not free. */
};

static struct cloud *cloud_of(const struct rest_call *call)
{
    return ((struct backups_service *)call->rest)->cloud;
}

/* --- What requests say. --- */

int backup_fail_reading(struct rest_call *call, int rc, const struct error *err)
{
    return rest_fail(call, attempt_may_pass(rc) ? 503 : 409, "The backup cannot be read: %s",
                     err->text[0] ? err->text : error_text(rc));
}

int backup_read_limit(struct rest_call *call, uint32_t *ret)
{
    struct slice text = http_query(call->rq, "limit");
    uint64_t limit = 0;

    if (text.size && !slice_u64(text, &limit))
        return rest_fail(call, 400, "The limit must be a number.");
    *ret = limit && limit < REST_PAGE_MAX ? (uint32_t)limit : REST_PAGE_MAX;
    return 0;
}

char *backup_read_project(struct rest_call *call, const char *text)
{
    if (text[0] == '\0' || strcmp(text, call->project) == 0 || strcmp(text, call->who.project_name) == 0)
        return rest_str(call, call->project);
    if (!call->admin)
        rest_fail(call, 403, "Only an admin may name another project.");
    const char *id = identity_project_id(call->rest->identity, text);
    return rest_str(call, id && id[0] ? id : text);
}

/* Lists show whole seconds, so such a time includes all of its second. */
static int read_time(struct rest_call *call, const char *text, int64_t *ret_us)
{
    uint64_t us = 0;

    if (text[0] && (!time_parse(slice_str(text), &us) || us == 0))
        return rest_fail(call, 400, "The time must be like 2030-01-31T12:00:00Z.");
    *ret_us = (int64_t)us + (us && !strchr(text, '.') ? PROTECTION_SECOND_US - 1 : 0);
    return call->status;
}

static const char *query_text(struct rest_call *call, const char *name)
{
    return protection_text(call->arena, http_query(call->rq, name));
}

/* The buckets and images of a node that is starting or stopping would seem to have no backups. */
static int check_running(struct rest_call *call)
{
    if (((struct backups_service *)call->rest)->jobs)
        return 0;
    return rest_fail(call, 503, "This node is starting or stopping.");
}

WAITS static int find_backup(struct rest_call *call, const char *id, struct backup_entry *ret)
{
    int rc = check_running(call);

    if (rc == 0)
        rc = backup_find(cloud_of(call), call->admin ? NULL : call->project, id, ret);
    if (rc != -ENOENT && (rc || call->admin || !ret->admins_only))
        return rc;
    rest_fail(call, 404, "Backup %.60s could not be found.", id);
    return 404;
}

/* --- Lists. --- */

static json_t *backup_json(struct rest_call *call, const struct backup_entry *e)
{
    const char *name = protection_text(call->arena, e->source_name);
    json_t *json = json_pack(
        "{s:s, s:s, s:o, s:s, s:s, s:s, s:o, s:s, s:o, s:s, s:o, s:o, s:o, s:o, s:b, s:I, s:b, s:b}", "id",
        e->id, "name", name, "project_id", json_text_or_null(e->project), "source_type", e->kind->name,
        "source_id", e->source_id, "source_name", name, "source_deleted_at", rest_short_time(e->gone_at),
        "method", "backup", "target", json_text_or_null(e->target), "status", e->status, "fail_reason",
        json_text_or_null(e->fail_reason), "taken_at", rest_short_time(e->taken_at), "keep_until",
        rest_short_time(e->keep_until), "verified_at", rest_short_time(e->verified_at), "verifying",
        e->verifying, "bytes", (json_int_t)e->bytes, "restorable", e->restorable, "deletable",
        e->kind->may_delete(cloud_of(call), e, &(struct error){0}));

    if (e->kind->describe)
        json_object_update_new(json, e->kind->describe(call, e));
    return json;
}

/* Keeps the first entries after the marker, in room for two pages. */
struct listing {
    struct rest_call *call;
    const struct backup_kind *kind;
    const char *source;
    struct backup_entry marker, *entries;
    uint32_t count, limit;
    bool newest, more;
};

static int newest_first(const void *left, const void *right)
{
    const struct backup_entry *a = left, *b = right;

    if (a->taken_at != b->taken_at)
        return a->taken_at > b->taken_at ? -1 : 1;
    return strcmp(a->id, b->id);
}

static void trim_listing(struct listing *l)
{
    qsort(l->entries, l->count, sizeof *l->entries, newest_first);
    l->more |= l->count > l->limit;
    l->count = l->count < l->limit ? l->count : l->limit;
}

static void add_entry(void *ctx, const struct backup_entry *e)
{
    struct listing *l = ctx;

    if ((l->kind && e->kind != l->kind) || (e->admins_only && !l->call->admin))
        return;
    if (l->source[0] && !backup_holds_source(e, l->source))
        return;
    if (l->marker.kind && newest_first(e, &l->marker) <= 0)
        return;
    l->entries[l->count++] = *e;
    if (l->count == 2 * l->limit)
        trim_listing(l);
}

WAITS static int collect_entries(struct listing *l, const char *project, int64_t as_of)
{
    struct backup_choice *choices = NULL;
    struct error err = {0};
    size_t count = 0;

    if (l->kind && !l->kind->of_projects && !l->call->admin)
        return rest_fail(l->call, 403, "Only an admin may list these backups.");
    if (l->kind && !l->kind->of_projects && (as_of || l->newest))
        return rest_fail(l->call, 400, "The list of these backups takes no time.");
    if (as_of || l->newest) {
        int rc = backups_choose(cloud_of(l->call), project, as_of, false, &choices, &count);

        for (size_t i = 0; i < count; i++)
            if (choices[i].outcome == CHOICE_FOUND || (l->newest && choices[i].outcome != CHOICE_IN_SERVER))
                add_entry(l, &choices[i].entry);
        free(choices);
        return rc;
    }
    if (l->kind == NULL)
        backups_each(cloud_of(l->call), project, add_entry, l);
    else if (l->kind->list(cloud_of(l->call), project, add_entry, l, &err) != 0)
        return rest_fail(l->call, 503, "The backups cannot be listed: %s", err.text);
    return 0;
}

WAITS static int list_backups(struct rest_call *call)
{
    const char *type = query_text(call, "source_type"), *marker = query_text(call, "marker");
    const char *named = query_text(call, "project"), *project = backup_read_project(call, named);
    struct listing l = {.call = call, .kind = backup_kind_named(type), .source = query_text(call, "source")};
    int64_t as_of = 0;
    bool all = false;

    l.newest = slice_is(http_query(call->rq, "as_of"), "newest");
    if (check_running(call) || backup_read_limit(call, &l.limit) ||
        read_time(call, l.newest ? "" : query_text(call, "as_of"), &as_of))
        return call->status;
    if (type[0] && l.kind == NULL)
        return rest_fail(call, 400,
                         "The type must be server, volume, share, image, bucket or control-store.");
    rest_bool_parse(http_query(call->rq, "all_tenants"), &all);
    l.entries = arena_array(call->arena, struct backup_entry, 2 * (size_t)l.limit);
    if (l.entries == NULL)
        return rest_no_memory(call);
    int rc = marker[0] ? find_backup(call, marker, &l.marker) : 0;
    if (rc || (rc = collect_entries(&l, all && call->admin && !named[0] ? NULL : project, as_of)) != 0)
        return rc;
    trim_listing(&l);
    json_t *rows = json_array(), *links = NULL;
    for (uint32_t i = 0; i < l.count; i++)
        json_array_append_new(rows, backup_json(call, &l.entries[i]));
    if (l.more)
        links = json_pack("[{s:s, s:s}]", "rel", "next", "href",
                          rest_next_page(call, "backups", l.entries[l.count - 1].id));
    return rest_answer(call, json_pack("{s:o, s:o*}", "backups", rows, "backups_links", links));
}

/* --- One backup. --- */

WAITS static int show_backup(struct rest_call *call)
{
    struct backup_entry entry;
    int rc = find_backup(call, call->param[0], &entry);

    return rc ? rc : rest_answer_one(call, "backup", backup_json(call, &entry));
}

WAITS static int list_objects(struct rest_call *call)
{
    struct backup_entry entry;
    int rc = find_backup(call, call->param[0], &entry);

    return rc ? rc : backup_list_objects(cloud_of(call), call, &entry);
}

WAITS static int verify_backup(struct rest_call *call)
{
    struct backup_entry entry;
    int rc = find_backup(call, call->param[0], &entry);

    if (rc)
        return rc;
    if (entry.kind->of_projects && rest_has(call, "recovery_key"))
        return rest_fail(call, 400, "Only a backup of the control store takes the recovery key.");
    struct backups_service *service = cloud_of(call)->services->backups;
    service->committing += entry.kind->of_projects;
    rc = entry.kind->verify(service->cloud, call, &entry);
    service->committing -= entry.kind->of_projects;
    if (rc || (rc = find_backup(call, call->param[0], &entry)) != 0)
        return rc;
    if (!entry.kind->of_projects) /* That verification has ended, and no record keeps its result. */
        entry.verified_at = rest_now_us(call);
    return rest_answer_one(call, "backup", backup_json(call, &entry));
}

WAITS static int delete_backup(struct rest_call *call)
{
    struct backup_entry entry;
    struct error why = {0};
    int rc = find_backup(call, call->param[0], &entry);

    if (rc)
        return rc;
    if (!entry.kind->may_delete(cloud_of(call), &entry, &why))
        return rest_fail(call, 409, "%s", why.text);
    return rest_ask(recovery_rest(call->ctx), call, "DELETE",
                    arena_printf(call->arena, "/recovery-points/%s", entry.id), NULL, NULL);
}

WAITS static int restore_backup(struct rest_call *call)
{
    Rs__RecoveryRestore restore;
    struct backup_entry entry;
    int rc = find_backup(call, call->param[0], &entry);

    restore_init(call, &restore);
    return rc ? rc : restore_begin(cloud_of(call), call, &entry, &restore);
}

WAITS static int restore_project(struct rest_call *call)
{
    char *project = backup_read_project(call, rest_text(call, "project"));
    int64_t as_of = 0;

    if (check_running(call) || read_time(call, rest_text(call, "as_of"), &as_of))
        return call->status;
    return project_restore_begin(cloud_of(call), call, project, as_of);
}

/* --- The service. --- */

static const struct rest_field restore_fields[] = {
    {.name = "name", REST_TEXT, 0, 1, REST_TEXT_MAX},
    {.name = "to_project", REST_TEXT, 0, 1, REST_TEXT_MAX},
    {.name = "in_place", REST_BOOL},
    {.name = "flavor", REST_TEXT, 0, 1, REST_TEXT_MAX},
    {.name = "networks", REST_PAIRS},
    {.name = "prefix", REST_TEXT, 0, 1, OBJECT_NAME_MAX},
    {.name = "object", REST_TEXT, 0, 1, OBJECT_NAME_MAX},
    {.name = "delete_extra", REST_BOOL},
    {.name = "all_settings", REST_BOOL},
    {.name = "bypass_policy", REST_BOOL},
};
static const struct rest_field project_fields[] = {
    {.name = "project", REST_TEXT, 0, 1, REST_TEXT_MAX},
    {.name = "to_project", REST_TEXT, 0, 1, REST_TEXT_MAX},
    {.name = "as_of", REST_TEXT, 0, 1, REST_TEXT_MAX},
};
static const struct rest_field verify_fields[] = {{.name = "recovery_key", REST_TEXT}};
static const struct rest_object restore_body = {REST_TABLE(restore_fields)},
                                project_body = {REST_TABLE(project_fields)},
                                verify_body = {REST_TABLE(verify_fields)};

/* These actions are those of recovery points and volume backups, so an operator's rules hold here too. */
static const struct rest_route routes[] = {
    {"recovery_point:get_all", "GET", "/backups", POLICY_READER, list_backups, .status = 200},
    {"restore:create", "POST", "/backups/restore-project", POLICY_MEMBER, restore_project, 202, "restore",
     &project_body, 0, 0},
    {"recovery_point:get", "GET", "/backups/{id}", POLICY_READER, show_backup, .status = 200},
    {"recovery_point:delete", "DELETE", "/backups/{id}", POLICY_MEMBER, delete_backup, .status = 202},
    {"recovery_point:get_files", "GET", "/backups/{id}/objects", POLICY_MEMBER, list_objects, .status = 200},
    {"backup:verify", "POST", "/backups/{id}/verify", POLICY_MEMBER, verify_backup, 202, "backup",
     &verify_body, 0, 0},
    {"restore:create", "POST", "/backups/{id}/restore", POLICY_MEMBER, restore_backup, 202, "restore",
     &restore_body, 0, 0},
};

const struct rest_api backups_api = {.name = "nova",
                                     .path = "/v2.1",
                                     .short_times = true,
                                     .routes = routes,
                                     .route_count = REST_COUNT(routes)};

bool backups_api_claims(const struct http_request *rq)
{
    return slice_starts(rq->raw_path, SLICE("/v2.1/backups"));
}

void backups_api_handle(struct cloud *cloud, struct http_request *rq)
{
    rest_handle(&cloud->services->backups->rest, rq);
}

int backups_api_init(struct cloud *cloud, struct error *err)
{
    struct backups_service *service = cloud->services->backups = cloud_alloc(cloud, sizeof *service);

    if (service == NULL)
        return error_set(err, -ENOMEM, "no memory");
    service->cloud = cloud;
    rest_borrow(&service->rest, &backups_api, recovery_rest(cloud->services->recovery));
    return 0;
}

int backups_api_start(struct cloud *cloud, struct error *err)
{
    int rc = restore_jobs_start(cloud, &cloud->services->backups->jobs);

    return rc ? error_set(err, rc, "the agent of restores cannot start: %s", error_text(rc)) : 0;
}

void backups_api_stop(struct cloud *cloud)
{
    struct backups_service *service = cloud->services->backups;

    if (service == NULL)
        return;
    service->jobs = restore_jobs_stop(service->jobs);
    while (service->committing && task_sleep(STOP_LOOK_MS * NS_PER_MS) == 0)
        continue;
}
