/* base/typed.c - see typed.h. */
#include "base/typed.h"

#include <ctype.h>
#include <iconv.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/utf8.h"

#define DIGITS "0123456789"
enum { EXPONENT_DIGITS_MAX = 2 };

/* --- Files --- */

/* 'out' has room for twice the input. Returns the bytes written, or -1. */
static ssize_t from_utf16(struct slice file, char *out)
{
    iconv_t converter = iconv_open("UTF-8", "UTF-16");
    char *from = (char *)file.data, *to = out;
    size_t left = file.size, room = 2 * file.size;

    if ((intptr_t)converter == -1)
        return -1;
    size_t converted = iconv(converter, &from, &left, &to, &room);
    iconv_close(converter);
    return converted == (size_t)-1 ? -1 : to - out;
}

static void unify_line_ends(char *text)
{
    char *to = text;

    for (const char *from = text; *from; from++)
        if (from[0] != '\r' || from[1] != '\n')
            *to++ = *from == '\r' ? '\n' : *from;
    *to = '\0';
}

int typed_text(struct slice file, char **ret_text, struct error *err)
{
    bool utf16 = slice_starts(file, SLICE("\xff\xfe")) || slice_starts(file, SLICE("\xfe\xff"));

    if (slice_starts(file, SLICE("\xef\xbb\xbf")))
        file = slice_from(file, 3);
    char *text = calloc(1, (utf16 ? 2 : 1) * file.size + 1);
    if (!text)
        return error_set(err, -ENOMEM, "out of memory");
    ssize_t size = (ssize_t)file.size;
    if (utf16)
        size = from_utf16(file, text);
    else if (file.size)
        memcpy(text, file.data, file.size);
    if (size < 0 || strlen(text) != (size_t)size) {
        free(text);
        return error_set(err, -E_SYNTAX, "not a text file; save it as UTF-8");
    }
    unify_line_ends(text);
    *ret_text = text;
    return 0;
}

int typed_read(FILE *file, size_t size_max, char **ret_text, struct error *err)
{
    uint8_t *data = malloc(size_max + 1);
    int rc;

    if (!data)
        return error_set(err, -ENOMEM, "out of memory");
    size_t size = fread(data, 1, size_max + 1, file);
    if (ferror(file))
        rc = error_set(err, -EIO, "%s", strerror(errno));
    else if (size > size_max)
        rc = error_set(err, -E_LIMIT, "longer than %zu bytes", size_max);
    else
        rc = typed_text(slice_of(data, size), ret_text, err);
    free(data);
    return rc;
}

/* --- Pasted text --- */

static bool is_other_space(int32_t c)
{
    return c == '\v' || c == '\f' || c == 0xa0 || c == 0x1680 || (c >= 0x2000 && c <= 0x200a) ||
           c == 0x202f || c == 0x205f || c == 0x3000;
}

static bool is_invisible(int32_t c)
{
    return c == 0xad || c == 0x200b || c == 0x200e || c == 0x200f || (c >= 0x202a && c <= 0x202e) ||
           c == 0x2060 || c == 0xfeff;
}

void typed_blanks(char *text)
{
    char *to = text;

    for (struct slice rest = slice_str(text); rest.size;) {
        struct slice from = rest;
        int32_t c = utf8_take(&rest);
        size_t size = from.size - rest.size;

        if (is_other_space(c))
            *to++ = ' ';
        else if (!is_invisible(c))
            to = (char *)memmove(to, from.data, size) + size;
    }
    *to = '\0';
}

bool typed_has_pasted_end(const char *text)
{
    struct slice rest = slice_str(text);

    for (bool first = true; rest.size; first = false) {
        int32_t c = utf8_take(&rest);
        if ((first || !rest.size) && (is_other_space(c) || is_invisible(c)))
            return true;
    }
    return false;
}

/* All typographic quotes have three bytes. */
static void straighten(char *quote, char straight)
{
    *quote = straight;
    memmove(quote + 1, quote + 3, strlen(quote + 3) + 1);
}

