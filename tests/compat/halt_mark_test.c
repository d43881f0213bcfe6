/* The hypervisor's mark of a halted guest (docs/design/fencing.md) keeps its name and meaning. */
#include "tests/lib/cases.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "compute/server/hypervisor/private.h"
#include "compute/server/hypervisor/virt_helper.h"

#define GUEST_ID "11111111-1111-4111-8111-111111111111"
#define MARK "11111111-1111-4111-8111-111111111111.halted"

/* libvirt's test driver has no power button, but a reboot of this guest ends as its own shutdown would. */
static int run_and_end(struct hypervisor *h, struct virt_link *link, struct virt_domain *none, void *arg,
                       struct error *err)
{
    static const char xml[] =
        "<domain type='test'><name>" GUEST_ID "</name><uuid>" GUEST_ID "</uuid><memory>1024</memory>"
        "<os><type>hvm</type></os><on_reboot>destroy</on_reboot></domain>";
    const struct virt_domain domain = {.link = link, .id = GUEST_ID};

    (void)h, (void)none, (void)arg, (void)err;
    return virt_with(&domain, VIRT_DEFINE, xml, 0) || virt_do(&domain, VIRT_CREATE) ||
           virt_do(&domain, VIRT_REBOOT);
}

static bool ended_itself(struct hypervisor *h)
{
    struct error err = {0};
    bool own;

    assert_int_equal(guest_ended_itself(h, GUEST_ID, &own, &err), 0);
    return own;
}

static void mark__is_an_empty_file_until_the_next_start(struct env *env, void *directory)
{
    const struct hypervisor_options options = {
        .env = env, .directory = directory, .virt_type = "test", .uri = "test:///default"};
    const struct guest guest = {.id = GUEST_ID, .name = "a", .vcpus = 1, .memory_mib = 64};
    struct error err = {0};
    struct hypervisor *h;
    struct stat mark;
    char path[ENV_PATH_MAX];

    assert_int_equal(hypervisor_start(&options, &h, &err), 0);
    snprintf(h->run, sizeof h->run, "%s", (const char *)directory); /* libvirt's test driver has none. */
    snprintf(path, sizeof path, "%s/" MARK, h->run);
    assert_int_equal(guest_call(h, GUEST_ID, 0, run_and_end, NULL, &err), 0);
    assert_true(ended_itself(h));
    assert_int_equal(close(creat(path, 0600)), 0);
    assert_false(ended_itself(h));
    assert_int_equal(guest_start(h, &guest, &err), 0);
    assert_int_equal(stat(path, &mark), -1);
    assert_int_equal(guest_halt(h, GUEST_ID, 0, &err), 0);
    assert_true(stat(path, &mark) == 0 && mark.st_size == 0);
    hypervisor_stop(h);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {KERNEL_CASE(mark__is_an_empty_file_until_the_next_start)};

    virt_helper_run(argc, argv);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
