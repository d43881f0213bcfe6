/* ring/class.h - confines a ring to the drives of one class, by taking the weight from the others.
 *
 * Failure domains take priority over the class. Where its drives cannot keep the replicas apart, the ring
 * borrows the other drives of the hosts that it lacks. Pure: no I/O, clock or randomness. */
#ifndef RING_CLASS_H
#define RING_CLASS_H

#include <stdbool.h>

#include "ring/builder.h"

enum class_match {
    CLASS_UNKNOWN, /* Serves every ring, so that no data moves for want of an answer. */
    CLASS_SAME,
    CLASS_OTHER
};

/* Without 'match', the ring uses every drive. */
struct class_rule {
    const uint8_t *match; /* By drive id: enum class_match. */
    uint32_t end;         /* Drives from this id on are CLASS_UNKNOWN. */
    unsigned losses;      /* Replicas that a partition can do without. */
    /* An index ring stays as dispersed as all drives allow, and is confined only if the class can hold a
     * majority. A policy's ring need only survive the loss of one host, zone or region. */
    bool index;
};

struct class_fit {
    bool confined; /* False: the class has changed nothing in the builder. */
    bool witness;  /* The builder lists one, so failure domains come first, and blobs stay off the witness. */
    unsigned borrowed; /* Replicas of a partition that the class cannot hold. */
};

enum class_match class_match(const struct class_rule *rule, uint32_t id);
/* Of a drive in a ring, whose weight tells it. Accepts NULL. */
bool class_is_borrowed(const struct ring_device *drive);

/* Changes the weights and the overload of a trial builder, in which drives that are marked out have no
 * weight. 'ret_fit' may be NULL. Fails with -ENOMEM. */
int class_confine(struct builder *builder, const struct class_rule *rule, struct class_fit *ret_fit);

#endif
