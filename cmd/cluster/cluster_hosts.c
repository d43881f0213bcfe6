/* See cluster_hosts.h. */
#include "cmd/cluster/cluster_hosts.h"

#include <stdio.h>
#include <string.h>

#include "base/typed.h"
#include "cmd/cluster/cluster_wait.h"

enum { DRAIN_POLL_MS = 1000, DRAIN_TIMEOUT_S = 24 * 3600 };

/* By id, because a server's name may hold a terminal's control characters. */
static void print_held(FILE *out, const json_t *servers)
{
    for (size_t i = 0; i < json_array_size(servers); i++)
        fprintf(out, "  server %s stays: %s\n", string_of(json_array_get(servers, i), "id"),
                string_of(json_array_get(servers, i), "why"));
}

static void print_blocked(FILE *out, const json_t *drain)
{
    print_held(out, json_object_get(drain, "blocked"));
    if (string_of(drain, "shares_blocked")[0])
        fprintf(out, "  shares stay: %s\n", string_of(drain, "shares_blocked"));
}

static void print_hosts(const json_t *report)
{
    const json_t *hosts = json_object_get(report, "hosts");

    printf("automatic restart: %s\n", flag_of(report, "auto_restart") ? "on" : "off");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        printf("%s: %s%s, servers: %lld\n", string_of(host, "name"), string_of(host, "state"),
               flag_of(host, "disabled") ? ", disabled" : "", number_of(host, "servers"));
        if (number_of(host, "shares"))
            printf("  shares: %lld\n", number_of(host, "shares"));
        if (!flag_of(host, "fencing"))
            puts("  not covered: fencing needs three compute hosts, two of them up");
        if (number_of(host, "shortfall_mib"))
            printf("  the others have no room for %lld MiB of its servers\n",
                   number_of(host, "shortfall_mib"));
        print_held(stdout, json_object_get(host, "stranded"));
        const json_t *drain = json_object_get(host, "drain");
        if (drain)
            printf("  drain: %lld of %lld servers moved\n",
                   number_of(drain, "total") - number_of(drain, "left"), number_of(drain, "total"));
        print_blocked(stdout, drain);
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

static const json_t *host_of(const json_t *report, const char *name)
{
    const json_t *hosts = json_object_get(report, "hosts");

    for (size_t i = 0; i < json_array_size(hosts); i++)
        if (strcmp(string_of(json_array_get(hosts, i), "name"), name) == 0)
            return json_array_get(hosts, i);
    return NULL;
}

struct progress { /* As last printed. */
    json_int_t left, shares;
    bool fenced;
};

/* The exit status, or -1 while servers or shares are still moving. */
static int judge_drain(const struct client *c, const json_t *host, const char *name, struct progress *shown)
{
    const json_t *drain = json_object_get(host, "drain");
    json_int_t left = number_of(drain, "left"), total = number_of(drain, "total");
    json_int_t shares = number_of(host, "shares");

    if (!drain) {
        fprintf(stderr, "%s: the drain of %s was undone\n", c->command.name, name);
        return 1;
    }
    bool fenced = strcmp(string_of(host, "state"), "fenced") == 0;
    if (fenced && !shown->fenced && left)
        fprintf(stderr, "%s: %s has failed, so its remaining servers can only restart elsewhere\n",
                c->command.name, name);
    if (left != shown->left && !c->json)
        printf("%s: %lld of %lld servers moved\n", name, total - left, total);
    if (shares != shown->shares && !c->json)
        printf("%s: shares left: %lld\n", name, shares);
    if (shown->left < 0 && flag_of(drain, "moving") && !c->json) /* The others may take hours. */
        print_blocked(stdout, drain);
    fflush(stdout);
    *shown = (struct progress){left, shares, fenced};
    if (flag_of(drain, "moving"))
        return -1;
    if (left || shares) {
        print_blocked(stderr, drain);
        fprintf(stderr, "%s: %s is not empty, and stays closed to new servers\n", c->command.name, name);
    }
    return left || shares;
}

int cluster_drain(struct client *c, const char *name, uint64_t timeout_s)
{
    int64_t deadline_ms = wait_deadline(timeout_s);
    struct progress shown = {.left = -1};

    if (client_call(c, "POST", "/hosts/drain", json_pack("{s:s, s:b}", "host", name, "on", true), NULL))
        return client_failed(c);
    while (wait_goes_on(deadline_ms)) {
        json_t *report = NULL;
        if (client_call(c, "GET", "/hosts", NULL, &report))
            return client_failed(c);
        int status = judge_drain(c, host_of(report, name), name, &shown);
        if (status >= 0 && c->json)
            print_json(report);
        json_decref(report);
        if (status >= 0)
            return status;
        wait_pause(DRAIN_POLL_MS);
    }
    fprintf(stderr, "%s: %s is not empty yet; the drain goes on\n", c->command.name, name);
    return 1;
}

int cluster_run_drain(int argc, char **argv)
{
    bool undo = false, detach = false;
    uint64_t timeout_s = 0;
    const struct cli_option options[] = {
        {"undo", CLI_BOOL, NULL, "begin no more migrations, and accept new servers again", &undo, 0, 0},
        {"detach", CLI_BOOL, NULL, "do not wait until the host is empty", &detach, 0, 0},
        {"timeout", CLI_SECONDS, "TIME", "limit of the wait (default: 24h)", &timeout_s, 1, DRAIN_TIMEOUT_S},
        CLI_END};
    struct client c = {{"ringstack cluster drain",
                        "Move all shares and servers off a compute host and keep new ones away. Without "
                        "HOST, list the hosts.",
                        "[HOST]", 0, 1, options},
                       .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (c.operands == 0 && (undo || detach || timeout_s))
        return cli_usage(&c.command, "name the host");
    if (c.operands == 0)
        return client_run(&c, "GET", "/hosts", NULL, print_hosts);
    if (timeout_s && (undo || detach))
        return cli_usage(&c.command, "--timeout does not go with --undo or --detach");
    if (undo || detach)
        return client_run(&c, "POST", "/hosts/drain", json_pack("{s:s, s:b}", "host", argv[1], "on", !undo),
                          print_hosts);
    status = cluster_drain(&c, argv[1], timeout_s ? timeout_s : DRAIN_TIMEOUT_S);
    if (status == 0 && !c.json)
        printf("%s is empty; reopen it with: ringstack cluster drain %s --undo%s\n", argv[1], argv[1],
               client_data_option(&c));
    return status;
}

int cluster_spread(struct client *c, uint64_t timeout_s)
{
    for (int64_t end_ms = wait_deadline(timeout_s); wait_goes_on(end_ms);) {
        json_t *answer = NULL;
        if (client_call(c, "POST", "/hosts/spread", NULL, &answer))
            return client_failed(c);
        const json_t *move = json_object_get(answer, "began");
        bool even = flag_of(answer, "even");
        if (move)
            printf("server %s migrates from %s to %s\n", string_of(move, "server"), string_of(move, "from"),
                   string_of(move, "to"));
        fflush(stdout);
        json_decref(answer);
        if (even) {
            puts("no further server can move to an emptier host");
            return client_run(c, "GET", "/hosts", NULL, print_hosts);
        }
        wait_pause(DRAIN_POLL_MS);
    }
    fprintf(stderr, "%s: %s; a migration that has begun goes on\n", c->command.name,
            wait_signal() ? "interrupted" : "the time is up");
    return 1;
}

int cluster_run_spread(int argc, char **argv)
{
    uint64_t timeout_s = DRAIN_TIMEOUT_S;
    const struct cli_option options[] = {{"timeout", CLI_SECONDS, "TIME",
                                          "begin no migration after this time (default: 24h)", &timeout_s, 1,
                                          DRAIN_TIMEOUT_S},
                                         CLI_END};
    struct client c = {{"ringstack cluster spread",
                        "Migrate running and paused servers until the hosts are about equally full.", NULL, 0,
                        0, options},
                       .has_json = false};
    int status = client_parse(&c, argc, argv);

    return status >= 0 ? status : cluster_spread(&c, timeout_s);
}
