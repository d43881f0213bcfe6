/* admin/activity/names.c - the present names of the things that IDs stand for. */
#include <stdio.h>

#include "admin/activity/private.h"
#include "compute/backup/recovery.h"
#include "identity/names.h"
#include "proxy/secret/barbican.h"

enum { ID_CHARS_MIN = 20, ID_CHARS_MAX = 36 }; /* IAM's are the shortest, and UUIDs the longest. */

static const char *name_in(const struct mirror *mirror, const char *id)
{
    for (int kind = 0; mirror && kind < mirror->kind_count; kind++) {
        const struct mirror_record *record = mirror_get(mirror, kind, id);

        if (record && record_text(record->message, "name")[0])
            return record_text(record->message, "name");
    }
    return NULL;
}

#define MIRROR_OF(service) (s->service ? &service##_rest(s->service)->mirror : NULL)

/* NULL: the word is no ID of something with a name. Borrowed until the next wait. */
static const char *name_of(struct cloud *cloud, struct slice word)
{
    const struct services *s = cloud->services;
    char id[ID_CHARS_MAX + 1];

    if (word.size < ID_CHARS_MIN || word.size > ID_CHARS_MAX || !s->identity)
        return NULL;
    snprintf(id, sizeof id, "%.*s", SLICE_ARG(word));
    const char *name = name_in(identity_records(s->identity), id);
    /* Data loops may read only the records of identity. */
    if (name || !cloud_on_control_loop(cloud) || cloud->stopping)
        return name;
    const struct mirror *mirrors[] = {MIRROR_OF(neutron), MIRROR_OF(nova),     MIRROR_OF(cinder),
                                      MIRROR_OF(glance),  MIRROR_OF(recovery), MIRROR_OF(barbican)};
    for (size_t i = 0; !name && i < sizeof mirrors / sizeof *mirrors; i++)
        name = name_in(mirrors[i], id);
    return name;
}

void activity_write_named(struct cloud *cloud, struct text *out, struct slice text)
{
    for (size_t start = 0, end = 0; end <= text.size; end++) {
        if (end < text.size && !strchr(" =,", text.data[end]))
            continue;
        struct slice word = slice_of(text.data + start, end - start);
        const char *name = name_of(cloud, word);

        text_add(out, slice_str(name ? name : ""));
        text_add(out, slice_str(name ? " (" : ""));
        text_add(out, word);
        text_add(out, slice_str(name ? ")" : ""));
        text_add(out, slice_of(text.data + end, end < text.size));
        start = end + 1;
    }
}

void activity_set_names(struct cloud *cloud, json_t *object, const char *member, struct slice path)
{
    struct text names = {.limit = ACTIVITY_BATCH_BYTES};

    while (path.size) {
        const char *name = name_of(cloud, slice_cut(&path, '/'));

        text_add(&names, slice_str(name && names.size ? ", " : ""));
        text_add(&names, slice_str(name ? name : ""));
    }
    activity_set(object, member, text_slice(&names));
    text_done(&names);
}

/* A project chooses the names of its IAM users, so the prefix keeps one from passing for "admin". */
void activity_set_user(struct identity *identity, json_t *entry, const char *id)
{
    const char *name = identity && id[0] ? identity_user_name(identity, id) : NULL;
    char shown[ACTIVITY_TEXT_BYTES_MAX];

    if (name) {
        activity_set(entry, "user", slice_str(name));
    } else if (identity && id[0] && (name = name_in(identity_records(identity), id))) {
        snprintf(shown, sizeof shown, IDENTITY_IAM_PREFIX "%s", name);
        activity_set(entry, "user", slice_str(shown));
    }
}
