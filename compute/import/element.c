/* See element.h. */
#include "compute/import/element.h"

#include <expat.h>

enum { ELEMENTS_MAX = 50000 };

struct reader {
    struct vm *vm;
    XML_Parser parser;
    struct element *open;
    struct text text; /* Since the last tag. */
    size_t count;
};

static const char *local_name(struct vm *vm, const char *name)
{
    const char *colon = strrchr(name, ':');

    return vm_text(vm, "%s", colon ? colon + 1 : name);
}

static void on_start(void *ctx, const char *name, const char **attributes)
{
    struct reader *r = ctx;
    size_t count = (size_t)XML_GetSpecifiedAttributeCount(r->parser);
    struct element *e = arena_new(r->vm->arena, struct element);
    const char **copies = arena_array(r->vm->arena, const char *, count + 1);

    if (!e || !copies || ++r->count > ELEMENTS_MAX || r->vm->failure.code) {
        vm_fail(r->vm, "The description has more than %d XML elements.", ELEMENTS_MAX);
        XML_StopParser(r->parser, XML_FALSE);
        return;
    }
    for (size_t i = 0; i < count; i += 2) {
        copies[i] = local_name(r->vm, attributes[i]);
        copies[i + 1] = vm_text(r->vm, "%s", attributes[i + 1]);
    }
    *e = (struct element){
        .name = local_name(r->vm, name), .text = "", .attributes = copies, .parent = r->open};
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
    struct slice text = slice_trim(text_slice(&r->text));

    (void)name;
    if (r->vm->failure.code)
        return;
    r->open->text = vm_text(r->vm, "%.*s", SLICE_ARG(text));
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
    vm_fail(r->vm, "The description has a DTD. Remove its <!DOCTYPE>.");
    XML_StopParser(r->parser, XML_FALSE);
}

const struct element *element_parse(struct vm *vm, struct slice document)
{
    struct element *top = arena_new(vm->arena, struct element);
    struct reader r = {.vm = vm, .open = top, .text.limit = 2 * VM_DESCRIPTION_MAX};

    if (!top || !(r.parser = XML_ParserCreate(NULL))) {
        vm_fail(vm, "There is no memory for the description.");
        return NULL;
    }
    XML_SetUserData(r.parser, &r);
    XML_SetElementHandler(r.parser, on_start, on_end);
    XML_SetCharacterDataHandler(r.parser, on_text);
    XML_SetStartDoctypeDeclHandler(r.parser, on_doctype);
    if (XML_Parse(r.parser, (const char *)document.data, (int)document.size, true) != XML_STATUS_OK)
        vm_fail(vm, "Line %lu of the description is not valid XML: %s.",
                (unsigned long)XML_GetCurrentLineNumber(r.parser),
                XML_ErrorString(XML_GetErrorCode(r.parser)));
    if (r.text.failed)
        vm_fail(vm, "There is no memory for the description.");
    XML_ParserFree(r.parser);
    text_done(&r.text);
    return vm->failure.code ? NULL : top->child;
}

const struct element *element_child(const struct element *parent, const char *name)
{
    const struct element *e = parent ? parent->child : NULL;

    while (e && name && !same_text(e->name, name))
        e = e->next;
    return e;
}

const struct element *element_with(const struct element *parent, const char *attribute, const char *value)
{
    const struct element *e = value[0] ? element_child(parent, NULL) : NULL;

    while (e && !same_text(element_attribute(e, attribute), value))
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
        if (same_text(element->attributes[i], name))
            return element->attributes[i + 1];
    return "";
}

bool element_has(const struct element *element, const char *attribute, const char *value)
{
    return strcasecmp(element_attribute(element, attribute), value) == 0;
}
