/* Evacuates the servers of fenced hosts. A server is placed in the transaction that begins its evacuation, so
 * one that fits nowhere stays as it is, for when there is room or its host returns. */
#include <stdlib.h>
#include <strings.h>

#include "base/log_event.h"
#include "base/mutant.h"
#include "base/text.h"
#include "base/typed.h"
#include "compute/server/life/relocate.h"
#include "compute/server/life/zones.h"

#define JOB(name) RS__NOVA_JOB__NOVA_##name
#define OPT_OUT_KEY "HA_Enabled" /* Masakari's. */

bool restart_is_on(const struct mirror *mirror)
{
    return mirror_get(mirror, REST_GATE, AUTO_RESTART_GATE) != NULL;
}

WAITS static int try_set_auto_restart(struct nova *nova, bool on, struct arena *arena)
{
    Rs__RestGate mark = RS__REST_GATE__INIT;
    struct txn txn;

    txn_begin(&txn, &nova->rest.mirror, arena);
    txn_set(&txn, REST_GATE, AUTO_RESTART_GATE, on ? &mark.base : NULL);
    return txn_commit(&txn);
}

int nova_set_auto_restart(struct nova *nova, bool on)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = txn_retry_in(&arena, try_set_auto_restart(nova, on, &arena));
    arena_done(&arena);
    return rc;
}

bool restart_is_wanted(const Rs__NovaServer *s)
{
    for (size_t i = 0; i < s->n_metadata; i++) {
        if (strcasecmp(s->metadata[i]->name, OPT_OUT_KEY) != 0)
            continue;
        struct slice value = slice_trim(slice_str(s->metadata[i]->value));
        char word[sizeof "false"] = "";
        bool wanted;

        if (value.size >= sizeof word)
            continue;
        memcpy(word, value.data, value.size);
        if (typed_bool(word, &wanted))
            return wanted;
    }
    return true;
}

/* Hosts that have been emptied do not count. Nor does the loss of a room, which a cloud of two rooms is built for. */
static bool is_mass_failure(const struct nova *nova, const char *host)
{
    const struct mirror *mirror = &nova->rest.mirror;
    uint32_t failed = 0, others = 0, room = named_mutant("room-mass-failure") ? 0 : room_of_host(nova, host);
    bool is_one_room = room != 0;

    for (const struct mirror_record *r = mirror->first[SERVER_HOST]; r; r = r->after) {
        const char *name = SERVER_HOST_OF(r)->name;
        if (!host_is_fenced(mirror, name)) {
            others++;
        } else if (host_server(mirror, name, NULL)) {
            failed++;
            is_one_room = is_one_room && room_of_host(nova, name) == room;
        }
    }
    return failed > 1 && failed >= others && !is_one_room;
}

/* A guest may be what kills its hosts. */
static bool is_looping(const struct mirror *mirror, const Rs__NovaServer *s)
{
    int64_t now_us = env_wall(mirror->env) / NS_PER_US;
    const struct mirror_record *r = NULL;
    uint32_t times = 0;

    while ((r = mirror_owned(mirror, MIGRATION, s->id, r)) != NULL) {
        const Rs__NovaMigration *m = MIGRATION_OF(r);
        times += !m->user_id[0] && strcmp(m->type, "evacuation") == 0 &&
                 llabs(now_us - m->created_at) < RESTART_WINDOW_S * (NS_PER_S / NS_PER_US);
    }
    return times >= RESTART_TIMES_MAX;
}

static bool is_unbuilt(const Rs__NovaServer *s)
{
    return s->job == JOB(BUILD) || s->job == JOB(UNSHELVE) || s->job == JOB(RESTORE);
}

/* The others may have changed its disks halfway. */
static bool can_interrupt(const Rs__NovaServer *s)
{
    static const Rs__NovaJob jobs[] = {JOB(NOTHING),  JOB(START),        JOB(STOP),    JOB(REBOOT),
                                       JOB(PAUSE),    JOB(UNPAUSE),      JOB(SUSPEND), JOB(CRASH),
                                       JOB(SNAPSHOT), JOB(MIGRATE_LIVE), JOB(EVACUATE)};

    for (size_t i = 0; i < REST_COUNT(jobs); i++)
        if (s->job == jobs[i])
            return rest_is_word("active stopped paused", slice_str(s->vm_state));
    return is_unbuilt(s);
}

