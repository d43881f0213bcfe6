/* compute/placement/wish.c - what a query asks of providers: resources, traits, aggregates. */
#include <stdlib.h>

#include "base/text.h"
#include "compute/placement/private.h"

#define SHOWN(text) (int)((text).size < 100 ? (text).size : 100), (text).size ? (const char *)(text).data : ""

/* "VCPU:2,MEMORY_MB:512" */
int wish_resources(struct rest_call *call, struct wish *wish, struct slice value)
{
    wish->count = 0;
    if (slice_trim(value).size == 0)
        return rest_fail(call, 400, "Badly formed resources parameter. Expected resources query string parameter in form: ?resources=VCPU:2,MEMORY_MB:1024. Got: empty string.");
    for (bool more = true; more;) {
        more = memchr(value.data, ',', value.size) != NULL;
        struct slice part = value.size ? slice_cut(&value, ',') : value, amount = part, name = slice_trim(slice_cut(&amount, ':'));
        amount = slice_trim(amount);
        uint64_t     n = 0;
        if (part.size == 0 || memchr(part.data, ':', part.size) == NULL || name.size == 0 || (amount.size && memchr(amount.data, ':', amount.size)))
            return rest_fail(call, 400, "Badly formed resources parameter. Expected resources query string parameter in form: ?resources=VCPU:2,MEMORY_MB:1024. Got: %.*s.",
                             SHOWN(part));
        if (!slice_u64(amount.size && amount.data[0] == '-' ? slice_from(amount, 1) : amount, &n) || n > INT32_MAX)
            return rest_fail(call, 400, "Requested resource %.*s expected positive integer amount. Got: %.*s.", SHOWN(name), SHOWN(amount));
        if (n < 1 || amount.data[0] == '-')
            return rest_fail(call, 400, "Requested resource %.*s requires amount >= 1. Got: %.*s.", SHOWN(name), SHOWN(amount));
        const char *resource_class = rest_str(call, arena_str(call->arena, name));
        if (!names_is_known(call->mirror, false, resource_class))
            return rest_fail(call, 400, "Invalid resource class in resources parameter: No such resource class %.100s.", resource_class);
        uint32_t i = 0;
        while (i < wish->count && strcmp(wish->needs[i].resource_class, resource_class) != 0)
            i++;
        if (i == WISH_NEEDS_MAX)
            return rest_fail(call, 400, "There are more than %d resources.", WISH_NEEDS_MAX);
        wish->needs[i] = (struct placement_need) { resource_class, (int64_t)n };
        wish->count += i == wish->count;
    }
    return 0;
}

/* Texts that commas part, in the arena; NULL: no memory. */
static const char **words(struct rest_call *call, struct slice value, uint32_t *ret_count)
{
    size_t count = 1;

    for (size_t i = 0; i < value.size; i++)
        count += value.data[i] == ',';
    const char **all = arena_array(call->arena, const char *, count);
    for (size_t i = 0; all && i < count; i++)
        all[i] = rest_str(call, arena_str(call->arena, slice_trim(slice_cut(&value, ','))));
    *ret_count = all ? (uint32_t)count : 0;
    if (all == NULL)
        rest_no_memory(call);
    return all;
}

static int add_set(struct rest_call *call, struct wish_names *names, const char **any, uint32_t count)
{
    if (names->sets == WISH_SETS_MAX)
        return rest_fail(call, 400, "There are more than %d conditions.", WISH_SETS_MAX);
    names->set[names->sets++] = (struct wish_set) { any, count };
    return 0;
}

static int add_none(struct rest_call *call, struct wish_names *names, const char **none, uint32_t count)
{
    const char **all = arena_array(call->arena, const char *, names->nones + count);

    if (all == NULL)
        return rest_no_memory(call);
    if (names->nones)
        memcpy(all, names->none, names->nones * sizeof *all);
    memcpy(all + names->nones, none, count * sizeof *all);
    names->none = all;
    names->nones += count;
    return 0;
}

