/* cmd/top.c - `ringstack top`: who uses the drives and links now. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "admin/top/top.h"
#include "cmd/client.h"
#include "cmd/commands.h"

enum { REFRESH_S = 2, ROWS_DEFAULT = 10 };

#define CLEAR_SCREEN "\033[H\033[J"
/* Names come last, so that their length and their characters' widths move no column. */
#define RATES_FORMAT "%8s %10s %8s %10s %10s  "
#define WAITS_FORMAT "%10s %10s "

static double read_rate(const json_t *row, const char *member)
{
    return json_number_value(json_object_get(row, member));
}

static void print_heading(FILE *out, const char *title)
{
    fprintf(out, "\n" RATES_FORMAT "%s\n", "READS/s", "READ/s", "WRITES/s", "WRITTEN/s", "SENT/s", title);
}

static void print_rates(FILE *out, const json_t *row)
{
    char reads[32], writes[32], read_bytes[16], write_bytes[16], link_bytes[16];

    snprintf(reads, sizeof reads, "%.0f", read_rate(row, "reads_per_s"));
    snprintf(writes, sizeof writes, "%.0f", read_rate(row, "writes_per_s"));
    size_text(read_bytes, (json_int_t)read_rate(row, "read_bytes_per_s"));
    size_text(write_bytes, (json_int_t)read_rate(row, "write_bytes_per_s"));
    size_text(link_bytes, (json_int_t)read_rate(row, "link_bytes_per_s"));
    fprintf(out, RATES_FORMAT, reads, read_bytes, writes, write_bytes, link_bytes);
}

static void print_name(FILE *out, const json_t *row)
{
    const char *name = string_of(row, "name")[0] ? string_of(row, "name") : string_of(row, "id");

    if (string_of(row, "server_id")[0])
        fputs("disk of server ", out);
    if (string_of(row, "share_id")[0])
        fputs("share ", out);
    print_plain(out, name[0] ? name : "(unknown)");
    if (string_of(row, "project")[0]) {
        fputs(" (", out);
        print_plain(out, string_of(row, "project"));
        fputc(')', out);
    }
    if (string_of(row, "error")[0]) {
        fputs(", will be tried again: ", out);
        print_plain(out, string_of(row, "error"));
    }
    fputc('\n', out);
}

static void print_list(FILE *out, const char *title, const json_t *list, size_t rows)
{
    if (json_array_size(list))
        print_heading(out, title);
    for (size_t i = 0; i < json_array_size(list) && i < rows; i++) {
        print_rates(out, json_array_get(list, i));
        print_name(out, json_array_get(list, i));
    }
}

static void print_sharding(FILE *out, const json_t *moves, size_t rows)
{
    if (json_array_size(moves))
        fprintf(out, "\n%8s %10s %10s %6s  BUCKET\n", "SHARDING", "COPIED", "OF ROWS", "NODE");
    for (size_t i = 0; i < json_array_size(moves) && i < rows; i++) {
        const json_t *move = json_array_get(moves, i);

        fprintf(out, "%8s %10lld %10lld %6lld  ", string_of(move, "action"), number_of(move, "rows_copied"),
                number_of(move, "rows_expected"), number_of(move, "node"));
        print_name(out, move);
    }
}

static void print_wait(FILE *out, const json_t *wait)
{
    if (json_is_object(wait))
        fprintf(out, "%7.2f ms %7.2f ms ", (double)number_of(wait, "mean_us") / 1e3,
                (double)number_of(wait, "p99_us") / 1e3);
    else
        fprintf(out, WAITS_FORMAT, "-", "-");
}

static void print_classes(FILE *out, const json_t *classes)
{
    fprintf(out, "\n" WAITS_FORMAT WAITS_FORMAT " CLASS\n", "DRIVE WAIT", "DRIVE P99", "LINK WAIT",
            "LINK P99");
    for (size_t i = 0; i < json_array_size(classes); i++) {
        const json_t *row = json_array_get(classes, i);

        print_wait(out, json_object_get(row, "drive_wait"));
        print_wait(out, json_object_get(row, "link_wait"));
        fputc(' ', out);
        print_name(out, row);
    }
}

static void print_nodes(FILE *out, const json_t *nodes, bool counted)
{
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);

        if ((strcmp(string_of(node, "state"), "counted") == 0) != counted)
            continue;
        if (counted)
            print_rates(out, node);
        else
            fprintf(out, "Not counted (%s): node ", string_of(node, "state"));
        fprintf(out, "%lld ", number_of(node, "id"));
        print_plain(out, string_of(node, "name"));
        fputc('\n', out);
    }
}

