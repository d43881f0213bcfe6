/* proxy/rest/over_quota.h - the figures of a refusal for a quota, in one form for all services.
 *
 * Each service words that refusal as its original does, most without the limit or the use. */
#ifndef PROXY_REST_OVER_QUOTA_H
#define PROXY_REST_OVER_QUOTA_H

#include "proxy/rest/rest.h"

#define OVER_QUOTA_HEADER "X-Ringstack-Quota"

/* Before rest_fail(). */
void rest_over_quota(struct rest_call *call, const char *quota, int64_t used, int64_t limit, int64_t needed);

#endif
