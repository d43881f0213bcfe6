/* identity/review.h - the users and keys that an auditor asks about. For the control loop. */
#ifndef IDENTITY_REVIEW_H
#define IDENTITY_REVIEW_H

#include "identity/identity.h"

/* A line of the report of exposure: docs/operations/exposure.md. NULL is as an empty text. */
struct exposure {
    const char *kind, *project_id, *id, *name, *detail;
    int64_t used_s; /* Unix; 0: no use is recorded, or the kind has none. */
};
typedef void (*exposure_fn)(void *arg, const struct exposure *found); /* Must not wait. */

void review_admins(struct identity *identity, exposure_fn found, void *arg);
/* Users and keys without a use since that time, and keys whose maker is gone. After an error some are missing. */
WAITS int review_uses(struct identity *identity, int64_t since_s, exposure_fn found, void *arg);

#endif
