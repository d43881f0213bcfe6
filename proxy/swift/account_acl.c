/* Parsing and evaluating account ACLs. */
#include "proxy/swift/account_acl.h"

#include "base/json.h"

static const char *const level_names[] = {
    [ACCOUNT_READ_ONLY] = "read-only", [ACCOUNT_READ_WRITE] = "read-write", [ACCOUNT_ADMIN] = "admin"};

static bool is_level(const char *name)
{
    for (int level = ACCOUNT_READ_ONLY; level <= ACCOUNT_ADMIN; level++)
        if (strcmp(name, level_names[level]) == 0)
            return true;
    return false;
}

/* A message that may be missing for lack of memory must still refuse. */
static const char *about(struct arena *arena, const char *before, const char *key, const char *after)
{
    const char *why = arena_printf(arena, "%s \"%s\" %s", before, key, after);

    return why ? why : after;
}

static const char *check_grants(struct arena *arena, json_t *root)
{
    for (void *at = json_object_iter(root); at; at = json_object_iter_next(root, at)) {
        const char *key = json_object_iter_key(at);
        const json_t *list = json_object_iter_value(at);
        if (!is_level(key))
            return about(arena, "Key", key, "not recognized");
        if (!json_is_array(list))
            return about(arena, "Value for key", key, "must be a list");
        for (size_t i = 0; i < json_array_size(list); i++) {
            const char *grantee = json_string_value(json_array_get(list, i));
            if (!grantee)
                return about(arena, "Elements of", key, "list must be strings");
            if (grantee[0] == '.' || strchr(grantee, ','))
                return about(arena, "Elements of", key, "list must be PROJECT:USER or a role name");
        }
    }
    return NULL;
}

int account_acl_clean(struct arena *arena, struct slice header, struct slice *ret_acl, const char **ret_why)
{
    json_t *root = NULL;

    *ret_acl = SLICE_NONE;
    if (!header.size)
        return 0;
    bool parsed = json_parse(header, header.size, &root, NULL) == 0 && json_is_object(root);
    *ret_why = parsed ? check_grants(arena, root) : "Syntax error in input: not a JSON object";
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
    json_t *root;

    if (!acl.size || json_parse(acl, acl.size, &root, NULL))
        return granted;
    for (int level = ACCOUNT_READ_ONLY; level <= ACCOUNT_ADMIN; level++) {
        const json_t *list = json_object_get(root, level_names[level]);
        for (size_t i = 0; i < json_array_size(list); i++)
            if (acl_user(slice_str(json_string_value(json_array_get(list, i))), who))
                granted = (enum account_level)level;
    }
    json_decref(root);
    return granted;
}

bool account_acl_has_admins(struct slice acl)
{
    json_t *root;

    if (!acl.size)
        return false;
    if (json_parse(acl, acl.size, &root, NULL))
        return true;
    bool any = json_array_size(json_object_get(root, level_names[ACCOUNT_ADMIN])) > 0;
    json_decref(root);
    return any;
}
