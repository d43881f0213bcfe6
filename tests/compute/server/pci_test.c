/* PCI devices keep to one owner on three hosts, on virtual time. All hosts see the same made-up sysfs tree, and the
 * ledger of fake_host.c aborts when two guests of a host share a device. */
#include <linux/vfio.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "compute/placement/claim.h"
#include "compute/server/hypervisor/vfio.h"
#include "compute/server/life/relocate.h"
#include "compute/server/pci.h"
#include "tests/lib/compare.h"
#include "tests/lib/fake_servers.h"
#include "tests/lib/tree.h"

#define JOB(name) RS__NOVA_JOB__NOVA_##name
#define DEVICES "sys/bus/pci/devices/"
#define FIRST "0000:01:00.0"
#define SECOND "0000:02:00.0"
#define A SERVER_ID(2)
#define B SERVER_ID(3)
#define C SERVER_ID(4)

static const char *const ids[] = {A, B, C, SERVER_ID(5), SERVER_ID(6)};
static struct arena arena;

/* --- The machine, below the current directory. --- */

static void put(char *path, const char *text)
{
    for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        mkdir(path, 0700);
    }
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static char *file_of(const char *address, const char *name)
{
    return arena_printf(&arena, DEVICES "%s/%s", address, name);
}

static void plug(const char *address, const char *group)
{
    put(file_of(address, "vendor"), "0x10de\n");
    put(file_of(address, "device"), "0x1eb8\n");
    put(file_of(address, "class"), "0x030200\n");
    put(arena_printf(&arena, DEVICES "%s/%s/devices/%s", address, group, address), "");
    put(arena_printf(&arena, "dev/vfio/%s", group), "");
    assert_int_equal(symlink(group, file_of(address, "iommu_group")), 0);
    assert_int_equal(symlink("vfio-pci", file_of(address, "driver")), 0);
}

/* Since the last call. */
static bool was_reset(const char *address)
{
    struct stat st;
    bool written = stat(file_of(address, "reset"), &st) == 0 && st.st_size > 0;

    put(file_of(address, "reset"), "");
    return written;
}

/* --- Requests. --- */

struct call {
    struct nova *nova;
    const char *name, *address;
    int rc;
    bool done;
};

static void run_call(void *arg)
{
    struct call *c = arg;

    c->rc = c->name ? nova_pci_offer(c->nova, c->name, c->address, NULL)
                    : nova_pci_withdraw(c->nova, c->address, &(struct error){0}, NULL);
    c->done = true;
}

/* Without a name, it withdraws the device. */
static int offer(uint32_t n, const char *name, const char *address)
{
    struct call c = {.nova = &nodes[n].process->nova, .name = name, .address = address};

    spawn(c.nova->options.env, run_call, &c);
    pass(2);
    assert_true(c.done);
    return c.rc;
}

static Rs__NovaFlavorCopy *flavor_with(char *spec)
{
    static uint32_t made;
    Rs__RestPair pair = RS__REST_PAIR__INIT, *specs[] = {&pair};
    Rs__NovaFlavorCopy f = flavor;

    pair.name = PCI_SPEC;
    pair.value = spec;
    f.id = arena_printf(&arena, "flavor%u", ++made);
    f.machine_version = MACHINE_VERSION;
    f.extra_specs = specs;
    f.n_extra_specs = 1;
    return record_copy(&arena, &f.base);
}

static void with_gpu(Rs__NovaServer *s)
{
    s->flavor = flavor_with("gpu:1");
}

static void act(const char *id, Rs__NovaJob job)
{
    request(ask, (struct request){.id = id, .job = job});
    settle(id);
}

static Rs__NovaFlavorCopy *next_flavor;
static void resized(Rs__NovaServer *s)
{
    static uint32_t moves;

    s->new_flavor = next_flavor;
    s->migration_id = arena_printf(&arena, "move-%u", ++moves);
}

static void resize(const char *id, char *spec)
{
    next_flavor = flavor_with(spec);
    request(ask, (struct request){.id = id, .job = JOB(RESIZE), .edit = resized});
    settle(id);
}

static void migrate(const char *id)
{
    next_flavor = NULL;
    request(ask, (struct request){.id = id, .job = JOB(RESIZE), .edit = resized});
    settle(id);
}

static const char *devices_of(const char *id)
{
    return fake_find(FAKE_GUEST, id)->pci;
}

