/* compute/server/api/migration_api.c - os-migrations: all moves of servers; and those of one server that go on. */
#include <stdlib.h>

#include "base/text.h"
#include "compute/server/private.h"

/* The number that clients know a migration by is the revision that made its record. */
static json_t *number_of(const struct mirror_record *record) { return json_integer((json_int_t)record->create_revision); }

/* Flavors have numbers, too, in this one place. */
static json_t *flavor_number(const struct rest_call *call, const char *id)
{
    const struct mirror_record *record = mirror_get(call->mirror, FLAVOR, id);
    return record ? number_of(record) : json_null();
}

static bool is_live(const Rs__NovaMigration *m) { return strcmp(m->type, "live-migration") == 0; }

static bool goes_on(const Rs__NovaMigration *m)
{
    static const char *const over[] = { "accepted", "completed", "error", "failed", "confirmed", "reverted", "done", "finished", "cancelled", NULL };

    return !slice_is_one_of(slice_str(m->status), over);
}

static json_t *show(struct rest_call *call, const struct mirror_record *record)
{
    const Rs__NovaMigration   *m = MIGRATION_OF(record);
    const struct mirror_record *target = mirror_get(call->mirror, SERVER_HOST, m->target_host);
    json_t                    *json = json_pack("{s:o, s:s, s:s, s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "id", number_of(record), "instance_uuid", m->server_id, "status",
                                                m->status, "source_compute", m->source_host, "source_node", m->source_host, "dest_compute", json_text_or_null(m->target_host),
                                                "dest_node", json_text_or_null(m->target_host), "dest_host", target ? json_string(SERVER_HOST_OF(target)->address) : json_null(),
                                                "old_instance_type_id", flavor_number(call, m->old_flavor), "new_instance_type_id", flavor_number(call, m->new_flavor),
                                                "created_at", rest_time(m->created_at), "updated_at", rest_time(m->updated_at));

    if (call->version >= 23)
        json_object_set_new(json, "migration_type", json_string(m->type));
    if (call->version >= 23 && is_live(m) && goes_on(m)) {
        const char *path = rest_str(call, arena_printf(call->arena, "servers/%s/migrations/%llu", m->server_id, (unsigned long long)record->create_revision));
        json_object_set_new(json, "links", json_pack("[{s:s, s:s}, {s:s, s:s}]", "rel", "self", "href", rest_url(call, "%s", path), "rel", "bookmark", "href",
                                                     rest_str(call, arena_printf(call->arena, "%s/%s", rest_host_url(call), path))));
    }
    if (call->version >= 59)
        json_object_set_new(json, "uuid", json_string(m->id));
    if (call->version >= 80)
        json_object_update_new(json, json_pack("{s:s, s:s}", "user_id", m->user_id, "project_id", m->project_id));
    return json;
}

/* --- All. --- */

struct wanted {
    struct slice host, server, source, status, type, user, project;
    uint64_t     since, before;
    struct page  page;
};

static int read_time(struct rest_call *call, const char *name, uint64_t *us)
{
    struct slice text = http_query(call->rq, name);
    return text.size == 0 || time_parse(text, us) ? 0 : rest_fail(call, 400, "Invalid input for query parameters %s. It is no time.", name);
}

static int read_query(struct rest_call *call, struct wanted *w)
{
    *w = (struct wanted) {
        .host = http_query(call->rq, "host"), .server = http_query(call->rq, "instance_uuid"), .source = http_query(call->rq, "source_compute"),
        .status = http_query(call->rq, "status"), .type = http_query(call->rq, "migration_type"), .before = UINT64_MAX,
    };
    if (call->version >= 80) {
        w->user = http_query(call->rq, "user_id");
        w->project = http_query(call->rq, "project_id");
    }
    if ((call->version >= 59 && read_time(call, "changes-since", &w->since)) || (call->version >= 66 && read_time(call, "changes-before", &w->before)))
        return call->status;
    return page_read(call, 59, &w->page);
}

static bool is(struct slice wanted, const char *text) { return wanted.size == 0 || slice_equal(wanted, slice_str(text)); }

static bool fits(const struct wanted *w, const Rs__NovaMigration *m)
{
    return (is(w->host, m->source_host) || is(w->host, m->target_host)) && is(w->server, m->server_id) && is(w->source, m->source_host) && is(w->status, m->status) &&
           is(w->type, m->type) && is(w->user, m->user_id) && is(w->project, m->project_id) && (uint64_t)m->updated_at >= w->since && (uint64_t)m->updated_at <= w->before;
}

static int newest_first(const void *a, const void *b)
{
    uint64_t x = (*(const struct mirror_record *const *)a)->create_revision, y = (*(const struct mirror_record *const *)b)->create_revision;
    return (x < y) - (x > y);
}

