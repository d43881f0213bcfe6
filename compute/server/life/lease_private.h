/* Shared by lease.c, witness.c and lease_note.c. */
#ifndef COMPUTE_SERVER_LIFE_LEASE_PRIVATE_H
#define COMPUTE_SERVER_LIFE_LEASE_PRIVATE_H

#include "compute/server/life/lease.h"
#include "compute/server/life/lease_keeper.h"

/* A note of release 0.4 or 0.5 may have this bit set in its wards. The bit is no part of the node's ID. */
#define LEASE_WARD_BRIEF (UINT32_C(1) << 31)

struct terms {
    uint32_t witness[LEASE_WITNESSES_MAX];
    size_t count; /* 0: this host does not fence itself. */
    bool stopped, closed;
};

struct lease {
    struct lease_options options;
    struct nova *nova; /* NULL until the host starts, and after it has stopped. */
    struct task_group task;
    struct event serves; /* Ends the wait for the next tick. */

    /* In the note. */
    struct terms stored, proposed;    /* The store has one of the two. */
    uint32_t ward[LEASE_EXPIRED_MAX]; /* Nodes against which this one has not testified. */
    size_t ward_count;
    uint32_t crashes;
    int64_t long_promises_until; /* Promises to stopped hosts, also of earlier processes, end by then. */

    struct credit noting;    /* The note has one writer at a time. */
    struct wait_group pleas; /* Those that wait for the note. */
    struct arena arena;
    const Rs__NovaLeaseNote *found; /* At the start; may be NULL. */
    uint64_t noted;                 /* A hash of the note as last saved. */
    int64_t open_until;             /* Of the gate; TASK_FOREVER: there is none. */
    int64_t extended_at;            /* When the last successful write or plea began. */
    int64_t written_at;             /* When the last successful write ended. */
    int64_t outage_at;       /* When it last found that it had long been without the store; 0: never. */
    int64_t failed_at;       /* When the last write failed. */
    int64_t clock_offset;    /* Of the wall clock from the monotonic one, at the last look. */
    int64_t serving_since;   /* 0: the hypervisor has not started, or has stopped. */
    int64_t promised;        /* To any ward, by the note alone. */
    int64_t long_promise_at; /* When this process made its last one. */
    uint64_t clean_revision; /* Of its lease when it last dropped what it had lost. */
    bool written;            /* By this process, so no write of an earlier one can still land. */
    bool counted;            /* This process is among the crashes, or has proved to be none. */
    bool inherits_long;      /* An earlier process may have made a promise to a stopped host. */
    bool counts_renewals;    /* The sightings count only those since that promise, or since the start. */
    bool holds_jobs;         /* The host was fenced at the last look. */
    bool failing;
    uint64_t expired[LEASE_EXPIRED_MAX]; /* The testimony of the write in progress. */
    size_t expired_count;
    struct event write_ended;
    int write_rc;
};

static inline const struct mirror_record *lease_own(const struct lease *l)
{
    return l->nova ? mirror_get(&l->nova->rest.mirror, HOST_LEASE, l->nova->host.name) : NULL;
}

/* witness.c */
void witness_serve(struct rpc *rpc, struct lease *l); /* NULL: no more. */
size_t witness_testimony(const struct lease *l, uint64_t out[LEASE_EXPIRED_MAX]);
void witness_review_wards(struct lease *l);
void witness_review_promises(struct lease *l, int64_t began); /* After a write that began then. */
bool witness_is_last(const struct lease *l); /* Of a running host, whose others have stopped or failed. */

/* lease_note.c */
void lease_terms_of(struct terms *terms, const uint32_t *witnesses, size_t count);
WAITS void lease_note_load(struct lease *l);
WAITS int lease_note_save(struct lease *l); /* 0: no later process finds an older note. */

#endif
