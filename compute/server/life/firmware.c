/* compute/server/life/firmware.c - keeps servers' UEFI variables and TPM state in the control store.
 *
 * QEMU and swtpm work on files of the host. A task copies them to the store when they change, and so does
 * every job that stops a guest or takes it off its host. The copy names the host whose files continue it;
 * any other host replaces its files before it starts the guest. Each write is conditional on the server's
 * record, which fences a host that the server has left. */
#include <stdio.h>
#include <stdlib.h>
#include <zstd.h>

#include "base/log.h"
#include "compute/server/life/life.h"

/* Outside "nova/", which every process mirrors in memory. */
#define KEY_FORMAT "nova-firmware/%s"

enum {
    POLL_MS = 250,
    RETRY_MS = 2000,
    /* A guest that rewrites its state without a pause must not flood the store. */
    BURST_BYTES = 2 * 1024 * 1024,
    BYTES_PER_S = 8 * 1024,
};

struct firmware_watch {
    struct firmware_watch *next;
    char id[UUID_TEXT_MAX];
    uint64_t stamp;     /* Of the files, when they were last saved. */
    bool confirmed;     /* Saved twice with this stamp: file times are coarse. */
    int64_t not_before; /* Token bucket: the time at which it is no longer empty. */
};

struct stored {
    struct slice key, value;
    uint64_t revision; /* 0: nothing is stored. */
    bool ours;         /* This host's files are at least as new. */
    struct guest_firmware state;
};

WAITS static int load(struct nova *nova, const char *id, struct arena *arena, struct stored *ret)
{
    struct control_entry entry;
    const char *key = arena_printf(arena, KEY_FORMAT, id);

    if (key == NULL)
        return -ENOMEM;
    *ret = (struct stored){.key = slice_str(key), .ours = true};
    int rc = control_get(nova->rest.mirror.control, ret->key, arena, &entry);
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    const Rs__NovaFirmware *record = record_unpack(arena, &rs__nova_firmware__descriptor, entry.value);
    if (record == NULL)
        return -E_CORRUPT;
    if (record->n_files > GUEST_FIRMWARE_FILES)
        return -E_TOO_NEW;
    ret->value = entry.value;
    ret->revision = entry.mod_revision;
    ret->ours = strcmp(record->host, nova->host.name) == 0;
    for (size_t i = 0; i < record->n_files; i++)
        ret->state.file[i] = slice_of(record->files[i].data, record->files[i].len);
    return 0;
}

static const struct mirror_record *server_here(const struct nova *nova, const char *id)
{
    const struct mirror_record *record = mirror_get(&nova->rest.mirror, SERVER, id);

    return record && strcmp(SERVER_OF(record)->host, nova->host.name) == 0 ? record : NULL;
}

WAITS static int commit(struct nova *nova, const char *id, const struct stored *old, struct slice value,
                        struct arena *arena)
{
    struct mirror *mirror = &nova->rest.mirror;
    const struct mirror_record *server = server_here(nova, id);

    if (server == NULL)
        return -E_STALE;
    const char *key = arena_printf(arena, "%s%s", mirror->prefix, server->key);
    if (key == NULL || value.data == NULL)
        return -ENOMEM;
    const struct control_compare compares[] = {
        {.kind = CONTROL_IF_MOD_REVISION, .key = slice_str(key), .revision = server->mod_revision},
        {.kind = CONTROL_IF_MOD_REVISION, .key = old->key, .revision = old->revision},
    };
    const struct control_op put = {.kind = CONTROL_PUT, .key = old->key, .value = value};
    int rc = control_txn(mirror->control, compares, 2, &put, 1, NULL, NULL);
    if (rc == -E_CONDITION)
        mirror_refresh(mirror, slice_str(key));
    return rc;
}

/* The files are read after the stored copy, so of two concurrent saves the older cannot win. */
WAITS static int save_once(struct nova *nova, const char *id, bool claim, struct arena *arena,
                           struct error *err)
{
    ProtobufCBinaryData files[GUEST_FIRMWARE_FILES];
    Rs__NovaFirmware record = RS__NOVA_FIRMWARE__INIT;
    struct guest_firmware local;
    struct stored stored;

    int rc = load(nova, id, arena, &stored);
    if (rc || !(stored.ours || claim))
        return rc;
    rc = guest_firmware_read(nova->hypervisor, id, arena, &local, err);
    if (rc)
        return rc;
    for (int i = 0; i < GUEST_FIRMWARE_FILES; i++) {
        struct slice file = local.file[i].size ? local.file[i] : stored.state.file[i];
        files[i] = (ProtobufCBinaryData){.len = file.size,
                                         .data = (uint8_t *)(file.size ? file.data : (const uint8_t *)"")};
    }
    record.host = (char *)nova->host.name;
    record.files = files;
    record.n_files = GUEST_FIRMWARE_FILES;
    struct slice value = record_pack(arena, &record.base);
    if (stored.revision && slice_equal(value, stored.value))
        return 0;
    rc = commit(nova, id, &stored, value, arena);
    if (rc)
        return rc;
    log_info("server.firmware_saved", "server=%s bytes=%zu", id, value.size);
    return (int)value.size;
}

/* The number of bytes written, or an error. 'claim': this host's files count, whichever host saved last. */
WAITS static int save(struct nova *nova, const char *id, bool claim, struct error *err)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc = txn_retry_in(&arena, save_once(nova, id, claim, &arena, err));
    arena_done(&arena);
    return rc < 0 ? error_set(err, rc, "cannot save UEFI variables and TPM state: %s", error_text(rc)) : rc;
}

