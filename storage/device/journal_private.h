/* storage/device/journal_private.h - inside of journals: journal.c (segments, appending, reading back, trimming), journal_recover.c
 * (opening and replay). */
#ifndef STORAGE_JOURNAL_PRIVATE_H
#define STORAGE_JOURNAL_PRIVATE_H

#include "storage/device/journal.h"
#include "storage/device/journal_format.h"

enum {
    JOURNAL_SEGMENT_BYTES = 8 * 1024 * 1024,   /* Default. */
    JOURNAL_SEGMENTS = 4,                      /* Default. */
    JOURNAL_SEGMENTS_AT_FIRST = 2,             /* Zeroed at creation; the others when first needed, so that a start is quick. */
    JOURNAL_SCAN_BYTES = BUF_SIZE_MAX          /* Read at once; holds any record after one refill. */
};

enum segment_state { SEGMENT_FREE, SEGMENT_ACTIVE, SEGMENT_FULL, SEGMENT_GONE /* Its file, too; the slot may be used again. */ };

/* A record that was found at opening, for a replay of heads. */
struct journal_seen {
    struct journal_record record;       /* Without its content. */
    uint64_t              position;
    uint32_t              size;         /* Of the content. */
    uint8_t               head[JOURNAL_HEAD_BYTES];
};

struct segment {
    struct file       *file;
    uint32_t           number;          /* Of the file name. */
    enum segment_state state;
    uint64_t           sequence;        /* 0: never used. */
    uint64_t           last;            /* Highest lsn in it. */
    uint64_t           used;            /* Bytes of records. */
    uint64_t           trimmed;         /* Of these, known to be trimmed. */
    uint32_t           readers;
    /* Only while the journal is opened: */
    uint64_t           tail_first;      /* First lsn of its last append, ... */
    uint64_t           tail_at, tail_end;   /* ...and where that is. */
    struct journal_seen *seen;
    uint32_t           seen_count, seen_capacity;
};

struct journal {
    struct env    *env;
    char           path[ENV_PATH_MAX];
    uint64_t       id;
    uint64_t       segment_bytes;
    uint32_t       segments_wanted, segments_max;
    struct segment segment[JOURNAL_SEGMENTS_TOP];
    uint32_t       count;               /* Slots in use; they never move. */
    struct wait_group adding;           /* One at a time. */
    int            active;              /* Index; -1: the next append picks one. */
    uint64_t       sequence;            /* Of the newest segment. */
    uint64_t       position;            /* In the active segment. */
    int            resume;              /* The newest segment of the life before, if nothing of a torn append is in it; -1. */
    uint64_t       last;                /* lsn. */
    uint64_t       trimmed;
    bool           appending, failed, read_only;
    uint8_t       *buffer;              /* Of one append; BUF_ALIGN-aligned. */
    size_t         capacity;
};

/* Adds a free segment, or waits for the one that is being added. -ENOSPC also when there are as many as may be. */
WAITS int            journal_add(struct journal *journal);
struct journal_place journal_place_of(const struct segment *segment, uint64_t position, size_t bytes);

#endif
