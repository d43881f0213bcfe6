/* A node whose machine reboots stops only when the cluster can spare it, as 'cluster ok-to-stop' would say.
 * A machine that powers off does not wait, since a UPS may have asked for that. */
#ifndef CMD_NODE_CLOUD_REBOOT_H
#define CMD_NODE_CLOUD_REBOOT_H

#include "admin/services.h"

bool cloud_reboots(const struct cloud *cloud); /* With drives or a control store that others may need. */
/* Until it may stop, or has waited too long. The reboot began at 'asked_at'. */
WAITS void cloud_await_reboot(struct cloud *cloud, int64_t asked_at);

#endif
