/* tests/proxy/s3/log_work_test.c - access logs on their way into objects, on a cluster of real rows and blobs. */
#include "proxy/s3/log_work.h"

#include "base/counter.h"
#include "tests/lib/cases.h"
#include "tests/lib/object_cluster.h"
#include "tests/lib/test.h"

#define POLICY \
    "{\"Statement\":[{\"Effect\":\"Allow\",\"Principal\":{\"Service\":\"logging.s3.amazonaws.com\"}," \
    "\"Action\":\"s3:PutObject\",\"Resource\":\"*\"}]}"

static ProtobufCBinaryData pb(const char *text)
{
    return (ProtobufCBinaryData) { strlen(text), (uint8_t *)(uintptr_t)text };
}

static struct s3_logs *logs_begin(struct object_cluster *f)
{
    const struct logs_options options = { .objects = f->service, .region = "Here", .roll_s = 3000 };
    struct s3_logs           *logs = NULL;

    assert_int_equal(logs_new(&options, &logs, NULL), 0);
    return logs;
}

static Rs__LogSettings settings_of(const char *bucket)
{
    Rs__LogSettings s = RS__LOG_SETTINGS__INIT;

    s.account = pb("AUTH_test");
    s.bucket = pb(bucket);
    s.prefix = pb("log/");
    return s;
}

WAITS static void set(struct object_cluster *f, const char *bucket, const char *quota, const char *policy)
{
    struct container     *c = object_cluster_open(f, bucket);
    struct meta_change    meta = { SLICE("quota-bytes"), slice_str(quota) }, document = { SLICE("policy"), slice_str(policy) };
    struct config_changes changes = { .meta = &meta, .meta_count = 1, .documents = &document, .document_count = 1 };

    assert_int_equal(container_update(f->service, c, &changes, f->soon, NULL), 0);
    container_unref(c);
}

static const struct log_source one = { SLICE("test"), SLICE("one"), SLICE("") }, two = { SLICE("test"), SLICE("two"), SLICE("") };

/* How many log objects there are; the text of the last one, in the arena. */
WAITS static uint32_t objects(struct object_cluster *f, const char *bucket, struct slice *ret_text)
{
    struct container  *c = object_cluster_open(f, bucket);
    struct row_range   range = { .limit = 100 };
    struct row_page    page;
    struct object      object;
    struct object_body body;

    assert_int_equal(container_list(f->service, c, &range, f->soon, &f->arena, &page, NULL), 0);
    if (page.count) {
        struct slice name = page.entries[page.count - 1].name;
        assert_true(slice_starts(name, SLICE("log/2")));
        assert_int_equal(object_read(f->service, c, name, ROW_FULL, f->soon, &f->arena, &object, NULL), 0);
        assert_int_equal(object_body_open(f->service, &object, 0, object.size, f->soon, &body, NULL), 0);
        assert_int_equal(object_body_next(&body, ret_text, NULL), 0);
        *ret_text = arena_dup(&f->arena, *ret_text);
        object_body_close(&body);
    }
    container_unref(c);
    return page.count;
}

WAITS static void stop_task(struct object_cluster *f)
{
    struct s3_logs *logs = logs_begin(f);
    Rs__LogSettings settings = settings_of("logs");
    struct slice    text;

    container_unref(object_cluster_container(f, "logs", VERSIONING_OFF));
    set(f, "logs", "", POLICY);
    logs_add(logs, &settings, &one, 0, SLICE("first\n"), &f->arena);
    logs_add(logs, &settings, &one, 0, SLICE("second\n"), &f->arena);
    assert_int_equal(task_yield(), 0);
    assert_int_equal(objects(f, "logs", &text), 0);   /* There is time. */
    logs_stop(logs, f->soon);
    assert_int_equal(objects(f, "logs", &text), 1);
    assert_true(slice_equal(text, SLICE("first\nsecond\n")));
    logs_free(logs);
}

WAITS static void flush_task(struct object_cluster *f)
{
    struct s3_logs *logs = logs_begin(f);
    Rs__LogSettings settings = settings_of("logs"), none = settings_of("none");
    struct slice    text, key;
    struct error    err;

    container_unref(object_cluster_container(f, "logs", VERSIONING_OFF));
    logs_add(logs, &settings, &one, 0, SLICE("1\n"), &f->arena);
    logs_add(logs, &settings, &two, 0, SLICE("2\n"), &f->arena);
    assert_int_equal(logs_flush(logs, &none, &one, true, f->soon, &f->arena, &key, &err), -ENOENT);
    assert_int_equal(logs_flush(logs, &settings, &one, true, f->soon, &f->arena, &key, &err), -E_FORBIDDEN);
    set(f, "logs", "", POLICY);
    assert_int_equal(logs_flush(logs, &settings, &one, false, f->soon, &f->arena, &key, &err), 0);
    assert_true(slice_starts(key, SLICE("log/")));
    assert_int_equal(objects(f, "logs", &text), 1);
    assert_int_equal(text.size, 4);                   /* Of both sources. */
    assert_int_equal(logs_flush(logs, &settings, &one, false, f->soon, &f->arena, &key, &err), 0);
    assert_int_equal(key.size, 0);
    assert_int_equal(logs_flush(logs, &settings, &one, true, f->soon, &f->arena, &key, &err), 0);
    assert_int_equal(objects(f, "logs", &text), 2);
    assert_int_equal(text.size, 0);
    logs_stop(logs, f->soon);
    logs_free(logs);
}

/* A target without room is tried again; one that does not let a source in, or is gone, is not. */
WAITS static void failure_task(struct object_cluster *f)
{
    const struct log_source other = { SLICE("b"), SLICE("src"), SLICE("") };
    struct s3_logs         *logs = logs_begin(f);
    Rs__LogSettings         settings = settings_of("logs"), gone = settings_of("gone");
    int64_t                 refused = counter_value("s3_log_refused"), lost = counter_value("s3_log_lost");
    struct slice            text, key;
    struct error            err;

    container_unref(object_cluster_container(f, "logs", VERSIONING_OFF));
    set(f, "logs", "1", POLICY);
    logs_add(logs, &settings, &one, 0, SLICE("1\n"), &f->arena);
    logs_add(logs, &settings, &other, 0, SLICE("2\n"), &f->arena);
    logs_add(logs, &gone, &one, 0, SLICE("3\n"), &f->arena);
    assert_int_equal(logs_flush(logs, &settings, &one, false, f->soon, &f->arena, &key, &err), -EDQUOT);
    assert_int_equal(objects(f, "logs", &text), 0);
    set(f, "logs", "100", POLICY);
    logs_add(logs, &settings, &one, 0, SLICE("4\n"), &f->arena);
    assert_int_equal(logs_flush(logs, &settings, &one, false, f->soon, &f->arena, &key, &err), 0);
    assert_int_equal(objects(f, "logs", &text), 1);
    assert_true(slice_equal(text, SLICE("1\n4\n")));
    assert_int_equal(counter_value("s3_log_refused"), refused + 1);
    logs_stop(logs, f->soon);
    assert_int_equal(counter_value("s3_log_refused"), refused + 2);
    assert_int_equal(counter_value("s3_log_lost"), lost);
    logs_free(logs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("logs__are_written_at_a_stop", .on_objects = stop_task),
        TEST_CASE("flush__writes_what_the_target_has_got", .on_objects = flush_task),
        TEST_CASE("failures__keep_records_or_count_them", .on_objects = failure_task),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
