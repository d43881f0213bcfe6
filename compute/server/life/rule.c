/* compute/server/life/rule.c - what the end of a job makes of a server, and whose turn it is. Pure. */
#include "compute/server/life/life.h"
#include "compute/server/state.h"

enum { OFF = 0, ON = 1, SAME = -1 };
#define BY_POWER "?"   /* "active" or "stopped", as the server is to be. */

#define ROW(job) [RS__NOVA_JOB__NOVA_##job]
static const struct life_rule rules[] = {
    /*                  event                                   vm_state             power_state    wants  breaks */
    ROW(NOTHING)        = { "",                                   NULL,                SAME,          SAME,  false },
    ROW(BUILD)          = { "compute__do_build_and_run_instance", "active",            GUEST_RUNNING, ON,    true },
    ROW(DELETE)         = { "compute_terminate_instance",         NULL,                SAME,          OFF,   true },
    ROW(START)          = { "compute_start_instance",             "active",            GUEST_RUNNING, ON,    false },
    ROW(STOP)           = { "compute_stop_instance",              "stopped",           GUEST_OFF,     OFF,   false },
    ROW(REBOOT)         = { "compute_reboot_instance",            "active",            GUEST_RUNNING, ON,    true },
    ROW(PAUSE)          = { "compute_pause_instance",             "paused",            GUEST_PAUSED,  SAME,  false },
    ROW(UNPAUSE)        = { "compute_unpause_instance",           "active",            GUEST_RUNNING, SAME,  false },
    ROW(SUSPEND)        = { "compute_suspend_instance",           "suspended",         GUEST_OFF,     OFF,   false },
    ROW(RESUME)         = { "compute_resume_instance",            "active",            GUEST_RUNNING, ON,    false },
    ROW(REBUILD)        = { "compute_rebuild_instance",           BY_POWER,            SAME,          SAME,  true },
    ROW(RESCUE)         = { "compute_rescue_instance",            "rescued",           GUEST_RUNNING, ON,    true },
    ROW(UNRESCUE)       = { "compute_unrescue_instance",          "active",            GUEST_RUNNING, ON,    true },
    ROW(SNAPSHOT)       = { "compute_snapshot_instance",          NULL,                SAME,          SAME,  false },
    ROW(RESIZE)         = { "compute_finish_resize",              "resized",           SAME,          SAME,  true },
    ROW(CONFIRM)        = { "compute_confirm_resize",             BY_POWER,            SAME,          SAME,  true },
    ROW(REVERT)         = { "compute_finish_revert_resize",       BY_POWER,            SAME,          SAME,  true },
    ROW(MIGRATE_LIVE)   = { "compute_live_migration",             NULL,                SAME,          SAME,  false },
    ROW(SHELVE)         = { "compute_shelve_instance",            "shelved_offloaded", GUEST_OFF,     OFF,   false },
    ROW(OFFLOAD)        = { "compute_shelve_offload_instance",    "shelved_offloaded", GUEST_OFF,     OFF,   false },
    ROW(UNSHELVE)       = { "compute_unshelve_instance",          "active",            GUEST_RUNNING, ON,    false },
    ROW(EVACUATE)       = { "compute_rebuild_instance",           BY_POWER,            SAME,          SAME,  true },
    ROW(RESTORE)        = { "compute_restore_instance",           BY_POWER,            SAME,          SAME,  false },
    ROW(CRASH)          = { "compute_trigger_crash_dump",         NULL,                SAME,          SAME,  false },
};

const struct life_rule *life_rule(Rs__NovaJob job)
{
    return &rules[(size_t)job < sizeof rules / sizeof rules[0] ? job : RS__NOVA_JOB__NOVA_NOTHING];   /* One of a newer program's. */
}

/* What only the job needed. */
static void forget(Rs__NovaServer *s)
{
    switch (s->job) {
    case RS__NOVA_JOB__NOVA_BUILD: s->n_tried_hosts = 0; break;
    case RS__NOVA_JOB__NOVA_UNRESCUE: s->rescue_disk = "", s->rescue_image = NULL; break;
    case RS__NOVA_JOB__NOVA_UNSHELVE: s->shelved_image = ""; break;
    case RS__NOVA_JOB__NOVA_CONFIRM:
    case RS__NOVA_JOB__NOVA_REVERT:
    case RS__NOVA_JOB__NOVA_MIGRATE_LIVE:
    case RS__NOVA_JOB__NOVA_EVACUATE:
        s->source_host = s->migration_id = "";
        s->old_flavor = s->new_flavor = NULL;
        break;
    default: break;
    }
}

