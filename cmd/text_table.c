/* cmd/text_table.c - see text_table.h. */
#include "cmd/text_table.h"

#include <assert.h>
#include <stdlib.h>

#include "base/printable.h"
#include "base/utf8.h"

enum { GAP = 2, WIDTH_MAX = 64 /* A longer cell shifts the rest of its own row only. */ };
#define TABLE_BYTES_MAX ((size_t)16 << 30)

struct text_row {
    struct text_row *next;
    size_t count;
    char *cells[];
};

static void *allocate(struct text_table *table, size_t size)
{
    if (table->arena.limit == 0)
        arena_init(&table->arena, TABLE_BYTES_MAX);
    void *memory = arena_alloc(&table->arena, size);

    if (!memory) {
        fputs("ringstack: there is not enough memory for the table\n", stderr);
        exit(EXIT_FAILURE);
    }
    return memory;
}

void text_table_add_cells(struct text_table *table, const char *const *cells)
{
    size_t count = 0;

    while (cells[count])
        count++;
    assert(count <= TEXT_TABLE_COLUMNS_MAX);
    struct text_row *row = allocate(table, sizeof *row + count * sizeof(char *));

    row->count = count;
    for (size_t i = 0; i < count; i++) {
        struct slice text = slice_str(cells[i]);

        row->cells[i] = printable_copy(allocate(table, text.size + 1), text.size + 1, text);
        size_t width = utf8_count(slice_str(row->cells[i]));
        if (width > table->widths[i] && width <= WIDTH_MAX)
            table->widths[i] = width;
    }
    if (table->last)
        table->last->next = row;
    else
        table->first = row;
    table->last = row;
}

char *text_table_format(struct text_table *table, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    size_t size = (size_t)vsnprintf(NULL, 0, format, args) + 1;
    va_end(args);

    char *text = allocate(table, size);
    va_start(args, format);
    vsnprintf(text, size, format, args);
    va_end(args);
    return text;
}

static void print_row(const struct text_table *table, const struct text_row *row, FILE *out)
{
    size_t column_start = 0, printed = 0;

    for (size_t i = 0; i < row->count; column_start += table->widths[i++] + GAP) {
        size_t width = utf8_count(slice_str(row->cells[i])), start = column_start;

        if (width == 0) /* No line ends in blanks. */
            continue;
        if (table->right_aligned >> i & 1 && width < table->widths[i])
            start += table->widths[i] - width;
        if (printed && start < printed + GAP)
            start = printed + GAP;
        fprintf(out, "%*s%s", (int)(start - printed), "", row->cells[i]);
        printed = start + width;
    }
    fputc('\n', out);
}

void text_table_print(struct text_table *table, FILE *out)
{
    for (const struct text_row *row = table->first; row; row = row->next)
        print_row(table, row, out);
    arena_done(&table->arena);
    *table = (struct text_table){0};
}
