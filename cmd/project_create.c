/* `ringstack project create`: a project with its quotas and members, as the user of the OS_* variables.
 *
 * The quotas come before the members, so that nobody works without them. A failure takes back all earlier steps. */
#include "cmd/project_create.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/random.h>

#include "base/arena.h"
#include "base/base64.h"
#include "base/http/http.h"
#include "base/json.h"
#include "base/text.h"
#include "base/typed.h"
#include "cmd/api_client.h"
#include "cmd/client.h"

enum { PASSWORD_BYTES = 18, GIB_SHIFT = 30 };
enum service { COMPUTE, VOLUME, NETWORK, BALANCER, SHARE, OBJECTS, IMAGE, IDENTITY };

static const struct {
    const char *type, *version;
    const char *path, *member; /* Of a project's quotas. */
} services[] = {
    [COMPUTE] = {"compute", "", "/os-quota-sets", "quota_set"},
    [VOLUME] = {"volumev3", "", "/os-quota-sets", "quota_set"},
    [NETWORK] = {"network", "/v2.0", "/quotas", "quota"},
    [BALANCER] = {"load-balancer", "/v2", "/lbaas/quotas", "quota"},
    [SHARE] = {"sharev2", "", "/quota-sets", "quota_set"},
    [OBJECTS] = {.type = "object-store", .version = ""},
    [IMAGE] = {.type = "identity", .version = "/v3"}, /* Glance's quotas are Keystone's limits. */
    [IDENTITY] = {.type = "identity", .version = "/v3"},
};

/* The options are those of `openstack quota set`, where that has them. */
static const struct {
    const char *option;
    enum service service;
    const char *name, *help;
} quotas[] = {
    {"instances", COMPUTE, "instances", "quota: servers"},
    {"cores", COMPUTE, "cores", "quota: CPUs"},
    {"ram", COMPUTE, "ram", "quota: memory, in MiB"},
    {"key-pairs", COMPUTE, "key_pairs", "quota: key pairs of each user"},
    {"server-groups", COMPUTE, "server_groups", "quota: server groups"},
    {"volumes", VOLUME, "volumes", "quota: volumes"},
    {"snapshots", VOLUME, "snapshots", "quota: snapshots"},
    {"gigabytes", VOLUME, "gigabytes", "quota: volumes and snapshots, in GiB"},
    {"backups", VOLUME, "backups", "quota: volume backups"},
    {"backup-gigabytes", VOLUME, "backup_gigabytes", "quota: volume backups, in GiB"},
    {"shares", SHARE, "shares", "quota: shares"},
    {"share-gigabytes", SHARE, "gigabytes", "quota: shares, in GiB"},
    {"share-snapshots", SHARE, "snapshots", "quota: snapshots of shares"},
    {"share-snapshot-gigabytes", SHARE, "snapshot_gigabytes", "quota: snapshots of shares, in GiB"},
    {"share-networks", SHARE, "share_networks", "quota: share networks"},
    {"networks", NETWORK, "network", "quota: networks"},
    {"subnets", NETWORK, "subnet", "quota: subnets"},
    {"ports", NETWORK, "port", "quota: ports"},
    {"routers", NETWORK, "router", "quota: routers"},
    {"floating-ips", NETWORK, "floatingip", "quota: floating IPs"},
    {"secgroups", NETWORK, "security_group", "quota: security groups"},
    {"secgroup-rules", NETWORK, "security_group_rule", "quota: security group rules"},
    {"load-balancers", BALANCER, "load_balancer", "quota: load balancers"},
    {"listeners", BALANCER, "listener", "quota: listeners"},
    {"pools", BALANCER, "pool", "quota: pools"},
    {"pool-members", BALANCER, "member", "quota: members of pools"},
    {"object-gigabytes", OBJECTS, "gib", "quota: objects, in GiB"},
    {"images", IMAGE, "image_count_total", "quota: images"},
    {"image-megabytes", IMAGE, "image_size_total", "quota: images, in MiB"},
};
enum { QUOTAS = sizeof quotas / sizeof quotas[0] };

