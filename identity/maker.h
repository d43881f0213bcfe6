/* identity/maker.h - who made a key or a link, and whether that user is still there.
 *
 * A key stores its maker as the text "USER/PROJECT" of two IDs, followed by "/w" if the user could write
 * objects in that project. The maker is looked up at each use, so a key works again when its maker returns. */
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

#endif
