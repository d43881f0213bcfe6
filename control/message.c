/* control/message.c - entries and changes of a store as the messages that go over RPC and into backups. */
#include "control/internal.h"

enum { WATCH_COMMITS_MAX = 128 };   /* Of one message. */

int message_of_range(struct arena *arena, Rs__ControlRangeReply *head, const struct control_entry *entries, uint32_t count)
{
    Rs__ControlEntry *all = arena_array(arena, Rs__ControlEntry, count + 1);

    head->entries = arena_array(arena, Rs__ControlEntry *, count + 1);
    if (head->entries == NULL || all == NULL)
        return -ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        rs__control_entry__init(&all[i]);
        all[i].key = pb_data(entries[i].key);
        all[i].value = pb_data(entries[i].value);
        all[i].create_revision = entries[i].create_revision;
        all[i].mod_revision = entries[i].mod_revision;
        all[i].version = entries[i].version;
        all[i].lease = entries[i].lease;
        head->entries[i] = &all[i];
    }
    head->n_entries = count;
    return 0;
}

static Rs__ControlCommit *add_commit(struct arena *arena, Rs__ControlWatchReply *head, uint64_t revision)
{
    Rs__ControlCommit  *commit = arena_new(arena, Rs__ControlCommit);
    Rs__ControlChange **changes = arena_array(arena, Rs__ControlChange *, TXN_CHANGES_MAX);

    if (commit == NULL || changes == NULL)
        return NULL;
    rs__control_commit__init(commit);
    commit->revision = revision;
    commit->changes = changes;
    head->commits[head->n_commits++] = commit;
    return commit;
}

static int add_change(struct arena *arena, Rs__ControlWatchReply *head, const struct control_change *change, size_t *io_bytes)
{
    Rs__ControlCommit *commit = head->n_commits ? head->commits[head->n_commits - 1] : NULL;

    if (commit == NULL || commit->revision != change->revision)
        commit = add_commit(arena, head, change->revision);
    if (commit == NULL)
        return -ENOMEM;
    if (commit->n_changes == TXN_CHANGES_MAX)
        return -E_LIMIT;
    Rs__ControlChange *c = arena_new(arena, Rs__ControlChange);
    struct slice       key = arena_dup(arena, change->entry.key), value = arena_dup(arena, change->entry.value);
    if (c == NULL || key.data == NULL || value.data == NULL)
        return -ENOMEM;
    rs__control_change__init(c);
    c->key = pb_data(key);
    c->value = pb_data(value);
    c->deleted = change->deleted;
    c->create_revision = change->entry.create_revision;
    c->version = change->entry.version;
    c->lease = change->entry.lease;
    commit->changes[commit->n_changes++] = c;
    *io_bytes += key.size + value.size + 64;
    return 0;
}

int message_of_watch(struct arena *arena, Rs__ControlWatchReply *head, struct control_watch *watch, int64_t deadline)
{
    struct control_change change = { .last = true };
    size_t                bytes = 0;

    head->commits = arena_array(arena, Rs__ControlCommit *, WATCH_COMMITS_MAX + 1);
    int rc = head->commits ? control_watch_next(watch, deadline, &change) : -ENOMEM;
    while (rc == 0) {
        rc = add_change(arena, head, &change, &bytes);
        if (rc)
            return rc;
        head->through = change.revision;
        if (change.last && (bytes >= CONTROL_WATCH_REPLY_BYTES || head->n_commits == WATCH_COMMITS_MAX))
            return 0;
        /* Deadline 0 has passed: only what needs no waiting. A revision is never left half. */
        rc = control_watch_next(watch, change.last ? 0 : deadline, &change);
    }
    if (rc != -ETIMEDOUT)
        return rc;
    if (watch->position > head->through)
        head->through = watch->position;
    return 0;
}
