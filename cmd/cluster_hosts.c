/* See cluster_hosts.h. */
#include "cmd/cluster_hosts.h"

#include <stdio.h>

#include "base/typed.h"
#include "cmd/client.h"

/* By id, because a server's name may hold a terminal's control characters. */
static void print_held(FILE *out, const json_t *servers)
{
    for (size_t i = 0; i < json_array_size(servers); i++)
        fprintf(out, "  server %s stays: %s\n", string_of(json_array_get(servers, i), "id"),
                string_of(json_array_get(servers, i), "why"));
}

static void print_hosts(const json_t *report)
{
    const json_t *hosts = json_object_get(report, "hosts");

    printf("automatic restart: %s\n", flag_of(report, "auto_restart") ? "on" : "off");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        printf("%s: %s%s, servers: %lld\n", string_of(host, "name"), string_of(host, "state"),
               flag_of(host, "disabled") ? ", disabled" : "", number_of(host, "servers"));
        if (!flag_of(host, "fencing"))
            puts("  not covered: fencing needs three live compute hosts of release 0.3 or later");
        if (number_of(host, "shortfall_mib"))
            printf("  the others have no room for %lld MiB of its servers\n",
                   number_of(host, "shortfall_mib"));
        print_held(stdout, json_object_get(host, "stranded"));
    }
}

int cluster_run_auto_restart(int argc, char **argv)
{
    struct client c = {{"ringstack cluster auto-restart",
                        "Show or set whether the servers of a dead compute host restart on the others.",
                        "[on | off]", 0, 1, NULL},
                       .has_json = true};
    int status = client_parse(&c, argc, argv);
    bool on;

    if (status >= 0)
        return status;
    if (c.operands == 0)
        return client_run(&c, "GET", "/hosts", NULL, print_hosts);
    if (!typed_bool(argv[1], &on))
        return cli_usage(&c.command, "give 'on' or 'off'");
    return client_run(&c, "POST", "/hosts/auto-restart", json_pack("{s:b}", "on", on), print_hosts);
}
