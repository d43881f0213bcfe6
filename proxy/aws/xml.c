/* proxy/aws/xml.c - see xml.h. */
#include "proxy/aws/xml.h"

#include <strings.h>

#include "base/element.h"
#include "base/hex.h"

enum { NAME_MAX_BYTES = 128 };

/* --- Reading. --- */

/* Copies 'e' and the siblings after it, which are at level 'depth' of their document. */
static int copy_elements(struct arena *arena, const struct element *e, int depth, struct xml_node **ret_first)
{
    for (struct xml_node **link = ret_first; e; e = e->next, link = &(*link)->next) {
        struct slice name = slice_str(e->name), type = slice_str(element_attribute(e, "type"));
        struct slice text = e->child ? SLICE_NONE : slice_str(e->text);

        if (depth > XML_DEPTH_MAX || name.size > NAME_MAX_BYTES || text.size > XML_TEXT_MAX)
            return -E_SYNTAX;
        struct xml_node *node = *link = arena_new(arena, struct xml_node);
        if (!node || !(node->name = arena_dup(arena, name)).data || (text.size && !(node->text = arena_dup(arena, text)).data) ||
            (type.size && type.size <= NAME_MAX_BYTES && !(node->type = arena_dup(arena, type)).data))
            return -ENOMEM;
        int rc = copy_elements(arena, e->child, depth + 1, &node->child);
        if (rc)
            return rc;
    }
    return 0;
}

/* The first element that asks for a feature of AWS or MinIO that we lack. Its document is not malformed. */
static const char *unsupported_in(const struct xml_node *node)
{
    static const char *const names[] = {
        "BlockedEncryptionTypes", "DefaultEventHold", "EventHold", "EventHoldDuration", "ChecksumSHA512", "ChecksumMD5",
        "ChecksumXXHASH64", "ChecksumXXHASH3", "ChecksumXXHASH128", "ExcludedPrefixes", "ExcludeFolders",
        "ExpiredObjectAllVersions", "DelMarkerExpiration", "AllVersionsExpiration",
    };

    for (; node; node = node->next) {
        const char *found = unsupported_in(node->child);   /* At most XML_DEPTH_MAX deep. */
        for (size_t i = 0; !found && i < sizeof names / sizeof *names; i++)
            found = xml_is(node, names[i]) ? names[i] : NULL;
        if (found)
            return found;
    }
    return NULL;
}

int xml_parse(struct arena *arena, struct slice document, const char *root, struct xml_node **ret_root,
              struct error *err)
{
    struct arena     scratch;
    struct element  *parsed;
    struct xml_node *top = NULL;

    if (document.size == 0 || document.size > XML_BYTES_MAX)
        return s3_fail(err, S3_MALFORMED_XML);
    arena_init(&scratch, XML_ARENA_BYTES);
    int rc = element_parse_verbatim(&scratch, document, XML_NODES_MAX, &parsed);
    if (rc == 0)
        rc = copy_elements(arena, parsed, 1, &top);
    else
        rc = -E_SYNTAX;   /* Also if it overflows the arena, which fits any document of S3. */
    arena_done(&scratch);
    if (rc == -ENOMEM)
        return rc;
    if (rc || (root && !xml_is(top, root)))
        return s3_fail(err, S3_MALFORMED_XML);
    const char *unsupported = unsupported_in(top);
    if (unsupported)
        return error_set(err, S3_NOT_IMPLEMENTED, "The element %s is not implemented.", unsupported);
    *ret_root = top;
    return 0;
}

/* --- Looking. --- */

static const struct xml_node *find(const struct xml_node *node, struct slice name)
{
    while (node && !slice_equal(node->name, name))
        node = node->next;
    return node;
}

bool xml_is(const struct xml_node *node, const char *name)
{
    return node && slice_equal(node->name, slice_str(name));
}

const struct xml_node *xml_child(const struct xml_node *node, const char *name)
{
    return node ? find(node->child, slice_str(name)) : NULL;
}

const struct xml_node *xml_again(const struct xml_node *node)
{
    return node ? find(node->next, node->name) : NULL;
}

uint32_t xml_count(const struct xml_node *node, const char *name)
{
    uint32_t count = 0;

    for (const struct xml_node *n = xml_child(node, name); n; n = xml_again(n))
        count++;
    return count;
}

