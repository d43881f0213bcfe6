/* admin/activity/private.h - what the files of this folder share. */
#ifndef ADMIN_ACTIVITY_PRIVATE_H
#define ADMIN_ACTIVITY_PRIVATE_H

#include <pthread.h>

#include "admin/activity/activity.h"
#include "admin/activity/limits.h"
#include "admin/activity/store.h"
#include "admin/alerts/news.h"
#include "admin/services.h"
#include "base/json.h"
#include "base/log_event.h"

#define ACTIVITY_TIME_FORMAT "%014" PRIx64 /* Microseconds since 1970: how an ID begins. */

#define ACTIVITY_LINE_FLAGS (JSON_COMPACT | JSON_ENSURE_ASCII)

enum { ACTIVITY_TEXT_BYTES_MAX = 400, ACTIVITY_CHANGES_BYTES_MAX = 32 * 1024 /* Of one entry. */ };

enum activity_receiver { ACTIVITY_TO_SYSLOG, ACTIVITY_TO_WEBHOOK, ACTIVITY_TO_TARGET, ACTIVITY_RECEIVERS };

struct activity_sender {
    struct cloud *cloud;
    enum activity_receiver receiver;
    struct periodic job;
    bool failing;
    int64_t next_at, served_request,
        pruned_day; /* Of the target: by env_now(), `protect now`, days since 1970. */
};

struct activity {
    struct cloud *cloud;
    char directory[ENV_PATH_MAX];
    struct log_tap tap;

    pthread_mutex_t lock; /* Of the next six; a leaf. */
    json_t *waiting;      /* For each stream, the entries that are not written yet. NULL after the stop. */
    struct activity_table repeats, shares;
    uint32_t sequence;
    uint64_t lost;
    size_t waiting_bytes[ACTIVITY_STREAMS];

    /* The control loop's. */
    struct periodic writer;
    struct activity_sender senders[ACTIVITY_RECEIVERS];
    struct credit writing;
    bool failing;
    bool full;         /* The last changes found no room in their stream. */
    int64_t expire_at; /* By env_now(). */
    struct activity_searches searches;
    struct alert_watch health;
    struct told logged; /* The problems of health whose end the log does not have yet. */
};

/* activity.c. These four work on any thread, and accept a NULL entry. Adding takes the entry. */
json_t *activity_entry(struct activity *a, const char *kind, const char *action, const char *result);
/* Cuts the text to its limit, and replaces what is not printable UTF-8. An empty text sets nothing. */
void activity_set(json_t *entry, const char *member, struct slice text);
/* The entry counts against the share of 'payer', a project or a user. An empty payer has no limit. */
void activity_add_for(struct activity *a, json_t *entry, struct slice payer);
void activity_add(struct activity *a, json_t *entry); /* The payer is the entry's project. */
WAITS int activity_flush(struct activity *a);

/* changes.c. The kind of entry that the request's records call for: "change", "read" or NULL. */
const char *activity_scope_kind(const struct activity_scope *scope);
/* Moves the changes into the entry, with the names that things had before them. */
void activity_take_changes(struct activity_scope *scope, json_t *entry);

/* names.c. Copies 'text', with "NAME (ID)" for each ID in it. */
void activity_write_named(struct cloud *cloud, struct text *out, struct slice text);
/* Sets the member to the names of the IDs between the slashes of 'path'. */
void activity_set_names(struct cloud *cloud, json_t *object, const char *member, struct slice path);
void activity_set_user(struct identity *identity, json_t *entry, const char *id);

/* settings.c: removes the entries that are past their time. */
int activity_expiry_start(struct activity *a);
/* send.c: the log's way to receivers and to the protection target. */
int activity_send_start(struct activity *a);
/* events.c: the log's events and changes of health. */
int activity_events_start(struct activity *a);
/* copy.c: a proxy's copy of another proxy's changes. */
int activity_copy_start(struct activity *a);
/* running.c: what is in progress. 'project' is "" for all of the cloud. */
json_t *activity_running(struct cloud *cloud, const char *project);

#endif
