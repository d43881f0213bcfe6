/* admin/usage/month.c - see month.h. */
#include "admin/usage/month.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>
#include <time.h>

#include "base/printable.h"
#include "base/text.h"

enum { DAY_S = 86400, YEAR_MIN = 2000, YEAR_MAX = 2999, WORDS_MAX = 3, NAME_MIN = 3 };

/* Spreadsheets and chat programs replace hyphens and blanks, and Korean dates name their units. */
static size_t separator_size(const char *text)
{
    static const char *const wide[] = {"\u00a0", "\u2010", "\u2011", "\u2013", "년", "월"};

    for (size_t i = 0; i < sizeof wide / sizeof *wide; i++)
        if (strncmp(text, wide[i], strlen(wide[i])) == 0)
            return strlen(wide[i]);
    return *text && strchr(" \t\r\n-/.,_", *text);
}

/* Runs of digits, and runs of letters. Returns 0 for a text that has anything else, or too many runs. */
static size_t split(const char *text, struct slice words[WORDS_MAX])
{
    size_t count = 0;

    while (*text) {
        size_t size = separator_size(text);
        if (size == 0) {
            bool digits = isdigit((uint8_t)*text);
            while (digits ? isdigit((uint8_t)text[size]) : isalpha((uint8_t)text[size]))
                size++;
            if (size == 0 || count == WORDS_MAX)
                return 0;
            words[count++] = slice_of(text, size);
        }
        text += size;
    }
    return count;
}

static bool begins(struct slice word, const char *name)
{
    return word.size >= NAME_MIN && strncasecmp((const char *)word.data, name, word.size) == 0;
}

static bool is_word(struct slice word, const char *name)
{
    return word.size == strlen(name) && begins(word, name);
}

/* From 1, or 0 if the word is no month. */
static int32_t month_number(struct slice word)
{
    static const char *const names[] = {"january",   "february", "march",    "april",
                                        "may",       "june",     "july",     "august",
                                        "september", "october",  "november", "december"};
    uint64_t number;

    for (int32_t i = 0; i < 12; i++)
        if (begins(word, names[i]))
            return i + 1;
    return word.size <= 2 && slice_u64(word, &number) && number <= 12 ? (int32_t)number : 0;
}

static bool is_number(struct slice word, size_t digits)
{
    return word.size == digits && isdigit(word.data[0]);
}

/* Returns NULL, or the cause. */
static const char *read_words(struct slice words[WORDS_MAX], size_t count, int32_t current,
                              int32_t *ret_month)
{
    uint64_t year;

    if (count == 2 && is_word(words[1], "month"))
        count = 1;
    if (count == 0 || (count == 3 && !isdigit(words[1].data[0]) && !month_number(words[1])))
        return "is not a month";
    if (count == 3 || is_number(words[0], 8))
        return "names a day, not a month";
    bool last = is_word(words[0], "last") || is_word(words[0], "previous"), next = is_word(words[0], "next");
    if (count == 1 && (last || next || is_word(words[0], "this") || is_word(words[0], "current"))) {
        *ret_month = current - last + next;
        return NULL;
    }
    if (count == 1 && is_number(words[0], 6)) {
        words[count++] = slice_from(words[0], 4);
        words[0].size = 4;
    }
    if (count == 1 && is_number(words[0], 4))
        return "names a year, not a month";
    bool year_first = count == 2 && is_number(words[0], 4);
    if (count == 2 && !year_first && !is_number(words[1], 4))
        return "has no year of four digits";
    int32_t number = month_number(words[year_first]);
    if (number == 0)
        return "has no month from 1 to 12, or from January to December";
    if (count == 1) {
        *ret_month = current - (current - (number - 1)) % 12;
        return NULL;
    }
    if (!slice_u64(words[!year_first], &year) || year < YEAR_MIN || year > YEAR_MAX)
        return "has no year from 2000 to 2999";
    *ret_month = (int32_t)year * 12 + number - 1;
    return NULL;
}

int month_parse(const char *text, int32_t current, int32_t *ret_month, struct error *err)
{
    struct slice words[WORDS_MAX] = {0};
    char shown[48], example[DATE_TEXT_MAX];
    const char *cause = read_words(words, split(text, words), current, ret_month);

    if (!cause)
        return 0;
    return error_set(err, -E_SYNTAX, "'%s' %s; write a month as %s, 'this' or 'last'",
                     printable_copy(shown, sizeof shown, slice_str(text)), cause,
                     month_text(current, example));
}

int32_t month_of_day(int64_t day)
{
    struct tm tm = {0};

    gmtime_r(&(time_t){day * DAY_S}, &tm);
    return (tm.tm_year + 1900) * 12 + tm.tm_mon;
}

int64_t month_first_day(int32_t month)
{
    return timegm(&(struct tm){.tm_year = month / 12 - 1900, .tm_mon = month % 12, .tm_mday = 1}) / DAY_S;
}

const char *month_text(int32_t month, char out[DATE_TEXT_MAX])
{
    snprintf(out, DATE_TEXT_MAX, "%04d-%02d", month / 12, month % 12 + 1);
    return out;
}

const char *day_text(int64_t day, char out[DATE_TEXT_MAX])
{
    time_iso((uint64_t)day * DAY_S * 1000000, out);
    out[strlen("2026-12-31")] = '\0';
    return out;
}
