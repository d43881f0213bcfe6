/* A load balancer with all its parts, as the API and the agent of its host both see it. */
#ifndef COMPUTE_NETWORK_BALANCER_TREE_H
#define COMPUTE_NETWORK_BALANCER_TREE_H

#include "compute/network/private.h"
#include "proto/balancer.pb-c.h"

#define BALANCER_OF(record) MIRROR_MESSAGE(record, Rs__LbBalancer)
#define LB_REPORT_OF(record) MIRROR_MESSAGE(record, Rs__LbReport)
#define LB_NODE(resource) ((const Rs__LbNode *)(resource))

enum { LB_KINDS = LB_RULE - BALANCER + 1 };

/* The parts of one kind. Those from the mirror are in order of ID. */
struct lb_parts {
    const Rs__LbNode **at;
    uint32_t count, capacity;
};

/* Borrows the records from the mirror, so it ends with the task's next wait. */
struct lb_tree {
    struct lb_tree *next; /* For its owner. */
    const Rs__LbBalancer *lb;
    const Rs__LbReport *report; /* Empty until a host has reported. */
    struct lb_parts parts[LB_KINDS];
};

/* In the arena; NULL: no memory. 'lb' need not be stored yet. */
struct lb_tree *lb_tree_load(const struct mirror *mirror, const Rs__LbBalancer *lb, struct arena *arena);
bool lb_tree_append(struct lb_tree *tree, int kind, const void *part, struct arena *arena);
const void *lb_find(const struct lb_tree *tree, int kind, const char *id);
/* The next part of a kind, from index '*at' on, that has this parent (NULL: any). */
const void *lb_next(const struct lb_tree *tree, int kind, const char *parent_id, uint32_t *at);
uint32_t lb_count(const struct lb_tree *tree, int kind, const char *parent_id);

/* NOLINTBEGIN(bugprone-macro-parentheses): 'type' and 'part' make a declaration. */
#define LB_EACH(type, part, tree, kind, parent_id)                                                           \
    for (uint32_t part##_at = 0, part##_once = 1; part##_once; part##_once = 0)                              \
        for (const type *part; (part = lb_next(tree, kind, parent_id, &part##_at));)
/* NOLINTEND(bugprone-macro-parentheses) */

static inline bool lb_is(const char *text, const char *word)
{
    return strcmp(text, word) == 0;
}
bool lb_speaks_http(const Rs__LbListener *listener);

/* What listeners and pools have in common. */
struct lb_tls {
    const char *ciphers;
    char *const *versions;
    size_t version_count;
};
#define LB_TLS(part) ((struct lb_tls){(part)->tls_ciphers, (part)->tls_versions, (part)->n_tls_versions})
bool lb_allows_tls(struct lb_tls tls, const char *version);
/* In the order in which a pool seals them. */
enum lb_secret { LB_KEY_PAIR, LB_AUTHORITIES, LB_REVOCATIONS, LB_SECRETS };
const char *lb_pool_secret(const Rs__LbPool *pool, enum lb_secret kind); /* Its reference, or "". */
bool lb_has_secrets(const Rs__LbPool *pool);
/* Takes names off a list of ciphers up to the next TLS 1.3 cipher suite, and returns that. NULL: there is no more. */
const char *lb_next_suite(const char **ciphers);
bool lb_uses(const struct lb_tree *tree, const Rs__LbListener *listener, const char *pool_id);
const Rs__LbMonitor *lb_monitor(const struct lb_tree *tree, const char *pool_id); /* If it is enabled. */
const Rs__LbPolicy *lb_policy_at(const struct lb_tree *tree, const char *listener_id, int64_t position);
const Rs__LbStats *lb_stats(const Rs__LbReport *report, const char *listener_id); /* NULL: none yet. */
bool lb_listed(char *const *sorted_ids, size_t count, const char *id);

#endif
