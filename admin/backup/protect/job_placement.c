/* admin/backup/protect/job_placement.c - see job_placement.h. */
#include "admin/backup/protect/job_placement.h"

#include "admin/services.h"
#include "proxy/block/api/backups.h"
#include "proxy/backup/target/target.h"

bool bucket_job_may_run_here(const struct cloud *cloud, const char *target, bool has_failed)
{
    const Rs__Target *record = target_find(cloud->services->targets, target);

    return cinder_leads_backups(cloud->services->cinder) || (record && !record->bytes_per_s && !has_failed);
}
