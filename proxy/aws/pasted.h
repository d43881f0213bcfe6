/* Finds what pasting leaves in a policy: a name with a no-break space or an invisible character fits nothing, so its
 * Deny would not bind. For new policies only, since stored ones must keep compiling. Pure. */
#ifndef PROXY_AWS_PASTED_H
#define PROXY_AWS_PASTED_H

#include "proxy/aws/policy.h"

/* S3_MALFORMED_POLICY names the element. Text that is not JSON passes: the parser refuses it. */
int policy_check_pasted(struct slice json, struct error *err);

#endif
