/* cmd/cluster/cluster_plain_http.c - `ringstack cluster plain-http`: who still uses HTTP without TLS, and the end of it. */
#include <string.h>

#include "cmd/client.h"
#include "cmd/cluster_form.h"
#include "cmd/text_table.h"

static const char *describe_proxy(const json_t *proxy)
{
    const char *mode = string_of(proxy, "plain_http");

    if (!flag_of(proxy, "https"))
        return "serves only plain HTTP";
    if (strcmp(mode, "refused") == 0)
        return "serves only HTTPS";
    if (strcmp(mode, "loopback") == 0)
        return "serves HTTPS, and plain HTTP only on the loopback";
    return "serves HTTPS and plain HTTP";
}

static void add_clients(struct text_table *table, const json_t *proxy)
{
    const json_t *clients = json_object_get(proxy, "clients");
    char ago[32];

    for (size_t i = 0; i < json_array_size(clients); i++) {
        const json_t *client = json_array_get(clients, i);
        const char *user = string_of(client, "user");

        if (!table->first)
            text_table_add(table, "CLIENT", "USER", "NODE", "REQUESTS", "IDLE", "PROGRAM");
        text_table_add(table, string_of(client, "address"), user[0] ? user : "-",
                       text_table_format(table, "%" JSON_INTEGER_FORMAT, number_of(proxy, "node")),
                       text_table_format(table, "%" JSON_INTEGER_FORMAT, number_of(client, "requests")),
                       duration_text(ago, number_of(client, "seconds_ago")), string_of(client, "agent"));
    }
}

static void print_proxies(const json_t *answer)
{
    const json_t *proxies = json_object_get(answer, "proxies"),
                 *silent = json_object_get(answer, "silent_nodes");
    struct text_table table = {0};

    for (size_t i = 0; i < json_array_size(proxies); i++) {
        const json_t *proxy = json_array_get(proxies, i);

        printf("node %" JSON_INTEGER_FORMAT " %s\n", number_of(proxy, "node"), describe_proxy(proxy));
        add_clients(&table, proxy);
    }
    for (size_t i = 0; i < json_array_size(silent); i++)
        printf("node %" JSON_INTEGER_FORMAT " is down, or runs a release before 0.6\n",
               json_integer_value(json_array_get(silent, i)));
    if (!table.first)
        return;
    printf("\nClients that were served over plain HTTP since each node started:\n");
    text_table_print(&table, stdout);
}

int cluster_run_plain_http(int argc, char **argv)
{
    struct client c = {
        {"ringstack cluster plain-http",
         "Show who uses the APIs without TLS. 'end' leaves only HTTPS, and 'keep' allows both.", "[end|keep]",
         0, 1, NULL},
        .has_json = true};
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (c.operands == 0)
        return client_run(&c, "GET", "/cluster/plain-http", NULL, print_proxies);
    bool keep = strcmp(argv[1], "keep") == 0;
    if (!keep && strcmp(argv[1], "end") != 0)
        return cli_usage(&c.command, "'%s' is neither 'end' nor 'keep'", argv[1]);
    return client_run(&c, "POST", "/cluster/plain-http", json_pack("{s:b}", "allow", keep), print_proxies);
}
