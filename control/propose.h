/* control/propose.h - proposes the records of a transaction to the task's watcher (base/change.h). */
#ifndef CONTROL_PROPOSE_H
#define CONTROL_PROPOSE_H

#include "control/txn.h"

/* Reads the old values from the store. */
WAITS void propose_ops(struct control *control, const struct control_op *ops, uint32_t count);
/* Takes the old values from the mirrors. */
WAITS void propose_txn(const struct txn *txn);

#endif
