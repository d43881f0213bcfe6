/* admin/api/target_calls.c - see target_calls.h. */
#include "admin/api/target_calls.h"

#include "base/json.h"
#include "admin/backup/protect/protection.h"
#include "admin/proxy_call.h"
#include "admin/services.h"
#include "proxy/backup/target/client.h"
#include "proxy/backup/target/hazard.h"
#include "proxy/backup/target/lifecycle.h"
#include "proxy/backup/target/state.h"
#include "proxy/backup/target/usage.h"
#include "proxy/backup/target/verification.h"

enum { PROBE_MS = 20000 };

#define DEFAULT_REGION "us-east-1"

static json_t *describe_usage(struct targets *targets, const Rs__Target *t)
{
    struct target_usage usage = target_usage_of(targets, t->name);
    uint64_t budget = target_verify_budget(targets, t->name);
    json_t *month =
        json_pack("{s:I, s:I, s:I, s:I}", "requests", (json_int_t)usage.requests, "sent_bytes",
                  (json_int_t)usage.sent_bytes, "received_bytes", (json_int_t)usage.received_bytes,
                  "verified_bytes", (json_int_t)usage.verified_bytes);
    json_t *stored =
        json_pack("{s:I, s:I, s:I}", "bytes", (json_int_t)usage.stored_bytes, "objects",
                  (json_int_t)usage.stored_objects, "listed_at", (json_int_t)usage.listed_us / 1000000);
    json_t *all = json_pack("{s:i, s:I, s:{s:i, s:o?}, s:o, s:O?}", "verify_days", (int)t->verify_days,
                            "verify_budget", (json_int_t)t->verify_budget, "verification", "days",
                            (int)target_verify_days(targets, t->name), "budget_bytes",
                            budget == VERIFY_UNLIMITED ? NULL : json_integer((json_int_t)budget),
                            "last_month", month, "stored", usage.listed_us ? stored : NULL);

    json_decref(stored);
    return all;
}

static json_t *describe(struct cloud *cloud, const Rs__Target *t)
{
    json_t *projects = json_array();

    for (size_t i = 0; i < t->n_projects; i++) {
        struct identity_project project = {.name = "", .domain_name = ""};

        identity_project(cloud->services->identity, slice_str(t->projects[i]), &project);
        json_array_append_new(projects, json_pack("{s:s, s:s, s:s}", "id", t->projects[i], "name",
                                                  project.name, "domain", project.domain_name));
    }
    json_t *target = json_pack(
        "{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:b, s:b, s:o, s:I, s:o}", "name", t->name, "endpoint",
        t->endpoint, "region", t->region, "access_key", t->access_key, "bucket", t->bucket, "prefix",
        t->prefix, "realm", t->realm, "has_ca", t->ca[0] != '\0', "all_projects", t->all_projects, "projects",
        projects, "bytes_per_s", (json_int_t)t->bytes_per_s, "other_owner",
        json_text_or_null(target_state(cloud->services->targets, t->name)->other_owner));
    json_object_update_new(target, describe_usage(cloud->services->targets, t));
    return target;
}

