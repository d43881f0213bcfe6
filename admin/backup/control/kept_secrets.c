/* admin/backup/control/kept_secrets.c - see kept_secrets.h. */
#include "admin/backup/control/kept_secrets.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/shared_secret.h"
#include "base/text.h"
#include "cluster/control_keys.h"
#include "cluster/kept_ring.h"
#include "cluster/member_table.h"
#include "cluster/ring_file.h"
#include "storage/node/device_erase.h"

enum { LOOK_MS = 60 * 1000, FILE_BYTES_MAX = 16 * 1024 * 1024 };
enum { ROUNDS_MAX = 3 }; /* One for each kind of key that goes back to the store, and one to write. */

const char *const kept_secrets[] = {
    METADATA_SECRET_KEY, NBD_SECRET_KEY, REPLACED_MASTER_KEY, "identity/keys", DISKS_KMS, MASTER_KEYS, NULL};

int kept_secrets_load(const char *directory, struct keyset *ret, struct error *err)
{
    char path[ENV_PATH_MAX + sizeof KEPT_SECRETS_FILE];
    uint8_t *bytes;
    size_t size;

    snprintf(path, sizeof path, "%.*s/" KEPT_SECRETS_FILE, ENV_PATH_MAX - 1, directory);
    int rc = ring_file_read(path, &bytes, &size, err);
    if (rc)
        return rc;
    rc = keyset_load(ret, slice_of(bytes, size), err);
    free(bytes);
    return rc;
}

/* A control node has the whole store on its disk anyway. With an external etcd, there may be no control node. */
static bool keeps_file(const struct cloud *cloud)
{
    const struct cloud_plan *plan = cloud->plan;
    uint32_t keepers = plan->etcd.members && !plan->etcd_own ? NODE_CONTROL | NODE_PROXY : NODE_CONTROL;

    return !cloud->etcd->retired && (cluster_own_roles(plan) & cloud->certificates->next_roles & keepers);
}

int kept_secrets_give_up(struct cloud *cloud, struct error *err)
{
    if (keeps_file(cloud))
        return 0;
    int rc = device_erase_tree(cloud->env, cloud->plan->data, KEPT_SECRETS_FILE, err);
    /* A crash in the middle of a write leaves that one. */
    return rc ? rc : device_erase_tree(cloud->env, cloud->plan->data, KEPT_SECRETS_FILE ".new", err);
}

static bool is_same(const struct keyset *a, const struct keyset *b)
{
    for (uint32_t i = 0; i < a->count && i < b->count; i++)
        if (!slice_equal(a->entry[i].key, b->entry[i].key) ||
            !slice_equal(a->entry[i].value, b->entry[i].value))
            return false;
    return a->count == b->count;
}

/* The store lacks a key after a restore on a machine without the file. -EAGAIN: the store has changed. */
WAITS static int put_back_keys(struct cloud *cloud, const struct keyset *kept, const struct keyset *stored,
                               const char *prefix)
{
    int result = 0;

    KEYSET_EACH(key, kept, prefix) {
        const struct control_compare missing = {.kind = CONTROL_IF_MISSING, .key = key->key};
        const struct control_op put = {.kind = CONTROL_PUT, .key = key->key, .value = key->value};

        if (keyset_find(stored, key->key))
            continue;
        int rc = control_txn(cloud->control, &missing, 1, &put, 1, NULL, NULL);
        if (rc && rc != -E_CONDITION)
            return rc;
        result = -EAGAIN;
    }
    return result;
}

WAITS static int replace_file(struct cloud *cloud, const struct keyset *stored, struct slice dump,
                              struct error *err)
{
    struct keyset kept = {0};
    struct error why = {0};
    int rc = kept_secrets_load(cloud->plan->data, &kept, &why);

    if (rc && rc != -ENOENT && rc != -E_CORRUPT)
        return error_set(err, rc, "%s", why.text);
    bool is_own = rc == 0 && kept.summary.cluster == cloud->cluster_id;
    rc = is_own ? put_back_keys(cloud, &kept, stored, MASTER_KEYS) : 0;
    if (rc == 0 && is_own)
        rc = put_back_keys(cloud, &kept, stored, DISKS_KMS_KEYS);
    if (rc == 0 && !(is_own && is_same(&kept, stored)))
        rc = cloud_write_bytes(cloud, KEPT_SECRETS_FILE, dump, err);
    keyset_done(&kept);
    return rc;
}

WAITS static int save_once(struct cloud *cloud, struct error *err)
{
    struct text dump = {.limit = FILE_BYTES_MAX};
    struct keyset stored = {0};
    uint64_t digest;
    int rc = dump_prefixes(cloud->control, kept_secrets, "-", cloud->cluster_id, "", &dump, &digest);

    if (rc == 0)
        rc = keyset_load(&stored, text_slice(&dump), err);
    /* A store without a master key is new, or was wiped for a restore. */
    if (rc == 0 && keyset_next(&stored, MASTER_KEYS, NULL))
        rc = replace_file(cloud, &stored, text_slice(&dump), err);
    keyset_done(&stored);
    text_done(&dump);
    return rc;
}

/* The lock keeps an earlier reading of the store from replacing a later one, also by the other process of a reload. */
int kept_secrets_save(struct cloud *cloud, struct error *err)
{
    int lock;

    if (!keeps_file(cloud))
        return 0;
    int rc = ring_file_lock(cloud->plan->data, &lock, &(struct error){0});
    if (rc)
        return error_set(err, rc, "it cannot write " KEPT_SECRETS_FILE " now: %s", error_text(rc));
    rc = -EAGAIN;
    for (int round = 0; round < ROUNDS_MAX && rc == -EAGAIN; round++)
        rc = save_once(cloud, err);
    close(lock);
    /* The node may have left, or changed its roles, during the waits. */
    int erased = kept_secrets_give_up(cloud, err);
    return rc ? rc : erased;
}

WAITS static int look(void *cloud)
{
    return kept_secrets_save(cloud, &(struct error){0});
}

int kept_secrets_follow(struct cloud *cloud)
{
    return keeps_file(cloud) ? cloud_every(cloud, "secrets.keep", look, LOOK_MS, RUN_AT_ONCE) : 0;
}
