/* cmd/backup/cluster_recover.c - `ringstack cluster recover`: brings a lost cloud back on a new cluster.
 *
 * The cluster keeps the state (admin/backup/recover/disaster.h). The command looks at it, does what needs the recovery key or
 * the target's, and otherwise shows the progress; so it can be repeated at any time. */
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/env_kernel.h"
#include "base/json.h"
#include "admin/backup/recover/disaster.h"
#include "cluster/ring_file.h"
#include "cmd/client.h"
#include "cmd/cluster_form.h"
#include "cmd/backup/cluster_volume_backup.h"
#include "cmd/backup/cluster_restore.h"

enum {
    POLL_MS = 500,
    SILENCE_MAX_S = 600, /* Of the node, which restarts once and may be killed. */
    BYTES_SAID_S = 10,   /* Between lines that only have more bytes. */
    EXIT_LOSSES = 3
};

struct recovering {
    struct client client;
    struct restore restore;
    struct restore_options given;
    struct restore_needs needs;
    bool checks_space, starts_early;
    bool begun;            /* The cluster only lacks the file of the records. */
    bool give_up, steered; /* 'steered': the cluster has this command's target and options. */
    char line[512];        /* The last line of progress, without its bytes. */
    time_t said_at;
    char file[ENV_PATH_MAX]; /* The records that this command has written; "": none. */
};

/* --- The records. --- */

WAITS static void read_records(struct env *env, void *arg)
{
    struct recovering *x = arg;
    struct restore *r = &x->restore;

    r->env = env;
    r->rc = restore_read_backup(r);
    if (r->rc == 0)
        r->rc = restore_prepare(r);
    if (r->rc == 0 && !x->begun && x->needs.bytes == NULL)
        r->rc = restore_measure_needs(r, &x->needs);
}

/* The node may run as another user than the command. */
static int write_records(const struct restore *r, const char *path, struct error *err)
{
    struct text dump = {.limit = SIZE_MAX / 2};
    struct stat owner;
    int rc = r->records.failed ? -ENOMEM
                               : dump_entries(&r->records.summary, r->records.entry, r->records.count, &dump);

    if (rc)
        error_set(err, rc, "no memory");
    else
        rc = ring_file_write_secret(path, text_slice(&dump), err);
    if (rc == 0 && stat(r->data, &owner) == 0 && owner.st_uid != geteuid() &&
        chown(path, owner.st_uid, owner.st_gid) != 0)
        rc = error_set(err, -errno, "%.150s: %s", path, strerror(errno));
    text_done(&dump);
    return rc;
}

/* The file has the cloud's keys in the clear. A node that turns out to need it says so, and gets it again. */
static void delete_file(struct recovering *x)
{
    if (x->file[0] && unlink(x->file) != 0 && errno != ENOENT)
        fprintf(stderr, "warning: delete %s, which has the cloud's keys: %s\n", x->file, strerror(errno));
    x->file[0] = '\0';
}

static void print_room(FILE *out, const json_t *policies)
{
    char needed[16], raw[16], room[16];

    for (size_t i = 0; i < json_array_size(policies); i++) {
        const json_t *policy = json_array_get(policies, i);

        fprintf(out,
                "policy %s needs %s (%s with redundancy), and has room for %s; all data takes %lld%% of its "
                "drives' free space\n",
                string_of(policy, "name"), size_text(needed, number_of(policy, "needed_bytes")),
                size_text(raw, number_of(policy, "raw_bytes")),
                size_text(room, number_of(policy, "free_bytes")), number_of(policy, "percent"));
    }
}

static int check_needs(struct recovering *x)
{
    struct client *c = &x->client;
    json_t *answer = NULL;

    if (x->needs.most_hidden && !x->give_up)
        return error_set(
            &c->err, -E_CONFLICT,
            "most backups that the records name were deleted or overwritten; give --as-of with a "
            "time before that, or --give-up to recover without them");
    if (!x->checks_space)
        return 0;
    int rc = client_call(c, "POST", "/recovery/room", json_pack("{s:[O]}", "needs", x->needs.bytes), &answer);
    if (rc)
        return rc;
    bool fits = flag_of(answer, "fits");
    if (!fits || !c->json)
        print_room(fits ? stdout : stderr, json_object_get(answer, "policies"));
    json_decref(answer);
    if (fits)
        return 0;
    return error_set(
        &c->err, -E_CONFLICT,
        "the data does not fit: this cluster has too little space. Nothing was changed here or at the "
        "target. Add drives and repeat the command, or give --no-space-check to bring back what fits");
}

