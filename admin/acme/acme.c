/* admin/acme/acme.c - see acme.h.
 *
 * The holder of the public address orders, since an HTTP challenge arrives there, and since there is only one holder. The
 * outcome goes into the control store, from which every proxy copies the certificate into its file. */
#include "admin/acme/acme.h"

#include <assert.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/acme/lego.h"
#include "admin/acme/names.h"
#include "admin/acme/rules.h"
#include "admin/json_file.h"
#include "admin/json_record.h"
#include "admin/services.h"
#include "base/json.h"
#include "base/log_event.h"
#include "cluster/public_holder.h"
#include "cluster/ring_file.h"
#include "control/store.h"
#include "control/txn.h"
#include "identity/identity.h"

#define STATE_KEY "acme/state"
#define KEPT_FILE "acme.json"

enum { LOOK_MS = 3000, ORDER_LOOK_MS = 250, STATE_MAX = 512 * 1024 };
enum { CHALLENGE_PORT = 80, TOKEN_MAX = 128 };

struct acme {
    struct cloud *cloud;
    struct periodic look;
    json_t *state; /* As last read. */
    json_t *kept;  /* The newest record that this proxy has read; NULL: KEPT_FILE is not loaded yet. */
    bool kept_in_file;
    json_t *installed; /* The text in ACME_FILE; JSON's null: no file; NULL: not known. */
    int logged;

    /* The order in progress. Its outcome is kept until the store has it, since authorities limit orders. */
    json_int_t order; /* 0: none. */
    int64_t began;
    struct lego lego;
};

/* --- The store. --- */

/* 'ret_same' holds while the record stays as it was read. */
WAITS static int load(struct cloud *cloud, json_t **ret_state, struct control_compare *ret_same,
                      struct error *err)
{
    uint64_t revision;
    int rc = json_record_parse(cloud->control, SLICE(STATE_KEY), STATE_MAX, ret_state, &revision, err);

    *ret_same = (struct control_compare){.kind = revision ? CONTROL_IF_MOD_REVISION : CONTROL_IF_MISSING,
                                         .key = SLICE(STATE_KEY),
                                         .revision = revision};
    return rc;
}

WAITS static int save(struct cloud *cloud, const json_t *state, const struct control_compare *same)
{
    return json_record_put(cloud->control, same->key, state, same);
}

WAITS static int load_kept(const struct cloud *cloud, json_t **ret_state)
{
    int rc = json_file_load(cloud->env, cloud->plan->data, KEPT_FILE, ret_state);

    if (rc == 0)
        acme_copy_to_state(*ret_state, cloud->cluster_id);
    return rc;
}

WAITS static int save_kept(const struct cloud *cloud, json_t *state)
{
    json_t *file = json_copy(state);
    int rc = -ENOMEM;

    if (json_object_set_new(file, "cluster", json_integer((json_int_t)cloud->cluster_id)) == 0)
        rc = json_file_save(cloud->env, cloud->plan->data, KEPT_FILE, file);
    json_decref(file);
    return rc;
}

/* The record never goes back: an older one may have an expired certificate, revoked DNS credentials or another name.
 * So each proxy keeps the newest one, and puts it back into a store that was restored from a backup. */
WAITS static int load_newest(struct acme *a, json_t **ret_state, struct control_compare *ret_same)
{
    struct cloud *cloud = a->cloud;
    json_t *state = NULL;

    if (!a->kept) {
        if (load_kept(cloud, &a->kept) != 0) /* The copy stays as it is, and renewals go on. */
            return load(cloud, ret_state, ret_same, NULL);
        a->kept_in_file = true;
    }
    int rc = load(cloud, &state, ret_same, NULL);
    if (rc)
        return rc;
    if (acme_is_older(state, a->kept)) {
        json_decref(state);
        if (save(cloud, a->kept, ret_same) == 0)
            log_warn("acme.put_back", "means=\"the control store had an older record than this proxy\"");
        return -E_CONDITION;
    }
    if (!json_equal(state, a->kept)) {
        json_decref(a->kept);
        a->kept = json_deep_copy(state);
        a->kept_in_file = false;
    }
    if (a->kept && !a->kept_in_file)
        a->kept_in_file = save_kept(cloud, a->kept) == 0;
    *ret_state = state;
    return 0;
}

