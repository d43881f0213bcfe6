/* Sends the versions of a name to an S3 target, oldest first, and notes in each what came of it; see look.h. */
#include "base/bytes.h"
#include "base/counter.h"
#include "base/hex.h"
#include "base/mutant.h"
#include "proxy/object/manifest.h"
#include "proxy/object/version.h"
#include "proxy/replication/look.h"

COUNTER(replication_versions, "Versions and delete markers that were copied to a target.");
COUNTER(replication_adopted, "Versions that were found at their target after an attempt of unknown outcome.");
COUNTER(replication_abandoned, "Versions and objects that can never be copied to their target.");
COUNTER(replication_lost, "Versions that a comparison did not find at their destination, and queued again.");

enum {
    DUE_MAX = 256,    /* Versions in one look. */
    QUIET_ENOUGH = 8, /* Versions in a row that owe nothing; older ones have queue rows of their own. */
    EDIT_TRIES = 8,
    UPLOAD_ID_MAX = 1024, /* A longer one is not recorded. */
    EDITS = REPLICA_TAGS | REPLICA_RETENTION | REPLICA_HOLD
};

struct due {
    struct version_ref version;
    bool overtaken; /* A newer one is at a target that orders versions by their arrival. */
};

/* The versions of the name that owe something to one destination; with none, to those that are gone. */
struct survey {
    struct look *look;
    const Rs__ReplicationRules *rules;
    const Rs__ReplicationRule *destinations[REPLICATION_DESTINATIONS_MAX], *destination;
    uint32_t destination_count;
    bool has_orphans;
    bool again;              /* A version that was sent is owed again. */
    struct due due[DUE_MAX]; /* A ring, which ends up with the oldest. */
    uint32_t count, quiet;
    struct version_ref newest_sent;
};

static bool is_orphan(const struct survey *s, const Rs__ReplicaState *state)
{
    if (!state->owed || state->target != replication_hash(s->look->target->name, ""))
        return false;
    for (uint32_t i = 0; i < s->destination_count; i++)
        if (state->destination == replication_hash(s->destinations[i]->target, s->destinations[i]->bucket))
            return false;
    return true;
}

static bool has_orphan(const struct survey *s, const Rs__ObjectMeta *meta)
{
    for (size_t i = 0; meta->replication && i < meta->replication->n_states; i++)
        if (is_orphan(s, meta->replication->states[i]))
            return true;
    return false;
}

/* Until then an older version may be what a queue row is for, even one below the first: replicas arrive late. */
static bool all_met(const struct look *look)
{
    for (const struct look_cause *cause = look->causes; cause; cause = cause->next)
        if (!cause->met)
            return false;
    return true;
}

static bool survey_version(void *ctx, const Rs__ObjectMeta *meta)
{
    struct survey *s = ctx;
    const Rs__ReplicaState *state = s->destination ? replica_state(meta, s->destination) : NULL;
    bool due = has_orphan(s, meta);

    look_saw(s->look, meta);
    s->has_orphans = s->has_orphans || due;
    if (s->destination)
        due = state ? state->owed : look_is_existing(s->rules, s->destination, s->look->name, meta);
    if (due)
        s->due[s->count++ % DUE_MAX] = (struct due){replica_ref(meta), s->newest_sent.given};
    if (state && state->remote_version.len && !state->unconfirmed && !s->newest_sent.given)
        s->newest_sent = replica_ref(meta);
    s->quiet = due ? 0 : s->quiet + 1;
    bool first = meta->replication && meta->replication->first;
    return (!first && s->quiet < QUIET_ENOUGH) || !all_met(s->look);
}

/* --- The state of replication in a version's row --- */

