/* cmd/backup/target.c - `ringstack target`: outside endpoints for backups and replication. */
#include "cmd/backup/target.h"

#include <stdio.h>
#include <strings.h>
#include <time.h>

#include "base/typed.h"
#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/request.h"
#include "proxy/backup/target/verification.h"

int target_options_request(const struct target_options *o, json_t *request, struct error *err)
{
    if (request_set_text(request, "endpoint", o->endpoint, err) ||
        request_set_text(request, "region", o->region, err) ||
        request_set_text(request, "access_key", o->access_key, err) ||
        request_set_text(request, "bucket", o->bucket, err) ||
        request_set_text(request, "prefix", o->prefix, err))
        return -E_SYNTAX;
    int rc = request_set_file(request, "secret_key", o->secret_file, err);
    return rc ? rc : request_set_file(request, "ca", o->ca_file, err);
}

static void print_projects(const json_t *target)
{
    const json_t *projects = json_object_get(target, "projects");

    if (json_array_size(projects) == 0)
        printf("%s", flag_of(target, "all_projects") ? "all" : "none");
    for (size_t i = 0; i < json_array_size(projects); i++) {
        const json_t *project = json_array_get(projects, i);

        printf("%s", i ? ", " : "");
        print_plain(stdout, string_of(project, string_of(project, "name")[0] ? "name" : "id"));
    }
}

static void print_verification(const json_t *target)
{
    const json_t *verification = json_object_get(target, "verification"),
                 *stored = json_object_get(target, "stored");
    char size[16], age[32];

    if (json_is_object(stored))
        printf("  stored     %s in %lld objects, listed %s ago\n",
               size_text(size, number_of(stored, "bytes")), number_of(stored, "objects"),
               duration_text(age, time(NULL) - number_of(stored, "listed_at")));
    printf("  verified   every %lld days", number_of(verification, "days"));
    if (number_of(target, "verify_budget") > 0)
        printf(", within %s a month", size_text(size, number_of(target, "verify_budget")));
    else if (number_of(target, "verify_budget") == 0 && number_of(verification, "days") >= VERIFY_TARGET_DAYS)
        printf(", within half of the stored bytes a month");
    putchar('\n');
}

static void print_usage(const json_t *target)
{
    const json_t *month = json_object_get(target, "last_month");
    char sent[16], received[16], verified[16];

    if (string_of(target, "bucket")[0])
        print_verification(target);
    printf("  last month %lld requests, %s sent, %s downloaded, of that %s to verify\n",
           number_of(month, "requests"), size_text(sent, number_of(month, "sent_bytes")),
           size_text(received, number_of(month, "received_bytes")),
           size_text(verified, number_of(month, "verified_bytes")));
}

static void print_warning(const json_t *answer)
{
    if (string_of(answer, "warning")[0])
        fprintf(stderr, "warning: %s\n", string_of(answer, "warning"));
}

static void print_target(const json_t *target)
{
    json_int_t rate = number_of(target, "bytes_per_s");
    char size[16];

    printf("%s\n  endpoint   %s\n", string_of(target, "name"), string_of(target, "endpoint"));
    if (string_of(target, "realm")[0])
        printf("  realm      %s (Swift container sync)\n", string_of(target, "realm"));
    else
        printf("  region     %s\n  access key %s\n", string_of(target, "region"),
               string_of(target, "access_key"));
    if (string_of(target, "bucket")[0])
        printf("  backups    %s/%s\n", string_of(target, "bucket"), string_of(target, "prefix"));
    if (string_of(target, "other_owner")[0])
        printf("  owner      another cloud (cluster %s)\n", string_of(target, "other_owner"));
    if (rate)
        printf("  limit      %s/s for each proxy\n", size_text(size, rate));
    printf("  projects   ");
    print_projects(target);
    putchar('\n');
    print_usage(target);
}

static void print_targets(const json_t *answer)
{
    const json_t *targets = json_object_get(answer, "targets");

    if (json_array_size(targets) == 0)
        printf("There are no targets. Register one with 'ringstack target add'.\n");
    for (size_t i = 0; i < json_array_size(targets); i++)
        print_target(json_array_get(targets, i));
    print_warning(answer);
}

static int run_list(int argc, char **argv)
{
    return client_show("ringstack target list", "List the targets. Run it on a proxy node.", "/targets",
                       print_targets, argc, argv);
}

struct change {
    struct target_options target;
    const char *realm, *limit, *verify_every, *verify_budget;
    struct cli_list projects;
    bool all_projects, no_projects, skip_check;
};

static int add_members(const struct change *change, json_t *request, struct error *err)
{
    if ((change->projects.count || change->no_projects) &&
        request_set_list(request, "projects", &change->projects, err))
        return -E_SYNTAX;
    if (change->all_projects)
        json_object_set_new(request, "all_projects", json_true());
    int rc = request_set_text(request, "realm", change->realm, err);
    return rc ? rc : target_options_request(&change->target, request, err);
}

static bool parse_period(const char *text, json_int_t *ret_days)
{
    enum { DAY_S = 86400 };
    uint64_t seconds = 0;

    if (strcasecmp(text, "default") != 0 &&
        (!typed_seconds(text, &seconds) || seconds == 0 || seconds % DAY_S))
        return false;
    *ret_days = (json_int_t)(seconds / DAY_S);
    return true;
}

/* 0 is refused, because it could mean no downloads as well as no limit. */
static bool parse_budget(const char *text, json_int_t *ret_budget)
{
    uint64_t bytes = 0;

    *ret_budget = strcasecmp(text, "unlimited") == 0 ? -1 : 0;
    if (*ret_budget || strcasecmp(text, "default") == 0)
        return true;
    if (!typed_size(text, &bytes) || bytes == 0 || bytes > INT64_MAX)
        return false;
    *ret_budget = (json_int_t)bytes;
    return true;
}

