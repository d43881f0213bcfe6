/* compute/server/hypervisor/device.c - disks and network interfaces that come and go while a guest runs.
 *
 * To take a device away the guest has to let it go: it is asked, and libvirt tells when the device is gone. A guest that is still
 * starting does not hear it, so it is asked again. What is done to a guest that is off is done by its next start. */
#include "compute/server/hypervisor/private.h"

#include <stdio.h>
#include <stdlib.h>

enum { DETACH_MS = 90000, ASK_AGAIN_MS = 10000, REFRESH_MS = 60000, REFRESH_PAUSE_MS = 500 };

static bool runs(struct virt_domain *domain)
{
    enum guest_state state = guest_state_of(domain, NULL);
    return state == GUEST_RUNNING || state == GUEST_PAUSED;
}

/* NULL: it has no such disk. */
static const char *find_disk(const struct guest_view *view, const char *export_name)
{
    char alias[HYPERVISOR_NAME_MAX];

    guest_alias(export_name, alias);
    for (uint32_t i = 0; i < view->disk_count; i++)
        if (strcmp(view->disk[i].alias, alias) == 0)
            return view->disk[i].device;
    return NULL;
}

static int attach(struct virt_domain *domain, struct text *xml, struct error *err)
{
    int rc = guest_write_end(xml, err);

    if (rc == 0 && virt_with(domain, VIRT_ATTACH, xml->data, 0) != 0)
        rc = link_error(err, "the server does not get the device");
    return rc;
}

struct disk_call {
    const struct guest_disk *disk;
    char                    *device;
};

static int attach_disk(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    struct disk_call *call = arg;
    struct guest_view view;
    struct text       xml = { .limit = HYPERVISOR_XML_MAX };
    const char       *device;

    (void)h, (void)c;
    call->device[0] = '\0';
    if (!runs(domain)) {
        view.disk_count = 0;
        if (call->disk->device && *call->disk->device)
            guest_device(call->disk, &view, call->device);
        return 0;
    }
    int rc = guest_look(domain, &view, err);
    if (rc)
        return rc;
    if ((device = find_disk(&view, call->disk->export_name)) != NULL) {
        snprintf(call->device, GUEST_DEVICE_MAX, "%s", device);
        return 0;
    }
    if (view.disk_count == GUEST_DISKS_MAX)
        return error_set(err, -E_LIMIT, "a server has at most %d disks", GUEST_DISKS_MAX);
    guest_device(call->disk, &view, call->device);
    rc = guest_write_disk(call->disk, &view, call->device, NULL, &xml, err);
    /* libvirt would make a controller by itself, of a kind that few guests know. */
    if (rc == 0 && !view.scsi && memmem(xml.data, xml.size, "bus='scsi'", 10) && virt_with(domain, VIRT_ATTACH, GUEST_SCSI, 0) != 0)
        rc = link_error(err, "the server gets no controller for SCSI");
    if (rc == 0)
        rc = attach(domain, &xml, err);
    text_done(&xml);
    return rc;
}

int guest_attach_disk(struct hypervisor *h, const char *id, const struct guest_disk *disk, char ret_device[GUEST_DEVICE_MAX], struct error *err)
{
    struct disk_call call = { disk, ret_device };

    if (!disk->export_name)
        return error_set(err, -EINVAL, "files are disks only from the start");
    return guest_call(h, id, 0, attach_disk, &call, err);
}

static int attach_nic(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    const struct guest_nic *nic = arg;
    struct guest_view       view;
    struct text             xml = { .limit = HYPERVISOR_XML_MAX };
    char                    alias[HYPERVISOR_NAME_MAX];

    (void)h, (void)c;
    if (!runs(domain))
        return 0;
    int rc = guest_look(domain, &view, err);
    if (rc)
        return rc;
    guest_alias(nic->mac, alias);
    for (uint32_t i = 0; i < view.nic_count; i++)
        if (strcmp(view.nic[i].alias, alias) == 0)
            return 0;
    if (view.nic_count == GUEST_NICS_MAX)
        return error_set(err, -E_LIMIT, "a server has at most %d interfaces", GUEST_NICS_MAX);
    guest_write_nic(nic, &xml);
    rc = attach(domain, &xml, err);
    text_done(&xml);
    return rc;
}

int guest_attach_nic(struct hypervisor *h, const char *id, const struct guest_nic *nic, struct error *err)
{
    return guest_call(h, id, 0, attach_nic, (void *)nic, err);
}

/* --- Away. --- */

struct detach {
    char alias[HYPERVISOR_NAME_MAX];
    bool ask;
};

/* 0: it is not there. -EAGAIN: the guest has it. */
static int detach(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    struct detach    *d = arg;
    struct guest_view view;
    bool              there = false;

    (void)h, (void)c;
    if (!runs(domain))
        return 0;
    int rc = guest_look(domain, &view, err);
    if (rc)
        return rc;
    for (uint32_t i = 0; i < view.disk_count; i++)
        there |= strcmp(view.disk[i].alias, d->alias) == 0;
    for (uint32_t i = 0; i < view.nic_count; i++)
        there |= strcmp(view.nic[i].alias, d->alias) == 0;
    if (there && d->ask)
        virt_with(domain, VIRT_DETACH, d->alias, 0);   /* It may be on its way already; that it is gone is what counts. */
    d->ask = false;   /* A call is repeated after a lost connection. */
    return there ? -EAGAIN : 0;
}

