/* cmd/cluster/cluster_policies.c - storage policies on the command line. */
#include "cmd/cluster/cluster_policies.h"

#include <stdio.h>
#include <string.h>

#include "cmd/client.h"
#include "cmd/text_table.h"

enum {
    TOLERANCE_TEXT_MAX = 96,
    UNUSABLE_NOTE_PERCENT = 5 /* Below that, it is mostly the rounding of partitions. */
};

/* "2 drives or 1 host" */
static const char *tolerance_text(char out[TOLERANCE_TEXT_MAX], const json_t *tolerance)
{
    static const char *const kinds[] = {"drives", "hosts", "zones", "regions"};
    int length = 0;

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        int count = (int)number_of(tolerance, kinds[i]);

        if (count > 0)
            length += snprintf(out + length, (size_t)(TOLERANCE_TEXT_MAX - length), "%s%d %.*s",
                               length ? " or " : "", count, (int)strlen(kinds[i]) - (count == 1), kinds[i]);
    }
    return length ? out : "no failure";
}

static const char *describe_tolerance(struct text_table *table, const json_t *policy)
{
    const json_t *whole = json_object_get(policy, "tolerates"),
                 *now = json_object_get(policy, "tolerates_now");
    const json_t *by_ring = json_object_get(policy, "ring_tolerates");
    bool unreadable = number_of(policy, "unavailable_partitions") || flag_of(policy, "unreadable");
    char text[TOLERANCE_TEXT_MAX];
    const char *usual = text_table_format(table, "%s", tolerance_text(text, whole));

    if (unreadable)
        return text_table_format(table, "%s; now: SOME DATA IS UNAVAILABLE", usual);
    if (json_is_false(json_object_get(policy, "verified")))
        return "unknown; the drives are checking their data";
    if (!json_equal(whole, now))
        return text_table_format(table, "%s; now: %s", usual, tolerance_text(text, now));
    if (!json_equal(whole, by_ring))
        return text_table_format(table, "%s; some data has less redundancy than the rings give", usual);
    return usual;
}

static void add_policy_row(struct text_table *table, const json_t *policy)
{
    const json_t *capacity = json_object_get(policy, "capacity");
    char data[16] = "unknown", unusable[16] = "unknown";

    if (json_is_object(capacity)) {
        size_text(data, number_of(capacity, "data_bytes"));
        size_text(unusable, number_of(capacity, "unusable_raw_bytes"));
    }
    text_table_add(table, string_of(policy, "name"), data, unusable, describe_tolerance(table, policy));
}

static void print_warnings(const json_t *policy, bool moving)
{
    const char *name = json_string_value(json_object_get(policy, "name"));
    const json_t *capacity = json_object_get(policy, "capacity");
    json_int_t raw = number_of(capacity, "raw_bytes"), unusable = number_of(capacity, "unusable_raw_bytes");

    if (number_of(policy, "undispersed_partitions"))
        printf("WARNING: %s: %lld data and metadata partitions have more replicas in one failure domain than "
               "necessary; "
               "fix: ringstack ring disperse\n",
               name, number_of(policy, "undispersed_partitions"));
    /* Drives that are being vacated count as unusable. */
    if (!moving && raw > 0 && unusable >= raw / 100 * UNUSABLE_NOTE_PERCENT)
        printf("note: %s: %.0f%% of the raw capacity is unusable, because drive %lld fills first; "
               "even out the failure domains, and weight drives by size\n",
               name, 100.0 * (double)unusable / (double)raw, number_of(capacity, "first_full_device"));
}

void cluster_print_policies(const json_t *policies, const json_t *rings)
{
    bool moving = false;

    for (size_t i = 0; i < json_array_size(rings); i++)
        moving = moving || number_of(json_array_get(rings, i), "moving") > 0;
    if (json_array_size(policies) == 0)
        return;
    struct text_table table = {0};
    text_table_add(&table, "POLICY", "CAPACITY", "UNUSABLE RAW", "TOLERATES");
    for (size_t i = 0; i < json_array_size(policies); i++)
        add_policy_row(&table, json_array_get(policies, i));
    putchar('\n');
    text_table_print(&table, stdout);
    for (size_t i = 0; i < json_array_size(policies); i++)
        print_warnings(json_array_get(policies, i), moving);
}

int cluster_run_add_policy(int argc, char **argv)
{
    struct client c = {.command = {"ringstack cluster add-policy",
                                   "Add a storage policy, such as ec-4-2, to the running cluster.", "NAME", 1,
                                   1, NULL}};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    status = client_run(&c, "POST", "/cluster/add-policy", json_pack("{s:s}", "name", argv[1]), NULL);
    if (status == 0)
        printf("added %s; 'ringstack cluster status' shows what it tolerates\n", argv[1]);
    return status;
}
