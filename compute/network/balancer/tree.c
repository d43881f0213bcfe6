/* See tree.h. */
#include "compute/network/balancer/tree.h"

#include <assert.h>
#include <stddef.h>
#include <stdlib.h>

#define BEGINS_AS_NODE(type)                                                                                 \
    static_assert(offsetof(type, generation) == offsetof(Rs__LbNode, generation), #type)
BEGINS_AS_NODE(Rs__LbBalancer);
BEGINS_AS_NODE(Rs__LbListener);
BEGINS_AS_NODE(Rs__LbPool);
BEGINS_AS_NODE(Rs__LbMember);
BEGINS_AS_NODE(Rs__LbMonitor);
BEGINS_AS_NODE(Rs__LbPolicy);
BEGINS_AS_NODE(Rs__LbRule);

bool lb_tree_append(struct lb_tree *tree, int kind, const void *part, struct arena *arena)
{
    struct lb_parts *parts = &tree->parts[kind - BALANCER];

    if (parts->count == parts->capacity) {
        uint32_t capacity = parts->capacity ? 2 * parts->capacity : 4;
        const Rs__LbNode **more = arena_array(arena, const Rs__LbNode *, capacity);
        if (!more)
            return false;
        if (parts->count)
            memcpy(more, parts->at, parts->count * sizeof *more);
        parts->at = more;
        parts->capacity = capacity;
    }
    parts->at[parts->count++] = part;
    return true;
}

struct lb_tree *lb_tree_load(const struct mirror *mirror, const Rs__LbBalancer *lb, struct arena *arena)
{
    static const Rs__LbReport silence = RS__LB_REPORT__INIT;
    const struct mirror_record *report = mirror_get(mirror, LB_REPORT, lb->id);
    struct lb_tree *tree = arena_new(arena, struct lb_tree);

    if (!tree || !lb_tree_append(tree, BALANCER, lb, arena))
        return NULL;
    tree->lb = lb;
    tree->report = report ? LB_REPORT_OF(report) : &silence;
    for (int kind = LB_LISTENER; kind <= LB_RULE; kind++)
        MIRROR_EACH_BY(r, mirror, kind, "loadbalancer_id", lb->id)
            if (!lb_tree_append(tree, kind, r->message, arena))
                return NULL;
    return tree;
}

const void *lb_next(const struct lb_tree *tree, int kind, const char *parent_id, uint32_t *at)
{
    const struct lb_parts *parts = &tree->parts[kind - BALANCER];

    while (*at < parts->count) {
        const Rs__LbNode *part = parts->at[(*at)++];
        if (part && (!parent_id || lb_is(part->parent_id, parent_id)))
            return part;
    }
    return NULL;
}

const void *lb_find(const struct lb_tree *tree, int kind, const char *id)
{
    LB_EACH(Rs__LbNode, part, tree, kind, NULL)
        if (lb_is(part->id, id))
            return part;
    return NULL;
}

uint32_t lb_count(const struct lb_tree *tree, int kind, const char *parent_id)
{
    uint32_t count = 0;

    for (uint32_t at = 0; lb_next(tree, kind, parent_id, &at);)
        count++;
    return count;
}

bool lb_speaks_http(const Rs__LbListener *listener)
{
    return lb_is(listener->protocol, "HTTP") || lb_is(listener->protocol, "TERMINATED_HTTPS");
}

const char *lb_pool_secret(const Rs__LbPool *pool, enum lb_secret kind)
{
    const char *refs[LB_SECRETS] = {pool->tls_container_ref, pool->ca_tls_container_ref,
                                    pool->crl_container_ref};

    return refs[kind];
}

bool lb_has_secrets(const Rs__LbPool *pool)
{
    return pool->tls_container_ref[0] || pool->ca_tls_container_ref[0] || pool->crl_container_ref[0];
}

bool lb_allows_tls(struct lb_tls tls, const char *version)
{
    for (size_t i = 0; i < tls.version_count; i++)
        if (lb_is(tls.versions[i], version))
            return true;
    return false;
}

const char *lb_next_suite(const char **ciphers)
{
    static const char *const suites[] = {"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384",
                                         "TLS_CHACHA20_POLY1305_SHA256", "TLS_AES_128_CCM_SHA256",
                                         "TLS_AES_128_CCM_8_SHA256"};

    while (**ciphers) {
        struct slice name = slice_of(*ciphers, strcspn(*ciphers, ":"));
        *ciphers += name.size + strspn(*ciphers + name.size, ":");
        for (uint32_t i = 0; i < REST_COUNT(suites); i++)
            if (slice_equal(name, slice_str(suites[i])))
                return suites[i];
    }
    return NULL;
}

bool lb_uses(const struct lb_tree *tree, const Rs__LbListener *listener, const char *pool_id)
{
    LB_EACH(Rs__LbPolicy, policy, tree, LB_POLICY, listener->id)
        if (lb_is(policy->redirect_pool_id, pool_id))
            return true;
    return lb_is(listener->default_pool_id, pool_id);
}

const Rs__LbMonitor *lb_monitor(const struct lb_tree *tree, const char *pool_id)
{
    LB_EACH(Rs__LbMonitor, monitor, tree, LB_MONITOR, pool_id)
        if (monitor->admin_state_up)
            return monitor;
    return NULL;
}

const Rs__LbPolicy *lb_policy_at(const struct lb_tree *tree, const char *listener_id, int64_t position)
{
    LB_EACH(Rs__LbPolicy, policy, tree, LB_POLICY, NULL)
        if (policy->position == position && lb_is(policy->parent_id, listener_id))
            return policy;
    return NULL;
}

const Rs__LbStats *lb_stats(const Rs__LbReport *report, const char *listener_id)
{
    for (size_t i = 0; i < report->n_stats; i++)
        if (lb_is(report->stats[i]->listener_id, listener_id))
            return report->stats[i];
    return NULL;
}

static int by_text(const void *id, const void *element)
{
    return strcmp(id, *(char *const *)element);
}

bool lb_listed(char *const *sorted_ids, size_t count, const char *id)
{
    return count && bsearch(id, sorted_ids, count, sizeof *sorted_ids, by_text);
}
