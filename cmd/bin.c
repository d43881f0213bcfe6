/* `ringstack bin`: the recycle bin of deleted servers and volumes. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/json.h"
#include "base/uuid.h"
#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/backup/client.h"

#define ENTRIES_PATH "/recycle-bin/entries"

enum { POLL_MS = 250 };

static const struct recovery_kind entries = {
    ENTRIES_PATH,
    "entry",
    "entries",
    {"id", "type", "status", "deleted_at", "expires_at", "project_id", "server_id", "name"}};
static const struct recovery_kind restores = {.path = ENTRIES_PATH, .one = "restore"};
static const struct recovery_kind settings = {.path = "/recycle-bin", .one = "recycle_bin"};
static const struct recovery_kind servers = {.path = "/servers", .one = "server"};

static void pause_polling(void)
{
    nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
}

/* An entry of any project that the user sees by its ID, or one of the user's project by its name. NULL: it failed. */
static json_t *find_entry(struct recovery_command *c, const char *name)
{
    if (uuid_parse(slice_str(name), NULL))
        return recovery_send(c, &entries, (struct api_request){"GET", .id = name}, NULL);
    json_t *rows = recovery_fetch(c, &entries, "name", name), *entry = NULL;
    size_t count = json_array_size(rows);

    if (count == 1 && name[0])
        entry = json_incref(json_array_get(rows, 0));
    else if (rows)
        error_set(&c->err, -ENOENT,
                  "%zu entries of the project have the name '%s'; give an ID from 'ringstack bin list'",
                  count, name);
    json_decref(rows);
    return entry;
}

static int list_entries(int argc, char **argv)
{
    return recovery_list_with(
        &entries, "evicted", "ringstack bin list",
        "List the project's deleted servers, volumes and shares, the newest first." RECOVERY_LOGIN, argc,
        argv);
}

/* --- Restoring. --- */

/* Waits until a host has taken the server, or none can, and adds the result to 'restore'. False: the result is unknown. */
static bool await_server(struct recovery_command *c, json_t *restore)
{
    const struct api_request show = {"GET", .id = json_text_of(restore, "id")};
    json_t *server;

    while ((server = recovery_send(c, &servers, show, NULL)) &&
           json_text_of(server, "OS-EXT-STS:task_state")[0]) {
        json_decref(server);
        pause_polling();
    }
    if (server == NULL) {
        fprintf(stderr, "The server has left the bin, but its state is unknown: %s\n", c->err.text);
        return false;
    }
    const char *status = json_text_of(server, "status");
    json_object_set_new(restore, "server_status", json_string(status));
    if (strcmp(status, "SHELVED_OFFLOADED") == 0)
        json_array_append_new(
            json_object_get(restore, "notes"),
            json_string("The server was shelved before, or no host could take it. Start it with "
                        "'openstack server unshelve'."));
    json_decref(server);
    return true;
}

