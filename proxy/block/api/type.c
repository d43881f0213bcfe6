/* proxy/block/api/type.c - what volume types mean: who may use one, and how its volumes are stored.
 *
 * Extra specs are of three sorts, as in Cinder: "ringstack:storage_policy" and "ringstack:compression" are this service's own; what has
 * no prefix (or "capabilities:") must be what a pool says of itself; other prefixes are for others. */
#include <strings.h>

#include "base/text.h"
#include "proxy/block/api/private.h"
#include "storage/device/policy.h"

#define SPEC_POLICY "ringstack:storage_policy"
#define SPEC_COMPRESS "ringstack:compression"

/* --- Finding one. --- */

bool cinder_type_usable(const struct rest_call *call, const Rs__CinderType *type)
{
    if (texts_have(type->projects, type->n_projects, call->project))
        return true;
    return type->is_public || call->admin;
}

const struct mirror_record *cinder_type_named(const struct mirror *mirror, const char *name, bool for_shares)
{
    MIRROR_EACH_BY(r, mirror, TYPE, "name", name)
        if (TYPE_OF(r)->for_shares == for_shares)
            return r;
    return NULL;
}

const Rs__CinderType *cinder_type_default(const struct mirror *mirror, const char *project, bool for_shares)
{
    const struct mirror_record *own = for_shares ? NULL : mirror_get(mirror, DEFAULT_TYPE, project);
    const struct mirror_record *type = own ? mirror_get(mirror, TYPE, MIRROR_MESSAGE(own, Rs__CinderDefaultType)->type_id) : NULL;

    if (type == NULL)
        type = cinder_type_named(mirror, for_shares ? SHARE_DEFAULT_TYPE : CINDER_DEFAULT_TYPE, for_shares);
    return type ? TYPE_OF(type) : NULL;
}

const struct mirror_record *cinder_type_find(struct rest_call *call, const char *name)
{
    bool                        for_shares = cinder_call_is_for_shares(call);
    const Rs__CinderType       *standard = name[0] ? NULL : cinder_type_default(call->mirror, call->project, for_shares);
    const struct mirror_record *record = mirror_get(call->mirror, TYPE, standard ? standard->id : name);

    if (record == NULL && name[0])
        record = cinder_type_named(call->mirror, name, for_shares);
    if (record && TYPE_OF(record)->for_shares == for_shares && (standard || cinder_type_usable(call, TYPE_OF(record))))
        return record;
    if (name[0])
        rest_fail(call, 404, "%s type %.255s could not be found.", for_shares ? "Share" : "Volume", name);
    else
        rest_fail(call, 404, "Default %s type can not be found.", for_shares ? "share" : "volume");
    return NULL;
}

const char *cinder_type_name(const struct mirror *mirror, const char *id)
{
    const struct mirror_record *record = mirror_get(mirror, TYPE, id);
    return record ? TYPE_OF(record)->name : "";
}

/* --- What it asks for. --- */

void cinder_set_policy_count(struct cinder *cinder, uint32_t count)
{
    cinder->options.policy_count = count;
}

const struct policy *cinder_policy_named(const struct cinder *cinder, const char *name)
{
    const struct policy *standard = NULL;

    for (uint32_t i = 0; i < cinder->options.policy_count; i++) {
        const struct policy *p = &cinder->options.policies[i];
        if (!policy_is_for_maps(p) && (name ? strcmp(p->name, name) == 0 : p->is_default))
            standard = p;
    }
    return policy_current(standard);   /* Records keep the name of one that was removed. */
}

static bool is_backend_spec(const char *name)
{
    return strcmp(name, "volume_backend_name") == 0 || strcmp(name, "capabilities:volume_backend_name") == 0;
}

/* Cinder's tools choose a place by the backend's name, so that may name the storage policy too. NULL: the default. */
static const char *policy_wanted(const Rs__CinderType *type)
{
    const char *policy = rest_pair(type->extra_specs, type->n_extra_specs, SPEC_POLICY);

    for (size_t i = 0; !policy && i < type->n_extra_specs; i++) {
        const char *value = type->extra_specs[i]->value;
        if (is_backend_spec(type->extra_specs[i]->name) && strncmp(value, "<in> ", 5) != 0 && strcasecmp(value, CINDER_BACKEND) != 0)
            policy = value;
    }
    return policy;
}

const char *cinder_policy_user(const struct cinder *cinder, const struct policy *policy, const char **ret_kind)
{
    *ret_kind = "volume";
    for (const struct mirror_record *r = cinder->rest.mirror.first[VOLUME]; r; r = r->after)
        if (cinder_policy_named(cinder, cinder_volume_policy(VOLUME_OF(r))) == policy)
            return VOLUME_OF(r)->id;
    *ret_kind = "volume type";
    for (const struct mirror_record *r = cinder->rest.mirror.first[TYPE]; r; r = r->after)
        if (cinder_policy_named(cinder, policy_wanted(TYPE_OF(r))) == policy)
            return TYPE_OF(r)->id;
    return NULL;
}

