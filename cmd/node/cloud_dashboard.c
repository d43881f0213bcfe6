/* cmd/node/cloud_dashboard.c - the dashboard of a process with the proxy role: web pages, and a way from there to the services. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/api/operator.h"
#include "cluster/cluster_ca.h"
#include "cluster/members/certificates.h"
#include "cmd/node/cloud_https.h"
#include "proxy/web/web.h"

/* Made by dashboard/build. */
extern const struct web_file web_files[];
extern const uint32_t        web_file_count;

#define CA_PATH "/ca.pem"

static struct web web;

/* The page of a console's URL, at the console port. */
void cloud_console_page(void *ctx, struct http_request *rq)
{
    (void)ctx;
    web_handle_console(&web, rq);
}

bool cloud_dashboard_has_path(struct slice path)
{
    return web_has_path(&web, path) || slice_is(path, CA_PATH);
}

/* Unlike a credential file, the answer is for the present. So an s3-host needs the CA unless there is ACME or a reverse proxy. */
static bool needs_authority(const struct cloud *cloud, const char *host)
{
    char            acme[ENV_PATH_MAX];
    struct ca_facts facts;

    if (certificates_needs_ca(cloud, host))
        return true;
    snprintf(acme, sizeof acme, "%.900s/" ACME_FILE, cloud->plan->data);
    if (cloud->plan->proxies.count || access(acme, F_OK) == 0)
        return false;
    return ca_file_facts(cloud->plan->tls_cert, host, &facts) && facts.covers;
}

/* With ?host=, only if a client of that host needs the CA. */
WAITS static void send_authority(const struct cloud *cloud, struct http_request *rq)
{
    struct slice    asked = http_query(rq, "host");
    const char     *host = asked.size ? arena_str(&rq->arena, asked) : NULL;
    struct error    err;
    char           *pem = NULL;

    rq->service = "dashboard";
    bool needed = cloud->certificates->public_ca && (!host || needs_authority(cloud, host));
    if (!needed) {
        http_reply_begin(rq, host ? 204 : 404);
        http_reply_empty(rq);
    } else if (certificates_read(cloud->plan->data, "ca.pem", &pem, &err) == 0) {
        http_reply_begin(rq, 200);
        http_reply_header(rq, "Cache-Control", SLICE("no-cache"));
        http_reply_body(rq, "application/x-pem-file", slice_str(pem));
    }
    free(pem);
}

WAITS static void handle(void *cloud, struct http_request *rq)
{
    if (slice_is(rq->path, CA_PATH) && (rq->head || slice_is(rq->method, "GET")))
        send_authority(cloud, rq);
    else
        web_handle(&web, rq);
}

int cloud_dashboard_start(struct cloud *cloud, struct error *err)
{
    struct http_server_options admin = { .name = "cluster" }, project = { .name = "project" };

    cloud->process->admin_api = http_server_new(cloud->env, &admin, admin_api_handle, cloud);
    cloud->process->project_api = http_server_new(cloud->env, &project, project_api_handle, cloud);
    if (!cloud->process->admin_api || !cloud->process->project_api)
        return error_set(err, -ENOMEM, "no memory");
    web = (struct web) {
        .files = web_files, .file_count = web_file_count, .admin = admin_api_may_read, .ctx = cloud,
        .services = { { "cluster", &cloud->process->admin_api, true }, { "project", &cloud->process->project_api, false } }, .service_count = 2,
    };
    _Static_assert((int)RANKS + 2 <= WEB_SERVICES_MAX, "each service may have a way from the dashboard");
    for (unsigned rank = 0; rank < RANKS; rank++)
        if (service_ports[rank].api)
            web.services[web.service_count++] = (struct web_service) { service_ports[rank].api, &cloud->process->http[rank], rank == RANK_METRICS };
    return cloud_listen(cloud, RANK_DASHBOARD, handle, cloud, err);
}

void cloud_dashboard_announce(const struct cloud *cloud)
{
    if (!web_file_count) {
        printf("dashboard  not included: npm was missing when this program was built\n");
        return;
    }
    printf("dashboard  %s://%s:%u/\n", cloud_scheme(cloud), cloud_own_host(cloud), cloud_port(cloud->plan, RANK_DASHBOARD));
    if (cloud->plan->credentials)
        printf("           log in as admin; the password is OS_PASSWORD in %s/openrc\n", cloud->plan->data);
    else
        printf("           log in as admin; the password is OS_PASSWORD in openrc of the first proxy's data directory\n");
    if (!web_has_manual(&web))
        printf("           the manual is not included: MkDocs was missing when this program was built\n");
}
