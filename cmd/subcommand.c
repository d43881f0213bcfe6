/* cmd/subcommand.c - picks a subcommand, or helps to find it; see client.h. */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "cmd/client.h"

enum { NAME_BYTES_MAX = 32, TYPOS_MAX = 2 };

/* Letters added, left out, changed, or swapped with the next. */
static size_t count_typos(const char *typed, const char *name)
{
    size_t rows = strlen(typed), columns = strlen(name), d[NAME_BYTES_MAX + 1][NAME_BYTES_MAX + 1];

    if (rows > NAME_BYTES_MAX || columns > NAME_BYTES_MAX)
        return SIZE_MAX;
    for (size_t i = 0; i <= rows; i++) {
        for (size_t k = 0; k <= columns; k++) {
            if (i == 0 || k == 0) {
                d[i][k] = i + k;
                continue;
            }
            d[i][k] = MIN(MIN(d[i - 1][k], d[i][k - 1]) + 1, d[i - 1][k - 1] + (typed[i - 1] != name[k - 1]));
            if (i > 1 && k > 1 && typed[i - 1] == name[k - 2] && typed[i - 2] == name[k - 1])
                d[i][k] = MIN(d[i][k], d[i - 2][k - 2] + 1);
        }
    }
    return d[rows][columns];
}

int subcommand_unknown(const char *name, const struct subcommand *table, const char *typed)
{
    size_t fewest = MIN(TYPOS_MAX, strlen(typed) / 2) + 1;
    const char *nearest = NULL;

    for (const struct subcommand *sub = table; sub->name; sub++) {
        size_t typos = sub->run ? count_typos(typed, sub->name) : SIZE_MAX;

        if (typos < fewest) {
            fewest = typos;
            nearest = sub->name;
        }
    }
    fprintf(stderr, "%s: unknown command '%s'; ", name, typed);
    if (nearest)
        fprintf(stderr, "did you mean '%s %s'?\n", name, nearest);
    else
        fprintf(stderr, "see %s --help\n", name);
    return 2;
}

int run_subcommand(const char *name, const char *summary, const struct subcommand *table, int argc,
                   char **argv)
{
    bool help = argc > 1 && (strcmp(argv[1], "--help") == 0 || strcmp(argv[1], "-h") == 0);
    FILE *out = help ? stdout : stderr;

    for (const struct subcommand *sub = table; sub->name && argc > 1; sub++)
        if (sub->run && strcmp(argv[1], sub->name) == 0)
            return sub->run(argc - 1, argv + 1);
    if (argc > 1 && !help)
        return subcommand_unknown(name, table, argv[1]);
    fprintf(out, "usage: %s COMMAND [OPTION]...\n%s\n%s", name, summary, table->run ? "\n" : "");
    for (const struct subcommand *sub = table; sub->name; sub++) {
        if (sub->run && !sub->summary) /* An alias. */
            continue;
        if (sub->run)
            fprintf(out, "  %-14s %s\n", sub->name, sub->summary);
        else
            fprintf(out, "\n%s:\n", sub->name);
    }
    return help ? 0 : 2;
}
