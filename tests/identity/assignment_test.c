/* tests/identity/assignment_test.c - who has which role where: groups, inheritance, implied roles, the system; projects in
 * projects; tags, options and what clients keep beside them. */
#include <string.h>

#include "base/log.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

/* Creates a thing and returns its id. */
WAITS static const char *make(struct ks *f, const char *member, const char *fields)
{
    struct ks_answer a = ks_as(f, f->token, "POST", arena_printf(&f->arena, "/v3/%ss", member),
                               arena_printf(&f->arena, "{\"%s\":{%s}}", member, fields));

    assert_int_equal(a.status, 201);
    const char *id = arena_str(&f->arena, slice_str(ks_text(a.json, arena_printf(&f->arena, "%s.id", member))));
    json_decref(a.json);
    return id;
}

#define PATH(...) arena_printf(&f->arena, __VA_ARGS__)
#define STATUS(method, ...) ks_status(f, f->token, method, PATH(__VA_ARGS__), NULL)

/* The status of a login as "u" with a scope, and the names of the roles: "a,b". */
WAITS static int roles_at(struct ks *f, const char *scope, char *out, size_t capacity)
{
    struct ks_answer a = ks_login(f, "u", "pw", scope);
    const json_t    *role;
    size_t           i, n = 0;

    out[0] = '\0';
    json_array_foreach (ks_at(a.json, "token.roles"), i, role)
        n += (size_t)snprintf(out + n, capacity - n, "%s%s", i ? "," : "", json_string_value(json_object_get(role, "name")));
    json_decref(a.json);
    return a.status;
}

WAITS static size_t assignments(struct ks *f, const char *query)
{
    struct ks_answer a = ks_as(f, f->token, "GET", PATH("/v3/role_assignments?%s", query), NULL);

    assert_int_equal(a.status, 200);
    size_t count = json_array_size(ks_at(a.json, "role_assignments"));
    json_decref(a.json);
    return count;
}

static void group__gives_its_roles_to_members(struct ks *f)
{
    char        roles[256];
    const char *user = make(f, "user", "\"name\":\"u\",\"password\":\"pw\""), *group = make(f, "group", "\"name\":\"g\"");
    const char *project = make(f, "project", "\"name\":\"p\""), *member = ks_id(f, "roles", "member");

    assert_int_equal(STATUS("PUT", "/v3/projects/%s/groups/%s/roles/%s", project, group, member), 204);
    assert_int_equal(roles_at(f, KS_PROJECT("p"), roles, sizeof roles), 401);
    assert_int_equal(STATUS("HEAD", "/v3/groups/%s/users/%s", group, user), 404);
    assert_int_equal(STATUS("DELETE", "/v3/groups/%s/users/%s", group, user), 404);
    assert_int_equal(STATUS("PUT", "/v3/groups/%s/users/%s", group, user), 204);
    assert_int_equal(STATUS("HEAD", "/v3/groups/%s/users/%s", group, user), 204);
    assert_int_equal(roles_at(f, KS_PROJECT("p"), roles, sizeof roles), 201);
    assert_string_equal(roles, "member,reader");
    assert_int_equal(assignments(f, PATH("group.id=%s", group)), 1);
    assert_int_equal(assignments(f, PATH("user.id=%s", user)), 0);
    assert_int_equal(assignments(f, PATH("effective&include_names&user.id=%s", user)), 2);
    assert_int_equal(STATUS("GET", "/v3/role_assignments?effective&group.id=%s", group), 400);

    const char *token = ks_token(f, "u", "pw", KS_PROJECT("p"));
    assert_int_equal(ks_status(f, token, "GET", PATH("/v3/users/%s/groups", user), NULL), 200);
    assert_int_equal(ks_status(f, token, "GET", "/v3/groups", NULL), 403);
    assert_int_equal(STATUS("DELETE", "/v3/groups/%s", group), 204);
    assert_int_equal(ks_status(f, token, "GET", "/v3/auth/catalog", NULL), 401);
    assert_null(f->identity->model.first[MODEL_MEMBER]);
    assert_int_equal(STATUS("GET", "/v3/groups/%s", group), 404);
}