/* Borrowed until the next wait. A device without a request gets the oldest slot, and may be asked for at once. */
static struct unplug_request *find_request(struct hypervisor *h, const char *id, const char *alias)
{
    struct unplug_request *oldest = h->unplugs;

    for (struct unplug_request *r = h->unplugs; r < h->unplugs + UNPLUG_REQUESTS_MAX; r++) {
        if (strcmp(r->id, id) == 0 && strcmp(r->alias, alias) == 0)
            return r;
        if (r->again_at < oldest->again_at)
            oldest = r;
    }
    *oldest = (struct unplug_request) { 0 };
    snprintf(oldest->id, sizeof oldest->id, "%s", id);
    snprintf(oldest->alias, sizeof oldest->alias, "%s", alias);
    return oldest;
}

/* QEMU hides a device a moment before it frees the device's disk. libvirt takes a second request in that moment for the
 * end, and leaves the disk in QEMU. Once that disk's connection is cut, the guest can neither be suspended nor migrate.
 * So the pause between two requests also holds for a detach that is interrupted and begins again. */
static bool take_turn_to_ask(struct hypervisor *h, const char *id, const char *alias)
{
    struct unplug_request *request = find_request(h, id, alias);
    int64_t                now = env_now(h->options.env);

    if (now < request->again_at)
        return false;
    request->again_at = now + ASK_AGAIN_MS * NS_PER_MS;
    return true;
}

WAITS static int take_away(struct hypervisor *h, const char *id, const char *key, struct error *err)
{
    int64_t       deadline = env_now(h->options.env) + DETACH_MS * NS_PER_MS;
    struct detach d = { 0 };
    int           rc;

    guest_alias(key, d.alias);
    do {
        uint64_t seen = h->event_count;
        bool     asks = take_turn_to_ask(h, id, d.alias);
        d.ask = asks;
        rc = guest_call(h, id, 0, detach, &d, err);
        if (asks)   /* The call may have waited long for a worker. */
            find_request(h, id, d.alias)->again_at = env_now(h->options.env) + ASK_AGAIN_MS * NS_PER_MS;
        if (rc == -EAGAIN && (rc = link_wait(h, seen, deadline)) == 0)
            rc = -EAGAIN;
    } while (rc == -EAGAIN);
    if (rc == 0)
        find_request(h, id, d.alias)->again_at = 0;
    return rc == -ETIMEDOUT ? error_set(err, rc, "the server does not let the device go") : rc;
}

int guest_detach_disk(struct hypervisor *h, const char *id, const char *export_name, struct error *err)
{
    return take_away(h, id, export_name, err);
}

int guest_detach_nic(struct hypervisor *h, const char *id, const char *mac, struct error *err)
{
    return take_away(h, id, mac, err);
}

/* --- A disk that grew. --- */

struct refresh {
    const char *export_name;
    uint64_t    size;
};

/* QEMU learns an export's size when it connects. It does so when something is read; after failures only every 16 seconds. */
static void touch(struct virt_domain *domain, const char *export_name)
{
    static const char *const forms[] = { "qemu-io -d /machine/peripheral/%s/virtio-backend \"read 0 512\"", "qemu-io -d %s \"read 0 512\"" };
    char                     alias[HYPERVISOR_NAME_MAX], command[256];

    guest_alias(export_name, alias);
    for (size_t i = 0; i < 2; i++) {
        snprintf(command, sizeof command, forms[i], alias);
        virt_with(domain, VIRT_MONITOR, command, 0);   /* Both: the monitor reports the wrong form only as text. */
    }
}

static int refresh(struct hypervisor *h, struct virt_link *c, struct virt_domain *domain, void *arg, struct error *err)
{
    const struct refresh *r = arg;
    struct guest_view     view;

    (void)c;
    if (!runs(domain))
        return 0;
    int         rc = guest_look(domain, &view, err);
    const char *device = rc == 0 ? find_disk(&view, r->export_name) : NULL;
    if (rc || !device)
        return rc;   /* Who does not have it need not know. */
    if (virt_with(domain, VIRT_RESIZE, device, r->size) == 0)
        return 0;
    rc = link_error(err, "the server is not told of its disk's size");
    libvirtd_renew_disks(h);
    touch(domain, r->export_name);
    return rc == -ENOENT ? rc : -EAGAIN;
}

int guest_refresh_disk(struct hypervisor *h, const char *id, const char *export_name, uint64_t size, struct error *err)
{
    struct refresh r = { export_name, size };
    int64_t        deadline = env_now(h->options.env) + REFRESH_MS * NS_PER_MS;
    int            rc;

    for (int tries = 0; (rc = guest_call(h, id, 0, refresh, &r, err)) == -EAGAIN && env_now(h->options.env) < deadline; tries++) {
        if (tries == 0 && h->options.reconnect)
            h->options.reconnect(h->options.ctx, export_name);
        if ((rc = task_sleep(REFRESH_PAUSE_MS * NS_PER_MS)) != 0)
            break;
    }
    return rc == -EAGAIN ? -ETIMEDOUT : rc;   /* 'err' says libvirt's reason. */
}
