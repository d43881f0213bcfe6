/* Fixed samples of the recycle bin's records keep their meaning. */
#include "proto/bin.pb-c.h"
#include "tests/lib/test.h"

static void entry__of_a_volume(void **state)
{
    static const uint8_t sample[] =
        "\x0a\x01v\x12\x01p\x1a\x01n\x22\x06volume\x28\x02\x30\x03\x38\x04\x40\x01"
        "\x4a\x05\x0a\x01v\x10\x01\x52\x06\x0a\x01v\xd0\x0a\x01";
    Rs__BinEntry *entry = rs__bin_entry__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_string_equal(entry->id, "v");
    assert_string_equal(entry->project_id, "p");
    assert_string_equal(entry->name, "n");
    assert_string_equal(entry->type, "volume");
    assert_int_equal(entry->size, 2);
    assert_int_equal(entry->created_at, 3);
    assert_int_equal(entry->expires_at, 4);
    assert_true(entry->erasing);
    assert_string_equal(entry->disks[0]->id, "v");
    assert_int_equal(entry->disks[0]->policy, 1);
    assert_true(entry->volume->never_used);
    rs__bin_entry__free_unpacked(entry, NULL);
}

static void entry__of_a_server(void **state)
{
    static const uint8_t sample[] =
        "\x5a\x03\x0a\x01s\x62\x0f\x0a\x03\x0a\x01p\x12\x03\x0a\x01n\x1a\x03\x0a\x01i";
    Rs__BinEntry *entry = rs__bin_entry__unpack(NULL, sizeof sample - 1, sample);

    (void)state;
    assert_string_equal(entry->server->id, "s");
    assert_string_equal(entry->ports[0]->port->id, "p");
    assert_string_equal(entry->ports[0]->description->network_id, "n");
    assert_string_equal(entry->ports[0]->floating_ips[0]->id, "i");
    rs__bin_entry__free_unpacked(entry, NULL);
}

static void entry__with_groups_and_routers(void **state)
{
    static const uint8_t sample[] =
        "\x62\x0b\x12\x09\x3a\x01g\x40\x01\x48\x01\x50\x03"
        "\x6a\x13\x0a\x01p\x10\x02\x1a\x03\x0a\x01g\x22\x07\x0a\x03\x0a\x01r\x18\x01"
        "\x70\x01\x78\x05";
    Rs__BinEntry *entry = rs__bin_entry__unpack(NULL, sizeof sample - 1, sample);
    const Rs__RecoveryPort *port = entry->ports[0]->description;

    (void)state;
    assert_string_equal(port->group_ids[0], "g");
    assert_true(port->unfiltered && port->down && port->reach == RS__RECOVERY_REACH__RECOVERY_REACH_OUTSIDE);
    assert_string_equal(entry->networking->project_id, "p");
    assert_int_equal(entry->networking->saved_at, 2);
    assert_string_equal(entry->networking->groups[0]->id, "g");
    assert_string_equal(entry->networking->routers[0]->router->id, "r");
    assert_true(entry->networking->routers[0]->filtered && entry->stopping);
    assert_int_equal(entry->evicted_at, 5);
    rs__bin_entry__free_unpacked(entry, NULL);
}

static void port__with_a_policy_target(void **state)
{
    Rs__BinPort *port = rs__bin_port__unpack(NULL, 5, (const uint8_t *)"\x22\x03\x0a\x01t");

    (void)state;
    assert_string_equal(port->target->id, "t");
    rs__bin_port__free_unpacked(port, NULL);
}

static void document__with_networking(void **state)
{
    Rs__RecoveryDocument *document =
        rs__recovery_document__unpack(NULL, 4, (const uint8_t *)"\x32\x02\x28\x01");

    (void)state;
    assert_true(document->networking->partial);
    rs__recovery_document__free_unpacked(document, NULL);
}

static void settings__enabled(void **state)
{
    Rs__BinSettings *settings = rs__bin_settings__unpack(NULL, 2, (const uint8_t *)"\x08\x01");

    (void)state;
    assert_true(settings->enabled);
    rs__bin_settings__free_unpacked(settings, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(entry__of_a_volume),
                                       cmocka_unit_test(entry__of_a_server),
                                       cmocka_unit_test(entry__with_groups_and_routers),
                                       cmocka_unit_test(document__with_networking),
                                       cmocka_unit_test(port__with_a_policy_target),
                                       cmocka_unit_test(settings__enabled)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
