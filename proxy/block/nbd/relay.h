/* proxy/block/nbd/relay.h - keeps NBD connections open while their server restarts.
 *
 *     client <--> relay, a process that outlives the node <--nbd.back--> the node's NBD server
 *
 * The relay remembers the handshake and the unanswered requests, and repeats them to the next server. Where it can, it
 * lends the client's socket to the server (loan.h) instead of copying requests and replies.
 * See docs/design/nbd-relay.md. */
#ifndef PROXY_BLOCK_NBD_RELAY_H
#define PROXY_BLOCK_NBD_RELAY_H

#include "proxy/block/nbd/detour.h"

#define NBD_HELLO_MAGIC "rsrelay1"
enum {
    NBD_HELLO_TCP = 1,
    NBD_HELLO_GUEST = 2,
    NBD_HELLO_SECURED = 4,
    NBD_HELLO_RESUMED = 8,
    NBD_HELLO_LENDS = 16
};

/* Who the client is. It begins each connection from the relay to a node, which may be of a later release. */
struct nbd_hello {
    char magic[8];
    uint8_t flags;
    uint8_t server[16]; /* Of a guest. */
    char peer[64];
};

/* Unless the client is a guest, the node ends the handshake with the disk's epoch (64 bits, big-endian) or: */
#define NBD_EPOCH_UNKNOWN UINT64_C(0)
#define NBD_EPOCH_ANY UINT64_MAX /* The client is not the disk's only writer. */

/* A node answers NBD_HELLO_LENDS with this flag in its greeting. After the handshake the relay then sends one of two
 * notes: the first with the client's socket and a journal (journal.h), the second without. A node that cannot take
 * the loan sends one byte, and the relay copies. */
enum { NBD_GREETING_BORROWS = 0x8000, NBD_LOAN_DECLINED = 'n' };
#define NBD_LOAN_MAGIC "rsloan01"
#define NBD_NO_LOAN_MAGIC "rsnoloan"

enum {
    NBD_RELAYED_BYTES = 8 * 1024 * 1024,        /* In flight for a client, except for one larger request. */
    NBD_RELAYED_LARGE_BYTES = 256 * 1024 * 1024 /* For all of those in a relay, or in a node's journals. */
};

/* A server that owes replies and sends none for so long loses its client. Far above a disk's own time-outs. */
enum { NBD_RELAY_SILENCE_MS = 10 * 60 * 1000 };

struct nbd_relay_options {
    const char *server;    /* "unix:PATH" */
    const char *directory; /* Of NBD_DETOUR_FILE. */
    nbd_names_node names_node;
    struct tls *tls;     /* As the server's; NULL: it has none. */
    uint32_t silence_ms; /* 0: NBD_RELAY_SILENCE_MS. */
};

/* Serves the clients that conn_pass() sends over 'channel' with a hello, until it and all of them have ended. */
WAITS void nbd_relay_run(struct env *env, struct conn *channel, const struct nbd_relay_options *options);

#endif
