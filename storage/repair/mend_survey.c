/* storage/repair/mend_survey.c - what the blobs that a walk finds incomplete still tolerate.
 *
 * Every drive that meets such a blob judges it, since the worst of several is no sum. A blob that seems worse than all
 * before it must be so on every drive that could stand in, be named by its row, and still be so a moment later:
 * writes and deletions in progress, and garbage, lower nothing.
 *
 * A walk that could not judge a blob gives no survey, and is repeated. When that has lasted DOUBT_TIMES as long as
 * 'again_ms', a blob that is out of reach on silent drives counts as unreadable. One that has too few fragments although
 * all drives answer is then left to the counts: whether or not it is garbage, no stop makes it worse. */
#include <assert.h>
#include <stdlib.h>

#include "base/task_each.h"
#include "storage/device/mutant.h"
#include "storage/repair/mend_private.h"

enum { CONFIRM_AFTER_MS = 1000, DOUBT_TIMES = 4, SIFT_WIDTH = 16, SIFT_SAMPLES = 2 };

static const struct ring *ring_of(const struct mend *mend, const struct mend_look *look)
{
    return mend->o.directory.ring(mend->o.directory.ctx, look->policy);
}

static bool is_recent(const struct mend *mend, const struct mend_look *look)
{
    int64_t age_ms = env_wall_certain(mend->env) / NS_PER_MS - (int64_t)hlc_ms(blob_id_time(look->blob));
    const struct rooms *rooms = mend->o.directory.rooms;

    /* What was begun while a room was out may be whole, and yet in one room only. */
    if (rooms_exist(rooms) && rooms->was_out_at &&
        env_now(mend->env) - age_ms * NS_PER_MS < rooms->was_out_at)
        return false;
    return look->answered == mend_all(look) && age_ms >= 0 && age_ms < mend_soon_ms(mend);
}

static bool seems_worse(const struct mend *mend, const struct mend_device *d, const struct mend_look *look,
                        struct survey_policy *ret_found)
{
    const struct policy *policy = mend->o.directory.policy(mend->o.directory.ctx, look->policy);
    const struct ring *ring = ring_of(mend, look);
    struct ring_layout layout = {.needed = look->kind.k};
    struct survey_policy so_far = d->surveying.policy[look->policy];

    if (!ring || !policy || (look->have & mend_all(look)) == mend_all(look))
        return false;
    ring_layout_add(&layout, ring_device(ring, d->device->id), look->here);
    for (uint32_t slot = 0; slot < look->slots; slot++)
        ring_layout_add(&layout, ring_device(ring, look->target[slot]), look->held[slot]);
    *ret_found = survey_of_layout(&layout, policy_losses(policy), is_recent(mend, look));
    return survey_policy_merge(&so_far, ret_found);
}

static void add_drive(const struct mend *mend, struct mend_look *look, uint16_t id)
{
    for (uint32_t slot = 0; slot < look->slots; slot++)
        if (look->target[slot] == id)
            return;
    if (id != RING_NONE && look->slots < POLICY_FRAGMENTS_MAX &&
        mend->o.directory.device_up(mend->o.directory.ctx, id))
        look->target[look->slots++] = id;
}

/* Adds the drives that a moving fragment comes from, and the handoffs. */
static void widen(const struct mend *mend, struct mend_look *look)
{
    const struct ring *ring = ring_of(mend, look);
    struct ring_handoff walk;
    struct ring_set set;

    if (!ring)
        return;
    uint32_t partition = ring_partition(ring, slice_of(look->blob, BLOB_ID_BYTES));
    ring_lookup(ring, partition, &set);
    for (uint32_t slot = 0; slot < set.count; slot++)
        add_drive(mend, look, set.device[slot]);
    ring_handoff_init(&walk, ring, partition);
    for (uint16_t id; look->slots < POLICY_FRAGMENTS_MAX && (id = ring_handoff_next(&walk)) != RING_NONE;)
        add_drive(mend, look, id);
}

/* In doubt it is. */
WAITS static bool is_named(struct mend *mend, const struct mend_device *d, const uint8_t blob[BLOB_ID_BYTES])
{
    struct blob_owner owner;
    struct arena arena;
    bool named = true;

    if (!mend->o.current)
        return mend_needed(mend, d, blob);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = blob_store_owner(d->device->blobs, blob, &arena, &owner);
    if (rc == 0)
        rc = mend->o.current(mend->o.ctx, blob, &owner, &named);
    arena_done(&arena);
    return rc != -ENOENT && (rc || named);
}

