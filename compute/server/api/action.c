/* compute/server/api/action.c - POST /servers/ID/action: what happens to a server's power, place and life. Most are a row in the table of state.c, and
 * arguments for the agents. */
#include "compute/server/api/create.h"
#include "compute/server/host.h"
#include "compute/server/life/life.h"
#include "compute/server/machine.h"
#include "compute/server/pci.h"

static int begin_and_put(struct rest_call *call, enum server_act act)
{
    struct server_edit edit;
    return server_begin(call, act, &edit) ? call->status : server_put(call, &edit);
}

#define SIMPLE(name, act) static int name(struct rest_call *call) { return begin_and_put(call, act); }
SIMPLE(start, ACT_START)
SIMPLE(stop, ACT_STOP)
SIMPLE(pause_, ACT_PAUSE)
SIMPLE(unpause, ACT_UNPAUSE)
SIMPLE(resume, ACT_RESUME)
SIMPLE(unrescue, ACT_UNRESCUE)
SIMPLE(confirm, ACT_CONFIRM)
SIMPLE(shelve, ACT_SHELVE)
SIMPLE(offload, ACT_OFFLOAD)
SIMPLE(restore, ACT_RESTORE)
SIMPLE(crash, ACT_CRASH)

static int force_delete(struct rest_call *call) { return server_delete(call, ACT_FORCE_DELETE); }

static int suspend(struct rest_call *call)
{
    struct server_edit edit;

    if (server_begin(call, ACT_SUSPEND, &edit))
        return call->status;
    if (pci_is_wanted(edit.server->flavor))
        return rest_fail(call, 409, "Cannot 'suspend' instance %s: the state of its PCI devices cannot be saved. Pause, stop or shelve it.", edit.server->id);
    return server_put(call, &edit);
}

static int reboot(struct rest_call *call)
{
    const char *type = rest_text(call, "type");
    return begin_and_put(call, type[0] == 'H' || type[0] == 'h' ? ACT_HARD_REBOOT : ACT_SOFT_REBOOT);
}

/* --- Locks: who is not an admin cannot open what an admin has locked. --- */

static int lock(struct rest_call *call)
{
    struct server_edit edit;

    if (server_begin(call, ACT_LOCK, &edit))
        return call->status;
    bool owner = strcmp(edit.server->project_id, call->project) == 0;
    if (edit.server->locked && owner)
        return 0;
    edit.server->locked = true;
    edit.server->locked_by = owner ? "owner" : "admin";
    edit.server->locked_reason = rest_text(call, "locked_reason");
    return server_put(call, &edit);
}

static int unlock(struct rest_call *call)
{
    struct server_edit edit;

    if (server_begin(call, ACT_UNLOCK, &edit))
        return call->status;
    if (strcmp(edit.server->locked_by, "admin") == 0 && !rest_privileged(call, "os_compute_api:os-lock-server:unlock:unlock_override"))
        return rest_fail(call, 403, "Policy doesn't allow os_compute_api:os-lock-server:unlock:unlock_override to be performed.");
    edit.server->locked = false;
    edit.server->locked_by = edit.server->locked_reason = "";
    return server_put(call, &edit);
}

/* --- Another image. --- */

/* A volume that it boots from stays as it is when it is of that image; since 2.93 it may get another one. */
static int check_rebuild(struct rest_call *call, const Rs__NovaServer *s, const struct cinder_image *image, bool *ret_other)
{
    int64_t              bytes = image->virtual_size > image->size ? image->virtual_size : image->size;
    const Rs__NovaDisk  *root = server_root(s);
    struct cinder_volume volume;

    *ret_other = true;
    if (root == NULL || root->volume_id[0] == '\0')
        return server_check_image(call, image, s->flavor, root);
    if (cinder_volume_get(nova_of(call)->options.cinder, root->volume_id, call->arena, &volume))
        return rest_fail(call, 400, "Volume %s could not be found.", root->volume_id);
    *ret_other = strcmp(volume.image_id, image->id) != 0;
    if (*ret_other && call->version < 93)
        return rest_fail(call, 400, "Image %s is unacceptable: Unable to rebuild with a different image for a volume-backed server.", image->id);
    if (*ret_other && (bytes > volume.size << 30 || image->min_disk > volume.size))
        return rest_fail(call, 400, "Volume is smaller than the image: it has %lld GiB.", (long long)volume.size);
    return *ret_other ? server_check_image(call, image, s->flavor, root) : 0;
}

