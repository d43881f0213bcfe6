/* Fixed samples of the records of automatic backups and restores (docs/formats/control-dump.md) keep their meaning. */
#include <stdlib.h>

#include "base/env_kernel.h"
#include "base/json.h"
#include "admin/backup/control/control_backups.h"
#include "admin/backup/control/kept_secrets.h"
#include "admin/services.h"
#include "admin/backup/control/reconcile.h"
#include "cluster/cluster_ca.h"
#include "cluster/drives/layout.h"
#include "tests/lib/cases.h"

WAITS static void put_samples(struct control *control)
{
    json_t *samples = json_load_file("tests/compat/control-records.json", 0, NULL), *record;
    const char *key;

    assert_non_null(samples);
    json_object_foreach(samples, key, record) {
        char *text = json_dumps(record, JSON_COMPACT);

        assert_int_equal(control_put(control, slice_str(key), slice_str(text), NULL), 0);
        free(text);
    }
    json_decref(samples);
}

WAITS static void records__an_unfinished_backup_and_a_pending_restore(struct env *env, void *dir)
{
    static struct cloud_plan plan = {.proxy = true};
    static struct services services;
    static struct cloud cloud = {.plan = &plan, .services = &services};
    json_t *report = NULL;

    cloud.env = env;
    assert_int_equal(control_open_embedded(env, dir, NULL, &cloud.control, NULL), 0);
    put_samples(cloud.control);

    json_t *backups = control_backups_status(&cloud);
    const json_t *drives = json_array_get(json_object_get(backups, "destinations"), 0);
    assert_int_equal(json_number_of(drives, "time"), 1700000000);
    assert_non_null(strstr(json_text_of(drives, "error"), "no attempt has ended"));
    json_decref(backups);

    json_t *restore = restore_status(&cloud);
    assert_true(json_is_true(json_object_get(restore, "pending")));
    assert_string_equal(json_text_of(restore, "obstacle"), "no drive answers");
    json_decref(restore);

    assert_int_equal(restore_report(&cloud, NULL, &report, NULL), 0);
    assert_true(json_is_true(json_object_get(json_object_get(report, "restore"), "newest")));
    assert_string_equal(json_text_of(json_array_get(json_object_get(report, "findings"), 0), "outcome"),
                        "newer");
    json_decref(report);
    control_close(cloud.control);
}

WAITS static void read_copy(struct env *env, void *arg)
{
    struct keyset copy = {0};
    struct ring *ring = NULL;

    (void)arg;
    assert_int_equal(layout_load(env, "tests/compat/control-copy", &copy, NULL), 0);
    assert_int_equal(ring_parse(keyset_find(&copy, SLICE("ring/index-3"))->value, &ring, NULL), 0);
    assert_int_equal(ring_epoch(ring), 3); /* The whole copy has 1. */
    assert_non_null(keyset_find(&copy, SLICE("ring/object-replicated-3")));
    ring_unref(ring);
    keyset_done(&copy);
}

/* The file of a control node after a replacement of secrets (docs/formats/secrets.md). */
WAITS static void read_kept_secrets(struct env *env, void *arg)
{
    struct keyset kept = {0};
    char key[CONTROL_KEY_MAX];

    (void)env;
    (void)arg;
    assert_int_equal(kept_secrets_load("tests/compat", &kept, NULL), 0);
    for (const char *const *prefix = kept_secrets; *prefix; prefix++)
        assert_non_null(keyset_next(&kept, *prefix, NULL));
    snprintf(key, sizeof key, MASTER_KEYS "%.*s",
             SLICE_ARG(keyset_find(&kept, SLICE(REPLACED_MASTER_KEY))->value));
    assert_int_equal(keyset_find(&kept, slice_str(key))->value.size, 32);
    keyset_done(&kept);
}

static void replacement__a_stored_certificate_names_its_node(void **state)
{
    json_t *samples = json_load_file("tests/compat/secrets-replacement.json", 0, NULL);
    const char *ca = json_text_of(json_object_get(samples, REPLACEMENT_KEY), "ca");
    struct ca_holder holder;

    (void)state;
    assert_true(ca_holder_of(ca, json_text_of(samples, REPLACEMENT_KEY "/2"), &holder));
    assert_int_equal(holder.node, 2);
    json_decref(samples);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KERNEL_CASE(records__an_unfinished_backup_and_a_pending_restore),
        cmocka_unit_test(replacement__a_stored_certificate_names_its_node),
        TEST_CASE("secrets__the_file_has_the_key_that_it_names", .on_kernel = read_kept_secrets),
        TEST_CASE("copy__takes_the_newer_ring_beside_it", .on_kernel = read_copy)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