/* A lost edit would cost a second copy, so the edit is retried if the bucket's configuration has changed. */
WAITS static int edit_state(struct look *look, const struct version_ref *version,
                            const struct object *current, object_edit edit, void *ctx)
{
    for (int tries = 1;; tries++) {
        struct container *fresh;
        int rc = object_note_replication(look->objects, look->container, look->name, version, current, edit,
                                         ctx, look_deadline(look), &look->err);
        if (rc != -E_STALE || tries == EDIT_TRIES)
            return rc == -ENOENT ? 0 : rc;
        rc = container_open(look->objects, look->container->account, look->container->name, true,
                            look_deadline(look), &fresh, &look->err);
        if (rc)
            return rc;
        container_unref(look->container);
        look->container = fresh;
    }
}

static int drop_orphans(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    size_t kept = 0;

    (void)arena;
    (void)expires_s;
    if (!meta->replication)
        return 0;
    for (size_t i = 0; i < meta->replication->n_states; i++)
        if (!is_orphan(ctx, meta->replication->states[i]))
            meta->replication->states[kept++] = meta->replication->states[i];
    meta->replication->n_states = kept;
    return 0;
}

static int owe_again(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    const struct survey *s = ctx;
    Rs__ReplicaState *state = replica_state(meta, s->destination);

    (void)arena;
    (void)expires_s;
    if (state) {
        state->owed |= REPLICA_OBJECT;
        state->remote_version = pb_data(SLICE_NONE);
    }
    return 0;
}

struct outcome {
    const struct s3_copy *copy;
    uint32_t owed; /* Still, of the version as it was read. */
    bool failed;
    bool noted; /* The row is no longer as it was read. */
};

static uint64_t change_of(const Rs__ObjectMeta *meta)
{
    return meta->replication ? meta->replication->change : 0;
}

static uint32_t edits_of(const struct look *look, const Rs__ObjectMeta *meta)
{
    if (meta->delete_marker)
        return 0;
    return look->container->config->lock ? EDITS : REPLICA_TAGS;
}

/* The stored form of an upload: its ID, a NUL, and its stamp. Release 0.4 stored the ID alone. */
static struct slice pack_upload(const struct s3_copy *copy, struct arena *arena)
{
    size_t size = strlen(copy->upload) + 1;
    uint8_t *bytes = arena_alloc(arena, size + sizeof copy->upload_stamp);

    if (!bytes)
        return slice_str(copy->upload);
    memcpy(bytes, copy->upload, size);
    put_u64be(bytes + size, copy->upload_stamp);
    return slice_of(bytes, size + sizeof copy->upload_stamp);
}

static void unpack_upload(struct s3_copy *copy, struct slice stored)
{
    copy->upload = arena_str(&copy->look->arena, slice_cut(&stored, '\0'));
    copy->upload_stamp = stored.size == sizeof copy->upload_stamp ? get_u64be(stored.data) : 0;
}

static int record_outcome(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    const struct outcome *outcome = ctx;
    const struct s3_copy *copy = outcome->copy;
    bool known = replica_state(meta, copy->rule) != NULL;
    Rs__ReplicaState *state = replica_state_make(meta, copy->rule, arena);
    uint32_t since = 0;

    (void)expires_s;
    if (!state)
        return -ENOMEM;
    if (change_of(meta) != change_of(copy->object.meta))
        since = known ? state->owed & EDITS : edits_of(copy->look, meta);
    if (meta->modified_us != copy->object.meta->modified_us)
        since |= REPLICA_OBJECT;
    state->owed = outcome->owed | since;
    state->failed = outcome->failed;
    bool open = copy->upload && strlen(copy->upload) <= UPLOAD_ID_MAX;
    state->upload = pb_data(open ? pack_upload(copy, arena) : SLICE_NONE);
    if (copy->remote) {
        state->unconfirmed = false;
        state->other_etag = copy->other_etag;
        state->same_id = strcmp(copy->remote, copy->id) == 0;
        state->remote_version = pb_data(state->same_id ? SLICE_NONE : slice_str(copy->remote));
    }
    return 0;
}

