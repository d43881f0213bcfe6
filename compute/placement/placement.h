/* compute/placement/placement.h - the placement service (OpenStack's API of that name), and how the scheduler takes resources.
 *
 * Its records are below the server service's prefix, so that one transaction gives a server its host and takes the host's resources. */
#ifndef COMPUTE_SERVER_PLACEMENT_PLACEMENT_H
#define COMPUTE_SERVER_PLACEMENT_PLACEMENT_H

#include "control/txn.h"
#include "identity/identity.h"
#include "proto/placement.pb-c.h"
#include "base/http/http.h"

struct placement;
struct rest_api;
struct placement_options {
    struct env      *env;
    struct control  *control;
    struct identity *identity;
};
WAITS int  placement_start(const struct placement_options *options, struct placement **ret_placement, struct error *err);
WAITS struct placement *placement_stop(struct placement *placement);   /* Accepts NULL; returns NULL. */
WAITS void placement_handle(void *placement, struct http_request *rq);   /* An http_handler. */

extern const struct rest_api placement_api;

/* For whoever has a mirror of these records, too: its kinds of providers and consumers. */
#define PLACEMENT_KIND_PROVIDER { "provider/", &rs__placement_provider__descriptor, NULL, NULL }
#define PLACEMENT_KIND_CONSUMER { "consumer/", &rs__placement_consumer__descriptor, NULL, NULL }
struct placement_kinds { int provider, consumer; };

struct placement_need { const char *resource_class; int64_t amount; };
/* Into a transaction: the consumer has exactly this of the provider, instead of what it had. -ENOSPC: there is not enough; -ENOENT: no such
 * provider. Two transactions that take of one provider cannot both be committed as they are. */
int placement_take(struct txn *txn, struct placement_kinds kinds, const char *provider, const char *consumer, const char *project, const char *user,
                   const struct placement_need *needs, uint32_t count, int64_t now_us);
int placement_give_back(struct txn *txn, struct placement_kinds kinds, const char *consumer, int64_t now_us);
/* Is it one that OpenStack's services agreed on, of traits or of resource classes? */
bool placement_is_standard(bool trait, const char *name);
/* Would it fit now? */
bool placement_fits(const Rs__PlacementProvider *provider, const struct placement_need *needs, uint32_t count);

#endif
