/* base/schedule/flow_usage.c - a loop's counts of the last seconds, and the names behind their keys.
 *
 * Both tables are set-associative, so a lookup compares at most WAYS keys. The first operation of a second clears
 * that second's place in a ring, so an idle loop does nothing. */
#include "base/schedule/flow_usage.h"

#include <assert.h>
#include <stdlib.h>

#include "base/schedule/flow_report.h"
#include "base/hash.h"

enum {
    WAYS = 8,
    USER_SETS = FLOW_USERS_MAX / WAYS,
    NAME_SETS = FLOW_NAMES_MAX / WAYS,
    SECONDS = FLOW_WINDOW_S + 1, /* The window, and the second that is being counted. */
    KIND_BITS = 3,
    OPERATION_COST_BYTES = 16 * 1024,
};

/* Keeps the keys of subjects apart from those of projects in the table of names. */
#define SUBJECT_BIT (UINT64_C(1) << 63)

struct user {
    uint64_t key;
    uint64_t inherited_cost; /* Of the users that had this place before. */
    struct flow_counts counts;
};

struct user_table {
    uint8_t used[USER_SETS];
    struct user users[WAYS][USER_SETS]; /* By way first, so that a few users touch few pages. */
};

struct second {
    int64_t number;
    struct flow_class_usage classes[FLOW_CLASSES];
    struct flow_counts jobs[FLOW_JOBS];
    struct user_table projects, subjects;
};

struct name {
    uint64_t key, last_use;
    char *
        texts; /* The project's ID and the subject's name, each with a NUL. NULL: this way and later ones are free. */
};

struct flow_usage {
    struct second seconds[SECONDS];
    struct flow_class_usage earlier[FLOW_CLASSES]; /* The seconds that have left the ring. */
    bool cumulative; /* For tests: all counts go into second 0, which never leaves the window. */
    uint64_t name_uses;
    struct name names[WAYS][NAME_SETS];
};

struct flow_usage *flow_usage_new(void)
{
    struct flow_usage *usage = calloc(1, sizeof *usage);

    if (usage)
        usage->cumulative = getenv("RINGSTACK_TOP_CUMULATIVE") != NULL;
    return usage;
}

struct flow_usage *flow_usage_free(struct flow_usage *usage)
{
    for (uint32_t i = 0; usage && i < FLOW_NAMES_MAX; i++)
        free(usage->names[i / NAME_SETS][i % NAME_SETS].texts);
    free(usage);
    return NULL;
}

/* --- Names. --- */

/* The key's entry, which then counts as used; or else the entry that the key would replace. */
static struct name *find_name_entry(struct flow_usage *usage, uint64_t key)
{
    uint64_t set = (key >> KIND_BITS) % NAME_SETS;
    struct name *oldest = &usage->names[0][set];

    for (uint32_t way = 0; way < WAYS; way++) {
        struct name *entry = &usage->names[way][set];
        if (!entry->texts)
            return entry;
        if (entry->key == key) {
            entry->last_use = ++usage->name_uses;
            return entry;
        }
        if (entry->last_use < oldest->last_use)
            oldest = entry;
    }
    return oldest;
}

static void remember_name(struct env *env, uint64_t key, struct slice project_id, struct slice name)
{
    if (!env->usage || key == 0)
        return;
    struct name *entry = find_name_entry(env->usage, key);
    if (entry->key == key)
        return;
    uint8_t *texts = calloc(1, project_id.size + name.size + 2);
    if (!texts)
        return;
    slice_put(slice_put(texts, project_id) + 1, name);
    free(entry->texts);
    *entry = (struct name){.key = key, .last_use = ++env->usage->name_uses, .texts = (char *)texts};
}

bool flow_usage_find_name(struct env *env, uint64_t key, const char **ret_project_id, const char **ret_name)
{
    const struct name *entry = find_name_entry(env->usage, key);

    if (!entry->texts || entry->key != key)
        return false;
    *ret_project_id = entry->texts;
    *ret_name = entry->texts + strlen(entry->texts) + 1;
    return true;
}

struct flow flow_for_project(struct env *env, struct flow flow, struct slice project_id)
{
    flow.project = flow_project_key(project_id);
    flow.subject = 0;
    remember_name(env, flow.project, project_id, SLICE_NONE);
    return flow;
}

struct flow flow_for_subject(struct env *env, struct flow flow, struct slice project_id,
                             enum flow_subject_kind kind, struct slice name)
{
    assert(kind != FLOW_SUBJECT_NONE && kind < FLOW_SUBJECT_KINDS);
    flow = flow_for_project(env, flow, project_id);
    flow.subject = flow_subject_key(flow.project, kind, name);
    remember_name(env, flow.subject, project_id, name);
    return flow;
}

uint64_t flow_subject_key(uint32_t project, enum flow_subject_kind kind, struct slice name)
{
    return SUBJECT_BIT | XXH3_64bits_withSeed(name.data, name.size, project) << KIND_BITS | kind;
}

void task_charge_like(struct flow flow)
{
    struct flow own = task_flow();

    own.project = flow.project;
    own.subject = flow.subject;
    task_set_flow(own);
}

