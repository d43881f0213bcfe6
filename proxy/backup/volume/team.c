/* proxy/backup/volume/team.c - some tasks that take one part of a disk after the other, until one fails or somebody ends it. */
#include "proxy/backup/volume/private.h"
#include "proxy/backup/target/turn.h"

enum { ASK_MS = 1000 };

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

    while (rc == 0 && part < team->pause_at && turns_before(team, part) >= at_once)
        rc = waitq_wait(&team->turns, TASK_FOREVER);
    if (rc || part >= team->pause_at)
        return rc ? rc : -ERESTART;
    if (part >= team->begun)
        team->begun = part + 1;
    return 0;
}

void team_end_turn(struct team *team, uint32_t part)
{
    for (uint32_t i = 0; i < team->members; i++)
        team->passed[i] |= team->at[i] == part;
    if (team->b->turn && target_turn_is_over(team->b->turn))
        team->pause_at = team->begun;
    waitq_wake_all(&team->turns);
}

static bool is_paused(const struct team *team, uint32_t me, int rc)
{
    return rc == -ERESTART && team->at[me] >= team->pause_at;
}

WAITS static int step(struct team *team, uint32_t me, void *mind, struct error *err)
{
    uint32_t part = team->at[me] = team->next++;
    uint64_t left;
    int      rc = team->work(team, mind, part, err);

    if (rc && !is_paused(team, me, rc) && team->rc == 0)
        team->failed_part = part;
    if (rc)
        return rc;
    left = team->progress.size - part * BACKUP_PART;
    team->progress.done += left < BACKUP_PART ? left : BACKUP_PART;
    assert(part < team->begun);
    team_end_turn(team, part);
    team->at[me] = UINT32_MAX;
    team->passed[me] = false;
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
    while (rc == 0 && team->next < team->pause_at)
        rc = step(team, me, mind, &err);
    if (mind)
        team->mind_free(mind);
    if (rc && !is_paused(team, me, rc))
        fail(team, rc, &err);
}

/* On a slow link, one part takes minutes. The watch is not called meanwhile, because health takes that for progress. */
WAITS static int await_members(struct team *team)
{
    if (!team->is_wanted)
        return task_group_wait(&team->tasks, TASK_FOREVER);
    for (;;) {
        int rc = task_group_wait(&team->tasks, soon(team->b, ASK_MS));

        if (rc != -ETIMEDOUT)
            return rc;
        if (!team->is_wanted(team->watch->ctx))
            return -E_GONE;
    }
}

WAITS static int run_until_pause(struct team *team, struct error *err)
{
    uint32_t size = team->b->target ? TEAM_MAX : BACKUP_AT_ONCE;
    int      rc = 0;

    team->members = 0;
    team->begun = team->next;
    team->pause_at = team->parts;
    task_group_init(&team->tasks, team->b->env->sched);
    for (uint32_t i = 0; i < size && team->next + i < team->parts && rc == 0; i++)
        rc = task_spawn(team->b->env->sched, &team->tasks, "backup", member, team);
    if (rc)
        error_set(err, rc, "a backup's tasks can't start: %s", error_text(rc));
    else
        rc = await_members(team);
    task_group_close(&team->tasks);
    if (team->rest)
        team->rest(team);
    if (rc == 0 && team->rc) {
        rc = team->rc;
        error_set(err, rc, "%s", team->err.text);
    }
    return rc;
}

WAITS int team_run(struct team *team, struct error *err)
{
    int rc = run_until_pause(team, err);

    while (rc == 0 && team->pause_at < team->parts) {
        assert(team->progress.settled == team->pause_at);
        team->next = team->pause_at;
        target_pool_close_idle(team->b->target);
        rc = target_turn_pass(team->b->turn);
        if (rc == 0 && team->watch && team->watch->moved)   /* The wait may have been long. */
            rc = team->watch->moved(team->watch->ctx, &team->progress);
        if (rc == 0)
            rc = run_until_pause(team, err);
    }
    return rc;
}
