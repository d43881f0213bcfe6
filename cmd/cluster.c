/* cmd/cluster.c - `ringstack cluster`: forms a cluster, and shows it. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/release.h"
#include "base/config.h"
#include "base/log.h"
#include "cmd/client.h"
#include "cmd/cluster/cluster_classes.h"
#include "cmd/cluster_form.h"
#include "cmd/cluster/cluster_growth.h"
#include "cmd/cluster/cluster_hosts.h"
#include "cmd/cluster/cluster_policies.h"
#include "cmd/cluster/cluster_rebuild.h"
#include "cmd/cluster/cluster_rooms.h"
#include "cmd/cluster/cluster_roll.h"
#include "cmd/cluster/cluster_shutdown.h"
#include "cmd/cluster/cluster_stop.h"
#include "cmd/backup/cluster_volume_backup.h"
#include "cmd/commands.h"
#include "cmd/disk_table.h"
#include "cmd/health.h"
#include "ring/rooms.h"

static const char *or_dash(const char *text) { return *text ? text : "-"; }

/* The control store lists 10 before 2. */
static json_t *sort_by_id(json_t *rows)
{
    for (size_t i = 1; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        size_t  at = i;

        while (at > 0 && number_of(json_array_get(rows, at - 1), "id") > number_of(row, "id"))
            at--;
        if (at < i && json_array_insert(rows, at, row) == 0)
            json_array_remove(rows, i + 1);
    }
    return rows;
}

static void format_offset(char *out, size_t size, double ms)
{
    static const struct { const char *name; double ms; } units[] = { { "ms", 1 }, { "s", 1e3 }, { "h", 3600e3 }, { "days", 86400e3 } };
    size_t unit = sizeof units / sizeof units[0] - 1;

    while (unit > 0 && fabs(ms) < units[unit].ms)
        unit--;
    snprintf(out, size, "%+.1f %s", ms / units[unit].ms, units[unit].name);
}

static void print_nodes(const json_t *nodes)
{
    size_t  i, j;
    json_t *node, *role;

    printf("\nNODE  ADDRESS                 STATE     SINCE                 VERSION         CLOCK       ROLES\n");
    json_array_foreach (nodes, i, node) {
        const json_t *offset = json_object_get(node, "clock_offset_ms");
        bool          up = flag_of(node, "up");
        char          clock[32] = "-", roles[64] = "";
        if (offset)
            format_offset(clock, sizeof clock, json_real_value(offset));
        json_array_foreach (json_object_get(node, "roles"), j, role)
            snprintf(roles + strlen(roles), sizeof roles - strlen(roles), "%s%s", j ? " " : "", json_string_value(role));
        if (flag_of(node, "witness"))
            snprintf(roles, sizeof roles, "witness");
        const char *release = or_dash(string_of(node, "version")), *commit = string_of(node, "commit");
        char        version[80];
        snprintf(version, sizeof version, *commit ? "%s+%s" : "%s", release, commit);
        printf("%-5" JSON_INTEGER_FORMAT " %-23s %-9s %-21s %-15s %-11s %s\n", number_of(node, "id"), or_dash(string_of(node, "address")),
               !up ? "DOWN" : flag_of(node, "ready") ? "up" : "starting", or_dash(string_of(node, "since")), version, clock,
               roles);
    }
}

static void print_devices(const json_t *devices)
{
    size_t  i;
    json_t *d;
    char    size[16], used[16];

    printf("\nDRIVE   NODE  ZONE  CLASS  WEIGHT  SIZE        USED        STATE           PATH\n");
    json_array_foreach (devices, i, d) {
        char zone[24] = "-";   /* The witness stands in none. */
        if (number_of(d, "zone") != RING_WITNESS_ZONE)
            snprintf(zone, sizeof zone, "%" JSON_INTEGER_FORMAT, number_of(d, "zone"));
        printf("%-7" JSON_INTEGER_FORMAT " %-5" JSON_INTEGER_FORMAT " %-5s %-6s %-7g %-11s %-11s %-15s %s\n", number_of(d, "id"),
               number_of(d, "node"), zone, or_dash(string_of(d, "class")),
               json_real_value(json_object_get(d, "weight")), size_text(size, number_of(d, "size_bytes")),
               size_text(used, number_of(d, "used_bytes")), string_of(d, "state"), or_dash(string_of(d, "path")));
        if (string_of(d, "why")[0])
            printf("        %s\n", string_of(d, "why"));
    }
}

