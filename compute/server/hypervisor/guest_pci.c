/* See guest_pci.h. */
#include "compute/server/hypervisor/guest_pci.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/element.h"
#include "compute/server/hypervisor/private.h"
#include "compute/server/hypervisor/vfio.h"

struct search {
    char *const *addresses;
    size_t count;
    bool *ret;
};

static unsigned number_of(const struct element *e, const char *attribute)
{
    return (unsigned)strtoul(element_attribute(e, attribute), NULL, 16);
}

static bool has_host_address(const struct element *root, const char *wanted)
{
    for (const struct element *e = root; e; e = element_following(e)) {
        char address[2 * VFIO_WORD_MAX];

        /* An address outside <source> is a slot of the guest. */
        if (strcmp(e->name, "address") != 0 || strcmp(e->parent->name, "source") != 0)
            continue;
        snprintf(address, sizeof address, "%04x:%02x:%02x.%x", number_of(e, "domain"), number_of(e, "bus"),
                 number_of(e, "slot"), number_of(e, "function"));
        if (strcmp(wanted, address) == 0)
            return true;
    }
    return false;
}

int guest_xml_has_pci(struct slice xml, char *const *addresses, size_t count, bool *ret)
{
    struct element *root = NULL;
    struct arena arena;
    size_t found = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = element_parse(&arena, xml, &root, NULL);
    while (found < count && has_host_address(root, addresses[found]))
        found++;
    arena_done(&arena);
    if (rc == 0)
        *ret = found == count;
    return rc;
}

static int search_domain(struct hypervisor *h, struct virt_link *link, struct virt_domain *domain, void *arg,
                         struct error *err)
{
    const struct search *s = arg;
    struct virt_reply xml;

    (void)h, (void)link;
    if (virt_call(domain->link, VIRT_XML, (struct virt_args){0}, &xml) != 0 || !xml.text)
        return link_error(err, "libvirt does not describe the server");
    int rc = guest_xml_has_pci(slice_str(xml.text), s->addresses, s->count, s->ret);
    free(xml.text);
    return rc;
}

int guest_has_pci(struct hypervisor *h, const char *id, char *const *addresses, size_t count, bool *ret,
                  struct error *err)
{
    return guest_call(h, id, 0, search_domain,
                      &(struct search){.addresses = addresses, .count = count, .ret = ret}, err);
}
