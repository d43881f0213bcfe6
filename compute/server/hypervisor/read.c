/* compute/server/hypervisor/read.c - the devices of a running guest, from libvirt's XML. */
#include "compute/server/hypervisor/private.h"

#include <expat.h>
#include <stdio.h>
#include <stdlib.h>

enum part { OTHER, DISK, NIC };

struct reader {
    struct guest_view *view;
    enum part          part;
    uint32_t           depth, part_depth, controller;
};

static const char *attribute(const XML_Char **attributes, const char *name)
{
    for (; attributes[0]; attributes += 2)
        if (strcmp(attributes[0], name) == 0)
            return attributes[1];
    return "";
}

#define KEEP(field, text) snprintf((field), sizeof(field), "%s", (text))

static void on_start(void *ctx, const XML_Char *name, const XML_Char **a)
{
    struct reader     *r = ctx;
    struct guest_view *v = r->view;

    r->depth++;
    if (r->part == OTHER) {
        r->part = strcmp(name, "disk") == 0 && v->disk_count < GUEST_DISKS_MAX ? DISK : strcmp(name, "interface") == 0 && v->nic_count < GUEST_NICS_MAX ? NIC : OTHER;
        r->part_depth = r->depth;
        if (!v->scsi && strcmp(name, "controller") == 0 && strcmp(attribute(a, "type"), "scsi") == 0) {
            v->scsi = true;
            KEEP(v->scsi_model, attribute(a, "model"));
        }
        v->io_thread |= strcmp(name, "iothreads") == 0;
        if (strcmp(name, "controller") == 0) {
            r->controller = (uint32_t)strtoul(attribute(a, "index"), NULL, 10);
            v->pcie |= strcmp(attribute(a, "model"), "pcie-root") == 0;
        }
        if (strcmp(name, "alias") == 0 && strcmp(attribute(a, "name"), GUEST_DISK_BRIDGE) == 0)
            v->disk_bus = r->controller;
    } else if (r->depth != r->part_depth + 1) {
        return;   /* A backing file has a target, too. */
    } else if (strcmp(name, "alias") == 0) {
        if (r->part == DISK)
            KEEP(v->disk[v->disk_count].alias, attribute(a, "name"));
        else
            KEEP(v->nic[v->nic_count].alias, attribute(a, "name"));
    } else if (strcmp(name, "target") == 0) {
        if (r->part == DISK)
            KEEP(v->disk[v->disk_count].device, attribute(a, "dev"));
        else
            KEEP(v->nic[v->nic_count].tap, attribute(a, "dev"));
    } else if (strcmp(name, "mac") == 0 && r->part == NIC) {
        KEEP(v->nic[v->nic_count].mac, attribute(a, "address"));
    }
}

static void on_end(void *ctx, const XML_Char *name)
{
    struct reader *r = ctx;

    (void)name;
    if (r->part != OTHER && r->depth == r->part_depth) {
        r->view->disk_count += r->part == DISK;
        r->view->nic_count += r->part == NIC;
        r->part = OTHER;
    }
    r->depth--;
}

int guest_read(struct slice xml, struct guest_view *ret, struct error *err)
{
    struct reader r = { .view = ret };
    XML_Parser    parser = XML_ParserCreate("UTF-8");

    *ret = (struct guest_view) { 0 };
    if (!parser)
        return -ENOMEM;
    XML_SetUserData(parser, &r);
    XML_SetElementHandler(parser, on_start, on_end);
    enum XML_Status status = XML_Parse(parser, (const char *)xml.data, (int)xml.size, 1);
    XML_ParserFree(parser);
    return status == XML_STATUS_OK ? 0 : error_set(err, -E_SYNTAX, "libvirt's description of the server cannot be read");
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
