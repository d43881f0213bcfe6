/* proxy/block/nbd/private.h - what the files of this folder share: the server, its connections, requests in flight.
 *
 * A connection is two tasks and one for each request. The first shakes hands, then writes replies, and owns the end: it
 * goes when the reading one has ended and every request was answered. Once it has named its export, it runs on the
 * event loop of that disk. */
#ifndef PROXY_BLOCK_NBD_PRIVATE_H
#define PROXY_BLOCK_NBD_PRIVATE_H

#include <sys/queue.h>

#include "base/arena.h"
#include "base/schedule/fair_credit.h"
#include "base/loops.h"
#include "proxy/block/nbd/input.h"
#include "proxy/block/nbd/limits.h"
#include "proxy/block/nbd/loan.h"
#include "proxy/block/nbd/request.h"

enum {
    NBD_GATHER_PIECES = 64,              /* Of one write to the socket, ... */
    NBD_GATHER_BYTES = 128 * 1024,       /* ... which the loop does itself up to this size. */
    NBD_PAYLOAD_BYTES = 1024 * 1024,     /* Buffers of long payloads: whole chunks of blobs (storage/blob/blob.h). */
    NBD_SHARE_MIN = 1024 * 1024,         /* Of BUDGET_NBD, in flight for a busy connection. */
    NBD_SHARE_MAX = 64 * 1024 * 1024,
    NBD_PARKED_MAX = TASKS_MAX / 4,      /* Of a server. Each is a task, and other services need theirs. */
    NBD_EXTENTS_MAX = 1024               /* In a reply of BLOCK_STATUS. */
};

/* What the connections to one disk share. */
struct nbd_disk {
    struct nbd_disk    *next;
    struct disk_id      id;
    uint32_t            connections;
    uint32_t            leaving;       /* Of these, those that read no requests any more, and have some in flight perhaps. */
    struct waitq        settled;       /* Until there are none. */
    struct nbd_throttle throttle;
};

/* The connections to the disks of one event loop. The lists are that loop's. */
struct nbd_loop {
    struct nbd_loop     *next;
    struct env          *env;
    struct disk_service *service;
    LIST_HEAD(, nbd_connection) connections;
    struct nbd_disk     *disks;
};

/* A place where clients come in. */
struct nbd_door {
    struct nbd_server *server;
    struct listener   *listener;   /* NULL: closed. */
    struct task       *task;
    bool               local;      /* The unix socket. */
};

/* It belongs to the loop of 'env'. */
struct nbd_server {
    struct env           *env;
    struct nbd_options    options;
    struct nbd_door       tcp, local;
    atomic_bool           stopping;
    LIST_HEAD(, nbd_connection) connections;
    uint32_t              connection_count;
    _Atomic uint32_t      busy;    /* Those with requests in flight. */
    _Atomic uint32_t      parked;  /* The sum over its connections. */
    _Atomic uint64_t      interruptions;   /* See nbd_count_interruptions(). */
    struct nbd_loop      *loops;
    struct fair_credit    large;   /* Bytes of requests that are more than their connection's share. */
    struct fair_credit    journals;    /* Bytes of lent connections' requests above NBD_RELAYED_BYTES, until their reply was sent. */
    _Atomic uint32_t      large_waiting;   /* Requests that wait for room of 'large'. */
    struct env           *large_env;   /* Both pools belong to this loop, one of those that have disks. */
    struct wait_group     live;    /* Doors and connections. */
};

struct nbd_connection {
    struct nbd_server     *server;
    LIST_ENTRY(nbd_connection) in_server;
    /* Changed only on the server's loop, which looks at nothing else of a connection that is away, but for 'task' and 'served'. */
    struct nbd_loop       *loop;       /* Where it is, or is going; NULL: with the server. */
    struct disk_id         id;         /* Of its disk there. */
    uint32_t               project;    /* Of its export; 0: it has named none. */
    bool                   evicted;
    atomic_bool            ending;     /* It is to read no more requests. */
    atomic_bool            revoked;    /* Nor to begin any that it has read. */
    atomic_bool            resuming;   /* Its relay has yet to learn the disk's new epoch. */

