/* proxy/rest/quota.c - what projects may have, and what they have.
 *
 * Usage is never stored: it is what the records say, so that it cannot drift from them. Two requests that pass the limit together only
 * would each see room for itself; so whatever counts writes the project's gate record, on the condition that nobody else did. */
#include "proxy/rest/rest.h"

#include <xxhash.h>

#include "base/uuid.h"
#include "identity/retire.h"
#include "proxy/rest/over_quota.h"

#define DEFAULTS ".default"   /* Where the limits of all projects are that have none of their own. */

static const char *key_prefix(const struct rest_call *call)
{
    return call->rest->api->quota_keys ? call->rest->api->quota_keys : "";
}

static const struct mirror_record *record_of(const struct rest_call *call, const char *project)
{
    char key[MIRROR_KEY_MAX];

    return mirror_key(key, "%s%s", key_prefix(call), project) == 0 ? mirror_get(call->mirror, REST_QUOTAS, key) : NULL;
}

static const Rs__RestQuotas *quotas_of(const struct rest_call *call, const char *project)
{
    const struct mirror_record *record = record_of(call, project);
    return record ? MIRROR_MESSAGE(record, Rs__RestQuotas) : NULL;
}

static bool own_limit(const Rs__RestQuotas *quotas, const char *quota, int64_t *ret)
{
    for (size_t i = 0; quotas && i < quotas->n_limits; i++) {
        if (strcmp(quotas->limits[i]->name, quota) == 0) {
            *ret = quotas->limits[i]->limit;
            return true;
        }
    }
    return false;
}

static int64_t default_limit(struct rest_call *call, const char *quota)
{
    const struct rest_api *api = call->rest->api;
    int64_t                limit = -1;

    if (own_limit(quotas_of(call, DEFAULTS), quota, &limit))
        return limit;
    for (uint32_t i = 0; i < api->quota_count; i++)
        if (strcmp(api->quotas[i].name, quota) == 0)
            return api->quotas[i].standard;
    return -1;
}

/* A user in a project ("PROJECT/USER") has the project's limits, where he has none of his own. */
int64_t rest_limit(struct rest_call *call, const char *project, const char *quota)
{
    const char *user = strchr(project, '/');
    int64_t     limit;

    if (own_limit(quotas_of(call, project), quota, &limit))
        return limit;
    if (user)
        return rest_limit(call, rest_str(call, arena_str(call->arena, slice_of(project, (size_t)(user - project)))), quota);
    return default_limit(call, quota);
}

int64_t rest_used(struct rest_call *call, const char *project, const char *quota)
{
    return call->rest->api->used(call, project, quota);
}

int64_t rest_usage(struct rest *rest, const char *project, const char *quota)
{
    struct arena     arena;
    struct rest_call call = { .rest = rest, .ctx = rest->ctx, .arena = &arena, .mirror = rest->borrowed ? rest->borrowed : &rest->mirror };

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int64_t used = rest_used(&call, project, quota);
    arena_done(&arena);
    return used;
}

enum { GATE_IDLE_S = 3600, GATES_AT_ONCE = 8 };

static bool outlived_its_resource(const struct rest_call *call, const char *name)
{
    const struct mirror *mirror = call->mirror;
    uint8_t              id[UUID_BYTES];

    if (!strchr(name, '-') || !uuid_parse(slice_str(name), id))   /* The gate of a project or user, or one with a meaning of its own. */
        return call->rest->identity && retire_names_nobody(call->rest->identity, name);
    for (int kind = REST_KINDS; kind < mirror->kind_count; kind++)
        if (mirror_get(mirror, kind, name))
            return false;
    return true;
}

/* Takes a few gates of deleted resources, projects and users away with this call's change. A gate cannot go with its resource: a request that saw no gate
 * before the deletion would then pass. After an hour no such request is left. */
static void sweep_gates(struct rest_call *call, const char *passed)
{
    struct rest *rest = call->rest;
    int64_t      now = env_now(rest->env);
    uint32_t     dropped = 0;

    if (rest->sweep.marked_at == 0 || now - rest->sweep.marked_at >= GATE_IDLE_S * NS_PER_S) {
        rest->sweep.old = rest->sweep.marked;
        rest->sweep.marked = call->mirror->revision;
        rest->sweep.marked_at = now;
    }
    if (rest->sweep.old == 0)
        return;
    for (const struct mirror_record *r = call->mirror->first[REST_GATE]; r && dropped < GATES_AT_ONCE; r = r->after) {
        const char *name = r->key + strlen("gate/");

        if (r->mod_revision <= rest->sweep.old && strcmp(name, passed) != 0 && outlived_its_resource(call, name)) {
            txn_drop(call->txn, CONTROL_DELETE, "%s", r->key);
            dropped++;
        }
    }
    if (dropped == 0)
        rest->sweep.old = 0;
}

