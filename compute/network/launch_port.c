/* See launch_port.h. */
#include "compute/network/launch_port.h"

#include "compute/network/port.h"

/* The description of such a port, or of its policy target. dashboard/src/pages/servers.tsx has the same text. */
#define MADE_WITH_SERVER "Created by the dashboard for a server"

static bool is_marked(const struct mirror_record *record)
{
    return record && strcmp(record_text(record->message, "description"), MADE_WITH_SERVER) == 0;
}

static int delete_ports(struct rest_call *call)
{
    MIRROR_EACH_BY(port, call->mirror, PORT, "device_id", call->param[0]) {
        const struct mirror_record *target =
            mirror_by(call->mirror, GBP_TARGET, "port_id", PORT_OF(port)->id, NULL);

        if (!is_marked(port) && !is_marked(target))
            continue;
        port_drop(call, port);
        if (is_marked(target))
            txn_set(call->txn, GBP_TARGET, record_text(target->message, "id"), NULL);
    }
    return call->status;
}

int launch_ports_delete(struct neutron *neutron, const char *server_id, struct error *err)
{
    return rest_inside(neutron_rest(neutron), &(struct rest_inside){.param = server_id}, delete_ports, err);
}
