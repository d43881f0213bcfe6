/* proxy/block/nbd/nbd.h - virtual disks for hypervisors: an NBD server (protocol of the NetworkBlockDevice project, doc/proto.md).
 *
 * What an export name means is the volume service's business: it gives 'find'. An export is opened for writing when a client
 * begins to use it, which takes the disk over from another process; a client that only asks for its size takes nothing, nor does one
 * of a 'late' export until its first request. */
#ifndef PROXY_BLOCK_NBD_H
#define PROXY_BLOCK_NBD_H

#include "base/conn.h"
#include "proxy/block/disk/disk.h"

enum {
    NBD_EXPORT_NAME_MAX = 255,
    NBD_CONNECTIONS_MAX = 1024,           /* Of a server; more are closed at once. */
    NBD_REQUESTS_MAX = 128,               /* Of a connection, in flight; more stay in the socket. */
    NBD_HANDSHAKE_MS = 30 * 1000,         /* From the first byte to the first request. */
    NBD_TRANSFER_MS = 60 * 1000           /* To send the rest of a request, or to take a reply. */
};

/* Limits of a front end, over one second; 0: none. Shared by all connections to one disk of this process. */
struct nbd_limits {
    uint64_t read_iops, write_iops, total_iops;
    uint64_t read_bytes, write_bytes, total_bytes;   /* Per second. */
};
struct nbd_export {
    struct disk_id    disk;
    struct disk_id    snapshot;        /* With 'at_snapshot': the disk as it was then; read-only. */
    bool              at_snapshot;
    bool              read_only;
    bool              multiattach;     /* Other processes use it too. 'find' is asked again whenever its writer changes. */
    /* The client's turn has not come yet (a guest that is just migrating here): the disk is taken from who has it with the first request
     * that needs it, not before. */
    bool              late;
    /* A host's kernel mounts it, and would give up at an error or at another size. So a request that fails for now ends the connection
     * instead, and the relay repeats it. The client is told the largest size that a disk can have, and so sees the disk grow. */
    bool              of_share;
    struct nbd_limits limits;
};
/* Behind the id in an export's name, before a credential. Logs end the name there. */
#define NBD_CREDENTIAL_MARK '.'

struct nbd_client {
    enum { NBD_BY_TCP, NBD_BY_SOCKET, NBD_BY_HOST } way;
    const struct conn *conn;
    uint32_t           node;           /* NBD_BY_HOST: the compute host, */
    uint8_t            server[16];     /* and whose guest it speaks for. */
    bool               relayed;        /* 'conn' leads to the relay (relay.h), which says that the client ... */
    bool               guest;          /* ... is the guest of 'server', */
    bool               secured;        /* ... has begun TLS, */
    bool               resumed;        /* ... was connected to an earlier server. */
    bool               lends;          /* The relay offers the client's socket (loan.h). */
    char               peer[CONN_ADDRESS_MAX];   /* For logs; nbd_adopt() sets it unless 'relayed'. */
};

struct nbd_options {
    struct env          *env;
    struct disk_service *disks;
    const char          *tcp;          /* "127.0.0.1:10809"; NULL: none. */
    const char          *unix_path;    /* Mode 0600; NULL: none. */
    struct tls          *tls;          /* NULL: none. */
    bool                 tls_required; /* For TCP: options other than NBD_OPT_STARTTLS are refused before it. */
    uint32_t             handshake_ms, transfer_ms;   /* 0: as above. */
    /* These are called on the loop of 'env'. -ENOENT; -EACCES; -EBUSY. 'ret' is filled. */
    WAITS int (*find)(void *ctx, struct slice name, struct nbd_export *ret, struct error *err);
    /* Instead of 'find', where it matters who asks. */
    WAITS int (*find_for)(void *ctx, const struct nbd_client *client, struct slice name, struct nbd_export *ret, struct error *err);
    /* Names of exports, in the arena, for clients of the unix socket; over TCP they are never listed. NULL: not there either. */
    WAITS int (*list)(void *ctx, struct arena *arena, struct slice **ret_names, uint32_t *ret_count);
    /* Sees each accepted connection first. True: another process has a copy of it, and serves it. May be NULL. */
    WAITS bool (*divert)(void *ctx, const struct nbd_client *client);
    void                *ctx;
};
struct nbd_server;
WAITS int nbd_start(const struct nbd_options *options, struct nbd_server **ret_server, struct error *err);
/* Serves a connection that came in elsewhere, and owns it. */
void nbd_adopt(struct nbd_server *server, struct conn *conn, const struct nbd_client *client);
uint16_t nbd_port(const struct nbd_server *server);   /* Of TCP; 0: none. */
/* Limits changed (QoS): takes effect on open connections at once. */
void nbd_set_limits(struct nbd_server *server, const struct disk_id *disk, const struct nbd_limits *limits);
/* Ends the connections to a disk once their requests are answered. Clients that connect anew learn what changed: its size. */
void nbd_reconnect(struct nbd_server *server, const struct disk_id *disk);
/* Ends the TCP connections to a disk (NULL: to any) whose export name 'holds' denies. Their requests that have not begun are dropped. */
void nbd_revoke(struct nbd_server *server, const struct disk_id *disk, bool (*holds)(void *ctx, struct slice name), void *ctx);
uint32_t nbd_connections(const struct nbd_server *server, const struct disk_id *disk);   /* Open now. */
WAITS struct nbd_server *nbd_stop(struct nbd_server *server, int64_t deadline);   /* Requests in flight end; accepts NULL. */

/* The id of a disk or snapshot as text: 32 hexadecimal digits, or a UUID. */
bool nbd_disk_id(struct slice text, struct disk_id *ret_id);

/* Whether the clients of a disk still make requests. On the server's loop. */

/* The requests of the disk's open connections. The count falls when a connection closes. */
uint64_t nbd_count_requests(const struct nbd_server *server, const struct disk_id *id);

/* Requests and opens that failed because storage was away or the disk was taken over. Clients only learn of an I/O error. */
uint64_t nbd_count_interruptions(const struct nbd_server *server);
void nbd_note_failure(struct nbd_server *server, int rc); /* On any loop. */

#endif
