/* tests/proxy/rest/rest_test.c - the spine of OpenStack services, by a small service of its own, over HTTP. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/http/failure.h"
#include "proto/identity.pb-c.h"
#include "proxy/rest/rest.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

/* --- The service: things, which are IdentityProjects with the project that has them as their domain. --- */

enum { THING = REST_KINDS, NOTE, KINDS };

static const struct mirror_kind kinds[KINDS] = {
    REST_OWN_KINDS,
    [THING] = { "thing/", &rs__identity_project__descriptor, "domain_id", NULL },
    [NOTE] = { "note/", &rs__identity_role__descriptor, NULL, NULL },
};

static const struct rest_field fields[] = {
    { .name = "id", REST_TEXT, REST_BRIEF | REST_SORT },
    { .name = "name", REST_TEXT, REST_NULL | REST_BRIEF | REST_FILTER | REST_SORT },
    { .name = "text", REST_TEXT, REST_FILTER_ADMIN, .at = "description" },
    { .name = "ready", REST_BOOL, REST_FILTER, .at = "enabled" },
    { .name = "owner", REST_TEXT, REST_ADMIN, .at = "domain_id" },
    { .name = "newer", REST_TEXT, 0, .at = "description", .since = 5 },
};

static json_t *show(struct rest_call *call, const ProtobufCMessage *record)
{
    return rest_show(call, fields, REST_COUNT(fields), record, strstr(call->route->path, "detail") == NULL && call->rq->head == false &&
                     slice_equal(call->rq->method, SLICE("GET")) && call->param[0][0] == '\0');
}

static int things(struct rest_call *call)
{
    static const struct rest_list list = { .kind = THING, .collection = "things", .path = "things", .fields = fields,
                                           .field_count = REST_COUNT(fields), .show = show, .ignored = "own" };
    return rest_list(call, &list);
}

static int thing_get(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, THING, call->param[0], "Thing");
    return record ? rest_answer_one(call, "thing", show(call, record->message)) : call->status;
}

static int runs, meddle;

static int thing_create(struct rest_call *call)
{
    const struct rest_need needs[] = { { "things", 1 }, { "letters", (int64_t)strlen(rest_text(call, "name")) } };
    Rs__IdentityProject    thing = RS__IDENTITY_PROJECT__INIT;

    runs++;
    if (rest_claim(call, call->project, needs, 2))
        return call->status;
    thing.id = rest_new_id(call);
    thing.domain_id = rest_str(call, call->project);
    thing.name = rest_str(call, rest_text(call, "name"));
    thing.description = rest_str(call, rest_text(call, "text"));
    thing.enabled = rest_bool(call, "ready", true);
    txn_put(call->txn, &thing.base, "thing/%s", thing.id);
    if (meddle > 0) {   /* Another process is a moment faster. */
        struct slice gate = slice_str(arena_printf(call->arena, "things/gate/%s", call->project));
        meddle--;
        assert_int_equal(control_put(call->mirror->control, gate, SLICE(""), NULL), 0);
    }
    return rest_answer_one(call, "thing", show(call, &thing.base));
}

/* Has another one made first, by the same service; its own first attempt is too late. */
static int twice;
WAITS static int thing_twice(struct rest_call *call)
{
    json_t *body = json_pack("{s:{s:s}}", "thing", "name", "other");
    int     rc = rest_ask(call->rest, call, "POST", "/things", body, NULL);

    json_decref(body);
    meddle = twice++ == 0;
    return rc ? rc : thing_create(call);
}

/* Fails as a handler does without the control store, or refuses as a disabled service does. */
static int break_down(struct rest_call *call)
{
    if (strcmp(call->param[0], "store") == 0)
        return -E_UNAVAILABLE;
    http_failure_in_body(call->rq, 503);
    http_failure_excuse(call->rq);
    return rest_fail(call, 503, "The service is disabled.");
}

WAITS static int ask_to_fail(struct rest_call *call)
{
    const char *target = arena_printf(call->arena, "/fail/%s", call->param[0]);

    return rest_ask(call->rest, call, "POST", strcmp(call->param[0], "bodiless") ? target : "/things", NULL, NULL);
}

