/* proxy/block/api/export.c - volumes for hypervisors: what an NBD client gets by a volume's id, and how fast.
 *
 * The limits are the QoS specs of the volume's type, with the names that Nova gives them. Whatever an admin changes about them counts at
 * once, for open connections as well. */
#include "base/schedule/flow_usage.h"
#include "base/text.h"
#include "proxy/block/api/private.h"

/* --- Limits. --- */

/* "total_iops_sec", or so much for each GiB ("total_iops_sec_per_gb"), but not less than "total_iops_sec_per_gb_min". */
static uint64_t limit(const Rs__CinderQos *qos, const char *name, int64_t size)
{
    uint64_t fixed = 0, by_size = 0, least = 0;

    for (size_t i = 0; i < qos->n_specs; i++) {
        struct slice spec = slice_str(qos->specs[i]->name), value = slice_str(qos->specs[i]->value);
        if (!slice_starts(spec, slice_str(name)))
            continue;
        spec = slice_from(spec, strlen(name));
        if (spec.size == 0)
            slice_u64(value, &fixed);
        else if (slice_equal(spec, SLICE("_per_gb")))
            slice_u64(value, &by_size);
        else if (slice_equal(spec, SLICE("_per_gb_min")))
            slice_u64(value, &least);
    }
    if (by_size == 0 || __builtin_mul_overflow(by_size, (uint64_t)size, &by_size))
        return fixed;
    return by_size > least ? by_size : least;
}

static struct nbd_limits limits_of(const struct mirror *mirror, const Rs__CinderVolume *v)
{
    const struct mirror_record *type = mirror_get(mirror, TYPE, v->type_id);
    const struct mirror_record *record = type ? mirror_get(mirror, QOS, TYPE_OF(type)->qos_specs_id) : NULL;

    if (record == NULL)
        return (struct nbd_limits) { 0 };
    const Rs__CinderQos *qos = MIRROR_MESSAGE(record, Rs__CinderQos);
    return (struct nbd_limits) {
        .read_iops = limit(qos, "read_iops_sec", v->size), .write_iops = limit(qos, "write_iops_sec", v->size),
        .total_iops = limit(qos, "total_iops_sec", v->size), .read_bytes = limit(qos, "read_bytes_sec", v->size),
        .write_bytes = limit(qos, "write_bytes_sec", v->size), .total_bytes = limit(qos, "total_bytes_sec", v->size),
    };
}

static void limit_volume(struct cinder *cinder, const struct mirror_record *record)
{
    const Rs__CinderVolume *v = VOLUME_OF(record);
    struct disk_id          disk = disk_id_of(v->id);
    struct nbd_limits       limits = limits_of(&cinder->rest.mirror, v);

    nbd_set_limits(cinder->nbd, &disk, &limits);
}

/* --- Changes reach open connections. --- */

static bool name_holds(void *cinder, struct slice name)
{
    return cinder_name_holds(cinder, name, true, &(bool) { false });
}

void cinder_end_void_connections(struct cinder *cinder)
{
    if (cinder->nbd && cinder->options.nbd_secret)
        nbd_revoke(cinder->nbd, NULL, name_holds, cinder);
}

static void on_change(void *ctx, const char *key)
{
    struct cinder              *cinder = ctx;
    struct mirror              *mirror = &cinder->rest.mirror;
    const struct mirror_record *record = key ? mirror_find(mirror, VOLUME, key) : NULL;

    if (record && cinder->options.nbd_secret) {
        struct disk_id disk = disk_id_of(VOLUME_OF(record)->id);
        nbd_revoke(cinder->nbd, &disk, name_holds, cinder);
    }
    if (record)
        limit_volume(cinder, record);
    else if (key == NULL || strncmp(key, "type/", 5) == 0 || strncmp(key, "qos/", 4) == 0)
        for (record = mirror->first[VOLUME]; record; record = record->after)
            limit_volume(cinder, record);
}

void cinder_set_nbd(struct cinder *cinder, struct nbd_server *nbd)
{
    if (cinder->nbd)
        mirror_unlisten(&cinder->rest.mirror, &cinder->limits);
    cinder->nbd = nbd;
    cinder->limits = (struct mirror_listener) { .changed = on_change, .ctx = cinder };
    if (nbd)
        mirror_listen(&cinder->rest.mirror, &cinder->limits);
}

void cinder_reconnect(struct cinder *cinder, const char *volume_id)
{
    struct disk_id disk = disk_id_of(volume_id);

    if (cinder->nbd)
        nbd_reconnect(cinder->nbd, &disk);
}

/* --- Exports. --- */

static int find_export(struct cinder *cinder, const char *id, bool of_share, struct nbd_export *ret, struct error *err)
{
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, VOLUME, id);

    if (record == NULL || cinder_is_of_share(record) != of_share)
        return error_set(err, -ENOENT, "there is no volume %s", id);
    const Rs__CinderVolume *v = VOLUME_OF(record);
    bool                    busy = v->job != RS__CINDER_JOB__CINDER_NOTHING && v->job != RS__CINDER_JOB__CINDER_EXTEND &&
                                       v->job != RS__CINDER_JOB__CINDER_UPLOAD && v->job != RS__CINDER_JOB__CINDER_UPLOAD_QCOW2 &&
                                       v->job != RS__CINDER_JOB__CINDER_RETYPE;
    /* Jobs wait for a share's host, which may yet have data to write. */
    if (of_share ? !v->share->served : busy || rest_is_word("creating deleting error error_deleting restoring-backup", slice_str(v->status)))
        return error_set(err, -EBUSY, "volume %s is %s", id, v->status);
    task_charge_volume(cinder->options.env, v->project_id, id);
    *ret = (struct nbd_export) { .disk = disk_id_of(id), .read_only = strcmp(v->readonly, "True") == 0 || cinder_attached_read_only(&cinder->rest.mirror, v),
                                 .multiattach = v->multiattach, .limits = limits_of(&cinder->rest.mirror, v), .of_share = of_share };
    return 0;
}

int cinder_find(void *cinder, struct slice name, struct nbd_export *ret, struct error *err)
{
    uint8_t bytes[UUID_BYTES];
    char    id[UUID_TEXT_MAX];

    if (!uuid_parse(name, bytes))
        return error_set(err, -ENOENT, "there is no volume of this name");
    uuid_text(bytes, id);
    return find_export(cinder, id, false, ret, err);
}

int cinder_find_share(struct cinder *cinder, const char *id, struct nbd_export *ret, struct error *err)
{
    char key[MIRROR_KEY_MAX];
    int  rc = find_export(cinder, id, true, ret, err);

    if (rc && mirror_key(key, "%svolume/%s", cinder->rest.mirror.prefix, id) == 0 && mirror_refresh(&cinder->rest.mirror, slice_str(key)) == 0)
        return find_export(cinder, id, true, ret, err);   /* Another proxy has just let it be served. */
    return rc;
}

int cinder_names(void *ctx, struct arena *arena, struct slice **ret_names, uint32_t *ret_count)
{
    const struct cinder        *cinder = ctx;
    const struct mirror_record *r = cinder->rest.mirror.first[VOLUME];
    struct slice               *names = arena_array(arena, struct slice, REST_PAGE_MAX);
    uint32_t                    count = 0;

    for (; names && r && count < REST_PAGE_MAX; r = r->after)
        if (VOLUME_OF(r)->share == NULL)
            names[count++] = arena_dup(arena, slice_str(VOLUME_OF(r)->id));
    *ret_names = names;
    *ret_count = count;
    return names ? 0 : -ENOMEM;
}
