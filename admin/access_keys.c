/* admin/access_keys.c - enforces which records of the control store a role may read and write.
 *
 * The rules are in cluster/control_keys.c. The control role may do everything. */
#include <stdio.h>

#include "base/counter.h"
#include "base/log.h"
#include "base/record.h"
#include "cluster/cloud_private.h"
#include "admin/access_keys.h"
#include "cluster/member_text.h"
#include "cluster/control_keys.h"

COUNTER(node_keys_forbidden,
        "Reads and writes of the control store that the roles of another node do not allow.");

WAITS static bool sets_flag(const struct key_change *change);
WAITS static bool node_leaves(const struct key_change *change);
WAITS static bool names_own_node(const struct key_change *change);
WAITS static bool drive_is_own(const struct key_change *change);
WAITS static bool names_own_drive(const struct key_change *change);

static const struct {
    WAITS struct slice (*view)(
        const struct key_change *read); /* Of 'before'. Without it, viewers see no value. */
    WAITS bool (*owns)(const struct key_change *change);
} checks[KEY_CHECKS] = {
    [KEY_CHECK_FLAG] = {.owns = sets_flag},
    [KEY_CHECK_NODE_LEAVES] = {.owns = node_leaves},
    [KEY_CHECK_NODE_IN_KEY] = {.owns = names_own_node},
    [KEY_CHECK_DRIVE] = {.owns = drive_is_own},
    [KEY_CHECK_DRIVE_IN_KEY] = {.owns = names_own_drive},
    [KEY_CHECK_HOST_IN_KEY] = {.owns = host_owns_name},
    [KEY_CHECK_HOST] = {.owns = host_owns_record},
    [KEY_CHECK_LEASE] = {.owns = host_owns_lease},
    [KEY_CHECK_SERVER] = {host_sees_server, host_owns_server},
    [KEY_CHECK_SERVER_PART] = {.owns = host_owns_server_part},
    [KEY_CHECK_FIRMWARE] = {host_sees_firmware, host_owns_server_part},
    [KEY_CHECK_PROVIDER] = {.owns = host_owns_provider},
    [KEY_CHECK_CONSUMER] = {.owns = host_owns_consumer},
    [KEY_CHECK_VOLUME] = {.view = host_sees_volume},
    [KEY_CHECK_PORT] = {.owns = host_reports_port},
    [KEY_CHECK_BALANCER] = {.owns = host_carries_balancer},
    [KEY_CHECK_SHARE] = {.owns = host_serves_share},
};

/* --- Nodes and drives. --- */

bool key_only_changes(const struct key_change *change, const ProtobufCMessageDescriptor *type,
                      const char *field)
{
    ProtobufCMessage *before =
        change->before.data ? record_unpack(change->arena, type, change->before) : NULL;
    ProtobufCMessage *after = change->after.data ? record_unpack(change->arena, type, change->after) : NULL;
    ProtobufCType kind;
    void *from = after ? record_field(after, field, &kind) : NULL;

    if (!before || !from || (kind != PROTOBUF_C_TYPE_STRING && kind != PROTOBUF_C_TYPE_BOOL))
        return false;
    memcpy(record_field(before, field, NULL), from,
           kind == PROTOBUF_C_TYPE_STRING ? sizeof(char *) : sizeof(protobuf_c_boolean));
    struct slice wanted = record_pack(change->arena, after), allowed = record_pack(change->arena, before);
    return wanted.data && allowed.data && slice_equal(wanted, allowed);
}

/* Only in the form that we write: "007" must not pass for 7. */
static bool is_number(struct slice text, uint32_t number)
{
    char written[16];

    snprintf(written, sizeof written, "%u", number);
    return slice_equal(text, slice_str(written));
}

/* The key itself and none below it, with the one value that it can have. */
static bool sets_flag(const struct key_change *change)
{
    return change->id.size == 0 && slice_equal(change->after, SLICE("1"));
}

static bool names_own_node(const struct key_change *change)
{
    return is_number(change->id, change->node->id);
}

static bool node_leaves(const struct key_change *change)
{
    return names_own_node(change) && key_only_changes(change, &rs__cluster_node__descriptor, "left");
}

static bool holds_slot(const struct cloud_plan *plan, uint32_t node, uint32_t slot)
{
    for (uint32_t i = 0; i < plan->device_count; i++)
        if (!plan->devices[i].left && cloud_slot(&plan->devices[i]) == slot)
            return plan->devices[i].node == node;
    return false;
}

