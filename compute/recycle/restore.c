/* The way out of the bin. No data is copied, so the request does all of it.
 *
 * A server comes back in three steps: its volumes, its ports, and then its record in exchange for the entry. A restore
 * that stops in between leaves ordinary volumes and ports, which the next restore takes. */
#include "compute/recycle/private.h"
#include "compute/network/saved/saved_port.h"
#include "compute/server/machine.h"

enum { VOLUME_WAIT_MS = 20 * 1000 }; /* For a volume that is on its way into the bin. */

struct restoring {
    struct rest_call *call;
    struct nova *nova;
    Rs__BinEntry *entry;
    uint64_t revision; /* Of the entry. */
    const char *project;
    const char **volume_ids; /* Those that are in the bin. */
    size_t volume_count;
    json_t *notes;
    bool begun; /* Volumes or ports may have come back. */
    struct error err;
};

#define ADD_NOTE(r, ...) json_array_append_new((r)->notes, json_sprintf(__VA_ARGS__))

/* --- Disks. --- */

WAITS static int check_disks_exist(struct restoring *r)
{
    for (size_t i = 0; i < r->entry->n_disks; i++) {
        struct disk_id id = disk_id_of(r->entry->disks[i]->id);
        struct disk_info info;
        int rc = disk_info(r->nova->options.disks, &id, env_now(r->nova->options.env) + STEP_MS * NS_PER_MS,
                           &info, &r->err);

        if (rc == -ENOENT)
            return error_set(&r->err, rc, "Disk %s has been erased.", r->entry->disks[i]->id);
        if (rc)
            return rc;
    }
    return 0;
}

/* -E_CONFLICT: the server cannot have the volume, and r->err says why. */
WAITS static int plan_volume(struct restoring *r, const char *id, int64_t deadline)
{
    struct cinder_volume v;
    int rc;

    while ((rc = cinder_volume_get(r->nova->options.cinder, id, r->call->arena, &v)) == 0 &&
           text_is(v.status, "deleting"))
        if (waitq_wait(&r->call->mirror->moved, deadline))
            return error_set(&r->err, -EBUSY, "Volume %s is still being deleted. Try again.", id);
    if (rc == 0 && !text_is(v.project, r->project))
        return error_set(&r->err, -E_CONFLICT, "Volume %s belongs to another project.", id);
    if (rc == 0 && !text_is(v.status, "available") && !(v.multiattach && text_is(v.status, "in-use")))
        return error_set(&r->err, -E_CONFLICT, "Volume %s has the status %s.", id, v.status);
    if (rc != -ENOENT)
        return rc;
    const struct mirror_record *record = mirror_get(r->call->mirror, BIN_ENTRY, id);
    if (!record || BIN_ENTRY_OF(record)->erasing ||
        !text_is(BIN_ENTRY_OF(record)->project_id, r->entry->project_id))
        return error_set(&r->err, -E_CONFLICT, "Volume %s is gone.", id);
    const Rs__CinderVolume *deleted = BIN_ENTRY_OF(record)->volume;
    if (deleted && rest_is_word("error error_restoring", slice_str(deleted->previous_status)))
        return error_set(&r->err, -E_CONFLICT, "Volume %s is in the recycle bin with the status %s.", id,
                         deleted->previous_status);
    r->volume_ids[r->volume_count++] = id;
    return 0;
}

WAITS static int plan_disks(struct restoring *r)
{
    Rs__NovaServer *s = r->entry->server;
    int64_t deadline = env_now(r->nova->options.env) + VOLUME_WAIT_MS * NS_PER_MS;
    size_t kept = 0;

    r->volume_ids = arena_array(r->call->arena, const char *, s->n_disks + 1);
    if (r->volume_ids == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < s->n_disks; i++) {
        Rs__NovaDisk *d = s->disks[i];
        int rc = d->volume_id[0] ? plan_volume(r, d->volume_id, deadline) : 0;

        if (rc == -E_CONFLICT && d->boot_index == 0)
            return rest_fail(r->call, 409, "%s The server boots from that volume.", r->err.text);
        if (rc == -E_CONFLICT) {
            ADD_NOTE(r, "%s The server comes back without it.", r->err.text);
            continue;
        }
        if (rc)
            return rc;
        if (d->volume_id[0]) {
            d->state = RS__NOVA_PART_STATE__NOVA_WANTED;
            d->source = "";
            d->attachment_id = rest_new_id(r->call);
        }
        s->disks[kept++] = d;
    }
    s->n_disks = kept;
    return 0;
}