static int read_rebuild(struct rest_call *call, Rs__NovaServer *s)
{
    if (rest_has(call, "trusted_image_certificates"))
        return rest_fail(call, 400, "Image signature certificate validation failed: this cloud does not verify signatures of images.");
    if (rest_bool(call, "preserve_ephemeral", false))
        return rest_fail(call, 400, "The current driver does not support preserving ephemeral partitions.");
    if (rest_has(call, "name"))
        s->name = rest_text(call, "name");
    if (json_object_get(call->body, "description"))
        s->description = rest_text(call, "description");
    if (rest_has(call, "hostname")) {
        s->hostname = rest_text(call, "hostname");
        if (server_host_name_check(call, s->hostname))
            return call->status;
    }
    if ((json_object_get(call->body, "key_name") && server_key(call, rest_text(call, "key_name"), s)) ||
        (rest_has(call, "metadata") && server_metadata(call, json_object_get(call->body, "metadata"), (struct rest_pairs) { 0 }, s)))
        return call->status;
    return server_access(call, s) || server_user_data(call, s) || server_files(call, s) ? call->status : 0;
}

WAITS static int rebuild(struct rest_call *call)
{
    struct server_edit  edit;
    struct cinder_image image;
    struct machine      machine;
    const char         *password;
    char               *hash;
    bool                other;

    if (server_password(call, &password, &hash))
        return call->status ? call->status : -E_OVERLOAD;
    if (server_begin(call, ACT_REBUILD, &edit))
        return call->status;
    if (server_image(call, rest_text(call, "imageRef"), &image))
        return call->status;
    Rs__NovaServer *s = edit.server;
    if (check_rebuild(call, s, &image, &other) || read_rebuild(call, s))
        return call->status;
    s->admin_pass_hash = hash;
    s->password = "";
    s->job_image = rest_str(call, image.id);
    if (!server_is_volume_backed(s))
        s->image_id = s->job_image;
    if (other) {
        const char *old_bus = rest_pair(s->image_properties, s->n_image_properties, "hw_disk_bus");
        s->image_properties = image.properties.pair;
        s->n_image_properties = image.properties.count;
        if (server_rebuild_disks(call, s, &image, old_bus))
            return call->status;
    } else if (s->n_files && server_check_machine(call, s, false, &machine)) {   /* Its config drive may be new. */
        return call->status;
    }
    server_put(call, &edit);
    json_t *object = server_json(call, s, SERVER_CHANGED);
    json_object_set_new(object, "adminPass", json_string(password));
    if (call->version >= 57)
        json_object_set_new(object, "user_data", s->user_data[0] ? json_string(s->user_data) : json_null());
    rest_header(call, "Location", rest_url(call, "servers/%s", s->id));
    return rest_answer_one(call, "server", object);
}

/* 'image' NULL: its own. */
static int set_rescue_image(struct rest_call *call, Rs__NovaServer *s, const struct cinder_image *image)
{
    struct machine machine;

    s->rescue_image = NULL;
    if (image == NULL && s->flavor->machine_version == 0)
        return 0;
    s->rescue_image = record_new(call->arena, &rs__nova_rescue_image__descriptor);
    if (s->rescue_image == NULL)
        return rest_no_memory(call);
    s->rescue_image->properties = image ? image->properties.pair : s->image_properties;
    s->rescue_image->n_properties = image ? image->properties.count : s->n_image_properties;
    s->rescue_image->iso = image ? strcmp(image->disk_format, "iso") == 0 : server_iso(s) || (server_root(s) && disk_is_cdrom(server_root(s)));
    return server_check_machine(call, s, true, &machine);
}