static int import_records(struct recovering *x, const json_t *status)
{
    const struct kernel_options options = {.cpu_threads = 1, .io_threads = 2, .no_uring = true};
    struct restore *r = &x->restore;
    struct client *c = &x->client;

    x->begun = flag_of(status, "lacks_records");
    r->data = c->data;
    r->cluster = strtoull(string_of(status, "cluster"), NULL, 16);
    int rc = kernel_main(&options, read_records, x);
    if (rc || r->rc) {
        keyset_done(&r->records);
        return error_set(&c->err, -E_CONFLICT, "%s",
                         r->err.text[0] ? r->err.text : error_text(rc ? rc : r->rc));
    }
    if (!x->begun && (rc = check_needs(x)) != 0) {
        keyset_done(&r->records);
        return rc;
    }
    snprintf(x->file, sizeof x->file, "%.*s/" DISASTER_FILE, (int)(sizeof x->file - sizeof "/" DISASTER_FILE),
             r->data);
    rc = write_records(r, x->file, &c->err);
    keyset_done(&r->records);
    if (rc == 0 && !x->begun)
        rc = client_call(c, "POST", "/recovery/import", NULL, NULL);
    if (rc)
        delete_file(x);
    if (rc == 0 && !c->json)
        backup_print_summary("recovering", &r->restored);
    return rc;
}

/* --- The backups. --- */

/* The endpoint and keys that the records have may be out of date, or be more than a rehearsal should use. */
static int set_target(struct recovering *x, const char *name)
{
    json_t *request = json_pack("{s:s, s:b, s:s, s:s, s:s}", "name", name, "check", false, "prefix", "", "ca",
                                "", "region", "us-east-1");
    int rc = target_options_request(&x->given.target, request, &x->client.err);

    if (rc == 0)
        rc = client_call(&x->client, "POST", "/targets/set", json_incref(request), NULL);
    json_decref(request);
    return rc;
}

static int import_backups(struct recovering *x, const char *target)
{
    struct client *c = &x->client;
    char text[RECOVERY_TEXT_MAX];
    int rc = x->restore.rehearsal ? 0 : client_call(c, "POST", "/recovery/take-over", NULL, NULL);

    if (rc)
        return rc;
    recovery_key_text(x->restore.key, text);
    json_t *backups = json_array();
    json_t *request = json_pack("{s:s, s:s, s:b}", "target", target, "recovery_key", text, "take_over",
                                !x->restore.rehearsal);
    explicit_bzero(text, sizeof text);
    rc = volume_backup_pages(c, "/volume-backups/import", request, backups);
    json_decref(request);
    json_decref(backups);
    return rc;
}

static int steer(struct recovering *x, const json_t *status)
{
    int rc = set_target(x, string_of(status, "target"));

    if (rc == 0 && strcmp(string_of(status, "phase"), "backups") == 0)
        rc = import_backups(x, string_of(status, "target"));
    if (rc == 0)
        rc = client_call(&x->client, "POST", "/recovery/data",
                         json_pack("{s:b, s:b}", "give_up", x->give_up, "no_early_start", !x->starts_early),
                         NULL);
    x->steered = rc == 0;
    return rc;
}

/* --- Following. --- */

static void say(struct recovering *x, const char *line, json_int_t bytes)
{
    char size[16];

    if (x->client.json ||
        (strcmp(line, x->line) == 0 && (bytes == 0 || time(NULL) - x->said_at < BYTES_SAID_S)))
        return;
    snprintf(x->line, sizeof x->line, "%s", line);
    x->said_at = time(NULL);
    print_plain(stdout, line);
    if (bytes)
        printf(" (%s)", size_text(size, bytes));
    putchar('\n');
    fflush(stdout);
}

