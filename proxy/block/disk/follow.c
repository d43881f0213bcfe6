/* proxy/block/disk/follow.c - what an open disk does when the blocks that its map names are gone.
 *
 * A reader without a snapshot is not known to the head, so the cleaner and defragmenter go on beneath it. As long as
 * no client has written the disk, a newer view has the same content, and the reader changes to that view. */
#include <assert.h>

#include "base/counter.h"
#include "proxy/block/disk/private.h"

COUNTER(disk_views_followed,
        "Times that a reader of a virtual disk changed to a newer view of the same content.");

enum { LOOK_MS = 1000, FOLLOWS_MAX = 8 /* For one request. */ };

static bool can_follow(const struct disk *disk)
{
    return disk->read_only && !disk->of_snapshot && !disk->inspected && !disk->background;
}

/* While a client has the disk open, its journals may hold writes that the head does not tell of. */
static bool same_content(const struct disk *reader, const struct head *now)
{
    return now->owner == 0 && !now->dying && now->written_seq <= reader->seq;
}

int follow_explain_failure(struct disk *disk, struct error *err)
{
    int64_t deadline = env_now(disk->service->env) + LOOK_MS * NS_PER_MS;
    struct head now = {0};

    if (!disk->read_only) {
        if (!disk->failed)
            (void)disk_look_at_epoch(disk, deadline, NULL);
        return disk->failed == -E_FENCED ? error_set(err, -E_FENCED, "the disk was opened elsewhere") : 0;
    }
    if (!can_follow(disk) || disk_head_read(disk->service, &disk->shard, deadline, &now, NULL) != 0)
        return 0;
    bool stale = now.change != disk->head.change && (disk->state == DISK_OPENING || same_content(disk, &now));
    head_done(&now);
    return stale ? error_set(err, -E_GONE, "the disk has changed since it was opened for reading") : 0;
}

/* Returns whether disk->newer is another one than 'stale' now. */
WAITS static bool follow(struct disk *disk, const struct disk *stale)
{
    struct disk *newer;

    if (disk->newer && disk->newer != stale)
        return true;
    if (disk_open_reader(disk->service, &disk->id, disk_call_deadline(disk->service), &newer, NULL) != 0)
        return false;
    if (!same_content(disk, &newer->head) || (disk->newer && disk->newer != stale)) {
        disk_close(newer);
        return disk->newer && disk->newer != stale;
    }
    struct disk *before = disk->newer;
    disk->newer = newer;
    counter_inc(disk_views_followed);
    disk_close(before);
    return true;
}

int follow_run(struct disk *disk, int (*request)(struct disk *view, void *ctx, struct error *err), void *ctx,
               struct error *err)
{
    int rc = -E_GONE;

    if (!can_follow(disk) || disk->share)
        return request(disk, ctx, err);
    for (int i = 0; i < FOLLOWS_MAX && rc == -E_GONE; i++) {
        struct disk *view = disk->newer ? disk->newer : disk;

        assert(view->service == disk->service);
        view->handles++;
        rc = request(view, ctx, err);
        bool again = rc == -E_GONE && follow(disk, view);
        disk_close(view);
        if (!again)
            break;
    }
    return rc;
}
