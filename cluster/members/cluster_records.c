/* cluster/members/cluster_records.c - changes of the records of nodes, drives and join tokens; for the join service and for offline commands. */
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hex.h"
#include "base/record.h"
#include "cluster/cloud_private.h"
#include "cluster/members/census.h"
#include "cluster/members/cluster_members.h"
#include "cluster/member_text.h"
#include "control/txn.h"

static int record_error(struct error *err, int rc) { return error_set(err, rc, "control store: %s", error_text(rc)); }

WAITS static int admit(struct control *control, const struct new_member *m, uint32_t dead, struct arena *arena, struct census *ret, struct error *err)
{
    struct admission admission = { .node = m->node.id ? NULL : &m->node, .dead = dead,
                                   .drives = m->drive_count };

    return census_admit(control, &admission, arena, ret, err);
}

int members_check_room(struct control *control, const struct new_member *member, uint32_t dead, struct arena *arena, struct error *err)
{
    return admit(control, member, dead, arena, &(struct census) { 0 }, err);
}

static int put(struct arena *arena, const char *key, const ProtobufCMessage *record, struct control_compare *ret_missing, struct control_op *ret_put)
{
    struct slice name = arena_dup(arena, slice_str(key)), value = record_pack(arena, record);

    *ret_missing = (struct control_compare) { .kind = CONTROL_IF_MISSING, .key = name };
    *ret_put = (struct control_op) { .kind = CONTROL_PUT, .key = name, .value = value };
    return name.data && value.data ? 0 : -ENOMEM;
}

WAITS static int try_add(struct control *control, struct new_member *m, struct arena *arena, struct error *err)
{
    struct control_compare missing[CONTROL_TXN_COMPARES_MAX];
    struct control_op      ops[CONTROL_TXN_OPS_MAX];
    struct census          census;
    char                   key[MEMBER_KEY_MAX];
    uint32_t               n = 0, id = m->node.id;
    int                    rc = admit(control, m, 0, arena, &census, err);

    if (rc)
        return rc;
    if (id == 0 && census.there)
        return error_set(err, -E_CONFLICT, "node %u is at %.60s already; if that machine was reinstalled, join with --replace %u, or run "
                         "'ringstack cluster remove %u' first", census.there, m->node.address, census.there, census.there);
    if (id == 0 && census.namesake && !m->may_rename)
        return error_set(err, -E_CONFLICT, "node %u already has the host name %.64s; choose another --host-name", census.namesake, m->node.compute_name);
    if (id == 0) {   /* With a node of its own: else only drives come to one that is there. */
        m->node.id = census.node_next;
        snprintf(key, sizeof key, "cluster/node/%u", m->node.id);
        Rs__ClusterNode node = m->node;
        m->renamed[0] = '\0';
        if (census.namesake) {
            snprintf(m->renamed, sizeof m->renamed, "%.50s-node%u", node.compute_name, node.id);
            node.compute_name = m->renamed;
        }
        rc = put(arena, key, &node.base, &missing[n], &ops[n]);
        n++;
    }
    for (uint32_t i = 0; i < m->drive_count && rc == 0; i++, n++) {
        Rs__ClusterDevice device = RS__CLUSTER_DEVICE__INIT;
        device.id = census.device_next + i;
        device.node = m->node.id;
        device.path = (char *)(uintptr_t)m->drives[i];
        device.weight = member_drive_weight(m, i);
        device.size_bytes = m->sizes[i];
        device.drive_class = (char *)(uintptr_t)(m->classes[i] ? m->classes[i] : "");
        snprintf(key, sizeof key, "cluster/device/%u", device.id);
        rc = put(arena, key, &device.base, &missing[n], &ops[n]);
    }
    if (rc == 0)
        rc = control_txn(control, missing, n, ops, n, NULL, NULL);
    if (rc == -E_CONDITION)
        m->node.id = id;
    return rc == 0 || rc == -E_CONDITION ? rc : record_error(err, rc);
}

int members_add(struct control *control, struct new_member *member, struct error *err)
{
    struct arena arena;

    if (member->drive_count > MEMBER_DRIVES_MAX)
        return error_set(err, -E_LIMIT, "more than %d drives at once", MEMBER_DRIVES_MAX);
    arena_init(&arena, MEMBERS_ARENA);
    int rc = txn_retry_in(&arena, try_add(control, member, &arena, err));
    arena_done(&arena);
    return rc == -E_CONDITION ? error_set(err, -E_OVERLOAD, "too many nodes are joining at once; try again") : rc;
}

