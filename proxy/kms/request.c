/* proxy/kms/request.c - see request.h. */
#include "proxy/kms/request.h"

#include <jansson.h>

#include "base/base64.h"
#include "base/json.h"
#include "base/text.h"

enum { TAG_KEY_MAX = 128, TAG_VALUE_MAX = 256 };

static const struct field {
    const char   *name;
    enum kms_type type;
    uint32_t      min, max;
    bool          nested;
} fields[] = {
#define X(name, text, type, min, max, nested) [KMS_F_##name] = { text, type, min, max, nested },
    KMS_FIELDS(X)
#undef X
};

const char *kms_field_name(enum kms_field field)
{
    return fields[field].name;
}

static int wrong(const struct field *f, struct error *err)
{
    switch (f->type) {
    case KMS_NUMBER:
        return error_set(err, KMS_VALIDATION, "%s must be a number from %u to %u.", f->name, f->min, f->max);
    case KMS_TEXT: case KMS_WORD: case KMS_TEXTS:
        return error_set(err, KMS_VALIDATION, "%s must have %u to %u %s.", f->name, f->min, f->max,
                         f->type == KMS_WORD ? "letters, digits or :/_-" : "bytes");
    case KMS_BLOB:
        return error_set(err, KMS_VALIDATION, "%s must be %u to %u bytes in base64.", f->name, f->min, f->max);
    default:
        return error_set(err, KMS_VALIDATION, "%s has the wrong type.", f->name);
    }
}

static int no_memory(struct error *err)
{
    return error_set(err, -ENOMEM, "out of memory");
}

/* --- Types. --- */

static bool is_word(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        uint8_t b = text.data[i];
        if (!((b | 32) >= 'a' && (b | 32) <= 'z') && !(b >= '0' && b <= '9') && b != ':' && b != '/' && b != '_' && b != '-')
            return false;
    }
    return true;
}

static int read_text(struct arena *arena, const struct field *f, const json_t *json, struct slice *ret, struct error *err)
{
    struct slice text = json_slice(json);

    if (!json_is_string(json) || text.size < f->min || text.size > f->max || (f->type == KMS_WORD && !is_word(text)))
        return wrong(f, err);
    *ret = arena_dup(arena, text);
    return ret->data ? 0 : no_memory(err);
}

static int read_blob(struct arena *arena, const struct field *f, const json_t *json, struct slice *ret, struct error *err)
{
    struct slice text = json_slice(json);
    uint8_t     *bytes;
    size_t       size;

    if (!json_is_string(json) || text.size > BASE64_SIZE((size_t)f->max))
        return wrong(f, err);
    bytes = arena_alloc(arena, f->max);
    if (!bytes)
        return no_memory(err);
    if (base64_decode(bytes, f->max, text, &size) || size < f->min)
        return wrong(f, err);
    *ret = slice_of(bytes, size);
    return 0;
}

static int read_context(struct arena *arena, const struct field *f, json_t *json, struct slice *ret, struct error *err)
{
    struct kms_pair *pairs = json_is_object(json) ? arena_array(arena, struct kms_pair, json_object_size(json) + 1) : NULL;
    uint32_t         count = 0;
    const char      *name;
    json_t          *value;

    if (!json_is_object(json))
        return wrong(f, err);
    if (!pairs)
        return no_memory(err);
    json_object_foreach(json, name, value) {
        if (!json_is_string(value))
            return wrong(f, err);
        pairs[count++] = (struct kms_pair) { slice_str(name), json_slice(value) };
    }
    return kms_context_pack(pairs, count, arena, ret, err);   /* Copies them. */
}

static int read_texts(struct arena *arena, const struct field *f, const json_t *json, struct kms_value *ret, struct error *err)
{
    size_t count = json_array_size(json);
    int    rc = 0;

    if (!json_is_array(json) || count > KMS_LIST_MAX)
        return error_set(err, KMS_VALIDATION, "%s must be a list of at most %d strings.", f->name, KMS_LIST_MAX);
    ret->items = arena_array(arena, struct slice, count + 1);
    if (!ret->items)
        return no_memory(err);
    for (; rc == 0 && ret->count < count; ret->count++)
        rc = read_text(arena, f, json_array_get(json, ret->count), &ret->items[ret->count], err);
    return rc;
}

