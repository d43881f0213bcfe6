/* XML of guests: hostile texts stay texts, devices get names and places, and it comes back as it was written. */
#include <expat.h>
#include <stdio.h>
#include <stdlib.h>

#include "compute/server/hypervisor/guest_pci.h"
#include "compute/server/hypervisor/private.h"
#include "tests/lib/test.h"

#define ID "4d8aa443-fd75-4c36-b2cc-878c3e12f1ca"

static struct error err;

/* What is at "domain/devices/disk[2]/target@dev"; elements are counted from 1. Freed by the next call. */
struct search {
    const char *path;
    char        at[512], found[1024];
    struct { char name[32]; int count; } seen[16][32];
    int         depth;
    bool        here;
};

static void on_start(void *ctx, const char *name, const char **a)
{
    struct search *s = ctx;
    int            i = 0;

    while (s->seen[s->depth][i].count && strcmp(s->seen[s->depth][i].name, name) != 0)
        i++;
    assert_true(i < 31);
    snprintf(s->seen[s->depth][i].name, 32, "%s", name);
    int number = ++s->seen[s->depth][i].count;
    snprintf(s->at + strlen(s->at), 64, number > 1 ? "/%s[%d]" : "/%s", name, number);
    memset(s->seen[++s->depth], 0, sizeof s->seen[0]);
    size_t size = strlen(s->at);
    s->here = strcmp(s->path, s->at) == 0;
    if (s->here)
        strcpy(s->found, "");
    for (; a[0]; a += 2)
        if (strncmp(s->path, s->at, size) == 0 && s->path[size] == '@' && strcmp(s->path + size + 1, a[0]) == 0)
            snprintf(s->found, sizeof s->found, "%s", a[1]);
}

static void on_end(void *ctx, const char *name)
{
    struct search *s = ctx;

    (void)name;
    *strrchr(s->at, '/') = '\0';
    s->depth--;
    s->here = false;
}

static void on_text(void *ctx, const char *text, int size)
{
    struct search *s = ctx;
    if (s->here)
        strncat(s->found, text, (size_t)size);
}

static const char *find(const struct text *xml, const char *path)
{
    static struct search s;
    XML_Parser           parser = XML_ParserCreate("UTF-8");

    memset(&s, 0, sizeof s);
    s.path = path;
    snprintf(s.found, sizeof s.found, "(none)");
    XML_SetUserData(parser, &s);
    XML_SetElementHandler(parser, on_start, on_end);
    XML_SetCharacterDataHandler(parser, on_text);
    if (XML_Parse(parser, xml->data, (int)xml->size, 1) != XML_STATUS_OK)
        fail_msg("%s in %.*s", XML_ErrorString(XML_GetErrorCode(parser)), (int)xml->size, xml->data);
    XML_ParserFree(parser);
    return s.found;
}

static struct text write_guest(const struct guest *guest, const char *virt_type, int want)
{
    static struct hypervisor h;
    struct text              xml = { .limit = HYPERVISOR_XML_MAX };

    h.virt_type = virt_type;
    h.address_width = (struct address_width) { .cpu = 46, .iommu = 39 };
    err.text[0] = '\0';
    assert_int_equal(guest_write(&h, guest, &xml, &err), want);
    return xml;
}