void typed_quotes(char *text)
{
    static const struct {
        const char *open, *close;
        char straight;
    } pairs[] = {{"\u201c", "\u201d", '"'}, {"\u201e", "\u201c", '"'}, {"\u2018", "\u2019", '\''}};
    bool in_string = false; /* A straight double quote would end it. */

    for (; *text; text++) {
        if (in_string && text[0] == '\\' && (text[1] == '"' || text[1] == '\\')) {
            text++;
            continue;
        }
        for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
            if (strncmp(text, pairs[i].open, 3) != 0 || (in_string && pairs[i].straight == '"'))
                continue;
            char *close = memmem(text + 3, strcspn(text + 3, "\n"), pairs[i].close, 3);
            if (!close)
                continue;
            straighten(close, pairs[i].straight);
            straighten(text, pairs[i].straight);
        }
        in_string = *text != '\n' && in_string != (*text == '"');
    }
}

/* --- Numbers --- */

/* digits * 10^exponent, so that integers stay exact. */
struct decimal {
    uint64_t digits;
    int exponent;
    bool ambiguous; /* Its point may be a thousands separator. */
};

static bool take_digits(const char **at, struct decimal *number)
{
    for (; isdigit((unsigned char)**at); ++*at)
        if (__builtin_mul_overflow(number->digits, 10, &number->digits) ||
            __builtin_add_overflow(number->digits, (unsigned)(**at - '0'), &number->digits))
            return false;
    return true;
}

static bool starts_group(const char *at, const char *separator)
{
    size_t size = strlen(separator);

    return strncmp(at, separator, size) == 0 && strspn(at + size, DIGITS) == 3;
}

/* The thousands separator that follows the first group of digits; NULL: there is none. */
static const char *separator_at(const char *at)
{
    static const char *const separators[] = {",", "_", "'", " ", "\u00a0", "\u202f"};

    for (size_t i = 0; i < sizeof separators / sizeof separators[0]; i++)
        if (starts_group(at, separators[i]))
            return separators[i];
    /* A point is one only if a second point or a decimal comma follows. */
    return starts_group(at, ".") && (at[4] == '.' || at[4] == ',') ? "." : NULL;
}

static bool take_exponent(const char **at, struct decimal *number)
{
    if (tolower((unsigned char)**at) != 'e')
        return true;
    const char *digits = *at + 1 + ((*at)[1] == '+' || (*at)[1] == '-');
    size_t count = strspn(digits, DIGITS);
    if (count == 0 || count > EXPONENT_DIGITS_MAX)
        return false;
    number->exponent += (int)strtol(*at + 1, NULL, 10);
    number->ambiguous = false;
    *at = digits + count;
    return true;
}

/* Returns what follows the number; NULL: there is no number. */
static const char *take_decimal(const char *at, struct decimal *number)
{
    *number = (struct decimal){0};
    at += *at == '+';
    size_t leading = strspn(at, DIGITS);
    bool may_group = leading <= 3 && *at != '0';
    if (leading == 0 || !take_digits(&at, number))
        return NULL;
    const char *separator = may_group ? separator_at(at) : NULL;
    while (separator && starts_group(at, separator)) {
        at += strlen(separator);
        if (!take_digits(&at, number))
            return NULL;
    }
    if ((*at == '.' || *at == ',') && !(separator && *at == *separator)) {
        size_t places = strspn(++at, DIGITS);
        if (places == 0 || places > 19 || !take_digits(&at, number))
            return NULL;
        number->exponent = -(int)places;
        number->ambiguous = may_group && !separator && places == 3;
    }
    return take_exponent(&at, number) ? at : NULL;
}

/* number * 2^shift, rounded down. False: past 64 bits. */
static bool scale(struct decimal number, unsigned shift, uint64_t *ret, bool *ret_exact)
{
    unsigned __int128 value = (unsigned __int128)number.digits << shift;

    *ret_exact = true;
    for (; number.exponent < 0; number.exponent++, value /= 10)
        *ret_exact &= value % 10 == 0;
    for (; number.exponent > 0 && value <= UINT64_MAX; number.exponent--)
        value *= 10;
    *ret = (uint64_t)value;
    return value <= UINT64_MAX;
}

