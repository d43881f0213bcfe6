/* admin/projects/removal_job.c - see removal_job.h. */
#include "admin/projects/removal_job.h"

#include "admin/projects/project_buckets.h"
#include "admin/projects/project_calls.h"
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "base/json.h"
#include "control/agent.h"
#include "proto/image.pb-c.h"
#include "proto/project_removal.pb-c.h"

#define STATE(name) RS__PROJECT_REMOVAL__STATE__##name
#define REMOVAL_OF(record) MIRROR_MESSAGE(record, Rs__ProjectRemoval)

enum { REMOVAL = 0 }; /* The only kind of the mirror. */
enum { PAUSE_MS = 500, IDLE_ROUNDS_MAX = 1200 };

struct removal_jobs {
    struct mirror mirror;
    struct task_group tasks;
    struct agent *agent;
};

static bool project_exists(struct cloud *cloud, const char *id, bool *ret_enabled)
{
    struct identity_project project;
    bool exists = identity_project(cloud->services->identity, slice_str(id), &project) == 0;

    *ret_enabled = exists && project.enabled;
    return exists;
}

/* --- The check. --- */

static void check_images(struct project_round *round)
{
    const struct mirror *mirror = &glance_rest(round->cloud->services->glance)->mirror;

    MIRROR_EACH_BY(image, mirror, mirror_kind_of(mirror, "image/"), "owner", round->project)
        if (MIRROR_MESSAGE(image, Rs__GlanceImage)->protected_)
            project_obstacle(round, "image %s: it is protected", record_text(image->message, "id"));
}

/* A record of the kind 'users' names one of the kind 'used' in 'field'. Ports of the cloud itself come and go. */
static void check_uses(struct project_round *round, const struct mirror *mirror, const char *used,
                       const char *users, const char *field)
{
    MIRROR_EACH_BY(own, mirror, mirror_kind_of(mirror, used), "project_id", round->project) {
        const char *id = record_text(own->message, "id");

        MIRROR_EACH_BY(user, mirror, mirror_kind_of(mirror, users), field, id) {
            const char *owner = record_text(user->message, "project_id");

            if (!owner[0] || strcmp(owner, round->project) == 0 ||
                strcmp(record_text(user->message, "device_owner"), "network:dhcp") == 0)
                continue;
            project_obstacle(round, "%.*s %s: project %s uses it", (int)strlen(used) - 1, used, id, owner);
            break;
        }
    }
}

WAITS static int check_project(struct cloud *cloud, const char *project, json_t *obstacles, struct error *err)
{
    struct project_round round = {
        .cloud = cloud, .project = project, .deadline = TASK_FOREVER, .obstacles = obstacles};
    const struct mirror *networks = neutron_mirror(cloud->services->neutron);

    check_images(&round);
    check_uses(&round, networks, "network/", "port/", "network_id");
    check_uses(&round, networks, "security-group/", "port/", "security_groups");
    check_uses(&round, networks, "address-scope/", "subnetpool/", "address_scope_id");
    check_uses(&round, networks, "subnetpool/", "subnet/", "subnetpool_id");
    check_uses(&round, &cinder_rest(cloud->services->cinder)->mirror, "volume/", "snapshot/", "volume_id");
    return project_buckets_check(&round, err);
}

/* --- The job. --- */

struct removing {
    struct cloud *cloud;
    Rs__ProjectRemoval *removal; /* A copy. */
    json_t *obstacles;
    struct arena *arena;
    struct error *err;
};

/* With 'done', the record goes. */
WAITS static int save_removal(struct removing *r, Rs__ProjectRemoval__State state, bool done)
{
    struct removal_jobs *jobs = r->cloud->services->removals;
    Rs__ProjectRemoval *removal = r->removal;
    const struct mirror_record *record = mirror_get(&jobs->mirror, REMOVAL, removal->project_id);
    struct txn txn;

    removal->state = state;
    removal->n_obstacles = state == STATE(RUNNING) ? 0 : json_array_size(r->obstacles);
    removal->obstacles = arena_array(r->arena, char *, removal->n_obstacles + 1);
    if (record == NULL || removal->obstacles == NULL)
        return record ? -ENOMEM : -E_GONE;
    for (size_t i = 0; i < removal->n_obstacles; i++)
        removal->obstacles[i] = (char *)json_string_value(json_array_get(r->obstacles, i));
    txn_begin(&txn, &jobs->mirror, r->arena);
    agent_fence(jobs->agent, &txn);
    txn_replace(&txn, record, done ? NULL : &removal->base);
    return txn_commit(&txn);
}

