/* compute/network/record.c - what the network service's resources have alike: ids, projects, times, revisions, quotas; and what only one can have. */
#include <stdio.h>

#include "base/text.h"
#include "compute/network/private.h"

/* --- New records. --- */

static void set_text(ProtobufCMessage *record, const char *name, const char *text)
{
    const char **at = record_field(record, name, NULL);
    if (at)
        *at = text;
}

static void set_number(ProtobufCMessage *record, const char *name, int64_t number)
{
    int64_t *at = record_field(record, name, NULL);
    if (at)
        *at = number;
}

/* Bodies have two names for it; only admins may name another than their own. NULL: the call failed. */
static const char *project_of_body(struct rest_call *call)
{
    const char *tenant = rest_text(call, "tenant_id"), *project = rest_text(call, "project_id");

    if (tenant[0] && project[0] && strcmp(tenant, project) != 0) {
        rest_fail(call, 400, "'project_id' and 'tenant_id' do not match");
        return NULL;
    }
    project = project[0] ? project : tenant;
    if (project[0] && !call->admin && strcmp(project, call->project) != 0) {
        rest_fail(call, 400, "Specifying 'project_id' or 'tenant_id' other than the authenticated project in request requires admin privileges");
        return NULL;
    }
    return project[0] ? project : rest_str(call, call->project);
}

int neutron_new(struct rest_call *call, ProtobufCMessage *record, const char *quota)
{
    const char *project = project_of_body(call);

    if (project == NULL || (quota && neutron_claim(call, project, quota, 1)))
        return call->status;
    rest_fill(call, call->route->body, record);
    set_text(record, "id", rest_new_id(call));
    set_text(record, "project_id", project);
    set_number(record, "created_at", rest_now_us(call));
    set_number(record, "updated_at", rest_now_us(call));
    set_number(record, "revision", 1);
    return call->status;
}

int neutron_claim(struct rest_call *call, const char *project, const char *quota, int64_t more)
{
    const struct rest_need need = { quota, more };

    if (rest_claim(call, project, &need, 1))
        return rest_fail_as(call, 409, "OverQuota", "Quota exceeded for resources: ['%s'].", quota);
    return 0;
}

/* --- Changes. --- */

/* If-Match: revision_number=7 */
static int check_revision(struct rest_call *call, const ProtobufCMessage *record)
{
    struct slice   match = slice_trim(http_header(call->rq, "If-Match"));
    const int64_t *revision = record_field(record, "revision", NULL);
    uint64_t       wanted;

    if (match.size == 0 || revision == NULL)
        return 0;
    if (!slice_starts(match, SLICE("revision_number=")) || !slice_u64(slice_from(match, strlen("revision_number=")), &wanted))
        return rest_fail(call, 400, "Invalid input for operation: If-Match is 'revision_number=' and a number.");
    if ((int64_t)wanted != *revision)
        return rest_fail_as(call, 412, "RevisionNumberConstraintFailed", "Constrained to %llu, but current revision is %lld",
                            (unsigned long long)wanted, (long long)*revision);
    return 0;
}

void *neutron_change(struct rest_call *call, int kind, const char *id, const char *noun, const struct mirror_record **ret_record)
{
    const struct mirror_record *record = rest_find(call, kind, id, noun);

    if (record == NULL)
        return NULL;
    if (!neutron_owns(call, record)) {   /* Who only sees it is told so, too, as Neutron does. */
        rest_fail(call, 404, "%s %s could not be found.", noun, id);
        call->noun = noun;
        return NULL;
    }
    if (kind == SECURITY_GROUP && mirror_get(call->mirror, GBP_GROUP, id)) {
        rest_fail_as(call, 409, "SecurityGroupInUse", "Security group %s is managed by the policy target group with that ID.", id);
        return NULL;
    }
    if (check_revision(call, record->message))
        return NULL;
    *ret_record = record;
    return rest_copy(call, record);
}

void neutron_save(struct rest_call *call, const struct mirror_record *record, ProtobufCMessage *copy)
{
    int64_t *revision = record_field(copy, "revision", NULL);

    if (revision)
        ++*revision;
    set_number(copy, "updated_at", rest_now_us(call));
    txn_replace(call->txn, record, copy);
}

void neutron_bump(struct rest_call *call, int kind, const char *id)
{
    const struct mirror_record *record = mirror_get(call->mirror, kind, id);
    ProtobufCMessage           *copy = record && !txn_puts(call->txn, "%s", record->key) ? rest_copy(call, record) : NULL;

    if (copy)
        neutron_save(call, record, copy);
}

/* --- Claims. --- */

bool neutron_take(struct rest_call *call, const char *owner, const char *holder, const char *format, ...)
{
    Rs__NeutronClaim claim = RS__NEUTRON_CLAIM__INIT;
    char             key[MIRROR_KEY_MAX];
    va_list          args;

    va_start(args, format);
    int n = vsnprintf(key, sizeof key, format, args);
    va_end(args);
    if (n < 0 || n >= MIRROR_KEY_MAX || mirror_get(call->mirror, CLAIM, key) || txn_puts(call->txn, "claim/%s", key))
        return false;
    claim.owner = rest_str(call, owner);
    claim.holder = rest_str(call, holder);
    txn_require(call->txn, CONTROL_IF_MISSING, 0, "claim/%s", key);
    txn_put(call->txn, &claim.base, "claim/%s", key);
    return true;
}

void neutron_give(struct rest_call *call, const char *format, ...)
{
    char    key[MIRROR_KEY_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(key, sizeof key, format, args);
    va_end(args);
    txn_drop(call->txn, CONTROL_DELETE, "claim/%s", key);
}
