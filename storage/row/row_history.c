/* A replica's recent accepts, and the outcome of a ballot that follows from those of all replicas. */
#include "storage/row/row_history.h"

#include <assert.h>
#include <stdlib.h>

#include "storage/device/mutant.h"

void row_contention_note(struct row_contention *contention, struct env *env, uint64_t key)
{
    contention->slot[key % ROW_CONTENDED_SLOTS].key = key;
    contention->slot[key % ROW_CONTENDED_SLOTS].until = env_now(env) + ROW_CONTENDED_MS * NS_PER_MS;
}

bool row_contention_has(const struct row_contention *contention, struct env *env, uint64_t key)
{
    return contention->slot[key % ROW_CONTENDED_SLOTS].key == key &&
           contention->slot[key % ROW_CONTENDED_SLOTS].until > env_now(env);
}

/* --- The replica. --- */

void row_history_add(struct row_history *history, const struct row_history_entry *entry)
{
    history->entry[history->count++ % ROW_HISTORY_ENTRIES] = *entry;
}

void row_history_close(struct row_history *history, struct ballot ballot)
{
    history->closed = ballot_max(history->closed, ballot);
}

void row_history_forget(struct row_history *history, uint64_t key)
{
    for (uint32_t i = 0; i < ROW_HISTORY_ENTRIES; i++)
        if (history->entry[i].key == key)
            history->entry[i] = (struct row_history_entry){0};
}

static void copy_entry(const struct row_history_entry *entry, Rs__RowAccepted *out)
{
    rs__row_accepted__init(out);
    out->time = entry->ballot.time;
    out->node = entry->ballot.node;
    out->has_parent = entry->has_parent;
    out->parent_time = entry->parent.time;
    out->parent_node = entry->parent.node;
}

/* Follows the row's entries back to before `since` or to a gap, and copies them unless `out` is NULL. Returns their
 * number. '*ret_before' is the ballot that the row had before them. Entries of a batch that was never committed are
 * not on that chain. */
static size_t walk_back(const struct row_history *history, uint64_t key, const struct row_acceptor *row,
                        struct ballot since, Rs__RowAccepted *out, struct ballot *ret_before)
{
    uint64_t oldest = history->count > ROW_HISTORY_ENTRIES ? history->count - ROW_HISTORY_ENTRIES : 0;
    struct ballot wanted = row->accepted;
    size_t count = 0;

    for (uint64_t at = history->count; at > oldest && ballot_compare(wanted, since) >= 0; at--) {
        const struct row_history_entry *entry = &history->entry[(at - 1) % ROW_HISTORY_ENTRIES];

        if (entry->key != key || ballot_compare(entry->ballot, wanted) != 0)
            continue;
        if (count == ROW_HISTORY_REPLY_MAX)
            break;
        if (out)
            copy_entry(entry, &out[count]);
        count++;
        wanted = entry->replaced;
    }
    *ret_before = wanted;
    return count;
}

void row_history_tell(const struct row_history *history, uint64_t key, const struct row_acceptor *row,
                      struct ballot since, struct arena *arena, Rs__RowReadReply *reply)
{
    struct ballot before;

    assert(!ballot_is_zero(since));
    if (ballot_compare(since, history->closed) < 0)
        return;
    size_t count = walk_back(history, key, row, since, NULL, &before);
    Rs__RowAccepted *entries = arena_array(arena, Rs__RowAccepted, count + 1);
    reply->history = arena_array(arena, Rs__RowAccepted *, count + 1);
    if (!entries || !reply->history)
        return;
    walk_back(history, key, row, since, entries, &before);
    bool gap = ballot_compare(before, since) >= 0 && !mutant(MUTANT_MOVED_IS_LOST);
    bool maybe_purged = ballot_is_zero(before) && ballot_compare(row->floor, since) >= 0;
    if (gap)
        copy_entry(&(struct row_history_entry){.ballot = before}, &entries[count++]);
    for (size_t i = 0; i < count; i++)
        reply->history[i] = &entries[i];
    reply->n_history = count;
    reply->has_history = !gap && !maybe_purged;
}

/* --- The writer. --- */

struct proposal {
    struct ballot ballot, parent;
    bool has_parent;
    uint32_t accepted_by;
    enum row_descent descent;
};

static int by_ballot(const void *a, const void *b)
{
    return ballot_compare(((const struct proposal *)a)->ballot, ((const struct proposal *)b)->ballot);
}

