/* tests/lib/fake_host.c - see fake_host.h. */
#include "tests/lib/fake_host.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "compute/network/agent/gate.h"
#include "compute/network/fence.h"
#include "compute/network/launch_port.h"
#include "compute/network/way_out.h"
#include "compute/server/hypervisor/guest_pci.h"
#include "proxy/block/api/disk_copy.h"
#include "proxy/block/api/lazy_restore.h"

struct fake_cloud fake;

/* --- The ledger. --- */

struct fake_thing *fake_find(enum fake_kind kind, const char *id)
{
    for (uint32_t i = 0; i < fake.count; i++)
        if (fake.things[i].kind == kind && strcmp(fake.things[i].id, id) == 0)
            return &fake.things[i];
    return NULL;
}

struct fake_thing *fake_add(enum fake_kind kind, const char *id)
{
    struct fake_thing *t = fake_find(kind, id);

    if (t)
        return t;
    if (fake.count == FAKE_THINGS_MAX)
        abort();
    t = &fake.things[fake.count++];
    *t = (struct fake_thing) { .kind = kind };
    snprintf(t->id, sizeof t->id, "%s", id);
    return t;
}

static void drop(struct fake_thing *t)
{
    if (t)
        *t = fake.things[--fake.count];
}

uint32_t fake_count(enum fake_kind kind)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < fake.count; i++)
        n += fake.things[i].kind == kind;
    return n;
}

/* Is it over? Then the caller must not do anything any more. */
static bool dies(void)
{
    if (++fake.calls == fake.kill_at)
        fake.kill(fake.ctx);
    return task_self() && task_cancelled();
}

static bool fails(const char *call)
{
    while (fake.hangs_in && strcmp(fake.hangs_in, call) == 0)
        if (task_sleep(NS_PER_S))
            break;
    bool now = fake.fails && strcmp(fake.fails_in, call) == 0;
    return now;
}

#define CALL(name)                                                                                 \
    do {                                                                                           \
        if (dies())                                                                                \
            return -ECANCELED;                                                                     \
        if (fails(name)) {                                                                         \
            int now = fake.fails;                                                                  \
            fake.fails = 0;                                                                        \
            return error_set(err, now, "%s fails", name);                                          \
        }                                                                                          \
    } while (0)
#define DONE() return dies() ? -ECANCELED : 0

/* --- Hypervisors. --- */

struct hypervisor {
    struct hypervisor_options options;
    char                      host[32];
};
static struct hypervisor *hypervisors[4];

int hypervisor_start(const struct hypervisor_options *options, struct hypervisor **ret_hypervisor, struct error *err)
{
    if (fake.hypervisor_failure)
        return fake.hypervisor_failure;
    struct hypervisor *h = calloc(1, sizeof *h);
    const char        *name = strrchr(options->directory, '/');

    (void)err;
    h->options = *options;
    snprintf(h->host, sizeof h->host, "%s", name ? name + 1 : options->directory);   /* Tests call the directory as the host. */
    for (int i = 0; i < 4; i++)
        if (hypervisors[i] == NULL) {
            hypervisors[i] = h;
            break;
        }
    *ret_hypervisor = h;
    return 0;
}

struct hypervisor *hypervisor_stop(struct hypervisor *h)
{
    for (int i = 0; i < 4; i++)
        if (hypervisors[i] == h)
            hypervisors[i] = NULL;
    free(h);
    return NULL;
}

int hypervisor_info(struct hypervisor *h, struct hypervisor_info *ret)
{
    (void)h;
    *ret = (struct hypervisor_info) { .vcpus = 4, .memory_mib = 4096, .type = "QEMU", .cpu = "{}", .version = 7002022 };
    return 0;
}

void guests_shut_down(struct hypervisor *h) { (void)h; }

/* These guests have a BIOS and no TPM. */
int guest_firmware_stamp(struct hypervisor *h, const char *id, uint64_t *ret)
{
    (void)h, (void)id;
    *ret = 0;
    return 0;
}

int guest_firmware_read(struct hypervisor *h, const char *id, struct arena *arena, struct guest_firmware *ret, struct error *err)
{
    (void)h, (void)id, (void)arena, (void)ret, (void)err;
    abort();
}

