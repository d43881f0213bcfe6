/* proxy/object/migration.h - a container gets another storage policy, and its objects follow.
 *
 * The container's rows stay on their index ring. Every extent names its own policy, so all objects are
 * readable throughout. A row for each migration is written before the policy changes. It goes after a pass
 * over all versions that began when no write under the old policy could be left, and found nothing to move.
 * Its lease only saves work: each move is a conditional write (move.c). */
#ifndef PROXY_OBJECT_MIGRATION_H
#define PROXY_OBJECT_MIGRATION_H

#include "proxy/object/object.h"

enum { MIGRATION_PAGE = 100 };

/* May be repeated, also with another policy while objects are moving. */
WAITS int migration_begin(struct object_service *s, struct container *c, const struct policy *policy,
                          struct error *err);
/* Until the deadline, an object with blobs of another policy may appear in the container. */
WAITS int migration_expect(struct object_service *s, const struct container *c, int64_t deadline,
                           struct error *err);
/* Begins a migration to the policies that the objects should have, unless there is one. */
WAITS int migration_revisit(struct object_service *s, const struct container *c, struct error *err);

struct migration_page {
    struct slice name[MIGRATION_PAGE]; /* ACCOUNT/CONTAINER */
    Rs__ContainerMigration *state[MIGRATION_PAGE];
    uint32_t count;
    bool more;
};
/* The unfinished ones after that name, in the arena. */
WAITS int migration_list(struct object_service *s, struct slice after, struct arena *arena,
                         struct migration_page *ret_page, struct error *err);

struct migration_worker {
    struct object_service *objects;
    uint64_t (*limit)(void *ctx); /* Bytes a second; 0: paused. */
    void *ctx;
};
/* One pass over each container that no other worker has. Returns 1 if there was any migration, else 0. */
WAITS int migration_work(const struct migration_worker *worker, struct error *err);

#endif
