/* A point's document: what a restore needs besides the disks (docs/formats/recovery-points.md). It is in the control store,
 * outside every mirror, until a backup has it. */
#include "compute/backup/private.h"
#include "proxy/block/api/backups.h"

#define DOCUMENT_KEY "recovery-document/%s"

enum { GROUPS_MAX = 256 /* Of one port. */ };

static int describe_ports(struct attempt *a, const Rs__NovaServer *s, Rs__RecoveryDocument *document)
{
    document->ports = arena_array(a->arena, Rs__RecoveryPort *, s->n_nics + 1);
    for (size_t i = 0; i < s->n_nics; i++) {
        Rs__RecoveryPort *port = record_new(a->arena, &rs__recovery_port__descriptor);
        int rc = port && document->ports
                     ? saved_port_describe(a->services->neutron, s->nics[i]->port_id, a->arena, port)
                     : -ENOMEM;
        if (rc == -ENOENT)
            continue; /* The port was deleted, or is yet to be made. */
        if (rc)
            return rc;
        port->tag = s->nics[i]->tag;
        document->ports[document->n_ports++] = port;
    }
    return 0;
}

/* User data and files stay out: cloud-init would run them again on a server with a new ID, over the restored disks. */
static void describe_server(const Rs__NovaServer *s, Rs__NovaServer *saved)
{
    saved->id = s->id;
    saved->name = s->name;
    saved->description = s->description;
    saved->hostname = s->hostname;
    saved->flavor = s->flavor;
    saved->image_properties = s->image_properties;
    saved->n_image_properties = s->n_image_properties;
    saved->key_name = s->key_name;
    saved->key_type = s->key_type;
    saved->public_key = s->public_key;
    saved->config_drive = s->config_drive;
    saved->metadata = s->metadata;
    saved->n_metadata = s->n_metadata;
    saved->tags = s->tags;
    saved->n_tags = s->n_tags;
    saved->disks = s->disks;
    saved->n_disks = s->n_disks;
    saved->manual_disk = s->manual_disk;
    saved->vm_state = s->vm_state;
    saved->wants_power = s->wants_power;
    saved->locked = s->locked;
    saved->locked_by = s->locked_by;
    saved->locked_reason = s->locked_reason;
}

int document_store(struct attempt *a, const Rs__RecoveryPoint *point, const Rs__NovaServer *server,
                   const Rs__NovaFirmware *firmware)
{
    Rs__RecoveryDocument document = RS__RECOVERY_DOCUMENT__INIT;
    Rs__NovaServer saved = RS__NOVA_SERVER__INIT;

    document.version = DOCUMENT_VERSION;
    document.point = (Rs__RecoveryPoint *)point;
    document.firmware = (Rs__NovaFirmware *)firmware;
    if (server) {
        describe_server(server, &saved);
        document.server = &saved;
        int rc = describe_ports(a, server, &document);
        if (rc)
            return rc;
    }
    const struct saved_networking_want networking = {point->project_id, document.ports, document.n_ports,
                                                     true,
                                                     protobuf_c_message_get_packed_size(&document.base)};
    document.networking = saved_networking_make(a->services->neutron, &networking, a->arena);
    if (document.networking == NULL)
        return -ENOMEM;
    const char *key = arena_printf(a->arena, DOCUMENT_KEY, point->id);
    const char *own = arena_printf(a->arena, "%s%s", recovery_api.records, a->key);
    struct slice value = record_pack(a->arena, &document.base);
    if (key == NULL || own == NULL || value.data == NULL)
        return -ENOMEM;
    const struct control_compare same = {
        .kind = CONTROL_IF_MOD_REVISION, .key = slice_str(own), .revision = a->revision};
    const struct control_op put = {.kind = CONTROL_PUT, .key = slice_str(key), .value = value};
    return control_txn(a->services->control, &same, 1, &put, 1, NULL, NULL);
}

