/* cmd/cluster/cluster_zone.c - `ringstack cluster set-zone`. */
#include <stdio.h>

#include "admin/api/node_zone.h"
#include "base/config.h"
#include "cluster/cloud.h"
#include "cmd/cluster_form.h"

static void print_changed(const json_t *answer)
{
    printf("The zone is set%s. 'ringstack ring status' shows the data that moves.\n",
           flag_of(answer, "in_rings") ? "" : ", and the rings follow in the background");
}

int cluster_run_set_zone(int argc, char **argv)
{
    struct client c = {.command = {"ringstack cluster set-zone",
                                   "Set the failure zone of nodes, such as their rack or room. Data moves so "
                                   "that its copies are in different zones.",
                                   "ZONE NODE...", 2, PRESENT_NODES_MAX + 1, NULL}};
    uint64_t zone, id;
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (!config_parse_u64(argv[1], &zone) || zone < 1 || zone > NODE_ZONE_MAX)
        return cli_usage(&c.command, "'%s' is not a zone from 1 to %d", argv[1], NODE_ZONE_MAX);
    json_t *nodes = json_array();
    for (int i = 2; i <= c.operands; i++) {
        if (!config_parse_u64(argv[i], &id) || id < 1 || id > NODE_ID_MAX) {
            json_decref(nodes);
            return cli_usage(&c.command, "'%s' is not a node id", argv[i]);
        }
        json_array_append_new(nodes, json_integer((json_int_t)id));
    }
    return client_run(&c, "POST", "/cluster/zone", json_pack("{s:i, s:o}", "zone", (int)zone, "nodes", nodes),
                      print_changed);
}
