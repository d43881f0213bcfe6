/* cmd/backup/protect.c - `ringstack protect`: keeps a backup of a project, or of the whole cloud, at a target. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/daemon.h"
#include "base/json.h"
#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/backup/cluster_restore.h"
#include "cmd/request.h"
#include "cmd/backup/schedule_options.h"
#include "cmd/text_table.h"

enum {
    POLL_MS = 500,
    POLL_MS_MIN = 100,
    POLL_SHARE = 10,    /* Between those bounds, a pause is so many times as long as the status took. */
    PATIENCE_MS = 60000 /* For backups that have met a failure and are being retried. */
};

/* clang-format off */
#define SCOPE_OPTIONS(projects, all) \
    {"project", CLI_LIST, "PROJECT", "a project, by name, DOMAIN/NAME or ID; may be repeated", &(projects), 0, 0}, \
    {"all", CLI_BOOL, NULL, "the whole cloud, with the projects that are created later", &(all), 0, 0}
#define DETACH_OPTION(detach) {"detach", CLI_BOOL, NULL, "do not wait for the backups", &(detach), 0, 0}
/* clang-format on */

/* --- Printing. --- */

static void print_plan(const json_t *plan)
{
    const char *key;
    const json_t *value;

    if (string_of(plan, "project_id")[0]) {
        printf("project ");
        print_plain(stdout, string_of(plan, "project_name"));
    } else {
        printf("all projects");
    }
    if (!string_of(plan, "target")[0]) {
        printf(": left out\n");
        return;
    }
    printf(": at target %s, servers and volumes every %s at %s UTC, keeping", string_of(plan, "target"),
           string_of(plan, "every"), string_of(plan, "at"));
    json_object_foreach((json_t *)plan, key, value)
        if (strncmp(key, "keep_", 5) == 0 && json_integer_value(value))
            printf(" %lld %s", json_integer_value(value), key + 5);
    putchar('\n');
}

static void print_item(const json_t *item, const char *state)
{
    printf("%-8s %-7s ", string_of(item, "error")[0] ? "failed" : state, string_of(item, "kind"));
    print_plain(stdout, string_of(item, "project_name"));
    printf(" / ");
    print_plain(stdout, string_of(item, "name"));
    printf("%s%s%s", string_of(item, "id")[0] ? "  " : "", string_of(item, "id"),
           string_of(item, "error")[0] ? ": " : "");
    print_plain(stdout, string_of(item, "error"));
    putchar('\n');
}

static void print_pace(const json_t *target)
{
    const char *name = string_of(target, "name");
    char size[16], duration[32];

    if (number_of(target, "behind"))
        printf("target %s does not keep up with the changes of %lld disks and buckets: a backup takes %s\n",
               name, number_of(target, "behind"),
               duration_text(duration, number_of(target, "slowest_seconds")));
    if (number_of(target, "recovery_bytes") == 0)
        return;
    printf("a full recovery downloads %s from target %s",
           size_text(size, number_of(target, "recovery_bytes")), name);
    if (number_of(target, "bytes_per_s"))
        printf(", in about %s at %s/s", duration_text(duration, number_of(target, "recovery_seconds")),
               size_text(size, number_of(target, "bytes_per_s")));
    putchar('\n');
}

/* The status counts these both as waiting and as failed. */
static json_int_t count_retried(const json_t *gaps)
{
    json_int_t count = 0;

    for (size_t i = 0; i < json_array_size(gaps); i++)
        count +=
            flag_of(json_array_get(gaps, i), "working") && string_of(json_array_get(gaps, i), "error")[0];
    return count;
}

