/* A guest that has stopped is reported, although libvirt fails some of the calls that ask about the guest. */
#include <limits.h>
#include <string.h>

#include "compute/server/hypervisor/private.h"
#include "tests/lib/test.h"

#define ID "0e3c1a52-7b1d-4c5e-9a60-2f8d4b7c9e11"

enum { HOUR_S = 3600 };

struct faulty_call {
    int error, failures; /* The first calls fail. */
    int calls;
    int64_t ns; /* How long each call takes. */
};

static const struct faulty_call lasting = {.error = -EIO, .failures = INT_MAX};
static struct faulty_call listing, query;
static struct hypervisor hypervisor;
static struct sched *sched;
static int64_t now;
static int reports;

static int next_result(struct faulty_call *call, struct error *err)
{
    if (call->ns)
        assert_int_equal(task_sleep(call->ns), 0);
    if (call->calls++ < call->failures)
        return error_set(err, call->error, "the cause");
    return 0;
}

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker gives these names. */
int __wrap_guest_call(struct hypervisor *h, const char *id, int flags, guest_fn fn, void *arg,
                      struct error *err);
int __wrap_guest_list(struct hypervisor *h, struct arena *arena, const char ***ret_ids, uint32_t *ret_count,
                      struct error *err);
int __wrap_virt_call(struct virt_link *link, enum virt_op op, struct virt_args args,
                     struct virt_reply *ret_reply);
bool __wrap_virt_take_news(struct virt *virt, bool wait, struct virt_news *ret);
bool __wrap_virt_runs(struct virt *virt, pid_t helper);

int __wrap_guest_call(struct hypervisor *h, const char *id, int flags, guest_fn fn, void *arg,
                      struct error *err)
{
    (void)flags;
    int rc = next_result(&query, err);
    return rc ? rc : fn(h, NULL, &(struct virt_domain){.id = id}, arg, err);
}

int __wrap_guest_list(struct hypervisor *h, struct arena *arena, const char ***ret_ids, uint32_t *ret_count,
                      struct error *err)
{
    static const char *ids[] = {ID};

    (void)h, (void)arena;
    *ret_ids = ids;
    *ret_count = 1;
    return next_result(&listing, err);
}

int __wrap_virt_call(struct virt_link *link, enum virt_op op, struct virt_args args,
                     struct virt_reply *ret_reply)
{
    (void)link, (void)args;
    if (op == VIRT_STATE)
        *ret_reply = (struct virt_reply){.value = {VIR_DOMAIN_SHUTOFF}};
    return 0;
}

bool __wrap_virt_take_news(struct virt *virt, bool wait, struct virt_news *ret)
{
    (void)virt, (void)wait, (void)ret;
    return false;
}

bool __wrap_virt_runs(struct virt *virt, pid_t helper)
{
    (void)virt, (void)helper;
    return true;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static int64_t read_time(void *arg)
{
    (void)arg;
    return now;
}

/* The listener runs once, and then waits for news that never come. */
static int work_once(struct env *env, enum work_kind kind, work_fn fn, void *arg)
{
    (void)env, (void)kind;
    if (!hypervisor.news_lost)
        return task_park(TASK_FOREVER);
    fn(arg);
    return 0;
}

static void on_change(void *ctx, const char *id, enum guest_state state)
{
    (void)ctx;
    reports += strcmp(id, ID) == 0 && state == GUEST_OFF;
}

static void look_around(void *h)
{
    link_look_around(h);
}

static void listen_after_lost_news(void *h)
{
    hypervisor.connected = true;
    hypervisor.news_lost = true;
    link_listen(h);
}

/* Time passes until no task sleeps, or for so many seconds. */
static void run(task_fn fn, int64_t seconds)
{
    int64_t end = now + seconds * NS_PER_S;

    assert_int_equal(task_spawn(sched, &hypervisor.tasks, "test", fn, &hypervisor), 0);
    for (int64_t next = sched_run(sched); next <= end; next = sched_run(sched))
        now = next;
}

static int set_up(void **state)
{
    static const struct env_ops ops = {.work = work_once};
    static struct env env = {.ops = &ops};

    (void)state;
    hypervisor = (struct hypervisor){.options = {.env = &env, .uri = "test:///", .changed = on_change}};
    listing = query = (struct faulty_call){0};
    reports = 0;
    now = 0;
    sched = sched_new(read_time, NULL);
    task_group_init(&hypervisor.tasks, sched);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    task_group_cancel(&hypervisor.tasks);
    sched_run(sched);
    assert_int_equal(sched_tasks(sched), 0);
    assert_null(hypervisor.watches);
    sched_free(sched);
    return 0;
}

static void stopped_guest__is_reported_after_failed_calls(void **state)
{
    const int errors[] = {-EIO, -ETIMEDOUT, -ENOMEM, -E_OVERLOAD, -E_UNAVAILABLE};

    (void)state;
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        listing = query = (struct faulty_call){.error = errors[i], .failures = 3};
        reports = 0;
        run(look_around, HOUR_S);
        assert_int_equal(reports, 1);
    }
}