WAITS static int save_if_any(struct work *w, bool claim)
{
    uint64_t stamp;
    int rc = guest_firmware_stamp(w->nova->hypervisor, w->s->id, &stamp);

    if (rc || stamp == 0)
        return rc;
    rc = save(w->nova, w->s->id, claim, w->err);
    return rc < 0 ? rc : life_firmware_watch(w->nova, w->s->id);
}

int life_firmware_save(struct work *w)
{
    return save_if_any(w, false);
}

int life_firmware_claim(struct work *w)
{
    return save_if_any(w, true);
}

int life_firmware_restore(struct work *w, const struct guest *guest)
{
    struct stored stored;

    if (!guest->tpm_version && !(guest->firmware && strcmp(guest->firmware, "uefi") == 0))
        return 0;
    int rc = load(w->nova, w->s->id, w->arena, &stored);
    if (rc)
        return error_set(w->err, rc, "cannot load UEFI variables and TPM state: %s", error_text(rc));
    return guest_firmware_write(w->nova->hypervisor, w->s->id, &stored.state, !stored.ours, w->err);
}

/* The copy names no host, so each takes it. */
int life_firmware_put(struct txn *txn, const char *server_id, bool secure_boot, struct slice variables)
{
    const char *key = arena_printf(txn->arena, KEY_FORMAT, server_id);
    size_t capacity = ZSTD_compressBound(variables.size);
    uint8_t *packed = arena_alloc(txn->arena, capacity);
    ZSTD_CCtx *zstd = key && packed ? ZSTD_createCCtx() : NULL;
    ProtobufCBinaryData files[] = {{.data = packed}, {.data = packed}};
    Rs__NovaFirmware record = RS__NOVA_FIRMWARE__INIT;

    if (zstd == NULL)
        return -ENOMEM;
    ZSTD_CCtx_setParameter(zstd, ZSTD_c_checksumFlag, 1);
    size_t size = ZSTD_compress2(zstd, packed, capacity, variables.data, variables.size);
    ZSTD_freeCCtx(zstd);
    if (ZSTD_isError(size))
        return -ENOMEM;
    files[secure_boot].len = size;
    record.files = files;
    record.n_files = REST_COUNT(files);
    struct slice value = record_pack(txn->arena, &record.base);
    if (value.data == NULL)
        return -ENOMEM;
    txn_put_foreign(txn, slice_str(key), value);
    return 0;
}

int life_firmware_drop(struct txn *txn, const char *server_id)
{
    const char *key = arena_printf(txn->arena, KEY_FORMAT, server_id);

    if (key == NULL)
        return -ENOMEM;
    txn_drop_foreign(txn, slice_str(key));
    return 0;
}

/* --- While guests run. --- */

int life_firmware_watch(struct nova *nova, const char *server_id)
{
    struct firmware_watch **at = &nova->life->firmware;

    while (*at && strcmp((*at)->id, server_id) != 0)
        at = &(*at)->next;
    if (*at)
        return 0;
    *at = calloc(1, sizeof **at);
    if (*at == NULL)
        return -ENOMEM;
    snprintf((*at)->id, sizeof(*at)->id, "%s", server_id);
    (*at)->not_before = INT64_MIN;
    waitq_wake_all(&nova->life->firmware_added);
    return 0;
}

/* False: they could not be saved. */
WAITS static bool poll_files(struct nova *nova, struct firmware_watch *watch)
{
    struct error err = {0};
    uint64_t stamp;

    if (guest_firmware_stamp(nova->hypervisor, watch->id, &stamp) || stamp == 0 ||
        (stamp == watch->stamp && watch->confirmed))
        return true;
    int bytes = save(nova, watch->id, false, &err);
    int64_t now = env_now(nova->options.env), full = now - BURST_BYTES / BYTES_PER_S * NS_PER_S;
    if (bytes < 0) {
        log_warn("server.firmware_unsaved", "server=%s why=\"%s\"", watch->id, err.text);
        watch->not_before = now + RETRY_MS * NS_PER_MS;
        return false;
    }
    watch->confirmed = stamp == watch->stamp;
    watch->stamp = stamp;
    watch->not_before =
        (watch->not_before > full ? watch->not_before : full) + bytes * NS_PER_S / BYTES_PER_S;
    return true;
}

/* Others only append to the list, so it may be walked across waits. */
void life_firmware_follow(void *arg)
{
    struct nova *nova = arg;
    struct life *life = nova->life;

    while ((life->firmware ? task_sleep(POLL_MS * NS_PER_MS)
                           : waitq_wait(&life->firmware_added, TASK_FOREVER)) == 0) {
        for (struct firmware_watch **at = &life->firmware; *at;) {
            struct firmware_watch *watch = *at;
            if (server_here(nova, watch->id) == NULL) {
                *at = watch->next;
                free(watch);
                continue;
            }
            if (env_now(nova->options.env) >= watch->not_before)
                poll_files(nova, watch);
            at = &watch->next;
        }
    }
}

/* Without the control store each save would wait in vain. The next process saves what is left. */
void life_firmware_stop(struct nova *nova)
{
    bool saving = true;

    while (nova->life->firmware) {
        struct firmware_watch *watch = nova->life->firmware;
        nova->life->firmware = watch->next;
        saving = saving && poll_files(nova, watch);
        free(watch);
    }
}
