/* proxy/block/disk/needs.c - which segments a disk and its snapshots need.
 *
 * A group's row names blobs before they are written and while they are deleted, so it can't tell a lost
 * segment from one that a killed writer left half done. Only the views and the journals can. */
#include "proxy/block/disk/needs.h"

#include <stdlib.h>

#include "proxy/block/disk/forward.h"
#include "storage/device/mutant.h"

enum { CACHED_DISKS = 8, CACHE_MS = 5000, LOAD_TRIES = 4, ASKERS_MAX = 256, ANY_K = UINT8_MAX };

struct group_needs {
    struct group_about about;
    uint64_t known;            /* Bits of the segments about which no further view tells more. */
    uint8_t k[GROUP_SEGMENTS]; /* Data fragments of each segment that is needed; 0: it is not. */
    uint16_t blocks[GROUP_SEGMENTS];
};

struct disk_needs {
    struct disk_id id;
    int64_t loaded_at;         /* When loading began; 0: the entry is empty. */
    int64_t expires_at;        /* Counted from its end, or a slow load would serve only one question. */
    struct group_needs *group; /* By blob ID. */
    size_t count, capacity;
    uint8_t blocker[BLOB_ID_BYTES]; /* The segment for want of which a view could not be loaded. */
    bool unreadable;
};

struct needs_cache {
    struct credit lock; /* One load at a time: each may hold a whole journal in memory. */
    struct disk_needs disk[CACHED_DISKS];
};

/* --- Collecting. --- */

