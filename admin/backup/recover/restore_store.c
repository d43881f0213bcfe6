/* admin/backup/recover/restore_store.c - see restore.h: which kind of control store a node has, and writing a new one. */
#include "admin/backup/recover/restore.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/config.h"
#include "cluster/drives/layout.h"
#include "cluster/file_system.h"
#include "cluster/members/cluster_revive.h"

#define DEFAULT_CONFIG "/etc/ringstack/node.conf"

/* --- The configuration. --- */

static bool data_has(const struct restore *r, const char *name)
{
    char path[ENV_PATH_MAX];

    return snprintf(path, sizeof path, "%s/%s", r->data, name) < (int)sizeof path && access(path, F_OK) == 0;
}

/* Any directory may be named "data". Only that of a cloud comes before the installed node's. */
static bool is_of_a_cloud(const struct restore *r)
{
    return data_has(r, "control") || data_has(r, CLUSTER_COPY_NAME) || data_has(r, "openrc");
}

static int without_config(struct restore *r)
{
    bool managed = data_has(r, "etcd") || data_has(r, "etcd-members");

    if (managed || (data_has(r, LAYOUT_EXTERNAL_NAME) && !r->etcd.members))
        return error_set(&r->err, -E_CONFLICT,
                         "the node of %.100s uses %s etcd; give its node.conf with --config", r->data,
                         managed ? "the cluster's own" : "an external");
    if (r->etcd.members && data_has(r, "control"))
        return error_set(&r->err, -E_CONFLICT,
                         "the node of %.100s has an embedded control store; leave out --etcd", r->data);
    r->store = r->etcd.members ? STORE_EXTERNAL : STORE_EMBEDDED;
    r->etcd.root = r->etcd.root ? r->etcd.root : "/ringstack/";
    return 0;
}

/* Options override the file, but for the root: the nodes would not look under another. */
static int read_external(struct restore *r, struct config_section *etcd)
{
    struct config_section *tls = config_find(r->config, "tls", "");
    const char **const files[] = {&r->etcd.ca_file, &r->etcd.cert_file, &r->etcd.key_file};
    static const char *const keys[] = {"ca", "cert", "key"};
    const char *root = "";
    int rc = config_string(etcd, "root", "/ringstack/", &root, &r->err);

    if (rc == 0 && r->etcd.root && strcmp(r->etcd.root, root) != 0)
        return error_set(&r->err, -E_CONFLICT, "%.100s has the etcd root %.100s; leave out --etcd-root",
                         r->config_file, root);
    r->etcd.root = root;
    if (rc == 0 && !r->etcd.members)
        rc = config_string(etcd, "members", "", &r->etcd.members, &r->err);
    for (size_t i = 0; rc == 0 && i < sizeof keys / sizeof keys[0]; i++) {
        const char *of_node = NULL;

        rc = config_path(tls, keys[i], NULL, &of_node, &r->err);
        if (rc == 0 && !*files[i])
            rc = config_path(etcd, keys[i], of_node, files[i], &r->err);
    }
    return rc;
}

static int with_config(struct restore *r)
{
    struct config_section *cluster = config_find(r->config, "cluster", ""),
                          *etcd = config_find(r->config, "etcd", "");
    struct config_section *self = config_find(r->config, "self", "");
    const char *id = "", *roles = "";
    uint64_t node = 0, control_node = 0;
    bool own = false;

    if (config_string(cluster, "id", "", &id, &r->err) || config_bool(etcd, "own", false, &own, &r->err) ||
        config_string(self, "roles", "control", &roles, &r->err) ||
        config_u64(self, "node", 1, 1, UINT32_MAX, &node, &r->err) ||
        config_u64(cluster, "control-node", 1, 1, UINT32_MAX, &control_node, &r->err))
        return -E_SYNTAX;
    r->cluster = strtoull(id, NULL, 16);
    if (etcd && !own) {
        r->store = STORE_EXTERNAL;
        return read_external(r, etcd);
    }
    r->store = own ? STORE_MANAGED : STORE_EMBEDDED;
    if (r->list)
        return 0;
    if (r->etcd.members)
        return error_set(&r->err, -E_CONFLICT, "%.100s configures %s, not an external etcd; leave out --etcd",
                         r->config_file, own ? "the cluster's own etcd" : "an embedded control store");
    if (own ? !strcasestr(roles, "control") : node != control_node)
        return error_set(&r->err, -E_CONFLICT,
                         "node %" PRIu64 " does not have the control role; restore on one that has", node);
    return 0;
}

int restore_read_config(struct restore *r, const char *installed)
{
    bool given = r->config_file != NULL, data_given = r->data != NULL;
    const char *data = "";

    r->data = data_given ? r->data : "data";
    bool data_known = data_given || is_of_a_cloud(r);
    if (!data_known && access(installed, F_OK) == 0)
        r->data = installed;
    r->config_file = given ? r->config_file : DEFAULT_CONFIG;
    if (!given && access(r->config_file, R_OK) != 0)
        return without_config(r);
    int rc = config_load(r->config_file, &r->config, &r->err);
    if (rc == 0)
        rc = config_path(config_find(r->config, "self", ""), "data", "", &data, &r->err);
    if (rc)
        return rc;
    if (data[0] && !data_given && (given || !data_known))
        r->data = data;
    if (file_system_same_path(data, r->data) || (given && !data[0]))
        return with_config(r);
    if (given)
        return error_set(&r->err, -E_CONFLICT, "%.70s has the data directory %.70s, not %.70s",
                         r->config_file, data, r->data);
    r->config = config_free(r->config);
    return without_config(r);
}