/* Stores the ID of the multipart upload, so that the next attempt can continue the upload on any proxy. */
WAITS static int store_upload(void *ctx)
{
    struct outcome *outcome = ctx;
    const struct s3_copy *copy = outcome->copy;
    struct version_ref version = replica_ref(copy->object.meta);

    outcome->noted = true;
    copy->look->blame = BLAME_HERE;
    return edit_state(copy->look, &version, NULL, record_outcome, outcome);
}

/* --- Attempts of unknown outcome --- */

struct search {
    const Rs__ReplicationRule *destination;
    const char *remote;
    bool found;
};

static bool search_version(void *ctx, const Rs__ObjectMeta *meta)
{
    struct search *search = ctx;
    const Rs__ReplicaState *state = replica_state(meta, search->destination);

    search->found = state && slice_is(pb_slice(state->remote_version), search->remote);
    return !search->found;
}

static bool shows_items(const struct target_answer *answer, const Rs__ObjectMeta *meta)
{
    const struct slice prefix = SLICE("x-amz-meta-");
    size_t shown = 0, equal = 0;

    for (const struct target_header *h = answer->headers; h < answer->headers + answer->header_count; h++) {
        if (!slice_starts(slice_str(h->name), prefix))
            continue;
        shown++;
        for (size_t i = 0; i < meta->n_meta; i++)
            equal += slice_is(pb_slice(meta->meta[i]->name), h->name + prefix.size) &&
                     slice_is(pb_slice(meta->meta[i]->value), h->value);
    }
    return shown == equal && equal == meta->n_meta;
}

/* Could what HEAD shows have been made from this version? */
static bool looks_like(const struct target_answer *answer, const struct s3_copy *copy)
{
    const Rs__ObjectMeta *meta = copy->object.meta;
    int64_t modified_s;

    if (meta->delete_marker)
        return strcmp(target_answer_header(answer, "x-amz-delete-marker"), "true") == 0;
    if (answer->status != 200 ||
        !http_date_parse(slice_str(target_answer_header(answer, "last-modified")), &modified_s))
        return false;
    return look_is_etag_of(meta, slice_str(target_answer_header(answer, "etag"))) &&
           shows_items(answer, meta) &&
           slice_is(pb_slice(meta->content_type), target_answer_header(answer, "content-type")) &&
           modified_s + CLOCKS_APART_S >= (int64_t)(meta->modified_us / US_PER_S);
}

/* A HEAD may be refused to credentials that only write: then nothing is known. */
WAITS static int ask(struct look_request *request)
{
    int rc = look_send(request);

    if (rc == 0 || !request || request->look->blame != BLAME_REFUSED)
        return rc;
    request->look->blame = BLAME_HERE;
    return 0;
}

/* The target's current version is the copy if it looks like it, and is no other version's. */
WAITS static int find_current(struct s3_copy *copy)
{
    struct look *look = copy->look;
    struct look_request *request = s3_copy_request(copy, "HEAD");
    int rc = ask(request);

    if (rc || !looks_like(&request->answer, copy))
        return rc;
    struct search search = {copy->rule, target_answer_header(&request->answer, "x-amz-version-id"), false};
    /* An ID like ours is another Ringstack's, which tells equal versions apart by itself. */
    struct version_ref ours;
    if (!search.remote[0] || strcmp(search.remote, "null") == 0 ||
        version_parse(slice_str(search.remote), &ours) == 0)
        return 0;
    rc = object_each_version(look->objects, look->container, look->name, NULL, search_version, &search,
                             look_deadline(look), &look->err);
    if (rc == 0 && !search.found)
        copy->remote = search.remote;
    return rc;
}

WAITS static int find_by_id(struct s3_copy *copy)
{
    struct look_request *request = s3_copy_request(copy, "HEAD");

    look_query(request, "versionId", slice_str(copy->id));
    int rc = ask(request);
    if (rc == 0 && request->answer.status == 200 &&
        strcmp(target_answer_header(&request->answer, "x-amz-version-id"), copy->id) == 0)
        copy->remote = copy->id;
    return rc;
}