static void write__has_what_was_asked(void **state)
{
    const struct guest_disk disks[] = {
        { .export_name = "e-one", .serial = "s-one", .boot = 1 }, { .file = "/x/drive", .read_only = true },
        { .export_name = "e-two", .bus = "scsi", .device = "/dev/sdb", .limits = { .iops.total = 100, .bytes.total = 5000 } }, { .export_name = "e-cd", .cdrom = true, .device = "vda" },
    };
    const struct guest_nic nic = { .tap = "rs0", .mac = "fa:16:3e:00:00:01", .mtu = 1450 };
    const struct guest     guest = { .id = ID, .name = "web", .vcpus = 2, .memory_mib = 512, .disks = disks, .disk_count = 4, .nics = &nic, .nic_count = 1, .agent = true };
    struct text            xml = write_guest(&guest, "qemu", 0);

    (void)state;
    assert_string_equal(find(&xml, "/domain@type"), "qemu");
    assert_string_equal(find(&xml, "/domain/uuid"), ID);
    assert_string_equal(find(&xml, "/domain/title"), "web");
    assert_string_equal(find(&xml, "/domain/memory"), "512");
    assert_string_equal(find(&xml, "/domain/features/tcg/tb-cache"), "32");
    /* Disks with a name of their own are first. A name that another has goes to the first. */
    assert_string_equal(find(&xml, "/domain/devices/disk/target@dev"), "sdb");
    assert_string_equal(find(&xml, "/domain/devices/disk/iotune/total_iops_sec"), "100");
    assert_string_equal(find(&xml, "/domain/devices/disk[2]@device"), "cdrom");
    assert_string_equal(find(&xml, "/domain/devices/disk[2]/target@bus"), "scsi");
    assert_string_equal(find(&xml, "/domain/devices/disk[3]/source@name"), "e-one");
    assert_string_equal(find(&xml, "/domain/devices/disk[3]/source/host@socket"), GUEST_NBD);
    assert_string_equal(find(&xml, "/domain/devices/disk[3]/target@dev"), "vdb");
    assert_string_equal(find(&xml, "/domain/devices/disk[3]/serial"), "s-one");
    assert_string_equal(find(&xml, "/domain/devices/disk[3]/driver@error_policy"), "stop");
    assert_string_equal(find(&xml, "/domain/devices/disk[3]/geometry@heads"), "16");   /* So that nothing is read to guess it. */
    assert_string_equal(find(&xml, "/domain/devices/disk[3]/boot@order"), "1");
    assert_string_equal(find(&xml, "/domain/devices/disk[4]/source@file"), GUEST_DRIVES ID ".1");
    assert_string_equal(find(&xml, "/domain/devices/interface/target@managed"), "no");
    assert_string_equal(find(&xml, "/domain/devices/interface/mtu@size"), "1450");
    assert_string_equal(find(&xml, "/domain/devices/channel/target@name"), "org.qemu.guest_agent.0");
    assert_string_equal(find(&xml, "/domain/devices/rng@model"), "(none)");

    struct guest_view view;
    assert_int_equal(guest_read(text_slice(&xml), &view, &err), 0);
    assert_int_equal(view.disk_count, 4);
    assert_true(view.scsi);
    assert_string_equal(view.disk[2].alias, "ua-e-one");
    assert_string_equal(view.disk[2].device, "vdb");
    assert_string_equal(view.nic[0].mac, nic.mac);
    assert_string_equal(view.nic[0].tap, "rs0");
    text_done(&xml);
}

static void write__gives_new_guests_an_io_thread_and_no_write_cache(void **state)
{
    const struct guest_disk disks[] = { { .export_name = "a" }, { .export_name = "b", .bus = "sata" } };

    (void)state;
    for (int legacy = 0; legacy < 2; legacy++) {
        const struct guest guest = { .id = ID, .vcpus = 1, .memory_mib = 64, .disks = disks, .disk_count = 2, .legacy = legacy };
        const char        *thread = legacy ? "(none)" : "1", *cache = legacy ? "none" : "directsync";
        struct text        xml = write_guest(&guest, "kvm", 0), plugged = { .limit = HYPERVISOR_XML_MAX };
        struct guest_view  view;

        assert_string_equal(find(&xml, "/domain/iothreads"), thread);
        assert_string_equal(find(&xml, "/domain/devices/disk/driver@iothread"), thread);
        assert_string_equal(find(&xml, "/domain/devices/disk/driver@cache"), cache);
        assert_string_equal(find(&xml, "/domain/devices/disk[2]/driver@iothread"), "(none)");
        assert_string_equal(find(&xml, "/domain/devices/disk[2]/driver@cache"), cache);
        /* A disk that is hot-plugged follows the guest as it runs. */
        assert_int_equal(guest_read(text_slice(&xml), &view, &err), 0);
        assert_int_equal(guest_write_disk(&disks[0], &view, "vdc", NULL, &plugged, &err), 0);
        assert_string_equal(find(&plugged, "/disk/driver@iothread"), thread);
        assert_string_equal(find(&plugged, "/disk/driver@cache"), cache);
        text_done(&plugged);
        text_done(&xml);
    }
}

static void read__finds_pci_functions_by_their_address_on_the_host(void **state)
{
    char              *addresses[] = { "0000:af:00.0", "0000:af:00.1" };
    const struct guest guest = { .id = ID, .vcpus = 1, .memory_mib = 64, .pci = addresses, .pci_count = 1 };
    struct text        xml = write_guest(&guest, "kvm", 0);
    bool               has;

    (void)state;
    for (size_t count = 1; count <= 2; count++) {
        assert_int_equal(guest_xml_has_pci(text_slice(&xml), addresses, count, &has), 0);
        assert_int_equal(has, count == 1);
    }
    assert_int_equal(guest_xml_has_pci(SLICE("<hostdev><source/><address bus='0xaf'/></hostdev>"), addresses, 1, &has), 0);
    assert_false(has);
    assert_int_equal(guest_xml_has_pci(SLICE("<domain>"), addresses, 1, &has), -E_SYNTAX);
    text_done(&xml);
}

