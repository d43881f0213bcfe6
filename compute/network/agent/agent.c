/* compute/network/agent/agent.c - see agent.h. One task works in rounds:
 *
 *     records changed, or it is time --> want_new() --> maker_run() on a worker --> status of ports, metadata listeners --> whoever waits is woken
 *
 * What changes during a round is the next one's, all at once. A round that failed is repeated, and does not hold up what did not fail. */
#include "compute/network/agent/agent.h"

#include <limits.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/attention.h"
#include "base/counter.h"
#include "base/log.h"
#include "compute/network/agent/announce.h"
#include "compute/network/agent/claim.h"
#include "compute/network/agent/gate.h"
#include "compute/network/agent/gateways.h"
#include "compute/network/agent/interest.h"
#include "compute/network/agent/private.h"
#include "compute/network/agent/server.h"
#include "compute/network/agent/space.h"
#include "compute/network/agent/stand_in.h"
#include "compute/network/agent/vpn.h"
#include "compute/network/handover.h"

COUNTER(network_rounds, "Times that the network agent compared this host with the records.");
COUNTER(network_failures, "Rounds of the network agent in which something could not be made.");

enum { SHARE = 4, LOOK_S = 10, RETRY_MS = 1000, WATCH_MS = 100, DRAW_ROUNDS = 30 /* After so many it looks at what is there, changed or not. */ };

const struct network_stand_in *network_stand_in;

/* --- Rounds. --- */

static const struct want_space *space_of(const struct want *want, enum want_type type, const char *id)
{
    const struct want_space *s = want->spaces;

    while (s && !(s->type == type && strcmp(s->id, id) == 0))
        s = s->next;
    return s;
}

bool network_port_made(const struct network_agent *a, const struct want_port *port)
{
    const struct want_space *space = space_of(a->want, port->tap.name[0] ? WANT_DHCP : WANT_ROUTER, port->where);
    return a->want->spaces->rc == 0 && (space == NULL || space->rc == 0);
}

bool network_port_works(const struct network_agent *a, const struct want_port *port)
{
    if (!network_port_made(a, port) || (port->link && port->link->failed))
        return false;
    return !port->remote || (port->uplink && !port->uplink->failed);
}

struct tap_request {                   /* On the stack of the task that waits for it. */
    struct tap_request *next;
    const char         *name;
    bool                multi_queue;
};

static void apply_tap_requests(struct network_agent *a, struct want *want)
{
    for (const struct tap_request *r = a->tap_requests; r; r = r->next)
        for (struct want_link *l = want->spaces->links; l; l = l->next)
            if (strcmp(l->name, r->name) == 0) {
                l->set_mode = true;
                l->multi_queue = r->multi_queue;
            }
    for (struct made *m = a->maker.made; m && a->tap_requests; m = m->next)
        if (m->type == WANT_MAIN)
            m->links = 0;              /* The change is no repair. */
}

WAITS static int round_once(struct network_agent *a)
{
    struct want_options options = { .mirror = a->mirror, .host = a->options.host, .netns = a->options.netns, .tunnel_ip = a->options.tunnel_ip,
                                    .physical = a->options.physical, .directory = a->options.directory, .nat = a->options.nat,
                                    .fenced = a->fenced, .site = *a->site };
    uint64_t            generation = a->mirror->generation, released = handover_awaited(a->mirror, a->options.host);
    int64_t             from = env_now(a->env);
    struct maker_job    job = { .maker = &a->maker, .want = want_new(&options), .claimed = claim_newest(a->want) };

    a->spent = env_now(a->env) - from;
    if (job.want == NULL)
        return -ENOMEM;
    apply_tap_requests(a, job.want);
    counter_inc(network_rounds);
    if (++a->rounds % DRAW_ROUNDS == 0)
        for (struct made *m = a->maker.made; m; m = m->next)
            m->drawn = false;
    a->interest = &job.want->interest;
    /* Claims do not pass the gate, and would turn the switches to a fenced host. claim.c sends them once the gate is open. */
    if (claim_newest(job.want) > job.claimed && network_gate_deadline(a->env, a->options.netns) <= env_now(a->env))
        job.claimed = claim_newest(job.want);
    int rc = credit_take(&a->nftables, 1, TASK_FOREVER);
    if (rc == 0) {
        rc = network_stand_in ? network_stand_in->make(a->env, job.want, job.claimed) : env_work(a->env, WORK_IO, maker_run, &job);
        credit_give(&a->nftables, 1);
    }
    if (rc) {
        a->interest = NULL;
        want_free(job.want);
        return rc;
    }
    want_free(a->want);
    a->want = job.want;
    a->generation = generation;
    if (job.rc == 0 || released <= a->released || network_gate_check_links(a, NULL) == 0)
        a->released = released;
    if (job.rc && strcmp(job.err.text, a->trouble.text) != 0)
        log_warn("network.failed", "host=%s error=%s why=\"%s\"", a->options.host, error_name(job.rc), job.err.text);
    a->trouble = job.err;
    attention_note(ATTENTION_NETWORKS, "", job.rc, job.err.text);
    if (job.rc)
        counter_inc(network_failures);
    network_metadata_sync(a);
    network_meters_sync(a);
    event_set(&a->round_ended);
    event_set(&a->balancers_news);
    event_set(&a->claims_news);
    waitq_wake_all(&a->moved);
    return job.rc;
}

