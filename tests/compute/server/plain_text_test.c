/* Console logs lose their escape sequences and nothing else. */
#include "compute/server/plain_text.h"

#include <stdlib.h>
#include <string.h>

#include "tests/lib/test.h"

static void sequences_go_and_text_stays(void **state)
{
    static const char *const cases[][2] = {
        {"[\033[0;32m  OK  \033[0m] Started\r\n", "[  OK  ] Started\n"},
        {"\033c\033[?7l\033[2J\033[1;1HSeaBIOS", "SeaBIOS"},
        {"\033]0;title\007a\033]104\033\\b\033P+q6E\033\\c", "abc"},
        {"\033(Ba\0337b\033[!pc\033[0 qd", "abcd"},
        {"\033]never ends\nnext\033[12\nlast\033", "\nnext\nlast"},
        {"a[0m\tb\177 \xed\x95\x9c", "a[0m\tb \xed\x95\x9c"},
    };
    char out[64];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        out[plain_text(slice_str(cases[i][0]), out)] = '\0';
        assert_string_equal(out, cases[i][1]);
    }
}

/* Every text of five bytes from the parser's alphabet, in a buffer of just that size for the sanitizers. */
static void any_input_keeps_its_lines(void **state)
{
    enum { SIZE = 5, LETTERS = 8, TEXTS = 1 << (3 * SIZE) };
    static const char letters[LETTERS] = {'\033', '[', ']', '(', '1', 'm', '\n', '\0'};
    char *text = malloc(SIZE), *out = malloc(SIZE);

    (void)state;
    assert_true(text && out);
    for (int n = 0; n < TEXTS; n++) {
        int lines = 0;

        for (int i = 0; i < SIZE; i++) {
            text[i] = letters[(n >> (3 * i)) % LETTERS];
            lines += text[i] == '\n';
        }
        size_t size = plain_text(slice_of(text, SIZE), out);
        for (size_t i = 0; i < size; i++) {
            assert_true(out[i] == '\n' || out[i] >= ' ');
            lines -= out[i] == '\n';
        }
        assert_int_equal(lines, 0);
    }
    free(text);
    free(out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sequences_go_and_text_stays),
        cmocka_unit_test(any_input_keeps_its_lines),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
