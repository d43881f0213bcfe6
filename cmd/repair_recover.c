/* cmd/repair_recover.c - see repair_recover.h. */
#include "cmd/repair_recover.h"

#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    SHOWN_MAX = 20,   /* Entries that 'recover' shows before it asks. */
    WAIT_S = 30 * 60, /* For the next partition. The recovery goes on without the command. */
    HINT_S = 60,
    LIST_TRIES = 6 /* A second apart: the others know of a stopped node by then. */
};

/* Takes 'request'. NULL: it failed, and that was said. */
static json_t *call(struct client *c, const char *method, const char *path, json_t *request)
{
    json_t *answer = NULL;

    if (client_call(c, method, path, request, &answer) != 0)
        client_failed(c);
    return answer;
}

/* --- What cannot be read. --- */

/* Several replicas, or several rows of a volume, may report the same. */
static void add_new(json_t *entries, json_t *seen, const json_t *page)
{
    size_t i;
    json_t *entry;

    json_array_foreach(json_object_get(page, "entries"), i, entry) {
        char *key = json_dumps(entry, JSON_COMPACT);

        if (!key || !json_object_get(seen, key))
            json_array_append(entries, entry);
        if (key)
            json_object_set_new(seen, key, json_true());
        free(key);
    }
}

static int list_lost(struct client *c, json_t *entries, bool *ret_rings_changed)
{
    json_t *seen = json_object(), *request = json_object();
    int rc = 0;

    while (request) {
        json_t *page = NULL;

        rc = client_call(c, "POST", "/healing/lost", request, &page);
        if (rc)
            break;
        add_new(entries, seen, page);
        *ret_rings_changed = json_is_true(json_object_get(page, "rings_changed"));
        request = json_incref(json_object_get(page, "next"));
        json_decref(page);
    }
    json_decref(seen);
    return rc;
}

/* When a drive goes, others take over its shards, so the list begins again. NULL: it failed, and that was said. */
static json_t *find_lost(struct client *c, bool *ret_rings_changed)
{
    for (int tries = 1;; tries++) {
        json_t *entries = json_array();
        int rc = list_lost(c, entries, ret_rings_changed);

        if (rc == 0)
            return entries;
        json_decref(entries);
        if (tries == LIST_TRIES || (rc != -E_UNAVAILABLE && rc != -E_CLOSED && rc != -E_DEVICE))
            break;
        poll(NULL, 0, 1000);
    }
    client_failed(c);
    return NULL;
}

/* Names are the users': they must not steer the operator's terminal. */
static void print_name(FILE *to, const char *name)
{
    for (const unsigned char *c = (const unsigned char *)name; *c; c++)
        if (*c < ' ' || *c == 0x7f || *c == '\\')
            fprintf(to, "\\x%02x", *c);
        else
            fputc(*c, to);
}

static void print_entries(FILE *to, const json_t *entries, size_t limit)
{
    if (json_array_size(entries))
        fputs("CAUSE        KIND       NAME\n", to);
    for (size_t i = 0; i < json_array_size(entries) && i < limit; i++) {
        const json_t *entry = json_array_get(entries, i);

        fprintf(to, "%-12s %-10s ", string_of(entry, "cause"), string_of(entry, "kind"));
        if (*string_of(entry, "account")) {
            print_name(to, string_of(entry, "account"));
            fputc('/', to);
        }
        if (*string_of(entry, "container")) {
            print_name(to, string_of(entry, "container"));
            fputc('/', to);
        }
        print_name(to, string_of(entry, "name"));
        fputc('\n', to);
    }
    if (json_array_size(entries) > limit)
        fprintf(to, "... and %zu more; 'ringstack repair lost' lists them all.\n",
                json_array_size(entries) - limit);
}

static void print_rings_changed(FILE *to)
{
    fputs("A metadata ring changed during the listing, so unreadable objects may be missing from it. "
          "Run 'ringstack repair lost' when 'ringstack ring status' shows no moves.\n",
          to);
}

int repair_lost(struct client *c)
{
    bool rings_changed = false;
    json_t *plan = call(c, "GET", "/healing/recover", NULL);
    json_t *entries = plan ? find_lost(c, &rings_changed) : NULL;

    if (!entries) {
        json_decref(plan);
        return 1;
    }
    json_decref(plan);
    plan = call(c, "GET", "/healing/recover", NULL); /* Drives may have gone meanwhile. */
    if (!plan) {
        json_decref(entries);
        return 1;
    }
    json_int_t without = number_of(plan, "partitions") + number_of(plan, "partitions_waiting");
    if (c->json) {
        json_t *all = json_pack("{s:O, s:I}", "entries", entries, "partitions_unavailable", without);

        if (rings_changed)
            json_object_set_new(all, "rings_changed", json_true());
        print_json(all);
        json_decref(all);
    } else {
        print_entries(stdout, entries, SIZE_MAX);
        if (without)
            printf("%" JSON_INTEGER_FORMAT
                   " metadata partitions have no majority; see 'ringstack repair recover'. "
                   "What has no replica in service cannot be listed.\n",
                   without);
        else if (json_array_size(entries) == 0 && !rings_changed)
            puts("No unreadable objects or volumes were found.");
        if (rings_changed)
            print_rings_changed(stdout);
    }
    json_decref(entries);
    json_decref(plan);
    return 0;
}

