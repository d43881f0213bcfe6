/* proxy/rest/check.c - bodies against their tables, and their members for handlers. The words are those of the JSON schema validator
 * that OpenStack's services use, since people look for them. */
#include <stdlib.h>

#include "base/text.h"
#include "base/utf8.h"
#include "proxy/rest/rest.h"
#include "proxy/rest/authorize.h"

/* -12, "-12", " +12 " or -12.0 */
static bool number_of(const json_t *value, int64_t *ret)
{
    struct slice text = slice_trim(json_slice(value));
    double       real = json_real_value(value);
    uint64_t     n;

    if (json_is_real(value) && real > -1e15 && real < 1e15) {
        *ret = (int64_t)real;
        return !((double)*ret < real) && !((double)*ret > real);
    }
    if (json_is_integer(value)) {
        *ret = json_integer_value(value);
        return true;
    }
    bool minus = text.size && text.data[0] == '-';
    if (!slice_u64(minus || slice_starts(text, SLICE("+")) ? slice_from(text, 1) : text, &n) || n > INT64_MAX)
        return false;
    *ret = minus ? -(int64_t)n : (int64_t)n;
    return true;
}

bool rest_bool_parse(struct slice text, bool *ret)
{
    static const char *const yes[] = { "true", "1", "on", "yes", "y", "t" }, *const no[] = { "false", "0", "off", "no", "n", "f" };
    char copy[8];

    if (text.size == 0 || text.size >= sizeof copy)
        return false;
    for (size_t i = 0; i < text.size; i++)
        copy[i] = (char)(text.data[i] | (text.data[i] >= 'A' && text.data[i] <= 'Z' ? 0x20 : 0));
    copy[text.size] = '\0';
    for (size_t i = 0; i < sizeof yes / sizeof yes[0]; i++) {
        if (strcmp(copy, yes[i]) == 0 || strcmp(copy, no[i]) == 0) {
            *ret = strcmp(copy, yes[i]) == 0;
            return true;
        }
    }
    return false;
}

static bool bool_of(const json_t *value, bool *ret)
{
    if (json_is_boolean(value)) {
        *ret = json_is_true(value);
        return true;
    }
    if (json_is_integer(value) && (json_integer_value(value) == 0 || json_integer_value(value) == 1)) {
        *ret = json_integer_value(value);
        return true;
    }
    return rest_bool_parse(slice_trim(json_slice(value)), ret);
}

/* --- Checking. --- */

static int refuse(struct rest_call *call, const char *name, const json_t *value, const char *format, ...) PRINTF_LIKE(4, 5);
static int refuse(struct rest_call *call, const char *name, const json_t *value, const char *format, ...)
{
    char    why[256], *shown = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);
    va_list args;

    va_start(args, format);
    vsnprintf(why, sizeof why, format, args);
    va_end(args);
    rest_fail(call, 400, "Invalid input for field/attribute %s. Value: %.80s. %s", name ? name : "body", shown ? shown : "", why);
    free(shown);
    return call->status;
}

bool rest_is_word(const char *words, struct slice text)
{
    while (words && *words) {
        size_t size = strcspn(words, " ");
        if (slice_equal(slice_of(words, size), text))
            return true;
        words += size + (words[size] == ' ');
    }
    return false;
}

/* In the body itself, so that handlers see only this form. */
static void lower(struct rest_call *call, const json_t *value)
{
    struct slice text = json_slice(value);
    char        *copy = text.size ? arena_alloc(call->arena, text.size) : NULL;

    for (size_t i = 0; copy && i < text.size; i++)
        copy[i] = (char)(text.data[i] >= 'A' && text.data[i] <= 'Z' ? text.data[i] | 0x20 : text.data[i]);
    if (copy)
        json_string_setn((json_t *)(uintptr_t)value, copy, text.size);
}

static void numbers_to_texts(const json_t *value)
{
    json_t *object = (json_t *)(uintptr_t)value;

    for (void *at = json_object_iter(object); at; at = json_object_iter_next(object, at)) {
        char *text = json_is_number(json_object_iter_value(at)) ? json_dumps(json_object_iter_value(at), JSON_ENCODE_ANY) : NULL;
        if (text)
            json_object_iter_set_new(object, at, json_string(text));
        free(text);
    }
}

