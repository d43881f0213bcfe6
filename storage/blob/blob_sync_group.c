/* storage/blob/blob_sync_group.c - lets the fragments that repair sends to a hard disk share one sync.
 *
 * A sync costs two seeks: to the file system's log, and back. No client waits for a repaired fragment, so its sync
 * waits for the other fragments that are arriving. */
#include "storage/blob/blob_resume.h"
#include "storage/blob/blob_store_private.h"

enum {
    GROUP_WAIT_MS = 400, /* A longer wait would shrink the sender's window. */
    GROUP_MEMBERS_MAX = 8,
    CHUNKS_MIN = 3 /* Shorter fragments arrive so fast that they share syncs anyway. */
};

void open_blob_note_writer(struct open_blob *open)
{
    struct flow flow = task_flow();

    open->repair_arriving = flow.job == FLOW_JOB_REBUILD && flow.flow_class == FLOW_REBUILD;
}

static bool is_more_arriving(const struct blob_store *store)
{
    int64_t since = env_now(store->env) - GROUP_WAIT_MS * NS_PER_MS;

    for (const struct open_blob *open = store->open_first; open; open = open->all_next)
        if (open->repair_arriving && (open->users || open->used_at > since))
            return true;
    return false;
}

int open_blob_await_sync_group(struct blob_store *store, struct open_blob *open, uint32_t chunks)
{
    struct sync_group *group = &store->sync_group;
    uint64_t number = group->number;
    bool repaired = open->repair_arriving;
    int rc = 0;

    open->repair_arriving = false;
    if (!repaired || !blob_store_seeks(store))
        return 0;
    if (chunks >= CHUNKS_MIN && ++group->members < GROUP_MEMBERS_MAX && is_more_arriving(store))
        rc = waitq_wait(&group->q, env_now(store->env) + GROUP_WAIT_MS * NS_PER_MS);
    if (group->number == number) { /* The first member that goes on takes the others along. */
        group->number++;
        group->members = 0;
        waitq_wake_all(&group->q);
    }
    return rc == -ETIMEDOUT ? 0 : rc;
}
