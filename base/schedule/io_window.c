/* base/schedule/io_window.c - see base/schedule/io_window.h. */
#include "base/schedule/io_window.h"

#include <assert.h>

#include "base/env.h"

enum {
    MIB = 1024 * 1024,
    NS_PER_BYTE =
        10, /* A modest hard disk's. Gives a seek the cost of nearly 1 MiB, and flash a few blocks. */
    ACCESS_COST_MIN = 8 * 1024,
    ACCESS_COST_MAX = MIB,
    WINDOW_MAX = 128 * MIB,
    TIGHT_PERCENT_MIN = 25,
    TIGHT_PERCENT_MAX = 300,
    DELAY_MIN_US = 300, /* A wake-up on a busy core takes as long. */
    UNFLUSHED_BYTES_MIN = MIB / 4,
    UNFLUSHED_ACCESSES = 6, /* A flush costs about two. */
    LONG_GAP_ACCESSES = 8,
    QUICKER_MAX = 8,
    LATE_COUNT_MAX = 16
};

static const struct {
    uint32_t bytes_min;     /* The window always has room for so many bytes, ... */
    uint32_t accesses_min;  /* ... and for the cost of so many accesses. */
    uint32_t accesses;      /* The target is so many access times, ... */
    uint32_t target_min_us; /* ... and at least this. */
} rules[IO_WINDOWS] = {
    [IO_WINDOW_SMALL] = {MIB / 8, 4, 4, 2000},
    [IO_WINDOW_TIGHT] = {2 * IO_PIECE_BYTES, 2, 2, 1500},
    [IO_WINDOW_LOOSE] = {2 * MIB + IO_PIECE_BYTES, 4, 12, 10000},
};

static int64_t clamp(int64_t value, int64_t least, int64_t most)
{
    if (value < least)
        return least;
    return value < most ? value : most;
}

void io_windows_init(struct io_windows *windows)
{
    *windows = (struct io_windows){.tight_percent = 100};
    for (int i = 0; i < IO_WINDOWS; i++)
        windows->size[i] = 2 * rules[i].bytes_min;
}

uint32_t io_cost(const struct io_windows *windows, uint64_t bytes)
{
    return (uint32_t)(clamp((int64_t)bytes, 0, WINDOW_MAX) +
                      clamp(windows->access.ns / NS_PER_BYTE, ACCESS_COST_MIN, ACCESS_COST_MAX));
}

int64_t io_window_usual_target(const struct io_windows *windows, enum io_window window)
{
    return clamp(windows->access.ns * rules[window].accesses, rules[window].target_min_us * NS_PER_US,
                 INT64_MAX);
}

static uint32_t least_size(const struct io_windows *windows, enum io_window window)
{
    return rules[window].bytes_min + rules[window].accesses_min * io_cost(windows, 0);
}

uint64_t io_piece_bytes(const struct io_windows *windows, uint64_t left)
{
    int64_t size = clamp(windows->size[IO_WINDOW_TIGHT], least_size(windows, IO_WINDOW_TIGHT), WINDOW_MAX);
    uint64_t piece = (uint64_t)(size - io_cost(windows, 0)) / IO_PIECE_BYTES * IO_PIECE_BYTES;

    assert(piece > 0);
    return left < piece + piece / 2 ? left : piece; /* A short rest is not worth an operation. */
}

uint64_t io_unflushed_max(const struct io_windows *windows)
{
    uint64_t least = UNFLUSHED_BYTES_MIN + (uint64_t)UNFLUSHED_ACCESSES * io_cost(windows, 0);

    return least * windows->tight_percent / TIGHT_PERCENT_MIN;
}

/* Follows the median, so that hits in a hard disk's cache do not hide its seeks. A time on a busy drive includes our own
 * queue, so it cannot raise the estimate: the target would follow, and the queue would grow without end. */
static void track_time(struct io_time *usual, int64_t took, bool idle)
{
    int64_t step = usual->ns / (took > 4 * usual->ns || took < usual->ns / 4 ? 8 : 32);
    bool quicker = took < usual->ns;

    usual->quicker = (uint32_t)clamp((int64_t)usual->quicker + (quicker ? 1 : -2), 0, QUICKER_MAX);
    if (usual->ns == 0)
        usual->ns = took;
    else if (quicker && (idle || usual->quicker == QUICKER_MAX))
        usual->ns -= step;
    else if (idle)
        usual->ns += step + 1;
}

void io_windows_note_access(struct io_windows *windows, bool write, int64_t took, bool idle)
{
    assert(took >= 0);
    track_time(&windows->access, took, idle);
    track_time(&windows->usual[write], took, idle);
}

/* A run of cache hits makes a hard disk look like flash, and a disk that stays busy would keep that estimate. */
void io_windows_note_read_gap(struct io_windows *windows, int64_t gap)
{
    bool long_gap = gap > LONG_GAP_ACCESSES * windows->access.ns;

    windows->long_gaps =
        (uint32_t)clamp((int64_t)windows->long_gaps + (long_gap ? 1 : -2), 0, LATE_COUNT_MAX);
    if (windows->long_gaps < LATE_COUNT_MAX)
        return;
    windows->access.ns = windows->usual[0].ns = gap;
    windows->long_gaps = 0;
}

bool io_windows_is_delayed(const struct io_windows *windows, bool write, int64_t took)
{
    return took > 5 * windows->usual[write].ns / 2 + DELAY_MIN_US * NS_PER_US;
}

/* At rest, a third of the clients' operations are delayed. */
void io_windows_note_client(struct io_windows *windows, bool delayed)
{
    int64_t percent = windows->tight_percent;

    percent += delayed ? -percent / 8 : percent / 16;
    windows->tight_percent = (uint32_t)clamp(percent, TIGHT_PERCENT_MIN, TIGHT_PERCENT_MAX);
}

/* Lateness that the smallest window does not cure is the drive's own, as with a network drive that is never idle. */
void io_windows_note_lone_piece(struct io_windows *windows, int64_t took)
{
    if (windows->size[IO_WINDOW_TIGHT] > least_size(windows, IO_WINDOW_TIGHT) ||
        took <= 2 * io_window_usual_target(windows, IO_WINDOW_TIGHT)) {
        windows->late_count = 0;
        return;
    }
    if (windows->late_count++ == 0 || took < windows->late_least)
        windows->late_least = took;
    if (windows->late_count < LATE_COUNT_MAX)
        return;
    windows->access.ns = windows->late_least;
    windows->late_count = 0;
}

void io_window_adjust(struct io_windows *windows, enum io_window window, uint32_t cost, int64_t took,
                      bool limited)
{
    int64_t target = io_window_usual_target(windows, window), least = least_size(windows, window);
    int64_t size = windows->size[window];
    int64_t step =
        clamp(cost, 0, size) / 4; /* A whole window of operations changes it by a quarter at most. */

    assert(took >= 0);
    if (window == IO_WINDOW_TIGHT)
        target = target * windows->tight_percent / 100;
    if (took > target || limited)
        size += (int64_t)((double)step * (double)clamp(target - took, -target, target) / (double)target);
    windows->size[window] = (uint32_t)clamp(size, least, WINDOW_MAX);
}
