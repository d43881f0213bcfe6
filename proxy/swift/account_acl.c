/* Parsing and evaluating account ACLs. */
#include "proxy/swift/account_acl.h"

#include <stdlib.h>

#include "base/json.h"

static const char *const level_names[] = {
    [ACCOUNT_READ_ONLY] = "read-only", [ACCOUNT_READ_WRITE] = "read-write", [ACCOUNT_ADMIN] = "admin"};

static const char *check_grants(json_t *root)
{
    size_t known = 0, i;
    json_t *grantee;

    if (!json_is_object(root))
        return "Syntax error in input: not a JSON object";
    for (int level = ACCOUNT_READ_ONLY; level <= ACCOUNT_ADMIN; level++) {
        json_t *list = json_object_get(root, level_names[level]);
        if (!list)
            continue;
        known++;
        if (!json_is_array(list))
            return "Each value must be a list";
        json_array_foreach(list, i, grantee) if (!json_is_string(grantee) ||
                                                 strchr(json_string_value(grantee), ',') ||
                                                 json_string_value(grantee)[0] ==
                                                     '.') return "Each element must be a string of the form "
                                                                 "PROJECT:USER, or a role name";
    }
    return known == json_object_size(root) ? NULL
                                           : "The keys are \"admin\", \"read-write\" and \"read-only\"";
}

int account_acl_clean(struct arena *arena, struct slice header, struct slice *ret_acl, const char **ret_why)
{
    json_t *root = NULL;

    *ret_acl = SLICE_NONE;
    if (!header.size)
        return 0;
    *ret_why =
        json_parse(header, header.size, &root, NULL) ? "Syntax error in input: not JSON" : check_grants(root);
    if (*ret_why || json_object_size(root) == 0) {
        json_decref(root);
        return *ret_why ? -E_SYNTAX : 0;
    }
    size_t flags = JSON_COMPACT | JSON_SORT_KEYS | JSON_ENSURE_ASCII, size = json_dumpb(root, NULL, 0, flags);
    char *text = arena_alloc(arena, size + 1);
    if (text)
        *ret_acl = slice_of(text, json_dumpb(root, text, size, flags));
    json_decref(root);
    return ret_acl->size ? 0 : -ENOMEM;
}

enum account_level account_acl_level(struct slice acl, const struct acl_who *who)
{
    enum account_level granted = ACCOUNT_NO_ACCESS;
    json_t *root, *grantee;
    size_t i;

    if (!acl.size || json_parse(acl, acl.size, &root, NULL))
        return granted;
    for (int level = ACCOUNT_READ_ONLY; level <= ACCOUNT_ADMIN; level++)
        json_array_foreach(
            json_object_get(root, level_names[level]), i,
            grantee) if (acl_user(slice_of(json_string_value(grantee), json_string_length(grantee)), who))
            granted = (enum account_level)level;
    json_decref(root);
    return granted;
}