static void print_public_address(const json_t *status)
{
    const json_t *public = json_object_get(status, "public_address");

    if (number_of(public, "node"))
        printf("public address: %s, on node %" JSON_INTEGER_FORMAT "\n", string_of(public, "address"), number_of(public, "node"));
    else if (json_is_object(public))
        printf("public address: %s, DOWN: no proxy holds it\n", string_of(public, "address"));
}

static void print_status(const json_t *status)
{
    const json_t *control = json_object_get(status, "control");
    size_t        i;
    json_t       *ring;

    printf("cluster %s, seen by node %" JSON_INTEGER_FORMAT "\n", string_of(status, "cluster"), number_of(status, "node"));
    if (flag_of(control, "up"))
        printf("control store: %s (%s), revision %" JSON_INTEGER_FORMAT "\n", string_of(control, "kind"), string_of(control, "where"),
               number_of(control, "revision"));
    else
        printf("control store: %s (%s), DOWN: %s\n", string_of(control, "kind"), string_of(control, "where"), string_of(control, "why"));
    if (*string_of(status, "version") && release_parse(string_of(status, "version")) < RELEASE_OWN)
        printf("cluster version: %s, until every node has been seen running a later release\n", string_of(status, "version"));
    print_public_address(status);
    if (json_object_get(status, "health"))
        health_print(json_object_get(status, "health"));
    print_nodes(sort_by_id(json_object_get(status, "nodes")));
    print_devices(sort_by_id(json_object_get(status, "devices")));
    disk_table_print(json_object_get(status, "devices"));
    printf("\nRING                      EPOCH  REPLICAS  PARTITIONS  DRIVES   MOVING\n");
    json_array_foreach (json_object_get(status, "rings"), i, ring)
        printf("%-25s %-6" JSON_INTEGER_FORMAT " %-9" JSON_INTEGER_FORMAT " %-11" JSON_INTEGER_FORMAT " %-8" JSON_INTEGER_FORMAT " %" JSON_INTEGER_FORMAT "\n",
               string_of(ring, "name"), number_of(ring, "epoch"), number_of(ring, "replicas"), number_of(ring, "partitions"), number_of(ring, "devices"),
               number_of(ring, "moving"));
    cluster_print_policies(json_object_get(status, "policies"), json_object_get(status, "rings"));
    cluster_print_classes(json_object_get(status, "drive_classes"));
    putchar('\n');
    cluster_print_rebuild(json_object_get(status, "rebuild"));
}

static int run_status_as(const char *name, int argc, char **argv)
{
    struct client c = { { name, "Show the cluster's nodes, drives, rings and control store, as the local node sees them.", NULL, 0, 0, NULL },
                        .has_json = true };
    int           status = client_parse(&c, argc, argv);

    return status >= 0 ? status : client_run(&c, "GET", "/cluster/status", NULL, print_status);
}

static int run_status(int argc, char **argv) { return run_status_as("ringstack cluster status", argc, argv); }

static int run_remove(int argc, char **argv)
{
    bool          force = false;
    const struct cli_option options[] = { { "force", CLI_BOOL, NULL, "remove the node although that strands servers", &force, 0, 0 }, CLI_END };
    struct client c = { .command = { "ringstack cluster remove", "Permanently remove a node that holds no data.", "NODE", 1, 1, options } };
    uint64_t      node;
    int           status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (!config_parse_u64(argv[1], &node) || node > UINT32_MAX)
        return cli_usage(&c.command, "'%s' is not a node id", argv[1]);
    json_t *request = json_pack("{s:I, s:o*}", "node", (json_int_t)node, "force", flag_if_set(force));
    return cluster_call_removal(&c, "/cluster/remove", request) ? client_failed(&c) : 0;
}

