/* cmd/repair.c - `ringstack repair` and `ringstack scrub`: how the healing of blobs goes, and steering it. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/disk_table.h"
#include "cmd/repair_recover.h"

static const char *state_of(const json_t *node)
{
    if (number_of(node, "blobs_lost") || number_of(node, "shards_unavailable"))
        return "BLOCKED";
    if (number_of(node, "seconds_stalled"))
        return "STALLED";
    if (flag_of(node, "repair_paused") && (number_of(node, "blobs_queued") || number_of(node, "blobs_degraded")))
        return "paused";
    if (flag_of(node, "walking"))
        return number_of(node, "blobs_queued") ? "repairing" : "checking";
    return number_of(node, "blobs_degraded") ? "waiting" : "idle";
}

static void print_repair(const json_t *status)
{
    const json_t *settings = json_object_get(status, "repair");
    json_int_t    unreadable = number_of(status, "partitions_unavailable"), limit = number_of(settings, "bytes_per_s");
    bool          estimated = false, waiting = false;
    char          bytes[16], left[32];
    size_t        i;
    json_t       *node;

    printf("Repair is %s. ", flag_of(settings, "paused") ? "PAUSED" : "on");
    if (limit == RATE_NONE)
        printf("It has no rate limit.");
    else
        printf("Each %s repairs up to %s/s.", flag_of(status, "limit_per_drive") ? "drive" : "node", size_text(bytes, limit));
    puts(json_is_false(json_object_get(status, "degraded_writes")) ? " Degraded writes are off.\n" : "\n");
    printf("NODE  STATE     CHECKED      UNCHECKED    QUEUED    ENDANGERED  FAILED   WRITTEN     TIME LEFT    DEGRADED  LOST      NO QUORUM\n");
    json_array_foreach (json_object_get(status, "nodes"), i, node) {
        if (json_object_get(node, "error")) {
            printf("%-5" JSON_INTEGER_FORMAT " %s\n", number_of(node, "node"), json_string_value(json_object_get(node, "error")));
            continue;
        }
        printf("%-5" JSON_INTEGER_FORMAT " %-9s %-12" JSON_INTEGER_FORMAT " %-12" JSON_INTEGER_FORMAT " %-9" JSON_INTEGER_FORMAT " %-11" JSON_INTEGER_FORMAT
               " %-8" JSON_INTEGER_FORMAT " %-11s %-12s %-9" JSON_INTEGER_FORMAT " %-9" JSON_INTEGER_FORMAT " %" JSON_INTEGER_FORMAT "\n",
               number_of(node, "node"), state_of(node), number_of(node, "fragments_looked"),
               number_of(node, "fragments_left"), number_of(node, "blobs_queued"), number_of(node, "blobs_endangered"), number_of(node, "blobs_failed"),
               size_text(bytes, number_of(node, "bytes_written")), duration_text(left, number_of(node, "seconds_left")),
               number_of(node, "blobs_degraded"), number_of(node, "blobs_lost"), number_of(node, "objects_unavailable"));
        unreadable += number_of(node, "blobs_lost");
        estimated = estimated || flag_of(node, "estimated");
        waiting = waiting || !strcmp(state_of(node), "waiting");
    }
    if (waiting)
        puts("\nDegraded data is waiting for a drive that is out of service or full, or for the next retry.");
    if (estimated)
        puts("\nDEGRADED, ENDANGERED and LOST are estimated from the rings, or from before a drive returned.");
    if (unreadable)
        puts("\nSome data cannot be read from the drives in service. 'ringstack repair lost' lists it.");
}

static void print_scrub(const json_t *status)
{
    const json_t *settings = json_object_get(status, "scrub");
    const char   *in_round = flag_of(settings, "paused") ? "paused" : "scrubbing";
    char          rate[16], done[16], to_do[16], left[32];
    size_t        i, j;
    json_t       *node, *d;

    printf("Scrub is %s. ", flag_of(settings, "paused") ? "PAUSED" : "on");
    if (number_of(settings, "bytes_per_s") > 0)
        printf("Each drive is verified at up to %s/s.\n\n", size_text(rate, number_of(settings, "bytes_per_s")));
    else
        puts("Each drive is verified every 30 days.\n");
    printf("DRIVE   NODE  STATE     VERIFIED    REMAINING   TIME LEFT     CORRUPT CHUNKS\n");
    json_array_foreach (json_object_get(status, "nodes"), i, node) {
        if (json_object_get(node, "error"))
            printf("-       %-5" JSON_INTEGER_FORMAT " %s\n", number_of(node, "node"), json_string_value(json_object_get(node, "error")));
        json_array_foreach (json_object_get(node, "scrub"), j, d)
            printf("%-7" JSON_INTEGER_FORMAT " %-5" JSON_INTEGER_FORMAT " %-9s %-11s %-11s %-13s %" JSON_INTEGER_FORMAT "\n", number_of(d, "device"),
                   number_of(node, "node"), flag_of(d, "reading") ? in_round : "idle", size_text(done, number_of(d, "bytes_read")),
                   size_text(to_do, number_of(d, "bytes_left")), duration_text(left, number_of(d, "seconds_left")), number_of(d, "chunks_quarantined"));
    }
    disk_table_print(json_object_get(status, "drives"));
}

/* -1: no id. */
static json_int_t parse_device(const char *text)
{
    char *end;
    long  id = strtol(text, &end, 10);

    return end == text || *end || id < 0 || id > UINT16_MAX ? -1 : id;
}

