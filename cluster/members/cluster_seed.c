/* cluster/members/cluster_seed.c - see cluster_seed.h.
 *
 * A store of `ringstack dev` knows its drives and its policies (dev_plan.h); they become those of
 * the cluster, with all that is stored. */
#include "cluster/members/cluster_seed.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/daemon.h"
#include "base/env_kernel.h"
#include "base/record.h"
#include "base/text.h"
#include "cluster/cloud_private.h"
#include "cluster/dev_plan.h"
#include "cluster/file_system.h"
#include "cluster/members/certificates.h"
#include "cluster/members/cluster_etcd.h"
#include "cluster/members/cluster_members.h"
#include "cluster/member_text.h"
#include "cluster/policy_fit.h"
#include "control/recovery_key.h"

#define DEFAULT_POLICIES "replicated-3"

struct seeding {
    struct seed    *seed;
    char           *secret;
    struct control *control;
    struct arena    arena;
    struct error   *err;
    int             rc;
    pid_t           etcd;
    bool            carried;   /* From an embedded store into etcd. */
    struct dev_plan dev;
};

static int store_error(struct seeding *s, int rc) { return error_set(s->err, rc, "control store: %s", error_text(rc)); }

WAITS static int read_prefix(struct seeding *s, const char *prefix, struct control_entry **ret_entries, uint32_t *ret_count)
{
    uint64_t revision;
    int      rc = control_prefix(s->control, slice_str(prefix), &s->arena, ret_entries, ret_count, &revision);

    return rc ? store_error(s, rc) : 0;
}

/* It ends with this command; the node starts it again. */
WAITS static int start_own(struct env *env, struct seeding *s)
{
    struct seed     *seed = s->seed;
    struct etcd_seat seat = { .data = seed->data, .address = seed->address, .node = 1 };
    char             peer[CONTROL_ETCD_URL_MAX], initial[CONTROL_ETCD_URL_MAX + 16];

    cluster_etcd_url(seed->address, ETCD_PEER_PORT, peer);
    snprintf(initial, sizeof initial, "node1=%s", peer);
    cluster_etcd_url(seed->address, ETCD_CLIENT_PORT, seed->etcd_text);
    seed->etcd = seed->etcd_text;
    return etcd_seat_start(env, &seat, initial, true, &s->etcd, s->err);
}

/* Starts the first member with the certificates of the cluster. There is none yet, or one of an 'init' that failed half-way. */
WAITS static int open_own(struct env *env, struct seeding *s, struct control_etcd *etcd)
{
    const char *data = s->seed->data;
    char        path[ENV_PATH_MAX];

    snprintf(path, sizeof path, "%.900s/etcd/data", data);
    if (access(path, F_OK) == 0)
        return error_set(s->err, -EEXIST, "%.150s is left over from an interrupted 'init'; remove it", path);
    etcd->ca_file = arena_printf(&s->arena, "%s/tls/ca.pem", data);
    etcd->cert_file = arena_printf(&s->arena, "%s/tls/node.pem", data);
    etcd->key_file = arena_printf(&s->arena, "%s/tls/node-key.pem", data);
    return etcd->ca_file && etcd->cert_file && etcd->key_file ? start_own(env, s) : error_set(s->err, -ENOMEM, "no memory");
}

WAITS static int open_etcd(struct env *env, struct seeding *s, const struct text *carried)
{
    struct seed        *seed = s->seed;
    struct control_etcd etcd = seed->tls;
    int                 rc = seed->own ? open_own(env, s, &etcd) : 0;

    if (rc)
        return rc;
    if (seed->cluster == 0)
        seed->cluster = env_random64(env) | 1;
    snprintf(seed->root_text, sizeof seed->root_text, "/ringstack/%016" PRIx64 "/", seed->cluster);
    seed->root = etcd.root = seed->root_text;
    etcd.members = seed->etcd;
    rc = control_open_etcd(env, &etcd, &s->control, s->err);
    return rc || !carried->size ? rc : cluster_carry_write(s->control, carried, s->err);
}

WAITS static int open_control(struct env *env, struct seeding *s)
{
    struct seed *seed = s->seed;
    struct text  carried = { 0 };
    char         path[ENV_PATH_MAX];
    int          rc = 0;

    snprintf(path, sizeof path, "%.1000s/control", seed->data);
    if (!seed->etcd)
        return control_open_embedded(env, path, NULL, &s->control, s->err);
    s->carried = access(path, F_OK) == 0;
    if (s->carried)
        rc = cluster_carry_read(env, path, &carried, &seed->cluster, s->err);
    if (rc == 0)
        rc = open_etcd(env, s, &carried);
    text_done(&carried);
    return rc;
}