struct team {
    const char *name, *description, *domain, *role;
    const char *users, *groups, *new_users; /* Names, separated by commas. */
    const char *quota[QUOTAS];

    struct api_client *api;
    struct arena arena;
    struct error err;
    const char *domain_id, *role_id, *id;
    json_t *limits;    /* An array by service, of objects. */
    json_t *members;   /* Paths such as "users/ID". */
    json_t *passwords; /* By the name of a new user. */
    json_t *undo;      /* Requests, the last first: service, method, path, header, and what each undoes. */
};

/* --- Requests. --- */

static const char *copy_of(struct team *t, const json_t *object, const char *member)
{
    return arena_str(&t->arena, slice_str(json_text_of(object, member)));
}

/* Takes the request's body. NULL: it failed. */
static json_t *send_to(struct team *t, enum service service, struct api_request request)
{
    json_t *answer = NULL;

    if (api_client_select(t->api, services[service].type, services[service].version, &t->err) == 0) {
        if (service == OBJECTS)
            api_client_ascend(t->api);
        answer = api_client_call(t->api, &request, &t->err);
    }
    json_decref((json_t *)request.body);
    return answer;
}

static bool change(struct team *t, enum service service, struct api_request request)
{
    json_t *answer = send_to(t, service, request);

    json_decref(answer);
    return answer != NULL;
}

static void note_undo(struct team *t, enum service service, struct api_request request, const char *what)
{
    json_array_insert_new(
        t->undo, 0,
        json_pack("[i, s, s, s?, s]", service, request.method, request.path, request.header, what));
}