static int thing_rename(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, THING, call->param[0], "Thing");
    Rs__IdentityProject        *thing = record ? rest_copy(call, record) : NULL;

    if (thing == NULL)
        return call->status;
    thing->name = rest_str(call, rest_text(call, "to"));
    txn_replace(call->txn, record, &thing->base);
    return 0;
}

static int thing_delete(struct rest_call *call)
{
    const struct mirror_record *record = rest_find(call, THING, call->param[0], "Thing");

    if (record == NULL)
        return call->status;
    txn_replace(call->txn, record, NULL);
    return 0;
}

static int touch(struct rest_call *call) { return rest_answer_one(call, "version", json_integer(call->version)); }

static int discover(struct rest_call *call, bool top)
{
    call->code = top ? 300 : 200;
    return rest_answer(call, json_pack("{s:[o]}", "versions", rest_version(call, "2026-01-01T00:00:00Z")));
}

static int64_t used(struct rest_call *call, const char *project, const char *quota)
{
    int64_t                     n = 0;
    const struct mirror_record *r = NULL;

    while ((r = mirror_owned(call->mirror, THING, project, r)) != NULL)
        n += strcmp(quota, "things") == 0 ? 1 : (int64_t)strlen(MIRROR_MESSAGE(r, Rs__IdentityProject)->name);
    return n;
}

static const struct rest_field create_fields[] = {
    { .name = "name", REST_TEXT, REST_REQUIRED, 1, 20 },
    { .name = "text", REST_TEXT, REST_NULL },
    { .name = "ready", REST_BOOL, 0 },
    { .name = "number", REST_NUMBER, 0, 1, 10 },
    { .name = "id", REST_UUID, REST_NULL },
    { .name = "mode", REST_TEXT, 0, .words = "rw ro" },
    { .name = "pairs", REST_PAIRS, 0 },
    { .name = "late", REST_TEXT, 0, .since = 5 },
};
static const struct rest_object create_body = { REST_TABLE(create_fields), .open = true, .closed = 7, .beside = "hints" };
static const struct rest_field  rename_fields[] = { { .name = "to", REST_TEXT, REST_REQUIRED } };
static const struct rest_object rename_body = { REST_TABLE(rename_fields) };

static const struct rest_route routes[] = {
    { "thing:list", "GET", "/things", POLICY_READER, things, .status = 200 },
    { "thing:detail", "GET", "/things/detail", POLICY_READER, things, .status = 200 },
    { "thing:create", "POST", "/things", POLICY_MEMBER, thing_create, 202, "thing", &create_body, 0, 0 },
    { "thing:twice", "POST", "/twice", POLICY_MEMBER, thing_twice, 202, "thing", &create_body, 0, 0 },
    { "thing:fail", "POST", "/fail/{how}", POLICY_MEMBER, break_down, .status = 204 },
    { "thing:ask", "POST", "/ask/{how}", POLICY_MEMBER, ask_to_fail, .status = 204 },
    { "thing:get", "GET", "/things/{id}", POLICY_READER, thing_get, .status = 200 },
    { "thing:rename", "POST", "/things/{id}/action", POLICY_MEMBER, thing_rename, 202, "rename", &rename_body, 0, 0 },
    { "thing:touch", "POST", "/things/{id}/action", POLICY_ADMIN, touch, .member = "touch" },
    { "thing:middle", "GET", "/middle", POLICY_READER, touch, .since = 3, .until = 5 },
    { "quota:get", "GET", "/os-quota-sets/{project}", POLICY_READER, rest_quota_get, .status = 200 },
    { "quota:put", "PUT", "/os-quota-sets/{project}", POLICY_ADMIN, rest_quota_put, .member = "quota_set" },
    { "quota:delete", "DELETE", "/os-quota-sets/{project}", POLICY_ADMIN, rest_quota_delete, .status = 200 },
    { "quota:class", "PUT", "/os-quota-class-sets/{class}", POLICY_ADMIN, rest_quota_class_put, .member = "quota_class_set" },
};
static const struct rest_route delete_routes[] = {
    { "thing:delete", "DELETE", "/things/{id}", POLICY_MEMBER, thing_delete, .status = 204 },
};
static const struct rest_routes        more = { delete_routes, 1 };
static const struct rest_routes *const more_routes[] = { &more, NULL };

