/* Which hosts are dead, and the proof that their guests are off the network. docs/design/fencing.md has the
 * protocol. All times are of the monotonic clock. */
#ifndef COMPUTE_SERVER_LIFE_LEASE_H
#define COMPUTE_SERVER_LIFE_LEASE_H

#include "compute/server/host_rights.h"
#include "compute/server/life/life.h"

enum {
    LEASE_S = 20,
    LEASE_STOPPED_S = 300, /* Of a node that stops in order. */
    LEASE_MARGIN_S = 2,    /* For a gate that closes late, and clocks that run at different rates. */
    LEASE_RENEW_S = 4,
    LEASE_OUTAGE_S = 10, /* Between two renewals: more than an election in the control store explains. */
    LEASE_BOOT_S =
        45, /* Of a lease that was there before this process, so that hosts may boot in any order. */
    LEASE_TICK_MS = 500,
    /* Of two, one could not tell the loss of a control store on the other from being cut off. */
    LEASE_HOSTS_MIN = 3,
    LEASE_CRASHES_MAX = 5, /* In a row, each before the process has served for LEASE_STABLE_S. */
    LEASE_STABLE_S = 60,
};

/* So many witnesses are, with the host itself, a majority. */
static inline size_t lease_quorum(size_t witnesses)
{
    return (witnesses + 1) / 2;
}

/* --- liveness.c: what this process has seen of each host. --- */
struct sighting {
    struct sighting *next;
    int64_t seen_at; /* Its last heartbeat, as in its record. Other changes of the record are none. */
    uint64_t lease_revision;
    uint64_t counted_revision;
    int64_t signed_at;  /* Its host record changed. */
    int64_t renewed_at; /* Its lease changed. */
    int64_t expires_at; /* Of that lease. */
    int64_t promised;   /* This host has vouched for it until then. */
    /* When this process first saw the lease. 0 once the revision is known to be later than this process's start. */
    int64_t found_at;
    uint32_t renewals; /* New revisions in a row that had a tight gate. */
    uint32_t changes;  /* New revisions since this process first saw the lease. */
    bool forced_down;
    bool expired; /* Both times have passed. Final for this revision of the lease. */
    bool silent;  /* No heartbeat for SERVER_DEAD_S, although the store works. */
    bool dead;    /* As the agents were last told. */
    char name[];
};
int liveness_start(struct nova *nova);
WAITS void liveness_stop(struct nova *nova);
struct sighting *liveness_of(const struct nova *nova, const char *host); /* NULL: not seen yet. */
bool liveness_is_overdue(const struct nova *nova,
                         const char *host); /* Neither renewed nor vouched for lately. */
/* Had its node been silent for a while at that time? */
bool liveness_was_late(const struct nova *nova, const char *host, int64_t when);
/* May its servers be deleted, and their volumes and ports be taken, without it? */
bool life_host_is_dead(const struct nova *nova, const char *host);

/* --- lease.c: this host's own lease, which lease_keeper.h keeps before and after. --- */
WAITS int lease_start(struct nova *nova, struct error *err);
void lease_serve(struct nova *nova); /* The host has started. */
WAITS void lease_stop(struct nova *nova);
/* witness.c: until when it has vouched for hosts without looking at their leases. Accepts NULL. */
int64_t lease_promised_to_all(const struct lease *lease);
/* Until when an outage of this host's own explains the silence of others. Accepts NULL. */
int64_t lease_excuses_until(const struct lease *lease);
/* How long a promise of an earlier process may outlast that process. Accepts NULL. */
int64_t lease_inherited_s(const struct lease *lease);

static inline bool host_gate_is_closed(const struct mirror *mirror, const char *host)
{
    const struct mirror_record *lease = host_lease(mirror, host);

    return lease && (LEASE_OF(lease)->fenced || LEASE_OF(lease)->closed);
}

static inline bool host_has_stopped(const struct mirror *mirror, const char *host)
{
    const struct mirror_record *lease = host_lease(mirror, host);

    return lease && LEASE_OF(lease)->stopped;
}

/* disk.c: a disk that a dead process had open can be deleted, resized or copied only after another has opened it. */
WAITS int life_disk_seize(struct work *w, const char *disk_id);
WAITS int life_disks_seize(struct work *w);

/* host.c: ends the guests whose servers were evacuated or deleted while this host was away. */
WAITS int life_drop_stale_guests(struct nova *nova, struct error *err);
/* host.c: ends a guest that still has volumes or ports which were detached while this host was away. */
WAITS int life_end_outdated_guest(struct work *w);
/* host.c: a fenced host boots no guest, which an evacuation might yet end. Its agent drops such work, and so
 * counts no tries, until lease.c wakes it. */
bool life_is_held(const struct nova *nova, const Rs__NovaServer *s);
bool life_job_boots(const Rs__NovaServer *s); /* work.c */

#endif
