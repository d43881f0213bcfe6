/* admin/backup/recover/disaster_import.c - see disaster.h: replaces the records of a running cluster.
 *
 * Services keep records in memory and act on them, so none may see a part of the change. While HOLD_KEY exists, proxies
 * and compute hosts restart, and wait before their services. The proxy that the key names then writes the records. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/json.h"
#include "base/log.h"
#include "admin/backup/recover/disaster.h"
#include "admin/node_ask.h"
#include "admin/backup/protect/protection_private.h"
#include "admin/proxy_call.h"
#include "cluster/control_keys.h"
#include "cluster/ring_file.h"
#include "control/pages.h"

#define HOLD_KEY "ring-import" /* Every member may read the keys that begin with "ring". */

enum { LOOK_MS = 500, ASK_MS = 5000, BATCH_OPS = 100, BATCH_BYTES = 256 * 1024 };

struct disaster_hold {
    bool wanted;  /* HOLD_KEY exists. */
    bool held;    /* This process has not started its services, and waits. */
    bool imports; /* HOLD_KEY names this node. */
    bool watching;
    struct error obstacle;
};

bool disaster_is_importing(const struct cloud *cloud)
{
    return cloud->services->hold && (cloud->services->hold->wanted || cloud->services->hold->held);
}

const char *disaster_import_obstacle(const struct cloud *cloud)
{
    return cloud->services->hold->obstacle.text;
}

static void file_path(const struct cloud *cloud, char ret[ENV_PATH_MAX])
{
    snprintf(ret, ENV_PATH_MAX, "%.*s/" DISASTER_FILE, (int)(ENV_PATH_MAX - sizeof "/" DISASTER_FILE),
             cloud->plan->data);
}

bool disaster_lacks_records(const struct cloud *cloud)
{
    char path[ENV_PATH_MAX];

    file_path(cloud, path);
    return cloud->services->hold->held && cloud->services->hold->imports && access(path, F_OK) != 0;
}

/* --- The other nodes. --- */

/* A node of 0.5 requires "upgraded" of all nodes before a recovery with --as-of. */
int disaster_call_held(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    (void)request, (void)err;
    *ret_answer = json_pack("{s:b, s:b, s:b}", "upgraded", true, "held",
                            (cloud->services->hold && cloud->services->hold->held) ||
                                !(cloud->plan->proxy || cloud->plan->compute),
                            "ready", cloud->ready);
    return 0;
}

/* 'state' is "held" or "ready". */
WAITS static int require_of_all(struct cloud *cloud, const char *state, struct error *err)
{
    int rc = 0;

    for (uint32_t i = 0; rc == 0 && i < cloud->plan->node_count; i++) {
        json_int_t node = cloud->plan->nodes[i].id;
        json_t *request = json_pack("{s:I}", "node", node), *answer = NULL;

        if (cluster_is_member(cloud->plan, (uint32_t)node)) {
            rc = node_ask(cloud, node, "held", ASK_MS, request, &answer, err);
            if (rc == 0 && !json_is_true(json_object_get(answer, state)))
                rc = error_set(err, -E_UNAVAILABLE, "node %lld is not %s yet", node,
                               strcmp(state, "held") == 0 ? "stopped" : state);
        }
        json_decref(request);
        json_decref(answer);
    }
    return rc;
}

/* --- Writing. --- */

WAITS static int delete_records(struct cloud *cloud)
{
    struct arena arena;
    struct control_pages pages = {.control = cloud->control, .limit = BATCH_OPS, .arena = &arena};
    int rc = 0;

    arena_init(&arena, PROTECTION_ARENA);
    while (rc == 0 && control_next_page(&pages, &rc)) {
        struct control_op ops[BATCH_OPS];
        uint32_t deletes = 0;

        for (uint32_t i = 0; i < pages.count; i++)
            if (!control_key_is(pages.entries[i].key, KEY_OF_LAYOUT))
                ops[deletes++] = (struct control_op){.kind = CONTROL_DELETE, .key = pages.entries[i].key};
        if (deletes)
            rc = control_txn(cloud->control, NULL, 0, ops, deletes, NULL, NULL);
    }
    arena_done(&arena);
    return rc;
}

