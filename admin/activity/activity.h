/* admin/activity/activity.h - the activity log: who changed what, who logged in, and what the cluster did by itself.
 *
 * Each node keeps what happened on it in its data directory, and a search asks all nodes. So the log needs neither the
 * control store nor the drives. docs/operations/activity.md */
#ifndef ADMIN_ACTIVITY_ACTIVITY_H
#define ADMIN_ACTIVITY_ACTIVITY_H

#include "admin/call.h"
#include "base/change.h"

struct http_request;

int activity_start(struct cloud *cloud);
WAITS void activity_stop(struct cloud *cloud); /* Writes what is left. Accepts a missing start. */

/* What one request changes. It is on the stack of the request's task, and its members are changes.c's. */
struct activity_scope {
    struct change_watcher watcher, *former;
    struct cloud *cloud;
    struct http_request *rq; /* NULL: a call of another node. */
    json_t *changes, *names;
    struct activity_amount {
        size_t count, bytes, omitted;
    } settled, proposed;
};

/* Around the handler of a request. On any loop. */
void activity_begin(struct activity_scope *scope, struct cloud *cloud, struct http_request *rq);
void activity_end(struct activity_scope *scope);
/* After a service has answered. Reads and object requests are left out, unless they have changed a record. */
void activity_note_request(struct activity_scope *scope);
/* After a POST among the admin calls. 'request' may be NULL. 'project' is "" for a call about the cluster. */
void activity_note_call(struct activity_scope *scope, const json_t *request, const char *project, int rc);

/* Runs a call that another node has passed on, and adds what the call changes to its answer (admin/node_ask.h). */
WAITS int activity_run_passed_on(struct cloud *cloud, const struct admin_call *call, const json_t *request,
                                 json_t **ret_answer, struct error *err);

/* Admin calls: the search of all nodes, for an admin and for the 'project'; the search of one node; its next lines. */
WAITS int activity_call(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err);
WAITS int activity_call_project(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                struct error *err);
WAITS int activity_call_here(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                             struct error *err);
WAITS int activity_call_lines(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                              struct error *err);

/* Admin calls, only by the node's socket, so that no token can shorten or divert the log: its settings; changing them. */
WAITS int activity_call_settings(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                                 struct error *err);
WAITS int activity_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                            struct error *err);
/* Between nodes: the next lines of all streams. */
WAITS int activity_call_unsent(struct cloud *cloud, const json_t *request, json_t **ret_answer,
                               struct error *err);

#endif
