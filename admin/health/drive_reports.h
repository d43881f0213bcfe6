/* admin/health/drive_reports.h - the reports of all drives, and the names that people get from them.
 *
 * The reports are in the control store, so they outlive a drive's disk and its machine. On the control loop. */
#ifndef ADMIN_HEALTH_DRIVE_REPORTS_H
#define ADMIN_HEALTH_DRIVE_REPORTS_H

#include "admin/health/drive_report.h"
#include "base/text.h"

struct cloud;
struct cloud_device;

#define DRIVE_REPORT_PREFIX "drive-report/"
enum { DRIVE_NAME_MAX = 640 };

int drive_reports_follow(struct cloud *cloud);
void drive_reports_done(struct cloud *cloud);
/* Takes a report in its stored form. */
void drive_reports_put(struct cloud *cloud, uint16_t drive, const json_t *stored);
/* Until the next wait. Empty if the drive has none. */
const struct drive_report *drive_reports_get(const struct cloud *cloud, uint16_t drive);

/* "drive 3 (/srv/drive0 on node 2, machine rack1: /dev/sdc, MODEL, serial NUMBER)". Names 'disk' alone, or with NULL
 * the first few. Returns 'name'. */
const char *drive_name(struct cloud *cloud, const struct cloud_device *drive,
                       const struct reported_disk *disk, char name[DRIVE_NAME_MAX]);
/* "a disk (/dev/bus/0 -d megaraid,4, MODEL, serial NUMBER) on the RAID controller of drive 3 (/srv/drive0 on ...)" */
void raid_member_name(struct cloud *cloud, const struct cloud_device *drive,
                      const struct reported_disk *member, char name[DRIVE_NAME_MAX]);
/* Adds the machine, the disks and the errors to a drive's entry of `cluster status`. */
void drive_reports_describe(struct cloud *cloud, const struct cloud_device *drive, json_t *entry);
void drive_reports_metrics(struct cloud *cloud, struct text *text);
/* Adds name="value", escaped for Prometheus. 'name' begins with the comma or brace before it. */
void metric_add_label(struct text *text, const char *name, const char *value);

#endif