void life_settle(Rs__NovaServer *s, int rc, const char *why, Rs__NovaFault *fault, int64_t now_us)
{
    const struct life_rule *rule = life_rule(s->job);

    if (rc == 0) {
        if (rule->vm_state)
            s->vm_state = (char *)(uintptr_t)(strcmp(rule->vm_state, BY_POWER) != 0 ? rule->vm_state : s->wants_power ? "active" : "stopped");
        if (rule->vm_state && rule->power == SAME)
            s->power_state = s->wants_power ? GUEST_RUNNING : GUEST_OFF;
        if (rule->power != SAME)
            s->power_state = rule->power;
        if (rule->wants_power != SAME)
            s->wants_power = rule->wants_power;
        if (rule->wants_power == ON && s->launched_at == 0)
            s->launched_at = now_us;
        forget(s);
    } else {
        fault->code = 500;
        fault->message = (char *)(uintptr_t)why;
        fault->created_at = now_us;
        s->fault = fault;
        if (server_is_restarted(s))   /* Or it would be reported as crashed again. */
            s->wants_power = false;
        if (s->job == RS__NOVA_JOB__NOVA_RESTORE)   /* It stays shelved. */
            s->wants_power = false;
        bool given_up = s->job == RS__NOVA_JOB__NOVA_EVACUATE && s->n_tried_hosts;   /* Its host has no guest. */
        if (rule->breaks && (s->host[0] == '\0' || given_up || !life_needs_host(s)))   /* A move that found no host has changed nothing. */
            s->vm_state = "error";
    }
    if (s->job != RS__NOVA_JOB__NOVA_BUILD)
        s->n_tried_hosts = 0;
    s->task_state = s->job_image = s->target_host = "";
    s->job = RS__NOVA_JOB__NOVA_NOTHING;
    s->hard = false;
    s->step = 0;
}

/* Trouble that is not the record's fault. */
bool life_may_pass(int rc)
{
    static const int for_good[] = { -EINVAL, -ENOENT, -EEXIST, -E_LIMIT, -E_CORRUPT, -E_CONFLICT, -ENOSPC, -ENOSYS, -ENOTSUP, -E_FORBIDDEN, -E_SYNTAX };

    for (size_t i = 0; i < sizeof for_good / sizeof for_good[0]; i++)
        if (rc == for_good[i])
            return false;
    return true;
}

/* --- Whose turn is it? --- */

static bool is_job(const Rs__NovaServer *s, uint32_t jobs)
{
    return s->job < 32 && (jobs & (UINT32_C(1) << s->job));
}
#define JOB(name) (UINT32_C(1) << RS__NOVA_JOB__NOVA_##name)

bool life_needs_host(const Rs__NovaServer *s)
{
    if (is_job(s, JOB(BUILD) | JOB(UNSHELVE) | JOB(RESTORE)))
        return s->host[0] == '\0';
    return is_job(s, JOB(RESIZE) | JOB(MIGRATE_LIVE) | JOB(EVACUATE)) && s->step == 0;   /* Also when an admin named it: it must fit. */
}

bool life_is_start(const Rs__NovaServer *s)
{
    return is_job(s, JOB(START) | JOB(REBOOT));
}

bool life_is_refused(const Rs__NovaServer *s)
{
    return life_is_start(s) && s->step == 1;
}

bool life_guest_is_on(const Rs__NovaServer *s)
{
    return s->power_state == GUEST_RUNNING || s->power_state == GUEST_PAUSED;
}

/* Volumes and ports can leave a server in error. All else waits for its next job. */
static bool part_wants(const Rs__NovaServer *s, Rs__NovaPartState state, bool own_disk)
{
    if (strcmp(s->vm_state, "error") == 0)
        return state == RS__NOVA_PART_STATE__NOVA_LEAVING && !own_disk;
    return state != RS__NOVA_PART_STATE__NOVA_ATTACHED;
}

static bool parts_want(const Rs__NovaServer *s)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (part_wants(s, s->disks[i]->state, !s->disks[i]->volume_id[0]))
            return true;
    for (size_t i = 0; i < s->n_nics; i++)
        if (part_wants(s, s->nics[i]->state, false))
            return true;
    return false;
}

/* Before a live migration the target makes ready. */
static const char *turn(const Rs__NovaServer *s)
{
    return s->job == RS__NOVA_JOB__NOVA_MIGRATE_LIVE && s->step == 1 ? s->target_host : s->host;
}

bool life_wants(const Rs__NovaServer *s, const char *host)
{
    if (strcmp(turn(s), host) != 0 || life_needs_host(s) || life_is_refused(s))
        return false;
    return s->job != RS__NOVA_JOB__NOVA_NOTHING || parts_want(s);
}