/* Sets 'remote' if the version has arrived before. Ringstack ignores a second copy, so there only bytes are saved. */
WAITS static int find_copy(struct s3_copy *copy)
{
    const struct look_target *target = copy->look->target;
    const Rs__ObjectMeta *meta = copy->object.meta;
    bool doubt = meta->modified_us < target->doubt_us + CLOCKS_APART_S * US_PER_S;
    int rc = 0;

    if (doubt && !target->keeps_ids)
        rc = find_current(copy);
    if (rc == 0 && !copy->remote && (doubt || meta_is_replica(meta)) && copy->object.size > LOOK_SMALL_BYTES)
        rc = find_by_id(copy);
    return rc;
}

/* --- One version --- */

/* An older version that arrives later would hide the newest. */
WAITS static int owe_newest_again(struct survey *s)
{
    struct version_ref newest = s->newest_sent;

    s->newest_sent.given = false;
    s->again = s->again || newest.given;
    return newest.given ? edit_state(s->look, &newest, NULL, owe_again, s) : 0;
}

WAITS static int send_whole(struct survey *s, const struct due *due, struct s3_copy *copy,
                            const Rs__ReplicaState *state, uint32_t *io_owed)
{
    struct look *look = s->look;
    bool first = !copy->remote;
    int rc = 0;

    /* One that was refused may be refused again, which must not cost a copy of the newest each time. */
    bool hides = first && due->overtaken, refused = state && state->failed;
    if (hides && refused && named_mutant("refused-given-up"))
        return -ENOTSUP;
    if (hides && !refused)
        rc = owe_newest_again(s);
    if (rc == 0 && first)
        rc = find_copy(copy);
    if (rc == 0 && first && copy->remote) {
        counter_inc(replication_adopted);
        if (copy->upload)
            rc = s3_copy_abort(copy);
        *io_owed |= edits_of(look, copy->object.meta);
    } else if (rc == 0) {
        rc = s3_copy_send(copy);
        counter_add(replication_versions, rc == 0);
    }
    if (hides && refused && (rc == 0 || look->blame == BLAME_UNREACHABLE)) {
        int noted = owe_newest_again(s);
        rc = rc ? rc : noted;
    }
    if (rc)
        return rc;
    look->target->keeps_ids = strcmp(copy->remote, copy->id) == 0;
    *io_owed &= ~(uint32_t)REPLICA_OBJECT;
    return 0;
}

/* Of a copy whose object has been read. */
static void name_copy(struct s3_copy *copy, const struct survey *s)
{
    const Rs__ObjectMeta *meta = copy->object.meta;
    const Rs__ReplicaState *state = replica_state(meta, s->destination);
    struct look *look = s->look;
    uint8_t id[VERSION_BYTES];

    copy->rule = replication_rule_for(s->rules, s->destination, look->name, meta);
    if (!copy->rule)
        copy->rule = s->destination;
    replica_id(meta, id);
    hex_encode(copy->id, id, sizeof id);
    copy->other_etag = state && state->other_etag;
    if (state && (state->same_id || state->remote_version.len))
        copy->remote = state->same_id ? copy->id : arena_str(&look->arena, pb_slice(state->remote_version));
}

struct presumption {
    const struct s3_copy *copy;
    enum copy_presence presence;
    bool refused;
};

static int record_presence(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    const struct presumption *found = ctx;
    Rs__ReplicaState *state = replica_state(meta, found->copy->rule);
    size_t kept = 0;

    (void)arena;
    (void)expires_s;
    if (!state || !state->unconfirmed)
        return 0;
    state->failed = found->refused;
    if (found->refused)
        return 0;
    if (found->presence == COPY_PRESENT) {
        state->unconfirmed = false;
        state->other_etag = found->copy->other_etag;
        return 0;
    }
    if (change_of(meta) != change_of(found->copy->object.meta)) /* The newer edit needs the state. */
        return 0;
    for (size_t i = 0; i < meta->replication->n_states; i++)
        if (meta->replication->states[i] != state)
            meta->replication->states[kept++] = meta->replication->states[i];
    meta->replication->n_states = kept;
    return 0;
}

