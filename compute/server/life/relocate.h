/* Moves of servers that the cloud begins by itself. Every proxy does so; their transactions exclude each other. */
#ifndef COMPUTE_SERVER_LIFE_RELOCATE_H
#define COMPUTE_SERVER_LIFE_RELOCATE_H

#include "compute/server/hosts_admin.h"
#include "compute/server/life/lease.h"
#include "compute/server/state.h"

/* relocate.c */
WAITS void relocate_run(void *nova); /* A task. */
/* An entry in the server's history, without a user. It becomes the server's current request. */
int relocate_add_action(struct work *w, struct txn *txn, Rs__NovaServer *s, const char *name,
                        const char *message, Rs__NovaCrashOutcome crash_outcome);
/* As a request would, but its action and migration have no user. */
int relocate_begin(struct work *w, struct txn *txn, Rs__NovaServer *s, enum server_act act, const char *type);
/* Why the scheduler would find no host for that job; NULL: it would. */
const char *relocate_obstacle(struct nova *nova, const Rs__NovaServer *s, Rs__NovaJob job,
                              struct arena *arena);

/* scheduler.c: a life_edit. */
int life_place(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg);

/* restart.c */
enum {
    RESTART_AT_ONCE = 8, /* Of one dead host. */
    RESTART_TIMES_MAX = 3,
    RESTART_WINDOW_S = 3600,
};
bool restart_is_on(const struct mirror *mirror);
bool restart_is_wanted(const Rs__NovaServer *s);
/* Why a server of a host that is down stays there; NULL: it is about to leave. */
const char *restart_obstacle(struct nova *nova, const Rs__NovaServer *s, struct arena *arena);
WAITS int restart_server(struct work *w); /* Of a fenced host. -EAGAIN: not now. */

/* retry.c: a task. A server that is down is tried again so often, however long its agent would wait by now. */
enum { RETRY_DOWN_S = 20 };
WAITS void retry_down_servers(void *nova);

/* report.c: is the host dead, or late for so long that its servers count as stranded? */
bool report_host_is_lost(const struct nova *nova, const Rs__NovaHost *host);

/* crash.c */
bool crash_is_reported(const Rs__NovaServer *s); /* By its host, and no proxy has dealt with that yet. */
WAITS int crash_restart(struct work *w);
/* An attempt at a job has failed, and will be repeated. Health learns why, if the job is a restart that keeps failing. */
WAITS void crash_record_failure(struct work *w, int rc);
/* Why a server is still off that crashed, or lost its host, within the last day; NULL: it is none, or is about to
 * start. */
const char *crash_obstacle(struct nova *nova, const Rs__NovaServer *s, struct arena *arena);

/* drain.c */
uint32_t drain_left(const struct mirror *mirror,
                    const char *host); /* Servers on it, or on their way in or out. */
/* Why a server of a draining host stays there; NULL: its turn will come. */
const char *drain_obstacle(struct nova *nova, const Rs__NovaServer *s, struct arena *arena);
WAITS int drain_server(struct work *w);  /* -EAGAIN: not now. */
WAITS int drain_confirm(struct work *w); /* Ends a cold migration that a drain began. */

#endif
