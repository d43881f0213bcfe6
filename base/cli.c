/* base/cli.c - command lines from a table. */
#include "base/cli.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/config.h"
#include "base/typed.h"

enum { JOINED_BYTES_MAX = 256 * 1024 };   /* For all repeated CLI_WORDS and CLI_COMMAS of a process. */

/* What the command line has said so far, by the option's place in the table. NULL: nothing. */
struct given {
    const char *text[CLI_OPTIONS_MAX];
    bool        warned[CLI_OPTIONS_MAX];
};

static void print_help(const struct cli_command *command)
{
    int width = 6;

    for (const struct cli_option *o = command->options; o && o->name; o++) {
        int w = (int)strlen(o->name) + (o->value_name ? (int)strlen(o->value_name) + 1 : 0);

        width = w > width ? w : width;
    }
    printf("usage: %s [OPTION]...%s%s\n%s\n\n", command->name, command->operands ? " " : "",
           command->operands ? command->operands : "", command->summary);
    for (const struct cli_option *o = command->options; o && o->name; o++) {
        char left[128];

        snprintf(left, sizeof left, "%s%s%s", o->name, o->value_name ? " " : "",
                 o->value_name ? o->value_name : "");
        printf("  --%-*s  %s\n", width, left, o->help);
    }
    printf("  --%-*s  %s\n", width, "help", "show this text");
}

int cli_usage(const struct cli_command *command, const char *format, ...)
{
    va_list args;

    fprintf(stderr, "%s: ", command->name);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fprintf(stderr, "; see %s --help\n", command->name);
    return 2;
}

int cli_failed(const struct cli_command *command, const struct error *err)
{
    fprintf(stderr, "%s: %s\n", command->name, err->text);
    return 1;
}

static const struct cli_option *find(const struct cli_command *command, const char *name, size_t size)
{
    for (const struct cli_option *o = command->options; o && o->name; o++)
        if (strlen(o->name) == size && !memcmp(o->name, name, size))
            return o;
    return NULL;
}

static int set_number(const struct cli_command *command, const struct cli_option *o, const char *text,
                      bool (*parse)(const char *, uint64_t *), const char *wanted, const char *unit)
{
    uint64_t v;

    if (!parse(text, &v))
        return cli_usage(command, "--%s takes %s, not '%s'", o->name, wanted, text);
    if (v < o->min || (o->max && v > o->max))
        return cli_usage(command, "--%s must be from %llu to %llu%s", o->name, (unsigned long long)o->min,
                         (unsigned long long)(o->max ? o->max : UINT64_MAX), unit);
    *(uint64_t *)o->value = v;
    return -1;
}

static int set_value(const struct cli_command *command, const struct cli_option *o, const char *text)
{
    struct cli_list *list;

    switch (o->kind) {
    case CLI_STRING:
    case CLI_WORDS:
    case CLI_COMMAS:
        *(const char **)o->value = text;
        return -1;
    case CLI_LIST:
        list = o->value;
        if (list->count == CLI_LIST_MAX)
            return cli_usage(command, "--%s may be given at most %d times", o->name, CLI_LIST_MAX);
        list->value[list->count++] = text;
        return -1;
    case CLI_U64:
        return set_number(command, o, text, config_parse_u64, "a number", "");
    case CLI_SIZE:
        return set_number(command, o, text, typed_size, "a size such as 512M or 4G", " bytes");
    case CLI_MIB:
        return set_number(command, o, text, typed_mib, "a size such as 512M or 4G", " MiB");
    case CLI_SECONDS:
        return set_number(command, o, text, typed_seconds, "a duration such as 90s, 10m or 2h", " seconds");
    case CLI_BOOL:
        break;
    }
    return cli_usage(command, "--%s takes no value", o->name);
}

