/* cmd/cluster/cluster_growth.c - see cluster_growth.h. */
#include "cmd/cluster/cluster_growth.h"

#include <stdio.h>
#include <string.h>

#include "cmd/client.h"
#include "cmd/text_table.h"

static void print_paused(const json_t *answer)
{
    if (flag_of(answer, "paused"))
        puts("the rebalance is paused, so nothing moves before 'ringstack ring resume'");
}

static void print_raised(const json_t *answer)
{
    const json_t *rings = json_object_get(answer, "rings");

    if (json_array_size(rings) == 0) {
        puts("all metadata already has the replicas that this policy needs");
        return;
    }
    for (size_t i = 0; i < json_array_size(rings); i++)
        printf("%s gets %lld replicas in the background; 'ringstack ring status' shows the progress\n",
               json_string_value(json_array_get(rings, i)), number_of(answer, "replicas"));
    print_paused(answer);
}

int cluster_run_raise_metadata(int argc, char **argv)
{
    struct client c = {
        .command = {
            "ringstack cluster raise-metadata",
            "Give all metadata at least the replicas that a storage policy needs. This cannot be undone.",
            "POLICY", 1, 1, NULL}};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    return client_run(&c, "POST", "/cluster/raise-metadata", json_pack("{s:s}", "policy", argv[1]),
                      print_raised);
}

int cluster_run_set_default(int argc, char **argv)
{
    struct client c = {.command = {"ringstack cluster set-default",
                                   "Set the storage policy of new buckets, volumes, images and server disks.",
                                   "POLICY", 1, 1, NULL}};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    status = client_run(&c, "POST", "/cluster/set-default", json_pack("{s:s}", "policy", argv[1]), NULL);
    if (status == 0)
        printf("the default is %s; existing data keeps its policy, see 'ringstack cluster migrate' and "
               "'remove-policy'\n",
               argv[1]);
    return status;
}

/* Takes the request, and repeats it for each page. */
static int migrate(struct client *c, json_t *request, json_int_t *io_buckets)
{
    int rc = 0;

    for (bool more = true; more && rc == 0;) {
        json_t *answer = NULL;

        rc = client_call(c, "POST", "/migrations", json_incref(request), &answer);
        *io_buckets += number_of(answer, "buckets");
        more = *string_of(answer, "after") != 0;
        if (more)
            json_object_set(request, "after", json_object_get(answer, "after"));
        json_decref(answer);
    }
    json_decref(request);
    return rc;
}

static int migrate_all(struct client *c, const char *from, const char *to, json_int_t *io_buckets)
{
    json_t *answer = NULL;
    int rc = client_call(c, "GET", "/migrations/accounts", NULL, &answer);
    const json_t *accounts = json_object_get(answer, "accounts");

    for (size_t i = 0; rc == 0 && i < json_array_size(accounts); i++)
        rc = migrate(
            c,
            json_pack("{s:s, s:s, s:O}", "policy", to, "from", from, "account", json_array_get(accounts, i)),
            io_buckets);
    json_decref(answer);
    return rc;
}

int cluster_run_migrate(int argc, char **argv)
{
    struct cli_list from = {0}, named = {0};
    const struct cli_option options[] = {
        {"from", CLI_LIST, "POLICY", "the buckets of all projects that have this policy; may be repeated",
         &from, 0, 0},
        {"bucket", CLI_LIST, "ACCOUNT/NAME",
         "a bucket; an account is AUTH_ and a project id; may be repeated", &named, 0, 0},
        CLI_END};
    struct client c = {
        .command = {"ringstack cluster migrate",
                    "Give buckets another storage policy. Their objects follow in the background.", "POLICY",
                    1, 1, options}};
    json_int_t buckets = 0;
    int rc = 0, status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (!from.count == !named.count)
        return cli_usage(&c.command, "give either --from or --bucket");
    for (uint32_t i = 0; i < named.count; i++) {
        const char *slash = strchr(named.value[i], '/');

        if (!slash || slash == named.value[i] || !slash[1])
            return cli_usage(&c.command, "name a bucket as ACCOUNT/NAME");
    }
    for (uint32_t i = 0; rc == 0 && i < named.count; i++) {
        const char *bucket = named.value[i], *slash = strchr(bucket, '/');

        rc = migrate(&c,
                     json_pack("{s:s, s:s#, s:s}", "policy", argv[1], "account", bucket,
                               (int)(slash - bucket), "bucket", slash + 1),
                     &buckets);
    }
    for (uint32_t i = 0; rc == 0 && i < from.count; i++)
        rc = migrate_all(&c, from.value[i], argv[1], &buckets);
    if (rc == 0 || buckets)
        printf("%lld bucket%s changed to %s; 'ringstack cluster migrations' shows the progress\n", buckets,
               buckets == 1 ? "" : "s", argv[1]);
    return rc ? client_failed(&c) : 0;
}

