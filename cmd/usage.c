/* cmd/usage.c - `ringstack usage`: what each project stores and runs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/client.h"
#include "cmd/commands.h"

static const struct {
    const char *title, *member;
    uint64_t unit_bytes; /* 0: a count. */
} columns[] = {
    {"OBJECTS", "objects", 0},
    {"OBJECT GiB", "object_bytes", 1},
    {"VOLUMES", "volumes", 0},
    {"VOLUME GiB", "volume_gib", 1 << 30},
    {"IMAGES", "images", 0},
    {"IMAGE GiB", "image_mib", 1 << 20},
    {"SERVERS", "servers", 0},
    {"VCPUS", "vcpus", 0},
    {"RAM GiB", "ram_mib", 1 << 20},
    {"DISK GiB", "server_disk_gib", 1 << 30},
    {"FLOATING IPS", "floating_ips", 0},
};
enum { COLUMNS = sizeof columns / sizeof columns[0] };

static void print_row(const json_int_t values[COLUMNS])
{
    for (size_t i = 0; i < COLUMNS; i++) {
        int width = (int)strlen(columns[i].title) + 2;
        if (columns[i].unit_bytes)
            printf("%*.2f ", width, (double)values[i] * (double)columns[i].unit_bytes / (1 << 30));
        else
            printf("%*lld ", width, (long long)values[i]);
    }
    putchar(' ');
}

static void print_size(const json_t *object, const char *member, int width)
{
    json_int_t bytes = number_of(object, member);
    char size[16], text[24];

    snprintf(text, sizeof text, "%s%s", bytes < 0 ? "-" : "", size_text(size, llabs(bytes)));
    printf("%*s ", width, json_is_integer(json_object_get(object, member)) ? text : "-");
}

static void print_ratio(const json_t *value, double unit, const char *suffix, int width)
{
    char text[32];

    snprintf(text, sizeof text, "%.2f%s", json_number_value(value) / unit, suffix);
    printf("%*s ", width, json_is_number(value) ? text : "-");
}

/* Nodes before 0.4 report no space. */
static void print_space(const json_t *space)
{
    const json_t *policy;
    size_t n;

    if (!space)
        return;
    printf("%12s %12s %12s %12s %12s %14s  POLICY\n", "CAPACITY", "FREE", "PROVISIONED", "OVERCOMMIT",
           "GROWTH/DAY", "FULL IN");
    json_array_foreach(json_object_get(space, "policies"), n, policy)
    {
        print_size(policy, "capacity_bytes", 12);
        print_size(policy, "free_bytes", 12);
        print_size(policy, "provisioned_bytes", 12);
        print_ratio(json_object_get(policy, "overcommit"), 1, "x", 12);
        print_size(policy, "growth_bytes_per_day", 12);
        print_ratio(json_object_get(policy, "full_in_seconds"), 86400, " days", 14);
        putchar(' ');
        print_plain(stdout, string_of(policy, "name"));
        putchar('\n');
    }
    const json_t *disks = json_object_get(space, "disks");
    printf("%12s %12s %12s\n", "NEEDED", "SNAPSHOTS", "RECLAIMABLE");
    print_size(disks, "needed_bytes", 12);
    print_size(disks, "snapshot_bytes", 12);
    print_size(disks, "reclaimable_bytes", 12);
    printf(" all virtual disks\n");
}

static void print_table(const json_t *answer)
{
    json_int_t values[COLUMNS], totals[COLUMNS] = {0};
    const json_t *project;
    size_t n;

    for (size_t i = 0; i < COLUMNS; i++)
        printf("  %s ", columns[i].title);
    printf(" DOMAIN/PROJECT\n");
    json_array_foreach(json_object_get(answer, "projects"), n, project)
    {
        for (size_t i = 0; i < COLUMNS; i++) {
            values[i] = number_of(project, columns[i].member);
            totals[i] += values[i];
        }
        print_row(values);
        print_plain(stdout, string_of(project, "domain"));
        putchar('/');
        print_plain(stdout, string_of(project, "name"));
        putchar('\n');
    }
    print_row(totals);
    printf("total\n");
    print_space(json_object_get(answer, "space"));
}

static void print_quota(const json_t *bucket, const char *member, double unit, int decimals)
{
    if (json_object_get(bucket, member))
        printf("%14.*f ", decimals, (double)number_of(bucket, member) / unit);
    else
        printf("%14s ", "-");
}

static void print_buckets(const json_t *answer)
{
    const json_t *buckets = json_object_get(answer, "buckets"), *bucket;
    size_t n;

    if (!buckets) {
        printf("This node runs an older release, which does not report buckets.\n");
        return;
    }
    printf("%10s %14s %12s %14s %8s %12s  DOMAIN/PROJECT/BUCKET\n", "GiB", "QUOTA GiB", "OBJECTS",
           "QUOTA OBJECTS", "UPLOADS", "OLDEST DAYS");
    json_array_foreach(buckets, n, bucket)
    {
        printf("%10.2f ", (double)number_of(bucket, "bytes") / (1 << 30));
        print_quota(bucket, "quota_bytes", 1 << 30, 2);
        printf("%12lld ", (long long)number_of(bucket, "objects"));
        print_quota(bucket, "quota_objects", 1, 0);
        printf("%8lld %12.1f  ", (long long)number_of(bucket, "uploads"),
               (double)number_of(bucket, "oldest_upload_s") / 86400);
        print_plain(stdout, string_of(bucket, "domain"));
        putchar('/');
        print_plain(stdout, string_of(bucket, "project"));
        putchar('/');
        print_plain(stdout, string_of(bucket, "name"));
        putchar('\n');
    }
    if (number_of(answer, "omitted"))
        printf("and %lld smaller buckets\n", (long long)number_of(answer, "omitted"));
}

int cmd_usage(int argc, char **argv)
{
    bool buckets = false;
    const struct cli_option options[] = {
        {.name = "buckets",
         .kind = CLI_BOOL,
         .value = &buckets,
         .help = "show each bucket's size, quota and unfinished uploads instead"},
        {0}};
    struct client c = {
        .command =
            {.name = "ringstack usage",
             .summary =
                 "Show what each project stores and runs; --json has more counts. Run it on a proxy node.",
             .options = options},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (buckets)
        return client_run(&c, "GET", "/usage", json_pack("{s:b}", "buckets", 1), print_buckets);
    return client_run(&c, "GET", "/usage", NULL, print_table);
}
