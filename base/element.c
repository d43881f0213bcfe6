/* See element.h. */
#include "base/element.h"

#include <expat.h>
#include <limits.h>
#include <strings.h>

#include "base/text.h"

enum { UTF8_GROWTH_MAX = 2 /* From any encoding that expat reads. */ };

struct reader {
    struct arena *arena;
    XML_Parser parser;
    struct element *open;
    struct text text; /* Since the last tag. */
    size_t count, count_max;
    bool verbatim, has_dtd, out_of_memory;
};

static char *copy_text(struct reader *r, struct slice text)
{
    if (!r->verbatim && text.size > ELEMENT_TEXT_MAX)
        text.size = ELEMENT_TEXT_MAX;
    char *copy = arena_str(r->arena, text);

    r->out_of_memory |= !copy;
    return copy;
}

static char *copy_local_name(struct reader *r, const char *name)
{
    const char *colon = strrchr(name, ':');

    return copy_text(r, slice_str(colon ? colon + 1 : name));
}

static bool is_too_large(const struct reader *r)
{
    return r->count > r->count_max || r->out_of_memory;
}

static void on_start(void *ctx, const char *name, const char **attributes)
{
    struct reader *r = ctx;
    size_t count = (size_t)XML_GetSpecifiedAttributeCount(r->parser);
    struct element *e = arena_new(r->arena, struct element);
    char **copies = arena_array(r->arena, char *, count + 1);

    r->count++;
    if (!e || !copies)
        r->out_of_memory = true;
    if (is_too_large(r)) {
        XML_StopParser(r->parser, XML_FALSE);
        return;
    }
    for (size_t i = 0; i < count; i += 2) {
        copies[i] = copy_local_name(r, attributes[i]);
        copies[i + 1] = copy_text(r, slice_str(attributes[i + 1]));
    }
    *e = (struct element){.name = copy_local_name(r, name), .attributes = copies, .parent = r->open};
    if (r->open->last_child)
        r->open->last_child->next = e;
    else
        r->open->child = e;
    r->open->last_child = e;
    r->open = e;
    r->text.size = 0;
}

static void on_end(void *ctx, const char *name)
{
    struct reader *r = ctx;

    (void)name;
    if (is_too_large(r)) /* A stopped parser still ends an empty element. */
        return;
    r->open->text = copy_text(r, r->verbatim ? text_slice(&r->text) : slice_trim(text_slice(&r->text)));
    r->open = r->open->parent;
    r->text.size = 0;
}

static void on_text(void *ctx, const char *data, int size)
{
    text_add(&((struct reader *)ctx)->text, slice_of(data, (size_t)size));
}

/* A DTD's entities could expand without bound. */
static void on_doctype(void *ctx, const char *name, const char *system, const char *public, int internal)
{
    struct reader *r = ctx;

    (void)name, (void)system, (void)public, (void)internal;
    r->has_dtd = true;
    XML_StopParser(r->parser, XML_FALSE);
}

static int read_document(struct reader *r, struct slice document, struct error *err)
{
    XML_SetUserData(r->parser, r);
    XML_SetElementHandler(r->parser, on_start, on_end);
    XML_SetCharacterDataHandler(r->parser, on_text);
    XML_SetStartDoctypeDeclHandler(r->parser, on_doctype);
    enum XML_Status status = XML_Parse(r->parser, (const char *)document.data, (int)document.size, true);

    if (r->has_dtd)
        return error_set(err, -E_SYNTAX, "has a DTD; remove its <!DOCTYPE>");
    if (r->count > r->count_max)
        return error_set(err, -E_SYNTAX, "has more than %zu XML elements", r->count_max);
    if (r->out_of_memory || r->text.failed)
        return error_set(err, -ENOMEM, "needs too much memory");
    if (status != XML_STATUS_OK)
        return error_set(err, -E_SYNTAX, "is not valid XML in line %lu: %s",
                         (unsigned long)XML_GetCurrentLineNumber(r->parser),
                         XML_ErrorString(XML_GetErrorCode(r->parser)));
    return 0;
}

static int parse(struct reader *r, struct slice document, struct element **ret_root, struct error *err)
{
    static char *no_attributes[] = {NULL};
    struct element *top = arena_new(r->arena, struct element);

    if (!top || document.size > INT_MAX || !(r->parser = XML_ParserCreate(r->verbatim ? "UTF-8" : NULL)))
        return error_set(err, -ENOMEM, "needs too much memory");
    r->open = top;
    r->text.limit = UTF8_GROWTH_MAX * document.size;
    top->attributes = no_attributes;
    top->name = top->text = copy_text(r, SLICE(""));
    int rc = read_document(r, document, err);
    XML_ParserFree(r->parser);
    text_done(&r->text);
    if (rc == 0)
        *ret_root = top->child;
    return rc;
}

int element_parse(struct arena *arena, struct slice document, struct element **ret_root, struct error *err)
{
    return parse(&(struct reader){.arena = arena, .count_max = ELEMENTS_MAX}, document, ret_root, err);
}

int element_parse_verbatim(struct arena *arena, struct slice document, size_t elements_max,
                           struct element **ret_root)
{
    struct reader r = {.arena = arena, .count_max = elements_max, .verbatim = true};

    return parse(&r, document, ret_root, NULL);
}

struct element *element_following(const struct element *element)
{
    if (element->child)
        return element->child;
    while (element && !element->next)
        element = element->parent;
    return element ? element->next : NULL;
}

const struct element *element_child(const struct element *parent, const char *name)
{
    const struct element *e = parent ? parent->child : NULL;

    while (e && name && strcmp(e->name, name) != 0)
        e = e->next;
    return e;
}

const struct element *element_with(const struct element *parent, const char *attribute, const char *value)
{
    const struct element *e = value[0] ? element_child(parent, NULL) : NULL;

    while (e && strcmp(element_attribute(e, attribute), value) != 0)
        e = e->next;
    return e;
}

const char *element_text(const struct element *parent, const char *child)
{
    const struct element *e = element_child(parent, child);

    return e ? e->text : "";
}

const char *element_attribute(const struct element *element, const char *name)
{
    for (size_t i = 0; element && element->attributes[i]; i += 2)
        if (strcmp(element->attributes[i], name) == 0)
            return element->attributes[i + 1];
    return "";
}

bool element_has(const struct element *element, const char *attribute, const char *value)
{
    return strcasecmp(element_attribute(element, attribute), value) == 0;
}
