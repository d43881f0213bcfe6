/* base/change.h - tells the activity log what a request changes, from the places that commit changes.
 *
 * A store proposes each record just before it writes, and settles all of them with the result. The watcher belongs to
 * one task: it follows visits, and a spawned task has none. Nothing here waits. */
#ifndef BASE_CHANGE_H
#define BASE_CHANGE_H

#include <protobuf-c/protobuf-c.h>

#include "base/slice.h"

struct json_t;

/* Everything is borrowed for the call, and may hold secrets: the watcher chooses what to show. */
struct record_change {
    struct slice kind, id; /* "user" and its ID. Without a kind, 'id' is a key of the control store. */
    const ProtobufCMessage *before, *after;         /* With a kind. NULL: the record does not exist then. */
    const struct slice *bytes_before, *bytes_after; /* The same without a kind; or with one, as JSON. */
    const char *reader_of; /* Not NULL: nothing changes, but this user's secret in 'before' is read. */
};

struct change_watcher {
    void (*propose)(struct change_watcher *watcher, const struct record_change *change);
    void (*settle)(struct change_watcher *watcher, bool happened);
    /* Takes the records that another node has changed for this task, as that node's watcher gave them. */
    void (*adopt)(struct change_watcher *watcher, const struct json_t *report);
    /* Is the present value of this key worth a read of the control store? */
    bool (*shows_key)(struct slice key);
};

struct change_watcher *change_watcher(void); /* The task's, or NULL. */
/* Returns the former watcher, for the caller to put back. Does nothing outside of tasks. */
struct change_watcher *change_watch(struct change_watcher *watcher);

/* These do nothing without a watcher. */
void change_propose(const struct record_change *change);
/* Keeps the proposals if the write has happened, or may have: 'rc' is 0 or -E_UNSURE. */
void change_settle(int rc);
void change_forget(void); /* Drops the proposals, before another attempt. */
/* The task hands out the secret of 'record', which belongs to the user 'owner'. */
void change_disclose(const char *kind, const char *id, const ProtobufCMessage *record, const char *owner);

#endif
