/* compute/server/life/guest.c - from a server's record to its guest on this host. */
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "compute/network/agent/agent.h"
#include "compute/server/life/life.h"

static const char *property(const struct work *w, const char *name)
{
    return rest_pair(w->s->image_properties, w->s->n_image_properties, name);
}

static const char *spec(const struct work *w, const char *name)
{
    return rest_pair(w->s->flavor->extra_specs, w->s->flavor->n_extra_specs, name);
}

static bool is_true(const char *text)
{
    bool yes = false;
    return text && rest_bool_parse(slice_str(text), &yes) && yes;
}

/* --- Disks. --- */

static uint64_t number(const char *text)
{
    uint64_t n = 0;
    return text && slice_u64(slice_str(text), &n) ? n : 0;
}

struct guest_disk life_guest_disk(const struct work *w, const Rs__NovaDisk *d)
{
    const char *bus = d->bus[0] ? d->bus : property(w, "hw_disk_bus");
    bool        own = d->volume_id[0] == '\0';

    return (struct guest_disk) {
        .export_name = d->disk_id, .serial = d->disk_id, .bus = bus, .device = strncmp(d->device, "/dev/", 5) == 0 ? d->device + 5 : d->device,
        .cdrom = strcmp(d->device_type, "cdrom") == 0, .boot = d->boot_index >= 0 ? (int)d->boot_index + 1 : 0,
        .iops = own ? number(spec(w, "quota:disk_total_iops_sec")) : 0, .bytes_s = own ? number(spec(w, "quota:disk_total_bytes_sec")) : 0,
    };
}

static const char *drive_path(const struct work *w)
{
    return arena_printf(w->arena, "%s/%s.iso", w->nova->host.directory, w->s->id);
}

/* A server that is rescued boots from another disk, and has its own beside it. */
WAITS static int add_disks(struct work *w, struct guest *g)
{
    struct guest_disk *disk = arena_array(w->arena, struct guest_disk, w->s->n_disks + 2);
    bool               rescued = w->s->rescue_disk[0] && w->s->job != RS__NOVA_JOB__NOVA_UNRESCUE;
    int                rc;

    if (disk == NULL)
        return -ENOMEM;
    g->disks = disk;
    if (rescued)
        disk[g->disk_count++] = (struct guest_disk) { .export_name = w->s->rescue_disk, .serial = w->s->rescue_disk, .boot = 1 };
    for (size_t i = 0; i < w->s->n_disks; i++) {
        if (w->s->disks[i]->state == RS__NOVA_PART_STATE__NOVA_LEAVING)
            continue;
        struct guest_disk d = life_guest_disk(w, w->s->disks[i]);
        if (rescued) {
            d.boot = 0;
            d.device = "";
        }
        disk[g->disk_count++] = d;
    }
    if (w->s->config_drive) {
        const char *path = drive_path(w);
        if (path == NULL || (rc = nova_config_drive(w->nova, w->s->id, path, w->err)) != 0)
            return path ? rc : -ENOMEM;
        disk[g->disk_count++] = (struct guest_disk) { .file = path, .read_only = true };
    }
    return g->disk_count <= GUEST_DISKS_MAX ? 0 : error_set(w->err, -E_LIMIT, "a server has up to %d disks", GUEST_DISKS_MAX);
}

/* --- Interfaces. --- */

WAITS static int add_nics(struct work *w, struct guest *g)
{
    struct guest_nic   *nic = arena_array(w->arena, struct guest_nic, w->s->n_nics + 1);
    struct network_tap *tap = arena_array(w->arena, struct network_tap, w->s->n_nics + 1);
    int64_t             deadline = env_now(w->nova->options.env) + LIFE_STEP_MS * NS_PER_MS;

    if (nic == NULL || tap == NULL)
        return -ENOMEM;
    if (w->s->n_nics > GUEST_NICS_MAX)
        return error_set(w->err, -E_LIMIT, "a server has up to %d interfaces", GUEST_NICS_MAX);
    for (size_t i = 0; i < w->s->n_nics; i++) {
        if (w->s->nics[i]->state == RS__NOVA_PART_STATE__NOVA_LEAVING)
            continue;
        struct network_tap *t = &tap[g->nic_count];
        int                 rc = network_agent_tap(w->nova->host.network, w->s->nics[i]->port_id, deadline, t, w->err);
        if (rc)
            return rc;
        nic[g->nic_count++] = (struct guest_nic) { .tap = t->name, .mac = t->mac, .mtu = (uint32_t)t->mtu, .model = property(w, "hw_vif_model") };
    }
    g->nics = nic;
    return 0;
}

/* --- Steps. --- */

int life_guest_of(struct work *w, struct guest *ret)
{
    const Rs__NovaServer *s = w->s;
    const char           *rng = property(w, "hw_rng_model"), *netns;

    *ret = (struct guest) {
        .id = s->id, .name = s->name, .vcpus = (uint32_t)s->flavor->vcpus, .memory_mib = (uint64_t)s->flavor->ram, .machine = property(w, "hw_machine_type"),
        .firmware = property(w, "hw_firmware_type"), .agent = is_true(property(w, "hw_qemu_guest_agent")), .rng = rng || is_true(spec(w, "hw_rng:allowed")),
        .vnc_keymap = "en-us",
    };
    int rc = network_agent_namespace(w->nova->host.network, &netns, w->err);   /* Guests live there, also those without a network. */
    if (rc == 0)
        rc = add_nics(w, ret);
    return rc ? rc : add_disks(w, ret);
}

int life_guest_on(struct work *w)
{
    struct guest     guest;
    enum guest_state state;
    int              rc = guest_get_state(w->nova->hypervisor, w->s->id, &state, w->err);

    if (rc == 0 && state == GUEST_PAUSED)   /* Left by a live migration that failed: its memory is older than its disks. */
        rc = guest_stop(w->nova->hypervisor, w->s->id, 0, w->err);
    if (rc == 0)
        rc = life_guest_of(w, &guest);
    return rc ? rc : guest_start(w->nova->hypervisor, &guest, w->err);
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

    return own && slice_u64(slice_str(own), &seconds) && seconds <= LIFE_GRACE_S_MAX ? (uint32_t)seconds * 1000 : LIFE_STOP_MS;
}

enum { LOOK_MS = 500 };   /* How often the record is looked at meanwhile. */

struct stopping {
    struct work *work;
    struct event ended;
    int          rc;
};

WAITS static void stop_guest(void *arg)
{
    struct stopping *s = arg;

    s->rc = guest_stop(s->work->nova->hypervisor, s->work->s->id, s->work->s->hard ? 0 : life_shutdown_ms(s->work->s), s->work->err);
    event_set(&s->ended);
}

/* Nobody waits for a guest to shut down whose server is deleted meanwhile. */
int life_guest_off(struct work *w)
{
    struct env       *env = w->nova->options.env;
    struct stopping   s = { .work = w };
    struct task_group group;

    task_group_init(&group, env->sched);
    int rc = task_spawn(env->sched, &group, "server.off", stop_guest, &s);
    while (rc == 0 && !s.ended.set && life_still(w)) {
        rc = event_wait(&s.ended, env_now(env) + LOOK_MS * NS_PER_MS);
        rc = rc == -ETIMEDOUT ? 0 : rc;
    }
    task_group_close(&group);
    return rc ? rc : s.ended.set ? s.rc : -E_STALE;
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
