/* cmd/sim.c - `ringstack sim`: explores seeds of the deterministic simulator, or
 * replays one.
 *
 * Every run is a child process of its own, so that a failed assertion or an
 * endless loop is a finding with a seed like any other, and leaks nothing into
 * the next run. A failure prints the one line that replays it. */
#include <errno.h>
#include <inttypes.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/cli.h"
#include "base/counter.h"
#include "base/log.h"
#include "cmd/commands.h"
#include "tools/sim/scenario.h"
#include "storage/device/mutant.h"

enum {
    JOBS_MAX = 256,
    RUN_SECONDS_MAX = 120,    /* Of CPU time, so that a busy machine fails no run; longer is an endless loop. */
    RUN_REAL_SECONDS_MAX = 3600,
    FAILURES_SHOWN = 10
};

/* Hard paths that should have run on some seeds: SIM_SOMETIMES. */
static const char *const marks[] = {
    "row_write_unsure", "row_write_outbid", "row_update_contended", "row_read_repairs", "row_read_settles",
    "row_read_hedged", "row_fenced", "row_replayed", "row_purged", "row_overload",
    "row_config_repairs", "row_list_resolved", "rpc_calls_lost", "rpc_replies_late", "blob_reads_degraded",
    "blob_reads_hedged", "blob_reads_corrupt", "blob_write_copies_lost", "blob_write_moves", "blob_write_deferred", "blob_writes_failed",
    "sim_moves", "sim_moves_undone", "row_epoch_refused", "row_write_moved", "row_fill_rows", "row_fill_slow",
    "row_pieces_moves", "row_pieces_waited", "row_pieces_kept", "gc_pieces_joined",
    "row_collisions_applied", "row_collisions_lost", "row_turns_waited", "row_turns_skipped",
    "object_copies_shared", "sim_s3_copied_in_parts", "gc_holders_left", "gc_holders_orphaned", "gc_blobs_pinned",
    "row_shards_forgotten", "row_move_kept", "sim_class_rounds", "sim_class_borrowed",
    "mend_fragments_copied", "mend_fragments_rebuilt", "mend_fragments_dropped", "mend_drops_refused", "mend_blobs_failed",
    "mend_transfers_resumed", "mend_claims_refused", "mend_blobs_short", "mend_blobs_unnamed", "blob_chunks_quarantined", "sim_rings_changed", "sim_rings_settled", "sim_blobs_lost",
    "gc_orphans_deleted", "gc_orphans_unsure", "stray_rows_erased", "stray_copies_mended", "sim_stale_reopened",
    "upload_resumed", "upload_ambiguous", "upload_part_late", "version_contended", "version_finished", "version_restored",
    "gc_groups_deleted", "sim_s3_recompleted", "sim_s3_aborted", "sim_s3_copied", "sim_s3_moved", "sim_s3_uploads_listed",
    "disk_recoveries", "disk_batches_replayed", "disk_journals_replaced", "disk_checkpoints", "disk_checkpoints_failed",
    "disk_segments_failed", "disk_segments_released", "disk_segments_cleared", "disk_blocks_not_moved", "disk_writes_waited",
    "disk_bundles", "disk_maintenances", "disk_blocks_defragmented", "disk_writes_throttled", "disk_writes_slowed", "disk_writes_no_space",
    "disk_writes_paced", "disk_tables_appended", "disk_tables_trimmed", "sim_scans_compared", "sim_estimates_compared", "disk_segments_traced",
    "disk_writes_partial", "disk_writes_direct", "disk_writes_direct_failed", "disk_snapshots_kept", "sim_disk_takeovers",
    "sim_disk_fenced", "sim_disk_stale", "sim_disk_snapshots", "sim_disk_clones", "sim_disk_reverts", "sim_disk_flattened",
    "sim_disk_stills", "sim_sectors_spoiled", "sim_syncs_failed", "sim_devices_lost", "sim_partitions", "sim_outages_readable", "sim_outages_unreadable", "sim_stops_allowed", "sim_stops_refused", "sim_blackouts", "sim_large_sites",
};
enum { MARKS = sizeof marks / sizeof marks[0] };

