/* storage/row/row_store.h - the replica's side of rows on one device.
 *
 * One committer task a device takes queued accepts, prepares and purges in
 * order, judges each by the protocol's rules against the index (plus what the
 * same batch decided), writes the batch to the journal (one sync), applies it to
 * the index with the journal's lsn in the same kv batch, then answers. The
 * index holds only durable rows, so reads go to it directly. */
#ifndef STORAGE_ROW_STORE_H
#define STORAGE_ROW_STORE_H

#include "storage/device/device.h"

struct row_view;
struct ballot;

/* Called by device_open(): replays the journal into device->kv and starts the committer. 'memory': see
 * struct device_options. */
WAITS int row_store_open(struct device *device, const struct journal_options *journal, struct row_memory *memory,
                         struct row_store **ret_store, struct error *err);
/* Release 0.5 cannot open a drive with shelves (storage/row/row_heads.h), so they are used only once 'allowed' says so. */
void row_store_gate_shelves(struct row_store *store, bool (*allowed)(void *ctx), void *ctx);
/* Stops the committer, flushes the index and trims the journal. */
WAITS struct row_store *row_store_close(struct row_store *store);
/* From now on the rows are served under this epoch of an index ring, and never again under an older one. Rows that were
 * left behind from an earlier time in a partition that the device joins now go first. -E_STALE: the device has served under
 * a newer one. */
WAITS int row_store_adopt(struct row_store *store, struct row_view *view);
/* Forgets all rows of a shard: somebody else holds them now. */
WAITS int row_store_forget(struct row_store *store, const uint8_t *shard);
/* The rows in [from, to) of a shard (size 0: no end) are another piece's now, as this configuration says (storage/row/row_pieces.h). -E_STALE,
 * -E_BEHIND: the replica goes by another one. */
WAITS int row_store_trim(struct row_store *store, const uint8_t *shard, struct slice from, struct slice to, struct ballot config);
/* Before a blob is collected that the ballot 'replacing' took out of this row: a writer whose ballot was lost may propose it again, with
 * this replica's promise (storage/row/row_history.h). From now on it gets none. '*ret_promised' is the highest that it may have had, or
 * zero if the row is no longer here. */
WAITS int row_store_close_history(struct row_store *store, const uint8_t *shard, struct slice name, struct ballot replacing,
                                  struct ballot *ret_promised);
/* Is there any shard? */
WAITS int row_store_holds(struct row_store *store, bool *ret_any);
/* Registers the METHOD_ROW_* and METHOD_SHARD_* handlers; requests name the device. */
void row_service_register(struct rpc *rpc, struct storage_service *service);

#endif
