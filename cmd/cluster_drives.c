/* cmd/cluster_drives.c - drives of a machine that is a member: more of them while it serves, and an end of those that are gone. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/cli.h"
#include "base/config.h"
#include "cmd/node/cloud_private.h"
#include "cmd/cluster_form.h"
#include "cmd/node/cluster_join.h"
#include "cmd/node/operator.h"

static int failed(const struct cli_command *command, const struct error *err)
{
    fprintf(stderr, "%s: %s\n", command->name, err->text);
    return 1;
}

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

static int print_drives(const json_t *answer, const char *data, bool json)
{
    const json_t *drives = json_object_get(answer, "drives"), *drive;
    size_t        i;
    int           status = 0;

    if (json) {
        json_dumpf(answer, stdout, JSON_INDENT(2));
        putchar('\n');
    }
    json_array_foreach (drives, i, drive) {
        const char *why = json_string_value(json_object_get(drive, "why")), *path = json_string_value(json_object_get(drive, "path"));
        int         id = (int)json_integer_value(json_object_get(drive, "id"));
        status |= why != NULL;
        if (!json)
            printf("drive %d, %s: %s\n", id, path, why ? why : "in service");
    }
    if (!json && !status && !strcmp(data, "data"))
        puts("to store data on a new drive:  ringstack ring add ID && ringstack ring apply");
    else if (!json && !status)
        printf("to store data on a new drive:  ringstack ring add --data %s ID && ringstack ring apply --data %s\n", data, data);
    return status;
}

int cluster_run_add_drive(int argc, char **argv)
{
    const char        *data = "data";
    uint64_t           weight = UINT64_MAX;
    bool               json = false;
    struct cli_option  options[] = {
        { "data", CLI_STRING, "DIR", "data directory of this machine (default: data, or " OPERATOR_INSTALLED ")", &data, 0, 0 },
        { "weight", CLI_U64, "N", "ring weight of each drive (default: in proportion to its size)", &weight, 0, MEMBER_WEIGHT_MAX },
        { "json", CLI_BOOL, NULL, "print JSON", &json, 0, 0 },
        CLI_END
    };
    struct cli_command command = { "ringstack cluster add-drive", "Add drives to the running node. Each PATH is an empty directory, or a drive moved from another node.", "PATH...", 1, MEMBER_DRIVES_MAX, options };
    struct error       err;
    json_t            *answer = NULL;
    int                count;

    int status = cli_parse(&command, argc, argv, &count);
    if (status >= 0)
        return status;
    json_t *paths = json_array();
    int     rc = read_paths(count, argv + 1, paths, &err);
    json_t *request = json_pack("{s:o, s:o*}", "paths", paths, "weight", weight == UINT64_MAX ? NULL : json_integer((json_int_t)weight));
    if (rc == 0)
        rc = operator_call(data, "POST", "/cluster/add-drive", request, &answer, &err);
    json_decref(request);
    status = rc ? failed(&command, &err) : print_drives(answer, data, json);
    json_decref(answer);
    return status;
}

int cluster_run_remove_drive(int argc, char **argv)
{
    const char        *data = "data";
    struct cli_option  options[] = {
        { "data", CLI_STRING, "DIR", "data directory of the drive's node, or of any node if the drive is lost", &data, 0, 0 },
        CLI_END
    };
    struct cli_command command = { "ringstack cluster remove-drive", "Remove a drained drive from the cluster. Its node closes it at the next restart.", "ID", 1, 1, options };
    struct error       err;
    json_t            *answer = NULL;
    uint64_t           id;

    int status = cli_parse(&command, argc, argv, NULL);
    if (status >= 0)
        return status;
    if (!config_parse_u64(argv[1], &id) || id >= RING_NONE)
        return cli_usage(&command, "'%s' is not a drive id", argv[1]);
    json_t *request = json_pack("{s:I}", "drive", (json_int_t)id);
    int     rc = operator_call(data, "POST", "/cluster/remove-drive", request, &answer, &err);
    json_decref(request);
    json_decref(answer);
    return rc ? failed(&command, &err) : 0;
}
