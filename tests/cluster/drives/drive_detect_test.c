/* Goal: a drive's class is that of the physical disks below it. Method: a directory laid out as sysfs is. */
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/drive_detect.h"

static char top[] = "/tmp/drive_detect_test.XXXXXX";

/* Below 'top', with its parents made. Valid until the next call. */
static const char *place(const char *device, const char *name)
{
    static char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/%s/%s", top, device, name);
    for (char *slash = path + sizeof top; (slash = strchr(slash, '/')); *slash++ = '/') {
        *slash = '\0';
        mkdir(path, 0700);
    }
    return path;
}

static void put(const char *device, const char *name, int value)
{
    FILE *file = fopen(place(device, name), "we");

    assert_non_null(file);
    fprintf(file, "%d\n", value);
    fclose(file);
}

static const char *class_of(const char *device)
{
    return drive_detect_blocking(place(device, ""));
}

static void disks_partitions_and_stacks(void **state)
{
    (void)state;
    put("ata/sda", "queue/rotational", 1);
    put("nvme/n1", "queue/rotational", 0);
    put("nvme/n1/p2", "partition", 2);
    assert_string_equal(class_of("ata/sda"), "hdd");
    assert_string_equal(class_of("nvme/n1/p2"), "ssd");
    assert_int_equal(symlink("../../../../nvme/n1/p2", place("virtual/block/md0", "slaves/p2")), 0);
    assert_int_equal(symlink("../../md0", place("virtual/block/dm-0", "slaves/md0")), 0);
    assert_string_equal(class_of("virtual/block/dm-0"), "ssd");
    assert_int_equal(symlink("../../../../ata/sda", place("virtual/block/md0", "slaves/sda")), 0);
    assert_string_equal(class_of("virtual/block/dm-0"), "hdd");
}

static void virtual_disks__have_no_class(void **state)
{
    (void)state;
    put("virtual/block/loop0", "queue/rotational", 0);
    put("virtio1/block/vda", "queue/rotational", 1);
    assert_int_equal(symlink("..", place("circle", "slaves/itself")), 0);
    assert_string_equal(class_of("virtual/block/loop0"), "");
    assert_string_equal(class_of("virtio1/block/vda"), "");
    assert_string_equal(class_of("circle"), "");
    assert_string_equal(class_of("silent"), "");
}

static void put_uuid(const char *device, const char *uuid)
{
    FILE *file = fopen(place(device, "dm/uuid"), "we");

    assert_non_null(file);
    fputs(uuid, file);
    fclose(file);
}

static void encryption__is_found_below_other_layers(void **state)
{
    (void)state;
    put_uuid("luks", "CRYPT-LUKS2-0123-luks\n");
    put_uuid("volume", "LVM-0123\n");
    assert_true(drive_is_encrypted_blocking(place("luks", "")));
    assert_false(drive_is_encrypted_blocking(place("volume", "")));
    assert_int_equal(symlink("../../luks", place("volume", "slaves/luks")), 0);
    assert_true(drive_is_encrypted_blocking(place("volume", "")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(disks_partitions_and_stacks),
        cmocka_unit_test(virtual_disks__have_no_class),
        cmocka_unit_test(encryption__is_found_below_other_layers),
    };

    if (!mkdtemp(top))
        return 1;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    test_remove_tree(top);
    return failed;
}
