/* cmd/cluster/cluster_stop.c - see cluster_stop.h. */
#include "cmd/cluster/cluster_stop.h"

#include <stdio.h>
#include <string.h>

#include "base/daemon.h"
#include "base/release.h"
#include "cluster/drives/stop.h"
#include "cmd/cluster/cluster_wait.h"

enum {
    RETRY_MS = 1000, /* After a no. */
    TELL_MS = 10000  /* A wait says so often what it waits for. */
};

struct asking {
    struct client *client;
    const struct stop_options *options;
    bool accept_down; /* A node that is down already needs no check. */
    bool after_rolls; /* It waits while a roll has the turn. */
    struct stop_inquiry inquiry;
    enum stop_verdict verdict;
    json_t *obstacles;
    int64_t deadline_ms, told_ms;
};

/* Asked before the obstacles, which cost a survey of the drives. */
static int require_no_roll(struct client *client)
{
    json_t *rebuild = NULL;
    int rc = client_call(client, "GET", "/rebuild", NULL, &rebuild);
    json_int_t node = number_of(rebuild, "roll");

    json_decref(rebuild);
    return node ? error_set(&client->err, -E_CONFLICT, "another roll has the turn, at node %lld", node) : rc;
}

/* What cannot be found out is a no. Fails only for a node that does not exist. */
static int ask_once(struct asking *a)
{
    json_decref(a->obstacles);
    a->obstacles = NULL;

    int rc = a->after_rolls ? require_no_roll(a->client) : 0;
    if (rc == 0)
        rc = client_call(a->client, "GET", "/cluster/stop-obstacles",
                         stop_inquiry_request(&a->inquiry, daemon_now_ms()), &a->obstacles);
    if (rc == -ENOENT)
        return rc;
    if (rc) {
        a->obstacles = stop_obstacles_new(a->inquiry.node);
        stop_add(a->obstacles, "causes", "%s", a->client->err.text);
    }
    if (a->accept_down && flag_of(a->obstacles, "down"))
        a->verdict = STOP_YES;
    else
        a->verdict = stop_inquiry_judge(&a->inquiry, a->obstacles, daemon_now_ms());
    return 0;
}

/* All that stands against a stop, to json_decref(). */
static json_t *causes_of(const struct asking *a)
{
    json_t *causes = json_array();

    if (a->verdict == STOP_YES)
        return causes;
    if (a->verdict == STOP_NEVER)
        json_array_extend(causes, json_object_get(a->obstacles, "outage"));
    json_array_extend(causes, json_object_get(a->obstacles, "causes"));
    if (a->verdict == STOP_CHECKING)
        json_array_extend(causes, json_object_get(a->obstacles, "checking"));
    return causes;
}

static void print_lines(FILE *out, const char *before, const json_t *lines)
{
    for (size_t i = 0; i < json_array_size(lines); i++)
        fprintf(out, "%s%s\n", before, json_string_value(json_array_get(lines, i)));
}

static void tell_wait(struct asking *a)
{
    if (daemon_now_ms() - a->told_ms < TELL_MS)
        return;
    json_t *causes = causes_of(a);
    print_lines(stderr, "waiting: ", causes);
    json_decref(causes);
    a->told_ms = daemon_now_ms();
}

static int inquire(struct asking *a)
{
    int rc;

    a->inquiry.since_ms = daemon_now_ms();
    while ((rc = ask_once(a)) == 0 && wait_goes_on(a->deadline_ms)) {
        if (a->verdict != STOP_CHECKING && !(a->verdict == STOP_NO && a->options->wait))
            break;
        if (a->options->wait)
            tell_wait(a);
        wait_pause(a->verdict == STOP_NO ? RETRY_MS : STOP_POLL_MS);
    }
    return rc;
}

static struct asking asking_of(struct client *client, const struct stop_options *options)
{
    int64_t wait_ms = (int64_t)(options->timeout_s ? options->timeout_s : STOP_TIMEOUT_S) * 1000;

    return (struct asking){
        .client = client,
        .options = options,
        .inquiry = {.node = (uint32_t)options->node, .allow_outage = options->allow_outage},
        .deadline_ms = daemon_now_ms() + (options->wait ? wait_ms : STOP_ANSWER_MS),
        .told_ms = daemon_now_ms() - TELL_MS};
}

static void print_verdict(FILE *out, const struct asking *a)
{
    json_int_t node = number_of(a->obstacles, "node");
    json_t *causes = causes_of(a);
    char name[32] = "this node";

    if (node)
        snprintf(name, sizeof name, "node %lld", node);
    if (a->verdict == STOP_YES) {
        fprintf(out, "yes: %s can stop\n", name);
        print_lines(out, "WARNING: outage: ", json_object_get(a->obstacles, "outage"));
    } else {
        fprintf(out, "no: %s %s\n", name,
                a->verdict == STOP_NEVER ? "cannot stop without an outage" : "must not stop now");
        print_lines(out, "  ", causes);
    }
    if (a->verdict == STOP_NEVER)
        fputs("Waiting does not help. Accept the outage with --allow-outage.\n", out);
    if (a->verdict == STOP_CHECKING && !a->options->wait)
        fputs("The check takes longer. Run it with --wait.\n", out);
    json_decref(causes);
}