/* What is shown gets worse at once, and better only when a walk has seen everything. */
static void note(struct mend_device *d, uint16_t policy, const struct survey_policy *found)
{
    survey_policy_merge(&d->surveying.policy[policy], found);
    survey_policy_merge(&d->survey.policy[policy], found);
}

static bool is_readable(const struct mend_look *look)
{
    return (uint32_t)__builtin_popcount(look->anywhere) >= look->kind.k;
}

/* A drive in service did not answer, as one of a node that is starting or overloaded. */
static bool met_silence(const struct mend *mend, const struct mend_look *look)
{
    for (uint32_t slot = 0; slot < look->slots; slot++)
        if (!(look->heard >> slot & 1) && look->target[slot] != RING_NONE &&
            mend->o.directory.device_up(mend->o.directory.ctx, look->target[slot]))
            return true;
    return false;
}

/* Any other blob that cannot be read is left to the count of lost blobs. */
static bool is_out_of_reach(const struct mend *mend, const struct mend_look *look)
{
    return !is_readable(look) && met_silence(mend, look);
}

static bool has_doubted_long(const struct mend *mend, const struct mend_device *d)
{
    return d->doubted_at && d->walk.began - d->doubted_at >= NS_PER_MS * DOUBT_TIMES * mend->o.again_ms;
}

void mend_survey_doubt(struct mend_device *d, enum survey_doubt doubt)
{
    d->walk.unsettled = true;
    if (doubt > d->walk.doubt)
        d->walk.doubt = doubt;
}

WAITS static void note_out_of_reach(struct mend *mend, struct mend_device *d, const struct mend_look *look)
{
    bool final = has_doubted_long(mend, d);
    bool known =
        d->walk.doubt == SURVEY_DOUBT_SILENCE && (!final || d->surveying.policy[look->policy].unreadable);

    if (known || !is_named(mend, d, look->blob))
        return;
    mend_survey_doubt(d, SURVEY_DOUBT_SILENCE);
    if (final)
        mend_survey_lost(d, look);
}

/* '*io_stale': the last suspect was no longer one, as when repair overtakes the batch.
 * The question for the row costs a seek, so it then comes after the new look. */
WAITS static int confirm(struct mend *mend, struct mend_device *d, const struct mend_look *suspect,
                         bool *io_stale)
{
    struct survey_policy found;
    struct mend_look look;
    bool looks_first = *io_stale;

    if (is_out_of_reach(mend, suspect))
        note_out_of_reach(mend, d, suspect);
    if (!is_readable(suspect) || !seems_worse(mend, d, suspect, &found))
        return 0;
    if (!looks_first && !is_named(mend, d, suspect->blob))
        return 0;
    int rc = task_sleep_until(d->walk.asked_at + CONFIRM_AFTER_MS * NS_PER_MS);
    if (rc == 0)
        rc = mend_look_here(mend, d, suspect->blob, &look);
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    widen(mend, &look);
    rc = mend_ask(mend, d, &look, 1);
    if (rc == 0 && is_out_of_reach(mend, &look))
        note_out_of_reach(mend, d, &look);
    *io_stale = false;
    if (rc || !is_readable(&look))
        return rc;
    *io_stale = !seems_worse(mend, d, &look, &found);
    if (*io_stale || (looks_first && !is_named(mend, d, look.blob)))
        return 0;
    note(d, look.policy, &found);
    d->walk.unsettled = d->walk.unsettled || is_recent(mend, &look) || met_silence(mend, &look);
    return 0;
}

struct sifting {
    struct mend *mend;
    struct mend_device *d;
    const struct mend_look *looks;
    bool garbage[MEND_BATCH], asked[MEND_BATCH];
    bool skips_degraded;
};

WAITS static void sift(void *arg, uint32_t at)
{
    struct sifting *s = arg;
    const struct mend_look *look = &s->looks[at];
    struct survey_policy found;

    /* While a drive is away, no blob can be proved to be garbage. */
    if (look->answered != mend_all(look) || mend_walk_outdated(s->mend, s->d))
        return;
    if (s->asked[at] || (is_readable(look) && !seems_worse(s->mend, s->d, look, &found)))
        return;
    if (s->skips_degraded && mend_health_of(look, s->d->device->id) < MEND_ENDANGERED)
        return;
    s->asked[at] = true;
    s->garbage[at] = mend_forget(s->mend, s->d, look->blob);
}

/* Each question costs a seek. In a rebuild all blobs are needed, and every drive would ask about them at every walk.
 * Garbage that the samples miss counts as degraded until its repair. */