/* --- Serving the certificate. --- */

struct copy {
    char path[ENV_PATH_MAX];
    struct slice pem;
    struct error err;
    int rc;
};

static void write_copy(void *arg)
{
    struct copy *copy = arg;

    if (copy->pem.data)
        copy->rc = ring_file_write_secret(copy->path, copy->pem, &copy->err);
    else if (unlink(copy->path) == 0)
        log_warn("acme.removed", "means=\"ACME was turned off\"");
    else if (errno != ENOENT)
        copy->rc = error_set(&copy->err, -errno, "cannot remove %s", copy->path);
}

WAITS static int install(struct acme *a, struct error *err)
{
    const json_t *certificate = json_object_get(a->state, "certificate");
    json_t *pem = certificate ? json_object_get(certificate, "pem") : json_null();
    struct copy copy = {.pem = json_slice(pem)};

    if (json_equal(pem, a->installed))
        return 0;
    snprintf(copy.path, sizeof copy.path, "%s/" ACME_FILE, a->cloud->plan->data);
    int rc = env_work(a->cloud->env, WORK_IO, write_copy, &copy);
    if (rc == 0 && copy.rc && copy.rc != a->logged)
        log_warn("acme.not_installed", "why=\"%s\"", copy.err.text);
    a->logged = copy.rc;
    if (rc || copy.rc)
        return error_set(err, rc ? rc : copy.rc, "this node cannot update its certificate: %s",
                         copy.err.text);
    json_decref(a->installed);
    a->installed = json_incref(pem);
    json_t *names = acme_names_of(certificate);
    identity_set_public_names(a->cloud->services->identity, names);
    json_decref(names);
    return 0;
}

/* --- Ordering. --- */

WAITS static void end_order(struct acme *a)
{
    if (a->lego.pid && env_work(a->cloud->env, WORK_IO, lego_stop, &a->lego) != 0)
        lego_stop(&a->lego);
    json_decref(a->lego.settings);
    json_decref(a->lego.certificate);
    a->lego = (struct lego){0};
    a->order = 0;
}

/* The attempt is stored first, so that crashes and moves of the address cannot order without end. */
WAITS static void begin_order(struct acme *a, const struct control_compare *same)
{
    struct cloud *cloud = a->cloud;

    assert(!a->order);
    a->began = env_now(cloud->env);
    acme_note_begin(a->state, cloud_wall_s(cloud));
    if (save(cloud, a->state, same) != 0)
        return;
    a->order = json_number_of(a->state, "order");
    a->lego.settings = json_deep_copy(acme_order_settings(a->state));
    snprintf(a->lego.directory, sizeof a->lego.directory, "%s/acme", cloud->plan->data);
    snprintf(a->lego.address, sizeof a->lego.address, "%s", cloud->address->ip);
    a->lego.port_is_ours = cloud->plan->http_port == CHALLENGE_PORT;
    if (env_work(cloud->env, WORK_IO, lego_start, &a->lego) != 0)
        end_order(a);
}

WAITS static void watch_order(struct acme *a)
{
    struct env *env = a->cloud->env;

    if (env_work(env, WORK_IO, lego_look, &a->lego) != 0 || a->lego.certificate)
        return;
    /* A failure without the address says nothing about the settings. The next holder begins anew. */
    if (!public_holder_has_held_since(a->cloud, a->began)) {
        end_order(a);
        return;
    }
    if (a->lego.pid && env_now(env) > a->began + ACME_ORDER_S_MAX * NS_PER_S &&
        env_work(env, WORK_IO, lego_stop, &a->lego) == 0)
        snprintf(a->lego.why, sizeof a->lego.why, "lego did not finish in %d minutes", ACME_ORDER_S_MAX / 60);
}

