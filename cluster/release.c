/* cluster/release.c - see release.h. */
#include "cluster/release.h"

#include "base/version.h"

#ifndef RINGSTACK_COMMIT
#define RINGSTACK_COMMIT "" /* The Makefile sets it for this file alone, so that a commit rebuilds little. */
#endif

struct release release_own(void)
{
    return (struct release){RINGSTACK_VERSION, RINGSTACK_COMMIT[0] ? RINGSTACK_COMMIT : "unknown"};
}