static int join_value(const struct cli_command *command, const struct cli_option *o, const char *text)
{
    static char   joined[JOINED_BYTES_MAX];
    static size_t used;
    const char  **value = o->value;
    const char   *separator = o->kind == CLI_WORDS ? " " : ",";
    size_t        room = sizeof joined - used;
    size_t        size = (size_t)snprintf(joined + used, room, "%s%s%s", *value, **value ? separator : "", text);

    if (!*text) {
        if (**value)
            fprintf(stderr, "%s: warning: an empty --%s drops the values before it\n", command->name, o->name);
        *value = text;
        return -1;
    }
    if (size >= room)
        return cli_usage(command, "the values of --%s are too long", o->name);
    *value = joined + used;
    used += size + 1;
    return -1;
}

/* The warning names no value, since a value may be a secret. */
static void note_value(const struct cli_command *command, const struct cli_option *o, const char *text, struct given *given)
{
    size_t index = (size_t)(o - command->options);

    assert(index < CLI_OPTIONS_MAX);
    if (given->text[index] && strcmp(given->text[index], text) != 0 && !given->warned[index]) {
        fprintf(stderr, "%s: warning: --%s is given more than once, and only the last one counts\n", command->name, o->name);
        given->warned[index] = true;
    }
    given->text[index] = text;
}

static int take_flag(const struct cli_command *command, const struct cli_option *o, bool on, struct given *given)
{
    note_value(command, o, on ? "yes" : "no", given);
    *(bool *)o->value = on;
    return -1;
}

static int take_value(const struct cli_command *command, const struct cli_option *o, const char *text, struct given *given)
{
    if ((o->kind == CLI_WORDS || o->kind == CLI_COMMAS) && given->text[o - command->options])
        return join_value(command, o, text);
    int status = set_value(command, o, text);
    if (status < 0 && o->kind != CLI_LIST)
        note_value(command, o, text, given);
    return status;
}

/* One option at argv[*at]; moves '*at' past its value. */
static int parse_option(const struct cli_command *command, int argc, char **argv, int *at, struct given *given)
{
    const char              *name = argv[*at] + 2;
    const char              *equals = strchr(name, '=');
    size_t                   size = equals ? (size_t)(equals - name) : strlen(name);
    const struct cli_option *o = find(command, name, size);

    if (!o && !equals && size == 4 && !memcmp(name, "help", 4)) {
        print_help(command);
        return 0;
    }
    if (!o && !equals && size > 3 && !memcmp(name, "no-", 3)) {
        o = find(command, name + 3, size - 3);
        if (o && o->kind == CLI_BOOL)
            return take_flag(command, o, false, given);
        o = NULL;
    }
    if (!o)
        return cli_usage(command, "unknown option '%s'", argv[*at]);
    if (o->kind == CLI_BOOL && !equals)
        return take_flag(command, o, true, given);
    if (equals)
        return take_value(command, o, equals + 1, given);
    if (*at + 1 >= argc)
        return cli_usage(command, "--%s needs a value", o->name);
    return take_value(command, o, argv[++*at], given);
}

int cli_parse(const struct cli_command *command, int argc, char **argv, int *ret_operands)
{
    struct given given = { 0 };
    uint32_t     operands = 0;
    bool         options = true;

    for (int i = 1; i < argc; i++) {
        char *arg = argv[i];
        int   rc;

        if (options && !strcmp(arg, "--")) {
            options = false;
        } else if (options && arg[0] == '-' && arg[1] == '-') {
            rc = parse_option(command, argc, argv, &i, &given);
            if (rc >= 0)
                return rc;
        } else if (options && arg[0] == '-' && arg[1] == 'h' && !arg[2]) {
            print_help(command);
            return 0;
        } else if (options && arg[0] == '-' && arg[1]) {
            return cli_usage(command, "unknown option '%s'", arg);
        } else if (operands == command->operands_max) {
            return cli_usage(command, "too many operands at '%s': the command takes up to %u", arg, command->operands_max);
        } else {
            argv[1 + operands++] = arg;
        }
    }
    if (operands < command->operands_min)
        return cli_usage(command, "missing operand: %s", command->operands ? command->operands : "");
    if (ret_operands)
        *ret_operands = (int)operands;
    return -1;
}
