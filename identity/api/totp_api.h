/* Users set up and remove their own second factor. */
#ifndef IDENTITY_API_TOTP_API_H
#define IDENTITY_API_TOTP_API_H

#include "identity/private.h"

/* A user option: the MFA rules are the user's own choice, and not an admin's demand. */
#define OPTION_MFA_SELF_SERVICE "multi_factor_auth_self_service"

/* Drops that option if the options 'given' by an admin have MFA rules and do not name the option. */
int totp_end_self_service(struct arena *arena, Rs__IdentityUser *user, const json_t *given);

HANDLER(totp_set_up);
HANDLER(totp_remove);

#endif