WAITS static int put_records(struct cloud *cloud, const struct keyset *records)
{
    struct control_op ops[BATCH_OPS];
    uint32_t count = 0;
    size_t bytes = 0;

    KEYSET_EACH(e, records, "") {
        if (control_key_is(e->key, KEY_OF_LAYOUT))
            continue;
        if (count == BATCH_OPS || (count && bytes + e->key.size + e->value.size > BATCH_BYTES)) {
            int rc = control_txn(cloud->control, NULL, 0, ops, count, NULL, NULL);
            if (rc)
                return rc;
            count = 0;
            bytes = 0;
        }
        ops[count++] = (struct control_op){.kind = CONTROL_PUT, .key = e->key, .value = e->value};
        bytes += e->key.size + e->value.size;
    }
    return count ? control_txn(cloud->control, NULL, 0, ops, count, NULL, NULL) : 0;
}

WAITS static int load_file(const struct cloud *cloud, struct keyset *ret, struct error *err)
{
    char path[ENV_PATH_MAX];
    uint8_t *bytes = NULL;
    size_t size = 0;

    file_path(cloud, path);
    int rc = ring_file_read(path, &bytes, &size, err);
    if (rc == 0)
        rc = keyset_load(ret, slice_of(bytes, size), err);
    free(bytes);
    return rc;
}

WAITS static int replace_records(struct cloud *cloud, struct error *err)
{
    struct keyset records = {0};
    int rc = require_of_all(cloud, "held", err);

    if (rc || (rc = load_file(cloud, &records, err)) != 0)
        return rc;
    rc = delete_records(cloud);
    if (rc == 0)
        rc = put_records(cloud, &records);
    if (rc == 0)
        rc = control_delete(cloud->control, SLICE(HOLD_KEY), NULL);
    if (rc == 0)
        log_info("recovery.imported", "records=%u", records.count);
    keyset_done(&records);
    return rc ? error_set(err, rc, "the control store: %s", error_text(rc)) : 0;
}

/* --- Holding. --- */

WAITS static void restart_when_ready(void *arg)
{
    const struct cloud *cloud = arg;

    while (cloud->services->hold->wanted && !cloud->stopping) {
        if (cloud->ready && !cloud->services->restarting)
            raise(SIGUSR2);
        if (task_sleep(LOOK_MS * NS_PER_MS) != 0)
            break;
    }
    cloud->services->hold->watching = false;
}

static void forget_hold(struct cloud *cloud)
{
    cloud->services->hold->wanted = false;
}

static void apply_hold(struct cloud *cloud, const struct control_entry *entry, bool deleted)
{
    (void)entry;
    cloud->services->hold->wanted = !deleted;
    if (cloud->services->hold->wanted && !cloud->services->hold->watching)
        cloud->services->hold->watching =
            env_spawn(cloud->env, "recovery.restart", restart_when_ready, cloud) == 0;
}

/* -EAGAIN: the node has to wait. */
WAITS static int hold_step(struct cloud *cloud, struct arena *arena)
{
    struct control_entry entry;
    uint64_t importer = 0;
    int rc = control_get(cloud->control, SLICE(HOLD_KEY), arena, &entry);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    if (!cloud->services->hold->held)
        log_info("cloud.waiting", "for=recovery why=\"the records of a lost cloud are being imported\"");
    cloud->services->hold->held = true;
    cloud->services->hold->imports = slice_u64(entry.value, &importer) && importer == cloud->plan->node_id;
    if (cloud->services->hold->imports && replace_records(cloud, &cloud->services->hold->obstacle) == 0)
        return 0;
    return -EAGAIN;
}

