/* base/flow_share.h - counts a group commit for each of its requests (base/flow_usage.c).
 *
 * The drive's queue counts the whole write for the committing task's flow. That is the most urgent request's, so a
 * database would otherwise be shown with the bytes of its noisy neighbour. */
#ifndef BASE_FLOW_SHARE_H
#define BASE_FLOW_SHARE_H

#include "base/flow_usage.h"

/* Call it for each request, right after the write that was counted for 'payer'. The request's project, subject and
 * job then have one write of 'bytes'. The counts of classes stay those of the drive. */
void flow_share_write(struct env *env, struct flow payer, struct flow request, uint64_t bytes, bool is_first);

#endif
