/* compute/server/hypervisor/read.c - the devices of a running guest, from libvirt's XML. */
#include "compute/server/hypervisor/private.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/element.h"

#define KEEP(field, text) snprintf((field), sizeof(field), "%s", (text))

/* Only a device's own children count: a backing file has a target, too. */
static const char *child_attribute(const struct element *device, const char *child, const char *name)
{
    return element_attribute(element_child(device, child), name);
}

static void read_controller(const struct element *e, struct guest_view *v)
{
    if (!v->scsi && element_has(e, "type", "scsi")) {
        v->scsi = true;
        KEEP(v->scsi_model, element_attribute(e, "model"));
    }
    v->pcie |= element_has(e, "model", "pcie-root");
    if (strcmp(child_attribute(e, "alias", "name"), GUEST_DISK_BRIDGE) == 0)
        v->disk_bus = (uint32_t)strtoul(element_attribute(e, "index"), NULL, 10);
}

static void read_device(const struct element *e, struct guest_view *v)
{
    if (strcmp(e->name, "controller") == 0) {
        read_controller(e, v);
    } else if (strcmp(e->name, "disk") == 0 && v->disk_count < GUEST_DISKS_MAX) {
        KEEP(v->disk[v->disk_count].alias, child_attribute(e, "alias", "name"));
        KEEP(v->disk[v->disk_count].device, child_attribute(e, "target", "dev"));
        v->disk_count++;
    } else if (strcmp(e->name, "interface") == 0 && v->nic_count < GUEST_NICS_MAX) {
        KEEP(v->nic[v->nic_count].alias, child_attribute(e, "alias", "name"));
        KEEP(v->nic[v->nic_count].tap, child_attribute(e, "target", "dev"));
        KEEP(v->nic[v->nic_count].mac, child_attribute(e, "mac", "address"));
        v->nic_count++;
    }
}

int guest_read(struct slice xml, struct guest_view *ret, struct error *err)
{
    struct element *root = NULL;
    struct arena    arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = element_parse(&arena, xml, &root, NULL);
    *ret = (struct guest_view) { .io_thread = element_child(root, "iothreads") != NULL };
    for (const struct element *e = element_child(element_child(root, "devices"), NULL); e; e = e->next)
        read_device(e, ret);
    arena_done(&arena);
    return rc ? error_set(err, rc, "libvirt's description of the server cannot be read") : 0;
}

int guest_look(struct virt_domain *domain, struct guest_view *ret, struct error *err)
{
    struct virt_reply xml;

    if (virt_call(domain->link, VIRT_XML, (struct virt_args) { 0 }, &xml) != 0 || !xml.text)
        return link_error(err, "libvirt does not describe the server");
    int rc = guest_read(slice_str(xml.text), ret, err);
    free(xml.text);
    return rc;
}
