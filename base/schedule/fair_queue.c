/* base/schedule/fair_queue.c - see base/schedule/fair_queue.h. */
#include "base/schedule/fair_queue.h"

#include <assert.h>
#include <stdbool.h>

#include "base/mutant.h"

enum { WEIGHT_MAX = 64, PASSES_MAX = 8 };

static const uint8_t weights[FLOW_CLASSES] = {
    [FLOW_INTERACTIVE] = WEIGHT_MAX, [FLOW_BULK] = 16, [FLOW_BACKGROUND] = 2, [FLOW_REBUILD] = 8,
    [FLOW_URGENT_REBUILD] = 32,
};

uint32_t fair_class_weight(enum flow_class flow_class)
{
    assert(flow_class < FLOW_CLASSES);
    return weights[flow_class];
}

static bool is_before(uint64_t a, uint64_t b)
{
    return (int64_t)(a - b) < 0;
}

static uint64_t later_of(uint64_t a, uint64_t b)
{
    return is_before(a, b) ? b : a;
}

static uint64_t slot_bit(uint32_t slot)
{
    return UINT64_C(1) << slot;
}

/* The slot among 'slots', a bit for each, whose project was served least. */
static uint32_t find_least_served(const struct fair_class *c, uint64_t slots)
{
    uint32_t least = (uint32_t)__builtin_ctzll(slots);

    for (slots &= slots - 1; slots; slots &= slots - 1) {
        uint32_t slot = (uint32_t)__builtin_ctzll(slots);

        if (is_before(c->slots[slot].served, c->slots[least].served))
            least = slot;
    }
    return least;
}

static uint32_t find_slot(struct fair_class *c, uint32_t key)
{
    for (uint32_t slot = 0; slot < c->slots_used; slot++)
        if (c->slots[slot].key == key)
            return slot;
    if (c->waiting == UINT64_MAX)
        return key % FAIR_PROJECTS_MAX;
    /* A slot that changes hands keeps its time: else projects that evict each other would always be first. */
    if (c->slots_used == FAIR_PROJECTS_MAX) {
        uint32_t slot = find_least_served(c, ~c->waiting);

        c->slots[slot].key = key;
        return slot;
    }
    c->slots[c->slots_used] = (struct fair_project){.key = key, .served = c->clock};
    return c->slots_used++;
}

static struct fair_item *find_passable(const struct fair_project *project)
{
    struct fair_item *item = project->first;

    do {
        if (item->passes_left > 0)
            return item;
        item = item->next;
    } while (item != project->first);
    return NULL;
}

static void insert_item(struct fair_project *project, struct fair_item *item, bool may_pass)
{
    struct fair_item *passed = may_pass ? find_passable(project) : NULL;

    item->next = passed ? passed : project->first;
    item->prev = item->next->prev;
    item->prev->next = item->next->prev = item;
    if (!passed)
        return;
    passed->passes_left--;
    if (passed == project->first)
        project->first = item;
}

void fair_queue_push(struct fair_queue *queue, struct fair_item *item, struct flow flow, uint32_t cost)
{
    assert(flow.flow_class < FLOW_CLASSES && cost > 0);
    if (flow.project != 0 && named_mutant("projects-merged"))
        flow.project = 0;
    struct fair_class *c = &queue->classes[flow.flow_class];
    uint32_t slot = find_slot(c, flow.project);
    struct fair_project *project = &c->slots[slot];

    *item = (struct fair_item){
        .next = item, .prev = item, .cost = cost, .flow_class = flow.flow_class, .slot = (uint8_t)slot};
    item->passes_left = flow.demoted ? 0 : PASSES_MAX;
    queue->count++;
    if (project->first) {
        insert_item(project, item, flow.demoted);
        return;
    }
    if (!c->waiting)
        c->served = later_of(c->served, queue->clock);
    project->served = later_of(project->served, c->clock - FAIR_BURST_BYTES);
    project->first = item;
    c->waiting |= slot_bit(slot);
    queue->waiting |= 1U << flow.flow_class;
}

/* Interactive work may run ahead of its share by a burst. So it goes first, unless it would starve the rest. */
static uint64_t due_time(const struct fair_queue *queue, uint32_t flow_class)
{
    return queue->classes[flow_class].served - (flow_class == FLOW_INTERACTIVE ? FAIR_BURST_BYTES : 0);
}

struct fair_item *fair_queue_peek(const struct fair_queue *queue, uint32_t classes)
{
    classes &= queue->waiting;
    if (!classes)
        return NULL;
    uint32_t first = (uint32_t)__builtin_ctz(classes);
    for (classes &= classes - 1; classes; classes &= classes - 1) {
        uint32_t other = (uint32_t)__builtin_ctz(classes);

        if (is_before(due_time(queue, other), due_time(queue, first)) && !named_mutant("class-starved"))
            first = other;
    }
    const struct fair_class *c = &queue->classes[first];
    return c->slots[find_least_served(c, c->waiting)].first;
}

void fair_queue_remove(struct fair_queue *queue, struct fair_item *item)
{
    struct fair_class *c = &queue->classes[item->flow_class];
    struct fair_project *project = &c->slots[item->slot];

    assert(queue->count > 0 && project->first);
    queue->count--;
    if (item->next != item) {
        item->prev->next = item->next;
        item->next->prev = item->prev;
        if (project->first == item)
            project->first = item->next;
        return;
    }
    assert(project->first == item);
    project->first = NULL;
    c->waiting &= ~slot_bit(item->slot);
    if (!c->waiting)
        queue->waiting &= ~(1U << item->flow_class);
}

void fair_queue_take(struct fair_queue *queue, struct fair_item *item)
{
    struct fair_class *c = &queue->classes[item->flow_class];
    struct fair_project *project = &c->slots[item->slot];

    assert(project->first == item);
    /* A class that its caller held back has no claim to what others used meanwhile. */
    c->served = later_of(c->served, queue->clock - FAIR_BURST_BYTES);
    queue->clock = later_of(queue->clock, due_time(queue, item->flow_class));
    c->served += (uint64_t)item->cost * (WEIGHT_MAX / weights[item->flow_class]);
    c->clock = later_of(c->clock, project->served);
    project->served += item->cost;
    fair_queue_remove(queue, item);
}

struct fair_item *fair_queue_pop(struct fair_queue *queue)
{
    struct fair_item *item = fair_queue_peek(queue, FAIR_ALL_CLASSES);

    if (item)
        fair_queue_take(queue, item);
    return item;
}
