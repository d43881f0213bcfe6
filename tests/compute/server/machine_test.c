/* Properties and extra specs become a machine or a refusal; the manual lists them; disks get the guest's names. */
#include <stdio.h>

#include "compute/server/machine.h"
#include "tests/lib/test.h"

static struct arena arena;
static struct error err;
static struct machine m;

/* "a=1 b=2" */
static size_t parse(const char *text, Rs__RestPair ***ret)
{
    char *rest = arena_str(&arena, slice_str(text));
    size_t count = 0;

    *ret = arena_array(&arena, Rs__RestPair *, 16);
    while (rest && *rest) {
        Rs__RestPair *pair = record_new(&arena, &rs__rest_pair__descriptor);
        pair->name = strsep(&rest, "=");
        pair->value = strsep(&rest, " ");
        (*ret)[count++] = pair;
    }
    return count;
}

static Rs__NovaDisk *add_disk(Rs__NovaServer *s, char *device)
{
    Rs__NovaDisk *disk = record_new(&arena, &rs__nova_disk__descriptor);

    disk->device = device;
    s->disks[s->n_disks++] = disk;
    return disk;
}

static Rs__NovaServer *server(const char *image, const char *specs)
{
    Rs__NovaServer *s = record_new(&arena, &rs__nova_server__descriptor);

    s->flavor = record_new(&arena, &rs__nova_flavor_copy__descriptor);
    s->flavor->vcpus = 8;
    s->flavor->machine_version = MACHINE_VERSION;
    s->flavor->n_extra_specs = parse(specs, &s->flavor->extra_specs);
    s->n_image_properties = parse(image, &s->image_properties);
    s->disks = arena_array(&arena, Rs__NovaDisk *, SERVER_DISKS_MAX);
    add_disk(s, "/dev/vda");
    return s;
}

static int build(const Rs__NovaServer *s)
{
    return machine_of(s, s->flavor, &m, &err);
}

static void machine__refuses_by_name(void **state)
{
    static const char *const cases[][3] = {
        {"", "hw:mem_encryption=True", "hw:mem_encryption"},
        {"", "quota:vif_inbound_peak=1", "quota:vif_inbound_peak"},
        {"", "hw:cpu_cores=3", "hw:cpu_cores"},
        {"", "hw:cpu_cores=-1", "hw:cpu_cores"},
        {"", "pci_passthrough:alias=gpu", "pci_passthrough:alias"},
        {"", "pci_passthrough:alias=gpu:0", "pci_passthrough:alias"},
        {"", "pci_passthrough:alias=a/b:1", "pci_passthrough:alias"},
        {"", "pci_passthrough:alias=a:9,b:8", "pci_passthrough:alias"},
        {"", "hw:tpm_version=1.2 hw:tpm_model=tpm-crb", "hw:tpm_model"},
        {"", "quota:disk_total_iops_sec=1 quota:disk_read_iops_sec=1", "quota:disk_total_iops_sec"},
        {"hw_tpm_version=2.0", "hw:tpm_version=1.2", "hw_tpm_version"},
        {"hw_cpu_max_sockets=4", "hw:cpu_max_sockets=2", "hw_cpu_max_sockets"},
        {"os_secure_boot=required", "", "os_secure_boot"},
        {"hw_firmware_type=uefi hw_machine_type=pc", "os:secure_boot=required", "os:secure_boot"},
        {"hw_machine_type=q35 hw_disk_bus=ide", "", "hw_disk_bus"},
        {"hw_machine_type=pc-q35-7.2,accel=kvm", "", "hw_machine_type"},
        {"architecture=aarch64", "", "architecture"},
        {"hw_maxphysaddr_mode=emulate", "", "hw_maxphysaddr_bits"},
        {"hw_maxphysaddr_mode=emulate", "hw:maxphysaddr_bits=53", "hw:maxphysaddr_bits"},
        {"hw_maxphysaddr_bits=42", "", "hw_maxphysaddr_mode"},
        {"hw_video_ram=64", "", "hw_video_ram"},
        {"os_shutdown_timeout=3601", "", "os_shutdown_timeout"},
    };

    (void)state;
    for (size_t i = 0; i < REST_COUNT(cases); i++)
        if (build(server(cases[i][0], cases[i][1])) != -EINVAL || !strstr(err.text, cases[i][2]))
            fail_msg("%s: %s", cases[i][2], err.text);
    assert_int_equal(
        build(server("os_distro=debian kernel_id= hypervisor_type=QEMU", "hw:mem_encryption=no")), 0);
}

