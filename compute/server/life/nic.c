/* compute/server/life/nic.c - ports of servers: made or taken, bound to the server's host, given up. */
#include "compute/network/launch_port.h"
#include "compute/server/life/life.h"

/* A node can freeze at any moment. When it wakes, it must not touch the port of a server that has moved on meanwhile. */
static struct neutron_nic_guard guard_of(const struct work *w)
{
    return (struct neutron_nic_guard) { .mirror = &w->nova->rest.mirror, .kind = SERVER, .id = w->s->id, .host = w->s->host };
}

/* A node that wakes up replays old records. By those its port may need no change, which no guard would refuse. */
WAITS static int confirm_host(struct work *w)
{
    struct mirror *mirror = &w->nova->rest.mirror;
    const char    *key = arena_printf(w->arena, "%sserver/%s", mirror->prefix, w->s->id);
    int            rc = key ? mirror_refresh(mirror, slice_str(key)) : -ENOMEM;

    if (rc)
        return rc;
    const struct mirror_record *record = mirror_get(mirror, SERVER, w->s->id);
    return record && strcmp(SERVER_OF(record)->host, w->s->host) == 0 ? 0 : -E_STALE;
}

int life_nic_comes(struct work *w, const Rs__NovaNic *n)
{
    const Rs__NovaServer         *s = w->s;
    const struct neutron_nic_want want = {
        .port_id = n->port_id, .network_id = n->own ? n->network_id : NULL, .fixed_ip = n->fixed_ip, .project = s->project_id, .user = s->user_id,
        .server_id = s->id, .zone = s->zone, .groups = (const char *const *)s->security_groups, .group_count = (uint32_t)s->n_security_groups,
        .dns_name = s->hostname,
    };
    if (life_delegates(w))
        return life_delegate(w, STEP(NIC_COMES), n->port_id, NULL, false);
    const struct neutron_nic_guard guard = guard_of(w);
    int                            rc = confirm_host(w);
    return rc ? rc : neutron_nic_take(w->nova->options.neutron, &guard, &want, s->host, w->err);
}

int life_nic_bind(struct work *w, const Rs__NovaNic *n, const char *host, bool coming)
{
    if (life_delegates(w))
        return life_delegate(w, STEP(NIC_BIND), n->port_id, host, coming);
    const struct neutron_nic_guard guard = guard_of(w);
    return neutron_nic_bind(w->nova->options.neutron, &guard, n->port_id, host, coming, w->err);
}

int life_nic_leaves(struct work *w, const Rs__NovaNic *n)
{
    if (life_delegates(w))
        return life_delegate(w, STEP(NIC_LEAVES), n->port_id, NULL, false);
    const struct neutron_nic_guard guard = guard_of(w);
    return neutron_nic_leave(w->nova->options.neutron, &guard, n->port_id, w->s->id, n->own, w->err);
}

bool life_port_is_deleted(struct work *w, const char *port_id)
{
    struct neutron_nic   nic;
    struct control_entry entry;

    if (neutron_nic_get(w->nova->options.neutron, port_id, w->arena, &nic) != -ENOENT)
        return false;
    const char *key = arena_printf(w->arena, "neutron/port/%s", port_id);   /* This node may not have heard of a new port yet. */
    return key && control_get(w->nova->rest.mirror.control, slice_str(key), w->arena, &entry) == -ENOENT;
}

static int mark_leaving(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *port_id)
{
    (void)w, (void)txn;
    for (size_t i = 0; i < s->n_nics; i++)
        if (strcmp(s->nics[i]->port_id, port_id) == 0)
            s->nics[i]->state = RS__NOVA_PART_STATE__NOVA_LEAVING;
    return 0;
}

int life_nics_prune(struct work *w)
{
    int rc = 0;

    for (size_t i = 0; i < w->s->n_nics && rc == 0; i++)
        if (w->s->nics[i]->state != RS__NOVA_PART_STATE__NOVA_LEAVING && life_port_is_deleted(w, w->s->nics[i]->port_id))
            rc = life_change(w, mark_leaving, w->s->nics[i]->port_id);
    return rc;
}

int life_nics(struct work *w)
{
    int rc = 0;

    for (size_t i = 0; i < w->s->n_nics && rc == 0; i++) {
        if (w->s->nics[i]->state == RS__NOVA_PART_STATE__NOVA_WANTED)   /* The others are bound since they were attached. */
            rc = life_nic_comes(w, w->s->nics[i]);
        if (rc == -ENOENT && w->s->launched_at && !w->s->nics[i]->own)   /* The guest starts without a deleted port. */
            rc = life_port_is_deleted(w, w->s->nics[i]->port_id) ? 0 : -EAGAIN;
    }
    return rc;
}

int life_nics_leave(struct work *w)
{
    int rc = w->s->n_nics ? launch_ports_delete(w->nova->options.neutron, w->s->id, w->err) : 0;

    for (size_t i = 0; i < w->s->n_nics && rc == 0; i++)
        rc = life_nic_leaves(w, w->s->nics[i]);
    return rc;
}