int guest_firmware_write(struct hypervisor *h, const char *id, const struct guest_firmware *state, bool replace, struct error *err)
{
    (void)h, (void)id, (void)state, (void)replace, (void)err;
    abort();
}

const char *hypervisor_trouble(const struct hypervisor *h) { (void)h; return ""; }
const char *hypervisor_migrate_uri(const struct hypervisor *h) { return h->options.migrate_ip ? h->host : NULL; }

static struct fake_thing *guest_of(const struct hypervisor *h, const char *id)
{
    struct fake_thing *g = fake_find(FAKE_GUEST, id);
    return g && strcmp(g->host, h->host) == 0 ? g : NULL;
}

void fake_guest_becomes(const char *id, enum guest_state state)
{
    struct fake_thing *g = fake_find(FAKE_GUEST, id);

    g->state = state;
    for (int i = 0; i < 4; i++)
        if (hypervisors[i] && strcmp(hypervisors[i]->host, g->host) == 0)
            hypervisors[i]->options.changed(hypervisors[i]->options.ctx, id, state);
}

static void take_pci(struct fake_thing *g, const struct guest *guest)
{
    g->pci[0] = '\0';
    for (size_t i = 0; i < guest->pci_count; i++) {
        for (const struct fake_thing *other = fake.things; other < fake.things + fake.count; other++)
            if ((other->state == GUEST_RUNNING || other->state == GUEST_PAUSED) && strcmp(other->host, g->host) == 0 && strstr(other->pci, guest->pci[i]))
                abort();   /* The device would have two owners. */
        snprintf(g->pci + strlen(g->pci), sizeof g->pci - strlen(g->pci), "%s ", guest->pci[i]);
    }
}

int guest_start(struct hypervisor *h, const struct guest *guest, struct error *err)
{
    CALL("guest_start");
    if (fake.start_s && task_sleep(fake.start_s * NS_PER_S) != 0)
        return -ECANCELED;
    if (fake.broken && strncmp(fake.broken, h->host, strlen(fake.broken)) == 0)   /* "host": all of them. */
        return error_set(err, -EIO, "no guest starts here");
    struct fake_thing *g = fake_find(FAKE_GUEST, guest->id);
    if (g && strcmp(g->host, h->host) != 0 && g->state == GUEST_RUNNING)
        abort();   /* It would run twice. */
    g = fake_add(FAKE_GUEST, guest->id);
    snprintf(g->host, sizeof g->host, "%s", h->host);
    if (g->state == GUEST_PAUSED)
        g->state = GUEST_RUNNING;
    if (g->state != GUEST_RUNNING) {
        g->boots++;
        g->exports = 0;
        g->nics = guest->nic_count;
        take_pci(g, guest);
        for (uint32_t i = 0; i < guest->disk_count; i++) {
            const struct guest_disk *d = &guest->disks[i];
            if (d->export_name && !fake_find(FAKE_DISK, d->export_name) && !fake_find(FAKE_VOLUME, d->export_name))
                return error_set(err, -EIO, "there is no disk %s", d->export_name);
            if (d->export_name)
                snprintf(g->export_name[g->exports++], sizeof g->export_name[0], "%s", d->export_name);
        }
        for (uint32_t i = 0; i < guest->nic_count; i++)
            if (!fake_find(FAKE_PORT, guest->nics[i].tap))
                return error_set(err, -EIO, "there is no tap %s", guest->nics[i].tap);
        g->state = GUEST_RUNNING;
    }
    DONE();
}

static int change(struct hypervisor *h, const char *id, enum guest_state state, struct error *err)
{
    CALL("change");
    struct fake_thing *g = guest_of(h, id);
    if (g && g->state != GUEST_NONE)
        g->state = state;
    DONE();
}

int guest_stop(struct hypervisor *h, const char *id, uint32_t grace_ms, struct error *err)
{
    (void)grace_ms;
    return change(h, id, GUEST_OFF, err);
}
int guest_reboot(struct hypervisor *h, const char *id, struct error *err)
{
    return fails("guest_reboot") || fake.deaf ? -ETIMEDOUT : change(h, id, GUEST_RUNNING, err);
}