static void uefi__boots_from_no_emulated_scsi(void **state)
{
    Rs__NovaServer *s = server("hw_firmware_type=uefi hw_scsi_model=vmpvscsi hw_cdrom_bus=virtio", "");
    Rs__NovaDisk *disk = add_disk(s, "/dev/sda");

    (void)state;
    disk->bus = "scsi";
    assert_int_equal(build(s), -EINVAL);
    disk->boot_index = -1;
    assert_int_equal(build(s), 0);
    disk->bus = "";
    disk->kind = "iso";
    disk->device_type = "cdrom";
    assert_int_equal(build(s), -EINVAL);
    s->rescue_image = record_new(&arena, &rs__nova_rescue_image__descriptor);
    s->rescue_image->n_properties = parse("hw_rescue_bus=sata", &s->rescue_image->properties);
    assert_int_equal(machine_of_rescue(s, &m, &err), 0);
    s->rescue_image->properties[0]->value = "scsi";
    assert_int_equal(machine_of_rescue(s, &m, &err), -EINVAL);
}

static void machine__chooses_a_topology(void **state)
{
    static const struct {
        const char *image, *specs;
        struct guest_topology topology;
    } cases[] = {
        {"", "hw:cpu_cores=2", {4, 2, 1}},
        {"hw_cpu_cores=4", "hw:cpu_cores=2", {2, 4, 1}},
        {"", "hw:cpu_sockets=1 hw:cpu_threads=2", {1, 4, 2}},
        {"hw_cpu_max_sockets=2", "hw:cpu_max_sockets=4 hw:cpu_max_cores=2", {2, 2, 2}},
    };

    (void)state;
    for (size_t i = 0; i < REST_COUNT(cases); i++) {
        assert_int_equal(build(server(cases[i].image, cases[i].specs)), 0);
        assert_memory_equal(&m.guest.topology, &cases[i].topology, sizeof m.guest.topology);
    }
}

static void machine__of_version_0_stays(void **state)
{
    Rs__NovaServer *s =
        server("hw_tpm_version=2.0 os_type=windows hw_vif_model=e1000", "hw:mem_encryption=true");

    (void)state;
    s->flavor->machine_version = 0;
    s->config_drive = true;
    assert_int_equal(build(s), 0);
    assert_false(m.guest.tpm_version || m.guest.windows || m.guest.rng || m.config_drive_bus);
    assert_string_equal(m.vif_model, "e1000");
    Rs__NovaDisk *disk = add_disk(s, "");
    assert_string_equal(device_name_next(&m, s, disk, RS__NOVA_PART_STATE__NOVA_LEAVING, &arena), "/dev/vdc");
    disk->device = "/dev/vdf";
    assert_int_equal(device_names_at_boot(&m, s, &arena), 0);
    assert_string_equal(s->config_drive_device, "/dev/vdb");
    assert_string_equal(disk->device, "/dev/vdc");
}

static void names__are_counted_by_driver(void **state)
{
    static const char *const names[] = {"/dev/vda", "/dev/vdc", "/dev/vdb",
                                        "/dev/sda", "/dev/sr0", "/dev/vdd"};
    Rs__NovaServer *s = server("", "");

    (void)state;
    add_disk(s, "/dev/vdk");
    add_disk(s, "/dev/xvde1");
    add_disk(s, "/dev/vdb")->bus = "sata";
    add_disk(s, "/dev/hdc")->device_type = "cdrom";
    add_disk(s, "/dev/");
    assert_int_equal(build(s), 0);
    assert_int_equal(device_names_at_boot(&m, s, &arena), 0);
    for (size_t i = 0; i < REST_COUNT(names); i++)
        assert_string_equal(s->disks[i]->device, names[i]);
}

