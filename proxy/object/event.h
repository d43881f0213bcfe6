/* Events of bucket notifications: from a change of an object to rows in the queues of event_queue.h.
 *
 *   event_begin() writes an intent -> the object changes -> event_end() makes the intent an event -> reply
 *
 * So an acknowledged change always has its event, and a change that failed has none. An intent whose writer
 * died is judged by event_resolve() from the object as it is then. That misses only a change that was never
 * acknowledged and has been overwritten since. */
#ifndef PROXY_OBJECT_EVENT_H
#define PROXY_OBJECT_EVENT_H

#include "proxy/object/event_queue.h"
#include "proxy/object/object.h"

#define EVENT_RULES_DOCUMENT SLICE("notification") /* A packed Rs__EventRules. */

/* The numbers are stored. */
enum event_type {
    EVENT_PUT,
    EVENT_POST,
    EVENT_COPY,
    EVENT_COMPLETE,
    EVENT_DELETE,
    EVENT_MARKER,
    EVENT_EXPIRY_DELETE,
    EVENT_EXPIRY_MARKER,
    EVENT_TRANSITION,
    EVENT_TAGS_PUT,
    EVENT_TAGS_DELETE,
    EVENT_ACL_PUT,
    EVENT_GET,
    EVENT_HEAD,
    EVENT_TYPES
};
extern const char *const event_type_names[EVENT_TYPES]; /* "ObjectCreated:Put" */

static inline bool event_name_ends(struct slice name, struct slice suffix)
{
    return suffix.size == 0 || (name.size >= suffix.size &&
                                memcmp(name.data + name.size - suffix.size, suffix.data, suffix.size) == 0);
}

/* What only the front end knows of a request. */
struct event_cause {
    enum event_type created; /* What an object that it stores counts as: EVENT_PUT, _POST or _COPY. */
    struct slice principal;
    char address[64];
};
/* A request in progress. Changes find theirs by the request id that tasks inherit, and only when a rule
 * matches, so no write path has to carry it along. */
struct event_origin {
    const char *request_id;
    void (*describe)(void *ctx, struct event_cause *cause);
    void *ctx;
    struct event_origin *next, **link;
};
void event_origin_add(struct event_queues *queues, struct event_origin *origin);
void event_origin_remove(struct event_origin *origin);

struct event_subject {
    enum event_type type;              /* EVENT_PUT also stands for _POST and _COPY. */
    const struct version_ref *version; /* Of a deletion or an edit. */
    uint64_t modified_us;              /* EVENT_PUT: the new object's. */
    const uint8_t *upload;             /* EVENT_COMPLETE: its id. */
};
enum event_type event_deletion_type(const struct container *container,
                                    const struct object_deletion *deletion);

/* Might a rule want the change? */
bool event_is_wanted(struct object_service *service, const struct container *container, struct slice name,
                     enum event_type type);

struct event_change;
/* Before a change that is over by 'deadline'. '*ret_change' is NULL if no rule wants it. -ENOBUFS: a backlog is
 * full. After any error the change must not be made. */
WAITS int event_begin(struct object_service *service, struct container *container, struct slice name,
                      const struct event_subject *subject, int64_t deadline, struct event_change **ret_change,
                      struct error *err);
/* Frees 'change', which may be NULL. 'result' is that of the change, and is returned; but success becomes
 * -E_UNSURE if the event could not be stored. 'meta': the version that was made, deleted or edited; may be NULL.
 * 'stored': the row size of a new object. */
WAITS int event_end(struct event_change *change, int result, const Rs__ObjectMeta *meta, uint64_t stored,
                    struct error *err);

/* EVENT_GET or EVENT_HEAD, after the reply. Best effort, and only into the first half of a backlog. */
WAITS void event_note_read(struct object_service *service, const struct container *container,
                           struct slice name, enum event_type type, const struct object *object);

/* Is a deletion in such a container only a tombstone, without a delete marker or an event? */
bool event_deletes_plainly(const Rs__ContainerConfig *config);
/* The same by the shard's configuration row, whose ballot it then sets. False also if that can't be read. */
WAITS bool event_expires_plainly(struct event_queues *queues, struct shard *io_shard, int64_t deadline);
/* As object_expire(), with events. */
WAITS int event_expire(struct event_queues *queues, struct object_service *service, const struct shard *shard,
                       struct slice name, struct ballot ballot, int64_t deadline);

/* Turns an intent into its event if the object shows the change. -ENOENT: it does not, and if the intent is
 * 'abandoned', it never will. */
WAITS int event_resolve(struct object_service *service, Rs__Event *event, bool abandoned, int64_t deadline,
                        struct arena *arena);
/* For an abandoned intent, also of replication. Its change may be on a minority of the replicas, and appear at any
 * time. After this call, reads show the change or never will. */
WAITS int event_settle(struct object_service *service, struct container *container, const Rs__Event *event,
                       int64_t deadline, struct arena *arena);

#endif
