/* cmd/ring_swift.c - devices as swift-ring-builder names them: [rREGION]zZONE-HOST:PORT[RHOST:PORT]/NAME[_META] WEIGHT. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/ring_private.h"

static bool take_char(const char **at, char c)
{
    if (**at != c)
        return false;
    ++*at;
    return true;
}

static bool take_number(const char **at, uint32_t max, uint32_t *ret)
{
    char *end;

    if (!isdigit((unsigned char)**at))
        return false;
    unsigned long long value = strtoull(*at, &end, 10);
    *at = end;
    *ret = (uint32_t)value;
    return value <= max;
}

/* Up to one of 'stops'. False if that is nothing, or does not fit. */
static bool take_word(const char **at, const char *stops, char *ret, size_t size)
{
    size_t length = strcspn(*at, stops);

    if (length == 0 || length >= size)
        return false;
    snprintf(ret, size, "%.*s", (int)length, *at);
    *at += length;
    return true;
}

static bool take_address(const char **at, char ret_host[RING_HOST_MAX + 1], uint32_t *ret_port)
{
    bool bracket = take_char(at, '[');

    if (!take_word(at, bracket ? "]/" : ":/", ret_host, RING_HOST_MAX + 1) ||
        (bracket && !take_char(at, ']')))
        return false;
    return take_char(at, ':') && take_number(at, UINT16_MAX, ret_port);
}

int ring_add_swift(struct builder *builder, const char *text, const char *weight, struct error *err)
{
    char host[RING_HOST_MAX + 1], replication[RING_HOST_MAX + 1], name[RING_NAME_MAX + 1];
    struct ring_device device = {.id = RING_NONE, .region = 1, .host = host, .name = name};
    const char *at = text;
    uint32_t port = 0, replication_port = 0;

    bool good = !take_char(&at, 'r') || take_number(&at, UINT32_MAX, &device.region);
    good = good && take_char(&at, 'z') && take_number(&at, UINT32_MAX, &device.zone) && take_char(&at, '-');
    good = good && take_address(&at, host, &port);
    bool replicates = good && take_char(&at, 'R');
    good = good && (!replicates || take_address(&at, replication, &replication_port));
    good = good && take_char(&at, '/') && take_word(&at, "_", name, sizeof name);
    if (!good)
        return error_set(err, -E_SYNTAX, "'%.100s' is not a device; example: r1z2-10.0.0.1:6200/sdb1", text);
    if (!ring_number(weight, &device.weight))
        return error_set(err, -E_SYNTAX, "'%.60s' is not a valid weight for %.100s", weight, text);
    if (replicates || *at)
        fprintf(stderr, "warning: %s: a ring has no replication address or metadata; they are left out\n",
                text);
    device.port = (uint16_t)port;
    return builder_add(builder, &device, NULL, err);
}