static void say_progress(struct recovering *x, const json_t *status)
{
    const char *phase = string_of(status, "phase"), *obstacle = string_of(status, "obstacle");
    json_int_t total = number_of(status, "total");
    char line[sizeof x->line];

    if (strcmp(phase, "records") == 0)
        snprintf(line, sizeof line, "restarting the nodes with the users, keys and records%s%s",
                 obstacle[0] ? ": " : "", obstacle);
    else if (strcmp(phase, "backups") == 0)
        snprintf(line, sizeof line, "importing the backups of servers, volumes and images");
    else if (strcmp(string_of(status, "kind"), DISASTER_VERSIONS) == 0)
        snprintf(
            line, sizeof line,
            "the data is back; backups resume when the earlier versions at the target are current again%s%s",
            obstacle[0] ? "; retrying " : "", obstacle);
    else if (strcmp(phase, "data") == 0)
        snprintf(line, sizeof line, "bringing back data: %lld of %lld done%s%s",
                 total - number_of(status, "left"), total, obstacle[0] ? "; retrying " : "", obstacle);
    else
        return;
    say(x, line, number_of(status, "bytes"));
}

/* -EAGAIN: it goes on. */
static int advance(struct recovering *x, const json_t *status)
{
    const char *phase = string_of(status, "phase");
    int rc = 0;

    if (json_object_get(status, "rehearsal") && flag_of(status, "rehearsal") != x->restore.rehearsal)
        return error_set(
            &x->client.err, -E_CONFLICT, "%s",
            x->restore.rehearsal
                ? "this cluster has begun a real recovery; leave out --rehearsal"
                : "this cluster is a rehearsal; give --rehearsal, or form a new cluster for a real recovery");
    if (x->given.as_of && json_object_get(status, "target") &&
        (uint64_t)number_of(status, "as_of_us") != x->given.settings.as_of_us)
        return error_set(&x->client.err, -E_CONFLICT,
                         "this cluster has begun a recovery %s; form a new cluster for this --as-of",
                         number_of(status, "as_of_us") ? "as of another time" : "without --as-of");
    say_progress(x, status);
    if (strcmp(phase, "done") == 0)
        return 0;
    if (strcmp(phase, "none") == 0 || flag_of(status, "lacks_records"))
        rc = import_records(x, status);
    else if (strcmp(phase, "records") != 0 && !x->steered)
        rc = steer(x, status);
    return rc ? rc : -EAGAIN;
}

static int follow(struct recovering *x)
{
    struct client *c = &x->client;
    time_t heard_at = 0;

    for (;;) {
        json_t *status = NULL;
        int rc = client_call(c, "GET", "/recovery", NULL, &status);

        if (rc == 0) {
            rc = advance(x, status);
            heard_at = rc == -EAGAIN || heard_at == 0 ? time(NULL) : heard_at;
        }
        json_decref(status);
        if (rc == 0)
            return 0;
        bool passes = rc == -E_UNAVAILABLE || rc == -E_UNSURE || rc == -ETIMEDOUT || rc == -E_CLOSED ||
                      rc == -ECONNRESET || rc == -EPIPE || rc == -ECANCELED;
        if (rc != -EAGAIN && (!passes || heard_at == 0 || time(NULL) - heard_at > SILENCE_MAX_S))
            return rc;
        if (rc != -EAGAIN)
            say(x, c->err.text, 0);
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
    }
}

static void print_alerts(struct client *c)
{
    json_t *alerts = NULL;

    if (client_call(c, "GET", "/alerts", NULL, &alerts))
        printf("the alert settings cannot be read; see 'ringstack alerts show'\n");
    else if (json_array_size(json_object_get(alerts, "destinations")) ||
             json_array_size(json_object_get(alerts, "mail")) || json_text_of(alerts, "webhook")[0])
        printf("alerts go where the lost cloud sent them; try that from these machines with 'ringstack "
               "alerts test'\n");
    else
        printf("this cloud sends no alerts until 'ringstack alerts set'\n");
    json_decref(alerts);
}

