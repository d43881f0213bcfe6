/* proxy/backup/target/turn.c - see turn.h. */
#include "proxy/backup/target/turn.h"

#include <assert.h>

#include "base/loops.h"
#include "base/progress.h"
#include "proxy/backup/target/registry.h"

enum {
    SMALLEST_BYTES = 4 * 1024 * 1024,
    ORDER_FACTOR = 16,
    RUNNING_MAX = 3 /* Of rivals. One large job fills a link, and each takes about 45 MiB beside its steps. */
};

static uint8_t order_of(uint64_t bytes)
{
    uint8_t order = 0;

    for (uint64_t from = SMALLEST_BYTES; from <= TURN_LARGE_BYTES && bytes >= from; from *= ORDER_FACTOR)
        order++;
    return order;
}

static bool are_rivals(const struct target_turn *a, const struct target_turn *b)
{
    return a->rank == b->rank && a->order == b->order && strcmp(a->target, b->target) == 0;
}

/* If there is room, starts the rival that has waited longest, among the projects with the fewest running. */
static void start_rival(const struct target_turn *turn)
{
    uint32_t project[RUNNING_MAX], running = 0, fewest = UINT32_MAX;
    struct target_turn *best = NULL;

    for (const struct target_turn *t = turn->targets->turns; t && running < RUNNING_MAX; t = t->next)
        if (t->running && are_rivals(t, turn))
            project[running++] = t->project;
    for (struct target_turn *t = turn->targets->turns; t && running < RUNNING_MAX; t = t->next) {
        uint32_t own = 0;

        for (uint32_t i = 0; i < running; i++)
            own += project[i] == t->project;
        if (!t->running && own < fewest && are_rivals(t, turn)) {
            best = t;
            fewest = own;
        }
    }
    if (best == NULL)
        return;
    best->running = true;
    best->began = env_now(targets_env(turn->targets));
    credit_give(&best->go, 1);
}

/* The project's other jobs go to the back of the queue, so that projects take turns however many jobs each has. */
static void leave(struct target_turn *turn)
{
    struct target_turn **at = &turn->targets->turns, *moved = NULL, **moved_end = &moved;

    while (*at) {
        struct target_turn *t = *at;

        if (t == turn) {
            *at = t->next;
        } else if (turn->running && t->project == turn->project && are_rivals(t, turn)) {
            *at = t->next;
            *moved_end = t;
            moved_end = &t->next;
        } else {
            at = &t->next;
        }
    }
    *moved_end = NULL;
    *at = moved;
}

WAITS static int queue_up(struct target_turn *turn)
{
    struct target_turn **at = &turn->targets->turns;

    while (*at)
        at = &(*at)->next;
    *at = turn;
    turn->next = NULL;
    turn->running = false;
    credit_init(&turn->go, 0, 1);
    start_rival(turn);
    return progress_await_turn(&turn->go);
}

int target_turn_take(struct target_turn *turn, struct targets *targets, const char *target, uint64_t bytes)
{
    assert(task_loop() == 0);
    *turn = (struct target_turn){.targets = targets,
                                 .target = target,
                                 .project = task_flow().project,
                                 .rank = (uint8_t)target_rank_of(task_flow()),
                                 .order = order_of(bytes)};
    return queue_up(turn);
}

void target_turn_end(struct target_turn *turn)
{
    leave(turn);
    start_rival(turn);
}

bool target_turn_is_over(const struct target_turn *turn)
{
    if (env_now(targets_env(turn->targets)) - turn->began < TURN_S * NS_PER_S)
        return false;
    for (const struct target_turn *t = turn->targets->turns; t; t = t->next)
        if (!t->running && are_rivals(t, turn))
            return true;
    return false;
}

int target_turn_pass(struct target_turn *turn)
{
    leave(turn);
    return queue_up(turn);
}
