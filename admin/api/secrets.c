/* admin/api/secrets.c - see secrets.h. */
#include "admin/api/secrets.h"

#include <stdlib.h>

#include "admin/backup/control/kept_secrets.h"
#include "admin/json_record.h"
#include "admin/node_ask.h"
#include "admin/services.h"
#include "base/bytes.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/log_event.h"
#include "base/record.h"
#include "cluster/control_keys.h"
#include "cluster/members/authority.h"
#include "cluster/members/certificates.h"
#include "cluster/members/cluster_members.h"
#include "cluster/version.h"
#include "control/recovery_key.h"

enum { STEP_MS = 15000, HANDOVER_S = 60, RECORD_MAX = 2 * CA_PEM_MAX, LIST_ARENA_MAX = 64 * 1024 * 1024 };

static const char *const stage_names[] = {"add", "use", "overlap", "sign", "renew", "drop", "done"};
static_assert(sizeof stage_names / sizeof stage_names[0] == SECRETS_DONE + 1, "each stage has a name");

/* --- The record. --- */

int secrets_load(struct cloud *cloud, struct replacement *ret, struct error *err)
{
    *ret = (struct replacement){.stage = SECRETS_DONE, .ca = ""};
    int rc = json_record_parse(cloud->control, SLICE(REPLACEMENT_KEY), RECORD_MAX, &ret->record,
                               &ret->revision, err);
    if (rc || !ret->revision)
        return rc;
    ret->id = (uint32_t)json_number_of(ret->record, "id");
    put_u32be(ret->master_key, ret->id);
    ret->ca = json_text_of(ret->record, "ca");
    for (ret->stage = SECRETS_ADD; ret->stage <= SECRETS_DONE; ret->stage++)
        if (strcmp(json_text_of(ret->record, "stage"), stage_names[ret->stage]) == 0)
            return 0;
    return error_set(err, -E_TOO_NEW, "this release does not know the stage of the replacement");
}

/* Reads the record again afterwards. */
WAITS static int save_stage(struct cloud *cloud, struct replacement *r, enum secrets_stage stage,
                            struct error *err)
{
    const struct control_compare same = {
        .kind = CONTROL_IF_MOD_REVISION, .key = SLICE(REPLACEMENT_KEY), .revision = r->revision};

    if (json_object_set_new(r->record, "stage", json_string(stage_names[stage])) ||
        json_object_set_new(r->record, "since", json_integer(cloud_wall_s(cloud))))
        return error_set(err, -ENOMEM, "no memory");
    int rc = json_record_put(cloud->control, same.key, r->record, &same);
    if (rc)
        return cloud_store_error(err, rc);
    log_event_with(LOG_EVENT(LOG_INFO, "cluster.secrets", .kind = "cluster"), "stage=%s", stage_names[stage]);
    json_decref(r->record);
    return secrets_load(cloud, r, err);
}

/* Takes 'waiting'. */
static int describe(const struct cloud *cloud, const struct replacement *r, json_t *waiting,
                    json_t **ret_answer, struct error *err)
{
    json_int_t age_s = cloud_wall_s(cloud) - json_number_of(r->record, "since");

    *ret_answer =
        json_pack("{s:s, s:I, s:b, s:o}", "stage", r->revision ? stage_names[r->stage] : "none", "seconds",
                  r->revision && age_s > 0 ? age_s : 0, "replaces_ca", r->ca[0] != '\0', "waiting", waiting);
    return *ret_answer ? 0 : error_set(err, -ENOMEM, "no memory");
}

int secrets_show(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    struct replacement r;
    int rc = secrets_load(cloud, &r, err);

    (void)request;
    if (rc == 0)
        rc = describe(cloud, &r, json_array(), ret_answer, err);
    json_decref(r.record);
    return rc;
}

/* --- A round of the members. --- */

struct round {
    struct cloud *cloud;
    const char *key; /* Of the new CA; NULL: the CA stays. */
    struct arena arena;
    json_t *answers; /* By node ID. */
    json_t *waiting;
    bool incomplete;     /* Something is left to do, also if 'waiting' had no memory for it. */
    bool silence;        /* A member has not answered. */
    uint32_t to_restart; /* The first node whose etcd member has to. */
};

static void wait_for(struct round *round, uint32_t node, const char *why)
{
    round->incomplete = true;
    json_array_append_new(round->waiting, json_pack("{s:I, s:s}", "node", (json_int_t)node, "why", why));
}

static void keep_answer(void *arg, uint32_t node, const json_t *answer)
{
    struct round *round = arg;

    json_object_set_new(round->answers, LOG_NUMBER(node), json_deep_copy(answer));
}

