/* proxy/backup/target/allowance.h - learns how many bytes a throttling target takes, and keeps one process below that.
 * Only for this folder.
 *
 * One request at a time can still be too fast, and each refusal costs a pause and perhaps a body. So large requests
 * pass a token bucket. Each round of refusals sets its rate and burst from what was served, and the rate then grows
 * until the next one. Times are by env_now(). Pure, and for any loop: a race only blurs an estimate. */
#ifndef PROXY_BACKUP_TARGET_ALLOWANCE_H
#define PROXY_BACKUP_TARGET_ALLOWANCE_H

#include <stdbool.h>
#include <stdint.h>

enum { ALLOWANCE_SMALL_BYTES = 64 * 1024 }; /* A smaller request never waits. */

struct target_allowance {
    _Atomic int64_t bytes_per_s; /* At 'resumed_at'; 0: any. */
    _Atomic int64_t burst;       /* Bytes, beside one request. */
    _Atomic bool settled;        /* A refusal was caused by the rate, which therefore grows slowly. */
    _Atomic int64_t paid_at, opens_at;
    _Atomic int64_t served, served_from, served_at, last_bytes;
    _Atomic int64_t refused_at; /* 0: the last round of refusals has had its effect. */
    _Atomic int64_t resumed_at, resumes_at;
};

/* How long a request of about so many bytes has to wait before it asks again, in ns. 0: its bytes are booked. */
int64_t target_allowance_book(struct target_allowance *allowance, int64_t bytes, int64_t now);
/* After a request that was served. */
void target_allowance_serve(struct target_allowance *allowance, int64_t booked, int64_t moved, int64_t now);
/* After a request that was throttled. */
void target_allowance_refuse(struct target_allowance *allowance, int64_t sent_at, int64_t resumes_at,
                             int64_t now);

#endif
