/* base/conn_splice.c - joins two connections: what one reads, the other writes. */
#include <stdlib.h>

#include "base/conn.h"

enum { PIECE_BYTES = 256 * 1024 };

struct pump {
    struct env *env;
    struct conn *from, *to;
    int64_t patience;
    struct wait_group *both;
};

WAITS static void pump(void *arg)
{
    struct pump *p = arg;
    uint8_t *piece = malloc(PIECE_BYTES);
    size_t size = 0;
    int rc = piece ? 0 : -ENOMEM;

    while (rc == 0 && (rc = conn_read(p->from, piece, PIECE_BYTES, TASK_FOREVER, &size)) == 0 && size)
        rc = conn_write(p->to, &(struct iovec){piece, size}, 1,
                        p->patience ? env_now(p->env) + p->patience : TASK_FOREVER);
    if (rc == 0) {
        conn_end(p->to);
    } else {
        conn_shutdown(p->from);
        conn_shutdown(p->to);
    }
    free(piece);
    wait_group_done(p->both);
}

void conn_splice(struct env *env, struct conn *a, struct conn *b, int64_t patience)
{
    struct wait_group both = {0};
    struct pump there = {env, a, b, patience, &both}, back = {env, b, a, patience, &both};

    wait_group_add(&both, 2);
    if (task_spawn(task_sched(), NULL, "conn.splice", pump, &there) != 0)
        return;
    pump(&back);
    if (wait_group_wait(&both, TASK_FOREVER) != 0) { /* Cancelled. */
        conn_shutdown(a);
        conn_shutdown(b);
        wait_group_wait_shielded(&both);
    }
}
