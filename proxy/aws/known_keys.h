/* Finds condition keys and variables that no request can give a value: a Deny on one would not bind, and an Allow would
 * admit nobody, or everybody if it is negated. Not part of compiling, since stored policies must keep working. Pure. */
#ifndef PROXY_AWS_KNOWN_KEYS_H
#define PROXY_AWS_KNOWN_KEYS_H

#include <jansson.h>

#include "identity/iam.h"
#include "proxy/aws/policy.h"

/* S3_MALFORMED_POLICY names the key. 'issuers' lists the names of all OpenID providers; NULL: a claim may be of any. */
int policy_check_keys(const struct s3_policy *policy, enum policy_use use, const json_t *issuers,
                      struct error *err);

/* The same for the keys of logins, in a policy of this user, group or role. 'only_denys': the policy is a managed one, whose
 * Allows may be meant for others who have it. */
int policy_check_holder(const struct s3_policy *policy, struct identity *identity,
                        const Rs__IamEntity *holder, bool only_denys, struct error *err);

/* Are the key's values DNs? */
bool policy_key_is_dn(struct slice key);
/* Is a key a service's, such as "aws:username", rather than an OpenID provider's, such as "sts:8443:groups"? */
bool policy_key_is_reserved(struct slice key);

#endif