static const struct {
    const char *name;
    enum mutant mutant;
} mutants[] = {
    { "skip-write-back", MUTANT_SKIP_WRITE_BACK },
    { "ack-before-sync", MUTANT_ACK_BEFORE_SYNC },
    { "retry-after-timeout", MUTANT_RETRY_AFTER_TIMEOUT },
    { "purge-early", MUTANT_PURGE_EARLY },
    { "read-one", MUTANT_READ_ONE },
    { "gc-fixed-pace", MUTANT_GC_FIXED_PACE },
    { "expire-blind", MUTANT_EXPIRE_BLIND },
    { "joint-write-old", MUTANT_JOINT_WRITE_OLD },
    { "degraded-thin", MUTANT_DEGRADED_THIN },
    { "survey-trusts-ring", MUTANT_SURVEY_TRUSTS_RING },
    { "layout-drives-only", MUTANT_LAYOUT_DRIVES_ONLY },
    { "outage-one-drive", MUTANT_OUTAGE_ONE_DRIVE },
    { "minority-gives-up", MUTANT_MINORITY_GIVES_UP },
    { "backlog-forgets", MUTANT_BACKLOG_FORGETS },
    { "repair-one-step", MUTANT_REPAIR_ONE_STEP },
    { "repair-restarts", MUTANT_REPAIR_RESTARTS },
    { "repair-unclaimed", MUTANT_REPAIR_UNCLAIMED },
    { "piece-blind", MUTANT_PIECE_BLIND },
    { "piece-open-early", MUTANT_PIECE_OPEN_EARLY },
    { "piece-log-ignored", MUTANT_PIECE_LOG_IGNORED },
    { "piece-purged", MUTANT_PIECE_PURGED },
    { "cut-unasked", MUTANT_CUT_UNASKED },
    { "shelve-unchosen", MUTANT_SHELVE_UNCHOSEN },
    { "shelve-never", MUTANT_SHELVE_NEVER },
    { "stale-resent", MUTANT_STALE_RESENT },
    { "moved-is-lost", MUTANT_MOVED_IS_LOST },
    { "joint-read-old", MUTANT_JOINT_READ_OLD },
    { "copy-undated", MUTANT_COPY_UNDATED },
    { "new-replicas-vote", MUTANT_NEW_REPLICAS_VOTE },
    { "migrate-current-only", MUTANT_MIGRATE_CURRENT_ONLY },
    { "copy-from-one", MUTANT_COPY_FROM_ONE },
    { "older-acked", MUTANT_OLDER_ACKED },
    { "names-unsynced", MUTANT_NAMES_UNSYNCED },
    { "orphan-early", MUTANT_ORPHAN_EARLY },
    { "archive-blind", MUTANT_ARCHIVE_BLIND },
    { "complete-again", MUTANT_COMPLETE_AGAIN },
    { "group-early", MUTANT_GROUP_EARLY },
    { "repair-timid", MUTANT_REPAIR_TIMID },
    { "disk-unfenced", MUTANT_DISK_UNFENCED },
    { "disk-ack-early", MUTANT_DISK_ACK_EARLY },
    { "disk-release-early", MUTANT_DISK_RELEASE_EARLY },
    { "disk-hold-late", MUTANT_DISK_HOLD_LATE },
    { "disk-move-blind", MUTANT_DISK_MOVE_BLIND },
    { "disk-page-lost", MUTANT_DISK_PAGE_LOST },
    { "disk-trim-early", MUTANT_DISK_TRIM_EARLY },
    { "disk-free-early", MUTANT_DISK_FREE_EARLY },
    { "disk-lock-skipped", MUTANT_DISK_LOCK_SKIPPED },
    { "mend-drop-early", MUTANT_MEND_DROP_EARLY },
    { "orphan-partial", MUTANT_ORPHAN_PARTIAL },
    { "hash-undated", MUTANT_HASH_UNDATED },
    { "share-unchecked", MUTANT_SHARE_UNCHECKED },
    { "share-collected", MUTANT_SHARE_COLLECTED },
    { "share-orphaned", MUTANT_SHARE_ORPHANED },
    { "share-owner-ignored", MUTANT_SHARE_OWNER_IGNORED },
    { "share-sweep-early", MUTANT_SHARE_SWEEP_EARLY },
    { "heirs-in-root", MUTANT_HEIRS_IN_ROOT },
    { "disk-needs-named", MUTANT_DISK_NEEDS_NAMED },
    { "damaged-row-votes", MUTANT_DAMAGED_ROW_VOTES },
    { "restore-from-one", MUTANT_RESTORE_FROM_ONE },
    { "ballot-fenced", MUTANT_BALLOT_FENCED },
    { "future-wins", MUTANT_FUTURE_WINS },
    { "own-clock", MUTANT_OWN_CLOCK },
    { "disk-moves-unpaid", MUTANT_DISK_MOVES_UNPAID },
    { "disk-pinned-stays", MUTANT_DISK_PINNED_STAYS }, { "disk-full-hangs", MUTANT_DISK_FULL_HANGS },
    { "disk-scan-holds", MUTANT_DISK_SCAN_HOLDS }, { "disk-scan-clones", MUTANT_DISK_SCAN_CLONES },
    { "disk-discard-stuck", MUTANT_DISK_DISCARD_STUCK },
    { "stop-rings-unchecked", MUTANT_STOP_RINGS_UNCHECKED },
    { "health-mild", MUTANT_HEALTH_MILD },
    { "probe-sticks", MUTANT_PROBE_STICKS },
    { "rebuild-early", MUTANT_REBUILD_EARLY },
    { "rebuild-in-maintenance", MUTANT_REBUILD_IN_MAINTENANCE },
    { "rebuild-wide", MUTANT_REBUILD_WIDE },
    { "vote-unbound", MUTANT_VOTE_UNBOUND },
    { "read-unpinned", MUTANT_READ_UNPINNED },
    { "outcome-no-lineage", MUTANT_OUTCOME_NO_LINEAGE },
};