WAITS static int give_up(struct removing *r, const char *why)
{
    if (why)
        json_array_append_new(r->obstacles, json_string(why));
    return save_removal(r, r->removal->state == STATE(CHECKING) ? STATE(REFUSED) : STATE(STOPPED), false);
}

/* '*ret_answer' is that of project_call_remove(), or NULL if the job has ended. */
WAITS static int run_round(struct removing *r, json_t **ret_answer)
{
    const char *project = r->removal->project_id;
    bool enabled = false;
    int rc = proxy_call_begin(r->cloud, r->err);

    if (rc)
        return rc;
    json_array_clear(r->obstacles);
    assert(r->removal->state == STATE(RUNNING));
    if (project_exists(r->cloud, project, &enabled) && enabled)
        return give_up(r, "the project was enabled again");
    rc = project_remove(r->cloud, project, true, ret_answer, r->err);
    return rc == -E_CONFLICT ? give_up(r, r->err->text) : rc;
}

/* Nothing is deleted while the record says CHECKING. */
WAITS static int close_project(struct removing *r)
{
    json_t *answer = NULL;
    int rc = project_remove(r->cloud, r->removal->project_id, false, &answer, r->err);

    json_decref(answer);
    if (rc == -E_CONFLICT)
        return give_up(r, r->err->text);
    return rc ? rc : save_removal(r, STATE(RUNNING), false);
}

WAITS static int run_rounds(struct removing *r)
{
    for (uint32_t idle = 0;; idle++) {
        json_t *answer = NULL;
        int rc = run_round(r, &answer);

        if (rc || answer == NULL) {
            json_decref(answer);
            return rc;
        }
        bool done = json_is_true(json_object_get(answer, "done"));
        bool again = json_is_true(json_object_get(answer, "again"));
        if (json_number_of(answer, "removed") || json_is_true(json_object_get(answer, "backing_up")))
            idle = 0;
        json_array_extend(r->obstacles, json_object_get(answer, "obstacles"));
        json_decref(answer);
        if (done)
            return save_removal(r, STATE(RUNNING), true);
        if (!again || idle >= IDLE_ROUNDS_MAX)
            return give_up(r, NULL);
        if (task_sleep(PAUSE_MS * NS_PER_MS))
            return -ECANCELED;
    }
}

static bool wants_removal(void *ctx, const struct mirror_record *record)
{
    (void)ctx;
    return record && REMOVAL_OF(record)->state <= STATE(RUNNING);
}

WAITS static int make_removal(void *ctx, const char *key, uint32_t tries, struct arena *arena,
                              struct error *err)
{
    struct cloud *cloud = ctx;
    const struct mirror_record *record = mirror_find(&cloud->services->removals->mirror, REMOVAL, key);

    (void)tries;
    if (!wants_removal(NULL, record))
        return 0;
    if (!cloud->ready)
        return -EAGAIN;
    struct removing r = {cloud, record_copy(arena, record->message), json_array(), arena, err};
    int rc = r.removal && r.obstacles ? proxy_call_begin(cloud, err) : -ENOMEM;
    if (rc == 0 && r.removal->state == STATE(CHECKING)) {
        rc = check_project(cloud, r.removal->project_id, r.obstacles, err);
        if (rc == 0)
            rc = json_array_size(r.obstacles) ? give_up(&r, NULL) : close_project(&r);
    }
    if (rc == 0 && r.removal->state == STATE(RUNNING))
        rc = run_rounds(&r);
    json_decref(r.obstacles);
    return rc;
}

/* --- Calls. --- */

WAITS static int find_removal(struct cloud *cloud, const char *project,
                              const struct mirror_record **ret_record, struct error *err)
{
    char key[MIRROR_KEY_MAX];
    int rc = proxy_call_check(cloud, err);

    if (rc)
        return rc;
    if (cloud->services->removals == NULL)
        return error_set(err, -E_UNAVAILABLE, "this proxy is stopping");
    struct mirror *mirror = &cloud->services->removals->mirror;
    if (strlen(project) >= IDENTITY_ID_MAX || mirror_key(key, "%sproject/%s", mirror->prefix, project))
        return error_set(err, -E_SYNTAX, "'project' is not the ID of a project");
    rc = mirror_refresh(mirror, slice_str(key));
    *ret_record = mirror_get(mirror, REMOVAL, project);
    return rc ? error_set(err, rc, "cannot read the removal: %s", error_text(rc)) : 0;
}