static int check_trait(struct rest_call *call, const char *name, struct slice value, bool in)
{
    if (name[0] == '\0')
        return rest_fail(call, 400, "Invalid query string parameters: Expected 'required' parameter value of the form: %s. Got an empty trait in: %.*s",
                         in ? "in:HW_CPU_X86_VMX,CUSTOM_MAGIC" : call->version < 22 ? "HW_CPU_X86_VMX,CUSTOM_MAGIC" : "HW_CPU_X86_VMX,!CUSTOM_MAGIC", SHOWN(value));
    return names_is_known(call->mirror, true, name) ? 0 : rest_fail(call, 400, "Invalid trait(s) in \"required\" parameter: No such trait(s): %.255s.", name);
}

/* "A,!B", or "in:A,B" (since 1.39). */
int wish_traits(struct rest_call *call, struct wish_names *names, struct slice value)
{
    bool         in = slice_starts(value, SLICE("in:"));
    uint32_t     count;
    const char **all = words(call, in ? slice_from(value, 3) : value, &count);

    if (all == NULL)
        return call->status;
    if (in && call->version < 39)
        return rest_fail(call, 400, "Invalid query string parameters: The format 'in:HW_CPU_X86_VMX,CUSTOM_MAGIC' only supported since microversion 1.39. Got: %.*s", SHOWN(value));
    if (call->version < 39)
        *names = (struct wish_names) { 0 };   /* Only the last one counts. */
    for (uint32_t i = 0; i < count; i++) {
        bool        none = all[i][0] == '!';
        const char *name = all[i] + strspn(all[i], "!");
        if (none && in)
            return rest_fail(call, 400, "Invalid query string parameters: The format 'in:HW_CPU_X86_VMX,CUSTOM_MAGIC' does not support forbidden traits. Got: %.*s", SHOWN(value));
        if (none && call->version < 22)
            return rest_fail(call, 400, "Invalid query string parameters: Expected 'required' parameter value of the form: HW_CPU_X86_VMX,CUSTOM_MAGIC. Got: %.*s", SHOWN(value));
        all[i] = name;
        if (check_trait(call, name, value, in) || (!in && (none ? add_none : add_set)(call, names, &all[i], 1)))
            return call->status;
    }
    return in ? add_set(call, names, all, count) : 0;
}

/* "X", "in:X,Y", "!X", "!in:X,Y" (those since 1.32). */
int wish_aggregates(struct rest_call *call, struct wish_names *names, struct slice value)
{
    struct slice rest = value;
    bool         none = slice_starts(rest, SLICE("!"));
    uint32_t     count;

    rest = slice_from(rest, none);
    bool in = slice_starts(rest, SLICE("in:"));
    const char **all = words(call, in ? slice_from(rest, 3) : rest, &count);
    if (all == NULL)
        return call->status;
    if (count > 1 && !in)
        return rest_fail(call, 400, "Multiple values for 'member_of' must be prefixed with the 'in:' or '!in:' keyword using the valid microversion. Got: %.*s", SHOWN(value));
    for (uint32_t i = 0; i < count; i++)
        if (!uuid_parse(slice_str(all[i]), NULL))
            return rest_fail(call, 400, "Invalid query string parameters: Expected 'member_of' parameter to contain valid UUID(s). Got: %.100s", all[i]);
    if (none && call->version < 32)
        return rest_fail(call, 400, "Forbidden member_of parameters are not supported in the specified microversion");
    return (none ? add_none : add_set)(call, names, all, count);
}

/* --- Judging. --- */

bool wish_fits(const struct wish_names *wanted, char *const *names, size_t count)
{
    for (uint32_t i = 0; i < wanted->sets; i++) {
        bool has = false;
        for (uint32_t k = 0; k < wanted->set[i].count && !has; k++)
            has = texts_have(names, count, wanted->set[i].names[k]);
        if (!has)
            return false;
    }
    for (uint32_t i = 0; i < wanted->nones; i++)
        if (texts_have(names, count, wanted->none[i]))
            return false;
    return true;
}
