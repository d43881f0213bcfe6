/* cmd/cluster/cluster_shutdown.c - see cluster_shutdown.h. A battery does not wait, so no failure keeps the other machines on. */
#include "cmd/cluster/cluster_shutdown.h"

#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/daemon.h"
#include "cmd/client.h"

enum { GUESTS_S = 300, GUESTS_S_MAX = 3600, FORCE_S = 20 };

static bool is_any_busy(const json_t *answer)
{
    const json_t *nodes = json_object_get(answer, "nodes");

    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (flag_of(json_array_get(nodes, i), "busy"))
            return true;
    return false;
}

/* Prints the nodes that are not done, and returns whether there are none. */
static bool all_done(const struct client *c, const json_t *answer, const char *failure)
{
    const json_t *nodes = json_object_get(answer, "nodes");
    bool done = true;

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        const char *why = flag_of(node, "busy") ? "the time is up" : string_of(node, "error");

        if (why[0])
            fprintf(stderr, "%s: node %lld %s: %s\n", c->command.name, number_of(node, "id"), failure, why);
        done &= !why[0];
    }
    return done;
}

/* Returns the last answer, or NULL. Once a host has begun, a proxy that restarts must not end the command. */
static json_t *stop_guests(struct client *c, uint64_t timeout_s, bool force)
{
    int64_t end_ms = daemon_now_ms() + (int64_t)timeout_s * 1000;
    json_t *last = NULL;

    for (;;) {
        json_t *request = json_pack("{s:b}", "force", force), *answer = NULL;

        if (client_call(c, "POST", "/cluster/stop-guests", request, &answer) == 0) {
            json_decref(last);
            last = answer;
        }
        if (!is_any_busy(last) || daemon_now_ms() >= end_ms)
            return last;
        nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
    }
}

/* While the drives still serve, so that no guest outlives its disks. */
static void power_guests_off(struct client *c)
{
    puts("powering the remaining guests off");
    fflush(stdout);
    json_t *answer = stop_guests(c, FORCE_S, true);
    all_done(c, answer, "may still have guests");
    json_decref(answer);
}

/* The hosts go on shutting their guests down, and nothing switches the machines off. */
static void on_interrupt(int number)
{
    static const char text[] = "ringstack cluster shutdown: interrupted; run the command again, or run "
                               "'systemctl restart ringstack' on each compute host to start its servers\n";

    if (write(STDERR_FILENO, text, sizeof text - 1) < 0)
        _exit(1);
    signal(number, SIG_DFL);
    raise(number);
}

int cluster_run_shutdown(int argc, char **argv)
{
    uint64_t timeout_s = GUESTS_S;
    bool yes = false;
    const struct cli_option options[] = {
        {"yes", CLI_BOOL, NULL, "confirm that every machine of the cluster is to be switched off", &yes, 0,
         0},
        {"timeout", CLI_SECONDS, "TIME", "power off the guests that have not shut down by then (default: 5m)",
         &timeout_s, 1, GUESTS_S_MAX},
        CLI_END};
    struct client c = {{"ringstack cluster shutdown",
                        "Shut all guests down, then power every machine off. Everything returns at power-on.",
                        NULL, 0, 0, options},
                       .has_json = false};
    json_t *answer = NULL;
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (!yes)
        return cli_usage(&c.command, "this switches every machine off; confirm with --yes");
    if (signal(SIGINT, SIG_IGN) != SIG_IGN)
        signal(SIGINT, on_interrupt);
    puts("shutting the guests down");
    fflush(stdout);
    answer = stop_guests(&c, timeout_s, false);
    if (!answer)
        return client_failed(&c);
    bool done = all_done(&c, answer, "has not shut all guests down");
    if (is_any_busy(answer))
        power_guests_off(&c);
    json_decref(answer);
    puts("powering the machines off");
    fflush(stdout);
    if (client_call(&c, "POST", "/cluster/power-off", NULL, &answer))
        return client_failed(&c);
    done &= all_done(&c, answer, "was not switched off");
    json_decref(answer);
    return !done;
}
