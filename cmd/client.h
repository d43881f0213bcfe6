/* cmd/client.h - commands that ask a running node, through the socket of operator.h.
 *
 * A command supplies options, a request and a printer. --data, --json, the error line and the exit status are here.
 * Everything blocks, and is for use outside of tasks. The node may run the release before that of the command. */
#ifndef CMD_CLIENT_H
#define CMD_CLIENT_H

#include <jansson.h>
#include <stdbool.h>

#include "base/cli.h"
#include "base/error.h"
#include "base/size_text.h"

#define CLIENT_INSTALLED "/var/lib/ringstack" /* Data directory of a machine where the package runs it. */

struct client {
    struct cli_command command; /* Its options are those besides --data and --json; NULL: none. */
    bool has_json;              /* It takes --json. */
    const char *data_help;      /* NULL: the usual one. */

    const char *data; /* May be preset. The default is "data", or CLIENT_INSTALLED if no node runs there. */
    bool json;
    int operands;
    struct error err; /* Of the last call that failed. */
};

/* As cli_parse(): -1 to go on, else the exit status. */
int client_parse(struct client *c, int argc, char **argv);
/* Takes 'request', which may be NULL, as may 'ret_answer'. A handler's failure comes back as its code and sentence.
 * -E_UNAVAILABLE: no node runs there. -ENOSYS: its release lacks the call. */
int client_call(struct client *c, const char *method, const char *path, json_t *request, json_t **ret_answer);
/* The same, and prints the error, or the answer: as JSON or by 'print', which may be NULL. Returns the exit status. */
int client_run(struct client *c, const char *method, const char *path, json_t *request,
               void (*print)(const json_t *answer));
/* A whole command without operands or options of its own, which prints the answer to GET 'path'. */
int client_show(const char *name, const char *summary, const char *path, void (*print)(const json_t *answer),
                int argc, char **argv);
/* Prints c->err, and returns the exit status 1. */
int client_failed(const struct client *c);
/* Makes c->data the directory of the node that calls reach now, so that a restart of that node leads to no other. */
void client_pin_node(struct client *c);
/* For a command that is suggested next: " --data DIR", or "" for the default. Valid until the next call. */
const char *client_data_option(const struct client *c);

/* One call by a data directory, or by an address as conn_connect() takes it. They borrow 'request'. */
struct tls;
int client_ask_local(const char *data, const char *method, const char *path, const json_t *request,
                     json_t **ret_answer, struct error *err);
int client_ask(const char *address, struct tls *tls, const char *method, const char *path,
               const json_t *request, json_t **ret_answer, struct error *err);

/* For a command that has subcommands. The table ends with a row without a name. A row with only a name is a heading
 * of the help. Both functions return the exit status. */
struct subcommand {
    const char *name, *summary;
    int (*run)(int argc, char **argv);
};
int subcommand_unknown(const char *name, const struct subcommand *table, const char *typed);
int run_subcommand(const char *name, const char *summary, const struct subcommand *table, int argc,
                   char **argv);

/* For "s:o*" of json_pack(): true, or no member, since a node refuses a member that it does not know. */
static inline json_t *flag_if_set(bool flag)
{
    return flag ? json_true() : NULL;
}

/* The operand of 'limit': bytes per second ("50M", "1.5 GiB/s"), "default" (also "0"), or "none". */
#define RATE_FORMS "a rate in bytes per second, such as 50M, or 'default' or 'none'"
#define RATE_MAX ((json_int_t)1 << 50) /* Higher rates are read as this one. */
enum { RATE_DEFAULT = 0, RATE_NONE = -1 };
bool parse_rate(const char *text, json_int_t *ret_rate);

/* --- For printers. --- */

void print_json(const json_t *json);
/* Names are users' text, and must not steer the terminal: a control character becomes '?'. Accepts NULL. */
void print_plain(FILE *out, const char *text);
json_int_t number_of(const json_t *object, const char *name);  /* 0 if it is missing. */
const char *string_of(const json_t *object, const char *name); /* "" if it is missing. */
bool flag_of(const json_t *object, const char *name);
const char *duration_text(char out[32], json_int_t seconds); /* "3 d 4 h", "5 min"; "-" if it is negative. */

#endif
