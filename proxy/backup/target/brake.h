/* proxy/backup/target/brake.h - slows the requests of one process to a target that throttles them. Only for this folder.
 *
 * A refusal halves the number of requests in flight, and pauses all of them. The number then doubles every
 * BRAKE_DOUBLING_S, whether or not requests end, so a request that hangs holds up no other for long.
 * Times are by env_now(). Pure, and for any loop. */
#ifndef PROXY_BACKUP_TARGET_BRAKE_H
#define PROXY_BACKUP_TARGET_BRAKE_H

#include <stdbool.h>
#include <stdint.h>

enum { BRAKE_DOUBLING_S = 2 };

struct target_brake {
    _Atomic uint64_t entered, left; /* Requests. They pass in the order of entry. */
    _Atomic uint32_t window;        /* At 'grows_from'; 0: the target has not throttled. */
    _Atomic int64_t grows_from, halved_at, paused_until, served_at;
};

/* Returns the request's ticket. Every entry needs one target_brake_leave(). */
uint64_t target_brake_enter(struct target_brake *brake);
void target_brake_leave(struct target_brake *brake);
/* How long the request has to wait before it asks again, in ns; 0: it may be sent. An urgent one skips the queue. */
int64_t target_brake_delay(const struct target_brake *brake, uint64_t ticket, bool urgent, int64_t now);

/* After an answer that was no refusal. */
void target_brake_serve(struct target_brake *brake, int64_t now);
/* After a 429 or 503, before the request leaves. 'retry_after' is in ns; 0: the answer has none.
 * False: the target has served nothing lately, so the refusal is an outage rather than throttling. */
bool target_brake_refuse(struct target_brake *brake, int64_t sent_at, int64_t retry_after, int64_t now);

#endif
