/* One attempt of an agent at a record: a copy of it, and commits that fail if anybody else has changed it. */
#include "base/loops.h"
#include "base/utf8.h"
#include "compute/backup/private.h"

enum { LOGGED_TRIES = 60 };

void *attempt_open(struct attempt *a)
{
    const struct mirror_record *record = mirror_find(&a->recovery->rest.mirror, a->kind, a->key);

    assert(task_loop() == 0);
    if (record == NULL)
        return NULL;
    a->services = &a->recovery->nova->options;
    a->revision = record->mod_revision;
    a->trace = arena_printf(a->arena, "req-%s", record_text(record->message, "id"));
    return a->trace ? record_copy(a->arena, record->message) : NULL;
}

struct txn *attempt_txn(struct attempt *a)
{
    struct txn *txn = arena_new(a->arena, struct txn);

    if (txn == NULL)
        return NULL;
    txn_begin(txn, &a->recovery->rest.mirror, a->arena);
    agent_fence(a->agent, txn);
    if (a->lock)
        job_lock_fence(a->lock, txn);
    txn_require(txn, CONTROL_IF_MOD_REVISION, a->revision, "%s", a->key);
    return txn;
}

int attempt_commit(struct attempt *a, struct txn *txn, ProtobufCMessage *copy)
{
    if (txn == NULL && (txn = attempt_txn(a)) == NULL)
        return -ENOMEM;
    if (copy == NULL) {
        txn_drop(txn, CONTROL_DELETE, "%s", a->key);
        return txn_commit(txn);
    }
    *(int64_t *)record_field(copy, "updated_at", NULL) = recovery_now_us(a->recovery);
    txn_put(txn, copy, "%s", a->key);
    int rc = txn_commit(txn);
    if (rc)
        return rc;
    /* The mirror may have a later change already, which the next commit must not overwrite. */
    const struct mirror_record *record = mirror_find(txn->mirror, a->kind, a->key);
    if (!record || !slice_equal(record_pack(a->arena, record->message), record_pack(a->arena, copy)))
        return -E_CONDITION;
    a->revision = record->mod_revision;
    return 0;
}

int attempt_save(struct attempt *a, ProtobufCMessage *copy)
{
    struct attempt once = *a;
    struct arena scratch;

    arena_init(&scratch, a->arena->limit);
    once.arena = &scratch;
    int rc = attempt_commit(&once, NULL, copy);
    a->revision = once.revision;
    arena_done(&scratch);
    return rc;
}

int64_t attempt_deadline(const struct attempt *a)
{
    return env_now(a->services->env) + STEP_MS * NS_PER_MS;
}

char *attempt_new_id(struct attempt *a)
{
    char id[UUID_TEXT_MAX];

    uuid_new(a->services->env, id);
    return arena_str(a->arena, slice_str(id));
}

char *attempt_reason(struct attempt *a, int rc)
{
    char *text = arena_str(a->arena, slice_str(a->err->text[0] ? a->err->text : error_text(rc)));

    if (text == NULL)
        return "no memory";
    utf8_repair(text); /* It may have been cut within a character. */
    for (char *c = text; *c; c++)
        if ((unsigned char)*c < ' ')
            *c = '?';
    return text;
}

bool attempt_may_pass(int rc)
{
    return rc != -EINVAL && rc != -ENOENT && rc != -E_LIMIT && rc != -E_CORRUPT && rc != -E_CONFLICT &&
           rc != -E_TOO_NEW;
}

/* The agent logs each failure, and attempts come every second. */
int attempt_result(const struct attempt *a, int rc)
{
    if (rc == 0 || rc == -ECANCELED || (rc != -E_CONDITION && a->tries % LOGGED_TRIES == 1))
        return rc;
    return -EAGAIN;
}

bool project_is_gone(const struct recovery *recovery, const char *project)
{
    struct identity_project found;

    return identity_project(recovery->rest.identity, slice_str(project), &found) == -ENOENT;
}
