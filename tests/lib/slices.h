/* tests/lib/slices.h - an assertion about slices. */
#ifndef TESTS_LIB_SLICES_H
#define TESTS_LIB_SLICES_H

#include "base/slice.h"
#include "tests/lib/test.h"

static inline void assert_text(struct slice got, const char *want)
{
    assert_int_equal(got.size, strlen(want));
    assert_memory_equal(got.size ? (const char *)got.data : "", want, got.size);
}

#endif