/* The first group whose blob ID is above 'id'. */
static size_t group_after(const struct disk_needs *needs, const uint8_t id[BLOB_ID_BYTES])
{
    size_t low = 0, high = needs->count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (memcmp(needs->group[middle].about.blob, id, BLOB_ID_BYTES) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct group_needs *group_add(struct disk_needs *needs, const struct group_about *about)
{
    size_t at = group_after(needs, about->blob);

    if (at > 0 && memcmp(needs->group[at - 1].about.blob, about->blob, BLOB_ID_BYTES) == 0)
        return &needs->group[at - 1];
    if (needs->count == needs->capacity) {
        size_t capacity = 2 * needs->capacity + 16;
        struct group_needs *larger = realloc(needs->group, capacity * sizeof *larger);

        if (!larger)
            return NULL;
        needs->group = larger;
        needs->capacity = capacity;
    }
    memmove(&needs->group[at + 1], &needs->group[at], (needs->count++ - at) * sizeof *needs->group);
    needs->group[at] = (struct group_needs){.about = *about};
    return &needs->group[at];
}

static int add_view(struct disk_needs *needs, struct disk *view)
{
    pins_free(view);
    int rc = pins_add_view(view, view, &view->id);

    for (uint32_t i = 0; rc == 0 && i < view->table.count; i++) {
        const struct group *group = view->table.group[i];
        uint64_t segments = pinned(view, group->about.number);
        struct group_needs *entry = group_add(needs, &group->about);

        if (!entry)
            return -ENOMEM;
        for (segments &= ~entry->known; segments; segments &= segments - 1) {
            uint32_t s = (uint32_t)__builtin_ctzll(segments);
            struct segment segment = group_segment(group, s);

            entry->known |= (uint64_t)(segment.k != 0) << s;
            entry->k[s] = segment.k ? segment.k : ANY_K;
            entry->blocks[s] = segment.blocks;
        }
    }
    return rc;
}

struct loading {
    struct disk_needs *needs;
    bool journals_failed; /* The view itself was loaded. */
};

static int take_view(void *ctx, struct disk *view, int code)
{
    struct loading *loading = ctx;

    if (passage_is(&view->unreadable))
        memcpy(loading->needs->blocker, view->unreadable.blob, BLOB_ID_BYTES);
    if (!view->view_loaded)
        return code;
    loading->journals_failed = code != 0;
    return add_view(loading->needs, view);
}

/* A lost message must not take up the time of all views. */
static int64_t step_until(const struct disk_service *s, int64_t deadline)
{
    int64_t until = env_now(s->env) + READ_MS * NS_PER_MS;

    return until < deadline ? until : deadline;
}

struct snapshot_walk {
    struct disk_needs *needs;
    const struct head *head;
    uint32_t next; /* Snapshot. */
    int64_t deadline;
};

/* Also takes the following snapshots that continue this one. One that fails here is loaded by itself, which tells why. */
WAITS static int take_snapshots(void *ctx, struct disk *view, int code)
{
    struct snapshot_walk *walk = ctx;
    struct disk_service *s = view->service;
    int rc = take_view(&(struct loading){.needs = walk->needs}, view, code);

    for (; rc == 0 && walk->next < walk->head->snapshot_count && !s->stopping; walk->next++) {
        struct view later;
        bool advanced = false;

        view->snapshot = walk->head->snapshots[walk->next];
        view->impatient = true;
        if (snapshot_read(s, &view->shard, &view->snapshot, step_until(s, walk->deadline), &later, NULL,
                          NULL) != 0 ||
            view_advance(view, &later, &advanced, NULL) != 0 || !advanced)
            break;
        rc = add_view(walk->needs, view);
    }
    return rc;
}

/* Sets needs->unreadable for a view that fails. -EAGAIN: a writer may have deleted what was being read. */
WAITS static int load_views(struct disk_service *s, const struct shard *shard, struct disk_needs *needs,
                            int64_t deadline)
{
    struct head before = {0}, after = {0};
    struct loading own = {.needs = needs};
    int rc = disk_head_read(s, shard, step_until(s, deadline), &before, NULL);

    if (rc) {
        needs->unreadable = rc != -ENOENT;
        return rc == -ECANCELED ? rc : 0;
    }
    struct snapshot_walk walk = {.needs = needs, .head = &before, .deadline = deadline};
    for (bool first = true; (first || walk.next < before.snapshot_count) && rc == 0; first = false) {
        int64_t until = step_until(s, deadline);
        int one =
            first ? disk_inspect(s, &needs->id, NULL, until, take_view, &own)
                  : disk_inspect(s, &needs->id, &before.snapshots[walk.next++], until, take_snapshots, &walk);

        if (one == -ENOMEM || one == -ECANCELED || s->stopping)
            rc = s->stopping ? -ECANCELED : one;
        needs->unreadable = needs->unreadable || (one && (one != -ENOENT || blob_id_time(needs->blocker)));
    }
    if (rc == 0 && (needs->unreadable || own.journals_failed)) {
        int read = disk_head_read(s, shard, step_until(s, deadline), &after, NULL);
        bool changed = read == -ENOENT || (read == 0 && after.change != before.change);

        /* Journals that were trimmed meanwhile had only what the next load finds in the view. */
        if (changed && needs->unreadable)
            rc = -EAGAIN;
        needs->unreadable = !changed;
    }
    head_done(&before);
    head_done(&after);
    return rc;
}

static void needs_clear(struct disk_needs *needs)
{
    free(needs->group);
    *needs = (struct disk_needs){0};
}

WAITS static int load(struct disk_service *s, const struct disk_id *id, struct disk_needs *needs,
                      int64_t deadline)
{
    struct shard shard;
    int rc = disk_shard(s, id, &shard, NULL);

    if (rc)
        return rc;
    rc = -EAGAIN;
    for (int tries = 0; rc == -EAGAIN && tries < LOAD_TRIES; tries++) {
        needs_clear(needs);
        needs->id = *id;
        needs->loaded_at = env_now(s->env);
        rc = load_views(s, &shard, needs, deadline);
    }
    disk_shard_drop(&shard);
    needs->expires_at = env_now(s->env) + CACHE_MS * NS_PER_MS;
    if (rc)
        needs_clear(needs);
    return rc;
}

int needs_each(struct disk_service *s, const struct disk_id *id,
               int (*visit)(void *ctx, const struct group_about *group, const struct blob_ref *segment),
               void *ctx)
{
    struct disk_needs needs = {0};
    int rc = load(s, id, &needs, TASK_FOREVER);

    for (size_t i = 0; rc == 0 && i < needs.count * GROUP_SEGMENTS; i++) {
        const struct group_needs *group = &needs.group[i / GROUP_SEGMENTS];
        uint8_t k = group->k[i % GROUP_SEGMENTS];
        struct blob_ref segment;

        if (k == 0 || k == ANY_K) /* The latter is in no table: its blocks are in the journals. */
            continue;
        rc = blob_of(&s->o.directory, group->about.policy, k, group->blocks[i % GROUP_SEGMENTS], &segment);
        group_blob(&group->about, i, k, segment.id);
        if (rc == 0)
            rc = visit(ctx, &group->about, &segment);
    }
    if (rc == 0 && needs.unreadable)
        rc = -E_UNAVAILABLE;
    needs_clear(&needs);
    return rc;
}

/* --- Answering. --- */

static bool group_needs_blob(const struct group_needs *group, const uint8_t id[BLOB_ID_BYTES])
{
    uint64_t segment = blob_id_time(id) - blob_id_time(group->about.blob);

    for (uint8_t k = 1; k <= group->about.k; k++) {
        uint8_t candidate[BLOB_ID_BYTES];

        group_blob(&group->about, segment, k, candidate);
        if (memcmp(candidate, id, BLOB_ID_BYTES) == 0)
            return group->k[segment] == k || group->k[segment] == ANY_K;
    }
    return false;
}

/* In doubt it has not. */
WAITS static bool has_moved(struct disk_service *s, const struct disk_id *disk, uint16_t policy,
                            const uint8_t id[BLOB_ID_BYTES])
{
    struct blob_ref copy;

    return forward_possible(s, policy) && forward_read(s, disk, id, &copy, NULL) == 0;
}

WAITS static bool needs_blob(struct disk_service *s, const struct disk_needs *needs,
                             const uint8_t id[BLOB_ID_BYTES], bool copy)
{
    uint8_t last[BLOB_ID_BYTES];

    if (mutant(MUTANT_DISK_NEEDS_NAMED) || memcmp(needs->blocker, id, BLOB_ID_BYTES) == 0)
        return true;
    memset(last, UINT8_MAX, sizeof last);
    put_u64be(last, blob_id_time(id));
    for (size_t at = group_after(needs, last); at-- > 0;) {
        if (blob_id_time(id) - blob_id_time(needs->group[at].about.blob) >= GROUP_SEGMENTS)
            break;
        if (group_needs_blob(&needs->group[at], id))
            return copy || !has_moved(s, &needs->id, needs->group[at].about.policy, id);
    }
    return false;
}

/* The disk's entry, or else the oldest. */
static struct disk_needs *cache_entry(struct needs_cache *cache, const struct disk_id *id)
{
    struct disk_needs *oldest = &cache->disk[0];

    for (struct disk_needs *entry = cache->disk; entry < cache->disk + CACHED_DISKS; entry++) {
        if (entry->loaded_at && memcmp(&entry->id, id, sizeof *id) == 0)
            return entry;
        if (entry->loaded_at < oldest->loaded_at)
            oldest = entry;
    }
    needs_clear(oldest);
    return oldest;
}

WAITS static int answer(struct disk_service *s, struct disk_question *question, int64_t deadline)
{
    int64_t asked_at = env_now(s->env);
    int rc = credit_take(&s->needs->lock, 1, deadline);

    if (rc)
        return rc;
    struct disk_needs *needs = cache_entry(s->needs, &question->disk);
    if (asked_at >= (question->fresh ? needs->loaded_at : needs->expires_at))
        rc = s->stopping ? -ECANCELED : load(s, &question->disk, needs, deadline);
    for (uint32_t i = 0; rc == 0 && i < question->count; i++)
        question->needed[i] =
            needs_blob(s, needs, question->blobs + (size_t)i * BLOB_ID_BYTES, question->copies);
    question->unreadable = needs->unreadable;
    credit_give(&s->needs->lock, 1);
    return rc;
}

WAITS int disk_needs(struct disk_service *s, struct disk_question *question, int64_t deadline)
{
    if (s->stopping)
        return -E_UNAVAILABLE;
    if (!s->needs) {
        s->needs = calloc(1, sizeof *s->needs);
        if (!s->needs)
            return -ENOMEM;
        credit_init(&s->needs->lock, 1, ASKERS_MAX);
    }
    wait_group_add(&s->asked, 1); /* The service outlives this. */
    int rc = answer(s, question, deadline);
    wait_group_done(&s->asked);
    return rc;
}

void needs_cache_free(struct needs_cache *cache)
{
    for (int i = 0; cache && i < CACHED_DISKS; i++)
        needs_clear(&cache->disk[i]);
    free(cache);
}
