/* control/etcd.h - what the files of the etcd backend share; nobody else includes it.
 *
 * etcd.c has the calls of a store, etcd_text.c turns them into etcd's JSON and back, etcd_http.c carries that to one of the members,
 * etcd_watch.c follows changes, and etcd_feed.c hands them to the watches. They speak etcd's v3 API through its JSON gateway, as etcd 3.4 and later have it. */
#ifndef CONTROL_ETCD_H
#define CONTROL_ETCD_H

#include <jansson.h>

#include "base/text.h"
#include "control/internal.h"
#include "base/http/client.h"

enum {
    ETCD_IDLE_MAX = 32,                     /* Connections kept for the next call: as many as the agents use at once. */
    ETCD_DIALS_MAX = 2,                     /* Handshakes with one member at once. Other calls wait for a connection to come free. */
    ETCD_TRY_MS = 3000,                     /* To connect to a member; and to read from it, before another one is asked. */
    ETCD_RECHECK_MS = 600,                  /* To accept a connection, when a machine is known to have died. */
    ETCD_RETRY_MS = 100,                    /* Between two rounds. */
    ETCD_QUIET_MS = 10000,                  /* Nothing on a watch for so long: does its member live, and know a leader? */
    ETCD_ANSWER_MAX = 64 * 1024 * 1024      /* Bytes of JSON. */
};

struct etcd_member {
    char            text[HTTP_URL_MAX + 1];
    struct http_url url;
    int64_t         heard;   /* When it answered last. */
    bool            silent;  /* It did not, and that was logged. */
    uint32_t        dials;
    struct waitq    freed;   /* A connection was kept, or a dial ended. */
    /* Of etcd_monitor.c. */
    struct etcd    *etcd;
    bool            probing;
    int64_t         probed;            /* When the last probe began; */
    int64_t         unanswered;        /* the first since it answered anything, or 0; */
    int64_t         proven, trip_ns;   /* and the last that it answered, with the time that took. */
};

/* A call under way, so that closing the store can end it. */
struct etcd_busy {
    struct etcd_busy *next, **at;
    struct conn      *conn;
    struct task_group *dialling;   /* While there is no connection yet; */
    struct waitq     *queued;      /* or while it waits for one. An interruption clears it. */
    uint32_t          member;
    int64_t           began;
    uint64_t          term;        /* The last one known then. */
    bool              pinned;      /* No other member can answer it. */
    bool              orphaned;    /* It was interrupted because the leader changed. */
};

/* The changes of one revision. */
struct etcd_commit {
    uint32_t              refs;
    size_t                bytes, count;
    struct control_change changes[];   /* One whose entry has no mod_revision could not be read; perhaps not even its key. */
};

/* The latest commits, which all watches share. */
struct etcd_feed {
    bool                running;
    uint64_t            start;         /* Where it begins when it is next started; 0: not known yet. */
    uint64_t            floor, head;   /* While it runs, it has every commit in (floor, head]. */
    struct etcd_commit *ring[CONTROL_WATCH_QUEUE_MAX];
    uint32_t            first, count;
    size_t              bytes;
};

/* An answer that control_poll() may use again. */
enum { ETCD_POLLS_MAX = 128 };
struct etcd_poll {
    json_t  *answer;     /* NULL: the slot is free. */
    uint8_t *keys;       /* Owned: 'from', then 'to'. */
    struct slice from, to;
    bool     single;
    uint32_t limit;
    uint64_t valid_at;   /* The answer holds up to this revision. */
};

/* The member on this machine. Calls and watches return to it, so that no member serves all nodes. */
struct etcd_home {
    struct etcd_member *member;        /* NULL: there is none. */
    bool                probing;
    int64_t             probed;        /* When the last probe began. */
    uint32_t            good_probes;   /* In a row, since it was left. */
    int64_t             returned;      /* When the calls last returned to it; 0: never. */
};

struct etcd {
    struct control        base;
    struct tls           *tls;
    struct etcd_member    member[CONTROL_ETCD_MEMBERS_MAX];
    uint32_t              members, preferred;   /* The one that answered last. */
    struct etcd_home      home;
    struct {
        struct conn *conn;
        uint32_t     member;
    }                     idle[ETCD_IDLE_MAX];
    uint32_t              idles;
    struct etcd_busy     *busy;
    struct etcd_stream   *streams;
    struct etcd_feed      feed;
    uint64_t              term;                 /* Of Raft, in the last answer that took a majority. */
    uint64_t              newest;               /* The highest revision in such an answer, */
    int64_t               newest_at;            /* and when the latest call that got one began. */
    struct etcd_poll      poll[ETCD_POLLS_MAX];
    uint32_t              next_poll;            /* The slot that is used next. */
    bool                  monitored;
    struct event          closed;
    struct slice          root;                 /* Owned: before every key. */
    struct marker_writer  writer;
    uint64_t              marker_lease;         /* For this process and those it is the gateway of. */
    int64_t               marker_lease_until;   /* Then another is taken, so that old markers go. */
};

/* --- etcd_monitor.c --- */
void etcd_monitor_start(struct etcd *e);   /* Unless it runs, or there is only one member. It ends with the store. */

/* --- etcd_poll.c. 'read' has the members from 'from' to 'limit'. Outside control_poll() nothing is found or kept. --- */
json_t *etcd_poll_find(struct etcd *e, const struct etcd_poll *read);   /* With a reference; NULL: etcd has to be asked. */
void    etcd_poll_keep(struct etcd *e, const struct etcd_poll *read, json_t *answer);
void    etcd_poll_forget_all(struct etcd *e);

