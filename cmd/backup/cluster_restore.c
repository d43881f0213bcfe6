/* cmd/backup/cluster_restore.c - `ringstack cluster restore` and `inspect --adopt`: a new control store for a stopped cluster. */
#include "cmd/backup/cluster_restore.h"

#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/config.h"
#include "base/env_kernel.h"
#include "base/log.h"
#include "base/record.h"
#include "admin/api/target_calls.h"
#include "admin/backup/control/reconcile.h"
#include "cluster/cloud.h"
#include "cmd/client.h"
#include "cmd/cluster_form.h"
#include "cmd/backup/recovery_key_file.h"
#include "proto/identity.pb-c.h"

#define USERS "identity/user/"

enum { NAMES_SHOWN = 50 };

/* clang-format off */
#define STORE_OPTIONS(r) \
    {"data", CLI_STRING, "DIR", "data directory of the node with the control role (default: data, or as configured)", &(r).data, 0, 0}, \
    {"replace", CLI_BOOL, NULL, "move an existing control store aside", &(r).replace, 0, 0}, \
    {"config", CLI_STRING, "FILE", "node configuration, which tells the kind of store (default: /etc/ringstack/node.conf)", &(r).config_file, 0, 0}, \
    {"etcd", CLI_STRING, "URLS", "members of an external etcd (default: as configured)", &(r).etcd.members, 0, 0},  \
    {"etcd-root", CLI_STRING, "PREFIX", "key prefix in etcd (default: as configured, or /ringstack/)", &(r).etcd.root, 0, 0}, \
    {"etcd-ca", CLI_STRING, "FILE", "CA certificate for etcd (PEM)", &(r).etcd.ca_file, 0, 0}, \
    {"etcd-cert", CLI_STRING, "FILE", "client certificate for etcd (PEM)", &(r).etcd.cert_file, 0, 0}, \
    {"etcd-key", CLI_STRING, "FILE", "private key for --etcd-cert (PEM)", &(r).etcd.key_file, 0, 0}
/* clang-format on */

/* --- Printing. --- */

PRINTF_LIKE(1, 2) static void print_notice(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vfprintf(stdout, format, arguments);
    va_end(arguments);
    fputc('\n', stdout);
}

PRINTF_LIKE(1, 2) static void print_warning(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
}

static void print_alerts(const struct keyset *records)
{
    if (keyset_find(records, SLICE(ALERT_SETTINGS_KEY)))
        printf("the alert settings are as they were then; check them with 'ringstack alerts show' and "
               "'ringstack alerts test'\n");
    else
        printf(
            "the restored store has no alert settings, so no alerts are sent until 'ringstack alerts set'\n");
}

static uint32_t count_of(const struct keyset *set, const char *prefix)
{
    uint32_t count = 0;

    KEYSET_EACH(e, set, prefix)
        count++;
    return count;
}

static void print_users(const struct keyset *records)
{
    uint32_t count = count_of(records, USERS), shown = 0;
    struct arena arena;

    if (count == 0)
        return;
    printf(
        "users and keys are as they were then, unless this machine has noted their end since:\n  %u users:",
        count);
    arena_init(&arena, DUMP_ARENA);
    for (const struct control_entry *e = NULL; shown < NAMES_SHOWN && (e = keyset_next(records, USERS, e));
         shown++) {
        const Rs__IdentityUser *user = RECORD_UNPACK(&arena, rs__identity_user, e->value);

        printf("%s ", shown ? "," : "");
        print_plain(stdout, user ? user->name : "?");
        arena_reset(&arena);
    }
    arena_done(&arena);
    printf("%s\n  %u access keys and other credentials, %u application credentials\n",
           shown < count ? ", ..." : "", count_of(records, "identity/credential/"),
           count_of(records, "identity/application_credential/"));
}

static void print_result(const struct restore *r)
{
    backup_print_summary("restored", &r->restored);
    print_users(&r->records);
    print_alerts(&r->records);
    KEYSET_EACH(e, &r->records, RESTORE_FINDINGS) {
        json_t *finding = json_loadb((const char *)e->value.data, e->value.size, 0, NULL);

        backup_print_finding(finding);
        json_decref(finding);
    }
    if (r->rehearsal)
        printf("the backup is of a rehearsal, so this cluster changes nothing at its targets\n");
    if (r->import && keyset_find(&r->records, SLICE(RECOVERY_SEALER_KEY)))
        printf(
            "this cluster now uses the recovery key of the backup, not the one that it was created with\n");
    printf("next: start all nodes; 'ringstack cluster restore-report' then shows how the records differ from "
           "the drives\n");
}

WAITS static int print_backups(struct restore *r)
{
    struct sealed_dumps list = {0};
    char size[16];
    int rc = restore_list(r, &list);

    for (uint32_t i = 0; i < list.count; i++)
        printf("%s  %s\n", list.item[i].name, size_text(size, (json_int_t)list.item[i].size));
    free(list.item);
    return rc;
}

/* --- Options. --- */

static int load_target(struct restore_options *o, struct error *err)
{
    o->settings = (struct target_settings){.record = RS__TARGET__INIT, .secret = "", .read_only = true};
    if (o->as_of && (!time_parse(slice_str(o->as_of), &o->settings.as_of_us) || o->settings.as_of_us == 0))
        return error_set(err, -E_SYNTAX,
                         "--as-of takes a time such as 2026-01-31T12:00:00Z or 2026-01-31T13:00:00+01:00");
    o->request = json_pack("{s:s}", "name", "restore");
    int rc = target_options_request(&o->target, o->request, err);
    if (rc == 0)
        rc = target_settings_take(o->request, &o->arena, &o->settings, err);
    return rc ? rc : target_check(&o->settings, err);
}