static void print_status(const json_t *status)
{
    const json_t *plans = json_object_get(status, "plans"), *gaps = json_object_get(status, "unprotected"),
                 *name;
    const char *id;

    if (json_array_size(plans) == 0) {
        printf("nothing is protected; see 'ringstack protect start'\n");
        return;
    }
    for (size_t i = 0; i < json_array_size(plans); i++)
        print_plan(json_array_get(plans, i));
    for (size_t i = 0; i < json_array_size(json_object_get(status, "targets")); i++)
        print_pace(json_array_get(json_object_get(status, "targets"), i));
    if (flag_of(status, "paused"))
        printf("no backups are made: this cloud is being recovered, or is a rehearsal\n");
    for (size_t i = 0; i < json_array_size(gaps); i++)
        print_item(json_array_get(gaps, i), "waiting");
    json_object_foreach(json_object_get(status, "projects_without_plan"), id, name) {
        printf("project ");
        print_plain(stdout, json_string_value(name));
        printf(" (%s) is not protected\n", id);
    }
    printf("servers, volumes, images and buckets: %lld protected, %lld being backed up, %lld failed\n",
           number_of(status, "protected"), number_of(status, "waiting") - count_retried(gaps),
           number_of(status, "failed"));
}

/* --- Waiting. --- */

static bool only_failures_wait(const json_t *status)
{
    const json_t *gaps = json_object_get(status, "unprotected");

    for (size_t i = 0; i < json_array_size(gaps); i++)
        if (flag_of(json_array_get(gaps, i), "working") && !string_of(json_array_get(gaps, i), "error")[0])
            return false;
    return true;
}

static int64_t choose_pause_ms(int64_t call_ms)
{
    int64_t pause_ms = call_ms * POLL_SHARE;

    if (pause_ms < POLL_MS_MIN)
        return POLL_MS_MIN;
    return pause_ms < POLL_MS ? pause_ms : POLL_MS;
}

static int await_backups(struct client *c, json_t **io_status)
{
    json_int_t said = -1;
    int64_t pause_ms = POLL_MS_MIN;

    for (int64_t patience = PATIENCE_MS; patience > 0;) {
        json_int_t waiting = number_of(*io_status, "waiting");
        bool searching = flag_of(*io_status, "searching");

        if (waiting == 0 && !searching)
            break;
        if (!c->json && !searching && waiting != said)
            fprintf(stderr, "%lld protected, %lld being backed up\n", number_of(*io_status, "protected"),
                    waiting);
        said = searching ? said : waiting;
        patience = !searching && only_failures_wait(*io_status) ? patience - pause_ms : PATIENCE_MS;
        nanosleep(&(struct timespec){.tv_nsec = pause_ms * 1000000L}, NULL);
        json_decref(*io_status);
        *io_status = NULL;
        int64_t asked_ms = daemon_now_ms();
        int rc = client_call(c, "GET", "/protection", NULL, io_status);
        if (rc)
            return rc;
        pause_ms = choose_pause_ms(daemon_now_ms() - asked_ms);
    }
    return 0;
}

/* The backups can only be found through the records, so those go to the targets last. */
static int back_up_records(struct client *c, const json_t *plans)
{
    json_t *answer = NULL;
    int rc = client_call(c, "POST", "/control-backups", NULL, &answer);
    const json_t *destinations = json_object_get(answer, "destinations");

    for (size_t i = 0; i < json_array_size(destinations) && rc == 0; i++) {
        const json_t *d = json_array_get(destinations, i);
        const char *target = strchr(string_of(d, "name"), '/');

        for (size_t p = 0; target && string_of(d, "error")[0] && p < json_array_size(plans); p++)
            if (strcmp(target + 1, string_of(json_array_get(plans, p), "target")) == 0)
                rc = error_set(&c->err, -E_UNAVAILABLE, "the records are not at the target: %s",
                               string_of(d, "error"));
    }
    json_decref(answer);
    return rc;
}

/* Takes 'request'. Returns the exit status. */
static int ask_and_wait(struct client *c, const char *path, json_t *request, bool detach)
{
    json_t *status = NULL;
    int rc = client_call(c, "POST", path, request, &status);

    if (rc == 0 && !detach)
        rc = await_backups(c, &status);
    if (rc == 0) {
        (c->json ? print_json : print_status)(status);
        fflush(stdout);
    }
    if (rc == 0 && !detach)
        rc = back_up_records(c, json_object_get(status, "plans"));
    if (rc == 0 && !detach && json_array_size(json_object_get(status, "unprotected")))
        rc = error_set(&c->err, -E_UNAVAILABLE, "not everything is protected; what failed is tried again");
    json_decref(status);
    return rc ? client_failed(c) : 0;
}

