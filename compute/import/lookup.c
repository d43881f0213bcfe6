/* Finds what earlier requests of an import have made, in the other services. */
#include <openssl/sha.h>

#include "compute/image/decode.h"
#include "compute/import/private.h"

json_t *import_keep(struct machine_import *m, json_t *value)
{
    if (json_array_append_new(m->kept, value) == 0)
        return value;
    rest_no_memory(m->call);
    return NULL;
}

const json_t *import_ask(struct machine_import *m, enum import_service service, const char *method,
                         const char *path, json_t *body)
{
    const struct nova_options *o = &m->nova->options;
    struct rest *services[] = {&m->nova->rest, glance_rest(o->glance), neutron_rest(o->neutron),
                               cinder_rest(o->cinder)};
    bool patch = same_text(method, "PATCH");
    json_t *answer = NULL;

    if (m->vm->failure.code)
        rest_fail(m->call, 400, "%s", m->vm->failure.text);
    if (!body && (patch || same_text(method, "POST")) && !m->call->status)
        rest_no_memory(m->call);
    if (!m->call->status)
        rest_ask_as(services[service], m->call, method, path,
                    patch ? "application/openstack-images-v2.1-json-patch" : "application/json", body,
                    &answer);
    json_decref(body);
    return answer ? import_keep(m, answer) : NULL;
}

const char *import_derive_id(struct machine_import *m, json_t *inputs)
{
    const char *text = rest_str(m->call, rest_dump(m->call, inputs));
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char id[UUID_TEXT_MAX];

    SHA256((const uint8_t *)text, strlen(text), digest);
    uuid_text(digest, id);
    return rest_str(m->call, id);
}

/* A tag, unlike a property, does not pass on to volumes and to the user's later images of them. */
void import_open(struct machine_import *m, const char *name)
{
    m->name = name;
    m->tag = vm_text(m->vm, DECODE_TAG_PREFIX "%s",
                     import_derive_id(m, json_pack("[s, s]", m->call->project, name)));
    const char *path =
        vm_text(m->vm, "/images?limit=%d&owner=%s&tag=%s", REST_PAGE_MAX, m->call->project, m->tag);
    m->images = json_object_get(import_ask(m, IMPORT_GLANCE, "GET", path, NULL), "images");
}

const json_t *import_image(const struct machine_import *m, size_t disk)
{
    for (size_t i = 0; m->image_ids[disk] && i < json_array_size(m->images); i++)
        if (same_text(json_text_of(json_array_get(m->images, i), "id"), m->image_ids[disk]))
            return json_array_get(m->images, i);
    return NULL;
}

const Rs__NovaServer *import_server(const struct machine_import *m, bool *ret_imported)
{
    const struct mirror_record *r = NULL;
    const Rs__NovaServer *found = NULL;

    *ret_imported = false;
    while (!*ret_imported && (r = mirror_owned(m->call->mirror, SERVER, m->call->project, r))) {
        if (!same_text(SERVER_OF(r)->name, m->name))
            continue;
        found = SERVER_OF(r);
        const char *mark = rest_pair(found->metadata, found->n_metadata, IMPORT_MARK);
        *ret_imported = mark && m->fingerprint && same_text(mark, m->fingerprint) &&
                        !same_text(found->task_state, "deleting");
    }
    return found;
}

const json_t *import_port(struct machine_import *m, const struct import_nic *nic)
{
    const char *path = vm_text(m->vm, "/ports?network_id=%s&mac_address=%s", nic->network_id, nic->mac);

    return json_array_get(json_object_get(import_ask(m, IMPORT_NEUTRON, "GET", path, NULL), "ports"), 0);
}

uint64_t import_found_size(const struct machine_import *m, size_t disk)
{
    uint64_t uploaded = (uint64_t)json_number_of(import_image(m, disk), "virtual_size");

    return uploaded ? uploaded : m->bundle.disks[disk].found_size;
}

int64_t import_volume_gib(const struct machine_import *m, size_t disk)
{
    int64_t declared = (int64_t)m->vm->disks[disk].size, found = (int64_t)import_found_size(m, disk);

    return ((declared > found ? declared : found) + (1 << 30) - 1) >> 30;
}
