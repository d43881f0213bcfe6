/* cluster/room_verdict.c - see room_verdict.h. */
#include "cluster/room_verdict.h"

#include "base/env.h"
#include "base/mutant.h"

static int64_t end_of_word(int64_t now)
{
    return now + (VERDICT_HOLDS_S + VERDICT_MARGIN_S) * NS_PER_S;
}

struct room_verdict room_verdict_begin(uint32_t last_out, bool parted, int64_t now)
{
    if (named_mutant("witness-forgets"))
        return (struct room_verdict){.out = ROOM_NONE, .last_out = ROOM_NONE};
    return (struct room_verdict){.out = ROOM_NONE,
                                 .last_out = last_out,
                                 .parted = parted && last_out != ROOM_NONE,
                                 .bound_until = end_of_word(now),
                                 .leader_heard = now};
}

static bool is_alive(const struct room_report *room)
{
    return room->heard > 0 && room->has_drives;
}

static bool is_alone(const struct room_report *room)
{
    return is_alive(room) && room->apart == room->heard;
}

/* The room that should go on, if both could. One that has all its machines has every majority. */
static uint32_t prefer(const struct room_verdict *v, const struct room_report report[ROOMS])
{
    if (!v->parted && (report[0].absent == 0) != (report[1].absent == 0))
        return report[1].absent == 0;
    return v->last_out == 0;
}

static bool may_give_up(const struct room_verdict *v, uint32_t room, int64_t now)
{
    if (v->last_out == ROOM_NONE || v->last_out == room || named_mutant("witness-fickle"))
        return true;
    return now >= v->bound_until && (!v->parted || now - v->leader_heard >= VERDICT_OVERTURN_S * NS_PER_S);
}

static uint32_t choose_out(struct room_verdict *v, const struct room_report report[ROOMS], int64_t now)
{
    bool alone[ROOMS] = {is_alone(&report[0]), is_alone(&report[1])};

    if (!alone[0] && !alone[1]) {
        v->cut_since = 0;
        return ROOM_NONE;
    }
    if (v->cut_since == 0)
        v->cut_since = now;
    uint32_t out = alone[0] && alone[1] ? !prefer(v, report) : alone[0];
    if (!alone[out] && report[out].heard && now - v->cut_since < VERDICT_SETTLE_MS * NS_PER_MS)
        return ROOM_NONE;
    return may_give_up(v, out, now) ? out : ROOM_NONE;
}

void room_verdict_review(struct room_verdict *v, const struct room_report report[ROOMS], int64_t now)
{
    if (v->out != ROOM_NONE)
        v->bound_until = end_of_word(now); /* It was told until this moment. */
    if (v->last_out != ROOM_NONE && is_alive(&report[!v->last_out]))
        v->leader_heard = now;
    /* A verdict lasts until every node of the other room hears the room again. */
    if (v->out != ROOM_NONE && is_alive(&report[!v->out]) && report[!v->out].apart > 0)
        return;
    v->out = choose_out(v, report, now);
    if (v->out != ROOM_NONE) {
        v->last_out = v->out;
        v->parted = true;
        v->leader_heard = now;
    } else if (report[0].apart < report[0].heard && report[1].apart < report[1].heard) {
        v->parted = false;
    }
}
