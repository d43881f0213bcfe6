/* proxy/aws/subject.h - tells the activity log whose bucket or account a request is about (base/http/subject.h). */
#ifndef PROXY_AWS_SUBJECT_H
#define PROXY_AWS_SUBJECT_H

#include "base/slice.h"

struct env;
struct http_request;

void subject_set_account(struct http_request *rq, struct slice account);
/* The account's project pays for the request (admin/usage). An empty account takes that back. */
void subject_set_payer(struct http_request *rq, struct slice account);
/* Makes the bucket the subject of the request's flow (base/schedule/flow_usage.h). */
void subject_charge_bucket(struct env *env, struct slice account, struct slice bucket);

#endif
