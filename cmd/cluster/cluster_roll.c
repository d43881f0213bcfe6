/* See cluster_roll.h. A failure undoes nothing: the machine may be half patched, or about to go down. */
#include "cmd/cluster/cluster_roll.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "base/shell_quote.h"
#include "base/text.h"
#include "cluster/member_text.h"
#include "cmd/cluster/cluster_hosts.h"
#include "cmd/cluster/cluster_stop.h"
#include "cmd/cluster/cluster_wait.h"
#include "cmd/cluster/roll_command.h"
#include "cmd/node/cloud_roll.h"

enum {
    SETTLE_S = 90, /* `shutdown -r` goes down after a minute. */
    POLL_MS = 500
};

struct machine {
    json_int_t node, turn;
    bool local, compute;
    char id[24], address[TOKEN_ADDRESS_MAX];
    struct roll_command command;
    const char *reopen;    /* The host, if its drain is this roll's. */
    bool marked, ran, cut; /* It is in maintenance; its command has begun; and has ended as in a reboot. */
};

struct roll {
    struct client client;
    bool reboot, allow_outage, drained;
    uint64_t timeout_s, settle_s;
    struct cli_list named;
    char **words;
    struct machine *machines;
    size_t count;
    struct arena arena;
};

#define fail(r, ...) error_set(&(r)->client.err, -EINVAL, __VA_ARGS__)

static const json_t *entry_of(const json_t *answer, const char *list, const char *key, json_int_t number)
{
    const json_t *entries = json_object_get(answer, list);

    for (size_t i = 0; i < json_array_size(entries); i++)
        if (number_of(json_array_get(entries, i), key) == number)
            return json_array_get(entries, i);
    return NULL;
}

static int require_all_ready(struct roll *r, const json_t *status)
{
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(status, "nodes"), i, node)
        if (!flag_of(node, "ready"))
            return fail(r, "node %lld is %s", number_of(node, "id"),
                        flag_of(node, "up") ? "starting or stopping" : "down");
    return 0;
}

static struct stop_options stop_of(const struct roll *r, const struct machine *m)
{
    return (struct stop_options){.node = (uint64_t)m->node,
                                 .wait = true,
                                 .allow_outage = r->allow_outage,
                                 .roll = true,
                                 .timeout_s = r->timeout_s};
}

/* --- Before anything is touched. --- */

static int add_machine(struct roll *r, const json_t *status, const json_t *node)
{
    struct machine *m = &r->machines[r->count++];
    const json_t *role;
    size_t i;

    m->node = number_of(node, "id");
    m->local = m->node == number_of(status, "node");
    json_array_foreach(json_object_get(node, "roles"), i, role)
        m->compute |= strcmp(json_string_value(role), "compute") == 0;
    snprintf(m->id, sizeof m->id, "%lld", m->node);
    member_host(string_of(node, "address"), m->address);
    m->command = (struct roll_command){.host = m->address, .node = m->id};
    if (!(m->local && r->count == 1) && !roll_command_names_machine(r->words, r->client.operands))
        return fail(r, "the command runs on this machine, and has neither {host} nor {node} to tell it "
                       "which machine is meant");
    return roll_command_prepare(&m->command, r->words, r->client.operands, &r->arena, &r->client.err);
}

/* In the order of --node, and the local machine last. */
static int choose(struct roll *r, const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes"), *local = NULL;
    size_t count = r->named.count ? r->named.count : json_array_size(nodes);
    int rc = (r->machines = arena_array(&r->arena, struct machine, count)) ? 0 : fail(r, "no memory");

    for (size_t i = 0; rc == 0 && i < count; i++) {
        const json_t *node = json_array_get(nodes, i);
        uint64_t id;

        if (r->named.count && (!slice_u64(slice_str(r->named.value[i]), &id) ||
                               !(node = entry_of(status, "nodes", "id", (json_int_t)id))))
            return fail(r, "there is no node '%.40s'", r->named.value[i]);
        bool twice = node == local;
        for (size_t k = 0; k < r->count; k++)
            twice |= r->machines[k].node == number_of(node, "id");
        if (twice)
            return fail(r, "--node names node %lld twice", number_of(node, "id"));
        if (number_of(node, "id") == number_of(status, "node"))
            local = node;
        else
            rc = add_machine(r, status, node);
    }
    return rc == 0 && local ? add_machine(r, status, local) : rc;
}