/* For a destination that does not tell what it has, as with a key that only writes. Objects are brought back before
 * their bucket gets its rules. The ID "null" may be that of any content. */
WAITS static int send_edits_blindly(const struct survey *s, struct s3_copy *copy, uint32_t owed)
{
    const Rs__ObjectMeta *meta = copy->object.meta;
    uint64_t arrived_us = meta_is_replica(meta) ? meta->replication->arrived_us : meta->modified_us;

    if (arrived_us > s->rules->since_us || strcmp(copy->remote, "null") == 0)
        return look_refuse(
            s->look, -E_FORBIDDEN,
            "the destination does not tell whether it has a changed version; check s3:GetObjectVersion");
    int rc = s3_copy_edit(copy, owed);
    return rc == -E_SYNTAX ? 0 : rc; /* The ID is another server's. */
}

/* Confirms or drops the state of a version that may have been brought back. The next look sends what is still owed. */
WAITS static int settle_presumption(struct survey *s, const struct due *due, struct s3_copy *copy,
                                    uint32_t owed)
{
    struct presumption found = {.copy = copy};
    int rc = s3_check_presumed(copy, &found.presence);

    if (rc == 0 && found.presence == COPY_UNKNOWN)
        rc = send_edits_blindly(s, copy, owed);
    if (rc && s->look->blame != BLAME_REFUSED)
        return rc;
    struct error why = s->look->err;
    found.refused = rc != 0;
    s->look->blame = BLAME_HERE;
    s->again |= !found.refused;
    rc = edit_state(s->look, &due->version, NULL, record_presence, &found);
    /* With -E_SYNTAX, newer versions do not wait for the edit. */
    return rc == 0 && found.refused ? look_refuse(s->look, -E_SYNTAX, why.text) : rc;
}

/* 'current': the version, if the survey has read it. */
WAITS static int send_version(struct survey *s, const struct due *due, const struct object *current)
{
    struct look *look = s->look;
    struct s3_copy copy = {.look = look};
    int rc = 0;

    if (current)
        copy.object = *current;
    else
        rc = object_read_version(look->objects, look->container, look->name, &due->version, ROW_FULL,
                                 look_deadline(look), &look->arena, &copy.object, &look->err);
    const Rs__ObjectMeta *meta = copy.object.meta;
    if (rc && !(rc == -ENOENT && meta)) /* One that has expired is noncurrent soon. */
        return rc;
    const Rs__ReplicaState *state = replica_state(meta, s->destination);
    struct outcome outcome = {
        .copy = &copy, .owed = state ? state->owed : REPLICA_OBJECT, .failed = state && state->failed};
    copy.store_upload = store_upload;
    copy.ctx = &outcome;
    if (state && state->upload.len)
        unpack_upload(&copy, pb_slice(state->upload));
    name_copy(&copy, s);
    if (state && state->unconfirmed && copy.remote)
        return settle_presumption(s, due, &copy, state->owed);

    uint32_t owed = outcome.owed;
    rc = owed & REPLICA_OBJECT ? send_whole(s, due, &copy, state, &outcome.owed) : 0;
    if (rc == 0)
        rc = s3_copy_edit(&copy, outcome.owed);
    if (rc == -ENOTSUP)
        counter_inc(replication_abandoned);
    outcome.failed = rc == -ENOTSUP || (rc && look->blame == BLAME_REFUSED);
    if (rc == 0 || rc == -ENOTSUP) {
        outcome.owed = 0;
        rc = 0;
    }
    /* It has its place at the target, so newer versions need not wait for a change of it that is refused. */
    if (rc && outcome.failed && copy.remote &&
        (!(outcome.owed & REPLICA_OBJECT) || strcmp(copy.remote, copy.id) == 0))
        rc = -E_SYNTAX;
    if (rc && outcome.owed == owed && (!outcome.failed || (state && state->failed)))
        return rc;
    struct error why = look->err;
    int noted = edit_state(look, &due->version, outcome.noted ? NULL : current, record_outcome, &outcome);
    if (noted) {
        look->blame = BLAME_HERE;
        return noted;
    }
    look->target->accepted += !outcome.failed;
    look->err = why;
    return rc;
}

