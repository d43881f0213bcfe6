/* The file from which a new process learns what it may ask and promise without the control store. */
#include <stdio.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "base/log.h"
#include "compute/server/life/lease_private.h"

enum { CHECKSUM_BYTES = 8, NOTE_BYTES_MAX = 16 * 1024, PEERS_MAX = 2 * LEASE_WITNESSES_MAX };

void lease_terms_of(struct terms *terms, const uint32_t *witnesses, size_t count)
{
    *terms = (struct terms){0};
    while (terms->count < count && terms->count < LEASE_WITNESSES_MAX)
        terms->witness[terms->count++] = *witnesses++;
}

static const char *path_of(const struct lease *l, struct arena *arena, const char *suffix)
{
    return arena_printf(arena, "%s/host-lease%s", l->options.directory, suffix);
}

void lease_note_load(struct lease *l)
{
    const char *path = path_of(l, &l->arena, "");
    struct file *file = NULL;
    size_t size = 0;

    if (!path || env_open(l->options.env, path, FILE_READ_ONLY, &file))
        return;
    uint8_t *bytes = arena_alloc(&l->arena, NOTE_BYTES_MAX);
    int rc = bytes ? file_read(file, bytes, NOTE_BYTES_MAX, 0, &size) : -ENOMEM;
    file_close(file);
    if (rc == 0 && size >= CHECKSUM_BYTES) {
        struct slice packed = slice_from(slice_of(bytes, size), CHECKSUM_BYTES);
        l->noted = XXH3_64bits(packed.data, packed.size);
        if (get_u64le(bytes) == l->noted)
            l->found = record_unpack(&l->arena, &rs__nova_lease_note__descriptor, packed);
    }
    if (!l->found) {
        log_warn("host.note_damaged", "path=%s", path);
        l->noted = 1;
        return;
    }
    lease_terms_of(&l->stored, l->found->stored, l->found->n_stored);
    lease_terms_of(&l->proposed, l->found->proposed, l->found->n_proposed);
    for (size_t i = 0; i < l->found->n_wards && i < LEASE_EXPIRED_MAX; i++)
        l->ward[l->ward_count++] = l->found->wards[i] & ~LEASE_WARD_BRIEF;
    l->crashes = l->found->crashes;
}

WAITS static int replace(struct lease *l, const char *path, struct slice packed, uint64_t hash,
                         struct arena *arena)
{
    struct env *env = l->options.env;
    const char *draft = path_of(l, arena, ".new");
    uint8_t checksum[CHECKSUM_BYTES];
    const struct iovec parts[] = {{checksum, sizeof checksum}, {(void *)packed.data, packed.size}};
    struct file *file = NULL;

    put_u64le(checksum, hash);
    int rc = draft ? env_open(env, draft, FILE_CREATE, &file) : -ENOMEM;
    if (rc == 0)
        rc = file_truncate(file, 0);
    if (rc == 0)
        rc = file_writev(file, parts, 2, 0);
    if (rc == 0)
        rc = file_sync(file);
    file_close(file);
    return rc ? rc : env_rename(env, draft, path);
}

static struct slice pack(struct lease *l, struct arena *arena)
{
    Rs__NovaLeaseNote note = RS__NOVA_LEASE_NOTE__INIT;
    char *addresses[PEERS_MAX];

    note.stored = l->stored.witness;
    note.n_stored = l->stored.count;
    note.proposed = l->proposed.witness;
    note.n_proposed = l->proposed.count;
    note.crashes = l->crashes;
    note.brief = env_now(l->options.env) >= l->long_promises_until;
    note.wards = l->ward;
    note.n_wards = l->ward_count;
    note.addresses = addresses;
    for (size_t i = 0; i < note.n_stored + note.n_proposed; i++) {
        uint32_t node = i < note.n_stored ? note.stored[i] : note.proposed[i - note.n_stored];
        const char *address = l->options.address_of ? l->options.address_of(l->options.ctx, node) : NULL;
        addresses[note.n_addresses++] = (char *)(address ? address : "");
    }
    return record_pack(arena, &note.base);
}

WAITS static int save(struct lease *l, struct arena *arena)
{
    struct slice packed = pack(l, arena);
    const char *path = path_of(l, arena, "");

    if (!path || !packed.data)
        return -ENOMEM;
    uint64_t hash = XXH3_64bits(packed.data, packed.size);
    if (hash == l->noted)
        return 0;
    l->noted = 1; /* Not known, if this is cancelled. */
    int rc = replace(l, path, packed, hash, arena);
    if (rc && !task_cancelled()) { /* A full disk must not end the lease, and no note is a safe one. */
        log_warn("host.note_unsaved", "path=%s error=%s", path, error_name(rc));
        rc = env_unlink(l->options.env, path);
        rc = rc == -ENOENT ? 0 : rc;
    }
    if (rc == 0)
        rc = env_sync_dir(l->options.env, l->options.directory);
    if (rc == 0)
        l->noted = hash;
    return rc;
}

int lease_note_save(struct lease *l)
{
    struct arena arena;

    if (!l->noted && !l->stored.count && !l->proposed.count && !l->ward_count)
        return 0;
    int rc = credit_take(&l->noting, 1, TASK_FOREVER);
    if (rc)
        return rc;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = save(l, &arena);
    credit_give(&l->noting, 1);
    arena_done(&arena);
    return rc;
}
