/* See cloud_reboot.h. */
#include "cmd/node/cloud_reboot.h"

#include <unistd.h>

#include "base/log.h"
#include "cluster/drives/rebuild.h"
#include "cluster/drives/stop.h"
#include "cmd/node/assembly.h"

#define MACHINE_REBOOTS "/run/ringstack/machine-reboots" /* Made by tools/deb/stopping. */

enum {
    WAIT_S = 600,
    TOTAL_S = 1200, /* With the migrations. systemd forces a reboot after 30 minutes, and guests stop last. */
    STORE_S = 30,   /* Without the control store for so long, this node may be what the reboot is to cure. */
    RETRY_MS = 2000
};

bool cloud_reboots(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;

    return plan->node_count > 1 && (plan->storage || plan->control) && access(MACHINE_REBOOTS, F_OK) == 0;
}

/* -E_CONFLICT: it must not stop. Any other failure: that cannot be found out. */
WAITS static int may_stop(struct cloud *cloud, struct error *err)
{
    struct rebuild_settings settings = {.maintenance_count = 0};
    json_t *besides = NULL;
    int rc = rebuild_settings_read(cloud, &settings);

    if (rc)
        return error_set(err, -E_UNAVAILABLE, "the control store does not answer: %s", error_text(rc));
    if (rebuild_in_maintenance(&settings, cloud->plan->node_id)) /* An operator has decided. */
        return 0;
    rc = stop_check(cloud, cloud->plan->node_id, &besides, err);
    json_decref(besides);
    return rc;
}

void cloud_await_reboot(struct cloud *cloud, int64_t asked_at)
{
    int64_t began = env_now(cloud->env), answered_at = began;
    struct error told = {0};

    do {
        struct error err = {0};

        cloud_stop_takes_longer();
        int rc = may_stop(cloud, &err);
        int64_t now = env_now(cloud->env);
        if (rc == 0 || task_cancelled())
            return;
        if (rc == -E_CONFLICT)
            answered_at = now;
        if (now - began >= WAIT_S * NS_PER_S || now - asked_at >= TOTAL_S * NS_PER_S ||
            now - answered_at >= STORE_S * NS_PER_S) {
            log_warn("cloud.reboots_anyway", "why=\"%s\"", err.text);
            return;
        }
        if (strcmp(err.text, told.text) != 0)
            log_warn("cloud.reboot_waits", "why=\"%s\"", err.text);
        told = err;
    } while (task_sleep(RETRY_MS * NS_PER_MS) == 0);
}
