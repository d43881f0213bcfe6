/* proxy/iam/iam_form.c - the fields of a call of IAM, checked; pages of lists. */
#include <ctype.h>
#include <strings.h>

#include "proxy/iam/iam.h"
#include "proxy/aws/known_keys.h"
#include "proxy/aws/pasted.h"
#include "proxy/aws/token.h"

static bool fits(const char *text, enum iam_text kind)
{
    size_t size = strlen(text);

    if (kind == IAM_PATH && (text[0] != '/' || text[size - 1] != '/'))
        return false;
    for (size_t i = 0; i < size; i++) {
        unsigned char b = (unsigned char)text[i];
        if (kind == IAM_NAME && !(b < 0x80 && isalnum(b)) && !strchr("_+=,.@-", b))
            return false;
        if (kind == IAM_PATH && (b < 0x21 || b > 0x7e))
            return false;
    }
    return true;
}

int iam_text(struct aws_call *c, const char *field, enum iam_text kind, size_t max, bool required, const char **ret)
{
    struct slice value = aws_field(c, field);
    char        *text = value.size ? arena_str(c->arena, value) : NULL;

    *ret = NULL;
    if (!value.size && !required)
        return 0;
    if (value.size && !text)
        return -ENOMEM;
    if (!value.size || value.size > max || memchr(value.data, 0, value.size) || !http_valid_utf8(value) || !fits(text, kind))
        return aws_error(c, 400, "ValidationError", "1 validation error detected: %s must have 1 to %zu %s%s.", field, max,
                         kind == IAM_ANY ? "bytes" : "characters",
                         kind == IAM_NAME ? " that are letters, digits or one of _+=,.@-" :
                         kind == IAM_PATH ? ", no blanks, and begin and end with a slash" : "");
    *ret = text;
    return 0;
}

int iam_number(struct aws_call *c, const char *field, uint32_t min, uint32_t max, uint32_t *ret)
{
    struct slice value = aws_field(c, field);
    uint64_t     number;

    if (!value.size)
        return 0;
    if (!slice_u64(value, &number) || number < min || number > max)
        return aws_error(c, 400, "ValidationError", "1 validation error detected: %s must be from %u to %u.", field, min, max);
    *ret = (uint32_t)number;
    return 0;
}

int iam_flag(struct aws_call *c, const char *field, bool *ret)
{
    struct slice value = aws_field(c, field);

    return !value.size || xml_bool(value, ret)
               ? 0 : aws_error(c, 400, "ValidationError", "1 validation error detected: %s must be true or false.", field);
}

uint32_t iam_chars(const char *document)
{
    uint32_t count = 0;

    for (const char *p = document; *p; p++)
        count += !strchr(" \t\r\n", *p);
    return count;
}

static int policy_text(struct aws_call *c, const char *field, enum policy_use use, bool check_keys, uint32_t chars_max,
                       const char **ret)
{
    struct slice      value = aws_field(c, field);
    struct s3_policy *policy = NULL;
    struct error      err = { .text = "" };
    struct arena      arena;
    int               rc;

    if (!value.size)
        return aws_error(c, 400, "ValidationError", "1 validation error detected: %s is missing.", field);
    char *text = arena_str(c->arena, value);
    if (!text)
        return -ENOMEM;
    arena_init(&arena, S3_POLICY_ARENA_BYTES);
    rc = memchr(value.data, 0, value.size) ? error_set(&err, S3_MALFORMED_POLICY, "The policy has a NUL.")
                                           : s3_policy_parse_for(&arena, value, use, &policy, &err);
    if (rc == 0)
        rc = policy_check_pasted(value, &err);
    if (rc == 0 && check_keys)
        rc = policy_check_keys(policy, use, NULL, &err);
    arena_done(&arena);
    if (rc > 0)
        return aws_error(c, 400, "MalformedPolicyDocument", "%s", err.text);
    if (rc == 0 && iam_chars(text) > chars_max)
        return aws_error(c, 409, "LimitExceeded", "Cannot exceed quota of %u characters for a policy, blanks not counted.", chars_max);
    *ret = text;
    return rc;
}

int iam_policy_text(struct aws_call *c, const char *field, enum policy_use use, uint32_t chars_max, const char **ret)
{
    return policy_text(c, field, use, true, chars_max, ret);
}

int iam_role_session_policy(struct aws_call *c, uint32_t chars_max, const char **ret)
{
    return policy_text(c, "Policy", POLICY_OF_PRINCIPAL, false, chars_max, ret);
}

/* --- Lists. --- */

