/* tests/lib/tree.c - see tree.h. */
#include "tests/lib/tree.h"

#include <ftw.h>
#include <stdio.h>

#include "tests/lib/test.h"

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
    (void)status;
    (void)kind;
    (void)walk;
    return remove(path);
}

void test_remove_tree(const char *dir)
{
    assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}