static int check_text(struct rest_call *call, const struct rest_field *f, const json_t *value)
{
    if (f->flags & REST_LOWER)
        lower(call, value);

    struct slice text = json_slice(value);
    size_t       size = utf8_count(slice_trim(text));

    if (!json_is_string(value))
        return refuse(call, f->name, value, "It is not of type 'string'");
    if (f->kind == REST_UUID && !uuid_parse(text, NULL))
        return refuse(call, f->name, value, "It is not a 'uuid'");
    if (f->words && !rest_is_word(f->words, text))
        return refuse(call, f->name, value, "It is not one of: %s", f->words);
    if (size < (size_t)f->min)
        return refuse(call, f->name, value, "It is too short");
    if (size > (size_t)(f->max ? f->max : REST_TEXT_MAX) || text.size > REST_BODY_MAX)
        return refuse(call, f->name, value, "It is too long");
    if (text.size && memchr(text.data, '\0', text.size))
        return refuse(call, f->name, value, "It has characters that are not printable");
    return 0;
}

static int check_number(struct rest_call *call, const struct rest_field *f, const json_t *value)
{
    int64_t n;

    if (!number_of(value, &n))
        return refuse(call, f->name, value, "It is not of type 'integer'");
    if ((f->min || f->max) && n < f->min)
        return refuse(call, f->name, value, "It is less than the minimum of %lld", (long long)f->min);
    if ((f->min || f->max) && n > f->max)
        return refuse(call, f->name, value, "It is greater than the maximum of %lld", (long long)f->max);
    return 0;
}

/* More than a record has: what is somewhat too much the service may refuse in its own words, as a quota's. */
enum { PAIRS_MAX = 2 * REST_PAIRS_MAX };

static int check_pairs(struct rest_call *call, const struct rest_field *f, const json_t *value)
{
    const char *name;
    json_t     *text;

    if (!json_is_object(value))
        return refuse(call, f->name, value, "It is not of type 'object'");
    if (json_object_size(value) > PAIRS_MAX)
        return refuse(call, f->name, value, "It has more than %d members", PAIRS_MAX);
    json_object_foreach ((json_t *)(uintptr_t)value, name, text) {
        size_t size = utf8_count(slice_str(name));
        if (size == 0 || size > REST_TEXT_MAX)
            return refuse(call, f->name, value, "A name has 1 to %d characters", REST_TEXT_MAX);
        if (json_is_null(text) && (f->flags & REST_NULL))
            continue;
        if (!json_is_string(text) || utf8_count(json_slice(text)) > REST_TEXT_MAX || strlen(json_string_value(text)) != json_string_length(text))
            return refuse(call, name, text, "It is not a text of up to %d characters", REST_TEXT_MAX);
    }
    return 0;
}

static bool says_nothing(const json_t *value)
{
    return json_is_null(value) || json_is_false(value) || (json_is_string(value) && json_string_length(value) == 0) ||
           (json_is_array(value) && json_array_size(value) == 0);
}

static int check_texts(struct rest_call *call, const struct rest_field *f, const json_t *value)
{
    if (!json_is_array(value))
        return refuse(call, f->name, value, "It is not of type 'array'");
    int most = f->flags & REST_LONG ? REST_MANY_MAX : REST_TEXTS_MAX;
    if (json_array_size(value) > (size_t)most)
        return refuse(call, f->name, value, "It has more than %d members", most);
    for (size_t i = 0; i < json_array_size(value); i++)
        if (check_text(call, f, json_array_get(value, i)))
            return call->status;
    return 0;
}

static int check_field(struct rest_call *call, const struct rest_field *f, const json_t *value)
{
    bool yes;

    /* What changes nothing may be said by everybody: clients send "shared": false. */
    bool admins_only = f->flags & REST_ADMIN;
    if (!(admins_only && says_nothing(value)) && rest_authorize_field(call, f->name, admins_only))
        return call->status;
    if (json_is_null(value) && f->kind != REST_ANY)
        return f->flags & REST_NULL ? 0 : refuse(call, f->name, value, "None is not allowed");
    switch (f->kind) {
    case REST_TEXT: case REST_UUID: return check_text(call, f, value);
    case REST_NUMBER: return check_number(call, f, value);
    case REST_BOOL: return bool_of(value, &yes) ? 0 : refuse(call, f->name, value, "It is not of type 'boolean'");
    case REST_PAIRS: return check_pairs(call, f, value);
    case REST_TEXTS: return check_texts(call, f, value);
    case REST_OBJECT:
        if (!json_is_object(value))
            return refuse(call, f->name, value, "It is not of type 'object'");
        return f->object ? rest_check(call, f->object, value, f->name) : 0;
    default: return 0;
    }
}