/* One entry per ballot, ascending. Returns their number. */
static size_t merge(const struct row_members *members, const Rs__RowReadReply *const *promise,
                    struct proposal *all)
{
    size_t count = 0, distinct = 0;

    for (uint8_t replica = 0; replica < members->count; replica++) {
        for (size_t i = 0; i < promise[replica]->n_history; i++) {
            const Rs__RowAccepted *entry = promise[replica]->history[i];
            all[count++] = (struct proposal){.ballot = {entry->time, entry->node},
                                             .parent = {entry->parent_time, entry->parent_node},
                                             .has_parent = entry->has_parent,
                                             .accepted_by = UINT32_C(1) << replica};
        }
    }
    qsort(all, count, sizeof *all, by_ballot);
    for (size_t i = 0; i < count; i++) {
        if (distinct == 0 || by_ballot(&all[distinct - 1], &all[i]) != 0) {
            all[distinct++] = all[i];
            continue;
        }
        struct proposal *same = &all[distinct - 1];
        same->accepted_by |= all[i].accepted_by;
        if (all[i].has_parent) {
            same->has_parent = true;
            same->parent = all[i].parent;
        }
    }
    return distinct;
}

/* Of all[at]; those before it are done. */
static enum row_descent descent_of(const struct proposal *all, size_t at, struct ballot from)
{
    int order = ballot_compare(all[at].ballot, from);

    if (order == 0)
        return ROW_DESCENDANT;
    if (order < 0 || mutant(MUTANT_OUTCOME_NO_LINEAGE))
        return ROW_UNRELATED;
    if (!all[at].has_parent)
        return ROW_UNDETERMINED; /* It was written back, or stands before a gap. */
    if (ballot_compare(all[at].parent, from) < 0)
        return ROW_UNRELATED;
    const struct proposal *parent =
        bsearch(&(struct proposal){.ballot = all[at].parent}, all, at, sizeof *all, by_ballot);
    return parent ? parent->descent : ROW_UNDETERMINED;
}

/* Does the history reach back as far as the writer needs it? */
static bool suffices(const Rs__RowReadReply *promise, const struct row_inquiry *inquiry)
{
    if (promise->has_history || promise->n_history == 0)
        return promise->has_history;
    const Rs__RowAccepted *oldest = promise->history[promise->n_history - 1];
    struct ballot first = {oldest->time, oldest->node};
    return ballot_compare(first, inquiry->ballot) == 0 || ballot_compare(first, inquiry->settling) == 0;
}

enum row_outcome row_history_judge(const struct row_members *members, const Rs__RowReadReply *const *promise,
                                   const struct row_inquiry *inquiry, struct ballot of,
                                   enum row_descent *ret_descent)
{
    enum row_outcome outcome = ROW_OUTCOME_NOT_YET;
    uint32_t missing = inquiry->witnesses;
    size_t total = 0;

    for (uint8_t replica = 0; replica < members->count; replica++) {
        if (!promise[replica])
            return ROW_OUTCOME_UNKNOWN;
        if (!suffices(promise[replica], inquiry)) /* It may still show that the write took effect. */
            outcome = ROW_OUTCOME_UNKNOWN;
        total += promise[replica]->n_history;
    }
    struct proposal *all = calloc(total + 1, sizeof *all);
    if (!all)
        return ROW_OUTCOME_UNKNOWN;
    size_t count = merge(members, promise, all);
    *ret_descent = ballot_compare(of, inquiry->ballot) < 0 ? ROW_UNRELATED : ROW_UNDETERMINED;
    for (size_t i = 0; i < count && outcome != ROW_OUTCOME_APPLIED; i++) {
        struct proposal *one = &all[i];
        bool settles = ballot_compare(one->ballot, inquiry->settling) == 0;

        one->descent = settles ? inquiry->descent : descent_of(all, i, inquiry->ballot);
        if (ballot_compare(one->ballot, inquiry->ballot) == 0)
            missing &= ~one->accepted_by;
        if (ballot_compare(one->ballot, of) == 0)
            *ret_descent = one->descent;
        if (one->descent != ROW_UNRELATED && row_quorum(members, one->accepted_by))
            outcome = one->descent == ROW_DESCENDANT ? ROW_OUTCOME_APPLIED : ROW_OUTCOME_UNKNOWN;
    }
    free(all);
    return outcome == ROW_OUTCOME_NOT_YET && missing ? ROW_OUTCOME_UNKNOWN : outcome;
}
