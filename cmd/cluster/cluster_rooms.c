/* cmd/cluster/cluster_rooms.c - see cluster_rooms.h. */
#include "cmd/cluster/cluster_rooms.h"

#include <stdio.h>
#include <string.h>

#include "cmd/client.h"
#include "cmd/cluster/cluster_wait.h"

enum { LOOK_MS = 1000 };

static size_t print_list(const json_t *answer, const char *name, const char *heading)
{
    const json_t *list = json_object_get(answer, name);

    if (json_array_size(list))
        puts(heading);
    for (size_t i = 0; i < json_array_size(list); i++)
        printf("  - %s\n", json_string_value(json_array_get(list, i)));
    return json_array_size(list);
}

static int ask(struct client *c, const struct cli_list *keep, bool apply, json_t **ret_answer)
{
    json_t *kept = json_array();

    for (uint32_t i = 0; i < keep->count; i++)
        json_array_append_new(kept, json_string(keep->value[i]) ?: json_string(""));
    return client_call(c, "POST", "/cluster/two-rooms", json_pack("{s:b, s:o}", "apply", apply, "keep", kept),
                       ret_answer);
}

/* Returns the exit status. */
static int convert(struct client *c, const struct cli_list *keep)
{
    for (char shown[ERROR_TEXT_MAX] = "";; wait_pause(LOOK_MS)) {
        json_t *answer = NULL;

        if (ask(c, keep, true, &answer))
            return client_failed(c);
        size_t needs =
            print_list(answer, "needs", "The conversion has stopped. Run the command again after this:");
        const char *waits = string_of(answer, "waits");
        if (waits[0] && strcmp(waits, shown) != 0)
            printf("waiting: %s\n", waits);
        fflush(stdout);
        snprintf(shown, sizeof shown, "%s", waits);
        json_decref(answer);
        if (needs)
            return 1;
        if (!shown[0])
            break;
    }
    puts("New data goes to both rooms, and the rest follows in the background.\n"
         "'ringstack health' warns with zone_needed until the loss of a room is tolerated.");
    return 0;
}

int cluster_run_two_rooms(int argc, char **argv)
{
    struct cli_list keep = {0};
    bool yes = false;
    const struct cli_option options[] = {
        {"yes", CLI_BOOL, NULL, "convert the cloud (default: only say what that needs and moves)", &yes, 0,
         0},
        {"keep", CLI_LIST, "POLICY", "leave this policy and its data as they are; may be repeated", &keep, 0,
         0},
        CLI_END};
    struct client c = {
        .command = {"ringstack cluster two-rooms",
                    "Keep all data in two rooms, so that the cloud survives the loss of either.", NULL, 0, 0,
                    options}};
    json_t *answer = NULL;
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (ask(&c, &keep, false, &answer))
        return client_failed(&c);
    size_t needs = print_list(answer, "needs", "Two rooms need this first:");
    size_t steps = print_list(answer, "steps", "The conversion does this, while the cloud serves:");
    json_decref(answer);
    if (needs)
        return 1;
    if (steps == 0)
        puts("Nothing is left to start. 'ringstack health' says whether the loss of a room is tolerated.");
    else if (!yes)
        puts("Nothing was changed. To convert the cloud, add --yes.");
    return steps && yes ? convert(&c, &keep) : 0;
}