/* --- Comparing --- */

struct comparison {
    struct survey *survey;
    bool replicas; /* Also versions that came from another cluster. */
    struct version_ref after, versions[DUE_MAX];
    uint32_t count;
};

static bool add_settled(void *ctx, const Rs__ObjectMeta *meta)
{
    struct comparison *c = ctx;
    const struct survey *s = c->survey;
    const Rs__ReplicaState *state = replica_state(meta, s->destination);
    const Rs__ReplicationRule *rule = replication_rule_for(s->rules, s->destination, s->look->name, meta);
    struct version_ref version = replica_ref(meta);

    if (!rule || (c->after.given && memcmp(version.id, c->after.id, VERSION_BYTES) >= 0))
        return true;
    bool sent = state && !state->unconfirmed && !(state->owed & REPLICA_OBJECT);
    bool compared = sent && (!meta_is_replica(meta) || (c->replicas && rule->existing));
    if (compared || (c->replicas && brought_back_unsent(meta, rule)))
        c->versions[c->count++] = version;
    return c->count < DUE_MAX;
}

static int forget_copy(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    Rs__ReplicaState *state = replica_state(meta, ((const struct survey *)ctx)->destination);

    if (state)
        state->same_id = state->other_etag = false;
    return owe_again(ctx, arena, meta, expires_s);
}

/* Release 0.4 sent no edit of a version that was brought back. */
static int owe_unsent_edits(void *ctx, struct arena *arena, Rs__ObjectMeta *meta, uint64_t *expires_s)
{
    const struct survey *s = ctx;
    uint32_t unsent = brought_back_unsent(meta, s->destination);

    (void)expires_s;
    if (!unsent)
        return 0;
    Rs__ReplicaState *state = brought_back_presume(meta, s->destination, arena);
    if (!state)
        return -ENOMEM;
    state->owed = unsent;
    return 0;
}

WAITS static int compare_version(struct survey *s, const struct version_ref *version)
{
    struct look *look = s->look;
    struct s3_copy copy = {.look = look};
    bool lost = true; /* A version that was given up gets another try. */

    arena_reset(&look->arena);
    int rc = object_read_version(look->objects, look->container, look->name, version, ROW_FULL,
                                 look_deadline(look), &look->arena, &copy.object, &look->err);
    if (rc && !(rc == -ENOENT && copy.object.meta))
        return rc == -ENOENT ? 0 : rc;
    if (!replica_state(copy.object.meta, s->destination))
        return edit_state(look, version, NULL, owe_unsent_edits, s);
    name_copy(&copy, s);
    rc = copy.remote ? s3_check_copy(&copy, &lost) : 0;
    if (rc || !lost || named_mutant("replica-trusted"))
        return rc;
    counter_add(replication_lost, copy.remote != NULL);
    return edit_state(look, version, NULL, forget_copy, s);
}

/* Makes the versions owed again that the destination lacks. A slow comparison leaves replicas alone, or it would
 * bring a version back to the cluster in which its owner has deleted it. */
WAITS static int compare_destination(struct survey *s)
{
    struct look *look = s->look;
    struct comparison c = {.survey = s};
    bool wanted = false;
    int rc = 0;

    for (const struct look_cause *cause = look->causes; cause; cause = cause->next) {
        bool now = slice_is(pb_slice(cause->event->rule), COMPARE_NOW);
        c.replicas = c.replicas || now;
        wanted =
            wanted || (!cause->compared && (now || slice_is(pb_slice(cause->event->rule), COMPARE_SLOWLY)));
    }
    while (rc == 0 && wanted) {
        c.count = 0;
        rc = object_each_version(look->objects, look->container, look->name, NULL, add_settled, &c,
                                 look_deadline(look), &look->err);
        for (uint32_t i = 0; rc == 0 && i < c.count; i++)
            rc = compare_version(s, &c.versions[i]);
        wanted = c.count == DUE_MAX;
        c.after = c.versions[DUE_MAX - 1];
    }
    return rc;
}

