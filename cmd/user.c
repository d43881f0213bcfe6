/* cmd/user.c - `ringstack user`: the keys and links that a user has made, and their handover. */
#include <stdio.h>

#include "cmd/client.h"
#include "cmd/commands.h"

static const char *describe_state(const json_t *key)
{
    if (flag_of(key, "suspended"))
        return "suspended";
    return flag_of(key, "stops_with_maker") ? "stops with its maker" : "stays";
}

static void print_member(const json_t *key, const char *label, const char *name)
{
    if (!json_is_string(json_object_get(key, name)))
        return;
    printf("%s", label);
    print_plain(stdout, string_of(key, name));
}

static void print_key(const json_t *key, bool handed_over)
{
    printf("%-12s", string_of(key, "kind"));
    print_member(key, " ", "name");
    print_member(key, " ", "access_key");
    print_member(key, " project=", "project");
    print_member(key, " bucket=", "bucket");
    print_member(key, " maker=", "maker");
    print_member(key, " maker_id=", "maker_id");
    printf(": %s\n", handed_over && !flag_of(key, "suspended") ? "handed over" : describe_state(key));
}

static int call_pages(struct client *c, const char *user, const char *project, bool hands_over)
{
    json_t *keys = json_array(), *marker = NULL;
    int rc;

    do {
        json_t *answer = NULL;

        rc = client_call(c, "POST", hands_over ? "/users/hand-over" : "/users/keys",
                         json_pack("{s:s*, s:s*, s:o*}", "user", user, "project", project, "marker", marker),
                         &answer);
        json_array_extend(keys, json_object_get(answer, "keys"));
        marker = json_incref(json_object_get(answer, "marker"));
        json_decref(answer);
    } while (rc == 0 && json_is_string(marker));
    for (size_t i = 0; !c->json && i < json_array_size(keys); i++)
        print_key(json_array_get(keys, i), hands_over);
    if (rc == 0 && c->json) {
        json_dumpf(keys, stdout, JSON_INDENT(2));
        putchar('\n');
    } else if (rc == 0 && json_array_size(keys) == 0) {
        puts("There are no such keys or links.");
    }
    json_decref(keys);
    return rc ? client_failed(c) : 0;
}

static int run_call(struct cli_command command, bool hands_over, int argc, char **argv)
{
    const char *project = NULL;
    const struct cli_option options[] = {
        {"project", CLI_STRING, "ID", "only the keys of this project", &project, 0, 0}, CLI_END};
    struct client c = {.command = command, .has_json = true};

    c.command.options = options;
    int status = client_parse(&c, argc, argv);
    return status >= 0 ? status : call_pages(&c, c.operands ? argv[1] : NULL, project, hands_over);
}

static int run_keys(int argc, char **argv)
{
    return run_call((struct cli_command){"ringstack user keys",
                                         "List the keys and share links that a user has made. Without USER, "
                                         "list those whose maker is gone. USER is a name, DOMAIN/NAME or ID. "
                                         "Run it on a proxy node.",
                                         "[USER]", 0, 1, NULL},
                    false, argc, argv);
}

static int run_hand_over(int argc, char **argv)
{
    return run_call(
        (struct cli_command){"ringstack user hand-over",
                             "Hand a user's bucket keys and share links to their projects. They "
                             "then work without the user, and so does any copy that the user kept.",
                             "USER", 1, 1, NULL},
        true, argc, argv);
}

int cmd_user(int argc, char **argv)
{
    static const struct subcommand commands[] = {
        {"keys", "list the keys and share links that a user has made", run_keys},
        {"hand-over", "hand them to their projects", run_hand_over},
        {0},
    };

    return run_subcommand("ringstack user",
                          "List the keys that a user has made, or hand them to the projects.", commands, argc,
                          argv);
}
