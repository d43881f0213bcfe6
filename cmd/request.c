/* cmd/request.c - see request.h. */
#include "cmd/request.h"

#include <stdlib.h>

#include "base/text.h"
#include "base/typed.h"

enum { FILE_BYTES_MAX = 256 * 1024 };

int request_set_text(json_t *request, const char *member, const char *text, struct error *err)
{
    if (text && json_object_set_new(request, member, json_string(text)) != 0)
        return error_set(err, -E_SYNTAX, "'%s' is not UTF-8", member);
    return 0;
}

int request_set_file(json_t *request, const char *member, const char *path, struct error *err)
{
    struct error why = {0};
    char *text = NULL;

    if (!path || !path[0])
        return request_set_text(request, member, path, err);
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    if (!file)
        return error_set(err, -errno, "%s: %s", path, error_text(-errno));
    int rc = typed_read(file, FILE_BYTES_MAX, &text, &why);
    if (file != stdin)
        fclose(file);
    if (rc)
        return error_set(err, rc, "%s: %s", path, why.text);
    struct slice trimmed = slice_trim(slice_str(text));
    if (trimmed.size == 0)
        rc = error_set(err, -E_SYNTAX, "%s is empty", path);
    else if (json_object_set_new(request, member, json_stringn((const char *)trimmed.data, trimmed.size)) !=
             0)
        rc = error_set(err, -E_SYNTAX, "%s is not text", path);
    explicit_bzero(text, strlen(text));
    free(text);
    return rc;
}

int request_set_list(json_t *request, const char *member, const struct cli_list *list, struct error *err)
{
    json_t *values = json_array();

    if (json_object_set_new(request, member, values) != 0)
        return error_set(err, -ENOMEM, "no memory");
    for (uint32_t i = 0; i < list->count; i++)
        if (json_array_append_new(values, json_string(list->value[i])) != 0)
            return error_set(err, -E_SYNTAX, "a value of '%s' is not UTF-8", member);
    return 0;
}
