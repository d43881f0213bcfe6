/* cmd/alerts.c - `ringstack alerts`. */
#include <stdio.h>
#include <string.h>

#include "admin/alerts/destinations.h"
#include "cmd/client.h"
#include "cmd/commands.h"
#include "cmd/request.h"

#define WEBHOOK_FILE_HELP                                                                                    \
    "a file with that URL, which keeps its token off the command line; '-' is standard input"
#define TENANT_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-"

enum { DELAY_S_MAX = 3600 };

static void print_destination(const char *name, const json_t *destination)
{
    const json_t *to = json_object_get(destination, "mail");
    const char *format = string_of(destination, "format");

    printf("%-10s %s", name, string_of(destination, "webhook"));
    for (size_t i = 0; i < json_array_size(to); i++)
        printf("%s%s", i ? ", " : "", json_string_value(json_array_get(to, i)));
    if (format[0] && strcmp(format, "json") != 0)
        printf(" (%s)", format);
    puts(strcmp(string_of(destination, "severity"), "error") == 0 ? ", errors only" : "");
}

static void print_settings(const json_t *settings)
{
    static const char *const names[] = {"smtp",        "from",    "user",     "oauth_url", "oauth_client_id",
                                        "oauth_scope", "webhook", "heartbeat"};
    const json_t *to = json_object_get(settings, "mail"), *listed = json_object_get(settings, "destinations");
    const char *name, *format = string_of(settings, "format");
    json_t *error;

    if (!to && !json_object_get(settings, "webhook") && json_array_size(listed) == 0)
        puts("no alerts are sent; see 'ringstack alerts set --help'");
    for (size_t i = 0; i < json_array_size(to); i++)
        printf("%-10s %s\n", "mail", json_string_value(json_array_get(to, i)));
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(names[i], "webhook") == 0 && format[0] && strcmp(format, "json") != 0)
            printf("%-10s %s (%s)\n", names[i], string_of(settings, names[i]), format);
        else if (string_of(settings, names[i])[0])
            printf("%-10s %s\n", names[i], string_of(settings, names[i]));
    }
    for (size_t i = 0; i < json_array_size(listed); i++)
        print_destination(string_of(json_array_get(listed, i), "name"), json_array_get(listed, i));
    if (string_of(settings, "project_webhooks")[0])
        printf("the webhooks of projects may also be at %s\n", string_of(settings, "project_webhooks"));
    printf("%-10s %lld s\n", "delay", number_of(settings, "delay"));
    json_object_foreach(json_object_get(settings, "errors"), name, error)
        printf("the %s%s does not go out: %s\n", destination_is_basic(name) ? "" : "alert to ", name,
               json_string_value(error));
}

static int run_show(int argc, char **argv)
{
    return client_show("ringstack alerts show", "Show where alerts go, and what fails.", "/alerts",
                       print_settings, argc, argv);
}

/* --- alerts set --- */

struct set_options {
    const char *smtp, *from, *user, *password_file, *heartbeat, *heartbeat_file, *origins;
    const char *tenant, *oauth_url, *client_id, *secret_file, *scope, *format;
    struct cli_list mail, webhooks, webhook_files, ca_files;
    uint64_t delay_s;
    bool plain;
};

/* An empty value removes the setting, and so also the values before it. */
static void drop_cleared(const struct cli_command *command, const char *name, struct cli_list *list)
{
    uint32_t first = 0;
    bool dropped = false;

    for (uint32_t i = 0; i < list->count; i++)
        if (!list->value[i][0])
            first = i + 1 < list->count ? i + 1 : i;
    for (uint32_t i = 0; i < first; i++)
        dropped |= list->value[i][0] != '\0';
    if (dropped)
        fprintf(stderr, "%s: warning: an empty --%s drops the values before it\n", command->name, name);
    list->count -= first;
    memmove(list->value, list->value + first, list->count * sizeof *list->value);
}

/* Appends the text of each file to 'texts'. */
static int read_files(const struct cli_list *paths, json_t *texts, struct error *err)
{
    json_t *holder = json_object();
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && i < paths->count; i++) {
        rc = request_set_file(holder, "text", paths->value[i], err);
        json_array_append(texts, json_object_get(holder, "text"));
    }
    json_decref(holder);
    return rc;
}