void document_drop(struct txn *txn, const char *point_id)
{
    const char *key = arena_printf(txn->arena, DOCUMENT_KEY, point_id);

    if (key)
        txn_drop_foreign(txn, slice_str(key));
    else
        txn->rc = -ENOMEM;
}

/* --- Reading. Another cloud may have written it. --- */

static bool is_sound(const Rs__RecoveryDocument *document)
{
    const Rs__RecoveryPoint *point = document->point;
    const Rs__NovaServer *s = document->server;

    if (!point || !uuid_parse(slice_str(point->id), NULL) || point->n_parts == 0 ||
        point->n_parts > SERVER_DISKS_MAX || document->n_ports > SERVER_NICS_MAX)
        return false;
    for (size_t i = 0; i < document->n_ports; i++)
        if (document->ports[i]->n_subnets > SAVED_SUBNETS_MAX ||
            document->ports[i]->n_security_groups > GROUPS_MAX)
            return false;
    for (size_t i = 0; document->networking && i < document->networking->n_routers; i++)
        if (document->networking->routers[i]->router == NULL)
            return false;
    if (s == NULL)
        return rest_is_word("volume share", slice_str(point->source_type)) && point->n_parts == 1;
    return text_is(point->source_type, "server") && s->flavor && s->n_disks <= SERVER_DISKS_MAX &&
           server_root(s);
}

Rs__RecoveryNetworking *document_empty_networking(struct arena *arena, char *project, int64_t saved_at)
{
    Rs__RecoveryNetworking *networking = record_new(arena, &rs__recovery_networking__descriptor);

    if (networking == NULL)
        return NULL;
    networking->project_id = project;
    networking->saved_at = saved_at;
    networking->partial = true;
    return networking;
}

/* A document from before release 0.6 tells the server's state only by the point's consistency. */
static int complete_old_document(struct arena *arena, Rs__RecoveryDocument *document)
{
    const Rs__RecoveryPoint *point = document->point;

    if (document->server)
        document->server->vm_state = text_is(point->consistency, "stopped") ? "stopped" : "active";
    document->networking = document_empty_networking(arena, point->project_id, point->taken_at);
    return document->networking ? 0 : -ENOMEM;
}

int document_unpack(struct arena *arena, struct slice bytes, Rs__RecoveryDocument **ret_document,
                    struct error *err)
{
    Rs__RecoveryDocument *document = record_unpack(arena, &rs__recovery_document__descriptor, bytes);

    if (document && document->version > DOCUMENT_VERSION)
        return error_set(err, -E_TOO_NEW, "A later release made this recovery point.");
    if (document == NULL || !is_sound(document))
        return error_set(err, -E_CORRUPT, "The description of the recovery point is damaged.");
    *ret_document = document;
    return document->networking ? 0 : complete_old_document(arena, document);
}

int document_of_backup(struct recovery *recovery, const char *backup_id, struct arena *arena,
                       Rs__RecoveryDocument **ret_document, struct error *err)
{
    size_t limit = arena->used + (size_t)3 * CINDER_DOCUMENT_MAX;
    struct slice bytes;

    if (arena->limit < limit)
        arena->limit = limit;
    int rc = cinder_backup_document(recovery->nova->options.cinder, backup_id, arena, &bytes, err);
    return rc ? rc : document_unpack(arena, bytes, ret_document, err);
}

int document_load(struct recovery *recovery, const Rs__RecoveryPoint *point, struct arena *arena,
                  Rs__RecoveryDocument **ret_document, struct error *err)
{
    struct control_entry entry;

    if (text_is(point->method, "backup") && point->handed)
        return document_of_backup(recovery, point->parts[0]->id, arena, ret_document, err);
    const char *key = arena_printf(arena, DOCUMENT_KEY, point->id);
    int rc = key ? control_get(recovery->rest.mirror.control, slice_str(key), arena, &entry) : -ENOMEM;
    if (rc)
        return error_set(err, rc, "The description of the recovery point cannot be read: %s", error_text(rc));
    return document_unpack(arena, entry.value, ret_document, err);
}
