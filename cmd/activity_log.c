/* cmd/activity_log.c - `ringstack activity-log`: how long the activity log is kept, and where else it goes. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/activity/send.h"
#include "admin/activity/settings.h"
#include "cmd/backup/recovery_key_file.h"
#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/request.h"

enum { OBJECT_BYTES_MAX = 4 * 1024 * 1024, OBJECTS_MAX = 1000000 };

static void print_settings(const json_t *settings)
{
    static const char *const names[] = {"syslog", "webhook", "target"};

    printf("%-8s %lld days\n", "keep", number_of(settings, "keep_days"));
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        printf("%-8s %s\n", names[i], string_of(settings, names[i])[0] ? string_of(settings, names[i]) : "-");
    if (string_of(settings, "syslog_cert")[0])
        printf("a syslog server with tls:// gets the certificate in %s\n",
               string_of(settings, "syslog_cert"));
    if (!string_of(settings, "target")[0])
        puts("the log goes to a target after 'ringstack protect start TARGET --all'");
}

static int run_show(int argc, char **argv)
{
    return client_show("ringstack activity-log show",
                       "Show how long the activity log is kept, and where it goes.", "/activity-log",
                       print_settings, argc, argv);
}

static int run_set(int argc, char **argv)
{
    const char *syslog = NULL, *webhook = NULL, *cert = NULL, *webhook_file = NULL, *ca = NULL;
    uint64_t days = 0;
    const struct cli_option options[] = {
        {"keep-days", CLI_U64, "N", "how long entries are kept (default: 365)", &days, 1, ACTIVITY_DAYS_MAX},
        {"syslog", CLI_STRING, "URL", "forward entries to tls://HOST[:PORT] or tcp://HOST[:PORT]", &syslog, 0,
         0},
        {"syslog-cert", CLI_STRING, "PATH",
         "a file on every proxy with a client certificate and its key, in PEM", &cert, 0, 0},
        {"webhook", CLI_STRING, "URL", "post entries there as JSON", &webhook, 0, 0},
        {"webhook-file", CLI_STRING, "FILE", "a file with that URL; '-' is standard input", &webhook_file, 0,
         0},
        {"ca", CLI_STRING, "FILE", "the certificate authorities of those servers", &ca, 0, 0},
        CLI_END};
    struct client c = {
        {"ringstack activity-log set",
         "Change how long the activity log is kept, and where it is forwarded. An empty value removes one.",
         "", 0, 0, options},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (webhook && webhook_file)
        return cli_usage(&c.command, "give --webhook or --webhook-file, not both");
    if (!days && !syslog && !cert && !webhook && !webhook_file && !ca)
        return cli_usage(&c.command, "give a setting to change");
    json_t *request = json_pack("{s:o*}", "keep_days", days ? json_integer((json_int_t)days) : NULL);
    if (request_set_text(request, "syslog", syslog, &c.err) ||
        request_set_text(request, "syslog_cert", cert, &c.err) ||
        request_set_text(request, "webhook", webhook, &c.err) ||
        request_set_file(request, "webhook", webhook_file, &c.err) ||
        request_set_file(request, "ca", ca, &c.err)) {
        json_decref(request);
        return client_failed(&c);
    }
    return client_run(&c, "POST", "/activity-log/set", request, print_settings);
}

/* 'room' has twice OBJECT_BYTES_MAX. */
static int print_object(const struct recovery_key *key, const char *path, uint8_t *room, struct error *err)
{
    FILE *file = fopen(path, "rbe");

    if (!file)
        return error_set(err, -errno, "%s", error_text(-errno));
    size_t size = fread(room, 1, OBJECT_BYTES_MAX, file);
    fclose(file);
    if (size < RECOVERY_SEAL_BYTES)
        return error_set(err, -E_CORRUPT, "this is no object of the activity log");
    int rc = recovery_open(key, SLICE(ACTIVITY_ARCHIVE_CONTEXT), slice_of(room, size),
                           room + OBJECT_BYTES_MAX, err);
    size -= RECOVERY_SEAL_BYTES;
    if (rc == 0 && (fwrite(room + OBJECT_BYTES_MAX, 1, size, stdout) != size || fflush(stdout) != 0))
        rc = error_set(err, -EIO, "cannot write the entries");
    return rc;
}

static int run_read(int argc, char **argv)
{
    const char *key_file = NULL;
    const struct cli_option options[] = {{"recovery-key", CLI_STRING, "FILE",
                                          "the file with the recovery key; '-' is standard input", &key_file,
                                          0, 0},
                                         CLI_END};
    const struct cli_command command = {
        "ringstack activity-log read",
        "Print the entries in objects that were downloaded from a target, as lines of JSON.",
        "FILE...",
        1,
        OBJECTS_MAX,
        options};
    struct recovery_key key;
    struct error err = {0};
    int operands = 0, status = cli_parse(&command, argc, argv, &operands);

    if (status >= 0)
        return status;
    if (!key_file)
        return cli_usage(&command, "--recovery-key is required");
    uint8_t *room = malloc(2 * (size_t)OBJECT_BYTES_MAX);
    if (!room || recovery_file_read(key_file, &key, &err)) {
        fprintf(stderr, "%s: %s\n", command.name, room ? err.text : "no memory");
        free(room);
        return 1;
    }
    status = 0;
    for (int i = 1; i <= operands; i++) {
        if (print_object(&key, argv[i], room, &err) == 0)
            continue;
        fprintf(stderr, "%s: %s: %s\n", command.name, argv[i], err.text);
        status = 1;
    }
    recovery_key_wipe(&key);
    free(room);
    return status;
}

int cmd_activity_log(int argc, char **argv)
{
    static const struct subcommand table[] = {
        {"show", "show how long the log is kept, and where it goes", run_show},
        {"set", "change that", run_set},
        {"read", "print the entries in objects from a target", run_read},
        {0}};

    return run_subcommand("ringstack activity-log", "Keep and forward the activity log.", table, argc, argv);
}