int guest_pause(struct hypervisor *h, const char *id, bool pause, struct error *err) { return change(h, id, pause ? GUEST_PAUSED : GUEST_RUNNING, err); }
int guest_save(struct hypervisor *h, const char *id, struct error *err) { return change(h, id, GUEST_SAVED, err); }
int guest_wake(struct hypervisor *h, const char *id, struct error *err)
{
    const struct fake_thing *g = guest_of(h, id);

    if (g == NULL || g->state == GUEST_NONE || g->state == GUEST_OFF || g->state == GUEST_CRASHED)
        return error_set(err, -ENOENT, "there is no saved memory");
    return change(h, id, GUEST_RUNNING, err);
}
int guest_nmi(struct hypervisor *h, const char *id, struct error *err) { return change(h, id, GUEST_RUNNING, err); }
int guest_freeze(struct hypervisor *h, const char *id, bool freeze, struct error *err)
{
    (void)h, (void)id, (void)err;
    return freeze && fails("guest_freeze") ? -EIO : -ENOSYS;
}

int guest_console(struct hypervisor *h, const char *id, uint32_t lines, struct arena *arena, struct slice *ret, struct error *err)
{
    (void)lines, (void)arena, (void)err;
    *ret = slice_str(guest_of(h, id) ? "login:" : "");
    return 0;
}

int guest_get_stats(struct hypervisor *h, const char *id, struct guest_stats *ret, struct error *err)
{
    *ret = (struct guest_stats) { .cpu_ns = 1 };
    return guest_of(h, id) ? 0 : error_set(err, -ENOENT, "server %s is off", id);
}

int guest_set_password(struct hypervisor *h, const char *id, const char *user, const char *password, struct error *err)
{
    (void)h, (void)id, (void)user, (void)password, (void)err;
    return -ENOSYS;
}

int guest_forget(struct hypervisor *h, const char *id, struct error *err)
{
    CALL("guest_forget");
    drop(guest_of(h, id));
    DONE();
}

int guest_get_state(struct hypervisor *h, const char *id, enum guest_state *ret, struct error *err)
{
    const struct fake_thing *g = guest_of(h, id);

    (void)err;
    *ret = g ? g->state : GUEST_NONE;
    return 0;
}

int guest_has_pci(struct hypervisor *h, const char *id, char *const *addresses, size_t count, bool *ret, struct error *err)
{
    const struct fake_thing *g = guest_of(h, id);

    if (g == NULL)
        return error_set(err, -ENOENT, "server %s is off", id);
    *ret = true;
    for (size_t i = 0; i < count; i++)
        *ret &= strstr(g->pci, addresses[i]) != NULL;
    return 0;
}

int guest_ended_itself(struct hypervisor *h, const char *id, bool *ret, struct error *err)
{
    (void)err;
    *ret = guest_of(h, id) && guest_of(h, id)->ended_itself;
    return 0;
}

int guest_list(struct hypervisor *h, struct arena *arena, const char ***ret_ids, uint32_t *ret_count, struct error *err)
{
    (void)err;
    *ret_ids = arena_array(arena, const char *, FAKE_THINGS_MAX);
    *ret_count = 0;
    for (uint32_t i = 0; i < fake.count; i++)
        if (fake.things[i].kind == FAKE_GUEST && strcmp(fake.things[i].host, h->host) == 0)
            (*ret_ids)[(*ret_count)++] = arena_str(arena, slice_str(fake.things[i].id));
    return 0;
}

int guest_attach_disk(struct hypervisor *h, const char *id, const struct guest_disk *disk, char ret_device[16], struct error *err)
{
    CALL("guest_attach_disk");
    if (task_sleep(FAKE_PLUG_MS * NS_PER_MS))
        return -ECANCELED;
    struct fake_thing *g = guest_of(h, id);
    for (uint32_t i = 0; i < g->exports; i++)
        if (strcmp(g->export_name[i], disk->export_name) == 0)
            DONE();
    snprintf(g->export_name[g->exports++], sizeof g->export_name[0], "%s", disk->export_name);
    snprintf(ret_device, 16, "%s", disk->device);
    DONE();
}

int guest_detach_disk(struct hypervisor *h, const char *id, const char *export_name, struct error *err)
{
    CALL("guest_detach_disk");
    if (task_cancelled())
        return -ECANCELED;
    struct fake_thing *g = guest_of(h, id);
    for (uint32_t i = 0; i < g->exports; i++)
        if (strcmp(g->export_name[i], export_name) == 0) {
            if (fake.deaf)
                return error_set(err, -ETIMEDOUT, "the guest holds on to it");
            memmove(g->export_name[i], g->export_name[--g->exports], sizeof g->export_name[0]);
        }
    DONE();
}