static void inherited__counts_beneath_and_not_there(struct ks *f)
{
    char        roles[256];
    const char *user = make(f, "user", "\"name\":\"u\",\"password\":\"pw\""), *reader = ks_id(f, "roles", "reader");
    const char *top = make(f, "project", "\"name\":\"top\"");
    const char *leaf = make(f, "project", PATH("\"name\":\"leaf\",\"parent_id\":\"%s\"", top));
    const char *grant = PATH("/v3/OS-INHERIT/projects/%s/users/%s/roles/%s/inherited_to_projects", top, user, reader);

    assert_int_equal(ks_status(f, f->token, "HEAD", grant, NULL), 404);
    assert_int_equal(ks_status(f, f->token, "PUT", grant, NULL), 204);
    assert_int_equal(ks_status(f, f->token, "HEAD", grant, NULL), 204);
    assert_int_equal(STATUS("HEAD", "/v3/projects/%s/users/%s/roles/%s", top, user, reader), 404);
    assert_int_equal(roles_at(f, KS_PROJECT("leaf"), roles, sizeof roles), 201);
    assert_string_equal(roles, "reader");
    assert_int_equal(roles_at(f, KS_PROJECT("top"), roles, sizeof roles), 401);
    assert_int_equal(assignments(f, PATH("effective&user.id=%s", user)), 1);
    assert_int_equal(assignments(f, PATH("effective&scope.project.id=%s&user.id=%s", leaf, user)), 1);
    assert_int_equal(assignments(f, PATH("effective&scope.project.id=%s&user.id=%s", top, user)), 0);
    assert_int_equal(assignments(f, PATH("scope.OS-INHERIT:inherited_to=projects&user.id=%s", user)), 1);
    assert_int_equal(ks_status(f, f->token, "DELETE", grant, NULL), 204);
    assert_int_equal(roles_at(f, KS_PROJECT("leaf"), roles, sizeof roles), 401);

    grant = PATH("/v3/OS-INHERIT/domains/default/users/%s/roles", user);
    assert_int_equal(STATUS("PUT", "%s/%s/inherited_to_projects", grant, reader), 204);
    struct ks_answer a = ks_as(f, f->token, "GET", PATH("%s/inherited_to_projects", grant), NULL);
    assert_int_equal(json_array_size(ks_at(a.json, "roles")), 1);
    json_decref(a.json);
    assert_int_equal(roles_at(f, KS_PROJECT("top"), roles, sizeof roles), 201);
    assert_int_equal(roles_at(f, KS_PROJECT("leaf"), roles, sizeof roles), 201);
    assert_int_equal(roles_at(f, "{\"domain\":{\"id\":\"default\"}}", roles, sizeof roles), 401);
}

static void implied__roles_are_data(struct ks *f)
{
    char        roles[256];
    const char *user = make(f, "user", "\"name\":\"u\",\"password\":\"pw\""), *project = make(f, "project", "\"name\":\"p\"");
    const char *a = make(f, "role", "\"name\":\"a\""), *b = make(f, "role", "\"name\":\"b\""), *c = make(f, "role", "\"name\":\"c\"");
    const char *own = make(f, "role", "\"name\":\"a\",\"domain_id\":\"default\"");   /* The same name, in a domain. */

    assert_int_equal(STATUS("PUT", "/v3/projects/%s/users/%s/roles/%s", project, user, own), 204);
    assert_int_equal(roles_at(f, KS_PROJECT("p"), roles, sizeof roles), 401);   /* It is nothing by itself. */
    assert_int_equal(STATUS("PUT", "/v3/roles/%s/implies/%s", own, a), 201);
    assert_int_equal(STATUS("PUT", "/v3/roles/%s/implies/%s", a, b), 201);
    assert_int_equal(STATUS("PUT", "/v3/roles/%s/implies/%s", b, c), 201);
    assert_int_equal(STATUS("PUT", "/v3/roles/%s/implies/%s", c, a), 201);      /* A circle ends. */
    assert_int_equal(roles_at(f, KS_PROJECT("p"), roles, sizeof roles), 201);
    assert_string_equal(roles, "a,b,c");
    assert_int_equal(STATUS("HEAD", "/v3/roles/%s/implies/%s", a, b), 204);
    assert_int_equal(STATUS("GET", "/v3/roles/%s/implies/%s", a, c), 404);
    assert_int_equal(STATUS("DELETE", "/v3/roles/%s/implies/%s", a, b), 204);
    assert_int_equal(STATUS("DELETE", "/v3/roles/%s/implies/%s", a, b), 404);
    assert_int_equal(roles_at(f, KS_PROJECT("p"), roles, sizeof roles), 201);
    assert_string_equal(roles, "a");
    assert_int_equal(STATUS("PUT", "/v3/roles/%s/implies/%s", a, own), 403);
    assert_int_equal(STATUS("PUT", "/v3/roles/%s/implies/%s", a, ks_id(f, "roles", "admin")), 403);
    struct ks_answer all = ks_as(f, f->token, "GET", "/v3/role_inferences", NULL);
    assert_int_equal(json_array_size(ks_at(all.json, "role_inferences")), 6);   /* Three here; admin, manager and member. */
    json_decref(all.json);
    all = ks_as(f, f->token, "GET", "/v3/roles?domain_id=default", NULL);
    assert_int_equal(json_array_size(ks_at(all.json, "roles")), 1);
    json_decref(all.json);
}

