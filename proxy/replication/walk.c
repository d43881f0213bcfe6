/* Queues the objects that a container had before it was replicated, and those to compare; see look.h. */
#include "proxy/replication/look.h"

#include <assert.h>

enum {
    PAGE = 128,
    LISTED_PAGE = 900, /* Usually within one page of the destination's listing. */
    WRITERS = 8
};

bool look_is_existing(const Rs__ReplicationRules *rules, const Rs__ReplicationRule *any, struct slice name,
                      const Rs__ObjectMeta *meta)
{
    if (replica_state(meta, any))
        return false;
    const Rs__ReplicationRule *rule = replication_rule_for(rules, any, name, meta);
    if (!rule || !rule->existing)
        return false;
    /* Replicas that come later go no further. */
    if (meta_is_replica(meta))
        return meta->replication->arrived_us <= rules->since_us;
    return meta->modified_us <= rules->since_us + CLOCKS_APART_S * US_PER_S;
}

struct walk {
    struct look *look;
    struct slice names[PAGE];
    uint32_t count, next;
    struct slice compare; /* How; empty: not at all. */
    int rc;
};

WAITS static int queue(struct look *look, Rs__Event *event)
{
    struct event_queues *queues = look->target->options->queues;

    event->time_us = event_now_us(queues);
    event->account = look->container->config->account;
    event->bucket = look->container->config->name;
    struct event_key key = event_key_at(event->time_us, env_random64(look->env));
    return event_queue_put(queues, replication_queue_of(look->target->name).name, &key, event,
                           look_deadline(look), &look->err);
}

WAITS static void queue_names(void *arg)
{
    struct walk *walk = arg;

    while (walk->rc == 0 && walk->next < walk->count) {
        Rs__Event event = RS__EVENT__INIT;
        event.key = pb_data(walk->names[walk->next++]);
        event.rule = pb_data(walk->compare);
        int rc = queue(walk->look, &event);
        if (rc)
            walk->rc = rc;
    }
}

/* Marks the versions that need a look of their own. */
WAITS static void choose_versions(const struct walk *walk, const Rs__ReplicationRules *rules,
                                  const Rs__ReplicationRule *destination, const struct version_page *page,
                                  bool *io_wanted)
{
    bool confirmed[LISTED_PAGE] = {0};

    if (slice_is(walk->compare, COMPARE_SLOWLY))
        s3_confirm_by_listing(walk->look, destination, pb_slice(walk->look->causes->event->key), page,
                              confirmed);
    for (uint32_t i = 0; i < page->count; i++) {
        const struct version_item *item = &page->items[i];

        io_wanted[i] |=
            (replica_state(item->meta, destination) && !confirmed[i]) ||
            (slice_is(walk->compare, COMPARE_NOW) && brought_back_unsent(item->meta, destination)) ||
            look_is_existing(rules, destination, item->name, item->meta);
    }
}

/* Cuts the page short after PAGE chosen names. */
WAITS static void choose_names(struct walk *walk, const Rs__ReplicationRules *rules,
                               struct version_page *page)
{
    const Rs__ReplicationRule *destinations[REPLICATION_DESTINATIONS_MAX];
    uint32_t count = replication_destinations(rules, walk->look->target->name, destinations);
    bool wanted[LISTED_PAGE] = {0};

    assert(page->count <= LISTED_PAGE);
    for (uint32_t i = 0; i < count; i++)
        choose_versions(walk, rules, destinations[i], page, wanted);
    for (uint32_t i = 0; i < page->count; i++) {
        struct slice name = page->items[i].name;

        /* The page may end amid the versions of its last name. */
        wanted[i] |= rules->n_rules == 0 || (page->more && i + 1 == page->count);
        if (wanted[i] && !(walk->count && slice_equal(walk->names[walk->count - 1], name)))
            walk->names[walk->count++] = name;
        if (walk->count == PAGE && i + 1 < page->count) {
            page->count = i + 1;
            page->more = true;
        }
    }
}

static bool wants_walk(const struct look *look, const Rs__ReplicationRules *rules)
{
    bool asked = look->causes->event->rule.len > 0;
    struct sync_to to;

    if (sync_to_parse(container_document(look->container, SYNC_TO_DOCUMENT), &to))
        return strcmp(to.target, look->target->name) == 0;
    for (size_t i = 0; i < rules->n_rules; i++)
        if (rules->rules[i]->enabled && (asked || rules->rules[i]->existing) &&
            strcmp(rules->rules[i]->target, look->target->name) == 0)
            return true;
    return false;
}

/* The next page is queued behind this one's names, so the walk goes no faster than the target takes them. */
int look_walk(struct look *look)
{
    struct version_range range = {.after = pb_slice(look->causes->event->key), .limit = PAGE};
    const Rs__ReplicationRules *rules = replication_rules(look->container, &look->arena);
    struct walk walk = {.look = look};
    Rs__Event rest = RS__EVENT__INIT;
    struct version_page page;

    if (!rules)
        return -ENOMEM;
    if (!wants_walk(look, rules))
        return 0;
    bool slow = slice_is(pb_slice(look->causes->event->rule), COMPARE_SLOWLY);
    if (slow && rules->n_rules)
        range.limit = LISTED_PAGE;
    int rc = object_list_versions(look->objects, look->container, &range, look_deadline(look), &look->arena,
                                  &page, &look->err);
    if (rc)
        return rc;
    if (slow)
        compare_check_pace(look->target);
    if (rules->n_rules || look->causes->event->rule.len)
        walk.compare = slow ? SLICE(COMPARE_SLOWLY) : SLICE(COMPARE_NOW);
    choose_names(&walk, rules, &page);
    env_parallel(look->env, "replication.walk", WRITERS, queue_names, &walk);
    if (walk.rc || !page.more || page.count == 0)
        return walk.rc;
    if (look->causes->event->rule.len)
        return compare_queue(look->target->options, look->target->name, look->container->account,
                             look->container->name, page.items[page.count - 1].name,
                             slow ? look->target : NULL, &look->err);
    rest.type = REPLICATE_CONTAINER;
    rest.key = pb_data(page.items[page.count - 1].name);
    return queue(look, &rest);
}