/* The certificate is installed first, so that it is served when the command returns. */
WAITS static void finish_order(struct acme *a, const struct control_compare *same)
{
    const char *why = acme_note_outcome(a->state, a->lego.certificate, a->lego.why, cloud_wall_s(a->cloud));
    const char *name = json_text_of(a->lego.settings, "name");

    (void)install(a, NULL);
    if (save(a->cloud, a->state, same) != 0)
        return;
    if (why)
        log_event(LOG_EVENT(LOG_WARN, "acme.failed", .kind = "certificate", .name = name, .failed = true,
                            .why = why));
    else
        log_event(LOG_EVENT(LOG_INFO, "acme.issued", .kind = "certificate", .name = name));
    end_order(a);
}

WAITS static void follow(struct acme *a, const struct control_compare *same)
{
    if (a->order && a->order != json_number_of(a->state, "order"))
        end_order(a);
    if (a->lego.pid)
        watch_order(a);
    if (a->order && !a->lego.pid)
        finish_order(a, same);
    else if (!a->order && public_holder_holds(a->cloud) &&
             cloud_wall_s(a->cloud) >= acme_next_order(a->state))
        begin_order(a, same);
}

WAITS static int look(void *arg)
{
    struct acme *a = arg;
    struct services *services = a->cloud->services;
    struct control_compare same;
    struct error err = {0};
    json_t *state = NULL;
    int rc = load_newest(a, &state, &same);

    assert(cloud_on_control_loop(a->cloud));
    if (rc == 0) {
        json_decref(a->state);
        a->state = state;
        follow(a, &same);
    }
    bool stale = a->state && install(a, &err) != 0;
    json_decref(services->acme_problem);
    services->acme_problem =
        stale ? json_pack("{s:s}", "cause", err.text) : acme_problem(a->state, cloud_wall_s(a->cloud));
    return rc == 0 && a->order ? ORDER_LOOK_MS : rc;
}

WAITS static int look_job(void *arg)
{
    struct acme *a = arg;

    return control_poll(a->cloud->control, look, a);
}

int acme_start(struct cloud *cloud)
{
    if (!cloud->plan->proxy || !cloud->plan->stored)
        return 0;
    struct acme *a = cloud_alloc(cloud, sizeof *a);
    if (!a)
        return -ENOMEM;
    *a = (struct acme){.cloud = cloud};
    cloud->services->acme = a;
    return cloud_job(cloud, &a->look, "acme", look_job, a, LOOK_MS, RUN_AT_ONCE);
}

void acme_stop(struct cloud *cloud)
{
    struct acme *a = cloud->services->acme;

    if (!a)
        return;
    cloud->services->acme = NULL;
    periodic_stop(&a->look);
    end_order(a);
    json_decref(a->state);
    json_decref(a->kept);
    json_decref(a->installed);
    json_decref(cloud->services->acme_problem);
    cloud->services->acme_problem = NULL;
}

/* --- HTTP challenges. --- */

struct challenge {
    char path[2 * ENV_PATH_MAX];
    uint8_t *answer;
    size_t size;
    int rc;
};

static void read_challenge(void *arg)
{
    struct challenge *challenge = arg;
    struct error err;

    challenge->rc = ring_file_read(challenge->path, &challenge->answer, &challenge->size, &err);
}

/* The token becomes a file name, so it may have only the letters of base64url. */
static bool is_token(struct slice text)
{
    if (!text.data)
        return false;
    for (size_t i = 0; i < text.size; i++)
        if (!isalnum(text.data[i]) && text.data[i] != '-' && text.data[i] != '_')
            return false;
    return text.size > 0 && text.size <= TOKEN_MAX;
}

void acme_answer_challenge(void *cloud, struct http_request *rq)
{
    const struct acme *a = ((struct cloud *)cloud)->services->acme;
    struct slice token = slice_from(rq->path, strlen(ACME_CHALLENGE_PATH));
    struct challenge challenge = {0};

    assert(cloud_on_control_loop(cloud));
    if (!a || !a->order || !is_token(token))
        return;
    snprintf(challenge.path, sizeof challenge.path, "%s" ACME_CHALLENGE_PATH "%.*s", a->lego.directory,
             SLICE_ARG(token));
    if (env_work(rq->env, WORK_IO, read_challenge, &challenge) != 0 || challenge.rc)
        return;
    http_reply_begin(rq, 200);
    http_reply_body(rq, "text/plain", slice_of(challenge.answer, challenge.size));
    free(challenge.answer);
}

