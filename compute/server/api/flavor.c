/* compute/server/api/flavor.c - flavors: how large servers can be, who may have them, and what else is asked of their host. */
#include <stdlib.h>

#include "base/text.h"
#include "compute/server/host.h"
#include "compute/server/private.h"

#define GATE "flavors"   /* Whoever makes one passes it, so that names are unique. */

enum { DESCRIPTION_MAX = 65535 };

/* --- As clients see them. --- */

static json_t *links_json(struct rest_call *call, const char *id)
{
    return json_pack("[{s:s, s:s}, {s:s, s:s}]", "rel", "self", "href", rest_url(call, "flavors/%s", id), "rel", "bookmark", "href",
                     rest_str(call, arena_printf(call->arena, "%s/flavors/%s", rest_host_url(call), id)));
}

static json_t *brief_json(struct rest_call *call, const ProtobufCMessage *message)
{
    const Rs__NovaFlavor *f = (const Rs__NovaFlavor *)message;
    json_t               *json = json_pack("{s:s, s:s, s:o}", "id", f->id, "name", f->name, "links", links_json(call, f->id));

    if (call->version >= 55)
        json_object_set_new(json, "description", f->description[0] ? json_string(f->description) : json_null());
    return json;
}

static json_t *full_json(struct rest_call *call, const ProtobufCMessage *message)
{
    const Rs__NovaFlavor *f = (const Rs__NovaFlavor *)message;
    json_t               *json = brief_json(call, message);

    json_object_update_new(json, json_pack("{s:I, s:I, s:I, s:o, s:I, s:b, s:b, s:f}", "vcpus", (json_int_t)f->vcpus, "ram", (json_int_t)f->ram,
                                           "disk", (json_int_t)f->disk, "swap",
                                           f->swap || call->version >= 75 ? json_integer((json_int_t)f->swap) : json_string(""),
                                           "OS-FLV-EXT-DATA:ephemeral", (json_int_t)f->ephemeral, "OS-FLV-DISABLED:disabled", (int)f->disabled,
                                           "os-flavor-access:is_public", (int)f->is_public, "rxtx_factor", f->rxtx_factor));
    if (call->version >= 61)
        json_object_set_new(json, "extra_specs", rest_pairs_json(f->extra_specs, f->n_extra_specs));
    return json;
}

/* --- Who may have them. --- */

const struct mirror_record *nova_flavor_find(struct rest_call *call, const char *id)
{
    const struct mirror_record *record = rest_find(call, FLAVOR, id, "Flavor");

    if (record == NULL || call->admin || FLAVOR_OF(record)->is_public || texts_have(FLAVOR_OF(record)->projects, FLAVOR_OF(record)->n_projects, call->project))
        return record;
    rest_fail(call, 404, "Flavor %.255s could not be found.", id);
    return NULL;
}

/* --- Lists. --- */

/* Nova's sort keys have other names than what clients see. */
static const struct rest_field sort_fields[] = {
    { .name = "flavorid", REST_TEXT, REST_SORT, .at = "id" },       { .name = "id", REST_TEXT, REST_SORT, .at = "created_at" },
    { .name = "name", REST_TEXT, REST_SORT },                       { .name = "memory_mb", REST_NUMBER, REST_SORT, .at = "ram" },
    { .name = "root_gb", REST_NUMBER, REST_SORT, .at = "disk" },    { .name = "ephemeral_gb", REST_NUMBER, REST_SORT, .at = "ephemeral" },
    { .name = "vcpus", REST_NUMBER, REST_SORT },                    { .name = "swap", REST_NUMBER, REST_SORT },
    { .name = "description", REST_TEXT, REST_SORT },                { .name = "created_at", REST_TIME, REST_SORT },
    { .name = "updated_at", REST_TIME, REST_SORT },                 { .name = "disabled", REST_BOOL, REST_SORT },
    { .name = "is_public", REST_BOOL, REST_SORT },
};

static bool listed(struct rest_call *call, const ProtobufCMessage *message)
{
    const Rs__NovaFlavor *f = (const Rs__NovaFlavor *)message;
    struct slice          wanted = http_query(call->rq, "is_public");
    uint64_t              ram = 0, disk = 0;
    bool                  public = true;

    slice_u64(http_query(call->rq, "minRam"), &ram);
    slice_u64(http_query(call->rq, "minDisk"), &disk);
    if ((uint64_t)f->ram < ram || (uint64_t)f->disk < disk)
        return false;
    if (!call->admin)
        return !f->disabled && (f->is_public || texts_have(f->projects, f->n_projects, call->project));
    if (wanted.data && !rest_bool_parse(wanted, &public))
        return true;   /* "none": it does not matter. */
    return public ? f->is_public || texts_have(f->projects, f->n_projects, call->project) : !f->is_public;
}