/* --- etcd_http.c --- */
/* A POST of 'body' (-E_LIMIT when that 'failed'), repeated until CONTROL_CALL_MS are over. '*ret_answer' is the caller's. Codes of store.h.
 * '*ret_repeated' (may be NULL): a try that was not answered may have run. */
WAITS int etcd_call(struct etcd *e, const char *path, const struct text *body, json_t **ret_answer, bool *ret_repeated);
/* A transaction that is sent again only if it certainly did not run; else -E_UNSURE. */
WAITS int etcd_call_once(struct etcd *e, const struct text *body, uint32_t patience_ms, json_t **ret_answer);
/* One try with this member, for what concerns it alone. */
WAITS int etcd_call_member(struct etcd *e, uint32_t member, const char *path, struct slice body, int64_t deadline, json_t **ret_answer);
WAITS bool etcd_alive(struct etcd *e, uint32_t member);   /* Did this member answer lately, or does it now, as one of a majority? */
WAITS bool etcd_probe(struct etcd *e, uint32_t member);   /* Does it now? */
WAITS int  etcd_read_any(struct etcd *e, uint32_t member);   /* That probe, which is not logged and does not count as silence. */
void       etcd_return(struct etcd *e, uint32_t member);   /* New calls and all watches go to it. Calls under way stay. */
void       etcd_interrupt(struct etcd_busy *busy);
void       etcd_leave(struct etcd *e, uint32_t member, uint32_t other, int why);   /* Its calls and watches go on elsewhere. */
uint32_t   etcd_next_member(const struct etcd *e, uint32_t failed);
WAITS void etcd_recheck(struct control *control);
/* A connection to a member, idle or new, which the caller then owns. */
WAITS int  etcd_connect(struct etcd *e, uint32_t member, struct conn **ret_conn);
WAITS int  etcd_send(struct etcd *e, struct conn *conn, uint32_t member, const char *path, struct slice body, int64_t deadline);
int        etcd_error(const json_t *answer);   /* The code that fits an answer of failure; -E_UNAVAILABLE: another try may help. */

/* --- etcd_text.c --- */
enum { ETCD_TEXT_MAX = 4 * 1024 * 1024 };      /* Bytes of a request: CONTROL_TXN_BYTES_MAX in base64, twice. */
/* The key behind the root, in base64 with quotes. */
void     etcd_add_key(struct text *text, const struct etcd *e, struct slice key);
void     etcd_add_end(struct text *text, const struct etcd *e, struct slice end);   /* Empty: behind all keys below the root. */
uint64_t etcd_number(const json_t *object, const char *name);   /* 64-bit numbers are texts; what is missing is 0. */
/* Into the arena. -E_CORRUPT: not what etcd answers. */
int      etcd_read_entry(const struct etcd *e, const json_t *kv, struct arena *arena, struct control_entry *ret);
/* A whole transaction. Later ops are to see earlier ones, which etcd does not offer: what they come to is written. -ENOMEM.
 * 'marker' may be NULL. */
int      etcd_add_txn(struct text *text, const struct etcd *e, const struct marked_txn *txn, const struct marker *marker, struct arena *arena);
/* The answer to it: 0, -E_CONDITION, or -E_UNSURE when the marker was not as expected. */
int      etcd_read_txn(const struct etcd *e, const json_t *answer, struct marked_txn *txn, struct marker *marker, struct arena *arena);
/* The same for marker_ops.settle. */
void     etcd_add_settle(struct text *text, const struct etcd *e, const struct marker *marker);
int      etcd_read_settle(const json_t *answer, struct marker *marker, bool *ret_applied);

/* --- etcd_feed.c --- */
int       etcd_watch(struct control *control, struct slice prefix, uint64_t after, struct control_watch **ret_watch);
WAITS int etcd_watch_next(struct control_watch *watch, int64_t deadline, struct control_change *ret_change);
/* Does the feed show that no key in the read's range has changed after 'read->valid_at'? */
bool      etcd_feed_leaves(struct etcd_feed *feed, const struct etcd_poll *read);
void      etcd_watch_free(struct control_watch *watch);
void      etcd_watch_close_all(struct etcd *e, bool last);   /* First wakes those who wait, at last lets go of the store. */
struct etcd_commit *etcd_commit_new(const struct control_change *changes, size_t count);   /* Copies. NULL: no memory. */

/* --- etcd_watch.c --- */
struct etcd_stream *etcd_stream_new(struct etcd *e, uint64_t after);   /* NULL: no memory. */
struct etcd_stream *etcd_stream_free(struct etcd_stream *stream);      /* Accepts NULL; returns NULL. */
WAITS int etcd_stream_next(struct etcd_stream *stream, int64_t deadline, struct etcd_commit **ret_commit);
bool      etcd_watch_uses(const struct etcd *e, uint32_t member);
void      etcd_watch_leave(struct etcd *e, uint32_t member);   /* Its streams go on with another. */
/* -E_COMPACTED: this store never reached it, so it is from another one. A member may be behind; so a majority is asked. */
WAITS int etcd_check_position(struct etcd *e, uint64_t position);
/* The store's revision now, by a majority. */
WAITS int etcd_revision(struct etcd *e, uint64_t *ret_revision);

#endif
