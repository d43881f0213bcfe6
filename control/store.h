/* control/store.h - the control store: small, strongly consistent, watched.
 *
 * Shaped after etcd's KV, Txn, Watch and Lease (etcd v3 API reference), with two
 * backends: embedded (journal + index of storage/, in process) and etcd.
 * Every change has a revision, one global sequence. The embedded store serves
 * other nodes over RPC. Values are protobuf records of their rooms.
 *
 * Errors that any call may return besides its own: -E_OVERLOAD (too much is
 * queued), -E_LIMIT (a size below is exceeded), -E_DEVICE (the store's disk
 * failed: it refuses writes until restarted), -ENOSPC, -E_UNAVAILABLE (a remote
 * store was not reached, nothing happened), -E_CLOSED, -ECANCELED. */
#ifndef CONTROL_STORE_H
#define CONTROL_STORE_H

#include "base/arena.h"
#include "base/env.h"

enum {
    CONTROL_KEY_MAX = 1024,             /* Bytes, at least 1. */
    CONTROL_VALUE_MAX = 512 * 1024,     /* A ring of many devices goes in pieces. */
    CONTROL_TXN_OPS_MAX = 128,
    CONTROL_TXN_COMPARES_MAX = 128,
    CONTROL_TXN_BYTES_MAX = 768 * 1024, /* Keys and values of one transaction: it fits one RPC head. */
    CONTROL_DELETE_MAX = 512,           /* Keys that one prefix delete may meet; a transaction changes at most
                                           CONTROL_DELETE_MAX + CONTROL_TXN_OPS_MAX keys. */
    CONTROL_RANGE_MAX = 10000,
    CONTROL_PREFIX_MAX = 200000,        /* Keys of control_prefix(). */
    CONTROL_RANGE_BYTES_MAX = 768 * 1024, /* A range answers fewer entries (ret_more) past it; one always fits. */
    CONTROL_HISTORY_MAX = 10000,        /* Revisions kept for watches; before that: -E_COMPACTED. */
    CONTROL_HISTORY_BYTES_MAX = 64 * 1024 * 1024, /* And bytes of them. */
    CONTROL_WATCH_QUEUE_MAX = 4096,     /* Commits kept in memory for watches; older ones are read from disk. */
    CONTROL_WATCH_BYTES_MAX = 4 * 1024 * 1024, /* And bytes of them. */
    CONTROL_WATCHES_MAX = 4096,
    CONTROL_LEASES_MAX = 10000,
    CONTROL_LEASE_KEYS_MAX = 512,
    CONTROL_LEASE_TTL_MAX_S = 3600,
    CONTROL_QUEUE_MAX = 4096,           /* Transactions that wait for the committer. */
    CONTROL_CALL_MS = 10000,            /* How long a remote call may take. */
    CONTROL_SETTLE_MS = 25000           /* How long a write to etcd may take when an answer was lost. */
};

struct control;

struct control_entry {
    struct slice key, value;
    uint64_t     create_revision, mod_revision, version, lease;
};

struct control_compare {
    enum { CONTROL_IF_MISSING, CONTROL_IF_EXISTS, CONTROL_IF_MOD_REVISION, CONTROL_IF_VALUE } kind;
    struct slice key;
    uint64_t     revision;   /* For IF_MOD_REVISION; 0 holds when the key is missing. */
    struct slice value;
};
struct control_op {
    enum { CONTROL_PUT, CONTROL_DELETE, CONTROL_DELETE_PREFIX } kind;
    struct slice key, value;
    uint64_t     lease;   /* 0: none. A lease that does not exist fails the transaction with -ENOENT. */
};

/* -ENOENT. Linearizable, except inside control_poll(). Results are in the arena. */
WAITS int control_get(struct control *control, struct slice key, struct arena *arena, struct control_entry *ret_entry);
/* Keys in [from, to), by key, at most 'limit' (<= CONTROL_RANGE_MAX; 0: that many); empty 'to': no end;
 * *ret_revision is that of the snapshot: a watch after it misses nothing. */
WAITS int control_range(struct control *control, struct slice from, struct slice to, uint32_t limit,
                        struct arena *arena, struct control_entry **ret_entries, uint32_t *ret_count, bool *ret_more,
                        uint64_t *ret_revision);
