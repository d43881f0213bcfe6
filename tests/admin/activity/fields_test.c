/* The activity log hides each text that nobody has listed, and passwords in metadata. */
#include "admin/activity/fields.h"

#include "proto/balancer.pb-c.h"
#include "proto/cinder_use.pb-c.h"
#include "proto/cluster.pb-c.h"
#include "proto/object.pb-c.h"
#include "tests/lib/test.h"

static bool shows(const ProtobufCMessage *message, const char *path)
{
    json_t *fields = json_object();

    fields_of_message(fields, message, false);
    assert_non_null(json_object_get(fields, path));
    bool shown = json_is_string(json_object_get(fields, path));
    json_decref(fields);
    return shown;
}

static void unlisted_texts__are_hidden(void **state)
{
    Rs__NodeCall unlisted = RS__NODE_CALL__INIT;
    Rs__CinderAttachment attachment = RS__CINDER_ATTACHMENT__INIT;
    Rs__LbRule rule = RS__LB_RULE__INIT;
    char text[] = "x";

    (void)state;
    unlisted.json = attachment.connector = attachment.mountpoint = attachment.volume_id = rule.value = text;
    assert_false(shows(&unlisted.base, "json"));
    assert_false(shows(&attachment.base, "connector"));
    assert_false(shows(&rule.base, "value"));
    assert_true(shows(&attachment.base, "mountpoint"));
    assert_true(shows(&attachment.base, "volume_id"));
}

static void unlisted_members__are_hidden(void **state)
{
    json_t *fields = json_object(),
           *record = json_pack("{s:[{s:s, s:[s]}]}", "destinations", "pin", "1", "mail", "a@b");

    (void)state;
    fields_of_json(fields, record);
    assert_true(json_is_integer(json_object_get(fields, "destinations.1.pin")));
    assert_string_equal(json_string_value(json_object_get(fields, "destinations.1.mail.1")), "a@b");
    json_decref(fields);
    json_decref(record);
}

static bool shows_item(const char *path, const char *value)
{
    Rs__ContainerConfig config = RS__CONTAINER_CONFIG__INIT;
    Rs__MetaItem item = RS__META_ITEM__INIT, *items = &item;
    const char *name = strchr(path, '.') + 1;

    item.name = (ProtobufCBinaryData){strlen(name), (uint8_t *)(uintptr_t)name};
    item.value = (ProtobufCBinaryData){strlen(value), (uint8_t *)(uintptr_t)value};
    config.meta = config.documents = &items;
    config.n_meta = config.n_documents = 1;
    return shows(&config.base, path);
}

static void passwords_in_metadata__are_hidden_but_hide_no_policy(void **state)
{
    (void)state;
    assert_false(shows_item("meta.db", "postgres://app:hunter2@db/shop"));
    assert_false(shows_item("meta.tls", "-----BEGIN EC PRIVATE KEY-----"));
    assert_true(shows_item("meta.home", "https://example.com:8443/@bob"));
    assert_true(shows_item("documents.policy", "{\"Sid\": \"a://b:c@d\"}"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unlisted_texts__are_hidden),
        cmocka_unit_test(unlisted_members__are_hidden),
        cmocka_unit_test(passwords_in_metadata__are_hidden_but_hide_no_policy),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