/* A call names one project. This makes the calls for all but the last project, which it leaves in 'request'.
 * A failure releases 'request'. */
static int call_for_earlier_projects(struct client *c, const char *path, json_t *request,
                                     const struct cli_list *projects)
{
    for (uint32_t i = 0; i < projects->count; i++) {
        int rc = request_set_text(request, "project", projects->value[i], &c->err);

        if (rc == 0 && i + 1 < projects->count)
            rc = client_call(c, "POST", path, json_incref(request), NULL);
        if (rc) {
            json_decref(request);
            return rc;
        }
    }
    return 0;
}

/* --- Commands. --- */

static int run_start(int argc, char **argv)
{
    struct schedule_options schedule = NO_SCHEDULE_OPTIONS;
    struct cli_list projects = {0};
    bool all = false, detach = false;
    const struct cli_option options[] = {SCOPE_OPTIONS(projects, all), SCHEDULE_OPTIONS(schedule),
                                         DETACH_OPTION(detach), CLI_END};
    struct client c = {
        {"ringstack protect start",
         "Keep backups of servers, volumes, shares, images and buckets at a target, also of those that are "
         "created "
         "later. Servers and volumes are backed up daily and 7 days are kept, unless options say otherwise. "
         "Options that are left out stay as they are.",
         "TARGET", 1, 1, options},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (all == (projects.count > 0))
        return cli_usage(&c.command, "give either --project or --all");
    json_t *request = json_pack("{s:s, s:b}", "target", argv[1], "all", all);
    if (request == NULL)
        return cli_usage(&c.command, "a name is not valid text");
    request = schedule_options_add(request, &schedule);
    if (call_for_earlier_projects(&c, "/protection/start", request, &projects))
        return client_failed(&c);
    return ask_and_wait(&c, "/protection/start", request, detach);
}

static int run_now(int argc, char **argv)
{
    bool detach = false;
    const struct cli_option options[] = {DETACH_OPTION(detach), CLI_END};
    struct client c = {{"ringstack protect now",
                        "Back up everything that is protected now, and then the records.", NULL, 0, 0,
                        options},
                       .has_json = true};
    int status = client_parse(&c, argc, argv);

    return status >= 0 ? status : ask_and_wait(&c, "/protection/now", NULL, detach);
}

static void print_full_status(const json_t *status)
{
    const json_t *items = json_object_get(status, "protected_items");

    for (size_t i = 0; i < json_array_size(items); i++)
        print_item(json_array_get(items, i), "saved");
    print_status(status);
}

static int run_status(int argc, char **argv)
{
    return client_show("ringstack protect status", "Show the plans, what is protected, and what is not.",
                       "/protection", print_full_status, argc, argv);
}

static int run_stop(int argc, char **argv)
{
    struct cli_list projects = {0};
    bool all = false;
    const struct cli_option options[] = {SCOPE_OPTIONS(projects, all), CLI_END};
    struct client c = {
        {"ringstack protect stop",
         "Leave a project out, or end all protection. The backups that exist stay at the target.", NULL, 0, 0,
         options},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (all == (projects.count > 0))
        return cli_usage(&c.command, "give either --project or --all");
    json_t *request = json_pack("{s:b}", "all", all);
    if (call_for_earlier_projects(&c, "/protection/stop", request, &projects))
        return client_failed(&c);
    return client_run(&c, "POST", "/protection/stop", request, print_status);
}

static void print_erasable(const json_t *backups)
{
    struct text_table table = {0};

    text_table_add(&table, "ID", "KIND", "TAKEN", "KEPT UNTIL", "NAME");
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *backup = json_array_get(backups, i);
        uint64_t taken_us = (uint64_t)number_of(backup, "taken_at") * 1000000;
        uint64_t until_us = (uint64_t)number_of(backup, "keep_until") * 1000000;
        char taken[32], until[32];

        text_table_add(&table, string_of(backup, "id"), string_of(backup, "kind"),
                       taken_us ? backup_time_text(taken_us, taken) : "-",
                       until_us ? backup_time_text(until_us, until) : "-", string_of(backup, "name"));
    }
    text_table_print(&table, stdout);
    fflush(stdout);
}

static int await_erasure(struct client *c, json_t *request)
{
    bool erasing = true;
    int rc = 0;

    while (rc == 0 && erasing) {
        json_t *answer = NULL;

        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
        rc = client_call(c, "GET", "/protection/erasable", json_incref(request), &answer);
        const json_t *backups = json_object_get(answer, "backups");
        erasing = false;
        for (size_t i = 0; rc == 0 && i < json_array_size(backups); i++) {
            const json_t *backup = json_array_get(backups, i);

            erasing |= flag_of(backup, "erasing");
            if (string_of(backup, "error")[0])
                rc = error_set(&c->err, -E_UNAVAILABLE, "%s is not erased yet, so repeat the command: %s",
                               string_of(backup, "id"), string_of(backup, "error"));
        }
        json_decref(answer);
    }
    return rc;
}

static int erase_backups(struct client *c, json_t *request, bool yes)
{
    json_t *answer = NULL;
    int rc = yes ? client_call(c, "POST", "/protection/erase", json_incref(request), &answer)
                 : client_call(c, "GET", "/protection/erasable", json_incref(request), &answer);
    const json_t *backups = json_object_get(answer, "backups");

    if (rc == 0 && json_array_size(backups) == 0)
        rc = error_set(&c->err, -ENOENT,
                       "no protected backup matches; see 'ringstack backup list --all-projects'");
    if (rc == 0)
        print_erasable(backups);
    json_decref(answer);
    if (rc == 0 && !yes)
        return error_set(&c->err, -E_CONFLICT,
                         "nothing was erased; add --yes to erase these backups for good");
    return rc ? rc : await_erasure(c, request);
}

static int run_erase(int argc, char **argv)
{
    const char *id = NULL, *project = NULL, *bucket = NULL;
    bool yes = false;
    const struct cli_option options[] = {
        {"id", CLI_STRING, "ID", "one recovery point, or all backups of a server, volume or image", &id, 0,
         0},
        {"project", CLI_STRING, "PROJECT", "all backups of a project, by name, DOMAIN/NAME or ID", &project,
         0, 0},
        {"bucket", CLI_STRING, "NAME", "with --project: only the backups of this bucket", &bucket, 0, 0},
        {"yes", CLI_BOOL, NULL, "erase; without it, only show what would be erased", &yes, 0, 0},
        CLI_END};
    struct client c = {
        .command = {"ringstack protect erase",
                    "Delete protected backups before their keep-until dates. The erasure is logged, "
                    "and raises an alert.",
                    NULL, 0, 0, options}};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (!id == !project || (bucket && !project))
        return cli_usage(&c.command, "give --id, --project, or --project with --bucket");
    json_t *request = json_pack("{s:s*, s:s*, s:s*}", "id", id, "project", project, "bucket", bucket);
    int rc = json_object_size(request) == (bucket ? 2U : 1U)
                 ? erase_backups(&c, request, yes)
                 : error_set(&c.err, -E_SYNTAX, "a name is not valid text");
    json_decref(request);
    if (rc)
        return client_failed(&c);
    printf("These backups are erased.\n");
    return 0;
}

int cmd_protect(int argc, char **argv)
{
    static const struct subcommand commands[] = {
        {"start", "protect a project, or the whole cloud, at a target", run_start},
        {"status", "show what is protected, and what is not", run_status},
        {"now", "back up everything that is protected", run_now},
        {"stop", "leave a project out, or end all protection", run_stop},
        {"erase", "delete protected backups before their keep-until dates", run_erase},
        {0}};

    return run_subcommand("ringstack protect", "Keep what 'ringstack cluster recover' needs at a target.",
                          commands, argc, argv);
}
