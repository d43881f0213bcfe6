/* base/link_intake.h - how fast a process reads uploads while its link is shared and full. No I/O, no clock.
 *
 * Clients send as fast as the proxy reads. When they fill the link towards the proxy, acknowledgements and small
 * replies queue behind their data, and a lower rate in the other direction cannot help. Times are in ns. */
#ifndef BASE_LINK_INTAKE_H
#define BASE_LINK_INTAKE_H

#include <stdint.h>

/* Begins as zeros. The caller serializes its use. Rates are in bytes a second. */
struct link_intake {
    double in_rate, out_rate; /* Recent: of uploads, and of paced writes. */
    double limit;             /* 0: none. */
    int64_t updated_at, cut_at, read_at;
};

void link_intake_note_write(struct link_intake *intake, int64_t now, uint64_t bytes);
/* A pacer has met a queue. The limit falls if uploads are the busier direction. */
void link_intake_note_queue(struct link_intake *intake, int64_t now);
/* Returns when the reader may go on. */
int64_t link_intake_note_read(struct link_intake *intake, int64_t now, uint64_t bytes);

#endif