bool typed_real(const char *text, double *ret)
{
    struct decimal number;
    const char *rest = take_decimal(text, &number);

    if (!rest || *rest)
        return false;
    double power = pow(10, abs(number.exponent));
    *ret = number.exponent < 0 ? (double)number.digits / power : (double)number.digits * power;
    return true;
}

bool typed_decimal(const char *text, double *ret)
{
    struct decimal number;

    if (!take_decimal(text, &number) || (number.ambiguous && number.digits % 100 == 0))
        return false;
    return typed_real(text, ret);
}

bool typed_integer(const char *text, uint64_t *ret)
{
    struct decimal number;
    const char *rest = take_decimal(text, &number);
    uint64_t value;
    bool exact;

    if (!rest || *rest || number.ambiguous || !scale(number, 0, &value, &exact) || !exact)
        return false;
    *ret = value;
    return true;
}

bool typed_size(const char *text, uint64_t *ret)
{
    static const char units[] = "kmgt";
    struct decimal number;
    const char *rest = take_decimal(text, &number);
    uint64_t value;
    bool exact;

    if (!rest || number.ambiguous)
        return false;
    rest += *rest == ' ';
    const char *unit = *rest ? strchr(units, tolower((unsigned char)*rest)) : NULL;
    rest += unit != NULL;
    if (*rest && strcasecmp(rest, "b") != 0 &&
        !(unit && (strcasecmp(rest, "i") == 0 || strcasecmp(rest, "ib") == 0)))
        return false;
    if (!scale(number, unit ? 10 * (unsigned)(unit - units + 1) : 0, &value, &exact) || (!unit && !exact))
        return false;
    *ret = value;
    return true;
}

bool typed_mib(const char *text, uint64_t *ret)
{
    uint64_t bytes;

    if (typed_integer(text, ret))
        return true;
    if (!typed_size(text, &bytes) || (bytes > 0 && bytes >> 20 == 0))
        return false;
    *ret = bytes >> 20;
    return true;
}

/* Seconds in a unit such as "m", "mins" or "Minute"; 0: it is none. */
static uint64_t seconds_in(const char *unit)
{
    static const struct {
        const char *names[5];
        uint64_t seconds;
    } units[] = {{{"s", "sec", "secs", "second", "seconds"}, 1},
                 {{"m", "min", "mins", "minute", "minutes"}, 60},
                 {{"h", "hr", "hrs", "hour", "hours"}, 3600},
                 {{"d", "day", "days"}, 86400}};

    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++)
        for (size_t j = 0; j < sizeof units[i].names / sizeof(char *) && units[i].names[j]; j++)
            if (strcasecmp(unit, units[i].names[j]) == 0)
                return units[i].seconds;
    return 0;
}

bool typed_seconds(const char *text, uint64_t *ret)
{
    struct decimal number;
    const char *rest = take_decimal(text, &number);
    uint64_t value;
    bool exact;

    if (!rest || number.ambiguous)
        return false;
    uint64_t unit = *rest ? seconds_in(rest + (*rest == ' ')) : 1;
    if (unit == 0 || __builtin_mul_overflow(number.digits, unit, &number.digits) ||
        !scale(number, 0, &value, &exact) || !exact)
        return false;
    *ret = value;
    return true;
}

bool typed_bool(const char *text, bool *ret)
{
    static const char *const words[] = {"false", "true", "no", "yes", "off", "on", "0", "1"};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        if (strcasecmp(text, words[i]) == 0) {
            *ret = i % 2 == 1;
            return true;
        }
    }
    return false;
}

static char *string_end(char *at)
{
    for (at++; *at && *at != '"'; at++)
        at += at[0] == '\\' && at[1];
    return at + (*at != '\0');
}

void typed_json(char *text)
{
    char *comma = NULL; /* The last token, if it is one. */

    typed_blanks(text);
    typed_quotes(text);
    while (*text) {
        if (*text == '#' || strncmp(text, "//", 2) == 0)
            memset(text, ' ', strcspn(text, "\n"));
        if (comma && (*text == ']' || *text == '}'))
            *comma = ' ';
        if (!strchr(" \t\n", *text))
            comma = *text == ',' ? text : NULL;
        text = *text == '"' ? string_end(text) : text + 1;
    }
}
