/* Goal: every admin call can be reached, is authorized, and has its input checked, by each way that offers it.
 * Method: walks the table; then replays requests as released commands and proxies send them. */
#include "tests/lib/test.h"

#include <string.h>

#include "admin/api/calls.h"
#include "admin/cloud_actions.h"

static const char *const good[] = {[ADMIN_TEXT] = "\"x\"", [ADMIN_FLAG] = "true",  [ADMIN_COUNT] = "0",
                                   [ADMIN_INTEGER] = "-1", [ADMIN_NUMBER] = "1.5", [ADMIN_LIST] = "[]"};
static const char *const bad[] = {
    [ADMIN_TEXT] = "\"x\\u0000y\"", [ADMIN_FLAG] = "\"true\"", [ADMIN_COUNT] = "-1",
    [ADMIN_INTEGER] = "1.5",        [ADMIN_NUMBER] = "\"1\"",  [ADMIN_LIST] = "{}"};

static json_t *parse(const char *text)
{
    json_t *json = json_loads(text, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);

    assert_non_null(json);
    return json;
}

static const struct admin_call *find(enum admin_via via, const char *method, const char *path)
{
    return admin_find(admin_calls, via, slice_str(method), slice_str(path));
}

static bool is_offered(const struct admin_member *member, enum admin_via via)
{
    return !(member->flags & (via == ADMIN_SOCKET ? ADMIN_API_ONLY : ADMIN_SOCKET_ONLY));
}

/* Checks a request with all members, in which 'name' has this value; NULL: it is left out. A refusal must name it. */
static int check_with(const struct admin_call *call, enum admin_via via, const char *name, const char *value)
{
    json_t *request = json_object();
    struct error err = {0};

    for (const struct admin_member *m = call->members; m->name; m++)
        if (is_offered(m, via) && strcmp(m->name, name) != 0)
            json_object_set_new(request, m->name, parse(good[m->kind]));
    if (value)
        json_object_set_new(request, name, parse(value));
    int rc = admin_check(call, via, request, &err);
    if (rc)
        assert_non_null(strstr(err.text, name));
    json_decref(request);
    return rc;
}

static void table__each_path_leads_to_its_own_row(void **state)
{
    (void)state;
    for (const struct admin_call *call = admin_calls; call->method; call++) {
        assert_non_null(call->run);
        assert_true(call->path[ADMIN_SOCKET] || call->path[ADMIN_API] || call->path[ADMIN_RPC]);
        assert_null(call->members[ADMIN_MEMBERS_MAX].name);
        for (enum admin_via via = 0; via < ADMIN_VIAS; via++)
            if (call->path[via])
                assert_ptr_equal(find(via, via == ADMIN_RPC ? "" : call->method, call->path[via]), call);
    }
    assert_null(find(ADMIN_API, "POST", "/cluster/backup"));
    assert_null(find(ADMIN_RPC, "", "/cluster/token"));
    assert_int_equal(check_with(find(ADMIN_API, "POST", "/rings/change"), ADMIN_API, "force", "true"),
                     -E_SYNTAX);
    assert_int_equal(check_with(find(ADMIN_API, "POST", "/drives/replace"), ADMIN_API, "force", "true"),
                     -E_SYNTAX);
    assert_string_equal(find(ADMIN_API, "GET", "/drives/fail")->method, "POST");
}

static void table__the_rule_for_reading_changes_nothing(void **state)
{
    (void)state;
    for (const struct admin_call *call = admin_calls; call->method; call++) {
        assert_non_null(call->action);
        assert_int_equal(strcmp(call->action, ACTION_CLUSTER_STATUS) == 0, strcmp(call->method, "GET") == 0);
    }
    assert_string_equal(find(ADMIN_API, "POST", "/join-token")->action, ACTION_CLUSTER_JOIN);
    assert_string_equal(find(ADMIN_API, "POST", "/lost")->action, ACTION_CLUSTER_LOST);
}

static void table__a_call_that_is_passed_on_names_its_node(void **state)
{
    (void)state;
    for (const struct admin_call *call = admin_calls; call->method; call++) {
        const char *by = call->where == ADMIN_AT_NODE ? "node" : "device";

        assert_int_equal(call->where != ADMIN_HERE, call->path[ADMIN_RPC] != NULL);
        if (call->where != ADMIN_HERE && call->path[ADMIN_API])
            assert_int_equal(check_with(call, ADMIN_API, by, NULL), -E_SYNTAX);
    }
}

static void check_members(const struct admin_call *call, enum admin_via via)
{
    int unknown = strcmp(call->method, "GET") == 0 ? 0 : -E_SYNTAX;

    assert_int_equal(check_with(call, via, "mistyped", "1"), unknown);
    for (const struct admin_member *m = call->members; m->name; m++) {
        bool required =
            (m->flags & ADMIN_REQUIRED) || (via != ADMIN_SOCKET && (m->flags & ADMIN_API_REQUIRED));

        if (!is_offered(m, via)) {
            assert_int_equal(check_with(call, via, m->name, good[m->kind]), unknown);
            continue;
        }
        assert_int_equal(check_with(call, via, m->name, good[m->kind]), 0);
        assert_int_equal(check_with(call, via, m->name, bad[m->kind]), -E_SYNTAX);
        assert_int_equal(check_with(call, via, m->name, "null"), -E_SYNTAX);
        assert_int_equal(check_with(call, via, m->name, NULL), required ? -E_SYNTAX : 0);
    }
}

