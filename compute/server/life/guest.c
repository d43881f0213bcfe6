/* compute/server/life/guest.c - from a server's record to its guest on this host. */
#include <stdio.h>
#include <stdlib.h>

#include "base/progress.h"
#include "base/text.h"
#include "compute/network/agent/agent.h"
#include "compute/server/life/grow.h"

enum { NIC_QUEUES_MAX = 256 };   /* Of a tap. */

static bool is_rescued(const Rs__NovaServer *s)
{
    return s->rescue_disk[0] && s->job != RS__NOVA_JOB__NOVA_UNRESCUE;
}

/* --- Disks. --- */

struct guest_disk life_guest_disk(const struct machine *m, const Rs__NovaDisk *d)
{
    struct guest_disk disk = { .export_name = d->disk_id, .serial = d->disk_id, .bus = machine_disk_bus(m, d), .cdrom = disk_is_cdrom(d),
                               .boot = d->boot_index >= 0 ? (int)d->boot_index + 1 : 0 };

    if (!disk.cdrom && strcmp(disk.bus, "ide") != 0)   /* libvirt has other names for those than the guest. */
        disk.device = strncmp(d->device, "/dev/", 5) == 0 ? d->device + 5 : d->device;
    if (strcmp(d->kind, "iso") == 0)
        disk.boot = GUEST_DISKS_MAX;   /* Last: once a system is installed, that boots. */
    if (d->volume_id[0] == '\0')
        disk.limits = m->disk_limits;
    return disk;
}

/* Disks by name, then CD-ROMs: those that the hypervisor names get their places in this order. */
static int compare_disks(const void *a, const void *b)
{
    const Rs__NovaDisk *first = *(Rs__NovaDisk *const *)a, *second = *(Rs__NovaDisk *const *)b;

    return disk_is_cdrom(first) != disk_is_cdrom(second) ? disk_is_cdrom(first) - disk_is_cdrom(second) : strcmp(first->device, second->device);
}

static const char *drive_path(const struct work *w)
{
    return arena_printf(w->arena, "%s/%s.iso", w->nova->host.directory, w->s->id);
}

/* A server that is rescued boots from another disk, and has its own beside it. */
WAITS static int add_disks(struct work *w, const struct machine *m, struct guest *g)
{
    struct guest_disk *disk = arena_array(w->arena, struct guest_disk, w->s->n_disks + 2);
    Rs__NovaDisk     **sorted = arena_array(w->arena, Rs__NovaDisk *, w->s->n_disks + 1);
    struct guest_disk  rescue = { .export_name = w->s->rescue_disk, .serial = w->s->rescue_disk, .bus = m->rescue_bus, .cdrom = m->rescue_cdrom, .boot = 1 };
    bool               rescued = is_rescued(w->s);
    size_t             count = 0;
    int                rc;

    if (disk == NULL || sorted == NULL)
        return -ENOMEM;
    for (size_t i = 0; i < w->s->n_disks; i++)
        if (w->s->disks[i]->state != RS__NOVA_PART_STATE__NOVA_LEAVING)
            sorted[count++] = w->s->disks[i];
    qsort(sorted, count, sizeof *sorted, compare_disks);
    g->disks = disk;
    if (rescued && !m->rescue_stable)
        disk[g->disk_count++] = rescue;
    for (size_t i = 0; i < count; i++) {
        struct guest_disk d = life_guest_disk(m, sorted[i]);
        if (rescued) {
            d.boot = 0;
            d.device = "";
        }
        disk[g->disk_count++] = d;
    }
    if (rescued && m->rescue_stable)
        disk[g->disk_count++] = rescue;
    if (w->s->config_drive) {
        const char *path = drive_path(w);
        if (path == NULL || (rc = nova_config_drive(w->nova, w->s->id, path, w->err)) != 0)
            return path ? rc : -ENOMEM;
        disk[g->disk_count++] = (struct guest_disk) { .file = path, .read_only = true, .cdrom = m->config_drive_bus != NULL, .bus = m->config_drive_bus };
    }
    return g->disk_count <= GUEST_DISKS_MAX ? 0 : error_set(w->err, -E_LIMIT, "a server has up to %d disks", GUEST_DISKS_MAX);
}

/* --- Interfaces. --- */

enum { PORT_LOOK_MS = 2000 };

/* -EAGAIN: the port was deleted, and the next attempt does without it. */
WAITS static int await_tap(struct work *w, const char *port_id, bool multi_queue, struct network_tap *tap)
{
    int rc = -ETIMEDOUT;

    for (int ms = 0; ms < LIFE_STEP_MS && rc == -ETIMEDOUT; ms += PORT_LOOK_MS) {
        *w->err = (struct error) { 0 };
        if (life_port_is_deleted(w, port_id))
            return -EAGAIN;
        rc = network_agent_guest_tap(w->nova->host.network, port_id, multi_queue, env_now(w->nova->options.env) + PORT_LOOK_MS * NS_PER_MS, tap, w->err);
    }
    return rc;
}

int life_guest_nic(struct work *w, const struct machine *m, const char *port_id, struct guest_nic *ret)
{
    struct network_tap *tap = arena_new(w->arena, struct network_tap);
    uint32_t            queues = 1;

    if (tap == NULL)
        return -ENOMEM;
    if (m->multiqueue && (m->vif_model == NULL || strcmp(m->vif_model, "virtio") == 0))
        queues = m->guest.vcpus < NIC_QUEUES_MAX ? m->guest.vcpus : NIC_QUEUES_MAX;
    int rc = await_tap(w, port_id, queues > 1, tap);
    *ret = (struct guest_nic) { .tap = tap->name, .mac = tap->mac, .mtu = (uint32_t)tap->mtu, .model = m->vif_model, .queues = queues };
    return rc;
}

