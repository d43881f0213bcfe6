/* cmd/node/cloud_public_address.c - a proxy listens on the cluster's public address, names it to clients, and has
 * it on its interface while it has the lease (cluster/public_vote.h). */
#include <stdio.h>

#include "base/log.h"
#include "cluster/public_link.h"
#include "cluster/readiness.h"
#include "cmd/node/assembly.h"

enum {
    RENEW_MS = 400,
    LOOK_MS = 50, /* And up to JITTER_MS, so that candidates seldom split the vote. */
    JITTER_MS = 150,
    REST_MS = 1000,     /* Without an address, or after a fault of this machine. */
    ANNOUNCE_FIRST = 3, /* Renewals with a gratuitous ARP, */
    ANNOUNCE_EVERY = 5, /* and from then on. */
    LULL_LOOK_MS = 5
};

static struct candidate {
    struct cloud *cloud;
    char address[IP_TEXT_MAX]; /* As the catalog has it. */
    bool listening;
    int64_t asked, won; /* Stamps of the last claim, and of the last that put the address here; 0: none. */
    uint32_t renewals;
    int rc, logged; /* Of the last work; the last fault in the log. */
    struct error err;
    struct event stop;
    struct wait_group running;
} candidate;

static void check_work(void *arg)
{
    struct candidate *c = arg;

    c->rc = public_link_usable(c->address, &c->err);
}

static void hold_work(void *arg)
{
    struct candidate *c = arg;
    bool announce = c->renewals < ANNOUNCE_FIRST || c->renewals % ANNOUNCE_EVERY == 0;

    c->rc = public_link_hold(c->cloud->env, c->address, c->asked, announce, &c->err);
}

static void drop_work(void *arg)
{
    struct candidate *c = arg;

    c->rc = public_link_drop(c->address);
}

WAITS static int work(struct candidate *c, work_fn fn)
{
    int rc = env_work(c->cloud->env, WORK_IO, fn, c);

    return rc ? rc : c->rc;
}

WAITS static void resign(struct candidate *c)
{
    if (c->asked && work(c, drop_work) == 0)
        public_vote_resign(c->cloud, c->asked);
    if (c->won)
        log_info("cloud.public_address", "address=%s held=no", c->address);
    c->asked = c->won = 0;
    c->renewals = 0;
}

WAITS static int listen_on_address(struct candidate *c)
{
    const struct cloud_plan *plan = c->cloud->plan;
    bool everywhere = strcmp(plan->listen, "0.0.0.0") == 0 || strcmp(plan->listen, "::") == 0;
    char text[CONN_ADDRESS_MAX];
    int rc = 0;

    for (unsigned rank = 0; rank < RANKS && rc == 0 && !everywhere; rank++) {
        snprintf(text, sizeof text, "%s:%u", c->address, cloud_port(plan, rank));
        if (c->cloud->http[rank] && service_ports[rank].public_url)
            rc = http_server_listen_floating(c->cloud->http[rank], c->address[0] ? text : NULL, &c->err);
    }
    c->listening = rc == 0;
    return rc;
}

WAITS static int follow_setting(struct candidate *c)
{
    struct cloud *cloud = c->cloud;

    if (strcmp(c->address, cloud->public_address) != 0) {
        resign(c);
        snprintf(c->address, sizeof c->address, "%s", cloud->public_address);
        c->listening = false;
        identity_set_public_host(cloud->identity, cloud_public_host(cloud));
        cloud_credentials_readdress(cloud);
    }
    return c->listening ? 0 : listen_on_address(c);
}

static bool may_claim(const struct candidate *c)
{
    const struct cloud *cloud = c->cloud;
    const struct public_vote *vote = &cloud->public_vote;

    if (c->won)
        return !cloud->alone && !cloud->behind;
    if (!vote->opened) /* A successor hears no claims until its predecessor is gone. */
        return false;
    if (!c->address[0] || !readiness_ready(cloud) ||
        (cloud->public_ca && strcmp(cloud->certified_address, c->address) != 0))
        return false;
    uint32_t holder = public_vote_holder(cloud);
    if (holder && holder != cloud->plan->node_id)
        return false;
    return vote->node == cloud->plan->node_id || env_now(cloud->env) >= vote->until;
}