int64_t cinder_policy_gib(const struct cinder *cinder, const struct policy *policy)
{
    int64_t gib = 0;

    for (const struct mirror_record *r = cinder->rest.mirror.first[VOLUME]; r; r = r->after)
        if (cinder_policy_named(cinder, cinder_volume_policy(VOLUME_OF(r))) == policy)
            gib += VOLUME_OF(r)->size;
    return gib;
}

/* "True", or "<is> True" as Cinder's scheduler writes it. */
static bool read_bool(const char *text, bool *ret)
{
    return rest_bool_parse(slice_str(strncmp(text, "<is> ", 5) == 0 ? text + 5 : text), ret);
}

/* Is it what our pools say of themselves? They all say the same but for the name. */
static bool pool_has(const char *name, const char *wanted)
{
    static const char *const capabilities[][2] = {
        { "volume_backend_name", CINDER_BACKEND }, { "vendor_name", CINDER_VENDOR }, { "storage_protocol", CINDER_PROTOCOL },
    };

    if (strcmp(name, CINDER_SPEC_ENCRYPTED) == 0)
        return true;
    if (strncmp(name, "capabilities:", 13) == 0)
        name += 13;
    else if (strchr(name, ':'))
        return true;
    if (strcmp(name, "multiattach") == 0)
        return true;   /* Every volume can be; a type says whether its volumes may. */
    if (strncmp(wanted, "<in> ", 5) == 0)
        wanted += 5;
    for (size_t i = 0; i < sizeof capabilities / sizeof capabilities[0]; i++)
        if (strcmp(capabilities[i][0], name) == 0)
            return strcasecmp(capabilities[i][1], wanted) == 0;
    return false;
}

const struct policy *cinder_type_place(const struct cinder *cinder, const Rs__CinderType *type, bool *ret_compress)
{
    const char *policy = policy_wanted(type);
    const char *compress = rest_pair(type->extra_specs, type->n_extra_specs, SPEC_COMPRESS);

    *ret_compress = false;
    if (compress)
        read_bool(compress, ret_compress);
    for (size_t i = 0; !type->for_shares && i < type->n_extra_specs; i++) {   /* The share service judges its own. */
        const char *name = type->extra_specs[i]->name, *value = type->extra_specs[i]->value;
        bool        names_policy = policy && is_backend_spec(name) && strcmp(value, policy) == 0;
        if (!names_policy && !pool_has(name, value))
            return NULL;
    }
    return cinder_policy_named(cinder, policy);
}

bool cinder_type_encrypts(const Rs__CinderType *type)
{
    const char *spec = type->for_shares ? rest_pair(type->extra_specs, type->n_extra_specs, SHARE_SPEC_ENCRYPTED) : NULL;
    bool        yes = false;

    return type->encryption || (spec && read_bool(spec, &yes) && yes);
}

bool cinder_type_multiattach(const Rs__CinderType *type)
{
    const char *spec = rest_pair(type->extra_specs, type->n_extra_specs, "multiattach");
    bool        yes = false;

    return spec && read_bool(spec, &yes) && yes;
}

void cinder_type_apply(struct rest_call *call, const struct mirror_record *record, Rs__CinderVolume *volume)
{
    const Rs__CinderType *type = TYPE_OF(record);
    bool                  compress;
    const struct policy  *policy = cinder_type_place(cinder_of(call), type, &compress);

    txn_require_same(call->txn, record);
    volume->type_id = rest_str(call, type->id);
    /* No policy: the agent finds no place for it. */
    volume->policy = rest_str(call, cinder_stored_policy(call->arena, policy ? policy->name : "", cinder_type_encrypts(type)));
    volume->compress = policy && compress;
    volume->multiattach = !type->for_shares && cinder_type_multiattach(type);
}

int cinder_type_check_specs(struct rest_call *call, const Rs__CinderType *type, const json_t *specs)
{
    const char *policy = json_string_value(json_object_get(specs, SPEC_POLICY));
    const char *compress = json_string_value(json_object_get(specs, SPEC_COMPRESS));
    bool        yes = false;

    const struct policy *named = cinder_policy_named(cinder_of(call), policy);
    if (policy && (named == NULL || strcmp(named->name, policy) != 0))
        return rest_fail(call, 400, "Invalid input received: " SPEC_POLICY ": there is no storage policy '%s'.", policy);
    if (compress && !read_bool(compress, &yes))
        return rest_fail(call, 400, "Invalid input received: " SPEC_COMPRESS " is True or False, not '%s'.", compress);
    if (compress && yes && type->encryption)
        return rest_fail(call, 400, CINDER_NO_COMPRESSION);
    if (json_object_get(specs, CINDER_SPEC_ENCRYPTED))
        return rest_fail(call, 400, "Invalid input received: " CINDER_SPEC_ENCRYPTED " is reserved.");
    return 0;
}
