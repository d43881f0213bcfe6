/* cmd/node/cloud_consoles.c - what servers have besides their API: the port of consoles, and that of metadata for proxies of other networks. */
#include <inttypes.h>
#include <stdio.h>

#include "base/log.h"
#include "cmd/node/assembly.h"

enum { SECRET_BYTES = 32 };

WAITS int cloud_secret(struct cloud *cloud, const char *name, const char **ret, struct error *err)
{
    struct slice           key = slice_str(name);
    struct control_compare missing = { .kind = CONTROL_IF_MISSING, .key = key };
    struct control_entry   entry;
    char                   text[2 * SECRET_BYTES + 1];

    int rc = control_get(cloud->control, key, &cloud->arena, &entry);
    if (rc == -ENOENT) {
        for (int i = 0; i < SECRET_BYTES / 8; i++)
            snprintf(text + 16 * i, 17, "%016" PRIx64, env_random64(cloud->env));
        struct control_op put = { .kind = CONTROL_PUT, .key = key, .value = slice_str(text) };
        rc = control_txn(cloud->control, &missing, 1, &put, 1, NULL, NULL);
        if (rc == 0 || rc == -E_CONDITION)
            rc = control_get(cloud->control, key, &cloud->arena, &entry);
    }
    if (rc != 0)
        return error_set(err, rc, "control store: %s: %s", name, error_text(rc));
    *ret = arena_str(&cloud->arena, entry.value);
    return *ret ? 0 : error_set(err, -ENOMEM, "no memory");
}

/* The operator finds it in DATA/metadata.secret. */
WAITS int cloud_metadata_secret(struct cloud *cloud, struct error *err)
{
    int rc = cloud_secret(cloud, "cloud/metadata-secret", &cloud->process->metadata_secret, err);

    struct error why = { 0 };
    if (rc == 0 && cloud_write_file(cloud, "metadata.secret", cloud->process->metadata_secret, &why) != 0)   /* Only a copy: a full directory stops no node. */
        log_warn("cloud.credentials_stale", "file=\"%s/metadata.secret\" why=\"%s\"", cloud->plan->data, why.text);
    return rc;
}

int cloud_consoles_start(struct cloud *cloud, struct error *err)
{
    int rc = cloud_listen(cloud, RANK_METADATA, nova_metadata_handle, cloud->services->nova, err);

    return rc ? rc : cloud_listen(cloud, RANK_CONSOLE, nova_console_handle, cloud->services->nova, err);
}
