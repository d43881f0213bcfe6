/* cmd/cluster_drives.c - drives of a machine that is a member: more of them while it serves, and an end of those that are gone. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/config.h"
#include "cmd/client.h"
#include "cluster/cloud_private.h"
#include "cmd/cluster_form.h"
#include "admin/api/cluster_join.h"

/* Absolute paths of empty directories, or of drives: whose, the process can tell. */
static int read_paths(int count, char **operands, json_t *list, struct error *err)
{
    char path[PATH_MAX];

    for (int i = 0; i < count; i++) {
        int rc = member_check_drive(operands[i], err);
        if (rc && rc != -EEXIST)
            return rc;
        if (!realpath(operands[i], path))
            return error_set(err, -errno, "%.150s: %s", operands[i], error_text(-errno));
        json_array_append_new(list, json_string(path));
    }
    return 0;
}

static int print_drives(const struct client *c, const json_t *answer)
{
    const json_t *drive;
    size_t        i;
    int           status = 0;

    json_array_foreach (json_object_get(answer, "drives"), i, drive) {
        const char *why = json_string_value(json_object_get(drive, "why"));
        status |= why != NULL;
        if (!c->json)
            printf("drive %lld, %s: %s\n", number_of(drive, "id"), string_of(drive, "path"), why ? why : "in service");
    }
    if (c->json)
        print_json(answer);
    else if (!status)
        printf("to store data on a new drive:  ringstack ring add%s ID && ringstack ring apply%s\n", client_data_option(c), client_data_option(c));
    return status;
}

int cluster_run_add_drive(int argc, char **argv)
{
    uint64_t          weight = UINT64_MAX;
    const char       *drive_class = NULL;
    struct cli_option options[] = {
        { "weight", CLI_U64, "N", "ring weight of each drive (default: in proportion to its size)", &weight, 0, MEMBER_WEIGHT_MAX },
        { "drive-class", CLI_STRING, "CLASS", "class of each drive, such as ssd or hdd (default: detected)", &drive_class, 0, 0 },
        CLI_END
    };
    struct client     c = { { "ringstack cluster add-drive", "Add drives to the running node. Each PATH is an empty directory, or a drive moved from another node.",
                              "PATH...", 1, MEMBER_DRIVES_MAX, options }, .has_json = true };
    json_t           *answer = NULL;
    int               status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    json_t *paths = json_array();
    int     rc = read_paths(c.operands, argv + 1, paths, &c.err);
    if (rc == 0)
        rc = client_call(&c, "POST", "/cluster/add-drive",
                         json_pack("{s:O, s:s*, s:o*}", "paths", paths, "class", drive_class,
                                   "weight", weight == UINT64_MAX ? NULL : json_integer((json_int_t)weight)), &answer);
    status = rc ? client_failed(&c) : print_drives(&c, answer);
    json_decref(paths);
    json_decref(answer);
    return status;
}

/* For a command whose operand is a drive's id. As client_parse(). */
static int parse_drive(struct client *c, int argc, char **argv, json_int_t *ret_id)
{
    uint64_t id = 0;
    int      status = client_parse(c, argc, argv);

    if (status < 0 && (!config_parse_u64(argv[1], &id) || id >= RING_NONE))
        return cli_usage(&c->command, "'%s' is not a drive id", argv[1]);
    *ret_id = (json_int_t)id;
    return status;
}

int cluster_run_fail_drive(int argc, char **argv)
{
    struct client c = { .command = { "ringstack cluster fail-drive", "Mark a drive of this node as failed, so that it can be replaced. It stays out of service until "
                                     "the node restarts. Refused if data would become unreadable.", "ID", 1, 1, NULL } };
    json_int_t    id = 0;
    int           status = parse_drive(&c, argc, argv, &id);

    if (status >= 0)
        return status;
    int rc = client_call(&c, "POST", "/cluster/fail-drive", json_pack("{s:I}", "device", id), NULL);
    if (rc)
        return client_failed(&c);
    printf("drive %lld is out of service; mount an empty drive at its path, then run 'ringstack repair replace%s %lld'\n", id, client_data_option(&c), id);
    return 0;
}

int cluster_run_clear_errors(int argc, char **argv)
{
    struct client c = { .command = { "ringstack cluster clear-errors", "Forget the errors and bad sectors that a drive of this node has had so far, as after "
                                     "changing a cable. Health warns again of new ones. This also ends the warning "
                                     "that the disks behind the drive's RAID controller are not watched.", "ID", 1, 1, NULL } };
    json_int_t    id = 0;
    int           status = parse_drive(&c, argc, argv, &id);

    return status >= 0 ? status : client_run(&c, "POST", "/cluster/clear-errors", json_pack("{s:I}", "device", id), NULL);
}

/* Prints the progress if it differs from '*shown', which sums it up. */
static void print_erasing(const json_t *report, json_int_t *shown)
{
    const json_t *drive;
    json_int_t    sum = 0;
    size_t        i;

    json_array_foreach (json_object_get(report, "drives"), i, drive)
        sum += json_object_get(drive, "percent") ? number_of(drive, "percent") : 100;
    if (*shown < 0)
        puts("erasing; that goes on if you interrupt this command, and running it again shows the result");
    json_array_foreach (json_object_get(report, "drives"), i, drive)
        if (sum != *shown && json_object_get(drive, "percent"))
            printf("drive %lld: %lld%% done\n", (long long)number_of(drive, "id"), (long long)number_of(drive, "percent"));
    *shown = sum;
    fflush(stdout);
}

int cluster_call_removal(struct client *c, const char *path, json_t *request)
{
    const json_t *drive;
    json_t       *report = NULL;
    size_t        i;
    json_int_t    shown = -1;
    int           rc;

    while ((rc = client_call(c, "POST", path, json_incref(request), &report)) == 0 && flag_of(report, "erasing")) {
        print_erasing(report, &shown);
        json_decref(report);
        report = NULL;
    }
    json_decref(request);
    if (rc)
        return rc;
    if (!json_object_get(report, "drives"))
        puts("NOT erased: the running node's release erases no drives; wipe them before they leave your hands");
    json_array_foreach (json_object_get(report, "drives"), i, drive) {
        printf("drive %lld at %s is removed ", (long long)number_of(drive, "id"), string_of(drive, "path"));
        if (json_object_get(drive, "free_space_kept"))
            printf("and erased, but NOT its free space, where old data can remain: %s; wipe the disk before it leaves your hands\n",
                   string_of(drive, "free_space_kept"));
        else if (flag_of(drive, "erased"))
            puts("and erased, with its free space");
        else
            printf("but NOT erased: %s; wipe it before it leaves your hands\n", string_of(drive, "why"));
    }
    const json_t *secrets = json_object_get(report, "secrets");
    if (flag_of(secrets, "erased"))
        puts("this node's copy of the control store and of the cluster's keys is erased; credential files, logs and servers' files stay");
    else if (secrets)
        printf("the secrets in this node's data directory are NOT all erased: %s\n", string_of(secrets, "why"));
    json_decref(report);
    return 0;
}

int cluster_run_remove_drive(int argc, char **argv)
{
    struct client c = { { "ringstack cluster remove-drive", "Remove a drained drive from the cluster, and erase it if it works. Its node closes it at the next restart.", "ID", 1, 1, NULL },
                        .data_help = "data directory of the drive's node, or of any node if the drive is lost" };
    json_int_t    id = 0;
    int           status = parse_drive(&c, argc, argv, &id);

    if (status >= 0)
        return status;
    return cluster_call_removal(&c, "/cluster/remove-drive", json_pack("{s:I}", "drive", id)) ? client_failed(&c) : 0;
}
