/* The regular comparison gives each bucket one walk, whatever cannot be read. Its neighbours are stand-ins. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#define account_list fake_list
#define container_document fake_document
#define container_open fake_open
#define container_unref fake_unref
#define event_queue_put fake_put
#define identity_each_project fake_projects
#define replication_destinations fake_destinations
#define replication_rules fake_rules
#define replicator_options(replicator) fake_options(replicator)
#define target_authorize fake_authorize
#define target_find fake_find
#define target_next fake_next
#define target_release_claims fake_release
#define target_state fake_state
#define target_state_change fake_change
#include "proxy/replication/audit.c" // NOLINT(bugprone-suspicious-include)

#include "base/env_kernel.h"
#include "tests/lib/cases.h"

/* The project "p" has the buckets a, b and c, and "q" has d and e. A page of a listing has one bucket. */
static const char buckets[] = "abcde";
static char unreadable = 'b', unlistable = 'e', walks[16];
static Rs__TargetState stored = RS__TARGET_STATE__INIT;
static Rs__Target far = RS__TARGET__INIT;

#pragma GCC diagnostic ignored "-Wunused-parameter"
// NOLINTBEGIN(misc-unused-parameters)
int fake_list(struct object_service *service, struct slice account, const struct row_range *range,
              int64_t deadline, struct arena *arena, struct container_item **ret_items, uint32_t *ret_count,
              bool *ret_more, struct error *err)
{
    static struct container_item item;
    const char *name = slice_is(account, "AUTH_p") ? buckets : buckets + 3;

    if (range->after.size)
        name = buckets + (range->after.data[0] - 'a') + 1;
    item.name = slice_of(name, 1);
    *ret_items = &item;
    *ret_count = 1;
    *ret_more = *name != 'c' && *name != 'e';
    return *name == unlistable ? -E_UNAVAILABLE : 0;
}

int fake_open(struct object_service *service, struct slice account, struct slice name, bool fresh,
              int64_t deadline, struct container **ret_container, struct error *err)
{
    *ret_container = NULL;
    return (char)name.data[0] == unreadable ? -E_UNAVAILABLE : 0;
}

struct container *fake_unref(struct container *container)
{
    return NULL;
}

int fake_put(struct event_queues *queues, const char *target, const struct event_key *key,
             const Rs__Event *event, int64_t deadline, struct error *err)
{
    assert_compare(strlen(walks) + 1, <, sizeof walks);
    walks[strlen(walks)] = (char)event->bucket.data[0];
    return 0;
}

void fake_projects(struct identity *identity,
                   void (*visit)(void *arg, const struct identity_project *project), void *arg)
{
    visit(arg, &(struct identity_project){.id = "p"});
    visit(arg, &(struct identity_project){.id = "q"});
}

uint32_t fake_destinations(const Rs__ReplicationRules *rules, const char *target,
                           const Rs__ReplicationRule *ret_rules[REPLICATION_DESTINATIONS_MAX])
{
    static const Rs__ReplicationRule rule = RS__REPLICATION_RULE__INIT;

    ret_rules[0] = &rule;
    return 1;
}

Rs__ReplicationRules *fake_rules(const struct container *container, struct arena *arena)
{
    return arena_new(arena, Rs__ReplicationRules);
}

int fake_authorize(const struct targets *targets, const char *name, const char *project, struct error *err)
{
    return 0;
}

const Rs__Target *fake_find(const struct targets *targets, const char *name)
{
    return &far;
}

const Rs__Target *fake_next(const struct targets *targets, const char *after)
{
    return after ? NULL : fake_find(targets, "");
}

struct slice fake_document(const struct container *container, struct slice name)
{
    return SLICE_NONE;
}

const struct replicator_options *fake_options(const struct replicator *replicator)
{
    return (const struct replicator_options *)replicator;
}

int fake_release(struct targets *targets, bool (*gone)(void *ctx, const char *project), void *ctx)
{
    return 0;
}

const Rs__TargetState *fake_state(const struct targets *targets, const char *name)
{
    return &stored;
}

int fake_change(struct targets *targets, const char *name,
                bool (*change)(Rs__TargetState *state, const void *arg), const void *arg)
{
    static char uncompared[128]; /* The real store copies the text too. */

    change(&stored, arg);
    stored.uncompared = memmove(uncompared, stored.uncompared, strlen(stored.uncompared) + 1);
    return 0;
}
// NOLINTEND(misc-unused-parameters)

static size_t count_overdue(const struct replicator_options *options)
{
    json_t *causes = replication_overdue((const struct replicator *)options);
    size_t count = json_array_size(causes);

    json_decref(causes);
    return count;
}

WAITS static void check_overdue(struct look_target *target)
{
    const int64_t day_us = 86400 * (int64_t)US_PER_S;

    stored.compared_at -= 8 * day_us;
    compare_check_pace(target);
    assert_int_equal(count_overdue(target->options), 0);
    stored.compared_at -= 2 * day_us;
    assert_int_equal(count_overdue(target->options), 0);
    compare_check_pace(target);
    assert_int_equal(count_overdue(target->options), 1);

    stored.compared_at -= 19 * day_us;
    unreadable = 'b';
    assert_int_not_equal(replication_audit(target), 0);
    assert_int_equal(count_overdue(target->options), 0);
    stored.compared_at -= 2 * day_us;
    assert_int_equal(count_overdue(target->options), 1);
    unreadable = 0;
    assert_int_equal(replication_audit(target), 0);
    assert_int_equal(count_overdue(target->options), 0);
}

WAITS static void check_short_period(struct look_target *target)
{
    far.verify_days = 1;
    stored.compared_at -= 86400 * (int64_t)US_PER_S;
    memset(walks, 0, sizeof walks);
    assert_int_equal(replication_audit(target), 0);
    assert_string_equal(walks, ""); /* The last comparison still walks. */
    target->page_us -= US_PER_S * 2 * WALKING_S;
    assert_int_equal(replication_audit(target), 0);
    assert_string_equal(walks, "abcde");
}

WAITS static void run_audits(struct env *env, void *arg)
{
    struct event_queues queues = {.env = env};
    const struct replicator_options options = {.queues = &queues};
    struct look_target target = {.options = &options, .name = "far"};

    (void)arg;
    for (int i = 0; i < 3; i++)
        assert_int_not_equal(replication_audit(&target), 0);
    assert_string_equal(walks, "acd");
    assert_int_equal(stored.compared_at, 0);
    unreadable = unlistable = 0;
    for (int i = 0; i < 2; i++)
        assert_int_equal(replication_audit(&target), 0);
    assert_string_equal(walks, "acdeb");
    assert_int_not_equal(stored.compared_at, 0);
    check_overdue(&target);
    check_short_period(&target);
    json_decref(target.unaudited);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST_CASE("audit__goes_past_failures_and_repeats_only_those", .on_kernel = run_audits)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