int guest_attach_nic(struct hypervisor *h, const char *id, const struct guest_nic *nic, struct error *err)
{
    (void)nic;
    CALL("guest_attach_nic");
    guest_of(h, id)->nics++;
    DONE();
}

int guest_detach_nic(struct hypervisor *h, const char *id, const char *mac, struct error *err)
{
    (void)mac;
    CALL("guest_detach_nic");
    guest_of(h, id)->nics--;
    DONE();
}

int guest_refresh_disk(struct hypervisor *h, const char *id, const char *export_name, uint64_t size, struct error *err)
{
    (void)h, (void)id, (void)export_name, (void)size;
    CALL("guest_refresh_disk");
    DONE();
}

int guest_expect(struct hypervisor *h, const struct guest *guest, struct error *err)
{
    (void)h, (void)guest;
    CALL("guest_expect");
    DONE();
}

int guest_migrate(struct hypervisor *h, const char *id, const char *target_uri, int64_t patience, struct error *err)
{
    (void)patience;
    CALL("guest_migrate");
    fake.move = fake.slow ? FAKE_MOVING : FAKE_GOES;
    while (fake.move == FAKE_MOVING && task_sleep(FAKE_PLUG_MS * NS_PER_MS) == 0)
        ;
    if (fake.move == FAKE_STAYS)
        return error_set(err, -EIO, "the server stays");
    struct fake_thing *g = guest_of(h, id);
    if (g) {
        snprintf(g->host, sizeof g->host, "%s", target_uri);
        g->state = GUEST_PAUSED;
    }
    if (fails("guest_migrate's reply"))
        return error_set(err, fake.fails, "the reply is lost");
    DONE();
}

int guest_has_left(struct hypervisor *h, const char *id, bool *ret, struct error *err)
{
    (void)err;
    *ret = guest_of(h, id) == NULL;
    return 0;
}

int guest_get_progress(struct hypervisor *h, const char *id, struct guest_progress *ret, struct error *err)
{
    (void)h, (void)id;
    if (fake.move != FAKE_MOVING)
        return error_set(err, -ENOENT, "the server does not move");
    *ret = (struct guest_progress) { 100, 70, 30 };
    return 0;
}

int guest_hurry(struct hypervisor *h, const char *id, enum guest_haste haste, struct error *err)
{
    (void)h, (void)id, (void)err;
    fake.move = haste == GUEST_STAY ? FAKE_STAYS : FAKE_GOES;
    return 0;
}

int nova_config_drive(struct nova *nova, const char *server_id, const char *path, struct error *err)
{
    (void)nova, (void)path, (void)err;
    fake_add(FAKE_DRIVE, server_id);
    return 0;
}

/* --- Networks. --- */

int network_agent_namespace(struct network_agent *agent, const char **ret_path, struct error *err)
{
    (void)agent, (void)err;
    *ret_path = NULL;
    return 0;
}

/* An agent here is only the deadline of its gate. */
int network_gate_set(struct network_agent *agent, int64_t until, struct error *err)
{
    (void)err;
    if (agent && !task_cancelled())
        memcpy(agent, &until, sizeof until);
    return 0;
}

/* And so is the name of a namespace. */
int network_gate_move(struct env *env, const char *netns, int64_t until, struct error *err)
{
    (void)env;
    return network_gate_set((struct network_agent *)(uintptr_t)netns, until, err);
}

int64_t network_gate_deadline(struct env *env, const char *netns)
{
    int64_t until;

    (void)env;
    memcpy(&until, netns, sizeof until);
    return until;
}

int network_gate_catch_up(struct network_agent *agent, int64_t deadline, struct error *err)
{
    (void)agent, (void)deadline;
    return fake.links_stay ? error_set(err, -EBUSY, "a link is still there") : 0;
}

json_t *neutron_links_down(struct neutron *neutron, const char *host)
{
    (void)neutron, (void)host;
    return json_array();
}

json_t *neutron_links_blocked(struct neutron *neutron, const char *host)
{
    return neutron_links_down(neutron, host);
}