WAITS static int try_replace(struct cloud *cloud, const struct cloud_device *old, uint32_t from, uint64_t size, const char *drive_class,
                             struct arena *arena, struct error *err)
{
    Rs__ClusterDevice      device = RS__CLUSTER_DEVICE__INIT;
    struct control_compare missing;
    struct control_op      ops[2];
    struct census          census;
    char                   key[MEMBER_KEY_MAX], identity[MEMBER_KEY_MAX];
    struct admission       admission = { .drives = 1, .replaces_drive = true, .lowest_drive_id = from };
    int                    rc = census_admit(cloud->control, &admission, arena, &census, err);

    if (rc)
        return rc;
    device.id = census.device_next;
    device.node = old->node;
    device.path = (char *)(uintptr_t)old->path;
    device.weight = size && old->size_bytes && old->weight > 0 ? member_weight(old->weight / (double)old->size_bytes, size) : (uint32_t)old->weight;
    device.size_bytes = size;
    device.drive_class = (char *)(uintptr_t)drive_class;
    device.slot = cloud_slot(old);
    snprintf(key, sizeof key, "cluster/device/%u", device.id);
    rc = put(arena, key, &device.base, &missing, &ops[0]);
    snprintf(identity, sizeof identity, "device/%u", old->id);
    ops[1] = (struct control_op) { .kind = CONTROL_DELETE, .key = slice_str(identity) };
    if (rc == 0)
        rc = control_txn(cloud->control, &missing, 1, ops, 2, NULL, NULL);
    return rc == 0 || rc == -E_CONDITION ? rc : record_error(err, rc);
}

int members_replace(struct cloud *cloud, const struct cloud_device *old, uint32_t from, const char *drive_class, struct error *err)
{
    struct arena arena;
    uint64_t     left, size;

    if (env_space(cloud->env, old->path, &left, &size) != 0)
        size = 0;
    arena_init(&arena, MEMBERS_ARENA);
    int rc = txn_retry_in(&arena, try_replace(cloud, old, from, size, drive_class, &arena, err));
    arena_done(&arena);
    return rc == -E_CONDITION ? error_set(err, -E_OVERLOAD, "too many drive changes at once; try again") : rc;
}

/* The record with 'left' set, if nobody changed it meanwhile. */
static int mark_left(struct arena *arena, const struct control_entry *entry, const ProtobufCMessageDescriptor *type, struct control_compare *ret_same,
                     struct control_op *ret_put)
{
    ProtobufCMessage *record = record_unpack(arena, type, entry->value);

    if (!record)
        return -E_CORRUPT;
    *(protobuf_c_boolean *)record_field(record, "left", NULL) = true;
    *ret_same = (struct control_compare) { .kind = CONTROL_IF_MOD_REVISION, .key = entry->key, .revision = entry->mod_revision };
    *ret_put = (struct control_op) { .kind = CONTROL_PUT, .key = entry->key, .value = record_pack(arena, record) };
    return ret_put->value.data ? 0 : -ENOMEM;
}

WAITS static int try_remove(struct control *control, uint32_t node, struct arena *arena, struct error *err)
{
    struct control_compare same[CONTROL_TXN_COMPARES_MAX];
    struct control_op      ops[CONTROL_TXN_OPS_MAX];
    struct control_entry   entry, *devices;
    char                   key[MEMBER_KEY_MAX];
    uint32_t               count, n = 1;
    uint64_t               revision;

    snprintf(key, sizeof key, "cluster/node/%u", node);
    int rc = control_get(control, slice_str(key), arena, &entry);
    if (rc == -ENOENT)
        return error_set(err, rc, "there is no node %u", node);
    if (rc == 0)
        rc = mark_left(arena, &entry, &rs__cluster_node__descriptor, &same[0], &ops[0]);
    if (rc == 0)
        rc = control_prefix(control, SLICE("cluster/device/"), arena, &devices, &count, &revision);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        const Rs__ClusterDevice *d = record_unpack(arena, &rs__cluster_device__descriptor, devices[i].value);
        if (!d || d->node != node || d->left)
            continue;
        if (n == CONTROL_TXN_OPS_MAX) {   /* The node's own record goes last: after that it may write nothing. */
            rc = control_txn(control, same, n, ops + 1, n - 1, NULL, NULL);
            n = 1;
        }
        if (rc == 0)
            rc = mark_left(arena, &devices[i], &rs__cluster_device__descriptor, &same[n], &ops[n]);
        n++;
    }
    if (rc == 0)
        rc = control_txn(control, same, n, ops, n, NULL, NULL);
    return rc == 0 || rc == -E_CONDITION ? rc : record_error(err, rc);
}

