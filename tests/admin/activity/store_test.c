/* The files of the activity log: their bound, searches, copies, and damage. */
#include "admin/activity/store.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

static int make_directory(void **state)
{
    char *directory = strdup("/tmp/ringstack-test-XXXXXX");

    *state = directory;
    return directory && mkdtemp(directory) ? 0 : -1;
}

static int remove_directory(void **state)
{
    test_remove_tree(*state);
    free(*state);
    return 0;
}

/* Each line has 'bytes' bytes or a few more. */
static void append(const char *directory, enum activity_stream stream, int first, int count, int bytes)
{
    struct text lines = {.limit = ACTIVITY_BATCH_BYTES};
    char line[2048];

    for (int i = first; i < first + count; i++) {
        snprintf(line, sizeof line, "{\"id\":\"%024d\",\"project_id\":\"p%d\",\"name\":\"N%d.%*s\"}\n", i,
                 i % 2, i, bytes, "");
        text_add(&lines, slice_str(line));
    }
    assert_int_equal(activity_append(directory, stream, text_slice(&lines)), 0);
    text_done(&lines);
}

/* 'ids' are those of the page, as numbers with a blank after each. */
static void expect(const char *directory, struct activity_query query, const char *ids)
{
    json_t *page = json_array();
    char found[256] = "";

    query.from = query.from ? query.from : "";
    query.before = query.before ? query.before : "";
    query.project = query.project ? query.project : "";
    query.limit = query.limit ? query.limit : 10;
    assert_int_equal(activity_search(directory, &query, page), 0);
    for (size_t i = 0; i < json_array_size(page); i++)
        snprintf(found + strlen(found), sizeof found - strlen(found), "%ld ",
                 strtol(json_text_of(json_array_get(page, i), "id") + 14, NULL, 10));
    assert_string_equal(found, ids);
    json_decref(page);
}

static void add_bytes(const char *directory, const char *bytes)
{
    char path[256];

    snprintf(path, sizeof path, "%s/changes.1", directory);
    FILE *file = fopen(path, "a");
    assert_non_null(file);
    fputs(bytes, file);
    fclose(file);
}

static void search__gives_the_newest_matches_once_in_any_order_of_writing(void **state)
{
    expect(*state, (struct activity_query){0}, "");
    append(*state, ACTIVITY_CHANGES, 5, 2, 0);
    append(*state, ACTIVITY_CHANGES, 1, 2, 0);
    append(*state, ACTIVITY_ATTEMPTS, 3, 2, 0);
    append(*state, ACTIVITY_EXCESS, 4, 2, 0);
    expect(*state, (struct activity_query){0}, "6 5 4 3 2 1 ");
    expect(*state, (struct activity_query){.limit = 3}, "6 5 4 ");
    expect(*state,
           (struct activity_query){.from = "000000000000000000000002", .before = "000000000000000000000004"},
           "3 2 ");
    expect(*state, (struct activity_query){.project = "p1"}, "5 3 1 ");
    expect(*state, (struct activity_query){.project = "p"}, "");
    expect(*state, (struct activity_query){.words = {"n3", "P1"}}, "3 ");
    expect(*state, (struct activity_query){.words = {"name"}}, "");
}

static const char *segment_path(const char *directory, const char *stream, uint32_t number)
{
    static char path[256];

    snprintf(path, sizeof path, "%s/%s.%u", directory, stream, number);
    return path;
}

/* Makes the segments up to 'count' full ones, with holes. */
static void fill(const char *directory, const char *stream, uint32_t count)
{
    for (uint32_t i = 1; i <= count; i++) {
        FILE *file = fopen(segment_path(directory, stream, i), "a");

        assert_non_null(file);
        assert_int_equal(ftruncate(fileno(file), ACTIVITY_SEGMENT_BYTES), 0);
        fclose(file);
    }
}

static void stream__keeps_its_bound_and_pushes_out_no_other(void **state)
{
    uint32_t segments = activity_segments_max(ACTIVITY_ATTEMPTS), files = 0;
    struct activity_cursor cursor = {.segment = 1};
    struct text lines = {.limit = 2 * (size_t)ACTIVITY_BATCH_BYTES};
    bool missed = false;
    struct stat st;

    append(*state, ACTIVITY_CHANGES, 1, 1, 0);
    fill(*state, "attempts", segments);
    for (int i = 0; i < 10; i++)
        append(*state, ACTIVITY_ATTEMPTS, 200 * (i + 2), 200, 1200);
    for (uint32_t i = 0; i < 2 * segments; i++) {
        if (stat(segment_path(*state, "attempts", i), &st) != 0)
            continue;
        files++;
        assert_in_range(st.st_size, 1, ACTIVITY_SEGMENT_BYTES + ACTIVITY_BATCH_BYTES);
    }
    assert_int_equal(files, segments);
    expect(*state, (struct activity_query){.before = "000000000000000000000300"}, "1 ");
    expect(*state, (struct activity_query){.limit = 1}, "2399 ");
    assert_int_equal(activity_read(*state, ACTIVITY_ATTEMPTS, &cursor, &lines, &missed), 0);
    assert_true(missed);
    text_done(&lines);
}

