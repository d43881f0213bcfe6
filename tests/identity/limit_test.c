/* tests/identity/limit_test.c - unified limits: for all projects, for one, and what a service is told. */
#include <string.h>

#include "base/log.h"
#include "identity/resource.h"
#include "tests/lib/keystone.h"
#include "tests/lib/test.h"

#define PATH(...) arena_printf(&f->arena, __VA_ARGS__)
#define ADMIN(method, path, body) ks_status(f, f->token, method, path, body)
#define COUNT(project) identity_limit(f->identity, "glance", project, "image_count_total")

/* The body that registers one for images; with 'more' members. */
WAITS static const char *registered(struct ks *f, const char *resource, const char *more)
{
    return PATH("{\"registered_limits\":[{\"service_id\":\"%s\",\"resource_name\":\"%s\"%s}]}", ks_id(f, "services", "glance"), resource, more);
}

WAITS static const char *limit(struct ks *f, const char *project, const char *more)
{
    return PATH("{\"limits\":[{\"project_id\":\"%s\",\"service_id\":\"%s\",\"resource_name\":\"image_count_total\"%s}]}", project,
                ks_id(f, "services", "glance"), more);
}

/* The id of the one that was made. */
WAITS static const char *make(struct ks *f, const char *collection, const char *body)
{
    struct ks_answer a = ks_as(f, f->token, "POST", PATH("/v3/%s", collection), body);

    assert_int_equal(a.status, 201);
    const char *id = PATH("%s", ks_text(a.json, PATH("%s.0.id", collection)));
    json_decref(a.json);
    return id;
}

static void limit__of_a_project_goes_before_that_of_all(struct ks *f)
{
    const char *demo = ks_id(f, "projects", "demo"), *admin = ks_id(f, "projects", "admin");

    assert_int_equal(COUNT(demo), -1);
    assert_int_equal(ADMIN("POST", "/v3/limits", limit(f, demo, ",\"resource_limit\":3")), 403);   /* Of nothing that is registered. */
    const char *all = PATH("/v3/registered_limits/%s", make(f, "registered_limits", registered(f, "image_count_total", ",\"default_limit\":7")));
    assert_int_equal(COUNT(demo), 7);
    const char *own = PATH("/v3/limits/%s", make(f, "limits", limit(f, demo, ",\"resource_limit\":3")));
    assert_int_equal(COUNT(demo), 3);
    assert_int_equal(COUNT(admin), 7);
    assert_int_equal(ADMIN("PATCH", own, "{\"limit\":{\"resource_limit\":-1}}"), 200);
    assert_int_equal(ADMIN("PATCH", all, "{\"registered_limit\":{\"default_limit\":8,\"description\":\"images\"}}"), 200);
    assert_int_equal(COUNT(demo), -1);
    assert_int_equal(COUNT(admin), 8);
    assert_int_equal(ADMIN("DELETE", all, NULL), 403);   /* A project has its own. */
    assert_int_equal(ADMIN("DELETE", own, NULL), 204);
    assert_int_equal(COUNT(demo), 8);
    assert_int_equal(ADMIN("DELETE", all, NULL), 204);
    assert_int_equal(ADMIN("GET", all, NULL), 404);
    assert_int_equal(COUNT(demo), -1);
}

