/* cluster/room_verdict.h - how the witness decides which room goes on alone (docs/design/two-rooms.md).
 *
 * Pure: the time is an argument, by the witness's monotonic clock. Rooms are numbered 0 and 1. */
#ifndef CLUSTER_ROOM_VERDICT_H
#define CLUSTER_ROOM_VERDICT_H

#include <stdbool.h>
#include <stdint.h>

#include "ring/rooms.h"

enum {
    ROOM_NONE = ROOMS,
    VERDICT_HOLDS_S = 6,      /* At a node, from the moment that it asked. */
    VERDICT_MARGIN_S = 1,     /* For clocks that run at different rates. */
    VERDICT_SETTLE_MS = 1500, /* The rooms notice a cut at different times. */
    VERDICT_OVERTURN_S =
        60 /* A room that has missed writes goes on only after the other was silent so long. */
};

/* What the witness hears of a room. */
struct room_report {
    uint32_t heard;  /* Nodes that tell what they hear. */
    uint32_t apart;  /* Of those, the ones that hear no drive of the other room. */
    uint32_t absent; /* Nodes with drives that do not answer. */
    bool has_drives; /* One of its drives is in service. */
};

struct room_verdict {
    uint32_t out; /* The room that is given up now, or ROOM_NONE. */
    /* These two outlast the process. */
    uint32_t last_out; /* Or ROOM_NONE. */
    bool parted;       /* The rooms have not heard each other since. */

    int64_t bound_until;  /* Till then, a node may act on a verdict against 'last_out'. */
    int64_t leader_heard; /* When the other room than 'last_out' could last have gone on. */
    int64_t cut_since;    /* Of some room that could go on alone; 0: none could. */
};

struct room_verdict room_verdict_begin(uint32_t last_out, bool parted, int64_t now);
void room_verdict_review(struct room_verdict *verdict, const struct room_report report[ROOMS], int64_t now);

#endif