static const struct rest_field *field_of(const struct rest_call *call, const struct rest_object *object, const char *name)
{
    for (uint32_t i = 0; i < object->count; i++)
        if (strcmp(object->fields[i].name, name) == 0 && call->version >= object->fields[i].since &&
            (object->fields[i].until == 0 || call->version <= object->fields[i].until))
            return &object->fields[i];
    return NULL;
}

int rest_check(struct rest_call *call, const struct rest_object *object, const json_t *value, const char *name)
{
    bool        open = object->open && (object->closed == 0 || call->version < object->closed);
    const char *member;
    json_t     *inner;

    if (object->any || (object->null && json_is_null(value)))
        return 0;
    if (!json_is_object(value))
        return refuse(call, name, value, "It is not of type 'object'");
    if (object->numbers)
        numbers_to_texts(value);
    if (object->pairs)
        return check_pairs(call, &(struct rest_field) { .name = name ? name : "body" }, value);
    json_object_foreach ((json_t *)(uintptr_t)value, member, inner) {
        const struct rest_field *f = field_of(call, object, member);
        if (f == NULL && !open)
            return rest_fail(call, 400, "Additional properties are not allowed ('%.100s' was unexpected)", member);
        if (f && check_field(call, f, inner))
            return call->status;
    }
    for (uint32_t i = 0; i < object->count; i++) {
        const struct rest_field *f = &object->fields[i];
        if ((f->flags & REST_REQUIRED) && call->version >= f->since && json_object_get(value, f->name) == NULL)
            return rest_fail(call, 400, "'%s' is a required property", f->name);
    }
    return 0;
}

/* --- Members for handlers. --- */

bool rest_has(const struct rest_call *call, const char *name)
{
    const json_t *value = json_object_get(call->body, name);
    return value && !json_is_null(value);
}

char *rest_text(struct rest_call *call, const char *name)
{
    struct slice text = slice_trim(json_slice(json_object_get(call->body, name)));
    return text.size ? rest_str(call, arena_str(call->arena, text)) : "";
}

int64_t rest_number(struct rest_call *call, const char *name, int64_t otherwise)
{
    int64_t n;
    return number_of(json_object_get(call->body, name), &n) ? n : otherwise;
}

bool rest_bool(struct rest_call *call, const char *name, bool otherwise)
{
    bool yes;
    return bool_of(json_object_get(call->body, name), &yes) ? yes : otherwise;
}

static void fill_texts(struct rest_call *call, const json_t *array, ProtobufCMessage *record, const ProtobufCFieldDescriptor *d)
{
    size_t count = json_array_size(array);
    char **texts = arena_array(call->arena, char *, count + 1);

    for (size_t i = 0; texts && i < count; i++)
        texts[i] = rest_str(call, json_string_value(json_array_get(array, i)));
    *(char ***)(void *)((uint8_t *)record + d->offset) = texts;
    *(size_t *)(void *)((uint8_t *)record + d->quantifier_offset) = texts ? count : 0;
    if (texts == NULL)
        rest_no_memory(call);
}

void rest_fill(struct rest_call *call, const struct rest_object *object, ProtobufCMessage *record)
{
    for (uint32_t i = 0; i < object->count; i++) {
        const struct rest_field        *f = &object->fields[i];
        const char                     *name = f->at ? f->at : f->name;
        const ProtobufCFieldDescriptor *d = protobuf_c_message_descriptor_get_field_by_name(record->descriptor, name);
        const json_t                   *value = json_object_get(call->body, f->name);
        void                           *at = d ? (uint8_t *)record + d->offset : NULL;
        if (value == NULL || at == NULL)
            continue;
        if (f->kind == REST_TEXTS && d->label == PROTOBUF_C_LABEL_REPEATED && d->type == PROTOBUF_C_TYPE_STRING)
            fill_texts(call, value, record, d);
        else if ((f->kind == REST_TEXT || f->kind == REST_UUID) && d->type == PROTOBUF_C_TYPE_STRING)
            *(char **)at = json_is_string(value) ? rest_str(call, json_string_value(value)) : "";
        else if (f->kind == REST_BOOL && d->type == PROTOBUF_C_TYPE_BOOL)
            *(protobuf_c_boolean *)at = rest_bool(call, f->name, false);
        else if (f->kind == REST_NUMBER && d->type == PROTOBUF_C_TYPE_INT64)
            *(int64_t *)at = rest_number(call, f->name, 0);
    }
}
