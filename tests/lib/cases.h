/* tests/lib/cases.h - entries for cmocka's table of cases. Each runs a function as a task in a new fixture, and
 * names the case after that function. */
#ifndef TESTS_LIB_CASES_H
#define TESTS_LIB_CASES_H

#include "tests/lib/test.h"

struct env;
struct row_cluster;
struct disk_cluster;
struct object_cluster;

/* Exactly one of the functions is set. */
struct test_case {
    void (*on_kernel)(struct env *env, void *dir);
    void (*on_rows)(struct row_cluster *c);
    void (*on_disks)(struct disk_cluster *f);
    void (*on_objects)(struct object_cluster *f);
    uint32_t devices, replicas; /* Of the row_cluster. Without 'replicas', each device holds one. */
};
void test_case_run(void **state);

#define TEST_CASE(name, ...)                                                                                 \
    ((struct CMUnitTest){name, test_case_run, NULL, NULL, &(struct test_case){__VA_ARGS__}})
/* On the kernel's env. 'dir' is the path of an empty directory, which is removed afterwards. */
#define KERNEL_CASE(test) TEST_CASE(#test, .on_kernel = (test))
#define ROW_CASE(test, count) TEST_CASE(#test, .on_rows = (test), .devices = (count))
#define NAMED_ROW_CASE(name, test, device_count, replica_count)                                              \
    TEST_CASE(#name, .on_rows = (test), .devices = (device_count), .replicas = (replica_count))
#define DISK_CASE(test) TEST_CASE(#test, .on_disks = (test))
#define OBJECT_CASE(test) TEST_CASE(#test, .on_objects = (test))

#endif
