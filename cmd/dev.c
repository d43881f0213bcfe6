/* cmd/dev.c - `ringstack dev`: a whole cloud in one process. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"
#include "cluster/dev_plan.h"
#include "cmd/node/cloud_https.h"
#include "cmd/node/cloud_data.h"
#include "cmd/node/cloud_events.h"
#include "cmd/node/cloud_preset.h"
#include "cmd/node/cloud_recovery.h"
#include "cmd/cluster/cluster_classes.h"
#include "cmd/commands.h"
#include "cmd/dev_storage.h"
#include "cmd/settings.h"
#include "compute/server/architecture.h"

static struct dev_storage storage;

/* Makes 'path' (one level) and takes the lock that keeps a second process out. */
static int take_directory(const char *path)
{
    char lock[ENV_PATH_MAX];

    bool created = mkdir(path, 0700) == 0;
    if (!created && errno != EEXIST) {
        fprintf(stderr, "ringstack dev: cannot make %s: %s; name another directory with --data\n", path, strerror(errno));
        return -1;
    }
    if (!data_check_access("ringstack dev", path))
        return -1;
    data_share_directory(path, created);
    if ((size_t)snprintf(lock, sizeof lock, "%s/lock", path) >= sizeof lock) {
        fprintf(stderr, "ringstack dev: the name of the data directory is too long\n");
        return -1;
    }
    int fd = open(lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        fprintf(stderr, "ringstack dev: cannot open %s: %s\n", lock, strerror(errno));
        return -1;
    }
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        fprintf(stderr, "ringstack dev: %s is in use by another process; stop it, or name another directory with --data\n", path);
        close(fd);
        return -1;
    }
    return fd;   /* Held until the process ends. */
}

WAITS static int settle_storage(struct cloud *cloud, struct error *err)
{
    int rc = dev_storage_settle(cloud, &storage, err);

    return rc ? rc : cloud_recovery_key_file(cloud, err);
}

int cmd_dev(int argc, char **argv)
{
    struct cloud_plan *plan = &settings_plan;
    const char *password = getenv("RINGSTACK_ADMIN_PASSWORD");
    static struct cli_list webhooks;
    char        log[ENV_PATH_MAX];
    bool               plain_http = false;
    struct cli_option options[] = {
        { "drives", CLI_U64, "N", "number of drives, as directories in the data directory (default: as before, or 6); drives added later also need 'ringstack ring add'", &storage.drives, 1, DEV_DRIVES_MAX },
        { "drive", CLI_LIST, "PATH", "mount point of a drive, empty at first, instead of --drives; may be repeated", &storage.mounts, 0, 0 },
        { "drive-class", CLI_LIST, "[PATH=]CLASS", DRIVE_CLASS_HELP, &storage.drive_classes, 0, 0 },
        { "policy", CLI_STRING, "NAME", "storage policy of new buckets: replicated-R or ec-K-M (default: as before, or replicated-3; replicated-1 below three drives)", &storage.policy, 0, 0 },
        { "admin-password", CLI_STRING, "PW", "admin password, set at the first start (default: $RINGSTACK_ADMIN_PASSWORD, else random)", &password, 0, 0 },
        { "s3-class", CLI_LIST, "CLASS=POLICY", "map an S3 storage class to a storage policy; may be repeated", &storage.classes, 0, 0 },
        { "webhook", CLI_LIST, "NAME=URL", "target for S3 bucket notifications, optionally followed by token-file=FILE, ca=FILE, backlog=N and projects=IDS; may be repeated", &webhooks, 0, 0 },
        { "compute", CLI_BOOL, NULL, "run servers on this machine if possible (default: yes on x86-64; --no-compute)", &plan->compute, 0, 0 },
        { "private-network", CLI_BOOL, NULL, "give a new cloud the network 'private' and a router (default: yes; --no-private-network)", &plan->private_network, 0, 0 },
        { "nat", CLI_BOOL, NULL, "give guests outbound NAT and DNS through this machine; undone on exit", &plan->nat, 0, 0 },
        { "plain-http", CLI_BOOL, NULL, "with --listen: serve other machines without TLS, from now on (default: HTTPS, with a CA of its own)", &plain_http, 0, 0 },
        { "log-to-file", CLI_BOOL, NULL, "log to " DATA_LOG " in the data directory; stderr then gets only warnings and errors", &plan->log_to_file, 0, 0 },
        CLI_END
    };
    struct cli_command command = { "ringstack dev", "Run a complete cloud in one process on this machine.", NULL, 0, 0, options };
    struct error       err;
    struct policy      policy;

    plan->compute = COMPUTE_SUPPORTED;
    plan->private_network = plan->sudo_user = plan->credentials = true;
    int status = settings_parse(&command, true, argc, argv);
    if (status >= 0)
        return status;
    if (!COMPUTE_SUPPORTED && (plan->compute || plan->nat))
        return cli_usage(&command, COMPUTE_UNSUPPORTED_WHY "; leave out --%s", plan->compute ? "compute" : "nat");
    if (plain_http && plan->tls_cert)
        return cli_usage(&command, "--plain-http cannot be combined with --tls-cert");
    if (plan->nat && !plan->compute)
        return cli_usage(&command, "--nat cannot be combined with --no-compute");
    if (storage.drives && storage.mounts.count)
        return cli_usage(&command, "--drives cannot be combined with --drive");
    if (storage.policy && policy_parse(storage.policy, 0, &policy, &err) != 0)
        return cli_usage(&command, "--policy %s: %s", storage.policy, err.text);
    for (uint32_t i = 0; i < webhooks.count; i++)
        if (cloud_add_webhook(plan, webhooks.value[i], &err) != 0)
            return cli_usage(&command, "%s", err.text);
    if (cloud_preset_read(plan, &err) != 0)
        return cli_usage(&command, "%s", err.text);

    if (plain_http)
        cloud_https_allow_plain();
    umask(077);
    if (take_directory(plan->data) < 0)
        return 1;
    snprintf(log, sizeof log, "%s/" DATA_LOG, plan->data);
    if (plan->log_to_file && (status = log_to_file(log)) != 0) {
        fprintf(stderr, "ringstack dev: cannot open %s: %s; remove it, or give --no-log-to-file\n", log, strerror(-status));
        return 1;
    }
    plan->node_id = plan->control_node = 1;
    plan->control = plan->storage = plan->proxy = true;
    plan->compute_if_possible = !plan->nat;
    plan->nodes[plan->node_count++] = (struct cloud_node) { .id = 1 };
    plan->admin_password = password && *password ? password : NULL;
    return cloud_run(plan, &(struct cloud_hooks) { .complete_plan = settle_storage, .announce = dev_storage_announce });
}
