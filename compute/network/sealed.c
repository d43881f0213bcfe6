/* See sealed.h. */
#include "compute/network/sealed.h"

#include <fcntl.h>
#include <limits.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <unistd.h>

#include "base/daemon.h"
#include "base/gcm.h"
#include "proxy/object/crypt_keys.h"

#define SEALED_OF(record) MIRROR_MESSAGE(record, Rs__NeutronSealed)
#define KEY_FILE "sealing.key"

enum { SALT_BYTES = SEALED_KEY_BYTES };

static const uint8_t zero_nonce[GCM_NONCE_BYTES]; /* Each key seals one message. */

/* --- Boxes. --- */

static struct gcm *box_key(const uint8_t secret[SEALED_KEY_BYTES], const uint8_t salt[SALT_BYTES])
{
    uint8_t key[GCM_KEY_BYTES];
    struct gcm *gcm =
        HMAC(EVP_sha256(), secret, SEALED_KEY_BYTES, salt, SALT_BYTES, key, NULL) ? gcm_new(key) : NULL;

    OPENSSL_cleanse(key, sizeof key);
    return gcm;
}

static int box_seal(const uint8_t *secret, const uint8_t *salt, const char *id, struct slice plain,
                    struct arena *arena, ProtobufCBinaryData *ret_box)
{
    size_t size = SALT_BYTES + plain.size + GCM_TAG_BYTES;
    uint8_t *box = arena_alloc(arena, size);

    if (!box)
        return -ENOMEM;
    struct gcm *gcm = box_key(secret, salt);
    int rc = gcm_seal(gcm, zero_nonce, slice_str(id), plain, box + SALT_BYTES);
    gcm_free(gcm);
    memcpy(box, salt, SALT_BYTES);
    *ret_box = (ProtobufCBinaryData){.len = size, .data = box};
    return rc;
}

static int box_open(const uint8_t *secret, const char *id, ProtobufCBinaryData box, struct arena *arena,
                    struct slice *ret_plain)
{
    if (box.len < SALT_BYTES + GCM_TAG_BYTES)
        return -E_CORRUPT;
    size_t size = box.len - SALT_BYTES - GCM_TAG_BYTES;
    uint8_t *plain = arena_alloc(arena, size + 1);
    if (!plain)
        return -ENOMEM;
    struct gcm *gcm = box_key(secret, box.data);
    int rc = gcm_open(gcm, zero_nonce, slice_str(id), slice_from(pb_slice(box), SALT_BYTES), plain);
    gcm_free(gcm);
    *ret_plain = slice_of(plain, size);
    return rc;
}

/* The master key also serves objects, so it is not used as it is. */
static bool specialise(struct crypt_key *master)
{
    static const uint8_t purpose[] = "network secrets";
    struct crypt_key derived = {0};
    bool done = HMAC(EVP_sha256(), master->bytes, sizeof master->bytes, purpose, sizeof purpose - 1,
                     derived.bytes, NULL) != NULL;

    *master = derived;
    crypt_wipe(&derived);
    return done;
}

static bool derive_public(struct sealed_key *key)
{
    EVP_PKEY *own = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, key->private_key, SEALED_KEY_BYTES);
    size_t size = SEALED_KEY_BYTES;
    bool done = own && EVP_PKEY_get_raw_public_key(own, key->public_key, &size) == 1;

    EVP_PKEY_free(own);
    return done;
}

static bool agree(const struct sealed_key *key, const uint8_t *peer_key, struct crypt_key *ret_shared)
{
    EVP_PKEY *own = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, key->private_key, SEALED_KEY_BYTES);
    EVP_PKEY *peer = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, peer_key, SEALED_KEY_BYTES);
    EVP_PKEY_CTX *ctx = own && peer ? EVP_PKEY_CTX_new(own, NULL) : NULL;
    size_t size = sizeof ret_shared->bytes;
    bool done = ctx && EVP_PKEY_derive_init(ctx) == 1 && EVP_PKEY_derive_set_peer(ctx, peer) == 1 &&
                EVP_PKEY_derive(ctx, ret_shared->bytes, &size) == 1;

    EVP_PKEY_CTX_free(ctx);
    EVP_PKEY_free(peer);
    EVP_PKEY_free(own);
    return done;
}

/* --- Handlers. --- */

