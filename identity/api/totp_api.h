/* Users set up and remove their own second factor. */
#ifndef IDENTITY_API_TOTP_API_H
#define IDENTITY_API_TOTP_API_H

#include "identity/private.h"

/* Drops OPTION_MFA_SELF_SERVICE if the options 'given' by an admin have MFA rules and do not name that option. */
int totp_end_self_service(struct arena *arena, Rs__IdentityUser *user, const json_t *given);

HANDLER(totp_set_up);
HANDLER(totp_remove);

#endif