int cluster_run_remove_policy(int argc, char **argv)
{
    const char *to = NULL;
    const struct cli_option options[] = {{"move-to", CLI_STRING, "POLICY",
                                          "first move its buckets, volumes, images and server disks there",
                                          &to, 0, 0},
                                         CLI_END};
    struct client c = {.command = {"ringstack cluster remove-policy",
                                   "Remove a storage policy, in the background. This cannot be undone.",
                                   "POLICY", 1, 1, options}};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    status = client_run(&c, "POST", "/cluster/remove-policy",
                        json_pack("{s:s, s:s*}", "policy", argv[1], "to", to), NULL);
    if (status == 0)
        printf("%s takes no new data, and goes once it is empty; 'ringstack cluster migrations' shows the "
               "progress\n",
               argv[1]);
    return status;
}

static void print_removal(const json_t *removal)
{
    char size[16];

    printf("policy %s is being removed: %s of virtual disks moved to %s, ", string_of(removal, "policy"),
           size_text(size, number_of(removal, "moved_bytes")), string_of(removal, "to"));
    if (json_is_true(json_object_get(removal, "counted")))
        printf("disks left: %lld\n", number_of(removal, "disks_left"));
    else
        puts("the rest is not counted yet");
    if (*string_of(removal, "obstacle"))
        printf("  at the last pass: %s\n", string_of(removal, "obstacle"));
}

static void print_migrations(const json_t *answer)
{
    const json_t *list = json_object_get(answer, "migrations"),
                 *removals = json_object_get(answer, "removals");
    char size[16];

    for (size_t i = 0; i < json_array_size(removals); i++)
        print_removal(json_array_get(removals, i));
    if (json_array_size(list) == 0) {
        if (json_array_size(removals)) /* Its next pass may yet find buckets. */
            print_paused(answer);
        else
            puts("no bucket is being migrated");
        return;
    }
    struct text_table table = {0};
    text_table_add(&table, "CHECKED", "MOVED", "BYTES", "BUCKET");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *one = json_array_get(list, i);
        const char *bucket = text_table_format(&table, "\"%s\"", string_of(one, "bucket"));

        if (number_of(one, "open_uploads"))
            bucket = text_table_format(&table, "%s; waits for open uploads: %lld", bucket,
                                       number_of(one, "open_uploads"));
        if (*string_of(one, "error"))
            bucket = text_table_format(&table, "%s; will retry: %s", bucket, string_of(one, "error"));
        text_table_add(&table, text_table_format(&table, "%lld", number_of(one, "checked")),
                       text_table_format(&table, "%lld", number_of(one, "moved")),
                       size_text(size, number_of(one, "moved_bytes")), bucket);
    }
    text_table_print(&table, stdout);
    if (flag_of(answer, "more"))
        puts("more buckets follow");
    print_paused(answer);
}

int cluster_run_migrations(int argc, char **argv)
{
    struct client c = {
        .command =
            {"ringstack cluster migrations",
             "Show the buckets that are changing their storage policy, and the policies being removed.", "",
             0, 0, NULL},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    return status >= 0 ? status : client_run(&c, "GET", "/migrations", NULL, print_migrations);
}