int sealed_put(struct rest_call *call, const char *id, const char *carrier_id, struct slice plain)
{
    Rs__NeutronSealed sealed = RS__NEUTRON_SEALED__INIT;
    uint8_t key_id[CRYPT_KEY_ID_BYTES], salt[SALT_BYTES];
    struct crypt_key master;

    if (plain.size > SEALED_BYTES_MAX)
        return rest_fail(call, 400, "Its keys and certificates have more than %d bytes.", SEALED_BYTES_MAX);
    crypt_keys_current(neutron_of(call)->options.keys, key_id, &master);
    env_random(call->rest->env, salt, sizeof salt);
    int rc = specialise(&master) ? box_seal(master.bytes, salt, id, plain, call->arena, &sealed.master_box)
                                 : -ENOMEM;
    crypt_wipe(&master);
    if (rc)
        return rest_fail(call, 503, "%s", error_text(rc));
    sealed.id = rest_str(call, id);
    sealed.carrier_id = rest_str(call, carrier_id);
    sealed.master_key_id = pb_data(slice_of(key_id, sizeof key_id));
    txn_put(call->txn, &sealed.base, "sealed/%s", id);
    return call->status;
}

void sealed_drop(struct rest_call *call, const char *id)
{
    txn_drop(call->txn, CONTROL_DELETE, "sealed/%s", id);
}

int sealed_get(struct rest_call *call, const char *id, struct slice *ret_plain)
{
    const struct mirror_record *record = mirror_get(call->mirror, SEALED, id);
    const Rs__NeutronSealed *sealed = record ? record_copy(call->arena, record->message) : NULL;
    struct crypt_key master;

    if (!sealed)
        return record ? -ENOMEM : -ENOENT;
    int rc = crypt_keys_find(neutron_of(call)->options.keys, pb_slice(sealed->master_key_id), &master);
    if (rc)
        return rc == -ENOENT ? -E_CORRUPT : rc;
    rc = specialise(&master) ? box_open(master.bytes, sealed->id, sealed->master_box, call->arena, ret_plain)
                             : -ENOMEM;
    crypt_wipe(&master);
    return rc;
}

/* --- Delivery. --- */

static const int carriers[] = {ROUTER, BALANCER};

/* The key that the secret has yet to be sealed for; empty: none. */
static struct slice awaited_key(const struct mirror *mirror, const Rs__NeutronSealed *sealed)
{
    for (uint32_t i = 0; i < REST_COUNT(carriers); i++) {
        const struct mirror_record *carrier = mirror_get(mirror, carriers[i], sealed->carrier_id);
        const struct mirror_record *host =
            carrier ? mirror_get(mirror, NETWORK_HOST, record_text(carrier->message, "host")) : NULL;
        struct slice key = host ? pb_slice(NETWORK_HOST_OF(host)->sealing_key) : SLICE_NONE;
        if (key.size == SEALED_KEY_BYTES && !slice_equal(key, pb_slice(sealed->host_key)))
            return key;
    }
    return SLICE_NONE;
}

static bool undelivered(void *ctx, const struct mirror_record *record)
{
    return awaited_key(neutron_mirror(ctx), SEALED_OF(record)).size > 0;
}

static int reseal(struct env *env, Rs__NeutronSealed *sealed, struct crypt_key *master, struct arena *arena)
{
    struct sealed_key once;
    struct crypt_key shared;
    struct slice plain;

    if (!specialise(master))
        return -ENOMEM;
    int rc = box_open(master->bytes, sealed->id, sealed->master_box, arena, &plain);
    if (rc)
        return rc;
    env_random(env, once.private_key, sizeof once.private_key);
    rc = derive_public(&once) && agree(&once, sealed->host_key.data, &shared)
             ? box_seal(shared.bytes, once.public_key, sealed->id, plain, arena, &sealed->host_box)
             : -E_CORRUPT;
    OPENSSL_cleanse((void *)plain.data, plain.size);
    OPENSSL_cleanse(&once, sizeof once);
    crypt_wipe(&shared);
    return rc;
}