/* Those of base/mutant.h. */
static const char *const mutants_by_name[] = {
    "disk-writes-uncounted", "disk-base-unmarked",
    "gate-late", "router-unfenced", "disk-any-host", "outage-unexcused", "stranded-unnamed", "router-stays",
    "router-unreleased", "router-to-stopped", "crash-only-named", "link-ignored", "replay-skipped",
    "unreachable-unnamed", "stop-promises-long", "router-unclaimed", "claim-once",
    "disk-scan-run-cut", "disk-scan-series-last", "disk-scan-trace-off", "disk-scan-hidden-seen", "disk-release-uncounted",
    "drive-fifo", "link-fifo", "class-starved", "projects-merged",
    "outage-third-copy", "outage-cleans-all",
    "room-without-witness", "room-not-sidelined", "witness-fickle", "witness-forgets", "witness-journal", "room-stand-ins",
    "room-no-relay", "room-row-unawaited", "room-own-witnesses", "room-mass-failure",
    "room-accuses", "room-votes-equal", "room-caught-up-early", "room-vouched-for", "room-rebuilt", "read-awaits-silent",
};

struct options {
    uint64_t    seed, count, steps, jobs;
    const char *scenario, *mutant;
    bool        json, verbose, list;
};

/* What a run's child sends its parent. */
struct report {
    struct sim_result result;
    int64_t           mark[MARKS];
};

struct job {
    pid_t                  pid;
    int                    pipe;
    uint64_t               seed;
    const struct scenario *scenario;
    struct timespec        begun;
};

struct totals {
    uint64_t runs, failed, undecided, ok, refused, never, unknown, frames, kills, events;
    double   virtual_s;
    uint64_t mark_runs[MARKS];
};

static double seconds_since(const struct timespec *begun)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)(now.tv_sec - begun->tv_sec) + (double)(now.tv_nsec - begun->tv_nsec) / 1e9;
}

static void drop_line(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    (void)line;
}

static void keep_line(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    fprintf(stderr, "             log %s\n", line);
}

