/* cmd/node/cloud_web_ports.c - see cloud_web_ports.h. */
#include "cmd/node/cloud_web_ports.h"

#include <stdio.h>
#include <strings.h>

#include "admin/acme/acme.h"
#include "base/http/http.h"
#include "base/http/plain.h"
#include "base/text.h"
#include "cmd/node/assembly.h"
#include "proxy/aws/auth.h"
#include "proxy/aws/aws.h"

/* A tenant's page must not run at the dashboard's origin, where it could read the user's token. */
#define SANDBOX_LINES "Content-Security-Policy: sandbox\r\nX-Content-Type-Options: nosniff\r\n"

enum { PORT_HTTPS, PORT_HTTP, PORTS, HTTPS_STANDARD = 443 };

struct web_port {
    uint16_t number;                       /* 0: it is off. */
    struct http_server *server[LOOPS_MAX]; /* By loop. The first accepts, and the others are its fronts. */
};

struct web_ports {
    struct web_port port[PORTS];
};

static bool has_credentials(const struct http_request *rq)
{
    static const char *const headers[] = {"Authorization",   "X-Auth-Token", "X-Storage-Token",
                                          "X-Service-Token", "X-Auth-Key",   "X-Storage-Pass"};

    for (size_t i = 0; i < sizeof headers / sizeof *headers; i++)
        if (http_header(rq, headers[i]).data)
            return true;
    return s3_auth_present(rq) || aws_claims(rq) || http_query(rq, "temp_url_sig").data;
}

static struct slice strip_port(struct slice host)
{
    const uint8_t *colon = host.size ? memrchr(host.data, ':', host.size) : NULL;

    if (!colon || host.data[host.size - 1] == ']')
        return host;
    return slice_of(host.data, (size_t)(colon - host.data));
}

static bool has_public_url_of(const struct cloud_plan *plan, const struct http_request *rq, unsigned rank)
{
    const char *url = cloud_public_url(plan, rank);

    if (!url)
        return false;
    struct slice ours = strip_port(slice_str(strstr(url, "://") + strlen("://"))),
                 host = strip_port(rq->host);
    return host.size == ours.size &&
           strncasecmp((const char *)host.data, (const char *)ours.data, host.size) == 0;
}

static bool is_for_dashboard(const struct http_request *rq)
{
    /* A sandboxed object has no origin, so only the dashboard's pages send this. */
    if (slice_is(http_header(rq, "Sec-Fetch-Site"), "same-origin"))
        return true;
    return !s3_auth_present(rq) && !aws_claims(rq) && cloud_dashboard_has_path(rq->raw_path);
}

WAITS static void serve_dashboard(void *cloud, struct http_request *rq)
{
    http_server_pass(((struct cloud *)cloud)->process->http[RANK_DASHBOARD], rq);
}

WAITS static void route_request(void *arg, struct http_request *rq)
{
    struct cloud_loop *loop = arg;
    const struct cloud_plan *plan = loop->cloud->plan;
    bool objects_only = cloud_objects_host_has_bucket(loop, rq) || has_public_url_of(plan, rq, RANK_OBJECT);

    if (objects_only && !has_public_url_of(plan, rq, RANK_DASHBOARD)) {
        http_server_pass(cloud_objects_server(loop), rq);
        return;
    }
    if (is_for_dashboard(rq)) {
        http_serve_on_control(rq, serve_dashboard, loop->cloud);
        return;
    }
    /* A browser must not keep a bucket's answer to a signed request as one of the dashboard's files. */
    rq->reply_lines =
        cloud_dashboard_has_path(rq->raw_path) ? SANDBOX_LINES "Cache-Control: no-store\r\n" : SANDBOX_LINES;
    http_server_pass(cloud_objects_server(loop), rq);
}

/* A client that follows a redirect would go on sending its credentials in the clear, so it gets an error. */
WAITS static void redirect_to_https(const struct cloud_loop *loop, struct http_request *rq)
{
    const struct cloud_plan *plan = loop->cloud->plan;
    struct slice host = strip_port(rq->host);
    unsigned port = (unsigned)plan->https_port;
    char suffix[sizeof ":4294967295"] = "";

    if ((!rq->head && !slice_is(rq->method, "GET")) || has_credentials(rq) || host.size == 0 ||
        !slice_starts(rq->target, SLICE("/"))) {
        http_reply_begin(rq, 403);
        http_reply_body(rq, "text/plain", SLICE("This port serves only websites. Use https:// instead.\n"));
        return;
    }
    if (port == 0) {
        bool dashboard = !cloud_objects_host_has_bucket(loop, rq) && cloud_dashboard_has_path(rq->raw_path);

        port = cloud_port(plan, dashboard ? RANK_DASHBOARD : RANK_OBJECT);
    }
    if (port != HTTPS_STANDARD)
        snprintf(suffix, sizeof suffix, ":%u", port);
    http_reply_begin(rq, 307);
    http_reply_headerf(rq, "Location", "https://%.*s%s%.*s", SLICE_ARG(host), suffix, SLICE_ARG(rq->target));
    http_reply_empty(rq);
}

