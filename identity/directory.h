/* identity/directory.h - reading an LDAP directory or Active Directory, with libldap and always over TLS.
 *
 * Both calls block, so they are for a worker thread. */
#ifndef IDENTITY_DIRECTORY_H
#define IDENTITY_DIRECTORY_H

#include <jansson.h>
#include <stdatomic.h>

#include "base/error.h"
#include "base/slice.h"
#include "proto/identity.pb-c.h"

enum {
    DIRECTORY_ENTRIES_MAX = 100000, /* Users, and groups. */
    DIRECTORY_MEMBERSHIPS_MAX = 1000000,
    DIRECTORY_NESTING_MAX = 8,
    DIRECTORY_READ_S = 90
};

struct directory_access {
    const Rs__IdentityDirectory *directory;
    const char *password; /* Of its bind DN. */
    int64_t now_s;        /* For accounts that expire. */
    const atomic_bool *stop;
};

/* A snapshot has all or nothing, keyed by the IDs that the shadow records get:
 *
 *   {"users": {ID: {"name", "dn", "email", "enabled"}}, "groups": {ID: {"name"}}, "members": {"USER/GROUP": true}}
 *
 * -E_UNAVAILABLE, -E_LIMIT. */
int directory_read(const struct directory_access *access, json_t **ret_snapshot, struct error *err);
/* Is the entry still that user's and enabled, and is this its password? -E_UNAUTHORIZED, -E_UNAVAILABLE. */
int directory_verify(const struct directory_access *access, const char *dn, const char *user_id,
                     struct slice password, struct error *err);

#endif