/* What is in etcd now must not be taken for the truth any more. */
WAITS static int put_away(struct env *env, struct seeding *s)
{
    char from[ENV_PATH_MAX], to[ENV_PATH_MAX];

    snprintf(from, sizeof from, "%.1000s/control", s->seed->data);
    snprintf(to, sizeof to, "%.1000s/control.carried", s->seed->data);
    int rc = env_rename(env, from, to);
    return rc ? error_set(s->err, rc, "cannot rename %.150s: %s", from, error_text(rc)) : 0;
}

WAITS static int find_cluster(struct env *env, struct seeding *s)
{
    struct control_entry *entries, entry;
    uint32_t              count;
    char                  text[17];
    int                   rc = read_prefix(s, "cluster/node/", &entries, &count);

    if (rc == 0 && count)
        return error_set(s->err, -E_CONFLICT, "%.150s belongs to a cluster already", s->seed->etcd ? s->seed->etcd : s->seed->data);
    if (rc)
        return rc;
    rc = control_get(s->control, SLICE("cluster/id"), &s->arena, &entry);
    if (rc == 0) {
        s->seed->cluster = strtoull(arena_str(&s->arena, entry.value), NULL, 16);
        return s->seed->cluster ? 0 : error_set(s->err, -E_CORRUPT, "the control store has no valid id of the cluster");
    }
    if (rc != -ENOENT)
        return store_error(s, rc);
    if (s->seed->cluster == 0)
        s->seed->cluster = env_random64(env) | 1;
    snprintf(text, sizeof text, "%016" PRIx64, s->seed->cluster);
    rc = control_put(s->control, SLICE("cluster/id"), slice_str(text), NULL);
    return rc ? store_error(s, rc) : 0;
}

/* --- What was there before. --- */

/* Where the drive with this first id is; NULL: no memory. */
static const char *dev_path(struct seeding *s, uint32_t first)
{
    for (uint32_t i = 0; i < s->dev.drive_count; i++)
        if (s->dev.drives[i].id == first)
            return dev_drive_path(&s->dev.drives[i], s->seed->data, &s->arena);
    return arena_printf(&s->arena, "%s/drive%u", s->seed->data, first + 1);
}

/* Drives of `ringstack dev`. '*ret_count': how many were carried over. */
WAITS static int carry_drives(struct seeding *s, uint32_t *ret_count)
{
    struct control_entry *known;
    uint32_t              count;
    int                   rc = read_prefix(s, "device/", &known, &count);

    for (uint32_t i = 0; i < count && rc == 0; i++) {
        Rs__ClusterDevice device = RS__CLUSTER_DEVICE__INIT;
        uint64_t          id;
        uint32_t          first;
        char              key[MEMBER_KEY_MAX], mark[ENV_PATH_MAX + 16];
        if (!slice_u64(slice_from(known[i].key, strlen("device/")), &id))
            continue;
        if ((rc = dev_plan_first_id(s->control, &s->arena, (uint32_t)id, &first, s->err)) != 0)
            break;
        const char *path = dev_path(s, first);
        if (!path)
            return error_set(s->err, -ENOMEM, "no memory");
        snprintf(mark, sizeof mark, "%s/device.id", path);
        if (access(mark, F_OK) != 0)
            return error_set(s->err, -ENOENT, "drive %" PRIu64 " of the cloud that was here is not at %.120s", id, path);
        device.id = (uint32_t)id;
        device.node = 1;
        device.slot = first == id ? 0 : first + 1;
        device.path = (char *)(uintptr_t)path;
        device.weight = 100;
        snprintf(key, sizeof key, "cluster/device/%u", device.id);
        struct slice value = record_pack(&s->arena, &device.base);
        rc = value.data ? control_put(s->control, slice_str(key), value, NULL) : -ENOMEM;
        rc = rc ? store_error(s, rc) : 0;
    }
    *ret_count = count;
    return rc;
}

/* --- Whether it can start. --- */

static int parse_plan(const struct seed *seed, const char *policies, const char *standard, struct cloud_plan *ret_plan, struct error *err)
{
    memset(ret_plan, 0, sizeof *ret_plan);
    int rc = cloud_set_policies(ret_plan, policies, standard, err);
    return rc ? rc : cloud_set_classes(ret_plan, seed->classes, err);
}

