/* cmd/health.c - `ringstack health`: the verdict on the cluster, with causes and fixes. */
#include "cmd/health.h"

#include <stdio.h>
#include <string.h>

#include "cmd/client.h"
#include "cmd/commands.h"
#include "admin/health/health.h"

enum { EXIT_UNKNOWN = 3 }; /* For a usage error, as with Nagios plug-ins: a monitor reads 2 as ERROR. */

void health_print(const json_t *report)
{
    const json_t *check;
    size_t i;

    printf("health: %s\n", string_of(report, "status"));
    if (string_of(report, "room_loss")[0])
        printf("The loss of either room is %s.\n", string_of(report, "room_loss"));
    json_array_foreach(json_object_get(report, "checks"), i, check) {
        printf("%-6s %s: ", string_of(check, "status"), string_of(check, "name"));
        print_plain(stdout, string_of(check, "cause"));
        fputs("\n       fix: ", stdout);
        print_plain(stdout, string_of(check, "fix"));
        putchar('\n');
    }
    json_t *unlisted = json_object_get(report, "unlisted");
    for (void *at = json_object_iter(unlisted); at; at = json_object_iter_next(unlisted, at))
        printf("       %s has %lld more findings\n", json_object_iter_key(at),
               json_integer_value(json_object_iter_value(at)));
}

/* A monitor must get a verdict too when there is no node to ask. */
static json_t *unreachable(const struct error *err)
{
    return json_pack("{s:s, s:[{s:s, s:s, s:s, s:s, s:s, s:s?, s:s}]}", "status", "ERROR", "checks", "name",
                     "no_answer", "subject", "cluster", "subject_kind", "cluster", "subject_id", "", "status",
                     "ERROR", "cause", err->text, "fix",
                     "run this as root on a node that is running; 'systemctl start ringstack' starts one");
}

int cmd_health(int argc, char **argv)
{
    struct client c = {.command = {.name = "ringstack health",
                                   .summary = "Check the cluster, and print each problem with its fix. Exit "
                                              "status: 0 OK, 1 WARN, 2 ERROR, 3 usage error."},
                       .has_json = true};
    json_t *report = NULL;
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status == 0 ? 0 : EXIT_UNKNOWN;
    if (client_call(&c, "GET", "/health", NULL, &report) != 0)
        report = unreachable(&c.err);
    (c.json ? print_json : health_print)(report);
    const char *verdict = string_of(report, "status");
    status = strcmp(verdict, "OK") == 0     ? HEALTH_OK
             : strcmp(verdict, "WARN") == 0 ? HEALTH_WARN
                                            : HEALTH_ERROR;
    json_decref(report);
    return status;
}
