/* compute/server/api/console_api.c - what a server's host is asked for: its console, its numbers; and the password in its guest. */
#include "compute/server/server.h"

enum { DIAGNOSTICS_STANDARD = 48 };   /* The microversion from which diagnostics have one format. */

/* Asks the server's host. The call fails with 404, 409 or 503; else '*ret_answer' is the caller's. */
WAITS static int ask_host(struct rest_call *call, Rs__NovaAsk *question, json_t **ret_answer)
{
    const struct mirror_record *record = server_find(call);
    const Rs__NovaServer       *s = record ? rest_copy(call, record) : NULL;   /* The host is waited for. */
    struct error                err = { 0 };

    if (s == NULL)
        return record ? -ENOMEM : call->status;
    int rc = s->host[0] ? nova_tell(nova_of(call), s, question, call->arena, ret_answer, &err) : -ENOENT;
    if (rc == -ENOENT)
        return rest_fail(call, 409, "Instance %s is not ready", s->id);
    if (rc == -ENOSYS)
        return rest_fail(call, 409, "QEMU guest agent is not enabled: %s", err.text);
    return rc ? rest_fail(call, 503, "%s", err.text[0] ? err.text : error_text(rc)) : 0;
}

WAITS static int output(struct rest_call *call)
{
    int64_t     lines = rest_number(call, "length", -1);
    Rs__NovaAsk question = RS__NOVA_ASK__INIT;
    json_t     *text = NULL;

    question.what = RS__NOVA_ASK__WHAT__CONSOLE;
    question.lines = lines > 0 && lines < UINT32_MAX ? (uint32_t)lines : 0;   /* None: all of them. */
    int rc = ask_host(call, &question, &text);
    if (rc == 0 && lines == 0) {
        json_decref(text);
        text = json_string("");
    }
    return rc ? rc : rest_answer_one(call, "output", text);
}

/* --- Its screen and its serial port, through the console port. --- */

WAITS static int open_console(struct rest_call *call, const char *type, const char **ret_url)
{
    const struct mirror_record *record = server_find(call);
    struct error                err = { 0 };

    if (record == NULL)
        return call->status;
    if (SERVER_OF(record)->host[0] == '\0' || rest_is_word("deleting migrating", slice_str(SERVER_OF(record)->task_state)))
        return rest_fail(call, 409, "Instance %s is not ready", call->param[0]);
    if (!rest_is_word("novnc serial", slice_str(type)))
        return rest_fail(call, 400, "Unavailable console type %.50s.", type);
    int rc = nova_console_url(nova_of(call), call->param[0], type, &call->who, rest_host_url(call), call->arena, ret_url, &err);
    if (rc)
        return rest_fail(call, rc == -ENOENT ? 409 : 503, "%s", err.text[0] ? err.text : error_text(rc));
    return 0;
}

/* os-getVNCConsole and the like, up to 2.5. */
WAITS static int old_console(struct rest_call *call)
{
    const char *type = rest_text(call, "type"), *url;
    return open_console(call, type, &url) ? call->status : rest_answer_one(call, "console", json_pack("{s:s, s:s}", "type", type, "url", url));
}

WAITS static int console(struct rest_call *call)
{
    const char *type = rest_text(call, "type"), *protocol = rest_text(call, "protocol"), *url;

    if (strcmp(protocol, strcmp(type, "serial") == 0 ? "serial" : "vnc") != 0)
        return rest_fail(call, 400, "Unavailable console type %.50s.", type);
    if (open_console(call, type, &url))
        return call->status;
    return rest_answer_one(call, "remote_console", json_pack("{s:s, s:s, s:s}", "protocol", protocol, "type", type, "url", url));
}

/* --- Numbers. --- */

WAITS static int diagnostics(struct rest_call *call)
{
    Rs__NovaAsk question = RS__NOVA_ASK__INIT;
    json_t     *numbers = NULL;

    question.what = RS__NOVA_ASK__WHAT__NUMBERS;
    question.version = call->version;
    int rc = ask_host(call, &question, &numbers);
    return rc ? rc : rest_answer(call, numbers);
}

/* The part of the diagnostics that is about the guest alone, and so may be shown to its project. */
WAITS static int counters(struct rest_call *call)
{
    Rs__NovaAsk question = RS__NOVA_ASK__INIT;
    json_t     *numbers = NULL;

    question.what = RS__NOVA_ASK__WHAT__NUMBERS;
    question.version = DIAGNOSTICS_STANDARD;
    int rc = ask_host(call, &question, &numbers);
    if (rc)
        return rc;
    json_t *shown = json_pack("{s:O?, s:O?, s:O?}", "cpu_details", json_object_get(numbers, "cpu_details"), "disk_details",
                              json_object_get(numbers, "disk_details"), "nic_details", json_object_get(numbers, "nic_details"));
    json_decref(numbers);
    return rest_answer_one(call, "counters", shown);
}

