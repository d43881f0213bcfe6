/* cluster/members/gateway.c - how a node without the control role reaches the cluster's own etcd: by RPC to one that has it.
 *
 * A node with a certificate of release 3adf6de has no roles that a control node could judge. It asks etcd itself,
 * through its own end of RPC, and goes over to them when it gets a named certificate. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"
#include "cluster/members/gateway.h"
#include "cluster/member_text.h"
#include "cluster/ring_file.h"
#include "cluster/members/access.h"
#include "cluster/rooms.h"
#include "control/guard.h"

#define KEPT_NAME "control-nodes" /* A line for each: "ID ADDRESS". */

bool gateway_needed(const struct cloud_plan *plan)
{
    return plan->etcd_own && !plan->control;
}

/* The configuration has the address that a control node had when this one joined. */
static void add_node(struct cloud *cloud, uint32_t id, const char *address)
{
    struct cloud_plan *plan = cloud->growing;
    uint32_t place = 0;

    while (place < plan->node_count && plan->nodes[place].id != id)
        place++;
    if (!id || id == plan->node_id || !member_address_good(address) || place == CLOUD_NODES_MAX)
        return;
    plan->nodes[place] = (struct cloud_node){.id = id, .address = address};
    plan->node_count += place == plan->node_count;
}

int gateway_recall(struct cloud *cloud, struct error *err)
{
    char path[ENV_PATH_MAX + 32];
    uint8_t *bytes;
    size_t size;

    snprintf(path, sizeof path, "%s/" KEPT_NAME, cloud->plan->data);
    if (access(path, F_OK) != 0)
        return 0;
    int rc = ring_file_read(path, &bytes, &size, err);
    if (rc)
        return rc;
    char *rest = arena_str(&cloud->arena, slice_of(bytes, size)), *line, *address;
    free(bytes);
    while ((line = strsep(&rest, "\n")) != NULL) {
        uint32_t id = (uint32_t)strtoul(line, &address, 10);

        add_node(cloud, id, address + (*address == ' '));
    }
    return 0;
}

void gateway_keep(struct cloud *cloud)
{
    char *kept = cloud->etcd->gateways;
    char text[GATEWAYS_TEXT_MAX] = "";
    size_t size = 0;
    struct error err;

    for (uint32_t id = 1; id <= cloud->members->last_node && size < sizeof text; id++) {
        const Rs__ClusterNode *record = access_record(cloud, id);

        if (record && !record->left && (record->roles & NODE_CONTROL) && !node_is_witness(record))
            size += (size_t)snprintf(text + size, sizeof text - size, "%u %s\n", id, record->address);
    }
    if (size == 0 || size >= sizeof text || strcmp(text, kept) == 0)
        return;
    if (cloud_write_file(cloud, KEPT_NAME, text, &err) == 0)
        memcpy(kept, text, size + 1);
    else
        log_warn("control.gateways", "why=\"%s\"", err.text);
}

/* Before the records are read, the plan has only nodes that were control nodes lately. */
bool gateway_is_one(const struct cloud *cloud, uint32_t place)
{
    const struct cloud_node *node = &cloud->plan->nodes[place];

    if (node->id == cloud->plan->node_id || node_is_witness(node->record))
        return false;
    return node->record ? !node->record->left && (node->record->roles & NODE_CONTROL)
                        : !cloud->members->known;
}

static bool answers(const struct cloud *cloud, uint32_t place)
{
    return rpc_tcp_connected(cloud->tcp, cloud->plan->nodes[place].id) &&
           (cloud->detector->view[place].up || !cloud->operable);
}

/* Stays with a node for as long as it serves. Each node begins at another place, which spreads the load. */
static uint32_t choose(void *ctx, uint32_t last, bool failed)
{
    const struct cloud *cloud = ctx;
    const struct cloud_plan *plan = cloud->plan;
    uint32_t first = 0, fallback = 0;

    if (cloud->etcd->store && !cloud->certificates->credential.node)
        return cloud->env->node_id;
    while (first < plan->node_count && plan->nodes[first].id != last)
        first++;
    first = first == plan->node_count ? plan->node_id : first + failed;
    for (uint32_t i = 0; i < plan->node_count; i++) {
        uint32_t place = (first + i) % plan->node_count;

        if (!gateway_is_one(cloud, place))
            continue;
        if (answers(cloud, place))
            return plan->nodes[place].id;
        fallback = fallback ? fallback : plan->nodes[place].id;
    }
    return fallback ? fallback : last;
}

int gateway_open(struct cloud *cloud, struct error *err)
{
    int rc = control_open_remote(cloud->rpc, 0, &cloud->control, err);

    if (rc == 0)
        control_set_chooser(cloud->control, choose, cloud);
    return rc;
}
