/* See cluster_volume_backup.h. */
#include "cmd/backup/cluster_volume_backup.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cmd/client.h"
#include "cmd/backup/recovery_key_file.h"
#include "cmd/text_table.h"

enum { POLL_MS = 200 };

#define KEY_OPTION(path)                                                                                     \
    {                                                                                                        \
        "recovery-key", CLI_STRING, "FILE", "the key of the cloud that made them ('-': standard input)",     \
            path, 0, 0                                                                                       \
    }
#define ID_OPTION(id)                                                                                        \
    {                                                                                                        \
        "id", CLI_STRING, "ID", "only the backups with this backup, volume, group or project ID", id, 0, 0   \
    }

static bool has_error(const json_t *backup)
{
    return string_of(backup, "error")[0] != '\0';
}

static void print_error(const json_t *backup)
{
    fflush(stdout);
    fprintf(stderr, "backup %s: ", string_of(backup, "id"));
    print_plain(stderr, string_of(backup, "error"));
    fputc('\n', stderr);
}

/* --- What a target holds. --- */

static int by_time(const void *a, const void *b)
{
    return strcmp(string_of(*(json_t *const *)a, "time"), string_of(*(json_t *const *)b, "time"));
}

static void add_row(struct text_table *table, const json_t *b)
{
    const char *status = string_of(b, "status");
    const char *volume = string_of(b, string_of(b, "volume_name")[0] ? "volume_name" : "volume_id");
    char stored[16];

    text_table_add(
        table, string_of(b, "id"), string_of(b, "time"),
        text_table_format(table, "%lld", number_of(b, "size_gib")),
        size_text(stored, number_of(b, "stored_bytes")), status[0] ? status : "not imported",
        text_table_format(table, "%s / %s / %s", string_of(b, "project_name"), volume, string_of(b, "name")));
}

static void print_table(const json_t *backups)
{
    size_t count = json_array_size(backups);
    json_t **sorted = calloc(count + 1, sizeof *sorted);
    struct text_table table = {.right_aligned = 1 << 2 | 1 << 3};

    for (size_t i = 0; sorted && i < count; i++)
        sorted[i] = json_array_get(backups, i);
    if (sorted)
        qsort(sorted, count, sizeof *sorted, by_time);
    text_table_add(&table, "ID", "TIME", "GIB", "STORED", "STATUS", "PROJECT / VOLUME / BACKUP");
    for (size_t i = 0; i < count; i++) {
        const json_t *b = sorted ? sorted[i] : json_array_get(backups, i);
        if (number_of(b, "size_gib"))
            add_row(&table, b);
    }
    text_table_print(&table, stdout);
    free(sorted);
}

int volume_backup_pages(struct client *c, const char *path, json_t *request, json_t *backups)
{
    for (bool more = true; more;) {
        json_t *page = NULL;
        int rc = client_call(c, "POST", path, json_incref(request), &page);

        if (rc)
            return rc;
        json_array_extend(backups, json_object_get(page, "backups"));
        more = json_object_set(request, "marker", json_object_get(page, "next")) == 0;
        json_decref(page);
    }
    return 0;
}

/* Takes 'request'. Returns the exit status. */
static int run_catalog(struct client *c, const char *path, const char *key_path, json_t *request)
{
    struct recovery_key key;
    char text[RECOVERY_TEXT_MAX];
    json_t *backups = json_array();
    int status = 0;

    if (key_path == NULL) {
        status = cli_usage(&c->command, "--recovery-key is needed");
    } else if (recovery_file_read(key_path, &key, &c->err)) {
        status = client_failed(c);
    } else {
        recovery_key_text(&key, text);
        recovery_key_wipe(&key);
        json_object_set_new(request, "recovery_key", json_string(text));
        explicit_bzero(text, sizeof text);
        status = volume_backup_pages(c, path, request, backups) ? client_failed(c) : 0;
    }
    if (status == 0 && json_array_size(backups) == 0 && json_object_get(request, "id")) {
        fprintf(stderr, "%s: this key opens no backup with that ID at the target\n", c->command.name);
        status = 1;
    }
    json_t *answer = json_pack("{s:o}", "backups", backups);
    if (status == 0)
        (c->json ? print_json : print_table)(c->json ? answer : backups);
    for (size_t i = 0; answer && i < json_array_size(backups); i++) {
        if (has_error(json_array_get(backups, i))) {
            print_error(json_array_get(backups, i));
            status = 1;
        }
    }
    json_decref(answer);
    json_decref(request);
    return status;
}

