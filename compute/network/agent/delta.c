/* compute/network/agent/delta.c - see delta.h.
 *
 * In one transaction: what changes or goes is emptied, so that nothing refers to what goes; then the new pieces; then what went is deleted. */
#include "compute/network/agent/delta.h"

#include <stdlib.h>

struct piece {
    struct slice table;      /* "bridge rs" */
    struct slice name;       /* "chain t-rst-..." */
    struct slice text;       /* All its lines. */
};
struct pieces {
    struct piece *piece;
    uint32_t      count, room;
};

static struct slice take_line(struct slice *rest)
{
    const uint8_t *end = rest->size ? memchr(rest->data, '\n', rest->size) : NULL;
    struct slice   line = slice_of(rest->data, end ? (size_t)(end - rest->data) + 1 : rest->size);

    *rest = slice_from(*rest, line.size);
    return line;
}

/* What is between 'before' and " {\n". data NULL: another kind of line. */
static struct slice opens(struct slice line, struct slice before)
{
    if (!slice_starts(line, before) || line.size < before.size + 3 || memcmp(line.data + line.size - 3, " {\n", 3) != 0)
        return SLICE_NONE;
    return slice_of(line.data + before.size, line.size - before.size - 3);
}

static int add(struct pieces *list, struct piece piece)
{
    if (list->count == list->room) {
        uint32_t      room = list->room ? list->room * 2 : 256;
        struct piece *more = realloc(list->piece, room * sizeof *more);
        if (more == NULL)
            return -ENOMEM;
        list->piece = more;
        list->room = room;
    }
    list->piece[list->count++] = piece;
    return 0;
}

static int compare(const void *a, const void *b)
{
    const struct piece *p = a, *q = b;
    int                 order = slice_compare(p->table, q->table);
    return order ? order : slice_compare(p->name, q->name);
}

static int split(struct slice rest, struct pieces *list)
{
    struct slice table = SLICE_NONE;

    while (rest.size) {
        struct slice line = take_line(&rest), name = opens(line, SLICE(" "));
        if (slice_equal(line, SLICE("}\n"))) {
            table = SLICE_NONE;
        } else if (table.data == NULL) {
            struct slice own = opens(line, SLICE("table "));
            if (own.data)
                table = own;           /* Else the line that declares or deletes it, for a fresh start. */
        } else if (name.data) {
            struct piece piece = { table, name, line };
            while (rest.size && !slice_equal(line, SLICE(" }\n"))) {
                line = take_line(&rest);
                piece.text.size += line.size;
            }
            int rc = add(list, piece);
            if (rc)
                return rc;
        } else {
            return -E_SYNTAX;
        }
    }
    if (list->count)
        qsort(list->piece, list->count, sizeof list->piece[0], compare);
    return table.data ? -E_SYNTAX : 0;
}

static void tell(struct text *out, struct slice verb, const struct piece *piece)
{
    const uint8_t *blank = memrchr(piece->name.data, ' ', piece->name.size);
    size_t         kind = blank ? (size_t)(blank - piece->name.data) : piece->name.size;

    text_add(out, verb);
    text_add(out, slice_of(piece->name.data, kind));
    text_lit(out, " ");
    text_add(out, piece->table);
    text_add(out, slice_from(piece->name, kind));
    text_lit(out, "\n");
}

/* Pieces of one table are in one block, for there they may refer to what comes later. 'open': the table of the last one. */
static void put_new(struct text *out, const struct piece *piece, struct slice *open)
{
    if (open->data && !slice_equal(*open, piece->table))
        text_lit(out, "}\n");
    if (!slice_equal(*open, piece->table)) {
        text_lit(out, "table ");
        text_add(out, piece->table);
        text_lit(out, " {\n");
    }
    text_add(out, piece->text);
    *open = piece->table;
}

int rules_delta(struct slice old, struct slice new, struct text *ret)
{
    struct pieces a = { 0 }, b = { 0 };
    struct text   fresh = { .limit = ret->limit }, gone = { .limit = ret->limit };
    struct slice  open = SLICE_NONE;
    uint32_t      i = 0, k = 0;
    int           rc = split(old, &a);

    if (rc == 0)
        rc = split(new, &b);
    if (rc == 0 && (a.count == 0 || b.count == 0))
        rc = -E_SYNTAX;
    while (rc == 0 && (i < a.count || k < b.count)) {
        int order = i == a.count ? 1 : k == b.count ? -1 : compare(&a.piece[i], &b.piece[k]);
        if (order < 0) {
            if (!slice_starts(a.piece[i].name, SLICE("counter ")) && !slice_starts(a.piece[i].name, SLICE("ct ")))   /* They refer to nothing. */
                tell(ret, SLICE("flush "), &a.piece[i]);
            tell(&gone, SLICE("delete "), &a.piece[i++]);
        } else if (order > 0) {
            put_new(&fresh, &b.piece[k++], &open);
        } else {
            if (!slice_equal(a.piece[i].text, b.piece[k].text)) {
                tell(ret, SLICE("flush "), &a.piece[i]);
                put_new(&fresh, &b.piece[k], &open);
            }
            i++, k++;
        }
    }
    if (open.data)
        text_lit(&fresh, "}\n");
    text_add(ret, text_slice(&fresh));
    text_add(ret, text_slice(&gone));
    if (rc == 0 && (ret->failed || fresh.failed || gone.failed))
        rc = -ENOMEM;
    text_done(&fresh);
    text_done(&gone);
    free(a.piece);
    free(b.piece);
    return rc;
}