/* All keys with the prefix in one snapshot, whatever their size. -E_LIMIT past CONTROL_PREFIX_MAX; -ENOMEM when the
 * arena is full; -E_OVERLOAD when the store changed too often between the pages, of which there are several
 * over RPC and past CONTROL_RANGE_MAX. */
WAITS int control_prefix(struct control *control, struct slice prefix, struct arena *arena,
                         struct control_entry **ret_entries, uint32_t *ret_count, uint64_t *ret_revision);
/* All compares hold: all ops are applied at one revision, durably; later ops see earlier ones. Otherwise
 * -E_CONDITION and *ret_failed (may be NULL) is the index of the first compare that did not hold. A transaction
 * that changes nothing answers the current revision. ret_revision may be NULL. -E_UNSURE: unknown.
 * With etcd, also through a gateway, a lost answer is looked up and the transaction takes effect once or never:
 * -E_UNSURE is left for a store that stays away for CONTROL_SETTLE_MS, and for a caller that was cancelled. */
WAITS int control_txn(struct control *control, const struct control_compare *compares, uint32_t compare_count,
                      const struct control_op *ops, uint32_t op_count, uint64_t *ret_revision, uint32_t *ret_failed);
WAITS int control_put(struct control *control, struct slice key, struct slice value, uint64_t *ret_revision);
WAITS int control_delete(struct control *control, struct slice key, uint64_t *ret_revision);   /* -ENOENT. */

/* Watches: every change with a revision above 'after' whose key has the prefix, in order, none skipped. One task
 * reads a watch. */
struct control_watch;
struct control_change {
    bool                 deleted;   /* Then the value is empty and mod_revision that of the delete. */
    bool                 last;      /* No further change of this revision: a later watch may start after it. */
    struct control_entry entry;     /* Borrowed until the next call. */
    uint64_t             revision;
};
/* -E_LIMIT: CONTROL_WATCHES_MAX are open. */
int  control_watch(struct control *control, struct slice prefix, uint64_t after, struct control_watch **ret_watch);
/* -ETIMEDOUT; -E_COMPACTED: history is gone (or 'after' was never reached): read all again and watch anew. */
WAITS int control_watch_next(struct control_watch *watch, int64_t deadline, struct control_change *ret_change);
struct control_watch *control_watch_free(struct control_watch *watch);   /* Accepts NULL; returns NULL. */

/* Leases: their keys are deleted when they are not kept alive. A lock needs a fencing token as well:
 * use the create_revision of its key. After a restart of the store every lease has its whole TTL again. */
WAITS int control_lease_grant(struct control *control, uint32_t ttl_s, uint64_t *ret_lease);   /* 1..CONTROL_LEASE_TTL_MAX_S */
WAITS int control_lease_keep(struct control *control, uint64_t lease);    /* -ENOENT: it expired. */
WAITS int control_lease_revoke(struct control *control, uint64_t lease);  /* -ENOENT. */

/* For a process that starts: while 'patient', reads, writes and lease grants of the calling task wait for a store that
 * cannot be reached, instead of failing with -E_UNAVAILABLE. One task at a time. */
void control_set_patient(struct control *control, bool patient);

/* While 'refuse', this process's transactions that would change something fail with -E_UNAVAILABLE. */
void control_refuse_writes(struct control *control, bool refuse);

/* A hint that some machine has just died: leaves members that do not answer now, rather than after the time-outs of calls and watches. */
WAITS void control_recheck(struct control *control);

/* --- Backends. --- */
struct kv_backend;
struct rpc;
/* The embedded store below 'path'. backend NULL: kv_rocks. */
WAITS int control_open_embedded(struct env *env, const char *path, const struct kv_backend *backend,
                                struct control **ret_control, struct error *err);
/* Serves an embedded store to other nodes; and a store that is on another node. */
void control_serve(struct control *control, struct rpc *rpc);
int  control_open_remote(struct rpc *rpc, uint32_t node, struct control **ret_control, struct error *err);
/* A store in an etcd cluster (3.4 or later), which others may use, too. Its members verify names: URLs name them as their certificates
 * do. What differs from the others: a lease lives 2 s at least; CONTROL_LEASE_KEYS_MAX and CONTROL_HISTORY_... are not enforced, as history
 * is compacted by etcd's own settings; a key that a transaction deletes and puts again keeps its create_revision; and a
 * transaction that puts many keys below a prefix that it deletes needs --max-txn-ops above 128, as does looking up the outcome of a full one. */