static int read_tags(struct arena *arena, const json_t *json, struct kms_value *ret, struct error *err)
{
    size_t count = json_array_size(json);

    if (!json_is_array(json) || count > KMS_LIST_MAX)
        return error_set(err, KMS_VALIDATION, "Tags must be a list of at most %d tags.", KMS_LIST_MAX);
    ret->items = arena_array(arena, struct slice, 2 * count + 1);
    if (!ret->items)
        return no_memory(err);
    for (size_t i = 0; i < count; i++) {
        const json_t *tag = json_array_get(json, i), *key = json_object_get(tag, "TagKey"),
                     *value = json_object_get(tag, "TagValue");
        struct slice  k = json_slice(key), v = json_slice(value);

        if (!json_is_string(key) || !json_is_string(value) || k.size == 0 || k.size > TAG_KEY_MAX || v.size > TAG_VALUE_MAX ||
            slice_starts(k, SLICE("aws:")))
            return error_set(err, KMS_TAG, "A tag has a TagKey of 1 to %d bytes, which does not begin with \"aws:\", and a "
                             "TagValue of at most %d.", TAG_KEY_MAX, TAG_VALUE_MAX);
        ret->items[ret->count++] = arena_dup(arena, k);
        ret->items[ret->count++] = arena_dup(arena, v);
        if (!ret->items[ret->count - 2].data || !ret->items[ret->count - 1].data)
            return no_memory(err);
    }
    return 0;
}

/* --- The whole. --- */

static int read_field(struct arena *arena, const struct field *f, json_t *json, struct kms_value *ret, struct error *err)
{
    ret->given = true;
    switch (f->type) {
    case KMS_TEXT: case KMS_WORD: return read_text(arena, f, json, &ret->text, err);
    case KMS_BLOB: return read_blob(arena, f, json, &ret->text, err);
    case KMS_CONTEXT: return read_context(arena, f, json, &ret->text, err);
    case KMS_TEXTS: return read_texts(arena, f, json, ret, err);
    case KMS_TAGS: return read_tags(arena, json, ret, err);
    case KMS_BOOL:
        ret->number = json_is_true(json);
        return json_is_boolean(json) ? 0 : wrong(f, err);
    case KMS_NUMBER:
        if (!json_is_integer(json) || json_integer_value(json) < f->min || json_integer_value(json) > f->max)
            return wrong(f, err);
        ret->number = (uint64_t)json_integer_value(json);
        return 0;
    default:
        return json_is_object(json) ? 0 : wrong(f, err);
    }
}

int kms_request_parse(struct arena *arena, struct slice text, struct kms_request *ret, struct error *err)
{
    json_error_t where;
    json_t      *root, *json;
    int          rc = 0;

    memset(ret, 0, sizeof *ret);
    if (!text.size || !json_is_flat(text, KMS_JSON_DEPTH_MAX))
        return kms_fail(err, KMS_SERIALIZATION);
    root = json_loadb((const char *)text.data, text.size, JSON_REJECT_DUPLICATES, &where);
    if (!json_is_object(root))
        rc = kms_fail(err, KMS_SERIALIZATION);
    for (int i = 0; rc == 0 && i < KMS_FIELD_COUNT; i++) {
        const json_t *parent = fields[i].nested ? json_object_get(root, fields[KMS_F_CONSTRAINTS].name) : root;

        json = json_object_get(parent, fields[i].name);
        if (json && !json_is_null(json))
            rc = read_field(arena, &fields[i], json, &ret->value[i], err);
    }
    json_decref(root);
    return rc;
}

int kms_context_parse(struct slice text, struct arena *arena, struct slice *ret_context, struct error *err)
{
    json_error_t where;
    json_t      *json = text.size && json_is_flat(text, 1)
                            ? json_loadb((const char *)text.data, text.size, JSON_REJECT_DUPLICATES, &where) : NULL;
    int          rc = read_context(arena, &fields[KMS_F_ENCRYPTION_CONTEXT], json, ret_context, err);

    json_decref(json);
    return rc;
}