WAITS static bool samples_are_needed(struct sifting *s, uint32_t count)
{
    uint32_t needed = 0;

    for (uint32_t at = 0; at < count && needed < SIFT_SAMPLES; at++) {
        sift(s, at);
        if (s->garbage[at])
            return false;
        needed += s->asked[at];
    }
    return true;
}

WAITS uint32_t mend_survey_sift(struct mend *mend, struct mend_device *d, struct mend_look *looks,
                                uint32_t count)
{
    struct sifting sifting = {.mend = mend, .d = d, .looks = looks};
    uint32_t kept = 0;

    assert(count <= MEND_BATCH);
    sifting.skips_degraded = samples_are_needed(&sifting, count);
    task_each(mend->env->sched, "mend-sift", count, SIFT_WIDTH, sift, &sifting);
    for (uint32_t i = 0; i < count; i++)
        if (!sifting.garbage[i])
            looks[kept++] = looks[i];
    return kept;
}

WAITS int mend_survey_batch(struct mend *mend, struct mend_device *d, const struct mend_look *looks,
                            uint32_t count)
{
    struct mend_look *suspects = malloc((count + 1) * sizeof *suspects);
    struct survey_policy found;
    uint32_t n = 0;
    bool stale = false;

    if (!suspects)
        return -ENOMEM;
    for (uint32_t i = 0; i < count && !mutant(MUTANT_SURVEY_TRUSTS_RING); i++) {
        if (!seems_worse(mend, d, &looks[i], &found) && !is_out_of_reach(mend, &looks[i]))
            continue;
        suspects[n] = looks[i];
        widen(mend, &suspects[n++]);
    }
    int rc = n ? mend_ask(mend, d, suspects, n) : 0;
    for (uint32_t i = 0; i < n && rc == 0; i++)
        rc = mend_walk_outdated(mend, d) ? -EAGAIN : confirm(mend, d, &suspects[i], &stale);
    free(suspects);
    return rc;
}

void mend_survey_lost(struct mend_device *d, const struct mend_look *look)
{
    note(d, look->policy, &(struct survey_policy){.unreadable = true});
}

void mend_survey_begin(struct mend_device *d)
{
    survey_init(&d->surveying);
    if (d->walk.sees_all)
        d->survey_wanted = false;
}

WAITS void mend_survey_end(struct mend *mend, struct mend_device *d)
{
    /* The backlog is complete only once a scan has filled it. A later ring change makes no blob thinner. */
    if (!d->walk.sees_all || !(d->surveyed_at || d->cursor.covered || d->walk.phase == MEND_SCAN))
        return;
    if (d->walk.doubt == SURVEY_NO_DOUBT)
        d->doubted_at = 0;
    else if (d->doubted_at == 0)
        d->doubted_at = env_now(mend->env);
    if (d->doubted_at && !has_doubted_long(mend, d)) {
        d->doubt = d->walk.doubt;
        return;
    }
    if (mend->o.survey_journals && mend->o.survey_journals(mend->o.ctx, d->device, &d->surveying) != 0) {
        d->walk.unsettled = true;
        d->doubt = SURVEY_DOUBT_JOURNAL;
        return;
    }
    d->doubt = SURVEY_NO_DOUBT;
    d->survey = d->surveying;
    d->surveyed_at = d->walk.began;
}

int64_t mend_survey(struct mend *mend, int64_t since, struct survey *survey)
{
    int64_t oldest = INT64_MAX;

    for (uint32_t i = 0; i < mend->count; i++) {
        struct mend_device *d = mend->device[i];
        const struct mend_walk *walk = &d->walk;

        if (d->device->state != DEVICE_IN_SERVICE)
            continue;
        int64_t surveyed_at = d->surveyed_at < d->drives_changed_at ? 0 : d->surveyed_at;

        oldest = surveyed_at < oldest ? surveyed_at : oldest;
        if (surveyed_at != 0 && surveyed_at >= since) {
            survey_merge(survey, &d->survey);
            continue;
        }
        if (d->doubt > survey->doubt)
            survey->doubt = d->doubt;
        bool current = walk->number && walk->began >= since && walk->began >= d->drives_changed_at;
        if (current)
            survey_merge(survey, &d->surveying);
        /* A walk that got to its end without a survey may wait minutes for its repairs. */
        if (!current || !walk->active || !walk->sees_all || walk->walked)
            d->survey_wanted = true;
    }
    return oldest;
}