WAITS static int restore_volumes(struct restoring *r, bool only_check)
{
    const struct bin_volumes volumes = {r->volume_ids, r->volume_count, r->entry->project_id,
                                        r->project,    r->notes,        only_check};
    const char *action = r->entry->volume && r->entry->volume->share ? "share:create" : "volume:create";

    if (r->volume_count && !rest_may(r->call, action, POLICY_MEMBER))
        return rest_fail(r->call, 403, "Policy doesn't allow %s to be performed.", action);
    return bin_restore_volumes(r->nova->options.cinder, &volumes, &r->err);
}

/* --- Ports. --- */

/* Before the routers, since a new gateway could take a released address. associate_floating_ip() notes a failure. */
WAITS static void regain_floating_ips(struct restoring *r, const Rs__RecoveryRestore *plan)
{
    for (size_t i = 0; i < plan->n_ports; i++) {
        const Rs__BinPort *saved = bin_find_port(r->entry, plan->ports[i]->tag);

        assert(saved);
        for (size_t j = 0; j < saved->n_floating_ips; j++)
            (void)saved_floating_ip_regain(r->nova->options.neutron, saved->floating_ips[j], r->project,
                                           rest_may(r->call, "create_floatingip", POLICY_MEMBER));
    }
}

/* Chooses or makes the networks, security groups and routers. The tag of each port in 'plan' is the ID of the saved port. */
WAITS static int plan_ports(struct restoring *r, Rs__RecoveryRestore *plan)
{
    Rs__RecoveryDocument document = RS__RECOVERY_DOCUMENT__INIT;
    Rs__RecoveryPort *ports[SERVER_NICS_MAX];

    document.ports = ports;
    for (size_t i = 0; i < r->entry->n_ports && i < SERVER_NICS_MAX; i++) {
        const Rs__NeutronPort *port = r->entry->ports[i]->port;

        ports[document.n_ports++] = r->entry->ports[i]->description;
        ports[i]->tag = port->id;
        /* Release 0.5 has these only in the port. */
        ports[i]->unfiltered = !port->port_security;
        if (port->n_security_groups == ports[i]->n_security_groups) {
            ports[i]->group_ids = port->security_groups;
            ports[i]->n_group_ids = port->n_security_groups;
        }
    }
    document.networking =
        r->entry->networking
            ? r->entry->networking
            : document_empty_networking(r->call->arena, r->entry->project_id, r->entry->created_at);
    plan->project_id = (char *)r->project;
    int rc = document.networking ? restore_map_ports(r->call, &document, plan, RESTORE_BIN_ENTRY) : -ENOMEM;
    if (rc)
        return rc;
    regain_floating_ips(r, plan);
    restore_map_routers(r->call, &document, plan, RESTORE_BIN_ENTRY);
    return 0;
}

Rs__BinPort *bin_find_port(const Rs__BinEntry *entry, const char *id)
{
    for (size_t i = 0; i < entry->n_ports; i++)
        if (text_is(entry->ports[i]->port->id, id))
            return entry->ports[i];
    return NULL;
}

static bool has_address(const struct neutron_nic *port, const char *ip)
{
    for (uint32_t i = 0; i < port->addresses; i++)
        if (text_is(port->address[i].ip, ip) ||
            (port->address[i].floating && text_is(port->address[i].floating, ip)))
            return true;
    return false;
}

static void note_port_changes(struct restoring *r, const Rs__BinPort *saved, const struct neutron_nic *port)
{
    for (size_t i = 0; i < saved->port->n_fixed_ips; i++)
        if (!has_address(port, saved->port->fixed_ips[i]->ip))
            ADD_NOTE(r, "Port %s no longer has the address %s.", port->port_id,
                     saved->port->fixed_ips[i]->ip);
    if (!text_is(port->mac, saved->port->mac))
        ADD_NOTE(r, "Port %s has a new MAC address.", port->port_id);
}

static void note_floating_ips_taken_off(struct restoring *r, const struct neutron_nic *before,
                                        const struct neutron_nic *port)
{
    for (uint32_t i = 0; text_is(before->port_id, port->port_id) && i < before->addresses; i++) {
        const char *floating = before->address[i].floating;

        if (floating && floating[0] && !has_address(port, floating))
            ADD_NOTE(r, "Floating IP %s was taken off port %s, which got it after the deletion.", floating,
                     port->port_id);
    }
}