static int check_cluster(struct roll *r, const json_t *status)
{
    json_int_t held = number_of(json_object_get(status, "rebuild"), "roll");

    if (!json_object_get(status, "version")) /* A node of release 0.5 cannot hold the turn for a roll. */
        return fail(r, "the running node's release does not support this command; upgrade and restart it");
    if (held)
        return fail(r,
                    "another roll is at node %lld; if that one has stopped, see to the machine and run: "
                    "ringstack cluster maintenance off --node %lld%s",
                    held, held, client_data_option(&r->client));
    int rc = require_all_ready(r, status);
    for (size_t i = 0; rc == 0 && i < r->count; i++) {
        struct stop_options stop = stop_of(r, &r->machines[i]);

        if (cluster_stop_is_outage(&r->client, &stop))
            return fail(r, "no machine was touched");
        if (r->machines[i].compute) /* Only a proxy can drain. */
            rc = client_call(&r->client, "GET", "/hosts", NULL, NULL);
    }
    return rc;
}

/* --- One machine. --- */

/* Only with the turn, because until then a drain may be that of another roll. */
static int drain(struct roll *r, struct machine *m)
{
    json_t *report = NULL;
    int rc = client_call(&r->client, "GET", "/hosts", NULL, &report);
    const json_t *host = entry_of(report, "hosts", "node", m->node);
    const char *name = host ? arena_str(&r->arena, slice_str(string_of(host, "name"))) : NULL;

    if (!json_object_get(host, "drain"))
        m->reopen = name;
    json_decref(report);
    if (!name)
        return rc ? rc : fail(r, "its compute host is not known");
    r->drained = true;
    if (cluster_drain(&r->client, name, r->timeout_s) != 0)
        return fail(r, "its servers have not all moved, or a share has not");
    struct stop_options stop = stop_of(r, m); /* The first answer may be an hour old. */
    return cluster_await_stop(&r->client, &stop) ? 0 : fail(r, "it must not stop");
}

static int require_host_up(struct roll *r, const struct machine *m)
{
    json_t *report = NULL;
    int rc = client_call(&r->client, "GET", "/hosts", NULL, &report);

    if (rc == 0 && strcmp(string_of(entry_of(report, "hosts", "node", m->node), "state"), "up") != 0)
        rc = fail(r, "its compute host is not up");
    json_decref(report);
    return rc;
}

/* -EALREADY: the process from before the command still serves, and a reboot was wanted. */
static int require_back(struct roll *r, const struct machine *m, const json_t *before, const json_t *now)
{
    const json_t *node = entry_of(now, "nodes", "id", m->node), *drive;
    const char *started = string_of(entry_of(before, "nodes", "id", m->node), "started");
    size_t i;

    if (!flag_of(node, "ready"))
        return fail(r, "the node is not back");
    if (r->reboot && strcmp(string_of(node, "started"), started) == 0)
        return error_set(&r->client.err, -EALREADY, "the node has not restarted");
    json_array_foreach(json_object_get(before, "devices"), i, drive) {
        const json_t *same = entry_of(now, "devices", "id", number_of(drive, "id"));

        if (number_of(drive, "node") == m->node && strcmp(string_of(drive, "state"), "in service") == 0 &&
            strcmp(string_of(same, "state"), "in service") != 0)
            return fail(r, "drive %lld is not back in service", number_of(drive, "id"));
    }
    return m->compute ? require_host_up(r, m) : 0;
}

/* A reboot begins after its command has returned. A new start does not prove that it is over, since the upgrade of
 * the package restarts the node too. So nothing counts before the time to settle has passed. */
static int await_return(struct roll *r, const struct machine *m, const json_t *before)
{
    int rc;

    printf("node %s: waiting %llu s for a reboot to begin, and then until the node is ready\n", m->id,
           (unsigned long long)r->settle_s);
    for (int64_t settled_ms = wait_deadline(r->settle_s); wait_goes_on(settled_ms);)
        wait_pause(POLL_MS);
    if (wait_signal())
        return fail(r, "the machine may be about to go down");
    for (int64_t deadline_ms = wait_deadline(r->timeout_s);; wait_pause(POLL_MS)) {
        json_t *now = NULL;

        rc = client_call(&r->client, "GET", "/cluster/status", NULL, &now);
        if (rc == 0)
            rc = require_back(r, m, before, now);
        json_decref(now);
        if (rc == -EALREADY && m->cut) /* As when ssh could not connect. */
            return fail(r, "the command has failed, and the node has not restarted");
        if (rc == 0 || !wait_goes_on(deadline_ms))
            return rc;
    }
}

