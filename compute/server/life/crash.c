/* Starts guests again that have crashed: a kernel panicked, or QEMU was killed.
 *
 * A host may begin no job. It reports the server as stopped and crashed, but still wanting power, and a proxy decides. */
#include <stdlib.h>

#include "base/counter.h"
#include "base/log_event.h"
#include "base/mutant.h"
#include "compute/server/life/relocate.h"

COUNTER(server_crashes, "Guests that crashed, as counted by the proxy that dealt with them.");

#define CRASH_ACTION "crash"
#define STAYS_OFF "The guest crashed"

enum {
    SHOWN_S = 24 * 3600,
    UNDECIDED_S = 30,
    SECOND_START_S = 15,
    SLOW_START_S = 300 /* Without a failed attempt. */
};

static bool is_crashed(const Rs__NovaServer *s)
{
    return s->power_state == GUEST_CRASHED && s->job == RS__NOVA_JOB__NOVA_NOTHING && !s->task_state[0] &&
           strcmp(s->vm_state, "stopped") == 0;
}

bool crash_is_reported(const Rs__NovaServer *s)
{
    return is_crashed(s) && s->wants_power;
}

/* An action that release 0.4 stored has no outcome, only a message. */
static bool crash_was_left_off(const Rs__NovaAction *action)
{
    if (action->crash_outcome == RS__NOVA_CRASH_OUTCOME__NOVA_CRASH_UNSTATED)
        return slice_starts(slice_str(action->message), SLICE(STAYS_OFF));
    return action->crash_outcome == RS__NOVA_CRASH_OUTCOME__NOVA_CRASH_LEFT_OFF;
}

static uint32_t count_crashes(const struct mirror *mirror, const Rs__NovaServer *s, int64_t seconds,
                              bool restarted_only)
{
    int64_t now_us = env_wall(mirror->env) / NS_PER_US;
    uint32_t times = 0;

    for (const struct mirror_record *r = NULL; (r = mirror_owned(mirror, ACTION, s->id, r));) {
        const Rs__NovaAction *action = MIRROR_MESSAGE(r, Rs__NovaAction);

        if (restarted_only && crash_was_left_off(action))
            continue;
        times += strcmp(action->action, CRASH_ACTION) == 0 &&
                 llabs(now_us - action->started_at) < seconds * (NS_PER_S / NS_PER_US);
    }
    return times;
}

static const char *why_not(const struct mirror *mirror, const Rs__NovaServer *s)
{
    if (!restart_is_wanted(s))
        return STAYS_OFF ". The server has opted out of automatic restart.";
    if (s->rescue_disk[0])
        return STAYS_OFF " while it was rescued.";
    if (count_crashes(mirror, s, RESTART_WINDOW_S, true) >= RESTART_TIMES_MAX)
        return STAYS_OFF ". It was restarted three times within an hour, and stays off.";
    return NULL;
}

static int decide(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    const struct server_rule *start = &server_rules[ACT_START];

    (void)arg;
    if (!crash_is_reported(s))
        return -E_STALE;
    const char *why = why_not(txn->mirror, s);
    s->wants_power = !why; /* It marks the start as a restart: server_is_restarted(). */
    if (!why) {
        s->job = start->job;
        s->task_state = (char *)start->task;
        s->step = 0;
        s->n_tried_hosts = 0; /* A record of release 0.3 may still have some. */
    }
    return relocate_add_action(w, txn, s, CRASH_ACTION, why ? why : "",
                               why ? RS__NOVA_CRASH_OUTCOME__NOVA_CRASH_LEFT_OFF
                                   : RS__NOVA_CRASH_OUTCOME__NOVA_CRASH_RESTARTED);
}

int crash_restart(struct work *w)
{
    int rc = named_mutant("crash-only-named") ? -EAGAIN : life_change(w, decide, NULL);

    if (rc)
        return rc == -E_STALE ? 0 : rc;
    counter_inc(server_crashes);
    log_event_with(LOG_EVENT(LOG_WARN, "server.crashed", .kind = "server", .id = w->s->id, .name = w->s->name,
                             .project = w->s->project_id, .failed = true),
                   "host=%s restarts=%s", w->s->host, w->s->job ? "yes" : "no");
    return 0;
}