static int set_authorities(json_t *request, const struct cli_list *paths, struct error *err)
{
    json_t *texts = json_array();
    int rc = read_files(paths, texts, err);

    for (size_t i = 0; rc == 0 && i < json_array_size(texts); i++)
        json_object_set_new(request, "ca",
                            json_sprintf("%s%s%s", string_of(request, "ca"), i ? "\n" : "",
                                         json_string_value(json_array_get(texts, i))));
    json_decref(texts);
    return rc;
}

/* The webhooks of one command replace those of an earlier one. */
static int set_webhooks(struct client *c, json_t *request, const struct set_options *o)
{
    if (o->webhooks.count + o->webhook_files.count == 0)
        return 0;
    if (request_set_list(request, "more_webhooks", &o->webhooks, &c->err))
        return -E_SYNTAX;
    json_t *urls = json_object_get(request, "more_webhooks");
    if (read_files(&o->webhook_files, urls, &c->err))
        return -E_SYNTAX;
    json_object_set(request, "webhook", json_array_get(urls, 0));
    json_array_remove(urls, 0);
    return 0;
}

static int set_login(json_t *request, const struct set_options *o, const json_t *before, struct error *err)
{
    if (o->tenant && o->tenant[0])
        json_object_set_new(
            request, "oauth_url",
            json_sprintf("https://login.microsoftonline.com/%s/oauth2/v2.0/token", o->tenant));
    else if (request_set_text(request, "oauth_url", o->tenant ? "" : o->oauth_url, err))
        return -E_SYNTAX;
    if (request_set_text(request, "user", o->user, err) ||
        request_set_text(request, "oauth_client_id", o->client_id, err) ||
        request_set_text(request, "oauth_scope", o->scope, err))
        return -E_SYNTAX;
    bool oauth = string_of(json_object_get(request, "oauth_url") ? request : before, "oauth_url")[0];
    if (oauth && o->password_file && o->password_file[0])
        return error_set(
            err, -EINVAL,
            "OAuth takes --oauth-secret-file; for --password-file, end OAuth with --oauth-url ''");
    if (!oauth && o->secret_file && o->secret_file[0])
        return error_set(err, -EINVAL, "--oauth-secret-file needs --oauth-tenant or --oauth-url");
    return request_set_file(request, "password", o->secret_file ? o->secret_file : o->password_file, err);
}

static int check_set_options(const struct cli_command *command, const struct set_options *o)
{
    if (o->plain && !o->smtp)
        return cli_usage(command, "--plain goes with --smtp");
    if (o->heartbeat && o->heartbeat_file)
        return cli_usage(command, "give either --heartbeat or --heartbeat-file");
    if (o->password_file && o->secret_file)
        return cli_usage(command, "give either --password-file or --oauth-secret-file");
    if (o->tenant && o->oauth_url)
        return cli_usage(command, "give either --oauth-tenant or --oauth-url");
    if (o->tenant && o->tenant[strspn(o->tenant, TENANT_LETTERS)])
        return cli_usage(command, "--oauth-tenant takes the tenant's ID or domain");
    return -1;
}

