/* tools/sim/hardware.c - see hardware.h. Its choices do not use the run's generator, so they shift no fault. */
#include "tools/sim/hardware.h"

#include <assert.h>

enum { MB = 1000 * 1000, STRIPE_BYTES = 128 * 1024, STREAM_KINDS = 3, STREAM_SPEEDS = 4 };

struct hardware hardware_make(uint32_t drive_kind, uint32_t link_kind, uint64_t seed)
{
    static const struct drive_speed drives[HARDWARE_DRIVE_KINDS] = {
        {.bytes_per_s = 180 * MB, .seek_us = 8000, .channels = 1},
        {.bytes_per_s = 450 * MB, .channels = 4},
        {.bytes_per_s = 2000 * MB, .channels = DRIVE_CHANNELS_MAX},
    };
    static const uint64_t links_mbit[HARDWARE_LINK_KINDS] = {250, 1000, 10000};
    struct rng rng;

    assert(drive_kind < HARDWARE_DRIVE_KINDS && link_kind < HARDWARE_LINK_KINDS);
    struct hardware hardware = {drives[drive_kind], links_mbit[link_kind] * MB / 8};
    rng_init(&rng, seed, STREAM_SPEEDS);
    hardware.drive.bytes_per_s = hardware.drive.bytes_per_s * rng_between(&rng, 75, 125) / 100;
    hardware.drive.seek_us = hardware.drive.seek_us * (uint32_t)rng_between(&rng, 75, 125) / 100;
    return hardware;
}

struct hardware hardware_draw(uint64_t seed)
{
    struct rng rng;

    rng_init(&rng, seed, STREAM_KINDS);
    uint32_t drive_kind = (uint32_t)rng_below(&rng, HARDWARE_DRIVE_KINDS);
    return hardware_make(drive_kind, (uint32_t)rng_below(&rng, HARDWARE_LINK_KINDS), seed);
}

void hardware_limit_links(const struct hardware *hardware, struct net_sim *net)
{
    for (uint32_t i = 0; i < NET_NODES_MAX; i++)
        net->port[i].bytes_per_s = hardware->link_bytes_per_s;
    if (hardware->link_bytes_per_s)
        sim_note(net->sim, "hardware: links of %.0f Mbit/s; drives of %.0f MB/s, %u channels, seeks of %u us",
                 (double)hardware->link_bytes_per_s * 8 / MB, (double)hardware->drive.bytes_per_s / MB,
                 hardware->drive.channels, hardware->drive.seek_us);
}

static int64_t *find_next_channel(struct drive_backlog *backlog, uint32_t channels)
{
    int64_t *next = backlog->free_at;

    for (uint32_t i = 1; i < channels; i++)
        if (backlog->free_at[i] < *next)
            next = &backlog->free_at[i];
    return next;
}

int64_t drive_backlog_add(struct drive_backlog *backlog, const struct drive_speed *speed, int64_t now,
                          uint64_t file, uint64_t offset, uint64_t size)
{
    bool follows = file == backlog->head_file && offset == backlog->head_offset;
    int64_t seek = follows ? 0 : speed->seek_us * NS_PER_US, end = now;

    assert(speed->bytes_per_s > 0 && speed->channels > 0 && speed->channels <= DRIVE_CHANNELS_MAX);
    backlog->head_file = file;
    backlog->head_offset = offset + size;
    while (size > 0) {
        uint64_t stripe = size < STRIPE_BYTES ? size : STRIPE_BYTES;
        int64_t *free_at = find_next_channel(backlog, speed->channels);

        if (*free_at < now)
            *free_at = now;
        *free_at += seek + (int64_t)(stripe * speed->channels * NS_PER_S / speed->bytes_per_s);
        if (end < *free_at)
            end = *free_at;
        seek = 0;
        size -= stripe;
    }
    return end;
}
