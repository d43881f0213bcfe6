/* admin/api/secrets_node.c - a member's part in the replacement of secrets.
 *
 * Any proxy can make this call. So the stage and the CA come from the control store, where only control nodes write them. */
#include "admin/api/secrets.h"

#include "admin/backup/control/control_backups.h"
#include "admin/backup/control/kept_secrets.h"
#include "admin/services.h"
#include "admin/shared_secret.h"
#include "base/attention.h"
#include "base/change.h"
#include "base/json.h"
#include "cluster/members/authority.h"
#include "compute/network/claim_secret.h"
#include "identity/key_change.h"
#include "proxy/object/crypt_keys_change.h"

enum { LOOK_MS = 60 * 1000, STAGE_MAX_S = 3600, OVERLAP_MAX_S = 7 * 24 * 3600 };

/* --- A replacement that was left unfinished. One proxy tells health. --- */

static void note_delay(const struct cloud *cloud, const struct replacement *r)
{
    bool overlaps = r->stage == SECRETS_OVERLAP;
    int64_t age_s = cloud_wall_s(cloud) - json_number_of(r->record, "since");

    if (r->stage == SECRETS_DONE || age_s < (overlaps ? OVERLAP_MAX_S : STAGE_MAX_S) ||
        cluster_first_proxy(cloud) != cloud->plan->node_id)
        attention_clear(ATTENTION_SECRETS, "");
    else
        attention_raise(ATTENTION_SECRETS, "",
                        overlaps ? "it has waited for --finish for over a week"
                                 : "it has been at one step for over an hour");
}

WAITS static int look(void *cloud)
{
    struct replacement r;
    int rc = secrets_load(cloud, &r, &(struct error){0});

    if (rc == 0)
        note_delay(cloud, &r);
    json_decref(r.record);
    return rc;
}

int secrets_follow(struct cloud *cloud)
{
    return cloud_every(cloud, "secrets", look, LOOK_MS, 0);
}

/* --- The secrets in the control store. One proxy changes them. --- */

WAITS static int change_shared(struct cloud *cloud, const struct replacement *r, enum shared_step step)
{
    int rc = shared_secret_change(cloud->env, cloud->control, NBD_SECRET_KEY, r->id, step);

    return rc ? rc : shared_secret_change(cloud->env, cloud->control, METADATA_SECRET_KEY, r->id, step);
}

WAITS static int use_new_secrets(struct cloud *cloud, const struct replacement *r, struct error *err)
{
    struct services *services = cloud->services;
    int rc = key_change_use(services->identity, r->id);

    if (rc == -EAGAIN)
        return error_set(err, rc, "it seals the credentials with the new key");
    if (rc == 0)
        rc = change_shared(cloud, r, SHARED_SIGN_WITH_NEW);
    if (rc == 0 && services->neutron)
        rc = claim_secret_replace(neutron_mirror(services->neutron), r->revision);
    /* The drives may be all that is left for a restore, so they get the master key before it encrypts anything. */
    if (rc == 0)
        rc = control_backup_ensure(cloud, r->revision, err);
    return rc ? rc : crypt_keys_use(services->object_keys, r->master_key);
}

WAITS static int change_store(struct cloud *cloud, const struct replacement *r, struct error *err)
{
    struct identity *identity = cloud->services->identity;
    int rc;

    if (!cloud->plan->proxy)
        return error_set(err, -E_CONFLICT, "it is no proxy");
    switch (r->stage) {
    case SECRETS_ADD:
        rc = key_change_add(identity, r->id);
        if (rc == 0)
            rc = crypt_keys_add(cloud->services->object_keys, r->master_key);
        return rc ? rc : change_shared(cloud, r, SHARED_ACCEPT_NEW);
    case SECRETS_USE:
        return use_new_secrets(cloud, r, err);
    case SECRETS_DROP:
        rc = key_change_drop(identity, r->id);
        return rc ? rc : change_shared(cloud, r, SHARED_KEEP_ONLY_NEW);
    default:
        return 0;
    }
}

/* --- This node's files and memory. --- */

/* Each stage includes those before it, for a node that has joined meanwhile. */
WAITS static int change_authority(struct cloud *cloud, const struct replacement *r, const json_t *request,
                                  struct error *err)
{
    bool may_restart = json_is_true(json_object_get(request, "restart"));
    int rc = authority_trust(cloud, r->ca, err);

    if (rc == 0)
        rc = authority_keep_key(cloud, r->ca, json_text_of(request, "ca_key"), r->stage >= SECRETS_SIGN, err);
    if (rc == 0 && r->stage >= SECRETS_RENEW)
        rc = authority_renew(cloud, r->ca, err);
    if (rc == 0 && r->stage >= SECRETS_RENEW)
        rc = authority_publish(cloud, r->ca, err);
    if (rc == 0 && r->stage >= SECRETS_DROP)
        rc = authority_trust_only(cloud, r->ca, err);
    if (rc == 0 && r->stage >= SECRETS_DROP)
        rc = authority_end_connections(cloud, r->ca, err);
    return rc ? rc : authority_tell_etcd(cloud, may_restart, err);
}

WAITS static int change_node(struct cloud *cloud, const struct replacement *r, const json_t *request,
                             struct error *err)
{
    struct services *services = cloud->services;
    int rc = r->ca[0] ? change_authority(cloud, r, request, err) : 0;

    if (rc == 0)
        rc = kept_secrets_save(cloud, err);
    if (rc || !cloud->plan->proxy)
        return rc;
    rc = key_change_await(services->identity);
    if (rc == 0)
        rc = crypt_keys_refresh(services->object_keys);
    return rc ? rc : services->reload_secrets(cloud, err);
}

int secrets_step(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct services *services = cloud->services;
    struct replacement r;
    struct error why = {0};

    /* The successor of a reload has read its secrets already. */
    if (services->restarting || services->replacing_secrets) {
        *ret_answer =
            json_pack("{s:s}", "why", services->restarting ? "it reloads" : "it is busy with a step");
        return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
    }
    services->replacing_secrets = true;
    /* The activity log gets the stages. It would also get every credential that is sealed anew. */
    struct change_watcher *watcher = change_watch(NULL);
    int rc = secrets_load(cloud, &r, &why);
    if (rc == 0)
        note_delay(cloud, &r);
    if (rc == 0 && r.stage != SECRETS_DONE)
        rc = json_is_true(json_object_get(request, "lead")) ? change_store(cloud, &r, &why)
                                                            : change_node(cloud, &r, request, &why);
    change_watch(watcher);
    services->replacing_secrets = false;
    json_decref(r.record);
    *ret_answer = rc ? json_pack("{s:s, s:b, s:b}", "why", why.text[0] ? why.text : error_text(rc),
                                 "wants_key", rc == -ENOKEY, "wants_restart", rc == -ERESTART)
                     : json_object();
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}
