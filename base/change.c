/* base/change.c - see change.h. */
#include "base/change.h"

#include "base/task_private.h"

struct change_watcher *change_watcher(void)
{
    const struct task *self = task_self();

    return self ? self->watcher : NULL;
}

struct change_watcher *change_watch(struct change_watcher *watcher)
{
    struct change_watcher *former = change_watcher();

    if (task_self())
        task_self()->watcher = watcher;
    return former;
}

void change_propose(const struct record_change *change)
{
    struct change_watcher *watcher = change_watcher();

    if (watcher)
        watcher->propose(watcher, change);
}

void change_settle(int rc)
{
    struct change_watcher *watcher = change_watcher();

    if (watcher)
        watcher->settle(watcher, rc == 0 || rc == -E_UNSURE);
}

void change_forget(void)
{
    change_settle(-ECANCELED);
}

void change_disclose(const char *kind, const char *id, const ProtobufCMessage *record, const char *owner)
{
    change_propose(
        &(struct record_change){slice_str(kind), slice_str(id), .before = record, .reader_of = owner});
    change_settle(0);
}