/* The scheduler has it, or the agent that deletes. */
static bool is_leaving(const Rs__NovaServer *s)
{
    return s->job == JOB(DELETE) || (s->job == JOB(EVACUATE) && s->step == 0);
}

const char *restart_obstacle(struct nova *nova, const Rs__NovaServer *s, struct arena *arena)
{
    const struct mirror *mirror = &nova->rest.mirror;

    if (s->job == JOB(EVACUATE) && s->step == 0 && !s->n_tried_hosts && host_fences_itself(mirror, s->host) &&
        !host_is_fenced(mirror, s->host))
        return "its evacuation waits until that host is fenced, which takes up to 5 minutes";
    if (is_leaving(s))
        return NULL;
    if (!host_fences_itself(mirror, s->host))
        return "its host does not fence itself, so switch that off before an evacuation";
    if (!host_is_fenced(mirror, s->host))
        return host_has_stopped(mirror, s->host) ? "its host was stopped, and is not fenced yet"
                                                 : "its host is not fenced yet";
    if (!restart_is_on(mirror))
        return "automatic restart is off";
    if (!restart_is_wanted(s))
        return "it has opted out of automatic restart";
    if (!can_interrupt(s))
        return "its state allows no automatic restart";
    if (is_mass_failure(nova, s->host))
        return "half of the hosts or more have failed";
    if (is_looping(mirror, s))
        return "it was restarted three times within an hour";
    return relocate_obstacle(nova, s, JOB(EVACUATE), arena);
}

static bool is_due(struct work *w, const Rs__NovaServer *s)
{
    const struct mirror *mirror = &w->nova->rest.mirror;
    uint32_t starting = 0;

    MIRROR_EACH_BY(r, mirror, SERVER, "source_host", s->host)
        starting += SERVER_OF(r)->job == JOB(EVACUATE) && !host_is_fenced(mirror, SERVER_OF(r)->host);
    return starting < RESTART_AT_ONCE && !is_leaving(s) && !life_parts_leaving(s) &&
           !restart_obstacle(w->nova, s, w->arena);
}

static int evacuate(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    if (!is_due(w, s))
        return -EAGAIN;
    if (is_unbuilt(s)) {
        /* Its guest may run already. The new revision makes a returning host look again. */
        const struct mirror_record *lease = host_lease(txn->mirror, s->host);
        txn_replace(txn, lease, lease->message);
        s->host = s->zone = s->target_host = "";
        return placement_give_back(txn, (struct placement_kinds){PROVIDER, CONSUMER}, s->id, s->updated_at);
    }
    if (life_rule(s->job)->wants_power >= 0) /* A start or stop that was waiting for the host. */
        s->wants_power = life_rule(s->job)->wants_power;
    if (strcmp(s->vm_state, "paused") == 0)
        s->vm_state = "active";
    int rc = relocate_begin(w, txn, s, ACT_EVACUATE, "evacuation");
    return rc ? rc : life_place(w, txn, s, arg);
}

int restart_server(struct work *w)
{
    const char *from = w->s->host;

    if (!is_due(w, w->s))
        return -EAGAIN;
    if (w->s->job == JOB(SNAPSHOT))
        return life_snapshot_failed(w, error_set(w->err, -EIO, "The server's host failed."));
    if (w->s->job == JOB(MIGRATE_LIVE))
        return life_migrate_failed(w, error_set(w->err, -EIO, "The server's host failed."));
    int rc = life_change(w, evacuate, NULL);
    if (rc == 0)
        log_event_with(
            LOG_EVENT(LOG_INFO, "server.restarts", .kind = "server", .id = w->s->id, .name = w->s->name),
            "from=%s to=%s", from, w->s->host);
    return rc;
}
