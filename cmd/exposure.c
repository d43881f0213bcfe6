/* cmd/exposure.c - `ringstack exposure`: what is public, open, unused or not encrypted. */
#include <stdio.h>

#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/text_table.h"

static const struct section {
    const char *kind, *title;
    const char *id, *detail; /* Headings. NULL: the kind has no such column. */
    bool has_use;
} sections[] = {
    {"public_bucket", "Public buckets", NULL, "PUBLIC BY", false},
    {"public_objects", "Buckets with public objects", NULL, "SUCH AS", false},
    {"website", "Websites", NULL, "API", false},
    {"open_port", "Ports that are open to the world", "ID", "OPEN", false},
    {"open_balancer", "Load balancers that admit everybody", "ID", "OPEN", false},
    {"open_share", "Shares that admit everybody", "ID", "RULE", false},
    {"admin_without_factor", "Admins without a second factor", "ID", "DOMAIN", false},
    {"key_without_maker", "Access keys whose maker is gone", "KEY", "MAKER", true},
    {"unused_key", "Unused access keys", "KEY", NULL, true},
    {"unused_application", "Unused application credentials", "ID", "USER", true},
    {"unused_user", "Users who have not logged in", "ID", "DOMAIN", true},
    {"plain_volume", "Volumes that are not encrypted", "ID", NULL, false},
    {"plain_share", "Shares that are not encrypted", "ID", NULL, false},
    {"plain_server", "Servers whose own disks are not encrypted", "ID", NULL, false},
    {"plain_memory", "Suspended servers, whose memory is in a plain file", "ID", "HOST", false},
    {"plain_image", "Images that are not encrypted", "ID", NULL, false},
    {"plain_bucket", "Buckets that do not encrypt new objects", NULL, NULL, false},
    {"plain_objects", "Buckets with older objects that are not encrypted", NULL, "SUCH AS", false},
};

static void add_row(struct text_table *table, const struct section *s, const char *const texts[5])
{
    const bool shown[] = {true, true, s->id, s->detail, s->has_use};
    const char *cells[6] = {0};

    for (size_t i = 0, count = 0; i < sizeof shown / sizeof *shown; i++)
        if (shown[i])
            cells[count++] = texts[i][0] ? texts[i] : "-";
    text_table_add_cells(table, cells);
}

static void print_section(const struct section *s, const json_t *findings)
{
    struct text_table table = {0};
    size_t i, count = 0;
    const json_t *f;

    json_array_foreach(findings, i, f) {
        if (strcmp(string_of(f, "kind"), s->kind) != 0)
            continue;
        if (count++ == 0)
            add_row(&table, s, (const char *const[]){"PROJECT", "NAME", s->id, s->detail, "LAST USE"});
        const char *used = string_of(f, "last_used_at");
        add_row(&table, s,
                (const char *const[]){string_of(f, "project"), string_of(f, "name"), string_of(f, "id"),
                                      string_of(f, "detail"), used[0] ? used : "none recorded"});
    }
    if (count == 0)
        return;
    printf("%s: %zu\n", s->title, count);
    text_table_print(&table, stdout);
    putchar('\n');
}

static void print_report(const json_t *findings, const json_t *unread)
{
    struct text_table table = {0};
    const json_t *u;
    size_t i;

    for (i = 0; i < sizeof sections / sizeof *sections; i++)
        print_section(&sections[i], findings);
    if (json_array_size(unread) == 0) {
        printf("Findings: %zu\n", json_array_size(findings));
        return;
    }
    puts("The report is incomplete. These could not be read:");
    text_table_add(&table, "PART", "PROJECT", "NAME", "ERROR");
    json_array_foreach(unread, i, u)
        text_table_add(&table, string_of(u, "kind"), string_of(u, "project"), string_of(u, "name"),
                       string_of(u, "error"));
    text_table_print(&table, stdout);
}

int cmd_exposure(int argc, char **argv)
{
    const char *days = NULL, *objects = NULL;
    const struct cli_option options[] = {
        {"unused-days", CLI_STRING, "N", "days after which a user or key counts as unused; 90 by default",
         &days, 0, 0},
        {"objects", CLI_STRING, "N", "the most objects to examine in one bucket; 1000000 by default",
         &objects, 0, 0},
        CLI_END};
    struct client c = {
        .command = {.name = "ringstack exposure",
                    .summary = "Report what is public, open to the world, unused or not encrypted. The exit "
                               "status is 1 if a part could not be read. Run it on a proxy node.",
                    .options = options},
        .has_json = true};
    int rc = client_parse(&c, argc, argv);

    if (rc >= 0)
        return rc;
    json_t *findings = json_array(), *unread = json_array(), *marker = NULL;
    do {
        json_t *page = NULL;

        rc = client_call(
            &c, "GET", "/exposure",
            json_pack("{s:s*, s:s*, s:o*}", "unused_days", days, "objects", objects, "marker", marker),
            &page);
        json_array_extend(findings, json_object_get(page, "findings"));
        json_array_extend(unread, json_object_get(page, "unread"));
        marker = json_incref(json_object_get(page, "marker"));
        json_decref(page);
    } while (rc == 0 && json_is_string(marker));
    json_t *report = json_pack("{s:o, s:o}", "findings", findings, "unread", unread);
    if (rc == 0 && c.json)
        print_json(report);
    else if (rc == 0)
        print_report(findings, unread);
    int status = rc ? client_failed(&c) : json_array_size(unread) > 0;
    json_decref(report);
    return status;
}
