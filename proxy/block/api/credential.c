/* proxy/block/api/credential.c - the name under which a client opens a volume over TCP: its id and a MAC.
 *
 * The MAC covers the project, so a transfer shuts the earlier owner out. */
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>

#include "base/hex.h"
#include "proxy/block/api/attachment.h"

enum { MAC_BYTES = 16, MAC_TEXT_MAX = 2 * MAC_BYTES + 1 };

static bool sign(const char *secret, const Rs__CinderVolume *volume, char out[MAC_TEXT_MAX])
{
    uint8_t mac[EVP_MAX_MD_SIZE];
    char text[UUID_TEXT_MAX + IDENTITY_ID_MAX + 1];

    snprintf(text, sizeof text, "%s/%s", volume->id, volume->project_id);
    if (!HMAC(EVP_sha256(), secret, (int)strlen(secret), (const uint8_t *)text, strlen(text), mac, NULL))
        return false;
    hex_encode(out, mac, MAC_BYTES);
    return true;
}

const char *connection_name(struct rest_call *call, const Rs__CinderVolume *volume)
{
    const char *secret = cinder_of(call)->options.nbd_secret;
    char mac[MAC_TEXT_MAX];

    if (!secret)
        return volume->id;
    return rest_str(call, sign(secret, volume, mac)
                              ? arena_printf(call->arena, "%s%c%s", volume->id, NBD_CREDENTIAL_MARK, mac)
                              : NULL);
}

bool cinder_credential_holds(struct cinder *cinder, struct slice volume_id, struct slice credential)
{
    uint8_t bytes[UUID_BYTES];
    char id[UUID_TEXT_MAX], mac[MAC_TEXT_MAX];

    if (!cinder->options.nbd_secret || credential.size != MAC_TEXT_MAX - 1 || !uuid_parse(volume_id, bytes))
        return false;
    uuid_text(bytes, id);
    const struct mirror_record *record = mirror_get(&cinder->rest.mirror, VOLUME, id);
    return record && sign(cinder->options.nbd_secret, VOLUME_OF(record), mac) &&
           CRYPTO_memcmp(mac, credential.data, credential.size) == 0;
}