/* Takes 'request'. */
WAITS static void ask_one(struct round *round, uint32_t node, json_t *request)
{
    struct error err = {0};
    json_t *answer = NULL;
    int rc = request ? node_ask(round->cloud, node, "secrets", STEP_MS, request, &answer, &err) : -ENOMEM;

    if (rc)
        wait_for(round, node, err.text[0] ? err.text : error_text(rc));
    else if (json_object_size(answer))
        wait_for(round, node, json_text_of(answer, "why"));
    json_decref(answer);
    json_decref(request);
}

/* The key is sent only to a node whose record has the control role. No call fetches it. */
WAITS static void judge_answer(struct round *round, uint32_t node, uint32_t roles)
{
    const json_t *answer = json_object_get(round->answers, LOG_NUMBER(node));

    if (!answer) {
        round->silence = true;
        wait_for(round, node, "it does not answer; start it, or remove or replace it");
        return;
    }
    if (json_object_size(answer) == 0)
        return;
    round->incomplete = true;
    if (json_is_true(json_object_get(answer, "wants_key")) && (roles & NODE_CONTROL) && round->key)
        ask_one(round, node, json_pack("{s:s}", "ca_key", round->key));
    else
        wait_for(round, node, json_text_of(answer, "why"));
    if (json_is_true(json_object_get(answer, "wants_restart")) && !round->to_restart)
        round->to_restart = node;
}

/* The members come from the store, because this node may not have heard of the latest. */
WAITS static int judge_members(struct round *round, struct error *err)
{
    struct cloud *cloud = round->cloud;
    struct control_entry *entries;
    uint32_t count;
    uint64_t revision;

    if (!cloud->plan->stored) {
        judge_answer(round, cloud->plan->node_id, 0);
        return 0;
    }
    int rc =
        control_prefix(cloud->control, SLICE("cluster/node/"), &round->arena, &entries, &count, &revision);
    for (uint32_t i = 0; rc == 0 && i < count; i++) {
        const Rs__ClusterNode *node = RECORD_UNPACK(&round->arena, rs__cluster_node, entries[i].value);

        if (!node)
            rc = -E_CORRUPT;
        else if (!node->left)
            judge_answer(round, node->id, node->roles);
    }
    return rc ? cloud_store_error(err, rc) : 0;
}

WAITS static int go_round(struct round *round, struct error *err)
{
    struct cloud *cloud = round->cloud;
    uint32_t proxy = cluster_first_proxy(cloud);

    if (proxy)
        ask_one(round, proxy, json_pack("{s:b}", "lead", true));
    else
        wait_for(round, cloud->plan->node_id, "it reaches no proxy");
    json_t *request = json_object();
    json_decref(node_ask_all(cloud, "secrets", STEP_MS, request, keep_answer, round));
    json_decref(request);
    int rc = judge_members(round, err);
    if (rc || !round->to_restart || round->silence)
        return rc;
    json_array_clear(round->waiting);
    ask_one(round, round->to_restart, json_pack("{s:b}", "restart", true));
    return 0;
}

WAITS static int delete_join_tokens(struct cloud *cloud, struct arena *arena, struct error *err)
{
    struct control_entry *entries;
    uint32_t count;
    uint64_t revision;
    int rc = control_prefix(cloud->control, SLICE(JOIN_TOKEN_PREFIX), arena, &entries, &count, &revision);

    for (uint32_t i = 0; rc == 0 && i < count; i++)
        if ((rc = control_delete(cloud->control, entries[i].key, NULL)) == -ENOENT)
            rc = 0;
    return rc ? cloud_store_error(err, rc) : 0;
}

/* Lets a restore know, from the drives alone, that an older backup lacks a master key. */
WAITS static int name_master_key(struct cloud *cloud, const struct replacement *r, struct error *err)
{
    char id[2 * CRYPT_KEY_ID_BYTES + 1];

    hex_encode(id, r->master_key, sizeof r->master_key);
    int rc = control_put(cloud->control, SLICE(REPLACED_MASTER_KEY), slice_str(id), NULL);
    return rc ? cloud_store_error(err, rc) : 0;
}

/* --- The call. --- */

static int check_node(const struct cloud *cloud, struct error *err)
{
    const struct cloud_plan *plan = cloud->plan;

    if (!cluster_at_least(cloud, RELEASE_0_6))
        return error_set(err, -E_CONFLICT, "not every node runs 0.6 yet; finish the upgrade first");
    if (!plan->stored && plan->cluster_id)
        return error_set(err, -E_CONFLICT,
                         "a static configuration has no list of all its proxies, so its secrets cannot be "
                         "replaced");
    if (!control_key_may_write_members(plan) ||
        (authority_is_replaceable(plan) && !certificates_can_issue(plan)))
        return error_set(err, -E_CONFLICT, "run this on a control node that has tls/ca-key.pem");
    return 0;
}