static bool is_older(const struct mirror *mirror, const Rs__NovaServer *s, int64_t seconds)
{
    return env_wall(mirror->env) / NS_PER_US - s->updated_at > seconds * (NS_PER_S / NS_PER_US);
}

/* On a live host, after a crash or the loss of its last one. */
static bool is_restarting(const struct mirror *mirror, const Rs__NovaServer *s)
{
    if (s->job == RS__NOVA_JOB__NOVA_EVACUATE)
        return s->wants_power && s->step != 0 && !host_is_fenced(mirror, s->host);
    return s->job == RS__NOVA_JOB__NOVA_START && s->power_state == GUEST_CRASHED;
}

/* Its host tries in vain to start it, or its evacuation has failed within the last day. */
static bool has_failed_to_start(const struct mirror *mirror, const Rs__NovaServer *s)
{
    const struct mirror_record *r = NULL;

    if (s->job != RS__NOVA_JOB__NOVA_NOTHING || !s->wants_power || !s->fault)
        return false;
    if (strcmp(s->vm_state, "error") != 0)
        return s->power_state == GUEST_CRASHED && strcmp(s->vm_state, "stopped") != 0;
    while ((r = mirror_owned(mirror, MIGRATION, s->id, r)) != NULL)
        if (strcmp(MIGRATION_OF(r)->id, s->migration_id) == 0)
            return strcmp(MIGRATION_OF(r)->type, "evacuation") == 0 && !is_older(mirror, s, SHOWN_S);
    return false;
}

static bool has_new_fault(const Rs__NovaServer *s)
{
    return s->fault && s->fault->created_at >= s->updated_at;
}

static int set_fault(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *why)
{
    (void)txn;
    s->fault = record_new(w->arena, &rs__nova_fault__descriptor);
    if (!s->fault)
        return -ENOMEM;
    s->fault->code = 500;
    s->fault->message = (char *)why;
    s->fault->created_at = s->updated_at;
    return 0;
}

void crash_record_failure(struct work *w, int rc)
{
    const struct error why = *w->err;

    if (w->tries >= LIFE_TRIES_MAX && is_restarting(&w->nova->rest.mirror, w->s) && !has_new_fault(w->s)) {
        const char *text = arena_str(w->arena, slice_str(why.text[0] ? why.text : error_text(rc)));

        if (text)
            life_change(w, set_fault, text); /* If this fails, the next attempt stores the fault. */
    }
    *w->err = why;
}

/* A start that one host has passed on usually succeeds on the next. */
static bool is_overdue(const struct mirror *mirror, const Rs__NovaServer *s)
{
    return s->n_tried_hosts > 1 || is_older(mirror, s, s->n_tried_hosts ? SECOND_START_S : SLOW_START_S);
}

const char *crash_obstacle(struct nova *nova, const Rs__NovaServer *s, struct arena *arena)
{
    const struct mirror *mirror = &nova->rest.mirror;

    if (is_restarting(mirror, s) && has_new_fault(s))
        return arena_printf(arena, "it has not started again yet: %s", s->fault->message);
    if (is_restarting(mirror, s))
        return is_overdue(mirror, s) ? "it has not started again yet" : NULL;
    if (has_failed_to_start(mirror, s))
        return arena_printf(arena, "it did not start again: %s", s->fault->message);
    if (!is_crashed(s) || !restart_is_wanted(s))
        return NULL;
    if (s->wants_power)
        return is_older(mirror, s, UNDECIDED_S) ? "no proxy has restarted it" : NULL;
    if (count_crashes(mirror, s, SHOWN_S, false) == 0)
        return NULL;
    if (has_new_fault(s))
        return arena_printf(arena, "it did not start again: %s", s->fault->message);
    return "it is not restarted any more";
}
