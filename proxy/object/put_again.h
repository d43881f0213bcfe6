/* A put whose container has asked for a stronger default encryption since it began cannot be committed. The client's
 * bytes are gone by then, so a second put takes them from the first. */
#ifndef PROXY_OBJECT_PUT_AGAIN_H
#define PROXY_OBJECT_PUT_AGAIN_H

#include "proxy/object/object.h"

/* Are the put's bytes stored in a way that 'now', a later configuration of its container, does not allow? */
bool object_put_outdated(const struct object_put *put, const struct container *now);

/* In place of all bytes and their end: those of '*io_put', which has ended. Frees '*io_put' and sets it to 'fresh'. On
 * failure it frees 'fresh' instead. */
WAITS int object_put_replace(struct object_put **io_put, struct object_put *fresh, struct error *err);

#endif
