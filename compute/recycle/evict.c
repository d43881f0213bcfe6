/* Erases entries early, where a storage policy lacks room and the bin holds enough to help.
 *
 * An entry that is erased this way stays as a notice until it expires. Nothing is erased on doubt: a silent drive
 * means no lack of room, and an entry of unknown size has nothing to give. */
#include "base/counter.h"
#include "base/log_event.h"
#include "compute/recycle/private.h"
#include "proxy/block/disk/pinned.h"
#include "proxy/block/disk/usage.h"

COUNTER(bin_entries_evicted, "Entries of the recycle bin that were erased early because space ran short.");

enum {
    EVICTIONS_AT_ONCE = 256,
    READS_AT_ONCE = 256, /* Sizes that one round reads, */
    UNREADABLE_MAX = 4,  /* and fails to read. */
    READ_MS = 2000,
    ENTRY_SIZE_S = 300, /* How long the size of a disk in the bin counts, */
    LIVE_SIZE_S = 60,   /* and that of anything else. */
    UNREADABLE_S = 30,
    STALL_MS = 10 * 60 * 1000, /* An erasure that takes longer holds up no further eviction. */
    STALL_URGENT_MS = 30 * 1000,
    SETTLE_MS = 15 * 1000,   /* The drives show what an eviction has freed within this time. */
    SETTLE_URGENT_MS = 1500, /* The wait for that when half of the margin is used up. */
    CRITICAL_PART = 4,       /* Then it also helps to free this fraction of what is missing. */
    HEALTH_S = 24 * 3600     /* How long health reports an eviction. */
};

struct round {
    struct recycle_bin *bin;
    struct disk_lack lacks[POLICIES_MAX];
    uint64_t helpful[POLICIES_MAX]; /* The bytes that are missing, where the bin can help; otherwise 0. */
    uint32_t reads, failures;
    struct arena arena;
};

/* --- Sums. --- */

static const char *quota_of(const Rs__BinEntry *entry)
{
    return entry->server ? "instances" : "gigabytes";
}

static void count_entry(const ProtobufCMessage *record, struct mirror_adder *adder)
{
    const Rs__BinEntry *entry = (const Rs__BinEntry *)record;

    if (!entry->erasing)
        mirror_add(adder, entry->server ? 1 : entry->size, "%s %s", quota_of(entry), entry->project_id);
    else if (!bin_entry_is_notice(entry))
        mirror_add(adder, 1, "erasing");
    if (entry->evicted_at)
        mirror_add(adder, 1, "evicted");
    if (!entry->erasing && !entry->expires_at) /* A held entry keeps its space. */
        return;
    for (size_t i = 0; i < entry->n_disks; i++)
        mirror_add(adder, 1, "yielding %u", entry->disks[i]->policy % POLICIES_MAX);
}

static const struct mirror_counter entry_sums = {BIN_ENTRY, count_entry};

/* --- Sizes. bin->sizes has [bytes, the time until which they count], by a disk's key or a project's ID. --- */

enum { SIZE_KEY_MAX = 80 };

/* A disk that is restored, written and deleted again has another entry. */
static const char *key_of_disk(const struct mirror_record *record, size_t index, char key[SIZE_KEY_MAX])
{
    snprintf(key, SIZE_KEY_MAX, "%llu/%s", (unsigned long long)record->create_revision,
             BIN_ENTRY_OF(record)->disks[index]->id);
    return key;
}

static uint64_t size_of(const struct recycle_bin *bin, const char *key)
{
    return (uint64_t)json_integer_value(json_array_get(json_object_get(bin->sizes, key), 0));
}

static bool is_due(const struct recycle_bin *bin, const char *key)
{
    const json_t *size = json_object_get(bin->sizes, key);

    return size == NULL || json_integer_value(json_array_get(size, 1)) <= env_now(bin->rest.env);
}

static void note_size(struct round *round, const char *key, int rc, uint64_t bytes, int64_t lasts_s)
{
    int64_t until = env_now(round->bin->rest.env) + (rc ? UNREADABLE_S : lasts_s) * NS_PER_S;

    round->reads++;
    round->failures += rc != 0;
    json_object_set_new(round->bin->sizes, key,
                        json_pack("[I, I]", (json_int_t)(rc ? 0 : bytes), (json_int_t)until));
}

