/* control/marker.h - finds out what became of a transaction whose answer was lost.
 *
 * docs/formats/control-markers.md has the keys and the reasoning. Only this module includes it. */
#ifndef CONTROL_MARKER_H
#define CONTROL_MARKER_H

#include "control/store.h"

enum {
    MARKER_LEASE_S = 600,
    MARKER_RENEW_S = 300,     /* A lease is used for so long; the rest is for writes still under way. */
    MARKER_SLOTS_MAX = 4096,  /* Markers of one writer; then it goes on under a new name. */
    MARKER_WRITERS_MAX = 64,  /* Of one node at a gateway, within the time of a lease. */
    MARKER_PATIENCE_MS = 3000 /* For the first answer. Doubled after each loss, up to CONTROL_CALL_MS. */
};
_Static_assert((MARKER_LEASE_S - MARKER_RENEW_S) * 1000 > 10 * CONTROL_SETTLE_MS,
               "a marker must outlive the write that asks for it");

/* A key that a transaction changes along with its own, on the condition that it is as its writer left it. */
struct marker {
    uint32_t node; /* Set by a gateway, so that no node touches another's; 0: it asks etcd itself. */
    uint32_t slot;
    uint64_t writer, lease;
    uint64_t revision; /* Of its last change; 0: none yet. */
};

/* A transaction and its answer. */
struct marked_txn {
    const struct control_compare *compares;
    const struct control_op *ops;
    uint32_t compare_count, op_count;
    uint64_t revision;
    uint32_t failed;
    int64_t deadline; /* It is not sent again after that: its caller has given up. 0: none. */
};

/* What a backend offers. -ENOTSUP: nothing was sent, as the gateway takes no markers. */
struct marker_ops {
    /* One that lasts MARKER_LEASE_S from now. */
    WAITS int (*lease)(struct control *control, uint64_t *ret_lease);
    /* Sends it at most once. With 0 the marker has its new revision. */
    WAITS int (*send)(struct control *control, struct marker *marker, struct marked_txn *txn,
                      uint32_t patience_ms);
    /* Changes the marker unless the transaction did, which then never can. May be repeated. */
    WAITS int (*settle)(struct control *control, struct marker *marker, uint32_t patience_ms,
                        bool *ret_applied);
};

struct marker_writer {
    const struct marker_ops *ops;
    struct marker next; /* The first that was never used. */
    int64_t renew_at;
    struct {
        uint32_t slot;
        uint64_t revision;
    } idle[MARKER_SLOTS_MAX];
    uint32_t idles;
};

/* As control_txn(). -ENOTSUP: it did not run, and has to go without a marker. */
WAITS int marker_commit(struct control *control, struct marked_txn *txn);

#endif
