/* Goal: each role reads and writes the records of the control store that docs/operations/trust.md gives it, and no others.
 * Method: nodes with one role each ask a guarded store over a simulated network. */
#include "tests/lib/test.h"

#include "base/record.h"
#include "admin/access_keys.h"
#include "control/large_txn.h"
#include "proto/balancer.pb-c.h"
#include "proto/cinder.pb-c.h"
#include "proto/network.pb-c.h"
#include "proto/placement.pb-c.h"
#include "proto/server.pb-c.h"
#include "tests/lib/cloud_model.h"

/* Node 1 has the store. Drive N is on node N + 1, and the compute host of node 5 is named "e". */
enum { CONTROL = 2, PROXY, STORAGE, HOST, NODES = HOST };
#define LAYOUT "abcde"
enum { OWN_DRIVE = STORAGE - 1, OTHER_DRIVE = 0 };

static struct cloud *cloud;
static struct control *as[NODES + 1]; /* The store as each node reaches it. */

#define RECORD(type, name, ...)                                                                              \
    record_pack(&cloud->arena,                                                                               \
                &(Rs__##type){.base = PROTOBUF_C_MESSAGE_INIT(&rs__##name##__descriptor), __VA_ARGS__}.base)
#define NODE(...) RECORD(ClusterNode, cluster_node, __VA_ARGS__)
#define DRIVE(...) RECORD(ClusterDevice, cluster_device, __VA_ARGS__)
#define SERVER(...) RECORD(NovaServer, nova_server, __VA_ARGS__)
#define NOVA_HOST(...) RECORD(NovaHost, nova_host, __VA_ARGS__)
#define LEASE(...) RECORD(NovaLease, nova_lease, __VA_ARGS__)
#define PROVIDER(...) RECORD(PlacementProvider, placement_provider, __VA_ARGS__)
#define PORT(...) RECORD(NeutronPort, neutron_port, __VA_ARGS__)
#define ANY SLICE("x")

#define allowed(call) assert_int_equal(call, 0)
#define refused(call) assert_int_equal(call, -E_FORBIDDEN)

static int roles_of_record(void *ctx, struct rpc_request *request, struct error *err)
{
    (void)err;
    request->roles = access_caller(ctx, request->from)->roles | NODE_MEMBER;
    return 0;
}

static void connect_nodes(struct cloud_model *m)
{
    static const uint32_t roles[] = {
        [CONTROL] = NODE_CONTROL, [PROXY] = NODE_PROXY, [STORAGE] = NODE_STORAGE, [HOST] = NODE_COMPUTE};
    struct error err;

    cloud = &m->cloud;
    access_guard_store(cloud, cloud->control);
    rpc_set_guard(cloud->rpc, roles_of_record, cloud);
    for (uint32_t id = CONTROL; id <= NODES; id++) {
        m->node[id].record.roles = roles[id];
        assert_int_equal(control_open_remote(m->node[id].rpc, 1, &as[id], &err), 0);
    }
}

WAITS static void close_nodes(void)
{
    for (uint32_t id = CONTROL; id <= NODES; id++)
        control_close(as[id]);
}

WAITS static void store(const char *key, struct slice value)
{
    assert_int_equal(control_put(cloud->control, slice_str(key), value, NULL), 0);
}

/* Whatever is refused must have changed nothing. */
WAITS static int transact(uint32_t node, const struct control_compare *compare, const struct control_op *ops,
                          uint32_t count)
{
    uint64_t before, after;

    assert_int_equal(control_txn(cloud->control, NULL, 0, NULL, 0, &before, NULL), 0);
    int rc = control_txn(as[node], compare, compare != NULL, ops, count, NULL, NULL);
    assert_int_equal(control_txn(cloud->control, NULL, 0, NULL, 0, &after, NULL), 0);
    assert_true(rc == 0 || after == before);
    return rc;
}

static struct control_op put_op(const char *key, struct slice value)
{
    return (struct control_op){.kind = CONTROL_PUT, .key = slice_str(key), .value = value};
}

WAITS static int put(uint32_t node, const char *key, struct slice value)
{
    struct control_op op = put_op(key, value);

    return transact(node, NULL, &op, 1);
}

WAITS static int delete_key(uint32_t node, const char *key)
{
    return transact(node, NULL, &(struct control_op){.kind = CONTROL_DELETE, .key = slice_str(key)}, 1);
}

WAITS static int delete_prefix(uint32_t node, const char *prefix)
{
    return transact(node, NULL, &(struct control_op){.kind = CONTROL_DELETE_PREFIX, .key = slice_str(prefix)},
                    1);
}

/* Empty also if it is refused. */
WAITS static struct slice seen_by(uint32_t node, const char *key)
{
    struct control_entry entry;
    int rc = control_get(as[node], slice_str(key), &cloud->arena, &entry);

    assert_true(rc == 0 || rc == -E_FORBIDDEN);
    return rc ? SLICE("") : entry.value;
}

WAITS static int list(uint32_t node, const char *from, const char *to)
{
    struct control_entry *entries;
    uint64_t revision;
    uint32_t count;
    bool more;

    return control_range(as[node], slice_str(from), slice_str(to), 0, &cloud->arena, &entries, &count, &more,
                         &revision);
}

/* --- By role. --- */

static void roles__have_their_rights_on_records_of_others(struct cloud_model *m)
{
    /* For control, proxy, storage and compute: r reads, w also writes. */
    static const char *const rights[][2] = {
        {"identity/user/1", "ww--"},
        {"a-later-service/1", "ww--"},
        {"cluster/token/1", "wrrr"},
        {"cluster/credentials", "wwrr"},
        {"cluster/settings", "wwrr"},
        {"cluster/large-changes", "wrrr"},
        {"cluster/version", "wrrr"},
        {"cluster/plain-http", "wwrr"},
        {"cluster/node/1", "wrrr"},
        {"cluster/device/0", "wrrr"},
        {"device/0", "wrrr"},
        {"ring/index-3", "wwwr"},
        {"ring-builder/index-3", "wwwr"},
        {"ring-rebuild/after", "wwwr"},
        {"ring-progress/index-3/0", "wrrr"},
        {"drive-report/0", "wrrr"},
        {"healing", "wwwr"},
        {"recover/1", "wwwr"},
        {"backup-time", "wwrr"},
        {"secrets-replacement", "wrrr"},
        {"secrets-replacement/99", "wrrr"},
        {"activity/keep-days", "wwrr"},
        {"activity/receivers", "ww--"},
        {"nova/keypair/1", "ww--"},
        {"nova/" LARGE_TXN_LOCK, "ww-r"},
        {"nova/action/1/1", "ww-r"},
        {"nova/migration/1/1", "ww-r"},
        {"nova/host/a", "ww-r"},
        {"nova/provider/1", "ww-r"},
        {"nova/consumer/1", "ww-r"},
        {"nova/aggregate/1", "ww-r"},
        {"nova/group/1", "ww-r"},
        {"nova-firmware/1", "ww--"},
        {"cinder/attachment/1", "ww--"},
        {"cinder/" LARGE_TXN_LOCK, "ww-r"},
        {"cinder/volume/1", "ww--"},
        {"neutron/network/1", "ww-r"},
        {"neutron/port/1", "ww-r"},
        {"neutron/host/a", "ww-r"},
        {"neutron/machine/99", "wwrr"},
        {"target/restore/last", "ww-r"},
        {"neutron/firewall-report/1/a", "ww-r"},
        {"neutron/vpn-report/1/a", "ww-r"},
        {"neutron/lb-report/1", "ww-r"},
    };

    connect_nodes(m);
    for (size_t i = 0; i < sizeof rights / sizeof rights[0]; i++) {
        const char *key = rights[i][0];

        store(key, ANY);
        for (uint32_t node = CONTROL; node <= NODES; node++) {
            char right = rights[i][1][node - CONTROL];
            bool reads = slice_equal(seen_by(node, key), ANY);
            int written = put(node, key, ANY), deleted = delete_key(node, key);

            if (reads != (right != '-') || written != (right == 'w' ? 0 : -E_FORBIDDEN) || deleted != written)
                fail_msg("node %u on %s: reads %d, put %d, delete %d", node, key, reads, written, deleted);
            store(key, ANY);
        }
    }
    allowed(put(HOST, "cluster/large-changes", SLICE("1")));
    refused(put(HOST, "cluster/large-changes/more", SLICE("1")));
    close_nodes();
}

static void ranges__stay_within_a_prefix_that_may_be_read(struct cloud_model *m)
{
    connect_nodes(m);
    allowed(list(STORAGE, "cluster/", "cluster0"));
    allowed(list(STORAGE, "cluster/node/1", "cluster/node/5"));
    refused(list(STORAGE, "cluster/", "cluster1"));
    refused(list(STORAGE, "cluster", "cluster0"));
    refused(list(STORAGE, "cluster/", ""));
    refused(list(STORAGE, "", ""));
    refused(list(STORAGE, "nova/", "nova0"));
    allowed(list(HOST, "nova/", "nova0"));
    allowed(list(PROXY, "", ""));
    close_nodes();
}

static void prefixes__are_deleted_only_by_who_writes_all_below(struct cloud_model *m)
{
    connect_nodes(m);
    allowed(delete_prefix(STORAGE, "ring-piece/"));
    refused(delete_prefix(STORAGE, "ring"));
    refused(delete_prefix(STORAGE, "ring-progress/index-3/"));
    refused(delete_prefix(STORAGE, "r"));
    allowed(delete_prefix(PROXY, "nova/"));
    refused(delete_prefix(PROXY, "c"));
    refused(delete_prefix(HOST, "neutron/host/e"));
    allowed(delete_prefix(CONTROL, "c"));
    close_nodes();
}

static void compares__tell_no_more_than_a_read(struct cloud_model *m)
{
    struct control_compare user = {.kind = CONTROL_IF_EXISTS, .key = SLICE("identity/user/1")};
    struct control_compare volume = {
        .kind = CONTROL_IF_EXISTS, .key = SLICE("cinder/volume/1"), .value = ANY};

    connect_nodes(m);
    store("identity/user/1", ANY);
    store("cinder/volume/1", ANY);
    refused(transact(STORAGE, &user, NULL, 0));
    allowed(transact(HOST, &volume, NULL, 0));
    volume.kind = CONTROL_IF_VALUE;
    refused(transact(HOST, &volume, NULL, 0));
    allowed(transact(PROXY, &volume, NULL, 0));
    close_nodes();
}

static void transactions__are_refused_whole_and_stale_ones_as_stale(struct cloud_model *m)
{
    struct control_op ops[] = {put_op("healing", ANY), put_op("cluster/settings", ANY)};
    struct control_compare stale = {.kind = CONTROL_IF_EXISTS, .key = SLICE("healing")};

    connect_nodes(m);
    refused(transact(STORAGE, NULL, ops, 2));
    assert_int_equal(transact(STORAGE, &stale, ops, 2), -E_CONDITION);
    close_nodes();
}

/* --- Nodes and drives. --- */

static void node__may_leave_and_change_nothing_else(struct cloud_model *m)
{
    connect_nodes(m);
    store("cluster/node/3", NODE(.id = 3));
    store("cluster/node/04", NODE(.id = 4));
    refused(put(STORAGE, "cluster/node/4", NODE(.id = 4, .left = true)));
    store("cluster/node/4", NODE(.id = 4, .roles = NODE_STORAGE));
    refused(put(STORAGE, "cluster/node/3", NODE(.id = 3, .left = true)));
    refused(put(STORAGE, "cluster/node/04", NODE(.id = 4, .left = true)));
    refused(put(STORAGE, "cluster/node/4", NODE(.id = 4, .roles = NODE_ANY)));
    refused(put(STORAGE, "cluster/node/4", NODE(.id = 4, .roles = NODE_ANY, .left = true)));
    refused(delete_key(STORAGE, "cluster/node/4"));
    allowed(put(STORAGE, "cluster/node/4", NODE(.id = 4, .roles = NODE_STORAGE, .left = true)));
    close_nodes();
}

static void drive__is_added_by_its_storage_node(struct cloud_model *m)
{
    connect_nodes(m);
    refused(put(HOST, "cluster/device/9", DRIVE(.id = 9, .node = HOST)));
    refused(put(STORAGE, "cluster/device/9", DRIVE(.id = 9, .node = 1)));
    refused(put(STORAGE, "cluster/device/9", DRIVE(.id = 8, .node = STORAGE)));
    refused(put(STORAGE, "cluster/device/65535", DRIVE(.id = RING_NONE, .node = STORAGE)));
    allowed(put(STORAGE, "cluster/device/9", DRIVE(.id = 9, .node = STORAGE)));

    refused(put(STORAGE, "cluster/device/10", DRIVE(.id = 10, .node = STORAGE, .slot = OTHER_DRIVE + 1)));
    refused(
        put(STORAGE, "cluster/device/10", DRIVE(.id = 10, .node = STORAGE, .slot = 65536 + OWN_DRIVE + 1)));
    allowed(put(STORAGE, "cluster/device/10", DRIVE(.id = 10, .node = STORAGE, .slot = OWN_DRIVE + 1)));
    close_nodes();
}

static void drive__keeps_its_slot_and_leaves_for_good(struct cloud_model *m)
{
    connect_nodes(m);
    store("cluster/device/3", DRIVE(.id = 3, .node = STORAGE));
    refused(put(STORAGE, "cluster/device/3", DRIVE(.id = 3, .node = STORAGE, .slot = 1)));
    refused(delete_key(STORAGE, "cluster/device/3"));
    allowed(put(STORAGE, "cluster/device/3", DRIVE(.id = 3, .node = STORAGE, .left = true)));
    refused(put(STORAGE, "cluster/device/3", DRIVE(.id = 3, .node = STORAGE)));
    close_nodes();
}

static void drive__is_taken_over_only_while_it_is_known_to_be_down(struct cloud_model *m)
{
    connect_nodes(m);
    store("cluster/device/0", DRIVE(.id = 0, .node = 1));
    refused(put(STORAGE, "cluster/device/0", DRIVE(.id = 0, .node = STORAGE)));
    cloud->detector->up[0] = false;
    cloud->operable = false;
    refused(put(STORAGE, "cluster/device/0", DRIVE(.id = 0, .node = STORAGE)));
    cloud->operable = true;
    refused(put(HOST, "cluster/device/0", DRIVE(.id = 0, .node = HOST)));
    allowed(put(STORAGE, "cluster/device/0", DRIVE(.id = 0, .node = STORAGE)));
    close_nodes();
}

static void drive__has_its_identity_and_progress_from_its_node(struct cloud_model *m)
{
    struct control_op leased = put_op("device/3", ANY);

    connect_nodes(m);
    store("cluster/device/0", DRIVE(.id = 0, .node = 1));
    store("cluster/device/3", DRIVE(.id = 3, .node = STORAGE));
    allowed(put(STORAGE, "device/3", ANY));
    allowed(put(STORAGE, "ring-progress/index-3/3", ANY));
    refused(put(STORAGE, "device/0", ANY));
    refused(put(STORAGE, "device/9", ANY));
    refused(put(STORAGE, "ring-progress/3/0", ANY));
    allowed(put(STORAGE, "drive-report/3", ANY));
    refused(put(STORAGE, "drive-report/0", ANY));
    allowed(control_lease_grant(as[STORAGE], 10, &leased.lease));
    refused(transact(STORAGE, NULL, &leased, 1)); /* The lease's end would delete it unchecked. */
    close_nodes();
}

/* --- Compute hosts. --- */

WAITS static void store_servers(void)
{
    store("nova/server/own", SERVER(.id = "own", .host = "e"));
    store("nova/server/coming",
          SERVER(.id = "coming", .host = "a", .target_host = "e", .migration_id = "move"));
    store("nova/server/other", SERVER(.id = "other", .host = "a"));
}

static void host__sees_its_servers_and_the_sizes_of_volumes(struct cloud_model *m)
{
    struct control_entry entry;

    connect_nodes(m);
    store_servers();
    store("nova-firmware/own", ANY);
    store("nova-firmware/other", ANY);
    store("cinder/volume/1", RECORD(CinderVolume, cinder_volume, .name = "payroll", .size = 5));
    assert_true(slice_equal(seen_by(HOST, "nova/server/own"), SERVER(.id = "own", .host = "e")));
    assert_int_not_equal(seen_by(HOST, "nova/server/coming").size, 0);
    assert_int_equal(seen_by(HOST, "nova/server/other").size, 0);
    assert_true(slice_equal(seen_by(HOST, "nova-firmware/own"), ANY));
    assert_int_equal(seen_by(HOST, "nova-firmware/other").size, 0);
    assert_true(
        slice_equal(seen_by(HOST, "cinder/volume/1"), RECORD(CinderVolume, cinder_volume, .size = 5)));

    store("nova/server/own", SLICE("\xff")); /* It must not pass for a server that is elsewhere. */
    assert_int_equal(control_get(as[HOST], SLICE("nova/server/own"), &cloud->arena, &entry), -E_CORRUPT);
    close_nodes();
}

static void host__without_a_name_owns_no_unplaced_server(struct cloud_model *m)
{
    connect_nodes(m);
    m->node[HOST].record.compute_name = "";
    store("nova/server/new", SERVER(.id = "new"));
    assert_int_equal(seen_by(HOST, "nova/server/new").size, 0);
    refused(put(HOST, "nova/server/new", SERVER(.id = "new", .power_state = 1)));
    refused(put(HOST, "neutron/host/", ANY));
    close_nodes();
}

static void host__reports_on_its_servers(struct cloud_model *m)
{
    static const char *const parts[][2] = {{"nova/action/own/1", "nova/action/other/1"},
                                           {"nova/migration/own/1", "nova/migration/other/own"},
                                           {"nova-firmware/own", "nova-firmware/other"}};

    connect_nodes(m);
    store_servers();
    allowed(put(HOST, "nova/server/own", SERVER(.id = "own", .host = "e", .power_state = 1)));
    refused(put(HOST, "nova/server/own", SERVER(.id = "own", .host = "e", .project_id = "another")));
    refused(put(HOST, "nova/server/own", SERVER(.id = "own", .host = "b")));
    refused(put(HOST, "nova/server/other", SERVER(.id = "other", .host = "e")));
    refused(put(HOST, "nova/server/new", SERVER(.id = "new", .host = "e")));
    refused(delete_key(HOST, "nova/server/own"));
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        allowed(put(HOST, parts[i][0], ANY));
        refused(delete_key(HOST, parts[i][0]));
        refused(put(HOST, parts[i][1], ANY));
    }
    close_nodes();
}

static void host__keeps_what_an_admin_decided_of_it(struct cloud_model *m)
{
    connect_nodes(m);
    store("nova/provider/taken", PROVIDER(.id = "taken", .name = "a"));
    refused(put(HOST, "nova/host/a", NOVA_HOST(.id = "1", .name = "a", .node = HOST)));
    refused(put(HOST, "nova/host/a", NOVA_HOST(.id = "1", .name = "e", .node = HOST)));
    refused(put(HOST, "nova/host/e", NOVA_HOST(.id = "1", .name = "e", .node = 1)));
    refused(put(HOST, "nova/host/e", NOVA_HOST(.id = "taken", .name = "e", .node = HOST)));
    allowed(put(HOST, "nova/host/e", NOVA_HOST(.id = "1", .name = "e", .node = HOST)));
    allowed(put(HOST, "nova/host/e", NOVA_HOST(.id = "1", .name = "e", .node = HOST, .vcpus = 8)));
    refused(put(HOST, "nova/host/e", NOVA_HOST(.id = "2", .name = "e", .node = HOST)));
    refused(put(HOST, "nova/host/e", NOVA_HOST(.id = "1", .name = "e", .node = HOST, .zone = "z")));
    refused(put(HOST, "nova/host/e", NOVA_HOST(.id = "1", .name = "e", .node = HOST, .forced_down = true)));
    refused(put(HOST, "nova/host/e", NOVA_HOST(.id = "1", .name = "e", .node = HOST, .drain_revision = 1)));
    allowed(put(HOST, "nova/lease/e", LEASE(.host = "e", .node = HOST)));
    refused(put(HOST, "nova/lease/e", LEASE(.host = "e", .node = 1)));
    refused(put(HOST, "nova/lease/e", LEASE(.host = "e", .node = HOST, .fenced = true)));
    refused(put(HOST, "nova/lease/a", LEASE(.host = "e", .node = HOST)));
    refused(put(HOST, "nova/lease/a", LEASE(.host = "a", .node = HOST)));
    store("nova/host/e", NOVA_HOST(.id = "1", .name = "e", .node = HOST, .disabled = true));
    refused(put(HOST, "nova/host/e", NOVA_HOST(.id = "1", .name = "e", .node = HOST)));
    close_nodes();
}

/* In one transaction with the server that is on its way from host "a". */
WAITS static int put_with_move(const char *key, struct slice value)
{
    struct control_op ops[] = {put_op("nova/server/coming", seen_by(HOST, "nova/server/coming")),
                               put_op(key, value)};

    return transact(HOST, NULL, ops, 2);
}

static void host__books_resources_of_another_only_in_a_move(struct cloud_model *m)
{
    connect_nodes(m);
    store_servers();
    store("nova/provider/1", PROVIDER(.id = "1", .name = "a"));
    store("nova/provider/2", PROVIDER(.id = "2", .name = "b"));
    allowed(put(HOST, "nova/provider/5", PROVIDER(.id = "5", .name = "e")));
    refused(put(HOST, "nova/provider/1", PROVIDER(.id = "1", .name = "e")));
    refused(put(HOST, "nova/provider/1", PROVIDER(.id = "1", .name = "a", .generation = 1)));
    allowed(put_with_move("nova/provider/1", PROVIDER(.id = "1", .name = "a", .generation = 1)));
    refused(put_with_move("nova/provider/2", PROVIDER(.id = "2", .name = "b", .generation = 1)));
    refused(put(HOST, "nova/consumer/coming", ANY));
    allowed(put_with_move("nova/consumer/coming", ANY));
    allowed(put_with_move("nova/consumer/move", ANY));
    refused(put_with_move("nova/consumer/other", ANY));
    close_nodes();
}

static void host__reports_the_status_of_its_part_of_the_networks(struct cloud_model *m)
{
    connect_nodes(m);
    store("neutron/port/own", PORT(.host = "e"));
    store("neutron/port/other", PORT(.host = "a", .device_owner = "compute:nova"));
    store("neutron/port/dhcp", PORT(.device_owner = "network:dhcp"));
    allowed(put(HOST, "neutron/port/own", PORT(.host = "e", .status = "ACTIVE")));
    allowed(put(HOST, "neutron/port/dhcp", PORT(.device_owner = "network:dhcp", .status = "ACTIVE")));
    refused(put(HOST, "neutron/port/own", PORT(.host = "a", .status = "ACTIVE")));
    refused(
        put(HOST, "neutron/port/other", PORT(.host = "a", .device_owner = "compute:nova", .status = "DOWN")));

    allowed(put(HOST, "neutron/host/e", ANY));
    allowed(put(HOST, "neutron/machine/5", ANY));
    refused(put(HOST, "neutron/machine/1", ANY));
    allowed(put(HOST, "secrets-replacement/5", ANY));
    refused(put(HOST, "secrets-replacement/1", ANY));
    allowed(put(HOST, "neutron/firewall-report/1/e", ANY));
    allowed(put(HOST, "neutron/vpn-report/1/e", ANY));
    refused(put(HOST, "neutron/vpn-report/e/a", ANY));

    store("neutron/lb/own", RECORD(LbBalancer, lb_balancer, .host = "e"));
    store("neutron/lb/other", RECORD(LbBalancer, lb_balancer, .host = "a"));
    allowed(put(HOST, "neutron/lb-report/own", ANY));
    refused(put(HOST, "neutron/lb-report/other", ANY));
    close_nodes();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLOUD_MODEL_TEST(roles__have_their_rights_on_records_of_others, LAYOUT),
        CLOUD_MODEL_TEST(ranges__stay_within_a_prefix_that_may_be_read, LAYOUT),
        CLOUD_MODEL_TEST(prefixes__are_deleted_only_by_who_writes_all_below, LAYOUT),
        CLOUD_MODEL_TEST(compares__tell_no_more_than_a_read, LAYOUT),
        CLOUD_MODEL_TEST(transactions__are_refused_whole_and_stale_ones_as_stale, LAYOUT),
        CLOUD_MODEL_TEST(node__may_leave_and_change_nothing_else, LAYOUT),
        CLOUD_MODEL_TEST(drive__is_added_by_its_storage_node, LAYOUT),
        CLOUD_MODEL_TEST(drive__keeps_its_slot_and_leaves_for_good, LAYOUT),
        CLOUD_MODEL_TEST(drive__is_taken_over_only_while_it_is_known_to_be_down, LAYOUT),
        CLOUD_MODEL_TEST(drive__has_its_identity_and_progress_from_its_node, LAYOUT),
        CLOUD_MODEL_TEST(host__sees_its_servers_and_the_sizes_of_volumes, LAYOUT),
        CLOUD_MODEL_TEST(host__without_a_name_owns_no_unplaced_server, LAYOUT),
        CLOUD_MODEL_TEST(host__reports_on_its_servers, LAYOUT),
        CLOUD_MODEL_TEST(host__keeps_what_an_admin_decided_of_it, LAYOUT),
        CLOUD_MODEL_TEST(host__books_resources_of_another_only_in_a_move, LAYOUT),
        CLOUD_MODEL_TEST(host__reports_the_status_of_its_part_of_the_networks, LAYOUT),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