static int check_number(struct rest_call *call, const char *name)
{
    struct slice text = http_query(call->rq, name);
    uint64_t     n;

    return text.data == NULL || slice_u64(text, &n) ? 0 : rest_fail(call, 400, "Invalid %s filter [%.*s]", name, (int)(text.size < 50 ? text.size : 50), (const char *)text.data);
}

static int list(struct rest_call *call, const char *path, json_t *(*show)(struct rest_call *, const ProtobufCMessage *))
{
    const struct rest_list flavors = { .kind = FLAVOR, .collection = "flavors", .path = path, .fields = sort_fields, .field_count = REST_COUNT(sort_fields),
                                       .listed = listed, .show = show, .ignored = "is_public minRam minDisk", .order = "flavorid" };
    struct slice           public = http_query(call->rq, "is_public");
    bool                   yes;

    if (call->admin && public.data && !rest_bool_parse(public, &yes) && !slice_equal(public, SLICE("None")) && !slice_equal(public, SLICE("none")))
        return rest_fail(call, 400, "Invalid is_public filter [%.*s]", (int)(public.size < 50 ? public.size : 50), public.size ? (const char *)public.data : "");
    return check_number(call, "minRam") || check_number(call, "minDisk") ? call->status : rest_list(call, &flavors);
}

static int flavor_list(struct rest_call *call) { return list(call, "flavors", brief_json); }
static int flavor_detail(struct rest_call *call) { return list(call, "flavors/detail", full_json); }

static int flavor_show(struct rest_call *call)
{
    const struct mirror_record *record = nova_flavor_find(call, call->param[0]);
    return record ? rest_answer_one(call, "flavor", full_json(call, record->message)) : call->status;
}

/* --- Making and changing. --- */

static const struct rest_field create_fields[] = {
    { .name = "name", REST_TEXT, REST_REQUIRED, 1, 255 },
    { .name = "id", REST_ANY },
    { .name = "ram", REST_NUMBER, REST_REQUIRED, 1, INT32_MAX },
    { .name = "vcpus", REST_NUMBER, REST_REQUIRED, 1, INT32_MAX },
    { .name = "disk", REST_NUMBER, REST_REQUIRED, 0, INT32_MAX },
    { .name = "OS-FLV-EXT-DATA:ephemeral", REST_NUMBER, 0, 0, INT32_MAX },
    { .name = "swap", REST_NUMBER, 0, 0, INT32_MAX },
    { .name = "rxtx_factor", REST_ANY },
    { .name = "os-flavor-access:is_public", REST_BOOL },
    { .name = "description", REST_TEXT, REST_NULL, 0, DESCRIPTION_MAX, .since = 55 },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };
static const struct rest_field  update_fields[] = { { .name = "description", REST_TEXT, REST_NULL | REST_REQUIRED, 0, DESCRIPTION_MAX } };
static const struct rest_object update_body = { REST_TABLE(update_fields) };

static bool is_id(const char *id)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789. _-";
    size_t            size = strlen(id);

    return size > 0 && size <= 255 && strspn(id, letters) == size && id[0] != ' ' && id[size - 1] != ' ';
}

/* A text or a number; without one it is a UUID. */
static int read_id(struct rest_call *call, char **ret)
{
    const json_t *id = json_object_get(call->body, "id");

    if (id == NULL || json_is_null(id))
        *ret = rest_new_id(call);
    else if (json_is_integer(id))
        *ret = rest_str(call, arena_printf(call->arena, "%lld", (long long)json_integer_value(id)));
    else
        *ret = rest_str(call, json_is_string(id) ? json_string_value(id) : "");
    return is_id(*ret) ? 0 : rest_fail(call, 400, "Invalid input for field/attribute id. It must have 1 to 255 letters, digits, blanks and . _ -");
}

static int read_factor(struct rest_call *call, double *ret)
{
    const json_t *factor = json_object_get(call->body, "rxtx_factor");
    char         *end = "";

    *ret = factor == NULL ? 1 : json_is_number(factor) ? json_number_value(factor) : json_is_string(factor) ? strtod(json_string_value(factor), &end) : 0;
    if (*ret > 0 && *ret <= 3.40282e+38 && *end == '\0')
        return 0;
    return rest_fail(call, 400, "Invalid input for field/attribute rxtx_factor. It must be a positive number.");
}