/* A server that boots from a volume can only be rescued by an image that says how (2.87). */
WAITS static int rescue(struct rest_call *call)
{
    struct server_edit  edit;
    struct cinder_image image = { 0 };
    const char         *password, *id = rest_text(call, "rescue_image_ref");
    char               *hash;

    if (server_password(call, &password, &hash))
        return call->status ? call->status : -E_OVERLOAD;
    if (server_begin(call, ACT_RESCUE, &edit))
        return call->status;
    if (id[0] && server_image(call, id, &image))
        return rest_fail(call, 400, "Requested rescue image '%.100s' is not supported", id);
    bool stable = call->version >= 87 && rest_pair(image.properties.pair, image.properties.count, "hw_rescue_bus") &&
                  rest_pair(image.properties.pair, image.properties.count, "hw_rescue_device");
    if (server_is_volume_backed(edit.server) && !stable)
        return rest_fail(call, 400, "Instance %s cannot be rescued: Cannot rescue a volume-backed instance", edit.server->id);
    if (set_rescue_image(call, edit.server, id[0] ? &image : NULL))
        return call->status;
    edit.server->job_image = rest_str(call, id);
    edit.server->admin_pass_hash = hash;
    server_put(call, &edit);
    return rest_answer(call, json_pack("{s:s}", "adminPass", password));
}

/* --- Another flavor, another host. --- */

static int move(struct rest_call *call, struct server_edit *edit, const char *type, const char *host)
{
    edit->server->target_host = rest_str(call, host);
    if (nova_migration_begin(call->txn, call->rest->env, edit->server, type, call->who.user_id, rest_now_us(call)))
        return -ENOMEM;
    return server_put(call, edit);
}

/* The server keeps its machine version, unless the new flavor needs the current one. */
static int check_new_flavor(struct rest_call *call, const Rs__NovaServer *s, Rs__NovaFlavorCopy *flavor)
{
    struct machine machine = { 0 };
    struct error   err = { 0 };

    if (machine_read_properties((struct rest_pairs) { 0 }, (struct rest_pairs) { flavor->extra_specs, flavor->n_extra_specs }, &machine, &err))
        return rest_fail(call, 400, "%s", err.text);
    if (!machine.needs_version)
        flavor->machine_version = s->flavor->machine_version;
    return machine_of(s, flavor, &machine, &err) || pci_check_offered(call->mirror, flavor, &err) ? rest_fail(call, 400, "%s", err.text) : 0;
}

static int resize(struct rest_call *call)
{
    struct server_edit edit;

    if (server_begin(call, ACT_RESIZE, &edit))
        return call->status;
    Rs__NovaServer           *s = edit.server;
    const Rs__NovaFlavorCopy *old = s->flavor, *new = server_flavor(call, json_object_get(call->body, "flavorRef"));
    if (new == NULL || server_access(call, s))
        return call->status;
    if (strcmp(old->id, new->id) == 0)
        return rest_fail(call, 400, "When resizing, instances must change flavor!");
    if (!server_is_volume_backed(s) && new->disk == 0 && old->disk != 0)
        return rest_fail(call, 400, "Server disk was unable to be resized because: Resize to zero disk flavor is not allowed.");
    if (!server_is_volume_backed(s) && new->disk < old->disk)
        return rest_fail(call, 400, "Server disk was unable to be resized because: Unable to resize disk down.");
    if (server_claim(call, s->project_id, 0, new->vcpus - old->vcpus, new->ram - old->ram, server_disk(s, new) - server_disk(s, old)))
        return call->status;
    s->new_flavor = (Rs__NovaFlavorCopy *)(uintptr_t)new;
    if (check_new_flavor(call, s, s->new_flavor))
        return call->status;
    return move(call, &edit, "resize", "");
}