static const struct rest_quota quotas[] = { { "things", 10 }, { "letters", -1 } };

static const struct rest_api api = {
    .name = "things", .type = "thing", .records = "things/", .path = "/v3", .major = 3, .newest = 10, .project_in_path = true,
    .strict_filters = 4, .counted_lists = 6, .like_filters = 2, .routes = routes, .route_count = REST_COUNT(routes), .more_routes = more_routes, .kinds = kinds, .kind_count = KINDS,
    .quotas = quotas, .quota_count = 2, .used = used, .discover = discover,
};

/* --- The tests' side. --- */

struct bed {
    struct ks          *ks;
    struct rest         rest;
    struct http_server *server;
    char                keystone[64];
    const char         *admin, *demo, *demo_project;
};

static void open_bed(struct bed *b, struct ks *ks)
{
    struct http_server_options options = { .name = "things" };
    struct error               err = { 0 };
    struct identity_context    who;

    b->ks = ks;
    b->admin = ks_token(ks, "admin", ks->admin_password, KS_PROJECT("admin"));
    b->demo = ks_token(ks, "demo", ks->demo_password, KS_PROJECT("demo"));
    assert_int_equal(identity_check_token(ks->identity, slice_str(b->demo), &who), 0);
    b->demo_project = arena_str(&ks->arena, slice_str(who.project_id));
    if (rest_start(&b->rest, &api, ks->env, ks->control, ks->identity, NULL, &err))
        fail_msg("%s", err.text);
    b->server = http_server_new(ks->env, &options, rest_handle, &b->rest);
    assert_int_equal(http_server_listen(b->server, "127.0.0.1:0", &err), 0);
    snprintf(b->keystone, sizeof b->keystone, "%s", ks->address);
    snprintf(ks->address, sizeof ks->address, "127.0.0.1:%u", http_server_port(b->server));   /* From here on ks_ask() asks us. */
}

static void close_bed(struct bed *b)
{
    http_server_stop(b->server, env_now(b->ks->env) + 5 * NS_PER_S);
    http_server_free(b->server);
    rest_stop(&b->rest);
}

static struct ks_answer ask(struct bed *b, const char *token, const char *version, const char *method, const char *path, const char *body)
{
    return ks_ask(b->ks, method, path, arena_printf(&b->ks->arena, "X-Auth-Token: %s\r\nOpenStack-API-Version: thing %s\r\n", token,
                                                    version ? version : "3.0"), body);
}

static void expect(struct bed *b, const char *token, const char *version, const char *method, const char *path, const char *body, int status)
{
    struct ks_answer a = ask(b, token, version, method, path, body);

    if (a.status != status)
        fail_msg("%s %s %s: %d instead of %d: %s", method, path, body ? body : "", a.status, status, a.text);
    json_decref(a.json);
}

static const char *make(struct bed *b, const char *token, const char *name)
{
    struct ks_answer a = ask(b, token, NULL, "POST", "/v3/things", arena_printf(&b->ks->arena, "{\"thing\":{\"name\":\"%s\"}}", name));

    assert_int_equal(a.status, 202);
    const char *id = arena_str(&b->ks->arena, slice_str(ks_text(a.json, "thing.id")));
    json_decref(a.json);
    return id;
}

static void versions__are_negotiated(struct ks *ks)
{
    struct bed       b;
    struct ks_answer a;

    open_bed(&b, ks);
    a = ks_ask(ks, "GET", "/", NULL, NULL);   /* Without a token. */
    assert_int_equal(a.status, 300);
    assert_string_equal(ks_text(a.json, "versions.0.version"), "3.10");
    assert_string_equal(ks_text(a.json, "versions.0.links.0.href"), "http://x/v3/");
    json_decref(a.json);
    expect(&b, b.demo, "3.99", "GET", "/v3/", NULL, 200);
    expect(&b, b.demo, "3.2", "GET", "/v3/middle", NULL, 404);
    expect(&b, b.demo, "3.5", "GET", "/v3/middle", NULL, 200);
    expect(&b, b.demo, "3.6", "GET", "/v3/middle", NULL, 404);
    expect(&b, b.demo, "3.11", "GET", "/v3/middle", NULL, 406);
    expect(&b, b.demo, "2.5", "GET", "/v3/middle", NULL, 406);
    expect(&b, b.demo, "three", "GET", "/v3/middle", NULL, 400);
    a = ks_ask(ks, "GET", "/v3/middle", arena_printf(&ks->arena, "X-Auth-Token: %s\r\nOpenStack-API-Version: compute 2.1, thing 3.4\r\n", b.demo), NULL);
    assert_int_equal(json_integer_value(ks_at(a.json, "version")), 4);
    assert_string_equal(ks_header(ks, &a, "OpenStack-API-Version"), "thing 3.4");
    assert_non_null(strstr(ks_header(ks, &a, "X-Openstack-Request-Id"), "req-"));
    json_decref(a.json);
    close_bed(&b);
}