/* A drive that does not answer where it was may have been carried to this node. */
static bool drive_is_own(const struct key_change *change)
{
    const struct cloud *cloud = change->cloud;
    const Rs__ClusterDevice *after =
        change->after.data ? record_unpack(change->arena, &rs__cluster_device__descriptor, change->after)
                           : NULL;

    if (!after || after->id >= RING_NONE || !is_number(change->id, after->id) ||
        after->node != change->node->id)
        return false;
    if (!change->before.data)
        return (change->node->roles & NODE_STORAGE) &&
               (!after->slot || holds_slot(cloud->plan, after->node, after->slot));
    const Rs__ClusterDevice *before =
        record_unpack(change->arena, &rs__cluster_device__descriptor, change->before);
    if (!before || before->slot != after->slot || (before->left && !after->left))
        return false;
    return before->node == after->node ||
           ((change->node->roles & NODE_STORAGE) && cloud->operable &&
            !cloud->directory.device_up(cloud->directory.ctx, (uint16_t)before->id));
}

/* The key ends with the drive's id. */
static bool names_own_drive(const struct key_change *change)
{
    const uint8_t *slash = memrchr(change->id.data, '/', change->id.size);
    struct slice id = slash ? slice_from(change->id, (size_t)(slash + 1 - change->id.data)) : change->id;
    const Rs__ClusterDevice *drive =
        key_lookup(change, &rs__cluster_device__descriptor, "cluster/device/", id);

    return drive && drive->node == change->node->id;
}

const void *key_lookup(const struct key_change *change, const ProtobufCMessageDescriptor *type,
                       const char *prefix, struct slice id)
{
    const char *key = arena_printf(change->arena, "%s%.*s", prefix, SLICE_ARG(id));
    struct control_entry entry;
    int rc = key ? control_get(change->control, slice_str(key), change->arena, &entry) : -ENOMEM;

    if (rc && rc != -ENOENT)
        *change->failure = rc;
    return rc ? NULL : record_unpack(change->arena, type, entry.value);
}

/* --- The guard. --- */

struct store_guard {
    struct control_guard guard;
    struct cloud *cloud;
    struct control *control;
};

static int refuse(const struct rpc_request *request, const char *verb, struct slice key, struct error *err)
{
    char roles[MEMBER_ROLES_TEXT_MAX], shown[96];

    counter_inc(node_keys_forbidden);
    member_roles_text(request->roles, roles);
    log_escape(shown, sizeof shown, key.data, key.size);
    log_warn("node.forbidden", "node=%u roles=\"%s\" %s=\"%s\"", cloud_node_of(request->from), roles, verb,
             shown);
    return error_set(err, -E_FORBIDDEN, "a node with the roles '%s' may not %s '%s'", roles, verb, shown);
}

/* Do all keys in [from, to) begin with the prefix? */
static bool covers(struct slice prefix, struct slice from, struct slice to)
{
    size_t last = prefix.size - 1;

    if (prefix.size == 0)
        return true;
    bool ends_with_it = to.size == prefix.size && memcmp(to.data, prefix.data, last) == 0 &&
                        to.data[last] == prefix.data[last] + 1;
    return slice_starts(from, prefix) && (ends_with_it || slice_starts(to, prefix));
}

static int may_read(void *ctx, const struct rpc_request *request, struct slice from, struct slice to,
                    struct error *err)
{
    (void)ctx;
    if (request->roles & NODE_CONTROL)
        return 0;
    for (const struct control_key *rule = control_keys; rule->prefix; rule++)
        if ((request->roles & (rule->readers | rule->viewers)) && covers(slice_str(rule->prefix), from, to))
            return 0;
    return refuse(request, "read", from, err);
}

static bool reads_whole(const struct control_key *rule, uint32_t roles)
{
    return roles & (NODE_CONTROL | rule->readers);
}

/* A record that the caller may not see comes without its value, so that ranges and watches keep their revisions. */
WAITS static int view(void *ctx, const struct rpc_request *request, struct slice key, struct slice *io_value,
                      struct arena *arena)
{
    const struct store_guard *g = ctx;

    if (request->roles & NODE_CONTROL)
        return 0;
    const struct control_key *rule = control_key_access(key);
    if (reads_whole(rule, request->roles))
        return 0;
    struct slice whole = *io_value;
    *io_value = SLICE("");
    if (!(request->roles & rule->viewers) || !checks[rule->check].view || whole.size == 0)
        return 0;
    int rc = 0;
    const struct key_change read = {.cloud = g->cloud,
                                    .control = g->control,
                                    .node = access_caller(g->cloud, request->from),
                                    .id = slice_from(key, strlen(rule->prefix)),
                                    .before = whole,
                                    .arena = arena,
                                    .failure = &rc};
    *io_value = checks[rule->check].view(&read);
    return rc;
}