static int run_set_address(int argc, char **argv)
{
    struct client c = { { "ringstack cluster set-address", "Set the public address, which moves between healthy proxies, or remove it with 'none'.",
                          "IP", 1, 1, NULL }, .has_json = true };
    int           status = client_parse(&c, argc, argv);

    return status >= 0 ? status : client_run(&c, "POST", "/cluster/public-address", json_pack("{s:s}", "address", argv[1]), print_public_address);
}

static const struct subcommand commands[] = {
    { .name = "Nodes" },
    { "status", "show nodes, drives, rings and the control store", run_status },
    { "init", "create a cluster on this machine", cluster_run_init },
    { "join", "add this machine to a cluster", cluster_run_join },
    { "token", "create a join token", cluster_run_token },
    { "leave", "drain this node and remove it", cluster_run_leave },
    { "remove", "remove a lost node", run_remove },
    { "set-roles", "change the roles of this node", cluster_run_set_roles },
    { "set-node-address", "change the address of this node", cluster_run_set_node_address },
    { "set-zone", "change the failure zone of nodes", cluster_run_set_zone },
    { "set-address", "set the public address that moves between proxies", run_set_address },
    { "plain-http", "show who uses the APIs without TLS, and end that", cluster_run_plain_http },
    { .name = "Planned work" },
    { "roll", "patch or reboot all machines in turn", cluster_run_roll },
    { "ok-to-stop", "tell whether a node can stop safely", cluster_run_ok_to_stop },
    { "maintenance", "suspend the automatic rebuild during planned downtime", cluster_run_maintenance },
    { "drain", "move all shares and servers off a compute host", cluster_run_drain },
    { "spread", "even out the servers over the compute hosts", cluster_run_spread },
    { "shutdown", "shut all guests down and power every machine off", cluster_run_shutdown },
    { .name = "After failures" },
    { "auto-rebuild", "set when drives that stay down are rebuilt", cluster_run_auto_rebuild },
    { "auto-restart", "set whether the servers of a dead host restart elsewhere", cluster_run_auto_restart },
    { "reset-admin", "give the user admin a new password, and its rights back", cluster_run_reset_admin },
    { "replace-secrets", "replace the CA and the other secrets of the running cloud", cluster_run_replace_secrets },
    { .name = "Drives" },
    { "add-drive", "add drives to this node", cluster_run_add_drive },
    { "fail-drive", "mark a drive of this node as failed", cluster_run_fail_drive },
    { "clear-errors", "forget the errors of a drive of this node", cluster_run_clear_errors },
    { "remove-drive", "remove and erase a drained drive", cluster_run_remove_drive },
    { "set-class", "set the class of drives", cluster_run_set_class },
    { "bind", "keep a policy or the metadata on one drive class", cluster_run_bind },
    { .name = "Storage policies" },
    { "add-policy", "add a storage policy", cluster_run_add_policy },
    { "raise-metadata", "give all metadata the replicas that a policy needs", cluster_run_raise_metadata },
    { "set-default", "set the default storage policy", cluster_run_set_default },
    { "migrate", "give buckets another storage policy", cluster_run_migrate },
    { "remove-policy", "empty and remove a storage policy", cluster_run_remove_policy },
    { "two-rooms", "keep all data in two rooms, with a witness in a third place", cluster_run_two_rooms },
    { "migrations", "show the progress of data that changes its policy", cluster_run_migrations },
    { .name = "Backups and recovery" },
    { "backup", "back up the control store", cluster_run_backup },
    { "backups", "list the automatic backups of the control store", cluster_run_backups },
    { "volume-backup", "list, import and verify volume backups", cluster_run_volume_backup },
    { "recovery-key", "create or check the key that decrypts backups", cluster_run_recovery_key },
    { "restore", "restore the control store from a backup", cluster_run_restore },
    { "restore-report", "show what a restore adopted, missed or brought back", cluster_run_restore_report },
    { "recover", "bring a lost cloud back from a target, or rehearse that", cluster_run_recover },
    { 0 },
};

int cmd_cluster(int argc, char **argv)
{
    log_set_level(LOG_ERROR);
    return run_subcommand("ringstack cluster", "Create, inspect and maintain a cluster.", commands, argc, argv);
}

int cmd_status(int argc, char **argv)
{
    log_set_level(LOG_ERROR);
    return run_status_as("ringstack status", argc, argv);
}
