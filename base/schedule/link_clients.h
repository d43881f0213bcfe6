/* base/schedule/link_clients.h - the rates of a shared link while clients' large transfers use it. No I/O, no clock.
 *
 * Clients send as fast as the proxy reads. When they fill the link towards the proxy, acknowledgements and small
 * replies queue behind their data. So uploads get a limit.
 *
 * Clients' transfers also come in bursts, which make a queue on a link that is mostly idle. So each direction has a
 * floor below which nothing is held back: most of the best rate that either direction had lately. Times are in ns. */
#ifndef BASE_SCHEDULE_LINK_CLIENTS_H
#define BASE_SCHEDULE_LINK_CLIENTS_H

#include <stdbool.h>
#include <stdint.h>

enum { LINK_PROJECT_SLOTS = 31 }; /* Projects that meet in a slot have one share. */

/* Begins as zeros. The caller serializes its use. Rates are in bytes a second. */
struct link_clients {
    double in_rate, out_rate; /* Just now: of uploads, and of writes. */
    double limit;             /* Of uploads; 0: none. */
    int64_t updated_at, cut_at, read_at;
    /* From then on, a project has moved less than its share of the limit, or of the link. */
    int64_t read_share_at[LINK_PROJECT_SLOTS], write_share_at[LINK_PROJECT_SLOTS];

    double best[2];               /* In this period, and in the one before. */
    double last_rate;             /* Of the sample before. */
    uint64_t in_bytes, out_bytes; /* Of this sample. */
    int64_t sample_at, period_at;
    int64_t client_at; /* A client's transfer last moved. */
    int64_t write_at;  /* From then on, writes are below the floor. */
};

void link_clients_note_write(struct link_clients *clients, int64_t now, uint64_t bytes);
/* The same for a client's download. */
void link_clients_note_download(struct link_clients *clients, int64_t now, uint32_t project, uint64_t bytes);
/* The bytes that may be written now, whatever the connection's pacer says. */
uint64_t link_clients_spare_bytes(struct link_clients *clients, int64_t now);
/* The same for a project whose downloads are below their share of the link. The others' pacers then give way. */
uint64_t link_clients_owed_bytes(const struct link_clients *clients, int64_t now, uint32_t project);
/* The bytes that one write of a download may have, by what both the link and 'paced_rate' carry in a moment. */
uint64_t link_clients_step_bytes(const struct link_clients *clients, double paced_rate);
/* A pacer has met a queue. The limit falls if uploads are the busier direction. */
void link_clients_note_queue(struct link_clients *clients, int64_t now);
/* A queue has outlasted any burst. If the link is far below the floor meanwhile, the floor was that of a faster link. */
void link_clients_note_lasting_queue(struct link_clients *clients, int64_t now);
/* Returns when the reader may go on. */
int64_t link_clients_note_read(struct link_clients *clients, int64_t now, uint32_t project, uint64_t bytes);
bool link_clients_is_below_floor(const struct link_clients *clients); /* Clearly, and in both directions. */

#endif
