/* proxy/block/api/credential.c - the names under which clients open a volume over TCP. docs/formats/nbd-names.md
 *
 * A name is signed for one grant, which is an attachment or a connection, and for the user who got it. So it ends with
 * either, and no secret is stored. Release 0.5 has one "shared name" for all clients of a volume. */
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>

#include "base/hex.h"
#include "identity/maker.h"
#include "proxy/block/api/attachment.h"

enum {
    MAC_BYTES = 16,
    MAC_DIGITS = 2 * MAC_BYTES,
    SIGNED_TEXT_MAX = 2 * UUID_TEXT_MAX + IDENTITY_ID_MAX + HOLDER_TEXT_MAX
};

/* 'grant' NULL: for the shared name. */
static bool sign(struct slice secret, const Rs__CinderVolume *volume, const char *grant, struct slice holder,
                 char out[MAC_DIGITS + 1])
{
    uint8_t mac[EVP_MAX_MD_SIZE];
    char text[SIGNED_TEXT_MAX];
    int size = grant ? snprintf(text, sizeof text, "%s/%s/%s/%.*s", volume->id, volume->project_id, grant,
                                SLICE_ARG(holder))
                     : snprintf(text, sizeof text, "%s/%s", volume->id, volume->project_id);

    if ((size_t)size >= sizeof text ||
        !HMAC(EVP_sha256(), secret.data, (int)secret.size, (const uint8_t *)text, (size_t)size, mac, NULL))
        return false;
    hex_encode(out, mac, MAC_BYTES);
    return true;
}

static const char *volume_attribute(const void *volume, struct slice wanted)
{
    char name[IDENTITY_NAME_MAX + 1];

    snprintf(name, sizeof name, "%.*s", SLICE_ARG(wanted));
    return policy_record_attribute(volume,
                                   rest_is_word("owning_project_id tenant_id", wanted) ? "project_id" : name);
}

bool credential_allowed(const struct cinder *cinder, const struct identity_context *who,
                        const Rs__CinderVolume *volume)
{
    const struct policy_set *rules = identity_policy(cinder->options.identity);
    const struct policy_target target = {.attribute = volume_attribute, .ctx = volume};

    if (strcmp(who->project_id, volume->project_id) != 0 &&
        !policy_allows(rules, "context_is_admin", POLICY_ADMIN, who, &target))
        return false;
    return policy_allows(rules, CINDER_CONNECT_ACTION, POLICY_MEMBER, who, &target);
}

bool credential_own_names(const struct cinder *cinder)
{
    return !cinder->options.all_upgraded || cinder->options.all_upgraded(cinder->options.ctx);
}

const char *credential_name(struct rest_call *call, const Rs__CinderVolume *volume, const char *grant)
{
    const struct cinder *cinder = cinder_of(call);
    char mac[MAC_DIGITS + 1], holder[HOLDER_TEXT_MAX] = "";

    if (!cinder->options.nbd_secret || (!grant && cinder->options.nbd_was_open))
        return volume->id;
    if (grant)
        holder_format(cinder->options.identity, &call->who, volume->project_id, holder);
    struct slice secrets = slice_str(cinder->options.nbd_secret);
    if (!sign(slice_cut(&secrets, ' '), volume, grant, slice_str(holder), mac))
        return rest_str(call, NULL);
    return rest_str(call,
                    arena_printf(call->arena, "%s%c%s%s", volume->id, NBD_CREDENTIAL_MARK, mac, holder));
}

/* --- Checking. --- */

/* While the secret is replaced there are several, and the first signs. */
static bool is_signed(const struct cinder *cinder, const Rs__CinderVolume *volume, const char *grant,
                      struct slice credential)
{
    char mac[MAC_DIGITS + 1];

    if (credential.size < MAC_DIGITS)
        return false;
    for (struct slice secrets = slice_str(cinder->options.nbd_secret); secrets.size;)
        if (sign(slice_cut(&secrets, ' '), volume, grant, slice_from(credential, MAC_DIGITS), mac) &&
            CRYPTO_memcmp(mac, credential.data, MAC_DIGITS) == 0)
            return true;
    return false;
}

/* Release 0.5 records nothing at os-initialize_connection. So a client that 'goes_on' may have no attachment. */
static bool shared_name_holds(const struct cinder *cinder, const Rs__CinderVolume *volume,
                              struct slice credential, bool goes_on)
{
    const Rs__CinderAttachment *a;

    if (cinder->options.nbd_was_open ? credential.size > 0 : !is_signed(cinder, volume, NULL, credential))
        return false;
    if (!credential_own_names(cinder) || (goes_on && !volume->shared_name_ended))
        return true;
    for (size_t i = 0; (a = attachment_of(&cinder->rest.mirror, volume, i)) != NULL; i++)
        if (!a->own_name && !a->held && strcmp(a->status, "reserved") != 0)
            return true;
    return false;
}

/* The ID of the attachment that the credential belongs to; "": a connection without one; NULL: it belongs to nothing. */
static const char *find_grant(const struct cinder *cinder, const Rs__CinderVolume *volume,
                              struct slice credential)
{
    for (size_t i = 0; i < volume->n_attachments; i++)
        if (is_signed(cinder, volume, volume->attachments[i], credential))
            return volume->attachments[i];
    for (size_t i = 0; i < volume->n_connections; i++)
        if (is_signed(cinder, volume, volume->connections[i]->id, credential))
            return volume->connections[i]->attachment_id;
    return NULL;
}

bool cinder_name_holds(struct cinder *cinder, struct slice name, bool goes_on, bool *ret_read_only)
{
    struct slice credential = name;
    struct identity_context who;
    uint8_t bytes[UUID_BYTES];
    char id[UUID_TEXT_MAX];

    *ret_read_only = false;
    if (!cinder->options.nbd_secret)
        return true;
    if (!uuid_parse(slice_cut(&credential, NBD_CREDENTIAL_MARK), bytes) ||
        (credential.size && memchr(credential.data, '\0', credential.size)))
        return false;
    uuid_text(bytes, id);
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, VOLUME, id);
    if (!record)
        return false;
    const Rs__CinderVolume *volume = VOLUME_OF(record);
    if (credential.size <= MAC_DIGITS)
        return shared_name_holds(cinder, volume, credential, goes_on);
    const char *attachment = find_grant(cinder, volume, credential);
    if (!attachment || holder_resolve(cinder->options.identity, slice_from(credential, MAC_DIGITS),
                                      volume->project_id, goes_on, &who) != 0)
        return false;
    record = mirror_get(&cinder->rest.mirror, ATTACHMENT, attachment);
    *ret_read_only = record && strcmp(ATTACHMENT_OF(record)->mode, "ro") == 0;
    return credential_allowed(cinder, &who, volume);
}
