/* cmd/main.c - bin/ringstack: picks the command. */
#include <stdio.h>
#include <string.h>

#include "base/periodic.h"
#include "cmd/commands.h"
#include "cmd/usage_month.h"
#include "compute/backup/files/file_reader_process.h"
#include "cmd/node/cloud_relay.h"
#include "compute/share/host/share_host.h"
#include "cluster/release.h"
#include "cmd/client.h"
#include "compute/server/hypervisor/virt_helper.h"

static int print_version(void)
{
    printf("ringstack %s (commit %s)\n", RINGSTACK_VERSION, release_own().commit);
    return 0;
}

static int cmd_version(int argc, char **argv)
{
    static const struct cli_option none[] = { CLI_END };
    const struct cli_command       command = { .name = "ringstack version", .summary = "Print the version and the commit.", .options = none };
    int                            status = cli_parse(&command, argc, argv, NULL);

    return status >= 0 ? status : print_version();
}

static const struct subcommand commands[] = {
    { "dev", "run a complete cloud in one process on this machine", cmd_dev },
    { "doctor", "check this machine and print the fix for each problem", cmd_doctor },
    { "node", "run one node of a cluster", cmd_node },
    { "cluster", "create, join, inspect and back up a cluster", cmd_cluster },
    { "status", "show nodes, drives and rings, as 'cluster status' does", cmd_status },
    { "health", "check the cluster, and print each problem with its fix", cmd_health },
    { "top", "show which projects, volumes, buckets and jobs use the drives and links now", cmd_top },
    { "alerts", "send changes of health by mail or to a webhook", cmd_alerts },
    { "acme", "get an HTTPS certificate from Let's Encrypt, and keep it renewed", cmd_acme },
    { "activity", "search the log of changes, logins and the cluster's own actions", cmd_activity },
    { "activity-log", "keep the activity log for longer, or forward it by syslog or webhook", cmd_activity_log },
    { "usage", "show what each project stores and runs, or used in a month", cmd_usage },
    { "prices", "show or set the prices of usage", cmd_prices },
    { "pci", "list this host's GPUs and other PCI devices, and offer them to servers", cmd_pci },
    { "login", "let users log in by LDAP, Active Directory or OpenID Connect", cmd_login },
    { "project", "create a project, show what it owns, or remove it with all of that", cmd_project },
    { "user", "list the keys that a user has made, or hand them to the projects", cmd_user },
    { "exposure", "report what is public, open, unused or not encrypted", cmd_exposure },
    { "encryption", "encrypt all new data of a project, or of the whole cloud", cmd_encryption },
    { "target", "register outside S3 endpoints for backups and replication", cmd_target },
    { "protect", "keep backups of a project, or of the whole cloud, at a target", cmd_protect },
    { "replication", "compare a bucket with its replicas, or list the keys that failed", cmd_replication },
    { "backup", "back up and restore servers, volumes, images and buckets", cmd_backup },
    { "bin", "restore deleted servers and volumes from the recycle bin", cmd_bin },
    { "schedule", "make backups or snapshots regularly, with retention", cmd_schedule },
    { "import", "make a server from a VMware, VirtualBox, libvirt or Proxmox VE machine", cmd_import },
    { "network", "trace a packet through security groups, routes, NAT and firewalls", cmd_network },
    { "ring", "build ring files, or change the rings of a running cluster", cmd_ring },
    { "rebalance", "show, start, pause or rate-limit data movement after a ring change", cmd_rebalance },
    { "repair", "show, pause or rate-limit the rebuild of missing replicas and fragments", cmd_repair },
    { "scrub", "show, pause or rate-limit background checksum verification", cmd_scrub },
    { "inspect", "show the contents of a drive, data file or journal, offline", cmd_inspect },
    { "policy", "list and test authorization rules", cmd_policy },
    { "bench", "generate object load and verify the responses", cmd_bench },
    { "sim", "run clusters in the deterministic simulator", cmd_sim },
    { "version", "print the version", cmd_version },
    { 0 },
};
enum { COMMANDS = sizeof commands / sizeof commands[0] - 1 };

static void help(FILE *out)
{
    fprintf(out, "ringstack %s: a private cloud in one program\n\nusage: ringstack COMMAND [OPTION]...\n\n", RINGSTACK_VERSION);
    for (size_t i = 0; i < COMMANDS; i++)
        fprintf(out, "  %-12s %s\n", commands[i].name, commands[i].summary);
    fprintf(out, "\nRun 'ringstack COMMAND --help' for the options of a command.\n");
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        help(stderr);
        return 2;
    }
    if (!strcmp(argv[1], "--help") || !strcmp(argv[1], "help") || !strcmp(argv[1], "-h")) {
        help(stdout);
        return 0;
    }
    if (!strcmp(argv[1], "--version"))
        return print_version();
    virt_helper_run(argc, argv);
    if (!strcmp(argv[1], RELAY_COMMAND))
        return cloud_relay_main(argc - 1, argv + 1);
    if (!strcmp(argv[1], SHARE_SERVER_COMMAND))
        return share_server_main(argc - 1, argv + 1);
    if (!strcmp(argv[1], FILE_READER_COMMAND))
        return file_reader_main(argc - 1, argv + 1);
    if (strcmp(argv[1], "sim") != 0)
        periodic_use_grid();
    for (size_t i = 0; i < COMMANDS; i++)
        if (!strcmp(argv[1], commands[i].name))
            return commands[i].run(argc - 1, argv + 1);
    return subcommand_unknown("ringstack", commands, argv[1]);
}