WAITS static int deliver(void *ctx, const char *key, uint32_t tries, struct arena *arena, struct error *err)
{
    struct neutron *neutron = ctx;
    struct mirror *mirror = neutron_mirror(neutron);
    const struct mirror_record *record = mirror_find(mirror, SEALED, key);
    struct crypt_key master;

    (void)tries, (void)err;
    struct slice awaited = record ? awaited_key(mirror, SEALED_OF(record)) : SLICE_NONE;
    if (!awaited.data)
        return 0;
    Rs__NeutronSealed *sealed = record_copy(arena, record->message);
    struct txn *txn = arena_new(arena, struct txn);
    uint8_t *host_key = arena_alloc(arena, SEALED_KEY_BYTES);
    if (!sealed || !txn || !host_key)
        return -ENOMEM;
    memcpy(host_key, awaited.data, SEALED_KEY_BYTES);
    sealed->host_key = pb_data(slice_of(host_key, SEALED_KEY_BYTES));
    txn_begin(txn, mirror, arena);
    txn_require_same(txn, record);
    int rc = crypt_keys_find(neutron->options.keys, pb_slice(sealed->master_key_id), &master);
    if (rc)
        return rc;
    rc = reseal(mirror->env, sealed, &master, arena);
    crypt_wipe(&master);
    if (rc)
        return rc;
    txn_put(txn, &sealed->base, "%s", key);
    rc = txn_commit(txn);
    return rc == -E_CONDITION ? 0 : rc; /* Another proxy was quicker. */
}

static void look_at_carrier(struct neutron *neutron, const struct mirror_record *carrier)
{
    MIRROR_EACH_BY(r, neutron_mirror(neutron), SEALED, "carrier_id", record_text(carrier->message, "id"))
        agent_look_at(neutron->courier, r->key);
}

static void changed(void *ctx, const char *key)
{
    struct neutron *neutron = ctx;
    const struct mirror *mirror = neutron_mirror(neutron);

    if (!key || !mirror->first[SEALED])
        return;
    const struct mirror_record *host = mirror_find(mirror, NETWORK_HOST, key);
    for (uint32_t i = 0; i < REST_COUNT(carriers); i++) {
        const struct mirror_record *carrier = mirror_find(mirror, carriers[i], key);
        if (carrier)
            look_at_carrier(neutron, carrier);
        if (!host)
            continue;
        MIRROR_EACH_BY(r, mirror, carriers[i], "host", NETWORK_HOST_OF(host)->name)
            look_at_carrier(neutron, r);
    }
}

int sealed_work_start(struct neutron *neutron, struct error *err)
{
    const struct agent_options options = {.mirror = neutron_mirror(neutron),
                                          .name = "sealed",
                                          .kind = SEALED,
                                          .wants = undelivered,
                                          .make = deliver,
                                          .ctx = neutron};
    int rc = agent_start(&options, &neutron->courier);

    if (rc)
        return error_set(err, rc, "no agent for secrets: %s", error_text(rc));
    neutron->courier_listener = (struct mirror_listener){.changed = changed, .ctx = neutron};
    mirror_listen(options.mirror, &neutron->courier_listener);
    return 0;
}

void sealed_work_stop(struct neutron *neutron)
{
    if (!neutron->courier)
        return;
    mirror_unlisten(neutron_mirror(neutron), &neutron->courier_listener);
    neutron->courier = agent_stop(neutron->courier);
}

/* --- Hosts. --- */

int sealed_key_load(const char *directory, struct sealed_key *ret_key, struct error *err)
{
    char path[PATH_MAX + sizeof KEY_FILE];

    snprintf(path, sizeof path, "%s/" KEY_FILE, directory);
    int fd = open(path, O_RDONLY | O_CLOEXEC), rc = 0;
    bool known = fd >= 0 && read(fd, ret_key->private_key, SEALED_KEY_BYTES) == SEALED_KEY_BYTES;
    if (fd >= 0)
        close(fd);
    if (!known)
        rc = RAND_priv_bytes(ret_key->private_key, SEALED_KEY_BYTES) == 1
                 ? daemon_write(directory, KEY_FILE, slice_of(ret_key->private_key, SEALED_KEY_BYTES))
                 : -EIO;
    if (rc == 0 && !derive_public(ret_key))
        rc = -ENOMEM;
    return rc ? error_set(err, rc, "cannot make %.150s: %s", path, error_text(rc)) : 0;
}

int sealed_open(const struct mirror *mirror, const struct sealed_key *key, const char *id,
                struct arena *arena, struct slice *ret_plain)
{
    const struct mirror_record *record = mirror_get(mirror, SEALED, id);
    struct crypt_key shared;

    if (!record)
        return -ENOENT;
    const Rs__NeutronSealed *sealed = SEALED_OF(record);
    if (!slice_equal(pb_slice(sealed->host_key), slice_of(key->public_key, SEALED_KEY_BYTES)))
        return -EAGAIN;
    if (sealed->host_box.len < SALT_BYTES || !agree(key, sealed->host_box.data, &shared))
        return -E_CORRUPT;
    int rc = box_open(shared.bytes, id, sealed->host_box, arena, ret_plain);
    crypt_wipe(&shared);
    return rc;
}
