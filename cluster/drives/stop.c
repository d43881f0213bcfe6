/* cluster/drives/stop.c - lists of obstacles, and the verdict that follows from them. See stop.h. */
#include <stdarg.h>
#include <stdio.h>

#include "cluster/drives/stop.h"

enum { NOTE_MAX = 256 };

json_t *stop_obstacles_new(uint32_t node)
{
    return json_pack("{s:I, s:[], s:[], s:[], s:[]}", "node", (json_int_t)node, "causes", "checking",
                     "outage", "maintenance");
}

void stop_add(json_t *obstacles, const char *list, const char *format, ...)
{
    char text[NOTE_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    /* An obstacle must not get lost over a name that is not UTF-8. */
    json_t *note = json_string(text);
    json_array_append_new(json_object_get(obstacles, list),
                          note ? note : json_string("see 'ringstack health'"));
}

bool stop_has(const json_t *obstacles, const char *list)
{
    return json_array_size(json_object_get(obstacles, list)) > 0;
}

bool stop_lists(const json_t *nodes, json_int_t node)
{
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (json_integer_value(json_array_get(nodes, i)) == node)
            return true;
    return false;
}

json_t *stop_inquiry_request(const struct stop_inquiry *inquiry, int64_t now_ms)
{
    return json_pack("{s:o*, s:I}", "node", inquiry->node ? json_integer(inquiry->node) : NULL, "max_age_ms",
                     (json_int_t)(now_ms - inquiry->since_ms));
}

enum stop_verdict stop_inquiry_judge(struct stop_inquiry *inquiry, const json_t *obstacles, int64_t now_ms)
{
    if (stop_has(obstacles, "outage") && !inquiry->allow_outage)
        return STOP_NEVER;
    if (stop_has(obstacles, "causes")) {
        inquiry->since_ms = now_ms;
        return STOP_NO;
    }
    return stop_has(obstacles, "checking") ? STOP_CHECKING : STOP_YES;
}