/* Scripts leave out --machines and let others bring the missing drives. A machine is taken to stay alone if it says so, or if it
 * has a drive for each fragment and lacks only those for the metadata. */
static int check_drives(struct seed *seed, struct cloud_plan *plan, struct error *err)
{
    struct error why;
    int          rc = parse_plan(seed, seed->policies ? seed->policies : DEFAULT_POLICIES, seed->standard, plan, err);

    if (rc || (rc = policy_check_rings(plan, err)) != 0 || seed->machines > 1)
        return rc;
    const struct policy *widest = policy_widest(plan);
    if (policy_check_drives(widest, seed->drive_count, &why) == 0)
        return seed->weight ? 0 : error_set(err, -EINVAL, "--weight 0: the first rings need drives with a weight; give --machines N if others will join");
    if (seed->drive_count && (seed->machines || seed->drive_count >= policy_fragments(widest)))
        return error_set(err, -EINVAL, "%.150s. Change --policies, add a --drive, or give --machines N if others will join", why.text);
    seed->drives_missing = policy_drives(widest) - seed->drive_count;
    return 0;
}

static int check_new_cluster(struct seed *seed, struct error *err)
{
    struct cloud_plan *plan = malloc(sizeof *plan);   /* Too large for a task's stack. */
    int                rc = plan ? check_drives(seed, plan, err) : error_set(err, -ENOMEM, "no memory");

    free(plan);
    return rc;
}

int cluster_seed_check(struct seed *seed, struct error *err)
{
    char path[ENV_PATH_MAX];

    snprintf(path, sizeof path, "%.1000s/control", seed->data);
    return access(path, F_OK) == 0 ? 0 : check_new_cluster(seed, err);   /* What a store has is checked when it is open. */
}

/* A cloud that was here keeps its policies, so --policies can only repeat them. */
static int check_carried_policies(const struct seeding *s, struct cloud_plan *given)
{
    int rc = s->seed->policies ? cloud_set_policies(given, s->seed->policies, NULL, s->err) : 0;

    for (uint32_t i = 0; i < given->policy_count && rc == 0; i++)
        if (!policy_is_listed(s->dev.policies, given->policies[i].name))
            rc = error_set(s->err, -E_CONFLICT, "--policies: the cloud in this data directory has no %s; omit it, and run 'ringstack cluster add-policy' later",
                           given->policies[i].name);
    return rc;
}

/* --- The new records. --- */

WAITS static int write_settings(struct seeding *s)
{
    struct cloud_plan       *plan = arena_array(&s->arena, struct cloud_plan, 1);   /* To judge the names by. */
    Rs__ClusterSettings      settings = s->seed->settings;
    const char              *policies = s->seed->policies ? s->seed->policies : DEFAULT_POLICIES;
    const char              *standard = s->seed->standard ? s->seed->standard : s->dev.standard;

    if (!plan)
        return error_set(s->err, -ENOMEM, "no memory");
    int rc = s->dev.policies ? check_carried_policies(s, plan) : check_new_cluster(s->seed, s->err);
    if (s->dev.policies)
        policies = s->dev.policies;
    if (rc || (rc = parse_plan(s->seed, policies, standard, plan, s->err)) != 0)
        return rc;
    struct control_entry first;
    if (settings.external_cidr[0] && control_get(s->control, SLICE("neutron/claim/first"), &s->arena, &first) == 0)
        return error_set(s->err, -E_CONFLICT, "--external-cidr: the cloud in this data directory already has an external network; omit the option, "
                         "and replace the subnet of 'public' with 'openstack subnet create'");
    settings.policies = (char *)(uintptr_t)policies;
    settings.default_policy = (char *)(uintptr_t)(standard ? standard : "");
    settings.s3_classes = (char *)(uintptr_t)s->seed->classes;
    settings.machines = s->seed->machines ? (uint32_t)s->seed->machines : 1;
    return members_settings(s->control, &settings, s->err);
}

