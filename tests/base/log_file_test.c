/* tests/base/log_file_test.c - the log in a file: what stderr still gets, and the bound on its size. */
#include "tests/lib/compare.h"
#include "tests/lib/test.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/log.h"

static char directory[] = "/tmp/ringstack-test-XXXXXX";
static int real_stderr;

static const char *text_of(const char *path)
{
    static char text[1024];
    int fd = open(path, O_RDONLY);
    ssize_t size = read(fd, text, sizeof text - 1);

    assert_compare(size, >=, 0);
    close(fd);
    text[size] = '\0';
    return text;
}

static off_t size_of(const char *path)
{
    struct stat st;

    assert_int_equal(stat(path, &st), 0);
    return st.st_size;
}

static void log_more_than(size_t bytes)
{
    log_gather(true);
    for (size_t written = 0; written <= bytes; written += 1000)
        log_info("test.filler", "zeros=%01000d", 0);
    log_gather(false);
}

static void log_file__refuses_a_link(void **state)
{
    (void)state;
    assert_int_equal(symlink("stderr", "link"), 0);
    assert_int_equal(log_to_file("link"), -ELOOP);
    assert_int_equal(unlink("link"), 0);
}

static void log_file__gets_all_and_stderr_only_trouble(void **state)
{
    (void)state;
    int fd = open("stderr", O_WRONLY | O_CREAT, 0600);
    dup2(fd, STDERR_FILENO);
    log_info("test.routine", "n=1");
    log_warn("test.warning", "n=2");
    log_error("test.error", "n=3");
    dup2(real_stderr, STDERR_FILENO);
    close(fd);
    const char *text = text_of("stderr");
    assert_true(!strstr(text, "test.routine") && strstr(text, "test.warning") && strstr(text, "test.error"));
    text = text_of("log");
    assert_true(strstr(text, "test.routine") && strstr(text, "test.warning") && strstr(text, "test.error"));
}

static void log_file__is_rotated(void **state)
{
    (void)state;
    log_more_than(2 * LOG_FILE_MAX);
    assert_in_range(size_of("log"), 1, LOG_FILE_MAX);
    assert_in_range(size_of("log.1"), LOG_FILE_MAX - LOG_GATHER_BYTES, LOG_FILE_MAX);
}

static void log_file__is_bounded_when_it_cannot_be_renamed(void **state)
{
    (void)state;
    assert_int_equal(mkdir("log.1", 0700), 0);
    log_more_than(LOG_FILE_MAX);
    assert_in_range(size_of("log"), 1, LOG_FILE_MAX);
}

static void log_file__returns_after_it_was_deleted(void **state)
{
    (void)state;
    assert_int_equal(unlink("log"), 0);
    log_info("test.later", "n=1");
    assert_non_null(strstr(text_of("log"), "test.later"));
}

static int open_log(void **state)
{
    (void)state;
    return log_to_file("log");
}

static int remove_files(void **state)
{
    (void)state;
    remove("log.1");
    remove("stderr");
    return remove("log");
}

#define T(test) cmocka_unit_test_setup_teardown(test, open_log, remove_files)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(log_file__refuses_a_link),
        T(log_file__gets_all_and_stderr_only_trouble),
        T(log_file__is_rotated),
        T(log_file__is_bounded_when_it_cannot_be_renamed),
        T(log_file__returns_after_it_was_deleted),
    };

    real_stderr = dup(STDERR_FILENO);
    if (!mkdtemp(directory) || chdir(directory) != 0)
        return 1;
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    return rmdir(directory) != 0 || failed;
}
