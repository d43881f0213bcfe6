/* admin/projects/project_calls.c - see project_calls.h. */
#include "admin/projects/project_calls.h"

#include <stdio.h>

#include "base/log.h"
#include "base/progress.h"
#include "admin/policies/growth.h"
#include "admin/projects/orphans.h"
#include "admin/projects/project_buckets.h"
#include "admin/backup/protect/protection.h"
#include "admin/services.h"
#include "admin/proxy_call.h"
#include "identity/retire.h"
#include "proxy/kms/project.h"

enum { ROUND_MS = 10000 };

struct search {
    const char *name;
    char id[IDENTITY_ID_MAX];
    int found;
};

static void match_name(void *arg, const struct identity_project *project)
{
    struct search *search = arg;
    char full[2 * (IDENTITY_NAME_MAX + 1)];

    snprintf(full, sizeof full, "%s/%s", project->domain_name, project->name);
    if (strcmp(search->name, project->name) != 0 && strcmp(search->name, full) != 0)
        return;
    snprintf(search->id, sizeof search->id, "%s", project->id);
    search->found++;
}

/* It becomes part of paths and keys. */
static bool is_id(const char *text)
{
    size_t size = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_");

    return size > 0 && size < IDENTITY_ID_MAX && !text[size];
}

int project_owned(struct cloud *cloud, const char *project, json_t *owned, struct error *err)
{
    uint64_t keys = 0;

    project_records_list(cloud, project, owned);
    if (!is_id(project))
        return 0;
    int rc = project_buckets_list(cloud, project, owned, err);
    if (rc == 0)
        rc = kms_project_count(cloud->services->kms, project, &keys, err);
    if (keys)
        json_array_append_new(
            owned, json_pack("{s:s, s:I, s:[]}", "kind", "KMS key", "count", (json_int_t)keys, "names"));
    return rc;
}

WAITS static int describe(struct cloud *cloud, const char *id, json_t **ret_answer, struct error *err)
{
    struct identity_project project;
    json_t *owned = json_array();
    int rc = project_owned(cloud, id, owned, err);

    if (rc != 0) {
        json_decref(owned);
        return rc;
    }
    bool exists = identity_project(cloud->services->identity, slice_str(id), &project) == 0;
    *ret_answer = json_pack("{s:s, s:s, s:b, s:o}", "id", id, "name", exists ? project.name : id, "exists",
                            exists, "owned", owned);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

static void add_project(void *list, const struct identity_project *project)
{
    json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:b}", "id", project->id, "name", project->name,
                                          "domain", project->domain_name, "enabled", project->enabled));
}

int project_call_list(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_check(cloud, err);

    (void)request;
    if (rc != 0)
        return rc;
    json_t *list = json_array();
    identity_each_project(cloud->services->identity, add_project, list);
    *ret_answer = json_pack("{s:o}", "projects", list);
    return *ret_answer ? 0 : -ENOMEM;
}

int project_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct search search = {.name = json_string_value(json_object_get(request, "project"))};
    struct identity_project project;
    json_t *answer = NULL;
    int rc = proxy_call_check(cloud, err);

    if (rc != 0)
        return rc;
    if (identity_project(cloud->services->identity, slice_str(search.name), &project) != 0)
        identity_each_project(cloud->services->identity, match_name, &search);
    if (search.found > 1)
        return error_set(err, -E_CONFLICT, "several domains have a project of that name; write DOMAIN/NAME");
    const char *id = search.found ? search.id : search.name;
    rc = is_id(id) ? describe(cloud, id, &answer, err) : 0;
    if (rc != 0)
        return rc;
    if (!json_is_true(json_object_get(answer, "exists")) &&
        json_array_size(json_object_get(answer, "owned")) == 0) {
        json_decref(answer);
        return error_set(err, -ENOENT, "there is no such project, and nothing is left of one");
    }
    *ret_answer = answer;
    return 0;
}

/* Objects and images have no recycle bin, so nothing is deleted before a backup has their last writes. */
WAITS static bool has_last_backup(struct project_round *round, bool was_enabled)
{
    struct error why = {0};
    int rc = protection_back_up_last(round->cloud, round->project, was_enabled, &why);

    if (rc == -E_CONFLICT) {
        project_obstacle(round, "its last backup failed at %s", why.text);
        project_obstacle(round,
                         "to remove it without that backup, run 'ringstack protect stop --project %s' first",
                         round->project);
    } else if (rc) {
        project_obstacle(round, "its last backup is being made; see 'ringstack protect status'");
        round->unfinished = true;
    }
    return rc == 0;
}

/* Keys go last, because what Object Lock retains may be encrypted with them. */
WAITS static int run_round(struct project_round *round, bool *ret_done, struct error *err)
{
    struct cloud *cloud = round->cloud;
    json_t *owned = json_array();
    int rc = 0;

    *ret_done = false;
    project_records_stop(round);
    bool left = project_records_delete(round) > 0;
    left |= project_buckets_delete(round);
    if (!left) {
        project_records_delete_last(round);
        left = round->unfinished || project_records_list(cloud, round->project, owned) > 0;
    }
    json_decref(owned);
    if (left)
        return 0;
    rc = kms_project_delete(cloud->services->kms, round->project, err);
    if (rc == 0)
        rc = retire_finish(cloud->services->identity, round->project, err);
    *ret_done = rc == 0;
    return rc;
}

/* It would pass for the ID of a project of which nothing is left. */
static bool is_only_a_name(struct cloud *cloud, const char *text)
{
    struct search search = {.name = text};
    struct identity_project project;

    if (identity_project(cloud->services->identity, slice_str(text), &project) != 0)
        identity_each_project(cloud->services->identity, match_name, &search);
    return search.found > 0;
}

int project_remove(struct cloud *cloud, const char *id, bool deletes, json_t **ret_answer, struct error *err)
{
    struct project_round round = {
        .cloud = cloud, .project = id, .deadline = env_now(cloud->env) + ROUND_MS * NS_PER_MS};
    bool done = false;
    int rc = proxy_call_check(cloud, err);

    if (rc != 0)
        return rc;
    if (!is_id(round.project) || is_only_a_name(cloud, round.project))
        return error_set(err, -E_SYNTAX, "'project' is not the ID of a project");
    struct identity_project project;
    bool was_enabled = identity_project(cloud->services->identity, slice_str(round.project), &project) == 0 &&
                       project.enabled;
    rc = retire_begin(cloud->services->identity, round.project, err);
    if (rc != 0)
        return rc;
    round.obstacles = json_array();
    bool saved = has_last_backup(&round, was_enabled);
    progress_begin(cloud->env, "removal", "project %s", round.project);
    rc = saved && deletes ? run_round(&round, &done, err) : 0;
    progress_end(done || round.removed ? 0 : round.fault.code, &round.fault, PROGRESS_RETRY_S);
    log_info("project.removing", "project=%s removed=%ju obstacles=%zu done=%d", round.project,
             (uintmax_t)round.removed, json_array_size(round.obstacles), done);
    if (done)
        orphans_forget(cloud, round.project);
    if (rc == 0)
        *ret_answer =
            json_pack("{s:b, s:b, s:b, s:I, s:O}", "done", done, "backing_up", !saved && round.unfinished,
                      "again", !done && (round.unfinished || round.removed), "removed",
                      (json_int_t)round.removed, "obstacles", round.obstacles);
    json_decref(round.obstacles);
    return rc;
}

int project_call_remove(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return project_remove(cloud, json_string_value(json_object_get(request, "project")), true, ret_answer,
                          err);
}
