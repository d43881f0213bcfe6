/* compute/image/import_api.c - POST /images/ID/import, copies in stores, and tasks. */
#include <stdlib.h>

#include "compute/image/checksums.h"
#include "compute/image/import.h"
#include "base/http/fetch.h"

/* --- What is wanted. --- */

static const char *text_of(struct rest_call *call, const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text ? rest_str(call, text) : "";
}

static bool has_copy(const struct glance *g, const Rs__GlanceImage *image, const char *store)
{
    for (size_t i = 0; i < image->n_copies; i++)
        if (strcmp(glance_store_of(g, image->copies[i]), store) == 0)
            return true;
    return false;
}

/* "stores", or "all_stores", or the header, or the default one. */
static int read_stores(struct rest_call *call, const Rs__GlanceImage *image, Rs__GlanceImport *import)
{
    const struct glance *g = glance_of(call);
    const json_t        *named = json_object_get(call->body, "stores");
    bool                 all = json_is_true(json_object_get(call->body, "all_stores")), copies = strcmp(import->method, "copy-image") == 0;
    struct slice         header = http_header(call->rq, "X-Image-Meta-Store");
    uint32_t             count = all ? g->options.policy_count : json_array_size(named) ? (uint32_t)json_array_size(named) : 1;

    if (all && json_array_size(named))
        return rest_fail(call, 400, "'all_stores' and 'stores' cannot be used together.");
    if (count > POLICIES_MAX)
        return rest_fail(call, 400, "There are not so many stores.");
    import->left = arena_array(call->arena, char *, count);
    if (import->left == NULL)
        return -ENOMEM;
    for (uint32_t i = 0; i < count; i++) {
        const char          *name = json_string_value(json_array_get(named, i));
        const struct policy *store = all ? &g->options.policies[i] : json_array_size(named) ? glance_store_open(g, slice_str(name ? name : "")) :
                                     header.size ? glance_store_open(g, header) : glance_store_default(g);
        if (store == NULL)
            return rest_fail(call, 409, "Unknown scheme '%.100s' found in URI", name ? name : "");
        if (!store->deprecated && !has_copy(g, image, store->name))
            import->left[import->n_left++] = rest_str(call, store->name);
        else if (copies && !all)
            return rest_fail(call, 400, "Image is already present at store '%s'", store->name);
    }
    return 0;
}

static int judge_checksums(struct rest_call *call, const Rs__GlanceImage *image, const Rs__GlanceImport *import)
{
    if (!rest_pair(image->properties, image->n_properties, CHECKSUMS_PROPERTY))
        return 0;
    if (strcmp(import->method, "web-download") != 0)
        return rest_fail(call, 400, "Only web-download verifies '" CHECKSUMS_PROPERTY "'. Remove the property to use %s.", import->method);
    return 0;
}

/* What Glance asks of an image before each kind of import. */
static int judge(struct rest_call *call, const Rs__GlanceImage *image, const Rs__GlanceImport *import)
{
    bool copies = strcmp(import->method, "copy-image") == 0, direct = strcmp(import->method, "glance-direct") == 0;

    if (image->import && !image->import->over)
        return rest_fail(call, 409, "Image has active task");
    if (copies && !rest_privileged(call, "copy_image"))
        return rest_fail(call, 403, "You are not authorized to complete copy_image action.");
    if (copies && strcmp(image->status, "active") != 0)
        return rest_fail(call, 409, "Only images with status active can be targeted for copying");
    if (copies && rest_pair(image->properties, image->n_properties, IMAGE_KEY_PROPERTY))
        return rest_fail(call, 409, "An image of an encrypted volume cannot be copied to another store");
    if (direct && (strcmp(image->status, "uploading") != 0 || image->staged == NULL))
        return rest_fail(call, 409, "Image needs to be staged before 'glance-direct' method can be used");
    if (!copies && !direct && strcmp(image->status, "queued") != 0)
        return rest_fail(call, 409, "Image needs to be in 'queued' state to use '%s' method", import->method);
    if (image->container_format[0] == '\0' || image->disk_format[0] == '\0')
        return rest_fail(call, 409, "'container_format' and 'disk_format' need to be set before import");
    return copies ? 0 : judge_checksums(call, image, import);
}

