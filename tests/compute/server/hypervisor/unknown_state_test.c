/* A guest does not count as off, and loses no file, when libvirt answers a call about it with an error. */
#include <fcntl.h>
#include <libvirt/virterror.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "compute/server/hypervisor/private.h"
#include "tests/lib/test.h"

#define ID "0e3c1a52-7b1d-4c5e-9a60-2f8d4b7c9e11"

static struct hypervisor hypervisor;
static char config_drive[ENV_PATH_MAX + 64];

static struct libvirt {
    int state, error;
    enum virt_op failing; /* With 'error'. All other calls succeed. */
    bool recovers;        /* After one failure. */
    bool failed, undefined, destroyed;
} libvirt;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker gives these names. */
int __wrap_virt_call(struct virt_link *link, enum virt_op op, struct virt_args args,
                     struct virt_reply *ret_reply);
int __wrap_virt_last_error(const char **ret_message);
int __wrap_link_open(struct hypervisor *h, enum link_how how, struct link *ret_link, struct error *err);
bool __wrap_link_release(struct hypervisor *h, struct link link);
void __wrap_link_listen(struct hypervisor *h);
void __wrap_supervision_note_call(struct hypervisor *h, bool reached);

int __wrap_virt_call(struct virt_link *link, enum virt_op op, struct virt_args args,
                     struct virt_reply *ret_reply)
{
    (void)link;
    (void)args;
    if (op == libvirt.failing && !(libvirt.recovers && libvirt.failed)) {
        libvirt.failed = true;
        return -1;
    }
    libvirt.undefined |= op == VIRT_UNDEFINE;
    libvirt.destroyed |= op == VIRT_DESTROY;
    if (ret_reply)
        *ret_reply = (struct virt_reply){.value = {libvirt.state}};
    return 0;
}

int __wrap_virt_last_error(const char **ret_message)
{
    *ret_message = "the cause";
    return libvirt.error;
}

int __wrap_link_open(struct hypervisor *h, enum link_how how, struct link *ret_link, struct error *err)
{
    static struct virt_link connection;

    (void)h, (void)how, (void)err;
    *ret_link = (struct link){.connection = &connection};
    return 0;
}

bool __wrap_link_release(struct hypervisor *h, struct link link)
{
    (void)h, (void)link;
    return true;
}

void __wrap_link_listen(struct hypervisor *h)
{
    (void)h;
}

void __wrap_supervision_note_call(struct hypervisor *h, bool reached)
{
    (void)h, (void)reached;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static int64_t fixed_time(struct env *env)
{
    (void)env;
    return 1;
}

static int work_at_once(struct env *env, enum work_kind kind, work_fn fn, void *arg)
{
    (void)env, (void)kind;
    fn(arg);
    return 0;
}

static int set_up(void **state)
{
    static const struct env_ops ops = {.now = fixed_time, .work = work_at_once};
    static struct env env = {.ops = &ops};

    (void)state;
    hypervisor = (struct hypervisor){.options.env = &env, .directory = "/tmp/ringstack-state-XXXXXX"};
    credit_init(&hypervisor.calls, 1, 0);
    credit_init(&hypervisor.long_calls, 1, 0);
    assert_non_null(mkdtemp(hypervisor.directory));
    snprintf(config_drive, sizeof config_drive, "%s/" ID ".iso", hypervisor.directory);
    return close(open(config_drive, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
}

static int tear_down(void **state)
{
    (void)state;
    unlink(config_drive);
    return rmdir(hypervisor.directory);
}

static void assert_kept(void)
{
    assert_false(libvirt.undefined);
    assert_int_equal(access(config_drive, F_OK), 0);
}

static void failed_query__is_an_error_for_every_caller(void **state)
{
    const struct libvirt faults[] = {
        {.state = VIR_DOMAIN_RUNNING, .failing = VIRT_STATE, .error = VIR_ERR_INTERNAL_ERROR},
        {.state = VIR_DOMAIN_RUNNING, .failing = VIRT_STATE, .error = VIR_ERR_DEVICE_MISSING},
        {.state = VIR_DOMAIN_SHUTOFF, .failing = VIRT_HAS_SAVED, .error = VIR_ERR_INTERNAL_ERROR}};
    enum guest_state found;
    struct error err;

    (void)state;
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        libvirt = faults[i];
        assert_int_equal(guest_get_state(&hypervisor, ID, &found, &err), -EIO);
        assert_int_equal(guest_stop(&hypervisor, ID, 0, &err), -EIO);
        assert_int_equal(guest_start(&hypervisor, &(struct guest){.id = ID}, &err), -EIO);
        assert_int_equal(guest_has_left(&hypervisor, ID, &(bool){false}, &err), -EIO);
        assert_int_equal(guest_detach_disk(&hypervisor, ID, "disk", &err), -EIO);
        assert_int_equal(guest_attach_nic(&hypervisor, ID, &(struct guest_nic){0}, &err), -EIO);
        assert_int_equal(guest_forget(&hypervisor, ID, &err), -EIO);
        assert_string_equal(err.text, "libvirt does not tell the server's state");
        assert_kept();
    }
}

static void halt__goes_on_after_a_failed_query(void **state)
{
    struct error err;

    (void)state;
    libvirt = (struct libvirt){.state = VIR_DOMAIN_RUNNING,
                               .failing = VIRT_STATE,
                               .error = VIR_ERR_INTERNAL_ERROR,
                               .recovers = true};
    assert_int_equal(guest_halt(&hypervisor, ID, 0, &err), 0);
    assert_true(libvirt.failed);
    assert_true(libvirt.destroyed);
}

static void failed_destroy__leaves_the_guest_its_files(void **state)
{
    struct error err;

    (void)state;
    libvirt = (struct libvirt){
        .state = VIR_DOMAIN_RUNNING, .failing = VIRT_DESTROY, .error = VIR_ERR_OPERATION_TIMEOUT};
    assert_int_equal(guest_forget(&hypervisor, ID, &err), -ETIMEDOUT);
    assert_kept();
}

static void vanished_guest__is_off_and_can_be_forgotten(void **state)
{
    enum guest_state found;
    struct error err;

    (void)state;
    libvirt = (struct libvirt){.failing = VIRT_STATE, .error = VIR_ERR_NO_DOMAIN};
    assert_int_equal(guest_get_state(&hypervisor, ID, &found, &err), 0);
    assert_int_equal(found, GUEST_NONE);
    assert_int_equal(guest_stop(&hypervisor, ID, 0, &err), 0);
    assert_int_equal(guest_forget(&hypervisor, ID, &err), 0);
    assert_int_equal(access(config_drive, F_OK), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(failed_query__is_an_error_for_every_caller, set_up, tear_down),
        cmocka_unit_test_setup_teardown(halt__goes_on_after_a_failed_query, set_up, tear_down),
        cmocka_unit_test_setup_teardown(failed_destroy__leaves_the_guest_its_files, set_up, tear_down),
        cmocka_unit_test_setup_teardown(vanished_guest__is_off_and_can_be_forgotten, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