static bool may_yield(const struct round *round, const Rs__BinEntry *entry)
{
    for (size_t i = 0; i < entry->n_disks; i++)
        if (round->lacks[entry->disks[i]->policy % POLICIES_MAX].bytes)
            return !entry->erasing && entry->expires_at && !bin_entry_is_pending(round->bin, entry);
    return false;
}

#define LIVE_DISK "live/"

/* An object whose keys are those of the project's sizes outside the bin: its objects and images, and each disk. */
static json_t *list_live_sizes(const struct recycle_bin *bin, const char *project)
{
    json_t *keys = json_pack("{s:n}", project);
    char key[SIZE_KEY_MAX];

    MIRROR_EACH_BY(r, bin->mirror, mirror_kind_of(bin->mirror, "volume/"), "project_id", project) {
        snprintf(key, sizeof key, LIVE_DISK "%s", record_text(r->message, "id"));
        json_object_set_new(keys, key, json_null());
    }
    MIRROR_EACH_BY(r, &bin->nova->rest.mirror, SERVER, "project_id", project) {
        for (size_t i = 0; i < SERVER_OF(r)->n_disks; i++) {
            snprintf(key, sizeof key, LIVE_DISK "%s", SERVER_OF(r)->disks[i]->disk_id);
            json_object_set_new(keys, key, json_null());
        }
    }
    return keys;
}

static uint64_t size_outside_bin(const struct recycle_bin *bin, const char *project)
{
    json_t *keys = list_live_sizes(bin, project);
    uint64_t sum = 0;

    for (void *at = json_object_iter(keys); at; at = json_object_iter_next(keys, at))
        sum += size_of(bin, json_object_iter_key(at));
    json_decref(keys);
    return sum;
}

WAITS static void read_size(struct round *round, const char *key)
{
    const struct recycle_bin *bin = round->bin;
    int64_t deadline = env_now(bin->rest.env) + READ_MS * NS_PER_MS;
    const char *slash = strchr(key, '/');
    struct disk_usage usage = {0};
    uint64_t bytes = 0;
    int rc;

    if (slash) {
        struct disk_id id = disk_id_of(slash + 1);

        rc = disk_usage(bin->nova->options.disks, &id, deadline, &usage, NULL);
        bytes = usage.needed_bytes + usage.reclaimable_bytes + usage.changed_bytes;
    } else {
        rc = bin->options.measure_project(bin->options.ctx, key, deadline, &bytes);
    }
    bool is_live = slash == NULL || slice_starts(slice_str(key), SLICE(LIVE_DISK));
    note_size(round, key, rc == -ENOENT ? 0 : rc, bytes, is_live ? LIVE_SIZE_S : ENTRY_SIZE_S);
}

/* Of the disks that may yield, or else of what their projects have outside the bin. False: some are left for the next
 * round. */
WAITS static bool read_sizes(struct round *round, bool of_projects)
{
    struct recycle_bin *bin = round->bin;
    json_t *keys = json_object();
    char key[SIZE_KEY_MAX];

    for (const struct mirror_record *r = bin->mirror->first[BIN_ENTRY]; r; r = r->after) {
        const Rs__BinEntry *entry = BIN_ENTRY_OF(r);

        if (!may_yield(round, entry))
            continue;
        if (of_projects && !json_object_get(keys, entry->project_id))
            json_object_update_new(keys, list_live_sizes(bin, entry->project_id));
        for (size_t i = 0; !of_projects && i < entry->n_disks; i++)
            json_object_set_new(keys, key_of_disk(r, i, key), json_null());
    }
    void *at = json_object_iter(keys);
    for (; at && round->reads < READS_AT_ONCE && round->failures < UNREADABLE_MAX;
         at = json_object_iter_next(keys, at))
        if (is_due(bin, json_object_iter_key(at)))
            read_size(round, json_object_iter_key(at));
    bool complete = keys && at == NULL;
    json_decref(keys);
    return complete;
}

/* Adds the bytes of the entry's disks to their policies. */
static void add_sizes(const struct recycle_bin *bin, const struct mirror_record *record,
                      uint64_t io_bytes[POLICIES_MAX])
{
    char key[SIZE_KEY_MAX];

    for (size_t i = 0; i < BIN_ENTRY_OF(record)->n_disks; i++)
        io_bytes[BIN_ENTRY_OF(record)->disks[i]->policy % POLICIES_MAX] +=
            size_of(bin, key_of_disk(record, i, key));
}

/* --- Whether to evict. --- */

