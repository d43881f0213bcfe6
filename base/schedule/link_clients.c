/* base/schedule/link_clients.c - see base/schedule/link_clients.h. */
#include "base/schedule/link_clients.h"

#include <assert.h>
#include <math.h>

#include "base/env.h"

enum {
    RATE_MIN = 256 * 1024,
    STEP_US = 600,
    STEP_BYTES_MAX = 1024 * 1024,
    CUT_APART_MS = 200,
    SAMPLE_MS = 150,
    PRESENT_MS = 300,
    PERIOD_MS = 10000,
    ABSENT_MS = 2000, /* Without a client's transfer; then the floor is forgotten. */
    CATCH_UP_MS = 3,  /* The event loop's timers are coarse. */
    WAIT_MAX_MS = 1000,
    DRAIN_MS = 20,   /* After writes above the floor, pacers have so long to drain their queue. */
    FORGET_MS = 5000 /* Without a cut. */
};

static const double AVERAGE_S = 0.03, CUT = 0.75, FLOOR = 0.8;
/* The part of the best rate that is divided equally among downloading projects. */
static const double OWED = 0.95;
/* Growth speeds up with the time since a cut. */
static const double GROWTH_PER_S2 = 0.5;
/* A proxy sends on at least as much as it reads. So a limit that uploads already obey is not cut again. */
static const double BUSIER = 1.1;

static double floor_rate(const struct link_clients *clients)
{
    return FLOOR * fmax(clients->best[0], clients->best[1]);
}

static void finish_sample(struct link_clients *clients, int64_t now)
{
    double bytes = fmax((double)clients->in_bytes, (double)clients->out_bytes);

    if (now - clients->period_at >= PERIOD_MS * NS_PER_MS) {
        clients->best[1] = clients->best[0];
        clients->best[0] = 0;
        clients->period_at = now;
    }
    /* A rate must last for two samples, since socket buffers take a burst faster than the link does. */
    double rate = bytes * NS_PER_S / (double)(now - clients->sample_at);
    clients->best[0] = fmax(clients->best[0], fmin(rate, clients->last_rate));
    clients->last_rate = rate;
    if (now - clients->client_at >= ABSENT_MS * NS_PER_MS)
        clients->best[0] = clients->best[1] = 0;
    clients->in_bytes = clients->out_bytes = 0;
    clients->sample_at = now;
}

/* Moves '*at' on by the time that 'bytes' take at 'rate', but no further than 'ahead_ms' from now. */
static void charge_bytes(int64_t *at, int64_t now, uint64_t bytes, double rate, int64_t ahead_ms)
{
    assert(rate >= RATE_MIN);
    if (*at < now - CATCH_UP_MS * NS_PER_MS)
        *at = now - CATCH_UP_MS * NS_PER_MS;
    *at += (int64_t)((double)bytes * NS_PER_S / rate);
    if (*at > now + ahead_ms * NS_PER_MS)
        *at = now + ahead_ms * NS_PER_MS;
}

static void advance_time(struct link_clients *clients, int64_t now)
{
    if (now <= clients->updated_at) /* Another loop has read the clock later. */
        return;
    double elapsed = (double)(now - clients->updated_at) / NS_PER_S, kept = exp(-elapsed / AVERAGE_S);
    double since_cut = (double)(now - clients->cut_at) / NS_PER_S;

    clients->in_rate *= kept;
    clients->out_rate *= kept;
    clients->limit = now - clients->cut_at < FORGET_MS * NS_PER_MS
                         ? clients->limit * (1 + GROWTH_PER_S2 * since_cut * elapsed)
                         : 0;
    clients->updated_at = now;
    if (now - clients->sample_at >= SAMPLE_MS * NS_PER_MS)
        finish_sample(clients, now);
}

void link_clients_note_write(struct link_clients *clients, int64_t now, uint64_t bytes)
{
    advance_time(clients, now);
    clients->out_rate += (double)bytes / AVERAGE_S;
    clients->out_bytes += bytes;
    if (floor_rate(clients) >= RATE_MIN)
        charge_bytes(&clients->write_at, now, bytes, floor_rate(clients), DRAIN_MS);
}