static int read_method(struct rest_call *call, Rs__GlanceImport *import)
{
    static const char *const methods[] = { "glance-direct", "web-download", "glance-download", "copy-image" };
    const json_t            *method = json_object_get(call->body, "method"), *all = json_object_get(call->body, "all_stores"),
                            *must = json_object_get(call->body, "all_stores_must_succeed");
    bool                     known = false;

    import->method = (char *)(uintptr_t)text_of(call, method, "name");
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++)
        known |= strcmp(import->method, methods[i]) == 0;
    if (!known)
        return rest_fail(call, 400, "Unknown import method name '%.100s'.", import->method);
    if ((all && !json_is_boolean(all)) || (must && !json_is_boolean(must)))
        return rest_fail(call, 400, "'all_stores' and 'all_stores_must_succeed' must be boolean values only");
    import->lenient = json_is_false(must);
    import->uri = (char *)(uintptr_t)text_of(call, method, "uri");
    import->source = (char *)(uintptr_t)text_of(call, method, "glance_image_id");
    import->region = (char *)(uintptr_t)text_of(call, method, "glance_region");
    import->interface = (char *)(uintptr_t)text_of(call, method, "glance_service_interface");
    if (strcmp(import->method, "web-download") == 0 && (strncmp(import->uri, "http", 4) != 0 || strlen(import->uri) > HTTP_FETCH_URL_MAX))
        return rest_fail(call, 400, "URI for web-download does not pass filtering: %.200s", import->uri);
    if (strcmp(import->method, "glance-download") == 0 && import->region[0] == '\0')
        return rest_fail(call, 400, "'glance_region' needs to be set for glance-download import method");
    if (strcmp(import->method, "glance-download") == 0 && !uuid_parse(slice_str(import->source), NULL))
        return rest_fail(call, 400, "Remote image id does not look like a UUID: %.100s", import->source);
    return 0;
}

/* --- Tasks. --- */

static void drop_old(struct txn *txn, int64_t now)
{
    int dropped = 0;

    for (const struct mirror_record *r = txn->mirror->first[TASK]; r && dropped < TASKS_DROPPED_MAX; r = r->after)
        if (TASK_OF(r)->expires_at < now && ++dropped)
            txn_drop(txn, CONTROL_DELETE, "%s", r->key);
}

static void add_task(struct rest_call *call, const Rs__GlanceImage *image, const Rs__GlanceImport *import)
{
    Rs__GlanceTask task = RS__GLANCE_TASK__INIT;
    json_t        *stores = json_texts(import->left, import->n_left), *input;

    input = json_pack("{s:s, s:O, s:o}", "image_id", image->id, "import_req", call->body, "backend", stores);
    char *text = json_dumps(input, JSON_COMPACT);
    json_decref(input);
    task.id = import->task;
    task.image_id = image->id;
    task.owner = rest_str(call, call->project);
    task.user_id = rest_str(call, call->who.user_id);
    task.request_id = rest_str(call, call->rq->trace);
    task.status = "pending";
    task.input = rest_str(call, text);
    task.created_at = task.updated_at = rest_now_us(call);
    task.expires_at = task.created_at + TASK_HOURS * INT64_C(3600000000);
    free(text);
    drop_old(call->txn, task.created_at);
    txn_put(call->txn, &task.base, "task/%s", task.id);
}

void import_task_end(struct txn *txn, struct env *env, const char *id, const char *why)
{
    const struct mirror_record *record = mirror_get(txn->mirror, TASK, id);
    Rs__GlanceTask             *task = record ? record_copy(txn->arena, record->message) : NULL;

    if (task == NULL)
        return;
    task->status = why ? "failure" : "success";
    task->message = (char *)(uintptr_t)(why ? why : "");
    task->updated_at = env_wall(env) / NS_PER_US;
    task->expires_at = task->updated_at + TASK_HOURS * INT64_C(3600000000);
    txn_put(txn, &task->base, "task/%s", task->id);
}

static json_t *task_json(const Rs__GlanceTask *t, bool whole)
{
    json_t *object = json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:o, s:o, s:o}", "id", t->id, "type", "api_image_import", "status", t->status,
                               "owner", t->owner, "image_id", t->image_id, "request_id", t->request_id, "user_id", t->user_id, "created_at",
                               rest_short_time(t->created_at), "updated_at", rest_short_time(t->updated_at), "expires_at", rest_short_time(t->expires_at));
    json_t *input = NULL;

    if (whole) {
        json_parse(slice_str(t->input), 2 * REST_BODY_MAX, &input, NULL);
        json_object_set_new(object, "input", input ? input : json_null());
        json_object_set_new(object, "result", json_null());
        json_object_set_new(object, "message", json_string(t->message));
    }
    return object;
}

