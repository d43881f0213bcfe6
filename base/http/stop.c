/* Draining and stopping a server together with its fronts. Each step is done on every loop before the next, since a
 * request may be on its way between them. */
#include "base/http/private.h"

struct stop {
    uint32_t quiet_ms;
    int64_t deadline;
    bool late; /* Some connection was left at the deadline. */
};

WAITS static void on_each(struct http_server *home, WAITS void (*step)(struct http_server *, struct stop *),
                          struct stop *stop)
{
    struct task_visit visit;

    step(home, stop);
    for (uint32_t i = 0; i < home->front_count; i++) {
        task_visit(&visit, home->fronts[i]->env);
        step(home->fronts[i], stop);
        task_visit_end(&visit);
    }
}

static void drain(struct http_server *server, struct stop *stop)
{
    if (server->stopping)
        return;
    server->stopping = true;
    server->quiet_ms = stop->quiet_ms;
    server->quiet_at = env_now(server->env) + (int64_t)stop->quiet_ms * NS_PER_MS;
    if (server->accept_task)
        task_cancel(server->accept_task);
    if (server->floating_task)
        task_cancel(server->floating_task);
}

/* Shuts those that wait for a request since before the server drained; the others end by themselves. */
WAITS static void shut_quiet(struct http_server *server, struct stop *stop)
{
    if (server->quiet_ms > 0)
        (void)wait_group_wait(&server->live,
                              server->quiet_at < stop->deadline ? server->quiet_at : stop->deadline);
    int64_t before = env_now(server->env) - (int64_t)server->quiet_ms * NS_PER_MS;
    for (struct http_connection *c = server->connections; c; c = c->next)
        if (c->idle && c->idle_since <= before)
            conn_shutdown(c->conn);
}

WAITS static void await_requests(struct http_server *server, struct stop *stop)
{
    if (wait_group_wait(&server->live, stop->deadline) != 0)
        stop->late = true;
}

static void cut_off(struct http_server *server, struct stop *stop)
{
    (void)stop;
    server->cut_off = true;
    for (struct http_connection *c = server->connections; c; c = c->next)
        http_connection_cut(c);
}

WAITS static void await_end(struct http_server *server, struct stop *stop)
{
    (void)stop;
    wait_group_wait_shielded(&server->live);
}

void http_connection_cut(struct http_connection *c)
{
    if (c->task)
        task_cancel(c->task);
    conn_shutdown(c->conn);
}

WAITS void http_server_drain(struct http_server *server, uint32_t quiet_ms)
{
    on_each(server, drain, &(struct stop){.quiet_ms = quiet_ms});
}

WAITS void http_server_stop(struct http_server *server, int64_t deadline)
{
    struct stop stop = {.deadline = deadline};

    on_each(server, drain, &stop);
    on_each(server, shut_quiet, &stop);
    on_each(server, await_requests, &stop);
    if (!stop.late)
        return;
    on_each(server, cut_off, &stop);
    on_each(server, await_end, &stop);
}