void rest_gate(struct rest_call *call, const char *name)
{
    const struct mirror_record *gate = mirror_get(call->mirror, REST_GATE, name);

    if (txn_has(call->txn, CONTROL_IF_MOD_REVISION, "gate/%s", name))
        return;   /* A request that makes many passes once. */
    if (call->turn == NULL) {
        call->turn = &call->rest->turn[XXH3_64bits(name, strlen(name)) % REST_TURNS];
        sweep_gates(call, name);
    }
    txn_require(call->txn, CONTROL_IF_MOD_REVISION, gate ? gate->mod_revision : 0, "gate/%s", name);
    rest_pass(call, name);
}

void rest_pass(struct rest_call *call, const char *name)
{
    Rs__RestGate passed = RS__REST_GATE__INIT;

    if (!txn_puts(call->txn, "gate/%s", name))
        txn_put(call->txn, &passed.base, "gate/%s", name);
}

void rest_over_quota(struct rest_call *call, const char *quota, int64_t used, int64_t limit, int64_t needed)
{
    struct slice name = http_quote(call->arena, slice_str(quota), "");
    const char  *figures = arena_printf(call->arena, "name=%.*s&used=%lld&limit=%lld&needed=%lld", SLICE_ARG(name), (long long)used,
                                        (long long)limit, (long long)needed);

    call->headers = 0;   /* The others are for an answer without an error. */
    if (figures)
        rest_header(call, OVER_QUOTA_HEADER, figures);
}

const struct rest_need *rest_claim(struct rest_call *call, const char *project, const struct rest_need *needs, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        int64_t limit = rest_limit(call, project, needs[i].quota), used = rest_used(call, project, needs[i].quota);
        if (needs[i].more > 0 && limit >= 0 && used + needs[i].more > limit) {
            rest_over_quota(call, needs[i].quota, used, limit, needs[i].more);
            rest_fail(call, 413, "Quota exceeded for %s: requested %lld, but already used %lld of %lld.", needs[i].quota,
                      (long long)needs[i].more, (long long)used, (long long)limit);
            return &needs[i];
        }
    }
    rest_gate(call, project);
    return NULL;
}

/* --- os-quota-sets and os-quota-class-sets. --- */

struct sheet {
    struct rest_call *call;
    const char       *project;           /* NULL: the defaults. */
    bool              usage;
    json_t           *object;
};

static void add(void *arg, const char *quota)
{
    struct sheet *s = arg;
    int64_t       limit = s->project ? rest_limit(s->call, s->project, quota) : default_limit(s->call, quota);

    if (s->usage)
        json_object_set_new(s->object, quota, json_pack("{s:I, s:I, s:i}", "limit", (json_int_t)limit, "in_use",
                                                        (json_int_t)rest_used(s->call, s->project, quota), "reserved", 0));
    else
        json_object_set_new(s->object, quota, json_integer((json_int_t)limit));
}

int rest_quota_sheet(struct rest_call *call, const char *member, const char *project, const char *id, bool usage)
{
    const struct rest_api *api = call->rest->api;
    struct sheet           s = { .call = call, .project = project, .usage = usage, .object = json_object() };

    for (uint32_t i = 0; i < api->quota_count; i++)
        add(&s, api->quotas[i].name);
    if (api->more_quotas)
        api->more_quotas(call, add, &s);
    if (id)
        json_object_set_new(s.object, "id", json_string(id));
    return rest_answer_one(call, member, s.object);
}

/* Everybody sees the limits of the own project. */
static int may_see(struct rest_call *call)
{
    if (call->admin || strcmp(call->param[0], call->project) == 0)
        return 0;
    return rest_fail(call, 403, "Policy doesn't allow %s to be performed.", call->route->name);
}

int rest_quota_get(struct rest_call *call)
{
    bool usage = false;

    rest_bool_parse(http_query(call->rq, "usage"), &usage);
    return may_see(call) ? call->status : rest_quota_sheet(call, "quota_set", call->param[0], call->param[0], usage);
}