static void changes__leave_only_by_their_age(void **state)
{
    const struct slice line = SLICE("{\"id\":\"000000000000000000000002\"}\n");
    const struct timespec old[2] = {{.tv_sec = 1000}, {.tv_sec = 1000}};

    fill(*state, "changes", activity_segments_max(ACTIVITY_CHANGES));
    assert_int_equal(activity_append(*state, ACTIVITY_CHANGES, line), -E_LIMIT);
    assert_int_equal(utimensat(AT_FDCWD, segment_path(*state, "changes", 1), old, 0), 0);
    assert_int_equal(activity_expire(*state, 1000), 0);
    assert_int_equal(access(segment_path(*state, "changes", 1), F_OK), 0);
    assert_int_equal(activity_expire(*state, 1001), 0);
    assert_int_not_equal(access(segment_path(*state, "changes", 1), F_OK), 0);
    assert_int_equal(access(segment_path(*state, "changes", 2), F_OK), 0);
    assert_int_equal(activity_expire(*state, INT64_MAX), 0);
    assert_int_equal(activity_append(*state, ACTIVITY_CHANGES, line), 0);
}

/* The machine's clock was in 1970 while cluster time was right. */
static void changes__outlast_a_wrong_time_of_their_file(void **state)
{
    const struct timespec old[2] = {{.tv_sec = 1000}, {.tv_sec = 1000}};
    const int64_t made_s = 1900000000;
    char line[64];

    snprintf(line, sizeof line, "{\"id\":\"%014llx0000100001\"}\n", (long long)made_s * 1000000);
    assert_int_equal(activity_append(*state, ACTIVITY_CHANGES, slice_str(line)), 0);
    fill(*state, "changes", 1);
    append(*state, ACTIVITY_CHANGES, 1, 1, 0);
    assert_int_equal(utimensat(AT_FDCWD, segment_path(*state, "changes", 1), old, 0), 0);
    assert_int_equal(activity_expire(*state, made_s), 0);
    assert_int_equal(access(segment_path(*state, "changes", 1), F_OK), 0);
    assert_int_equal(activity_expire(*state, made_s + 1), 0);
    assert_int_not_equal(access(segment_path(*state, "changes", 1), F_OK), 0);
}

static void copy__of_one_node_pushes_out_no_other(void **state)
{
    const struct slice line = SLICE("{\"id\":\"000000000000000000000001\"}\n");
    char path[128];

    snprintf(path, sizeof path, "%s/copy.2", (char *)*state);
    assert_int_equal(mkdir(path, 0700), 0);
    fill(path, "changes", activity_segments_max(ACTIVITY_CHANGES));
    assert_int_equal(activity_append_copy(*state, 2, line), -E_LIMIT);
    assert_int_equal(activity_append_copy(*state, 1, line), 0);
    assert_int_equal(activity_expire(*state, INT64_MAX), 0);
    assert_int_equal(activity_append_copy(*state, 2, SLICE("{\"id\":\"000000000000000000000002\"}\n")), 0);
    expect(*state, (struct activity_query){0}, "2 1 ");
}

static void seal__has_the_range_of_ids_in_any_order_of_writing(void **state)
{
    static const int firsts[] = {400, 9000, 200, 600, 800, 1000};

    for (size_t i = 0; i < sizeof firsts / sizeof *firsts; i++)
        append(*state, ACTIVITY_CHANGES, firsts[i], 200, 1200);
    expect(*state, (struct activity_query){.limit = 1}, "9199 ");
    expect(*state, (struct activity_query){.from = "000000000000000000009199"}, "9199 ");
    expect(*state, (struct activity_query){.before = "000000000000000000000201"}, "200 ");
}

/* Only a search that reads the segment finds the entry 9, which the seal does not cover. */
static void search__skips_a_segment_by_its_seal(void **state)
{
    char path[256];

    append(*state, ACTIVITY_CHANGES, 9, 1, 0);
    add_bytes(*state, "#ids 000000000000000000000002 000000000000000000000003\n");
    expect(*state, (struct activity_query){.from = "000000000000000000000004"}, "9 ");
    snprintf(path, sizeof path, "%s/changes.2", (char *)*state);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    fclose(file);
    append(*state, ACTIVITY_CHANGES, 5, 1, 0);
    expect(*state, (struct activity_query){0}, "9 5 ");
    expect(*state, (struct activity_query){.limit = 1}, "5 ");
    expect(*state, (struct activity_query){.from = "000000000000000000000004"}, "5 ");
}