/* Takes 'request'. The control store may just have been away with the machine. */
static int insist(struct roll *r, const char *path, json_t *request)
{
    int64_t deadline_ms = wait_deadline(r->timeout_s);
    int rc;

    while ((rc = client_call(&r->client, "POST", path, json_incref(request), NULL)) != 0 &&
           wait_goes_on(deadline_ms))
        wait_pause(POLL_MS);
    json_decref(request);
    return rc;
}

static int run_and_reopen(struct roll *r, struct machine *m, const json_t *before)
{
    if (wait_signal())
        return fail(r, "the command was next");
    printf("node %s: running the command\n", m->id);
    m->ran = true;
    int rc = roll_command_run(&m->command, r->timeout_s, &r->client.err);
    m->cut = rc == -E_CLOSED;
    if (m->cut && r->reboot)
        printf("node %s: %s, which a reboot explains\n", m->id, r->client.err.text);
    else if (rc)
        return rc;
    rc = await_return(r, m, before);
    if (rc == 0 && m->reopen)
        rc = insist(r, "/hosts/drain", json_pack("{s:s, s:b}", "host", m->reopen, "on", false));
    if (rc)
        return rc;
    m->reopen = NULL;
    return insist(r, "/rebuild/maintenance",
                  json_pack("{s:b, s:I, s:b}", "on", false, "node", m->node, "roll", true));
}

/* A reboot of this machine ends this process, so its node gets a note of what to undo. */
static int run_here(struct roll *r, struct machine *m, const json_t *before)
{
    int note = roll_note_write(r->client.data, (uint64_t)m->turn, m->reopen, &r->client.err);

    if (note < 0)
        return note;
    printf("node %s is this machine, and the last; if it reboots, its node ends the maintenance%s\n", m->id,
           m->reopen ? " and the drain" : "");
    if (r->drained)
        printf("after such a reboot, run: ringstack cluster spread%s\n", client_data_option(&r->client));
    int rc = run_and_reopen(r, m, before);
    bool goes_down = wait_signal() == SIGTERM || wait_signal() == SIGHUP || (m->cut && !r->reboot);
    if (rc == 0 || !goes_down)
        roll_note_remove(r->client.data);
    else
        printf("node %s undoes the following by itself once it has restarted\n", m->id);
    close(note);
    return rc;
}

static int roll_one(struct roll *r, struct machine *m)
{
    struct stop_options stop = stop_of(r, m);
    json_t *before = NULL;

    printf("node %s: waiting for its turn\n", m->id);
    json_t *turn = cluster_begin_maintenance(&r->client, &stop);
    m->marked = turn != NULL;
    m->turn = number_of(turn, "roll_turn");
    json_decref(turn);
    if (!m->marked)
        return fail(r, "it did not get its turn");
    int rc = m->compute ? drain(r, m) : 0;
    if (rc == 0)
        rc = client_call(&r->client, "GET", "/cluster/status", NULL, &before);
    if (rc == 0) /* ok-to-stop does not miss a machine without drives. */
        rc = require_all_ready(r, before);
    if (rc == 0)
        rc = (m->local ? run_here : run_and_reopen)(r, m, before);
    if (rc == 0)
        printf("node %s: done\n", m->id);
    json_decref(before);
    return rc;
}

/* --- All of them. --- */

static void print_rest(struct roll *r, size_t first)
{
    fprintf(stderr, "  ringstack cluster roll%s%s%s", client_data_option(&r->client),
            r->reboot ? " --reboot" : "", r->allow_outage ? " --allow-outage" : "");
    if (r->timeout_s != STOP_TIMEOUT_S)
        fprintf(stderr, " --timeout %llu", (unsigned long long)r->timeout_s);
    if (r->settle_s != SETTLE_S)
        fprintf(stderr, " --settle %llu", (unsigned long long)r->settle_s);
    for (size_t i = first; i < r->count; i++)
        fprintf(stderr, " --node %s", r->machines[i].id);
    fputs(" --", stderr);
    for (int i = 0; i < r->client.operands; i++)
        fprintf(stderr, " %s", shell_quote(&r->arena, r->words[i]));
    fputc('\n', stderr);
}