int target_call_list(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_begin(cloud, err);

    (void)request;
    if (rc)
        return rc;
    json_t *list = json_array();
    for (const Rs__Target *t = target_next(cloud->services->targets, NULL); t;
         t = target_next(cloud->services->targets, t->name))
        json_array_append_new(list, describe(cloud, t));
    *ret_answer = json_pack("{s:o}", "targets", list);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

static int take_projects(struct cloud *cloud, const json_t *list, Rs__Target *target, struct arena *arena,
                         struct error *err)
{
    char **before = target->projects;
    size_t before_count = target->n_projects, count = json_array_size(list);

    if (count > TARGET_PROJECTS_MAX)
        return error_set(err, -E_LIMIT, "a target names at most %d projects; allow all", TARGET_PROJECTS_MAX);
    target->projects = arena_array(arena, char *, count + 1);
    target->n_projects = 0;
    if (!target->projects)
        return error_set(err, -ENOMEM, "no memory");
    for (size_t i = 0; i < count; i++) {
        const char *text = json_string_value(json_array_get(list, i)), *id;

        if (!text)
            return error_set(err, -E_SYNTAX, "'projects' must be a list of strings");
        int rc = proxy_call_project(cloud, text, &id, err);
        if (id == NULL && texts_have(before, before_count, text))
            continue; /* It was deleted since it was allowed. */
        if (rc)
            return rc;
        if (texts_have(target->projects, target->n_projects, id))
            continue;
        if (!(target->projects[target->n_projects++] = arena_str(arena, slice_str(id))))
            return error_set(err, -ENOMEM, "no memory");
    }
    return 0;
}

/* Endpoints are kept without a final slash, and prefixes with one. */
static bool normalize(Rs__Target *target, struct arena *arena)
{
    struct slice endpoint = slice_str(target->endpoint), prefix = slice_str(target->prefix);

    while (endpoint.size && endpoint.data[endpoint.size - 1] == '/')
        endpoint.size--;
    target->endpoint = arena_str(arena, endpoint);
    if (prefix.size && prefix.data[prefix.size - 1] != '/')
        target->prefix = arena_printf(arena, "%s/", target->prefix);
    if (!target->realm[0] && !target->region[0])
        target->region = DEFAULT_REGION;
    return target->endpoint && target->prefix;
}

int target_settings_take(const json_t *request, struct arena *arena, struct target_settings *settings,
                         struct error *err)
{
    static const char *const texts[] = {"name", "endpoint", "region", "access_key",
                                        "ca",   "bucket",   "prefix", "realm"};
    Rs__Target *target = &settings->record;

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (json_object_get(request, texts[i]))
            *(const char **)record_field(&target->base, texts[i], NULL) = json_text_of(request, texts[i]);
    if (json_object_get(request, "secret_key"))
        settings->secret = json_text_of(request, "secret_key");
    if (json_object_get(request, "bytes_per_s"))
        target->bytes_per_s = (uint64_t)json_number_of(request, "bytes_per_s");
    json_int_t days = json_number_of(request, "verify_days");
    if (json_object_get(request, "verify_days"))
        target->verify_days = days < UINT32_MAX ? (uint32_t)days : UINT32_MAX;
    if (json_object_get(request, "verify_budget"))
        target->verify_budget = json_number_of(request, "verify_budget");
    return normalize(target, arena) ? 0 : error_set(err, -ENOMEM, "no memory");
}

static int take_members(struct cloud *cloud, const json_t *request, struct target_settings *settings,
                        struct arena *arena, struct error *err)
{
    Rs__Target *target = &settings->record;
    const json_t *projects = json_object_get(request, "projects"),
                 *all = json_object_get(request, "all_projects");
    int rc = target_settings_take(request, arena, settings, err);

    if (rc)
        return rc;
    if (json_is_true(all) && json_array_size(projects))
        return error_set(err, -E_SYNTAX, "allow all projects or name some, not both");
    if (all || projects)
        target->all_projects = json_is_true(all);
    return projects || json_is_true(all) ? take_projects(cloud, projects, target, arena, err) : 0;
}

enum hazard_use { HAZARD_IGNORED, HAZARD_REFUSED, HAZARD_RECORDED /* And refused. */ };

WAITS static int probe(struct cloud *cloud, const struct target_settings *settings, enum hazard_use hazard,
                       const char **ret_warning, struct error *err)
{
    struct target_client *client = NULL;
    struct target_settings tried = *settings;

    tried.read_only = target_last_restore(cloud->services->targets)->rehearsal;
    int rc = target_client_of(cloud->env, &tried, &client, err);
    if (rc)
        return rc;
    int64_t deadline = env_now(cloud->env) + PROBE_MS * NS_PER_MS;
    rc = target_probe(client, deadline, err);
    if (rc == 0 && hazard != HAZARD_IGNORED) {
        rc = target_find_hazard(client, deadline, err);
        if (hazard == HAZARD_RECORDED)
            (void)target_record_hazard(cloud->services->targets, settings->record.name, rc, err);
        else if (rc != -E_CONFLICT) /* The daily check asks again. */
            rc = 0;
    }
    *ret_warning = rc ? NULL : target_find_warning(client, deadline);
    target_client_free(client);
    return rc ? -E_CONFLICT : 0; /* The target's 403 or 404 is not this call's. */
}

static bool same_connection(const struct target_settings *a, const struct target_settings *b)
{
    static const char *const texts[] = {"endpoint", "region", "access_key", "ca",
                                        "bucket",   "prefix", "realm"};

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (strcmp(record_text(&a->record.base, texts[i]), record_text(&b->record.base, texts[i])) != 0)
            return false;
    return strcmp(a->secret, b->secret) == 0;
}

/* Only the node's socket takes 'force', so a stolen password cannot cut the cloud off from its backups. */
static int refuse_to_strand(struct cloud *cloud, const json_t *request, struct error *err)
{
    const char *name = json_text_of(request, "name");
    uint64_t backups =
        target_find(cloud->services->targets, name) ? protection_count_backups(cloud, name) : 0;

    if (backups == 0 || json_is_true(json_object_get(request, "force")))
        return 0;
    return error_set(err, -E_CONFLICT,
                     "this cloud could no longer restore the %llu backups at target '%s'; to go on, run the "
                     "'ringstack target' command on a node with --force",
                     (unsigned long long)backups, name);
}

static int stop_at_first(void *ctx, const struct target_entry *entry, struct error *err)
{
    (void)ctx, (void)entry, (void)err;
    return -EEXIST;
}

/* A server can get a new address and keep its data. The object that names the prefix's owner shows that. */
WAITS static bool keeps_backups(struct cloud *cloud, const Rs__Target *old,
                                const struct target_settings *settings, struct arena *arena)
{
    struct target_client *client = NULL;
    struct target_answer answer;
    struct error ignored = {0};
    uint64_t size;

    if (strcmp(old->bucket, settings->record.bucket) != 0 ||
        strcmp(old->prefix, settings->record.prefix) != 0)
        return false;
    if (strcmp(old->endpoint, settings->record.endpoint) == 0)
        return true;
    int rc = target_client_of(cloud->env, settings, &client, &ignored);
    if (rc == 0)
        rc = target_head(client, TARGET_OWNER_KEY, arena, &answer, &size, &ignored);
    if (rc == -ENOENT) /* Release 0.3 names no owner. */
        rc = target_list(client, "volume-backups/", true, stop_at_first, NULL, &ignored) == -EEXIST ? 0 : rc;
    target_client_free(client);
    return rc == 0;
}

WAITS static int change(struct cloud *cloud, const json_t *request, bool exists, struct arena *arena,
                        json_t **ret_answer, struct error *err)
{
    struct target_settings old = {.record = RS__TARGET__INIT, .secret = ""};
    const char *name = json_text_of(request, "name"), *warning = NULL;
    bool new_secret = json_object_get(request, "secret_key") != NULL;
    uint64_t revision = 0;
    int rc = exists ? target_read(cloud->services->targets, name, arena, &old, &revision, err) : 0;

    if (rc && !(rc == -E_CORRUPT && new_secret))
        return rc;
    if (rc)
        old.secret = "";
    if (!exists && target_find(cloud->services->targets, name))
        return error_set(err, -E_CONFLICT, "target '%s' exists; change it with 'ringstack target set'", name);
    struct target_settings settings = old;
    rc = take_members(cloud, request, &settings, arena, err);
    if (rc == 0)
        rc = target_check(&settings, err);
    /* A hazard that the target had before must not keep an operator from replacing a leaked key. */
    bool stays = exists && target_is_same_place(&old.record, &settings.record);
    if (rc == 0 && !json_is_false(json_object_get(request, "check")) && !same_connection(&old, &settings))
        rc = probe(cloud, &settings, stays ? HAZARD_IGNORED : HAZARD_REFUSED, &warning, err);
    if (rc == 0 && refuse_to_strand(cloud, request, err) &&
        !keeps_backups(cloud, &old.record, &settings, arena))
        rc = -E_CONFLICT;
    if (rc == 0)
        rc = target_store(cloud->services->targets, &settings, revision, err);
    if (rc == 0)
        *ret_answer =
            json_pack("{s:[o], s:s*}", "targets", describe(cloud, &settings.record), "warning", warning);
    return rc;
}

WAITS static int add_or_set(struct cloud *cloud, const json_t *request, bool exists, json_t **ret_answer,
                            struct error *err)
{
    struct arena arena;
    int rc = proxy_call_begin(cloud, err);

    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = change(cloud, request, exists, &arena, ret_answer, err);
    arena_done(&arena);
    return rc;
}

int target_call_add(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return add_or_set(cloud, request, false, ret_answer, err);
}

int target_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    return add_or_set(cloud, request, true, ret_answer, err);
}