static int64_t free_on(uint32_t n)
{
    const struct mirror *mirror = &nova()->rest.mirror;
    const char *id = SERVER_HOST_OF(mirror_get(mirror, SERVER_HOST, nodes[n].name))->id;

    return pci_free(MIRROR_MESSAGE(mirror_get(mirror, PROVIDER, id), Rs__PlacementProvider),
                    "CUSTOM_PCI_GPU");
}

/* Server A has the only device, on host1. */
static void begin(uint64_t seed)
{
    open_cloud(3, seed);
    was_reset(FIRST);
    was_reset(SECOND);
    assert_int_equal(offer(1, "gpu", FIRST), 0);
    assert_true(was_reset(FIRST));
    add_server(A, with_gpu);
    assert_state(A, "active", GUEST_RUNNING);
    assert_string_equal(devices_of(A), FIRST " ");
    assert_true(was_reset(FIRST));
}

/* --- Cases. --- */

static void device__stays_with_its_owner_and_is_reset_for_the_next(void)
{
    stop_node(1);
    start_node(1);
    pass(2 * SERVER_ALIVE_S);
    assert_int_equal(offer(1, "gpu", FIRST), 0);
    assert_false(was_reset(FIRST));
    act(A, JOB(STOP));
    assert_int_equal(offer(1, NULL, FIRST), -E_CONFLICT);
    add_server(B, with_gpu);
    assert_non_null(strstr(server(B)->fault->message, "free PCI devices"));
    act(A, JOB(DELETE));
    add_server(C, with_gpu);
    assert_string_equal(devices_of(C), FIRST " ");
    assert_true(was_reset(FIRST));
}

static void plug_function(const char *address, const char *group, const char *class_code)
{
    plug(address, group);
    put(file_of(address, "class"), class_code);
    was_reset(address);
}

static void card__in_several_groups_is_one_device_unless_its_functions_are_independent(void)
{
    plug_function("0000:03:00.0", "3", "0x030000");
    plug_function("0000:03:00.1", "4", "0x040300");
    assert_int_equal(offer(1, "gpu", "0000:03:00.0"), 0);
    assert_int_equal(offer(1, "sound", "0000:03:00.1"), -E_CONFLICT);
    plug_function("0000:03:00.2", "5", "0x0c0330");
    assert_int_equal(offer(1, "gpu", "0000:03:00.0"), 0);
    add_server(B, with_gpu);
    assert_string_equal(devices_of(B), "0000:03:00.0 0000:03:00.1 ");

    plug_function("0000:04:00.0", "6", "0x020000");
    plug_function("0000:04:00.1", "7", "0x020000");
    assert_int_equal(offer(1, "nic", "0000:04:00.0"), 0);
    assert_int_equal(offer(1, "nic", "0000:04:00.1"), 0);
}

/* As the kernel does for a card of two groups. */
/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's name. */
int __wrap_ioctl(int fd, unsigned long request, const struct vfio_pci_hot_reset *reset);
int __wrap_ioctl(int fd, unsigned long request, const struct vfio_pci_hot_reset *reset)
{
    if (request == VFIO_GROUP_GET_DEVICE_FD)
        return dup(fd);
    errno = EINVAL;
    if (request == VFIO_DEVICE_PCI_HOT_RESET &&
        (reset->count != 2 || reset->group_fds[0] == reset->group_fds[1]))
        return -1;
    return 0;
}

static void card__is_reset_with_its_bus_once_the_host_has_let_go_of_it(void)
{
    struct vfio_group group;
    struct error err;

    put(arena_printf(&arena, "dev/vfio/vfio"), "");
    plug("0000:05:00.0", "8");
    plug("0000:05:00.1", "9");
    unlink(file_of("0000:05:00.1", "driver"));
    assert_int_equal(offer(1, "gpu", "0000:05:00.0"), -E_CONFLICT);
    assert_int_equal(vfio_inspect("0000:05:00.0", &group, &err), 0);
    assert_int_equal(vfio_reset(&group, &err), -E_CONFLICT);
    assert_non_null(strstr(err.text, "driverctl set-override 0000:05:00.1"));
    assert_int_equal(symlink("vfio-pci", file_of("0000:05:00.1", "driver")), 0);
    assert_int_equal(offer(1, "gpu", "0000:05:00.0"), 0);
    add_server(B, with_gpu);
    assert_string_equal(devices_of(B), "0000:05:00.0 0000:05:00.1 ");
}

