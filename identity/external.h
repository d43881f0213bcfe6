/* identity/external.h - users who log in elsewhere: at an LDAP directory, or at an OpenID Connect provider.
 *
 * Each has a shadow record among the users, so roles, keys and trusts work for it as for any other. Unlike a local
 * user it is valid only for a while: until its directory was last read plus a grace period, or until its last login
 * at the provider expires. check_user() asks here, so this holds for every kind of credential. Control loop. */
#ifndef IDENTITY_EXTERNAL_H
#define IDENTITY_EXTERNAL_H

#include "identity/private.h"

enum {
    EXTERNAL_ARENA_BYTES = 16 * 1024 * 1024,
    EXTERNAL_SOURCES_MAX = 64, /* Directories, providers and mappings, each. */
    EXTERNAL_LOGINS_AT_ONCE = 4,
    EXTERNAL_LOGINS_WAITING = 128,
    EXTERNAL_WAIT_S = 10, /* For one answer of a directory or provider. */
    EXTERNAL_QUEUE_S = 20 /* For a turn: those before it may first wait for a server that hangs. */
};

/* --- external.c --- */
void external_init(struct identity *identity);
const Rs__IdentityDirectory *model_directory(struct identity *identity, const char *domain_id);
const Rs__IdentityProvider *model_provider(struct identity *identity, const char *id);
bool external_user(const Rs__IdentityUser *user);
/* Unix microseconds; INT64_MAX for a local user, and 0 if the source has ended the access. Any loop. */
int64_t external_valid_until(struct identity *identity, const Rs__IdentityUser *user);
/* The same source and subject always give the same ID. */
void external_id(const char *source, struct slice subject, char ret_id[IDENTITY_ID_MAX]);
/* A sealed secret opens only for the same 'id'. NULL: no memory, or no key; "": there is none. */
Rs__IdentitySealed *external_seal(struct identity *identity, const char *id, const char *secret,
                                  struct arena *arena);
const char *external_unseal(struct identity *identity, const char *id, const Rs__IdentitySealed *sealed,
                            struct arena *arena);
/* Gives the user or group 'wanted' in place of 'old' (NULL: it is new), or its ID if another has that name. */
const char *external_rename(struct txn *txn, const char *kind, const char *domain, const char *id,
                            const char *old, const char *wanted);
/* The ID of what has this name, which is made in the transaction if it is missing. 'kind': domain, project, group. */
const char *external_ensure(struct identity *identity, struct txn *txn, const char *kind, const char *domain,
                            const char *name);
/* True if it changes the grant. Several may be changed in one transaction. */
bool external_grant(struct txn *txn, const char *project, const char *who, const char *role, bool add);
void external_put_member(struct txn *txn, const char *user, const char *group);

/* --- directory_call.c. The errors' sentences are for the operator. --- */
/* -E_UNAUTHORIZED: the password is wrong, or the user is disabled. -E_UNAVAILABLE, -E_OVERLOAD. 'name' is what the user
 * typed, if anything: it finds an entry that has moved since the last reading. */
WAITS int directory_login(struct identity *identity, const Rs__IdentityUser *user, struct slice name,
                          struct slice password, struct error *err);
/* As directory_find() and directory_read() of directory.h. Nothing is stored. A snapshot has "provisional" if
 * it is from a spare server, and the first has only just failed. */
WAITS int directory_look_up(struct identity *identity, const Rs__IdentityDirectory *directory,
                            struct slice name, json_t **ret_user, struct error *err);
WAITS int directory_fetch(struct identity *identity, const Rs__IdentityDirectory *directory,
                          const char *password, const json_t *known, json_t **ret_snapshot,
                          struct error *err);

/* --- directory_sync.c --- */
enum { DIRECTORY_INTERVAL_S = 60, DIRECTORY_GRACE_S = 285 };
/* Makes the domain's shadow records those of a snapshot that the operator vouches for, unless the directory's record leaves
 * 'revision'. */
WAITS int directory_apply(struct identity *identity, const char *domain, uint64_t revision, json_t *snapshot,
                          int64_t began_us);
/* Reads the directory now, and removes whatever it lacks. */
WAITS int directory_confirm(struct identity *identity, const char *domain, struct error *err);
WAITS void directory_sync_due(struct identity *identity);

/* A membership whose hold ran out has an empty 'group_id', so it gives nothing. Its key still names the group, for Denys. */
static inline bool directory_member_lapsed(const struct mirror_record *member)
{
    return !MIRROR_MESSAGE(member, Rs__IdentityMember)->group_id[0];
}

static inline const char *directory_member_group(const struct mirror_record *member)
{
    return strrchr(member->key, '/') + 1;
}

/* --- directory_reclaim.c --- */
enum {
    DIRECTORY_KEPT_DAYS = 90
}; /* A user who left keeps its record and roles, in case a filter was wrong. */
bool directory_user_left(const Rs__IdentityUser *user);
bool directory_group_left(const Rs__IdentityGroup *group);
WAITS void directory_reclaim(struct identity *identity, const char *domain); /* After a stored reading. */

/* --- federation.c --- */
enum { FEDERATION_TTL_MINUTES = 12 * 60, FEDERATION_TTL_MAX_MINUTES = 366 * 24 * 60 };
bool federation_takes_logins(const Rs__IdentityProvider *provider); /* Accepts NULL. */
/* Asks the provider about a token, or without one about the code. The claims are the caller's. Errors as in oidc.h. */
struct oidc_code;
WAITS int federation_claims(struct identity *identity, const char *provider_id, struct slice token,
                            const struct oidc_code *code, struct arena *arena, json_t **ret_claims,
                            struct error *err);
/* What a login would give, without storing anything: {"user_id", "name", "groups": {ID: NAME}, "projects"}. */
int federation_preview(struct identity *identity, const char *provider_id, const json_t *claims,
                       json_t **ret_preview, struct error *err);
/* Maps the claims, renews the shadow user, and issues an unscoped token. 'protocol_id' NULL: the first.
 * -E_UNAUTHORIZED or -E_UNAVAILABLE, with a sentence. */
WAITS int federation_login(struct identity *identity, const char *provider_id, const char *protocol_id,
                           const json_t *claims, char ret_token[TOKEN_TEXT_MAX],
                           struct identity_context *ret_context, struct error *err);
const Rs__IdentityProtocol *federation_protocol(const Rs__IdentityProvider *provider, const char *id);
WAITS int federation_remove_provider(struct identity *identity,
                                     const char *id); /* With its users and IAM groups. */

#endif