json_t *neutron_hosts_cut_off(struct neutron *neutron, const char *host)
{
    return neutron_links_down(neutron, host);
}

size_t neutron_ways_out(struct neutron *neutron, const char *network_id, const char *host, struct way_out out[WAYS_OUT_MAX])
{
    (void)neutron, (void)network_id, (void)host, (void)out;
    return 0;
}

bool neutron_hosts_are_apart(struct neutron *neutron, const char *a, const char *b)
{
    (void)neutron, (void)a, (void)b;
    return false;
}

json_t *neutron_routers_on(struct neutron *neutron, const char *host, size_t max)
{
    (void)max;
    return neutron_links_down(neutron, host);
}

void neutron_watch_leases(struct neutron *neutron, host_lease_fn state_of, void *ctx)
{
    (void)neutron, (void)state_of, (void)ctx;
}

void network_gate_watch(struct network_agent *agent, gate_state_fn state_of, void *ctx)
{
    (void)agent, (void)ctx;
    fake.gate_of = state_of;
}

int network_agent_guest_tap(struct network_agent *agent, const char *port_id, bool multi_queue, int64_t deadline, struct network_tap *ret, struct error *err)
{
    (void)multi_queue;
    (void)agent, (void)deadline;
    CALL("network_agent_tap");
    if (fake_find(FAKE_PORT, port_id) == NULL)
        return error_set(err, -ETIMEDOUT, "there is no such port");
    snprintf(ret->name, sizeof ret->name, "%s", port_id);   /* Tests give ports short ids. */
    snprintf(ret->mac, sizeof ret->mac, "fa:16:3e:00:00:01");
    ret->mtu = 1450;
    DONE();
}

/* Only the life cycle calls these, and it always has a guard. */
static bool guard_holds(const struct neutron_nic_guard *guard)
{
    const struct mirror_record *server = mirror_get(guard->mirror, guard->kind, guard->id);

    return server && strcmp(record_text(server->message, "host"), guard->host) == 0;
}

int neutron_nic_take(struct neutron *neutron, const struct neutron_nic_guard *guard, const struct neutron_nic_want *want, const char *host, struct error *err)
{
    (void)neutron;
    CALL("neutron_nic_take");
    if (!guard_holds(guard))
        return -E_STALE;
    struct fake_thing *p = fake_add(FAKE_PORT, want->port_id);
    snprintf(p->of, sizeof p->of, "%s", want->server_id);
    snprintf(p->host, sizeof p->host, "%s", host);
    DONE();
}

int neutron_nic_bind(struct neutron *neutron, const struct neutron_nic_guard *guard, const char *port_id, const char *host, bool coming, struct error *err)
{
    (void)neutron;
    CALL("neutron_nic_bind");
    if (!guard_holds(guard))
        return -E_STALE;
    struct fake_thing *p = fake_find(FAKE_PORT, port_id);
    if (p == NULL)
        return -ENOENT;
    if (!coming)
        snprintf(p->host, sizeof p->host, "%s", host);
    DONE();
}

int neutron_nic_leave(struct neutron *neutron, const struct neutron_nic_guard *guard, const char *port_id, const char *server_id, bool own, struct error *err)
{
    (void)neutron, (void)server_id;
    CALL("neutron_nic_leave");
    if (!guard_holds(guard))
        return -E_STALE;
    struct fake_thing *p = fake_find(FAKE_PORT, port_id);
    if (p && own)
        drop(p);
    else if (p)
        p->of[0] = p->host[0] = '\0';
    DONE();
}

/* The fake world has no dashboard, and so no ports of its launch page. */
int launch_ports_delete(struct neutron *neutron, const char *server_id, struct error *err)
{
    (void)neutron, (void)server_id;
    CALL("launch_ports_delete");
    DONE();
}

int neutron_nic_get(struct neutron *neutron, const char *port_id, struct arena *arena, struct neutron_nic *ret)
{
    (void)neutron, (void)arena;
    *ret = (struct neutron_nic) { .port_id = port_id, .mac = "fa:16:3e:00:00:01" };
    return fake_find(FAKE_PORT, port_id) ? 0 : -ENOENT;
}

/* --- Volumes. --- */