WAITS static void route_plain_request(void *arg, struct http_request *rq)
{
    struct cloud_loop *loop = arg;

    if (slice_starts(rq->path, SLICE(ACME_CHALLENGE_PATH))) {
        http_serve_on_control(rq, acme_answer_challenge, loop->cloud);
        if (http_reply_begun(rq))
            return;
    }
    if (cloud_objects_host_is_website(loop, rq)) {
        route_request(loop, rq);
    } else if (!loop->cloud->plan->tls_cert || http_plain_is_usual()) {
        route_request(loop, rq);
        http_plain_count(rq);
    } else {
        redirect_to_https(loop, rq);
    }
}

static void format_address(const char *ip, uint16_t port, char ret[CONN_ADDRESS_MAX])
{
    snprintf(ret, CONN_ADDRESS_MAX, strchr(ip, ':') ? "[%s]:%u" : "%s:%u", ip, port);
}

static int open_port(struct cloud *cloud, struct web_port *port, bool secure, struct error *err)
{
    const struct http_server_options options = {.name = "web",
                                                .tls = secure ? cloud->process->tls : NULL,
                                                .swift_trans_id = true,
                                                .access_log = cloud->plan->access_log,
                                                .proxies = &cloud->plan->proxies};
    char address[CONN_ADDRESS_MAX];
    struct error why = {0};

    if (port->number == 0)
        return 0;
    for (uint32_t i = 0; i < cloud->loop_count; i++) {
        struct cloud_loop *loop = &cloud->loop[i];

        port->server[i] =
            http_server_new(loop->env, &options, secure ? route_request : route_plain_request, loop);
        if (!port->server[i])
            return error_set(err, -ENOMEM, "no memory");
        if (i > 0)
            http_server_add_front(port->server[0], port->server[i]);
    }
    format_address(cloud->plan->listen, port->number, address);
    int rc = http_server_listen(port->server[0], address, &why);
    return rc ? error_set(err, rc, "%s: %s", secure ? "https-port" : "http-port", why.text) : 0;
}

int web_ports_start(struct cloud *cloud, struct error *err)
{
    struct web_ports *ports = cloud_alloc(cloud, sizeof *ports);

    assert(cloud_on_control_loop(cloud));
    if (!ports)
        return error_set(err, -ENOMEM, "no memory");
    if (cloud->plan->https_port && !cloud->process->tls)
        return error_set(err, -E_SYNTAX, "https-port requires HTTPS; set tls-cert and tls-key");
    *ports = (struct web_ports){.port[PORT_HTTPS].number = (uint16_t)cloud->plan->https_port,
                                .port[PORT_HTTP].number = (uint16_t)cloud->plan->http_port};
    cloud->process->web_ports = ports;
    int rc = open_port(cloud, &ports->port[PORT_HTTPS], true, err);
    return rc ? rc : open_port(cloud, &ports->port[PORT_HTTP], false, err);
}

/* NULL: the port is not open. */
static struct http_server *server_of(const struct cloud *cloud, unsigned which)
{
    return cloud->process->web_ports ? cloud->process->web_ports->port[which].server[0] : NULL;
}

int web_ports_listen_floating(struct cloud *cloud, const char *ip, struct error *err)
{
    char address[CONN_ADDRESS_MAX];
    int rc = 0;

    for (unsigned i = 0; i < PORTS && rc == 0; i++) {
        if (!server_of(cloud, i))
            continue;
        format_address(ip, cloud->process->web_ports->port[i].number, address);
        rc = http_server_listen_floating(server_of(cloud, i), ip[0] ? address : NULL, err);
    }
    return rc;
}

bool web_ports_have_requests(const struct cloud *cloud)
{
    for (unsigned i = 0; i < PORTS; i++)
        if (server_of(cloud, i) && http_server_requests(server_of(cloud, i)))
            return true;
    return false;
}

void web_ports_drain(struct cloud *cloud, uint32_t quiet_ms)
{
    for (unsigned i = 0; i < PORTS; i++)
        if (server_of(cloud, i))
            http_server_drain(server_of(cloud, i), quiet_ms);
}

void web_ports_stop(struct cloud *cloud, int64_t deadline)
{
    for (unsigned i = 0; i < PORTS; i++) {
        if (!server_of(cloud, i))
            continue;
        struct web_port *port = &cloud->process->web_ports->port[i];

        http_server_stop(port->server[0], deadline);
        for (uint32_t loop = cloud->loop_count; loop-- > 0;)
            port->server[loop] = http_server_free(port->server[loop]);
    }
}