enum { CONTROL_ETCD_MEMBERS_MAX = 16, CONTROL_ETCD_ROOT_MAX = 128 };
struct control_etcd {
    const char *members;                          /* "https://10.0.0.1:2379 https://10.0.0.2:2379" */
    const char *ca_file, *cert_file, *key_file;   /* PEM; NULL: plain HTTP, or no certificate is shown. */
    const char *root;                             /* Before every key; ends with '/'. NULL: "/ringstack/". */
};
int control_open_etcd(struct env *env, const struct control_etcd *options, struct control **ret_control, struct error *err);

/* --- For those who run the members of such a store: who belongs to it. Only for a 'control' of control_open_etcd(). --- */
enum { CONTROL_ETCD_NAME_MAX = 64, CONTROL_ETCD_URL_MAX = 256 };
struct control_etcd_member {
    uint64_t id;
    bool     learner;                       /* Gets all changes, and has no vote yet. */
    char     name[CONTROL_ETCD_NAME_MAX];   /* "": it never started. */
    char     peer[CONTROL_ETCD_URL_MAX];    /* Where the others reach it. */
};
/* One more to ask, from now on. False: no URL, or too many. */
bool control_etcd_know(struct control *control, const char *url);
WAITS int control_etcd_members(struct control *control, struct control_etcd_member ret[CONTROL_ETCD_MEMBERS_MAX], uint32_t *ret_count);
/* All three wait up to CONTROL_CALL_MS until etcd finds it safe; -E_CONFLICT: it does not. Fine when it is so already.
 * After a lost answer they ask again, for up to CONTROL_SETTLE_MS; then -E_UNSURE.
 * Added as a learner, so that it can't take the majority away before it starts; the next one only after that was promoted. */
WAITS int control_etcd_add(struct control *control, const char *peer);
WAITS int control_etcd_promote(struct control *control, uint64_t id);   /* When it has all changes. */
WAITS int control_etcd_remove(struct control *control, uint64_t id);    /* When a majority is left. */
WAITS int control_etcd_move(struct control *control, uint64_t id, const char *peer);   /* The others reach it there from now on. */

/* Of the member at 'url', which must be one that is asked (-ENOENT). */
struct control_etcd_space {
    uint64_t member, leader;
    uint64_t file_bytes, used_bytes;
    bool     alarm;   /* Some member went over its quota: nothing can be written. */
};
WAITS int control_etcd_space(struct control *control, const char *url, struct control_etcd_space *ret);
WAITS int control_etcd_defragment(struct control *control, const char *url);   /* It serves nothing meanwhile. */
WAITS int control_etcd_hand_over(struct control *control, const char *url, uint64_t member);   /* From the leader, at 'url'. */
WAITS int control_etcd_disarm(struct control *control, const char *url, uint64_t member);   /* Clears that member's alarm. */

/* Waits for calls in flight; open watches answer -E_CLOSED afterwards. A served store is closed after its
 * transport was stopped: no call may arrive any more. Accepts NULL; returns NULL. */
WAITS struct control *control_close(struct control *control);

/* Drops etcd's history before '*revision', unless that is 0, and sets it to the member's present revision for the next
 * call. Watches that lag by more than the time between two calls read everything anew. */
WAITS int control_etcd_compact(struct control *control, const char *url, uint64_t *revision);

/* For a node that has a member of etcd on its own machine. */

/* Calls and watches go to the member at 'url' whenever it answers well. A URL that is not asked is ignored. */
void control_etcd_prefer(struct control *control, const char *url);
/* When the member at 'url' last answered a call that any member could serve, by env_now(). 0: never. */
int64_t control_etcd_heard(struct control *control, const char *url);

/* Cheap reads for periodic jobs that mostly find nothing new. */
enum { CONTROL_POLL_LAG_MS = 2000 };

/* Runs the job, and returns its result. The job's reads may be answered from memory. They then show the store as it was
 * at most CONTROL_POLL_LAG_MS ago, with all that this process has read or written. */
WAITS int control_poll(struct control *control, int (*job)(void *ctx), void *ctx);

#endif
