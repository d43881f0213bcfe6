/* Goal: the limits count present nodes and drives, and one that left is never taken for another.
 * Method: long histories are put into the store, or the roster, of a model of a cluster. */
#include "tests/lib/test.h"

#include "base/record.h"
#include "admin/api/cluster_replace.h"
#include "cluster/drive_classes.h"
#include "cluster/members/access.h"
#include "cluster/members/roster.h"
#include "tests/lib/cloud_model.h"

enum { NODES = 3, DRIVES = 6 };
#define LAYOUT "aabbcc"

static struct error err;

static struct slice node_record(struct cloud *cloud, uint32_t id, bool left)
{
    Rs__ClusterNode node = RS__CLUSTER_NODE__INIT;

    node.id = id;
    node.left = left;
    node.roles = NODE_STORAGE;
    return record_pack(&cloud->arena, &node.base);
}

static struct slice drive_record(struct cloud *cloud, uint32_t id, uint32_t node, uint32_t slot, bool left)
{
    Rs__ClusterDevice drive = RS__CLUSTER_DEVICE__INIT;

    drive.id = id;
    drive.node = node;
    drive.slot = slot;
    drive.left = left;
    return record_pack(&cloud->arena, &drive.base);
}

WAITS static void store(struct cloud *cloud, const char *kind, uint32_t id, struct slice record)
{
    const char *key = arena_printf(&cloud->arena, "cluster/%s/%u", kind, id);

    assert_int_equal(control_put(cloud->control, slice_str(key), record, NULL), 0);
}

/* The model's members, and further ones up to these totals. The further drives are on node 3. */
WAITS static void store_history(struct cloud_model *m, uint32_t nodes, uint32_t drives, bool left)
{
    struct cloud *cloud = &m->cloud;

    for (uint32_t id = 1; id <= nodes; id++)
        store(cloud, "node", id, node_record(cloud, id, left && id > NODES));
    for (uint32_t id = 0; id < drives; id++) {
        uint32_t node = id < DRIVES ? m->plan.devices[id].node : 3;

        store(cloud, "device", id, drive_record(cloud, id, node, 0, left && id >= DRIVES));
    }
}

/* Drives for that node; with 0, for a new one. */
static struct new_member member_of(uint32_t node, uint32_t drives)
{
    static const char *const paths[] = {"/a", "/b", "/c"};
    struct new_member member = {
        .node = RS__CLUSTER_NODE__INIT, .drives = paths, .drive_count = drives, .weight = 100};

    member.node.id = node;
    member.node.address = member.node.host = "new";
    return member;
}

WAITS static int add(struct cloud_model *m, uint32_t node, uint32_t drives)
{
    struct new_member member = member_of(node, drives);

    return members_add(m->cloud.control, &member, &err);
}

WAITS static int replace_drive(struct cloud_model *m)
{
    return members_replace(&m->cloud, &m->plan.devices[0], 0, "", &err);
}

static void refused(int rc, int wanted, const char *text)
{
    assert_int_equal(rc, wanted);
    assert_non_null(strstr(err.text, text));
}

static void drives__a_full_cluster_replaces_but_does_not_add(struct cloud_model *m)
{
    store_history(m, NODES, PRESENT_DRIVES_MAX, false);
    assert_int_equal(replace_drive(m), 0);
    assert_int_equal(replace_drive(m), 0);
    refused(add(m, 1, 1), -E_LIMIT, "at most 1024 drives, and this would make 1025");
    assert_int_equal(members_remove_drive(m->cloud.control, 9, &err), 0);
    refused(add(m, 0, 2), -E_LIMIT, "would make 1025");
    assert_int_equal(add(m, 1, 1), 0);
}

static void nodes__a_full_cluster_takes_one_when_one_left(struct cloud_model *m)
{
    struct new_member member = member_of(0, 0);

    store_history(m, PRESENT_NODES_MAX, DRIVES, false);
    store(&m->cloud, "node", 300, node_record(&m->cloud, 300, true));
    refused(add(m, 0, 0), -E_LIMIT, "at most 256 nodes");
    assert_int_equal(add(m, 1, 1), 0);
    assert_int_equal(members_check_room(m->cloud.control, &member, 9, &m->cloud.arena, &err), 0);
    assert_int_equal(members_remove(m->cloud.control, 9, &err), 0);
    assert_int_equal(members_add(m->cloud.control, &member, &err), 0);
    assert_int_equal(member.node.id, 301);
}

