/* ring/outage.h - may the replicas of drives that stay down be rebuilt on the others?
 *
 * The answer comes from a trial rebalance. Pure: no I/O, clock or randomness. */
#ifndef RING_OUTAGE_H
#define RING_OUTAGE_H

#include "ring/class.h"
#include "ring/tolerance.h"

enum { OUTAGE_FREE_PERCENT = 10 /* Of a drive that takes more data: what must stay free. */ };

struct outage_drive {
    bool up;
    bool out; /* Its replicas are to be rebuilt elsewhere. */
    uint64_t size_bytes, free_bytes, stored_bytes;
};

struct outage {
    const struct ring *ring;
    unsigned losses;      /* Replicas that a partition can do without. */
    unsigned max_percent; /* Of the drives, that may be down. Those of a single host always may. */
    const struct outage_drive *drives; /* By id, for every drive of the ring and of the builder. */
    struct class_rule class_rule;
    bool empty; /* The ring holds nothing that is needed. */
};

/* Uses up 'trial', a copy of the ring's builder. Fails with -E_CONFLICT, whose text says what is in the way:
 * too many drives are down, data cannot be read, too few drives or failure domains remain, or space is short.
 * Also -ENOMEM, and -EINVAL if the builder is not the ring's. */
int outage_check(const struct outage *outage, struct builder *trial, struct error *err);
/* Only whether the drives have room for what 'trial' wants, for a change that an operator asks for. */
int outage_check_space(const struct outage *outage, struct builder *trial, struct error *err);

#endif