/* Guests see one NUMA node: there is nothing to tell. */
static int topology(struct rest_call *call)
{
    return server_find(call) ? rest_answer(call, json_pack("{s:[], s:n}", "nodes", "pagesize_kb")) : call->status;
}

/* --- Passwords. --- */

WAITS static int set_password(struct rest_call *call)
{
    const char        *password = json_string_value(json_object_get(call->body, "adminPass"));
    Rs__NovaAsk        question = RS__NOVA_ASK__INIT;
    json_t            *nothing = NULL;
    struct server_edit edit;

    if (password == NULL)
        return rest_fail(call, 400, "Invalid input for field/attribute adminPass. It is not of type 'string'");
    if (server_begin(call, ACT_PASSWORD, &edit))
        return call->status;
    question.what = RS__NOVA_ASK__WHAT__PASSWORD;
    question.password = (char *)(uintptr_t)password;
    int rc = ask_host(call, &question, &nothing);
    json_decref(nothing);
    return rc;
}

/* What the guest has sent: encrypted for the owner of its key. */
static int get_password(struct rest_call *call)
{
    const struct mirror_record *record = server_find(call);
    return record ? rest_answer_one(call, "password", json_string(SERVER_OF(record)->password)) : call->status;
}

static int forget_password(struct rest_call *call)
{
    struct server_edit edit = { .record = server_find(call) };

    edit.server = edit.record ? rest_copy(call, edit.record) : NULL;
    if (edit.server == NULL)
        return call->status;
    edit.server->password = "";
    return server_put(call, &edit);
}

/* --- Routes. --- */

#define BODY(name, ...)                                                                            \
    static const struct rest_field  name##_fields[] = { __VA_ARGS__ };                             \
    static const struct rest_object name = { REST_TABLE(name##_fields) }

BODY(output_body, { .name = "length", REST_NUMBER, REST_NULL, -1, INT32_MAX });
BODY(old_body, { .name = "type", REST_TEXT, REST_REQUIRED });
BODY(console_body, { .name = "protocol", REST_TEXT, REST_REQUIRED, .words = "vnc spice rdp serial mks" },
     { .name = "type", REST_TEXT, REST_REQUIRED, .words = "novnc xvpvnc spice-html5 rdp-html5 serial webmks" });
BODY(password_body, { .name = "adminPass", REST_ANY, REST_REQUIRED });

#define ACTION "POST", "/servers/{id}/action"
#define P "os_compute_api:"
static const struct rest_route routes[] = {
    { P "os-console-output", ACTION, POLICY_MEMBER, output, 200, "os-getConsoleOutput", &output_body, 0, 0 },
    { P "os-remote-consoles", ACTION, POLICY_MEMBER, old_console, 200, "os-getVNCConsole", &old_body, 0, 5 },
    { P "os-remote-consoles", ACTION, POLICY_MEMBER, old_console, 200, "os-getSerialConsole", &old_body, 0, 5 },
    { P "os-remote-consoles", ACTION, POLICY_MEMBER, old_console, 200, "os-getSPICEConsole", &old_body, 0, 5 },
    { P "os-remote-consoles", ACTION, POLICY_MEMBER, old_console, 200, "os-getRDPConsole", &old_body, 0, 5 },
    { P "os-remote-consoles", "POST", "/servers/{id}/remote-consoles", POLICY_MEMBER, console, 200, "remote_console", &console_body, 6, 0 },
    { P "os-server-diagnostics", "GET", "/servers/{id}/diagnostics", POLICY_ADMIN, diagnostics, .status = 200 },
    { P "os-server-counters", "GET", "/servers/{id}/counters", POLICY_READER, counters, .status = 200 },
    { P "compute:server:topology:index", "GET", "/servers/{id}/topology", POLICY_READER, topology, .since = 78 },
    { P "os-admin-password", ACTION, POLICY_MEMBER, set_password, 202, "changePassword", &password_body, 0, 0 },
    { P "os-server-password:show", "GET", "/servers/{id}/os-server-password", POLICY_MEMBER, get_password, .status = 200 },
    { P "os-server-password:clear", "DELETE", "/servers/{id}/os-server-password", POLICY_MEMBER, forget_password, .status = 204 },
};
const struct rest_routes nova_console_routes = { routes, REST_COUNT(routes) };
