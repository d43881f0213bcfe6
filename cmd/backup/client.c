/* See client.h. */
#include "cmd/backup/client.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/json.h"
#include "base/uuid.h"
#include "cmd/client.h"
#include "cmd/text_table.h"

enum { POLL_MS = 500, POLL_FAILURES_MAX = 60, FILTERS_MAX = 8, PAGES_MAX = 1000 };

const struct recovery_kind recovery_points = {
    "/recovery-points",
    "recovery_point",
    "recovery_points",
    {"id", "status", "taken_at", "source_type", "method", "target", "name", "fail_reason"}};
const struct recovery_kind recovery_schedules = {
    "/backup-schedules",
    "schedule",
    "schedules",
    {"id", "status", "every", "at", "source_type", "source_name", "method", "target", "name", "fail_reason"}};
const struct recovery_kind recovery_restores = {
    "/restores",
    "restore",
    "restores",
    {"id", "status", "created_at", "server_id", "name", "source_type", "fail_reason"}};

/* --- Output. --- */

static const char *format_value(struct text_table *table, const json_t *value)
{
    if (json_is_string(value))
        return json_string_value(value);
    char *dumped = json_is_null(value) ? NULL : json_dumps(value, JSON_ENCODE_ANY);
    const char *text = text_table_format(table, "%s", dumped ? dumped : "-");

    free(dumped);
    return text;
}

static void print_members(json_t *thing)
{
    struct text_table table = {0};

    for (void *at = json_object_iter(thing); at; at = json_object_iter_next(thing, at)) {
        const json_t *value = json_object_iter_value(at);
        size_t count = json_is_array(value) ? json_array_size(value) : !json_is_null(value);

        for (size_t i = 0; i < count; i++)
            text_table_add(&table, i ? "" : json_object_iter_key(at),
                           format_value(&table, json_is_array(value) ? json_array_get(value, i) : value));
    }
    text_table_print(&table, stdout);
}

static void print_table(const struct recovery_kind *kind, const json_t *rows)
{
    const char *cells[RECOVERY_COLUMNS_MAX] = {0};
    struct text_table table = {0};

    for (int k = 0; kind->columns[k]; k++) {
        char *heading = text_table_format(&table, "%s", kind->columns[k]);

        for (char *c = heading; *c; c++)
            *c = (char)toupper(*c);
        cells[k] = heading;
    }
    text_table_add_cells(&table, cells);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        for (int k = 0; kind->columns[k]; k++)
            cells[k] = format_value(&table, json_object_get(json_array_get(rows, i), kind->columns[k]));
        text_table_add_cells(&table, cells);
    }
    text_table_print(&table, stdout);
}

/* --- Calls. --- */

int recovery_begin(struct recovery_command *c, int argc, char **argv)
{
    int status = cli_parse(&c->command, argc, argv, &c->operands);

    if (status >= 0)
        return status;
    c->api = api_client_open("compute", "/v2.1", &c->err);
    return c->api ? -1 : cli_failed(&c->command, &c->err);
}

int recovery_finish(struct recovery_command *c, json_t *thing)
{
    int status = thing == NULL || strcmp(json_text_of(thing, "status"), "error") == 0;

    c->api = api_client_free(c->api);
    if (thing == NULL)
        return cli_failed(&c->command, &c->err);
    if (c->json && !json_is_null(thing))
        print_json(thing);
    else
        print_members(thing);
    json_decref(thing);
    return status;
}

int recovery_finish_list(struct recovery_command *c, const struct recovery_kind *kind, json_t *rows)
{
    if (rows && !c->json)
        print_table(kind, rows);
    return recovery_finish(c, rows);
}

json_t *recovery_send(struct recovery_command *c, const struct recovery_kind *kind,
                      struct api_request request, json_t *fields)
{
    bool needs_body =
        strcmp(request.method, "PUT") == 0 || (strcmp(request.method, "POST") == 0 && !request.id);
    json_t *body = fields ? json_pack("{s:o}", kind->one, fields) : NULL;

    if (needs_body && body == NULL) {
        if (c->err.text[0] == '\0')
            error_set(&c->err, -EINVAL, "a name is not valid UTF-8");
        return NULL;
    }
    request.path = kind->path;
    request.body = body;
    json_t *answer = api_client_call(c->api, &request, &c->err);
    json_t *thing = json_is_object(answer) ? json_object_iter_value(json_object_iter(answer)) : answer;
    json_incref(thing);
    json_decref(answer);
    json_decref(body);
    return thing;
}

json_t *recovery_await(struct recovery_command *c, const struct recovery_kind *kind, json_t *thing,
                       const char *status)
{
    int failures = 0;

    while (thing && !c->no_wait &&
           (strcmp(json_text_of(thing, "status"), status) == 0 ||
            json_is_true(json_object_get(thing, status)))) {
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
        c->err = (struct error){0};
        json_t *now =
            recovery_send(c, kind, (struct api_request){"GET", .id = json_text_of(thing, "id")}, NULL);
        /* A long run outlasts its token, and perhaps a proxy. */
        if (now == NULL && ++failures < POLL_FAILURES_MAX && strstr(c->err.text, "(HTTP 404)") == NULL) {
            struct api_client *fresh = api_client_open("compute", "/v2.1", &(struct error){0});
            api_client_free(fresh ? c->api : NULL);
            c->api = fresh ? fresh : c->api;
            continue;
        }
        failures = 0;
        json_decref(thing);
        thing = now;
    }
    return thing;
}