static void limit__goes_with_its_project_and_service(struct ks *f)
{
    struct ks_answer a = ks_as(f, f->token, "POST", "/v3/projects", "{\"project\":{\"name\":\"short\"}}");
    const char      *project = PATH("%s", ks_text(a.json, "project.id"));

    json_decref(a.json);
    const char *all = make(f, "registered_limits", registered(f, "image_count_total", ",\"default_limit\":7,\"region_id\":\"RegionOne\""));
    const char *own = make(f, "limits", limit(f, project, ",\"resource_limit\":3,\"region_id\":\"RegionOne\""));
    assert_int_equal(COUNT(project), 3);
    assert_int_equal(ADMIN("DELETE", PATH("/v3/projects/%s", project), NULL), 204);
    assert_int_equal(ADMIN("GET", PATH("/v3/limits/%s", own), NULL), 404);
    assert_int_equal(ADMIN("DELETE", PATH("/v3/registered_limits/%s", all), NULL), 204);

    /* Services of others ask for what they like, where they like. */
    a = ks_as(f, f->token, "POST", "/v3/services", "{\"service\":{\"name\":\"dns\",\"type\":\"dns\"}}");
    const char *service = PATH("%s", ks_text(a.json, "service.id"));
    json_decref(a.json);
    assert_int_equal(ADMIN("PUT", "/v3/regions/north", "{\"region\":{}}"), 201);
    all = make(f, "registered_limits", PATH("{\"registered_limits\":[{\"service_id\":\"%s\",\"region_id\":\"north\",\"resource_name\":\"zones\","
                                            "\"default_limit\":1}]}", service));
    assert_int_equal(ADMIN("DELETE", "/v3/regions/north", NULL), 403);
    assert_int_equal(ADMIN("DELETE", PATH("/v3/services/%s", service), NULL), 204);
    assert_int_equal(ADMIN("GET", PATH("/v3/registered_limits/%s", all), NULL), 404);
    assert_int_equal(ADMIN("DELETE", "/v3/regions/north", NULL), 204);
}

static void limit__refuses_what_nobody_asks_for(struct ks *f)
{
    const char *const bad[] = {
        "{}", "{\"registered_limits\":[]}", "{\"registered_limits\":[3]}", "{\"registered_limits\":{}}",
        registered(f, "image_count_total", ""), registered(f, "image_count_total", ",\"default_limit\":-2"),
        registered(f, "image_count_total", ",\"default_limit\":2147483648"), registered(f, "image_count_total", ",\"default_limit\":\"7\""),
        registered(f, "image_count", ",\"default_limit\":7"), registered(f, "", ",\"default_limit\":7"),
        registered(f, "image_count_total", ",\"default_limit\":7,\"region_id\":\"nowhere\""),
        PATH("{\"registered_limits\":[{\"service_id\":\"%s\",\"resource_name\":\"ports\",\"default_limit\":7}]}", ks_id(f, "services", "neutron")),
        "{\"registered_limits\":[{\"service_id\":\"none\",\"resource_name\":\"servers\",\"default_limit\":7}]}",
    };

    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_int_equal(ADMIN("POST", "/v3/registered_limits", bad[i]), 400);
    const char *good = registered(f, "image_count_total", ",\"default_limit\":7"), *all = make(f, "registered_limits", good);
    assert_int_equal(ADMIN("POST", "/v3/registered_limits", good), 409);
    assert_int_equal(ADMIN("PATCH", PATH("/v3/registered_limits/%s", all), "{\"registered_limit\":{\"resource_name\":\"image_size_total\"}}"), 400);
    assert_int_equal(ADMIN("POST", "/v3/limits", limit(f, "none", ",\"resource_limit\":3")), 404);
    assert_int_equal(ADMIN("POST", "/v3/limits", limit(f, ks_id(f, "projects", "demo"), ",\"resource_limit\":3,\"domain_id\":\"default\"")), 400);
    assert_int_equal(ADMIN("DELETE", PATH("/v3/registered_limits/%s", all), NULL), 204);
}

