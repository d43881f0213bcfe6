/* cmd/restore.c - `ringstack cluster restore` and `inspect --adopt`: a new control store for a stopped cluster. */
#include "cmd/restore.h"

#include <unistd.h>

#include "base/config.h"
#include "base/env_kernel.h"
#include "base/log.h"
#include "cluster/cloud.h"
#include "cmd/client.h"
#include "cmd/cluster_form.h"

/* clang-format off */
#define STORE_OPTIONS(r) \
    {"data", CLI_STRING, "DIR", "data directory of the node with the control role (default: data, or as configured)", &(r).data, 0, 0}, \
    {"replace", CLI_BOOL, NULL, "move an existing control store aside", &(r).replace, 0, 0}, \
    {"config", CLI_STRING, "FILE", "node configuration, which tells the kind of store (default: /etc/ringstack/node.conf)", &(r).config_file, 0, 0}, \
    {"etcd", CLI_STRING, "URLS", "members of an external etcd (default: as configured)", &(r).etcd.members, 0, 0}, \
    {"etcd-root", CLI_STRING, "PREFIX", "key prefix in etcd (default: as configured, or /ringstack/)", &(r).etcd.root, 0, 0}, \
    {"etcd-ca", CLI_STRING, "FILE", "CA certificate for etcd (PEM)", &(r).etcd.ca_file, 0, 0}, \
    {"etcd-cert", CLI_STRING, "FILE", "client certificate for etcd (PEM)", &(r).etcd.cert_file, 0, 0}, \
    {"etcd-key", CLI_STRING, "FILE", "private key for --etcd-cert (PEM)", &(r).etcd.key_file, 0, 0}
/* clang-format on */

WAITS static void run_task(struct env *env, void *arg)
{
    struct restore *r = arg;

    r->env = env;
    restore_find_places(r);
    if (r->list) {
        r->rc = restore_list(r);
        return;
    }
    r->rc = r->adopted_count ? 0 : restore_read_backup(r);
    if (r->rc == 0)
        r->rc = restore_prepare(r);
    if (r->rc == 0)
        r->rc = restore_write_store(r);
    if (r->rc == 0)
        restore_print(r);
}

static int require_stopped(struct restore *r)
{
    json_t *answer = NULL;
    int rc = client_ask_local(r->data, "GET", "/cluster/status", NULL, &answer, &r->err);

    json_decref(answer);
    if (rc == -E_UNAVAILABLE)
        return 0;
    return error_set(&r->err, -E_CONFLICT, "a node is running on %.150s; stop the whole cluster first",
                     r->data);
}

static int run(struct restore *r, const struct cli_command *command, const struct cli_list *drives)
{
    struct kernel_options options = {.cpu_threads = 1, .io_threads = 2, .no_uring = true};

    log_set_level(LOG_ERROR);
    r->places = json_object();
    int rc = restore_read_config(r);
    for (uint32_t i = 0; rc == 0 && drives && i < drives->count; i++) {
        if (access(drives->value[i], R_OK) != 0)
            rc = error_set(&r->err, -errno, "--drive %.150s: %s", drives->value[i], strerror(errno));
        json_object_set_new_nocheck(r->places, drives->value[i], json_null());
    }
    if (rc == 0 && !r->list)
        rc = require_stopped(r);
    if (rc == 0 && (rc = kernel_main(&options, run_task, r)) != 0)
        error_set(&r->err, rc, "%s", error_text(rc));
    if (r->moved[0] && access(r->moved, F_OK) == 0)
        printf("the control store that was there before: %s\n", r->moved);
    keyset_done(&r->records);
    json_decref(r->places);
    config_free(r->config);
    return rc || r->rc ? cli_failed(command, &r->err) : 0;
}

int cluster_run_restore(int argc, char **argv)
{
    static struct cli_list drives;
    struct restore r = {0};
    /* clang-format off */
    struct cli_option options[] = {
        {"recovery-key", CLI_STRING, "FILE", "a file with the recovery key, for an automatic backup; '-' is standard input", &r.key_file, 0, 0},
        {"list", CLI_BOOL, NULL, "only list the automatic backups on this machine's drives, or at the target", &r.list, 0, 0},
        {"drive", CLI_LIST, "PATH", "another directory with a control-copy or backups; may be repeated", &drives, 0, 0},
        {"import", CLI_BOOL, NULL, "the backup is of a lost cluster: take its users, keys and records, and keep this cluster's machines and rings", &r.import, 0, 0},
        {"reset-admin", CLI_BOOL, NULL, "give the user admin the password in this cluster's openrc file", &r.reset_admin, 0, 0},
        STORE_OPTIONS(r),
        TARGET_CLI_OPTIONS(r.target),
        CLI_END};
    struct cli_command command = {"ringstack cluster restore",
        "Restore the control store of a stopped cluster from a file, or from an automatic backup on this machine's drives or at a "
        "target: the one named, or else the newest.", "[FILE|NAME]", 0, 1, options};
    /* clang-format on */
    const struct target_options *t = &r.target;
    int count;
    int status = cli_parse(&command, argc, argv, &count);

    if (status >= 0)
        return status;
    r.backup = count ? argv[1] : NULL;
    if (!r.backup && !r.key_file && !r.list)
        return cli_usage(&command, "give the FILE of a backup, or --recovery-key for an automatic one");
    if ((t->endpoint || t->bucket || t->access_key || t->secret_file || t->prefix || t->region ||
         t->ca_file) &&
        !(t->endpoint && t->bucket && t->access_key && t->secret_file))
        return cli_usage(&command, "a target needs --endpoint, --bucket, --access-key and --secret-key-file");
    if (r.key_file && t->secret_file && strcmp(r.key_file, "-") == 0 && strcmp(t->secret_file, "-") == 0)
        return cli_usage(&command, "only one of the keys can come from standard input");
    return run(&r, &command, &drives);
}

int cluster_run_adopt(int argc, char **argv)
{
    struct restore r = {.adopted = argv + 1};
    struct cli_option options[] = {STORE_OPTIONS(r), CLI_END};
    struct cli_command command = {"ringstack inspect --adopt",
                                  "Rebuild the control store of a stopped cluster from its drives. Recovers "
                                  "rings and nodes, but not users or keys.",
                                  "DRIVE...",
                                  1,
                                  PRESENT_DRIVES_MAX,
                                  options};
    int status = cli_parse(&command, argc, argv, &r.adopted_count);

    return status >= 0 ? status : run(&r, &command, NULL);
}
