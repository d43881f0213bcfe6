/* One-time codes at a login. Each code works once in the whole cloud, and wrong codes make the user wait. */
#ifndef IDENTITY_PASSCODE_H
#define IDENTITY_PASSCODE_H

#include "identity/private.h"

enum {
    PASSCODE_FREE_FAILURES = 5, /* Wrong codes in a row before the first wait. */
    PASSCODE_WAIT_S = 30,       /* The first wait. Each further wrong code doubles it. */
    PASSCODE_WAIT_MAX_S = 3600,
};

/* Call this only after the user's password was right, so that a stranger cannot make the user wait.
 * -E_UNAUTHORIZED: the code is wrong or used, or the user must wait. Other errors give no verdict. */
WAITS int passcode_spend(struct identity *identity, const char *user_id, struct slice passcode);
/* For the code that proved a new key: records 'step' as used, and clears the wrong codes. */
void passcode_restart(struct txn *txn, const char *user_id, int64_t step);

#endif