#define FORCE_OPTION(force)                                                                                  \
    {                                                                                                        \
        "force", CLI_BOOL, NULL, "go on although the cloud can then no longer restore the backups there",    \
            &(force), 0, 0                                                                                   \
    }

static int run_change(const char *name, const char *summary, bool adding, int argc, char **argv)
{
    struct change change = {0};
    json_int_t rate = 0, days = 0, budget = 0;
    bool force = false;
    const struct cli_option end = CLI_END, force_option = FORCE_OPTION(force);
    const struct cli_option options[] = {
        TARGET_CLI_OPTIONS(change.target),
        {"realm", CLI_STRING, "NAME",
         "it is a Swift cluster in this container sync realm, whose key is the secret key", &change.realm, 0,
         0},
        {"project", CLI_LIST, "PROJECT",
         "a project that may use it, by name, DOMAIN/NAME or ID; repeat it for more", &change.projects, 0, 0},
        {"all-projects", CLI_BOOL, NULL, "every project may use it", &change.all_projects, 0, 0},
        {"operator-only", CLI_BOOL, NULL, "no project may use it, as in a new target", &change.no_projects, 0,
         0},
        {"limit", CLI_STRING, "RATE", "bytes per second for each proxy and direction, such as 50M, or 'none'",
         &change.limit, 0, 0},
        {"verify-every", CLI_STRING, "PERIOD",
         "read backups back and compare replicas so often, such as 90d, or 'default'", &change.verify_every,
         0, 0},
        {"verify-budget", CLI_STRING, "SIZE",
         "what verification may download in a month, such as 2T, 'unlimited' or 'default'",
         &change.verify_budget, 0, 0},
        {"skip-check", CLI_BOOL, NULL, "save the settings without trying them", &change.skip_check, 0, 0},
        adding ? end : force_option,
        CLI_END};
    struct client c = {{name, summary, "NAME", 1, 1, options}, .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (adding && (!change.target.endpoint || !change.target.secret_file ||
                   !(change.target.access_key || change.realm)))
        return cli_usage(&c.command, "give --endpoint, --secret-key-file, and --access-key or --realm");
    if ((change.projects.count > 0) + change.all_projects + change.no_projects > 1)
        return cli_usage(&c.command, "give only one of --project, --all-projects and --operator-only");
    if (change.limit && !parse_rate(change.limit, &rate))
        return cli_usage(&c.command, "--limit takes " RATE_FORMS);
    if (change.verify_every && !parse_period(change.verify_every, &days))
        return cli_usage(&c.command, "--verify-every takes whole days, such as 90d, or 'default'");
    if (change.verify_budget && !parse_budget(change.verify_budget, &budget))
        return cli_usage(&c.command,
                         "--verify-budget takes a size above 0 such as 2T, 'unlimited' or 'default'");
    json_t *request = json_pack("{s:b}", "check", !change.skip_check);
    if (change.verify_every)
        json_object_set_new(request, "verify_days", json_integer(days));
    if (change.verify_budget)
        json_object_set_new(request, "verify_budget", json_integer(budget));
    if (force)
        json_object_set_new(request, "force", json_true());
    if (change.limit)
        json_object_set_new(request, "bytes_per_s", json_integer(rate > 0 ? rate : 0));
    if (request_set_text(request, "name", argv[1], &c.err) || add_members(&change, request, &c.err)) {
        json_decref(request);
        return client_failed(&c);
    }
    return client_run(&c, "POST", adding ? "/targets/add" : "/targets/set", request, print_targets);
}

static int run_add(int argc, char **argv)
{
    return run_change("ringstack target add", "Try an outside endpoint, and register it as a target.", true,
                      argc, argv);
}

static int run_set(int argc, char **argv)
{
    return run_change(
        "ringstack target set",
        "Change a target. Options that are left out keep their values; --project replaces the list.", false,
        argc, argv);
}

static int run_named(const char *name, const char *summary, const char *path, const char *done,
                     bool has_force, int argc, char **argv)
{
    bool force = false;
    json_t *answer = NULL;
    const struct cli_option options[] = {FORCE_OPTION(force), CLI_END};
    struct client c = {.command = {name, summary, "NAME", 1, 1, has_force ? options : NULL}};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (client_call(&c, "POST", path,
                    json_pack("{s:s, s:o*}", "name", argv[1], "force", force ? json_true() : NULL), &answer))
        return client_failed(&c);
    printf("Target %s %s.\n", argv[1], done);
    print_warning(answer);
    json_decref(answer);
    return 0;
}

static int run_check(int argc, char **argv)
{
    return run_named("ringstack target check",
                     "Try a target's endpoint, credentials and bucket from this node.", "/targets/check",
                     "works", false, argc, argv);
}

static int run_remove(int argc, char **argv)
{
    return run_named("ringstack target remove",
                     "Forget a target. What it stores stays there; backups and replication to it fail.",
                     "/targets/remove", "is removed. What it stores was not deleted", true, argc, argv);
}

int cmd_target(int argc, char **argv)
{
    static const struct subcommand commands[] = {
        {"add", "register an outside endpoint", run_add},
        {"list", "list the targets", run_list},
        {"set", "change a target's credentials, projects, limit or verification", run_set},
        {"check", "try a target", run_check},
        {"remove", "forget a target", run_remove},
        {0},
    };

    return run_subcommand("ringstack target", "Manage the outside endpoints that take backups and replicas.",
                          commands, argc, argv);
}
