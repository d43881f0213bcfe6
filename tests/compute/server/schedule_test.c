/* tests/compute/server/schedule_test.c - which host a server gets: filters and weights, over records alone. */
#include <stdio.h>
#include <string.h>

#include "compute/server/life/life.h"
#include "tests/lib/test.h"

#define NOW_US INT64_C(1800000000000000)
#define GROUP "99999999-0000-4000-8000-000000000000"

static struct {
    struct mirror mirror;
    struct arena  arena;
    uint64_t      revision;
} world;

static void put(const char *key, const ProtobufCMessage *message)
{
    struct control_entry entry = { .key = slice_str(arena_printf(&world.arena, "nova/%s", key)), .value = record_pack(&world.arena, message) };

    entry.create_revision = entry.mod_revision = ++world.revision;
    assert_int_equal(mirror_apply(&world.mirror, &entry, false), 0);
}

/* A host with 4 processors and so much memory, and its provider. */
static void add_host(const char *name, const char *zone, int64_t memory_mb, char *trait, int64_t seen_s_ago)
{
    Rs__NovaHost            host = RS__NOVA_HOST__INIT;
    Rs__PlacementProvider   provider = RS__PLACEMENT_PROVIDER__INIT;
    Rs__PlacementInventory  inventory[3], *inventories[3];
    static const char      *classes[] = { "VCPU", "MEMORY_MB", "DISK_GB" };
    const int64_t           totals[] = { 4, memory_mb, 100 };

    for (int i = 0; i < 3; i++) {
        rs__placement_inventory__init(&inventory[i]);
        inventory[i].resource_class = (char *)(uintptr_t)classes[i];
        inventory[i].total = inventory[i].max_unit = totals[i];
        inventory[i].min_unit = inventory[i].step_size = 1;
        inventory[i].allocation_ratio = 1;
        inventories[i] = &inventory[i];
    }
    provider.inventories = inventories;
    provider.n_inventories = 3;
    provider.traits = &trait;
    provider.n_traits = trait != NULL;
    host.id = provider.id = host.name = provider.name = (char *)(uintptr_t)name;
    host.zone = (char *)(uintptr_t)zone;
    host.virt_type = "qemu";
    host.seen_at = NOW_US - seen_s_ago * 1000000;
    put(arena_printf(&world.arena, "host/%s", name), &host.base);
    put(arena_printf(&world.arena, "provider/%s", name), &provider.base);
}

static void add_server(const char *id, const char *host)
{
    Rs__NovaServer s = RS__NOVA_SERVER__INIT;

    s.id = (char *)(uintptr_t)id;
    s.host = (char *)(uintptr_t)host;
    s.project_id = "project";
    s.group_id = GROUP;
    put(arena_printf(&world.arena, "server/%s", id), &s.base);
}

static int open_world(void **state)
{
    char            *hosts[] = { "big" };
    Rs__RestPair     pairs[] = { RS__REST_PAIR__INIT, RS__REST_PAIR__INIT }, *metadata[] = { &pairs[0], &pairs[1] };
    Rs__NovaAggregate a = RS__NOVA_AGGREGATE__INIT;

    (void)state;
    memset(&world, 0, sizeof world);
    arena_init(&world.arena, ARENA_LIMIT_DEFAULT);
    assert_int_equal(mirror_init(&world.mirror, NULL, NULL, "nova/", nova_kinds, NOVA_KINDS), 0);
    add_host("big", "nova", 8192, NULL, 5);
    add_host("small", "nova", 2048, "HW_CPU_X86_AVX2", 5);
    add_host("east", "east", 4096, NULL, 5);
    add_host("dead", "nova", 65536, NULL, SERVER_DEAD_S + 1);
    a.id = a.name = "fast";
    a.hosts = hosts;
    a.n_hosts = 1;
    pairs[0].name = "disk";
    pairs[0].value = "ssd,nvme";
    a.metadata = metadata;
    a.n_metadata = 1;
    put("aggregate/fast", &a.base);
    return 0;
}

static int close_world(void **state)
{
    (void)state;
    mirror_done(&world.mirror);
    arena_done(&world.arena);
    return 0;
}

