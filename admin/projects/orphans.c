/* admin/projects/orphans.c - see orphans.h. */
#include "admin/projects/orphans.h"

#include <xxhash.h>

#include "base/schedule/flow.h"
#include "base/log.h"
#include "admin/projects/project_calls.h"
#include "admin/projects/project_records.h"
#include "admin/services.h"
#include "identity/retire.h"
#include "proxy/backup/target/target.h"

enum {
    TICK_MS = 2000,   /* Between looks at the list of projects. A change of it starts a search, */
    RETRY_MS = 30000, /* as does this long after one that failed or found something, */
    SEARCH_S = 300,   /* and this long after any. */
    STOP_MS = 60000   /* For one owner. */
};

struct orphans {
    struct periodic job;
    json_t *found;
    uint64_t projects_seen; /* A sum of their IDs. */
    uint64_t generation_seen;
    int64_t due;
};

WAITS static int stop_serving(struct cloud *cloud, const char *project)
{
    struct project_round round = {.cloud = cloud,
                                  .project = project,
                                  .deadline = env_now(cloud->env) + STOP_MS * NS_PER_MS,
                                  .obstacles = json_array()};

    project_records_stop(&round);
    const char *why = json_string_value(json_array_get(round.obstacles, 0));
    if (why)
        log_warn("project.still_serving", "project=%s why=\"%s\"", project, why);
    json_decref(round.obstacles);
    return round.unfinished ? -EAGAIN : 0;
}

/* Only once it owns nothing: deleting its backups needs their targets. */
WAITS static int forget(struct cloud *cloud, const char *project)
{
    int rc = target_forget_project(cloud->services->targets, project);

    return rc != 0 ? rc : retire_forget(cloud->services->identity, project);
}

WAITS static int look_at(struct cloud *cloud, const char *project, bool noted, json_t *found)
{
    struct error err;
    bool gone = false;
    int rc = retire_is_gone(cloud->services->identity, project, &gone);

    if (rc != 0 || !gone)
        return rc;
    if (noted || retire_is_generated_id(slice_str(project)))
        rc = stop_serving(cloud, project);
    json_t *owned = json_array();
    int listed = project_owned(cloud, project, owned, &err);
    if (json_array_size(owned) > 0)
        json_object_set(found, project, owned);
    else if (listed == 0 && noted)
        listed = forget(cloud, project);
    json_decref(owned);
    return rc != 0 ? rc : listed;
}

WAITS static int search(struct cloud *cloud)
{
    json_t *owners = json_object(), *found = json_object(), *noted;
    struct orphans *watch = cloud->services->orphans;
    const char *project;

    project_records_orphaned(cloud, owners);
    int rc = retire_noted(cloud->services->identity, owners);
    json_object_foreach(owners, project, noted) {
        int one = cloud->stopping ? -ECANCELED : look_at(cloud, project, json_is_true(noted), found);
        rc = rc != 0 ? rc : one;
    }
    json_decref(owners);
    if (rc != 0 && watch->found)
        json_object_update_missing(found, watch->found);
    json_decref(watch->found);
    watch->found = found;
    return rc;
}

static void add_to_sum(void *sum, const struct identity_project *project)
{
    *(uint64_t *)sum ^= XXH3_64bits(project->id, strlen(project->id));
}

WAITS static int search_if_due(void *arg)
{
    struct cloud *cloud = arg;
    struct orphans *watch = cloud->services->orphans;
    uint64_t sum = 0, generation = retire_generation(cloud->services->identity);
    int64_t soon = env_now(cloud->env) + RETRY_MS * NS_PER_MS;

    /* A project that came and went between two looks leaves the sum as it was. */
    if (generation != watch->generation_seen && soon < watch->due)
        watch->due = soon;
    watch->generation_seen = generation;
    identity_each_project(cloud->services->identity, add_to_sum, &sum);
    if (!cloud->ready || (sum == watch->projects_seen && env_now(cloud->env) < watch->due))
        return 0;
    watch->projects_seen = sum;
    task_set_job(FLOW_JOB_GARBAGE_COLLECTION, FLOW_BACKGROUND);
    bool again = search(cloud) != 0 || json_object_size(watch->found) > 0;
    watch->due = env_now(cloud->env) + (again ? RETRY_MS * NS_PER_MS : SEARCH_S * NS_PER_S);
    return 0;
}

int orphans_start(struct cloud *cloud, struct error *err)
{
    struct orphans *watch = cloud->services->orphans = cloud_alloc(cloud, sizeof *watch);
    int rc = watch ? cloud_job(cloud, &watch->job, "orphans", search_if_due, cloud, TICK_MS, RUN_UNTIL_STOP)
                   : -ENOMEM;

    return rc != 0 ? error_set(err, rc, "no memory") : 0;
}

void orphans_stop(struct cloud *cloud)
{
    struct orphans *watch = cloud->services->orphans;

    if (!watch)
        return;
    periodic_stop(&watch->job);
    json_decref(watch->found);
    watch->found = NULL;
}

json_t *orphans_found(const struct cloud *cloud)
{
    return cloud->services->orphans ? json_copy(cloud->services->orphans->found) : NULL;
}

void orphans_forget(struct cloud *cloud, const char *project)
{
    if (cloud->services->orphans)
        json_object_del(cloud->services->orphans->found, project);
}