/* --- A name --- */

/* '*ret_current' is in the look's arena. It has no 'meta' if there is none, or it has expired. */
WAITS static int run_survey(struct survey *s, struct object *ret_current)
{
    struct look *look = s->look;

    s->count = s->quiet = 0;
    s->newest_sent.given = s->again = false;
    for (struct look_cause *cause = look->causes; cause; cause = cause->next)
        cause->met = false;
    arena_reset(&look->arena);
    int rc = object_read(look->objects, look->container, look->name, ROW_FULL, look_deadline(look),
                         &look->arena, ret_current, &look->err);
    if (rc && rc != -ENOENT)
        return rc;
    look->err = (struct error){0};
    return object_each_version(look->objects, look->container, look->name, ret_current->meta, survey_version,
                               s, look_deadline(look), &look->err);
}

/* A refusal must hold up no other version or destination, so it is kept for the end. Other failures are returned. */
static int defer_refusal(struct look *look, int rc, struct error *refusal)
{
    if (rc && look->blame != BLAME_REFUSED)
        return rc;
    if (rc) {
        *refusal = look->err;
        refusal->code = rc;
    }
    look->blame = BLAME_HERE;
    return 0;
}

WAITS static int serve_destination(struct survey *s)
{
    struct look *look = s->look;
    struct error refusal = {0};
    struct object current = {0};
    int rc = run_survey(s, &current);
    uint32_t total = s->count;

    if (rc == 0 && s->destination && total == 1 && current.meta &&
        version_is(current.meta, &s->due[0].version)) {
        rc = send_version(s, &s->due[0], &current);
        return rc == 0 && s->again ? -EAGAIN : rc;
    }
    for (uint32_t i = 0; rc == 0 && i < total && i < DUE_MAX; i++) {
        const struct due *due = &s->due[(total - 1 - i) % DUE_MAX];
        arena_reset(&look->arena);
        look->blame = BLAME_HERE;
        rc = s->destination ? send_version(s, due, NULL)
                            : edit_state(look, &due->version, NULL, drop_orphans, s);
        /* What is wrong with one version must not keep newer ones unprotected. */
        if (rc == -E_SYNTAX)
            rc = defer_refusal(look, rc, &refusal);
    }
    if (rc)
        return rc;
    if (refusal.code && !s->again)
        return look_refuse(look, refusal.code, refusal.text);
    look->blame = BLAME_HERE;
    return s->again || s->count > DUE_MAX ? -EAGAIN : 0;
}

WAITS static int serve_all(struct survey *s)
{
    struct look *look = s->look;
    struct error refusal = {0};

    s->destination_count = replication_destinations(s->rules, look->target->name, s->destinations);
    s->has_orphans = s->destination_count == 0;
    for (uint32_t i = 0; i < s->destination_count; i++) {
        s->destination = s->destinations[i];
        int rc = defer_refusal(look, compare_destination(s), &refusal);
        if (rc)
            return rc;
    }
    for (struct look_cause *cause = look->causes; cause && !refusal.code; cause = cause->next)
        cause->compared = true;
    for (uint32_t i = 0; i < s->destination_count + s->has_orphans; i++) {
        s->destination = i < s->destination_count ? s->destinations[i] : NULL;
        int rc = defer_refusal(look, serve_destination(s), &refusal);
        if (rc)
            return rc;
    }
    return refusal.code ? look_refuse(look, refusal.code, refusal.text) : 0;
}

int look_s3(struct look *look)
{
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    struct survey survey = {.look = look, .rules = replication_rules(look->container, &arena)};
    int rc = survey.rules ? serve_all(&survey) : -ENOMEM;
    arena_done(&arena);
    return rc;
}
