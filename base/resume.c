/* base/resume.c - see resume.h. */
#include "base/resume.h"

/* -EREMCHG: the ring has changed. */
static bool is_interruption(int rc)
{
    return rc == -E_UNAVAILABLE || rc == -ETIMEDOUT || rc == -E_UNSURE || rc == -E_OVERLOAD ||
           rc == -E_CLOSED || rc == -ECONNREFUSED || rc == -ECONNRESET || rc == -EREMCHG || rc == -E_DEVICE ||
           rc == -EIO;
}

bool resume_await_retry(struct env *env, int rc, int64_t *io_until)
{
    if (!is_interruption(rc))
        return false;
    if (*io_until == 0)
        *io_until = env_now(env) + RESUME_PATIENCE_S * NS_PER_S;
    return env_now(env) < *io_until && task_sleep(RESUME_PAUSE_MS * NS_PER_MS) == 0;
}
