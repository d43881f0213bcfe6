/* admin/backup/protect/handover.c - a proxy that cannot reach a target hands the lead of backups and restores to another.
 *
 * Failed jobs are retried on the leader, so one proxy's broken route would otherwise stop the jobs of all. */
#include "admin/node_ask.h"
#include "admin/backup/protect/protection_private.h"
#include "admin/proxy_call.h"
#include "base/log.h"
#include "base/loops.h"
#include "proxy/backup/target/client.h"
#include "proxy/backup/target/usage.h"

enum { TICK_MS = 3000, PROBE_MS = 10000, OUTAGE_PAUSE_MS = 20000, LEADING_MIRRORS = 3 };

/* Any answer shows that the route works. */
WAITS static bool is_reachable(struct cloud *cloud, const char *name)
{
    const struct target_call call = {.method = "HEAD",
                                     .key = SLICE(TARGET_OWNER_KEY),
                                     .attempts = 1,
                                     .deadline = env_now(cloud->env) + PROBE_MS * NS_PER_MS};
    struct target_client *client = NULL;
    struct target_answer answer = {0};
    struct error err = {0};
    struct arena arena;

    if (target_client_open(cloud->services->targets, cloud->env, name, &client, &err) != 0)
        return false;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    (void)target_call(client, &call, &arena, &answer, &err);
    arena_done(&arena);
    target_client_free(client);
    return answer.status != 0;
}

/* By the name of each target for backups: does it answer? */
WAITS static json_t *probe_targets(struct cloud *cloud)
{
    json_t *reach = json_object();
    char name[TARGET_NAME_MAX + 1] = "";

    for (const Rs__Target *t; (t = target_next(cloud->services->targets, name)) != NULL;) {
        snprintf(name, sizeof name, "%s", t->name);
        if (t->bucket[0])
            json_object_set_new(reach, name, json_boolean(is_reachable(cloud, name)));
    }
    return reach;
}

int protection_call_reach(struct cloud *cloud, const json_t *request, json_t **ret_answer, struct error *err)
{
    int rc = proxy_call_check(cloud, err);

    (void)request;
    if (rc == 0)
        *ret_answer = probe_targets(cloud);
    return rc;
}

/* The peer must lose no target, or two proxies that each miss another would trade the lead without end. */
static bool reaches_more(const json_t *peer, json_t *own)
{
    bool gains = false;

    for (void *at = json_object_iter(own); at; at = json_object_iter_next(own, at)) {
        bool here = json_is_true(json_object_iter_value(at));
        bool there = json_is_true(json_object_get(peer, json_object_iter_key(at)));

        if (here && !there)
            return false;
        gains |= there && !here;
    }
    return gains;
}

static void keep_answer(void *answers, uint32_t node, const json_t *answer)
{
    (void)node;
    json_array_append_new(answers, json_deep_copy(answer));
}

/* This proxy's probe comes last, so that the end of the target's own outage does not look like a broken route. */
WAITS static bool is_cut_off(struct cloud *cloud)
{
    json_t *request = json_object(), *answers = json_array();
    bool cut_off = false;

    json_decref(node_ask_all(cloud, "target-reach", OPERATOR_CALL_MS, request, keep_answer, answers));
    json_t *own = probe_targets(cloud);
    for (size_t i = 0; i < json_array_size(answers); i++)
        cut_off |= reaches_more(json_array_get(answers, i), own);
    json_decref(own);
    json_decref(answers);
    json_decref(request);
    return cut_off && !task_cancelled();
}

/* A recovery's work does not stop with the agents. */
static bool may_hand_over(struct protection *pr)
{
    return pr->cloud->ready && pr->cloud->plan->node_count > 1 && !protection_is_paused(pr);
}

WAITS static int hand_over_if_cut_off(void *arg)
{
    struct protection *pr = arg;
    struct services *services = pr->cloud->services;

    assert(task_loop() == 0);
    if (!may_hand_over(pr))
        return 0;
    const struct mirror *mirrors[LEADING_MIRRORS] = {&pr->mirror, &cinder_rest(services->cinder)->mirror,
                                                     &recovery_rest(services->recovery)->mirror};
    bool leads = false;

    for (int i = 0; i < LEADING_MIRRORS; i++)
        leads |= agents_can_resign(mirrors[i]);
    if (!leads || !targets_take_unanswered(services->targets))
        return 0;
    if (!is_cut_off(pr->cloud) || !may_hand_over(pr))
        return OUTAGE_PAUSE_MS;
    log_warn("target.cut_off", "why=\"another proxy reaches more targets, and takes over the backups\"");
    for (int i = 0; i < LEADING_MIRRORS; i++)
        agents_resign(mirrors[i]);
    return 0;
}

int protection_handover_start(struct protection *pr)
{
    return cloud_job(pr->cloud, &pr->job[JOB_HANDOVER], "protection.handover", hand_over_if_cut_off, pr,
                     TICK_MS, 0);
}