static void access__token_project_and_role(struct ks *ks)
{
    struct bed  b;
    const char *id;

    open_bed(&b, ks);
    struct ks_answer a = ks_ask(ks, "GET", "/v3/things", NULL, NULL);
    assert_int_equal(a.status, 401);
    assert_int_equal(json_integer_value(ks_at(a.json, "unauthorized.code")), 401);
    assert_non_null(strstr(ks_header(ks, &a, "WWW-Authenticate"), "Keystone uri="));
    json_decref(a.json);
    id = make(&b, b.demo, "mine");
    const char *path = arena_printf(&ks->arena, "/v3/things/%s", id);
    expect(&b, b.demo, NULL, "GET", path, NULL, 200);
    expect(&b, b.admin, NULL, "GET", path, NULL, 200);
    expect(&b, b.demo, NULL, "GET", arena_printf(&ks->arena, "/v3/%s/things/%s", b.demo_project, id), NULL, 200);
    expect(&b, b.admin, NULL, "GET", arena_printf(&ks->arena, "/v3/%s/things/%s", b.demo_project, id), NULL, 400);
    expect(&b, b.demo, NULL, "POST", arena_printf(&ks->arena, "%s/action", path), "{\"touch\":null}", 403);
    expect(&b, b.admin, NULL, "POST", arena_printf(&ks->arena, "%s/action", path), "{\"touch\":null}", 200);
    id = make(&b, b.admin, "theirs");
    a = ask(&b, b.demo, NULL, "GET", arena_printf(&ks->arena, "/v3/things/%s", id), NULL);
    assert_int_equal(a.status, 404);
    assert_string_equal(ks_text(a.json, "itemNotFound.message"), arena_printf(&ks->arena, "Thing %s could not be found.", id));
    json_decref(a.json);
    close_bed(&b);
}

static void paths__and_actions(struct ks *ks)
{
    struct bed b;

    open_bed(&b, ks);
    const char *id = make(&b, b.demo, "a"), *path = arena_printf(&ks->arena, "/v3/things/%s", id), *action = arena_printf(&ks->arena, "%s/action", path);
    expect(&b, b.demo, NULL, "GET", "//v3//things", NULL, 200);
    expect(&b, b.demo, NULL, "GET", "/v3/things/", NULL, 404);
    expect(&b, b.demo, NULL, "DELETE", "/v3/things", NULL, 404);
    expect(&b, b.demo, NULL, "GET", "/v2/things", NULL, 404);
    expect(&b, b.demo, NULL, "GET", "/v3/nothing", NULL, 404);
    expect(&b, b.demo, NULL, "GET", "/v3/things/..%2f..%2fgate%2fx", NULL, 404);
    expect(&b, b.demo, NULL, "POST", action, "{\"rename\":{\"to\":\"b\"}}", 202);
    expect(&b, b.demo, NULL, "POST", action, "{\"rename\":{}}", 400);
    expect(&b, b.demo, NULL, "POST", action, "{\"rename\":{\"to\":\"b\"},\"touch\":1}", 400);
    expect(&b, b.demo, NULL, "POST", action, "{\"other\":{}}", 400);
    expect(&b, b.demo, NULL, "POST", action, "{}", 400);
    expect(&b, b.demo, NULL, "POST", action, NULL, 400);
    struct ks_answer a = ask(&b, b.demo, NULL, "GET", path, NULL);
    assert_string_equal(ks_text(a.json, "thing.name"), "b");
    assert_null(ks_at(a.json, "thing.owner"));
    assert_null(ks_at(a.json, "thing.newer"));
    json_decref(a.json);
    a = ask(&b, b.admin, "latest", "GET", path, NULL);
    assert_string_equal(ks_text(a.json, "thing.owner"), b.demo_project);
    assert_non_null(ks_at(a.json, "thing.newer"));
    json_decref(a.json);
    expect(&b, b.demo, NULL, "DELETE", path, NULL, 204);
    expect(&b, b.demo, NULL, "DELETE", path, NULL, 404);
    close_bed(&b);
}

