/* base/resume.c - see resume.h. */
#include "base/resume.h"

#include "base/counter.h"

COUNTER(transfer_steps_repeated,
        "Steps of moves, backups and checksums that waited for the end of an outage.");

/* -EREMCHG: the ring has changed. */
bool resume_is_interruption(int rc)
{
    return rc == -E_UNAVAILABLE || rc == -ETIMEDOUT || rc == -E_UNSURE || rc == -E_OVERLOAD ||
           rc == -E_CLOSED || rc == -ECONNREFUSED || rc == -ECONNRESET || rc == -EREMCHG || rc == -E_DEVICE ||
           rc == -EIO;
}

bool resume_await_retry(struct env *env, int rc, uint32_t patience_s, int64_t *io_until)
{
    if (!resume_is_interruption(rc))
        return false;
    if (*io_until == 0)
        *io_until = env_now(env) + patience_s * NS_PER_S;
    if (env_now(env) >= *io_until)
        return false;
    counter_inc(transfer_steps_repeated);
    return task_sleep(RESUME_PAUSE_MS * NS_PER_MS) == 0;
}
