/* Fixed samples of what a grown cluster stores mean what docs/formats/ring.md, rows.md and disk.md say. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include <stdlib.h>

#include "base/hex.h"
#include "cluster/cloud.h"
#include "proto/object.pb-c.h"
#include "proto/cinder.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "proxy/block/disk/forward.h"
#include "ring/builder.h"

/* One partition, on drive 0, gains replicas on drives 1 and 2. */
static const char RING[] =
    "5253544b52494e470200000000000000ad00000000000000f7d2fc0d9e7dd9d9879e222c6529b9cc0102000000000000"
    "00e903000000000000000301000000030000000000000001000000010000000100000000000000000059400161013001"
    "000000010000000100000002000000000000000000594001620131020000000100000001000000030000000000000000"
    "0059400163013200000100020002000000010000000100020000000200";
static const char BUILDER[] =
    "5253544b424c44520200000000000000ac000000000000005cf468a0ca6e24eaaa24f2fcae3218490100000000000000"
    "0840000000000000594000000000e9030000000000000300000003000000000000000100000001000000010000000000"
    "000000005940016101300100000001000000010000000200000000000000000059400162013102000000010000000100"
    "00000300000000000000000059400163013200000100020000000000";
static const char CONFIG[] = "900102", ENTRY[] = "2002";
static const char MIGRATION[] = "0901000000000000001102000000000000001a016b200128053006380740084809";
static const char POLICIES[] = "replicated-1 + ec-2-1 replicated-1>ec-2-1 -replicated-1 ec-4-2 ec-2-1>ec-4-2";
static const char FORWARD_EXTENT[] = "0a10636f70792d6f662d612d7365676d656e108080011802200428023001";

/* Valid until the next call. */
static struct slice bytes_of(const char *hex)
{
    static uint8_t bytes[256];

    assert_compare(strlen(hex) / 2, <=, sizeof bytes);
    assert_true(hex_decode(bytes, strlen(hex) / 2, slice_str(hex)));
    return slice_of(bytes, strlen(hex) / 2);
}

static void ring_and_builder__of_version_2(void **state)
{
    struct builder *builder;
    struct ring *ring, *made;
    uint8_t *data;
    size_t size;

    (void)state;
    assert_int_equal(ring_parse(bytes_of(RING), &ring, NULL), 0);
    assert_compare(ring_replicas(ring), ==, 1);
    assert_compare(ring_held_width(ring), ==, 1);
    assert_compare(ring_width(ring), ==, 3);
    assert_int_equal(ring_encode(ring, &data, &size, NULL), 0);
    assert_true(slice_equal(slice_of(data, size), bytes_of(RING)));
    assert_int_equal(builder_parse(bytes_of(BUILDER), &builder, NULL), 0);
    assert_int_equal(ring_make(builder, 3, NULL, &made, NULL), 0);
    assert_compare(ring_replicas(made), ==, 1);
    assert_compare(ring_held_width(made), ==, 3);
    free(data);
    ring_unref(made);
    ring_unref(ring);
    builder_free(builder);
}

static void *unpack(const ProtobufCMessageDescriptor *type, const char *hex)
{
    struct slice bytes = bytes_of(hex);
    ProtobufCMessage *message = protobuf_c_message_unpack(type, NULL, bytes.size, bytes.data);

    assert_non_null(message);
    return message;
}

static void records__of_a_migration(void **state)
{
    Rs__ContainerConfig *config = unpack(&rs__container_config__descriptor, CONFIG);
    Rs__ContainerEntry *entry = unpack(&rs__container_entry__descriptor, ENTRY);
    Rs__ContainerMigration *m = unpack(&rs__container_migration__descriptor, MIGRATION);

    (void)state;
    assert_compare(config->policy, ==, 0);
    assert_compare(config->data_policy, ==, 2);
    assert_compare(entry->data_policy, ==, 2);
    assert_compare(m->quiet_us, ==, 1);
    assert_compare(m->lease_us, ==, 2);
    assert_compare(m->after.len, ==, 1);
    assert_true(m->again);
    assert_compare(m->checked, ==, 5);
    assert_compare(m->moved, ==, 6);
    assert_compare(m->moved_bytes, ==, 7);
    assert_compare(m->open_uploads, ==, 8);
    assert_compare(m->code, ==, -5);
    protobuf_c_message_free_unpacked(&config->base, NULL);
    protobuf_c_message_free_unpacked(&entry->base, NULL);
    protobuf_c_message_free_unpacked(&m->base, NULL);
}

static void records__of_a_removal(void **state)
{
    static struct cloud_plan plan;
    const struct policy *p = plan.policies;
    Rs__Extent *extent = unpack(&rs__extent__descriptor, FORWARD_EXTENT);
    uint8_t name[FORWARD_ROW_BYTES];
    struct blob_ref copy;

    (void)state;
    assert_int_equal(cloud_set_policies(&plan, POLICIES, "ec-4-2", NULL), 0);
    assert_compare(plan.policy_count, ==, 3);
    assert_true(p[0].removed);
    assert_true(!p[1].removed);
    assert_compare(policy_current(p), ==, &p[2]);
    assert_string_equal(policy_shown(p, 3, "replicated-1"), "ec-2-1");
    assert_int_equal(forward_decode(&(Rs__RowValue){.n_extents = 1, .extents = &extent}, &copy), 0);
    assert_compare(copy.size, ==, 16384);
    assert_compare(copy.policy, ==, 2);
    assert_compare(copy.k, ==, 4);
    assert_compare(copy.m, ==, 2);
    assert_true(copy.erasure);
    assert_true(slice_equal(forward_row(copy.id, name), SLICE("\0bfcopy-of-a-segmen")));
    protobuf_c_message_free_unpacked(&extent->base, NULL);
}

static void record__of_a_volume_that_copies_its_image(void **state)
{
    Rs__CinderVolume *volume = unpack(&rs__cinder_volume__descriptor, "a80109");

    (void)state;
    assert_int_equal(volume->job, RS__CINDER_JOB__CINDER_COPY_IMAGE);
    protobuf_c_message_free_unpacked(&volume->base, NULL);
}

static void settings__with_a_public_address(void **state)
{
    struct slice bytes = bytes_of("c2020a3139322e302e322e3130");
    Rs__ClusterSettings *settings = rs__cluster_settings__unpack(NULL, bytes.size, bytes.data);

    (void)state;
    assert_string_equal(settings->public_address, "192.0.2.10");
    protobuf_c_message_free_unpacked(&settings->base, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ring_and_builder__of_version_2), cmocka_unit_test(records__of_a_migration),
        cmocka_unit_test(records__of_a_removal), cmocka_unit_test(record__of_a_volume_that_copies_its_image),
        cmocka_unit_test(settings__with_a_public_address)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
