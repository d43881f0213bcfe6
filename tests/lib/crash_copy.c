/* tests/lib/crash_copy.c - see tests/lib/crash_copy.h. */
#include "tests/lib/crash_copy.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/lib/test.h"

enum { COPIES_MAX = 100 };

/* RocksDB's threads write and delete files at any time. A copy made meanwhile mixes two states, which no crash does.
 * So a copy counts only if the files were the same before and after it. */
void test_crash_copy(const char *from, const char *to)
{
    char command[1024];
    int length = snprintf(command, sizeof command,
                          "from='%s' to='%s'; list() { find \"$from\" -printf '%%p %%i %%s %%C@\\n'; }; "
                          "rm -rf \"$to\" && before=$(list) && cp -a --sparse=always \"$from\" \"$to\" && "
                          "after=$(list) && [ \"$before\" = \"$after\" ]",
                          from, to);

    assert_in_range(length, 1, sizeof command - 1);
    for (int copies = 0; copies < COPIES_MAX; copies++)
        if (system(command) == 0) // NOLINT(cert-env33-c)
            return;
    fail_msg("%s cannot be copied, or changes all the time", from);
}