WAITS static int try_remove_drive(struct control *control, uint32_t device, struct arena *arena, struct error *err)
{
    struct control_compare same;
    struct control_op      op;
    struct control_entry   entry;
    char                   key[MEMBER_KEY_MAX];

    snprintf(key, sizeof key, "cluster/device/%u", device);
    int rc = control_get(control, slice_str(key), arena, &entry);
    if (rc == -ENOENT)
        return error_set(err, rc, "there is no drive %u", device);
    if (rc == 0)
        rc = mark_left(arena, &entry, &rs__cluster_device__descriptor, &same, &op);
    if (rc == 0)
        rc = control_txn(control, &same, 1, &op, 1, NULL, NULL);
    return rc == 0 || rc == -E_CONDITION ? rc : record_error(err, rc);
}

int members_carry_drive(struct control *control, uint16_t device, uint32_t node, const char *path, struct error *err)
{
    struct control_compare same;
    struct control_op      op;
    struct control_entry   entry;
    struct arena           arena;
    char                   key[MEMBER_KEY_MAX];

    snprintf(key, sizeof key, "cluster/device/%u", device);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int                rc = control_get(control, slice_str(key), &arena, &entry);
    Rs__ClusterDevice *d = rc ? NULL : record_unpack(&arena, &rs__cluster_device__descriptor, entry.value);
    if (d && !d->left) {
        d->node = node;
        d->path = (char *)(uintptr_t)path;
        rc = put(&arena, key, &d->base, &same, &op);
        same = (struct control_compare) { .kind = CONTROL_IF_MOD_REVISION, .key = op.key, .revision = entry.mod_revision };
        rc = rc ? rc : control_txn(control, &same, 1, &op, 1, NULL, NULL);
    } else if (rc == 0) {
        rc = -E_GONE;
    }
    arena_done(&arena);
    return rc ? record_error(err, rc) : 0;
}

int members_node(struct control *control, uint32_t node, struct arena *arena, Rs__ClusterNode **ret_record, uint64_t *ret_revision, struct error *err)
{
    struct control_entry entry;
    char                 key[MEMBER_KEY_MAX];

    snprintf(key, sizeof key, "cluster/node/%u", node);
    int rc = control_get(control, slice_str(key), arena, &entry);
    if (rc)
        return rc == -ENOENT ? error_set(err, rc, "there is no node %u", node) : record_error(err, rc);
    if (ret_revision)
        *ret_revision = entry.mod_revision;
    *ret_record = record_unpack(arena, &rs__cluster_node__descriptor, entry.value);
    return *ret_record ? 0 : record_error(err, -E_CORRUPT);
}

int members_change_node(struct control *control, const Rs__ClusterNode *record, uint64_t revision, struct error *err)
{
    struct control_compare same;
    struct control_op      op;
    struct arena           arena;
    char                   key[MEMBER_KEY_MAX];

    snprintf(key, sizeof key, "cluster/node/%u", record->id);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = put(&arena, key, &record->base, &same, &op);
    same = (struct control_compare) { .kind = CONTROL_IF_MOD_REVISION, .key = op.key, .revision = revision };
    if (rc == 0)
        rc = control_txn(control, &same, 1, &op, 1, NULL, NULL);
    arena_done(&arena);
    return rc ? record_error(err, rc) : 0;
}

int members_drive_left(struct control *control, uint16_t device, bool *ret_left, struct error *err)
{
    struct control_entry entry;
    struct arena         arena;
    char                 key[MEMBER_KEY_MAX];

    snprintf(key, sizeof key, "cluster/device/%u", device);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int                      rc = control_get(control, slice_str(key), &arena, &entry);
    const Rs__ClusterDevice *d = rc ? NULL : record_unpack(&arena, &rs__cluster_device__descriptor, entry.value);
    *ret_left = d && d->left;
    arena_done(&arena);
    return rc && rc != -ENOENT ? record_error(err, rc) : 0;
}

/* Until nobody changes the records at the same time, and the outcome is known: a member of etcd that was just removed may not answer. */
WAITS static int again(struct control *control, uint32_t id, int (*attempt)(struct control *, uint32_t, struct arena *, struct error *), struct error *err)
{
    struct arena arena;
    int          rc = -E_CONDITION;

    arena_init(&arena, MEMBERS_ARENA);
    for (int i = 0; i < MEMBERS_TRIES && (rc == -E_CONDITION || rc == -E_UNSURE); i++) {
        arena_reset(&arena);
        rc = attempt(control, id, &arena, err);
    }
    arena_done(&arena);
    return rc == -E_CONDITION ? error_set(err, -E_OVERLOAD, "its records keep changing; try again") : rc;
}

