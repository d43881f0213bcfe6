/* The event loops of a process: how many there are, which does what, and their ends of the RPC. */
#include <stdlib.h>

#include "base/budget.h"
#include "base/counter.h"
#include "base/schedule/flow_report.h"
#include "base/rpc_tcp.h"
#include "cluster/cloud_private.h"

GAUGE(process_loops, "Event loops of this process.");

#define LOOPS_VARIABLE "RINGSTACK_LOOPS"

enum {
    LOOPS_DEFAULT_MIN = 2, /* On any machine, so that no request to an API holds up a guest's disk. */
    LOOPS_DEFAULT_MAX = 16
};

static int loop_count(const struct cloud_plan *plan, uint32_t *ret_count, struct error *err)
{
    const char *preset = getenv(LOOPS_VARIABLE);
    uint64_t count = plan->loops;

    if (count == 0 && preset && (!slice_u64(slice_str(preset), &count) || count < 1 || count > LOOPS_MAX))
        return error_set(err, -EINVAL, LOOPS_VARIABLE " must be a number from 1 to %d", LOOPS_MAX);
    if (count == 0 && !plan->proxy && !plan->storage)
        count = 1;
    if (count == 0 && budget_cores() < LOOPS_DEFAULT_MIN)
        count = LOOPS_DEFAULT_MIN;
    if (count == 0)
        count = budget_cores() < LOOPS_DEFAULT_MAX ? budget_cores() : LOOPS_DEFAULT_MAX;
    *ret_count = (uint32_t)count;
    return 0;
}

int cloud_loops_new(struct cloud *cloud, struct error *err)
{
    int rc = loop_count(cloud->plan, &cloud->loop_count, err);

    if (rc == 0)
        rc = loops_new(cloud->env, cloud->loop_count, &cloud->loops, err);
    if (rc)
        return rc;
    for (uint32_t i = 0; i < cloud->loop_count; i++) {
        cloud->loop[i] = (struct cloud_loop){.cloud = cloud, .env = loops_env(cloud->loops, i)};
        cloud->loop[i].env->usage = flow_usage_new();
        if (!cloud->loop[i].env->usage)
            return error_set(err, -ENOMEM, "no memory for the event loops");
    }
    gauge_set(process_loops, cloud->loop_count);
    return 0;
}

/* The data loop with the fewest, if there is one. The row cache follows the drives. */
struct cloud_loop *cloud_loop_for_drive(struct cloud *cloud)
{
    struct cloud_loop *best = &cloud->loop[cloud->loop_count - 1];
    uint32_t drives = 1;

    for (uint32_t i = cloud->loop_count; i-- > (cloud->loop_count > 1 ? 1 : 0);) {
        drives += cloud->loop[i].drives;
        if (cloud->loop[i].drives < best->drives)
            best = &cloud->loop[i];
    }
    best->drives++;
    task_exclusive();
    for (uint32_t i = 0; i < cloud->loop_count; i++)
        cloud->loop[i].row_memory.limit = budget_share(BUDGET_ROW_CACHE) / drives * cloud->loop[i].drives;
    return best;
}

int cloud_on_loops(struct cloud *cloud, int (*fn)(struct cloud_loop *loop, void *arg), void *arg)
{
    struct task_visit visit;
    int rc = 0;

    for (uint32_t i = 0; i < cloud->loop_count && rc == 0; i++) {
        task_visit(&visit, cloud->loop[i].env);
        rc = fn(&cloud->loop[i], arg);
        task_visit_end(&visit);
    }
    return rc;
}

const struct ring *cloud_loop_index_ring(void *loop, uint8_t replicas)
{
    const struct row_view *view = row_rings_view(((struct cloud_loop *)loop)->rings, replicas);

    return view ? view->ring : NULL;
}

/* Other roles have a service without devices: it makes the answers of the storage role known to their RPC. */
int cloud_loops_serve(struct cloud *cloud)
{
    for (uint32_t i = 0; i < cloud->loop_count; i++) {
        struct cloud_loop *loop = &cloud->loop[i];

        loop->rpc = i ? rpc_new(loop->env, cloud->cluster_id) : cloud->rpc;
        loop->rings = row_rings_new();
        if (!loop->rpc || !loop->rings || storage_service_new(loop->rpc, &cloud->hlc, &loop->service) != 0)
            return -ENOMEM;
        if (i > 0)
            storage_service_join(loop->service, cloud->loop[0].service);
    }
    return 0;
}

int cloud_loops_connect(struct cloud *cloud)
{
    int rc = 0;

    for (uint32_t i = 1; i < cloud->loop_count && rc == 0; i++)
        rc = rpc_tcp_join(cloud->loop[i].rpc, cloud->tcp, &cloud->loop[i].lanes);
    return rc;
}

void cloud_loops_free(struct cloud *cloud)
{
    for (uint32_t i = cloud->loop_count; i-- > 0;) {
        struct cloud_loop *loop = &cloud->loop[i];

        blob_client_free(loop->blobs);
        row_client_free(loop->rows);
        storage_service_free(loop->service);
        row_rings_free(loop->rings);
        rpc_tcp_close(loop->lanes);
        if (i > 0)
            rpc_free(loop->rpc);
        if (cloud->loops)
            loop->env->usage = flow_usage_free(loop->env->usage);
    }
}