static int flavor_create(struct rest_call *call)
{
    Rs__NovaFlavor f = RS__NOVA_FLAVOR__INIT;

    if (read_id(call, &f.id) || read_factor(call, &f.rxtx_factor))
        return call->status;
    f.name = rest_text(call, "name");
    f.description = rest_text(call, "description");
    f.vcpus = rest_number(call, "vcpus", 1);
    f.ram = rest_number(call, "ram", 0);
    f.disk = rest_number(call, "disk", 0);
    f.ephemeral = rest_number(call, "OS-FLV-EXT-DATA:ephemeral", 0);
    f.swap = rest_number(call, "swap", 0);
    f.is_public = rest_bool(call, "os-flavor-access:is_public", true);
    f.created_at = rest_now_us(call);
    for (const struct mirror_record *r = call->mirror->first[FLAVOR]; r; r = r->after)
        if (strcmp(FLAVOR_OF(r)->name, f.name) == 0)
            return rest_fail(call, 409, "Flavor with name %s already exists.", f.name);
    if (mirror_get(call->mirror, FLAVOR, f.id))
        return rest_fail(call, 409, "Flavor with ID %s already exists.", f.id);
    rest_gate(call, GATE);
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "flavor/%s", f.id);
    txn_put(call->txn, &f.base, "flavor/%s", f.id);
    return rest_answer_one(call, "flavor", full_json(call, &f.base));
}

/* The flavor of the path, to change; NULL: the call failed. */
static Rs__NovaFlavor *change(struct rest_call *call, const struct mirror_record **ret_record)
{
    *ret_record = nova_flavor_find(call, call->param[0]);
    Rs__NovaFlavor *f = *ret_record ? rest_copy(call, *ret_record) : NULL;
    if (f)
        f->updated_at = rest_now_us(call);
    return f;
}

static int flavor_update(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NovaFlavor             *f = change(call, &record);

    if (f == NULL)
        return call->status;
    f->description = rest_text(call, "description");
    txn_replace(call->txn, record, &f->base);
    return rest_answer_one(call, "flavor", full_json(call, &f->base));
}

/* Servers have copies of theirs. */
static int flavor_delete(struct rest_call *call)
{
    const struct mirror_record *record = nova_flavor_find(call, call->param[0]);

    if (record)
        txn_replace(call->txn, record, NULL);
    return record ? 0 : call->status;
}

/* --- Access of projects. --- */

static const struct rest_field  access_fields[] = { { .name = "tenant", REST_TEXT, REST_REQUIRED, 1, 255 } };
static const struct rest_object access_body = { REST_TABLE(access_fields) };

static int answer_access(struct rest_call *call, const Rs__NovaFlavor *f)
{
    json_t *array = json_array();

    for (size_t i = 0; i < f->n_projects; i++)
        json_array_append_new(array, json_pack("{s:s, s:s}", "flavor_id", f->id, "tenant_id", f->projects[i]));
    return rest_answer_one(call, "flavor_access", array);
}

static int access_list(struct rest_call *call)
{
    const struct mirror_record *record = nova_flavor_find(call, call->param[0]);

    if (record == NULL)
        return call->status;
    if (FLAVOR_OF(record)->is_public)
        return rest_fail(call, 404, "Access list not available for public flavors.");
    return answer_access(call, FLAVOR_OF(record));
}

static int access_add(struct rest_call *call)
{
    const char                 *project = rest_text(call, "tenant");
    const struct mirror_record *record;
    Rs__NovaFlavor             *f = change(call, &record);
    struct identity_project     known;

    if (f == NULL)
        return call->status;
    if (identity_project(call->rest->identity, slice_str(project), &known))
        return rest_fail(call, 400, "Project ID %.100s is not a valid project.", project);
    if (f->is_public && call->version >= 7)
        return rest_fail(call, 409, "Can not add access to a public flavor.");
    if (texts_have(f->projects, f->n_projects, project))
        return rest_fail(call, 409, "Flavor access already exists for flavor %s and project %s combination.", f->id, project);
    if (texts_add(call->arena, &f->projects, &f->n_projects, rest_str(call, project)))
        return -ENOMEM;
    txn_replace(call->txn, record, &f->base);
    return answer_access(call, f);
}