static void check__each_member_by_each_way(void **state)
{
    (void)state;
    for (const struct admin_call *call = admin_calls; call->method; call++) {
        for (enum admin_via via = 0; via < ADMIN_VIAS; via++)
            if (call->path[via])
                check_members(call, via);
    }
}

static void check__an_alias_gets_the_members_name(void **state)
{
    const struct admin_call *call = find(ADMIN_SOCKET, "POST", "/cluster/remove-drive");
    json_t *request = parse("{\"drive\": 4}"), *renamed = parse("{\"device\": 4}");
    struct error err;

    (void)state;
    assert_int_equal(admin_check(call, ADMIN_SOCKET, request, &err), 0);
    assert_true(json_equal(request, renamed));
    assert_int_equal(check_with(call, ADMIN_SOCKET, "drive", "4"), -E_SYNTAX);
    json_decref(request);
    json_decref(renamed);
}

static void check__takes_what_releases_send(void **state)
{
    /* clang-format off */
    static const struct {
        enum admin_via via;
        const char *path, *body;
    } sent[] = {
        {ADMIN_SOCKET, "/cluster/token", "{\"seconds\": 3600}"},
        {ADMIN_SOCKET, "/cluster/token", "{\"seconds\": 3600, \"roles\": \"proxy\"}"},
        {ADMIN_SOCKET, "/cluster/remove", "{}"},
        {ADMIN_SOCKET, "/cluster/remove", "{\"node\": 2}"},
        {ADMIN_SOCKET, "/cluster/roles", "{\"roles\": \"proxy\", \"check\": true, \"token\": \"00\"}"},
        {ADMIN_SOCKET, "/cluster/add-policy", "{\"name\": \"ec-4-2\"}"},
        {ADMIN_SOCKET, "/cluster/add-drive", "{\"paths\": [\"/srv/d\"], \"weight\": 100}"},
        {ADMIN_SOCKET, "/cluster/remove-drive", "{\"drive\": 4}"},
        {ADMIN_SOCKET, "/cluster/backup", "{}"},
        {ADMIN_SOCKET, "/cluster/backup", "{\"from\": \"\", \"keys_read\": false, \"after\": 0, \"until\": 0, \"records\": 0, \"kind\": 1}"},
        {ADMIN_SOCKET, "/cluster/backup-written", "{}"},
        {ADMIN_SOCKET, "/rings/change", "{\"action\": \"add\", \"devices\": [1], \"node\": 2, \"weight\": 1.5, \"ring\": \"r\"}"},
        {ADMIN_SOCKET, "/rings/grow", "{\"part_power\": 12, \"ring\": \"r\"}"},
        {ADMIN_SOCKET, "/rings/overload", "{\"overload\": 0.1, \"ring\": \"r\"}"},
        {ADMIN_SOCKET, "/rings/disperse", "{\"force\": false, \"ring\": \"r\"}"},
        {ADMIN_SOCKET, "/rings/apply", "{\"ring\": \"r\"}"},
        {ADMIN_SOCKET, "/rings/discard", "{\"ring\": \"r\"}"},
        {ADMIN_SOCKET, "/rings/pace", "{\"paused\": true, \"bytes_s\": 0, \"step\": 10, \"ring\": \"r\"}"},
        {ADMIN_SOCKET, "/rebuild/set", "{\"after_seconds\": 0, \"max_percent\": 40}"},
        {ADMIN_SOCKET, "/rebuild/maintenance", "{\"on\": true, \"node\": 2}"},
        {ADMIN_SOCKET, "/healing/set", "{\"what\": \"repair\", \"bytes_per_s\": -1, \"start\": true, \"paused\": true, \"strict_writes\": true}"},
        {ADMIN_SOCKET, "/healing/replace", "{\"what\": \"repair\", \"device\": 4}"},
        {ADMIN_SOCKET, "/healing/recover", "{\"lost\": [4]}"},
        {ADMIN_SOCKET, "/healing/lost", "{\"device\": 4, \"from\": [1, 2]}"},
        {ADMIN_RPC, "add-drive", "{\"node\": 2, \"path\": \"/srv/d\"}"},
        {ADMIN_RPC, "fail-drive", "{\"device\": 4}"},
        {ADMIN_RPC, "replace-drive", "{\"device\": 4}"},
        {ADMIN_RPC, "remove-drive", "{\"device\": 4}"},
        {ADMIN_RPC, "reload", "{\"node\": 2}"},
        {ADMIN_RPC, "traffic", "{\"step\": 5}"},
    };
    /* clang-format on */

    (void)state;
    for (size_t i = 0; i < sizeof sent / sizeof sent[0]; i++) {
        const struct admin_call *call = find(sent[i].via, "POST", sent[i].path);
        json_t *request = parse(sent[i].body);
        struct error err = {0};

        if (!call || admin_check(call, sent[i].via, request, &err) != 0)
            fail_msg("%s %s: %s", sent[i].path, sent[i].body, call ? err.text : "no such call");
        json_decref(request);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(table__each_path_leads_to_its_own_row),
        cmocka_unit_test(table__the_rule_for_reading_changes_nothing),
        cmocka_unit_test(table__a_call_that_is_passed_on_names_its_node),
        cmocka_unit_test(check__each_member_by_each_way),
        cmocka_unit_test(check__an_alias_gets_the_members_name),
        cmocka_unit_test(check__takes_what_releases_send),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
