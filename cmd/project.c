/* cmd/project.c - `ringstack project`: what a project owns, and removing it with all of that. */
#include <poll.h>
#include <stdio.h>

#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/project_create.h"

enum { PAUSE_MS = 500, IDLE_ROUNDS_MAX = 1200 /* Ten minutes in which nothing was deleted. */ };

static void print_owned(const json_t *answer)
{
    const json_t *owned = json_object_get(answer, "owned"), *kind, *name;
    size_t i, j;

    printf("%s ", flag_of(answer, "exists") ? "Project" : "The deleted project");
    print_plain(stdout, string_of(answer, "name"));
    if (flag_of(answer, "exists"))
        printf(" (%s)", string_of(answer, "id"));
    printf(" owns%s\n", json_array_size(owned) ? ":" : " nothing.");
    json_array_foreach(owned, i, kind) {
        const json_t *names = json_object_get(kind, "names");
        printf("%8lld  %-24s", (long long)number_of(kind, "count"), string_of(kind, "kind"));
        json_array_foreach(names, j, name) {
            printf(j ? ", " : " ");
            print_plain(stdout, json_string_value(name));
        }
        puts(j > 0 && (json_int_t)j < number_of(kind, "count") ? ", ..." : "");
    }
}

static int print_outcome(const json_t *answer)
{
    const json_t *obstacle;
    size_t i;

    if (flag_of(answer, "done")) {
        printf("The project and all that it owned are removed.\n");
        return 0;
    }
    fprintf(
        stderr,
        "The project is not removed yet, and stays disabled. Run the command again once this is resolved:\n");
    json_array_foreach(json_object_get(answer, "obstacles"), i, obstacle) {
        fprintf(stderr, "  ");
        print_plain(stderr, json_string_value(obstacle));
        fputc('\n', stderr);
    }
    if (flag_of(answer, "again"))
        fprintf(stderr,
                "  a deletion does not finish; see 'ringstack project show' and 'ringstack health'\n");
    return 1;
}

static int remove_all(struct client *c, const char *id)
{
    json_t *answer = NULL;

    for (int idle = 0; idle < IDLE_ROUNDS_MAX; idle++) {
        json_decref(answer);
        answer = NULL;
        if (client_call(c, "POST", "/projects/remove", json_pack("{s:s}", "project", id), &answer) != 0)
            return client_failed(c);
        if (!flag_of(answer, "again"))
            break;
        if (number_of(answer, "removed") > 0 || flag_of(answer, "backing_up"))
            idle = 0;
        poll(NULL, 0, PAUSE_MS);
    }
    int status = print_outcome(answer);
    json_decref(answer);
    return status;
}

static int run_show(int argc, char **argv)
{
    struct client c = {
        {"ringstack project show",
         "List what a project owns. PROJECT is a name, DOMAIN/NAME, or an ID, also of a deleted "
         "project. Run it on a proxy node.",
         "PROJECT", 1, 1, NULL},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    return client_run(&c, "POST", "/projects/owned", json_pack("{s:s}", "project", argv[1]), print_owned);
}

static int run_remove(int argc, char **argv)
{
    bool yes = false;
    const struct cli_option options[] = {
        {"yes", CLI_BOOL, NULL, "delete; without it, only show what would be deleted", &yes, 0, 0}, CLI_END};
    struct client c = {.command = {"ringstack project remove",
                                   "Delete a project with all that it owns, or what a deleted project left "
                                   "behind. Object Lock holds. Repeat it after an interruption.",
                                   "PROJECT", 1, 1, options}};
    json_t *answer = NULL;
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (client_call(&c, "POST", "/projects/owned", json_pack("{s:s}", "project", argv[1]), &answer) != 0)
        return client_failed(&c);
    print_owned(answer);
    fflush(stdout);
    if (!yes)
        fprintf(stderr, "Nothing was deleted. Add --yes to delete all of this, and the project. Only "
                        "protected backups and the recycle bin bring data back.\n");
    status = yes ? remove_all(&c, string_of(answer, "id")) : 1;
    json_decref(answer);
    return status;
}

static void print_projects(const json_t *answer)
{
    const json_t *projects = json_object_get(answer, "projects");

    for (size_t i = 0; i < json_array_size(projects); i++) {
        const json_t *project = json_array_get(projects, i);

        printf("%s  ", string_of(project, "id"));
        print_plain(stdout, string_of(project, "domain"));
        putchar('/');
        print_plain(stdout, string_of(project, "name"));
        puts(flag_of(project, "enabled") ? "" : " (disabled)");
    }
}

static int run_list(int argc, char **argv)
{
    return client_show("ringstack project list", "List all projects, each as ID and DOMAIN/NAME.",
                       "/projects", print_projects, argc, argv);
}

int cmd_project(int argc, char **argv)
{
    static const struct subcommand commands[] = {
        {"create", "create a project with its members and quotas", run_project_create},
        {"list", "list all projects", run_list},
        {"show", "list what a project owns", run_show},
        {"remove", "delete a project with all that it owns", run_remove},
        {0},
    };

    return run_subcommand("ringstack project",
                          "Create a project, show what it owns, or remove it with all of that.", commands,
                          argc, argv);
}
