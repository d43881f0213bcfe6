/* Logs of consoles: the end is kept and told by lines, what is older gives its space back, and who writes notices nothing. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/env_kernel.h"
#include "compute/server/hypervisor/private.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

#define ID "4d8aa443-fd75-4c36-b2cc-878c3e12f1ca"
enum { LINE = 64 };

static struct hypervisor h;
static struct arena      arena;

static struct slice console(uint32_t lines)
{
    struct slice text;

    arena_reset(&arena);
    assert_int_equal(guest_console(&h, ID, lines, &arena, &text, NULL), 0);
    return text;
}

static void write_lines(int fd, uint32_t from, uint32_t to)
{
    char line[LINE + 1];

    for (; from < to; from++) {
        snprintf(line, sizeof line, "%062u\r\n", from);
        assert_int_equal(write(fd, line, LINE), LINE);
    }
}

static void checks(struct env *env, void *arg)
{
    const uint32_t kept = GUEST_CONSOLE_MAX / LINE;
    char           path[ENV_PATH_MAX + 80], want[LINE + 1];
    struct stat    st;

    (void)arg;
    h.options.env = env;
    arena_init(&arena, 4 << 20);
    assert_int_equal(console(0).size, 0);   /* It never ran. */
    snprintf(path, sizeof path, "%s/log", h.directory);
    assert_int_equal(mkdir(path, 0700), 0);
    snprintf(path, sizeof path, "%s/log/guests", h.directory);
    assert_int_equal(mkdir(path, 0700), 0);
    snprintf(path, sizeof path, "%s/log/guests/" ID ".log", h.directory);
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND, 0600);
    assert_true(fd >= 0);

    write_lines(fd, 0, 3);
    assert_int_equal(console(0).size, 3 * LINE);
    assert_int_equal(console(1).size, 0);   /* The last one is empty. */
    assert_int_equal(console(3).size, 2 * LINE);
    assert_int_equal(console(4).size, 3 * LINE);
    assert_int_equal(console(9).size, 3 * LINE);
    assert_int_equal(write(fd, "login: ", 7), 7);
    assert_int_equal(console(1).size, 7);
    assert_int_equal(ftruncate(fd, 0), 0);

    /* At the limit all of it, past it the end; and 'trim' takes what nobody can see. */
    write_lines(fd, 0, kept);
    assert_int_equal(console(0).size, GUEST_CONSOLE_MAX);
    write_lines(fd, kept, 4 * kept);
    assert_int_equal(console(0).size, GUEST_CONSOLE_MAX);
    daemon_trim_logs(&h);
    write_lines(fd, 4 * kept, 4 * kept + 1);
    assert_int_equal(fstat(fd, &st), 0);
    assert_int_equal(st.st_size, (4 * kept + 1) * LINE);
    if ((uint64_t)st.st_blocks * 512 >= (uint64_t)st.st_size)
        print_message("this file system has no holes\n");
    else
        assert_true((uint64_t)st.st_blocks * 512 <= GUEST_CONSOLE_MAX + 3 * 4096);
    struct slice text = console(0);
    assert_int_equal(text.size, GUEST_CONSOLE_MAX);
    snprintf(want, sizeof want, "%062u\r\n", 3 * kept + 1);
    assert_memory_equal(text.data, want, LINE);
    close(fd);
    arena_done(&arena);
}

static void console__keeps_its_end(void **state)
{
    (void)state;
    snprintf(h.directory, sizeof h.directory, "/tmp/rs-console-XXXXXX");
    assert_non_null(mkdtemp(h.directory));
    assert_int_equal(kernel_main(NULL, checks, NULL), 0);
    test_remove_tree(h.directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(console__keeps_its_end) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
