/* Times the hosts' heartbeats and leases, and on proxies declares hosts fenced. See lease.h. */
#include <stdlib.h>

#include "base/log_event.h"
#include "compute/network/fence.h"
#include "compute/server/life/lease.h"
#include "compute/server/life/zones.h"

enum {
    ALONE_TICK_MS = 2000,
    STALL_MS = 4000, /* Between two ticks: the silence was this process's own. */
    OVERDUE_S = SERVER_ALIVE_S + 5,
    LATE_S = 2 * LEASE_RENEW_S,
};

struct sighting *liveness_of(const struct nova *nova, const char *host)
{
    struct sighting *seen = nova->life->sightings;

    while (seen && strcmp(seen->name, host) != 0)
        seen = seen->next;
    return seen;
}

bool liveness_is_overdue(const struct nova *nova, const char *host)
{
    const struct sighting *seen = liveness_of(nova, host);
    int64_t now = env_now(nova->options.env);

    return seen && now - seen->renewed_at >= LEASE_S * NS_PER_S && now >= seen->promised;
}

bool liveness_was_late(const struct nova *nova, const char *host, int64_t when)
{
    const struct sighting *seen = liveness_of(nova, host);
    int64_t since = when - LATE_S * NS_PER_S;

    return seen && seen->renewed_at < since && seen->promised - LEASE_S * NS_PER_S < since;
}

bool life_host_is_dead(const struct nova *nova, const char *host)
{
    const struct mirror *mirror = &nova->rest.mirror;
    const struct mirror_record *record = mirror_get(mirror, SERVER_HOST, host);
    const struct sighting *seen = liveness_of(nova, host);

    if (!record)
        return false;
    if (host_fences_itself(mirror, host))
        return host_is_fenced(mirror, host);
    return SERVER_HOST_OF(record)->forced_down ||
           (seen && seen->silent && seen->seen_at == SERVER_HOST_OF(record)->seen_at);
}

static bool has_expired(const struct lease *own, const struct sighting *seen, int64_t now)
{
    int64_t past = now - LEASE_MARGIN_S * NS_PER_S;

    if (seen->found_at && seen->found_at + lease_inherited_s(own) * NS_PER_S >= past)
        return false;
    return seen->expires_at < past && seen->promised < past && lease_promised_to_all(own) < past &&
           lease_excuses_until(own) < past;
}

/* The first change may be a late write of a process that has since got a long promise. The second counts
 * only if the host's gate was tight when it wrote that lease. */
static bool outdates_inherited_promises(const struct nova *nova, const struct sighting *seen,
                                        const Rs__NovaLease *lease)
{
    if (lease_inherited_s(nova->life->lease) == LEASE_S)
        return true;
    return seen->changes > 2 || (seen->changes == 2 && lease->tight);
}

static void count_change(struct sighting *seen, const struct mirror_record *lease)
{
    seen->changes += seen->counted_revision && seen->counted_revision != lease->mod_revision;
    seen->counted_revision = lease->mod_revision;
}

/* A host takes a new witness by two writes in a row, which one tick would see as a single change. */
static void on_record_changed(void *ctx, const char *key)
{
    const struct nova *nova = ctx;
    const struct slice prefix = SLICE("lease/");

    if (!key || !slice_starts(slice_str(key), prefix))
        return;
    const struct mirror_record *lease = mirror_get(&nova->rest.mirror, HOST_LEASE, key + prefix.size);
    struct sighting *seen = liveness_of(nova, key + prefix.size);
    if (lease && seen)
        count_change(seen, lease);
}

