/* When this host repeats its claims, and when it overrules one that its kernel has obeyed. See claim.h. */
#include "compute/network/agent/claim.h"

#include <stdlib.h>

#include "base/attention.h"
#include "base/log.h"
#include "base/mutant.h"
#include "compute/network/agent/announce.h"
#include "compute/network/agent/private.h"
#include "compute/network/agent/space.h"

enum {
    SILENT_S = 600, /* Longer than any gate stays open. A host without a gate is given up then. */
    /* After the old host's heartbeat. That host may just have sent a claim, so switches may have learnt the old port again. */
    TAIL_MS = 2000,
    GATE_MS = 1000, /* Between two looks at this host's gate. */
    REVIEW_S = 10,  /* About so long a false claim holds. */
    CATCH_UP_S = 10
};

/* --- Claiming. --- */

/* Every host whose routers may still forward has written a heartbeat after this revision. */
static uint64_t known_to_all(const struct network_agent *a)
{
    int64_t now_us = env_wall(a->env) / NS_PER_US;
    uint64_t known = UINT64_MAX;

    MIRROR_EACH_BY(r, a->mirror, NETWORK_HOST, NULL, NULL) {
        const Rs__NeutronHost *host = NETWORK_HOST_OF(r);

        if (r->mod_revision >= known || strcmp(host->name, a->options.host) == 0 ||
            llabs(now_us - host->seen_at) > SILENT_S * (NS_PER_S / NS_PER_US))
            continue;
        if (!a->gate_of || a->gate_of(a->gate_ctx, host->name, env_now(a->env)) != GATE_CLOSED)
            known = r->mod_revision;
    }
    return known;
}

WAITS static void repeat_claims(struct network_agent *a, uint64_t after)
{
    int64_t needed_at = env_now(a->env), open_until = 0;

    while (task_sleep(CLAIM_EVERY_MS * NS_PER_MS) == 0) {
        int64_t now = env_now(a->env);
        uint64_t known = known_to_all(a);

        if (known <= after || now - needed_at >= TAIL_MS * NS_PER_MS) {
            after = known;
            needed_at = now;
        }
        if (claim_newest(a->want) <= after)
            return;
        /* These frames do not pass the gate, and the ports of a fenced host may be elsewhere by now. */
        if (now >= open_until && network_gate_is_open(a))
            open_until = now + GATE_MS * NS_PER_MS;
        if (env_now(a->env) < open_until && !a->fenced)
            announce_claims(a->env, a->options.netns, a->want, after);
    }
}

void network_claims_run(void *agent)
{
    struct network_agent *a = agent;

    while (event_wait(&a->claims_news, TASK_FOREVER) == 0) {
        uint64_t known = known_to_all(a);

        event_clear(&a->claims_news);
        if (claim_newest(a->want) > known && !named_mutant("claim-once"))
            repeat_claims(a, known);
    }
}

/* --- Overruling. --- */

struct review {
    struct network_agent *agent;
    json_t *keys; /* Those that the kernel had in CLAIM_SET; NULL: none. */
    void (*inside)(struct review *review);
};

static void read_keys(struct review *review)
{
    json_t *items = ruleset_list("list set bridge rs " CLAIM_SET);

    for (size_t i = 0; i < json_array_size(items) && !review->keys; i++)
        review->keys = json_incref(json_object_get(json_object_get(json_array_get(items, i), "set"), "elem"));
    json_decref(items);
}

/* After a failure the next review finds them again. */
static void delete_keys(struct review *review)
{
    struct text commands = {.limit = WANT_TEXT_MAX};

    for (size_t i = 0; i < json_array_size(review->keys); i++)
        want_text(&commands, "delete element bridge rs " CLAIM_SET " { %" JSON_INTEGER_FORMAT " }\n",
                  json_integer_value(json_array_get(review->keys, i)));
    if (!commands.failed && commands.size)
        (void)ruleset_run_counted(text_slice(&commands), &review->agent->maker.gate_commits, NULL);
    text_done(&commands);
}

static void run_inside(void *arg)
{
    struct review *review = arg;
    const char *netns = review->agent->options.netns;
    int back;

    if (space_enter(netns ? netns : "", &back) != 0)
        return;
    review->inside(review);
    space_leave(back);
}

WAITS static void run_job(struct review *review, void (*inside)(struct review *review))
{
    struct network_agent *a = review->agent;

    review->inside = inside;
    if (credit_take(&a->nftables, 1, TASK_FOREVER) != 0)
        return;
    env_work(a->env, WORK_IO, run_inside, review);
    credit_give(&a->nftables, 1);
}

static void log_false_claims(const struct want *want, const json_t *keys)
{
    for (const struct want_port *port = want->ports; port; port = port->next)
        for (size_t i = 0; port->revision && i < json_array_size(keys); i++)
            if (json_integer_value(json_array_get(keys, i)) == port->key) {
                attention_raise(ATTENTION_FALSE_CLAIM, "", "");
                log_warn("network.false_claim",
                         "port=%s why=\"another machine on the physical network claimed this port\"",
                         port->id);
            }
}

/* The keys are read before the records, so a port that is still here afterwards was not claimed by a successor. */
WAITS static void review_claims(struct network_agent *a)
{
    struct review review = {.agent = a};

    run_job(&review, read_keys);
    if (json_array_size(review.keys) &&
        network_gate_catch_up(a, env_now(a->env) + CATCH_UP_S * NS_PER_S, NULL) == 0) {
        log_false_claims(a->want, review.keys);
        run_job(&review, delete_keys);
    }
    json_decref(review.keys);
}

void network_claims_review(void *agent)
{
    struct network_agent *a = agent;

    while (task_sleep(REVIEW_S * NS_PER_S) == 0)
        if (claim_newest(a->want))
            review_claims(a);
}