/* All or none; up to RESOURCE_MANY_MAX. */
static void limit__many_are_made_at_once(struct ks *f)
{
    static const char *const names[] = { "image_count_total", "image_size_total", "image_stage_total", "image_count_total" };
    const char              *service = ks_id(f, "services", "glance"), *list = "";

    for (int i = 0; i < 4; i++) {
        list = PATH("%s%s{\"service_id\":\"%s\",\"resource_name\":\"%s\",\"default_limit\":1}", list, i ? "," : "", service, names[i]);
        if (i == 2)
            assert_int_equal(ADMIN("POST", "/v3/registered_limits", PATH("{\"registered_limits\":[%s]}", list)), 201);
    }
    struct ks_answer a = ks_as(f, f->token, "GET", PATH("/v3/registered_limits?service_id=%s", service), NULL);
    const json_t    *all = ks_at(a.json, "registered_limits"), *one;
    size_t           i;
    assert_int_equal(json_array_size(all), 3);
    json_array_foreach (all, i, one)
        assert_int_equal(ADMIN("DELETE", PATH("/v3/registered_limits/%s", ks_text(one, "id")), NULL), 204);
    json_decref(a.json);
    assert_int_equal(ADMIN("POST", "/v3/registered_limits", PATH("{\"registered_limits\":[%s]}", list)), 409);   /* One is there twice. */
    assert_int_equal(COUNT("x"), -1);

    /* Of another one's service any name will do. */
    a = ks_as(f, f->token, "POST", "/v3/services", "{\"service\":{\"name\":\"dns\",\"type\":\"dns\"}}");
    service = PATH("%s", ks_text(a.json, "service.id"));
    json_decref(a.json);
    char *many = arena_alloc(&f->arena, 200 * (RESOURCE_MANY_MAX + 1)), *end = many;
    list = many;
    for (int k = 0; k <= RESOURCE_MANY_MAX; k++) {
        end += sprintf(end, "%s{\"service_id\":\"%s\",\"resource_name\":\"r%d\",\"default_limit\":1}", k ? "," : "", service, k);
        if (k == RESOURCE_MANY_MAX - 1)
            assert_int_equal(ADMIN("POST", "/v3/registered_limits", PATH("{\"registered_limits\":[%s]}", list)), 201);
    }
    assert_int_equal(ADMIN("POST", "/v3/registered_limits", PATH("{\"registered_limits\":[%s]}", list)), 400);
    assert_int_equal(ADMIN("DELETE", PATH("/v3/services/%s", service), NULL), 204);
}

static void limit__is_seen_by_its_project(struct ks *f)
{
    const char *demo = ks_id(f, "projects", "demo"), *admin = ks_id(f, "projects", "admin");
    const char *token = ks_token(f, "demo", f->demo_password, KS_PROJECT("demo"));
    const char *all = make(f, "registered_limits", registered(f, "image_count_total", ",\"default_limit\":7"));
    const char *own = make(f, "limits", limit(f, demo, ",\"resource_limit\":3")), *other = make(f, "limits", limit(f, admin, ",\"resource_limit\":4"));

    struct ks_answer a = ks_as(f, token, "GET", "/v3/limits", NULL);
    assert_int_equal(json_array_size(ks_at(a.json, "limits")), 1);
    assert_string_equal(ks_text(a.json, "limits.0.id"), own);
    json_decref(a.json);
    assert_int_equal(ks_status(f, token, "GET", PATH("/v3/limits/%s", own), NULL), 200);
    assert_int_equal(ks_status(f, token, "GET", PATH("/v3/limits/%s", other), NULL), 403);
    assert_int_equal(ks_status(f, token, "GET", PATH("/v3/registered_limits/%s", all), NULL), 200);
    assert_int_equal(ks_status(f, token, "GET", "/v3/limits/model", NULL), 200);
    assert_int_equal(ks_status(f, token, "PATCH", PATH("/v3/limits/%s", own), "{\"limit\":{\"resource_limit\":9}}"), 403);
    assert_int_equal(ks_status(f, token, "POST", "/v3/limits", limit(f, demo, ",\"resource_limit\":9")), 403);
    assert_int_equal(ADMIN("DELETE", PATH("/v3/limits/%s", own), NULL), 204);
    assert_int_equal(ADMIN("DELETE", PATH("/v3/limits/%s", other), NULL), 204);
    assert_int_equal(ADMIN("DELETE", PATH("/v3/registered_limits/%s", all), NULL), 204);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KS_TEST(limit__of_a_project_goes_before_that_of_all),
        KS_TEST(limit__goes_with_its_project_and_service),
        KS_TEST(limit__refuses_what_nobody_asks_for),
        KS_TEST(limit__many_are_made_at_once),
        KS_TEST(limit__is_seen_by_its_project),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