static void add_host(struct mirror *mirror, char *name, char *virt_type, char *cpu_model,
                     const char *features, int address_bits)
{
    Rs__NovaHost host = RS__NOVA_HOST__INIT;

    host.virt_type = virt_type;
    host.cpu_model = cpu_model;
    host.cpu_info = arena_printf(&arena,
                                 "{\"vendor\": \"v\", \"model\": \"%s\", \"features\": [%s], "
                                 "\"maxphysaddr\": {\"bits\": %d}}",
                                 name, features, address_bits);
    struct control_entry entry = {.key = slice_str(arena_printf(&arena, "nova/host/%s", name)),
                                  .value = record_pack(&arena, &host.base),
                                  .mod_revision = 1};
    assert_int_equal(mirror_apply(mirror, &entry, false), 0);
}

static void migration__needs_accelerator_and_cpu(void **state)
{
    Rs__NovaServer *s = server("", "");
    struct mirror mirror;

    (void)state;
    assert_int_equal(mirror_init(&mirror, NULL, NULL, "nova/", nova_kinds, NOVA_KINDS), 0);
    add_host(&mirror, "old", "kvm", "Nehalem", "\"sse\"", 39);
    add_host(&mirror, "new", "kvm", "host-model", "\"avx\", \"sse\"", 46);
    add_host(&mirror, "emulator", "qemu", "", "\"avx\", \"sse\"", 46);
    s->started_on = "new";
    s->cpu_model = "host-model";
    s->virt_type = "qemu";
    assert_null(host_lacks_for_migration(&mirror, "old", s));
    s->virt_type = "kvm";
    assert_non_null(host_lacks_for_migration(&mirror, "emulator", s));
    assert_non_null(host_lacks_for_migration(&mirror, "old", s));
    s->cpu_model = "Nehalem";
    assert_null(host_lacks_for_migration(&mirror, "old", s));
    s->n_image_properties = parse("hw_maxphysaddr_mode=passthrough", &s->image_properties);
    assert_non_null(host_lacks_for_migration(&mirror, "old", s));
    s->started_on = "old";
    assert_null(host_lacks_for_migration(&mirror, "new", s));
    s->cpu_model = "host-passthrough";
    assert_non_null(host_lacks_for_migration(&mirror, "new", s));
    mirror_done(&mirror);
}

static void check_documented(const char *name, const char *values, bool refused)
{
    for (size_t i = 0; i < machine_property_count; i++) {
        const struct property *p = &machine_properties[i];
        if (!(p->image && strcmp(p->image, name) == 0) && !(p->flavor && strcmp(p->flavor, name) == 0))
            continue;
        if (refused ? p->offset != 0 : p->type == PROPERTY_REFUSED || p->type == PROPERTY_OFF)
            fail_msg("%s is in the wrong table", name);
        for (const char *const *word = p->words; word && *word; word++)
            if (!strstr(values, arena_printf(&arena, "`%s`", *word)))
                fail_msg("%s=%s is not documented", name, *word);
        return;
    }
    fail_msg("%s is documented, but unknown", name);
}

static void manual__has_the_table(void **state)
{
    FILE *page = fopen("docs/reference/guest-properties.md", "re");
    char line[1024];
    const char *names = "";
    bool refused = false;

    (void)state;
    assert_non_null(page);
    while (fgets(line, sizeof line, page) && !(refused && line[0] == '#')) {
        refused |= strncmp(line, "## Refused", 10) == 0;
        if (line[0] != '|')
            continue;
        char *values = strchr(strchr(line + 1, '|') + 1, '|');
        *values++ = '\0';
        for (char *rest = line; strsep(&rest, "`") && rest;) {
            const char *name = strsep(&rest, "`");
            check_documented(name, values, refused);
            names = arena_printf(&arena, "%s %s", name, names);
        }
    }
    fclose(page);
    for (size_t i = 0; i < 2 * machine_property_count; i++) {
        const char *name = i % 2 ? machine_properties[i / 2].image : machine_properties[i / 2].flavor;
        if (name && !rest_is_word(names, slice_str(name)))
            fail_msg("%s is not documented", name);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(machine__refuses_by_name),
        cmocka_unit_test(uefi__boots_from_no_emulated_scsi),
        cmocka_unit_test(machine__chooses_a_topology),
        cmocka_unit_test(machine__of_version_0_stays),
        cmocka_unit_test(names__are_counted_by_driver),
        cmocka_unit_test(migration__needs_accelerator_and_cpu),
        cmocka_unit_test(manual__has_the_table),
    };

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_done(&arena);
    return failed;
}
