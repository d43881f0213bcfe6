/* base/regex.c - see regex.h. */
#include "base/regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum { NESTING_MAX = 32, HEAP_MAX_KIB = 512, STEPS_MAX = 1000000, STEPS_PER_BYTE = 256 };

struct regex {
    pcre2_code *code;
    pcre2_match_context *limits;
    pcre2_match_data *match;
    int64_t steps_left;
    bool exhausted;
};

static void *allocate(size_t size, void *arena)
{
    return arena_alloc(arena, size);
}

static void release(void *memory, void *arena)
{
    (void)memory;
    (void)arena;
}

/* PCRE2's own match limit starts afresh at each position of each text; this budget does not. */
static int count_step(pcre2_callout_block *block, void *ctx)
{
    struct regex *regex = ctx;

    (void)block;
    return --regex->steps_left < 0 ? PCRE2_ERROR_MATCHLIMIT : 0;
}

struct regex *regex_compile(struct arena *arena, struct slice pattern)
{
    const uint32_t options = PCRE2_DOTALL | PCRE2_DOLLAR_ENDONLY | PCRE2_NEVER_UTF | PCRE2_AUTO_CALLOUT;
    struct regex *regex = arena_new(arena, struct regex);
    pcre2_general_context *memory = pcre2_general_context_create(allocate, release, arena);
    pcre2_compile_context *compiler = memory ? pcre2_compile_context_create(memory) : NULL;
    size_t offset;
    int error;

    if (!regex || !compiler || pattern.size > REGEX_PATTERN_MAX)
        return NULL;
    pcre2_set_parens_nest_limit(compiler, NESTING_MAX);
    regex->code = pcre2_compile(pattern.size ? pattern.data : (PCRE2_SPTR) "", pattern.size, options, &error,
                                &offset, compiler);
    regex->limits = pcre2_match_context_create(memory);
    regex->match = pcre2_match_data_create(1, memory);
    if (!regex->code || !regex->limits || !regex->match)
        return NULL;
    regex->steps_left = STEPS_MAX;
    pcre2_set_match_limit(regex->limits, STEPS_MAX);
    pcre2_set_heap_limit(regex->limits, HEAP_MAX_KIB);
    pcre2_set_callout(regex->limits, count_step, regex);
    return regex;
}

bool regex_search(struct regex *regex, struct slice text)
{
    if (regex->exhausted)
        return false;
    regex->steps_left += STEPS_PER_BYTE * ((int64_t)text.size + 1);
    int rc = pcre2_match(regex->code, text.data, text.size, 0, 0, regex->match, regex->limits);
    regex->exhausted = rc < 0 && rc != PCRE2_ERROR_NOMATCH;
    return rc >= 0;
}

bool regex_exhausted(const struct regex *regex)
{
    return regex->exhausted;
}
