/* cluster/drives/ring_direct.h - ring changes that take effect at once, without `ring apply`.
 *
 * An operator's staged changes stay staged: the same edit is made in the draft. */
#ifndef CLUSTER_DRIVES_RING_DIRECT_H
#define CLUSTER_DRIVES_RING_DIRECT_H

#include <jansson.h>

#include "ring/builder.h"

struct cloud;

struct ring_direct {
    const char *ring; /* NULL: all. */
    /* Must be idempotent: it is repeated after a conflict, and by an operator after a failure. */
    int (*edit)(void *ctx, struct builder *builder, struct error *err);
    void *ctx;
    bool needs_space; /* -ENOSPC if a drive would be too full. */
};

/* Could every ring be rebalanced after the edit? Changes nothing. */
WAITS int ring_direct_check(struct cloud *cloud, const struct ring_direct *change, struct error *err);
/* Ring by ring, after that check. */
WAITS int ring_direct_apply(struct cloud *cloud, const struct ring_direct *change, struct error *err);

/* The builder that the rebalance coordinator follows, or one made from 'ring' if there is none. */
WAITS int ring_applied_builder(struct cloud *cloud, const char *name, const struct ring *ring,
                               struct builder **ret_builder, struct error *err);

/* What an operator sets in a builder, as JSON for the activity log. The caller frees it. NULL: the task has no watcher
 * (base/change.h), or there is no memory. */
char *ring_describe(const struct builder *builder);
/* After the write of a builder. 'kind' is "ring", or "ring-draft" for staged changes. 'before' may be NULL. */
void ring_tell_change(const char *kind, const char *name, const char *before, const struct builder *after,
                      int rc);

/* POST /rings/disperse: gives failure domains priority over weights; with "force" also if space is short. */
WAITS int ring_call_disperse(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);

#endif
