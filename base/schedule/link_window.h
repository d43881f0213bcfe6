/* base/schedule/link_window.h - how many bulk bytes may be in flight, so that a link stays busy and its queue short.
 * No I/O and no clock. docs/design/scheduling.md gives the reasons.
 *
 * The window follows the standing queue, which is the least that was in flight while senders waited, beyond what the
 * path itself holds. Jitter drains the link now and then, and so widens the window.
 * Times are in ns. */
#ifndef BASE_SCHEDULE_LINK_WINDOW_H
#define BASE_SCHEDULE_LINK_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

enum { LINK_WINDOW_UNUSED_MS = 50 }; /* While nobody waits, a look is due so often. */

/* What was delivered while senders waited. */
struct link_rate {
    uint64_t bytes;
    int64_t ns;
};

struct link_window {
    double limit;
    double extra_queue; /* Bytes that hold our place in a queue of foreign traffic. */
    double growth;      /* Doubles with each period in which the link drains. 0: a queue stands. */
    double rate;        /* In the last period, in bytes a ns. */

    int64_t seen_at;
    uint64_t delivered;
    uint64_t lost; /* When this period began. */
    struct link_rate period;
    uint64_t least_in_flight; /* In this period. */
    int64_t round_trip;       /* The longest in this period. */

    bool probing;
    bool gained;                   /* In the last probe. */
    struct link_rate usual, probe; /* Since the last probe, and in this one. */
};

/* A look at the sockets. */
struct link_look {
    bool waited; /* A sender has waited for the window since the last look. */
    int64_t now;
    int64_t
        wall; /* All windows of a cluster probe at the same time, so that none gains by that from another. */
    uint64_t delivered, lost; /* Since the window began. */
    uint64_t in_flight;
    int64_t round_trip; /* Without queues. */
};

void link_window_init(struct link_window *window);
void link_window_adapt(struct link_window *window, const struct link_look *look);
uint64_t link_window_bytes(const struct link_window *window);
uint32_t link_window_part_bytes(const struct link_window *window); /* The most for one sender at once. */
uint32_t link_window_step_bytes(
    const struct link_window *window); /* The same, and at most a moment of the rate. */

#endif
