/* What one host concludes from its ARP probes of one gateway, and from what the other hosts report of theirs.
 * Pure. Time is counted in ticks and probes, so that a stall of this process proves nothing.
 * docs/design/blocked-links.md has the protocol. */
#ifndef COMPUTE_NETWORK_AGENT_GATEWAY_WATCH_H
#define COMPUTE_NETWORK_AGENT_GATEWAY_WATCH_H

#include <stdbool.h>
#include <stdint.h>

enum { GATEWAY_SILENCES_MAX = 64 }; /* Of other hosts. Further ones wait until some of these have ended. */

/* What a tick has brought, besides what the other hosts report. */
struct gateway_signs {
    bool answered;  /* The gateway has answered a probe of this host. */
    bool seen;      /* It has sent any ARP frame. */
    bool local;     /* It is on this machine, and answers through the interface. */
    bool busy;      /* Much else has arrived, which may have crowded an answer out. */
    bool carries;   /* A router or load balancer on that network is here. */
    bool refuted;   /* Another host has refuted this host's silence. */
    uint64_t nonce; /* Random, and not 0: the ID of a silence that begins now. */
};

struct gateway_watch {
    uint64_t silence;  /* 0: there is none. */
    bool attentive;    /* The last probe got no answer. */
    bool pending;      /* The last tick sent a probe. */
    uint32_t missed;   /* Probes in a row. */
    uint32_t isolated; /* Those of them since the silence was refuted. */
    uint32_t unseen;   /* Probes since the last proof that the gateway is up. */
    uint32_t unsteady; /* Ticks until this host may refute a silence again. */
    uint32_t resting;  /* Ticks without probes, because the gateway is local. */
    uint32_t waited;   /* Ticks since the last probe. */
    struct gateway_question {
        uint64_t silence; /* Of another host. */
        uint32_t answers; /* Since this host learned of it. */
    } question[GATEWAY_SILENCES_MAX];
    uint32_t question_count;
};

/* Every 250 ms, with the present silences of the other hosts. True: a probe is due, and the caller sets 'pending'
 * if it has left. */
bool gateway_watch_tick(struct gateway_watch *watch, const struct gateway_signs *signs,
                        const uint64_t *silences, uint32_t count);
bool gateway_watch_is_blocked(const struct gateway_watch *watch);
/* The silences that this host refutes; how many. */
uint32_t gateway_watch_refutes(const struct gateway_watch *watch, uint64_t out[GATEWAY_SILENCES_MAX]);
/* False: the gateway may be starting, and checking that no other machine wants its address. */
bool gateway_watch_knows_it_up(const struct gateway_watch *watch);

#endif
