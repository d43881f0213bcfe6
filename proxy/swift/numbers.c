/* See numbers.h. */
#include "proxy/swift/numbers.h"

#include <ctype.h>

#include "base/text.h"
#include "base/words.h"

enum { OVERLAPS_MAX = 2, UNORDERED_RANGES_MAX = 7 };

/* What may stand among digits. */
enum { SPACES = 1, UNDERSCORES = 2 };

static bool parse_digits(struct slice text, unsigned allowed, uint64_t *ret)
{
    bool after_digit = false;

    *ret = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];

        if (c == ' ' && (allowed & SPACES))
            continue;
        if (c == '_' && (allowed & UNDERSCORES) && after_digit) {
            after_digit = false;
            continue;
        }
        if (!isdigit(c))
            return false;
        if (__builtin_mul_overflow(*ret, 10, ret) || __builtin_add_overflow(*ret, c - '0', ret))
            *ret = UINT64_MAX;
        after_digit = true;
    }
    return after_digit;
}

static bool parse_integer(struct slice text, unsigned allowed, uint64_t *ret)
{
    text = slice_trim(text);
    bool negative = slice_starts(text, SLICE("-")), has_sign = negative || slice_starts(text, SLICE("+"));

    if (!parse_digits(slice_from(text, has_sign), allowed | UNDERSCORES, ret))
        return false;
    if (negative)
        *ret = 0;
    return true;
}

bool swift_integer(struct slice text, uint64_t *ret)
{
    return parse_integer(text, 0, ret);
}

int swift_range(struct slice text, uint64_t size, struct http_range *ret)
{
    struct slice end = text, start = slice_cut(&end, '-');
    uint64_t first = 0, last = UINT64_MAX;
    bool has_first = slice_trim(start).size > 0, has_last = slice_trim(end).size > 0;

    if (start.size == text.size || (!has_first && !has_last) ||
        (has_first && !parse_integer(start, SPACES, &first)) ||
        (has_last && !parse_digits(slice_trim(end), SPACES, &last)) || last < first)
        return -E_SYNTAX;
    if (!has_first) {
        first = last < size ? size - last : 0;
        last = UINT64_MAX;
    }
    if (first >= size)
        return -ERANGE;
    *ret = (struct http_range){first, (last < size ? last + 1 : size) - first};
    return 0;
}

static bool is_unit_of_bytes(struct slice unit)
{
    const char *expected = "bytes";

    for (size_t i = 0; i < unit.size; i++)
        if (unit.data[i] != ' ' && (!*expected || tolower(unit.data[i]) != *expected++))
            return false;
    return !*expected;
}

/* Equal ranges do not count. */
static bool overlap(const struct http_range *a, const struct http_range *b)
{
    return a->first < b->first + b->size && b->first < a->first + a->size &&
           (a->first != b->first || a->size != b->size);
}

static bool are_too_costly(const struct http_range *ranges, uint32_t count)
{
    uint32_t overlaps = 0;
    bool ordered = true;

    for (uint32_t i = 1; i < count; i++) {
        const struct http_range *range = &ranges[i], *before = range - 1;

        if (before->first > range->first || (before->first == range->first && before->size > range->size))
            ordered = false;
        for (uint32_t k = 0; k < i; k++)
            overlaps += overlap(range, &ranges[k]);
    }
    return overlaps > OVERLAPS_MAX || (!ordered && count > UNORDERED_RANGES_MAX);
}

int swift_ranges(struct slice header, uint64_t size, struct http_range ranges[HTTP_RANGES_MAX],
                 uint32_t *ret_count)
{
    uint32_t count = 0;
    bool wants_end = false;

    *ret_count = 0;
    if (!is_unit_of_bytes(slice_cut(&header, '=')) || header.size == 0)
        return 0;
    for (struct slice text; slice_next_part(&header, ',', &text);) {
        struct http_range range;
        int rc = swift_range(text, size, &range);

        if (rc == -E_SYNTAX)
            return 0;
        if (rc == 0 && count++ < HTTP_RANGES_MAX)
            ranges[count - 1] = range;
        wants_end |= slice_starts(slice_trim(text), SLICE("-")) && swift_range(text, 1, &range) == 0;
    }
    if (size == 0 && wants_end) /* No 206 can express all of an empty object. */
        return 0;
    if (count == 0 || count > HTTP_RANGES_MAX || are_too_costly(ranges, count))
        return -ERANGE;
    *ret_count = count;
    return 0;
}
