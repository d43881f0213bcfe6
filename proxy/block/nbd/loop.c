/* proxy/block/nbd/loop.c - connections on the event loops of their disks, and what those to one disk share. */
#include <assert.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/resume.h"
#include "proxy/block/nbd/nbd.h"
#include "proxy/block/nbd/private.h"

static bool same_disk(const struct disk_id *a, const struct disk_id *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

/* --- Disks. --- */

static struct nbd_disk *disk_find(const struct nbd_loop *loop, const struct disk_id *id)
{
    struct nbd_disk *disk = loop->disks;

    while (disk && !same_disk(&disk->id, id))
        disk = disk->next;
    return disk;
}

struct nbd_disk *nbd_disk_get(struct nbd_loop *loop, const struct disk_id *id,
                              const struct nbd_limits *limits)
{
    struct nbd_disk *disk = disk_find(loop, id);

    if (!disk) {
        disk = calloc(1, sizeof *disk);
        if (!disk)
            return NULL;
        disk->id = *id;
        disk->next = loop->disks;
        loop->disks = disk;
    }
    disk->connections++;
    nbd_throttle_set(&disk->throttle, limits);
    return disk;
}

struct nbd_disk *nbd_disk_put(struct nbd_loop *loop, struct nbd_disk *disk)
{
    if (!disk || --disk->connections > 0)
        return NULL;
    struct nbd_disk **at = &loop->disks;
    while (*at != disk)
        at = &(*at)->next;
    *at = disk->next;
    free(disk);
    return NULL;
}

/* --- Moving. --- */

/* NULL: no memory. */
static struct nbd_loop *loop_for(struct nbd_server *server, const struct disk_id *id)
{
    struct disk_service *service = disk_service_for(server->options.disks, id);
    struct nbd_loop *loop = server->loops;

    while (loop && loop->service != service)
        loop = loop->next;
    if (loop)
        return loop;
    loop = malloc(sizeof *loop);
    if (!loop)
        return NULL;
    *loop = (struct nbd_loop){.next = server->loops, .env = disk_service_env(service), .service = service};
    server->loops = loop;
    return loop;
}

int nbd_connection_move(struct nbd_connection *c, const struct disk_id *id)
{
    assert(!c->loop && c->task == task_self());
    c->loop = loop_for(c->server, id);
    if (!c->loop)
        return -ENOMEM;
    c->id = *id;
    if (c->loop->env != c->env) {
        conn_detach(c->conn);
        task_visit(&c->visit, c->loop->env);
        c->env = c->loop->env;
        conn_attach(c->conn, c->env);
    }
    LIST_INSERT_HEAD(&c->loop->connections, c, in_loop);
    return 0;
}

void nbd_connection_return(struct nbd_connection *c)
{
    if (!c->loop)
        return;
    assert(!c->disk && !c->shared && !c->reader);
    LIST_REMOVE(c, in_loop);
    if (c->env != c->server->env) {
        conn_detach(c->conn);
        task_visit_end(&c->visit);
        c->env = c->server->env;
        conn_attach(c->conn, c->env);
    }
    c->loop = NULL;
    c->ending = c->revoked = false;
    if (c->server->stopping) /* The stop may have missed it on its way. */
        conn_shutdown(c->conn);
}

void nbd_each_moved(struct nbd_server *server, void (*fn)(struct nbd_connection *c))
{
    struct task_visit visit;

    for (struct nbd_loop *loop = server->loops; loop; loop = loop->next) {
        task_visit(&visit, loop->env);
        for (struct nbd_connection *c = LIST_FIRST(&loop->connections); c; c = LIST_NEXT(c, in_loop))
            fn(c);
        task_visit_end(&visit);
    }
}

void nbd_loops_free(struct nbd_server *server)
{
    while (server->loops) {
        struct nbd_loop *loop = server->loops;

        assert(!loop->disks && LIST_EMPTY(&loop->connections));
        server->loops = loop->next;
        free(loop);
    }
}

/* --- Orders from the server's loop. They arrive before any task that it sends there later, also that of a stop. --- */

struct order {
    struct worker_job job; /* First. */
    struct nbd_loop *loop;
    struct disk_id id;
    enum { ORDER_LIMITS, ORDER_RECONNECT, ORDER_REVOKE } kind;
    struct nbd_limits limits;
};

static void carry_out(const struct order *order)
{
    struct nbd_disk *disk = disk_find(order->loop, &order->id);

    if (order->kind == ORDER_LIMITS) {
        if (disk)
            nbd_throttle_set(&disk->throttle, &order->limits);
        return;
    }
    for (struct nbd_connection *c = LIST_FIRST(&order->loop->connections); c; c = LIST_NEXT(c, in_loop))
        if (order->kind == ORDER_REVOKE ? c->revoked : disk && c->shared == disk)
            nbd_connection_end(c);
}

static void on_order(struct worker_job *job)
{
    carry_out((struct order *)job);
    free(job);
}

static struct nbd_connection *next_to(struct nbd_connection *c, const struct disk_id *id)
{
    while (c && !(c->loop && same_disk(&c->id, id)))
        c = LIST_NEXT(c, in_server);
    return c;
}

static void send_order(struct nbd_server *server, struct order order)
{
    struct nbd_connection *c = next_to(LIST_FIRST(&server->connections), &order.id);

    if (!c)
        return;
    order.loop = c->loop;
    order.job.done = on_order;
    if (order.loop->env == server->env) {
        carry_out(&order);
        return;
    }
    struct order *copy = malloc(sizeof *copy);
    if (copy) {
        *copy = order;
        env_post(order.loop->env, &copy->job);
        return;
    }
    log_warn("nbd.dropped", "why=%s",
             error_name(-ENOMEM)); /* Its clients connect again, which does the same. */
    for (; c; c = next_to(LIST_NEXT(c, in_server), &order.id))
        task_cancel(c->task);
}

void nbd_set_limits(struct nbd_server *server, const struct disk_id *id, const struct nbd_limits *limits)
{
    send_order(server, (struct order){.id = *id, .limits = *limits});
}

void nbd_reconnect(struct nbd_server *server, const struct disk_id *id)
{
    /* Also those that are on their way there or open the disk: they were admitted before this. */
    for (struct nbd_connection *c = next_to(LIST_FIRST(&server->connections), id); c;
         c = next_to(LIST_NEXT(c, in_server), id))
        c->ending = true;
    send_order(server, (struct order){.id = *id, .kind = ORDER_RECONNECT});
}

/* The name of a connection does not change while it is at its disk's loop. */
void nbd_revoke(struct nbd_server *server, const struct disk_id *id,
                bool (*holds)(void *ctx, struct slice name), void *ctx)
{
    for (struct nbd_connection *c = LIST_FIRST(&server->connections); c; c = LIST_NEXT(c, in_server)) {
        if (!c->loop || c->client.way != NBD_BY_TCP || c->revoked || (id && !same_disk(&c->id, id)) ||
            holds(ctx, slice_of(c->shake.name.bytes, c->shake.name.size)))
            continue;
        char name[NBD_EXPORT_NAME_MAX + 1];
        log_info("nbd.revoked", "peer=%s export=\"%s\"", c->client.peer, nbd_logged_name(c, name));
        c->revoked = c->ending = true;
        send_order(server, (struct order){.id = c->id, .kind = ORDER_REVOKE});
    }
}

uint64_t nbd_count_requests(const struct nbd_server *server, const struct disk_id *id)
{
    uint64_t count = 0;

    for (struct nbd_connection *c = next_to(LIST_FIRST(&server->connections), id); c;
         c = next_to(LIST_NEXT(c, in_server), id))
        count += c->served;
    return count;
}

uint64_t nbd_count_interruptions(const struct nbd_server *server)
{
    return server->interruptions;
}

void nbd_note_failure(struct nbd_server *server, int rc)
{
    if (resume_is_interruption(rc) || rc == -E_FENCED)
        server->interruptions++;
}

uint32_t nbd_connections(const struct nbd_server *server, const struct disk_id *id)
{
    uint32_t count = 0;

    for (struct nbd_connection *c = next_to(LIST_FIRST(&server->connections), id); c;
         c = next_to(LIST_NEXT(c, in_server), id))
        count++;
    return count;
}
