/* proxy/iam/iam_absent.h - passwords, MFA devices and the like, which nobody here has. Tools look for them before
 * they delete a user or role, and need to hear that there are none. */
#ifndef PROXY_IAM_IAM_ABSENT_H
#define PROXY_IAM_IAM_ABSENT_H

#include "proxy/aws/call.h"

WAITS int iam_no_login_profile(struct aws_call *c);
WAITS int iam_list_none(struct aws_call *c);

#endif