int cinder_volume_get(struct cinder *cinder, const char *id, struct arena *arena, struct cinder_volume *ret)
{
    const struct fake_thing *v = fake_find(FAKE_VOLUME, id);

    (void)cinder;
    if (v == NULL)
        return -ENOENT;
    *ret = (struct cinder_volume) { .id = id, .project = "project", .status = arena_str(arena, slice_str(v->status)),
                                    .request_id = "req-volume", .size = (int64_t)(v->size >> 30) };
    return 0;
}

void cinder_reconnect(struct cinder *cinder, const char *volume_id)
{
    (void)cinder, (void)volume_id;
}

struct rest *cinder_rest(struct cinder *cinder)
{
    static struct rest rest;   /* For who listens to its records. */

    (void)cinder;
    return &rest;
}

int cinder_lazy_check(const struct cinder *cinder, const char *disk_id, struct error *why)
{
    (void)cinder, (void)disk_id, (void)why;
    return 0;
}

int cinder_lazy_refuse(const struct cinder *cinder, struct rest_call *call, int status, const char *disk_id)
{
    (void)cinder, (void)call, (void)status, (void)disk_id;
    return 0;
}

int cinder_volume_make(struct cinder *cinder, const struct cinder_volume_want *want, int64_t deadline, struct error *err)
{
    (void)cinder, (void)deadline;
    CALL("cinder_volume_make");
    struct fake_thing *v = fake_add(FAKE_VOLUME, want->id);
    if (v->status[0] == '\0')
        snprintf(v->status, sizeof v->status, "available");
    DONE();
}

int cinder_volume_refill(struct cinder *cinder, const struct cinder_volume_want *want, int64_t deadline, struct error *err)
{
    (void)cinder, (void)deadline;
    CALL("cinder_volume_refill");
    struct fake_thing *v = fake_find(FAKE_VOLUME, want->id);
    if (v == NULL)
        return error_set(err, -ENOENT, "there is no volume %s", want->id);
    snprintf(v->of, sizeof v->of, "%s", want->image_id);
    DONE();
}

int cinder_volume_drop(struct cinder *cinder, const char *id, struct error *err)
{
    (void)cinder;
    CALL("cinder_volume_drop");
    struct fake_thing *v = fake_find(FAKE_VOLUME, id);
    if (v && strcmp(v->status, "available") != 0)
        return error_set(err, -EINVAL, "volume %s is %s", id, v->status);
    drop(v);
    DONE();
}

int cinder_attach(struct cinder *cinder, const struct cinder_attach *want, struct error *err)
{
    (void)cinder;
    CALL("cinder_attach");
    struct fake_thing *v = fake_find(FAKE_VOLUME, want->volume_id);
    if (v == NULL)
        return error_set(err, -ENOENT, "there is no volume %s", want->volume_id);
    if (v->attachment[0] && strcmp(v->attachment, want->id) != 0)
        return error_set(err, -E_CONFLICT, "volume %s is in use", want->volume_id);
    snprintf(v->attachment, sizeof v->attachment, "%s", want->id);
    snprintf(v->status, sizeof v->status, "%s", want->use == CINDER_ATTACHED ? "in-use" : "attaching");
    DONE();
}

int cinder_detach(struct cinder *cinder, const char *attachment_id, struct error *err)
{
    (void)cinder;
    CALL("cinder_detach");
    for (uint32_t i = 0; i < fake.count; i++)
        if (fake.things[i].kind == FAKE_VOLUME && strcmp(fake.things[i].attachment, attachment_id) == 0) {
            fake.things[i].attachment[0] = '\0';
            snprintf(fake.things[i].status, sizeof fake.things[i].status, "available");
        }
    DONE();
}

/* --- Disks and images. Disks have the names that servers' records have for them. --- */

static const char *name_of(const struct disk_id *id)
{
    static char text[UUID_TEXT_MAX];
    uuid_text(id->bytes, text);
    return text;
}

int disk_create(struct disk_service *s, const struct disk_id *id, const struct disk_shape *shape, int64_t deadline, struct error *err)
{
    (void)s, (void)deadline;
    CALL("disk_create");
    struct fake_thing *d = fake_add(FAKE_DISK, name_of(id));
    d->size = shape->size;
    if (shape->parent)
        snprintf(d->of, sizeof d->of, "%s", name_of(shape->parent));
    DONE();
}