static void tree__keeps_its_order(struct ks *f)
{
    const char *id[PROJECT_DEPTH_MAX], *body;

    id[0] = make(f, "project", "\"name\":\"p0\"");
    for (int i = 1; i < PROJECT_DEPTH_MAX; i++)
        id[i] = make(f, "project", PATH("\"name\":\"p%d\",\"parent_id\":\"%s\"", i, id[i - 1]));
    body = PATH("{\"project\":{\"name\":\"more\",\"parent_id\":\"%s\"}}", id[PROJECT_DEPTH_MAX - 1]);
    assert_int_equal(ks_status(f, f->token, "POST", "/v3/projects", body), 403);   /* Too deep. */
    assert_int_equal(ks_status(f, f->token, "POST", "/v3/projects", "{\"project\":{\"name\":\"x\",\"parent_id\":\"no\"}}"), 404);
    assert_int_equal(STATUS("DELETE", "/v3/projects/%s", id[1]), 403);
    assert_int_equal(ks_status(f, f->token, "PATCH", PATH("/v3/projects/%s", id[1]), "{\"project\":{\"enabled\":false}}"), 403);
    struct ks_answer a = ks_as(f, f->token, "GET", PATH("/v3/projects/%s?parents_as_ids&subtree_as_list", id[2]), NULL);
    assert_int_equal(a.status, 200);
    assert_true(json_is_null(ks_at(a.json, PATH("project.parents.%s.%s.default", id[1], id[0]))));
    assert_int_equal(json_array_size(ks_at(a.json, "project.subtree")), PROJECT_DEPTH_MAX - 3);
    json_decref(a.json);
    a = ks_as(f, f->token, "GET", PATH("/v3/projects/%s?subtree_as_ids", id[PROJECT_DEPTH_MAX - 3]), NULL);
    assert_true(json_is_null(ks_at(a.json, PATH("project.subtree.%s.%s", id[PROJECT_DEPTH_MAX - 2], id[PROJECT_DEPTH_MAX - 1]))));
    json_decref(a.json);
    a = ks_as(f, f->token, "GET", PATH("/v3/projects/%s?subtree_as_ids", id[PROJECT_DEPTH_MAX - 1]), NULL);
    assert_true(json_is_null(ks_at(a.json, "project.subtree")));
    json_decref(a.json);
    for (int i = PROJECT_DEPTH_MAX - 1; i >= 0; i--)
        assert_int_equal(STATUS("DELETE", "/v3/projects/%s", id[i]), 204);
}

static void project__acts_as_a_domain(struct ks *f)
{
    const char      *id = make(f, "project", "\"name\":\"d\",\"is_domain\":true");
    struct ks_answer a = ks_as(f, f->token, "GET", PATH("/v3/domains/%s", id), NULL);

    assert_string_equal(ks_text(a.json, "domain.name"), "d");
    json_decref(a.json);
    a = ks_as(f, f->token, "GET", PATH("/v3/projects/%s", id), NULL);
    assert_true(json_is_true(ks_at(a.json, "project.is_domain")));
    assert_true(json_is_null(ks_at(a.json, "project.domain_id")));
    json_decref(a.json);
    assert_int_equal(STATUS("DELETE", "/v3/projects/%s", id), 403);
    assert_int_equal(ks_status(f, f->token, "PATCH", PATH("/v3/projects/%s", id), "{\"project\":{\"enabled\":false}}"), 200);
    assert_int_equal(STATUS("DELETE", "/v3/projects/%s", id), 204);
    assert_int_equal(STATUS("GET", "/v3/domains/%s", id), 404);
}