int members_remove(struct control *control, uint32_t node, struct error *err) { return again(control, node, try_remove, err); }
int members_remove_drive(struct control *control, uint16_t device, struct error *err) { return again(control, device, try_remove_drive, err); }

WAITS static int put_record(struct control *control, const char *key, const ProtobufCMessage *record, struct error *err)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct slice value = record_pack(&arena, record);
    int          rc = value.data ? control_put(control, slice_str(key), value, NULL) : -ENOMEM;
    arena_done(&arena);
    return rc ? record_error(err, rc) : 0;
}

int members_settings(struct control *control, const Rs__ClusterSettings *settings, struct error *err)
{
    return put_record(control, MEMBER_SETTINGS, &settings->base, err);
}

/* --- Tokens. Only the hash of a secret is kept: who reads the store learns none. --- */

static void token_key(const char *secret, char key[MEMBER_KEY_MAX])
{
    uint8_t hash[SHA256_DIGEST_LENGTH];
    int     n = snprintf(key, MEMBER_KEY_MAX, JOIN_TOKEN_PREFIX);

    SHA256((const uint8_t *)secret, strlen(secret), hash);
    hex_encode(key + n, hash, sizeof hash);
}

/* Each new token takes some expired ones away, so that they do not pile up. What fails is left to the next. */
WAITS static void forget_expired_tokens(struct env *env, struct control *control)
{
    enum { AT_ONCE = 64 };
    struct control_op     ops[AT_ONCE];
    struct control_entry *entries;
    struct arena          arena;
    uint32_t              count = 0, expired = 0;
    uint64_t              revision;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = control_prefix(control, SLICE(JOIN_TOKEN_PREFIX), &arena, &entries, &count, &revision);
    for (uint32_t i = 0; rc == 0 && i < count && expired < AT_ONCE; i++) {
        const Rs__ClusterToken *token = record_unpack(&arena, &rs__cluster_token__descriptor, entries[i].value);

        if (token && token->expires_ms <= (uint64_t)(env_wall(env) / NS_PER_MS))
            ops[expired++] = (struct control_op) { .kind = CONTROL_DELETE, .key = entries[i].key };
    }
    if (expired)
        control_txn(control, NULL, 0, ops, expired, NULL, NULL);
    arena_done(&arena);
}

int members_token(struct env *env, struct control *control, uint32_t seconds, uint32_t roles, char ret_secret[2 * TOKEN_SECRET_BYTES + 1], struct error *err)
{
    Rs__ClusterToken token = RS__CLUSTER_TOKEN__INIT;
    uint8_t          bytes[TOKEN_SECRET_BYTES];
    char             key[MEMBER_KEY_MAX];

    env_random(env, bytes, sizeof bytes);
    hex_encode(ret_secret, bytes, sizeof bytes);
    token.expires_ms = (uint64_t)(env_wall(env) / NS_PER_MS) + seconds * 1000ull;
    token.roles = roles;
    token_key(ret_secret, key);
    int rc = put_record(control, key, &token.base, err);
    if (rc == 0)
        forget_expired_tokens(env, control);
    return rc;
}

int members_check_token(struct env *env, struct control *control, const char *secret, uint32_t roles, struct error *err)
{
    struct control_entry entry;
    struct arena         arena;
    char                 key[MEMBER_KEY_MAX];

    token_key(secret, key);
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int                     rc = control_get(control, slice_str(key), &arena, &entry);
    const Rs__ClusterToken *token = rc == 0 ? record_unpack(&arena, &rs__cluster_token__descriptor, entry.value) : NULL;
    bool                    good = token && token->expires_ms > (uint64_t)(env_wall(env) / NS_PER_MS);
    uint32_t                lacking = good && token->roles ? roles & ~token->roles : 0;
    char                    names[MEMBER_ROLES_TEXT_MAX];

    if (token && !good)
        control_delete(control, slice_str(key), NULL);
    arena_done(&arena);
    if (rc && rc != -ENOENT)
        return record_error(err, rc);
    member_roles_text(lacking, names);
    if (lacking)
        return error_set(err, -E_UNAUTHORIZED, "this token does not grant '%s'; create one with: ringstack cluster token --roles", names);
    return good ? 0 : error_set(err, -E_UNAUTHORIZED, "this token is unknown or has expired; create another with: ringstack cluster token");
}
