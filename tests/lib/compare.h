/* tests/lib/compare.h - an assertion on a comparison that prints both sides when it fails. */
#ifndef TESTS_LIB_COMPARE_H
#define TESTS_LIB_COMPARE_H

#include <stdio.h>
#include <stdlib.h>

#include "tests/lib/test.h"

enum { COMPARE_SIDE_BYTES = 32, COMPARE_MESSAGE_BYTES = 512 };

struct compare_side {
    char text[COMPARE_SIDE_BYTES];
};

static inline struct compare_side compare_signed(long long value)
{
    struct compare_side side;
    snprintf(side.text, sizeof side.text, "%lld", value);
    return side;
}

static inline struct compare_side compare_unsigned(unsigned long long value)
{
    struct compare_side side;
    snprintf(side.text, sizeof side.text, "%llu", value);
    return side;
}

static inline struct compare_side compare_real(double value)
{
    struct compare_side side;
    snprintf(side.text, sizeof side.text, "%.17g", value);
    return side;
}

static inline struct compare_side compare_pointer(const void *value)
{
    struct compare_side side;
    snprintf(side.text, sizeof side.text, "%p", value);
    return side;
}

static inline _Noreturn void compare_fail(struct compare_side left, const char *op, struct compare_side right,
                                          const char *source, const char *file, int line)
{
    char message[COMPARE_MESSAGE_BYTES];
    snprintf(message, sizeof message, "%s %s %s is false: %s", left.text, op, right.text, source);
    _assert_true(0, message, file, line);
    abort(); /* cmocka has left by longjmp, but does not declare that. */
}

/* clang-format 14 cannot lay out _Generic. */
/* clang-format off */
#define COMPARE_SIDE(value)                                                                                  \
    _Generic((value),                                                                                        \
        int: compare_signed, long: compare_signed, long long: compare_signed,                                \
        unsigned: compare_unsigned, unsigned long: compare_unsigned, unsigned long long: compare_unsigned,   \
        float: compare_real, double: compare_real,                                                           \
        default: compare_pointer)(value)
/* clang-format on */

/* As assert_true(left op right). Each side is evaluated once, the left first. The type of `?:` is the one to
 * which a comparison converts its sides. The dead branch keeps the compiler's warnings about mixed signs. */
/* NOLINTBEGIN(bugprone-signed-char-misuse,cert-str34-c): a comparison widens a char in the same way. */
#define assert_compare(left, op, right)                                                                      \
    do {                                                                                                     \
        if (0)                                                                                               \
            (void)((left)op(right));                                                                         \
        __typeof__(1 ? (left) : (right)) compare_left = (left), compare_right = (right);                     \
        if (!(compare_left op compare_right))                                                                \
            compare_fail(COMPARE_SIDE(compare_left), #op, COMPARE_SIDE(compare_right),                       \
                         #left " " #op " " #right, __FILE__, __LINE__);                                      \
    } while (0)
/* NOLINTEND(bugprone-signed-char-misuse,cert-str34-c) */

#endif
