/* compute/server/life/delegate.c - steps that a proxy does for a compute host that is none.
 *
 * The host says only which step, and of which disk or port. The proxy reads the server's record from the store,
 * checks that it is on that host, and calls the function that a host with the proxy role calls itself. */
#include "base/record.h"
#include "compute/server/host_rights.h"
#include "compute/server/life/life.h"
#include "storage/device/device.h"

enum { STEP_MS = 3 * LIFE_STEP_MS };

/* --- The host's side. --- */

int life_delegate(struct work *w, Rs__NovaStep__What what, const char *id, const char *text, bool coming)
{
    Rs__NovaStep step = RS__NOVA_STEP__INIT;

    step.what = what;
    step.server_id = w->s->id;
    step.id = (char *)(id ? id : "");
    step.text = (char *)(text ? text : "");
    step.coming = coming;
    return nova_delegate_call(w->nova, &step, STEP_MS, NULL, w->err);
}

/* --- The proxy's side. --- */

static int not_its(const struct work *w, const char *id)
{
    return error_set(w->err, -E_FORBIDDEN, "%.64s is no part of server %s", id, w->s->id);
}

WAITS static int do_disk(struct work *w, const Rs__NovaStep *step)
{
    Rs__NovaDisk *d = NULL;

    for (size_t i = 0; i < w->s->n_disks; i++)
        d = strcmp(w->s->disks[i]->disk_id, step->id) == 0 ? w->s->disks[i] : d;
    if (step->what == STEP(DISK_DROP)) {
        bool own = d ? !d->volume_id[0] : step->id[0] && strcmp(step->id, w->s->rescue_disk) == 0;

        return own ? life_disk_drop(w, step->id) : not_its(w, step->id);
    }
    if (!d)
        return not_its(w, step->id);
    if (step->what == STEP(DISK_LEAVES))
        return life_disk_leaves(w, d, false);
    d->device = step->text;
    return step->what == STEP(DISK_COMES) ? life_disk_comes(w, d) : life_disk_came(w, d);
}

WAITS static int do_nic(struct work *w, const Rs__NovaStep *step)
{
    const Rs__NovaNic *n = life_nic_of(w->s, step->id);
    struct neutron_nic port;

    if (!n)
        return not_its(w, step->id);
    if (step->what == STEP(NIC_COMES))
        return life_nic_comes(w, n);
    if (step->what == STEP(NIC_LEAVES))
        return life_nic_leaves(w, n);
    if (step->text[0] && !host_has_server(step->text, w->s))
        return not_its(w, step->text);
    /* A port that its user has given to another server meanwhile is not this host's to move. */
    if (neutron_nic_get(w->nova->options.neutron, n->port_id, w->arena, &port) == 0 && port.server_id &&
        port.server_id[0] && strcmp(port.server_id, w->s->id) != 0)
        return not_its(w, step->id);
    return life_nic_bind(w, n, step->text, step->coming);
}

WAITS static int do_step(struct work *w, const Rs__NovaStep *step)
{
    switch (step->what) {
    case STEP(DISK_COMES):
    case STEP(DISK_CAME):
    case STEP(DISK_LEAVES):
    case STEP(DISK_DROP):
        return do_disk(w, step);
    case STEP(NIC_COMES):
    case STEP(NIC_BIND):
    case STEP(NIC_LEAVES):
        return do_nic(w, step);
    case STEP(ROOT_REFILL):
    case STEP(IMAGE_FILL):
    case STEP(IMAGE_ROTATE):
    case STEP(IMAGE_KILL):
    case STEP(IMAGE_SHELF):
    case STEP(IMAGE_UNSHELF):
        return life_image_step(w, step->what);
    case STEP(ROOT_GROWS):
        return life_grow_root(w);
    case STEP(RESCUE_DISK):
        return w->s->job == RS__NOVA_JOB__NOVA_RESCUE && w->s->rescue_disk[0] ? life_rescue_disk(w)
                                                                              : -E_STALE;
    case STEP(DELETE):
        return w->s->job == RS__NOVA_JOB__NOVA_DELETE ? life_delete(w) : -E_STALE;
    default:
        return error_set(w->err, -E_TOO_NEW, "this version does not know that step");
    }
}

WAITS static int serve(struct nova *nova, const char *host, const Rs__NovaStep *step,
                       struct rpc_message *reply, struct error *err)
{
    struct arena *arena = &reply->arena;
    Rs__NovaStepReply *answer = record_new(arena, &rs__nova_step_reply__descriptor);
    const char *key = arena_printf(arena, "%sserver/%.36s", nova->rest.mirror.prefix, step->server_id);
    struct work w;
    int rc = answer && key ? mirror_refresh(&nova->rest.mirror, slice_str(key)) : -ENOMEM;

    if (rc)
        return rc;
    if (!life_open(&w, nova, NULL, key + strlen(nova->rest.mirror.prefix), 1, arena, err))
        return -E_STALE;
    if (step->what == STEP(METADATA)) {
        if (!life_nic_of(w.s, step->id) || !neutron_nic_routed_by(nova->options.neutron, step->id, host))
            return error_set(err, -E_FORBIDDEN, "host %s has no router for that port", host);
        answer->server = w.s;
        reply->head = &answer->base;
        return 0;
    }
    if (!host_has_server(host, w.s))
        return error_set(err, -E_STALE, "server %s is not on host %s", w.s->id, host);
    return do_step(&w, step);
}

struct delegated {
    struct delegated *next;
    struct task *task;
};

WAITS static int handle(void *ctx, const struct rpc_request *request, struct rpc_message *reply,
                        struct error *err)
{
    struct nova *nova = ctx;

    if (!nova)
        return -E_CLOSED;
    const char *host = nova->options.host_of(nova->options.ctx, request->from);
    if (!host)
        return error_set(err, -E_FORBIDDEN, "that node is no compute host");
    struct delegated self = {nova->delegated, task_self()}, **at = &nova->delegated;
    nova->delegated = &self;
    wait_group_add(&nova->delegating, 1);
    int rc = serve(nova, host, (const Rs__NovaStep *)request->message->head, reply, err);
    while (*at != &self)
        at = &(*at)->next;
    *at = self.next;
    wait_group_done(&nova->delegating);
    return rc;
}

static void answer_for(struct nova *nova, struct nova *ctx)
{
    if (nova->options.rpc)
        rpc_register(nova->options.rpc, METHOD_HOST_STEP, "host-step", &rs__nova_step__descriptor,
                     &rs__nova_step_reply__descriptor, nova->options.host_of ? handle : NULL, ctx);
}

void nova_delegate_start(struct nova *nova)
{
    answer_for(nova, nova);
}

void nova_delegate_stop(struct nova *nova)
{
    answer_for(nova, NULL);
    for (struct delegated *d = nova->delegated; d; d = d->next)
        task_cancel(d->task);
    wait_group_wait_shielded(&nova->delegating);
}