void task_charge_project(struct slice project_id)
{
    task_charge_like((struct flow){.project = flow_project_key(project_id), .subject = task_flow().subject});
}

void task_charge_subject(struct env *env, struct slice owner_id, enum flow_subject_kind kind,
                         struct slice name)
{
    struct flow flow = flow_for_subject(env, FLOW_SYSTEM, owner_id, kind, name);

    if (task_flow().project)
        flow.project = task_flow().project;
    task_charge_like(flow);
}

void task_charge_volume(struct env *env, const char *owner_id, const char *disk_id)
{
    task_charge_like(
        flow_for_subject(env, FLOW_SYSTEM, slice_str(owner_id), FLOW_SUBJECT_VOLUME, slice_str(disk_id)));
}

enum flow_subject_kind flow_subject_kind(uint64_t subject)
{
    uint64_t kind = subject % (1 << KIND_BITS);

    return kind < FLOW_SUBJECT_KINDS ? (enum flow_subject_kind)kind : FLOW_SUBJECT_NONE;
}

/* --- Counts and histograms. --- */

void flow_counts_add(struct flow_counts *sum, const struct flow_counts *counts)
{
    for (uint32_t i = 0; i < FLOW_RESOURCES; i++) {
        sum->operations[i] += counts->operations[i];
        sum->bytes[i] += counts->bytes[i];
    }
}

uint64_t flow_counts_cost(const struct flow_counts *counts)
{
    uint64_t cost =
        (counts->operations[FLOW_DRIVE_READ] + counts->operations[FLOW_DRIVE_WRITE]) * OPERATION_COST_BYTES;

    for (uint32_t i = 0; i < FLOW_RESOURCES; i++)
        cost += counts->bytes[i];
    return cost;
}

static uint32_t find_wait_bucket(uint64_t us)
{
    if (us < FLOW_WAIT_STEPS)
        return (uint32_t)us;
    uint32_t shift = (uint32_t)(__builtin_clzll(FLOW_WAIT_STEPS) - __builtin_clzll(us));
    uint32_t bucket = shift * FLOW_WAIT_STEPS + (uint32_t)(us >> shift);
    return bucket < FLOW_WAIT_BUCKETS ? bucket : FLOW_WAIT_BUCKETS - 1;
}

uint64_t flow_wait_limit_us(uint32_t bucket)
{
    if (bucket < FLOW_WAIT_STEPS)
        return bucket + 1;
    return (uint64_t)(FLOW_WAIT_STEPS + bucket % FLOW_WAIT_STEPS + 1) << (bucket / FLOW_WAIT_STEPS - 1);
}

uint64_t flow_waits_count(const struct flow_waits *waits)
{
    uint64_t count = 0;

    for (uint32_t i = 0; i < FLOW_WAIT_BUCKETS; i++)
        count += waits->buckets[i];
    return count;
}

uint64_t flow_waits_p99_us(const struct flow_waits *waits)
{
    uint64_t longer_max = flow_waits_count(waits) / 100, longer = 0;

    for (uint32_t i = FLOW_WAIT_BUCKETS - 1; i > 0; i--) {
        longer += waits->buckets[i];
        if (longer > longer_max)
            return flow_wait_limit_us(i);
    }
    return 0;
}

static void add_classes(struct flow_class_usage *sums, const struct flow_class_usage *classes)
{
    for (uint32_t c = 0; c < FLOW_CLASSES; c++) {
        flow_counts_add(&sums[c].counts, &classes[c].counts);
        for (uint32_t q = 0; q < FLOW_QUEUES; q++) {
            sums[c].waits[q].sum_ns += classes[c].waits[q].sum_ns;
            for (uint32_t i = 0; i < FLOW_WAIT_BUCKETS; i++)
                sums[c].waits[q].buckets[i] += classes[c].waits[q].buckets[i];
        }
    }
}

/* --- Counting. --- */

/* The Space-Saving algorithm: a new user takes the place of the lightest one in its set, and inherits that one's
 * cost. A user with more than an eighth of its set's cost is therefore in the table at the end of the second. */
static struct user *replace_lightest_user(struct user_table *table, uint64_t set, uint64_t key)
{
    struct user *lightest = &table->users[0][set];
    uint64_t least = UINT64_MAX;

    for (uint32_t way = 0; way < WAYS; way++) {
        struct user *user = &table->users[way][set];
        uint64_t cost = user->inherited_cost + flow_counts_cost(&user->counts);
        if (cost < least) {
            least = cost;
            lightest = user;
        }
    }
    *lightest = (struct user){.key = key, .inherited_cost = least};
    return lightest;
}

static struct user *find_user(struct flow_usage *usage, struct user_table *table, uint64_t key)
{
    uint64_t set = (key >> KIND_BITS) % USER_SETS;

    for (uint32_t way = 0; way < table->used[set]; way++)
        if (table->users[way][set].key == key)
            return &table->users[way][set];
    find_name_entry(usage, key); /* A long transfer keeps its name. */
    if (table->used[set] == WAYS)
        return replace_lightest_user(table, set, key);
    struct user *user = &table->users[table->used[set]++][set];
    *user = (struct user){.key = key};
    return user;
}