static int run_list(int argc, char **argv)
{
    const char *key = NULL, *id = NULL;
    const struct cli_option options[] = {KEY_OPTION(&key), ID_OPTION(&id), CLI_END};
    struct client c = {{"ringstack cluster volume-backup list",
                        "List the volume backups at a target, whichever cloud made them.", "TARGET", 1, 1,
                        options},
                       .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    return run_catalog(&c, "/volume-backups/list", key,
                       json_pack("{s:s, s:s*}", "target", argv[1], "id", id));
}

static int run_import(int argc, char **argv)
{
    const char *key = NULL, *id = NULL, *project = NULL;
    bool take_over = false;
    const struct cli_option options[] = {
        KEY_OPTION(&key),
        ID_OPTION(&id),
        {"project", CLI_STRING, "PROJECT", "their new owner (default: the project with the old ID or name)",
         &project, 0, 0},
        {"take-over", CLI_BOOL, NULL,
         "the cloud that made them is gone: deleting one here deletes it at the target", &take_over, 0, 0},
        CLI_END};
    struct client c = {
        {"ringstack cluster volume-backup import",
         "Add the volume backups at a target to this cloud, so that their projects can restore them.",
         "TARGET", 1, 1, options},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    return run_catalog(&c, "/volume-backups/import", key,
                       json_pack("{s:s, s:s*, s:s*, s:b}", "target", argv[1], "id", id, "project", project,
                                 "take_over", take_over));
}

/* --- Verifying. --- */

/* Returns the backup as its verification left it, with "error" set unless it is intact. NULL: a call failed. */
static json_t *verify_one(struct client *c, const char *id)
{
    json_t *answer = NULL;
    int rc = client_call(c, "POST", "/volume-backups/verify", json_pack("{s:s}", "id", id), &answer);

    if (rc == -E_CONFLICT || rc == -ENOENT)
        return json_pack("{s:s, s:s}", "id", id, "error", c->err.text);
    while (rc == 0 && flag_of(json_array_get(json_object_get(answer, "backups"), 0), "verifying")) {
        json_decref(answer);
        answer = NULL;
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
        rc = client_call(c, "GET", "/volume-backups", json_pack("{s:s}", "id", id), &answer);
    }
    if (rc)
        return NULL;
    json_t *backup = json_incref(json_array_get(json_object_get(answer, "backups"), 0));
    json_decref(answer);
    if (backup == NULL)
        return json_pack("{s:s, s:s}", "id", id, "error", "it was deleted meanwhile");
    bool intact =
        strcmp(string_of(backup, "status"), "available") == 0 && string_of(backup, "verified_at")[0];
    if (!intact && !has_error(backup))
        json_object_set_new(backup, "error",
                            json_string("a restore or deletion interrupted the verification"));
    return backup;
}

/* False also if the node does not say. */
static bool is_deleted(struct client *c, const char *id)
{
    json_t *answer = NULL;

    if (client_call(c, "GET", "/volume-backups", json_pack("{s:s}", "id", id), &answer) != 0)
        return false;
    const json_t *backup = json_array_get(json_object_get(answer, "backups"), 0);
    bool deleted = backup == NULL || strcmp(string_of(backup, "status"), "deleting") == 0;
    json_decref(answer);
    return deleted;
}

/* Retention goes on meanwhile, so a deleted backup is a failure only if the operator has 'named' it. */
static int verify_all(struct client *c, const json_t *wanted, bool named)
{
    json_t *answer = json_pack("{s:[]}", "backups");
    int status = 0;

    for (size_t i = 0; i < json_array_size(wanted); i++) {
        json_t *backup = verify_one(c, json_string_value(json_array_get(wanted, i)));

        if (backup == NULL) {
            json_decref(answer);
            return client_failed(c);
        }
        if (has_error(backup) && !named && is_deleted(c, string_of(backup, "id"))) {
            if (!c->json)
                printf("backup %s was deleted meanwhile\n", string_of(backup, "id"));
            json_decref(backup);
            continue;
        }
        if (has_error(backup)) {
            print_error(backup);
            status = 1;
        } else if (!c->json) {
            printf("backup %s is intact\n", string_of(backup, "id"));
        }
        json_array_append_new(json_object_get(answer, "backups"), backup);
    }
    if (c->json)
        print_json(answer);
    else if (json_array_size(wanted) == 0)
        puts("this cloud has no finished backup at that target");
    json_decref(answer);
    return status;
}

/* Those that were ever whole. */
static int add_finished(struct client *c, const char *target, json_t *wanted)
{
    json_t *answer = NULL;
    int rc = client_call(c, "GET", "/volume-backups", json_pack("{s:s}", "target", target), &answer);
    const json_t *backups = json_object_get(answer, "backups");

    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *b = json_array_get(backups, i);
        if (flag_of(b, "finished"))
            json_array_append(wanted, json_object_get(b, "id"));
    }
    json_decref(answer);
    return rc;
}

static int run_verify(int argc, char **argv)
{
    const char *target = NULL;
    const struct cli_option options[] = {
        {"target", CLI_STRING, "NAME", "all backups that this cloud has at the target", &target, 0, 0},
        CLI_END};
    struct client c = {{"ringstack cluster volume-backup verify",
                        "Read all that it takes to restore volume backups, and check it.", "[ID...]", 0,
                        UINT32_MAX, options},
                       .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if ((c.operands > 0) == (target != NULL))
        return cli_usage(&c.command, "give either IDs or --target");
    json_t *wanted = json_array();
    for (int i = 1; i <= c.operands && status < 0; i++) {
        if (json_array_append_new(wanted, json_string(argv[i])))
            status = cli_usage(&c.command, "an ID is not valid text");
    }
    if (status < 0)
        status = target && add_finished(&c, target, wanted) ? client_failed(&c)
                                                            : verify_all(&c, wanted, target == NULL);
    json_decref(wanted);
    return status;
}

int cluster_run_volume_backup(int argc, char **argv)
{
    static const struct subcommand commands[] = {
        {"list", "list the backups at a target", run_list},
        {"import", "add the backups at a target to this cloud", run_import},
        {"verify", "read backups and check them", run_verify},
        {0},
    };

    return run_subcommand("ringstack cluster volume-backup", "List, import and verify volume backups.",
                          commands, argc, argv);
}
