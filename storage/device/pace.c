/* storage/device/pace.c - see pace.h.
 *
 *   GOOD --- much slower than its peers ------------------> SLOW
 *     ^                                                    ^  |
 *     '--- PACE_TRY_MS without that --- TRIED --- again ---'  |
 *                                         ^-------------------'
 *                            it answers soon, or had no late answer for long
 *
 * The tail is a running estimate: an answer that took longer moves it up by nine steps, one that was quicker down by one, so it rests
 * where one of ten is longer. It needs no memory of samples and forgets by itself. */
#include "storage/device/pace.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "base/schedule/flow.h"
#include "base/log.h"

COUNTER(pace_hedges, "Requests that were sent to another device because an answer was late.");
COUNTER(pace_hedges_refused, "Times that an answer was late and the budget for hedges spent.");
COUNTER(pace_slow_found, "Times that a device became much slower than its peers.");
GAUGE(pace_slow_devices, "Devices that are much slower than their peers, as this process sees them.");

enum { PAGE = 256, PAGES = 65536 / PAGE, STEP = 64, UP = 9, COMPARED_MAX = 256, CREDIT = 100 };

/* Each kind of call is timed twice: the interactive ones, then the others. A queue of bulk work says nothing about the calls that pass it. */
enum { SERIES = 2 * PACE_KINDS };

enum state { GOOD, SLOW, TRIED };

struct pace {
    int64_t    tail[SERIES];
    uint32_t   samples[SERIES];
    int64_t    late_at[SERIES];      /* The last sample above the limit. */
    enum state state;
    bool       slow_interactive;         /* The verdict holds for interactive calls too. */
    bool       reported;
    bool       hard_disk;                /* When it was last judged. */
    uint32_t   try_ms;                   /* So long without a late answer, and it is tried. */
    int64_t    slow_since;               /* 0: it is GOOD. */
    int64_t    tried_at;
};

struct paces {
    struct env  *env;
    _Atomic uint32_t refs;
    struct paces *first;             /* Of the node's loops; NULL: this one. */
    int64_t      judge_at;
    _Atomic int64_t link_full_until; /* In 'first'. */
    int64_t      link_allowance;     /* PACE_FULL_LINK_MS in ns if the link was full at the last judging, else 0. */
    int64_t      usual[2][SERIES];   /* Median of the devices' tails, [1] of the hard disks'; 0: not known. */
    bool       (*hard_disk)(void *ctx, uint16_t device);
    void        *ctx;
    int32_t      budget[2];              /* Hedges, in hundredths; [1] of the classes that yield. */
    struct pace *page[PAGES];
};

struct paces *paces_new(struct env *env)
{
    struct paces *paces = calloc(1, sizeof *paces);

    if (paces)
        *paces = (struct paces) { .env = env, .refs = 1, .budget = { PACE_HEDGE_BURST * CREDIT, PACE_HEDGE_BURST * CREDIT } };
    return paces;
}

struct paces *paces_ref(struct paces *paces)
{
    paces->refs++;
    return paces;
}

struct paces *paces_unref(struct paces *paces)
{
    if (!paces || --paces->refs > 0)
        return NULL;
    for (uint32_t i = 0; i < PAGES; i++)
        free(paces->page[i]);
    paces_unref(paces->first);
    free(paces);
    return NULL;
}

void paces_join(struct paces *paces, struct paces *first)
{
    assert(!paces->first && !first->first);
    if (paces != first)
        paces->first = paces_ref(first);
}

static _Atomic int64_t *link_full_until(struct paces *paces)
{
    return paces->first ? &paces->first->link_full_until : &paces->link_full_until;
}

void paces_classify(struct paces *paces, bool (*hard_disk)(void *ctx, uint16_t device), void *ctx)
{
    paces->hard_disk = hard_disk;
    paces->ctx = ctx;
}

bool pace_hard_disk(const struct paces *paces, uint16_t device)
{
    return paces->hard_disk && paces->hard_disk(paces->ctx, device);
}

/* --- Judging. --- */

