/* cmd/usage.c - `ringstack usage`: what each project stores and runs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/text_table.h"
#include "cmd/usage_month.h"

static const struct {
    const char *title, *member;
    uint64_t unit_bytes; /* 0: a count. */
} columns[] = {
    {"OBJECTS", "objects", 0},
    {"OBJECT GiB", "object_bytes", 1},
    {"VOLUMES", "volumes", 0},
    {"VOLUME GiB", "volume_gib", 1 << 30},
    {"SHARES", "shares", 0},
    {"SHARE GiB", "share_gib", 1 << 30},
    {"IMAGES", "images", 0},
    {"IMAGE GiB", "image_mib", 1 << 20},
    {"SERVERS", "servers", 0},
    {"VCPUS", "vcpus", 0},
    {"RAM GiB", "ram_mib", 1 << 20},
    {"DISK GiB", "server_disk_gib", 1 << 30},
    {"FLOATING IPS", "floating_ips", 0},
};
enum { COLUMNS = sizeof columns / sizeof columns[0] };

/* Names come last, after so many columns of numbers. */
static struct text_table make_table(unsigned numbers)
{
    return (struct text_table){.right_aligned = (1U << numbers) - 1};
}

static void add_row(struct text_table *table, const json_int_t values[COLUMNS], const char *name)
{
    const char *cells[COLUMNS + 2] = {[COLUMNS] = name};

    for (size_t i = 0; i < COLUMNS; i++) {
        if (columns[i].unit_bytes)
            cells[i] = text_table_format(table, "%.2f",
                                         (double)values[i] * (double)columns[i].unit_bytes / (1 << 30));
        else
            cells[i] = text_table_format(table, "%lld", (long long)values[i]);
    }
    text_table_add_cells(table, cells);
}

static const char *format_size(struct text_table *table, const json_t *object, const char *member)
{
    json_int_t bytes = number_of(object, member);
    char size[16];

    if (!json_is_integer(json_object_get(object, member)))
        return "-";
    return text_table_format(table, "%s%s", bytes < 0 ? "-" : "", size_text(size, llabs(bytes)));
}

static const char *format_ratio(struct text_table *table, const json_t *value, double unit,
                                const char *suffix)
{
    return json_is_number(value) ? text_table_format(table, "%.2f%s", json_number_value(value) / unit, suffix)
                                 : "-";
}

static void print_space(const json_t *space)
{
    struct text_table table = make_table(6);
    const json_t *policy;
    size_t n;

    text_table_add(&table, "CAPACITY", "FREE", "PROVISIONED", "OVERCOMMIT", "GROWTH/DAY", "FULL IN",
                   "POLICY");
    json_array_foreach(json_object_get(space, "policies"), n, policy)
        text_table_add(&table, format_size(&table, policy, "capacity_bytes"),
                       format_size(&table, policy, "free_bytes"),
                       format_size(&table, policy, "provisioned_bytes"),
                       format_ratio(&table, json_object_get(policy, "overcommit"), 1, "x"),
                       format_size(&table, policy, "growth_bytes_per_day"),
                       format_ratio(&table, json_object_get(policy, "full_in_seconds"), 86400, " days"),
                       string_of(policy, "name"));
    text_table_print(&table, stdout);

    const json_t *disks = json_object_get(space, "disks");
    table = make_table(3);
    text_table_add(&table, "NEEDED", "SNAPSHOTS", "RECLAIMABLE");
    text_table_add(&table, format_size(&table, disks, "needed_bytes"),
                   format_size(&table, disks, "snapshot_bytes"),
                   format_size(&table, disks, "reclaimable_bytes"), "all virtual disks");
    text_table_print(&table, stdout);
}

static void print_table(const json_t *answer)
{
    const char *headings[COLUMNS + 2] = {[COLUMNS] = "DOMAIN/PROJECT"};
    json_int_t values[COLUMNS], totals[COLUMNS] = {0};
    struct text_table table = make_table(COLUMNS);
    const json_t *project;
    size_t n;

    for (size_t i = 0; i < COLUMNS; i++)
        headings[i] = columns[i].title;
    text_table_add_cells(&table, headings);
    json_array_foreach(json_object_get(answer, "projects"), n, project) {
        for (size_t i = 0; i < COLUMNS; i++) {
            values[i] = number_of(project, columns[i].member);
            totals[i] += values[i];
        }
        add_row(&table, values,
                text_table_format(&table, "%s/%s", string_of(project, "domain"), string_of(project, "name")));
    }
    add_row(&table, totals, "total");
    text_table_print(&table, stdout);
    print_space(json_object_get(answer, "space"));
}

static const char *format_amount(struct text_table *table, const json_t *bucket, const char *member,
                                 double unit, int decimals)
{
    return text_table_format(table, "%.*f", decimals, (double)number_of(bucket, member) / unit);
}

static const char *format_quota(struct text_table *table, const json_t *bucket, const char *member,
                                double unit, int decimals)
{
    return json_object_get(bucket, member) ? format_amount(table, bucket, member, unit, decimals) : "-";
}

static void print_buckets(const json_t *answer)
{
    const json_t *buckets = json_object_get(answer, "buckets"), *bucket;
    struct text_table table = make_table(6);
    size_t n;

    text_table_add(&table, "GiB", "QUOTA GiB", "OBJECTS", "QUOTA OBJECTS", "UPLOADS", "OLDEST DAYS",
                   "DOMAIN/PROJECT/BUCKET");
    json_array_foreach(buckets, n, bucket)
        text_table_add(&table, format_amount(&table, bucket, "bytes", 1 << 30, 2),
                       format_quota(&table, bucket, "quota_bytes", 1 << 30, 2),
                       format_amount(&table, bucket, "objects", 1, 0),
                       format_quota(&table, bucket, "quota_objects", 1, 0),
                       format_amount(&table, bucket, "uploads", 1, 0),
                       format_amount(&table, bucket, "oldest_upload_s", 86400, 1),
                       text_table_format(&table, "%s/%s/%s", string_of(bucket, "domain"),
                                         string_of(bucket, "project"), string_of(bucket, "name")));
    text_table_print(&table, stdout);
    if (number_of(answer, "omitted"))
        printf("and %lld smaller buckets\n", (long long)number_of(answer, "omitted"));
}

int cmd_usage(int argc, char **argv)
{
    const char *month = NULL, *project = NULL;
    bool buckets = false, csv = false;
    const struct cli_option options[] = {
        {.name = "buckets",
         .kind = CLI_BOOL,
         .value = &buckets,
         .help = "show each bucket's size, quota and unfinished uploads instead"},
        {"month", CLI_STRING, "MONTH", "show what was used in a month, such as 2026-12, dec, this or last",
         &month, 0, 0},
        {"project", CLI_STRING, "PROJECT", "with --month: only this project, by name or ID", &project, 0, 0},
        {"csv", CLI_BOOL, NULL, "with --month: print CSV with a line for each project, day and meter", &csv,
         0, 0},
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
    if (!month && (project || csv))
        return cli_usage(&c.command, "%s needs --month", csv ? "--csv" : "--project");
    if ((month && buckets) || (csv && c.json))
        return cli_usage(&c.command, "give %s, not both",
                         buckets ? "--month or --buckets" : "--csv or --json");
    if (month)
        return usage_show_month(&c, month, project, csv);
    if (buckets)
        return client_run(&c, "GET", "/usage", json_pack("{s:b}", "buckets", 1), print_buckets);
    return client_run(&c, "GET", "/usage", NULL, print_table);
}