/* With the caller's roles. A failure is only noted. */
WAITS static void associate_floating_ip(struct restoring *r, const Rs__NeutronFloatingIp *ip,
                                        const struct neutron_nic *port)
{
    struct neutron *neutron = r->nova->options.neutron;
    json_t *body = json_pack("{s:{s:s, s:s*}}", "floatingip", "port_id", port->port_id, "fixed_ip_address",
                             has_address(port, ip->fixed_ip) ? ip->fixed_ip : NULL);

    if (saved_floating_ip_regain(neutron, ip, r->project, false) ||
        rest_ask(neutron_rest(neutron), r->call, "PUT",
                 arena_printf(r->call->arena, "/floatingips/%s", ip->id), body, NULL))
        ADD_NOTE(r, "Floating IP %s no longer leads to the server.", ip->address);
    r->call->status = 0;
    json_decref(body);
}

WAITS static int restore_port(struct restoring *r, Rs__NovaNic *nic, const Rs__RecoveryPort *planned)
{
    struct neutron *neutron = r->nova->options.neutron;
    const Rs__BinPort *saved = bin_find_port(r->entry, nic->port_id);
    struct neutron_nic port;
    int rc = neutron_nic_get(neutron, nic->port_id, r->call->arena, &port);

    assert(saved);
    if (rc && rc != -ENOENT)
        return rc;
    const struct neutron_nic before = rc ? (struct neutron_nic){.port_id = ""} : port;
    /* A port that the user made has outlived the server, and may have another use by now. */
    if (rc == 0 && ((port.server_id && port.server_id[0] && !text_is(port.server_id, r->entry->id)) ||
                    !text_is(port.project, r->project) || !text_is(port.network_id, planned->network_id))) {
        nic->port_id = planned->id;
        nic->own = true;
    }
    nic->network_id = planned->network_id;
    nic->fixed_ip = "";
    nic->state = RS__NOVA_PART_STATE__NOVA_WANTED;
    const struct saved_port_want want = {saved->port, planned, nic->port_id, r->project, NULL, saved};
    rc = saved_port_create(neutron, &want, &r->err);
    if (rc == 0)
        rc = neutron_nic_get(neutron, nic->port_id, r->call->arena, &port);
    if (rc)
        return rc;
    note_port_changes(r, saved, &port);
    note_floating_ips_taken_off(r, &before, &port);
    if (saved->target &&
        (!rest_may(r->call, "create_policy_target", POLICY_MEMBER) || saved_target_regain(neutron, &want)))
        ADD_NOTE(r, "Port %s is no longer a target of policy target group %s.", port.port_id,
                 saved->target->policy_target_group_id);
    for (size_t i = 0; i < saved->n_floating_ips; i++)
        if (!has_address(&port, saved->floating_ips[i]->address))
            associate_floating_ip(r, saved->floating_ips[i], &port);
    return 0;
}

WAITS static int restore_ports(struct restoring *r, const Rs__RecoveryRestore *plan)
{
    Rs__NovaServer *s = r->entry->server;
    size_t kept = 0;

    for (size_t i = 0; i < plan->n_notes; i++)
        ADD_NOTE(r, "%s", plan->notes[i]);
    /* The plan has the order of the server's interfaces. */
    for (size_t i = 0; i < s->n_nics; i++) {
        if (kept == plan->n_ports || !text_is(plan->ports[kept]->tag, s->nics[i]->port_id)) {
            ADD_NOTE(r, "Port %s was left out.", s->nics[i]->port_id);
            continue;
        }
        int rc = restore_port(r, s->nics[i], plan->ports[kept]);
        if (rc)
            return rc;
        s->nics[kept++] = s->nics[i];
    }
    s->n_nics = kept;
    return 0;
}

/* A server without a host takes no ports by itself. A host that is faster has bound the port, which the guard sees. */
WAITS static void reserve_ports(struct restoring *r)
{
    const Rs__NovaServer *s = r->entry->server;
    const struct neutron_nic_guard guard = {&r->nova->rest.mirror, SERVER, s->id, ""};

    for (size_t i = 0; i < s->n_nics; i++) {
        const struct neutron_nic_want want = {.port_id = s->nics[i]->port_id,
                                              .project = r->project,
                                              .server_id = s->id,
                                              .dns_name = s->hostname,
                                              .restores = true};

        (void)neutron_nic_take(r->nova->options.neutron, &guard, &want, "", &r->err);
    }
}

/* --- The server's record. --- */