static int migration_list(struct rest_call *call)
{
    const struct mirror_record **found = NULL;
    size_t                       count = 0, from = 0, shown = 0;
    struct wanted                w;

    if (read_query(call, &w))
        return call->status;
    for (const struct mirror_record *r = call->mirror->first[MIGRATION]; r; r = r->after)
        count++;
    if ((found = calloc(count + 1, sizeof *found)) == NULL)
        return -ENOMEM;
    count = 0;
    for (const struct mirror_record *r = call->mirror->first[MIGRATION]; r; r = r->after)
        if (fits(&w, MIGRATION_OF(r)))
            found[count++] = r;
    qsort(found, count, sizeof *found, newest_first);
    while (w.page.marker[0] && from < count && strcmp(MIGRATION_OF(found[from])->id, w.page.marker) != 0)
        from++;
    if (w.page.marker[0] && from++ == count) {
        free(found);
        return rest_fail(call, 400, "Marker %.100s could not be found.", w.page.marker);
    }
    json_t *array = json_array(), *answer = json_pack("{s:o}", "migrations", array);
    for (; from < count && shown < w.page.limit; shown++)
        json_array_append_new(array, show(call, found[from++]));
    if (shown)
        page_link(call, &w.page, answer, "migrations", "os-migrations", shown, MIGRATION_OF(found[from - 1])->id);
    free(found);
    return rest_answer(call, answer);
}

/* --- Those of one server that are live, and go on. --- */

static json_t *progress_json(struct rest_call *call, const struct mirror_record *record)
{
    const Rs__NovaMigration *m = MIGRATION_OF(record);
    json_t                  *json = show(call, record);

    json_object_del(json, "instance_uuid");
    json_object_del(json, "old_instance_type_id");
    json_object_del(json, "new_instance_type_id");
    json_object_del(json, "migration_type");
    json_object_del(json, "links");
    json_object_update_new(json, json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I}", "server_uuid", m->server_id, "memory_total_bytes", (json_int_t)m->memory_total,
                                           "memory_processed_bytes", (json_int_t)m->memory_done, "memory_remaining_bytes", (json_int_t)m->memory_left, "disk_total_bytes",
                                           (json_int_t)m->disk_total, "disk_processed_bytes", (json_int_t)m->disk_done, "disk_remaining_bytes", (json_int_t)m->disk_left));
    return json;
}

static int server_list(struct rest_call *call)
{
    const struct mirror_record *server = rest_find(call, SERVER, call->param[0], "Instance"), *r = NULL;
    json_t                     *array;

    if (server == NULL)
        return call->status;
    array = json_array();
    while ((r = mirror_owned(call->mirror, MIGRATION, SERVER_OF(server)->id, r)) != NULL)
        if (is_live(MIGRATION_OF(r)) && goes_on(MIGRATION_OF(r)))
            json_array_append_new(array, progress_json(call, r));
    return rest_answer_one(call, "migrations", array);
}

/* The one of the path. NULL: the call failed. */
static const struct mirror_record *find(struct rest_call *call)
{
    const struct mirror_record *server = rest_find(call, SERVER, call->param[0], "Instance"), *r = NULL;
    uint64_t                    number = 0;

    if (server == NULL)
        return NULL;
    slice_u64(slice_str(call->param[1]), &number);
    while ((r = mirror_owned(call->mirror, MIGRATION, SERVER_OF(server)->id, r)) != NULL)
        if (r->create_revision == number && is_live(MIGRATION_OF(r)) && goes_on(MIGRATION_OF(r)))
            return r;
    rest_fail(call, 404, "In-progress live migration %.100s is not found for server %s.", call->param[1], call->param[0]);
    return NULL;
}

static int server_show(struct rest_call *call)
{
    const struct mirror_record *record = find(call);
    return record ? rest_answer_one(call, "migration", progress_json(call, record)) : call->status;
}

/* Whoever carries it out sees it in the record. */
static int want(struct rest_call *call, Rs__NovaWish wish, const char *action, bool early)
{
    const struct mirror_record *record = find(call);
    Rs__NovaMigration          *m = record ? rest_copy(call, record) : NULL;

    if (m == NULL)
        return call->status;
    if (strcmp(m->status, "running") != 0 && !early)
        return rest_fail(call, 400, "Migration %.100s state of instance %s is %s. Cannot %s while the migration is in this state.", call->param[1], m->server_id,
                         m->status, action);
    m->wish = wish;
    txn_replace(call->txn, record, &m->base);
    return 0;
}

static int abort_one(struct rest_call *call) { return want(call, RS__NOVA_WISH__NOVA_ABORT, "abort", call->version >= 65); }
static int force_one(struct rest_call *call) { return want(call, RS__NOVA_WISH__NOVA_FORCE, "force_complete", false); }

static const struct rest_route routes[] = {
    { "os_compute_api:os-migrations:index", "GET", "/os-migrations", POLICY_ADMIN, migration_list, .status = 200 },
    { "os_compute_api:servers:migrations:index", "GET", "/servers/{server}/migrations", POLICY_ADMIN, server_list, .status = 200, .since = 23 },
    { "os_compute_api:servers:migrations:show", "GET", "/servers/{server}/migrations/{id}", POLICY_ADMIN, server_show, .status = 200, .since = 23 },
    { "os_compute_api:servers:migrations:delete", "DELETE", "/servers/{server}/migrations/{id}", POLICY_ADMIN, abort_one, .status = 202, .since = 24 },
    { "os_compute_api:servers:migrations:force_complete", "POST", "/servers/{server}/migrations/{id}/action", POLICY_ADMIN, force_one, 202, "force_complete", NULL, 22, 0 },
};
const struct rest_routes nova_migration_routes = { routes, REST_COUNT(routes) };
