/* identity/maker.h - who made a key or a link, and whether that user is still there.
 *
 * A key stores its maker as the text "USER/PROJECT" of two IDs, followed by "/w" if the user could write
 * objects in that project. The maker is looked up at each use, so a key works again when its maker returns.
 *
 * A secret that is stored nowhere, such as an NBD name, carries its user as a holder. That text is shorter:
 * USER, USER~pPROJECT, USER~dDOMAIN or USER~s. */
#ifndef IDENTITY_MAKER_H
#define IDENTITY_MAKER_H

#include "identity/identity.h"

struct maker {
    char text[2 * IDENTITY_ID_MAX + 2];
    char name[IDENTITY_NAME_MAX + 1];
};

/* The maker of what 'who' makes now: the user whose rights the request has. */
void maker_of(struct identity *identity, const struct identity_context *who, struct maker *ret_maker);
struct slice maker_user(struct slice maker);
/* False: the user is disabled or deleted, has left the project, or may no longer write there. A key without a
 * maker belongs to its project, so an empty text gives true. */
bool maker_is_present(struct identity *identity, struct slice maker);
/* The present name of a user of Keystone or IAM, or of a role; NULL. Borrowed until the next wait. */
const char *maker_name(struct identity *identity, struct slice user_id);
/* The ID of the user NAME of the domain Default, or DOMAIN/NAME; NULL. Borrowed until the next wait. */
const char *maker_id_of_name(struct identity *identity, const char *name);

enum { HOLDER_TEXT_MAX = 2 * IDENTITY_ID_MAX + 2 };

/* Names the user whose roles 'who' has, and their scope unless that is the project 'home'. */
void holder_format(struct identity *identity, const struct identity_context *who, const char *home,
                   char out[HOLDER_TEXT_MAX]);
/* That user with the roles of this moment. -E_UNAUTHORIZED: the user or the scope is gone or disabled, or no role is left.
 * 'goes_on': the secret is in use already, which the expiry of the user's login does not end. */
int holder_resolve(struct identity *identity, struct slice text, const char *home, bool goes_on,
                   struct identity_context *ret);

#endif
