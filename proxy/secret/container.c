/* /v1/containers: named sets of secrets, such as a certificate with its key. */
#include "proxy/secret/private.h"

static json_t *show(struct rest_call *call, const struct mirror_record *record)
{
    const Rs__SecretContainer *container = CONTAINER_OF(record);
    json_t *refs = json_array();

    for (size_t i = 0; i < container->n_secrets; i++)
        json_array_append_new(refs, json_pack("{s:s, s:s}", "name", container->secrets[i]->name, "secret_ref",
                                              barbican_ref(call, "secrets", container->secrets[i]->value)));
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:o, s:o, s:[]}", "container_ref",
                     barbican_ref(call, "containers", container->id), "name", container->name, "type",
                     container->type, "status", "ACTIVE", "creator_id", container->creator_id, "created",
                     rest_time(container->created_at), "updated", rest_time(container->created_at),
                     "secret_refs", refs, "consumers");
}

static int list(struct rest_call *call)
{
    static const struct rest_field filters[] = {{.name = "name", REST_TEXT, .at = "name"},
                                                {.name = "type", REST_TEXT, .at = "type"}};

    return barbican_list(
        call, &(struct barbican_list){CONTAINER, "containers", filters, REST_COUNT(filters), show});
}

static int get(struct rest_call *call)
{
    const struct mirror_record *record = barbican_find(call, CONTAINER);

    return record ? rest_answer(call, show(call, record)) : call->status;
}

static int add_secret(struct rest_call *call, Rs__SecretContainer *container, const json_t *entry)
{
    const char *name = json_string_value(json_object_get(entry, "name")),
               *ref = json_string_value(json_object_get(entry, "secret_ref"));
    const char *names = strcmp(container->type, "certificate") == 0
                            ? "certificate private_key private_key_passphrase intermediates"
                        : strcmp(container->type, "rsa") == 0
                            ? "public_key private_key private_key_passphrase"
                            : NULL;
    Rs__RestPair *pair = record_new(call->arena, &rs__rest_pair__descriptor);

    name = name ? name : "";
    if (!pair)
        return rest_no_memory(call);
    if (!ref || strlen(name) > REST_TEXT_MAX ||
        (name[0] && rest_pair(container->secrets, container->n_secrets, name)))
        return rest_fail(call, 400, "Each of secret_refs has a secret_ref, and a name that no other has.");
    if (names && !rest_is_word(names, slice_str(name)))
        return rest_fail(call, 400, "The secrets of a container of type %s are named: %s", container->type,
                         names);
    if (!barbican_get(call->ctx, call, SECRET, basename(ref)))
        return rest_fail(call, 404, "Secret provided for '%s' doesn't exist.", name);
    pair->name = rest_str(call, name);
    pair->value = rest_str(call, basename(ref));
    container->secrets[container->n_secrets++] = pair;
    return 0;
}

static int create(struct rest_call *call)
{
    Rs__SecretContainer container = RS__SECRET_CONTAINER__INIT;
    const json_t *refs = json_object_get(call->body, "secret_refs");
    Rs__RestPair *secrets[REST_PAIRS_MAX];

    if ((rest_has(call, "secret_refs") && !json_is_array(refs)) || json_array_size(refs) > REST_PAIRS_MAX)
        return rest_fail(call, 400, "secret_refs must be a list of at most %d.", REST_PAIRS_MAX);
    if (mirror_count(call->mirror, CONTAINER, call->project) >= SECRETS_MAX)
        return rest_fail(call, 403, "Quota reached for project %s. Only %d containers are allowed.",
                         call->project, SECRETS_MAX);
    rest_fill(call, call->route->body, &container.base);
    container.secrets = secrets;
    for (size_t i = 0; i < json_array_size(refs); i++)
        if (add_secret(call, &container, json_array_get(refs, i)))
            return call->status;
    if (strcmp(container.type, "certificate") == 0 && !rest_pair(secrets, container.n_secrets, "certificate"))
        return rest_fail(call, 400, "A container of type certificate needs a secret named certificate.");
    container.id = rest_new_id(call);
    container.project_id = rest_str(call, call->project);
    container.creator_id = call->who.user_id;
    container.created_at = rest_now_us(call);
    txn_put(call->txn, &container.base, "container/%s", container.id);
    return rest_answer_one(call, "container_ref",
                           json_string(barbican_ref(call, "containers", container.id)));
}

static int delete (struct rest_call *call)
{
    const struct mirror_record *record = barbican_find(call, CONTAINER);

    if (record)
        txn_replace(call->txn, record, NULL);
    return call->status;
}

static const struct rest_field create_fields[] = {
    {.name = "name", REST_TEXT, REST_NULL},
    {.name = "type", REST_TEXT, REST_REQUIRED, .words = "generic certificate rsa"},
    {.name = "secret_refs", REST_ANY, 0},
};
static const struct rest_object create_body = {REST_TABLE(create_fields)};

static const struct rest_route routes[] = {
    {"containers:get", "GET", "/containers", POLICY_READER, list, .status = 200},
    {"containers:post", "POST", "/containers", POLICY_MEMBER, create, 201, .body = &create_body},
    {"container:get", "GET", "/containers/{id}", POLICY_READER, get, .status = 200},
    {"container:delete", "DELETE", "/containers/{id}", POLICY_MEMBER, delete, .status = 204},
};
const struct rest_routes container_routes = {routes, REST_COUNT(routes)};
