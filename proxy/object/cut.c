/* proxy/object/cut.c - see cut.h. */
#include "proxy/object/cut.h"

#include "base/schedule/flow.h"
#include "base/log.h"
#include "proxy/object/service.h"
#include "storage/row/row_cut.h"

static int64_t step_deadline(const struct object_service *s)
{
    return env_now(s->options.env) + ROW_CUT_STEP_MS * NS_PER_MS;
}

static int hold_root(struct object_service *s, const struct container *view, struct held *ret_held)
{
    return held_container(s, view->shard.id, view->policy, (struct ballot){0}, ret_held, NULL);
}

int container_cut_begin(struct object_service *s, struct container *view, int64_t pause_ms,
                        struct arena *arena)
{
    struct slice packed = SLICE_NONE;
    struct held held;
    int rc = hold_root(s, view, &held);

    if (rc)
        return rc;
    rc = row_cut_arm(s->options.rows, &held.shard, step_deadline(s), &view->cut);
    if (rc == 0)
        rc = task_sleep(pause_ms * NS_PER_MS);
    struct flow former = task_set_class(FLOW_INTERACTIVE); /* Writers wait for a new configuration. */
    if (rc == 0)
        rc = row_cut_take(s->options.rows, &held.shard, view->cut, step_deadline(s), arena, &packed);
    task_set_flow(former);
    if (rc == 0) /* What a backup that died has left must not stay for as long as this one takes. */
        (void)row_cut_sweep(s->options.rows, &held.shard, step_deadline(s));
    held_drop(&held);
    if (rc)
        return rc;
    Rs__ContainerConfig *config = RECORD_UNPACK(arena, rs__container_config, packed);
    if (!config)
        return -E_CORRUPT;
    view->config = config;
    view->shard.config = (struct ballot){0};
    return 0;
}

static bool has_full_drive(const struct object_service *s, const struct policy *policy)
{
    const struct blob_directory *directory = &s->options.directory;
    const struct ring *ring = directory->ring(directory->ctx, policy_current(policy)->index);

    if (!ring || !directory->device_full)
        return false;
    for (uint32_t id = 0; id < ring_device_end(ring); id++)
        if (ring_device(ring, (uint16_t)id) && directory->device_full(directory->ctx, (uint16_t)id))
            return true;
    return false;
}

/* Clients delete objects to make room, and must get it. Garbage collection sees only the root shard's drives. */
WAITS static int yield_space(struct object_service *s, const struct container *view, const struct shard *root)
{
    if (!has_full_drive(s, view->data_policy) ||
        !row_cut_holds_much(s->options.rows, root, view->cut, step_deadline(s)))
        return 0;
    int rc = row_cut_end(s->options.rows, root, view->cut, step_deadline(s));
    if (rc)
        return rc;
    log_info("row.cut_broken", "why=\"%s\"", "a drive is full");
    return -ESTALE;
}

int container_cut_renew(struct object_service *s, const struct container *view)
{
    struct held held;
    int rc = hold_root(s, view, &held);

    if (rc)
        return rc;
    rc = row_cut_renew(s->options.rows, &held.shard, view->cut, step_deadline(s));
    if (rc == 0)
        rc = yield_space(s, view, &held.shard);
    held_drop(&held);
    return rc;
}

int container_cut_check(struct object_service *s, const struct container *view)
{
    struct held held;
    int rc = hold_root(s, view, &held);

    if (rc)
        return rc;
    rc = row_cut_check(s->options.rows, &held.shard, view->cut, step_deadline(s));
    held_drop(&held);
    return rc;
}

void container_cut_end(struct object_service *s, const struct container *view)
{
    struct held held;

    if (view->cut == 0 || hold_root(s, view, &held))
        return;
    if (row_cut_end(s->options.rows, &held.shard, view->cut, step_deadline(s)) == 0)
        (void)row_cut_sweep(s->options.rows, &held.shard, step_deadline(s));
    held_drop(&held);
}
