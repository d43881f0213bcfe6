/* identity/model.h - users, projects, domains, roles and grants in memory, as the control store has them.
 *
 * A mirror (control/mirror.h) of what is below "identity/":
 *
 *   domain/ID project/ID user/ID role/ID group/ID   the objects
 *   member/USER/GROUP                      who is in which group
 *   name/KIND/DOMAIN/NAME                  which id has the name: keeps names unique
 *   grant/p/PROJECT/WHO grant/d/DOMAIN/WHO grant/s/all/WHO   roles of a user or group there; on the system
 *   grant/P/PROJECT/WHO grant/D/DOMAIN/WHO     roles on all projects below
 *   revoked/AUDIT                          revoked tokens
 *   keys                                   token keys
 *   credential/ID                          access keys and other credentials of users, sealed
 *   credential_keys                        what seals them
 *   trust/ID application_credential/ID access_rule/ID   who may act for whom, and with what
 *   consumer/ID oauth_token/ID             programs with roles of users, by OAuth 1
 *   region/ID service/ID endpoint/ID       the catalog, beside what is the program's own
 *   endpoint_group/ID endpoint_filter/PROJECT   which part of it a project sees
 *   policy/ID domain_config/DOMAIN         texts that are kept for clients
 *   registered_limit/ID limit/ID           what projects may have of a service's things
 *   failures/USER                          wrong passwords in a row
 *   passcodes/USER                         the last one-time code, and wrong codes in a row
 *   directory/DOMAIN provider/ID mapping/ID   where users log in elsewhere (external.h)
 *   encrypt/cloud encrypt/PROJECT          whose new data is encrypted (encryption.h)
 *   iam/ID                                 users, groups, roles, policies and providers of AWS IAM (iam.h)
 *
 * What is returned is borrowed until the next wait of the task. */
#ifndef IDENTITY_MODEL_H
#define IDENTITY_MODEL_H

#include "control/txn.h"
#include "proto/identity.pb-c.h"

#define IDENTITY_PREFIX "identity/"

enum model_kind {
    MODEL_DOMAIN, MODEL_PROJECT, MODEL_USER, MODEL_ROLE, MODEL_NAME, MODEL_GRANT, MODEL_REVOKED, MODEL_KEYS,
    MODEL_CREDENTIAL, MODEL_CREDENTIAL_KEYS, MODEL_IAM,
    MODEL_GROUP, MODEL_MEMBER, MODEL_REGION, MODEL_SERVICE, MODEL_ENDPOINT, MODEL_ENDPOINT_GROUP, MODEL_ENDPOINT_FILTER,
    MODEL_POLICY, MODEL_DOMAIN_CONFIG, MODEL_TRUST, MODEL_APPLICATION, MODEL_ACCESS_RULE,
    MODEL_CONSUMER, MODEL_OAUTH_TOKEN, MODEL_REGISTERED_LIMIT, MODEL_LIMIT, MODEL_FAILURES,
    MODEL_DIRECTORY, MODEL_PROVIDER, MODEL_MAPPING, MODEL_PASSCODES, MODEL_ENCRYPT,
    MODEL_KINDS
};

int model_init(struct mirror *model, struct env *env, struct control *control);

/* NULL when there is none. */
const Rs__IdentityDomain  *model_domain(const struct mirror *model, const char *id);
const Rs__IdentityProject *model_project(const struct mirror *model, const char *id);
const Rs__IdentityUser    *model_user(const struct mirror *model, const char *id);
const Rs__IdentityRole    *model_role(const struct mirror *model, const char *id);
const Rs__IdentityGroup   *model_group(const struct mirror *model, const char *id);
/* By name; NULL when there is none. 'kind' is "domain", "project", "user", "group" or "role"; domain "" for domains and roles.
 * Kind "access", domain "": the credential of an access key, by its SHA-256 in hex. */
const char                *model_id_of_name(const struct mirror *model, const char *kind, const char *domain,
                                            const char *name);
const Rs__IdentityGrant   *model_grant(const struct mirror *model, char target_kind, const char *target,
                                       const char *who);   /* A user or group. */
bool                       model_revoked(const struct mirror *model, const char *audit_id);

#endif
