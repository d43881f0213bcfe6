/* admin/health/raid_survey.h - one round of asking the disks behind a node's RAID controllers. */
#ifndef ADMIN_HEALTH_RAID_SURVEY_H
#define ADMIN_HEALTH_RAID_SURVEY_H

#include "admin/health/drive_report.h"
#include "admin/health/smartctl.h"

struct raid_survey;

struct raid_survey *raid_survey_new(void); /* NULL: no memory. */
void raid_survey_free(struct raid_survey *survey);
/* For each of the node's drives, before the run. The survey keeps no pointer to the report. */
void raid_survey_add_drive(struct raid_survey *survey, const struct drive_report *report);
/* What smartctl cannot find or ask is a result, and no failure. -ECANCELED. */
WAITS int raid_survey_run(struct raid_survey *survey, struct smartctl *smartctl);
/* Gives the report the members of its logical disks' controllers. -ENOMEM. */
int raid_survey_update_drive(const struct raid_survey *survey, struct drive_report *report);

#endif
