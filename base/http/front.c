/* Fronts: servers on other loops that are given the connections which one server accepts. */
#include <assert.h>
#include <stdlib.h>

#include "base/http/private.h"

enum { HANDOVERS_MAX = LISTEN_BACKLOG }; /* Beyond its limit of connections, on their way to one front. */

struct handover {
    struct worker_job job; /* First. */
    struct http_server *front;
    struct conn *conn;
};

void http_server_add_front(struct http_server *server, struct http_server *front)
{
    assert(!server->listening && server->front_count < LOOPS_MAX);
    server->fronts[server->front_count++] = front;
    front->home = server;
    front->turns.requests_of_all_loops = &server->request_count;
    free(front->turns.ledger);
    front->turns.ledger = server->turns.ledger;
    for (uint32_t i = 0; i < server->front_count; i++)
        server->fronts[i]->turns.loops = server->front_count;
}

/* The one with the fewest connections; equals take turns. */
static struct http_server *least_loaded(struct http_server *home)
{
    struct http_server *best = home;

    for (uint32_t i = 0; i < home->front_count; i++) {
        struct http_server *front = home->fronts[(home->next_front + i) % home->front_count];

        if (i == 0 || front->load < best->load)
            best = front;
    }
    home->next_front++;
    return best;
}

static void on_handover(struct worker_job *job)
{
    struct handover *handover = (struct handover *)job;

    conn_attach(handover->conn, handover->front->env);
    http_server_take(handover->front, handover->conn);
    free(handover);
}

void http_server_dispatch(struct http_server *home, struct conn *conn)
{
    struct http_server *front = least_loaded(home);
    struct handover *handover = NULL;

    if (front != home && front->load < home->limits.connections_max + HANDOVERS_MAX)
        handover = malloc(sizeof *handover);
    if (!handover) {
        home->load++;
        http_server_take(home, conn);
        return;
    }
    *handover = (struct handover){.job.done = on_handover, .front = front, .conn = conn};
    front->load++;
    conn_detach(conn);
    env_post(front->env, &handover->job);
}

/* --- Requests that need the control loop. The front's 'live' counts them all the while. --- */

static void depart(struct http_connection *c)
{
    http_pause(c);
    turn_end(&c->service->turns, &c->turn);
    http_connection_unlink(c);
    conn_detach(c->conn);
}

static void arrive(struct http_connection *c, struct http_server *server)
{
    conn_attach(c->conn, server->env);
    http_connection_link(server, c);
    c->task = task_self();
    c->rq.server = server;
    c->rq.env = server->env;
    if (server->cut_off)
        http_connection_cut(c);
}

WAITS void http_serve_on_control(struct http_request *rq, http_handler handler, void *ctx)
{
    struct http_connection *c = http_connection_of(rq);
    struct http_server *front = c->server, *service = c->service;
    struct task_visit visit;

    if (front == front->home) {
        handler(ctx, rq);
        return;
    }
    depart(c);
    task_visit(&visit, front->home->env);
    arrive(c, front->home);
    c->service = service->home;
    handler(ctx, rq);
    depart(c);
    task_visit_end(&visit);
    arrive(c, front);
    c->service = service;
}