int rest_quota_defaults(struct rest_call *call)
{
    return may_see(call) ? call->status : rest_quota_sheet(call, "quota_set", NULL, call->param[0], false);
}

struct known {
    const char *quota;
    bool        found;
};

static void look(void *arg, const char *quota)
{
    struct known *k = arg;
    k->found |= strcmp(k->quota, quota) == 0;
}

static bool is_known(struct rest_call *call, const char *quota)
{
    const struct rest_api *api = call->rest->api;
    struct known           k = { .quota = quota };

    for (uint32_t i = 0; i < api->quota_count; i++)
        look(&k, api->quotas[i].name);
    if (!k.found && api->more_quotas)
        api->more_quotas(call, look, &k);
    return k.found;
}

int rest_quota_store(struct rest_call *call, const char *key, bool check_usage)
{
    const Rs__RestQuotas *old = quotas_of(call, key);
    Rs__RestQuotas        fresh = RS__REST_QUOTAS__INIT;
    size_t                size = json_object_size(call->body);
    const char           *quota;
    json_t               *value;

    fresh.limits = arena_array(call->arena, Rs__RestLimit *, size + (old ? old->n_limits : 0) + 1);
    Rs__RestLimit *limit = arena_array(call->arena, Rs__RestLimit, size + 1);
    if (fresh.limits == NULL || limit == NULL)
        return -ENOMEM;
    for (size_t i = 0; old && i < old->n_limits; i++)
        if (json_object_get(call->body, old->limits[i]->name) == NULL)
            fresh.limits[fresh.n_limits++] = old->limits[i];
    json_object_foreach ((json_t *)(uintptr_t)call->body, quota, value) {
        if (strcmp(quota, "tenant_id") == 0 || strcmp(quota, "force") == 0)
            continue;
        if (!is_known(call, quota))
            return rest_fail(call, 400, "Bad key(s) in quota set: %.100s", quota);
        rs__rest_limit__init(limit);
        limit->name = rest_str(call, quota);
        limit->limit = rest_number(call, quota, -2);
        if (limit->limit < -1 || limit->limit > INT32_MAX)
            return rest_fail(call, 400, "Invalid input for field/attribute %.100s: a limit is an integer from -1 (none) to %d.", quota, INT32_MAX);
        int64_t used = check_usage && limit->limit >= 0 ? rest_used(call, key, quota) : -1;
        if (used > limit->limit)
            return rest_fail(call, 400, "Quota %s limit must be equal or greater than existing resources. Current usage is %lld and the "
                             "requested limit is %lld.", quota, (long long)used, (long long)limit->limit);
        fresh.limits[fresh.n_limits++] = limit++;
    }
    const struct mirror_record *record = record_of(call, key);
    txn_require(call->txn, CONTROL_IF_MOD_REVISION, record ? record->mod_revision : 0, "quota/%s%s", key_prefix(call), key);
    txn_put(call->txn, &fresh.base, "quota/%s%s", key_prefix(call), key);
    return 0;
}

/* The answer shows the limits as they will be: what the body says, and the others. */
static int answer_put(struct rest_call *call, const char *member, const char *project)
{
    const char *quota;
    json_t     *value;

    if (rest_quota_sheet(call, member, project, NULL, false))
        return call->status;
    json_t *sheet = json_object_get(call->answer, member);
    json_object_foreach ((json_t *)(uintptr_t)call->body, quota, value)
        if (json_object_get(sheet, quota))
            json_object_set_new(sheet, quota, json_integer((json_int_t)rest_number(call, quota, -1)));
    return 0;
}

int rest_quota_put(struct rest_call *call)
{
    int rc = rest_quota_store(call, call->param[0], !rest_bool(call, "force", false));
    return rc ? rc : answer_put(call, "quota_set", call->param[0]);
}

int rest_quota_delete(struct rest_call *call)
{
    const struct mirror_record *record = record_of(call, call->param[0]);

    if (record)
        txn_replace(call->txn, record, NULL);
    return 0;
}

int rest_quota_class_get(struct rest_call *call)
{
    return rest_quota_sheet(call, "quota_class_set", NULL, call->param[0], false);
}

int rest_quota_class_put(struct rest_call *call)
{
    if (strcmp(call->param[0], "default") != 0)
        return rest_fail(call, 404, "Quota class %.255s could not be found.", call->param[0]);
    int rc = rest_quota_store(call, DEFAULTS, false);
    return rc ? rc : answer_put(call, "quota_class_set", NULL);
}
