/* identity/retire.h - Keystone's part in the end of a project.
 *
 * A deleted project leaves the key "deleted-projects/ID" until it owns nothing any more. Its buckets could not be
 * found otherwise. */
#ifndef IDENTITY_RETIRE_H
#define IDENTITY_RETIRE_H

#include <jansson.h>

#include "control/txn.h"
#include "identity/identity.h"

/* Disables it, so that it gains nothing while it is emptied. Accepts one that is gone. -E_CONFLICT: it must stay. */
WAITS int retire_begin(struct identity *identity, const char *id, struct error *err);
/* Deletes it, once it owns nothing. */
WAITS int retire_finish(struct identity *identity, const char *id, struct error *err);

/* Part of the transaction that deletes a project, which borrows 'key'. */
void retire_note(struct txn *txn, char key[CONTROL_KEY_MAX], const char *id);
WAITS int retire_forget(struct identity *identity, const char *id);
/* Sets the member of each noted ID to true. */
WAITS int retire_noted(struct identity *identity, json_t *ids);
/* Changes with each deletion of a project, and with Keystone's other records. */
uint64_t retire_generation(const struct identity *identity);
/* Asks the store: this process may not have heard of a new project yet. */
WAITS int retire_is_gone(struct identity *identity, const char *id, bool *ret_gone);

/* An admin may give a resource any text as its owner. Only an ID of the form that Keystone makes can have been deleted. */
bool retire_is_generated_id(struct slice id);
/* By this process's copy, on any loop. */
bool retire_was_deleted(struct identity *identity, struct slice id);
/* Is it an ID of the form that Keystone gives projects and users, and of neither? On the control loop. */
bool retire_names_nobody(struct identity *identity, const char *id);

#endif
