/* base/rpc_tcp_sift.c - see rpc_tcp_sift.h. */
#include "base/rpc_tcp_sift.h"

#include "base/rpc_tcp_private.h"

struct sifting {
    rpc_tcp_keeps keeps;
    const void *ctx;
    bool ends, found;
    uint32_t node; /* The one that was found. */
};

static void sift_link(struct sifting *s, uint32_t node, struct link *link)
{
    if (!link || (s->found && node != s->node) || tcp_link_is_kept(link, s->keeps, s->ctx))
        return;
    s->found = true;
    s->node = node;
    if (s->ends)
        tcp_link_shut(link);
}

static void sift_loop(struct sifting *s, const struct rpc_tcp *tcp)
{
    for (uint32_t i = 0; i < tcp->peers_count; i++) {
        sift_link(s, tcp->peers[i]->node, tcp->peers[i]->made);
        sift_link(s, tcp->peers[i]->node, tcp->peers[i]->accepted);
    }
}

bool rpc_tcp_sift(struct rpc_tcp *tcp, rpc_tcp_keeps keeps, const void *ctx, bool ends)
{
    struct sifting s = {.keeps = keeps, .ctx = ctx, .ends = ends};

    sift_loop(&s, tcp);
    for (uint32_t i = 0; i < tcp->others_count; i++) {
        struct rpc_tcp *lanes = tcp->others[i];
        struct task_visit visit;

        task_visit(&visit, lanes->env);
        sift_loop(&s, lanes);
        task_visit_end(&visit);
    }
    return s.found;
}