static int print_result(struct recovering *x)
{
    struct client *c = &x->client;
    json_t *report = NULL;

    if (client_call(c, "GET", "/restore-report", NULL, &report))
        return client_failed(c);
    const json_t *findings = json_object_get(report, "findings");
    size_t count = json_array_size(findings), binned = 0, doubts = 0;
    /* Neither the contents of the recycle bin nor a backup that was made without a cut is a known loss. */
    for (size_t i = 0; i < count; i++) {
        binned += strcmp(string_of(json_array_get(findings, i), "outcome"), "deleted") == 0;
        doubts += strcmp(string_of(json_array_get(findings, i), "outcome"), "inconsistent") == 0;
    }
    size_t losses = count - binned - doubts;
    const char *verdict =
        doubts ? "all backups were read, but not all are consistent" : "everything has returned";
    if (!c->json)
        backup_print_returned(report);
    if (c->json)
        print_json(report);
    else
        printf("the %s has ended: %s\n", x->restore.rehearsal ? "rehearsal" : "recovery",
               losses ? "the following did not return, or not as it was" : verdict);
    if (!c->json && binned && binned == count)
        printf("the recycle bin has no backup, and held the following:\n");
    for (size_t i = 0; i < count && !c->json; i++)
        backup_print_finding(json_array_get(findings, i));
    if (!c->json && !x->restore.rehearsal)
        print_alerts(c);
    json_decref(report);
    return losses ? EXIT_LOSSES : 0;
}

int cluster_run_recover(int argc, char **argv)
{
    static struct recovering x = {.restore = {.import = true, .recover = true, .reset_admin = true},
                                  .checks_space = true,
                                  .starts_early = true};
    struct restore *r = &x.restore;
    /* clang-format off */
    const struct cli_option options[] = {
        {"recovery-key", CLI_STRING, "FILE", "a file with the lost cloud's recovery key", &x.given.key_file, 0, 0},
        TARGET_CLI_OPTIONS(x.given.target),
        AS_OF_CLI_OPTION(x.given),
        {"space-check", CLI_BOOL, NULL, "refuse to begin if the data does not fit (default: yes; --no-space-check)", &x.checks_space, 0, 0},
        {"rehearsal", CLI_BOOL, NULL, "the cloud is not lost: this cluster never changes anything at a target", &r->rehearsal, 0, 0},
        {"early-start", CLI_BOOL, NULL, "start servers before their data is back (default: yes); with --no-early-start an older backup replaces a damaged one", &x.starts_early, 0, 0},
        {"give-up", CLI_BOOL, NULL, "report what keeps failing as not returned, instead of retrying it", &x.give_up, 0, 0},
        CLI_END};
    /* clang-format on */
    const struct target_options *t = &x.given.target;

    x.client = (struct client){
        {"ringstack cluster recover",
         "Bring a lost cloud back on this new, running cluster, from the newest backup of its records "
         "at a target or the one named. Repeat the command if it is interrupted. The exit status is 3 "
         "if something did not return.",
         "[NAME]", 0, 1, options},
        .has_json = true};
    int status = client_parse(&x.client, argc, argv);
    if (status >= 0)
        return status;
    if (!x.given.key_file || !t->endpoint || !t->bucket || !t->access_key || !t->secret_file)
        return cli_usage(&x.client.command,
                         "give --recovery-key, --endpoint, --bucket, --access-key and --secret-key-file");
    if (strcmp(x.given.key_file, "-") == 0 || strcmp(t->secret_file, "-") == 0)
        return cli_usage(&x.client.command,
                         "the keys are read more than once, so give files and not standard input");
    r->backup = x.client.operands ? argv[1] : NULL;
    client_pin_node(&x.client);
    int rc = restore_options_load(&x.given, r);
    if (rc)
        x.client.err = r->err;
    else
        rc = follow(&x);
    restore_options_done(&x.given);
    json_decref(x.needs.bytes);
    delete_file(&x);
    return rc ? client_failed(&x.client) : print_result(&x);
}
