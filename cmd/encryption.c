/* cmd/encryption.c - `ringstack encryption`: the setting that encrypts all new data. */
#include <stdio.h>

#include "cmd/client.h"
#include "cmd/commands.h"

static void print_setting(const json_t *answer)
{
    const json_t *projects = json_object_get(answer, "projects");

    if (flag_of(answer, "cloud"))
        puts("Encryption is on for the whole cloud.");
    else if (json_array_size(projects) == 0)
        puts("Encryption is off. Types and buckets can still ask for it.");
    for (size_t i = 0; i < json_array_size(projects); i++) {
        printf("Encryption is on for the project ");
        print_plain(stdout, string_of(json_array_get(projects, i), "domain"));
        putchar('/');
        print_plain(stdout, string_of(json_array_get(projects, i), "name"));
        puts(".");
    }
    puts("The setting is for new data only. 'ringstack exposure' lists what is not encrypted.");
}

static int run_switch(const char *name, const char *summary, bool on, int argc, char **argv)
{
    const char *project = NULL;
    bool all = false;
    const struct cli_option options[] = {
        {"project", CLI_STRING, "PROJECT", "a project's name, DOMAIN/NAME or ID", &project, 0, 0},
        {"all", CLI_BOOL, NULL, "the whole cloud, also projects that are made later", &all, 0, 0},
        CLI_END};
    struct client c = {.command = {.name = name, .summary = summary, .options = options}, .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (all == (project != NULL))
        return cli_usage(&c.command, "give either --project or --all");
    return client_run(&c, "POST", "/encryption", json_pack("{s:b, s:s*}", "on", on, "project", project),
                      print_setting);
}

static int run_on(int argc, char **argv)
{
    return run_switch("ringstack encryption on",
                      "Encrypt all new volumes, servers' disks, shares and objects. Run it on a proxy node.",
                      true, argc, argv);
}

static int run_off(int argc, char **argv)
{
    return run_switch("ringstack encryption off",
                      "Take back an 'on' with the same option. What is encrypted stays so.", false, argc,
                      argv);
}

static int run_status(int argc, char **argv)
{
    return client_show("ringstack encryption status", "Show whose new data is encrypted.", "/encryption",
                       print_setting, argc, argv);
}

int cmd_encryption(int argc, char **argv)
{
    static const struct subcommand commands[] = {
        {"on", "encrypt all new data of a project, or of the cloud", run_on},
        {"off", "leave the choice to types and buckets again", run_off},
        {"status", "show whose new data is encrypted", run_status},
        {0},
    };

    return run_subcommand("ringstack encryption", "Encrypt all new data of a project, or of the whole cloud.",
                          commands, argc, argv);
}
