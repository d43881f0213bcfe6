/* Keeps a writer's target on its row while the shard's configuration changes. See row_follow.h. */
#include "storage/row/row_follow.h"

#include "storage/row/row_cut.h"
#include "storage/row/row_pieces.h"

static int overrule(struct row_follow *follow, struct row_target *target, bool in_doubt)
{
    if (ballot_is_zero(target->asked->config) || follow->tries > ROW_PIECES_TRIES)
        return -E_UNAVAILABLE;
    target->overruled = true;
    if (!in_doubt)
        return -E_STALE;
    follow->asked = target->asked;
    follow->unchecked = *target->asked;
    follow->unchecked.config = (struct ballot){0};
    target->asked = &follow->unchecked;
    return 0;
}

/* Waits while the row's range is closed. */
WAITS static int find_row(struct row_follow *follow, struct row_target *target, bool in_doubt,
                          int64_t deadline, struct row_target *ret_found, struct shard *ret_place)
{
    for (;;) {
        int rc = 0;

        if (!row_division_again(target->client, target->asked, -E_STALE, &follow->tries, deadline))
            rc = overrule(follow, target, in_doubt);
        if (rc)
            return rc;
        rc = row_target_find(ret_found, target->client, target->asked, target->name, ret_place, deadline,
                             NULL);
        if (rc != -E_STALE)
            return rc;
    }
}

/* Release 0.5 gives the rows that it moves new ballots. It has no state in which a range is being copied, and moves
 * nothing once such a state exists. Two moves may have taken the row away and back, but a replica that had accepted
 * the ballot would show that. */
static void note_moves(struct row_follow *follow, const struct row_target *before, struct row_target *now)
{
    bool moved = memcmp(now->shard->id, before->shard->id, SHARD_ID_BYTES) != 0;
    bool maybe_back = now->moves - before->moves > 1 && !before->accepted;

    follow->moved |= moved;
    follow->maybe_renumbered |= (moved || maybe_back) && !before->copying;
    now->met_move = follow->moved;
    now->accepted = moved ? 0 : before->accepted;
    now->copying = before->copying;
}

WAITS int row_follow(struct row_follow *follow, struct row_target *target, bool in_doubt, int64_t deadline)
{
    struct row_target now;
    struct shard place;

    if (!target->asked)
        return -E_STALE;
    int rc = find_row(follow, target, in_doubt, deadline, &now, &place);
    if (rc)
        return rc;
    if (now.epoch != target->epoch)
        return -E_UNAVAILABLE;
    note_moves(follow, target, &now);
    now.overruled = target->overruled;
    now.unpromised = target->unpromised;
    now.place = target->place;
    if (now.shard == &place) {
        *now.place = place;
        now.shard = now.place;
    }
    uint64_t prepared = target->cut;
    *target = now;
    return row_target_mind_cut(target, prepared, deadline);
}

void row_follow_end(const struct row_follow *follow, struct row_target *target)
{
    if (target->shard == &follow->unchecked)
        target->shard = follow->asked;
    if (follow->asked)
        target->asked = follow->asked;
}
