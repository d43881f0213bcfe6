/* `ringstack backup`: a project's backups of every kind, and their restores. */
#include <stdio.h>
#include <string.h>

#include "base/json.h"
#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/backup/client.h"
#include "cmd/backup/recovery_key_file.h"

#define COLUMNS                                                                                              \
    "id", "status", "taken_at", "source_type", "method", "target", "name", "source_name", "bytes",           \
        "keep_until"

static const struct recovery_kind backups = {"/backups", "backup", "backups", {COLUMNS, "fail_reason"}};
static const struct recovery_kind backups_of_all = {.columns = {COLUMNS, "project_id", "fail_reason"}};
static const struct recovery_kind restore_requests = {.path = "/backups", .one = "restore"};
static const struct recovery_kind object_rows = {.columns = {"type", "size", "modified_at", "name"}};

/* After a request has failed: do the access rules of an application credential name only the routes of recovery points? */
static bool lacks_backups(struct recovery_command *c)
{
    const char *const query[] = {"limit", "1", NULL};
    struct error err = {0};

    json_decref(api_client_call(c->api, &(struct api_request){"GET", backups.path, .query = query}, &err));
    return strstr(err.text, "(HTTP 401)") || strstr(err.text, "(HTTP 403)");
}

/* The body has each option that was given, under the option's name. NULL: a text is not UTF-8. */
static json_t *pack_options(struct recovery_command *c)
{
    json_t *fields = json_object();

    for (const struct cli_option *o = c->command.options; o->name; o++) {
        const char *text = o->kind == CLI_STRING ? *(const char **)o->value : NULL;
        bool flag =
            o->kind == CLI_BOOL && *(bool *)o->value && o->value != &c->json && o->value != &c->no_wait;
        char name[32];

        snprintf(name, sizeof name, "%s", o->name);
        for (char *dash = name; (dash = strchr(dash, '-')) != NULL;)
            *dash = '_';
        if ((text || flag) &&
            json_object_set_new(fields, name, text ? json_string(text) : json_true()) != 0) {
            error_set(&c->err, -EINVAL, "--%s is not valid UTF-8", o->name);
            json_decref(fields);
            return NULL;
        }
    }
    return fields;
}

