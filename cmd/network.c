/* `ringstack network trace`: asks the network API whether a packet would pass, as the user of the OS_* variables. */
#include <stdio.h>

#include "base/cli.h"
#include "base/json.h"
#include "cmd/api_client.h"
#include "cmd/client.h"
#include "cmd/commands.h"

enum { EXIT_BLOCKED = 3 };

static json_t *ask(const char *const *query, struct error *err)
{
    struct api_client *c = api_client_open("network", "/v2.0", err);
    const struct api_request request = {"GET", "/network-trace", .query = query};
    json_t *answer = c ? api_client_call(c, &request, err) : NULL;

    api_client_free(c);
    return answer;
}

static const char *text_of(const json_t *value)
{
    return json_is_string(value) ? json_string_value(value) : "";
}

static void print_trace(const json_t *trace)
{
    const json_t *steps = json_object_get(trace, "steps");

    for (size_t i = 0; i < json_array_size(steps); i++) {
        const json_t *step = json_array_get(steps, i);
        json_t *ids = json_object_get(step, "resources");
        printf("%-8s%-16s", json_text_of(step, "verdict"), json_text_of(step, "stage"));
        print_plain(stdout, json_text_of(step, "reason"));
        putchar('\n');
        for (void *at = json_object_iter(ids); at; at = json_object_iter_next(ids, at)) {
            const char *kind = json_object_iter_key(at);
            const char *name = text_of(json_object_get(json_object_get(step, "names"), kind));
            printf("%26s%s %s%s", "", kind, text_of(json_object_iter_value(at)), name[0] ? " " : "");
            print_plain(stdout, name);
            putchar('\n');
        }
    }
    printf("%s -> %s: %s\n", text_of(json_object_get(trace, "source_ip")),
           text_of(json_object_get(trace, "destination_ip")), text_of(json_object_get(trace, "verdict")));
}

static int run_trace(int argc, char **argv)
{
    const char *port = NULL, *protocol = NULL, *source_port = NULL, *source_ip = NULL, *version = NULL;
    bool json = false;
    const struct cli_option options[] = {
        {"port", CLI_STRING, "N", "destination port", &port, 0, 0},
        {"protocol", CLI_STRING, "NAME", "tcp (default), udp, icmp, or another name or number", &protocol, 0,
         0},
        {"source-port", CLI_STRING, "N", "source port (default: 49152)", &source_port, 0, 0},
        {"source-ip", CLI_STRING, "ADDRESS", "send from this address instead of the port's own", &source_ip,
         0, 0},
        {"ip-version", CLI_STRING, "4|6", "which addresses of the ports to use (default: 4 if there is one)",
         &version, 0, 0},
        {"json", CLI_BOOL, NULL, "print JSON", &json, 0, 0},
        CLI_END};
    const struct cli_command command = {
        .name = "ringstack network trace",
        .summary = "Say whether a packet would pass, and what decides. SRC and DST are servers, ports or IP "
                   "addresses. "
                   "Logs in with the OS_* variables. Exits with 3 unless the packet passes.",
        .operands = "SRC DST",
        .operands_min = 2,
        .operands_max = 2,
        .options = options};
    struct error err = {0};

    int status = cli_parse(&command, argc, argv, NULL);
    if (status >= 0)
        return status;
    const char *const query[] = {"source",    argv[1],    "destination", argv[2],       "port",
                                 port,        "protocol", protocol,      "source_port", source_port,
                                 "source_ip", source_ip,  "ip_version",  version,       NULL};
    json_t *answer = ask(query, &err);
    if (!answer)
        return cli_failed(&command, &err);
    const json_t *trace = json_object_get(answer, "network_trace");
    if (json) {
        json_dumpf(trace, stdout, JSON_INDENT(2));
        putchar('\n');
    } else {
        print_trace(trace);
    }
    status = strcmp(json_text_of(trace, "verdict"), "pass") == 0 ? 0 : EXIT_BLOCKED;
    json_decref(answer);
    return status;
}

int cmd_network(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "trace") == 0)
        return run_trace(argc - 1, argv + 1);
    bool asked = argc > 1 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0);
    fprintf(asked ? stdout : stderr,
            "usage: ringstack network COMMAND [OPTION]...\n\n"
            "  trace      say whether a packet would pass, and what decides\n\n"
            "Run 'ringstack network COMMAND --help' for the options of a command.\n");
    return asked ? 0 : 2;
}
