/* Prints the route tables of all OpenStack services as JSON, for route_matrix_test.py. With an argument, it prints the
 * operations of S3, IAM, STS, KMS and the cluster API instead. */
#include <stdio.h>

#include "admin/api/calls.h"
#include "admin/backup/recover/backups_api.h"
#include "admin/cloud_actions.h"
#include "proxy/iam/iam.h"
#include "proxy/rest/rest.h"
#include "proxy/s3/call.h"

static json_t *fields_json(const struct rest_object *object)
{
    static const char *const kinds[] = {
        [REST_TEXT] = "text",   [REST_UUID] = "uuid",     [REST_NUMBER] = "number",
        [REST_BOOL] = "bool",   [REST_PAIRS] = "object",  [REST_TIME] = "text",
        [REST_TEXTS] = "array", [REST_OBJECT] = "object", [REST_ANY] = "any"};
    json_t *fields = json_array();

    for (uint32_t i = 0; object && i < object->count; i++) {
        const struct rest_field *f = &object->fields[i];
        json_array_append_new(fields,
                              json_pack("{s:s, s:s, s:b, s:I, s:s?, s:i, s:i, s:o}", "name", f->name, "kind",
                                        kinds[f->kind], "required", (f->flags & REST_REQUIRED) != 0, "min",
                                        (json_int_t)f->min, "words", f->words, "since", f->since, "until",
                                        f->until, "fields", fields_json(f->object)));
    }
    return fields;
}

static json_t *route_json(const struct rest_api *api, const struct rest_route *r)
{
    return json_pack("{s:s, s:s, s:s, s:s+, s:s?, s:b, s:o, s:s?, s:i, s:i}", "service", api->name, "action",
                     r->name, "method", r->method, "path", api->path, r->path, "member", r->member,
                     "has_body", r->member || r->body, "fields", fields_json(r->body), "type", api->type,
                     "major", api->major, "version", r->until ? r->until : api->newest);
}

static void add_routes(json_t *routes)
{
    const struct http_route *k;
    const struct rest_route *r;

    for (uint32_t i = 0; (k = keystone_route_at(i)) != NULL; i++)
        json_array_append_new(routes, json_pack("{s:s, s:s, s:s, s:s}", "service", "keystone", "action",
                                                k->action, "method", k->method, "path", k->pattern));
    for (uint32_t a = 0; cloud_api_at(a); a++)
        for (uint32_t i = 0; (r = rest_route_at(cloud_api_at(a), i)) != NULL; i++)
            json_array_append_new(routes, route_json(cloud_api_at(a), r));
    for (uint32_t i = 0; (r = rest_route_at(&backups_api, i)) != NULL; i++)
        json_array_append_new(routes, route_json(&backups_api, r));
}

static void add_calls(json_t *list, const char *service, const struct admin_call *calls)
{
    for (const struct admin_call *c = calls; c->method; c++)
        json_array_append_new(list,
                              json_pack("{s:s, s:s, s:s?, s:s?}", "service", service, "method", c->method,
                                        "socket", c->path[ADMIN_SOCKET], "api", c->path[ADMIN_API]));
}

/* Leaves out those that answer 501. */
static void add_operations(json_t *list)
{
    const struct aws_service *const services[] = {&aws_iam, &aws_sts, &kms_service, NULL};

    for (const struct s3_operation *op = s3_operations; op < s3_operations + s3_operation_count; op++)
        if (op->fn || op->in_bucket)
            json_array_append_new(list, json_pack("{s:s, s:s}", "service", "s3", "action", op->name));
    for (const struct aws_service *const *s = services; *s; s++)
        for (size_t i = 0; i < (*s)->operation_count; i++)
            if ((*s)->operations[i].fn)
                json_array_append_new(
                    list, json_pack("{s:s, s:s}", "service", (*s)->name, "action", (*s)->operations[i].name));
    add_calls(list, "cluster", admin_calls);
    add_calls(list, "project", project_calls);
}

int main(int argc, char **argv)
{
    json_t *routes = json_array();

    (void)argv;
    (argc > 1 ? add_operations : add_routes)(routes);
    int rc = json_dumpf(routes, stdout, 0);
    json_decref(routes);
    return rc != 0;
}
