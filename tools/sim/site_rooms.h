/* tools/sim/site_rooms.h - a run on two rooms and a witness. README.md lists the checks. */
#ifndef SIM_SITE_ROOMS_H
#define SIM_SITE_ROOMS_H

#include "tools/sim/site_run.h"
#include "tools/sim/site_watch.h"

enum rooms_place { ROOM_A, ROOM_B, WITNESS, PLACES };

struct rooms_run {
    struct site_run base; /* First. */
    struct site_watch watch;
    bool cut[PLACES][PLACES]; /* [from][to] */
    int64_t election_until;   /* The control store answers nobody before. */
    int64_t apart_since;      /* Of the rooms; 0: both are on, and reach each other. */
    enum rooms_place leader;  /* The room that has stored a blob alone since then, or PLACES. */
};

static inline enum rooms_place place_of(const struct site *site, uint32_t node)
{
    uint32_t zone = site->shape.zone[node];

    return zone == RING_WITNESS_ZONE ? WITNESS : (enum rooms_place)(zone - 1);
}

void site_rooms_run(uint64_t seed, uint32_t steps, bool verbose, struct sim_result *ret_result);

/* --- site_rooms_check.c. All but the first are called from outside of tasks, and fail the run. --- */

void rooms_note_write(struct site_run *base, uint32_t node, uint32_t number, int64_t began);
bool rooms_are_linked(const struct rooms_run *run, enum rooms_place a,
                      enum rooms_place b);                             /* Both are on, too. */
uint32_t rooms_node_in(struct rooms_run *run, enum rooms_place place); /* One that serves, or 0. */
void rooms_check_costs(struct rooms_run *run);                         /* In a sound cloud. */
/* Some time after one fault. Returns a room that goes on, or PLACES. */
enum rooms_place rooms_check_service(struct rooms_run *run);
/* The object, if it was acknowledged, has a copy in each room. */
void rooms_check_copy(struct rooms_run *run, uint32_t number, const char *when);
void rooms_check_witness(struct rooms_run *run);

#endif
