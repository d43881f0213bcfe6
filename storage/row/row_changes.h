/* storage/row/row_changes.h - which rows of a shard may have changed since a bookmark (docs/decisions/0014-cuts.md).
 *
 * Both calls need an answer from every replica of every piece. After any error, any row may have changed. */
#ifndef STORAGE_ROW_CHANGES_H
#define STORAGE_ROW_CHANGES_H

#include "storage/row/row.h"

WAITS int row_changes_bookmark(struct row_client *client, const struct shard *root, struct arena *arena,
                               struct slice *ret_bookmark);
/* Visits the rows that cuts cover, in any order and repeatedly. Earlier bookmarks are void afterwards. */
WAITS int row_changes_since(struct row_client *client, const struct shard *root, struct slice bookmark,
                            int (*visit)(void *ctx, struct slice name), void *ctx);

#endif
