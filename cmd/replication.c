/* cmd/replication.c - `ringstack replication`: a replicated bucket and its replicas. */
#include <stdio.h>

#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/request.h"
#include "cmd/backup/cluster_restore.h"
#include "cmd/text_table.h"

/* As client_parse(). With -1, '*ret_request' is the caller's. */
static int parse_bucket(struct client *c, int argc, char **argv, json_t **ret_request)
{
    static const char *project;
    static const struct cli_option options[] = {{"project", CLI_STRING, "PROJECT",
                                                 "the bucket's project, by name, DOMAIN/NAME or ID", &project,
                                                 0, 0},
                                                CLI_END};

    c->command.options = options;
    int status = client_parse(c, argc, argv);
    if (status >= 0)
        return status;
    if (project == NULL)
        return cli_usage(&c->command, "--project is needed");
    *ret_request = json_object();
    if (request_set_text(*ret_request, "project", project, &c->err) == 0 &&
        request_set_text(*ret_request, "bucket", argv[1], &c->err) == 0)
        return -1;
    json_decref(*ret_request);
    return client_failed(c);
}

static int run_resync(int argc, char **argv)
{
    struct client c = {.command = {"ringstack replication resync",
                                   "Compare a bucket with its replicas, and send again what they lack.",
                                   "BUCKET", 1, 1, NULL}};
    json_t *request = NULL;
    int status = parse_bucket(&c, argc, argv, &request);

    if (status >= 0)
        return status;
    if (client_call(&c, "POST", "/replication/resync", request, NULL))
        return client_failed(&c);
    puts("The comparison is queued. It has ended when the target's ringstack_replication_backlog is 0.");
    return 0;
}

static void print_failures(const json_t *failures)
{
    struct text_table table = {0};

    for (size_t i = 0; i < json_array_size(failures); i++) {
        const json_t *f = json_array_get(failures, i);

        text_table_add(&table, string_of(f, "version_id"), flag_of(f, "retried") ? "retrying" : "given up",
                       text_table_format(&table, "%s/%s", string_of(f, "target"), string_of(f, "bucket")),
                       string_of(f, "key"));
    }
    text_table_print(&table, stdout);
}

static int run_failed(int argc, char **argv)
{
    struct client c = {{"ringstack replication failed",
                        "List the versions of a bucket whose replication status is FAILED.", "BUCKET", 1, 1,
                        NULL},
                       .has_json = true};
    json_t *request = NULL;
    int status = parse_bucket(&c, argc, argv, &request), rc = 0;
    size_t count = 0;

    if (status >= 0)
        return status;
    json_t *all = json_pack("{s:[]}", "failed");
    for (bool more = true; more && rc == 0;) {
        json_t *page = NULL;

        rc = client_call(&c, "GET", "/replication/failed", json_incref(request), &page);
        json_t *failures = json_object_get(page, "failed");
        count += json_array_size(failures);
        if (c.json)
            json_array_extend(json_object_get(all, "failed"), failures);
        else
            print_failures(failures);
        more = json_object_update(request, json_object_get(page, "next")) == 0;
        json_decref(page);
    }
    if (rc == 0 && c.json)
        print_json(all);
    else if (rc == 0 && count == 0)
        puts("No version has failed.");
    json_decref(all);
    json_decref(request);
    return rc ? client_failed(&c) : 0;
}

int cmd_replication(int argc, char **argv)
{
    static const struct subcommand commands[] = {
        {"resync", "compare a bucket with its replicas, and send what they lack", run_resync},
        {"failed", "list the versions that a destination has refused", run_failed},
        {0},
    };

    return run_subcommand("ringstack replication", "Check and repair the replicas of a bucket.", commands,
                          argc, argv);
}