static void bodies__are_checked_by_their_table(struct ks *ks)
{
    static const struct { const char *fields; const char *version; int status; } cases[] = {
        { "\"name\":\"a\"", NULL, 202 }, { "\"name\":\"\"", NULL, 400 }, { "\"name\":\"  \"", NULL, 400 }, { "\"text\":\"a\"", NULL, 400 },
        { "\"name\":null", NULL, 400 }, { "\"name\":1", NULL, 400 }, { "\"name\":\"a\\u0000b\"", NULL, 400 },
        { "\"name\":\"\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\xc3\xa9\"", NULL, 202 },
        { "\"name\":\"123456789012345678901\"", NULL, 400 },
        { "\"name\":\"a\",\"text\":null", NULL, 202 }, { "\"name\":\"a\",\"ready\":\"TRUE\"", NULL, 202 }, { "\"name\":\"a\",\"ready\":2", NULL, 400 },
        { "\"name\":\"a\",\"number\":1", NULL, 202 }, { "\"name\":\"a\",\"number\":\"10\"", NULL, 202 }, { "\"name\":\"a\",\"number\":\"11\"", NULL, 400 },
        { "\"name\":\"a\",\"number\":0", NULL, 400 }, { "\"name\":\"a\",\"number\":\"\"", NULL, 400 }, { "\"name\":\"a\",\"number\":1.5", NULL, 400 },
        { "\"name\":\"a\",\"id\":\"00112233-4455-4677-8899-aabbccddeeff\"", NULL, 202 }, { "\"name\":\"a\",\"id\":\"x\"", NULL, 400 },
        { "\"name\":\"a\",\"mode\":\"ro\"", NULL, 202 }, { "\"name\":\"a\",\"mode\":\"r\"", NULL, 400 }, { "\"name\":\"a\",\"mode\":\"rw ro\"", NULL, 400 },
        { "\"name\":\"a\",\"pairs\":{\"a\":\"b\"}", NULL, 202 }, { "\"name\":\"a\",\"pairs\":{\"a\":1}", NULL, 400 }, { "\"name\":\"a\",\"pairs\":{\"\":\"b\"}", NULL, 400 },
        { "\"name\":\"a\",\"other\":1", "3.6", 202 }, { "\"name\":\"a\",\"other\":1", "3.7", 400 }, { "\"name\":\"a\",\"late\":1", "3.4", 202 },
        { "\"name\":\"a\",\"late\":1", "3.5", 400 },
    };
    struct bed b;

    open_bed(&b, ks);
    expect(&b, b.admin, NULL, "PUT", "/v3/os-quota-class-sets/default", "{\"quota_class_set\":{\"things\":-1}}", 200);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        expect(&b, b.demo, cases[i].version, "POST", "/v3/things", arena_printf(&ks->arena, "{\"thing\":{%s}}", cases[i].fields), cases[i].status);
    expect(&b, b.demo, NULL, "POST", "/v3/things", "{\"thing\":{\"name\":\"a\"},\"hints\":{}}", 202);
    expect(&b, b.demo, NULL, "POST", "/v3/things", "{\"thing\":{\"name\":\"a\"},\"more\":{}}", 400);
    expect(&b, b.demo, NULL, "POST", "/v3/things", "{\"thing\":[]}", 400);
    expect(&b, b.demo, NULL, "POST", "/v3/things", "[]", 400);
    expect(&b, b.demo, NULL, "POST", "/v3/things", "{", 400);
    expect(&b, b.demo, NULL, "POST", "/v3/things", "", 400);
    char *large = arena_alloc(&ks->arena, REST_BODY_MAX + 2);
    memset(large, ' ', REST_BODY_MAX + 1);
    expect(&b, b.demo, NULL, "POST", "/v3/things", large, 413);
    close_bed(&b);
}