static int show_tasks(struct rest_call *call)
{
    const struct mirror_record *image = glance_find(call, call->param[0]);
    json_t                     *tasks = image ? json_array() : NULL;

    if (image == NULL)
        return call->status;
    for (const struct mirror_record *r = call->mirror->first[TASK]; r; r = r->after)
        if (strcmp(TASK_OF(r)->image_id, IMAGE_OF(image)->id) == 0 && (call->admin || strcmp(TASK_OF(r)->owner, call->project) == 0))
            json_array_append_new(tasks, task_json(TASK_OF(r), true));
    return rest_answer_one(call, "tasks", tasks);
}

/* --- Handlers. --- */

/* What was staged is an upload already. Without a size nobody knows it yet. */
static int claim(struct rest_call *call, const Rs__GlanceImage *image, const Rs__GlanceImport *import)
{
    if (image->staged == NULL && glance_claim(call, image->owner, GLANCE_UPLOADING, 1))
        return call->status;
    rest_gate(call, image->owner);
    return glance_claim(call, image->owner, GLANCE_ROOM, glance_mib(image->size * (int64_t)import->n_left));
}

static int import_image(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceImage            *image = glance_copy(call, call->param[0], &record);
    Rs__GlanceImport           *import = image ? arena_new(call->arena, Rs__GlanceImport) : NULL;

    if (import == NULL)
        return image ? -ENOMEM : call->status;
    rs__glance_import__init(import);
    int rc = read_method(call, import) ?: judge(call, image, import) ?: read_stores(call, image, import);
    if (rc || import->n_left == 0)   /* They all have it. */
        return rc;
    if (claim(call, image, import))
        return call->status;
    import->task = rest_new_id(call);
    import->project = rest_str(call, call->project);
    import->admin = call->admin;
    image->import = import;
    if (strcmp(image->status, "active") != 0)
        image->status = "importing";
    add_task(call, image, import);
    return rest_put(call, record, &image->base);
}

/* DELETE /stores/STORE/IMAGE */
static int delete_copy(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__GlanceImage            *image = glance_copy(call, call->param[1], &record);

    if (image == NULL)
        return call->status;
    if (glance_store(glance_of(call), slice_str(call->param[0])) == NULL)
        return rest_fail(call, 409, "The selected store %.100s is not available on this node.", call->param[0]);
    if (strcmp(image->status, "active") != 0 || (image->import && !image->import->over))
        return rest_fail(call, 409, "It's not allowed to remove image data from store if image status is not 'active'");
    for (size_t i = 0; i < image->n_copies; i++) {
        if (strcmp(glance_store_of(glance_of(call), image->copies[i]), call->param[0]) != 0)
            continue;
        if (image->n_copies == 1)
            return rest_fail(call, 403, "Cannot delete image data from the only store containing it. Consider deleting the image instead.");
        if (image->view && strcmp(glance_store_of(glance_of(call), image->view), call->param[0]) == 0) {   /* It is unpacked again, from a copy that stays. */
            if (!image->viewed)
                return rest_fail(call, 409, "The image is being unpacked in this store. Try again later.");
            glance_trash(call->txn, call->rest->env, image->view, "");
            image->view = NULL;
            image->viewed = false;
        }
        glance_trash(call->txn, call->rest->env, image->copies[i], "");
        image->copies[i] = image->copies[--image->n_copies];
        return rest_put(call, record, &image->base);
    }
    return rest_fail(call, 404, "Image %s is not stored in store %.100s.", image->id, call->param[0]);
}

static int info_import(struct rest_call *call)
{
    return rest_answer(call, json_pack("{s:{s:s, s:s, s:[s, s, s, s]}}", "import-methods", "description", "Import methods available.", "type", "array",
                                       "value", "glance-direct", "web-download", "glance-download", "copy-image"));
}

static const struct rest_object import_body = { .open = true };

static const struct rest_route routes[] = {
    { "image:stage", "PUT", "/images/{id}/stage", POLICY_MEMBER, glance_stage, .status = 204 },
    { "image:import", "POST", "/images/{id}/import", POLICY_MEMBER, import_image, 202, NULL, &import_body, 0, 0 },
    { "image:get_tasks", "GET", "/images/{id}/tasks", POLICY_MEMBER, show_tasks, .status = 200 },
    { "store:delete_copy", "DELETE", "/stores/{store}/{id}", POLICY_MEMBER, delete_copy, .status = 204 },
    { "info:import", "GET", "/info/import", POLICY_ANYBODY, info_import, .status = 200 },
};
const struct rest_routes glance_import_routes = { routes, REST_COUNT(routes) };