/* --- Writing. --- */

static int path_in_data(struct restore *r, const char *name, char ret[ENV_PATH_MAX])
{
    if (snprintf(ret, ENV_PATH_MAX, "%s/%s", r->data, name) >= ENV_PATH_MAX)
        return error_set(&r->err, -ENAMETOOLONG, "%.150s: the name is too long", r->data);
    return 0;
}

static int may_replace(struct restore *r, const char *path)
{
    if (access(path, F_OK) == 0 && !r->replace)
        return error_set(&r->err, -E_CONFLICT, "%.150s already exists; --replace moves it aside", path);
    return 0;
}

/* The store that is there keeps its files, under another name. */
WAITS static int move_away(struct restore *r, const char *path)
{
    uint64_t time_us = (uint64_t)env_wall(r->env) / NS_PER_US;
    char time[RESTORE_TIME_MAX];

    if (access(path, F_OK) != 0)
        return 0;
    do {
        if (snprintf(r->moved, sizeof r->moved, "%s.replaced-%s", path, restore_time_text(time_us, time)) >=
            (int)sizeof r->moved)
            return error_set(&r->err, -ENAMETOOLONG, "%.150s: the name is too long", path);
        time_us += 1000000;
    } while (access(r->moved, F_OK) == 0);
    int rc = env_rename(r->env, path, r->moved);
    return rc ? error_set(&r->err, rc, "cannot rename %.150s: %s", path, error_text(rc)) : 0;
}

/* Made beside its place, which it gets when it is whole. */
WAITS static int write_embedded(struct restore *r, const struct dump_source *source)
{
    char path[ENV_PATH_MAX], temporary[ENV_PATH_MAX];
    int rc = path_in_data(r, "control", path);

    if (rc || (rc = path_in_data(r, "control.restored", temporary)) != 0 || (rc = may_replace(r, path)) != 0)
        return rc;
    if (file_system_remove_tree(temporary) != 0 && errno != ENOENT)
        return error_set(&r->err, -errno, "cannot remove %.150s, which an interrupted restore left",
                         temporary);
    if ((rc = env_mkdir(r->env, r->data)) != 0)
        return error_set(&r->err, rc, "cannot create %.150s: %s", r->data, error_text(rc));
    rc = dump_restore_embedded(r->env, temporary, NULL, source, &r->err);
    if (rc || (rc = move_away(r, path)) != 0)
        return rc;
    rc = env_rename(r->env, temporary, path);
    if (rc == 0)
        rc = env_sync_dir(r->env, r->data);
    return rc ? error_set(&r->err, rc, "cannot rename the backup to %.150s: %s", path, error_text(rc)) : 0;
}

WAITS static int write_managed(struct restore *r, const struct dump_source *source)
{
    char path[ENV_PATH_MAX];
    int rc = path_in_data(r, "etcd", path);

    if (rc || (rc = cluster_revive_check(r->config_file, r->data, &r->err)) != 0 ||
        (rc = may_replace(r, path)) != 0 || (rc = move_away(r, path)) != 0)
        return rc;
    return cluster_revive(r->env, r->config_file, r->data, source, &r->err);
}

WAITS static int write_external(struct restore *r, const struct dump_source *source)
{
    struct control *control;
    int rc = control_open_etcd(r->env, &r->etcd, &control, &r->err);

    if (rc)
        return rc;
    rc = dump_restore(control, source, &r->err);
    control_close(control);
    return rc;
}

/* Between two versions of the restore's state, so that no node starts on a store that has only a part. */
static int make_dump(const struct keyset *records, struct text *dump)
{
    struct control_entry *entries = calloc((size_t)records->count + 2, sizeof *entries);
    struct control_entry state = {.key = SLICE(LAYOUT_RESTORE_STATE),
                                  .value = SLICE(LAYOUT_RESTORE_WRITING),
                                  .create_revision = 1,
                                  .mod_revision = 1,
                                  .version = 1};

    if (!entries)
        return -ENOMEM;
    entries[0] = state;
    memcpy(entries + 1, records->entry, records->count * sizeof *entries);
    state.value = SLICE("written");
    entries[records->count + 1] = state;
    int rc = dump_entries(&records->summary, entries, records->count + 2, dump);
    free(entries);
    return rc;
}

int restore_write_store(struct restore *r)
{
    struct text dump = {.limit = SIZE_MAX / 2};
    int rc = r->records.failed ? -ENOMEM : make_dump(&r->records, &dump);
    struct slice rest = text_slice(&dump);
    struct dump_source source = dump_source_of(&rest);

    if (rc)
        error_set(&r->err, rc, "no memory");
    else if (r->store == STORE_EMBEDDED)
        rc = write_embedded(r, &source);
    else if (r->store == STORE_MANAGED)
        rc = write_managed(r, &source);
    else
        rc = write_external(r, &source);
    text_done(&dump);
    return rc;
}