/* Until records or the kernel's state change, or the deadline. Failing rounds may cause notifications themselves, so then it looks less often. */
WAITS static void await_change(struct network_agent *a, int64_t deadline, bool failing)
{
    bool changed = false;

    while (!changed && env_now(a->env) < deadline) {
        bool    idle = a->want == NULL || a->want->spaces->links == NULL;
        int64_t next = idle ? deadline : env_now(a->env) + (failing ? RETRY_MS : WATCH_MS) * NS_PER_MS;
        if (event_wait(&a->news, next) != -ETIMEDOUT)
            return;
        for (struct made *m = a->maker.made; m; m = m->next)
            changed |= monitor_poll(m->monitor);
        changed |= monitor_poll(a->maker.tunnels_monitor);
    }
}

WAITS static void run(void *arg)
{
    struct network_agent *a = arg;
    int64_t               pause = 0;

    while (!task_cancelled()) {
        event_clear(&a->news);
        int rc = round_once(a);
        if (a->want)
            event_set(&a->unreported);
        pause = rc == 0 ? LOOK_S * INT64_C(1000) : pause == 0 || pause >= LOOK_S * 1000 ? RETRY_MS : pause * 2;
        await_change(a, env_now(a->env) + pause * NS_PER_MS, rc != 0);
        task_sleep(SHARE * a->spent);   /* With many ports a round takes milliseconds of the loop, which has others to serve. */
    }
}

WAITS static void watch_carriers(void *arg)
{
    struct network_agent *a = arg;

    carriers_run(a->env, &a->carriers, network_announce_ports, a);
}

static void on_change(void *ctx, const char *key)
{
    struct network_agent *a = ctx;

    if (key && a->interest && !interest_concerns(a->interest, a->mirror, a->options.host, key))
        return;
    a->concerned = a->mirror->generation;
    event_set(&a->news);
}

/* --- What others ask for. --- */

static const struct want_port *port_of(const struct network_agent *a, const char *port_id)
{
    const struct want_port *port = a->want ? a->want->ports : NULL;

    while (port && strcmp(port->id, port_id) != 0)
        port = port->next;
    return port;
}

int network_agent_tap(struct network_agent *a, const char *port_id, int64_t deadline, struct network_tap *ret, struct error *err)
{
    uint64_t now = a->concerned;   /* What the caller knows must have been looked at. */

    for (;;) {
        const struct want_port *port = a->generation >= now ? port_of(a, port_id) : NULL;
        if (port && port->tap.name[0] && network_port_made(a, port)) {
            *ret = port->tap;
            return 0;
        }
        int rc = waitq_wait(&a->moved, deadline);
        if (rc == 0)
            continue;
        const char *why = port && a->trouble.text[0] ? a->trouble.text : port ? "it is still being made" : "it is not bound to this host";
        return error_set(err, rc, "port %s has no tap: %s", port_id, why);
    }
}