static void iommu__the_narrowest_limits_addresses(void **state)
{
    (void)state;
    assert_int_equal(vfio_address_bits(), 0);
    put(arena_printf(&arena, "sys/class/iommu/dmar0/intel-iommu/cap"), "8d2078c106f0466\n");
    put(arena_printf(&arena, "sys/class/iommu/dmar1/intel-iommu/cap"), "d2008c40660462\n");
    assert_int_equal(vfio_address_bits(), 39);
}

static void resize__needs_no_second_device_and_keeps_the_way_back(void)
{
    resize(A, "gpu:1");
    assert_state(A, "resized", GUEST_RUNNING);
    act(A, JOB(CONFIRM));
    resize(A, "");
    assert_string_equal(devices_of(A), "");
    assert_int_equal(offer(1, NULL, FIRST), -E_CONFLICT);
    act(A, JOB(REVERT));
    assert_string_equal(devices_of(A), FIRST " ");
    resize(A, "");
    act(A, JOB(CONFIRM));
    pass(1);
    was_reset(FIRST);
    assert_int_equal(offer(1, NULL, FIRST), 0);
    assert_true(was_reset(FIRST));
}

static void reset__that_fails_sets_the_device_aside_until_it_works(void)
{
    assert_int_equal(offer(1, "gpu", SECOND), 0);
    act(A, JOB(DELETE));
    unlink(file_of(FIRST, "reset"));
    add_server(B, with_gpu);
    assert_string_equal(devices_of(B), SECOND " ");
    pass(2 * SERVER_ALIVE_S);
    assert_reported("cannot be reset");
    assert_int_equal(free_on(1), 0);
    was_reset(FIRST);
    pass(2 * SERVER_ALIVE_S);
    assert_int_equal(free_on(1), 1);
}

static void trouble__outlasts_a_former_owner_that_runs(void)
{
    edit_host("host2", toggle_disabled);
    edit_host("host3", toggle_disabled);
    act(A, JOB(STOP));
    unlink(file_of(FIRST, "reset"));
    act(A, JOB(START));
    assert_string_equal(server(A)->fault->message, "PCI device 'gpu' is unusable.");
    resize(A, "");
    act(A, JOB(CONFIRM));
    act(A, JOB(START));
    assert_state(A, "active", GUEST_RUNNING);
    pass(2 * SERVER_ALIVE_S);
    assert_int_equal(free_on(1), 0);
}

static void unplugged_device__is_reported_and_ties_up_no_spare(void)
{
    assert_int_equal(offer(1, "gpu", SECOND), 0);
    fake_find(FAKE_GUEST, A)->pci[0] = '\0';
    pass(3 * SERVER_ALIVE_S);
    assert_reported("was unplugged");
    assert_false(was_reset(FIRST));
    add_server(B, with_gpu);
    assert_string_equal(devices_of(B), SECOND " ");
    act(A, JOB(STOP));
    act(A, JOB(START));
    assert_string_equal(devices_of(A), FIRST " ");
    const Rs__NovaHost *host = SERVER_HOST_OF(mirror_get(&nova()->rest.mirror, SERVER_HOST, "host1"));
    assert_string_equal(host->pci_devices[0]->trouble, "");
}

static void spare__is_not_taken_from_a_server_that_may_revert(void)
{
    assert_int_equal(offer(1, "gpu", SECOND), 0);
    add_server(B, with_gpu);
    resize(B, "");
    act(A, JOB(STOP));
    unlink(file_of(FIRST, "reset"));
    act(A, JOB(START));
    assert_state(A, "stopped", GUEST_OFF);
    act(B, JOB(CONFIRM));
    act(A, JOB(START));
    assert_string_equal(devices_of(A), SECOND " ");
}

static void break_first(void)
{
    act(A, JOB(STOP));
    unlink(file_of(FIRST, "reset"));
    act(A, JOB(START));
    assert_state(A, "stopped", GUEST_OFF);
}

static void revert__succeeds_although_another_server_has_lost_its_device(void)
{
    assert_int_equal(offer(1, "gpu", SECOND), 0);
    add_server(B, with_gpu);
    resize(B, "");
    break_first();
    act(B, JOB(REVERT));
    assert_state(B, "active", GUEST_RUNNING);
    assert_string_equal(devices_of(B), SECOND " ");
}

