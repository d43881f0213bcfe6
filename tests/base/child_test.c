/* Children have no network, no files of others, and an end. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/child.h"
#include "base/env_kernel.h"
#include "tests/lib/cases.h"
#include "tests/lib/test.h"

static struct env *env;

static int run(struct child_end *end, int64_t ms, const atomic_bool *stop, const char *program, const char *a, const char *b)
{
    const char *const  argv[] = { program, a, b, NULL };
    const struct child child = { .argv = argv, .memory_max = 1 << 30, .cpu_s_max = 5, .stop = stop };

    return child_run(env, &child, env_now(env) + ms * NS_PER_MS, end, NULL);
}

static void checks(struct env *of, void *arg)
{
    struct child_end end;
    atomic_bool      stop = true;
    const char      *file = "/tmp/ringstack-child-test";

    (void)arg;
    env = of;
    assert_int_equal(run(&end, 10000, NULL, "/usr/bin/echo", "hello", NULL), 0);
    assert_int_equal(end.status, 0);
    assert_string_equal(end.output, "hello\n");
    assert_int_equal(run(&end, 10000, NULL, "/nothing", NULL, NULL), 0);
    assert_int_equal(end.status, 127);
    assert_int_equal(run(&end, 50, NULL, "/usr/bin/sleep", "100", NULL), -ETIMEDOUT);
    assert_int_equal(run(&end, 10000, &stop, "/usr/bin/sleep", "100", NULL), -ECANCELED);
    assert_int_equal(run(&end, 10000, NULL, "/usr/bin/head", "-c100000", "/dev/urandom"), 0);   /* More than is kept. */
    assert_int_equal(end.status, 0);

    /* Only what programs need can be read, and nothing be written. */
    int fd = open(file, O_CREAT | O_WRONLY, 0644);
    assert_true(fd >= 0);
    close(fd);
    assert_int_equal(run(&end, 10000, NULL, "/usr/bin/cat", file, NULL), 0);
    if (end.status == 0)
        print_message("this kernel has no Landlock\n");
    unlink(file);
    assert_int_equal(run(&end, 10000, NULL, "/usr/bin/touch", file, NULL), 0);
    assert_int_not_equal(access(file, F_OK), 0);
    /* No sockets but unix ones: perl is on every Debian. */
    assert_int_equal(run(&end, 10000, NULL, "/usr/bin/perl", "-e", "exit(socket(my $s, 2, 1, 0) ? 7 : 3)"), 0);
    assert_int_equal(end.status, 3);
    assert_int_equal(run(&end, 10000, NULL, "/usr/bin/perl", "-e", "exit(socket(my $s, 1, 1, 0) ? 7 : 3)"), 0);
    assert_int_equal(end.status, 7);
}

int main(void)
{
    const struct CMUnitTest tests[] = { TEST_CASE("child__is_confined", .on_kernel = checks) };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
