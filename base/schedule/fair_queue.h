/* base/schedule/fair_queue.h - the order in which waiting work gets a core, a drive or a link. No I/O, no clock, no allocation.
 *
 * Start-time fair queuing on two levels. Classes share by weight, and the projects of a class share equally. Items of
 * one project and class keep their order, except that demoted ones may pass.
 * A class or project that has used less than its share goes first. */
#ifndef BASE_SCHEDULE_FAIR_QUEUE_H
#define BASE_SCHEDULE_FAIR_QUEUE_H

#include "base/schedule/flow.h"

enum {
    FAIR_PROJECTS_MAX = 64, /* That wait in one class at once. Further ones share a turn with one of those. */
    /* A project that pauses keeps this much of its unused share, since a client with one request at a time
     * is absent from the queue between its requests. */
    FAIR_BURST_BYTES = 4 * 1024 * 1024,
    FAIR_ALL_CLASSES = (1 << FLOW_CLASSES) - 1,
    FAIR_INTERACTIVE_ONLY = 1 << FLOW_INTERACTIVE
};

/* Part of what waits. */
struct fair_item {
    struct fair_item *next, *prev; /* A ring. */
    uint32_t cost;
    uint8_t flow_class, slot;
    uint8_t passes_left; /* So many demoted items may still go before it. */
};

/* Virtual times wrap around, and are compared by their difference. */
struct fair_class {
    uint64_t served;  /* Cost divided by weight. */
    uint64_t clock;   /* The latest 'served' at which one of its projects had a turn. */
    uint64_t waiting; /* A bit for each slot with items. */
    uint32_t slots_used;
    struct fair_project {
        struct fair_item *first;
        uint64_t served;
        uint32_t key;
    } slots[FAIR_PROJECTS_MAX];
};

/* Begins as zeros, and owns no memory. */
struct fair_queue {
    uint32_t count;
    uint32_t waiting; /* A bit for each class with items. */
    uint64_t clock;   /* The latest 'served' at which a class had a turn. */
    struct fair_class classes[FLOW_CLASSES];
};

/* 'cost' is in bytes, and includes what the resource could have moved in the item's fixed overhead. */
void fair_queue_push(struct fair_queue *queue, struct fair_item *item, struct flow flow, uint32_t cost);
/* The item whose turn it is among 'classes', a bit for each; NULL if none of them waits. */
struct fair_item *fair_queue_peek(const struct fair_queue *queue, uint32_t classes);
/* Removes an item that fair_queue_peek() gave, and charges its cost. */
void fair_queue_take(struct fair_queue *queue, struct fair_item *item);
struct fair_item *fair_queue_pop(struct fair_queue *queue); /* Both, among all classes. */
/* Removes any item, free of charge. */
void fair_queue_remove(struct fair_queue *queue, struct fair_item *item);

uint32_t fair_class_weight(enum flow_class flow_class);

#endif