static void write__gives_devices_the_address_width_of_the_host(void **state)
{
    char *address = "0000:af:00.0";
    const struct { struct guest guest; const char *bits; } cases[] = {
        { { .id = ID, .pci = &address, .pci_count = 1 }, "39" },
        { { .id = ID, .address_mode = "passthrough" }, "46" },
        { { .id = ID, .address_mode = "emulate", .address_bits = 42 }, "42" },
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct text xml = write_guest(&cases[i].guest, "kvm", 0);
        assert_string_equal(find(&xml, "/domain/cpu/maxphysaddr@bits"), cases[i].bits);
        text_done(&xml);
    }
    assert_int_equal(address_width_of_guest((struct address_width) { .cpu = 46 }, &cases[0].guest), 46);
    assert_int_equal(address_width_of_guest((struct address_width) { .cpu = 46 }, &(struct guest) { 0 }), 0);
    write_guest(&(struct guest) { .id = ID, .address_bits = 47 }, "kvm", -EINVAL);
}

static void write__escapes_everything(void **state)
{
    static const char       evil[] = "'/><x a=\"&lt;\" b='>]]>\n\x01\xef\xbf\xbf%#%s";
    const struct guest_disk disk = { .export_name = evil, .serial = evil, .device = evil };
    const struct guest_nic  nic = { .tap = evil, .mac = evil, .model = evil };
    const struct guest      guest = { .id = evil, .name = evil, .vcpus = 1, .memory_mib = 1, .machine = evil, .cpu = evil, .vnc_keymap = evil, .disks = &disk, .disk_count = 1,
                                      .nics = &nic, .nic_count = 1 };
    static const char       *const places[] = { "/domain/name", "/domain/title", "/domain/os/type@machine", "/domain/cpu/model", "/domain/devices/disk/source@name",
                                         "/domain/devices/disk/serial", "/domain/devices/interface/mac@address", "/domain/devices/interface/target@dev",
                                         "/domain/devices/interface/model@type", "/domain/devices/graphics@keymap" };
    struct text              xml = write_guest(&guest, "qemu", 0);

    (void)state;
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++)
        assert_string_equal(find(&xml, places[i]), "'/><x a=\"&lt;\" b='>]]>??" "?%#%s");
    assert_string_equal(find(&xml, "/domain/devices/disk/target@dev"), "vda");
    text_done(&xml);
}

static void write__refuses_what_it_cannot(void **state)
{
    struct guest_disk disks[GUEST_DISKS_MAX + 1] = { { .export_name = "a", .bus = "floppy" } };
    struct guest      guest = { .id = ID, .vcpus = 1, .memory_mib = 64, .disks = disks, .disk_count = 1 };
    struct text       xml = write_guest(&guest, "qemu", -EINVAL);

    (void)state;
    text_done(&xml);
    guest.disk_count = GUEST_DISKS_MAX + 1;
    xml = write_guest(&guest, "qemu", -E_LIMIT);
    text_done(&xml);
    for (int i = 0; i <= GUEST_DISKS_MAX; i++)
        disks[i] = (struct guest_disk) { .export_name = "a" };
    guest.disk_count = GUEST_DISKS_MAX;
    xml = write_guest(&guest, "kvm", 0);
    assert_string_equal(find(&xml, "/domain/devices/disk[32]/target@dev"), "vdaf");
    assert_string_equal(find(&xml, "/domain/cpu@mode"), "host-model");
    text_done(&xml);
    guest.firmware = "coreboot";
    xml = write_guest(&guest, "qemu", -EINVAL);
    text_done(&xml);
}

static void alias__is_what_libvirt_takes(void **state)
{
    char alias[HYPERVISOR_NAME_MAX], key[200];

    (void)state;
    guest_alias("FA:16:3e:00:00:01", alias);
    assert_string_equal(alias, "ua-fa163e000001");
    guest_alias("a/b c", alias);
    assert_string_equal(alias, "ua-a_b_c");
    memset(key, 'k', sizeof key - 1);
    key[sizeof key - 1] = '\0';
    guest_alias(key, alias);
    assert_int_equal(strlen(alias), HYPERVISOR_NAME_MAX - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(write__has_what_was_asked), cmocka_unit_test(read__finds_pci_functions_by_their_address_on_the_host),
        cmocka_unit_test(write__gives_devices_the_address_width_of_the_host),
        cmocka_unit_test(write__escapes_everything), cmocka_unit_test(write__refuses_what_it_cannot),
        cmocka_unit_test(write__gives_new_guests_an_io_thread_and_no_write_cache), cmocka_unit_test(alias__is_what_libvirt_takes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
