/* identity/admin_reset.h - gives the user admin back to root, whatever was done through the API.
 *
 * The new secrets are derived from a random ID of the reset. So every proxy can write them to its credential files,
 * also one that was down, and no call carries them. All on the control loop. */
#ifndef IDENTITY_ADMIN_RESET_H
#define IDENTITY_ADMIN_RESET_H

#include <jansson.h>

#include "identity/identity.h"

enum { ADMIN_SECRET_BYTES = 33, ADMIN_LISTED_MAX = 1000 /* Entries of each list in a report. */ };

struct admin_reset_options {
    bool revoke;         /* Deletes the credentials that act for admin. */
    bool disable_others; /* Disables the other users with admin rights. */
};

struct admin_secrets {
    char password[ADMIN_SECRET_BYTES];
    char access_key[ADMIN_SECRET_BYTES], secret_key[ADMIN_SECRET_BYTES];
};

/* Notes which user, project and role are named admin, unless that is known. A reset then finds them under any name. */
WAITS int admin_remember(struct identity *identity);
/* The report has the lists "repaired", "revoked" and "remaining" of {"kind", "id", "name"}, and "truncated". */
WAITS int admin_reset(struct identity *identity, struct admin_reset_options options, json_t **ret_report,
                      struct error *err);
/* Changes with each reset that has ended. 0: there was none. */
uint64_t admin_reset_revision(struct identity *identity);
/* Those of the last reset. One that is not in force is "". */
WAITS int admin_read_secrets(struct identity *identity, struct admin_secrets *ret_secrets);

#endif
