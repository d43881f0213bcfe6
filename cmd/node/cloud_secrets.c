/* cmd/node/cloud_secrets.c - this proxy's copies of the shared secrets, and the files that carry secrets or CAs. */
#include <stdio.h>

#include "admin/shared_secret.h"
#include "base/log.h"
#include "cluster/cluster_ca.h"
#include "cluster/members/certificates.h"
#include "cmd/node/assembly.h"
#include "cmd/node/cloud_https.h"

/* Cinder and Nova borrow the texts. "": unused. */
static char nbd_secrets[SHARED_TEXT_MAX], metadata_secrets[SHARED_TEXT_MAX];
static bool metadata_file_stale;
static unsigned char carried_cas[CA_FINGERPRINT_BYTES]; /* Those that the credential files were given last. */

WAITS static int load(struct cloud *cloud, const char *key, char kept[SHARED_TEXT_MAX], bool *ret_changed,
                      struct error *err)
{
    char text[SHARED_TEXT_MAX] = "";
    int rc = shared_secret_read(cloud->env, cloud->control, key, text);

    if (rc)
        return error_set(err, rc, "control store: %s: %s", key, error_text(rc));
    if (strcmp(text, kept) == 0)
        return 0;
    task_exclusive();
    memcpy(kept, text, sizeof text);
    *ret_changed = true;
    return 0;
}

/* The operator gives it to other metadata proxies. */
WAITS static int write_metadata_file(struct cloud *cloud, struct error *err)
{
    char first[SHARED_TEXT_MAX];

    snprintf(first, sizeof first, "%.*s", (int)strcspn(metadata_secrets, " "), metadata_secrets);
    int rc = cloud_write_file(cloud, "metadata.secret", first, err);
    metadata_file_stale = rc != 0;
    return rc;
}

int cloud_nbd_secret(struct cloud *cloud, const char **ret, struct error *err)
{
    *ret = nbd_secrets;
    return load(cloud, NBD_SECRET_KEY, nbd_secrets, &(bool){false}, err);
}

int cloud_metadata_secret(struct cloud *cloud, const char **ret, struct error *err)
{
    struct error why = {0};
    int rc = load(cloud, METADATA_SECRET_KEY, metadata_secrets, &metadata_file_stale, err);

    /* Only a copy: a full directory stops no node. */
    if (rc == 0 && write_metadata_file(cloud, &why) != 0)
        log_warn("cloud.credentials_stale", "file=\"%s/metadata.secret\" why=\"%s\"", cloud->plan->data,
                 why.text);
    *ret = metadata_secrets;
    return rc;
}

/* Each look at the credential files costs memory for good, so it follows only a change. */
WAITS static int carry_cas(struct cloud *cloud, struct error *err)
{
    unsigned char print[CA_FINGERPRINT_BYTES];
    char *cas = NULL;

    if (!cloud->certificates->public_ca || !cloud->plan->stored)
        return 0;
    int rc = certificates_read(cloud->plan->data, "ca.pem", &cas, err);
    if (rc == 0)
        rc = ca_fingerprint(cas, print, err);
    free(cas);
    if (rc || memcmp(print, carried_cas, sizeof print) == 0)
        return rc;
    cloud_credentials_secure(cloud);
    memcpy(carried_cas, print, sizeof print);
    return 0;
}

int cloud_secrets_reload(struct cloud *cloud, struct error *err)
{
    bool nbd_changed = false;
    int rc = nbd_secrets[0] ? load(cloud, NBD_SECRET_KEY, nbd_secrets, &nbd_changed, err) : 0;

    if (nbd_changed && cloud->services->cinder)
        cinder_end_void_connections(cloud->services->cinder);
    if (rc == 0 && metadata_secrets[0])
        rc = load(cloud, METADATA_SECRET_KEY, metadata_secrets, &metadata_file_stale, err);
    if (rc == 0 && metadata_file_stale)
        rc = write_metadata_file(cloud, err);
    return rc ? rc : carry_cas(cloud, err);
}