/* A PCI device of the old host may have failed. The job would find that only after it has ended the guest. */
static int revert(struct rest_call *call)
{
    struct server_edit edit;
    struct txn         trial;   /* Never committed. */

    if (server_begin(call, ACT_REVERT, &edit))
        return call->status;
    const Rs__NovaServer       *s = edit.server;
    const struct mirror_record *source = pci_is_wanted(s->old_flavor) ? mirror_get(call->mirror, SERVER_HOST, s->source_host) : NULL;
    txn_begin(&trial, call->txn->mirror, call->arena);
    if (source && placement_give_back(&trial, (struct placement_kinds) { PROVIDER, CONSUMER }, s->migration_id, s->updated_at) == 0 &&
        life_allocate(&trial, SERVER_HOST_OF(source), s, s->old_flavor, false) == -ENOSPC)
        return rest_fail(call, 409, "Cannot 'revertResize' instance %s: its old host lacks usable PCI devices or other resources.", s->id);
    return server_put(call, &edit);
}

/* A host that an admin names: there, and not the server's own. */
static int check_host(struct rest_call *call, const Rs__NovaServer *s, const char *host, int status)
{
    if (host[0] && mirror_get(call->mirror, SERVER_HOST, host) == NULL)
        return rest_fail(call, status, "Compute host %.255s could not be found.", host);
    if (host[0] && strcmp(host, s->host) == 0)
        return rest_fail(call, 400, "Unable to migrate instance (%s) to current host (%s).", s->id, host);
    return 0;
}

static int migrate(struct rest_call *call)
{
    const char        *host = call->version >= 56 ? rest_text(call, "host") : "";
    struct server_edit edit;

    if (server_begin(call, ACT_MIGRATE, &edit) || check_host(call, edit.server, host, 400))
        return call->status;
    edit.server->new_flavor = edit.server->flavor;
    return move(call, &edit, "migration", host);
}

static int migrate_live(struct rest_call *call)
{
    const char        *host = rest_text(call, "host");
    struct server_edit edit;

    if (rest_bool(call, "force", false) && host[0] == '\0')
        return rest_fail(call, 400, "Can't force to a non-provided destination");
    if (server_begin(call, ACT_MIGRATE_LIVE, &edit) || check_host(call, edit.server, host, 400))
        return call->status;
    if (pci_is_wanted(edit.server->flavor))
        return rest_fail(call, 400, "Migration pre-check error: the state of the server's PCI devices cannot move to another host. Use a cold migration.");
    const char *what = host_lacks_for_migration(call->mirror, host, edit.server);
    if (what)
        return rest_fail(call, 400, "Migration pre-check error: host %s lacks %s.", host, what);
    return move(call, &edit, "live-migration", host);
}

/* Only from a host that is not there: else the server would run twice. */
WAITS static int evacuate(struct rest_call *call)
{
    const char                 *host = rest_text(call, "host"), *password;
    const struct mirror_record *old;
    struct server_edit          edit;
    char                       *hash;

    if (server_password(call, &password, &hash))
        return call->status ? call->status : -E_OVERLOAD;
    if (rest_bool(call, "force", false) && host[0] == '\0')
        return rest_fail(call, 400, "Can't force to a non-provided destination");
    if (server_begin(call, ACT_EVACUATE, &edit) || check_host(call, edit.server, host, 404))
        return call->status;
    old = mirror_get(call->mirror, SERVER_HOST, edit.server->host);
    if (old && !SERVER_HOST_OF(old)->forced_down && !host_is_fenced(call->mirror, edit.server->host) &&
        (host_fences_itself(call->mirror, edit.server->host) || SERVER_HOST_OF(old)->seen_at >= rest_now_us(call) - (int64_t)SERVER_DEAD_S * 1000 * 1000 ||
         env_wall_stepped(call->rest->env, env_now(call->rest->env) - SERVER_DEAD_S * NS_PER_S)))
        return rest_fail(call, 400, "Compute service of %s is still in use.", edit.server->host);
    if (call->version >= 95)
        edit.server->wants_power = false;   /* Whoever asks starts it when all around it is well. */
    if (move(call, &edit, "evacuation", host))
        return call->status ? call->status : -ENOMEM;
    return call->version >= 14 ? 0 : rest_answer(call, json_pack("{s:s}", "adminPass", password));
}

