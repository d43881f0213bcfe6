/* base/schedule/link_uploads.h - projects' shares of a full link that carries their uploads. No I/O, no clock.
 *
 * TCP divides a full link by connections. So a project with many connections is read more slowly while it meets
 * congestion, and a slower project meets congestion too or has just begun. Its receive windows then close, and leave room on the link.
 * Times are in ns, and rates in bytes a second. */
#ifndef BASE_SCHEDULE_LINK_UPLOADS_H
#define BASE_SCHEDULE_LINK_UPLOADS_H

#include <stdbool.h>
#include <stdint.h>

enum {
    LINK_UPLOAD_SAMPLE_MS = 100,
    LINK_UPLOAD_STEP_BYTES = 64 * 1024, /* The largest read under a limit. */
    LINK_UPLOADERS = 32                 /* A further project replaces the slowest one. */
};

struct link_uploader {
    uint32_t project;
    uint64_t bytes;     /* In this sample. */
    uint32_t congested; /* Connections, in this sample. */
    uint32_t reports;   /* In this sample. */
    uint32_t senders;   /* Connections that reported in the last sample. */
    double rate;
    double limit; /* 0: none. */
    int64_t present_until, congested_until, cut_at, read_at;
    int64_t filling_from, filling_until; /* Its sockets' buffers fill up, and nothing is read. */
};

/* Begins as zeros. The caller serializes its use. */
struct link_uploads {
    struct link_uploader projects[LINK_UPLOADERS];
    int64_t sample_at, cut_at;
    double full_rate; /* Of all projects, when the present limits began. */
};

/* What a connection reports once in LINK_UPLOAD_SAMPLE_MS. */
struct link_upload_report {
    int64_t previous_at; /* Of its last report. */
    bool congested;      /* Since then. */
    uint64_t free_bytes; /* In its receive buffer. */
};

struct link_upload_totals {
    double rate; /* Of all projects. */
    uint32_t senders;
    double outnumbered; /* The most connections of any project, as a multiple of one project's. */
};

void link_uploads_note_read(struct link_uploads *uploads, int64_t now, uint32_t project, uint64_t bytes);
void link_uploads_note_report(struct link_uploads *uploads, int64_t now, uint32_t project,
                              const struct link_upload_report *report);
struct link_upload_totals link_uploads_totals(struct link_uploads *uploads, uint32_t project);
/* A reader first waits for this time, which may move on meanwhile. */
int64_t link_uploads_paused_until(struct link_uploads *uploads, uint32_t project);
/* Then it pays for its bytes. Returns when it may go on, or 0 if the project has no limit. */
int64_t link_uploads_charge(struct link_uploads *uploads, int64_t now, uint32_t project, uint64_t bytes);

#endif
