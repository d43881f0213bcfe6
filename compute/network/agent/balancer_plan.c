/* Copies from the records what a worker needs to run a load balancer. See balancer.h. */
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <xxhash.h>

#include "compute/network/agent/balancer.h"

/* Members and listeners begin with their ID. */
static int by_id(const void *id, const void *element)
{
    return strcmp(id, element);
}

struct plan_member *plan_member(const struct plan *plan, const char *id)
{
    return plan ? bsearch(id, plan->members, plan->member_count, sizeof *plan->members, by_id) : NULL;
}

struct plan_listener *plan_listener(const struct plan *plan, const char *id)
{
    return plan ? bsearch(id, plan->listeners, plan->listener_count, sizeof *plan->listeners, by_id) : NULL;
}

void plan_count(struct plan_listener *listener, int which, int64_t reading)
{
    listener->unreported[which] +=
        reading >= listener->seen[which] ? reading - listener->seen[which] : reading;
    listener->seen[which] = reading;
}

void balancer_set_health(struct balancer *balancer, struct plan_member *member, enum health health)
{
    balancer->replan |= member->steers && (member->health == HEALTH_DOWN) != (health == HEALTH_DOWN);
    member->health = health;
    member->streak = 0;
}

static void recall_health(struct plan_member *m, const struct lb_tree *tree, const struct plan *old)
{
    const struct plan_member *before = plan_member(old, m->id);

    if (!old && lb_listed(tree->report->down, tree->report->n_down, m->id))
        m->health = HEALTH_DOWN;
    if (!before || before->checker != m->checker)
        return;
    m->health = before->health;
    m->streak = before->streak;
    m->sent_ms = before->socket < 0 ? before->sent_ms : 0;
}

static void add_member(struct plan *plan, const struct lb_tree *tree, const Rs__LbMember *member,
                       const struct plan *old)
{
    const Rs__LbPool *pool = lb_find(tree, LB_POOL, member->parent_id);
    struct plan_member m = {.port = member->protocol_port, .weight = member->weight, .socket = -1};

    if (!member->admin_state_up || !pool || !pool->admin_state_up || !ip_parse(member->address, &m.address))
        return;
    snprintf(m.id, sizeof m.id, "%s", member->id);
    const Rs__LbMonitor *monitor = lb_monitor(tree, pool->id);
    if (monitor) {
        m.checker = lb_is(monitor->type, "PING")          ? CHECK_PING
                    : lb_is(monitor->type, "UDP-CONNECT") ? CHECK_UDP
                                                          : CHECK_HAPROXY;
        m.steers = m.checker != CHECK_HAPROXY || lb_is(pool->protocol, "UDP");
        if (!ip_parse(member->monitor_address, &m.check_address))
            m.check_address = m.address;
        m.check_port = member->monitor_port ? member->monitor_port : member->protocol_port;
        m.delay_ms = monitor->delay * 1000;
        m.timeout_ms = monitor->timeout * 1000;
        m.rise = monitor->max_retries;
        m.fall = monitor->max_retries_down;
        recall_health(&m, tree, old);
    }
    plan->members[plan->member_count++] = m;
}

/* "ID-0.pem" is the first text, such as a listener's default certificate, and "ID.list" names all. */
static int add_keys(struct plan *plan, const char *id, struct slice bundles)
{
    const char *list = "";

    for (uint32_t i = 0; list; i++) {
        struct plan_file *file = arena_new(&plan->arena, struct plan_file);
        const char *name = bundles.size ? arena_printf(&plan->arena, "%s-%u.pem", id, i)
                                        : arena_printf(&plan->arena, "%s.list", id);
        if (!file || !name)
            break;
        *file = (struct plan_file){.next = plan->keys, .name = name, .content = slice_str(list)};
        plan->keys = file;
        if (!bundles.size)
            return 0;
        file->content = slice_of(bundles.data, strnlen((const char *)bundles.data, bundles.size - 1));
        bundles = slice_from(bundles, file->content.size + 1);
        list = arena_printf(&plan->arena, "%s%s\n", list, name);
    }
    return -ENOMEM;
}