static void replace_node__a_refusal_removes_nothing(struct cloud_model *m)
{
    struct new_member member = member_of(0, 3);
    bool left;

    m->plan.etcd_own = false;
    store_history(m, NODES, PRESENT_DRIVES_MAX, false);
    net_sim_plug(&m->net, 2, NULL);
    refused(cluster_replace_begin(&m->cloud, 2, &member, false, &err), -E_LIMIT, "would make 1025");
    assert_int_equal(members_drive_left(m->cloud.control, 2, &left, &err), 0);
    assert_false(left);
    member.drive_count = 2;
    assert_int_equal(cluster_replace_begin(&m->cloud, 2, &member, false, &err), 0);
    assert_int_equal(members_add(m->cloud.control, &member, &err), 0);
}

static void remove_node__with_more_drive_records_than_a_transaction_holds(struct cloud_model *m)
{
    Rs__ClusterNode *node;
    bool left;

    store_history(m, NODES, 3 * CONTROL_TXN_OPS_MAX, false);
    assert_int_equal(members_remove(m->cloud.control, 3, &err), 0);
    for (uint32_t id = 0; id < 3 * CONTROL_TXN_OPS_MAX; id++) {
        assert_int_equal(members_drive_left(m->cloud.control, (uint16_t)id, &left, &err), 0);
        assert_int_equal(left, id >= 4);
    }
    assert_int_equal(members_node(m->cloud.control, 3, &m->cloud.arena, &node, NULL, &err), 0);
    assert_true(node->left);
}

static void ids__do_not_wrap(struct cloud_model *m)
{
    struct cloud *cloud = &m->cloud;

    store(cloud, "node", NODE_ID_MAX - 1, node_record(cloud, NODE_ID_MAX - 1, true));
    store(cloud, "device", RING_DEVICES_MAX - 2, drive_record(cloud, RING_DEVICES_MAX - 2, 1, 0, true));
    assert_int_equal(add(m, 0, 1), 0);
    refused(add(m, 0, 0), -E_LIMIT, "65535 node ids");
    refused(replace_drive(m), -E_LIMIT, "65534 drive ids");
}

static uint16_t note_drive(struct cloud *cloud, uint32_t id, uint32_t slot)
{
    uint16_t noted;

    assert_int_equal(roster_note_drive(cloud, drive_record(cloud, id, 3, slot, false), &noted, &err), 0);
    return noted;
}

/* Drive 5 is in the rings, and each further one replaced the one before. */
static void start__places_the_present_drive_and_the_one_in_the_rings(struct cloud_model *m)
{
    struct cloud *cloud = &m->cloud;
    struct drive_classes classes;
    const uint16_t last = 2 * CLOUD_DEVICES_MAX;

    cloud->growing = &m->plan;
    m->plan.device_count--;
    for (uint32_t id = last; id >= 5; id--)
        note_drive(cloud, id, id == 5 ? 0 : 6);
    assert_int_equal(roster_place_drives(cloud, &err), 0);
    assert_int_equal(m->plan.device_count, DRIVES + 1);
    assert_true(cloud_find_device(cloud, 5)->left);
    assert_false(cloud_find_device(cloud, last)->left);

    const Rs__ClusterDevice *kept = cloud->members->drive[last];
    assert_ptr_equal(cloud->members->drive[note_drive(cloud, last, 6)], kept);

    assert_int_equal(drive_classes_read(cloud, &cloud->arena, &classes, &err), 0);
    assert_int_equal(drive_classes_set(&classes, 9, "ssd"), 0);
    assert_int_equal(drive_classes_set(&classes, last, "ssd"), 0);
    assert_int_equal(drive_classes_write(&classes, &err), 0);
    assert_int_equal(drive_classes_read(cloud, &cloud->arena, &classes, &err), 0);
    assert_int_equal(classes.record.n_drives, 1);
    assert_int_equal(classes.record.drives[0]->device, last);
}

static void running__a_drive_inherits_nothing_with_a_place(struct cloud_model *m)
{
    struct cloud *cloud = &m->cloud;

    cloud->growing = &m->plan;
    note_drive(cloud, 5, 0);
    for (uint32_t id = DRIVES; id < 2 * CLOUD_DEVICES_MAX; id++) {
        assert_int_equal(roster_place_drive(cloud, note_drive(cloud, id, 6), &err), 0);
        const struct cloud_device *drive = cloud_find_device(cloud, (uint16_t)id);
        assert_false(drive->left);
        assert_true(cloud_find_device(cloud, (uint16_t)(id - 1))->left);
        assert_int_equal(cloud->detector->room[drive - m->plan.devices].total_bytes, 0);
        cloud->detector->room[drive - m->plan.devices].total_bytes = 1;
    }
    for (uint32_t id = 0; id < DRIVES; id++)
        assert_int_equal(m->plan.devices[id].id, id);
    assert_int_equal(roster_place_drives(cloud, &err), 0);
    assert_null(cloud_find_device(cloud, DRIVES));
}