static void resize__keeps_a_device_although_another_server_has_lost_its_own(void)
{
    assert_int_equal(offer(1, "gpu", SECOND), 0);
    add_server(B, with_gpu);
    break_first();
    resize(B, "gpu:1");
    assert_state(B, "resized", GUEST_RUNNING);
    act(B, JOB(CONFIRM));
    resize(B, "");
    act(A, JOB(START));
    assert_state(A, "stopped", GUEST_OFF);
    act(B, JOB(REVERT));
    assert_string_equal(devices_of(B), SECOND " ");
}

static void resize__on_one_host_takes_no_second_device(void)
{
    assert_int_equal(offer(1, "gpu", SECOND), 0);
    resize(A, "gpu:1");
    assert_state(A, "resized", GUEST_RUNNING);
    assert_int_equal(free_on(1), 1);
    add_server(B, with_gpu);
    act(A, JOB(REVERT));
    assert_string_equal(devices_of(A), FIRST " ");
    assert_string_equal(devices_of(B), SECOND " ");
}

static void move__that_fails_holds_devices_only_where_the_server_is(void)
{
    assert_int_equal(offer(2, "gpu", SECOND), 0);
    put(file_of(FIRST, "device"), "0x2222\n");
    pass(2 * SERVER_ALIVE_S);
    fake.fails_in = "guest_forget";
    fake.fails = -EINVAL;
    migrate(A);
    put(file_of(FIRST, "device"), "0x1eb8\n");
    pass(2 * SERVER_ALIVE_S);
    assert_string_equal(server(A)->vm_state, "error");
    assert_int_equal(free_on(1), 0);
    assert_int_equal(free_on(2), 1);

    act(A, JOB(REBOOT));
    unlink(file_of(SECOND, "reset"));
    migrate(A);
    assert_string_equal(server(A)->vm_state, "error");
    assert_int_equal(node_of(A), 2);
    assert_int_equal(free_on(1), 1);
}

static void restart__waits_for_a_host_with_a_free_device(void)
{
    request(turn_on, (struct request){0});
    isolate(1);
    pass(60);
    assert_reported("free PCI devices");
    assert_int_equal(offer(3, "gpu", SECOND), 0);
    pass(10);
    assert_int_equal(node_of(A), 3);
    assert_string_equal(devices_of(A), SECOND " ");
    heal();
    add_server(B, with_gpu);
    assert_int_equal(node_of(B), 1);
    assert_string_equal(devices_of(B), FIRST " ");
}

static void drain_host1(void *arg)
{
    struct request *r = arg;

    r->made = nova_set_drain(nova(), "host1", true, NULL) == 0;
    r->done = true;
}

static void drain__moves_only_a_stopped_server_even_off_a_changed_device(void)
{
    assert_int_equal(offer(2, "gpu", SECOND), 0);
    assert_non_null(relocate_obstacle(nova(), server(A), JOB(MIGRATE_LIVE), &arena));
    put(file_of(FIRST, "device"), "0x2222\n");
    request(drain_host1, (struct request){0});
    pass(2 * SERVER_ALIVE_S);
    assert_reported("other hardware");
    assert_reported("once you stop the server");
    assert_int_equal(fake_find(FAKE_GUEST, A)->state, GUEST_RUNNING);
    act(A, JOB(STOP));
    pass(10);
    act(A, JOB(START));
    assert_int_equal(node_of(A), 2);
    assert_string_equal(devices_of(A), SECOND " ");
    put(file_of(FIRST, "device"), "0x1eb8\n");
}

static void ask_at_random(const char *id)
{
    static const enum server_act acts[] = {ACT_START,    ACT_STOP,    ACT_HARD_REBOOT, ACT_RESIZE,
                                           ACT_MIGRATE,  ACT_CONFIRM, ACT_REVERT,      ACT_SHELVE,
                                           ACT_UNSHELVE, ACT_REBUILD, ACT_DELETE};
    static char *const specs[] = {"", "gpu:1", "gpu:2"};
    char why[SERVER_WHY_MAX];
    enum server_act what;

    if (!server(id)) {
        request(create, (struct request){.id = id, .edit = with_gpu});
        return;
    }
    do
        what = acts[rng_below(&world.sim.rng, REST_COUNT(acts))];
    while (!server_lets(server(id), what, true, why));
    Rs__NovaJob job = server_rules[what].job;
    next_flavor =
        what == ACT_RESIZE ? flavor_with(specs[rng_below(&world.sim.rng, REST_COUNT(specs))]) : NULL;
    request(ask, (struct request){.id = id, .job = job, .edit = job == JOB(RESIZE) ? resized : NULL});
}