static const char *choose(const Rs__NovaServer *s, const char **ret_why)
{
    const struct schedule schedule = { .mirror = &world.mirror, .server = s, .flavor = s->flavor, .now_us = NOW_US, .arena = &world.arena };
    const char           *why = "";
    const Rs__NovaHost   *host = schedule_choose(&schedule, &why);

    if (ret_why)
        *ret_why = why;
    return host ? host->name : "none";
}

static void filters__take_hosts_away(void **state)
{
    static const struct {
        const char *name, *value, *host, *why;   /* 'name': a member of the server, or an extra spec or image property with a ':' or "img_". */
    } cases[] = {
        { "", "", "big", NULL }, { "zone_wanted", "east", "east", NULL }, { "zone_wanted", "west", "none", "zone" }, { "host_wanted", "small", "small", NULL },
        { "host_wanted", "dead", "none", "wanted host" }, { "trait:HW_CPU_X86_AVX2", "required", "small", NULL }, { "trait:HW_CPU_X86_AVX2", "forbidden", "big", NULL },
        { "trait:CUSTOM_GOLD", "required", "none", "traits" }, { "img_hv_type", "xen", "none", "image" }, { "img_hv_type", "qemu", "big", NULL },
        { "aggregate_instance_extra_specs:disk", "nvme", "big", NULL }, { "aggregate_instance_extra_specs:disk", "vme", "none", "aggregates" },
        { "resources:VCPU", "5", "none", "resources" }, { "resources:MEMORY_MB", "8192", "big", NULL }, { "resources:CUSTOM_GPU", "1", "none", "resources" },
        { "hints", "{\"different_host\": [\"one\"]}", "east", NULL }, { "hints", "{\"same_host\": \"two\"}", "small", NULL }, { "hints", "{\"same_host\": \"no\"}", "none", "hints" },
    };

    (void)state;
    add_server("one", "big");
    add_server("two", "small");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Rs__NovaServer     s = RS__NOVA_SERVER__INIT;
        Rs__NovaFlavorCopy f = RS__NOVA_FLAVOR_COPY__INIT;
        Rs__RestPair       pair = RS__REST_PAIR__INIT, *pairs = &pair;
        const char        *why, *name = cases[i].name;
        char             **member = name[0] ? record_field(&s.base, name, NULL) : NULL;
        s.id = "new";
        s.flavor = &f;
        f.vcpus = 1;
        f.ram = 512;
        pair.name = (char *)(uintptr_t)name;
        pair.value = (char *)(uintptr_t)cases[i].value;
        if (member) {
            *member = pair.value;
        } else if (strncmp(name, "img_", 4) == 0) {
            s.image_properties = &pairs;
            s.n_image_properties = 1;
        } else if (name[0]) {
            f.extra_specs = &pairs;
            f.n_extra_specs = 1;
        }
        const char *host = choose(&s, &why);
        if (strcmp(host, cases[i].host) != 0 || (cases[i].why && strstr(why, cases[i].why) == NULL))
            fail_msg("%s=%s: %s, not %s (%s)", name, cases[i].value, host, cases[i].host, why);
    }
}

static void groups__keep_together_or_apart(void **state)
{
    static const struct { const char *policy; int64_t most; const char *host; } cases[] = {
        { "affinity", 0, "small" }, { "anti-affinity", 0, "big" }, { "anti-affinity", 2, "big" }, { "soft-affinity", 0, "small" }, { "soft-anti-affinity", 0, "big" },
    };
    Rs__NovaServer     s = RS__NOVA_SERVER__INIT;
    Rs__NovaFlavorCopy f = RS__NOVA_FLAVOR_COPY__INIT;
    Rs__NovaGroup      g = RS__NOVA_GROUP__INIT;

    (void)state;
    s.id = "new";
    s.group_id = g.id = GROUP;
    s.flavor = &f;
    g.project_id = "project";
    add_server("one", "small");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        g.policy = (char *)(uintptr_t)cases[i].policy;
        g.max_server_per_host = cases[i].most;
        put("group/" GROUP, &g.base);
        assert_string_equal(choose(&s, NULL), cases[i].host);
    }
    g.policy = "anti-affinity";   /* Everywhere is one by now. */
    g.max_server_per_host = 0;
    put("group/" GROUP, &g.base);
    add_server("two", "big");
    add_server("three", "east");
    assert_string_equal(choose(&s, NULL), "none");
    g.max_server_per_host = 2;
    put("group/" GROUP, &g.base);
    assert_string_equal(choose(&s, NULL), "big");
}

