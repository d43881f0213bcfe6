/* `ringstack schedule`: a project's schedules of backups and snapshots. */
#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/backup/client.h"
#include "cmd/backup/schedule_options.h"

json_t *schedule_options_add(json_t *fields, const struct schedule_options *s)
{
    static const char *const names[KEEP_RULES] = {"keep_last",   "keep_hourly",  "keep_daily",
                                                  "keep_weekly", "keep_monthly", "keep_yearly"};

    if (json_object_update_new(fields, json_pack("{s:s*, s:s*}", "every", s->every, "at", s->at))) {
        json_decref(fields);
        return NULL;
    }
    for (int rule = 0; rule < KEEP_RULES; rule++)
        if (s->keep[rule] != NOT_GIVEN)
            json_object_set_new(fields, names[rule], json_integer((json_int_t)s->keep[rule]));
    if (s->enable != s->disable)
        json_object_set_new(fields, "enabled", json_boolean(s->enable));
    return fields;
}

static int create_schedule(int argc, char **argv)
{
    struct recovery_command c = {0};
    struct recovery_source source = {0};
    struct schedule_options settings = NO_SCHEDULE_OPTIONS;
    const struct cli_option options[] = {RECOVERY_SOURCE(source), SCHEDULE_OPTIONS(settings),
                                         RECOVERY_JSON(c), CLI_END};

    c.command = (struct cli_command){
        .name = "ringstack schedule create",
        .summary =
            "Back up or snapshot a server, volume or share regularly. It needs --every and at least one "
            "--keep option." RECOVERY_LOGIN,
        .options = options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    json_t *fields = schedule_options_add(recovery_source_fields(&c, &source), &settings);
    return recovery_finish(
        &c, recovery_send(&c, &recovery_schedules, (struct api_request){.method = "POST"}, fields));
}

static int set_schedule(int argc, char **argv)
{
    struct recovery_command c = {0};
    struct schedule_options settings = NO_SCHEDULE_OPTIONS;
    const char *name = NULL;
    const struct cli_option options[] = {
        {"name", CLI_STRING, "NAME", "its name", &name, 0, 0},
        SCHEDULE_OPTIONS(settings),
        {"disable", CLI_BOOL, NULL, "stop its runs", &settings.disable, 0, 0},
        {"enable", CLI_BOOL, NULL, "resume them", &settings.enable, 0, 0},
        RECOVERY_JSON(c),
        CLI_END};

    c.command =
        (struct cli_command){"ringstack schedule set",
                             "Change a schedule. A new retention applies after the next run." RECOVERY_LOGIN,
                             "ID",
                             1,
                             1,
                             options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    if (settings.enable && settings.disable) {
        api_client_free(c.api);
        return cli_usage(&c.command, "give either --enable or --disable");
    }
    json_t *fields = schedule_options_add(json_pack("{s:s*}", "name", name), &settings);
    return recovery_finish(
        &c, recovery_send(&c, &recovery_schedules, (struct api_request){"PUT", .id = argv[1]}, fields));
}

static int run_schedule(int argc, char **argv)
{
    struct recovery_command c = {0};
    const struct cli_option options[] = {RECOVERY_DETACH(c), RECOVERY_JSON(c), CLI_END};

    c.command = (struct cli_command){"ringstack schedule run",
                                     "Run a schedule now, besides its regular times." RECOVERY_LOGIN,
                                     "ID",
                                     1,
                                     1,
                                     options};
    int status = recovery_begin(&c, argc, argv);
    if (status >= 0)
        return status;
    const struct api_request request = {"POST", .id = argv[1], .suffix = "/run"};
    json_t *point = recovery_send(&c, &recovery_schedules, request, NULL);
    return recovery_finish(&c, recovery_await(&c, &recovery_points, point, "creating"));
}

static int list_schedules(int argc, char **argv)
{
    return recovery_list(&recovery_schedules, "ringstack schedule list",
                         "List the project's schedules, with those that failed or are late." RECOVERY_LOGIN,
                         argc, argv);
}

static int show_schedule(int argc, char **argv)
{
    return recovery_by_id(&recovery_schedules, "GET", "ringstack schedule show",
                          "Show a schedule." RECOVERY_LOGIN, argc, argv);
}

static int delete_schedule(int argc, char **argv)
{
    return recovery_by_id(&recovery_schedules, "DELETE", "ringstack schedule delete",
                          "Delete a schedule. Its recovery points stay." RECOVERY_LOGIN, argc, argv);
}

int cmd_schedule(int argc, char **argv)
{
    static const struct subcommand commands[] = {
        {"create", "back up or snapshot a server, volume or share regularly", create_schedule},
        {"list", "list the schedules", list_schedules},
        {"show", "show a schedule", show_schedule},
        {"set", "change a schedule's times or retention", set_schedule},
        {"run", "run a schedule now", run_schedule},
        {"delete", "delete a schedule", delete_schedule},
        {0},
    };

    return run_subcommand("ringstack schedule", "Manage a project's schedules of backups and snapshots.",
                          commands, argc, argv);
}