static void print_replaced(const json_t *answer)
{
    if (*string_of(answer, "class"))
        printf("The new drive has the class %s.\n", string_of(answer, "class"));
    puts(flag_of(answer, "restart") ? "The failed drive is still open. Reload the node (systemctl reload ringstack) to start the rebuild."
                                    : "The data is being rebuilt on the new drive. 'ringstack ring status' shows the progress.");
}

/* Takes 'value'. */
static int set(struct client *c, const char *what, const char *name, json_t *value)
{
    return client_run(c, "POST", "/healing/set", json_pack("{s:s, s:o}", "what", what, name, value), NULL);
}

/* The verbs that repair and scrub share. */
static int steer(struct client *c, const char *what, char **argv, void (*print)(const json_t *status))
{
    const char *verb = c->operands ? argv[1] : "status";
    json_int_t  rate;

    if (!strcmp(verb, "limit")) {
        if (c->operands != 2 || !parse_rate(argv[2], &rate))
            return cli_usage(&c->command, "'limit' takes " RATE_FORMS);
        if (rate == RATE_NONE && !strcmp(what, "scrub"))   /* Its default has no cap either. */
            rate = RATE_DEFAULT;
        return set(c, what, "bytes_per_s", json_integer(rate));
    }
    if (c->operands == 2)
        return cli_usage(&c->command, "unknown command '%s %s'", verb, argv[2]);
    if (!strcmp(verb, "start"))
        return set(c, what, "start", json_true());
    if (!strcmp(verb, "pause") || !strcmp(verb, "resume"))
        return set(c, what, "paused", json_boolean(verb[0] == 'p'));
    if (!strcmp(verb, "status"))
        return client_run(c, "GET", "/healing/status", NULL, print);
    return cli_usage(&c->command, "unknown command '%s'", verb);
}

int cmd_repair(int argc, char **argv)
{
    static const char summary[] =
        "Show repair progress, pause or resume repair, set its rate limit, replace a failed drive, or recover lost metadata.\n\n"
        "  status          show progress on every node (the default)\n"
        "  start           scan for missing replicas and fragments now\n"
        "  pause, resume   pause or resume on all nodes\n"
        "  limit RATE      bytes per second per node, such as 200M; 'default' or 'none' is no limit; each blob counts an extra 96K\n"
        "  replace DRIVE   rebuild a failed drive of this node onto an empty drive mounted at the same path\n"
        "  lost            list the objects and volumes that cannot be read\n"
        "  recover         rebuild metadata that has lost a majority of its replicas from those that are left\n"
        "  degraded-writes on|off\n"
        "                  whether erasure-coded objects are written with fewer drives in service than fragments (default: on)";
    bool              yes = false, force = false;
    const char       *drive_class = NULL;
    struct cli_option options[] = { { "yes", CLI_BOOL, NULL, "with 'recover': do not ask for confirmation", &yes, 0, 0 },
                                    { "force", CLI_BOOL, NULL, "with 'replace': give the drive up although some data is unreadable without it", &force, 0, 0 },
                                    { "drive-class", CLI_STRING, "CLASS", "with 'replace': class of the new drive (default: the one given to the old drive, else detected)", &drive_class, 0, 0 },
                                    CLI_END };
    struct client     c = { { "ringstack repair", summary, "status|start|pause|resume|limit RATE|replace DRIVE|lost|recover|degraded-writes on|off", 0, 2, options },
                            .has_json = true };
    int               status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    const char *verb = c.operands ? argv[1] : "", *value = c.operands == 2 ? argv[2] : "";
    if (yes && strcmp(verb, "recover") != 0)
        return cli_usage(&c.command, "--yes goes with 'recover' only");
    if (force && strcmp(verb, "replace") != 0)
        return cli_usage(&c.command, "--force goes with 'replace' only");
    if (drive_class && strcmp(verb, "replace") != 0)
        return cli_usage(&c.command, "--drive-class goes with 'replace' only");
    if (!strcmp(verb, "lost") || !strcmp(verb, "recover")) {
        if (c.operands == 2)
            return cli_usage(&c.command, "'%s' takes no argument", verb);
        return verb[0] == 'l' ? repair_lost(&c) : repair_recover(&c, yes);
    }
    if (!strcmp(verb, "replace")) {
        if (parse_device(value) < 0)
            return cli_usage(&c.command, "'replace' takes the id of the failed drive, from 'ringstack cluster status'");
        return client_run(&c, "POST", "/healing/replace",
                          json_pack("{s:I, s:s*, s:o*}", "device", parse_device(value), "class", drive_class, "force", flag_if_set(force)), print_replaced);
    }
    if (!strcmp(verb, "degraded-writes")) {
        if (strcmp(value, "on") != 0 && strcmp(value, "off") != 0)
            return cli_usage(&c.command, "'degraded-writes' takes on or off");
        return set(&c, "repair", "strict_writes", json_boolean(!strcmp(value, "off")));
    }
    return steer(&c, "repair", argv, print_repair);
}

int cmd_scrub(int argc, char **argv)
{
    static const char summary[] =
        "Show or control the scrub, which verifies the checksums of blobs and metadata to find bit rot.\n\n"
        "  status          show progress on every drive (the default)\n"
        "  start           start a new pass now\n"
        "  pause, resume   pause or resume on all nodes\n"
        "  limit RATE      cap in bytes per second per drive, such as 20M; with 'default' or 'none', there is none";
    struct client     c = { { "ringstack scrub", summary, "status|start|pause|resume|limit RATE", 0, 2, NULL }, .has_json = true };
    int               status = client_parse(&c, argc, argv);

    return status >= 0 ? status : steer(&c, "scrub", argv, print_scrub);
}
