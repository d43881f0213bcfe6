/* cmd/backup/cluster_backups.c - `ringstack cluster backups`, `recovery-key` and `restore-report`. */
#include <stdio.h>

#include "cmd/client.h"
#include "cmd/cluster_form.h"
#include "cmd/backup/recovery_key_file.h"
#include "cmd/backup/cluster_restore.h"

static const char *time_of(const json_t *object, const char *name, char out[32])
{
    return backup_time_text((uint64_t)number_of(object, name) * 1000000, out);
}

/* --- Automatic backups. --- */

static void print_backups(const json_t *answer)
{
    const json_t *destinations = json_object_get(answer, "destinations");
    char time[32], size[16];

    if (string_of(answer, "recovery_key")[0])
        printf("recovery key ID: %s\n", string_of(answer, "recovery_key"));
    else
        printf("no backups are made until you run 'ringstack cluster recovery-key create'\n");
    for (size_t i = 0; i < json_array_size(destinations); i++) {
        const json_t *d = json_array_get(destinations, i), *backups = json_object_get(d, "backups");

        printf("\n%s: last backup %s\n", string_of(d, "name"),
               number_of(d, "time") ? time_of(d, "time", time) : "never");
        if (string_of(d, "error")[0])
            printf("  the last attempt failed: %s\n", string_of(d, "error"));
        if (string_of(d, "list_error")[0])
            printf("  cannot be listed: %s\n", string_of(d, "list_error"));
        for (size_t k = 0; k < json_array_size(backups); k++)
            printf("  %s  %s\n", string_of(json_array_get(backups, k), "name"),
                   size_text(size, number_of(json_array_get(backups, k), "bytes")));
    }
}

int cluster_run_backups(int argc, char **argv)
{
    bool now = false, failed = false;
    struct cli_option options[] = {{"now", CLI_BOOL, NULL,
                                    "first back up to the drives and each target; exit with 1 if one fails",
                                    &now, 0, 0},
                                   CLI_END};
    struct client c = {{"ringstack cluster backups",
                        "List the automatic backups of the control store. Run it on a proxy node.", NULL, 0,
                        0, options},
                       .has_json = true};
    json_t *answer = NULL;
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (client_call(&c, now ? "POST" : "GET", "/control-backups", NULL, &answer) != 0)
        return client_failed(&c);
    if (c.json)
        print_json(answer);
    else
        print_backups(answer);
    const json_t *destinations = json_object_get(answer, "destinations");
    for (size_t i = 0; now && i < json_array_size(destinations); i++)
        failed |= string_of(json_array_get(destinations, i), "error")[0] != '\0';
    json_decref(answer);
    return failed;
}

/* --- The recovery key. --- */

static void print_new_key(const json_t *answer)
{
    recovery_key_print(string_of(answer, "key"));
}

static int check_key(struct client *c, const char *path)
{
    struct recovery_key key;
    char id[RECOVERY_ID_MAX];
    json_t *answer = NULL;

    if (recovery_file_read(path, &key, &c->err) != 0)
        return client_failed(c);
    recovery_sealer_id(&key.sealer, id);
    recovery_key_wipe(&key);
    if (client_call(c, "GET", "/recovery-key", NULL, &answer) != 0)
        return client_failed(c);
    const char *wanted = string_of(answer, "id");
    bool same = strcmp(id, wanted) == 0;
    error_set(&c->err, -E_CONFLICT, "this key has the ID %s; the cluster's has %.16s", id,
              wanted[0] ? wanted : "not been made");
    if (same && c->json)
        print_json(answer);
    else if (same)
        printf("this is the cluster's recovery key (ID %s)\n", id);
    json_decref(answer);
    return same ? 0 : client_failed(c);
}

int cluster_run_recovery_key(int argc, char **argv)
{
    bool replace = false;
    struct cli_option options[] = {
        {"replace", CLI_BOOL, NULL,
         "create a key although there is one; earlier backups still need the old key", &replace, 0, 0},
        CLI_END};
    struct client c = {
        {"ringstack cluster recovery-key",
         "Create the key that decrypts automatic backups, or check your copy of it ('-' is standard input).",
         "create | check FILE", 1, 2, options},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (strcmp(argv[1], "create") == 0 && c.operands == 1)
        return client_run(&c, "POST", "/recovery-key", json_pack("{s:b}", "replace", replace), print_new_key);
    if (strcmp(argv[1], "check") == 0 && c.operands == 2 && !replace)
        return check_key(&c, argv[2]);
    return cli_usage(&c.command, "give 'create' or 'check FILE'");
}

/* --- The report of a restore. --- */

void backup_print_finding(const json_t *finding)
{
    printf("%-12s %-22s ", string_of(finding, "outcome"), string_of(finding, "kind"));
    print_plain(stdout, string_of(finding, "id"));
    printf("%s", string_of(finding, "name")[0] ? "  " : "");
    print_plain(stdout, string_of(finding, "name"));
    printf("%s", string_of(finding, "why")[0] ? ": " : "");
    print_plain(stdout, string_of(finding, "why"));
    putchar('\n');
}

/* Ages count back from the start of the recovery. */
void backup_print_returned(const json_t *report)
{
    const json_t *returned = json_object_get(report, "returned");
    char time[32], age[32];

    for (size_t i = 0; i < json_array_size(returned); i++) {
        const json_t *one = json_array_get(returned, i);

        printf("%-12s %-22s ", "returned", string_of(one, "kind"));
        print_plain(stdout, string_of(one, "id"));
        printf("%s", string_of(one, "name")[0] ? "  " : "");
        print_plain(stdout, string_of(one, "name"));
        printf(": from %s, %s old\n", time_of(one, "time", time),
               duration_text(age, number_of(one, "age_seconds")));
    }
}

static void print_report(const json_t *answer)
{
    const json_t *restore = json_object_get(answer, "restore"),
                 *findings = json_object_get(answer, "findings");
    char restored[32], backup[32];

    if (!json_is_object(restore)) {
        printf("there is no report of a restore\n");
        return;
    }
    printf("restored at %s from a backup of %s\n", time_of(restore, "time", restored),
           time_of(restore, "backup_time", backup));
    backup_print_returned(answer);
    for (size_t i = 0; i < json_array_size(findings); i++)
        backup_print_finding(json_array_get(findings, i));
    if (flag_of(restore, "pending"))
        printf("the records are still being compared with the drives%s%s\n",
               string_of(restore, "obstacle")[0] ? ": " : "", string_of(restore, "obstacle"));
    else if (json_array_size(findings) == 0)
        printf("the records agree with the drives\n");
}

int cluster_run_restore_report(int argc, char **argv)
{
    bool dismiss = false;
    struct cli_option options[] = {
        {"dismiss", CLI_BOOL, NULL, "delete the report, and its health warning", &dismiss, 0, 0}, CLI_END};
    struct client c = {
        {"ringstack cluster restore-report",
         "Show what the last restore of the control store adopted, found missing or brought back.", NULL, 0,
         0, options},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    return dismiss ? client_run(&c, "POST", "/restore-report/dismiss", NULL, NULL)
                   : client_run(&c, "GET", "/restore-report", NULL, print_report);
}
