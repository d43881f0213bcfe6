/* Account ACLs: X-Account-Access-Control is a JSON object that lists grantees under each level of access. */
#ifndef PROXY_SWIFT_ACCOUNT_ACL_H
#define PROXY_SWIFT_ACCOUNT_ACL_H

#include "proxy/swift/acl.h"

enum account_level { ACCOUNT_NO_ACCESS, ACCOUNT_READ_ONLY, ACCOUNT_READ_WRITE, ACCOUNT_ADMIN };

/* Validates a header and gives its stored form, which is empty for no grants. -E_SYNTAX with *ret_why; -ENOMEM. */
int account_acl_clean(struct arena *arena, struct slice header, struct slice *ret_acl, const char **ret_why);
/* The highest level granted. */
enum account_level account_acl_level(struct slice acl, const struct acl_who *who);
/* Admins see and set the keys of temporary URLs and of container sync. True also if the ACL cannot be read. */
bool account_acl_has_admins(struct slice acl);

#endif