static void observe(struct nova *nova, const struct mirror_record *record, int64_t now, int64_t stall)
{
    const Rs__NovaHost *host = SERVER_HOST_OF(record);
    const struct mirror_record *lease = mirror_get(&nova->rest.mirror, HOST_LEASE, host->name);
    struct sighting *seen = liveness_of(nova, host->name);
    bool first = !seen;

    if (first) {
        seen = calloc(1, sizeof *seen + strlen(host->name) + 1);
        if (!seen)
            return;
        memcpy(seen->name, host->name, strlen(host->name) + 1);
        seen->next = nova->life->sightings;
        nova->life->sightings = seen;
    }
    seen->signed_at += stall;
    seen->expires_at += stall;
    if (first || seen->seen_at != host->seen_at) {
        seen->seen_at = host->seen_at;
        seen->signed_at = now;
        seen->silent = false;
    }
    if (!lease)
        return;
    if (seen->lease_revision != lease->mod_revision) {
        int64_t seconds = first ? LEASE_BOOT_S : LEASE_S;
        /* A host that has shut its guests down is awaited through its reboot, but not by a node that has just started. */
        if (LEASE_OF(lease)->stopped && !(first && LEASE_OF(lease)->closed))
            seconds = LEASE_STOPPED_S;
        count_change(seen, lease);
        if (first)
            seen->found_at = now;
        else if (outdates_inherited_promises(nova, seen, LEASE_OF(lease)))
            seen->found_at = 0;
        seen->renewals = LEASE_OF(lease)->tight && !LEASE_OF(lease)->stopped ? seen->renewals + 1 : 0;
        seen->lease_revision = lease->mod_revision;
        seen->renewed_at = now;
        seen->expires_at = now + seconds * NS_PER_S;
        seen->expired = false;
    }
    if (host->forced_down && !seen->forced_down && seen->promised < now + LEASE_S * NS_PER_S)
        seen->promised = now + LEASE_S * NS_PER_S; /* Its witnesses may have vouched until now. */
    seen->forced_down = host->forced_down;
    seen->expired |= has_expired(nova->life->lease, seen, now);
}

static int64_t tick_of(const struct nova *nova)
{
    const struct mirror_record *first = nova->rest.mirror.first[SERVER_HOST];

    return (first && first->after ? LEASE_TICK_MS : ALONE_TICK_MS) * NS_PER_MS;
}

WAITS static void observe_all(void *arg)
{
    struct nova *nova = arg;
    int64_t last = env_now(nova->options.env);

    do {
        int64_t now = env_now(nova->options.env);
        for (const struct mirror_record *r = nova->rest.mirror.first[SERVER_HOST]; r; r = r->after)
            observe(nova, r, now, now - last > STALL_MS * NS_PER_MS ? now - last : 0);
        last = now;
    } while (task_sleep(tick_of(nova)) == 0);
}

/* Have so many witnesses given up on this lease that the rest are no quorum? The transaction depends on them. */
static bool is_given_up(struct txn *txn, const struct mirror_record *record)
{
    const Rs__NovaLease *lease = LEASE_OF(record);
    size_t left = lease->n_witnesses;

    for (const struct mirror_record *r = txn->mirror->first[HOST_LEASE]; r; r = r->after) {
        bool witness = false, expired = false;
        for (size_t i = 0; i < lease->n_witnesses; i++)
            witness |= lease->witnesses[i] == LEASE_OF(r)->node;
        for (size_t i = 0; witness && i < LEASE_OF(r)->n_expired; i++)
            expired |= LEASE_OF(r)->expired[i] == record->mod_revision;
        if (expired && left && host_lease(txn->mirror, LEASE_OF(r)->host) == r) {
            txn_require_same(txn, r);
            left--;
        }
    }
    return left < lease_quorum(lease->n_witnesses);
}

WAITS static void declare_fenced(struct nova *nova, const struct sighting *seen, struct arena *arena)
{
    struct mirror *mirror = &nova->rest.mirror;
    const struct mirror_record *record = host_lease(mirror, seen->name);
    struct txn txn;

    if (!record || LEASE_OF(record)->fenced)
        return;
    txn_begin(&txn, mirror, arena);
    /* The operator's word stands in for witnesses that are dead too. */
    bool forced = seen->forced_down && seen->expired && seen->lease_revision == record->mod_revision &&
                  seen->promised + LEASE_MARGIN_S * NS_PER_S < env_now(mirror->env);
    /* They may have made a long promise before this process began. */
    if (seen->found_at &&
        seen->found_at + (LEASE_STOPPED_S + LEASE_MARGIN_S) * NS_PER_S > env_now(mirror->env))
        forced = false;
    if (!forced && !is_given_up(&txn, record))
        return;
    Rs__NovaLease lease = *LEASE_OF(record);
    lease.fenced = true;
    txn_replace(&txn, record, &lease.base);
    if (txn_commit(&txn) == 0)
        log_event(LOG_EVENT(LOG_WARN, "host.fenced", .kind = "host", .id = seen->name, .failed = true));
}