static int add_listener(struct plan *plan, const struct mirror *mirror, const struct sealed_key *key,
                        const Rs__LbListener *listener, const struct plan *old)
{
    struct plan_listener *l = &plan->listeners[plan->listener_count++];
    const struct plan_listener *before = plan_listener(old, listener->id);
    struct slice bundles;

    if (before)
        *l = *before;
    snprintf(l->id, sizeof l->id, "%s", listener->id);
    l->udp_port = lb_is(listener->protocol, "UDP") ? listener->protocol_port : 0;
    plan->udp |= l->udp_port != 0;
    if (!listener->default_tls_container_ref[0] || !listener->admin_state_up)
        return 0;
    int rc = sealed_open(mirror, key, listener->id, &plan->arena, &bundles);
    return rc ? rc : add_keys(plan, listener->id, bundles);
}

static int add_pool_keys(struct plan *plan, const struct mirror *mirror, const struct sealed_key *key,
                         const Rs__LbPool *pool)
{
    struct slice texts;

    if (!pool->tls_enabled || !lb_has_secrets(pool))
        return 0;
    int rc = sealed_open(mirror, key, pool->id, &plan->arena, &texts);
    return rc ? rc : add_keys(plan, pool->id, texts);
}

static int fill(struct plan *plan, const struct mirror *mirror, const struct sealed_key *key,
                const Rs__LbBalancer *lb, const char *space, const struct plan *old)
{
    struct lb_tree *tree = lb_tree_load(mirror, lb, &plan->arena);

    if (!tree)
        return -ENOMEM;
    plan->members = arena_array(&plan->arena, struct plan_member, lb_count(tree, LB_MEMBER, NULL) + 1);
    plan->listeners = arena_array(&plan->arena, struct plan_listener, lb_count(tree, LB_LISTENER, NULL) + 1);
    if (!plan->members || !plan->listeners)
        return -ENOMEM;
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL) {
        int rc = add_listener(plan, mirror, key, listener, old);
        if (rc)
            return rc;
    }
    LB_EACH(Rs__LbPool, pool, tree, LB_POOL, NULL) {
        int rc = add_pool_keys(plan, mirror, key, pool);
        if (rc)
            return rc;
    }
    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, NULL)
        if (lb->admin_state_up)
            add_member(plan, tree, member, old);
    haproxy_configure(plan, tree, space);
    balancer_write_rules(plan, mirror, tree);
    plan->hash = XXH3_64bits(plan->config.size ? plan->config.data : "", plan->config.size);
    for (const struct plan_file *file = plan->keys; file; file = file->next)
        plan->hash = XXH3_64bits_withSeed(file->content.data, file->content.size, plan->hash);
    return plan->config.failed || plan->states.failed || plan->rules.failed ? -E_LIMIT : 0;
}

int plan_new(const struct mirror *mirror, const struct sealed_key *key, const Rs__LbBalancer *lb,
             const char *space, const struct plan *old, struct plan **ret_plan)
{
    struct plan *plan = calloc(1, sizeof *plan);

    if (!plan)
        return -ENOMEM;
    arena_init(&plan->arena, WANT_BYTES_MAX);
    plan->generation = lb->generation;
    plan->config.limit = plan->states.limit = plan->rules.limit = WANT_TEXT_MAX;
    int rc = fill(plan, mirror, key, lb, space, old);
    if (rc)
        plan_free(plan);
    else
        *ret_plan = plan;
    return rc;
}

struct plan *plan_free(struct plan *plan)
{
    if (!plan)
        return NULL;
    for (uint32_t i = 0; i < plan->member_count; i++)
        if (plan->members[i].socket >= 0)
            close(plan->members[i].socket);
    for (const struct plan_file *file = plan->keys; file; file = file->next)
        OPENSSL_cleanse((void *)file->content.data, file->content.size);
    text_done(&plan->config);
    text_done(&plan->states);
    text_done(&plan->rules);
    arena_done(&plan->arena);
    free(plan);
    return NULL;
}