WAITS static int check_recovery_key(struct cloud *cloud, struct error *err)
{
    struct recovery_sealer sealer;
    int rc = recovery_sealer_load(cloud->control, &sealer);

    if (rc == -ENOENT)
        return error_set(err, -E_CONFLICT,
                         "the new master key needs a backup, and the cluster has no recovery key; run "
                         "'ringstack cluster recovery-key create' first");
    return rc ? cloud_store_error(err, rc) : 0;
}

/* Enters the first stage. The key is on disk before the record names its CA. */
WAITS static int begin(struct cloud *cloud, struct replacement *r, struct error *err)
{
    char *ca = NULL;
    int rc = check_recovery_key(cloud, err);

    if (rc)
        return rc;
    if (cloud->services->replacing_secrets)
        return error_set(err, -EAGAIN, "this node is busy with a step");
    cloud->services->replacing_secrets = true;
    rc = authority_is_replaceable(cloud->plan) ? authority_make(cloud, &ca, err) : 0;
    uint32_t id = r->stage == SECRETS_DONE ? (uint32_t)env_random64(cloud->env) : r->id;
    if (rc == 0 && (json_object_set_new(r->record, "id", json_integer(id)) ||
                    json_object_set_new(r->record, "maker", json_integer(cloud->plan->node_id)) ||
                    json_object_set_new(r->record, "ca", json_string(ca ? ca : ""))))
        rc = error_set(err, -ENOMEM, "no memory");
    free(ca);
    if (rc == 0)
        rc = save_stage(cloud, r, SECRETS_ADD, err);
    cloud->services->replacing_secrets = false;
    return rc;
}

/* Two commands that each made a CA in place of the other's would never end, and would fill tls/ca.pem. */
static bool maker_may_send(const struct cloud *cloud, const struct replacement *r, uint32_t maker)
{
    return r->stage == SECRETS_ADD && maker != cloud->plan->node_id && node_answers(cloud, maker) &&
           llabs(cloud_wall_s(cloud) - json_number_of(r->record, "since")) < HANDOVER_S;
}

/* In the first stage nothing depends on the new CA. So if its maker is lost before it has sent the key, another does. */
WAITS static int find_key(struct round *round, struct replacement *r, char **ret_key, struct error *err)
{
    struct cloud *cloud = round->cloud;
    uint32_t maker = (uint32_t)json_number_of(r->record, "maker");

    if (!r->ca[0] || (*ret_key = authority_key(cloud, r->ca)) != NULL)
        return 0;
    if (maker_may_send(cloud, r, maker)) {
        wait_for(round, maker, "it has made the new CA, and gets a minute to send the key");
        return 0;
    }
    int rc = r->stage == SECRETS_ADD ? begin(cloud, r, err) : 0;
    if (rc || (*ret_key = authority_key(cloud, r->ca)) != NULL)
        return rc;
    return error_set(err, -E_CONFLICT, "this node lacks the new CA's key; run this on another control node");
}

WAITS static int advance(struct cloud *cloud, struct replacement *r, bool finish, json_t *waiting,
                         struct error *err)
{
    struct round round = {.cloud = cloud, .answers = json_object(), .waiting = waiting};
    char *key = NULL;

    arena_init(&round.arena, LIST_ARENA_MAX);
    int rc = find_key(&round, r, &key, err);
    round.key = key;
    if (rc == 0 && !round.incomplete)
        rc = go_round(&round, err);
    bool moves = rc == 0 && !round.incomplete && (r->stage != SECRETS_OVERLAP || finish);
    if (moves && (r->stage == SECRETS_ADD || r->stage == SECRETS_DROP))
        rc = delete_join_tokens(cloud, &round.arena, err);
    if (moves && rc == 0 && r->stage == SECRETS_ADD)
        rc = name_master_key(cloud, r, err);
    if (moves && rc == 0)
        rc = save_stage(cloud, r, r->stage + 1, err);
    free(key);
    json_decref(round.answers);
    arena_done(&round.arena);
    return rc;
}

int secrets_replace(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    bool finish = json_is_true(json_object_get(request, "finish"));
    struct replacement r = {0};
    json_t *waiting = json_array();
    int rc = check_node(cloud, err);

    if (rc == 0)
        rc = secrets_load(cloud, &r, err);
    if (rc == 0 && finish && (!r.revision || r.stage < SECRETS_OVERLAP))
        rc = error_set(err, -E_CONFLICT,
                       "clients could not get the new secrets yet; run the command without --finish first");
    if (rc == 0 && r.stage == SECRETS_DONE && !finish && json_is_true(json_object_get(request, "begin")))
        rc = begin(cloud, &r, err);
    else if (rc == 0 && r.stage != SECRETS_DONE)
        rc = advance(cloud, &r, finish, waiting, err);
    if (rc == 0)
        rc = describe(cloud, &r, json_incref(waiting), ret_answer, err);
    json_decref(waiting);
    json_decref(r.record);
    return rc;
}
