/* Delivers the events of bucket notifications to the operator's webhooks, at least once.
 *
 * The proxy that stored an event tries it once, from memory. Whatever stays in a queue is retried by the one
 * proxy that holds the target's lease, which also settles the intents of writers that died. */
#ifndef PROXY_S3_NOTIFIER_H
#define PROXY_S3_NOTIFIER_H

#include "proxy/object/event.h"
#include "proxy/s3/webhook.h"

struct notifier;

/* Everything is borrowed for the notifier's life. */
struct notifier_options {
    struct event_queues *queues;
    struct object_service *objects;
    struct webhook *const *webhooks;
    uint32_t webhook_count; /* At most EVENT_TARGETS_MAX. */
    const char *region;
    bool discards; /* Events leave their queues unsent, so that no backlog stops writes. */
};
/* Spawns its tasks into the env's group. '*ret_notifier' is set even if that fails. */
int notifier_start(const struct notifier_options *options, struct notifier **ret_notifier, struct error *err);
/* Deliveries under way get until the deadline, so that a clean stop causes no duplicates. Accepts NULL. */
WAITS void notifier_stop(struct notifier *notifier, int64_t deadline);
struct notifier *notifier_free(struct notifier *notifier); /* After its tasks ended; accepts NULL. */

/* Is there a target of that name that this project may use? */
bool notifier_offers(const struct notifier *notifier, const char *target, struct slice project);

/* Describes an S3 or Swift request to the events that it causes, until event_origin_remove(). */
void notifier_add_origin(struct event_queues *queues, struct http_request *rq, struct event_origin *origin);

#endif
