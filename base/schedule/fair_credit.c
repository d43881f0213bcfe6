/* base/schedule/fair_credit.c - see base/schedule/fair_credit.h. */
#include "base/schedule/fair_credit.h"

#include <assert.h>

/* On its task's stack. */
struct waiter {
    struct fair_item item; /* First. */
    uint32_t amount;
    struct wait_group served;
};

static void serve_waiters(struct fair_credit *credit)
{
    for (;;) {
        struct waiter *waiter = (struct waiter *)fair_queue_peek(&credit->waiting, FAIR_ALL_CLASSES);

        if (!waiter || waiter->amount > credit->available)
            return;
        fair_queue_take(&credit->waiting, &waiter->item);
        credit->available -= waiter->amount;
        wait_group_done(&waiter->served);
    }
}

/* The queue counts in bytes, so a slot must weigh as much as a request. */
static uint32_t cost_of(uint32_t amount)
{
    return amount > FLOW_SMALL_BYTES ? amount : FLOW_SMALL_BYTES;
}

static void add_waiter(struct fair_credit *credit, struct waiter *waiter, uint32_t amount)
{
    *waiter = (struct waiter){.amount = amount};
    wait_group_add(&waiter->served, 1);
    fair_queue_push(&credit->waiting, &waiter->item, task_flow(), cost_of(amount));
    serve_waiters(credit);
}

WAITS int fair_credit_take(struct fair_credit *credit, uint32_t amount)
{
    struct waiter waiter;

    add_waiter(credit, &waiter, amount);
    int rc = wait_group_wait(&waiter.served, TASK_FOREVER);
    if (rc == 0)
        return 0;
    assert(waiter.served.count == 1);
    fair_queue_remove(&credit->waiting, &waiter.item);
    serve_waiters(credit); /* It may have stood before smaller requests. */
    return rc;
}

WAITS void fair_credit_take_shielded(struct fair_credit *credit, uint32_t amount)
{
    struct waiter waiter;

    add_waiter(credit, &waiter, amount);
    wait_group_wait_shielded(&waiter.served);
}

void fair_credit_give(struct fair_credit *credit, uint32_t amount)
{
    credit->available += amount;
    serve_waiters(credit);
}