static void line__that_is_cut_short_harms_no_other(void **state)
{
    append(*state, ACTIVITY_CHANGES, 1, 1, 0);
    add_bytes(*state, "\xff\n\n{\"id\":\"000000000000000000000002\",\"na");
    append(*state, ACTIVITY_CHANGES, 3, 1, 0);
    expect(*state, (struct activity_query){0}, "3 1 ");
}

static size_t count_next_lines(const char *directory, struct activity_cursor *cursor)
{
    size_t count = 0, before;

    do {
        struct text lines = {.limit = 2 * (size_t)ACTIVITY_BATCH_BYTES};

        before = count;
        assert_int_equal(activity_read(directory, ACTIVITY_CHANGES, cursor, &lines, &(bool){false}), 0);
        for (size_t i = 0; i < lines.size; i++)
            count += lines.data[i] == '\n';
        assert_true(lines.size == 0 || lines.data[lines.size - 1] == '\n');
        text_done(&lines);
    } while (count > before);
    return count;
}

static void cursor__reads_each_whole_line_once(void **state)
{
    struct activity_cursor cursor = {0};

    assert_int_equal(count_next_lines(*state, &cursor), 0);
    append(*state, ACTIVITY_CHANGES, 1, 2, 0);
    add_bytes(*state, "half");
    assert_int_equal(count_next_lines(*state, &cursor), 2);
    for (int i = 0; i < 7; i++)
        append(*state, ACTIVITY_CHANGES, 200 * (i + 1), 200, 1200);
    assert_int_equal(count_next_lines(*state, &cursor), 1402); /* With the half line and a seal. */
    assert_int_equal(cursor.segment, 2);
    cursor.segment = 99;
    assert_int_equal(count_next_lines(*state, &cursor), 1404);
}

/* The senders take a short read for the end of the log. */
static void cursor__gives_a_short_batch_only_at_the_end(void **state)
{
    struct activity_cursor cursor = {0};
    size_t size, total = 0;

    for (int i = 0; i < 10; i++)
        append(*state, ACTIVITY_CHANGES, 200 * i, 180, 1200);
    do {
        struct text lines = {.limit = 2 * (size_t)ACTIVITY_BATCH_BYTES};

        assert_int_equal(activity_read(*state, ACTIVITY_CHANGES, &cursor, &lines, &(bool){false}), 0);
        total += size = lines.size;
        assert_in_range(size, 0, ACTIVITY_BATCH_BYTES);
        text_done(&lines);
    } while (size > ACTIVITY_BATCH_BYTES / 2);
    assert_true(total > 2 * (size_t)ACTIVITY_SEGMENT_BYTES);
    assert_int_equal(count_next_lines(*state, &cursor), 0);
}

static void sample__keeps_its_meaning(void **state)
{
    const char *directory = "tests/compat/activity", *project = "5d41402abc4b2a76b9719d911017c592";

    (void)state;
    expect(directory, (struct activity_query){0}, "8 7 6 5 4 3 2 1 ");
    expect(directory, (struct activity_query){.project = project, .words = {"192.0.2.7"}}, "2 1 ");
    expect(directory, (struct activity_query){.project = project, .words = {"192.0.2.7"}, .tenant = true},
           "1 ");
    expect(directory, (struct activity_query){.project = project, .words = {"host=b"}}, "3 ");
    expect(directory, (struct activity_query){.project = project, .words = {"host=b"}, .tenant = true}, "");
    expect(directory, (struct activity_query){.words = {"caf\xc3\xa9"}}, "2 ");

    const struct activity_query newest = {.from = "", .before = "", .project = "", .limit = 1};
    json_t *page = json_array();
    assert_int_equal(activity_search(directory, &newest, page), 0);
    assert_string_equal(json_text_of(json_array_get(page, 0), "subject_kind"), "backup");
    json_decref(page);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_directory, remove_directory)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(search__gives_the_newest_matches_once_in_any_order_of_writing),
        TEST(stream__keeps_its_bound_and_pushes_out_no_other),
        TEST(changes__leave_only_by_their_age),
        TEST(changes__outlast_a_wrong_time_of_their_file),
        TEST(copy__of_one_node_pushes_out_no_other),
        TEST(seal__has_the_range_of_ids_in_any_order_of_writing),
        TEST(search__skips_a_segment_by_its_seal),
        TEST(line__that_is_cut_short_harms_no_other),
        TEST(cursor__reads_each_whole_line_once),
        TEST(cursor__gives_a_short_batch_only_at_the_end),
        cmocka_unit_test(sample__keeps_its_meaning),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