/* The names in a list, put together; the answer's links in '*ret_next'. */
static const char *names(struct bed *b, const char *token, const char *version, const char *query, const char **ret_next)
{
    struct ks_answer a = ask(b, token, version, "GET", arena_printf(&b->ks->arena, "/v3/things%s", query), NULL);
    const char      *all = "";
    json_t          *thing;
    size_t           i;

    if (a.status != 200)
        fail_msg("%s: %s", query, a.text);
    json_array_foreach (ks_at(a.json, "things"), i, thing)
        all = arena_printf(&b->ks->arena, "%s%s", all, json_string_value(json_object_get(thing, "name")));
    if (ret_next)
        *ret_next = ks_at(a.json, "things_links.0.href") ? arena_str(&b->ks->arena, slice_str(ks_text(a.json, "things_links.0.href"))) : NULL;
    json_decref(a.json);
    return all;
}

static void lists__filter_sort_and_page(struct ks *ks)
{
    struct bed  b;
    const char *next;

    open_bed(&b, ks);
    for (const char *c = "cabed"; *c; c++)
        make(&b, b.demo, arena_printf(&ks->arena, "%c", *c));
    make(&b, b.admin, "z");
    assert_string_equal(names(&b, b.demo, NULL, "?sort=name:asc", &next), "abcde");
    assert_null(next);
    assert_string_equal(names(&b, b.demo, NULL, "?sort_key=name&sort_dir=desc", NULL), "edcba");
    assert_string_equal(names(&b, b.demo, NULL, "?sort=name:asc&limit=2", &next), "ab");
    assert_non_null(next);
    const char *seen = "ab";
    while (next) {
        const char *query = strstr(next, "/things?") + strlen("/things");
        seen = arena_printf(&ks->arena, "%s%s", seen, names(&b, b.demo, NULL, query, &next));
    }
    assert_string_equal(seen, "abcde");
    assert_string_equal(names(&b, b.demo, NULL, "?sort=name:asc&limit=2&offset=1", NULL), "bc");
    assert_string_equal(names(&b, b.demo, NULL, "?limit=0", &next), "");
    assert_null(next);
    assert_string_equal(names(&b, b.demo, NULL, "?name=c", NULL), "c");
    assert_string_equal(names(&b, b.demo, NULL, "?name=c&ready=false", NULL), "");
    assert_string_equal(names(&b, b.demo, "3.2", "?name~=c", NULL), "c");
    assert_int_equal(strlen(names(&b, b.demo, NULL, "?name~=c", NULL)), 5);
    assert_string_equal(names(&b, b.demo, NULL, "?all_tenants=1&sort=name:asc", NULL), "abcde");
    assert_string_equal(names(&b, b.admin, NULL, "?all_tenants=1&sort=name:asc", NULL), "abcdez");
    assert_string_equal(names(&b, b.admin, NULL, "?own=1", NULL), "z");
    assert_string_equal(names(&b, b.admin, NULL, "?nothing=1", NULL), "");
    assert_int_equal(strlen(names(&b, b.demo, "3.3", "?text=x", NULL)), 5);   /* Not his to filter by: ignored, and */
    expect(&b, b.demo, "3.4", "GET", "/v3/things?text=x", NULL, 400);          /* later an error. */
    expect(&b, b.demo, NULL, "GET", "/v3/things?limit=-1", NULL, 400);
    expect(&b, b.demo, NULL, "GET", "/v3/things?limit=x", NULL, 400);
    expect(&b, b.demo, NULL, "GET", "/v3/things?sort=ready", NULL, 400);
    expect(&b, b.demo, NULL, "GET", "/v3/things?sort=name:up", NULL, 400);
    expect(&b, b.demo, NULL, "GET", "/v3/things?marker=nothing", NULL, 404);
    struct ks_answer a = ask(&b, b.demo, "3.6", "GET", "/v3/things?limit=1&with_count=true", NULL);
    assert_int_equal(json_integer_value(ks_at(a.json, "count")), 5);
    json_decref(a.json);
    close_bed(&b);
}

