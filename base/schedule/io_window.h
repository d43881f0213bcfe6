/* base/schedule/io_window.h - learns how much work keeps a drive busy without a long queue in it. No I/O, no clock.
 *
 * Like a delay-based TCP window: a window shrinks while operations take longer than its target, and grows while they
 * are quicker and work waits. Targets are multiples of the drive's own access time, so no kind of drive needs tuning.
 * Times are in nanoseconds. Windows are in the units of io_cost(). */
#ifndef BASE_SCHEDULE_IO_WINDOW_H
#define BASE_SCHEDULE_IO_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

enum io_window {
    IO_WINDOW_SMALL, /* Interactive operations, while the drive has several users. */
    IO_WINDOW_TIGHT, /* Other operations, while clients make small requests. */
    IO_WINDOW_LOOSE, /* Other operations, at other times. */
    IO_WINDOWS
};

enum { IO_PIECE_BYTES = 64 * 1024 }; /* An operation is divided at multiples of this. */

struct io_time {
    int64_t ns;       /* 0: not known yet. */
    uint32_t quicker; /* Rises while most operations are quicker than that. */
};

struct io_windows {
    struct io_time access;   /* What a small operation takes on the idle drive. */
    struct io_time usual[2]; /* The same of reads alone; [1]: of durable writes. */
    uint32_t tight_percent;  /* Scales the tight target by the delay that clients feel. */
    uint32_t size[IO_WINDOWS];
    uint32_t long_gaps;  /* Rises while most reads keep the drive busy for far longer than 'access'. */
    uint32_t late_count; /* Operations in a row that were late although their window could not shrink, ... */
    int64_t late_least;  /* ... and the quickest of them. */
};

void io_windows_init(struct io_windows *windows);
/* Bytes, plus what a drive could move in its access time. */
uint32_t io_cost(const struct io_windows *windows, uint64_t bytes);
int64_t io_window_usual_target(const struct io_windows *windows, enum io_window window);
/* The bytes that the next piece of a read or write may have, so that the piece fits the tight window. */
uint64_t io_piece_bytes(const struct io_windows *windows, uint64_t left);
/* The bytes of large writes that may stay in the drive's cache while clients make durable writes. */
uint64_t io_unflushed_max(const struct io_windows *windows);

/* A small read or durable write has ended. 'idle': no other work was on the drive. */
void io_windows_note_access(struct io_windows *windows, bool write, int64_t took, bool idle);
/* A small read has ended, after so long a time in which no other operation did. */
void io_windows_note_read_gap(struct io_windows *windows, int64_t gap);
bool io_windows_is_delayed(const struct io_windows *windows, bool write, int64_t took);
/* A client's small operation has ended beside large ones. A drive that works in parallel does not delay it. */
void io_windows_note_client(struct io_windows *windows, bool delayed);
/* A piece has ended that began with nothing else in progress. */
void io_windows_note_lone_piece(struct io_windows *windows, int64_t took);
/* An operation of a window has ended. 'limited': the window holds work back. */
void io_window_adjust(struct io_windows *windows, enum io_window window, uint32_t cost, int64_t took,
                      bool limited);

#endif