/* Field N of a list, from 1. */
static struct slice member(struct aws_call *c, const char *field, size_t n, const char *part)
{
    char *name = arena_printf(c->arena, "%s.member.%zu%s", field, n, part);
    return name ? aws_field(c, name) : SLICE_NONE;
}

static size_t count_members(struct aws_call *c, const char *field, const char *part)
{
    size_t count = 0;

    while (member(c, field, count + 1, part).data)
        count++;
    return count;
}

int iam_texts(struct aws_call *c, const char *field, size_t each_max, uint32_t max, char ***ret, size_t *ret_count)
{
    size_t count = count_members(c, field, "");
    char **list = arena_array(c->arena, char *, count + 1);

    if (!list)
        return -ENOMEM;
    if (count > max)
        return aws_error(c, 409, "LimitExceeded", "%s can have %u members.", field, max);
    for (size_t i = 0; i < count; i++) {
        struct slice value = member(c, field, i + 1, "");
        if (!value.size || value.size > each_max || memchr(value.data, 0, value.size) || !http_valid_utf8(value))
            return aws_error(c, 400, "ValidationError", "1 validation error detected: each of %s must have 1 to %zu characters.",
                             field, each_max);
        list[i] = arena_str(c->arena, value);
        if (!list[i])
            return -ENOMEM;
    }
    *ret = list;
    *ret_count = count;
    return 0;
}

int iam_tags(struct aws_call *c, const char *field, uint32_t max, Rs__IamTag ***ret, size_t *ret_count)
{
    size_t       count = count_members(c, field, ".Key");
    Rs__IamTag **list = arena_array(c->arena, Rs__IamTag *, count + 1), *tags = arena_array(c->arena, Rs__IamTag, count + 1);

    if (!list || !tags)
        return -ENOMEM;
    if (count > max)
        return aws_error(c, 400, "InvalidInput", "There can be %u tags.", max);
    for (size_t i = 0; i < count; i++) {
        struct slice key = member(c, field, i + 1, ".Key"), value = member(c, field, i + 1, ".Value");
        if (!key.size || key.size > IAM_TAG_KEY_MAX || value.size > IAM_TAG_VALUE_MAX || !http_valid_utf8(key) ||
            !http_valid_utf8(value) || memchr(key.data, 0, key.size) || (value.size && memchr(value.data, 0, value.size)))
            return aws_error(c, 400, "ValidationError", "A tag has a key of 1 to %d characters and a value of up to %d.",
                             IAM_TAG_KEY_MAX, IAM_TAG_VALUE_MAX);
        rs__iam_tag__init(&tags[i]);
        tags[i].key = arena_str(c->arena, key);
        tags[i].value = arena_str(c->arena, value.size ? value : SLICE(""));
        if (!tags[i].key || !tags[i].value)
            return -ENOMEM;
        list[i] = &tags[i];
        for (size_t k = 0; k < i; k++)
            if (strcasecmp(list[k]->key, tags[i].key) == 0)
                return aws_error(c, 400, "InvalidInput", "Duplicate tag keys found. Please note that Tag keys are case "
                                 "insensitive.");
    }
    *ret = list;
    *ret_count = count;
    return 0;
}

/* --- Pages. --- */

int iam_page_read(struct aws_call *c, struct iam_page *page)
{
    struct slice marker = aws_field(c, "Marker");
    size_t       size = 0;
    int          rc;

    *page = (struct iam_page) { .max = IAM_PAGE };
    rc = iam_number(c, "MaxItems", 1, IAM_PAGE_MAX, &page->max);
    if (rc == 0 && marker.size && !s3_token_read(marker, sizeof page->after - 1, (uint8_t *)page->after, &size))
        return aws_error(c, 400, "InvalidInput", "Invalid Marker.");
    page->after[size] = 0;
    return rc;
}

int iam_order(const char *a, const char *b)
{
    int order = strcasecmp(a, b);
    return order ? order : strcmp(a, b);
}

bool iam_page_takes(struct iam_page *page, const char *key)
{
    if (page->after[0] && iam_order(key, page->after) <= 0)
        return false;
    if (page->count == page->max) {
        page->more = true;
        return false;
    }
    page->count++;
    page->last = key;
    return true;
}

void iam_page_end(const struct iam_page *page, struct text *xml)
{
    char token[S3_TOKEN_TEXT_MAX];

    xml_leaf_bool(xml, "IsTruncated", page->more);
    if (page->more)
        xml_leaf(xml, "Marker", slice_of(token, s3_token_write(slice_str(page->last), token)));
}
