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

enum { ACTIVITY_TEXT_BYTES_MAX = 400 };

struct activity {
    struct cloud *cloud;
    char directory[ENV_PATH_MAX];
    struct log_tap tap;

    pthread_mutex_t lock; /* Of the next five; a leaf. */
    json_t *waiting;      /* For each stream, the entries that are not written yet. NULL after the stop. */
    struct activity_table repeats, shares;
    uint32_t sequence;
    uint64_t lost;

    /* The control loop's. */
    struct periodic writer;
    struct credit writing;
    bool failing;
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

/* events.c: the log's events and changes of health. */
int activity_events_start(struct activity *a);
/* copy.c: a proxy's copy of another proxy's changes. */
int activity_copy_start(struct activity *a);
/* running.c: what is in progress. 'project' is "" for all of the cloud. */
json_t *activity_running(struct cloud *cloud, const char *project);

#endif
