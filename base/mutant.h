/* base/mutant.h - deliberately broken variants, to test the simulator and the model tests.
 *
 * Only a build with -DRINGSTACK_MUTANTS has them, and $RINGSTACK_MUTANT names the one that runs.
 * `make sim-mutants` must find those that cmd/sim.c lists, and `make backup-mutants` all others. */
#ifndef BASE_MUTANT_H
#define BASE_MUTANT_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

static inline bool named_mutant(const char *name)
{
#ifdef RINGSTACK_MUTANTS
    const char *chosen = getenv("RINGSTACK_MUTANT");

    return chosen && strcmp(chosen, name) == 0;
#else
    (void)name;
    return false;
#endif
}

#endif