static int access_remove(struct rest_call *call)
{
    const char                 *project = rest_text(call, "tenant");
    const struct mirror_record *record;
    Rs__NovaFlavor             *f = change(call, &record);

    if (f == NULL)
        return call->status;
    if (!texts_drop(f->projects, &f->n_projects, project))
        return rest_fail(call, 404, "Flavor access not found for %s / %.100s combination.", f->id, project);
    txn_replace(call->txn, record, &f->base);
    return answer_access(call, f);
}

/* --- Extra specs. --- */

static const struct rest_object any_object = { .open = true };

/* Texts and numbers by name; '*ret' has them as texts, and is the caller's. */
static int read_specs(struct rest_call *call, const json_t *specs, json_t **ret)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_:. ";
    json_t           *texts = json_object(), *value;
    const char       *name;
    int               rc = 0;

    json_object_foreach ((json_t *)(uintptr_t)specs, name, value) {
        size_t size = strlen(name);
        char  *number = json_is_number(value) ? json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15)) : NULL;
        json_object_set_new(texts, name, json_string(number ? number : json_is_string(value) ? json_string_value(value) : ""));
        free(number);
        if (size == 0 || size > 255 || strspn(name, letters) != size)
            rest_fail(call, 400, "Key Names can only contain alphanumeric characters, periods, dashes, underscores, colons and spaces.");
        else if (!(json_is_number(value) || json_is_string(value)) || json_string_length(json_object_get(texts, name)) > 255)
            rest_fail(call, 400, "Invalid input for field/attribute %s. It is not a text of up to 255 characters.", name);
        else if (call->version >= 86)
            rc = nova_spec_check(call, name, json_string_value(json_object_get(texts, name)));
        if (call->status || rc) {
            json_decref(texts);
            return call->status ? call->status : rc;
        }
    }
    *ret = texts;
    return 0;
}

static int put_specs(struct rest_call *call, const json_t *specs, const char *member)
{
    const struct mirror_record *record;
    json_t                     *texts = NULL;

    if (json_object_size(specs) == 0)
        return rest_fail(call, 400, "Invalid input for field/attribute extra_specs. Value: {}. {} does not have enough properties");
    if (read_specs(call, specs, &texts))
        return call->status;
    Rs__NovaFlavor   *f = change(call, &record);
    struct rest_pairs pairs;
    if (f == NULL || rest_pairs_merge(call, (struct rest_pairs) { f->extra_specs, f->n_extra_specs }, texts, &pairs)) {
        json_decref(texts);
        return call->status;
    }
    f->extra_specs = pairs.pair;
    f->n_extra_specs = pairs.count;
    txn_replace(call->txn, record, &f->base);
    return member ? rest_answer_one(call, member, texts) : rest_answer(call, texts);
}

static int specs_add(struct rest_call *call) { return put_specs(call, call->body, "extra_specs"); }

static int specs_put(struct rest_call *call)
{
    if (json_object_size(call->body) > 1)
        return rest_fail(call, 400, "Invalid input for field/attribute extra_specs. It has too many properties");
    if (json_object_get(call->body, call->param[1]) == NULL)
        return rest_fail(call, 400, "Request body and URI mismatch");
    return put_specs(call, call->body, NULL);
}

static int specs_list(struct rest_call *call)
{
    const struct mirror_record *record = nova_flavor_find(call, call->param[0]);

    if (record == NULL)
        return call->status;
    return rest_answer_one(call, "extra_specs", rest_pairs_json(FLAVOR_OF(record)->extra_specs, FLAVOR_OF(record)->n_extra_specs));
}

static int no_spec(struct rest_call *call)
{
    return rest_fail(call, 404, "Flavor %s has no extra specs with key %.255s.", call->param[0], call->param[1]);
}

static int specs_show(struct rest_call *call)
{
    const struct mirror_record *record = nova_flavor_find(call, call->param[0]);

    if (record == NULL)
        return call->status;
    const char *value = rest_pair(FLAVOR_OF(record)->extra_specs, FLAVOR_OF(record)->n_extra_specs, call->param[1]);
    return value ? rest_answer_one(call, call->param[1], json_string(value)) : no_spec(call);
}

static int specs_delete(struct rest_call *call)
{
    const struct mirror_record *record;
    Rs__NovaFlavor             *f = change(call, &record);
    struct rest_pairs           pairs;

    if (f == NULL)
        return call->status;
    if (rest_pairs_drop(call, (struct rest_pairs) { f->extra_specs, f->n_extra_specs }, call->param[1], &pairs))
        return call->status ? call->status : no_spec(call);
    f->extra_specs = pairs.pair;
    f->n_extra_specs = pairs.count;
    txn_replace(call->txn, record, &f->base);
    return 0;
}