uint64_t link_clients_spare_bytes(struct link_clients *clients, int64_t now)
{
    advance_time(clients, now);
    if (floor_rate(clients) < RATE_MIN || clients->write_at > now)
        return 0;
    return (uint64_t)(floor_rate(clients) * NS_PER_MS / NS_PER_S);
}

uint64_t link_clients_step_bytes(const struct link_clients *clients, double paced_rate)
{
    double rate = fmin(paced_rate, fmin(clients->out_rate, floor_rate(clients) / FLOOR));

    return (uint64_t)fmin(STEP_BYTES_MAX, rate * STEP_US * NS_PER_US / NS_PER_S);
}

void link_clients_note_queue(struct link_clients *clients, int64_t now)
{
    advance_time(clients, now);
    if (now - clients->cut_at < CUT_APART_MS * NS_PER_MS || clients->in_rate <= BUSIER * clients->out_rate ||
        floor_rate(clients) < RATE_MIN)
        return;
    clients->limit = CUT * (clients->limit > 0 ? fmin(clients->limit, clients->in_rate) : clients->in_rate);
    clients->limit = fmax(floor_rate(clients), clients->limit);
    clients->cut_at = now;
}

void link_clients_note_lasting_queue(struct link_clients *clients, int64_t now)
{
    advance_time(clients, now);
    if (clients->last_rate < FLOOR * floor_rate(clients))
        clients->best[0] = clients->best[1] = clients->last_rate;
}

static uint32_t count_other_projects(const int64_t share_at[LINK_PROJECT_SLOTS], int64_t now,
                                     uint32_t own_slot)
{
    uint32_t count = 0;

    for (uint32_t slot = 0; slot < LINK_PROJECT_SLOTS; slot++)
        count += slot != own_slot && share_at[slot] > now - PRESENT_MS * NS_PER_MS;
    return count;
}

int64_t link_clients_note_read(struct link_clients *clients, int64_t now, uint32_t project, uint64_t bytes)
{
    advance_time(clients, now);
    clients->in_rate += (double)bytes / AVERAGE_S;
    clients->in_bytes += bytes;
    clients->client_at = now;
    if (clients->limit == 0)
        return now;
    charge_bytes(&clients->read_at, now, bytes, clients->limit, WAIT_MAX_MS);
    /* A project within its share does not wait behind the many connections of another. */
    uint32_t slot = project % LINK_PROJECT_SLOTS;
    int64_t *share_at = &clients->read_share_at[slot];
    charge_bytes(share_at, now, bytes * (1 + count_other_projects(clients->read_share_at, now, slot)),
                 clients->limit, WAIT_MAX_MS);
    return *share_at < clients->read_at ? *share_at : clients->read_at;
}

void link_clients_note_download(struct link_clients *clients, int64_t now, uint32_t project, uint64_t bytes)
{
    uint32_t slot = project % LINK_PROJECT_SLOTS;

    link_clients_note_write(clients, now, bytes);
    clients->client_at = now;
    if (floor_rate(clients) >= RATE_MIN)
        charge_bytes(&clients->write_share_at[slot], now,
                     bytes * (1 + count_other_projects(clients->write_share_at, now, slot)),
                     floor_rate(clients) / FLOOR * OWED, DRAIN_MS);
}

uint64_t link_clients_owed_bytes(const struct link_clients *clients, int64_t now, uint32_t project)
{
    uint32_t slot = project % LINK_PROJECT_SLOTS;

    if (floor_rate(clients) < RATE_MIN || clients->write_share_at[slot] > now ||
        count_other_projects(clients->write_share_at, now, slot) == 0)
        return 0;
    return (uint64_t)(floor_rate(clients) * NS_PER_MS / NS_PER_S);
}

bool link_clients_is_below_floor(const struct link_clients *clients)
{
    return fmax(clients->in_rate, clients->out_rate) < FLOOR * floor_rate(clients);
}