/* Any server can claim to have the backups, so keeps_backups() is a guard against slips only. */
int target_call_set_by_api(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_begin(cloud, err);
    const Rs__Target *old = rc ? NULL : target_find(cloud->services->targets, json_text_of(request, "name"));
    const char *endpoint = json_string_value(json_object_get(request, "endpoint"));

    if (old && ((endpoint && strcmp(endpoint, old->endpoint) != 0) ||
                json_is_false(json_object_get(request, "check"))))
        rc = refuse_to_strand(cloud, request, err);
    return rc ? rc : target_call_set(cloud, request, ret_answer, err);
}

int target_call_check(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct target_settings settings;
    struct arena arena;
    uint64_t revision;
    const char *warning = NULL;
    int rc = proxy_call_begin(cloud, err);

    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = target_read(cloud->services->targets, json_text_of(request, "name"), &arena, &settings, &revision,
                     err);
    if (rc == 0)
        rc = probe(cloud, &settings, HAZARD_RECORDED, &warning, err);
    if (warning)
        *ret_answer = json_pack("{s:s}", "warning", warning);
    arena_done(&arena);
    return rc;
}

int target_call_remove(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_begin(cloud, err);

    (void)ret_answer;
    if (rc == 0)
        rc = refuse_to_strand(cloud, request, err);
    return rc ? rc : target_remove(cloud->services->targets, json_text_of(request, "name"), err);
}