int network_agent_guest_tap(struct network_agent *a, const char *port_id, bool multi_queue, int64_t deadline, struct network_tap *ret, struct error *err)
{
    for (;;) {
        int rc = network_agent_tap(a, port_id, deadline, ret, err);
        if (rc || port_of(a, port_id)->link->multi_queue == multi_queue)
            return rc;
        struct tap_request request = { a->tap_requests, ret->name, multi_queue }, **at = &a->tap_requests;
        a->tap_requests = &request;
        event_set(&a->news);
        rc = waitq_wait(&a->moved, deadline);
        while (*at != &request)
            at = &(*at)->next;
        *at = request.next;
        if (rc)
            return error_set(err, rc, "the tap of port %s does not get its queues", port_id);
    }
}

int network_agent_namespace(struct network_agent *a, const char **ret_path, struct error *err)
{
    *ret_path = a->path[0] ? a->path : NULL;
    a->maker.main = true;
    while (a->path[0] && !a->maker.main_made) {
        event_set(&a->news);
        int rc = waitq_wait(&a->moved, env_now(a->env) + LOOK_S * NS_PER_S);
        if (rc)
            return error_set(err, rc, "the namespace of guests is not there: %s", a->trouble.text[0] ? a->trouble.text : error_text(rc));
    }
    return 0;
}

/* --- Beginning and end. --- */

struct check {
    const char *directory, *netns;
    char        path[PATH_MAX];        /* Absolute: dnsmasq is somewhere else. */
    struct sealed_key key;
    int         rc;
    struct error err;
};

/* Whether this process may is only known by trying; a namespace that nobody keeps leaves nothing behind. */
static void check_host(void *arg)
{
    struct check *c = arg;
    int           back;

    if (access(SERVER_PROGRAM, X_OK) != 0) {
        c->rc = error_set(&c->err, -ENOENT, "%s is missing (package dnsmasq-base)", SERVER_PROGRAM);
    } else if (access("/dev/net/tun", F_OK) != 0) {
        c->rc = error_set(&c->err, -ENOENT, "/dev/net/tun is missing");
    } else if (geteuid() != 0 || space_enter("", &back) != 0) {
        c->rc = error_set(&c->err, -E_FORBIDDEN, "guest networks need root; start Ringstack with sudo");
    } else {
        int rc = unshare(CLONE_NEWNET) == 0 ? 0 : -E_FORBIDDEN;
        space_leave(back);
        c->rc = rc ? error_set(&c->err, rc, "this process may not make network namespaces") : 0;
    }
    if (c->rc == 0 && ((mkdir(c->directory, 0700) != 0 && errno != EEXIST) || realpath(c->directory, c->path) == NULL))
        c->rc = error_set(&c->err, -errno, "cannot make %s: %s", c->directory, error_text(errno));
    if (c->rc == 0)
        c->rc = sealed_key_load(c->path, &c->key, &c->err);
    /* Before the hypervisor starts: it takes over only the guests that are in the namespace of that name. */
    if (c->rc == 0 && c->netns && !space_exists(c->netns) && space_recover(c->netns, c->path) == 0)
        monitor_repaired(c->netns, "namespace");
}

static char *copy(struct network_agent *a, const char *text, bool *ret_failed)
{
    char *own = text ? arena_str(&a->arena, slice_str(text)) : NULL;
    *ret_failed |= text && own == NULL;
    return own;
}