static int send_settings(struct client *c, struct set_options *o)
{
    json_t *before = NULL;

    drop_cleared(&c->command, "mail", &o->mail);
    drop_cleared(&c->command, "webhook", &o->webhooks);
    drop_cleared(&c->command, "webhook-file", &o->webhook_files);
    drop_cleared(&c->command, "ca-file", &o->ca_files);
    if (client_call(c, "GET", "/alerts", NULL, &before))
        return client_failed(c);
    json_t *r = json_object();
    if (o->smtp)
        json_object_set_new(r, "plain", json_boolean(o->plain));
    if (o->delay_s != UINT64_MAX)
        json_object_set_new(r, "delay", json_integer((json_int_t)o->delay_s));
    if (o->mail.count == 1 && !o->mail.value[0][0]) {
        json_object_set_new(r, "mail", json_array());
        o->mail.count = 0;
    }
    if ((o->mail.count && request_set_list(r, "mail", &o->mail, &c->err)) ||
        request_set_text(r, "smtp", o->smtp, &c->err) || request_set_text(r, "from", o->from, &c->err) ||
        set_login(r, o, before, &c->err) || request_set_text(r, "project_webhooks", o->origins, &c->err) ||
        request_set_text(r, "heartbeat", o->heartbeat, &c->err) ||
        request_set_file(r, "heartbeat", o->heartbeat_file, &c->err) ||
        request_set_text(r, "format", o->format, &c->err) || set_authorities(r, &o->ca_files, &c->err) ||
        set_webhooks(c, r, o)) {
        json_decref(r);
        json_decref(before);
        return client_failed(c);
    }
    bool replaces = string_of(r, "webhook")[0] && string_of(before, "webhook")[0];
    int status = client_run(c, "POST", "/alerts/set", r, print_settings);
    if (status == 0 && replaces)
        fprintf(stderr,
                "%s: this replaces the webhooks that were set before, the first at %s; 'ringstack alerts "
                "add' keeps the others\n",
                c->command.name, string_of(before, "webhook"));
    json_decref(before);
    return status;
}

static int run_set(int argc, char **argv)
{
    struct set_options o = {.delay_s = UINT64_MAX};
    /* clang-format off */
    const struct cli_option options[] = {
        {"mail", CLI_LIST, "ADDRESS", "a recipient; repeat it for more", &o.mail, 0, 0},
        {"smtp", CLI_STRING, "URL", "smtps://HOST, or smtp://HOST:587 for STARTTLS", &o.smtp, 0, 0},
        {"from", CLI_STRING, "ADDRESS", "the sender of the mail", &o.from, 0, 0},
        {"user", CLI_STRING, "NAME", "the login at the mail server", &o.user, 0, 0},
        {"password-file", CLI_STRING, "FILE", "its password; '-' is standard input", &o.password_file, 0, 0},
        {"plain", CLI_BOOL, NULL, "with --smtp: send without TLS, to a relay that needs no login", &o.plain, 0, 0},
        {"oauth-tenant", CLI_STRING, "TENANT", "log in to Microsoft 365 by OAuth, with this tenant ID or domain", &o.tenant, 0, 0},
        {"oauth-url", CLI_STRING, "URL", "the token endpoint of another OAuth server", &o.oauth_url, 0, 0},
        {"oauth-client-id", CLI_STRING, "ID", "the application's client ID", &o.client_id, 0, 0},
        {"oauth-secret-file", CLI_STRING, "FILE", "its client secret; '-' is standard input", &o.secret_file, 0, 0},
        {"oauth-scope", CLI_WORDS, "SCOPE", "what the token is for (default: Exchange Online)", &o.scope, 0, 0},
        {"webhook", CLI_LIST, "URL", "a chat or paging service, or a receiver of JSON; repeat it for more", &o.webhooks, 0, 0},
        {"webhook-file", CLI_LIST, "FILE", WEBHOOK_FILE_HELP, &o.webhook_files, 0, 0},
        {"format", CLI_STRING, "NAME", "of these webhooks, as for 'alerts add' (initially: by the URL)", &o.format, 0, 0},
        {"heartbeat", CLI_STRING, "URL", "is fetched every minute while the cluster runs", &o.heartbeat, 0, 0},
        {"heartbeat-file", CLI_STRING, "FILE", "a file with that URL", &o.heartbeat_file, 0, 0},
        {"project-webhooks", CLI_COMMAS, "HOST:PORT,...", "private servers that the webhooks of projects may name", &o.origins, 0, 0},
        {"ca-file", CLI_LIST, "FILE", "private certificate authorities, trusted besides the system's", &o.ca_files, 0, 0},
        {"delay", CLI_SECONDS, "TIME", "how long a problem must last, or be gone (initially: 1m)", &o.delay_s, 0, DELAY_S_MAX},
        CLI_END};
    /* clang-format on */
    struct client c = {
        {"ringstack alerts set",
         "Send changes of health by mail or to webhooks. Options that are left out stay; '' removes one.",
         NULL, 0, 0, options},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status < 0)
        status = check_set_options(&c.command, &o);
    return status >= 0 ? status : send_settings(&c, &o);
}

