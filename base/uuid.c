/* base/uuid.c - see uuid.h. */
#include "base/uuid.h"

#include "base/hex.h"

static bool dash_before(int byte) { return byte == 4 || byte == 6 || byte == 8 || byte == 10; }

void uuid_text(const uint8_t bytes[UUID_BYTES], char ret[UUID_TEXT_MAX])
{
    for (int i = 0; i < UUID_BYTES; i++) {
        if (dash_before(i))
            *ret++ = '-';
        ret += hex_put(ret, &bytes[i], 1);
    }
    *ret = '\0';
}

void uuid_new(struct env *env, char ret[UUID_TEXT_MAX])
{
    uint8_t bytes[UUID_BYTES];

    env_random(env, bytes, sizeof bytes);
    bytes[6] = (bytes[6] & 0x0f) | 0x40;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    uuid_text(bytes, ret);
}

bool uuid_parse(struct slice text, uint8_t ret[UUID_BYTES])
{
    bool     dashes = text.size == UUID_TEXT_MAX - 1;
    uint8_t  bytes[UUID_BYTES];
    size_t   at = 0;

    if (!dashes && text.size != 2 * UUID_BYTES)
        return false;
    for (int i = 0; i < UUID_BYTES; i++) {
        if (dashes && dash_before(i) && text.data[at++] != '-')
            return false;
        if (!hex_decode(&bytes[i], 1, slice_of(text.data + at, 2)))
            return false;
        at += 2;
    }
    if (ret)
        memcpy(ret, bytes, sizeof bytes);
    return true;
}
