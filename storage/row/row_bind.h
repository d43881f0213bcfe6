/* An acknowledged change of a shard's settings binds every request that starts later.
 *
 * A majority that has the change refuses such a request. But a replica that has missed the change would accept a plain
 * write, which any reader may then complete. So a change is acknowledged only when all replicas have it, or when the
 * configuration row says that they do not (RowValue.missed_before). Without that mark, a write that a replica accepted
 * under earlier settings began before the acknowledgement. */
#ifndef STORAGE_ROW_BIND_H
#define STORAGE_ROW_BIND_H

#include "storage/row/row.h"

enum { ROW_BIND_MS = 1000 }; /* How long a change waits for the slowest replica. */

/* Call it before a change is acknowledged, also if the row had those settings already. Writes nothing if all replicas
 * have them. -E_UNSURE. */
WAITS int row_bind(struct row_client *client, const struct shard *root, int64_t deadline, struct error *err);

/* --- Only for writers in this folder. --- */

/* Gives the next value of a configuration row the mark of the present one. */
void row_bind_keep_mark(const struct row_state *now, Rs__RowValue *next);

/* May a write be acknowledged that was made under 'root->config', and took effect though the settings have changed?
 * 'admitted': a quorum promised it under the old ones. 'deletes': it is a tombstone. 0 or -E_UNSURE. */
WAITS int row_bind_admit(struct row_client *client, const struct shard *root, bool admitted, bool deletes,
                         int64_t deadline);

#endif
