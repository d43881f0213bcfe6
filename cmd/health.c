/* cmd/health.c - `ringstack health`: the verdict on the cluster, with causes and fixes. */
#include "cmd/health.h"

#include <stdio.h>
#include <string.h>

#include "base/cli.h"
#include "base/log.h"
#include "cmd/commands.h"
#include "cmd/node/health.h"
#include "cmd/node/operator.h"

static const char *member(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text ? text : "";
}

void health_print(const json_t *report)
{
    const json_t *check;
    size_t i;

    printf("health: %s\n", member(report, "status"));
    json_array_foreach(json_object_get(report, "checks"), i, check)
    {
        printf("%-6s %s: %s\n", member(check, "status"), member(check, "name"), member(check, "cause"));
        printf("       fix: %s\n", member(check, "fix"));
    }
}

/* A monitor must get a verdict too when there is no node to ask. */
static json_t *unreachable(const struct error *err)
{
    return json_pack("{s:s, s:[{s:s, s:s, s:s?, s:s}]}", "status", "ERROR", "checks", "name", "no_answer",
                     "status", "ERROR", "cause", err->text, "fix",
                     "run this as root on a node that is running; 'systemctl start ringstack' starts one");
}

int cmd_health(int argc, char **argv)
{
    const char *data = "data";
    bool json = false;
    struct cli_option options[] = {
        {"data", CLI_STRING, "DIR",
         "data directory of the local node (default: data, or " OPERATOR_INSTALLED ")", &data, 0, 0},
        {"json", CLI_BOOL, NULL, "print JSON", &json, 0, 0},
        CLI_END};
    struct cli_command command = {
        .name = "ringstack health",
        .summary =
            "Check the cluster, and print each problem with its fix. Exit status: 0 OK, 1 WARN, 2 ERROR.",
        .options = options};
    struct error err;
    json_t *report = NULL;

    int status = cli_parse(&command, argc, argv, NULL);
    if (status >= 0)
        return status;
    log_set_level(LOG_ERROR);
    if (operator_call(data, "GET", "/health", NULL, &report, &err) != 0)
        report = unreachable(&err);
    if (json) {
        json_dumpf(report, stdout, JSON_INDENT(2));
        putchar('\n');
    } else {
        health_print(report);
    }
    const char *verdict = member(report, "status");
    status = strcmp(verdict, "OK") == 0     ? HEALTH_OK
             : strcmp(verdict, "WARN") == 0 ? HEALTH_WARN
                                            : HEALTH_ERROR;
    json_decref(report);
    return status;
}
