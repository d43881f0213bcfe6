/* proxy/backup/bucket/saving.h - what the files of a backup share. Only for this folder. */
#ifndef PROXY_BACKUP_BUCKET_SAVING_H
#define PROXY_BACKUP_BUCKET_SAVING_H

#include "proxy/backup/bucket/tree.h"
#include "proxy/object/changes.h"

enum {
    IN_PAGE_MAX = 2048,       /* Bytes of a version. Larger ones are in packs, */
    IN_PACK_MAX = 512 * 1024, /* and yet larger ones have chunks. */
    PAGE_OLDS_MAX = 4,
    SAVING_MEMORY_BYTES = 64 * 1024 * 1024,
    SAVING_VERSIONS_AT_ONCE = 96
};

/* What a backup builds on: the newest snapshot or a draft. It outlives a broken cut. */
struct saving_base {
    struct arena arena;
    const Rs__BucketBase *record;
};

struct saving {
    struct series series;
    /* Without its configuration's ballot, so that no change of settings ends the walk. */
    struct container container;
    const struct bucket_saver *saver;
    struct bucket_saved *saved;
    struct saving_base *base;
    struct arena cut_arena;
    struct slice bookmark;
    struct container_changes changes; /* Since the base. */
    struct credit memory, versions;
    struct chunk_step *sending; /* The chunks that are under way. */
    bool probes_all;            /* The target may lack anything of the base. */
    bool repairs;               /* It may lack something. */
    bool any_damage;            /* So a page, node or pack that the target has already is read back. */
    bool met_loss;              /* A page or node of the base is lost, so more may be. */
    bool unwanted;
};

/* --- save.c --- */

/* A check during the walk only saves work, so it may stay without an answer. */
WAITS int saving_poll_cut(struct saving *s);
WAITS int saving_confirm_cut(struct saving *s);

/* --- save_walk.c. Stores the snapshot. -EINPROGRESS: it has stored a draft, and its turn is over. --- */

WAITS int saving_walk(struct saving *s, struct error *err);

/* --- save_objects.c --- */

bool saving_doubts(const struct saving *s, const uint8_t id[BUCKET_ID_BYTES]);
bool saving_doubts_data(const struct saving *s, const Rs__BucketData *data);
/* '*ret_has' is false if the object has to be sent. 'is_new': the base does not have it. */
WAITS int saving_probe(struct saving *s, const uint8_t *id, uint64_t size, bool is_new, bool *ret_has,
                       struct error *err);
/* Starts to send a copy, unless the target has the object. */
WAITS int saving_start_record(struct saving *s, struct transfer *transfer, struct slice plain,
                              uint8_t ret_id[BUCKET_ID_BYTES], struct error *err);
WAITS int saving_put_record(struct saving *s, struct slice plain, uint8_t ret_id[BUCKET_ID_BYTES],
                            struct error *err);
WAITS int saving_read_bytes(struct saving *s, const struct stored_version *v, uint64_t offset, size_t size,
                            uint8_t *out, struct error *err);
/* 'in_base': only the chunks that are in doubt need a look. */
WAITS int saving_put_chunks(struct saving *s, const struct stored_version *v, const Rs__BucketData *data,
                            bool in_base, struct error *err);

/* Fills in all but the bytes and the stamp. */
int saving_describe_version(const struct stored_version *v, struct arena *arena, Rs__BucketVersion *entry);
int saving_name_chunks(struct saving *s, const struct stored_version *v, struct arena *arena,
                       Rs__BucketVersion *entry);

/* --- save_large.c --- */

/* Gives a manifest's entry its 'large'. 'old' is what the base has in its place, or NULL. */
WAITS int saving_hold_segments(struct saving *s, const struct stored_version *v, bool current,
                               const Rs__BucketVersion *old, struct arena *arena, Rs__BucketVersion *entry,
                               struct error *err);
/* May segments have changed although their manifests have not? */
static inline bool saving_rechecks(const struct saving *s, uint64_t watched)
{
    bool rechecks = s->saver->lists_all;

    for (size_t i = 0; watched && !rechecks && i < s->saver->changed_count; i++)
        rechecks = (watched & s->saver->changed[i]) == s->saver->changed[i];
    return s->saver->kms && rechecks;
}

/* --- save_page.c --- */

/* A version as the listing has shown it. */
struct page_row {
    struct slice name;
    struct version_ref ref;
    struct ballot ballot;
    uint64_t stamp;
    bool current, manifest;
};

struct page_plan {
    struct arena arena;
    struct text rows; /* An array of struct page_row. */
    uint64_t digest;
    bool continues;
    bool has_manifest;                            /* Its last row is one, whose segments may fill the page. */
    uint64_t page_bytes, pack_bytes, chunk_bytes; /* Estimates. */
    const Rs__BucketChild *old[PAGE_OLDS_MAX];    /* The pages of the base that may have some of the rows. */
    uint32_t old_count;
};

/* Stores the page and all that it needs. '*ret_child' is in the arena; NULL: all its versions are gone. */
WAITS int saving_put_page(struct saving *s, struct page_plan *plan, struct arena *arena,
                          Rs__BucketChild **ret_child, struct error *err);

#endif
