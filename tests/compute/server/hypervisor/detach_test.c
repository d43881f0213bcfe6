/* libvirt gets no two requests in quick succession to unplug one device, although the detach begins again. */
#include "compute/server/hypervisor/private.h"
#include "tests/lib/test.h"

#define DISK "disk"

static struct hypervisor hypervisor;
static int64_t now, call_ns;
static int requests;
static bool is_plugged, loses_connection;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker gives these names. */
int __wrap_guest_call(struct hypervisor *h, const char *id, int flags, guest_fn fn, void *arg,
                      struct error *err);
int __wrap_virt_call(struct virt_link *link, enum virt_op op, struct virt_args args,
                     struct virt_reply *ret_reply);
int __wrap_guest_look(struct virt_domain *domain, struct guest_view *ret, struct error *err);
int __wrap_link_wait(struct hypervisor *h, uint64_t seen, int64_t deadline);

int __wrap_guest_call(struct hypervisor *h, const char *id, int flags, guest_fn fn, void *arg,
                      struct error *err)
{
    (void)flags;
    now += call_ns;
    if (loses_connection)
        fn(h, NULL, &(struct virt_domain){.id = id}, arg, err);
    return fn(h, NULL, &(struct virt_domain){.id = id}, arg, err);
}

int __wrap_virt_call(struct virt_link *link, enum virt_op op, struct virt_args args,
                     struct virt_reply *ret_reply)
{
    (void)link, (void)args;
    requests += op == VIRT_DETACH;
    if (op == VIRT_STATE)
        *ret_reply = (struct virt_reply){.value = {VIR_DOMAIN_RUNNING}};
    return 0;
}

int __wrap_guest_look(struct virt_domain *domain, struct guest_view *ret, struct error *err)
{
    (void)domain, (void)err;
    *ret = (struct guest_view){.disk_count = is_plugged};
    guest_alias(DISK, ret->disk[0].alias);
    return 0;
}

/* Another request on the server interrupts every wait. */
int __wrap_link_wait(struct hypervisor *h, uint64_t seen, int64_t deadline)
{
    (void)h, (void)seen, (void)deadline;
    return -ECANCELED;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static int64_t read_time(struct env *env)
{
    (void)env;
    return now;
}

static int count_requests(const char *guest, int64_t seconds_later)
{
    struct error err;

    now += seconds_later * NS_PER_S;
    requests = 0;
    assert_int_equal(guest_detach_disk(&hypervisor, guest, DISK, &err), is_plugged ? -ECANCELED : 0);
    return requests;
}

static void detach__keeps_its_pause_when_it_begins_again(void **state)
{
    static const struct env_ops ops = {.now = read_time};
    static struct env env = {.ops = &ops};

    (void)state;
    hypervisor.options.env = &env;
    is_plugged = true;
    assert_int_equal(count_requests("first", 1), 1);
    assert_int_equal(count_requests("first", 0), 0);
    assert_int_equal(count_requests("second", 0), 1); /* Guests can share a volume. */
    assert_int_equal(count_requests("first", 9), 0);
    assert_int_equal(count_requests("first", 1), 1);

    is_plugged = false;
    assert_int_equal(count_requests("first", 0), 0);
    is_plugged = true;
    assert_int_equal(count_requests("first", 0), 1); /* The volume was attached again. */

    call_ns = 20 * NS_PER_S; /* The call waits for a worker. */
    assert_int_equal(count_requests("third", 0), 1);
    assert_int_equal(count_requests("third", 0), 0);

    loses_connection = true; /* guest_call() repeats the function. */
    assert_int_equal(count_requests("fourth", 0), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(detach__keeps_its_pause_when_it_begins_again)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
