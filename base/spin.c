/* base/spin.c - see spin.h. */
#include "base/spin.h"

#include <assert.h>

/* A write waits for flushes and for other nodes, whose threads may need this core. */
void spin_note_io(struct spin *spin, bool write, size_t bytes, int64_t now)
{
    spin->wanted_until = write || bytes > SPIN_READ_BYTES ? 0 : now + SPIN_AFTER_READ_NS;
}

bool spin_is_due(const struct spin *spin, int64_t now)
{
    return now < spin->wanted_until && now >= spin->paused_until;
}

void spin_note_poll(struct spin *spin, int64_t began, int64_t now)
{
    int64_t took = now - began;

    assert(took >= 0 && spin->credit >= 0);
    if (took < SPIN_NS) {
        if (spin->credit < SPIN_CREDIT_MAX_NS)
            spin->credit += SPIN_GAIN_NS;
        return;
    }
    spin->credit -= took;
    if (spin->credit >= 0)
        return;
    int64_t pause = -spin->credit * SPIN_PAUSE_TIMES;
    spin->paused_until = now + (pause < SPIN_PAUSE_MAX_NS ? pause : SPIN_PAUSE_MAX_NS);
    spin->credit = 0;
}