    LIST_ENTRY(nbd_connection) in_loop;
    struct task_visit      visit;
    struct env            *env;        /* Of the loop that it is on. */
    struct conn           *conn;
    struct nbd_loan       *loan;       /* Not NULL: requests and replies use this, and 'conn' is silent. */
    struct nbd_client      client;
    struct task           *task;       /* NULL until it runs. */
    struct task           *reader;     /* While it runs. */
    bool                   reading;    /* More requests may come. */
    struct task_group      group;      /* The reader and the requests. */
    struct nbd_input       in;
    struct nbd_handshake   shake;
    struct disk           *disk;       /* NULL: it is to be opened by a request, */
    struct nbd_export      late;       /* as this says. */
    struct nbd_disk       *shared;
    uint32_t               requests;   /* In flight: until their reply was sent. */
    uint32_t               parked;     /* Others, which wait for a lazy disk's backup and hold no room yet. */
    struct credit          admission;  /* Held by the one task that waits for room. */
    uint64_t               bytes;      /* That they hold, ... */
    bool                   has_large;  /* ... but for one that is more than the share. */
    bool                   exclusive;  /* That one admits no other until its reply is in the journal. */
    bool                   sends_backlog;   /* The replies that the previous server has left. */
    struct waitq           room;       /* Until there are less. */
    struct nbd_request    *done, *done_last;   /* To be answered. */
    struct waitq           work;       /* The writer, until there is one. */
    bool                   of_share;   /* As its export. */
    bool                   broken;     /* Nothing more can be sent. */
    bool                   leaving;    /* It counts in shared->leaving. */
    bool                   gone;       /* The client left without a word: what has not begun shall not begin. */
    _Atomic uint64_t       served;     /* Requests so far. One writer; the server's loop reads it. */
};

struct nbd_request {
    struct nbd_connection *connection;
    struct nbd_request    *next;
    struct nbd_call        call;
    uint32_t               held;         /* Bytes that count ... */
    bool                   large;        /* ... in the server's pools, not in the connection's share. */
    bool                   pooled;       /* It has room of server->large now. */
    bool                   silent;       /* It was cut short: the client shall ask again on another connection. */
    int                    failure;      /* Of the fetch of its missing blocks. */
    uint32_t               entry;        /* In the journal of a loan. */
    int64_t                started;
    struct arena           arena;
    struct buf_part       *parts;        /* Payload, or what was read; referenced. */
    uint32_t               part_count;
    struct buf_part        part;         /* For one that needs no array. */
    struct iovec          *reply;
    uint32_t               reply_count;
    size_t                 reply_bytes;
    struct iovec           pieces[2];
    uint8_t                head[NBD_EXTENDED_REPLY_BYTES + 8];
};

/* connection.c */
WAITS void nbd_connection_run(void *connection);
void       nbd_connection_end(struct nbd_connection *c);   /* No more requests; what is in flight ends. */
void       nbd_connection_cut(struct nbd_connection *c);   /* Makes its reading and writing fail. */
/* The reply is ready; from then on the request is the connection's. */
WAITS void nbd_request_done(struct nbd_request *r);

/* The export's name for a log. */
const char *nbd_logged_name(const struct nbd_connection *c, char out[NBD_EXPORT_NAME_MAX + 1]);

/* export.c: what an option asks about exports; opens the disk where the option begins its use. */
WAITS enum nbd_step nbd_answer_export(struct nbd_connection *c, int64_t deadline, struct text *out);
WAITS void          nbd_answer_list(struct nbd_connection *c, struct text *out);
WAITS int           nbd_open_late(struct nbd_connection *c);
WAITS int           nbd_open_if_due(struct nbd_connection *c);   /* The same, if the export is late no more. */
WAITS void          nbd_close_export(struct nbd_connection *c);

/* command.c */
WAITS void nbd_request_run(void *request);
void       nbd_reply_error(struct nbd_request *r, enum nbd_error error);

/* server.c */
/* On the server's loop, with the flow of the export. -EBUSY: its project has more than its share of the connections. */
int nbd_take_share(struct nbd_connection *c, struct error *err);
void nbd_connection_free(struct nbd_connection *c);   /* Nothing of it runs but the caller. */

/* loop.c */
/* Its first task goes on in the loop of that disk, until it returns. -ENOMEM. */
WAITS int  nbd_connection_move(struct nbd_connection *c, const struct disk_id *id);
WAITS void nbd_connection_return(struct nbd_connection *c);   /* Unless it is with the server. */
WAITS void nbd_each_moved(struct nbd_server *server, void (*fn)(struct nbd_connection *c));   /* On the connection's loop. */
void       nbd_loops_free(struct nbd_server *server);
struct nbd_disk *nbd_disk_get(struct nbd_loop *loop, const struct disk_id *id, const struct nbd_limits *limits);   /* Or NULL. */
struct nbd_disk *nbd_disk_put(struct nbd_loop *loop, struct nbd_disk *disk);

#endif
