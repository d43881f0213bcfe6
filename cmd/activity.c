/* cmd/activity.c - `ringstack activity`: searches the activity log. */
#include <stdio.h>

#include "admin/activity/store.h"
#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/request.h"
#include "cmd/text_table.h"

enum { LIMIT_DEFAULT = 50, LIMIT_MAX = 100000 };

static const char *either(const json_t *entry, const char *first, const char *second)
{
    if (string_of(entry, first)[0])
        return string_of(entry, first);
    return string_of(entry, second)[0] ? string_of(entry, second) : "-";
}

static const char *describe_action(struct text_table *table, const json_t *entry, const char *const *members)
{
    const char *text = string_of(entry, "action");

    for (; *members; members++)
        if (string_of(entry, *members)[0])
            text = text_table_format(table, "%s %s", text, string_of(entry, *members));
    return text;
}

/* The rows of a change have only the last column. */
static void add_line(struct text_table *table, const char *line)
{
    text_table_add(table, "", "", "", "", "", line);
}

static void add_change(struct text_table *table, const json_t *change)
{
    const json_t *fields = json_object_get(change, "fields");
    const char *op = string_of(change, "op"), *owner = string_of(change, "owner");

    add_line(table, text_table_format(table, "  %s %s %s%s%s", op, string_of(change, "kind"),
                                      either(change, "name", "id"), owner[0] ? " of " : "", owner));
    for (size_t i = 0; i < json_array_size(fields); i++) {
        const json_t *field = json_array_get(fields, i);
        const char *old = either(field, "old", "old"), *value = either(field, "new", "old");

        if (flag_of(field, "hidden"))
            value = strcmp(op, "update") == 0 ? "changed (hidden)" : "(hidden)";
        else if (strcmp(op, "update") == 0)
            value = text_table_format(table, "%s -> %s", old, either(field, "new", "new"));
        add_line(table, text_table_format(table, "    %s: %s", string_of(field, "field"), value));
    }
}

static void add_changes(struct text_table *table, const json_t *entry)
{
    const json_t *changes = json_object_get(entry, "changes");

    for (size_t i = 0; i < json_array_size(changes); i++)
        add_change(table, json_array_get(changes, i));
    if (number_of(entry, "omitted"))
        add_line(table, text_table_format(table, "  and %lld more, which the log had no room for",
                                          number_of(entry, "omitted")));
}

static void add_entry(struct text_table *table, const json_t *entry)
{
    static const char *const named[] = {"name", "subject", NULL}, *const unnamed[] = {"request", NULL},
                             *const detailed[] = {"detail", NULL};
    const char *const *members = string_of(entry, "subject")[0] ? named : unnamed;

    if (string_of(entry, "detail")[0])
        members = detailed;
    text_table_add(table, text_table_format(table, "%.19sZ", string_of(entry, "time")),
                   either(entry, "user", "user_id"), either(entry, "project", "project_id"),
                   either(entry, "address", "address"), string_of(entry, "result"),
                   describe_action(table, entry, members));
    add_changes(table, entry);
}

static void print_answer(const json_t *answer)
{
    static const char *const members[] = {"name", "subject", "progress", NULL};
    const json_t *entries = json_object_get(answer, "entries"), *running = json_object_get(answer, "running");
    struct text_table table = {0};

    if (json_array_size(entries))
        text_table_add(&table, "TIME", "USER", "PROJECT", "ADDRESS", "RESULT", "ACTION");
    else
        puts("no entries match");
    for (size_t i = json_array_size(entries); i > 0; i--)
        add_entry(&table, json_array_get(entries, i - 1));
    text_table_print(&table, stdout);
    for (size_t i = 0; i < json_array_size(running); i++)
        text_table_add(&table,
                       text_table_format(&table, "in progress: %s",
                                         describe_action(&table, json_array_get(running, i), members)));
    text_table_print(&table, stdout);
}

/* The last page, with the entries of all pages and each node that was silent for one of them. */
static int fetch(struct client *c, json_t *request, uint64_t limit, json_t **ret_answer)
{
    json_t *entries = json_array(), *silent = json_array(), *page = NULL;
    int rc;

    do {
        uint64_t left = limit - json_array_size(entries);

        json_object_set_new(
            request, "limit",
            json_sprintf("%u", (unsigned)(left < ACTIVITY_PAGE_MAX ? left : ACTIVITY_PAGE_MAX)));
        json_object_set_new(request, "marker", json_string(string_of(page, "next")));
        json_decref(page);
        page = NULL;
        rc = client_call(c, "GET", "/activity", json_incref(request), &page);
        json_array_extend(entries, json_object_get(page, "entries"));
        if (json_array_size(silent) == 0)
            json_array_extend(silent, json_object_get(page, "silent_nodes"));
    } while (rc == 0 && string_of(page, "next")[0] && json_array_size(entries) < limit);
    json_object_set_new(page, "complete", json_boolean(json_array_size(silent) == 0));
    json_object_set_new(page, "entries", entries);
    json_object_set_new(page, "silent_nodes", silent);
    *ret_answer = page;
    return rc;
}

static int run(struct client *c, json_t *request, uint64_t limit)
{
    json_t *answer = NULL;

    if (fetch(c, request, limit, &answer)) {
        json_decref(answer);
        return client_failed(c);
    }
    (c->json ? print_json : print_answer)(answer);
    const json_t *silent = json_object_get(answer, "silent_nodes");
    for (size_t i = 0; i < json_array_size(silent); i++)
        fprintf(stderr, "%s: node %lld did not answer, so some of its entries may be missing\n",
                c->command.name, json_integer_value(json_array_get(silent, i)));
    json_decref(answer);
    return 0;
}

int cmd_activity(int argc, char **argv)
{
    const char *project = NULL, *since = NULL, *until = NULL;
    uint64_t limit = LIMIT_DEFAULT;
    const struct cli_option options[] = {
        {"project", CLI_STRING, "PROJECT", "only this project's entries", &project, 0, 0},
        {"since", CLI_STRING, "TIME", "from then on: an age such as 2h, a date, or a time in UTC", &since, 0,
         0},
        {"until", CLI_STRING, "TIME", "before then", &until, 0, 0},
        {"limit", CLI_U64, "N", "how many of the newest entries (default: 50)", &limit, 1, LIMIT_MAX},
        CLI_END};
    struct client c = {{"ringstack activity",
                        "Show changes, logins and the cluster's own actions that have all of the words.",
                        "[WORD]...", 0, ACTIVITY_WORDS_MAX, options},
                       .has_json = true};
    struct text words = {.limit = ACTIVITY_BATCH_BYTES};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    for (int i = 1; i <= c.operands; i++) {
        text_add(&words, slice_str(argv[i]));
        text_lit(&words, " ");
    }
    text_add(&words, slice_of("", 1));
    json_t *request = json_object();
    if (words.failed)
        status = cli_usage(&c.command, "the words are too long");
    else if (request_set_text(request, "find", words.data, &c.err) ||
             request_set_text(request, "project", project, &c.err) ||
             request_set_text(request, "since", since, &c.err) ||
             request_set_text(request, "until", until, &c.err))
        status = client_failed(&c);
    else
        status = run(&c, request, limit);
    json_decref(request);
    text_done(&words);
    return status;
}