static void print_verdict_json(const struct asking *a)
{
    json_t *node = json_object_get(a->obstacles, "node");
    json_t *answer = json_pack("{s:O?, s:b, s:o, s:O?}", "node", json_integer_value(node) ? node : NULL, "ok",
                               a->verdict == STOP_YES, "causes", causes_of(a), "outage",
                               json_object_get(a->obstacles, "outage"));

    print_json(answer);
    json_decref(answer);
}

/* A yes leads to a restart into this program, which nodes before the previous release would refuse. */
static void check_releases(struct asking *a)
{
    json_t *status = NULL, *node;
    struct error err;
    char who[32];
    size_t i;

    client_call(a->client, "GET", "/cluster/status", NULL, &status);
    json_array_foreach(json_object_get(status, "nodes"), i, node) {
        const char *version = string_of(node, "version");

        snprintf(who, sizeof who, "node %lld", number_of(node, "id"));
        if (version[0] && release_admit(0, release_parse(version), who, &err) != 0) {
            stop_add(a->obstacles, "causes", "%s", err.text);
            a->verdict = STOP_NO;
            break;
        }
    }
    json_decref(status);
}

int cluster_run_ok_to_stop(int argc, char **argv)
{
    struct stop_options o = {0};
    const struct cli_option options[] = {
        {"node", CLI_U64, "N", "the node to stop (default: the local one)", &o.node, 1, UINT32_MAX},
        {"wait", CLI_BOOL, NULL, "wait until the answer is yes", &o.wait, 0, 0},
        {"timeout", CLI_SECONDS, "TIME", "limit of --wait (default: 1h)", &o.timeout_s, 1,
         STOP_TIMEOUT_MAX_S},
        {"allow-outage", CLI_BOOL, NULL, "accept an outage that no wait avoids, as on a single machine",
         &o.allow_outage, 0, 0},
        CLI_END};
    struct client c = {{"ringstack cluster ok-to-stop",
                        "Tell whether a node can stop with all data readable and etcd in "
                        "quorum. Exits with 0 for yes and 1 for no.",
                        NULL, 0, 0, options},
                       .has_json = true};
    int nodes = 0;

    for (int i = 1; i < argc; i++)
        nodes += strncmp(argv[i], "--node", strlen("--node")) == 0;
    if (nodes > 1) /* A yes for the last would be taken for a yes for all. */
        return cli_usage(&c.command, "--node may be given once: stop one node at a time");
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (o.timeout_s && !o.wait)
        return cli_usage(&c.command, "--timeout needs --wait");

    struct asking a = asking_of(&c, &o);
    if (inquire(&a) != 0)
        return cli_usage(&c.command, "%s", c.err.text);
    if (a.verdict == STOP_YES)
        check_releases(&a);
    if (c.json)
        print_verdict_json(&a);
    else
        print_verdict(stdout, &a);
    json_decref(a.obstacles);
    return a.verdict != STOP_YES;
}

bool cluster_stop_is_outage(struct client *client, const struct stop_options *options)
{
    struct asking a = asking_of(client, options);

    a.inquiry.since_ms = daemon_now_ms();
    bool outage = ask_once(&a) == 0 && a.verdict == STOP_NEVER;
    if (outage)
        print_verdict(stderr, &a);
    json_decref(a.obstacles);
    return outage;
}

bool cluster_await_stop(struct client *client, const struct stop_options *options)
{
    struct asking a = asking_of(client, options);
    int rc = inquire(&a);

    if (rc)
        client_failed(client);
    else if (a.verdict != STOP_YES)
        print_verdict(stderr, &a);
    json_decref(a.obstacles);
    return rc == 0 && a.verdict == STOP_YES;
}

/* --- Maintenance. --- */

static int take_turn(struct asking *a, json_t **ret_answer)
{
    json_t *request =
        json_pack("{s:b, s:I, s:O, s:o*}", "on", true, "node", (json_int_t)a->options->node, "checked_with",
                  json_object_get(a->obstacles, "maintenance"), "roll", flag_if_set(a->options->roll));
    int rc = client_call(a->client, "POST", "/rebuild/maintenance", request, ret_answer);

    if (rc == 0)
        json_object_del(*ret_answer, "checked");
    return rc;
}

json_t *cluster_begin_maintenance(struct client *client, const struct stop_options *options)
{
    struct asking a = asking_of(client, options);
    json_t *answer = NULL;
    int rc;

    a.accept_down = !options->roll;
    a.after_rolls = options->roll;
    while ((rc = inquire(&a)) == 0 && a.verdict == STOP_YES && !wait_signal() &&
           (rc = take_turn(&a, &answer)) == -E_CONFLICT && options->wait && wait_goes_on(a.deadline_ms))
        wait_pause((int64_t)(options->node % 8 + 1) *
                   STOP_POLL_MS); /* Two that both stepped back do not meet again. */
    if (rc) {
        client_failed(client);
    } else if (a.verdict == STOP_YES) {
        print_lines(stderr, "WARNING: outage: ", json_object_get(a.obstacles, "outage"));
    } else {
        print_verdict(stderr, &a);
        if (!options->roll)
            fprintf(stderr, "%s: refused; use --wait, or --force to begin regardless\n",
                    client->command.name);
    }
    json_decref(a.obstacles);
    return answer;
}