static int restore_entry(int argc, char **argv)
{
    struct recovery_command c = {0};
    struct cli_list networks = {0};
    const char *project = NULL;
    const struct cli_option options[] = {
        {"project", CLI_STRING, "PROJECT", "restore into this project, for an admin (default: the entry's)",
         &project, 0, 0},
        {"network", CLI_LIST, "[OLD=]NEW",
         "put the ports of network OLD, or all, on NEW; 'none' leaves them out", &networks, 0, 0},
        RECOVERY_DETACH(c),
        RECOVERY_JSON(c),
        CLI_END};

    c.command = (struct cli_command){"ringstack bin restore",
                                     "Bring back a deleted volume or share, or a deleted server with its "
                                     "volumes, by name or ID." RECOVERY_LOGIN,
                                     "ENTRY",
                                     1,
                                     1,
                                     options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    json_t *entry = find_entry(&c, argv[1]);
    if (entry == NULL)
        return recovery_finish(&c, NULL);
    json_t *restore = recovery_send(
        &c, &restores, (struct api_request){"POST", .id = json_text_of(entry, "id"), .suffix = "/restore"},
        json_pack("{s:s*, s:o*}", "project_id", project, "networks", recovery_network_map(&networks)));
    json_decref(entry);
    bool known = true;
    if (restore && !c.no_wait && strcmp(json_text_of(restore, "type"), "server") == 0)
        known = await_server(&c, restore);
    return recovery_finish(&c, restore) || !known;
}

/* --- Emptying. --- */

/* NULL: it failed. */
static json_t *choose_entries(struct recovery_command *c, char **names, const char *project)
{
    json_t *rows = c->operands ? json_array() : recovery_fetch(c, &entries, "all_tenants", "1");

    for (int i = 0; i < c->operands; i++) {
        if (json_array_append_new(rows, find_entry(c, names[i])) != 0) {
            json_decref(rows);
            return NULL;
        }
    }
    for (size_t i = json_array_size(rows); project && i-- > 0;)
        if (strcmp(json_text_of(json_array_get(rows, i), "project_id"), project) != 0)
            json_array_remove(rows, i);
    if (rows && project && json_array_size(rows) == 0) {
        error_set(&c->err, -ENOENT, "no entry has the project ID '%s'", project);
        json_decref(rows);
        return NULL;
    }
    return rows;
}

/* -ENOENT: the entry has left the bin. */
static int call_entry(struct recovery_command *c, const char *method, const json_t *entry)
{
    c->err = (struct error){0};
    json_t *answer =
        recovery_send(c, &entries, (struct api_request){method, .id = json_text_of(entry, "id")}, NULL);
    if (answer == NULL)
        return strstr(c->err.text, "(HTTP 404)") ? -ENOENT : -EIO;
    json_decref(answer);
    return 0;
}

static bool erase_entries(struct recovery_command *c, const json_t *rows)
{
    const char *done = c->no_wait ? "erasing" : "erased";
    int rc = 0;

    for (size_t i = 0; rc != -EIO && i < json_array_size(rows); i++) {
        rc = call_entry(c, "DELETE", json_array_get(rows, i));
        json_object_set_new(json_array_get(rows, i), "status", json_string(rc ? "left the bin" : done));
    }
    for (size_t i = 0; rc != -EIO && !c->no_wait && i < json_array_size(rows); i++)
        while ((rc = call_entry(c, "GET", json_array_get(rows, i))) == 0)
            pause_polling();
    return rc != -EIO;
}

static int empty_bin(int argc, char **argv)
{
    struct recovery_command c = {0};
    const char *project = NULL;
    bool yes = false;
    const struct cli_option options[] = {
        {"project", CLI_STRING, "ID", "only the entries of this project", &project, 0, 0},
        {"yes", CLI_BOOL, NULL, "erase; without it, only show what would be erased", &yes, 0, 0},
        RECOVERY_DETACH(c),
        RECOVERY_JSON(c),
        CLI_END};

    c.command = (struct cli_command){
        "ringstack bin empty",
        "Erase the named entries, or those of all projects, for good. For an admin." RECOVERY_LOGIN,
        "[ENTRY...]",
        0,
        UINT32_MAX,
        options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    json_t *rows = choose_entries(&c, argv + 1, project);
    if (yes && rows && !erase_entries(&c, rows)) {
        json_decref(rows);
        return recovery_finish(&c, NULL);
    }
    bool refused = !yes && json_array_size(rows) > 0;
    status = recovery_finish_list(&c, &entries, rows);
    if (!refused)
        return status;
    fflush(stdout);
    fprintf(stderr, "Nothing was erased. Add --yes to erase these entries for good.\n");
    return 1;
}

/* --- The setting. --- */

/* 'enabled' NULL only shows it. */
static int call_settings(const char *name, const char *summary, const bool *enabled, int argc, char **argv)
{
    struct recovery_command c = {0};
    const struct cli_option options[] = {RECOVERY_JSON(c), CLI_END};

    c.command = (struct cli_command){.name = name, .summary = summary, .options = options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    return recovery_finish(&c, recovery_send(&c, &settings,
                                             (struct api_request){.method = enabled ? "PUT" : "GET"},
                                             enabled ? json_pack("{s:b}", "enabled", *enabled) : NULL));
}

static int show_status(int argc, char **argv)
{
    return call_settings("ringstack bin status", "Show whether the recycle bin is on." RECOVERY_LOGIN, NULL,
                         argc, argv);
}

static int turn_on(int argc, char **argv)
{
    return call_settings("ringstack bin on",
                         "Keep deleted servers and volumes for three days. For an admin." RECOVERY_LOGIN,
                         &(bool){true}, argc, argv);
}

static int turn_off(int argc, char **argv)
{
    return call_settings(
        "ringstack bin off",
        "Make later deletions final. Entries stay until they expire. For an admin." RECOVERY_LOGIN,
        &(bool){false}, argc, argv);
}

int cmd_bin(int argc, char **argv)
{
    static const struct subcommand commands[] = {
        {"list", "list the deleted servers, volumes and shares", list_entries},
        {"restore", "bring a server, volume or share back", restore_entry},
        {"empty", "erase entries before they expire", empty_bin},
        {"status", "show whether the bin is on", show_status},
        {"on", "turn the bin on", turn_on},
        {"off", "turn the bin off", turn_off},
        {0},
    };

    return run_subcommand("ringstack bin",
                          "The recycle bin keeps deleted servers and volumes for three days.", commands, argc,
                          argv);
}
