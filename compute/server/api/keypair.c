/* compute/server/api/keypair.c - key pairs: users' public keys, which guests get when they are made. They belong to users, not to projects. */
#include <stdlib.h>

#include "compute/server/private.h"
#include "compute/server/api/ssh_key.h"
#include "proxy/rest/over_quota.h"

/* --- Whose. --- */

/* An admin may name another user since 2.10. NULL: the call failed. */
static const char *user_of(struct rest_call *call, const char *wanted)
{
    if (call->version < 10 || wanted[0] == '\0' || strcmp(wanted, call->who.user_id) == 0)
        return call->who.user_id;
    if (call->admin)
        return wanted;
    rest_fail(call, 403, "Policy doesn't allow %s to be performed.", call->route->name);
    return NULL;
}

static const char *asked_user(struct rest_call *call)
{
    struct slice user = http_query(call->rq, "user_id");
    return user_of(call, user.size ? rest_str(call, arena_str(call->arena, user)) : "");
}

static const struct mirror_record *find(struct rest_call *call, const char *user, const char *name)
{
    const char *id = strchr(name, '/') ? NULL : arena_printf(call->arena, "%s/%s", user, name);
    return id ? mirror_get(call->mirror, KEYPAIR, id) : NULL;
}

/* The one of the path; NULL: the call failed. */
static const struct mirror_record *named(struct rest_call *call)
{
    const char                 *user = asked_user(call);
    const struct mirror_record *record = user ? find(call, user, call->param[0]) : NULL;

    if (user && record == NULL)
        rest_fail(call, 404, "Keypair %.255s not found for user %.64s", call->param[0], user);
    return record;
}

/* --- As clients see them. --- */

static json_t *brief_json(const struct rest_call *call, const Rs__NovaKeypair *k)
{
    json_t *json = json_pack("{s:s, s:s, s:s}", "name", k->name, "public_key", k->public_key, "fingerprint", k->fingerprint);

    if (call->version >= 2)
        json_object_set_new(json, "type", json_string(k->type));
    return json;
}

static int keypair_show(struct rest_call *call)
{
    const struct mirror_record *record = named(call);

    if (record == NULL)
        return call->status;
    const Rs__NovaKeypair *k = KEYPAIR_OF(record);
    json_t                *json = brief_json(call, k);
    json_object_update_new(json, json_pack("{s:s, s:b, s:o, s:n, s:n, s:I}", "user_id", k->user_id, "deleted", 0, "created_at", rest_time(k->created_at),
                                           "deleted_at", "updated_at", "id", (json_int_t)record->create_revision));
    return rest_answer_one(call, "keypair", json);
}

static int by_name(const void *a, const void *b)
{
    return strcmp((*(const Rs__NovaKeypair *const *)a)->name, (*(const Rs__NovaKeypair *const *)b)->name);
}

static uint32_t count_of(const struct mirror *mirror, const char *user)
{
    const struct mirror_record *r = NULL;
    uint32_t                    count = 0;

    while ((r = mirror_owned(mirror, KEYPAIR, user, r)) != NULL)
        count++;
    return count;
}

static int keypair_list(struct rest_call *call)
{
    const struct mirror_record *r = NULL;
    const char                 *user = asked_user(call);
    size_t                      count = 0, from = 0;
    struct page                 page;

    if (user == NULL || page_read(call, 35, &page))
        return call->status;
    if (page.marker[0] && find(call, user, page.marker) == NULL)
        return rest_fail(call, 400, "Marker %.255s could not be found.", page.marker);
    const Rs__NovaKeypair **keys = arena_array(call->arena, const Rs__NovaKeypair *, count_of(call->mirror, user) + 1);
    if (keys == NULL)
        return -ENOMEM;
    while ((r = mirror_owned(call->mirror, KEYPAIR, user, r)) != NULL)
        keys[count++] = KEYPAIR_OF(r);
    qsort(keys, count, sizeof *keys, by_name);
    while (page.marker[0] && from < count && strcmp(keys[from]->name, page.marker) <= 0)
        from++;
    json_t *array = json_array(), *answer = json_pack("{s:o}", "keypairs", array);
    for (size_t i = from; i < count && i - from < page.limit; i++)
        json_array_append_new(array, json_pack("{s:o}", "keypair", brief_json(call, keys[i])));
    size_t shown = json_array_size(array);
    if (shown)
        page_link(call, &page, answer, "keypairs", "os-keypairs", shown, keys[from + shown - 1]->name);
    return rest_answer(call, answer);
}

/* --- Making and deleting. --- */

static const struct rest_field create_fields[] = {
    { .name = "name", REST_TEXT, REST_REQUIRED, 1, 255 },
    { .name = "public_key", REST_TEXT, 0, 0, SSH_KEY_TEXT_MAX },
    { .name = "type", REST_TEXT, 0, .words = "ssh x509", .since = 2 },
    { .name = "user_id", REST_TEXT, 0, 1, 255, .since = 10 },
};
static const struct rest_object create_body = { REST_TABLE(create_fields) };