struct slice xml_word(const struct xml_node *node, const char *name)
{
    const struct xml_node *child = xml_child(node, name);
    return child ? slice_trim(child->text) : SLICE_NONE;
}

bool xml_number(struct slice text, uint64_t max, uint64_t *ret)
{
    uint64_t n;

    if (!slice_u64(text, &n) || n > max)
        return false;
    *ret = n;
    return true;
}

bool xml_bool(struct slice text, bool *ret)
{
    bool yes = text.size == 4 && strncasecmp((const char *)text.data, "true", 4) == 0;
    bool no = text.size == 5 && strncasecmp((const char *)text.data, "false", 5) == 0;

    if (yes || no)
        *ret = yes;
    return yes || no;
}

/* The next word of a form and its suffix (0: none); false at the end. */
static bool form_word(const char **form, struct slice *ret_name, char *ret_suffix)
{
    *form += strspn(*form, " ");
    size_t size = strcspn(*form, " ");
    if (size == 0)
        return false;
    char last = (*form)[size - 1];
    bool suffix = last == '?' || last == '*' || last == '+';
    *ret_suffix = suffix ? last : 0;
    *ret_name = slice_of(*form, size - suffix);
    *form += size;
    return true;
}

bool xml_fits(const struct xml_node *node, const char *form)
{
    struct slice name;
    const char  *rest = form;
    char         suffix;
    bool         others = false;
    uint32_t     known = 0, total = 0;

    while (form_word(&rest, &name, &suffix)) {
        uint32_t count = 0;
        if (slice_equal(name, SLICE("..."))) {
            others = true;
            continue;
        }
        for (const struct xml_node *n = find(node->child, name); n; n = xml_again(n))
            count++;
        if ((count == 0 && (suffix == 0 || suffix == '+')) || (count > 1 && (suffix == 0 || suffix == '?')))
            return false;
        known += count;
    }
    for (const struct xml_node *n = node->child; n; n = n->next)
        total++;
    return others || known == total;
}

/* --- Writing. --- */

void xml_begin(struct text *t, const char *root)
{
    text_lit(t, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<");
    text_add(t, slice_str(root));
    text_lit(t, " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
}

void xml_open(struct text *t, const char *name)
{
    text_lit(t, "<");
    text_add(t, slice_str(name));
    text_lit(t, ">");
}

void xml_close(struct text *t, const char *name)
{
    text_lit(t, "</");
    text_add(t, slice_str(name));
    text_lit(t, ">");
}

void xml_leaf(struct text *t, const char *name, struct slice value)
{
    xml_open(t, name);
    xml_escape(t, value);
    xml_close(t, name);
}

void xml_leaf_number(struct text *t, const char *name, uint64_t value)
{
    xml_open(t, name);
    text_number(t, value);
    xml_close(t, name);
}

void xml_leaf_bool(struct text *t, const char *name, bool value)
{
    xml_leaf(t, name, value ? SLICE("true") : SLICE("false"));
}

void xml_leaf_time(struct text *t, const char *name, uint64_t us)
{
    xml_open(t, name);
    text_iso_time(t, us);
    if (!t->failed)
        t->size -= 3;   /* S3 writes milliseconds. */
    text_lit(t, "Z");
    xml_close(t, name);
}

void xml_escape(struct text *t, struct slice s)
{
    size_t start = 0;

    for (size_t i = 0; i < s.size; i++) {
        uint8_t b = s.data[i];
        if (b >= 0x20 && b != '&' && b != '<' && b != '>' && b != '"')
            continue;
        if (b == '\n' || b == '\t')
            continue;
        text_add(t, slice_of(s.data + start, i - start));
        start = i + 1;
        switch (b) {
        case '&': text_lit(t, "&amp;"); break;
        case '<': text_lit(t, "&lt;"); break;
        case '>': text_lit(t, "&gt;"); break;
        case '"': text_lit(t, "&quot;"); break;
        default: {
            char reference[6] = { '&', '#', 'x', HEX_LOWER[b >> 4], HEX_LOWER[b & 15], ';' };
            text_add(t, slice_of(reference, 6));
        }
        }
    }
    if (start < s.size)
        text_add(t, slice_of(s.data + start, s.size - start));
}