static int stop_at(struct roll *r, size_t place)
{
    const struct machine *m = &r->machines[place];
    const char *data = client_data_option(&r->client);

    fprintf(stderr, "%s: %s at node %s: %s\n", r->client.command.name,
            wait_signal() ? "interrupted" : "stopped", m->id, r->client.err.text);
    fprintf(stderr, "Machines done: %zu of %zu. The command %s for node %s.\n", place, r->count,
            m->ran ? "was started" : "has not run", m->id);
    if (m->marked)
        fprintf(stderr, "Node %s stays in maintenance%s. When the machine is in order, undo that:\n", m->id,
                m->reopen ? ", and its host closed to servers" : "");
    if (m->reopen)
        fprintf(stderr, "  ringstack cluster drain %s --undo%s\n", m->reopen, data);
    if (m->marked)
        fprintf(stderr, "  ringstack cluster maintenance off --node %s%s\n", m->id, data);
    fprintf(stderr, "To go on, beginning with node %s:\n", m->id);
    print_rest(r, place);
    if (place + 1 < r->count) {
        fputs("Or without it:\n", stderr);
        print_rest(r, place + 1);
    }
    return 1;
}

static int roll_all(struct roll *r)
{
    json_t *status = NULL;

    if (client_call(&r->client, "GET", "/cluster/status", NULL, &status))
        return client_failed(&r->client);
    int exit_status = choose(r, status) ? cli_usage(&r->client.command, "%s", r->client.err.text) : 0;
    if (exit_status == 0 && check_cluster(r, status))
        exit_status = client_failed(&r->client);
    json_decref(status);
    if (exit_status)
        return exit_status;
    wait_catch_signals();
    for (size_t i = 0; i < r->count; i++)
        if (roll_one(r, &r->machines[i]))
            return stop_at(r, i);
    printf("machines done: %zu of %zu\n", r->count, r->count);
    if (!r->drained || cluster_spread(&r->client, r->timeout_s) == 0)
        return 0;
    fprintf(stderr, "The servers are not spread yet. To go on:\n  ringstack cluster spread%s\n",
            client_data_option(&r->client));
    return 1;
}

int cluster_run_roll(int argc, char **argv)
{
    struct roll r = {.timeout_s = STOP_TIMEOUT_S, .settle_s = SETTLE_S, .words = argv + 1};
    const struct cli_option options[] = {
        {"reboot", CLI_BOOL, NULL, "the command reboots the machine: wait for a new start of its node",
         &r.reboot, 0, 0},
        {"node", CLI_LIST, "N", "take only this node; may be repeated (default: all)", &r.named, 0, 0},
        {"timeout", CLI_SECONDS, "TIME", "limit of each step (default: 1h)", &r.timeout_s, 1,
         STOP_TIMEOUT_MAX_S},
        {"settle", CLI_SECONDS, "TIME",
         "time after the command in which a reboot may still begin (default: 90s)", &r.settle_s, 1,
         STOP_TIMEOUT_MAX_S},
        {"allow-outage", CLI_BOOL, NULL, "accept an outage that no wait avoids, as on a single machine",
         &r.allow_outage, 0, 0},
        CLI_END};
    int dashes = 1;

    r.client.command = (struct cli_command){
        "ringstack cluster roll",
        "Run a command here for each machine in turn, while that machine is drained and in maintenance. "
        "{host} and {node} stand for its address and its node id.",
        "-- COMMAND [ARGUMENT]...",
        1,
        UINT32_MAX,
        options};
    while (dashes < argc && strcmp(argv[dashes], "--") != 0)
        dashes++;
    int status = client_parse(&r.client, argc, argv);
    if (status >= 0)
        return status;
    if (r.client.operands != argc - dashes - 1) /* Else its options would be taken for those of the roll. */
        return cli_usage(&r.client.command, "put the whole command after '--'");
    setvbuf(stdout, NULL, _IOLBF, 0); /* In order with the command's output, and out before a reboot. */
    client_pin_node(&r.client);
    arena_init(&r.arena, ARENA_LIMIT_DEFAULT);
    status = roll_all(&r);
    arena_done(&r.arena);
    return status;
}
