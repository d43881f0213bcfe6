/* compute/server/kinds.c - where the records of the server service are: shared by requests, scheduler and agents. */
#include "compute/server/private.h"

const struct mirror_kind nova_kinds[NOVA_KINDS] = {
    REST_OWN_KINDS,
    [SERVER] = { "server/", &rs__nova_server__descriptor, "project_id", NULL },
    [FLAVOR] = { "flavor/", &rs__nova_flavor__descriptor, NULL, NULL },
    [ACTION] = { "action/", &rs__nova_action__descriptor, "server_id", NULL },
    [SERVER_HOST] = { "host/", &rs__nova_host__descriptor, NULL, NULL },
    [PROVIDER] = PLACEMENT_KIND_PROVIDER,
    [CONSUMER] = PLACEMENT_KIND_CONSUMER,
    [KEYPAIR] = { "keypair/", &rs__nova_keypair__descriptor, "user_id", NULL },
    [SERVER_GROUP] = { "group/", &rs__nova_group__descriptor, "project_id", NULL },
    [GONE] = { "gone/", &rs__nova_server__descriptor, "project_id", NULL },
    [AGGREGATE] = { "aggregate/", &rs__nova_aggregate__descriptor, NULL, NULL },
    [MIGRATION] = { "migration/", &rs__nova_migration__descriptor, "server_id", NULL },
    [CONSOLE] = { "console/", &rs__nova_console__descriptor, NULL, NULL },
    [HOST_LEASE] = { "lease/", &rs__nova_lease__descriptor, NULL, NULL },
};
