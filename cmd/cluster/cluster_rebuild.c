/* cmd/cluster/cluster_rebuild.c - `ringstack cluster auto-rebuild` and `cluster maintenance`. */
#include "cmd/cluster/cluster_rebuild.h"

#include <stdio.h>
#include <string.h>

#include "base/typed.h"
#include "cmd/client.h"
#include "cmd/cluster/cluster_stop.h"
#include "cluster/drives/rebuild.h"

static void print_ids(const json_t *ids)
{
    for (size_t i = 0; i < json_array_size(ids); i++)
        printf("%s %lld", i ? "," : "", json_integer_value(json_array_get(ids, i)));
}

static void print_outage(const json_t *ring)
{
    const char *name = json_string_value(json_object_get(ring, "name"));
    const json_t *out = json_object_get(ring, "out"), *held_back = json_object_get(ring, "held_back");

    if (json_array_size(out)) {
        printf("%s: marked out: drives", name);
        print_ids(out);
        putchar('\n');
    }
    if (json_array_size(held_back)) {
        printf("WARNING: %s: not rebuilding drives", name);
        print_ids(held_back);
        printf(": %s\n", json_string_value(json_object_get(ring, "why")));
    }
}

void cluster_print_rebuild(const json_t *rebuild)
{
    const json_t *maintenance = json_object_get(rebuild, "maintenance"),
                 *rings = json_object_get(rebuild, "rings");
    json_int_t after = number_of(rebuild, "after_seconds");

    if (!rebuild)
        return;
    if (after)
        printf("automatic rebuild: after %lld s, while at most one host or %lld%% of the drives are down\n",
               after, number_of(rebuild, "max_percent"));
    else
        puts("automatic rebuild: off");
    for (size_t i = 0; i < json_array_size(maintenance); i++) {
        json_int_t node = json_integer_value(json_array_get(maintenance, i));

        if (node)
            printf("MAINTENANCE of node %lld; end it with: ringstack cluster maintenance off --node %lld\n",
                   node, node);
        else
            puts("MAINTENANCE of the whole cluster; end it with: ringstack cluster maintenance off");
    }
    for (size_t i = 0; i < json_array_size(rings); i++)
        print_outage(json_array_get(rings, i));
}

int cluster_run_auto_rebuild(int argc, char **argv)
{
    const char *after = NULL;
    uint64_t seconds = 0, percent = UINT64_MAX;
    const struct cli_option options[] = {
        {"after", CLI_STRING, "TIME", "time that a drive may be down, or 'never' (initially: 10m)", &after, 0,
         0},
        {"max-percent", CLI_U64, "N",
         "do not start while more than one host and N% of the drives are down (initially: 40)", &percent, 0,
         100},
        CLI_END};
    struct client c = {{"ringstack cluster auto-rebuild",
                        "Show or set when the data of drives that stay down is rebuilt on the others.", NULL,
                        0, 0, options},
                       .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (after && strcmp(after, "never") != 0 &&
        (!typed_seconds(after, &seconds) || seconds == 0 || seconds > REBUILD_AFTER_MAX_S))
        return cli_usage(&c.command,
                         "--after takes a duration such as 10m, from 1 to %d seconds, or 'never', not '%s'",
                         REBUILD_AFTER_MAX_S, after);
    if (!after && percent == UINT64_MAX)
        return client_run(&c, "GET", "/rebuild", NULL, cluster_print_rebuild);
    return client_run(&c, "POST", "/rebuild/set",
                      json_pack("{s:o*, s:o*}", "after_seconds",
                                after ? json_integer((json_int_t)seconds) : NULL, "max_percent",
                                percent == UINT64_MAX ? NULL : json_integer((json_int_t)percent)),
                      cluster_print_rebuild);
}

int cluster_run_maintenance(int argc, char **argv)
{
    struct stop_options o = {.allow_outage = true};
    bool force = false;
    const struct cli_option options[] = {
        {"node", CLI_U64, "N", "select one node (default: all)", &o.node, 1, UINT32_MAX},
        {"wait", CLI_BOOL, NULL, "wait until the node can stop, instead of refusing", &o.wait, 0, 0},
        {"timeout", CLI_SECONDS, "TIME", "limit of --wait (default: 1h)", &o.timeout_s, 1,
         STOP_TIMEOUT_MAX_S},
        {"force", CLI_BOOL, NULL, "begin although the node cannot stop safely", &force, 0, 0},
        CLI_END};
    struct client c = {
        {"ringstack cluster maintenance",
         "Suspend the automatic rebuild during planned downtime. For one node, first check that it can stop.",
         "[on | off]", 0, 1, options},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    bool on = c.operands == 1 && strcmp(argv[1], "on") == 0;
    if (o.wait && (!on || o.node == 0 || force))
        return cli_usage(&c.command, "--wait goes with 'on --node N', and not with --force");
    if (o.timeout_s && !o.wait)
        return cli_usage(&c.command, "--timeout needs --wait");
    if (c.operands == 0 && o.node == 0)
        return client_run(&c, "GET", "/rebuild", NULL, cluster_print_rebuild);
    if (!on && (c.operands == 0 || strcmp(argv[1], "off") != 0))
        return cli_usage(&c.command, "give 'on' or 'off'");
    if (!on || o.node == 0 || force)
        return client_run(&c, "POST", "/rebuild/maintenance",
                          json_pack("{s:b, s:b, s:o*}", "on", on, "force", force, "node",
                                    o.node ? json_integer((json_int_t)o.node) : NULL),
                          cluster_print_rebuild);

    json_t *answer = cluster_begin_maintenance(&c, &o);
    if (!answer)
        return 1;
    (c.json ? print_json : cluster_print_rebuild)(answer);
    json_decref(answer);
    return 0;
}
