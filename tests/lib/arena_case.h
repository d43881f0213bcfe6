/* tests/lib/arena_case.h - an arena that lasts for one case. Include it once, in a program. */
#ifndef TESTS_LIB_ARENA_CASE_H
#define TESTS_LIB_ARENA_CASE_H

#include "base/arena.h"
#include "tests/lib/test.h"

static struct arena arena;

static inline int open_arena(void **limit)
{
    arena_init(&arena, *(const size_t *)*limit);
    return 0;
}

static inline int close_arena(void **state)
{
    (void)state;
    arena_done(&arena);
    return 0;
}

#define ARENA_CASE(test, limit) ((struct CMUnitTest){#test, test, open_arena, close_arena, &(size_t){limit}})

#endif