/* Whatever Placement has promised, a host with sound devices can give. Returns the devices in use. */
static uint32_t check_server(const char *id, bool resets_fail)
{
    const Rs__NovaServer *s = server(id);

    if (!resets_fail && s && s->fault && !strstr(s->fault->message, "No valid host"))
        fail_msg("%s", s->fault->message);
    if (!s || s->power_state != GUEST_RUNNING || strcmp(s->vm_state, "error") == 0)
        return 0;
    uint32_t amount = pci_amount(s->flavor, "CUSTOM_PCI_GPU");
    assert_int_equal(strlen(devices_of(id)), amount * strlen(FIRST " "));
    return amount;
}

static void concurrent_jobs__share_no_device_and_lose_none(void **state)
{
    enum { SEEDS = 4, ROUNDS = 100 };

    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        uint32_t used = 0;
        bool resets_fail = seed % 2 == 0;

        begin(seed);
        assert_int_equal(offer(1, "gpu", SECOND), 0);
        assert_int_equal(offer(2, "gpu", FIRST), 0);
        assert_int_equal(offer(2, "GPU", SECOND), 0);
        for (int round = 0; round < ROUNDS; round++) {
            if (resets_fail && round % 5 == 0)
                unlink(file_of(round % 2 ? FIRST : SECOND, "reset"));
            if (resets_fail && round % 5 == 2) {
                was_reset(FIRST);
                was_reset(SECOND);
                pass(SERVER_ALIVE_S + 1);
            }
            for (size_t i = 0; i < REST_COUNT(ids); i++)
                ask_at_random(ids[i]);
            for (size_t i = 0; i < REST_COUNT(ids); i++) {
                settle(ids[i]);
                used += check_server(ids[i], resets_fail);
            }
        }
        assert_compare(used, >, ROUNDS);
        for (size_t i = 0; i < REST_COUNT(ids); i++)
            if (server(ids[i]))
                act(ids[i], JOB(DELETE));
        assert_int_equal(free_on(1) + free_on(2), 4);
        close_cloud(state);
    }
}

/* Runs a case that takes no argument, after begin(1). */
static void run_with_device(void **test)
{
    begin(1);
    ((void (*)(void)) * test)();
    close_cloud(test);
}
#define DEVICE_CASE(test) ((struct CMUnitTest){#test, run_with_device, NULL, NULL, (void *)(test)})

int main(void)
{
    const struct CMUnitTest tests[] = {
        DEVICE_CASE(device__stays_with_its_owner_and_is_reset_for_the_next),
        DEVICE_CASE(card__in_several_groups_is_one_device_unless_its_functions_are_independent),
        DEVICE_CASE(card__is_reset_with_its_bus_once_the_host_has_let_go_of_it),
        cmocka_unit_test(iommu__the_narrowest_limits_addresses),
        DEVICE_CASE(resize__needs_no_second_device_and_keeps_the_way_back),
        DEVICE_CASE(reset__that_fails_sets_the_device_aside_until_it_works),
        DEVICE_CASE(trouble__outlasts_a_former_owner_that_runs),
        DEVICE_CASE(unplugged_device__is_reported_and_ties_up_no_spare),
        DEVICE_CASE(spare__is_not_taken_from_a_server_that_may_revert),
        DEVICE_CASE(revert__succeeds_although_another_server_has_lost_its_device),
        DEVICE_CASE(resize__keeps_a_device_although_another_server_has_lost_its_own),
        DEVICE_CASE(resize__on_one_host_takes_no_second_device),
        DEVICE_CASE(move__that_fails_holds_devices_only_where_the_server_is),
        DEVICE_CASE(restart__waits_for_a_host_with_a_free_device),
        DEVICE_CASE(drain__moves_only_a_stopped_server_even_off_a_changed_device),
        cmocka_unit_test(concurrent_jobs__share_no_device_and_lose_none),
    };
    char root[] = "/tmp/ringstack-pci.XXXXXX";

    if (!mkdtemp(root) || chdir(root) != 0 || setenv("RINGSTACK_PCI_ROOT", root, 1) != 0)
        return 1;
    log_set_level(LOG_ERROR);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    plug(FIRST, "1");
    plug(SECOND, "2");
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_done(&arena);
    test_remove_tree(root);
    return failed;
}