/* The server comes back as a shelved one. So it stays usable if no host has room. */
static void reset_server(struct restoring *r)
{
    Rs__NovaServer *s = r->entry->server;
    bool shelved = rest_is_word("shelved shelved_offloaded", slice_str(s->vm_state));

    s->wants_power = text_is(s->vm_state, "active") && !r->entry->stopping;
    s->job = shelved ? RS__NOVA_JOB__NOVA_NOTHING : RS__NOVA_JOB__NOVA_RESTORE;
    s->task_state = shelved ? "" : "restoring";
    s->vm_state = "shelved_offloaded";
    s->power_state = GUEST_OFF;
    s->host = s->zone = s->target_host = s->source_host = s->migration_id = s->started_on = "";
    s->host_wanted = s->hints = s->rescue_disk = s->shelved_image = s->job_image = "";
    s->n_tried_hosts = s->n_abandoned = 0;
    s->new_flavor = s->old_flavor = NULL;
    s->rescue_image = NULL;
    s->fault = NULL;
    if (!text_is(s->project_id, r->project) || !mirror_get(&r->nova->rest.mirror, SERVER_GROUP, s->group_id))
        s->group_id = "";
    s->project_id = (char *)r->project;
    s->request_id = r->call->rq->trace;
    s->updated_at = rest_now_us(r->call);
}

/* Interfaces that are attached later get these groups. If one is gone, they get those of the first interface. */
static void reset_groups(struct restoring *r, const Rs__RecoveryRestore *plan)
{
    Rs__NovaServer *s = r->entry->server;

    for (size_t i = 0; i < s->n_security_groups; i++) {
        if (neutron_group_check(r->nova->options.neutron, r->project, s->security_groups[i]))
            continue;
        s->security_groups = plan->n_ports ? plan->ports[0]->security_groups : NULL;
        s->n_security_groups = plan->n_ports ? plan->ports[0]->n_security_groups : 0;
        return;
    }
}

static int claim_server(struct rest_call *call)
{
    const struct restoring *r = call->inside->arg;
    const Rs__NovaServer *s = r->entry->server;

    return server_claim(call, r->project, 1, s->flavor->vcpus, s->flavor->ram, server_disk(s, s->flavor));
}

WAITS static int put_server(struct rest_call *call)
{
    const struct restoring *r = call->inside->arg;
    const Rs__NovaServer *s = r->entry->server;
    const struct mirror_record *entry = mirror_get(r->call->mirror, BIN_ENTRY, s->id);

    if (entry == NULL || entry->mod_revision != r->revision || mirror_get(call->mirror, SERVER, s->id))
        return rest_fail(call, 409, "Server %s is no longer in the recycle bin.", s->id);
    if (claim_server(call))
        return call->status;
    txn_set(call->txn, SERVER, s->id, &s->base);
    txn_drop(call->txn, CONTROL_DELETE, "gone/%s", s->id);
    server_action(call, s, "restore", s->job == RS__NOVA_JOB__NOVA_NOTHING);
    call->txn->mirror = call->txn->also = r->call->mirror;
    txn_replace(call->txn, entry, NULL);
    call->txn->mirror = call->mirror;
    return server_reserve_volumes(call, s, 0);
}

WAITS static int restore_server(struct restoring *r)
{
    const struct rest_inside inside = {
        .project = r->project, .user = r->call->who.user_id, .trace = r->call->rq->trace, .arg = r};
    Rs__RecoveryRestore plan = RS__RECOVERY_RESTORE__INIT;

    reset_server(r);
    int rc = rest_inside(&r->nova->rest, &inside, claim_server, &r->err);
    if (rc == 0)
        rc = plan_disks(r);
    if (rc == 0)
        rc = restore_volumes(r, true);
    if (rc == 0)
        rc = plan_ports(r, &plan);
    if (rc == 0)
        rc = restore_volumes(r, false);
    r->begun = rc == 0;
    if (rc == 0)
        rc = restore_ports(r, &plan);
    reset_groups(r, &plan);
    if (rc == 0)
        rc = rest_inside(&r->nova->rest, &inside, put_server, &r->err);
    if (rc == 0)
        reserve_ports(r);
    return rc;
}

int bin_restore(struct rest_call *call, Rs__BinEntry *entry, const char *project, json_t *notes)
{
    const char *id = entry->id;
    struct restoring r = {.call = call,
                          .nova = bin_of(call)->nova,
                          .entry = entry,
                          .revision = mirror_get(call->mirror, BIN_ENTRY, id)->mod_revision,
                          .project = project,
                          .volume_ids = &id,
                          .volume_count = entry->volume != NULL,
                          .notes = notes};
    int rc = check_disks_exist(&r);

    if (rc == 0)
        rc = entry->server ? restore_server(&r) : restore_volumes(&r, false);
    const char *partly =
        r.begun ? " The server's volumes, and perhaps its ports, are back. Repeat the restore to finish it."
                : "";
    if (rc == -E_LIMIT)
        return rest_fail(call, 403, "%s%s", r.err.text, partly);
    if (rc == -EBUSY || (rc < 0 && !attempt_may_pass(rc)))
        return rest_fail(call, 409, "%s%s", r.err.text, partly);
    return rc;
}