int cinder_disk_encrypt_image(struct cinder *cinder, const char *disk_id, const struct disk_shape *shape, const struct disk_id *image,
                              int64_t deadline, struct error *err)
{
    (void)cinder, (void)disk_id, (void)shape, (void)image, (void)deadline;
    return error_set(err, -ENOSYS, "no project of this world must encrypt");
}

int disk_delete(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct error *err)
{
    (void)s, (void)deadline;
    CALL("disk_delete");
    struct fake_thing *d = fake_find(FAKE_DISK, name_of(id));
    for (uint32_t i = 0; d && i < fake.count; i++)
        for (uint32_t k = 0; fake.things[i].kind == FAKE_GUEST && fake.things[i].state == GUEST_RUNNING && k < fake.things[i].exports; k++)
            if (strcmp(fake.things[i].export_name[k], d->id) == 0)
                return error_set(err, -EBUSY, "a guest has it");
    drop(d);
    DONE();
}

int disk_open(struct disk_service *s, const struct disk_id *id, const struct disk_id *snapshot, int flags, int64_t deadline, struct disk **ret_disk, struct error *err)
{
    (void)s, (void)id, (void)snapshot, (void)flags, (void)deadline, (void)ret_disk, (void)err;
    return 0;
}

struct disk *disk_close(struct disk *disk)
{
    (void)disk;
    return NULL;
}

int disk_resize(struct disk_service *s, const struct disk_id *id, uint64_t size, int64_t deadline, struct error *err)
{
    (void)s, (void)deadline;
    CALL("disk_resize");
    struct fake_thing *d = fake_find(FAKE_DISK, name_of(id));
    if (d && d->size < size)
        d->size = size;
    DONE();
}

int disk_info(struct disk_service *s, const struct disk_id *id, int64_t deadline, struct disk_info *ret_info, struct error *err)
{
    const struct fake_thing *d = fake_find(FAKE_DISK, name_of(id));

    (void)s, (void)deadline, (void)err;
    *ret_info = (struct disk_info) { .size = d ? d->size : 512 * 1024 * 1024 };   /* Of an image. */
    return 0;
}

static int image_disk(void *ctx, const char *id, const char *policy, struct disk_id *ret_disk, struct error *err)
{
    (void)ctx, (void)policy, (void)err;
    return uuid_parse(slice_str(id), ret_disk->bytes) ? 0 : error_set(err, -ENOENT, "the image is gone");
}

static int image_fill(void *ctx, const char *id, const struct disk_id *volume, int64_t deadline, struct error *err)
{
    struct fake_thing *image = fake_find(FAKE_IMAGE, id);

    (void)ctx, (void)deadline;
    CALL("fill");
    if (image == NULL || image->status[0])
        return 0;   /* Deleted, or filled before. */
    if (fake_find(FAKE_DISK, name_of(volume)) == NULL)
        return error_set(err, -ENOENT, "there is no disk");
    snprintf(image->status, sizeof image->status, "active");
    DONE();
}

static void image_kill(void *ctx, const char *id) { (void)ctx, (void)id; }

static bool image_room(void *ctx, const char *project) { (void)ctx, (void)project; return true; }

static int image_create(void *ctx, const struct cinder_upload *upload)
{
    struct error *err = NULL;

    (void)ctx;
    CALL("create");
    fake_add(FAKE_IMAGE, upload->id);
    DONE();
}

static int image_drop(void *ctx, const char *id, struct error *err)
{
    (void)ctx;
    CALL("drop");
    drop(fake_find(FAKE_IMAGE, id));
    DONE();
}

const struct cinder_images *glance_images(struct glance *glance)
{
    static const struct cinder_images images = { .room = image_room, .disk = image_disk, .create = image_create, .fill = image_fill, .kill = image_kill,
                                                 .drop = image_drop };

    (void)glance;
    return &images;
}

int guest_of_process(struct hypervisor *h, pid_t pid, uid_t user, char ret_id[UUID_TEXT_MAX])
{
    (void)h, (void)pid, (void)user, (void)ret_id;
    return -ENOENT;
}

bool neutron_nic_routed_by(struct neutron *neutron, const char *port_id, const char *host)
{
    (void)neutron, (void)port_id, (void)host;
    return false;
}
