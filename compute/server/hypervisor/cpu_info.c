/* See cpu_info.h. */
#include "compute/server/hypervisor/cpu_info.h"

#include <stdio.h>
#include <stdlib.h>

enum { INFO_BYTES = 32 * 1024 }; /* The first processor takes some 2 KiB. */

/* A line's value in /proc/cpuinfo. */
static struct slice cpu_field(struct slice info, const char *name)
{
    const char *line = (const char *)info.data, *end = line + info.size;
    size_t size = strlen(name);

    while (line < end) {
        const char *next = memchr(line, '\n', (size_t)(end - line)), *colon;
        if (!next)
            break;
        colon = memchr(line, ':', (size_t)(next - line));
        if (colon && (size_t)(next - line) > size && memcmp(line, name, size) == 0 &&
            (line[size] == '\t' || line[size] == ' '))
            return slice_trim(slice_of(colon + 1, (size_t)(next - colon - 1)));
        line = next + 1;
    }
    return SLICE_NONE;
}

static void write_cpu(struct text *t, struct slice info, uint32_t vcpus, uint32_t address_bits)
{
    struct slice flags = cpu_field(info, "flags");
    bool first = true;

    text_lit(t, "{\"arch\": \"x86_64\", \"vendor\": ");
    text_json(t, cpu_field(info, "vendor_id"));
    text_lit(t, ", \"model\": ");
    text_json(t, cpu_field(info, "model name"));
    text_lit(t, ", \"maxphysaddr\": {\"mode\": \"emulate\", \"bits\": ");
    text_number(t, address_bits);
    text_lit(t, "}, \"topology\": {\"cells\": 1, \"sockets\": 1, \"cores\": ");
    text_number(t, vcpus);
    text_lit(t, ", \"threads\": 1}, \"features\": [");
    while (flags.size) {
        if (!first)
            text_lit(t, ", ");
        first = false;
        text_json(t, slice_cut(&flags, ' '));
    }
    text_lit(t, "]}");
}

void cpu_info_write(struct text *out, uint32_t vcpus, uint32_t address_bits)
{
    char *info = calloc(1, INFO_BYTES);

    if (!info) {
        out->failed = true;
        return;
    }
    FILE *file = fopen("/proc/cpuinfo", "re");
    size_t size = file ? fread(info, 1, INFO_BYTES, file) : 0;
    if (file)
        fclose(file);
    write_cpu(out, slice_of(info, size), vcpus, address_bits);
    free(info);
}

json_t *cpu_info_read(void)
{
    struct text text = {.limit = INFO_BYTES};

    cpu_info_write(&text, 0, 0);
    json_t *info = text.failed ? NULL : json_loadb(text.data, text.size, 0, NULL);
    text_done(&text);
    json_object_del(info, "topology");
    json_object_del(info, "maxphysaddr");
    return info;
}

static bool same_member(const json_t *a, const json_t *b, const char *name)
{
    return json_equal(json_object_get(a, name), json_object_get(b, name));
}

static bool includes(const json_t *all, const json_t *some)
{
    for (size_t i = 0; i < json_array_size(some); i++) {
        size_t k = 0;
        while (k < json_array_size(all) && !json_equal(json_array_get(all, k), json_array_get(some, i)))
            k++;
        if (k == json_array_size(all))
            return false;
    }
    return true;
}

/* The same processor counts whatever its flags, which vary with the kernel. libvirt has the last word. */
bool cpu_info_can_migrate(const json_t *from, const char *model, const json_t *to, const char *target_model)
{
    if (same_member(from, to, "model"))
        return true;
    if (strcmp(model, "host-passthrough") == 0 || !same_member(from, to, "vendor"))
        return false;
    return (strcmp(model, "host-model") != 0 && strcmp(model, target_model) == 0) ||
           includes(json_object_get(to, "features"), json_object_get(from, "features"));
}