/* Who has his turn at a gate, and has something done that passes the same gate, does not wait for himself. */
static void turns__are_also_for_whom_one_asks(struct ks *ks)
{
    struct bed b;

    open_bed(&b, ks);
    twice = meddle = 0;
    int64_t from = env_now(ks->env);
    expect(&b, b.demo, NULL, "POST", "/v3/twice", "{\"thing\":{\"name\":\"a\"}}", 202);
    assert_true(env_now(ks->env) - from < REST_TURN_MS / 2 * NS_PER_MS);
    assert_int_equal(twice, 2);
    close_bed(&b);
}

static void quotas__hold_against_others(struct ks *ks)
{
    struct bed  b;
    const char *quota;

    open_bed(&b, ks);
    quota = arena_printf(&ks->arena, "/v3/os-quota-sets/%s", b.demo_project);
    expect(&b, b.admin, NULL, "PUT", quota, "{\"quota_set\":{\"things\":2,\"letters\":\"5\"}}", 200);
    expect(&b, b.admin, NULL, "PUT", quota, "{\"quota_set\":{\"nothing\":2}}", 400);
    expect(&b, b.admin, NULL, "PUT", quota, "{\"quota_set\":{\"things\":-2}}", 400);
    expect(&b, b.demo, NULL, "PUT", quota, "{\"quota_set\":{\"things\":20}}", 403);
    runs = 0;
    meddle = 2;
    make(&b, b.demo, "abc");
    assert_int_equal(runs, 3);   /* Judged again, as often as somebody else was faster. */
    struct ks_answer a = ask(&b, b.demo, NULL, "POST", "/v3/things", "{\"thing\":{\"name\":\"abc\"}}");
    assert_int_equal(a.status, 413);
    assert_int_equal(json_integer_value(ks_at(a.json, "overLimit.code")), 413);
    json_decref(a.json);
    make(&b, b.demo, "ab");
    expect(&b, b.demo, NULL, "POST", "/v3/things", "{\"thing\":{\"name\":\"a\"}}", 413);
    a = ask(&b, b.demo, NULL, "GET", arena_printf(&ks->arena, "%s?usage=True", quota), NULL);
    assert_int_equal(json_integer_value(ks_at(a.json, "quota_set.letters.in_use")), 5);
    assert_int_equal(json_integer_value(ks_at(a.json, "quota_set.things.limit")), 2);
    json_decref(a.json);
    expect(&b, b.admin, NULL, "PUT", quota, "{\"quota_set\":{\"things\":1}}", 400);
    expect(&b, b.admin, NULL, "DELETE", quota, NULL, 200);
    make(&b, b.demo, "abc");
    meddle = TXN_TRIES_MAX;
    expect(&b, b.demo, NULL, "POST", "/v3/things", "{\"thing\":{\"name\":\"a\"}}", 503);
    meddle = 0;
    close_bed(&b);
}

static void dict__as_python_writes_it(void **state)
{
    static const struct { const char *text; int count; } cases[] = {
        { "{}", 0 }, { "{'a': 'b'}", 1 }, { "{\"a\":\"b\", 'c' : u'd'}", 2 }, { "{'a\\'b': 'c'}", 1 }, { " {'a':'b'} ", 1 },
        { "", -1 }, { "{", -1 }, { "{'a'}", -1 }, { "{'a':'b',}", -1 }, { "{'a':'b'} x", -1 }, { "{'a':1}", -1 }, { "{'a", -1 },
        { "{'a\\", -1 }, { "{'a':'b','c':'d','e':'f'}", -1 },
    };
    struct arena arena;

    (void)state;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct http_query pairs[2];
        uint32_t          count;
        bool              good = rest_dict_parse(&arena, slice_str(cases[i].text), pairs, 2, &count);
        assert_int_equal(good ? (int)count : -1, cases[i].count);
    }
    arena_done(&arena);
}