int recovery_fetch_all(struct api_client *api, const char *path, const char *many, const char *const *filters,
                       json_t *rows, struct error *err)
{
    const char *query[2 * (FILTERS_MAX + 1) + 1] = {"marker"};

    for (int i = 0; filters && filters[i]; i += 2) {
        assert(i < 2 * FILTERS_MAX);
        query[i + 2] = filters[i];
        query[i + 3] = filters[i + 1];
    }
    for (int page = 0; page < PAGES_MAX; page++) {
        const json_t *last = json_array_get(rows, json_array_size(rows) - 1);

        query[1] = last ? json_text_of(last, "id") : NULL;
        json_t *answer = api_client_call(api, &(struct api_request){"GET", path, .query = query}, err);

        if (answer == NULL)
            return -EIO;
        json_array_extend(rows, json_object_get(answer, many));
        bool more = json_object_size(answer) > 1; /* It has links. */
        json_decref(answer);
        if (!more)
            return 0;
    }
    return error_set(err, -E_LIMIT, "the list is too long");
}

static json_t *fetch_rows(struct recovery_command *c, const struct recovery_kind *kind,
                          const char *const *filters)
{
    json_t *rows = json_array();

    if (recovery_fetch_all(c->api, kind->path, kind->many, filters, rows, &c->err) == 0)
        return rows;
    json_decref(rows);
    return NULL;
}

json_t *recovery_fetch(struct recovery_command *c, const struct recovery_kind *kind, const char *filter,
                       const char *value)
{
    return fetch_rows(c, kind, (const char *const[]){filter, value, NULL});
}

struct source_kind {
    const char *name; /* As the user gave it, or NULL. */
    const char *member, *path;
    const char *service; /* NULL: the command's own. */
};

/* A JSON string. NULL: there is no such thing, or there are several. */
static json_t *id_of(struct recovery_command *c, const struct source_kind *kind)
{
    const char *name = kind->name, *many = kind->path + 1;

    if (uuid_parse(slice_str(name), NULL))
        return json_string(name);
    struct api_client *api = kind->service ? api_client_open(kind->service, "", &c->err) : c->api;
    json_t *rows = json_array(), *id = NULL;
    size_t matches = 0;
    int rc = api ? recovery_fetch_all(api, kind->path, many, NULL, rows, &c->err) : -EIO;

    for (size_t i = 0; i < json_array_size(rows); i++) {
        if (strcmp(json_text_of(json_array_get(rows, i), "name"), name) != 0)
            continue;
        id = json_object_get(json_array_get(rows, i), "id");
        matches++;
    }
    if (rc == 0 && matches != 1)
        rc = error_set(&c->err, -ENOENT, "%zu %s have the name '%s'%s", matches, many, name,
                       matches ? "; give the ID" : "");
    id = rc ? NULL : json_incref(id);
    json_decref(rows);
    api_client_free(kind->service ? api : NULL);
    return id;
}

json_t *recovery_source_fields(struct recovery_command *c, const struct recovery_source *source)
{
    const struct source_kind kinds[] = {{source->server, "server_id", "/servers", NULL},
                                        {source->volume, "volume_id", "/volumes", "volumev3"},
                                        {source->share, "share_id", "/shares", "sharev2"}};
    const struct source_kind *kind = kinds;

    if (!!source->server + !!source->volume + !!source->share != 1) {
        error_set(&c->err, -EINVAL, "give either --server or --volume or --share");
        return NULL;
    }
    while (kind->name == NULL)
        kind++;
    return json_pack("{s:o, s:s, s:s*, s:s*}", kind->member, id_of(c, kind), "method",
                     source->snapshot ? "snapshot" : "backup", "target", source->target, "name",
                     source->name);
}

json_t *recovery_network_map(const struct cli_list *networks)
{
    json_t *map = networks->count ? json_object() : NULL;

    for (uint32_t i = 0; i < networks->count; i++) {
        const char *text = networks->value[i], *equals = strchr(text, '=');
        if (equals)
            json_object_setn_new(map, text, (size_t)(equals - text), json_string(equals + 1));
        else
            json_object_set_new(map, "*", json_string(text));
    }
    return map;
}

/* --- Subcommands. --- */

int recovery_list_with(const struct recovery_kind *kind, const char *flag, const char *name,
                       const char *summary, int argc, char **argv)
{
    struct recovery_command c = {0};
    bool all = false;
    const struct cli_option options[] = {
        {"all-projects", CLI_BOOL, NULL, "of every project, for an admin", &all, 0, 0},
        RECOVERY_JSON(c),
        CLI_END};

    c.command = (struct cli_command){.name = name, .summary = summary, .options = options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    const char *const filters[] = {"all_tenants", all ? "1" : NULL, flag, "1", NULL};
    return recovery_finish_list(&c, kind, fetch_rows(&c, kind, filters));
}

int recovery_list(const struct recovery_kind *kind, const char *name, const char *summary, int argc,
                  char **argv)
{
    return recovery_list_with(kind, NULL, name, summary, argc, argv);
}

int recovery_by_id(const struct recovery_kind *kind, const char *method, const char *name,
                   const char *summary, int argc, char **argv)
{
    struct recovery_command c = {0};
    const struct cli_option options[] = {RECOVERY_JSON(c), CLI_END};

    c.command =
        (struct cli_command){name, summary, "ID", 1, 1, strcmp(method, "GET") == 0 ? options : options + 1};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    return recovery_finish(&c, recovery_send(&c, kind, (struct api_request){method, .id = argv[1]}, NULL));
}
