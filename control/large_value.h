/* control/large_value.h - values beyond CONTROL_VALUE_MAX, for records that no mirror holds: rings.
 *
 * Such a value is written in pieces first. The transaction then stores only a manifest under its key, so
 * conditions, revisions and watches work as for any other. Whoever writes a key through here reads it
 * through here. On the scheduler's thread. */
#ifndef CONTROL_LARGE_VALUE_H
#define CONTROL_LARGE_VALUE_H

#include "control/store.h"

enum { LARGE_VALUE_MAX = 96 * 1024 * 1024 };

#define LARGE_VALUE_PIECES "ring-piece/" /* The key of the value follows. */

/* As control_txn() for puts and deletes of distinct keys. What fits is stored whole, as every release can
 * read it. Otherwise the large values go in pieces, if 'may_split'; if not,
 * -E_LIMIT. -E_CONDITION also when somebody else writes one of those at the same time. */
WAITS int large_value_txn(struct control *control, const struct control_compare *compares,
                          uint32_t compare_count, const struct control_op *ops, uint32_t op_count,
                          bool may_split);

/* Replaces a manifest by its value, for which it raises the arena's limit. If the key was changed
 * meanwhile, the entry becomes the newer one; -ENOENT if it was deleted. Other entries stay as they are. */
WAITS int large_value_resolve(struct control *control, struct arena *arena, struct control_entry *io_entry);

/* Of a manifest, the key of the value's first piece, in the arena. Empty for any other entry. */
struct slice large_value_first_key(struct arena *arena, const struct control_entry *entry);

/* control_get(), and the above. */
WAITS int large_value_get(struct control *control, struct slice key, struct arena *arena,
                          struct control_entry *ret_entry);

#endif
