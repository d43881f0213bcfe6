/* cmd/node/cloud_recovery.c - the recovery key of `ringstack dev`. */
#include "cmd/node/cloud_recovery.h"
#include "cluster/ring_file.h"
#include "control/recovery_key.h"

#include <stdio.h>
#include <stdlib.h>

/* The file comes first, so that no backup is ever encrypted for a key that nobody has. */
int cloud_recovery_key_file(struct cloud *cloud, struct error *err)
{
    char path[ENV_PATH_MAX + sizeof RECOVERY_KEY_FILE], text[RECOVERY_TEXT_MAX + 1] = "";
    struct recovery_key key;
    uint8_t *bytes = NULL;
    size_t size = 0;
    int rc = recovery_sealer_load(cloud->control, &key.sealer);

    if (rc != -ENOENT)
        return rc ? error_set(err, rc, "the recovery key in the control store: %s", error_text(rc)) : 0;
    snprintf(path, sizeof path, "%.*s/" RECOVERY_KEY_FILE, ENV_PATH_MAX - 1, cloud->plan->data);
    if (ring_file_read(path, &bytes, &size, NULL) == 0 &&
        recovery_key_parse(slice_of(bytes, size), &key, NULL) == 0) {
        rc = 0; /* Of a store that was lost: older backups need the same key. */
    } else if ((rc = recovery_key_new((uint64_t)env_wall(cloud->env) / NS_PER_US, &key)) == 0) {
        recovery_key_text(&key, text);
        text[RECOVERY_TEXT_MAX - 1] = '\n';
        rc = cloud_write_file(cloud, RECOVERY_KEY_FILE, text, NULL);
    }
    if (rc == 0)
        rc = recovery_sealer_store(cloud->control, &key.sealer, false);
    free(bytes);
    explicit_bzero(text, sizeof text);
    recovery_key_wipe(&key);
    return rc ? error_set(err, rc, "%.150s: %s", path, error_text(rc)) : 0;
}