/* --- The other commands. --- */

static int run_add(int argc, char **argv)
{
    const char *webhook = NULL, *file = NULL, *format = NULL, *severity = NULL;
    struct cli_list mail = {0};
    /* clang-format off */
    const struct cli_option options[] = {
        {"webhook", CLI_STRING, "URL", "a chat or paging service, or a receiver of JSON", &webhook, 0, 0},
        {"webhook-file", CLI_STRING, "FILE", WEBHOOK_FILE_HELP, &file, 0, 0},
        {"format", CLI_STRING, "NAME", "json, slack, discord, discord-slack, teams, mattermost, rocketchat, googlechat, telegram, "
         "matrix, gotify, ntfy, pushover, pagerduty or opsgenie (initially: by the URL)", &format, 0, 0},
        {"mail", CLI_LIST, "ADDRESS", "a recipient, by the mail server of 'alerts set'; repeat it for more", &mail, 0, 0},
        {"severity", CLI_STRING, "warning|error", "the least that is sent (initially: warning)", &severity, 0, 0},
        CLI_END};
    /* clang-format on */
    struct client c = {
        {"ringstack alerts add", "Add a destination, or change the one of this name.", "NAME", 1, 1, options},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (webhook && file)
        return cli_usage(&c.command, "give either --webhook or --webhook-file");
    json_t *r = json_object();
    if (request_set_text(r, "name", argv[1], &c.err) || request_set_text(r, "webhook", webhook, &c.err) ||
        request_set_file(r, "webhook", file, &c.err) || request_set_text(r, "format", format, &c.err) ||
        request_set_text(r, "severity", severity, &c.err) ||
        (mail.count && request_set_list(r, "mail", &mail, &c.err))) {
        json_decref(r);
        return client_failed(&c);
    }
    return client_run(&c, "POST", "/alerts/add", r, print_settings);
}

static int run_remove(int argc, char **argv)
{
    struct client c = {
        {"ringstack alerts remove", "Send no more alerts to one destination.", "NAME", 1, 1, NULL},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    return status >= 0 ? status
                       : client_run(&c, "POST", "/alerts/remove", json_pack("{s:s}", "name", argv[1]),
                                    print_settings);
}

static int run_off(int argc, char **argv)
{
    struct client c = {
        {"ringstack alerts off", "Forget all settings, and send no more alerts.", NULL, 0, 0, NULL},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    return status >= 0
               ? status
               : client_run(&c, "POST", "/alerts/set", json_pack("{s:b}", "off", true), print_settings);
}

static int run_test(int argc, char **argv)
{
    struct client c = {
        {"ringstack alerts test",
         "Send a message of full size from this node to one destination or all, and fetch the heartbeat URL.",
         "[NAME]", 0, 1, NULL},
        .has_json = false};
    json_t *results = NULL, *result;
    const char *name;
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (client_call(&c, "POST", "/alerts/test", c.operands ? json_pack("{s:s}", "name", argv[1]) : NULL,
                    &results))
        return client_failed(&c);
    status = json_object_size(results) == 0;
    if (status)
        fprintf(stderr, "%s: no alerts are set up; see 'ringstack alerts set --help'\n", c.command.name);
    json_object_foreach(results, name, result) {
        if (flag_of(result, "sent"))
            printf("%s: sent\n", name);
        else
            fprintf(stderr, "%s: %s: %s\n", c.command.name, name, string_of(result, "error"));
        status |= !flag_of(result, "sent");
    }
    json_decref(results);
    return status;
}

int cmd_alerts(int argc, char **argv)
{
    static const struct subcommand commands[] = {
        {"set", "say where alerts go", run_set},
        {"add", "add a destination, with its least severity", run_add},
        {"remove", "remove a destination", run_remove},
        {"show", "show where alerts go, and what fails", run_show},
        {"test", "send a test message", run_test},
        {"off", "send no more alerts", run_off},
        {0},
    };

    return run_subcommand("ringstack alerts",
                          "Send changes of health by mail, to chats, to pagers or to webhooks.", commands,
                          argc, argv);
}