/* May the last evictions still free space? */
static bool is_settling(const struct recycle_bin *bin, bool urgent)
{
    int64_t waited_ms = (env_now(bin->rest.env) - bin->evicted_at) / NS_PER_MS;

    if (mirror_sum(bin->mirror, &entry_sums, "erasing") > 0)
        return waited_ms < (urgent ? STALL_URGENT_MS : STALL_MS);
    return waited_ms < (urgent ? SETTLE_URGENT_MS : SETTLE_MS);
}

/* False: no policy lacks room. */
static bool measure_lacks(struct round *round)
{
    struct recycle_bin *bin = round->bin;
    bool any = false, urgent = false;

    for (uint32_t i = 0; i < POLICIES_MAX; i++) {
        round->lacks[i] = disk_measure_lack(bin->nova->options.disks, (uint16_t)i);
        if (round->lacks[i].bytes == 0)
            bin->evicted_bytes[i] = 0;
        any = any || round->lacks[i].bytes;
        urgent = urgent || round->lacks[i].urgent;
    }
    if (!is_settling(bin, urgent))
        memset(bin->evicted_bytes, 0, sizeof bin->evicted_bytes);
    return any;
}

/* Policies mostly share their drives, so the parts of their lacks that recent evictions cover add up. */
static bool would_help(struct round *round)
{
    const struct recycle_bin *bin = round->bin;
    uint64_t held[POLICIES_MAX] = {0};
    double covered = 0;
    bool any = false;

    for (const struct mirror_record *r = bin->mirror->first[BIN_ENTRY]; r; r = r->after)
        if (may_yield(round, BIN_ENTRY_OF(r)))
            add_sizes(bin, r, held);
    for (uint32_t i = 0; i < POLICIES_MAX; i++) {
        const struct disk_lack *lack = &round->lacks[i];
        uint64_t enough = lack->critical ? lack->bytes / CRITICAL_PART : lack->bytes;

        round->helpful[i] = held[i] && held[i] + bin->evicted_bytes[i] >= enough ? lack->bytes : 0;
        any = any || round->helpful[i];
        if (lack->bytes)
            covered += (double)bin->evicted_bytes[i] / (double)lack->bytes;
    }
    return any && covered < 1;
}

/* --- What to evict. --- */

static int64_t resource_created_at(const Rs__BinEntry *entry)
{
    if (entry->server)
        return entry->server->created_at;
    return entry->volume ? entry->volume->created_at : 0;
}

/* A deletion frees the quota, so a member could create, fill and delete until all older entries are pushed out. Such
 * entries are short-lived, and add up to more than the quota. */
static bool is_churn(const struct recycle_bin *bin, const Rs__BinEntry *entry)
{
    struct rest *service = entry->server ? &bin->nova->rest : cinder_rest(bin->nova->options.cinder);

    if (entry->created_at - resource_created_at(entry) >= BIN_KEEP_US)
        return false;
    int64_t limit = rest_limit(&(struct rest_call){.rest = service, .mirror = &service->mirror},
                               entry->project_id, quota_of(entry));
    return limit >= 0 &&
           mirror_sum(bin->mirror, &entry_sums, "%s %s", quota_of(entry), entry->project_id) > limit;
}

/* What the erasure of the entry frees where that helps. */
static uint64_t helpful_bytes(const struct round *round, const struct mirror_record *record)
{
    uint64_t bytes[POLICIES_MAX] = {0}, sum = 0;

    if (may_yield(round, BIN_ENTRY_OF(record)))
        add_sizes(round->bin, record, bytes);
    for (uint32_t i = 0; i < POLICIES_MAX; i++)
        sum += round->helpful[i] ? bytes[i] : 0;
    return sum;
}

/* Of the projects that have something to give, the one that takes the most space, in the bin and outside.
 * "": there is none. A project with churn fills the cloud also while a quiet one takes more. */
static const char *find_filler(const struct round *round, bool of_churn)
{
    json_t *sums = json_object();
    const char *filler = "";
    uint64_t most = 0;

    for (const struct mirror_record *r = round->bin->mirror->first[BIN_ENTRY]; r; r = r->after) {
        const char *project = BIN_ENTRY_OF(r)->project_id;
        const json_t *before = json_object_get(sums, project);
        uint64_t sum = helpful_bytes(round, r);

        if (sum == 0 || (of_churn && !is_churn(round->bin, BIN_ENTRY_OF(r))))
            continue;
        sum += before ? (uint64_t)json_integer_value(before) : size_outside_bin(round->bin, project);
        json_object_set_new(sums, project, json_integer((json_int_t)sum));
        if (sum > most) {
            most = sum;
            filler = project;
        }
    }
    json_decref(sums);
    return filler;
}