static void inside__another_service_asks(struct ks *ks)
{
    const char        *id = "11111111-2222-4333-8444-555555555555";
    struct error       err = { 0 };
    struct bed         b;
    struct rest_inside ask = { .id = id };

    open_bed(&b, ks);
    ask.project = b.demo_project;
    ask.body = json_pack("{s:s}", "name", "made inside");
    meddle = 1;
    runs = 0;
    assert_int_equal(rest_inside(&b.rest, &ask, thing_create, &err), 0);
    assert_int_equal(runs, 2);   /* As for a client, it is judged again. */
    const struct mirror_record *record = mirror_get(&b.rest.mirror, THING, id);
    assert_non_null(record);
    assert_string_equal(MIRROR_MESSAGE(record, Rs__IdentityProject)->domain_id, b.demo_project);
    ask.param = "nothing";
    assert_int_equal(rest_inside(&b.rest, &ask, thing_delete, &err), -ENOENT);
    assert_string_equal(err.text, "Thing nothing could not be found.");
    ask.param = id;
    assert_int_equal(rest_inside(&b.rest, &ask, thing_delete, &err), 0);
    json_decref((json_t *)(uintptr_t)ask.body);
    close_bed(&b);
}

static void inside__failures_need_no_connection(struct ks *ks)
{
    struct error err = { 0 };
    struct bed   b;

    open_bed(&b, ks);
    expect(&b, b.demo, NULL, "POST", "/v3/ask/store", NULL, 503);
    expect(&b, b.demo, NULL, "POST", "/v3/ask/disabled", NULL, 503);
    expect(&b, b.demo, NULL, "POST", "/v3/ask/bodiless", NULL, 400);
    assert_int_equal(rest_inside(&b.rest, &(struct rest_inside) { .param = "disabled" }, break_down, &err), -E_UNAVAILABLE);
    assert_string_equal(err.text, "The service is disabled.");
    close_bed(&b);
}

static int pass_gate(struct rest_call *call)
{
    rest_gate(call, call->param[0]);
    return 0;
}

static void pass(struct bed *b, const char *name)
{
    struct error err = { 0 };

    assert_int_equal(rest_inside(&b->rest, &(struct rest_inside) { .project = b->demo_project, .param = name }, pass_gate, &err), 0);
}

static uint32_t count_gates(const struct bed *b)
{
    uint32_t count = 0;

    for (const struct mirror_record *r = b->rest.mirror.first[REST_GATE]; r; r = r->after)
        count++;
    return count;
}

static void gates__of_deleted_resources_go_after_an_hour(struct ks *ks)
{
    const char        *alive = "11111111-2222-4333-8444-555555555555", *recent = "11111111-2222-4333-8444-666666666666";
    struct rest_inside ask = { .id = alive, .body = json_pack("{s:s}", "name", "alive") };
    struct error       err = { 0 };
    struct bed         b;

    open_bed(&b, ks);
    ask.project = b.demo_project;
    assert_int_equal(rest_inside(&b.rest, &ask, thing_create, &err), 0);
    pass(&b, alive);
    pass(&b, ".marker");
    for (int i = 0; i < 10; i++) {
        pass(&b, arena_printf(&ks->arena, "11111111-2222-4333-8444-%012d", i));
        pass(&b, arena_printf(&ks->arena, "%032d", i));   /* A deleted project or user. */
    }
    for (int hour = 0; hour < 2; hour++) {
        assert_int_equal(count_gates(&b), 23 + hour);
        b.rest.sweep.marked_at -= 3600 * NS_PER_S;
        for (int i = 0; i < 4; i++)
            pass(&b, hour == 0 ? recent : ".marker");
    }
    assert_int_equal(count_gates(&b), 4);
    assert_non_null(mirror_get(&b.rest.mirror, REST_GATE, alive));
    assert_non_null(mirror_get(&b.rest.mirror, REST_GATE, recent));
    assert_non_null(mirror_get(&b.rest.mirror, REST_GATE, b.demo_project));
    json_decref((json_t *)(uintptr_t)ask.body);
    close_bed(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KS_TEST(inside__another_service_asks),
        KS_TEST(inside__failures_need_no_connection),
        KS_TEST(gates__of_deleted_resources_go_after_an_hour),
        KS_TEST(versions__are_negotiated),
        KS_TEST(access__token_project_and_role),
        KS_TEST(paths__and_actions),
        KS_TEST(bodies__are_checked_by_their_table),
        KS_TEST(lists__filter_sort_and_page),
        KS_TEST(turns__are_also_for_whom_one_asks), KS_TEST(quotas__hold_against_others),
        cmocka_unit_test(dict__as_python_writes_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