/* To another zone than before (2.77), to any (null), or to a host (2.91). */
static int unshelve(struct rest_call *call)
{
    const char        *host = call->version >= 91 ? rest_text(call, "host") : "";
    const json_t      *zone = call->version >= 77 ? json_object_get(call->body, "availability_zone") : NULL;
    struct server_edit edit;

    if (host[0] && !rest_privileged(call, "os_compute_api:os-shelve:unshelve_to_host"))
        return rest_fail(call, 403, "Policy doesn't allow os_compute_api:os-shelve:unshelve_to_host to be performed.");
    if (server_begin(call, ACT_UNSHELVE, &edit))
        return call->status;
    Rs__NovaServer *s = edit.server;
    if ((zone || host[0]) && strcmp(s->vm_state, "shelved_offloaded") != 0)
        return rest_fail(call, 409, "The server status must be SHELVED_OFFLOADED");
    if (zone)
        s->zone_wanted = rest_text(call, "availability_zone");
    if (check_host(call, s, host, 400))
        return call->status;
    if (host[0] && s->zone_wanted[0] && strcmp(SERVER_HOST_OF(mirror_get(call->mirror, SERVER_HOST, host))->zone, s->zone_wanted) != 0)
        return rest_fail(call, 409, "Host \"%s\" is not in the availability zone \"%s\".", host, s->zone_wanted);
    s->target_host = rest_str(call, host);
    return server_put(call, &edit);
}

/* An admin says what is so: whatever went on is forgotten. */
static int reset_state(struct rest_call *call)
{
    struct server_edit edit = { .record = server_find(call) };

    edit.server = edit.record ? rest_copy(call, edit.record) : NULL;
    if (edit.server == NULL)
        return call->status;
    int rc = life_drop_move(call->txn, edit.server, rest_now_us(call));
    if (rc)
        return rc;
    edit.server->vm_state = rest_text(call, "state");
    edit.server->task_state = "";
    edit.server->job = RS__NOVA_JOB__NOVA_NOTHING;
    return server_put(call, &edit);
}

/* --- Bodies and routes. --- */

