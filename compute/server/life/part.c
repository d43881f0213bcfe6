/* compute/server/life/part.c - disks and interfaces that come and go while a server has no job: one at a time, live when its guest runs. */
#include "base/text.h"
#include "compute/server/life/lease.h"

/* --- Names of disks in the guest. --- */

/* Requests name them; a server that was made otherwise gets names here. */
int life_name_devices(Rs__NovaServer *s, struct arena *arena)
{
    struct machine m;

    machine_of(s, s->flavor, &m, NULL);   /* The request has checked it. */
    for (size_t i = 0; i < s->n_disks; i++) {
        Rs__NovaDisk *d = s->disks[i];
        if (d->device[0] || d->state == RS__NOVA_PART_STATE__NOVA_LEAVING)
            continue;
        d->device = device_name_next(&m, s, d, RS__NOVA_PART_STATE__NOVA_LEAVING, arena);
        if (d->device == NULL)
            return -ENOMEM;
    }
    return 0;
}

/* --- What is so goes into the record. --- */

static const Rs__NovaDisk *disk_of(const Rs__NovaServer *s, const char *id)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (strcmp(s->disks[i]->disk_id, id) == 0)
            return s->disks[i];
    return NULL;
}

const Rs__NovaNic *life_nic_of(const Rs__NovaServer *s, const char *id)
{
    for (size_t i = 0; i < s->n_nics; i++)
        if (strcmp(s->nics[i]->port_id, id) == 0)
            return s->nics[i];
    return NULL;
}

void life_parts_settle(const Rs__NovaServer *done, Rs__NovaServer *s)
{
    for (size_t i = 0; i < s->n_disks; i++) {
        const Rs__NovaDisk *d = disk_of(done, s->disks[i]->disk_id);
        if (d && d->state == RS__NOVA_PART_STATE__NOVA_WANTED && s->disks[i]->state == RS__NOVA_PART_STATE__NOVA_WANTED) {
            s->disks[i]->state = RS__NOVA_PART_STATE__NOVA_ATTACHED;
            s->disks[i]->device = d->device;
            s->disks[i]->source = "";    /* It is there now. */
        }
    }
    for (size_t i = 0; i < s->n_nics; i++) {
        const Rs__NovaNic *n = life_nic_of(done, s->nics[i]->port_id);
        if (n && n->state == RS__NOVA_PART_STATE__NOVA_WANTED && s->nics[i]->state == RS__NOVA_PART_STATE__NOVA_WANTED)
            s->nics[i]->state = RS__NOVA_PART_STATE__NOVA_ATTACHED;
    }
}

/* Volumes and ports have to be told where their server is. */
void life_uproot(Rs__NovaServer *s)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (s->disks[i]->volume_id[0] && s->disks[i]->state == RS__NOVA_PART_STATE__NOVA_ATTACHED)
            s->disks[i]->state = RS__NOVA_PART_STATE__NOVA_WANTED;
    for (size_t i = 0; i < s->n_nics; i++)
        if (s->nics[i]->state == RS__NOVA_PART_STATE__NOVA_ATTACHED)
            s->nics[i]->state = RS__NOVA_PART_STATE__NOVA_WANTED;
}

/* --- One part. --- */

struct part {
    const char *disk, *port;             /* One of them; the other is NULL. */
    bool        comes;
    int         rc;
    const char *device;
};

/* Whoever asked for it has an action without an end. */
static const struct life_event events[2][2] = {
    { { .action = "detach_interface", .event = "compute_detach_interface" }, { .action = "attach_interface", .event = "compute_attach_interface" } },
    { { .action = "detach_volume", .event = "compute_detach_volume" }, { .action = "attach_volume", .event = "compute_attach_volume" } },
};

/* Who was to leave while it was still coming is to leave now. */
static Rs__NovaPartState after(const struct part *p, Rs__NovaPartState state)
{
    return p->comes && state == RS__NOVA_PART_STATE__NOVA_LEAVING ? state : RS__NOVA_PART_STATE__NOVA_ATTACHED;
}

/* It is attached; or it leaves the record, because it left the guest or never came into it. A disk that a guest holds on to stays. */
static int part_settled(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    const struct part *p = arg;
    struct life_event  event = events[p->disk != NULL][p->comes];
    bool               stays = p->comes == (p->rc == 0);
    size_t             disks = 0, nics = 0;

    for (size_t i = 0; i < s->n_disks; i++) {
        bool it = p->disk && strcmp(s->disks[i]->disk_id, p->disk) == 0;
        if (it && stays) {
            s->disks[i]->state = after(p, s->disks[i]->state);
            s->disks[i]->device = p->device ? (char *)(uintptr_t)p->device : s->disks[i]->device;
        }
        if (!it || stays)
            s->disks[disks++] = s->disks[i];
    }
    for (size_t i = 0; i < s->n_nics; i++) {
        bool it = p->port && strcmp(s->nics[i]->port_id, p->port) == 0;
        if (it && stays)
            s->nics[i]->state = after(p, s->nics[i]->state);
        if (!it || stays)
            s->nics[nics++] = s->nics[i];
    }
    s->n_disks = disks;
    s->n_nics = nics;
    event.rc = p->rc;
    event.why = w->err->text[0] ? w->err->text : error_text(p->rc);
    event.started_us = w->started_us;
    life_event_add(txn, s, "", &event, s->host, s->updated_at);
    return 0;
}

