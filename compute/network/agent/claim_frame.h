/* The bytes of a claim, and the tags that prove it. Pure.
 *
 * A kernel can only compare a frame with constants, and the new host does not know the revision of the old copy. So a
 * claim has a tag for each prefix of its revision, and a copy obeys the tags of the prefixes that exceed its own in
 * the last digit. A claim thus has a tag that any older copy obeys, and none that the same or a later one does. */
#ifndef COMPUTE_NETWORK_AGENT_CLAIM_FRAME_H
#define COMPUTE_NETWORK_AGENT_CLAIM_FRAME_H

#include "base/gcm.h"

enum {
    CLAIM_DIGIT_BITS = 2, /* With a tag for each bit, the last would lie beyond the reach of nftables. */
    CLAIM_DIGITS = 20,
    CLAIM_OBEYED_MAX = CLAIM_DIGITS * ((1 << CLAIM_DIGIT_BITS) - 1),
    CLAIM_REVISION_AT = 46,
    CLAIM_TAGS_AT = 54,
    CLAIM_FRAME_BYTES = CLAIM_TAGS_AT + CLAIM_DIGITS * sizeof(uint64_t)
};

struct claim_key {
    uint8_t bytes[GCM_KEY_BYTES];
};

struct claim_tag {
    uint32_t at; /* Its offset in the frame. */
    uint64_t value;
};

/* The key of one router or load balancer, by the key of its record and the revision that created it. -ENOMEM. */
int claim_key_derive(struct slice secret, const char *record_key, uint64_t created, struct claim_key *ret);
/* Lists the tags that disconnect a copy of this revision, and returns how many. -ENOMEM. */
int claim_tags_obeyed(const struct claim_key *key, uint64_t revision, struct claim_tag out[CLAIM_OBEYED_MAX]);
/* Returns the frame's size. Without a key it is an announcement, which only tells the switches. -ENOMEM. */
int claim_frame_write(const uint8_t mac[6], const struct claim_key *key, uint64_t revision,
                      uint8_t out[CLAIM_FRAME_BYTES]);

#endif
