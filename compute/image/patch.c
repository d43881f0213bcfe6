/* compute/image/patch.c - PATCH /images/ID: a list of changes, of which all are made or none. There are two forms:
 *
 *     application/openstack-images-v2.1-json-patch    [{"op": "add", "path": "/name", "value": "x"}, ...]
 *     application/openstack-images-v2.0-json-patch    [{"add": "/name", "value": "x"}, ...] */
#include "base/json.h"
#include "compute/image/private.h"

#define TYPES "application/openstack-images-v2.0-json-patch, application/openstack-images-v2.1-json-patch"

static const char *const operations[] = { "add", "remove", "replace" };
enum operation { ADD, REMOVE, REPLACE, OPERATIONS };

struct change {
    enum operation op;
    bool           old;          /* The first form: what is there already is not added. */
    char          *name;
    json_t        *value;        /* Borrowed; NULL for REMOVE. */
};

WAITS static int read_body(struct rest_call *call, bool *ret_old)
{
    struct slice type = http_header(call->rq, "Content-Type"), body;
    struct error err;

    *ret_old = slice_starts(type, SLICE("application/openstack-images-v2.0-json-patch"));
    if (!*ret_old && !slice_starts(type, SLICE("application/openstack-images-v2.1-json-patch")))
        return rest_fail(call, 415, "Image PATCH expects Content-Type one of: " TYPES);
    if (call->root)
        return 0;   /* The handler is run again. */
    int rc = http_body_all(call->rq, REST_BODY_MAX, &body);
    if (rc)
        return rc == -E_LIMIT ? rest_fail(call, 413, "Request is too large. A body has at most %d bytes.", REST_BODY_MAX) : rc;
    if (json_parse(body, REST_BODY_MAX, &call->root, &err))
        return rest_fail(call, 400, "Malformed JSON in request body.");
    if (!json_is_array(call->root))
        return rest_fail(call, 400, "Request body must be a JSON array of operation objects.");
    return 0;
}

static enum operation operation_of(const char *name)
{
    enum operation op = ADD;

    while (op < OPERATIONS && (name == NULL || strcmp(operations[op], name) != 0))
        op++;
    return op;
}

/* "/name": one level, "~1" is a slash and "~0" a tilde. */
static int read_path(struct rest_call *call, const char *path, char **ret)
{
    char *name = path && path[0] == '/' ? rest_str(call, path + 1) : NULL, *to = name;

    if (name == NULL || name[0] == '\0')
        return rest_fail(call, 400, "Pointer `%.100s` does not start with \"/\" and a name.", path ? path : "");
    if (strncmp(name, "locations/", 10) == 0)
        return glance_check_name(call, "locations");
    for (const char *from = name; *from; from++) {
        if (*from == '/')
            return rest_fail(call, 400, "Invalid JSON pointer for this resource: '%.100s'", path);
        if (*from == '~' && from[1] != '0' && from[1] != '1')
            return rest_fail(call, 400, "Pointer `%.100s` contains \"~\" not part of a recognized escape sequence.", path);
        *to++ = *from != '~' ? *from : *++from == '1' ? '/' : '~';
    }
    *to = '\0';
    *ret = name;
    return 0;
}

static int read_change(struct rest_call *call, json_t *raw, bool old, struct change *ret)
{
    const char *path = NULL;

    *ret = (struct change) { .op = OPERATIONS, .old = old, .value = json_object_get(raw, "value") };
    if (!json_is_object(raw))
        return rest_fail(call, 400, "Operations must be JSON objects.");
    if (old) {
        for (enum operation op = ADD; op < OPERATIONS; op++) {
            const json_t *at = json_object_get(raw, operations[op]);
            if (at && ret->op != OPERATIONS)
                return rest_fail(call, 400, "Operation objects must contain only one member named \"add\", \"remove\", or \"replace\".");
            if (at) {
                ret->op = op;
                path = json_string_value(at);
            }
        }
    } else {
        ret->op = operation_of(json_string_value(json_object_get(raw, "op")));
        path = json_string_value(json_object_get(raw, "path"));
    }
    if (ret->op == OPERATIONS)
        return rest_fail(call, 400, "Unable to find the operation. It must be one of the following: add, remove, replace.");
    if (ret->op != REMOVE && ret->value == NULL)
        return rest_fail(call, 400, "Operation \"%s\" requires a member named \"value\".", operations[ret->op]);
    return read_path(call, path, &ret->name);
}

static int apply(struct rest_call *call, Rs__GlanceImage *image, const struct change *c)
{
    struct rest_pairs pairs = { image->properties, image->n_properties };
    bool              base = glance_is_base(c->name), there = base || rest_pair(pairs.pair, pairs.count, c->name);

    if (glance_check_name(call, c->name))
        return call->status;
    if (strcmp(c->name, "id") == 0)
        return rest_fail(call, 403, "Attribute 'id' is read-only.");
    if (c->op == REMOVE && base)
        return rest_fail(call, 403, "Property %s may not be removed.", c->name);
    if (c->op == ADD && c->old && there)
        return rest_fail(call, 409, "Property %.100s already present.", c->name);
    if (c->op != ADD && !there)
        return rest_fail(call, 409, "Property %.100s does not exist.", c->name);
    if (c->op != REMOVE)
        return glance_set(call, image, c->name, c->value);
    int rc = rest_pairs_drop(call, pairs, c->name, &pairs);
    image->properties = pairs.pair;
    image->n_properties = pairs.count;
    return rc;
}

WAITS int glance_image_patch(struct rest_call *call)
{
    const struct mirror_record *record;
    struct change               change;
    json_t                     *raw;
    bool                        old;
    size_t                      i;
    int                         rc = read_body(call, &old);   /* Waits: the record is looked for afterwards. */
    Rs__GlanceImage            *image = rc ? NULL : glance_copy(call, call->param[0], &record);

    if (image == NULL)
        return rc ? rc : call->status;
    json_array_foreach (call->root, i, raw) {
        rc = read_change(call, raw, old, &change) ?: apply(call, image, &change);
        if (rc)
            return rc;
    }
    if (json_array_size(call->root))
        rest_put(call, record, &image->base);
    return rest_answer(call, glance_image_json(call, image));
}
