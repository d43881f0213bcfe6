/* storage/row/row_load.c - see row_load.h. */
#include "storage/row/row_load.h"

#include <xxhash.h>

#include "base/schedule/flow.h"

enum { LEAD_MAX = 256 /* So that a shard that was busy once makes way soon. */ };

static struct row_load_slot *slot_for(struct row_load *load, const uint8_t *shard)
{
    return &load->slot[XXH3_64bits(shard, SHARD_ID_BYTES) % ROW_LOAD_SLOTS];
}

static bool holds(const struct row_load_slot *s, const uint8_t *shard)
{
    return s->lead && memcmp(s->shard, shard, SHARD_ID_BYTES) == 0;
}

static uint32_t peak(const struct row_load_slot *s)
{
    uint32_t now = s->requests / (ROW_LOAD_WINDOW_MS / 1000);

    return now > s->rate ? now : s->rate;
}

static void end_windows(struct row_load_slot *s, int64_t now)
{
    int64_t windows = (now - s->window_at) / (ROW_LOAD_WINDOW_MS * NS_PER_MS);

    s->window_at += windows * ROW_LOAD_WINDOW_MS * NS_PER_MS;
    for (; windows > 0 && (s->rate || s->requests); windows--) {
        s->rate -= (s->rate + 15) / 16;
        s->rate = peak(s);
        s->requests = 0;
    }
}

void row_load_note(struct row_load *load, const uint8_t *shard, struct slice name, int64_t now)
{
    struct row_load_slot *s = slot_for(load, shard);

    if (task_flow().job == FLOW_JOB_ROW_SYNC)   /* Catching up is no reason to split. */
        return;
    if (s->lead == 0) {
        *s = (struct row_load_slot) { .window_at = now };
        memcpy(s->shard, shard, SHARD_ID_BYTES);
    } else if (!holds(s, shard)) {
        s->lead--;
        return;
    }
    s->lead += s->lead < LEAD_MAX;
    end_windows(s, now);
    s->requests++;
    if (s->cut_size)
        s->side[slice_compare(name, slice_of(s->cut, s->cut_size)) >= 0]++;
}

uint32_t row_load_rate(struct row_load *load, const uint8_t *shard, int64_t now)
{
    struct row_load_slot *s = slot_for(load, shard);

    if (!holds(s, shard))
        return 0;
    end_windows(s, now);
    return peak(s);
}

void row_load_try(struct row_load *load, const uint8_t *shard, struct slice cut, int64_t now)
{
    struct row_load_slot *s = slot_for(load, shard);

    if (!holds(s, shard) || cut.size == 0)
        return;
    s->cut_size = cut.size < sizeof s->cut ? cut.size : sizeof s->cut;
    memcpy(s->cut, cut.data, s->cut_size);
    s->cut_at = now;
    s->side[0] = s->side[1] = 0;
}

enum row_cut row_load_judge(struct row_load *load, const uint8_t *shard, uint32_t requests_s, int64_t now)
{
    struct row_load_slot *s = slot_for(load, shard);
    uint64_t              ms = (uint64_t)((now - s->cut_at) / NS_PER_MS), all = s->side[0] + s->side[1];

    if (!holds(s, shard) || s->cut_size == 0)
        return ROW_CUT_NONE;
    if (all * 1000 / (ms > ROW_LOAD_WINDOW_MS ? ms : ROW_LOAD_WINDOW_MS) < requests_s || s->side[0] < all / 4 || s->side[1] < all / 4)
        return ms < ROW_LOAD_TRIAL_MS ? ROW_CUT_USELESS : ROW_CUT_NONE;
    s->cut_size = 0;
    return ROW_CUT_GOOD;
}