static bool is_on(enum guest_state state) { return state == GUEST_RUNNING || state == GUEST_PAUSED; }

WAITS static int plug_disk(struct work *w, Rs__NovaDisk *d, struct part *p)
{
    struct machine m;
    char           device[16] = "";

    if (machine_of(w->s, w->s->flavor, &m, w->err))
        return -EINVAL;
    /* The request's name, unless an attach or detach before this one has gone otherwise than expected. */
    char *name = device_name_next(&m, w->s, d, RS__NOVA_PART_STATE__NOVA_WANTED, w->arena);
    if (name == NULL)
        return -ENOMEM;
    p->device = d->device = name;
    struct guest_disk disk = life_guest_disk(&m, d);
    disk.boot = 0;
    int rc = guest_attach_disk(w->nova->hypervisor, w->s->id, &disk, device, w->err);
    if (rc == 0 && strncmp(device, "vd", 2) == 0)   /* libvirt's other names count CD-ROMs. */
        p->device = arena_printf(w->arena, "/dev/%s", device);
    return rc;
}

WAITS static int unplug_disk(struct work *w, const void *disk_id)
{
    return guest_detach_disk(w->nova->hypervisor, w->s->id, disk_id, w->err);
}

WAITS static int unplug_nic(struct work *w, const void *mac)
{
    return guest_detach_nic(w->nova->hypervisor, w->s->id, mac, w->err);
}

WAITS static int change_disk(struct work *w, Rs__NovaDisk *d, bool on, struct part *p)
{
    if (!p->comes) {
        int rc = on ? life_await_guest(w, unplug_disk, d->disk_id) : 0;
        return rc ? rc : life_disk_leaves(w, d, false);
    }
    int rc = life_disk_comes(w, d);
    if (rc == 0 && on)
        rc = plug_disk(w, d, p);
    if (rc == 0 && p->device)
        d->device = (char *)(uintptr_t)p->device;
    return rc ? rc : life_disk_came(w, d);
}

WAITS static int change_nic(struct work *w, const Rs__NovaNic *n, bool on, struct part *p)
{
    struct machine      m;
    struct guest_nic    guest;
    struct arena       *arena = w->arena;
    struct neutron_nic  nic;
    int                 rc;

    if (!p->comes) {
        rc = on ? neutron_nic_get(w->nova->options.neutron, n->port_id, arena, &nic) : -ENOENT;
        if (rc == 0)
            rc = life_await_guest(w, unplug_nic, nic.mac);
        return rc && rc != -ENOENT ? rc : life_nic_leaves(w, n);
    }
    rc = life_nic_comes(w, n);
    if (rc || !on)
        return rc;
    rc = machine_of(w->s, w->s->flavor, &m, w->err);
    if (rc == 0)
        rc = life_guest_nic(w, &m, n->port_id, &guest);
    return rc ? rc : guest_attach_nic(w->nova->hypervisor, w->s->id, &guest, w->err);
}

/* What could not come is given back; what could not leave is in use as before. */
WAITS static void undo(struct work *w, const Rs__NovaDisk *d, const Rs__NovaNic *n, bool comes)
{
    struct error ignored;
    struct work  quiet = *w;

    quiet.err = &ignored;   /* The first reason counts. */
    if (d && comes)
        life_disk_leaves(&quiet, d, false);
    else if (d)
        life_disk_came(&quiet, d);
    else if (comes)
        life_nic_leaves(&quiet, n);
}

/* Of a server on the shelf nothing comes but volumes: they are taken, so that nobody else gets them; the rest is done when it has a host again. */
static bool is_due(const Rs__NovaServer *s, Rs__NovaPartState state, bool volume)
{
    if (state != RS__NOVA_PART_STATE__NOVA_WANTED)
        return state == RS__NOVA_PART_STATE__NOVA_LEAVING;
    if (strcmp(s->vm_state, "error") == 0)
        return false;
    return s->host[0] || (volume && strcmp(s->vm_state, "shelved_offloaded") == 0);
}

static Rs__NovaDisk *due_disk(const Rs__NovaServer *s)
{
    bool only_volumes = strcmp(s->vm_state, "error") == 0;   /* As in life_wants(). */

    for (size_t i = 0; i < s->n_disks; i++)
        if ((s->disks[i]->volume_id[0] || !only_volumes) && is_due(s, s->disks[i]->state, s->disks[i]->volume_id[0]))
            return s->disks[i];
    return NULL;
}

