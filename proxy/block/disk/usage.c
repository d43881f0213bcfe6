/* proxy/block/disk/usage.c - see usage.h. */
#include "proxy/block/disk/usage.h"

#include <assert.h>
#include <stdlib.h>

#include "base/counter.h"
#include "proxy/block/disk/retained.h"

COUNTER(disk_maintenances, "Times that a virtual disk which nobody had open was recovered or cleaned.");

enum { RECOVER_MS = 30 * 1000, COUNT_EXTENTS = 256, COUNT_STEP_BYTES = 1 << 30 };

static bool has_work(struct disk_service *s, const struct head *head)
{
    if (head->forming || (head->dying && head->snapshot_count == 0))
        return false;
    if (head->lazy.end && head->journals && head->owner == 0) /* A lazy disk's filler opens it. */
        return false;
    if (head->journals == 0 && !passage_is(&head->view.index) && !passage_is(&head->view.checkpoint))
        /* It was never written, or reverted to that. */
        return head->usage.releases != head->releases ||
               (head->usage.measured && clean_wanted(s, head, &head->usage, true));
    /* Journals that a full cluster could not pack wait for room, or for garbage to free. */
    if (head->journals && (head->owner || space_room_of(s, head->policy).writable))
        return true;
    return clean_wanted(s, head, &head->usage, true) || defragment_wanted(s, head, &head->usage);
}

struct disk_sample {
    struct head head;
};

WAITS static int read_sample(struct disk_service *s, const struct disk_id *id, int64_t deadline,
                             struct disk_sample *sample, struct error *err)
{
    struct shard shard;
    int rc = disk_shard(s, id, &shard, err);

    if (rc)
        return rc;
    rc = disk_head_read(s, &shard, deadline, &sample->head, err);
    disk_shard_drop(&shard);
    return rc;
}

int disk_sample_read(struct disk_service *s, const struct disk_id *id, int64_t deadline,
                     struct disk_sample **ret_sample)
{
    struct disk_sample *sample = calloc(1, sizeof *sample);
    int rc = sample ? read_sample(s, id, deadline, sample, NULL) : -ENOMEM;

    if (rc) {
        disk_sample_free(sample);
        return rc;
    }
    *ret_sample = sample;
    return 0;
}

struct disk_sample *disk_sample_free(struct disk_sample *sample)
{
    if (sample)
        head_done(&sample->head);
    free(sample);
    return NULL;
}

struct disk_usage disk_sample_usage(struct disk_service *s, const struct disk_sample *sample)
{
    const struct head *head = &sample->head;
    uint64_t released = head->retained_known ? retained_count_released(head, &head->usage) : 0;

    return (struct disk_usage){.needed_bytes = (head->usage.needed - released) * BLOCK_BYTES,
                               .snapshot_bytes = (head->usage.snapshot - released) * BLOCK_BYTES,
                               .reclaimable_bytes = (head->usage.garbage + released) * BLOCK_BYTES,
                               .changed_bytes = head->usage.changed * BLOCK_BYTES,
                               .policy = disk_policy_current(s, head->policy),
                               .epoch = head->epoch,
                               .owner = head->owner,
                               .closed = head->owner == 0 && head->journals == 0,
                               .due = has_work(s, head),
                               .urgent = space_room_of(s, head->policy).share < SHARE_WHOLE};
}

int disk_usage(struct disk_service *s, const struct disk_id *id, int64_t deadline,
               struct disk_usage *ret_usage, struct error *err)
{
    struct disk_sample sample = {0};
    int rc = read_sample(s, id, deadline, &sample, err);

    if (rc == 0)
        *ret_usage = disk_sample_usage(s, &sample);
    head_done(&sample.head);
    return rc;
}

WAITS static int count_extents(struct disk *disk, const struct disk_count *count, uint64_t *ret_bytes,
                               struct error *err)
{
    struct disk_extent extents[COUNT_EXTENTS];
    uint32_t data_flags = count->since ? DISK_DIRTY : 0, found = 0;
    uint64_t size = disk_size(disk), bytes = 0;