static uint32_t zone_of(void *ctx, uint32_t node)
{
    (void)ctx;
    return node;
}

static void put_in_zone(const char *name, uint32_t zone)
{
    Rs__NovaHost *host = record_copy(&world.arena, mirror_get(&world.mirror, SERVER_HOST, name)->message);

    host->node = zone;
    put(arena_printf(&world.arena, "host/%s", name), &host->base);
}

static void anti_affinity__prefers_another_failure_zone_to_more_memory(void **state)
{
    static char       *policies[] = { "anti-affinity", "soft-anti-affinity" };
    static struct nova nova = { .options.zone_of = zone_of };
    Rs__NovaServer     s = RS__NOVA_SERVER__INIT;
    Rs__NovaFlavorCopy f = RS__NOVA_FLAVOR_COPY__INIT;
    Rs__NovaGroup      g = RS__NOVA_GROUP__INIT;
    const char        *why;

    (void)state;
    s.id = "new";
    s.group_id = g.id = GROUP;
    g.project_id = "project";
    add_server("one", "small");
    put_in_zone("small", 1);
    put_in_zone("big", 1);
    put_in_zone("east", 2);
    for (size_t i = 0; i < sizeof policies / sizeof *policies; i++) {
        g.policy = policies[i];
        put("group/" GROUP, &g.base);
        nova.rest.mirror = world.mirror;
        const struct schedule schedule = { .mirror = &world.mirror, .server = &s, .flavor = &f, .now_us = NOW_US, .arena = &world.arena, .nova = &nova };
        assert_string_equal(schedule_choose(&schedule, &why)->name, "east");
    }
}

static void add_trait(const char *host, char *trait)
{
    Rs__PlacementProvider *p = record_copy(&world.arena, mirror_get(&world.mirror, PROVIDER, host)->message);
    char                  *traits[] = { p->traits[0], trait };

    p->traits = traits;
    p->n_traits = 2;
    put(arena_printf(&world.arena, "provider/%s", host), &p->base);
}

static void secure_boot__prefers_the_certificates_of_2023(void **state)
{
    Rs__NovaServer     s = RS__NOVA_SERVER__INIT;
    Rs__NovaFlavorCopy f = RS__NOVA_FLAVOR_COPY__INIT;
    Rs__RestPair       uefi = RS__REST_PAIR__INIT, secure = RS__REST_PAIR__INIT, *properties[] = { &uefi, &secure };

    (void)state;
    add_host("old", "nova", 65536, TRAIT_UEFI, 5);
    add_host("new", "nova", 1024, TRAIT_UEFI, 5);
    add_trait("new", TRAIT_SECURE_BOOT_2023);
    uefi.name = "hw_firmware_type", uefi.value = "uefi";
    secure.name = "os_secure_boot", secure.value = "required";
    s.id = "windows";
    f.machine_version = 2;
    s.flavor = &f;
    f.vcpus = 1;
    f.ram = 512;
    s.image_properties = properties;
    s.n_image_properties = 1;
    assert_string_equal(choose(&s, NULL), "old");
    s.n_image_properties = 2;
    assert_string_equal(choose(&s, NULL), "new");
    f.ram = 2048;
    assert_string_equal(choose(&s, NULL), "old");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(filters__take_hosts_away, open_world, close_world),
        cmocka_unit_test_setup_teardown(groups__keep_together_or_apart, open_world, close_world),
        cmocka_unit_test_setup_teardown(anti_affinity__prefers_another_failure_zone_to_more_memory, open_world, close_world),
        cmocka_unit_test_setup_teardown(secure_boot__prefers_the_certificates_of_2023, open_world, close_world),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