#define BODY(name, ...)                                                                            \
    static const struct rest_field  name##_fields[] = { __VA_ARGS__ };                             \
    static const struct rest_object name = { REST_TABLE(name##_fields) }

BODY(reboot_body, { .name = "type", REST_TEXT, REST_REQUIRED, .words = "HARD Hard hard SOFT Soft soft" });
BODY(rebuild_body, { .name = "imageRef", REST_TEXT, REST_REQUIRED }, { .name = "name", REST_TEXT, 0, 1, SERVER_NAME_MAX }, { .name = "adminPass", REST_ANY, 0 },
     { .name = "metadata", REST_PAIRS, 0 }, { .name = "preserve_ephemeral", REST_BOOL, 0 }, { .name = "OS-DCF:diskConfig", REST_TEXT, 0, .words = "AUTO MANUAL" },
     { .name = "accessIPv4", REST_TEXT, 0 }, { .name = "accessIPv6", REST_TEXT, 0 }, { .name = "personality", REST_ANY, 0, .until = 56 },
     { .name = "description", REST_TEXT, REST_NULL, .since = 19 }, { .name = "key_name", REST_TEXT, REST_NULL, 1, 255, .since = 54 },
     { .name = "user_data", REST_TEXT, REST_NULL, 0, SERVER_USER_DATA_MAX, .since = 57 }, { .name = "trusted_image_certificates", REST_ANY, 0, .since = 63 },
     { .name = "hostname", REST_TEXT, 0, .since = 90 });
BODY(resize_body, { .name = "flavorRef", REST_ANY, REST_REQUIRED }, { .name = "OS-DCF:diskConfig", REST_TEXT, 0, .words = "AUTO MANUAL" });
BODY(live_body, { .name = "host", REST_TEXT, REST_REQUIRED | REST_NULL }, { .name = "block_migration", REST_ANY, REST_REQUIRED },
     { .name = "disk_over_commit", REST_BOOL, 0, .until = 24 }, { .name = "force", REST_BOOL, 0, .since = 30, .until = 67 });
BODY(evacuate_body, { .name = "host", REST_TEXT, REST_NULL }, { .name = "adminPass", REST_ANY, 0 }, { .name = "onSharedStorage", REST_BOOL, 0, .until = 13 },
     { .name = "force", REST_BOOL, 0, .since = 29, .until = 67 });
BODY(state_body, { .name = "state", REST_TEXT, REST_REQUIRED, .words = "active error" });

#define ACTION "POST", "/servers/{id}/action"
#define P "os_compute_api:"
static const struct rest_route routes[] = {
    { P "servers:reboot", ACTION, POLICY_MEMBER, reboot, 202, "reboot", &reboot_body, 0, 0 },
    { P "servers:start", ACTION, POLICY_MEMBER, start, 202, "os-start", NULL, 0, 0 },
    { P "servers:stop", ACTION, POLICY_MEMBER, stop, 202, "os-stop", NULL, 0, 0 },
    { P "os-pause-server:pause", ACTION, POLICY_MEMBER, pause_, 202, "pause", NULL, 0, 0 },
    { P "os-pause-server:unpause", ACTION, POLICY_MEMBER, unpause, 202, "unpause", NULL, 0, 0 },
    { P "os-suspend-server:suspend", ACTION, POLICY_MEMBER, suspend, 202, "suspend", NULL, 0, 0 },
    { P "os-suspend-server:resume", ACTION, POLICY_MEMBER, resume, 202, "resume", NULL, 0, 0 },
    { P "os-lock-server:lock", ACTION, POLICY_MEMBER, lock, 202, "lock", NULL, 0, 0 },
    { P "os-lock-server:unlock", ACTION, POLICY_MEMBER, unlock, 202, "unlock", NULL, 0, 0 },
    { P "servers:rebuild", ACTION, POLICY_MEMBER, rebuild, 202, "rebuild", &rebuild_body, 0, 0 },
    { P "os-rescue", ACTION, POLICY_MEMBER, rescue, 200, "rescue", NULL, 0, 0 },
    { P "os-unrescue", ACTION, POLICY_MEMBER, unrescue, 202, "unrescue", NULL, 0, 0 },
    { P "servers:resize", ACTION, POLICY_MEMBER, resize, 202, "resize", &resize_body, 0, 0 },
    { P "servers:confirm_resize", ACTION, POLICY_MEMBER, confirm, 204, "confirmResize", NULL, 0, 0 },
    { P "servers:revert_resize", ACTION, POLICY_MEMBER, revert, 202, "revertResize", NULL, 0, 0 },
    { P "os-migrate-server:migrate", ACTION, POLICY_ADMIN, migrate, 202, "migrate", NULL, 0, 0 },
    { P "os-migrate-server:migrate_live", ACTION, POLICY_ADMIN, migrate_live, 202, "os-migrateLive", &live_body, 0, 0 },
    { P "os-evacuate", ACTION, POLICY_ADMIN, evacuate, 200, "evacuate", &evacuate_body, 0, 0 },
    { P "os-shelve:shelve", ACTION, POLICY_MEMBER, shelve, 202, "shelve", NULL, 0, 0 },
    { P "os-shelve:shelve_offload", ACTION, POLICY_ADMIN, offload, 202, "shelveOffload", NULL, 0, 0 },
    { P "os-shelve:unshelve", ACTION, POLICY_MEMBER, unshelve, 202, "unshelve", NULL, 0, 0 },
    { P "os-deferred-delete:force", ACTION, POLICY_MEMBER, force_delete, 202, "forceDelete", NULL, 0, 0 },
    { P "os-deferred-delete:restore", ACTION, POLICY_MEMBER, restore, 202, "restore", NULL, 0, 0 },
    { P "os-admin-actions:reset_state", ACTION, POLICY_ADMIN, reset_state, 202, "os-resetState", &state_body, 0, 0 },
    { P "servers:trigger_crash_dump", ACTION, POLICY_MEMBER, crash, 202, "trigger_crash_dump", NULL, 17, 0 },
};
const struct rest_routes nova_action_routes = { routes, REST_COUNT(routes) };