static void run_child(const struct options *o, const struct scenario *scenario, uint64_t seed, int out)
{
    static struct report report;

    /* One short life: memory once taken is kept. */
    mallopt(M_MMAP_THRESHOLD, 1 << 28);
    mallopt(M_TRIM_THRESHOLD, 1 << 30);
    mallopt(M_TOP_PAD, 1 << 23);
    log_set_sink(o->verbose ? keep_line : drop_line, NULL);
    scenario_run(scenario, seed, (uint32_t)(o->steps ? o->steps : scenario->steps), o->verbose, &report.result);
    for (int i = 0; i < MARKS; i++)
        report.mark[i] = counter_value(marks[i]);
    if (write(out, &report, sizeof report) != sizeof report)
        _exit(3);
    _exit(0);
}

static int job_start(const struct options *o, struct job *job, const struct scenario *scenario, uint64_t seed)
{
    int fds[2];

    if (pipe(fds) < 0)
        return -errno;
    fflush(NULL);
    job->pid = fork();
    if (job->pid < 0) {
        close(fds[0]);
        close(fds[1]);
        return -errno;
    }
    if (job->pid == 0) {
        close(fds[0]);
        setitimer(ITIMER_PROF, &(struct itimerval) { .it_value.tv_sec = RUN_SECONDS_MAX }, NULL);
        alarm(RUN_REAL_SECONDS_MAX);
        run_child(o, scenario, seed, fds[1]);
    }
    close(fds[1]);
    job->pipe = fds[0];
    job->seed = seed;
    job->scenario = scenario;
    clock_gettime(CLOCK_MONOTONIC, &job->begun);
    return 0;
}

/* Waits for the child's end; what it says, or what became of it. */
static void job_end(struct job *job, struct report *report)
{
    size_t  have = 0;
    ssize_t n;
    int     status;

    while (have < sizeof *report && (n = read(job->pipe, (uint8_t *)report + have, sizeof *report - have)) != 0) {
        if (n > 0)
            have += (size_t)n;
        else if (errno != EINTR)
            break;
    }
    close(job->pipe);
    while (waitpid(job->pid, &status, 0) < 0 && errno == EINTR)
        ;
    job->pid = 0;
    if (have == sizeof *report)
        return;
    memset(report, 0, sizeof *report);
    report->result.failed = true;
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGPROF)
        snprintf(report->result.failure, sizeof report->result.failure, "no end after %d s of CPU time",
                 RUN_SECONDS_MAX);
    else if (WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM)
        snprintf(report->result.failure, sizeof report->result.failure, "no end after %d s of real time",
                 RUN_REAL_SECONDS_MAX);
    else if (WIFSIGNALED(status))
        snprintf(report->result.failure, sizeof report->result.failure, "the process died: %s",
                 strsignal(WTERMSIG(status)));
    else
        snprintf(report->result.failure, sizeof report->result.failure, "the process ended with status %d",
                 WEXITSTATUS(status));
}

static void print_json(const struct job *job, const struct sim_result *r)
{
    char escaped[1100];

    printf("{\"scenario\": \"%s\", \"seed\": %" PRIu64 ", \"failed\": %s, \"undecided\": %s, \"failure\": \"%s\", "
           "\"trace\": \"%016" PRIx64 "\", \"ok\": %" PRIu64 ", \"refused\": %" PRIu64 ", \"never\": %" PRIu64
           ", \"unknown\": %" PRIu64 ", \"frames\": %" PRIu64 ", \"kills\": %" PRIu64 ", \"virtual_s\": %.3f}\n",
           job->scenario->name, job->seed, r->failed ? "true" : "false", r->undecided ? "true" : "false",
           log_escape(escaped, sizeof escaped, r->failure, strlen(r->failure)), r->trace, r->ok, r->refused, r->never,
           r->unknown, r->frames, r->kills, (double)r->virtual_ns / 1e9);
}