WAITS static int add_node(struct env *env, struct seeding *s, bool carried)
{
    struct seed      *seed = s->seed;
    struct new_member member = { .node = RS__CLUSTER_NODE__INIT, .drives = seed->drives, .drive_count = seed->drive_count, .weight = seed->weight };
    char              host[TOKEN_ADDRESS_MAX];
    uint64_t          left, carried_size;

    member.by_size = seed->by_size;
    for (uint32_t i = 0; i < seed->drive_count && i < MEMBER_DRIVES_MAX; i++) {
        member.classes[i] = seed->drive_classes[i];
        if (env_space(env, seed->drives[i], &left, &member.sizes[i]) != 0)
            member.sizes[i] = 0;
    }
    const char *carried_path = s->dev.drive_count ? dev_path(s, s->dev.drives[0].id) : seed->data;
    if (carried && carried_path && env_space(env, carried_path, &left, &carried_size) == 0 && carried_size)
        member.weight_per_byte = (double)MEMBER_WEIGHT / (double)carried_size;
    member_host(seed->address, host);
    member.node.address = (char *)(uintptr_t)seed->address;
    member.node.host = (char *)(uintptr_t)(seed->host ? seed->host : host);
    member.node.compute_name = (char *)(uintptr_t)seed->compute_name;
    member.node.serial = seed->serial;
    member.node.named = true;
    member.node.etcd_serials = &member.node.serial;
    member.node.n_etcd_serials = 1;
    member.node.region = seed->region;
    member.node.zone = seed->zone;
    member.node.joined_ms = (uint64_t)(env_wall(env) / NS_PER_MS);
    int rc = member_roles(seed->roles, &member.node.roles, s->err);
    if (rc == 0)
        rc = members_add(s->control, &member, s->err);
    seed->node = member.node.id;
    return rc;
}

WAITS static void fill(struct env *env, struct seeding *s)
{
    uint32_t carried = 0;

    s->rc = find_cluster(env, s);
    if (s->rc == 0)
        s->rc = dev_plan_load(s->control, &s->arena, &s->dev, s->err);
    s->seed->policies_conflict = s->dev.ambiguous;
    s->seed->settings.nbd_credentials = s->rc == 0 && !s->dev.policies;   /* Clients of a cloud that was here before go on as they did. */
    if (s->rc == 0)
        s->rc = write_settings(s);
    if (s->rc == 0 && (s->rc = control_put(s->control, SLICE(PLAIN_HTTP_KEY), slice_str(s->seed->plain_http), NULL)) != 0)
        store_error(s, s->rc);
    if (s->rc == 0)
        s->rc = carry_drives(s, &carried);
    if (s->rc == 0)
        s->rc = members_token(env, s->control, TOKEN_TTL_S, 0, s->secret, s->err);
    if (s->rc == 0 && strstr(s->seed->roles, "proxy")) {   /* Its data directory gets the first passwords. */
        s->rc = control_put(s->control, slice_str(CREDENTIALS_NODE), SLICE("1"), NULL);
        s->rc = s->rc ? store_error(s, s->rc) : 0;
    }
    if (s->rc == 0 && (s->rc = recovery_sealer_store(s->control, s->seed->sealer, true)) != 0)
        store_error(s, s->rc);
    if (s->rc == 0)
        s->rc = add_node(env, s, carried > 0);   /* At last: from then on it is a cluster. */
}

/* So that the command can be given again. There was no such member before it: open_own(). */
WAITS static void undo_own(struct env *env, struct seeding *s)
{
    char path[ENV_PATH_MAX];
    bool runs = daemon_runs(s->etcd, "--name=node1");

    etcd_seat_stop(env, s->etcd);
    s->etcd = 0;
    snprintf(path, sizeof path, "%.900s/etcd/data", s->seed->data);
    file_system_remove_tree(path);
    if (!runs)
        error_set(s->err, s->rc, "etcd did not start; see %.150s/etcd/log", s->seed->data);
}

WAITS static void run(struct env *env, void *arg)
{
    struct seeding *s = arg;

    s->rc = open_control(env, s);
    if (s->rc == 0)
        fill(env, s);
    if (s->rc && s->etcd)
        undo_own(env, s);
    if (s->rc == 0 && s->carried)
        s->rc = put_away(env, s);
    control_close(s->control);
    etcd_seat_stop(env, s->etcd);
}

int cluster_seed(struct seed *seed, char ret_secret[2 * TOKEN_SECRET_BYTES + 1], struct error *err)
{
    struct kernel_options options = { .cpu_threads = 1, .io_threads = 2, .node_id = 1 };
    struct seeding        s = { .seed = seed, .secret = ret_secret, .err = err };

    arena_init(&s.arena, MEMBERS_ARENA);
    int rc = kernel_main(&options, run, &s);
    arena_done(&s.arena);
    return rc ? error_set(err, rc, "%s", error_text(rc)) : s.rc;
}
