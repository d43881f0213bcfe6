/* A target's counts of the last month, its best rate, and its lifecycle rules. */
#include "proxy/backup/target/traffic.h"

#include "proxy/aws/xml.h"
#include "proxy/backup/target/lifecycle.h"
#include "proxy/backup/target/verification.h"
#include "tests/lib/test.h"

#define NOW (20000 * TRAFFIC_DAY_US)
#define SECOND INT64_C(1000000)
#define MB UINT64_C(1000000)

static struct target_ledger ledgers[2];

static int clear_ledgers(void **state)
{
    (void)state;
    rs__target_usage__init(&ledgers[0].record);
    return 0;
}

static struct target_usage add_request(int64_t from_us, int64_t seconds, uint64_t sent, uint64_t received)
{
    const struct target_rate_sample request = {from_us, from_us + seconds * SECOND, sent, received};
    struct target_traffic traffic = target_traffic_of_request(request, sent == 0);

    target_ledger_make(&ledgers[1], &ledgers[0].record, &traffic, request.to_us);
    target_ledger_make(&ledgers[0], &ledgers[1].record, &(struct target_traffic){0}, request.to_us);
    return target_ledger_sum(&ledgers[0]);
}

static void ledger__keeps_today_and_30_days(void **state)
{
    (void)state;
    for (int day = 0; day < 100; day++) {
        uint64_t days = day < 30 ? day + 1 : 31;

        add_request(NOW + day * TRAFFIC_DAY_US, 1, 5, 1);
        struct target_usage usage = add_request(NOW + day * TRAFFIC_DAY_US, 1, 0, 7);
        assert_int_equal(usage.requests, 2 * days);
        assert_int_equal(usage.sent_bytes, 5 * days);
        assert_int_equal(usage.received_bytes, 8 * days);
        assert_int_equal(usage.verified_bytes, 7 * days);
        assert_int_equal(usage.best_bytes_per_s, 0);
    }
    assert_int_equal(add_request(NOW, 1, 0, 7).verified_bytes, 7); /* The clock was set back. */
}

static void rate__adds_up_only_transfers_that_overlap(void **state)
{
    (void)state;
    assert_int_equal(add_request(NOW, 10, 10 * MB, 0).best_bytes_per_s, MB);
    assert_int_equal(add_request(NOW + 10 * SECOND, 10, 10 * MB, 0).best_bytes_per_s, MB);
    assert_int_equal(add_request(NOW + 60 * SECOND, 10, 10 * MB, 0).best_bytes_per_s, MB);
    assert_int_equal(add_request(NOW + 60 * SECOND, 10, 0, 10 * MB).best_bytes_per_s, MB);
    assert_int_equal(add_request(NOW + 60 * SECOND, 10, 20 * MB, 0).best_bytes_per_s, 3 * MB);
}

static void rate__verifies_100_tb_before_health_warns(void **state)
{
    (void)state;
    for (uint32_t days = 1; days <= VERIFY_DAYS_MAX; days++) {
        uint64_t needed_days = 100 * MB * MB / verification_needed_rate(100 * MB * MB, days) / 86400;

        assert_true(needed_days < days && days + needed_days < verification_overdue_days(days));
    }
    assert_true(verification_needed_rate(100 * MB * MB, 60) < 100 * MB); /* Within 1 Gbit/s. */
}

#define EXPIRY "<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>"
#define ON "<Status>Enabled</Status>"

static bool matches(bool (*test)(struct slice, const char *, struct arena *), const char *rule)
{
    struct arena arena;

    arena_init(&arena, XML_ARENA_BYTES);
    const char *xml =
        arena_printf(&arena, "<LifecycleConfiguration><Rule/><Rule>%s</Rule></LifecycleConfiguration>", rule);
    bool result = test(slice_str(xml), "site/", &arena);
    arena_done(&arena);
    return result;
}

static bool expires(const char *rule)
{
    return matches(target_lifecycle_expires_versions, rule);
}

static void lifecycle__finds_a_rule_that_destroys_backups(void **state)
{
#define CURRENT "<Expiration><Days>90</Days></Expiration>"
    static const char *const destroying[] = {
        ON CURRENT, ON CURRENT "<Prefix>si</Prefix>", ON "<Expiration><Date>2030-01-01</Date></Expiration>",
        ON CURRENT "<Filter><And><Prefix>site/bucket-backups/</Prefix></And></Filter>",
        ON CURRENT "<Filter><Prefix>site/volume</Prefix></Filter>"};
    static const char *const harmless[] = {
        ON EXPIRY, "<Status>Disabled</Status>" CURRENT,
        ON CURRENT "<Filter><Prefix>site/logs/</Prefix></Filter>",
        ON CURRENT "<Filter><Tag><Key>a</Key></Tag></Filter>",
        ON "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"};

    (void)state;
    for (size_t i = 0; i < sizeof destroying / sizeof *destroying; i++)
        assert_true(matches(target_lifecycle_expires_backups, destroying[i]));
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++)
        assert_false(matches(target_lifecycle_expires_backups, harmless[i]));
}

static bool has_archive_class(struct slice xml, const char *prefix, struct arena *arena)
{
    return target_lifecycle_archive_class(xml, prefix, arena) != NULL;
}

static void lifecycle__finds_a_rule_that_archives_backups(void **state)
{
#define MOVE(class) "<Transition><Days>30</Days><StorageClass>" class "</StorageClass></Transition>"
    (void)state;
    assert_true(matches(has_archive_class, ON MOVE("GLACIER")));
    assert_true(matches(has_archive_class, ON MOVE("STANDARD_IA") MOVE("DEEP_ARCHIVE")));
    assert_true(matches(has_archive_class, ON MOVE("ColdArchive") "<Filter><Prefix>site/</Prefix></Filter>"));
    assert_false(matches(has_archive_class, ON MOVE("GLACIER_IR")));
    assert_false(matches(has_archive_class, ON MOVE("GLACIER") "<Filter><Prefix>logs/</Prefix></Filter>"));
    assert_false(matches(has_archive_class, "<Status>Disabled</Status>" MOVE("GLACIER")));
}

static void lifecycle__counts_only_a_rule_that_covers_all_backups(void **state)
{
    (void)state;
    assert_true(expires(ON EXPIRY));
    assert_true(expires(ON EXPIRY "<Filter/>"));
    assert_true(expires(ON EXPIRY "<Prefix>si</Prefix>"));
    assert_true(expires(ON EXPIRY "<Filter><And><Prefix>site/</Prefix></And></Filter>"));
    assert_false(expires("<Status>Disabled</Status>" EXPIRY));
    assert_false(expires(ON "<Expiration><Days>3</Days></Expiration>"));
    assert_false(expires(ON EXPIRY "<Prefix>logs/</Prefix>"));
    assert_false(expires(ON EXPIRY "<Filter><Prefix>site/a</Prefix></Filter>"));
    assert_false(expires(ON EXPIRY "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>"));
    assert_false(
        expires(ON "<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays>"
                   "<NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>"));
    assert_false(expires("<"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(ledger__keeps_today_and_30_days, clear_ledgers),
        cmocka_unit_test_setup(rate__adds_up_only_transfers_that_overlap, clear_ledgers),
        cmocka_unit_test(rate__verifies_100_tb_before_health_warns),
        cmocka_unit_test(lifecycle__finds_a_rule_that_destroys_backups),
        cmocka_unit_test(lifecycle__finds_a_rule_that_archives_backups),
        cmocka_unit_test(lifecycle__counts_only_a_rule_that_covers_all_backups),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