struct making {
    struct ssh_pair *pair;
    const char      *user;       /* Of a certificate; NULL: an SSH key. */
    int64_t          now_s;
    int              rc;
};

static void make(void *arg)
{
    struct making *m = arg;
    m->rc = m->user ? ssh_certificate_make(m->user, m->now_s, m->pair) : ssh_key_make(m->pair);
}

/* A new pair, in the arena; NULL: the call failed. */
WAITS static struct ssh_pair *new_pair(struct rest_call *call, const char *user, bool certificate)
{
    struct making m = { .pair = arena_new(call->arena, struct ssh_pair), .user = certificate ? user : NULL, .now_s = rest_now_us(call) / 1000000 };
    int           rc = m.pair ? env_work(call->rest->env, WORK_CPU, make, &m) : -ENOMEM;

    if (rc == 0)
        rc = m.rc;
    if (rc)
        rest_fail(call, 503, "%s", error_text(rc));
    return rc ? NULL : m.pair;
}

static int check_name(struct rest_call *call, const char *name)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_- @.";
    size_t            fits = strspn(name, letters);

    if (call->version < 92 && fits == strlen(name))
        fits = strcspn(name, "@.");
    if (name[fits])
        return rest_fail(call, 400, "Invalid input for field/attribute name. Value: %.255s. It has characters that a key pair's name cannot have.", name);
    return 0;
}

WAITS static int keypair_create(struct rest_call *call)
{
    const char      *user = user_of(call, rest_text(call, "user_id")), *text = json_string_value(json_object_get(call->body, "public_key"));
    Rs__NovaKeypair  k = RS__NOVA_KEYPAIR__INIT;
    bool             certificate = strcmp(rest_text(call, "type"), "x509") == 0;
    char             fingerprint[SSH_FINGERPRINT_MAX];
    struct ssh_pair *pair = NULL;

    k.name = rest_text(call, "name");
    if (user == NULL || check_name(call, k.name))
        return call->status;
    if (text == NULL && call->version >= 92)
        return rest_fail(call, 400, "'public_key' is a required property");
    if (text && (certificate ? ssh_certificate_check : ssh_key_check)(slice_str(text), fingerprint))
        return rest_fail(call, 400, "Keypair data is invalid: failed to generate fingerprint");
    if (text == NULL && (pair = new_pair(call, user, certificate)) == NULL)
        return call->status;
    if (find(call, user, k.name))
        return rest_fail(call, 409, "Key pair '%s' already exists.", k.name);
    int64_t limit = rest_limit(call, call->project, "key_pairs");
    if (limit >= 0 && count_of(call->mirror, user) >= limit) {
        rest_over_quota(call, "key_pairs", count_of(call->mirror, user), limit, 1);
        return rest_fail(call, 403, "Quota exceeded, too many key pairs.");
    }
    k.user_id = rest_str(call, user);
    k.type = certificate ? "x509" : "ssh";
    k.public_key = rest_str(call, pair ? pair->public_key : text);
    k.fingerprint = pair ? pair->fingerprint : fingerprint;
    k.created_at = rest_now_us(call);
    rest_gate(call, user);   /* One after the other, so that they are counted. */
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "keypair/%s/%s", user, k.name);
    txn_put(call->txn, &k.base, "keypair/%s/%s", user, k.name);
    json_t *json = brief_json(call, &k);
    json_object_set_new(json, "user_id", json_string(user));
    if (pair) {
        json_object_set_new(json, "private_key", json_string(pair->private_key));
        explicit_bzero(pair->private_key, sizeof pair->private_key);
    }
    return rest_answer_one(call, "keypair", json);
}

static int keypair_delete(struct rest_call *call)
{
    const struct mirror_record *record = named(call);

    if (record)
        txn_replace(call->txn, record, NULL);
    return record ? 0 : call->status;
}

#define NAME "os_compute_api:os-keypairs:"
static const struct rest_route routes[] = {
    { NAME "index", "GET", "/os-keypairs", POLICY_ANYBODY, keypair_list, .status = 200 },
    { NAME "create", "POST", "/os-keypairs", POLICY_ANYBODY, keypair_create, 200, "keypair", &create_body, 0, 1 },
    { NAME "create", "POST", "/os-keypairs", POLICY_ANYBODY, keypair_create, 201, "keypair", &create_body, 2, 0 },
    { NAME "show", "GET", "/os-keypairs/{name}", POLICY_ANYBODY, keypair_show, .status = 200 },
    { NAME "delete", "DELETE", "/os-keypairs/{name}", POLICY_ANYBODY, keypair_delete, .status = 202, .until = 1 },
    { NAME "delete", "DELETE", "/os-keypairs/{name}", POLICY_ANYBODY, keypair_delete, .status = 204, .since = 2 },
};
const struct rest_routes nova_keypair_routes = { routes, REST_COUNT(routes) };
