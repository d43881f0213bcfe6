/* compute/network/agent/uplink.c - see uplink.h. */
#include "compute/network/agent/uplink.h"

#include <unistd.h>

#include "compute/network/agent/monitor.h"
#include "compute/network/agent/netlink.h"
#include "compute/network/agent/space.h"

static int plug_into_bridge(struct netlink *netlink, const struct want_link *want,
                            const struct netlink_link *bridge, int space)
{
    /* A bridge takes the lowest MTU and MAC address of its ports; this one must change neither. */
    struct want_link outer = {.kind = WANT_VETH, .up = true, .mtu = bridge->mtu};
    struct netlink_link found;

    want_name(outer.name, 'e', want->name + strlen("rsm-"));
    memcpy(outer.inner_name, want->name, sizeof outer.inner_name);
    int rc = space >= 0 ? netlink_link_make(netlink, &outer, space) : 0;
    if (rc)
        return rc;
    rc = netlink_link_get(netlink, outer.name, &found);
    if (rc)
        return rc;
    memcpy(outer.mac, found.mac, sizeof outer.mac);
    outer.mac[0] = 0xfe;
    outer.mac[1] = 0xff;
    return netlink_link_set(netlink, &found, &outer, bridge->index);
}

/* 'space' -1: the link exists. */
static int sync_outside(struct netlink *netlink, const struct want_link *want, int space)
{
    struct netlink_link physical;

    if (want->kind != WANT_VXLAN) {
        int rc = netlink_link_get(netlink, want->inner_name, &physical);
        if (rc == 0 && !physical.up &&
            space >= 0) /* Nothing else may bring up an interface without an address. */
            rc = netlink_link_up(netlink, physical.index);
        if (rc)
            return rc;
        if (physical.bridge && want->kind == WANT_SHARE)
            return plug_into_bridge(netlink, want, &physical, space);
    }
    return space >= 0 ? netlink_link_make(netlink, want, space) : 0;
}

int uplink_sync(const char *netns, const struct want_link *want, bool create)
{
    struct netlink *netlink = NULL;
    int back = -1, space = -1, rc = space_enter("", &back);

    if (rc)
        return rc;
    rc = netlink_open(&netlink);
    if (rc == 0 && create)
        rc = space_open(netns, &space);
    if (rc == 0)
        rc = sync_outside(netlink, want, space);
    if (rc == 0 && !create && netlink_changes(netlink))
        monitor_repaired("", "links");
    if (space >= 0)
        close(space);
    netlink_close(netlink);
    space_leave(back);
    return rc;
}
