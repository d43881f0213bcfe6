/* control/agent.h - makes so what records say: how everything in this cloud is done that takes longer than a request.
 *
 * An API call writes what should be into a record, in one transaction, and answers. An agent follows the records of one kind: for each
 * that wants something (wants()) it calls make(), which does it and writes into the record what is. Nothing is sent and nothing is
 * queued but in memory: an agent that was away looks at all records when it comes back, and finds there what is left to do. So make()
 * is idempotent, and a death in the middle of it heals by itself.
 *
 * An agent that is 'alone' works in one process at a time: the one that holds its lock, a key with a lease. One that is not works in
 * every process, and wants() tells what is this process's: "my host is in the record".
 *
 *     not wanted ---- changed, wants() ----> READY ---- a worker is free ----> RUNNING
 *          ^                                  ^ ^                                | |
 *          |                                  | '--- time is up ---- WAITING <---' |    make() failed, or changed nothing
 *          '---------------- 0, and no more wanted ----------------------(or READY)'    0, and the record wants more
 *
 * All on the scheduler's thread. */
#ifndef CONTROL_AGENT_H
#define CONTROL_AGENT_H

#include "control/txn.h"

enum {
    AGENT_AT_ONCE = 8,              /* Records that are worked on at a time. */
    AGENT_LEASE_S = 15,             /* A process that died is followed by another after it. */
    AGENT_KEEP_MS = 4000,           /* Between signs of life: the last one that counts ends before the lease does. */
    AGENT_RETRY_FIRST_MS = 500,     /* After a failure; doubles with each, */
    AGENT_RETRY_LAST_MS = 60000     /* up to this. A change of the record ends the wait. */
};

struct agent;
struct agent_options {
    struct mirror *mirror;
    const char    *name;            /* "volumes": in logs, and its lock is "<prefix>agent/volumes". */
    int            kind;            /* Of the records. */
    bool           alone;
    bool           may_resign;      /* See agents_resign(). */
    uint32_t       at_once;         /* 0: AGENT_AT_ONCE. */
    bool (*wants)(void *ctx, const struct mirror_record *record);   /* Must not wait. */
    /* 'key' is the record's, which may be gone or changed since; 'arena' is emptied afterwards. 'tries' counts the calls since one
     * succeeded, from 1 on, for who gives up at some time. -EAGAIN: it has to wait for something else; that is no failure. */
    WAITS int (*make)(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err);
    void          *ctx;
};

int  agent_start(const struct agent_options *options, struct agent **ret_agent);
/* Cancels what runs, waits for it, and gives the lock back. Accepts NULL; returns NULL. */
WAITS struct agent *agent_stop(struct agent *agent);
/* Binds a transaction to the lock: a process that lost it, and does not know yet, reports nothing any more. */
void agent_fence(const struct agent *agent, struct txn *txn);
bool agent_works(const struct agent *agent);   /* It has its lock, or needs none. */
/* Looks at all records again: what wants() judges by has changed. */
void agent_look(struct agent *agent);
void agent_look_at(struct agent *agent, const char *key);   /* At this one. */
/* Both are about the mirror's agents with 'may_resign'. One that resigns cancels its work and gives its lock back. */
bool agents_can_resign(const struct mirror *mirror);   /* One of them has its lock. */
void agents_resign(const struct mirror *mirror);

#endif