/* --- Admin calls. --- */

static int require_acme(const struct cloud *cloud, struct error *err)
{
    if (!cloud->services->acme)
        return error_set(err, -E_CONFLICT,
                         "run this on a proxy of a cluster made by 'ringstack cluster init'");
    return 0;
}

static int require_address(struct cloud *cloud, struct error *err)
{
    if (!cloud->plan->tls_cert)
        return error_set(err, -E_CONFLICT,
                         "the APIs use plain HTTP; ACME needs 'cluster init --https' or tls-cert");
    if (!cloud->address->ip[0])
        return error_set(err, -E_CONFLICT,
                         "the cluster has no public address; run 'ringstack cluster set-address'");
    return 0;
}

int acme_call_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct control_compare same;
    json_t *state = NULL;
    int rc = require_acme(cloud, err);

    (void)request;
    if (rc || (rc = load(cloud, &state, &same, err)) != 0)
        return rc;
    json_object_del(state, "serial");
    json_object_del(json_object_get(state, "settings"), "dns_settings");
    json_object_del(json_object_get(state, "settings"), "ca");
    json_object_del(json_object_get(state, "pending"), "dns_settings");
    json_object_del(json_object_get(state, "pending"), "ca");
    json_object_del(json_object_get(state, "certificate"), "pem");
    json_t *names = acme_names_of(json_object_get(state, "certificate"));
    json_object_set_new(state, "uncovered_names", acme_names_uncovered(cloud->plan, names));
    json_decref(names);
    json_object_set_new(state, "cloud_names", acme_names_uncovered(cloud->plan, NULL));
    json_object_set_new(state, "awaited", json_boolean(acme_is_awaited(state)));
    if (json_object_get(state, "settings"))
        json_object_set_new(state, "next_order", json_integer(acme_next_order(state)));
    *ret_answer = state;
    return 0;
}

/* The old certificate serves until the new one is there. 'settings' NULL: they stay. */
WAITS static int try_to_ask(struct cloud *cloud, const json_t *settings, struct error *err)
{
    struct control_compare same;
    json_t *state = NULL;
    int rc = load(cloud, &state, &same, err);

    if (rc)
        return rc;
    bool was_on = json_object_get(state, "settings") != NULL;
    acme_note_ask(state, settings, (int64_t)(env_random64(cloud->env) >> 12) + 1, cloud_wall_s(cloud));
    if (!was_on && !settings)
        rc = error_set(err, -E_CONFLICT, "ACME is off; see 'ringstack acme set --help'");
    else
        rc = save(cloud, state, &same);
    json_decref(state);
    return rc;
}

WAITS static int ask(struct cloud *cloud, const json_t *settings, struct error *err)
{
    int rc = require_acme(cloud, err);

    if (rc || (rc = require_address(cloud, err)) != 0)
        return rc;
    return txn_retry(try_to_ask(cloud, settings, err));
}

int acme_call_set(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = acme_check_settings(request, err);

    (void)ret_answer;
    if (rc)
        return rc;
    return ask(cloud, request, err);
}

int acme_call_renew(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    (void)request;
    (void)ret_answer;
    return ask(cloud, NULL, err);
}

/* The record stays, with only its serial, or a proxy would take its absence for a restore. */
WAITS static int try_to_turn_off(struct cloud *cloud, struct error *err)
{
    struct control_compare same;
    json_t *state = NULL;
    int rc = load(cloud, &state, &same, err);

    if (rc)
        return rc;
    acme_note_off(state, cloud_wall_s(cloud));
    rc = save(cloud, state, &same);
    json_decref(state);
    return rc;
}

int acme_call_off(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = require_acme(cloud, err);

    (void)request;
    (void)ret_answer;
    if (rc)
        return rc;
    return txn_retry(try_to_turn_off(cloud, err));
}
