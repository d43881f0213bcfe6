/* base/http/admission.c - see admission.h. Connections are counted only when the server is nearly full. */
#include "base/http/admission.h"

#include <stdio.h>

#include "base/counter.h"
#include "base/schedule/fair_share.h"
#include "base/schedule/flow.h"
#include "base/http/private.h"

COUNTER(http_connections_evicted, "Connections without a request that a full server closed for a new one.");

enum {
    PROJECT_SLOTS = 1021, /* Projects whose keys are equal modulo this count as one. */
    IDLE_ASSURED = 4,     /* A project keeps so many idle connections on each loop. */
    REQUEST_RATIO = 7
};

int http_admit_stranger(struct http_request *rq, enum http_stranger kind, struct slice name)
{
    char tenant[TURN_TENANT_MAX + 1];

    snprintf(tenant, sizeof tenant, "%c%.*s", kind, (int)name.size, name.size ? (const char *)name.data : "");
    return http_admit(rq, slice_str(tenant));
}

int http_admit_again(struct http_request *rq, struct slice tenant)
{
    struct http_connection *c = http_connection_of(rq);

    turn_end(&c->service->turns, &c->turn);
    return http_admit(rq, tenant);
}

int http_check_share(struct http_request *rq)
{
    struct http_connection *c = http_connection_of(rq);

    if (!c || !c->handling)
        return 0;
    uint32_t others = c->server->home->request_count - 1, capacity = c->server->limits.requests_max, held = 0;
    c->project = flow_project_key(rq->project);
    if (fair_share_admits(others, others, capacity, REQUEST_RATIO))
        return 0;
    for (const struct http_connection *other = c->server->connections; other; other = other->next)
        held += other != c && other->handling && other->project == c->project;
    if (fair_share_admits(held, others, capacity, REQUEST_RATIO))
        return 0;
    c->reply.excused = true;
    return -E_OVERLOAD;
}

static bool may_evict(const struct http_connection *c)
{
    return c->counted && c->task && !c->handling && !c->broken;
}

bool http_server_make_room(struct http_server *server)
{
    uint32_t held[PROJECT_SLOTS] = {0}, heaviest = 0;
    struct http_connection *oldest = NULL;

    for (const struct http_connection *c = server->connections; c; c = c->next)
        if (may_evict(c) && ++held[c->project % PROJECT_SLOTS] > held[heaviest])
            heaviest = c->project % PROJECT_SLOTS;
    for (struct http_connection *c = server->connections; c; c = c->next)
        if (may_evict(c) && c->project % PROJECT_SLOTS == heaviest &&
            (!oldest || c->idle_since <= oldest->idle_since))
            oldest = c;
    if (!oldest || held[heaviest] <= IDLE_ASSURED)
        return false;
    oldest->broken = true;
    http_connection_cut(oldest);
    counter_inc(http_connections_evicted);
    return true;
}