/* Signals end the command only between two steps. An ignored signal, as under nohup, would stay pending if blocked. */
static void block_signals(void)
{
    sigset_t ending;
    struct sigaction action;

    sigemptyset(&ending);
    for (const int *number = (const int[]){SIGINT, SIGTERM, SIGHUP, SIGPIPE, 0}; *number; number++)
        if (sigaction(*number, NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&ending, *number);
    pthread_sigmask(SIG_BLOCK, &ending, NULL);
}

static bool is_interrupted(struct team *t)
{
    sigset_t pending;

    sigpending(&pending);
    if (!sigismember(&pending, SIGINT) && !sigismember(&pending, SIGTERM) && !sigismember(&pending, SIGHUP))
        return false;
    error_set(&t->err, -EINTR, "interrupted");
    return true;
}

/* The first entry of one of Keystone's lists, as its member 'wanted'. "": the list is empty. NULL: it failed. */
static const char *look_up(struct team *t, const char *kind, const char *const *query, const char *wanted)
{
    const char *path = arena_printf(&t->arena, "/%ss", kind);
    json_t *answer = send_to(t, IDENTITY, (struct api_request){"GET", path, .query = query});
    const char *found =
        answer ? copy_of(t, json_array_get(json_object_get(answer, path + 1), 0), wanted) : NULL;

    json_decref(answer);
    return found;
}

static const char *find_id(struct team *t, const char *kind, const char *name, const char *domain_id)
{
    const char *id = look_up(t, kind, (const char *[]){"name", name, "domain_id", domain_id, NULL}, "id");

    if (!id || id[0])
        return id;
    if (name[0] &&
        change(t, IDENTITY, (struct api_request){"GET", arena_printf(&t->arena, "/%ss", kind), .id = name}))
        return name; /* It is an ID. */
    error_set(&t->err, -ENOENT, "there is no %s '%s'%s", kind, name,
              strcmp(kind, "user") == 0 ? "; --new-user creates one" : "");
    return NULL;
}

/* Takes 'fields'. The new ID; NULL: it failed. */
static const char *create(struct team *t, const char *kind, json_t *fields)
{
    const char *what = arena_printf(&t->arena, "The %s '%s'", kind, json_text_of(fields, "name"));
    const char *path = arena_printf(&t->arena, "/%ss", kind);
    json_t *answer =
        send_to(t, IDENTITY, (struct api_request){"POST", path, .body = json_pack("{s:o}", kind, fields)});
    const char *id = answer ? copy_of(t, json_object_get(answer, kind), "id") : NULL;

    json_decref(answer);
    if (id)
        note_undo(
            t, IDENTITY,
            (struct api_request){.method = "DELETE", .path = arena_printf(&t->arena, "%s/%s", path, id)},
            what);
    return id;
}

/* --- Steps. --- */

/* The next name of a list; NULL at its end. */
static char *next_name(struct team *t, struct slice *list)
{
    struct slice name = SLICE_NONE;

    while (list->size && !name.size)
        name = slice_trim(slice_cut(list, ','));
    return name.size ? arena_str(&t->arena, name) : NULL;
}

static bool find_members(struct team *t, const char *kind, const char *names)
{
    struct slice list = slice_str(names);

    for (char *name; (name = next_name(t, &list));) {
        char *slash = strchr(name, '/');

        if (slash)
            *slash = '\0';
        const char *domain_id = slash ? find_id(t, "domain", name, NULL) : t->domain_id;
        const char *id = domain_id ? find_id(t, kind, slash ? slash + 1 : name, domain_id) : NULL;
        if (!id)
            return false;
        json_array_append_new(t->members, json_sprintf("%ss/%s", kind, id));
    }
    return true;
}

static bool set_image_limit(struct team *t, const char *name, json_t *limit)
{
    const char *service = look_up(t, "service", (const char *[]){"type", "image", NULL}, "id");
    const char *const query[] = {"service_id", service, "resource_name", name, NULL};
    const char *registered = service ? look_up(t, "registered_limit", query, "id") : NULL;
    const char *region = registered ? look_up(t, "registered_limit", query, "region_id") : NULL;

    if (!region)
        return false;
    if (!registered[0] &&
        !change(
            t, IDENTITY,
            (struct api_request){"POST", "/registered_limits",
                                 .body = json_pack("{s:[{s:s, s:s, s:i}]}", "registered_limits", "service_id",
                                                   service, "resource_name", name, "default_limit", -1)}))
        return false;
    json_t *body =
        json_pack("{s:[{s:s, s:s, s:s*, s:s, s:O}]}", "limits", "service_id", service, "resource_name", name,
                  "region_id", region[0] ? region : NULL, "project_id", t->id, "resource_limit", limit);
    return change(t, IDENTITY,
                  (struct api_request){"POST", "/limits", .body = body}); /* It goes with the project. */
}

static bool set_object_limit(struct team *t, json_int_t gib)
{
    const char *account = arena_printf(&t->arena, "/AUTH_%s", t->id);

    if (gib < 0)
        return true;
    const char *header = arena_printf(&t->arena, "X-Account-Meta-Quota-Bytes: %lld", gib << GIB_SHIFT);
    if (!change(t, OBJECTS, (struct api_request){"POST", account, .header = header}))
        return false;
    note_undo(t, OBJECTS,
              (struct api_request){"POST", account, .header = "X-Remove-Account-Meta-Quota-Bytes: yes"},
              "A quota");
    return true;
}

static bool set_limits(struct team *t, enum service service, json_t *limits)
{
    const char *name;
    json_t *limit;

    if (service == OBJECTS)
        return set_object_limit(t, json_number_of(limits, "gib"));
    if (service == IMAGE) {
        json_object_foreach(limits, name, limit) {
            if (!set_image_limit(t, name, limit))
                return false;
        }
        return true;
    }
    const char *path = arena_printf(&t->arena, "%s/%s", services[service].path, t->id);
    if (!change(
            t, service,
            (struct api_request){"PUT", path, .body = json_pack("{s:O}", services[service].member, limits)}))
        return false;
    note_undo(t, service, (struct api_request){.method = "DELETE", .path = path}, "A quota");
    return true;
}

static bool create_user(struct team *t, const char *name)
{
    uint8_t bytes[PASSWORD_BYTES];
    char password[2 * PASSWORD_BYTES];

    if (getentropy(bytes, sizeof bytes) != 0)
        return !error_set(&t->err, -errno, "no random bytes for a password");
    base64url_encode(password, bytes, sizeof bytes);
    password[0] = 'P'; /* An option parser would take a leading dash. */
    const char *id = create(t, "user",
                            json_pack("{s:s, s:s, s:s, s:s}", "name", name, "password", password, "domain_id",
                                      t->domain_id, "default_project_id", t->id));
    if (!id)
        return false;
    json_object_set_new(t->passwords, name, json_string(password));
    json_array_append_new(t->members, json_sprintf("users/%s", id));
    return true;
}

static bool build(struct team *t)
{
    struct slice new_users = slice_str(t->new_users);

    t->domain_id = find_id(t, "domain", t->domain, NULL);
    t->role_id = t->domain_id ? find_id(t, "role", t->role, NULL) : NULL;
    if (!t->role_id || !find_members(t, "user", t->users) || !find_members(t, "group", t->groups))
        return false;
    t->id = create(t, "project",
                   json_pack("{s:s, s:s, s:s*}", "name", t->name, "domain_id", t->domain_id, "description",
                             t->description));
    if (!t->id)
        return false;
    for (enum service service = 0; service < IDENTITY; service++) {
        json_t *limits = json_array_get(t->limits, service);

        if (json_object_size(limits) && !set_limits(t, service, limits))
            return false;
    }
    for (const char *name; (name = next_name(t, &new_users));)
        if (is_interrupted(t) || (!json_object_get(t->passwords, name) && !create_user(t, name)))
            return false;
    for (size_t i = 0; i < json_array_size(t->members); i++) {
        const char *path = arena_printf(&t->arena, "/projects/%s/%s/roles/%s", t->id,
                                        json_string_value(json_array_get(t->members, i)), t->role_id);
        if (!change(t, IDENTITY, (struct api_request){.method = "PUT", .path = path}))
            return false;
    }
    return !is_interrupted(t);
}

static void take_back(struct team *t)
{
    bool whole = true;

    for (size_t i = 0; i < json_array_size(t->undo); i++) {
        const json_t *step = json_array_get(t->undo, i);
        struct api_request request = {json_string_value(json_array_get(step, 1)),
                                      json_string_value(json_array_get(step, 2)),
                                      .header = json_string_value(json_array_get(step, 3))};

        if (change(t, (enum service)json_integer_value(json_array_get(step, 0)), request))
            continue;
        print_plain(stderr, json_string_value(json_array_get(step, 4)));
        fprintf(stderr, " is left: %s\n", t->err.text);
        whole = false;
    }
    if (!whole)
        fprintf(stderr, "Before you try again, run 'openstack user delete' and 'ringstack project remove' "
                        "for what is left.\n");
    else if (t->id)
        fprintf(stderr, "The project was deleted again, with its quotas and new users.\n");
}

/* --- The command. --- */

/* A list as it was pasted, with commas as its only separator. NULL stays. */
static const char *tidy_list(struct team *t, const char *typed)
{
    char *list = typed ? arena_str(&t->arena, slice_str(typed)) : NULL;

    if (!list)
        return typed;
    typed_blanks(list);
    for (char *at = list; (at = strpbrk(at, ";\t\r\n"));)
        *at = ',';
    return list;
}

static int read_names(struct team *t, const struct cli_command *command)
{
    const char *const texts[] = {t->name, t->description, t->users, t->groups, t->new_users};

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (!http_valid_utf8(slice_str(texts[i])))
            return cli_usage(command, "a name or the description is not UTF-8");
    if (t->new_users && strchr(t->new_users, '/'))
        return cli_usage(
            command, "--new-user takes names without a slash; new users belong to the project's --domain");
    t->users = tidy_list(t, t->users);
    t->groups = tidy_list(t, t->groups);
    t->new_users = tidy_list(t, t->new_users);
    return 0;
}

static int read_limits(struct team *t, const struct cli_command *command)
{
    for (enum service service = 0; service < IDENTITY; service++)
        json_array_append_new(t->limits, json_object());
    for (size_t i = 0; i < QUOTAS; i++) {
        const char *text = t->quota[i];
        uint64_t number = 0;

        if (!text)
            continue;
        bool unlimited = strcmp(text, "-1") == 0 || strcasecmp(text, "none") == 0;
        if (!unlimited && (!slice_u64(slice_str(text), &number) || number > INT32_MAX))
            return cli_usage(command, "--%s takes a whole number up to %d, or 'none' for no limit",
                             quotas[i].option, INT32_MAX);
        json_object_set_new(json_array_get(t->limits, quotas[i].service), quotas[i].name,
                            json_integer(unlimited ? -1 : (json_int_t)number));
    }
    return 0;
}

static void print_team(const struct team *t, bool json)
{
    const char *name;
    json_t *password;

    if (json) {
        json_t *answer = json_pack("{s:s, s:O}", "id", t->id, "passwords", t->passwords);
        print_json(answer);
        json_decref(answer);
        return;
    }
    printf("Created the project %s.\n", t->id);
    if (json_object_size(t->passwords))
        printf("The passwords of its new users are shown only now:\n");
    json_object_foreach(t->passwords, name, password) {
        printf("  %s  ", json_string_value(password));
        print_plain(stdout, name);
        putchar('\n');
    }
}

static int run(struct team *t, const struct cli_command *command, bool json)
{
    int status = read_limits(t, command);

    if (status == 0)
        status = read_names(t, command);
    if (status)
        return status;
    t->api = api_client_open("identity", "/v3", &t->err);
    block_signals();
    if (t->api && build(t)) {
        print_team(t, json);
        if (fflush(stdout) == 0 && !ferror(stdout))
            return 0;
        error_set(&t->err, -EIO, "the result cannot be printed");
    }
    status = cli_failed(command, &t->err);
    take_back(t);
    return status;
}

int run_project_create(int argc, char **argv)
{
    struct team t = {.domain = "Default", .role = "member"};
    bool json = false;
    const struct cli_option own[] = {
        {"user", CLI_COMMAS, "NAME", "an existing user who becomes a member: NAME or DOMAIN/NAME", &t.users,
         0, 0},
        {"group", CLI_COMMAS, "NAME", "an existing group that becomes a member", &t.groups, 0, 0},
        {"new-user", CLI_COMMAS, "NAME", "create this member, and print a password", &t.new_users, 0, 0},
        {"role", CLI_STRING, "NAME", "the role of the members (default: member)", &t.role, 0, 0},
        {"description", CLI_STRING, "TEXT", "the project's description", &t.description, 0, 0},
        {"domain", CLI_STRING, "NAME", "the domain of the project (default: Default)", &t.domain, 0, 0},
        {"json", CLI_BOOL, NULL, "print JSON", &json, 0, 0},
    };
    enum { OWN = sizeof own / sizeof own[0] };
    struct cli_option options[OWN + QUOTAS + 1] = {CLI_END};
    const struct cli_command command = {"ringstack project create",
                                        "Create a project with its members and quotas. A quota that is not "
                                        "given has the cloud's default, and "
                                        "'none' means no limit. Load an admin's openrc first.",
                                        "NAME",
                                        1,
                                        1,
                                        options};

    memcpy(options, own, sizeof own);
    for (size_t i = 0; i < QUOTAS; i++)
        options[OWN + i] =
            (struct cli_option){quotas[i].option, CLI_STRING, "N", quotas[i].help, &t.quota[i], 0, 0};
    int status = cli_parse(&command, argc, argv, NULL);
    if (status >= 0)
        return status;
    t.name = argv[1];
    t.limits = json_array();
    t.members = json_array();
    t.passwords = json_object();
    t.undo = json_array();
    arena_init(&t.arena, ARENA_LIMIT_DEFAULT);
    status = run(&t, &command, json);
    arena_done(&t.arena);
    json_decref(t.limits);
    json_decref(t.members);
    json_decref(t.passwords);
    json_decref(t.undo);
    api_client_free(t.api);
    return status;
}
