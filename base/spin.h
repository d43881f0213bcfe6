/* base/spin.h - when an event loop polls before it sleeps. No I/O. Inside base/ only.
 *
 * A small read from a fast drive, and the client's next request, often come sooner than a sleeping thread wakes.
 * Polls that succeed earn credit, and the others spend it. A loop in debt does not poll, so slow drives and busy
 * cores cost a hundredth of its time. Times are in nanoseconds. */
#ifndef BASE_SPIN_H
#define BASE_SPIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    SPIN_NS = 150 * 1000,        /* The longest poll. */
    SPIN_READ_BYTES = 32 * 1024, /* Beside a larger read, a wake-up does not matter. */
    SPIN_AFTER_READ_NS = 2 * SPIN_NS,
    SPIN_GAIN_NS = 20 * 1000, /* About what a wake-up takes. */
    SPIN_CREDIT_MAX_NS = 10 * 1000 * 1000,
    SPIN_PAUSE_TIMES = 100, /* Of the debt. */
    SPIN_PAUSE_MAX_NS = 1000 * 1000 * 1000
};

/* Begins as zeros. */
struct spin {
    int64_t wanted_until, paused_until;
    int64_t credit;
};

void spin_note_io(struct spin *spin, bool write, size_t bytes, int64_t now);
bool spin_is_due(const struct spin *spin, int64_t now);
/* A poll that took SPIN_NS or more has failed: nothing came, or another thread had the core. */
void spin_note_poll(struct spin *spin, int64_t began, int64_t now);

#endif