static int order(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

/* The median of the peers: one that is slow does not move it. */
static int64_t usual_of(const struct paces *paces, bool hard_disk, int kind)
{
    int64_t  tail[COMPARED_MAX];
    uint32_t count = 0;

    for (uint32_t i = 0; i < PAGES; i++)
        for (uint32_t j = 0; paces->page[i] && j < PAGE && count < COMPARED_MAX; j++)
            if (paces->page[i][j].samples[kind] >= PACE_SAMPLES_MIN && pace_hard_disk(paces, (uint16_t)(i * PAGE + j)) == hard_disk)
                tail[count++] = paces->page[i][j].tail[kind];
    if (count == 0)
        return 0;
    qsort(tail, count, sizeof *tail, order);
    return tail[(count - 1) / 2];
}

static bool is_known(const struct pace *p)
{
    uint32_t samples = 0;

    for (int kind = 0; kind < SERIES; kind++)
        samples |= p->samples[kind];
    return samples != 0;
}

static int64_t limit_of(const struct paces *paces, bool hard_disk, int kind)
{
    int64_t limit = PACE_SLOW_TIMES * paces->usual[hard_disk][kind];

    return limit > PACE_SLOW_MIN_MS * NS_PER_MS ? limit : PACE_SLOW_MIN_MS * NS_PER_MS;
}

static bool is_slow(const struct paces *paces, const struct pace *p, int series_count)
{
    int64_t allowance = p->reported ? 0 : paces->link_allowance;   /* A reported verdict is older than the link's queue. */

    for (int kind = 0; kind < series_count; kind++)
        if (p->samples[kind] >= PACE_SAMPLES_MIN && p->tail[kind] > limit_of(paces, p->hard_disk, kind) + allowance)
            return true;
    return false;
}

static void set_state(struct pace *p, enum state state)
{
    counter_add(pace_slow_devices, (state == SLOW) - (p->state == SLOW));
    if (state == SLOW && p->state == GOOD)
        counter_inc(pace_slow_found);
    p->state = state;
}

/* Kinds of calls that were not late for long begin anew, near the limit: few late answers end the trial. The estimate alone
 * would need hundreds of quick answers, and a slow device is seldom asked. */
static void forget(const struct paces *paces, struct pace *p, int64_t now)
{
    for (int kind = 0; kind < SERIES; kind++)
        if (p->tail[kind] > limit_of(paces, p->hard_disk, kind) / 2 && now - p->late_at[kind] >= p->try_ms * NS_PER_MS)
            p->tail[kind] = limit_of(paces, p->hard_disk, kind) / 2;
}

/* The estimates fall slowly, and would blame the device for the link's queue once that is gone. */
static void forget_link_delay(const struct paces *paces, struct pace *p)
{
    for (int kind = 0; kind < SERIES; kind++) {
        int64_t limit = limit_of(paces, p->hard_disk, kind);

        if (p->tail[kind] > limit / 2 && p->tail[kind] <= limit + PACE_FULL_LINK_MS * NS_PER_MS)
            p->tail[kind] = limit / 2;
    }
}

static int64_t longer_tail(const struct pace *p, int kind)
{
    return p->tail[kind] > p->tail[PACE_KINDS + kind] ? p->tail[kind] : p->tail[PACE_KINDS + kind];
}

static void report(struct pace *p, uint16_t device, int64_t now)
{
    int64_t ms = (now - p->slow_since) / NS_PER_MS;

    if (p->state == GOOD && p->reported)
        log_info("device.slow_over", "device=%u after_s=%lld", device, (long long)(ms / 1000));
    if (p->state == SLOW && !p->reported && ms >= PACE_REPORT_MS)
        log_warn("device.slow", "device=%u row_read_ms=%.1f blob_read_ms=%.1f blob_write_ms=%.1f why=\"much slower than its peers; it is asked last\"",
                 device, (double)longer_tail(p, PACE_ROW_READ) / 1e6, (double)longer_tail(p, PACE_BLOB_READ) / 1e6,
                 (double)longer_tail(p, PACE_BLOB_WRITE) / 1e6);
    p->reported = p->state != GOOD && (p->reported || (p->state == SLOW && ms >= PACE_REPORT_MS));
}

static void judge(const struct paces *paces, struct pace *p, uint16_t device, int64_t now)
{
    p->hard_disk = pace_hard_disk(paces, device);
    if (p->state == SLOW)
        forget(paces, p, now);
    p->slow_interactive = is_slow(paces, p, PACE_KINDS);
    bool slow = is_slow(paces, p, SERIES);
    if (p->state == GOOD && slow) {
        p->slow_since = now;
        p->try_ms = PACE_TRY_MS;
        set_state(p, SLOW);
    } else if (p->state == SLOW && !slow) {
        p->tried_at = now;
        set_state(p, TRIED);
    } else if (p->state == TRIED && slow) {
        p->try_ms = p->try_ms * 2 < PACE_TRY_MS_MAX ? p->try_ms * 2 : PACE_TRY_MS_MAX;
        set_state(p, SLOW);
    } else if (p->state == TRIED && now - p->tried_at >= PACE_TRY_MS * NS_PER_MS) {
        set_state(p, GOOD);
    }
    report(p, device, now);
    if (p->state == GOOD)
        p->slow_since = 0;
}

static void judge_all(struct paces *paces, int64_t now)
{
    bool link_full = now < *link_full_until(paces), link_cleared = paces->link_allowance && !link_full;

    paces->judge_at = now + PACE_JUDGE_MS * NS_PER_MS;
    paces->link_allowance = link_full ? PACE_FULL_LINK_MS * NS_PER_MS : 0;
    for (int kind = 0; kind < SERIES; kind++) {
        paces->usual[false][kind] = usual_of(paces, false, kind);
        paces->usual[true][kind] = usual_of(paces, true, kind);
    }
    for (uint32_t i = 0; i < PAGES; i++)
        for (uint32_t j = 0; paces->page[i] && j < PAGE; j++) {
            if (!is_known(&paces->page[i][j]))
                continue;
            if (link_cleared && !paces->page[i][j].reported)
                forget_link_delay(paces, &paces->page[i][j]);
            judge(paces, &paces->page[i][j], (uint16_t)(i * PAGE + j), now);
        }
}

/* --- Samples. --- */

static struct pace *pace_get(struct paces *paces, uint16_t device)
{
    struct pace **page = &paces->page[device / PAGE];

    if (!*page && !(*page = calloc(PAGE, sizeof **page)))
        return NULL;
    return &(*page)[device % PAGE];
}

bool pace_task_yields(void)
{
    enum flow_class flow_class = task_flow().flow_class;

    return flow_class != FLOW_INTERACTIVE && flow_class != FLOW_BULK;
}

static int series_of(enum pace_kind kind)
{
    return (int)kind + (task_flow().flow_class == FLOW_INTERACTIVE ? 0 : PACE_KINDS);
}

void pace_took(struct paces *paces, uint16_t device, enum pace_kind kind, int64_t ns, int64_t now)
{
    int          series = series_of(kind);
    struct pace *p = pace_task_yields() ? NULL : pace_get(paces, device);

    if (p) {
        int64_t *tail = &p->tail[series];

        /* The first answer may have paid for a connection or a new file, and the estimate falls slowly. */
        if (p->samples[series]++ == 0 || (p->samples[series] == 2 && ns < *tail))
            *tail = ns;
        else if (ns > *tail)
            *tail += *tail * UP / STEP + UP;
        else
            *tail -= *tail / STEP;
        if (ns > limit_of(paces, p->hard_disk, series))
            p->late_at[series] = now;
    }
    if (now >= paces->judge_at)
        judge_all(paces, now);
}

void pace_late(struct paces *paces, uint16_t device, enum pace_kind kind, int64_t now)
{
    /* How long it would have taken nobody waited to see: it counts as slow. */
    pace_took(paces, device, kind, 2 * limit_of(paces, pace_hard_disk(paces, device), series_of(kind)), now);
}

void pace_note_full_link(struct paces *paces, int64_t until)
{
    if (until > *link_full_until(paces))
        *link_full_until(paces) = until;
}

bool pace_slow(const struct paces *paces, uint16_t device)
{
    const struct pace *page = paces->page[device / PAGE];

    if (!page || page[device % PAGE].state != SLOW)
        return false;
    return page[device % PAGE].slow_interactive || task_flow().flow_class != FLOW_INTERACTIVE;
}

/* --- Hedges. --- */

int64_t pace_patience(struct paces *paces, enum pace_kind kind, const uint16_t *devices, uint32_t asked)
{
    bool hard_disk = false;

    for (; asked && !hard_disk; asked &= asked - 1)
        hard_disk = pace_hard_disk(paces, devices[__builtin_ctz(asked)]);

    int64_t ns = PACE_HEDGE_TIMES * paces->usual[hard_disk][series_of(kind)];
    if (paces->budget[pace_task_yields()] < PACE_HEDGE_BURST * CREDIT)
        paces->budget[pace_task_yields()] += PACE_HEDGE_PERCENT;
    if (pace_task_yields() && ns < PACE_HEDGE_YIELDING_MS * NS_PER_MS)
        return PACE_HEDGE_YIELDING_MS * NS_PER_MS;
    if (ns == 0)
        return PACE_HEDGE_FIRST_MS * NS_PER_MS;
    return ns > PACE_HEDGE_MIN_MS * NS_PER_MS ? ns : PACE_HEDGE_MIN_MS * NS_PER_MS;
}

bool pace_may_hedge(struct paces *paces)
{
    if (paces->budget[pace_task_yields()] < CREDIT) {
        counter_inc(pace_hedges_refused);
        return false;
    }
    paces->budget[pace_task_yields()] -= CREDIT;
    counter_inc(pace_hedges);
    return true;
}

bool pace_look(struct paces *paces, uint16_t device, struct pace_view *ret_view)
{
    const struct pace *p = paces->page[device / PAGE] ? &paces->page[device / PAGE][device % PAGE] : NULL;

    if (!p || !is_known(p))
        return false;
    int64_t now = env_now(paces->env);
    if (now >= paces->judge_at)   /* Without requests nothing else would end a verdict. */
        judge_all(paces, now);
    *ret_view = (struct pace_view) { .slow = p->state == SLOW, .slow_ms = p->slow_since ? (now - p->slow_since) / NS_PER_MS : 0 };
    for (int kind = 0; kind < PACE_KINDS; kind++)
        ret_view->tail_ns[kind] = longer_tail(p, kind);
    return true;
}
