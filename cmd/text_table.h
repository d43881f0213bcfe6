/* cmd/text_table.h - prints rows in columns that are as wide as their cells.
 *
 * Headings are the first row, in upper case. A cell may hold users' text, which cannot steer the terminal.
 * The command exits if memory runs out, because a part of a table would pass for the whole. */
#ifndef CMD_TEXT_TABLE_H
#define CMD_TEXT_TABLE_H

#include <stdio.h>

#include "base/arena.h"

enum { TEXT_TABLE_COLUMNS_MAX = 16 };

/* Set 'right_aligned', and zero the rest. */
struct text_table {
    uint32_t right_aligned; /* A bit for each column. */
    struct arena arena;
    struct text_row *first, *last;
    size_t widths[TEXT_TABLE_COLUMNS_MAX];
};

/* The cells are copied. NULL ends them. */
void text_table_add_cells(struct text_table *table, const char *const *cells);
#define text_table_add(table, ...) text_table_add_cells(table, (const char *const[]){__VA_ARGS__, NULL})
/* A text that lives until the table is printed. */
char *text_table_format(struct text_table *table, const char *format, ...) PRINTF_LIKE(2, 3);
/* Also frees the rows. */
void text_table_print(struct text_table *table, FILE *out);

#endif