static void print_report(FILE *out, const json_t *report, size_t rows)
{
    fprintf(out, "Drives and links in the last %lld seconds, with all replicas and fragments.\n",
            number_of(report, "seconds"));
    print_nodes(out, json_object_get(report, "nodes"), false);
    if (!json_object_get(report, "projects"))
        fputs("A compute host may not see projects, volumes and buckets. Run this on a proxy.\n", out);
    print_classes(out, json_object_get(report, "classes"));
    print_list(out, "PROJECT", json_object_get(report, "projects"), rows);
    print_list(out, "JOB", json_object_get(report, "jobs"), rows);
    print_sharding(out, json_object_get(report, "sharding"), rows);
    print_list(out, "VOLUME", json_object_get(report, "volumes"), rows);
    print_list(out, "BUCKET", json_object_get(report, "buckets"), rows);
    print_list(out, "IMAGE", json_object_get(report, "images"), rows);
    print_heading(out, "NODE");
    print_nodes(out, json_object_get(report, "nodes"), true);
}

/* The caller frees the text. NULL: no memory. */
static char *render_report(const json_t *report, size_t rows)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    if (!out)
        return NULL;
    print_report(out, report, rows);
    fclose(out);
    return text;
}

/* The bytes of the whole lines that fit above the window's last line. A long line wraps. */
static size_t measure_fitting(const char *text, struct winsize window)
{
    size_t size = 0, lines = 0;

    if (window.ws_row == 0 || window.ws_col == 0)
        return strlen(text);
    while (text[size]) {
        size_t length = strcspn(text + size, "\n");
        lines += 1 + length / window.ws_col;
        if (lines >= window.ws_row)
            break;
        size += length + (text[size + length] == '\n');
    }
    return size;
}

/* Shortens the lists until the report fits the window, but not below 'rows_min'. */
static void draw_report(const json_t *report, size_t rows, size_t rows_min)
{
    struct winsize window = {0};
    char *text = render_report(report, rows);

    (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &window);
    while (text && text[measure_fitting(text, window)] && rows > rows_min) {
        free(text);
        text = render_report(report, --rows);
    }
    if (!text)
        return;
    size_t size = measure_fitting(text, window);
    printf(CLEAR_SCREEN "%.*s%s", (int)size, text, text[size] ? "(--once prints the rest)" : "");
    free(text);
}

/* Runs until a signal ends the process, also across a restart of the node. Takes 'report'. */
static int watch_reports(struct client *c, json_t *report, size_t rows)
{
    client_pin_node(c);
    for (;;) {
        if (report)
            draw_report(report, rows ? rows : ROWS_DEFAULT, rows ? rows : 1);
        else
            printf(CLEAR_SCREEN "%s: %s\n", c->command.name, c->err.text);
        json_decref(report);
        report = NULL;
        if (fflush(stdout) != 0 || ferror(stdout))
            return 1;
        nanosleep(&(struct timespec){.tv_sec = REFRESH_S}, NULL);
        c->err = (struct error){0};
        (void)client_call(c, "GET", "/top", NULL, &report);
    }
}

static void shorten_lists(const json_t *report, size_t rows)
{
    static const char *const lists[] = {"projects", "jobs", "sharding", "volumes", "buckets", "images"};

    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        json_t *list = json_object_get(report, lists[i]);
        while (json_array_size(list) > rows)
            json_array_remove(list, rows);
    }
}

int cmd_top(int argc, char **argv)
{
    uint64_t rows = 0;
    bool once = false;
    const struct cli_option options[] = {
        {"once", CLI_BOOL, NULL, "print one report, also on a terminal", &once, 0, 0},
        {"limit", CLI_U64, "N", "rows of each list (default: 10, or 100 with --json)", &rows, 1,
         TOP_ROWS_MAX},
        CLI_END};
    struct client c = {
        .command = {.name = "ringstack top",
                    .summary = "Show who uses the drives and links now, and how long each class waits. "
                               "On a terminal the report refreshes until Ctrl-C.",
                    .options = options},
        .has_json = true};
    json_t *report = NULL;
    int status = client_parse(&c, argc, argv);

    if (status >= 0)
        return status;
    if (client_call(&c, "GET", "/top", NULL, &report) != 0)
        return client_failed(&c);
    if (!c.json && !once && isatty(STDOUT_FILENO))
        return watch_reports(&c, report, rows);
    if (c.json) {
        shorten_lists(report, rows ? rows : TOP_ROWS_MAX);
        print_json(report);
    } else {
        print_report(stdout, report, rows ? rows : ROWS_DEFAULT);
    }
    json_decref(report);
    return 0;
}
