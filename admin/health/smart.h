/* admin/health/smart.h - what a disk says of its own health, as `smartctl --json` reports it for ATA, SAS and NVMe. */
#ifndef ADMIN_HEALTH_SMART_H
#define ADMIN_HEALTH_SMART_H

#include "base/slice.h"
#include "cluster/physical_disks.h"

enum { SMART_OUTPUT_MAX = 1024 * 1024 };
/* smartctl is to exit with 3 for a disk that sleeps, since its default of 2 also means a failure. */
#define SMART_IF_ASLEEP "standby,3"
/* Two of the reasons in smart_status.failing. Reports store them. */
#define SMART_LAST_TEST_FAILED "its last self-test failed"
#define SMART_EARLIER_TEST_FAILED "a self-test failed, and no long one has passed since"

struct smart_status {
    bool known;
    bool hot;                    /* The disk is outside its range of temperatures. */
    char failing[DISK_TEXT_MAX]; /* Why the disk is about to fail; "": it does not say so. */
    uint32_t wear_percent;       /* Of an SSD's rated endurance. May be over 100. */
    uint32_t unreadable;         /* Sectors that cannot be read, or reads that could not be corrected. */
    uint32_t reallocated;        /* Sectors. */
};

struct smart_reading {
    struct smart_status status; /* Not known if the disk sleeps, has no SMART, or could not be opened. */
    bool has_counts;            /* False if only the overall assessment could be read. */
    bool unreachable;           /* smartctl could not open or identify the disk. */
    bool asleep;
    bool tests_overflow; /* The log of self-tests is full, and has no long test that passed. */
    enum raid_kind raid; /* The disk is a logical disk of such a controller. */
    char model[DISK_TEXT_MAX], serial[DISK_TEXT_MAX];
};

/* Any output is accepted. What is missing or malformed stays zero. */
struct smart_reading smart_parse(struct slice output);

#endif