int disaster_hold(struct cloud *cloud, struct error *err)
{
    char path[ENV_PATH_MAX];
    struct arena arena;
    int rc;

    if (!cloud->plan->proxy && !cloud->plan->compute)
        return 0;
    cloud->services->hold = cloud_alloc(cloud, sizeof *cloud->services->hold);
    if (cloud->services->hold == NULL)
        return error_set(err, -ENOMEM, "no memory");
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while ((rc = hold_step(cloud, &arena)) == -EAGAIN && (rc = task_sleep(LOOK_MS * NS_PER_MS)) == 0)
        arena_reset(&arena);
    arena_done(&arena);
    if (rc)
        return error_set(err, rc, "control store: %s", error_text(rc));
    cloud->services->hold->held = false;
    cloud->services->hold->obstacle = (struct error){0};
    file_path(cloud, path);
    (void)unlink(path); /* It has the keys in the clear. */
    return cloud_follow((struct following){cloud, HOLD_KEY, forget_hold, apply_hold})
               ? error_set(err, -ENOMEM, "no memory")
               : 0;
}

/* --- Beginning. --- */

static void add_project(void *ids, const struct identity_project *project)
{
    json_array_append_new(ids, json_string(project->id));
}

WAITS static int require_no_buckets(struct cloud *cloud, struct arena *arena, struct error *err)
{
    struct protection *pr = cloud->services->protection;
    const struct row_range range = {.limit = 1};
    json_t *projects = json_array();
    int rc = 0;

    identity_each_project(cloud->services->identity, add_project, projects);
    for (size_t i = 0; rc == 0 && i < 2 * json_array_size(projects); i++) {
        struct slice account =
            protection_account(arena, json_string_value(json_array_get(projects, i / 2)), i % 2);
        struct container_item *items;
        uint32_t count = 0;
        bool more;

        rc = account_list(cloud->services->objects, account, &range, protection_deadline(pr), arena, &items,
                          &count, &more, err);
        if (rc == 0 && count)
            rc = error_set(err, -E_CONFLICT, "this cloud has buckets; a recovery needs a new, empty cluster");
    }
    json_decref(projects);
    return rc;
}

WAITS static int require_empty(struct cloud *cloud, struct arena *arena, struct error *err)
{
    uint32_t first_users = identity_user_id(cloud->services->identity, "demo") ? 2 : 1;
    const struct {
        const char *from, *to, *what;
        uint32_t allowed;
    } kinds[] = {{"nova/server/", "nova/server0", "servers", 0},
                 {"cinder/volume/", "cinder/volume0", "volumes", 0},
                 {"cinder/backup/", "cinder/backup0", "volume backups", 0},
                 {"glance/image/", "glance/image0", "images", 0},
                 {"barbican/secret/", "barbican/secret0", "secrets", 0},
                 {"identity/user/", "identity/user0", "users of its own", first_users}};

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        struct control_entry *entries;
        uint64_t revision;
        uint32_t count = 0;
        bool more;
        int rc = control_range(cloud->control, slice_str(kinds[i].from), slice_str(kinds[i].to),
                               kinds[i].allowed + 1, arena, &entries, &count, &more, &revision);

        if (rc)
            return error_set(err, rc, "the control store: %s", error_text(rc));
        if (count > kinds[i].allowed)
            return error_set(err, -E_CONFLICT, "this cloud has %s; a recovery needs a new, empty cluster",
                             kinds[i].what);
    }
    return require_no_buckets(cloud, arena, err);
}

int disaster_call_import(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct keyset records = {0};
    struct arena arena;
    char node[16];
    int rc = proxy_call_begin(cloud, err);

    (void)request, (void)ret_answer;
    if (rc)
        return rc;
    arena_init(&arena, PROTECTION_ARENA);
    rc = require_empty(cloud, &arena, err);
    arena_done(&arena);
    if (rc == 0)
        rc = require_of_all(cloud, "ready", err);
    if (rc == 0)
        rc = load_file(cloud, &records, err);
    keyset_done(&records);
    if (rc)
        return rc;
    snprintf(node, sizeof node, "%u", cloud->plan->node_id);
    const struct control_compare missing = {.kind = CONTROL_IF_MISSING, .key = SLICE(HOLD_KEY)};
    const struct control_op put = {.kind = CONTROL_PUT, .key = missing.key, .value = slice_str(node)};
    rc = control_txn(cloud->control, &missing, 1, &put, 1, NULL, NULL);
    if (rc && rc != -E_CONDITION)
        return error_set(err, rc, "the control store: %s", error_text(rc));
    apply_hold(cloud, NULL, false);
    return 0;
}