static bool may_delete_all(struct slice prefix, uint32_t roles)
{
    for (const struct control_key *rule = control_keys; rule->prefix; rule++)
        if (rule->readers && slice_starts(slice_str(rule->prefix), prefix) && !(roles & rule->writers))
            return false;
    return roles & control_key_access(prefix)->writers;
}

/* Makes the transaction depend on the revision that was read. -E_CONDITION: it depends on another one. */
static int pin(struct guarded_txn *txn, struct slice key, uint64_t revision)
{
    for (uint32_t i = 0; i < txn->compare_count; i++) {
        const struct control_compare *c = &txn->compares[i];

        if ((c->kind != CONTROL_IF_MOD_REVISION && c->kind != CONTROL_IF_MISSING) ||
            !slice_equal(c->key, key))
            continue;
        txn->failed = i;
        return (c->kind == CONTROL_IF_MISSING ? 0 : c->revision) == revision ? 0 : -E_CONDITION;
    }
    txn->compares[txn->compare_count++] =
        (struct control_compare){.kind = CONTROL_IF_MOD_REVISION, .key = key, .revision = revision};
    return 0;
}

WAITS static int check_op(const struct store_guard *g, const struct rpc_request *request,
                          struct guarded_txn *txn, const struct control_op *op, struct arena *arena)
{
    const struct control_key *rule = control_key_access(op->key);
    struct control_entry old = {0};

    if (op->kind == CONTROL_DELETE_PREFIX)
        return may_delete_all(op->key, request->roles) ? 0 : -E_FORBIDDEN;
    if (request->roles & rule->writers)
        return 0;
    if (!(request->roles & rule->owners) || op->lease)
        return -E_FORBIDDEN;
    int rc = control_get(g->control, op->key, arena, &old);
    if (rc && rc != -ENOENT)
        return rc;
    rc = pin(txn, op->key, old.mod_revision);
    if (rc)
        return rc;
    const struct key_change change = {
        .cloud = g->cloud,
        .control = g->control,
        .node = access_caller(g->cloud, request->from),
        .txn = txn,
        .id = slice_from(op->key, strlen(rule->prefix)),
        .before = old.value,
        .after = op->kind != CONTROL_PUT ? SLICE_NONE
                 : op->value.data        ? op->value
                                         : SLICE(""),
        .arena = arena,
        .failure = &rc,
    };
    bool allowed = !memchr(op->key.data, 0, op->key.size) && checks[rule->check].owns(&change);
    return rc ? rc : allowed ? 0 : -E_FORBIDDEN;
}

WAITS static int may_write(void *ctx, const struct rpc_request *request, struct guarded_txn *txn,
                           struct arena *arena, struct error *err)
{
    const struct store_guard *g = ctx;

    if (request->roles & NODE_CONTROL)
        return 0;
    for (uint32_t i = 0; i < txn->compare_count; i++) { /* A compare tells of its key. */
        const struct control_compare *c = &txn->compares[i];
        const struct control_key *rule = control_key_access(c->key);

        if (!reads_whole(rule, request->roles) &&
            (!(request->roles & rule->viewers) || c->kind == CONTROL_IF_VALUE))
            return refuse(request, "read", c->key, err);
    }
    for (uint32_t i = 0; i < txn->op_count; i++) {
        int rc = check_op(g, request, txn, &txn->ops[i], arena);

        /* A caller that went by older records has to hear that, not that it is forbidden. */
        if (rc == -E_FORBIDDEN && control_txn(g->control, txn->compares, txn->compare_count, NULL, 0, NULL,
                                              &txn->failed) == -E_CONDITION)
            return -E_CONDITION;
        if (rc)
            return rc == -E_FORBIDDEN ? refuse(request, "write", txn->ops[i].key, err) : rc;
    }
    return 0;
}

int access_guard_store(struct cloud *cloud, struct control *control)
{
    struct store_guard *g = cloud_alloc(cloud, sizeof *g);

    if (!g)
        return -ENOMEM;
    *g = (struct store_guard){{g, may_read, view, may_write}, cloud, control};
    control_set_guard(control, &g->guard);
    return 0;
}