/* Of that project: the churn that was created last, or else the oldest entry. */
static const struct mirror_record *choose_victim(const struct round *round)
{
    const struct mirror_record *oldest = NULL, *churn = NULL;
    const char *filler = find_filler(round, true);

    if (filler[0] == '\0')
        filler = find_filler(round, false);
    MIRROR_EACH_BY(r, round->bin->mirror, BIN_ENTRY, "project_id", filler) {
        const Rs__BinEntry *entry = BIN_ENTRY_OF(r);

        if (helpful_bytes(round, r) == 0)
            continue;
        if (oldest == NULL || entry->created_at < BIN_ENTRY_OF(oldest)->created_at)
            oldest = r;
        if ((!churn || resource_created_at(entry) > resource_created_at(BIN_ENTRY_OF(churn))) &&
            is_churn(round->bin, entry))
            churn = r;
    }
    return churn ? churn : oldest;
}

WAITS static int evict_entry(struct round *round, const struct mirror_record *record)
{
    struct recycle_bin *bin = round->bin;
    const Rs__BinEntry *entry = record_copy(&round->arena, record->message);
    uint64_t bytes[POLICIES_MAX] = {0};

    add_sizes(bin, record, bytes);
    int rc = entry ? bin_begin_erasure(bin, record, ERASURE_FOR_SPACE) : -ENOMEM;
    if (rc)
        return rc;
    for (size_t i = 0; i < POLICIES_MAX; i++)
        bin->evicted_bytes[i] += bytes[i];
    bin->evicted_at = env_now(bin->rest.env);
    counter_inc(bin_entries_evicted);
    log_event_with(LOG_EVENT(LOG_WARN, "bin.evicted", .kind = "entry", .id = entry->id, .name = entry->name,
                             .project = entry->project_id, .failed = true,
                             .why = "the drives are nearly full"),
                   "type=%s", entry->type);
    return 0;
}

/* Uploads can use up the margin faster than evictions free it. The writers of every proxy therefore slow down and
 * wait while the bin has space to give on drives that are low. They do not wait at a drive that is full by itself. */
void bin_hold_writers(struct recycle_bin *bin)
{
    struct disk_service *disks = bin->nova->options.disks;

    for (uint32_t i = 0; i < POLICIES_MAX; i++) {
        if (mirror_sum(bin->mirror, &entry_sums, "yielding %u", i) == 0)
            continue;
        const struct disk_shortage drives = disk_measure_shortage(disks, (uint16_t)i);
        if (drives.low && (!drives.urgent || disk_measure_lack(disks, (uint16_t)i).critical ||
                           mirror_sum(bin->mirror, &entry_sums, "erasing") > 0))
            disk_expect_room(disks);
    }
}

void bin_evict_entries(struct recycle_bin *bin)
{
    struct round round = {.bin = bin};

    if (!measure_lacks(&round)) {
        json_object_clear(bin->sizes);
        return;
    }
    if (!read_sizes(&round, false) || !would_help(&round) || !read_sizes(&round, true))
        return;
    arena_init(&round.arena, ARENA_LIMIT_DEFAULT);
    for (int i = 0; i < EVICTIONS_AT_ONCE && measure_lacks(&round) && would_help(&round); i++) {
        const struct mirror_record *victim = choose_victim(&round);

        if (victim == NULL || evict_entry(&round, victim))
            break;
        arena_reset(&round.arena);
        bin_hold_writers(bin); /* A round can outlast the hold. */
    }
    arena_done(&round.arena);
}

uint32_t recycle_bin_count_evictions(const struct recycle_bin *bin)
{
    uint32_t count = 0;

    if (bin == NULL || mirror_sum(bin->mirror, &entry_sums, "evicted") == 0)
        return 0;
    int64_t since_us = (env_wall(bin->rest.env) - HEALTH_S * NS_PER_S) / NS_PER_US;
    for (const struct mirror_record *r = bin->mirror->first[BIN_ENTRY]; r; r = r->after)
        count += BIN_ENTRY_OF(r)->evicted_at > since_us;
    return count;
}
