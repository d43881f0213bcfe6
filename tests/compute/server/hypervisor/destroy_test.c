/* Switching off a guest whose QEMU ends at that moment, which libvirt answers with an error. */
#include <libvirt/virterror.h>

#include "compute/server/hypervisor/private.h"
#include "tests/lib/test.h"

enum { NO_ANSWER = -1 };

static const struct hypervisor hypervisor;
static struct virt_domain domain;
static int state_afterwards, reason_afterwards, libvirt_error;
static enum virt_op last_op;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker gives these names. */
int __wrap_virt_call(struct virt_link *link, enum virt_op op, struct virt_args args,
                     struct virt_reply *ret_reply);
int __wrap_virt_last_error(const char **ret_message);

int __wrap_virt_call(struct virt_link *link, enum virt_op op, struct virt_args args,
                     struct virt_reply *ret_reply)
{
    (void)link;
    (void)args;
    last_op = op;
    if (op != VIRT_STATE || state_afterwards == NO_ANSWER)
        return -1;
    if (ret_reply)
        *ret_reply = (struct virt_reply){.value = {state_afterwards, reason_afterwards}};
    return 0;
}

int __wrap_virt_last_error(const char **ret_message)
{
    *ret_message = last_op != VIRT_STATE ? "the cause" : "";
    return last_op != VIRT_STATE ? libvirt_error : VIR_ERR_OK;
}
/* NOLINTEND(bugprone-reserved-identifier) */

static int destroy(int state, int reason, struct error *err)
{
    state_afterwards = state;
    reason_afterwards = reason;
    *err = (struct error){0};
    return guest_destroy(&domain, err);
}

static void destroy__succeeds_however_the_guest_has_ended(void **state)
{
    const int reasons[] = {VIR_DOMAIN_SHUTOFF_SHUTDOWN, VIR_DOMAIN_SHUTOFF_DESTROYED,
                           VIR_DOMAIN_SHUTOFF_CRASHED, VIR_DOMAIN_SHUTOFF_FAILED};
    struct error err;

    (void)state;
    libvirt_error = VIR_ERR_OPERATION_TIMEOUT;
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++) {
        assert_int_equal(destroy(VIR_DOMAIN_SHUTOFF, reasons[i], &err), 0);
        assert_string_equal(err.text, "");
    }
}

static void destroy__fails_with_its_cause_unless_the_guest_is_known_to_be_off(void **state)
{
    const int states[] = {VIR_DOMAIN_RUNNING, VIR_DOMAIN_PAUSED, VIR_DOMAIN_CRASHED, NO_ANSWER};
    struct error err;

    (void)state;
    libvirt_error = VIR_ERR_OPERATION_TIMEOUT;
    for (size_t i = 0; i < sizeof states / sizeof *states; i++) {
        assert_int_equal(destroy(states[i], 0, &err), -ETIMEDOUT);
        assert_string_equal(err.text, "cannot switch the server off: the cause");
    }
}

static void destroy__may_be_repeated_while_libvirt_cleans_up(void **state)
{
    struct error err;

    (void)state;
    libvirt_error = VIR_ERR_OPERATION_INVALID;
    assert_int_equal(destroy(VIR_DOMAIN_RUNNING, 0, &err), -EIO);
    assert_int_equal(guest_undefine(&hypervisor, &domain, &err), -EIO);
}

static void destroy__and_undefine_accept_only_a_guest_that_has_vanished(void **state)
{
    struct error err;

    (void)state;
    libvirt_error = VIR_ERR_NO_DOMAIN;
    assert_int_equal(destroy(NO_ANSWER, 0, &err), 0);
    assert_int_equal(guest_undefine(&hypervisor, &domain, &err), 0);
    assert_string_equal(err.text, "");
    libvirt_error = VIR_ERR_DEVICE_MISSING;
    assert_int_equal(destroy(NO_ANSWER, 0, &err), -EIO);
    assert_int_equal(guest_undefine(&hypervisor, &domain, &err), -EIO);
    libvirt_error = VIR_ERR_RPC;
    assert_int_equal(destroy(NO_ANSWER, 0, &err), -E_UNAVAILABLE);
    assert_int_equal(guest_undefine(&hypervisor, &domain, &err), -E_UNAVAILABLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(destroy__succeeds_however_the_guest_has_ended),
        cmocka_unit_test(destroy__fails_with_its_cause_unless_the_guest_is_known_to_be_off),
        cmocka_unit_test(destroy__may_be_repeated_while_libvirt_cleans_up),
        cmocka_unit_test(destroy__and_undefine_accept_only_a_guest_that_has_vanished),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