/* --- Recovery. --- */

static void print_ids(FILE *to, const json_t *ids)
{
    for (size_t i = 0; i < json_array_size(ids); i++)
        fprintf(to, "%s%" JSON_INTEGER_FORMAT, i ? ", " : "", json_integer_value(json_array_get(ids, i)));
}

static void print_waiting(const json_t *plan)
{
    fprintf(stderr, "ringstack repair: %" JSON_INTEGER_FORMAT " metadata partitions wait for drives ",
            number_of(plan, "partitions_waiting"));
    print_ids(stderr, json_object_get(plan, "away"));
    fputs(". Bring them back if you can. Otherwise give them up with 'ringstack repair replace --force' or "
          "'ringstack ring remove --force' "
          "and 'ring apply', then run this again\n",
          stderr);
}

static void print_plan(FILE *to, const json_t *plan)
{
    fprintf(to, "%" JSON_INTEGER_FORMAT " metadata partitions have lost their majority with drives ",
            number_of(plan, "partitions"));
    print_ids(to, json_object_get(plan, "lost"));
    fputs(".\nRecovery rebuilds them from the replicas that are left. These may be stale: a write that "
          "reached only the lost\n"
          "drives is lost for good, so an object can be missing or older, and a deleted one can return.\n",
          to);
    if (number_of(plan, "partitions_empty"))
        fprintf(to,
                "%" JSON_INTEGER_FORMAT " of the partitions have NO replica left. Their containers and "
                "volumes will be gone, and cannot be listed.\n",
                number_of(plan, "partitions_empty"));
    fputc('\n', to);
    print_entries(to, json_object_get(plan, "entries"), SHOWN_MAX);
}

static bool confirmed(FILE *to)
{
    char line[16];

    fputs("\nIf one of these drives can still be brought back, do that instead. Type 'yes' to recover: ", to);
    fflush(to);
    if (!fgets(line, sizeof line, stdin))
        return false;
    line[strcspn(line, "\r\n")] = 0;
    return !strcmp(line, "yes") || !strcmp(line, "y");
}

/* Until no partition is left that can be recovered. Returns the plan as it is then, or NULL. */
static json_t *await_recovery(struct client *c)
{
    json_int_t left = -1;

    for (int waited = 0, idle = 0; idle < WAIT_S; waited++, idle++) {
        json_t *plan = call(c, "GET", "/healing/recover", NULL);

        if (!plan || number_of(plan, "partitions") == 0)
            return plan;
        if (number_of(plan, "partitions") != left)
            idle = 0;
        left = number_of(plan, "partitions");
        json_decref(plan);
        if (waited == HINT_S)
            fputs("Still copying; see 'ringstack ring status'. The new drives must be in service. "
                  "Recovery goes on if you interrupt this command.\n",
                  stderr);
        poll(NULL, 0, 1000);
    }
    fputs("ringstack repair: recovery has not ended yet and goes on; see 'ringstack ring status'\n", stderr);
    return NULL;
}

/* Adds the affected entries to the plan. Returns the plan after the recovery, or NULL. */
static json_t *recover(struct client *c, json_t *plan, FILE *to, bool yes)
{
    bool rings_changed = false;
    json_t *entries = find_lost(c, &rings_changed);

    if (!entries)
        return NULL;
    json_object_set_new(plan, "entries", entries);
    print_plan(to, plan);
    if (rings_changed)
        print_rings_changed(to);
    if (!yes && !confirmed(to)) {
        fputs("ringstack repair: not confirmed; nothing was changed\n", stderr);
        return NULL;
    }
    fflush(to);
    json_t *request = json_pack("{s:O}", "lost", json_object_get(plan, "lost"));
    json_t *begun = call(c, "POST", "/healing/recover", request), *after = begun ? await_recovery(c) : NULL;
    json_decref(begun);
    if (after)
        fputs("\nThe metadata is recovered. Repair now restores redundancy; 'ringstack repair lost' lists "
              "what stays unreadable.\n",
              to);
    return after;
}

int repair_recover(struct client *c, bool yes)
{
    json_t *plan = call(c, "GET", "/healing/recover", NULL);
    FILE *to = c->json ? stderr : stdout;

    if (!plan)
        return 1;
    json_t *after = number_of(plan, "partitions") ? recover(c, plan, to, yes) : json_incref(plan);
    int status = !after || number_of(after, "partitions_waiting");
    if (after && status)
        print_waiting(after);
    else if (after == plan)
        fputs("All metadata has a majority of its replicas: there is nothing to recover.\n", to);
    if (c->json && after)
        print_json(plan);
    json_decref(after);
    json_decref(plan);
    return status;
}
