/* cluster/rooms.h - a node's part in a cloud of two rooms and a witness (docs/design/two-rooms.md).
 *
 * It rides on the failure detector: a node's status says which rooms it hears, and the witness's says which
 * room is out. On the control loop, unless a function says otherwise. */
#ifndef CLUSTER_ROOMS_H
#define CLUSTER_ROOMS_H

#include "cluster/cloud_private.h"
#include "cluster/room_verdict.h"
#include "proto/cluster.pb-c.h"

#define ROOMS_VERDICT_FILE "room-verdict" /* In the witness's data directory: docs/formats/members.md. */

struct cloud_rooms {
    struct rooms known;
    uint64_t ring_epoch;         /* Of the ring that gave the zones. */
    uint32_t hears;              /* As NodeStatusReply.rooms_heard. */
    uint32_t acted_out;          /* The verdict that the node has last acted on. */
    bool members_answer;         /* Health has last found the control store and all its members in order. */
    _Atomic bool sidelined;      /* This node's room is out, and the node does not hear the other one. */
    bool united;                 /* As the witness last told NodeStatusReply.rooms_united. */
    bool recalled, saving;       /* The witness's file was read; is being read or written. */
    struct room_verdict verdict; /* The witness's. */
};

static inline bool node_is_witness(const Rs__ClusterNode *record)
{
    return record && record->zone == RING_WITNESS_ZONE;
}
const struct cloud_node *rooms_witness(const struct cloud_plan *plan); /* NULL: no present node is one. */
bool rooms_is_witness(const struct cloud *cloud);                      /* This node. */
/* Tells the zones of all regions apart, for nova_options.zone_of. 0: not known. Any loop may ask. */
uint32_t rooms_zone_of(void *cloud, uint32_t node);

/* What a node's vote on the public address weighs. Each room weighs the same, and the witness decides. */
uint32_t rooms_vote_weight(const struct cloud *cloud, const Rs__ClusterNode *voter,
                           bool (*is_voter)(const struct cloud_node *node));

/* The bytes that two copies may take on the default policy's drives in a room. The copies are on different hosts, or
 * on different drives of the only host. So the largest of those holds no more than all the others. */
uint64_t rooms_usable_bytes(const struct cloud *cloud, uint32_t zone);

void rooms_tell(const struct cloud *cloud, Rs__NodeStatusReply *status);
void rooms_hear(struct cloud *cloud, uint32_t place, const Rs__NodeStatusReply *status, int64_t asked_at);
WAITS void rooms_review(struct cloud *cloud); /* After each look at another node. */

/* The file's text, and back. False: it is not such a text. */
enum { VERDICT_TEXT_MAX = 32 };
void rooms_verdict_format(uint32_t zone, bool parted, char ret[VERDICT_TEXT_MAX]);
bool rooms_verdict_parse(struct slice text, uint32_t *ret_zone, bool *ret_parted);

#endif