static Rs__NovaNic *due_nic(const Rs__NovaServer *s)
{
    for (size_t i = 0; i < s->n_nics; i++)
        if (is_due(s, s->nics[i]->state, false))
            return s->nics[i];
    return NULL;
}

bool life_parts_due(const Rs__NovaServer *s) { return due_disk(s) || due_nic(s); }

/* QEMU keeps an unplugged disk open if libvirt closes it too early, as after a repeated request. The record no longer admits a new connection. */
static void cut_connection(const struct work *w, const Rs__NovaDisk *d)
{
    if (!life_delegates(w))
        cinder_reconnect(w->nova->options.cinder, d->disk_id);
    else if (w->nova->host.reconnect)
        w->nova->host.reconnect(w->nova->host.ctx, w->s->id);
}

int life_parts(struct work *w)
{
    enum guest_state state = GUEST_NONE;
    Rs__NovaDisk    *d = due_disk(w->s);
    Rs__NovaNic     *n = d ? NULL : due_nic(w->s);

    if (d == NULL && n == NULL)
        return 0;
    struct part p = { .disk = d ? d->disk_id : NULL, .port = d ? NULL : n->port_id,
                      .comes = (d ? d->state : n->state) == RS__NOVA_PART_STATE__NOVA_WANTED };
    int rc = life_name_devices(w->s, w->arena);
    if (rc == 0 && w->s->host[0])
        rc = guest_get_state(w->nova->hypervisor, w->s->id, &state, w->err);
    if (rc == 0)
        rc = d ? change_disk(w, d, is_on(state), &p) : change_nic(w, n, is_on(state), &p);
    if (rc == -E_STALE && !life_still(w))   /* The new job goes first, and this part stays due. */
        return 0;
    bool holds_up_job = rc == -ETIMEDOUT && !p.comes && w->s->job != RS__NOVA_JOB__NOVA_NOTHING;
    if (rc == -ECANCELED || rc == -EAGAIN || (rc && life_may_pass(rc) && !holds_up_job && w->tries < LIFE_TRIES_MAX))
        return rc;
    if (rc)
        undo(w, d, n, p.comes);
    p.rc = rc;
    rc = life_change(w, part_settled, &p);
    if (rc == 0 && d && !p.comes && p.rc == 0 && is_on(state))
        cut_connection(w, d);
    return rc == -E_STALE ? 0 : rc;
}

/* --- On a dead host. --- */

static struct part leaving(const Rs__NovaServer *s)
{
    for (size_t i = 0; i < s->n_disks; i++)
        if (s->disks[i]->state == RS__NOVA_PART_STATE__NOVA_LEAVING)
            return (struct part) { .disk = s->disks[i]->disk_id };
    for (size_t i = 0; i < s->n_nics; i++)
        if (s->nics[i]->state == RS__NOVA_PART_STATE__NOVA_LEAVING)
            return (struct part) { .port = s->nics[i]->port_id };
    return (struct part) { 0 };
}

bool life_parts_leaving(const Rs__NovaServer *s)
{
    struct part p = leaving(s);
    return p.disk || p.port;
}

/* A guest that has survived still has the device, so its host is to start it anew. Without a task state, further requests are accepted and
 * replace that job. The list outlasts them. */
static int part_abandoned(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    const struct part          *p = arg;
    const struct mirror_record *host = mirror_get(txn->mirror, SERVER_HOST, s->host);

    if (host) {
        if (texts_add(w->arena, &s->abandoned, &s->n_abandoned, p->disk ? p->disk : p->port))
            return -ENOMEM;
    }
    if (s->job == RS__NOVA_JOB__NOVA_NOTHING && rest_is_word("active paused", slice_str(s->vm_state))) {
        s->job = RS__NOVA_JOB__NOVA_REBOOT;
        s->request_id = "";
    }
    s->hard |= s->job == RS__NOVA_JOB__NOVA_REBOOT;
    return part_settled(w, txn, s, arg);
}

int life_parts_abandon(struct work *w)
{
    struct part         p = leaving(w->s);
    const Rs__NovaDisk *d = p.disk ? disk_of(w->s, p.disk) : NULL;
    const Rs__NovaNic  *n = p.port ? life_nic_of(w->s, p.port) : NULL;
    int                 rc = d ? life_disk_seize(w, d->disk_id) : n ? life_nic_leaves(w, n) : -E_STALE;

    if (rc == 0 && d)
        rc = life_disk_leaves(w, d, false);
    if (rc == 0)
        rc = life_change(w, part_abandoned, &p);
    return rc == -E_STALE ? 0 : rc;
}
