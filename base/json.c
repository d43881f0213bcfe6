/* base/json.c - see json.h. */
#include "base/json.h"

#include "base/text.h"

int json_parse(struct slice text, size_t limit, json_t **ret_json, struct error *err)
{
    json_error_t error;

    if (text.size > limit)
        return error_set(err, -E_LIMIT, "the body is too large");
    if (!json_is_flat(text, JSON_DEPTH_MAX))
        return error_set(err, -E_LIMIT, "the JSON is nested too deeply");
    json_t *json = json_loadb(text.size ? (const char *)text.data : "", text.size, JSON_REJECT_DUPLICATES, &error);
    if (json == NULL)
        return error_set(err, -E_SYNTAX, "the body is not valid JSON: line %d", error.line);
    *ret_json = json;
    return 0;
}

struct slice json_text(const json_t *object, const char *name, bool *ret_bad)
{
    const json_t *member = json_object_get(object, name);

    if (member == NULL || json_is_null(member))
        return SLICE_NONE;
    if (!json_is_string(member)) {
        *ret_bad = true;
        return SLICE_NONE;
    }
    return slice_of(json_string_value(member), json_string_length(member));
}

const char *json_text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text ? text : "";
}

json_t *json_texts(char *const *texts, size_t count)
{
    json_t *array = json_array();

    for (size_t i = 0; i < count; i++)
        json_array_append_new(array, json_string(texts[i]));
    return array;
}

bool json_has_text(const json_t *array, const char *text)
{
    for (size_t i = 0; i < json_array_size(array); i++) {
        const char *one = json_string_value(json_array_get(array, i));
        if (one && strcmp(one, text) == 0)
            return true;
    }
    return false;
}
