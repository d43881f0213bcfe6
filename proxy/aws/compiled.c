/* proxy/aws/compiled.c - see compiled.h. */
#include "proxy/aws/compiled.h"

#include <stdlib.h>
#include <sys/queue.h>
#include <xxhash.h>

#include "proxy/aws/account.h"

enum { SLOTS = 2048 };   /* Of the hash table: a power of two, twice the entries. */

struct entry {
    struct entry *next;             /* In its slot. */
    TAILQ_ENTRY(entry) by_use;
    compile_fn    compile;
    uint64_t      hash;
    struct slice  document, bucket; /* In the arena; bucket empty but for policies. */
    void         *value;
    struct arena  arena;
};

struct compiled {
    struct entry         *slots[SLOTS];
    TAILQ_HEAD(, entry)   by_use;   /* The oldest first. */
    struct compiled_stats stats;
    struct identity      *identity;
};

struct compiled *compiled_new(void)
{
    struct compiled *c = calloc(1, sizeof *c);

    if (c)
        TAILQ_INIT(&c->by_use);
    return c;
}

void compiled_set_identity(struct compiled *c, struct identity *identity)
{
    c->identity = identity;
}

static bool compiles_policy(compile_fn compile);

static void entry_free(struct entry *e)
{
    arena_done(&e->arena);
    free(e);
}

static void drop(struct compiled *c, struct entry *e)
{
    struct entry **at = &c->slots[e->hash % SLOTS];

    while (*at != e)
        at = &(*at)->next;
    *at = e->next;
    TAILQ_REMOVE(&c->by_use, e, by_use);
    c->stats.count--;
    c->stats.bytes -= e->arena.used;
    entry_free(e);
}

struct compiled *compiled_free(struct compiled *c)
{
    while (c && TAILQ_FIRST(&c->by_use))
        drop(c, TAILQ_FIRST(&c->by_use));
    free(c);
    return NULL;
}

static struct entry *find(struct compiled *c, compile_fn compile, uint64_t hash, struct slice document,
                          struct slice bucket)
{
    for (struct entry *e = c->slots[hash % SLOTS]; e; e = e->next)
        if (e->hash == hash && e->compile == compile && slice_equal(e->bucket, bucket) && slice_equal(e->document, document))
            return e;
    return NULL;
}

/* What does not parse is not kept: it is never stored either. */
static int add(struct compiled *c, compile_fn compile, uint64_t hash, struct slice document, struct slice bucket,
               struct entry **ret, struct error *err)
{
    struct entry *e = calloc(1, sizeof *e);
    int           rc = 0;

    if (!e)
        return -ENOMEM;
    e->compile = compile;
    e->hash = hash;
    arena_init(&e->arena, COMPILED_ONE_BYTES_MAX);
    e->document = arena_dup(&e->arena, document);
    e->bucket = arena_dup(&e->arena, bucket);
    document = e->document;
    if (document.data && c->identity && compiles_policy(compile))
        document = account_in_policy(&(struct accounts) { .identity = c->identity }, &e->arena, document);
    if (!document.data || !e->bucket.data)
        rc = -ENOMEM;
    if (rc == 0)
        rc = compile(&e->arena, document, e->bucket, &e->value, err);
    if (rc) {
        entry_free(e);
        return rc;
    }
    while (TAILQ_FIRST(&c->by_use) && (c->stats.count == COMPILED_COUNT_MAX ||
                         c->stats.bytes + e->arena.used > COMPILED_BYTES_MAX)) {
        c->stats.dropped++;
        drop(c, TAILQ_FIRST(&c->by_use));
    }
    e->next = c->slots[hash % SLOTS];
    c->slots[hash % SLOTS] = e;
    TAILQ_INSERT_TAIL(&c->by_use, e, by_use);
    c->stats.count++;
    c->stats.bytes += e->arena.used;
    *ret = e;
    return 0;
}

int compiled_get(struct compiled *c, compile_fn compile, struct slice document, struct slice bucket, const void **ret,
               struct error *err)
{
    uint64_t      hash = XXH3_64bits(document.data, document.size);
    struct entry *e = find(c, compile, hash, document, bucket);
    int           rc = 0;

    if (e) {
        c->stats.hits++;
        TAILQ_REMOVE(&c->by_use, e, by_use);
        TAILQ_INSERT_TAIL(&c->by_use, e, by_use);
    } else {
        c->stats.misses++;
        rc = add(c, compile, hash, document, bucket, &e, err);
    }
    if (rc == 0)
        *ret = e->value;
    return rc;
}

static int compile_bucket(struct arena *arena, struct slice document, struct slice bucket, void **ret, struct error *err)
{
    return s3_policy_parse(arena, document, bucket, (struct s3_policy **)ret, err);
}

static int compile_principal(struct arena *arena, struct slice document, struct slice bucket, void **ret, struct error *err)
{
    (void)bucket;
    return s3_policy_parse_for(arena, document, POLICY_OF_PRINCIPAL, (struct s3_policy **)ret, err);
}

static int compile_trust(struct arena *arena, struct slice document, struct slice bucket, void **ret, struct error *err)
{
    (void)bucket;
    return s3_policy_parse_for(arena, document, POLICY_OF_TRUST, (struct s3_policy **)ret, err);
}

static bool compiles_policy(compile_fn compile)
{
    return compile == compile_bucket || compile == compile_principal || compile == compile_trust;
}

int compiled_policy(struct compiled *c, struct slice document, struct slice bucket, const struct s3_policy **ret,
                    struct error *err)
{
    return compiled_get(c, compile_bucket, document, bucket, (const void **)ret, err);
}

int compiled_policy_for(struct compiled *c, struct slice document, enum policy_use use, const struct s3_policy **ret,
                        struct error *err)
{
    return compiled_get(c, use == POLICY_OF_TRUST ? compile_trust : compile_principal, document, SLICE_NONE, (const void **)ret, err);
}

struct compiled_stats compiled_stats(const struct compiled *c)
{
    return c->stats;
}
