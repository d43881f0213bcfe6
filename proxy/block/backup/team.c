/* proxy/block/backup/team.c - some tasks that take one part of a disk after the other, until one fails or somebody ends it. */
#include "proxy/block/backup/private.h"

static void fail(struct team *team, int rc, const struct error *err)
{
    if (team->rc == 0) {
        team->rc = rc;
        team->err = *err;
    }
    task_group_cancel(&team->tasks);
}

static uint32_t turns_before(const struct team *team, uint32_t part)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < team->members; i++)
        count += team->at[i] < part && !team->passed[i];
    return count;
}

WAITS int team_await_turn(struct team *team, uint32_t part, uint32_t at_once)
{
    int rc = 0;

    while (rc == 0 && turns_before(team, part) >= at_once)
        rc = waitq_wait(&team->turns, TASK_FOREVER);
    return rc;
}

void team_end_turn(struct team *team, uint32_t part)
{
    for (uint32_t i = 0; i < team->members; i++)
        team->passed[i] |= team->at[i] == part;
    waitq_wake_all(&team->turns);
}

WAITS static int step(struct team *team, uint32_t me, void *mind, struct error *err)
{
    uint32_t part = team->at[me] = team->next++;
    uint64_t left;
    int      rc = team->work(team, mind, part, err);

    if (rc && team->rc == 0)
        team->failed_part = part;
    if (rc)
        return rc;
    left = team->progress.size - part * BACKUP_PART;
    team->progress.done += left < BACKUP_PART ? left : BACKUP_PART;
    team->at[me] = UINT32_MAX;
    team->passed[me] = false;
    waitq_wake_all(&team->turns);
    team->progress.settled = team->next;
    for (uint32_t i = 0; i < team->members; i++)
        if (team->at[i] < team->progress.settled)
            team->progress.settled = team->at[i];
    return team->watch && team->watch->moved ? team->watch->moved(team->watch->ctx, &team->progress) : 0;
}

WAITS static void member(void *arg)
{
    struct team *team = arg;
    struct error err = { 0 };
    void        *mind = team->mind_new(team);
    int          rc = mind ? 0 : error_set(&err, -ENOMEM, "no memory to work on a backup");

    uint32_t me = team->members++;
    team->at[me] = UINT32_MAX;
    while (rc == 0 && team->next < team->parts)
        rc = step(team, me, mind, &err);
    if (mind)
        team->mind_free(mind);
    if (rc)
        fail(team, rc, &err);
}

WAITS int team_run(struct team *team, struct error *err)
{
    uint32_t size = team->b->target ? TEAM_MAX : BACKUP_AT_ONCE;
    int      rc = 0;

    task_group_init(&team->tasks, team->b->env->sched);
    for (uint32_t i = 0; i < size && team->next + i < team->parts && rc == 0; i++)
        rc = task_spawn(team->b->env->sched, &team->tasks, "backup", member, team);
    if (rc)
        error_set(err, rc, "a backup's tasks can't start: %s", error_text(rc));
    else
        rc = task_group_wait(&team->tasks, TASK_FOREVER);
    task_group_close(&team->tasks);
    if (rc == 0 && team->rc) {
        rc = team->rc;
        error_set(err, rc, "%s", team->err.text);
    }
    return rc;
}