static void account(const struct options *o, struct totals *t, const struct job *job, const struct report *report)
{
    const struct sim_result *r = &report->result;

    t->runs++;
    t->undecided += r->undecided;
    t->ok += r->ok;
    t->refused += r->refused;
    t->never += r->never;
    t->unknown += r->unknown;
    t->frames += r->frames;
    t->kills += r->kills;
    t->events += r->events;
    t->virtual_s += (double)r->virtual_ns / 1e9;
    for (int i = 0; i < MARKS; i++)
        t->mark_runs[i] += report->mark[i] > 0;
    if (o->json)
        print_json(job, r);
    else if (o->count == 1)
        printf("%s seed %" PRIu64 ": %s; trace %016" PRIx64 ", %" PRIu64 " ok, %" PRIu64 " refused, %" PRIu64
               " never, %" PRIu64 " unknown, %" PRIu64 " frames, %" PRIu64 " kills, %.1f s of virtual time\n",
               job->scenario->name, job->seed, r->failed ? "FAILED" : r->undecided ? "undecided" : "passed", r->trace,
               r->ok, r->refused, r->never, r->unknown, r->frames, r->kills, (double)r->virtual_ns / 1e9);
    if (!r->failed)
        return;
    if (t->failed++ < FAILURES_SHOWN) {
        fprintf(stderr, "FAILED %s seed %" PRIu64 ": %s\n", job->scenario->name, job->seed, r->failure);
        fprintf(stderr, "  replay: ringstack sim --scenario %s --seed %" PRIu64 "%s%s", job->scenario->name, job->seed,
                o->mutant ? " --mutant " : "", o->mutant ? o->mutant : "");
        if (o->steps)
            fprintf(stderr, " --steps %" PRIu64, o->steps);
        fprintf(stderr, " --verbose\n");
    }
}

static void print_totals(const struct options *o, const struct totals *t, double seconds)
{
    FILE *out = o->json ? stderr : stdout;

    fprintf(out, "%" PRIu64 " runs, %" PRIu64 " failed, %" PRIu64 " undecided in %.1f s (%.1f runs/s): %" PRIu64
            " operations ok, %" PRIu64 " refused, %" PRIu64 " never, %" PRIu64 " unknown; %" PRIu64 " frames, %" PRIu64
            " kills, %.0f s of virtual time\n",
            t->runs, t->failed, t->undecided, seconds, (double)t->runs / seconds, t->ok, t->refused, t->never,
            t->unknown, t->frames, t->kills, t->virtual_s);
    fprintf(out, "hard paths, by runs that met them:");
    for (int i = 0; i < MARKS; i++)
        if (t->mark_runs[i] > 0)
            fprintf(out, " %s=%" PRIu64, marks[i], t->mark_runs[i]);
    fprintf(out, "\n");
}

/* The i-th run: seeds one after the other, over all scenarios unless one was named. */
static const struct scenario *scenario_of(const struct options *o, uint64_t i)
{
    enum { LONG_EVERY = 100 };   /* The runs of the last three scenarios are long. */
    uint32_t usual = scenarios_count - 3;

    if (o->scenario)
        return scenario_find(o->scenario);
    if (i % LONG_EVERY == LONG_EVERY / 4)
        return &scenarios[usual + 2];
    if (i % LONG_EVERY == LONG_EVERY / 2)
        return &scenarios[usual];
    return &scenarios[i % LONG_EVERY == LONG_EVERY - 1 ? usual + 1 : i % usual];
}

static int explore(const struct options *o)
{
    static struct job    jobs[JOBS_MAX];
    static struct report report;
    struct totals        totals = { 0 };
    struct timespec      begun;
    uint64_t             next = 0, done = 0;
    bool                 enough = false;

    clock_gettime(CLOCK_MONOTONIC, &begun);
    while (done < o->count && !(enough && next == done)) {
        struct job *job;
        struct pollfd fds[JOBS_MAX];

        for (uint64_t i = 0; i < o->jobs && next < o->count && !enough; i++)
            if (!jobs[i].pid) {
                if (job_start(o, &jobs[i], scenario_of(o, next), o->seed + next) < 0) {
                    perror("ringstack sim");
                    return 1;
                }
                next++;
            }
        for (uint64_t i = 0; i < o->jobs; i++)
            fds[i] = (struct pollfd) { .fd = jobs[i].pid ? jobs[i].pipe : -1, .events = POLLIN };
        if (poll(fds, o->jobs, -1) < 0)
            continue;
        for (uint64_t i = 0; i < o->jobs; i++) {
            job = &jobs[i];
            if (!job->pid || !fds[i].revents)
                continue;
            job_end(job, &report);
            account(o, &totals, job, &report);
            done++;
            /* A mutant is found once. */
            enough = enough || (o->mutant && report.result.failed);
        }
    }
    print_totals(o, &totals, seconds_since(&begun));
    if (o->mutant) {
        printf("mutant %s: %s after %" PRIu64 " runs\n", o->mutant, totals.failed ? "found" : "NOT FOUND", totals.runs);
        return totals.failed ? 0 : 1;
    }
    return totals.failed ? 1 : 0;
}