    for (uint64_t at = 0; at < size && bytes < count->enough_bytes;) {
        int rc =
            disk_extents(disk, count->since, at, size - at < COUNT_STEP_BYTES ? size - at : COUNT_STEP_BYTES,
                         extents, COUNT_EXTENTS, &found, err);
        if (rc)
            return rc;
        assert(found > 0);
        for (uint32_t i = 0; i < found; i++) {
            at += extents[i].size;
            bytes += extents[i].flags == data_flags ? extents[i].size : 0;
        }
    }
    *ret_bytes = bytes;
    return 0;
}

int disk_count_data(struct disk_service *s, const struct disk_count *count, int64_t deadline,
                    uint64_t *ret_bytes, struct error *err)
{
    struct disk_service *home = disk_service_for(s, &count->disk);
    struct disk *disk = NULL;
    struct task_visit visit;

    if (s->stopping)
        return error_set(err, -ECANCELED, "the node is stopping");
    wait_group_add(&s->asked, 1);
    task_visit(&visit, home->env);
    /* A handle of this process's writer would keep the disk busy after its user has closed it. */
    int rc = count->snapshot
                 ? disk_open(home, &count->disk, count->snapshot, DISK_READ_ONLY, deadline, &disk, err)
                 : disk_open_reader(home, &count->disk, deadline, &disk, err);
    if (rc == 0)
        rc = count_extents(disk, count, ret_bytes, err);
    disk_close(disk);
    task_visit_end(&visit);
    wait_group_done(&s->asked);
    return rc;
}

/* Only the word of the owner's node counts, never its silence. After a reload, a process has another ID than its
 * node, and no process answers for that ID once the node has been restarted. */
bool owner_has_let_go(struct disk_service *s, const struct disk_id *id, uint32_t owner)
{
    uint32_t node = s->o.node_of ? s->o.node_of(owner) : owner;
    int rc = disk_ask_owner(s, id, owner, RS__DISK_ASK__WHAT__PRESENT, NULL);

    if (node != owner && (rc == -E_UNAVAILABLE || rc == -E_CLOSED))
        rc = disk_ask_owner(s, id, node, RS__DISK_ASK__WHAT__PRESENT, NULL);
    return rc == -ENOENT;
}

WAITS static int check_abandoned(struct disk_service *s, const struct disk_id *id, uint64_t epoch,
                                 struct error *err)
{
    struct disk_usage usage;
    int rc = disk_usage(s, id, disk_call_deadline(s), &usage, err);

    if (rc)
        return rc;
    if (usage.epoch == epoch && (usage.owner == 0 || owner_has_let_go(s, id, usage.owner)))
        return 0;
    return error_set(err, -EBUSY, "the disk is in use");
}

WAITS static int maintain(struct disk_service *s, const struct disk_id *id, uint64_t epoch, int64_t until,
                          struct error *err)
{
    struct disk *disk;
    int rc = check_abandoned(s, id, epoch, err);

    if (rc == 0)
        rc = disk_open_background(s, id, epoch, env_now(s->env) + RECOVER_MS * NS_PER_MS, &disk, err);
    if (rc)
        return rc;
    assert(disk->background && disk->service == s);
    counter_inc(disk_maintenances);
    disk->cleaner.resting = true;
    disk->cleaner.until = until;
    for (int i = 0; rc == 0 && clean_due(disk); i++)
        rc = clean_interrupted(disk) || (i > 0 && env_now(s->env) >= until) ? -ECANCELED
                                                                            : clean_once(disk, err);
    if (disk->failed == -E_FENCED || (rc == -ECANCELED && !task_cancelled()))
        rc = error_set(err, -EAGAIN, "the disk is partly cleaned");
    disk_close(disk);
    return rc;
}

int disk_maintain(struct disk_service *s, const struct disk_id *id, uint64_t epoch, int64_t until,
                  struct error *err)
{
    struct disk_service *home = disk_service_for(s, id);
    struct task_visit visit;

    if (s->stopping)
        return error_set(err, -ECANCELED, "the node is stopping");
    wait_group_add(&s->asked, 1); /* The services outlive this. */
    task_visit(&visit, home->env);
    int rc = maintain(home, id, epoch, until, err);
    task_visit_end(&visit);
    wait_group_done(&s->asked);
    return rc;
}