int restore_options_load(struct restore_options *o, struct restore *r)
{
    arena_init(&o->arena, ARENA_LIMIT_DEFAULT);
    r->notify = r->recover ? print_warning : print_notice; /* The output of a recovery may be JSON. */
    r->notify_copy = backup_print_summary;
    r->key = o->key_file && !r->list ? &o->key : NULL;
    r->target = o->target.endpoint ? &o->settings : NULL;
    int rc = r->key ? recovery_file_read(o->key_file, &o->key, &r->err) : 0;
    if (rc == 0 && r->target)
        rc = load_target(o, &r->err);
    return rc;
}

void restore_options_done(struct restore_options *o)
{
    recovery_key_wipe(&o->key);
    json_decref(o->request);
    arena_done(&o->arena);
}

/* --- Commands. --- */

WAITS static void run_task(struct env *env, void *arg)
{
    struct restore *r = arg;

    r->env = env;
    restore_find_places(r);
    if (r->list) {
        r->rc = print_backups(r);
        return;
    }
    r->rc = r->adopted_count ? 0 : restore_read_backup(r);
    if (r->rc == 0)
        r->rc = restore_prepare(r);
    if (r->rc == 0)
        r->rc = restore_write_store(r);
    if (r->rc == 0)
        print_result(r);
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

static int load_and_run(struct restore *r, struct restore_options *given)
{
    const struct kernel_options options = {.cpu_threads = 1, .io_threads = 2, .no_uring = true};
    int rc = restore_options_load(given, r);

    if (rc == 0 && (rc = kernel_main(&options, run_task, r)) != 0)
        error_set(&r->err, rc, "%s", error_text(rc));
    restore_options_done(given);
    return rc;
}

static int run(struct restore *r, struct restore_options *given, const struct cli_command *command,
               const struct cli_list *drives)
{
    log_set_level(LOG_ERROR);
    r->places = json_object();
    int rc = restore_read_config(r, CLIENT_INSTALLED);
    for (uint32_t i = 0; rc == 0 && drives && i < drives->count; i++) {
        if (access(drives->value[i], R_OK) != 0)
            rc = error_set(&r->err, -errno, "--drive %.150s: %s", drives->value[i], strerror(errno));
        json_object_set_new_nocheck(r->places, drives->value[i], json_null());
    }
    if (rc == 0 && !r->list)
        rc = require_stopped(r);
    if (rc == 0)
        rc = load_and_run(r, given);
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
    struct restore_options given = {0};
    /* clang-format off */
    struct cli_option options[] = {
        {"recovery-key", CLI_STRING, "FILE", "a file with the recovery key, for an automatic backup; '-' is standard input", &given.key_file, 0, 0},
        {"list", CLI_BOOL, NULL, "only list the automatic backups on this machine's drives, or at the target", &r.list, 0, 0},
        {"drive", CLI_LIST, "PATH", "another directory with a control-copy, control-secrets or backups; may be repeated", &drives, 0, 0},
        {"import", CLI_BOOL, NULL, "the backup is of a lost cluster: take its users, keys and records, and keep this cluster's machines and rings", &r.import, 0, 0},
        {"reset-admin", CLI_BOOL, NULL, "give the user admin the password in this cluster's openrc file", &r.reset_admin, 0, 0},
        {"lose-newer-keys", CLI_BOOL, NULL, "restore although a newer master key cannot be found; the data that it encrypts becomes unreadable", &r.lose_keys, 0, 0},
        STORE_OPTIONS(r),
        TARGET_CLI_OPTIONS(given.target),
        AS_OF_CLI_OPTION(given),
        CLI_END};
    struct cli_command command = {"ringstack cluster restore",
        "Restore the control store of a stopped cluster from a file, or from an automatic backup on this machine's drives or at a "
        "target: the one named, or else the newest.", "[FILE|NAME]", 0, 1, options};
    /* clang-format on */
    const struct target_options *t = &given.target;
    int count;
    int status = cli_parse(&command, argc, argv, &count);

    if (status >= 0)
        return status;
    r.backup = count ? argv[1] : NULL;
    if (!r.backup && !given.key_file && !r.list)
        return cli_usage(&command, "give the FILE of a backup, or --recovery-key for an automatic one");
    if ((t->endpoint || t->bucket || t->access_key || t->secret_file || t->prefix || t->region ||
         t->ca_file) &&
        !(t->endpoint && t->bucket && t->access_key && t->secret_file))
        return cli_usage(&command, "a target needs --endpoint, --bucket, --access-key and --secret-key-file");
    if (given.as_of && !(t->endpoint && r.list))
        return cli_usage(
            &command,
            "--as-of needs --list and a target; 'ringstack cluster recover --as-of' restores from that time");
    if (given.key_file && t->secret_file && strcmp(given.key_file, "-") == 0 &&
        strcmp(t->secret_file, "-") == 0)
        return cli_usage(&command, "only one of the keys can come from standard input");
    return run(&r, &given, &command, &drives);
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

    return status >= 0 ? status : run(&r, &(struct restore_options){0}, &command, NULL);
}
