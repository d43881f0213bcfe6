/* admin/proxy_call.c - see proxy_call.h. */
#include "admin/proxy_call.h"

#include "admin/services.h"
#include "control/barrier.h"

enum { CATCH_UP_MS = 5000 };

int proxy_call_check(const struct cloud *cloud, struct error *err)
{
    if (!cloud->plan->proxy)
        return error_set(err, -E_CONFLICT, "this node lacks the proxy role; run the command on a proxy node");
    if (!cloud->ready || cloud->stopping)
        return error_set(err, -E_UNAVAILABLE, "this node is starting or stopping");
    return 0;
}

int proxy_call_begin(struct cloud *cloud, struct error *err)
{
    int64_t now = env_now(cloud->env);
    int rc = proxy_call_check(cloud, err);

    if (rc)
        return rc;
    if (cloud->barrier && barrier_wait(cloud->barrier, now, now + CATCH_UP_MS * NS_PER_MS) != 0)
        return error_set(err, -E_UNAVAILABLE, "the control store does not answer; see 'ringstack health'");
    return 0;
}

struct project_search {
    const char *text, *id;
    uint32_t found;
};

/* By ID, by DOMAIN/NAME, or by a name that only one domain has. */
static void match_project(void *arg, const struct identity_project *project)
{
    struct project_search *search = arg;
    size_t domain = strlen(project->domain_name);
    bool qualified = strncmp(search->text, project->domain_name, domain) == 0 &&
                     search->text[domain] == '/' && strcmp(search->text + domain + 1, project->name) == 0;

    if (qualified || strcmp(search->text, project->id) == 0 || strcmp(search->text, project->name) == 0) {
        search->id = project->id;
        search->found++;
    }
}

int proxy_call_project(struct cloud *cloud, const char *text, const char **ret_id, struct error *err)
{
    struct project_search search = {.text = text};

    identity_each_project(cloud->services->identity, match_project, &search);
    *ret_id = search.id;
    if (search.found == 0)
        return error_set(err, -E_SYNTAX, "there is no project '%s'", text);
    if (search.found > 1)
        return error_set(err, -E_SYNTAX, "several projects are named '%s'; give DOMAIN/NAME or the ID", text);
    return 0;
}
