/* The health checks of zones and rooms, by the method of health_checks_test.c. */
#include "cluster/rooms.h"
#include "ring/builder.h"
#include "tests/admin/health/checks_fixture.h"

/* Nodes 1 and 2 are in zone 1, and node 3 is in 'last'. */
static void place_in_zones(struct cloud_model *m, uint32_t last)
{
    for (uint32_t id = 1; id <= m->plan.node_count; id++) {
        m->node[id].record.region = 1;
        m->node[id].record.zone = id < 3 ? 1 : last;
    }
    for (uint32_t i = 0; i < m->plan.device_count; i++) {
        m->plan.devices[i].region = 1;
        m->plan.devices[i].zone = m->node[m->plan.devices[i].node].record.zone;
    }
    model_make_rings(m, BUILDER_OVERLOAD_AUTO);
}

static void zone_needed(struct cloud_model *m)
{
    place_in_zones(m, 1);
    quiet(m);
    place_in_zones(m, 2);
    expect(m, "zone_needed WARN", "the loss of zone 1 would stop the cloud");
}

static const struct ring *ring_of(void *cloud, uint16_t policy)
{
    return ((const struct cloud *)cloud)->rings->object[policy];
}

static void room_out_and_zone_capacity(struct cloud_model *m)
{
    struct cloud_rooms *rooms = m->cloud.rooms;

    place_in_zones(m, 2);
    m->cloud.directory.ring = ring_of;
    rooms->known.zone[0] = rooms->known.own = 1;
    rooms->known.zone[1] = 2;
    rooms->known.silent = true;
    expect(m, "room_out ERROR, zone_needed WARN", "writes wait");
    rooms->known.out = 2;
    rooms->known.out_until = env_now(m->cloud.env) + NS_PER_S;
    expect(m, "room_out WARN, zone_needed WARN", "zone 2 is out");
    for (uint16_t drive = 0; drive < 4; drive++)
        m->cloud.detector->room[drive].blob_bytes = MODEL_DRIVE_BYTES / 2;
    expect(m, "room_out WARN, zone_needed WARN, zone_capacity WARN", "zone 2 lacks the space");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CLOUD_MODEL_TEST(zone_needed, "aabbcc"),
        CLOUD_MODEL_TEST(room_out_and_zone_capacity, "aabbcc"),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
