/* cluster/cloud_parts.c - the memory of a cloud's parts, and of the jobs that run as long as the process. */
#include <assert.h>
#include <stdlib.h>

#include "cluster/cloud_private.h"
#include "cluster/cluster_clock.h"
#include "cluster/cluster_survey.h"
#include "cluster/credential_lease.h"
#include "cluster/drive_classes.h"
#include "cluster/rooms.h"

int cloud_init(struct cloud *cloud, struct cloud_plan *plan, const struct cloud_upcalls *upcalls)
{
    assert(!cloud->plan);
    cloud->plan = cloud->growing = plan;
    cloud->upcalls = upcalls;
    arena_init(&cloud->arena, MEMBERS_ARENA);
    cloud->members = calloc(1, sizeof *cloud->members);
    cloud->certificates = calloc(1, sizeof *cloud->certificates);
    cloud->etcd = calloc(1, sizeof *cloud->etcd);
    cloud->detector = calloc(1, sizeof *cloud->detector);
    cloud->rings = calloc(1, sizeof *cloud->rings);
    cloud->drives = calloc(1, sizeof *cloud->drives);
    cloud->classes = cloud_alloc(cloud, sizeof *cloud->classes);
    cloud->survey = cloud_alloc(cloud, sizeof *cloud->survey);
    cloud->clock = cloud_alloc(cloud, sizeof *cloud->clock);
    cloud->readiness = cloud_alloc(cloud, sizeof *cloud->readiness);
    cloud->rooms = cloud_alloc(cloud, sizeof *cloud->rooms);
    cloud->lease = cloud_alloc(cloud, sizeof *cloud->lease);
    cloud->address = cloud_alloc(cloud, sizeof *cloud->address);
    if (!cloud->members || !cloud->certificates || !cloud->etcd || !cloud->detector || !cloud->rings ||
        !cloud->drives)
        return -ENOMEM;
    if (!cloud->classes || !cloud->survey || !cloud->clock || !cloud->readiness || !cloud->lease ||
        !cloud->address || !cloud->rooms)
        return -ENOMEM;
    return 0;
}

void cloud_done(struct cloud *cloud)
{
    if (cloud->rings)
        cloud_rings_done(cloud);
    if (cloud->classes)
        rs__ring_classes__free_unpacked(cloud->classes->record, NULL);
    free(cloud->members);
    free(cloud->certificates);
    free(cloud->etcd);
    free(cloud->detector);
    free(cloud->rings);
    free(cloud->drives);
    arena_done(&cloud->arena);
}

void *cloud_alloc(struct cloud *cloud, size_t size)
{
    return arena_calloc(&cloud->arena, 1, size);
}

int cloud_job(struct cloud *cloud, struct periodic *periodic, const char *name, WAITS int (*run)(void *ctx),
              void *ctx, int32_t interval_ms, unsigned flags)
{
    const struct periodic_job job = {.name = name,
                                     .run = run,
                                     .ctx = ctx,
                                     .interval_ms = interval_ms,
                                     .at_once = flags & RUN_AT_ONCE,
                                     .until = flags & RUN_UNTIL_STOP ? &cloud->stopping : NULL};

    return periodic_start(periodic, cloud->env, &job);
}

int cloud_every(struct cloud *cloud, const char *name, WAITS int (*run)(void *cloud), int32_t interval_ms,
                unsigned flags)
{
    struct periodic *job = cloud_alloc(cloud, sizeof *job);

    assert(cloud_on_control_loop(cloud));
    return job ? cloud_job(cloud, job, name, run, cloud, interval_ms, flags | RUN_UNTIL_STOP) : -ENOMEM;
}