static void running__a_replaced_drive_is_out_of_service(struct cloud_model *m)
{
    struct cloud *cloud = &m->cloud;

    cloud->growing = &m->plan;
    note_drive(cloud, 5, 0);
    assert_true(cloud->directory.device_up(cloud, 5));
    cloud->detector->full[5] = true;
    note_drive(cloud, DRIVES, 6);
    assert_false(cloud->directory.device_up(cloud, 5));
    assert_false(cloud->directory.device_full(cloud, 5));
    assert_true(cloud->directory.device_up(cloud, 4));
}

static void running__a_node_inherits_nothing_with_a_place(struct cloud_model *m)
{
    struct cloud *cloud = &m->cloud;
    uint32_t roles;
    bool joined;

    cloud->growing = &m->plan;
    cloud->members->known = true;
    m->plan.rpc_ca = "ca";
    for (uint32_t id = NODES + 1; id < 3 * CLOUD_NODES_MAX; id++) {
        struct rpc_credential own = {.node = id, .roles = NODE_STORAGE};
        struct rpc_credential first = {.node = NODES + 1, .roles = NODE_STORAGE};

        assert_int_equal(roster_take_node(cloud, node_record(cloud, id, false), &joined, &err), 0);
        assert_true(joined && cluster_is_member(&m->plan, id));
        assert_string_equal(cloud_node_view(cloud, id)->version, ""); /* Not that of its place's last node. */
        for (uint32_t i = 0; i < m->plan.node_count; i++)
            snprintf(cloud->detector->view[i].version, NODE_VERSION_MAX, "0.6.0");
        assert_int_equal(access_roles(cloud, id, &own, &roles, &err), 0);
        assert_int_equal(access_roles(cloud, id, &first, &roles, &err), id == first.node ? 0 : -E_FORBIDDEN);
        assert_int_equal(roster_take_node(cloud, node_record(cloud, id, true), &joined, &err), 0);
        refused(access_roles(cloud, id, &own, &roles, &err), -E_FORBIDDEN, "was removed");
        refused(access_roles(cloud, first.node, &first, &roles, &err), -E_FORBIDDEN, "was removed");
    }
    for (uint32_t id = 1; id <= NODES; id++)
        assert_int_equal(m->plan.nodes[id - 1].id, id);
    m->plan.node_count = NODES; /* Those that the model has to end. */
}

static void tokens__expired_ones_go_and_valid_ones_stay(struct cloud_model *m)
{
    struct cloud *cloud = &m->cloud;
    char valid[2 * TOKEN_SECRET_BYTES + 1], secret[sizeof valid];
    struct control_entry *entries;
    uint64_t revision;
    uint32_t count;

    assert_int_equal(members_token(cloud->env, cloud->control, 3600, 0, valid, &err), 0);
    for (int i = 0; i < 20; i++) {
        model_pass(2);
        assert_int_equal(members_token(cloud->env, cloud->control, 1, 0, secret, &err), 0);
    }
    assert_int_equal(
        control_prefix(cloud->control, SLICE("cluster/token/"), &cloud->arena, &entries, &count, &revision),
        0);
    assert_int_equal(count, 2);
    assert_int_equal(members_check_token(cloud->env, cloud->control, valid, 0, &err), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLOUD_MODEL_TEST(drives__a_full_cluster_replaces_but_does_not_add, LAYOUT),
        CLOUD_MODEL_TEST(nodes__a_full_cluster_takes_one_when_one_left, LAYOUT),
        CLOUD_MODEL_TEST(replace_node__a_refusal_removes_nothing, LAYOUT),
        CLOUD_MODEL_TEST(remove_node__with_more_drive_records_than_a_transaction_holds, LAYOUT),
        CLOUD_MODEL_TEST(tokens__expired_ones_go_and_valid_ones_stay, LAYOUT),
        CLOUD_MODEL_TEST(ids__do_not_wrap, LAYOUT),
        CLOUD_MODEL_TEST(start__places_the_present_drive_and_the_one_in_the_rings, LAYOUT),
        CLOUD_MODEL_TEST(running__a_drive_inherits_nothing_with_a_place, LAYOUT),
        CLOUD_MODEL_TEST(running__a_replaced_drive_is_out_of_service, LAYOUT),
        CLOUD_MODEL_TEST(running__a_node_inherits_nothing_with_a_place, LAYOUT),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
