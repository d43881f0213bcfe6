/* admin/projects/encryption_calls.c - see encryption_calls.h. */
#include "admin/projects/encryption_calls.h"

#include <stdio.h>

#include "admin/proxy_call.h"
#include "admin/services.h"
#include "cluster/credential_lease.h"
#include "cluster/version.h"
#include "identity/encryption.h"

struct listing {
    const struct identity *identity;
    json_t *projects;
};

static void add_project(void *arg, const struct identity_project *project)
{
    struct listing *l = arg;

    if (encryption_is_set(l->identity, project->id))
        json_array_append_new(l->projects, json_pack("{s:s, s:s, s:s}", "id", project->id, "name",
                                                     project->name, "domain", project->domain_name));
}

int encryption_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct identity *identity = cloud->services->identity;
    int rc = proxy_call_begin(cloud, err);

    (void)request;
    if (rc)
        return rc;
    struct listing listing = {identity, json_array()};
    identity_each_project(identity, add_project, &listing);
    *ret_answer = json_pack("{s:b, s:o}", "cloud", encryption_is_set(identity, ENCRYPTION_OF_CLOUD),
                            "projects", listing.projects);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

int encryption_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    const char *project = json_string_value(json_object_get(request, "project")),
               *found = ENCRYPTION_OF_CLOUD;
    bool on = json_is_true(json_object_get(request, "on"));
    struct identity *identity = cloud->services->identity;
    char id[IDENTITY_ID_MAX];
    int rc = proxy_call_begin(cloud, err);

    if (rc || (project && (rc = proxy_call_project(cloud, project, &found, err)) != 0))
        return rc;
    if (on && !cluster_at_least(cloud, RELEASE_0_6))
        return error_set(err, -E_CONFLICT, "not every node runs 0.6 yet; finish the upgrade first");
    if (!on && project && !encryption_is_set(identity, found) && encryption_is_required(identity, found))
        return error_set(err, -E_CONFLICT,
                         "encryption is on for the whole cloud, which leaves out no project");
    snprintf(id, sizeof id, "%s", found);
    rc = encryption_set(identity, id, on);
    if (rc)
        return error_set(err, rc, "the setting cannot be stored: %s", error_text(rc));
    if (cloud->barrier) /* Until its lease ends, another proxy takes objects without asking the store. */
        credential_lease_outlast(cloud);
    return encryption_call_show(cloud, request, ret_answer, err);
}
