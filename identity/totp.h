/* One-time codes of a key that is not stored yet (factor.c). */
#ifndef IDENTITY_TOTP_H
#define IDENTITY_TOTP_H

#include "identity/private.h"

/* Whether a login would accept the passcode now. 'blob' is the key in base32. */
bool totp_fits(struct slice blob, int64_t now_s, struct slice passcode);

#endif