static struct second *find_second(struct flow_usage *usage, int64_t number)
{
    struct second *second = &usage->seconds[(uint64_t)number % SECONDS];

    if (usage->cumulative)
        return &usage->seconds[0];
    if (second->number == number)
        return second;
    add_classes(usage->earlier, second->classes);
    second->number = number;
    memset(second->classes, 0, sizeof second->classes);
    memset(second->jobs, 0, sizeof second->jobs);
    memset(second->projects.used, 0, sizeof second->projects.used);
    memset(second->subjects.used, 0, sizeof second->subjects.used);
    return second;
}

static void count_operation(struct flow_counts *counts, enum flow_resource resource, uint64_t bytes)
{
    counts->operations[resource]++;
    counts->bytes[resource] += bytes;
}

void flow_usage_add(struct env *env, enum flow_resource resource, struct flow flow, uint64_t bytes,
                    int64_t waited_ns)
{
    struct flow_usage *usage = env->usage;

    if (!usage)
        return;
    assert(resource < FLOW_RESOURCES && flow.flow_class < FLOW_CLASSES && flow.job < FLOW_JOBS);
    struct second *second = find_second(usage, env_now(env) / NS_PER_S);
    struct flow_class_usage *of_class = &second->classes[flow.flow_class];
    struct flow_waits *waits = &of_class->waits[resource == FLOW_LINK ? FLOW_AT_LINKS : FLOW_AT_DRIVES];
    uint64_t wait_ns = waited_ns > 0 ? (uint64_t)waited_ns : 0;

    waits->sum_ns += wait_ns;
    waits->buckets[find_wait_bucket(wait_ns / NS_PER_US)]++;
    count_operation(&of_class->counts, resource, bytes);
    if (flow.job)
        count_operation(&second->jobs[flow.job], resource, bytes);
    if (flow.project)
        count_operation(&find_user(usage, &second->projects, flow.project)->counts, resource, bytes);
    if (flow.subject)
        count_operation(&find_user(usage, &second->subjects, flow.subject)->counts, resource, bytes);
}

/* NULL if the flow has no such key. */
static struct flow_counts *find_counts(struct flow_usage *usage, struct second *second, struct flow flow,
                                       enum flow_group group)
{
    if (group == FLOW_BY_PROJECT)
        return flow.project ? &find_user(usage, &second->projects, flow.project)->counts : NULL;
    if (group == FLOW_BY_SUBJECT)
        return flow.subject ? &find_user(usage, &second->subjects, flow.subject)->counts : NULL;
    return flow.job ? &second->jobs[flow.job] : NULL;
}

/* The write may have been counted in the second before. */
static void take_back(uint64_t *count, uint64_t amount)
{
    *count -= amount < *count ? amount : *count;
}

void flow_share_write(struct env *env, struct flow payer, struct flow request, uint64_t bytes, bool is_first)
{
    bool same =
        payer.project == request.project && payer.subject == request.subject && payer.job == request.job;

    if (!env->usage || (same && is_first))
        return;
    struct second *second = find_second(env->usage, env_now(env) / NS_PER_S);
    for (enum flow_group group = 0; group < FLOW_GROUPS; group++) {
        struct flow_counts *counts = find_counts(env->usage, second, payer, group);
        if (counts) {
            take_back(&counts->operations[FLOW_DRIVE_WRITE], is_first);
            take_back(&counts->bytes[FLOW_DRIVE_WRITE], bytes);
        }
        counts = find_counts(env->usage, second, request, group);
        if (counts)
            count_operation(counts, FLOW_DRIVE_WRITE, bytes);
    }
}

/* --- Reading. --- */

static void read_users(const struct user_table *table, enum flow_group group, flow_user_fn fn, void *arg)
{
    for (uint32_t set = 0; set < USER_SETS; set++)
        for (uint32_t way = 0; way < table->used[set]; way++)
            fn(arg, group, table->users[way][set].key, &table->users[way][set].counts);
}

void flow_usage_read_window(struct env *env, struct flow_class_usage classes[FLOW_CLASSES], flow_user_fn fn,
                            void *arg)
{
    int64_t now = env->usage->cumulative ? 1 : env_now(env) / NS_PER_S;

    for (uint32_t i = 0; i < SECONDS; i++) {
        const struct second *second = &env->usage->seconds[i];
        if (second->number >= now || second->number < now - FLOW_WINDOW_S)
            continue;
        add_classes(classes, second->classes);
        read_users(&second->projects, FLOW_BY_PROJECT, fn, arg);
        read_users(&second->subjects, FLOW_BY_SUBJECT, fn, arg);
        for (uint32_t job = 0; job < FLOW_JOBS; job++)
            if (flow_counts_cost(&second->jobs[job]))
                fn(arg, FLOW_BY_JOB, job, &second->jobs[job]);
    }
}

void flow_usage_read_totals(struct env *env, struct flow_class_usage classes[FLOW_CLASSES])
{
    add_classes(classes, env->usage->earlier);
    for (uint32_t i = 0; i < SECONDS; i++)
        add_classes(classes, env->usage->seconds[i].classes);
}