static int set_mutant(const struct cli_command *command, const char *name)
{
    enum mutant chosen = MUTANT_NONE;
    bool        by_name = false;

    for (size_t i = 0; i < sizeof mutants / sizeof mutants[0]; i++)
        if (!strcmp(mutants[i].name, name))
            chosen = mutants[i].mutant;
    for (size_t i = 0; i < sizeof mutants_by_name / sizeof mutants_by_name[0]; i++)
        by_name |= !strcmp(mutants_by_name[i], name);
    if (chosen == MUTANT_NONE && !by_name)
        return cli_usage(command, "unknown mutant '%s'", name);
#ifdef RINGSTACK_MUTANTS
    mutant_now = chosen;
    return by_name && setenv("RINGSTACK_MUTANT", name, 1) != 0 ? 1 : -1;
#else
    return cli_usage(command, "--mutant needs a build with -DRINGSTACK_MUTANTS (make sim-mutants)");
#endif
}

int cmd_sim(int argc, char **argv)
{
    struct options          o = { .seed = UINT64_MAX, .count = 1 };
    const struct cli_option table[] = {
        { "seed", CLI_U64, "N", "first seed (default: random, and printed)", &o.seed, 0, 0 },
        { "count", CLI_U64, "N", "number of runs, with consecutive seeds (default: 1)", &o.count, 1, 100000000 },
        { "scenario", CLI_STRING, "NAME", "run only this scenario; see --list", &o.scenario, 0, 0 },
        { "steps", CLI_U64, "N", "operations per run (default: set by the scenario)", &o.steps, 1, 100000 },
        { "jobs", CLI_U64, "N", "parallel runs (default: one per CPU core)", &o.jobs, 1, JOBS_MAX },
        { "mutant", CLI_STRING, "NAME", "inject this bug and stop at the first run that detects it", &o.mutant, 0, 0 },
        { "json", CLI_BOOL, NULL, "print one JSON object per run", &o.json, 0, 0 },
        { "verbose", CLI_BOOL, NULL, "trace every event on stderr", &o.verbose, 0, 0 },
        { "list", CLI_BOOL, NULL, "list the scenarios", &o.list, 0, 0 },
        CLI_END
    };
    const struct cli_command command = {
        .name = "ringstack sim",
        .summary = "Run clusters in the deterministic simulator. The same seed gives the same run.", .options = table,
    };
    int rc = cli_parse(&command, argc, argv, NULL);

    if (rc >= 0)
        return rc;
    if (o.list) {
        for (uint32_t i = 0; i < scenarios_count; i++)
            printf("%-20s %s\n", scenarios[i].name, scenarios[i].summary);
        return 0;
    }
    if (o.scenario && !scenario_find(o.scenario))
        return cli_usage(&command, "unknown scenario '%s'", o.scenario);
    if (o.mutant && (rc = set_mutant(&command, o.mutant)) >= 0)
        return rc;
    if (o.seed == UINT64_MAX) {
        struct timespec now;

        clock_gettime(CLOCK_REALTIME, &now);
        o.seed = (uint64_t)now.tv_nsec ^ (uint64_t)now.tv_sec * 1000003 % 1000000007;
        fprintf(o.json ? stderr : stdout, "seed %" PRIu64 "\n", o.seed);
    }
    if (o.jobs == 0) {
        long cores = sysconf(_SC_NPROCESSORS_ONLN);

        o.jobs = cores < 1 ? 1 : cores > JOBS_MAX ? JOBS_MAX : (uint64_t)cores;
    }
    return explore(&o);
}