int removal_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    static const char *const states[] = {"checking", "running", "refused", "stopped"};
    const char *project = json_text_of(request, "project");
    const struct mirror_record *record = NULL;
    bool enabled = false;
    int rc = find_removal(cloud, project, &record, err);

    if (rc)
        return rc;
    if (record) {
        const Rs__ProjectRemoval *removal = REMOVAL_OF(record);
        *ret_answer = json_pack("{s:s, s:o}", "state", states[removal->state], "obstacles",
                                json_texts(removal->obstacles, removal->n_obstacles));
        return *ret_answer ? 0 : -ENOMEM;
    }
    rc = proxy_call_begin(cloud, err);
    if (rc)
        return rc;
    *ret_answer = json_pack("{s:s, s:[]}", "state",
                            project_exists(cloud, project, &enabled) ? "none" : "done", "obstacles");
    return *ret_answer ? 0 : -ENOMEM;
}

int removal_call_begin(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    Rs__ProjectRemoval removal = RS__PROJECT_REMOVAL__INIT;
    const struct mirror_record *record = NULL;
    struct arena arena;
    struct txn txn;
    bool enabled = false;
    int rc = proxy_call_begin(cloud, err);

    removal.project_id = (char *)json_text_of(request, "project");
    if (rc == 0)
        rc = find_removal(cloud, removal.project_id, &record, err);
    if (rc || wants_removal(NULL, record))
        return rc ? rc : removal_call_show(cloud, request, ret_answer, err);
    if (!project_exists(cloud, removal.project_id, &enabled))
        return error_set(err, -ENOENT, "there is no project with that ID");
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    txn_begin(&txn, &cloud->services->removals->mirror, &arena);
    /* A project may have been deleted in another way since its job ended. */
    for (const struct mirror_record *r = txn.mirror->first[REMOVAL]; r; r = r->after)
        if (!wants_removal(NULL, r) && !project_exists(cloud, REMOVAL_OF(r)->project_id, &enabled))
            txn_drop(&txn, CONTROL_DELETE, "%s", r->key);
    txn_set(&txn, REMOVAL, removal.project_id, &removal.base);
    rc = txn_commit(&txn);
    arena_done(&arena);
    if (rc && rc != -E_CONDITION) /* Else another admin has just begun the same job. */
        return error_set(err, rc, "cannot store the removal: %s", error_text(rc));
    return removal_call_show(cloud, request, ret_answer, err);
}

/* --- Starting. --- */

WAITS static void follow_records(void *mirror)
{
    mirror_follow(mirror);
}

int removal_jobs_start(struct cloud *cloud, struct error *err)
{
    static const struct mirror_kind kind = {"project/", &rs__project_removal__descriptor, NULL, NULL};
    struct removal_jobs *jobs = cloud_alloc(cloud, sizeof *jobs);

    if (jobs == NULL || mirror_init(&jobs->mirror, cloud->env, cloud->control, "project-removals/", &kind, 1))
        return error_set(err, -ENOMEM, "no memory");
    cloud->services->removals = jobs;
    task_group_init(&jobs->tasks, cloud->env->sched);
    const struct agent_options options = {.mirror = &jobs->mirror,
                                          .name = "project-removals",
                                          .kind = REMOVAL,
                                          .alone = true,
                                          .wants = wants_removal,
                                          .make = make_removal,
                                          .ctx = cloud};
    int rc = mirror_load(&jobs->mirror);
    if (rc == 0)
        rc = task_spawn(cloud->env->sched, &jobs->tasks, "project-removals", follow_records, &jobs->mirror);
    if (rc == 0)
        rc = agent_start(&options, &jobs->agent);
    return rc ? error_set(err, rc, "cannot read the removals of projects: %s", error_text(rc)) : 0;
}

void removal_jobs_stop(struct cloud *cloud)
{
    struct removal_jobs *jobs = cloud->services->removals;

    if (jobs == NULL)
        return;
    jobs->agent = agent_stop(jobs->agent);
    task_group_close(&jobs->tasks);
    mirror_done(&jobs->mirror);
    cloud->services->removals = NULL;
}
