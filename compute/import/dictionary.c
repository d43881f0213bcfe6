/* See dictionary.h. */
#include "compute/import/dictionary.h"

#include <ctype.h>
#include <iconv.h>
#include <stdlib.h>

#include "base/hex.h"
#include "base/typed.h"
#include "proxy/rest/rest.h"

enum {
    SETTINGS_MAX = 20000,
    KEY_MAX = 256,
    VALUE_MAX = 1024,
    UTF8_BYTES_MAX = 3 /* For one of a code page. */
};

/* False: the line is no setting. */
static bool add_setting(struct dictionary *d, struct slice line)
{
    struct slice rest = line, name = slice_trim(slice_cut(&rest, '=')), value;
    char key[KEY_MAX] = "";

    if (name.size == line.size || name.size == 0 || name.size >= sizeof key)
        return false;
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] <= ' ' || name.data[i] > '~' || name.data[i] == '"')
            return false;
        key[i] = (char)tolower(name.data[i]);
    }
    rest = slice_trim(rest);
    if (slice_starts(rest, SLICE("\"")) || slice_starts(rest, SLICE("'"))) {
        const uint8_t *end = memchr(rest.data + 1, rest.data[0], rest.size - 1);

        if (!end)
            return false;
        value = slice_of(rest.data + 1, (size_t)(end - rest.data - 1));
    } else if (slice_starts(rest, SLICE("\xe2\x80"))) { /* A typographic quote. */
        return false;
    } else {
        value = slice_trim(slice_cut(&rest, '#'));
    }
    if (json_object_size(d->values) == SETTINGS_MAX ||
        json_object_set_new(d->values, key,
                            json_stringn_nocheck(value.size ? (const char *)value.data : "", value.size)))
        vm_fail(d->vm, "The description has more than %d settings.", SETTINGS_MAX);
    return true;
}

void dictionary_init(struct dictionary *d, struct vm *vm, struct slice file)
{
    bool has_byte_order_mark = file.size && file.data[0] >= 0xef;
    char *text = NULL;

    *d = (struct dictionary){.vm = vm, .values = json_object(), .encoding = ""};
    if (file.size && !has_byte_order_mark) /* Zeros pad a descriptor to whole sectors. */
        file.size = strnlen((const char *)file.data, file.size);
    if (typed_text(file, &text, NULL) == 0)
        d->text = arena_dup(vm->arena, slice_str(text));
    free(text);
    struct slice rest = d->text;
    for (size_t number = 1; rest.size && !vm->failure.code; number++) {
        struct slice line = slice_trim(slice_cut(&rest, '\n'));

        if (line.size && line.data[0] != '#' && !add_setting(d, line) && !d->other_line)
            d->other_line = number;
    }
    const char *named =
        dictionary_take(d, json_object_get(d->values, ".encoding") ? ".encoding" : "encoding");
    if (!has_byte_order_mark)
        d->encoding = named;
}

void dictionary_done(struct dictionary *d)
{
    json_decref(d->values);
}

/* iconv's name for the encoding of a value. Only known names get there, because iconv loads code by name. */
static const char *charset_of(const struct dictionary *d, struct slice value)
{
    static const char *const names[][2] = {
        {"Shift_JIS", "CP932"},     {"windows-31j", "CP932"},   {"GBK", "GBK"},
        {"GB2312", "GBK"},          {"windows-936", "GBK"},     {"Big5", "CP950"},
        {"windows-950", "CP950"},   {"windows-949", "CP949"},   {"windows-874", "CP874"},
        {"windows-1250", "CP1250"}, {"windows-1251", "CP1251"}, {"windows-1253", "CP1253"},
        {"windows-1254", "CP1254"}, {"windows-1255", "CP1255"}, {"windows-1256", "CP1256"},
        {"windows-1257", "CP1257"}, {"windows-1258", "CP1258"}};

    for (size_t i = 0; i < REST_COUNT(names); i++)
        if (slice_starts_nocase(slice_str(d->encoding), slice_str(names[i][0])))
            return names[i][1];
    /* An editor may change between these two without changing the setting. */
    return http_valid_utf8(value) ? "UTF-8" : "CP1252";
}

const char *dictionary_decode(const struct dictionary *d, struct slice value)
{
    char plain[VALUE_MAX + 1] = "", utf8[UTF8_BYTES_MAX * VALUE_MAX + 1] = "", *from = plain, *to = utf8;
    size_t size = 0, room = sizeof utf8 - 1;

    for (size_t i = 0; i < value.size && size < VALUE_MAX; i++) {
        uint8_t byte;

        if (value.data[i] == '|' && i + 2 < value.size &&
            hex_decode(&byte, 1, slice_of(value.data + i + 1, 2)) && byte)
            i += 2;
        else
            byte = value.data[i];
        plain[size++] = (char)byte;
    }
    iconv_t converter = iconv_open("UTF-8", charset_of(d, slice_of(plain, size)));
    if ((intptr_t)converter == -1)
        return vm_text(d->vm, "%s", plain);
    bool converted = iconv(converter, &from, &size, &to, &room) != (size_t)-1;
    iconv(converter, NULL, NULL, &to, &room); /* Some code pages hold a letter back for its accent. */
    iconv_close(converter);
    return vm_text(d->vm, "%s", converted ? utf8 : plain);
}

const char *dictionary_take(struct dictionary *d, const char *key)
{
    const json_t *encoded = json_object_get(d->values, key);

    if (!encoded)
        return "";
    const char *value = dictionary_decode(d, json_slice(encoded));
    json_object_del(d->values, key);
    return value;
}