int network_agent_start(const struct network_agent_options *options, struct network_agent **ret_agent, struct error *err)
{
    struct check          check = { .directory = options->directory, .netns = options->netns };
    struct network_agent *a = NULL;
    bool                  failed = false;
    int                   rc = network_stand_in ? 0 : env_work(options->env, WORK_IO, check_host, &check);

    if (rc || check.rc)
        return rc ? error_set(err, rc, "%s", error_text(rc)) : error_set(err, check.rc, "%s", check.err.text);
    if ((a = calloc(1, sizeof *a)) == NULL)
        return error_set(err, -ENOMEM, "no memory");
    arena_init(&a->arena, ARENA_LIMIT_DEFAULT);
    a->env = options->env;
    a->key = check.key;
    a->mirror = neutron_mirror(options->neutron);
    a->options = *options;
    a->options.host = copy(a, options->host, &failed);
    a->options.directory = copy(a, check.path, &failed);
    a->options.netns = copy(a, options->netns, &failed);
    a->options.tunnel_ip = copy(a, options->tunnel_ip, &failed);
    a->site = &options->neutron->site;
    /* A rehearsal has the real cloud's addresses. Without interfaces it also sends no probes or claims, and relays no DNS. */
    a->options.physical = a->site->rehearsal ? NULL : copy(a, options->physical, &failed);
    if (options->netns)
        snprintf(a->path, sizeof a->path, SPACE_DIRECTORY "/%s", options->netns);
    a->maker = (struct maker) { .netns = a->options.netns, .directory = a->options.directory, .keep = options->keep };
    a->listener = (struct mirror_listener) { .changed = on_change, .ctx = a };
    carriers_init(&a->carriers, a->options.physical);
    credit_init(&a->nftables, 1, 4);
    task_group_init(&a->tasks, a->env->sched);
    rc = failed ? -ENOMEM : task_spawn(a->env->sched, &a->tasks, "network.agent", run, a);
    if (rc == 0)
        rc = task_spawn(a->env->sched, &a->tasks, "network.peers", network_peers_run, a);
    if (rc == 0)
        rc = task_spawn(a->env->sched, &a->tasks, "network.carriers", watch_carriers, a);
    if (rc == 0)
        rc = task_spawn(a->env->sched, &a->tasks, "network.report", network_records_report, a);
    if (rc == 0)
        rc = task_spawn(a->env->sched, &a->tasks, "network.claims", network_claims_run, a);
    if (rc == 0 && !network_stand_in)
        rc = task_spawn(a->env->sched, &a->tasks, "network.review", network_claims_review, a);
    if (rc == 0 && !network_stand_in)
        rc = task_spawn(a->env->sched, &a->tasks, "network.gateways", network_gateways_run, a);
    if (rc == 0 && !network_stand_in)
        rc = task_spawn(a->env->sched, &a->tasks, "network.vpn", network_vpn_run, a);
    if (rc == 0 && !network_stand_in)
        rc = task_spawn(a->env->sched, &a->tasks, "network.balancers", network_balancers_run, a);
    if (rc) {
        task_group_close(&a->tasks);
        arena_done(&a->arena);
        free(a);
        return error_set(err, rc, "the network agent cannot start: %s", error_text(rc));
    }
    mirror_listen(a->mirror, &a->listener);
    *ret_agent = a;
    return 0;
}

int network_agent_share_space(const struct network_agent *a, const char *share_id, char ret_path[NETWORK_SPACE_PATH_MAX])
{
    for (const struct want_space *s = a->want ? a->want->spaces : NULL; s; s = s->next) {
        if (s->type != WANT_FILE_SHARE || strcmp(s->id, share_id) != 0)
            continue;
        snprintf(ret_path, NETWORK_SPACE_PATH_MAX, SPACE_DIRECTORY "/%s", s->name);
        return s->rc;
    }
    return -ENOENT;
}

/* The mirror has the last heartbeat, so it also has all that was placed here. */
static bool has_left(const struct network_agent *a)
{
    const struct mirror_record *own = mirror_get(a->mirror, NETWORK_HOST, a->options.host);

    return own && NETWORK_HOST_OF(own)->stopped && a->generation >= a->concerned &&
           NETWORK_HOST_OF(own)->released >= handover_awaited(a->mirror, a->options.host);
}

void network_agent_leave(struct network_agent *a)
{
    enum { PATIENCE_MS = 1500, LOOK_MS = 20 };   /* The control store may have stopped already. */

    if (a == NULL || a->leaving || mirror_count_by(a->mirror, NETWORK_HOST, NULL, NULL) < 2)
        return;
    a->leaving = true;
    for (int64_t until = env_now(a->env) + PATIENCE_MS * NS_PER_MS; !has_left(a) && env_now(a->env) < until;)
        if (task_sleep(LOOK_MS * NS_PER_MS) != 0)
            return;
}

struct network_agent *network_agent_stop(struct network_agent *a)
{
    struct maker_job job = { 0 };

    if (a == NULL)
        return NULL;
    mirror_unlisten(a->mirror, &a->listener);
    task_group_close(&a->tasks);
    network_vpn_end(a);
    network_balancers_stop(a);
    for (struct made *m = a->maker.made; m; m = m->next)
        network_metadata_close(m);
    job.maker = &a->maker;
    env_work(a->env, WORK_IO, maker_end, &job);
    waitq_wake_all(&a->moved);
    want_free(a->want);
    text_done(&a->meters);
    arena_done(&a->arena);
    free(a);
    return NULL;
}
