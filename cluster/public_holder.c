/* cluster/public_holder.c - see public_holder.h. */
#include "cluster/public_holder.h"

#include <assert.h>
#include <stdio.h>

#include "base/http/plain.h"
#include "base/log.h"
#include "cluster/cloud_private.h"

enum {
    RENEW_MS = 400,
    LOOK_MS = 50, /* And up to JITTER_MS, so that candidates seldom split the vote. */
    JITTER_MS = 150,
    REST_MS = 1000,     /* Without an address, or after a fault of this machine. */
    ANNOUNCE_FIRST = 3, /* Renewals with a gratuitous ARP, */
    ANNOUNCE_EVERY = 5, /* and from then on. */
};

struct public_holder {
    struct cloud *cloud;
    const struct public_link *link;
    char address[IP_TEXT_MAX]; /* As the catalog has it. */
    bool listening;
    int64_t asked, won; /* Stamps of the last claim, and of the last that put the address here; 0: none. */
    int64_t first_won;  /* The stamp with which the address came here, while it is here. */
    uint32_t renewals;
    int rc, logged; /* Of the last work; the last fault in the log. */
    struct error err;
    struct event stop;
    struct wait_group running;
};

static void check_work(void *arg)
{
    struct public_holder *c = arg;

    c->rc = c->link->usable(c->cloud->env, c->address, &c->err);
}

static void hold_work(void *arg)
{
    struct public_holder *c = arg;
    bool announce = c->renewals < ANNOUNCE_FIRST || c->renewals % ANNOUNCE_EVERY == 0;

    c->rc = c->link->hold(c->cloud->env, c->address, c->asked, announce, &c->err);
}

static void drop_work(void *arg)
{
    struct public_holder *c = arg;

    c->rc = c->link->drop(c->cloud->env, c->address);
}

WAITS static int work(struct public_holder *c, work_fn fn)
{
    int rc = env_work(c->cloud->env, WORK_IO, fn, c);

    return rc ? rc : c->rc;
}

WAITS static void resign(struct public_holder *c)
{
    if (c->asked && work(c, drop_work) == 0)
        public_vote_resign(c->cloud, c->asked);
    if (c->won)
        log_info("cloud.public_address", "address=%s held=no", c->address);
    c->asked = c->won = c->first_won = 0;
    c->renewals = 0;
}

WAITS static int follow_setting(struct public_holder *c)
{
    struct cloud *cloud = c->cloud;
    bool changed = strcmp(c->address, cloud->address->ip) != 0;

    if (changed) {
        resign(c);
        snprintf(c->address, sizeof c->address, "%s", cloud->address->ip);
        c->listening = false;
    }
    int rc = c->listening ? 0 : c->link->serve(cloud, c->address, changed, &c->err);
    c->listening = rc == 0;
    return rc;
}

static bool may_claim(const struct public_holder *c)
{
    const struct cloud *cloud = c->cloud;
    const struct public_vote *vote = &cloud->address->vote;

    if (c->won)
        return !cloud->readiness->alone && !cloud->readiness->behind;
    if (!vote->opened) /* A successor hears no claims until its predecessor is gone. */
        return false;
    if (!c->address[0] || !readiness_ready(cloud) ||
        (cloud->certificates->public_ca && !http_plain_serves_all() &&
         strcmp(cloud->certificates->address, c->address) != 0))
        return false;
    uint32_t holder = public_vote_holder(cloud);
    if (holder && holder != cloud->plan->node_id)
        return false;
    return vote->node == cloud->plan->node_id || env_now(cloud->env) >= vote->until;
}

/* An error is a fault of this machine. Losing the vote is none. */
WAITS static int claim(struct public_holder *c)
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
    if (!c->won) {
        log_info("cloud.public_address", "address=%s held=yes", c->address);
        c->first_won = c->asked;
    }
    c->won = c->asked;
    c->renewals++;
    return 0;
}

/* Returns when the next one is due. */
WAITS static int64_t step(struct public_holder *c)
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
    struct public_holder *c = arg;

    while (event_wait(&c->stop, step(c)) == -ETIMEDOUT && !task_cancelled())
        ;
    resign(c);
    wait_group_done(&c->running);
}

int public_holder_start(struct cloud *cloud, const struct public_link *link)
{
    struct public_holder *c = cloud_alloc(cloud, sizeof *c);

    assert(cloud_on_control_loop(cloud) && !cloud->address->holder);
    if (!c)
        return -ENOMEM;
    *c = (struct public_holder){.cloud = cloud, .link = link};
    (void)follow_setting(c); /* While a predecessor's sockets can be had. The task reports a failure. */
    int rc = env_spawn(cloud->env, "public-address", run, c);
    if (rc)
        return rc;
    wait_group_add(&c->running, 1);
    cloud->address->holder = c;
    return 0;
}

bool public_holder_holds(const struct cloud *cloud)
{
    return cloud->address->holder && cloud->address->holder->won;
}

bool public_holder_has_held_since(const struct cloud *cloud, int64_t time)
{
    return public_holder_holds(cloud) && cloud->address->holder->first_won <= time;
}

void public_holder_stop(struct cloud *cloud)
{
    struct public_holder *c = cloud->address->holder;

    if (!c)
        return;
    event_set(&c->stop);
    wait_group_wait_shielded(&c->running);
}