/* An error is a fault of this machine. Losing the vote is none. */
WAITS static int claim(struct candidate *c)
{
    struct env *env = c->cloud->env;
    int rc = c->won ? 0 : work(c, check_work);

    if (rc)
        return rc;
    c->asked = env_now(env);
    if (public_vote_claim(c->cloud, c->asked, c->won ? c->address : "") != 0) {
        if (!c->won)
            resign(c);
        return 0;
    }
    rc = work(c, hold_work);
    if (rc)
        return rc;
    if (!c->won)
        log_info("cloud.public_address", "address=%s held=yes", c->address);
    c->won = c->asked;
    c->renewals++;
    return 0;
}

/* Returns when the next one is due. */
WAITS static int64_t step(struct candidate *c)
{
    struct env *env = c->cloud->env;
    int rc = follow_setting(c);
    bool lapsed = c->won && env_now(env) - c->won >= (PUBLIC_VOTE_MS - PUBLIC_MARGIN_MS) * NS_PER_MS;
    bool claims = rc == 0 && !lapsed && may_claim(c);

    if (claims)
        rc = claim(c);
    if (rc && rc != c->logged)
        log_warn("cloud.public_address", "address=%s code=%s why=\"%s\"", c->address, error_name(rc),
                 c->err.text);
    c->logged = rc;
    if (rc || !claims)
        resign(c);
    if (c->won)
        return c->asked + RENEW_MS * NS_PER_MS;
    if (rc || !c->address[0])
        return env_now(env) + REST_MS * NS_PER_MS;
    return env_now(env) + (LOOK_MS + (int64_t)(env_random64(env) % JITTER_MS)) * NS_PER_MS;
}

WAITS static void run(void *arg)
{
    struct candidate *c = arg;

    while (event_wait(&c->stop, step(c)) == -ETIMEDOUT && !task_cancelled())
        ;
    resign(c);
    wait_group_done(&c->running);
}

const char *cloud_public_host(const struct cloud *cloud)
{
    return cloud->public_address[0] ? cloud->public_address : cloud->plan->listen;
}

int cloud_public_address_start(struct cloud *cloud, struct error *err)
{
    if (!cloud->plan->proxy || !cloud->plan->stored)
        return 0;
    candidate.cloud = cloud;
    identity_set_public_host(cloud->identity, cloud_public_host(cloud));
    (void)follow_setting(
        &candidate); /* While a predecessor's sockets can be had. The task reports a failure. */
    int rc = env_spawn(cloud->env, "public-address", run, &candidate);
    if (rc)
        return error_set(err, rc, "no memory");
    wait_group_add(&candidate.running, 1);
    return 0;
}

static bool has_requests(const struct cloud *cloud)
{
    for (unsigned rank = 0; rank < RANKS; rank++)
        if (cloud->http[rank] && http_server_requests(cloud->http[rank]))
            return true;
    return false;
}

/* Connections do not move with the address, so it waits for a moment without requests. */
void cloud_public_address_stop(struct cloud *cloud)
{
    int64_t drain_s = cloud->plan->drain_s ? (int64_t)cloud->plan->drain_s : CLOUD_DRAIN_S;
    int64_t deadline = env_now(cloud->env) + drain_s * NS_PER_S;

    while (candidate.won && has_requests(cloud) && env_now(cloud->env) < deadline)
        if (task_sleep(LULL_LOOK_MS * NS_PER_MS))
            break;
    if (candidate.won) /* The service manager allows for one drain. */
        cloud_stop_takes_longer();
    event_set(&candidate.stop);
    wait_group_wait_shielded(&candidate.running);
}
