/* A writer that needs a row's histories cannot start over when the shard's configuration changes. It follows the
 * configuration instead: past a change of the settings, through a closed range, and to the piece that has the row. */
#ifndef STORAGE_ROW_FOLLOW_H
#define STORAGE_ROW_FOLLOW_H

#include "storage/row/row_client_private.h"

/* Zero-initialise. It must stay in place until row_follow_end(). */
struct row_follow {
    const struct shard *asked; /* The caller's, while the target goes by 'unchecked'. */
    struct shard unchecked;
    uint32_t tries;
    bool moved;            /* The row is on other replicas than at first. */
    bool maybe_renumbered; /* A higher ballot may be a copy of the writer's own. */
};

/* After a refusal with -E_STALE: points the target to where the row is now. If the settings have changed, it sets
 * 'overruled'. Only a writer that is in doubt goes on then, to learn its outcome; any other gets -E_STALE. */
WAITS int row_follow(struct row_follow *follow, struct row_target *target, bool in_doubt, int64_t deadline);
void row_follow_end(const struct row_follow *follow, struct row_target *target);

#endif
