/* storage/device/pace.h - how quickly devices answer, as the clients of this process see it.
 *
 * Of each device and kind of call one number is kept: the time within which nine of ten answers came lately. A device that takes several
 * times as long as its peers do is slow: it still has all its duties, but is asked last, and new blobs go elsewhere if they can. Who is
 * not asked can't show that it recovered; so after a while it is tried again, each time later. The peers of a hard disk are
 * the other hard disks.
 *
 * The same numbers say when an answer is late, and a hedge - the same asked elsewhere - worth its cost. Hedges have a budget: when
 * everything is slow, more requests would make it slower. */
#ifndef STORAGE_PACE_H
#define STORAGE_PACE_H

#include "base/env.h"

enum pace_kind { PACE_ROW_READ, PACE_BLOB_READ, PACE_BLOB_WRITE, PACE_KINDS };

enum {
    PACE_SLOW_TIMES = 4,          /* Slow is who takes so many times as long as the median of its peers, ... */
    PACE_SLOW_MIN_MS = 10,        /* ...and at least this. */
    PACE_FULL_LINK_MS = 100,      /* What the queues of network cards and switches may add to that while the link is full. */
    PACE_SEEK_MS = 15,            /* A hard disk, with a seek queued, counts as this much farther away. */
    PACE_SAMPLES_MIN = 8,         /* Of a device, before it is judged. */
    PACE_JUDGE_MS = 250,          /* How often all are compared. */
    PACE_TRY_MS = 10000,          /* After so long without a late answer a slow device is tried again; doubles... */
    PACE_TRY_MS_MAX = 60000,      /* ...up to this while it stays slow. */
    PACE_REPORT_MS = 10000,       /* Slow for so long: the log says so. */
    PACE_HEDGE_MIN_MS = 5,        /* No answer is late before. */
    PACE_HEDGE_FIRST_MS = 20,     /* While little is known. */
    PACE_HEDGE_YIELDING_MS = 1000,   /* No answer to background work or a rebuild is late before. */
    PACE_HEDGE_TIMES = 3,         /* Later than that many times what nine of ten need is late. */
    PACE_HEDGE_PERCENT = 5,       /* Hedges for 100 requests, in the long run; */
    PACE_HEDGE_BURST = 32,        /* so many at once; */
    PACE_HEDGE_POOR_TIMES = 5     /* past that, patience lasts so many times as long. */
};

struct paces;

struct paces *paces_new(struct env *env);            /* NULL: no memory. */
struct paces *paces_ref(struct paces *paces);
struct paces *paces_unref(struct paces *paces);      /* Accepts NULL; returns NULL. */
/* The loops of a node have one link, so they share what pace_note_full_link() learns. Keeps a reference to 'first'. */
void paces_join(struct paces *paces, struct paces *first);
/* Until this is called, or with NULL, no device is a hard disk. */
void paces_classify(struct paces *paces, bool (*hard_disk)(void *ctx, uint16_t device), void *ctx);
bool pace_hard_disk(const struct paces *paces, uint16_t device);
/* Is the calling task background work or a rebuild? Those wait for their share, so their latency says nothing about a device. */
bool pace_task_yields(void);

/* A device answered after 'ns', or was given up when patience was over. 'now': env_now(), which callers have at hand. */
void pace_took(struct paces *paces, uint16_t device, enum pace_kind kind, int64_t ns, int64_t now);
void pace_late(struct paces *paces, uint16_t device, enum pace_kind kind, int64_t now);
/* This node's link counts as full until then. Meanwhile, a hedged call is no reason to call a device slow. */
void pace_note_full_link(struct paces *paces, int64_t until);
bool pace_slow(const struct paces *paces, uint16_t device);

/* For each request that may be hedged: how long to wait before. 'asked' has a bit for each of 'devices' that it waits for. */
int64_t pace_patience(struct paces *paces, enum pace_kind kind, const uint16_t *devices, uint32_t asked);
/* When it is over: may another be asked now? False: the budget is spent; wait PACE_HEDGE_POOR_TIMES as long, then ask whatever this says. */
bool pace_may_hedge(struct paces *paces);

/* What is known of a device, judged as of now. False: nothing. */
struct pace_view {
    bool    slow;
    int64_t slow_ms;               /* For how long. */
    int64_t tail_ns[PACE_KINDS];   /* Nine of ten answers came sooner; 0: not known. */
};
bool pace_look(struct paces *paces, uint16_t device, struct pace_view *ret_view);

#endif