#define MANAGE "os_compute_api:os-flavor-manage:"
#define ACCESS "os_compute_api:os-flavor-access"
#define SPECS "os_compute_api:os-flavor-extra-specs:"
static const struct rest_route routes[] = {
    { "os_compute_api:flavors", "GET", "/flavors", POLICY_ANYBODY, flavor_list, .status = 200 },
    { "os_compute_api:flavors", "GET", "/flavors/detail", POLICY_ANYBODY, flavor_detail, .status = 200 },
    { MANAGE "create", "POST", "/flavors", POLICY_ADMIN, flavor_create, 200, "flavor", &create_body, 0, 0 },
    { "os_compute_api:flavors", "GET", "/flavors/{id}", POLICY_ANYBODY, flavor_show, .status = 200 },
    { MANAGE "update", "PUT", "/flavors/{id}", POLICY_ADMIN, flavor_update, 200, "flavor", &update_body, 55, 0 },
    { MANAGE "delete", "DELETE", "/flavors/{id}", POLICY_ADMIN, flavor_delete, .status = 202 },
    { ACCESS, "GET", "/flavors/{id}/os-flavor-access", POLICY_ADMIN, access_list, .status = 200 },
    { ACCESS ":add_tenant_access", "POST", "/flavors/{id}/action", POLICY_ADMIN, access_add, 200, "addTenantAccess", &access_body, 0, 0 },
    { ACCESS ":remove_tenant_access", "POST", "/flavors/{id}/action", POLICY_ADMIN, access_remove, 200, "removeTenantAccess", &access_body, 0, 0 },
    { SPECS "index", "GET", "/flavors/{id}/os-extra_specs", POLICY_READER, specs_list, .status = 200 },
    { SPECS "create", "POST", "/flavors/{id}/os-extra_specs", POLICY_ADMIN, specs_add, 200, "extra_specs", &any_object, 0, 0 },
    { SPECS "show", "GET", "/flavors/{id}/os-extra_specs/{key}", POLICY_READER, specs_show, .status = 200 },
    { SPECS "update", "PUT", "/flavors/{id}/os-extra_specs/{key}", POLICY_ADMIN, specs_put, 200, NULL, &any_object, 0, 0 },
    { SPECS "delete", "DELETE", "/flavors/{id}/os-extra_specs/{key}", POLICY_ADMIN, specs_delete, .status = 200 },
};
const struct rest_routes nova_flavor_routes = { routes, REST_COUNT(routes) };

/* --- Those of a new cloud. --- */

int nova_flavors_first(struct nova *nova)
{
    static const struct { const char *id, *name; int vcpus, ram, disk; } first[] = {
        { "42", "m1.nano", 1, 128, 1 }, { "84", "m1.micro", 1, 256, 1 }, { "1", "m1.tiny", 1, 512, 1 }, { "2", "m1.small", 1, 1024, 10 },
        { "3", "m1.medium", 2, 2048, 20 }, { "4", "m1.large", 4, 4096, 40 }, { "5", "m1.xlarge", 8, 8192, 80 },
    };
    struct arena arena;
    Rs__RestGate passed = RS__REST_GATE__INIT;
    int          rc = -ENOMEM;

    if (mirror_get(&nova->rest.mirror, REST_GATE, GATE))
        return 0;   /* An admin may have deleted them all. */
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct txn *txn = arena_new(&arena, struct txn);
    if (txn) {
        txn_begin(txn, &nova->rest.mirror, &arena);
        txn_set(txn, REST_GATE, GATE, &passed.base);
        txn_set(txn, REST_GATE, AUTO_RESTART_GATE, &passed.base);   /* The other default of a new cloud. */
        for (size_t i = 0; i < sizeof first / sizeof first[0]; i++) {
            Rs__NovaFlavor f = RS__NOVA_FLAVOR__INIT;
            f.id = (char *)(uintptr_t)first[i].id;
            f.name = (char *)(uintptr_t)first[i].name;
            f.vcpus = first[i].vcpus;
            f.ram = first[i].ram;
            f.disk = first[i].disk;
            f.rxtx_factor = 1;
            f.is_public = true;
            f.created_at = env_wall(nova->options.env) / NS_PER_US;
            txn_set(txn, FLAVOR, f.id, &f.base);
        }
        rc = txn_commit(txn);
    }
    arena_done(&arena);
    return rc == -E_CONDITION ? 0 : rc;   /* Another process was faster. */
}
