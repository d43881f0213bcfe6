/* identity/identity.c - beginning and end of the room's object, and its tasks.
 *
 * "identity.follow" keeps the model up to date; "identity.maintain" rotates token
 * keys and forgets revocations that are over; "identity.key_uses" records when access
 * keys were used. The object lives until all have ended. */
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "identity/policy.h"
#include "identity/external.h"
#include "identity/key_use.h"
#include "identity/private.h"

enum { KEY_USES_WRITE_S = 2 };

static void unref(struct identity *identity)
{
    if (--identity->refs)
        return;
    for (int i = 0; i < LOOPS_MAX; i++) {
        if (!identity->caches[i])
            continue;
        check_cache_clear(identity->caches[i]);
        access_key_cache_clear(identity->caches[i]);
        free(identity->caches[i]);
    }
    mirror_done(&identity->model);
    token_ring_free(identity->ring);
    password_guard_free(identity->guard);
    policy_set_free(identity->policy);
    key_uses_free(identity->key_uses);
    free(identity->directory_failures);
    free(identity);
}

static void on_change(void *arg, const char *key)
{
    if (key == NULL || strcmp(key, "keys") == 0)
        setup_load_keys(arg);
}

WAITS static void follow_run(void *arg)
{
    struct identity *identity = arg;

    identity->tasks[0] = task_self();
    if (!identity->closing)
        mirror_follow(&identity->model);
    identity->tasks[0] = NULL;
    unref(identity);
}

WAITS static void maintain_run(void *arg)
{
    struct identity   *identity = arg;
    struct expiry_mark mark = { 0 };
    int                rc = 0;

    identity->tasks[1] = task_self();
    wait_group_add(&identity->syncing, 1);
    while (!identity->closing && !identity->sync_ends) {
        rc = setup_rotate_keys(identity);
        if (rc && rc != -ECANCELED)
            log_warn("identity.keys", "rotated=no error=%s", error_name(rc));
        do {
            rc = setup_forget_revoked(identity);
        } while (rc == -EAGAIN);
        expiry_forget(identity, &mark);   /* What is over is void anyway; the next look finds what is left. */
        rc = remove_orphans(identity);
        if (rc && rc != -ECANCELED)
            log_warn("identity.orphans", "error=%s", error_name(rc));
        if (task_sleep(MAINTAIN_S * NS_PER_S))
            break;
    }
    identity->tasks[1] = NULL;
    wait_group_done(&identity->syncing);
    unref(identity);
}

WAITS static void key_uses_run(void *arg)
{
    struct identity *identity = arg;

    identity->tasks[2] = task_self();
    wait_group_add(&identity->syncing, 1);
    while (!identity->closing && !identity->sync_ends && task_sleep(KEY_USES_WRITE_S * NS_PER_S) == 0)
        key_uses_write(identity);
    identity->tasks[2] = NULL;
    wait_group_done(&identity->syncing);
    unref(identity);
}

static int start(struct identity *identity)
{
    static const struct { const char *name; void (*run)(void *arg); } tasks[] = {
        { "identity.follow", follow_run }, { "identity.maintain", maintain_run }, { "identity.key_uses", key_uses_run },
    };

    for (size_t i = 0; i < sizeof tasks / sizeof tasks[0]; i++) {
        identity->refs++;
        int rc = env_spawn(identity->env, tasks[i].name, tasks[i].run, identity);
        if (rc) {
            identity->refs--;
            return rc;
        }
    }
    return 0;
}

int identity_new(struct env *env, struct control *control, const struct identity_options *options,
                 struct identity **ret_identity, struct arena *arena, char **ret_admin_password,
                 char **ret_demo_password, struct error *err)
{
    struct identity *identity = calloc(1, sizeof *identity);

    if (identity == NULL)
        return error_set(err, -ENOMEM, "out of memory");
    identity->env = env;
    identity->control = control;
    identity->refs = 1;
    identity->port_base = options->port_base;
    identity->tls = options->tls;
    identity->public_url = options->public_url;
    identity->public_url_ctx = options->public_url_ctx;
    identity->cache_seed = env_random64(env);
    snprintf(identity->public_host, sizeof identity->public_host, "%s",
             options->public_host ? options->public_host : "127.0.0.1");
    json_object_seed((size_t)env_random64(env));
    external_init(identity);
    identity->ring = token_ring_new();
    identity->key_uses = key_uses_new();
    identity->guard = password_guard_new(env, options->weak_passwords);
    int rc = model_init(&identity->model, env, control);
    if (rc == 0 && (rc = rules_parse(options->password_rules, &identity->rules, err)) != 0)
        goto fail;
    if (rc || identity->ring == NULL || identity->guard == NULL || identity->key_uses == NULL) {
        rc = error_set(err, -ENOMEM, "out of memory");
        goto fail;
    }
    rc = policy_set_new(options->policy, options->actions, &identity->policy, err);
    if (rc)
        goto fail;
    for (uint32_t i = 0; policy_warning_at(identity->policy, i); i++)
        log_warn("identity.policy", "why=\"%s\"", policy_warning_at(identity->policy, i));
    rc = mirror_load(&identity->model);
    if (rc) {
        error_set(err, rc, "cannot read identity from the control store: %s", error_text(rc));
        goto fail;
    }
    rc = setup_first(identity, options, arena, ret_admin_password, ret_demo_password, err);
    if (rc == 0)
        rc = setup_credential_key(identity, err);
    if (rc == 0)
        rc = setup_manager_role(identity, err);
    if (rc)
        goto fail;
    identity->model.shared = true;
    setup_load_keys(identity);
    identity->keys_listener = (struct mirror_listener) { .changed = on_change, .ctx = identity };
    mirror_listen(&identity->model, &identity->keys_listener);
    rc = start(identity);
    if (rc) {
        error_set(err, rc, "cannot start identity's tasks");
        goto fail;
    }
    *ret_identity = identity;
    return 0;
fail:
    identity_free(identity);
    return rc;
}

void identity_set_public_host(struct identity *identity, const char *host)
{
    task_exclusive();
    snprintf(identity->public_host, sizeof identity->public_host, "%s", host);
}

int64_t identity_changed_at(const struct identity *identity)
{
    return identity->model.committed_at;
}

const struct policy_set *identity_policy(const struct identity *identity)
{
    return identity->policy;
}

bool identity_may(const struct identity *identity, const struct identity_context *who, const char *action)
{
    return policy_allows(identity->policy, action, POLICY_NOBODY, who, &(struct policy_target) { 0 });
}

struct identity *identity_free(struct identity *identity)
{
    if (identity) {
        identity->closing = true;
        for (size_t i = 0; i < sizeof identity->tasks / sizeof identity->tasks[0]; i++) {
            if (identity->tasks[i])
                task_cancel(identity->tasks[i]);
        }
        unref(identity);
    }
    return NULL;
}