static void listener__repeats_a_failed_listing(void **state)
{
    (void)state;
    listing = (struct faulty_call){.error = -EIO, .failures = 3};
    run(listen_after_lost_news, HOUR_S);
    assert_int_equal(reports, 1);
}

static void queries__pause_and_end_without_a_report(void **state)
{
    (void)state;
    query = lasting;
    run(look_around, HOUR_S);
    assert_int_equal(query.calls, 1 + LINK_RETRIES_MAX);
    assert_in_range(now / NS_PER_S, 9 * 60, 11 * 60);
    assert_int_equal(reports, 0);
}

static void second_event__has_its_own_retries(void **state)
{
    (void)state;
    query = lasting;
    run(look_around, 60);
    query.calls = 0;
    run(look_around, HOUR_S);
    assert_int_equal(query.calls, 1 + LINK_RETRIES_MAX);
}

static void listings__share_one_task_and_end(void **state)
{
    (void)state;
    listing = lasting;
    run(look_around, 60);
    listing.calls = 0;
    run(look_around, HOUR_S);
    assert_int_equal(listing.calls, 1 + LINK_RETRIES_MAX);
    assert_int_equal(reports, 0);
}

static void lost_connection__is_left_to_the_listener(void **state)
{
    (void)state;
    query = lasting;
    hypervisor.listening = true;
    run(look_around, HOUR_S);
    assert_int_equal(query.calls, 1);
}

static void event_during_a_lost_call__is_kept(void **state)
{
    (void)state;
    query = (struct faulty_call){.error = -E_UNAVAILABLE, .failures = 1, .ns = NS_PER_S};
    hypervisor.listening = true;
    run(look_around, 0);
    run(look_around, HOUR_S);
    assert_int_equal(reports, 1);
}

static void shutdown__ends_a_pause(void **state)
{
    (void)state;
    query = lasting;
    run(look_around, 0);
    assert_non_null(hypervisor.watches);
    task_group_cancel(&hypervisor.tasks);
    sched_run(sched);
    assert_null(hypervisor.watches);
    assert_int_equal(query.calls, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(stopped_guest__is_reported_after_failed_calls, set_up, tear_down),
        cmocka_unit_test_setup_teardown(listener__repeats_a_failed_listing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(queries__pause_and_end_without_a_report, set_up, tear_down),
        cmocka_unit_test_setup_teardown(second_event__has_its_own_retries, set_up, tear_down),
        cmocka_unit_test_setup_teardown(listings__share_one_task_and_end, set_up, tear_down),
        cmocka_unit_test_setup_teardown(lost_connection__is_left_to_the_listener, set_up, tear_down),
        cmocka_unit_test_setup_teardown(event_during_a_lost_call__is_kept, set_up, tear_down),
        cmocka_unit_test_setup_teardown(shutdown__ends_a_pause, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