static int create_backup(int argc, char **argv)
{
    struct recovery_command c = {0};
    struct recovery_source source = {0};
    const struct cli_option options[] = {RECOVERY_SOURCE(source), RECOVERY_DETACH(c), RECOVERY_JSON(c),
                                         CLI_END};

    c.command = (struct cli_command){.name = "ringstack backup create",
                                     .summary = "Make a recovery point of a server, with all its disks at "
                                                "one instant, or of a volume or share." RECOVERY_LOGIN,
                                     .options = options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    json_t *point = recovery_send(&c, &recovery_points, (struct api_request){.method = "POST"},
                                  recovery_source_fields(&c, &source));
    return recovery_finish(&c, recovery_await(&c, &recovery_points, point, "creating"));
}

/* Takes 'fields'. */
static json_t *send_restore(struct recovery_command *c, const char *id, json_t *fields)
{
    json_t *restore =
        recovery_send(c, &restore_requests, (struct api_request){"POST", .id = id, .suffix = "/restore"},
                      json_incref(fields));

    if (restore || !lacks_backups(c)) {
        json_decref(fields);
        return restore;
    }
    json_object_set_new(fields, "recovery_point_id", json_string(id));
    return recovery_send(c, &recovery_restores, (struct api_request){.method = "POST"}, fields);
}

static int restore_backup(int argc, char **argv)
{
    struct recovery_command c = {0};
    const char *name = NULL, *flavor = NULL, *project = NULL, *prefix = NULL, *object = NULL;
    bool in_place = false, deletes = false, settings = false, bypass = false;
    struct cli_list networks = {0};
    const struct cli_option options[] = {
        {"in-place", CLI_BOOL, NULL, "overwrite the saved bucket, volume or server; stop the server first",
         &in_place, 0, 0},
        {"name", CLI_STRING, "NAME",
         "of the copy, or of the bucket to overwrite (default: after the saved one)", &name, 0, 0},
        {"to-project", CLI_STRING, "PROJECT", "put the copy into this project, for an admin", &project, 0, 0},
        {"flavor", CLI_STRING, "FLAVOR", "name or ID (default: one like the saved server's)", &flavor, 0, 0},
        {"network", CLI_LIST, "[OLD=]NEW",
         "put the ports of network OLD, or all, on NEW; 'none' leaves them out", &networks, 0, 0},
        {"prefix", CLI_STRING, "PREFIX", "only the bucket's objects whose names begin so", &prefix, 0, 0},
        {"object", CLI_STRING, "NAME", "only this object of the bucket", &object, 0, 0},
        {"all-settings", CLI_BOOL, NULL, "also restore a bucket's grants, website, expiry and Object Lock",
         &settings, 0, 0},
        {"delete-extra", CLI_BOOL, NULL, "in place: delete the objects that the backup lacks", &deletes, 0,
         0},
        {"bypass-policy", CLI_BOOL, NULL,
         "write into existing buckets although their policies have Deny statements", &bypass, 0, 0},
        RECOVERY_DETACH(c),
        RECOVERY_JSON(c),
        CLI_END};

    c.command = (struct cli_command){
        "ringstack backup restore",
        "Restore a server, volume, share, image or bucket as a copy, or in place." RECOVERY_LOGIN,
        "ID",
        1,
        1,
        options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    json_t *fields = pack_options(&c);
    if (networks.count)
        json_object_set_new(fields, "networks", recovery_network_map(&networks));
    json_t *restore = fields ? send_restore(&c, argv[1], fields) : NULL;
    return recovery_finish(&c, recovery_await(&c, &recovery_restores, restore, "restoring"));
}

static int restore_project(int argc, char **argv)
{
    struct recovery_command c = {0};
    const char *as_of = NULL, *from = NULL, *to = NULL;
    const struct cli_option options[] = {
        {"as-of", CLI_STRING, "TIME",
         "as 2030-01-31T12:00:00Z (default: the newest backups, also of what was deleted)", &as_of, 0, 0},
        {"project", CLI_STRING, "PROJECT", "another project, or the ID of a removed one, for an admin", &from,
         0, 0},
        {"to-project", CLI_STRING, "PROJECT", "put the copies into this project, for an admin", &to, 0, 0},
        RECOVERY_DETACH(c),
        RECOVERY_JSON(c),
        CLI_END};

    c.command = (struct cli_command){
        .name = "ringstack backup restore-project",
        .summary =
            "Restore a copy of each bucket, image, volume, share and server of a project." RECOVERY_LOGIN,
        .options = options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    json_t *fields = pack_options(&c);
    const struct api_request request = {"POST", .id = "restore-project"};
    json_t *restore = fields ? recovery_send(&c, &restore_requests, request, fields) : NULL;
    return recovery_finish(&c, recovery_await(&c, &recovery_restores, restore, "restoring"));
}

static int cancel_restore(int argc, char **argv)
{
    struct recovery_command c = {0};
    const struct cli_option options[] = {CLI_END};

    c.command = (struct cli_command){
        "ringstack backup cancel",
        "Stop the restore of a bucket, image or project. What it has restored stays." RECOVERY_LOGIN,
        "RESTORE",
        1,
        1,
        options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    json_t *restore = recovery_send(&c, &recovery_restores,
                                    (struct api_request){"POST", .id = argv[1], .suffix = "/cancel"}, NULL);
    restore = recovery_await(&c, &recovery_restores, restore, "restoring");
    bool stopped = restore != NULL;
    status = recovery_finish(&c, restore);
    return stopped ? 0 : status;
}

static int list_backups(int argc, char **argv)
{
    struct recovery_command c = {0};
    const char *type = NULL, *source = NULL, *as_of = NULL, *project = NULL;
    bool all = false;
    const struct cli_option options[] = {
        {"type", CLI_STRING, "TYPE",
         "server, volume, share, image or bucket; for an admin also control-store", &type, 0, 0},
        {"source", CLI_STRING, "NAME", "only of what has this name or ID", &source, 0, 0},
        {"as-of", CLI_STRING, "TIME",
         "only the last of each source up to then: 2030-01-31T12:00:00Z, or 'newest'", &as_of, 0, 0},
        {"project", CLI_STRING, "PROJECT", "of another project, for an admin", &project, 0, 0},
        {"all-projects", CLI_BOOL, NULL, "of every project, also removed ones, for an admin", &all, 0, 0},
        RECOVERY_JSON(c),
        CLI_END};

    c.command =
        (struct cli_command){.name = "ringstack backup list",
                             .summary = "List the project's backups, the newest first." RECOVERY_LOGIN,
                             .options = options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    const char *const filters[] = {"all_tenants", all ? "1" : NULL, "source_type", type,
                                   "source",      source,           "as_of",       as_of,
                                   "project",     project,          NULL};
    json_t *rows = json_array();
    int rc = recovery_fetch_all(c.api, backups.path, backups.many, filters, rows, &c.err);
    if (rc && !type && !source && !as_of && !project && lacks_backups(&c)) {
        json_array_clear(rows);
        rc = recovery_fetch_all(c.api, recovery_points.path, recovery_points.many, filters, rows, &c.err);
    }
    if (rc == 0)
        return recovery_finish_list(&c, all ? &backups_of_all : &backups, rows);
    json_decref(rows);
    return recovery_finish(&c, NULL);
}

static int list_objects(int argc, char **argv)
{
    struct recovery_command c = {0};
    bool recursive = false, damaged = false;
    const struct cli_option options[] = {
        {"recursive", CLI_BOOL, NULL, "also the objects whose names go on with a slash", &recursive, 0, 0},
        RECOVERY_JSON(c),
        CLI_END};

    c.command = (struct cli_command){"ringstack backup objects",
                                     "List the objects in the backup of a bucket." RECOVERY_LOGIN,
                                     "ID [PREFIX]",
                                     1,
                                     2,
                                     options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    json_t *rows = json_array(), *page = NULL;
    do {
        const char *const query[] = {"prefix",    c.operands == 2 ? argv[2] : NULL,
                                     "delimiter", recursive ? NULL : "/",
                                     "from",      json_string_value(json_object_get(page, "next")),
                                     NULL};
        json_t *next = api_client_call(
            c.api, &(struct api_request){"GET", backups.path, argv[1], "/objects", .query = query}, &c.err);

        json_decref(page);
        page = next;
        json_array_extend(rows, json_object_get(page, "objects"));
        damaged |= json_is_true(json_object_get(page, "damaged"));
    } while (json_text_of(page, "next")[0]);
    status = recovery_finish_list(&c, &object_rows, page ? json_incref(rows) : NULL);
    json_decref(page);
    json_decref(rows);
    if (damaged)
        fprintf(stderr, "%s: a part of the list is damaged, so objects may be missing\n", c.command.name);
    return status || damaged;
}

static int verify_backup(int argc, char **argv)
{
    struct recovery_command c = {0};
    char text[RECOVERY_TEXT_MAX];
    const char *key_file = NULL;
    struct recovery_key key;
    const struct cli_option options[] = {{"recovery-key", CLI_STRING, "FILE",
                                          "a file with the recovery key, for a backup of the control store",
                                          &key_file, 0, 0},
                                         RECOVERY_DETACH(c),
                                         RECOVERY_JSON(c),
                                         CLI_END};

    c.command = (struct cli_command){"ringstack backup verify",
                                     "Read a backup back, and exit with 1 unless it is whole." RECOVERY_LOGIN,
                                     "ID",
                                     1,
                                     1,
                                     options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    if (key_file && recovery_file_read(key_file, &key, &c.err) != 0)
        return recovery_finish(&c, NULL);
    if (key_file)
        recovery_key_text(&key, text);
    json_t *backup =
        recovery_send(&c, &backups, (struct api_request){"POST", .id = argv[1], .suffix = "/verify"},
                      json_pack("{s:s*}", "recovery_key", key_file ? text : NULL));
    backup = recovery_await(&c, &backups, backup, "verifying");
    bool whole = json_text_of(backup, "verified_at")[0] && !json_text_of(backup, "fail_reason")[0];
    return recovery_finish(&c, backup) || !(whole || c.no_wait);
}

static int list_restores(int argc, char **argv)
{
    return recovery_list(&recovery_restores, "ringstack backup restores",
                         "List the project's restores, the newest first." RECOVERY_LOGIN, argc, argv);
}

static int call_backup(const char *method, const char *name, const char *summary, int argc, char **argv)
{
    struct recovery_command c = {0};
    const struct cli_option options[] = {RECOVERY_JSON(c), CLI_END};

    c.command =
        (struct cli_command){name, summary, "ID", 1, 1, strcmp(method, "GET") == 0 ? options : options + 1};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    const struct api_request request = {method, .id = argv[1]};
    json_t *backup = recovery_send(&c, &backups, request, NULL);
    if (backup == NULL && lacks_backups(&c))
        backup = recovery_send(&c, &recovery_points, request, NULL);
    return recovery_finish(&c, backup);
}

static int show_backup(int argc, char **argv)
{
    return call_backup("GET", "ringstack backup show", "Show what a backup holds." RECOVERY_LOGIN, argc,
                       argv);
}

static int delete_backup(int argc, char **argv)
{
    return call_backup("DELETE", "ringstack backup delete",
                       "Start deleting a recovery point with its backups or snapshots." RECOVERY_LOGIN, argc,
                       argv);
}

int cmd_backup(int argc, char **argv)
{
    static const struct subcommand commands[] = {
        {.name = "Servers, volumes, shares, images and buckets of a project"},
        {"create", "back up or snapshot a server, volume or share now", create_backup},
        {"list", "list the backups", list_backups},
        {"show", "show a backup", show_backup},
        {"verify", "read a backup back", verify_backup},
        {"restore", "restore a backup as a copy, or in place", restore_backup},
        {"restore-project", "restore a copy of everything, as of a time", restore_project},
        {"restores", "list the restores", list_restores},
        {"cancel", "stop a restore", cancel_restore},
        {"objects", "list the objects in the backup of a bucket", list_objects},
        {"files", "list the file systems or a directory in a recovery point", recovery_list_files},
        {"download", "download a file from one", recovery_download_file},
        {"delete", "delete a recovery point", delete_backup},
        {0},
    };

    return run_subcommand("ringstack backup",
                          "Back up and restore a project's data.\n"
                          "See also 'ringstack schedule', 'ringstack target', 'ringstack protect' and "
                          "'ringstack cluster recover'.",
                          commands, argc, argv);
}
