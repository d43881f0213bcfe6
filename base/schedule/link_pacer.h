/* base/schedule/link_pacer.h - how fast a bulk connection may send, so that the queue of its bottleneck stays empty.
 * No I/O and no clock. docs/design/scheduling.md gives the reasons.
 *
 * The pacer times one write at once, the probe. A probe is late if its acknowledgement takes longer than the path
 * explains. Late probes in a row cut the rate. Punctual ones raise it, the faster the greater the weight. */
#ifndef BASE_SCHEDULE_LINK_PACER_H
#define BASE_SCHEDULE_LINK_PACER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/conn_tcp.h"

enum {
    LINK_STEP_BYTES_MAX = 128 * 1024,
    LINK_RATE_MIN = 64 * 1024, /* Bytes a second. */
    LINK_RETRY_S = 5 /* A pacer that has given up tries again when the wall clock is at a multiple. */
};

/* Times are in ns, and rates in bytes a second. */
struct link_pacer {
    double rate;
    double regain_rate; /* Up to here the rate grows quickly. */
    double proven_rate; /* That the link last carried without a queue. */
    double weight;      /* Set by the caller. 1 for the only connection of a project's bulk work. */
    int64_t send_at;
    int64_t growing_ns;    /* For how long the rate has grown since the last cut. */
    int64_t limited_until; /* The rate has lately delayed a write, so a higher one would be used. */

    uint64_t probe_end; /* As tcp_progress.sent. 0: no probe is under way. */
    int64_t probe_at, probed_until;
    int64_t late_ns;      /* The delay in queues that the probe was last seen to have. 0: it is punctual. */
    uint32_t late_probes; /* In a row. */
    int64_t row_at;       /* When the first of them began, ... */
    uint64_t row_acked;   /* ... and what was acknowledged then. */

    int64_t cut_at; /* The latest cut that lasts. */

    /* A trial is a stretch of probes. Their time, that of the late ones, and that of those that held writes. */
    int64_t trial_ns, trial_late_ns, trial_held_ns;
    uint32_t failed_trials; /* In a row. */
};

/* 'rate' 0: no limit until a queue forms. */
void link_pacer_start(struct link_pacer *pacer, int64_t now, uint64_t rate);
/* Returns when to ask again. A time up to 'now' permits one step. */
int64_t link_pacer_poll(struct link_pacer *pacer, int64_t now, const struct tcp_progress *progress);
size_t link_pacer_step_bytes(const struct link_pacer *pacer);
void link_pacer_charge(struct link_pacer *pacer, int64_t now, size_t bytes); /* For a step. */
/* Times the step, unless a probe is under way. 'progress' is from after the write. */
void link_pacer_begin_probe(struct link_pacer *pacer, int64_t now, const struct tcp_progress *progress);
void link_pacer_drop_probe(struct link_pacer *pacer); /* The probe counts as neither late nor punctual. */
/* True if the queue stays although the pacer yields. Foreign traffic fills it then, and would take the whole link. */
bool link_pacer_is_futile(const struct link_pacer *pacer);
void link_pacer_restart_trials(
    struct link_pacer *pacer); /* The queue so far was of the caller's own making. */

/* A receive window that lets a sender of 'bytes' in 'elapsed' speed up, but not fill a queue. */
int link_window_bytes(uint64_t bytes, int64_t elapsed, const struct tcp_progress *progress);

#endif