/* An outage of the store silences every host, so silence counts only while the store answers promptly. */
WAITS static void time_silence(struct nova *nova, struct sighting *seen, struct arena *arena)
{
    struct mirror *mirror = &nova->rest.mirror;
    int64_t began = env_now(mirror->env);

    if (nova->life->work && strcmp(seen->name, nova->host.name) == 0)
        seen->signed_at = began;
    if (seen->silent || began - seen->signed_at < OVERDUE_S * NS_PER_S)
        return;
    const char *key = arena_printf(arena, "%shost/%s", mirror->prefix, seen->name);
    if (!key || mirror_refresh(mirror, slice_str(key)) || env_now(mirror->env) - began > STALL_MS * NS_PER_MS)
        seen->signed_at = env_now(mirror->env);
    seen->silent = began - seen->signed_at >= SERVER_DEAD_S * NS_PER_S;
}

/* Every proxy does this, so that nothing waits for a lock that the dead host held. Sightings are only ever
 * prepended, so the list may be walked across waits. */
WAITS static void judge_all(void *arg)
{
    struct nova *nova = arg;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (task_sleep(tick_of(nova)) == 0) {
        for (struct sighting *seen = nova->life->sightings; seen; seen = seen->next) {
            if (host_fences_itself(&nova->rest.mirror, seen->name))
                declare_fenced(nova, seen, &arena);
            else
                time_silence(nova, seen, &arena);
            arena_reset(&arena);
            if (seen->dead == life_host_is_dead(nova, seen->name))
                continue;
            seen->dead = !seen->dead;
            agent_look(nova->life->strays);
            agent_look(nova->life->scheduler);
        }
    }
    arena_done(&arena);
}

/* A host that returns to the control store may renew without witnesses, before its next heartbeat. It has no gate then. */
static enum host_lease_state lease_state_of(void *nova, const char *host)
{
    const struct mirror *mirror = &((struct nova *)nova)->rest.mirror;
    const struct mirror_record *lease = host_lease(mirror, host);
    const struct sighting *seen = liveness_of(nova, host);

    if (!lease)
        return HOST_LEASE_NONE;
    if (host_room_is_out(nova, host))
        return host_gate_is_closed(mirror, host) ? HOST_LEASE_LOST : HOST_LEASE_OUT;
    if (host_gate_is_closed(mirror, host))
        return HOST_LEASE_CLOSED;
    if (!host_fences_itself(mirror, host) && liveness_is_overdue(nova, host))
        return HOST_LEASE_NONE;
    if (LEASE_OF(lease)->stopped || (seen && env_now(mirror->env) - seen->renewed_at > LATE_S * NS_PER_S))
        return HOST_LEASE_LATE;
    return HOST_LEASE_RENEWED;
}

int liveness_start(struct nova *nova)
{
    nova->life->leases = (struct mirror_listener){.changed = on_record_changed, .ctx = nova};
    mirror_listen(&nova->rest.mirror, &nova->life->leases);
    int rc = task_spawn(nova->options.env->sched, &nova->life->watchers, "hosts.observe", observe_all, nova);

    if (rc || nova->options.proxy_for)
        return rc;
    neutron_watch_leases(nova->options.neutron, lease_state_of, nova);
    return task_spawn(nova->options.env->sched, &nova->life->watchers, "hosts.judge", judge_all, nova);
}

void liveness_stop(struct nova *nova)
{
    neutron_watch_leases(nova->options.neutron, NULL, NULL);
    mirror_unlisten(&nova->rest.mirror, &nova->life->leases);
    task_group_close(&nova->life->watchers);
    while (nova->life->sightings) {
        struct sighting *seen = nova->life->sightings;
        nova->life->sightings = seen->next;
        free(seen);
    }
}
