/* See pasted.h. */
#include "proxy/aws/pasted.h"

#include "base/json.h"
#include "base/typed.h"

/* The deepest text of a valid policy is a condition's value in a list. */
enum { NESTING_MAX = 8 };

static bool is_one_word(const char *text)
{
    for (; *text; text++)
        if ((uint8_t)*text <= ' ' || (uint8_t)*text > '~')
            return false;
    return true;
}

/* Keys of objects, tags and users' names may have such characters inside. */
static bool is_clean(const char *element, const char *text)
{
    if (strcmp(element, "Action") == 0 || strcmp(element, "NotAction") == 0)
        return is_one_word(text);
    return strcmp(element, "Sid") == 0 || strcmp(element, "Id") == 0 || !typed_has_pasted_end(text);
}

static int refuse(const char *element, struct error *err)
{
    return error_set(
        err, S3_MALFORMED_POLICY,
        "The policy has a stray blank, no-break space or invisible character in %.60s. Type it again.",
        is_one_word(element) ? element : "a condition");
}

static int check(const char *element, json_t *value, int depth, struct error *err)
{
    const char *name;
    json_t *member;
    int rc = 0;

    if (depth > NESTING_MAX)
        return 0;
    if (json_is_string(value) && !is_clean(element, json_string_value(value)))
        return refuse(element, err);
    for (size_t i = 0; rc == 0 && i < json_array_size(value); i++)
        rc = check(element, json_array_get(value, i), depth + 1, err);
    json_object_foreach(value, name, member) {
        if (rc == 0)
            rc = typed_has_pasted_end(name) ? refuse(element, err) : check(name, member, depth + 1, err);
    }
    return rc;
}

int policy_check_pasted(struct slice json, struct error *err)
{
    json_t *root;

    if (json_parse(json, S3_POLICY_BYTES_MAX, &root, NULL))
        return 0;
    int rc = check("Policy", root, 0, err);
    json_decref(root);
    return rc;
}
