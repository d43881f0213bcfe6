/* Goal: every kind of block device leads to the disks below it, with the model and the serial number of their labels.
 * Method: a directory laid out as sysfs is. */
#include "tests/lib/test.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "cluster/drive_detect.h"
#include "cluster/physical_disks.h"
#include "tests/lib/tree.h"

static char top[] = "/tmp/physical_disks_test.XXXXXX";

/* Below 'top', with its parents made. Valid until the next call. */
static const char *place(const char *name)
{
    static char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", top, name);
    for (char *slash = path + sizeof top; (slash = strchr(slash, '/')); *slash++ = '/') {
        *slash = '\0';
        mkdir(path, 0700);
    }
    return path;
}

static void put_bytes(const char *name, const char *bytes, size_t size)
{
    FILE *file = fopen(place(name), "we");

    assert_non_null(file);
    fwrite(bytes, 1, size, file);
    fclose(file);
}
#define put(name, literal) put_bytes(name, literal, sizeof(literal) - 1)

static void link_to(const char *name, const char *device)
{
    char target[PATH_MAX];

    snprintf(target, sizeof target, "%s/%s", top, device);
    assert_int_equal(symlink(target, place(name)), 0);
}

static void expect(const char *device, const char *wanted)
{
    static struct physical_disks found;
    char text[1024] = "";

    physical_disks_of_block(top, place(device), &found);
    for (const struct physical_disk *disk = found.disk; disk < found.disk + found.count; disk++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "[%.72s|%.72s|%.72s]", disk->device,
                 disk->model, disk->serial);
    assert_string_equal(text, wanted);
}

#define SATA "[/dev/sdc|HD16000-2KK103|ZL2ATA01]"
#define SAS "[/dev/sdd|EXAMPLE SAS8000|7SAS0001]"
#define NVME "[/dev/nvme0n1|Example NVMe 4TB|S6NVME01]"

static int make_disks(void **state)
{
    (void)state;
    put("d/sdc/device/vendor", "ATA     \n");
    put("d/sdc/device/model", "HD16000-2KK103  \n");
    put("d/sdc/device/vpd_pg80", "\0\x80\0\x14            ZL2ATA01");
    put("d/sdc/sdc1/partition", "1\n");
    put("d/sdc/sdc2/partition", "2\n");
    put("d/sdd/device/vendor", "EXAMPLE \n");
    put("d/sdd/device/model", "SAS8000\n");
    put("d/sdd/device/vpd_pg80", "\0\x80\0\x0a"
                                 "7SAS0001\0\0");
    put("d/nvme0n1/device/model", "Example NVMe 4TB      \n");
    put("d/nvme0n1/device/serial", "S6NVME01    \n");
    put("d/nvme0n1/nvme0n1p3/partition", "3\n");
    put("d/vdb/device/vendor", "0x1af4\n");
    put("d/vdb/serial", "vol\033[2J\n7\xff");
    return 0;
}

static void disks_and_partitions(void **state)
{
    (void)state;
    expect("d/sdc/sdc1", SATA);
    expect("d/sdd", SAS);
    expect("d/nvme0n1/nvme0n1p3", NVME);
    expect("d/vdb", "[/dev/vdb||vol?[2J?7?]");
    expect("d/none", "");
}

static void stacks__name_each_disk_once(void **state)
{
    (void)state;
    link_to("d/md0/slaves/sdd", "d/sdd");
    link_to("d/md0/slaves/sdc1", "d/sdc/sdc1");
    link_to("d/dm-0/slaves/md0", "d/md0");
    link_to("d/dm-1/slaves/dm-0", "d/dm-0");
    link_to("d/dm-1/slaves/sdc2", "d/sdc/sdc2");
    expect("d/dm-1", SATA SAS);
    link_to("d/circle/slaves/a", "d/circle");
    link_to("d/circle/slaves/b", "d/circle");
    expect("d/circle", "");
}

static void btrfs__has_all_its_members(void **state)
{
    (void)state;
    put("d/sde/device/model", "E\n");
    put("d/sdf/device/model", "F\n");
    link_to("fs/btrfs/1234/devices/sde", "d/sde");
    link_to("fs/btrfs/1234/devices/sdf", "d/sdf");
    expect("d/sdf", "[/dev/sde|E|][/dev/sdf|F|]");
}

static void loop__leads_to_the_disk_of_its_file(void **state)
{
    dev_t device = drive_block_device(top);
    char text[PATH_MAX];

    (void)state;
    put("d/loop0/loop/backing_file", "/nowhere (deleted)\n");
    expect("d/loop0", "[/dev/loop0||]");
    snprintf(text, sizeof text, "dev/block/%u:%u", major(device), minor(device));
    link_to(text, "d/sdd");
    snprintf(text, sizeof text, "%s\n", top);
    put_bytes("d/loop0/loop/backing_file", text, strlen(text));
    expect("d/loop0", device ? SAS : "[/dev/loop0||]"); /* /tmp may be in memory. */
}

static void a_disk__is_found_under_another_name(void **state)
{
    struct physical_disk disk;

    (void)state;
    link_to("block/sdx", "d/sdc");
    put("block/sdy/device/model", "without an ID\n");
    assert_true(physical_disk_find(top, "ZL2ATA01", &disk));
    assert_string_equal(disk.device, "/dev/sdx");
    assert_true(disk.ata);
    assert_false(physical_disk_find(top, "7SAS0001", &disk));
    assert_false(physical_disk_find(top, "", &disk));
}

static void a_logical_disk__has_its_controller(void **state)
{
    struct physical_disk disk;

    (void)state;
    put("pci/12:1:0:0/serial", "600508B1\n");
    put("class/scsi_host/host12/proc_name", "smartpqi\n");
    link_to("block/sdr/device", "pci/12:1:0:0");
    assert_true(physical_disk_find(top, "600508B1", &disk));
    assert_true(disk.host.known && disk.host.number == 12 && disk.host.raid == RAID_CCISS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(disks_and_partitions),
        cmocka_unit_test(stacks__name_each_disk_once),
        cmocka_unit_test(btrfs__has_all_its_members),
        cmocka_unit_test(loop__leads_to_the_disk_of_its_file),
        cmocka_unit_test(a_disk__is_found_under_another_name),
        cmocka_unit_test(a_logical_disk__has_its_controller),
    };

    if (!mkdtemp(top))
        return 1;
    int failed = cmocka_run_group_tests(tests, make_disks, NULL);
    test_remove_tree(top);
    return failed;
}