static void tags__and_their_filters(struct ks *f)
{
    const char *id = make(f, "project", "\"name\":\"p\",\"tags\":[\"a\",\"b\",\"a\"]"), *tags = PATH("/v3/projects/%s/tags", id);
    static const struct { const char *query; size_t count; } cases[] = {
        { "tags=a,b", 1 }, { "tags=a,c", 0 }, { "tags-any=a,c", 1 }, { "not-tags=a,b&name=p", 0 }, { "not-tags-any=c&name=p", 1 },
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct ks_answer a = ks_as(f, f->token, "GET", PATH("/v3/projects?%s", cases[i].query), NULL);
        assert_int_equal(json_array_size(ks_at(a.json, "projects")), cases[i].count);
        json_decref(a.json);
    }
    assert_int_equal(STATUS("PUT", "%s/c", tags), 201);
    assert_int_equal(STATUS("HEAD", "%s/c", tags), 204);
    assert_int_equal(STATUS("PUT", "%s/a,b", tags), 400);
    assert_int_equal(STATUS("DELETE", "%s/c", tags), 204);
    assert_int_equal(STATUS("DELETE", "%s/c", tags), 404);
    for (int count = TAGS_MAX; count <= TAGS_MAX + 1; count++) {
        char  *body = arena_alloc(&f->arena, 4096);
        size_t n = (size_t)snprintf(body, 4096, "{\"tags\":[");
        for (int i = 0; i < count; i++)
            n += (size_t)snprintf(body + n, 4096 - n, "%s\"t%d\"", i ? "," : "", i);
        snprintf(body + n, 4096 - n, "]}");
        assert_int_equal(ks_status(f, f->token, "PUT", tags, body), count == TAGS_MAX ? 200 : 400);
    }
    assert_int_equal(ks_status(f, f->token, "DELETE", tags, NULL), 204);
    struct ks_answer a = ks_as(f, f->token, "GET", tags, NULL);
    assert_int_equal(json_array_size(ks_at(a.json, "tags")), 0);
    json_decref(a.json);
}

static void options__and_what_clients_keep(struct ks *f)
{
    const char *id = make(f, "project", "\"name\":\"p\",\"colour\":\"red\",\"options\":{\"immutable\":true}");
    const char *path = PATH("/v3/projects/%s", id);
    char       *text = arena_alloc(&f->arena, EXTRA_MAX + 1);

    assert_int_equal(ks_status(f, f->token, "PATCH", path, "{\"project\":{\"name\":\"q\"}}"), 403);
    assert_int_equal(ks_status(f, f->token, "DELETE", path, NULL), 403);
    assert_int_equal(ks_status(f, f->token, "PATCH", path, "{\"project\":{\"options\":{\"immutable\":1}}}"), 400);
    assert_int_equal(ks_status(f, f->token, "PATCH", path, "{\"project\":{\"options\":{\"unknown\":true}}}"), 400);
    assert_int_equal(ks_status(f, f->token, "PATCH", path, "{\"project\":{\"options\":{\"immutable\":null},\"size\":{\"x\":1}}}"), 200);
    struct ks_answer a = ks_as(f, f->token, "GET", path, NULL);
    assert_string_equal(ks_text(a.json, "project.colour"), "red");
    assert_int_equal(json_integer_value(ks_at(a.json, "project.size.x")), 1);
    assert_int_equal(json_object_size(ks_at(a.json, "project.options")), 0);
    json_decref(a.json);
    /* {"colour":"red","size":{"x":1},"t":"..."} to the byte. */
    size_t room = EXTRA_MAX - strlen("{\"colour\":\"red\",\"size\":{\"x\":1},\"t\":\"\"}");
    memset(text, 'x', room + 1);
    assert_int_equal(ks_status(f, f->token, "PATCH", path, PATH("{\"project\":{\"t\":\"%s\"}}", text)), 400);
    text[room] = '\0';
    assert_int_equal(ks_status(f, f->token, "PATCH", path, PATH("{\"project\":{\"t\":\"%s\"}}", text)), 200);
    /* A user's password is never among it. */
    make(f, "user", "\"name\":\"u\",\"password\":\"secret-of-u\",\"project_id\":\"x\"");
    a = ks_as(f, f->token, "GET", "/v3/users?name=u", NULL);
    assert_string_equal(ks_text(a.json, "users.0.project_id"), "x");
    assert_null(strstr(a.text, "secret-of-u"));
    json_decref(a.json);
}

static void locked__password_is_the_admins(struct ks *f)
{
    const char *id = make(f, "user", "\"name\":\"u\",\"password\":\"pw\",\"options\":{\"lock_password\":true}");
    const char *body = "{\"user\":{\"original_password\":\"pw\",\"password\":\"new\"}}";

    ks_assert_error(ks_ask(f, "POST", PATH("/v3/users/%s/password", id), NULL, body), 403, "Forbidden");
    assert_int_equal(ks_status(f, f->token, "PATCH", PATH("/v3/users/%s", id), "{\"user\":{\"options\":{\"lock_password\":null}}}"), 200);
    assert_int_equal(ks_ask(f, "POST", PATH("/v3/users/%s/password", id), NULL, body).status, 204);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KS_TEST(group__gives_its_roles_to_members),
        KS_TEST(inherited__counts_beneath_and_not_there),
        KS_TEST(implied__roles_are_data),
        KS_TEST(tree__keeps_its_order),
        KS_TEST(project__acts_as_a_domain),
        KS_TEST(tags__and_their_filters),
        KS_TEST(options__and_what_clients_keep),
        KS_TEST(locked__password_is_the_admins),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