WAITS static int add_nics(struct work *w, const struct machine *m, struct guest *g)
{
    struct guest_nic *nic = arena_array(w->arena, struct guest_nic, w->s->n_nics + 1);

    if (nic == NULL)
        return -ENOMEM;
    if (w->s->n_nics > GUEST_NICS_MAX)
        return error_set(w->err, -E_LIMIT, "a server has up to %d interfaces", GUEST_NICS_MAX);
    for (size_t i = 0; i < w->s->n_nics; i++) {
        if (w->s->nics[i]->state == RS__NOVA_PART_STATE__NOVA_LEAVING)
            continue;
        int rc = life_guest_nic(w, m, w->s->nics[i]->port_id, &nic[g->nic_count++]);
        if (rc)
            return rc;
    }
    g->nics = nic;
    return 0;
}

/* --- Steps. --- */

int life_guest_of(struct work *w, struct guest *ret)
{
    struct machine m;
    const char    *netns;

    int rc = is_rescued(w->s) ? machine_of_rescue(w->s, &m, w->err) : machine_of(w->s, w->s->flavor, &m, w->err);
    if (rc)
        return rc;
    *ret = m.guest;
    rc = network_agent_namespace(w->nova->host.network, &netns, w->err);   /* Guests live there, also those without a network. */
    if (rc == 0)
        rc = add_nics(w, &m, ret);
    return rc ? rc : add_disks(w, &m, ret);
}

/* What holds from one start to the next: the names of disks, the accelerator and the CPU. */
static int describe_boot(struct work *w, struct txn *txn, Rs__NovaServer *s, const void *arg)
{
    struct machine m;

    (void)txn, (void)arg;
    if (strcmp(s->host, w->s->host) != 0)
        return -E_STALE;
    s->started_on = s->host;
    s->virt_type = w->nova->life->info.kvm ? "kvm" : "qemu";
    s->cpu_model = life_cpu_model(w->nova);
    life_growth_at_boot(w, s);
    int rc = machine_of(s, s->flavor, &m, w->err);
    if (rc == 0)
        rc = life_name_devices(s, w->arena);
    return rc ? rc : device_names_at_boot(&m, s, w->arena);
}

/* The volume service learns new names first: a second attempt would not see that they changed. */
WAITS static int record_boot(struct work *w)
{
    Rs__NovaServer *next = record_copy(w->arena, &w->s->base);
    int             rc = next ? describe_boot(w, NULL, next, NULL) : -ENOMEM;

    for (size_t i = 0; rc == 0 && i < next->n_disks; i++)
        if (next->disks[i]->state == RS__NOVA_PART_STATE__NOVA_ATTACHED && strcmp(next->disks[i]->device, w->s->disks[i]->device) != 0)
            rc = life_disk_came(w, next->disks[i]);
    if (rc || slice_equal(record_pack(w->arena, &next->base), record_pack(w->arena, &w->s->base)))
        return rc;
    return life_change(w, describe_boot, NULL);
}

int life_guest_on(struct work *w)
{
    struct guest     guest;
    enum guest_state state;
    int              rc = guest_get_state(w->nova->hypervisor, w->s->id, &state, w->err);

    if (rc == 0 && state == GUEST_PAUSED)   /* Left by a live migration that failed: its memory is older than its disks. */
        rc = guest_stop(w->nova->hypervisor, w->s->id, 0, w->err);
    if (rc == 0 && state != GUEST_RUNNING)
        rc = record_boot(w);
    if (rc == 0)
        rc = life_nics_prune(w);
    if (rc == 0)
        rc = life_guest_of(w, &guest);
    if (rc == 0 && state != GUEST_RUNNING)
        rc = life_firmware_restore(w, &guest);
    if (rc == 0)
        rc = life_pci_attach(w, state, &guest);
    if (rc == 0)
        rc = guest_start(w->nova->hypervisor, &guest, w->err);
    return rc ? rc : life_firmware_claim(w);
}

int life_guest_as_wanted(struct work *w)
{
    bool paused = strcmp(w->s->vm_state, "paused") == 0;   /* It came so, and stays so. */
    return w->s->wants_power && !paused ? life_guest_on(w) : 0;
}

uint32_t life_shutdown_ms(const Rs__NovaServer *s)
{
    const char *own = rest_pair(s->image_properties, s->n_image_properties, "os_shutdown_timeout");
    uint64_t    seconds;

    return own && slice_u64(slice_str(own), &seconds) && seconds <= SERVER_SHUTDOWN_S_MAX ? (uint32_t)seconds * 1000 : LIFE_STOP_MS;
}

WAITS static int stop_guest(struct work *w, const void *arg)
{
    (void)arg;
    if (!w->s->hard && life_shutdown_ms(w->s) > PROGRESS_STALLED_S / 2 * 1000)   /* Its image allows the guest so long. */
        progress_end(0, NULL, 0);
    return guest_stop(w->nova->hypervisor, w->s->id, w->s->hard ? 0 : life_shutdown_ms(w->s), w->err);
}

int life_guest_off(struct work *w)
{
    return life_await_guest(w, stop_guest, NULL);
}

int life_guest_leaves(struct work *w)
{
    int rc = guest_stop(w->nova->hypervisor, w->s->id, 0, w->err);

    if (rc == 0)
        rc = life_firmware_save(w);
    return rc ? rc : life_guest_gone(w);
}

int life_guest_gone(struct work *w)
{
    const char *path = drive_path(w);
    int         rc = guest_forget(w->nova->hypervisor, w->s->id, w->err);

    if (path == NULL)
        return -ENOMEM;
    if (rc == 0 && w->s->config_drive)
        rc = env_unlink(w->nova->options.env, path);
    return rc == -ENOENT ? 0 : rc;
}
