/* tools/sim/scenarios.c - the table of scenarios. */
#include "tools/sim/clocks.h"
#include "tools/sim/containers_workload.h"
#include "tools/sim/control_workload.h"
#include "tools/sim/disks.h"
#include "tools/sim/disks_audit.h"
#include "tools/sim/disks_outage.h"
#include "tools/sim/disks_removal.h"
#include "tools/sim/disks_wear.h"
#include "tools/sim/disks_year.h"
#include "tools/sim/garbage.h"
#include "tools/sim/hosts.h"
#include "tools/sim/motion.h"
#include "tools/sim/neighbours.h"
#include "tools/sim/objects_workload.h"
#include "tools/sim/rows.h"
#include "tools/sim/rows_cuts.h"
#include "tools/sim/rows_damage.h"
#include "tools/sim/rows_queue.h"
#include "tools/sim/rows_repair.h"
#include "tools/sim/s3_common.h"
#include "tools/sim/s3_migration.h"
#include "tools/sim/s3_uploads.h"
#include "tools/sim/s3_versions.h"
#include "tools/sim/site_rooms.h"
#include "tools/sim/site_servers.h"
#include "tools/sim/slow_repair.h"

#define ROW_NODES(n, replicas)                                                                     \
    .nodes = (n), .row_replicas = (replicas), .disk_bytes = 64 * 1024 * 1024,                      \
    .journal_segment_bytes = 256 * 1024, .journal_segments = 3, .volume_bytes = 1024 * 1024, .gc_ms = 100

#define OBJECT_NODES(n)                                                                            \
    .nodes = (n), .row_replicas = 3, .objects = true, .disk_bytes = 256 * 1024 * 1024,             \
    .journal_segment_bytes = 512 * 1024, .journal_segments = 3, .volume_bytes = 8 * 1024 * 1024

#define OBJECTS { OBJECT_NODES(6), .gc_ms = 250 }

/* More devices than a blob has fragments, so that there are handoffs, and rings to change. */
#define HEALING { OBJECT_NODES(8), .gc_ms = 250, .scrub_s = 20, .grows = true }

/* Tombstones are kept longer than a step of a change takes, as they are outside of the simulator. */
#define S3_OBJECTS { OBJECT_NODES(6), .gc_ms = 250, .purge_ms = 20000 }

#define DISKS(n) DISKS_WITH(n, )
#define DISKS_WITH(n, ...)                                                                         \
    { .nodes = (n), .row_replicas = 5, .objects = true, .disks = true, .disk_bytes = 256 * 1024 * 1024, \
      .journal_segment_bytes = 512 * 1024, .journal_segments = 3, .volume_bytes = 8 * 1024 * 1024, .gc_ms = 250, \
      .purge_ms = 20000, __VA_ARGS__ }

#define ROWS { ROW_NODES(4, 3) }

/* The index ring changes all the time. */
#define ROWS_MOVE(n, replicas) { ROW_NODES(n, replicas), .moves_ms = 100 }

/* Every piece has two or three rows, so that they move all the time. */
#define ROWS_PIECES { ROW_NODES(6, 3), .piece_rows = 2 }

const struct scenario scenarios[] = {
    {
        .name = "rows-calm", .summary = "registers on 3 replicas; only the network misbehaves",
        .options = ROWS, .faults = FAULT_PARTITION | FAULT_BREAK,
        .keys = 3, .clients = 2, .steps = 250, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-contended", .summary = "everybody writes one register, without faults: no outcome stays unknown",
        .options = ROWS, .keys = 1, .clients = 2, .steps = 120, .think_ms = 3, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-bursts-5", .summary = "the same on 5 replicas, in bursts between which the writers stop taking turns",
        .options = { ROW_NODES(6, 5) }, .keys = 1, .clients = 1, .steps = 120, .step = rows_burst_step, .verify = rows_verify,
    },
    {
        .name = "rows-bursts-crash", .summary = "bursts of writes to one register; kills, power cuts, slow disks, partitions, clocks",
        .options = ROWS, .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK | FAULT_CLOCK,
        .calm = 4, .keys = 1, .clients = 1, .steps = 120, .step = rows_burst_step, .verify = rows_verify,
    },
    {
        .name = "rows-queue", .summary = "put, list the first page, delete, while a replica is down: a page reads few rows",
        .options = ROWS, .faults = FAULT_KILL, .script = rows_queue_script, .keys = 1, .clients = 1, .steps = 250,
        .step = rows_queue_step, .verify = rows_queue_verify, .free_workload = rows_queue_free,
    },
    {
        .name = "rows-shelves", .summary = "registers, of which many are deleted and listed before a purge; kills, power cuts, partitions",
        .options = { ROW_NODES(3, 3), .purge_ms = 20000 }, .faults = FAULT_KILL | FAULT_POWER | FAULT_PARTITION | FAULT_BREAK,
        .calm = 2, .deletes = true, .keys = 24, .clients = 2, .steps = 400, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-crash", .summary = "registers; kills, power cuts, blackouts, slow disks, partitions",
        .options = ROWS,
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 3, .clients = 2, .steps = 250, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-clock", .summary = "registers; clocks jump and drift, nodes are killed",
        .options = ROWS, .faults = FAULT_CLOCK | FAULT_KILL | FAULT_PARTITION,
        .keys = 3, .clients = 2, .steps = 250, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-wild-clocks", .summary = "registers; each node believes a clock that is up to years off, and no operation may fail",
        .options = ROWS, .keys = 3, .clients = 1, .steps = 200, .think_ms = 100, .step = clocks_any_step, .verify = rows_verify,
    },
    {
        .name = "rows-left-ahead", .summary = "registers with a failed write ahead of the clocks on one replica: it undoes no later one",
        .options = { ROW_NODES(3, 3) }, .keys = 4, .clients = 2, .steps = 100, .step = rows_step,
        .prepare = clocks_leave_failed_writes, .verify = rows_verify,
    },
    {
        .name = "rows-cluster-time", .summary = "registers that expire; one clock is up to years off, also at a boot; kills, blackouts, partitions",
        .options = { ROW_NODES(3, 3), .cluster_time = true }, .faults = FAULT_KILL | FAULT_BLACKOUT | FAULT_PARTITION | FAULT_BREAK,
        .calm = 5, .keys = 6, .clients = 1, .steps = 150, .think_ms = 2000, .step = clocks_minority_step, .verify = rows_verify,
    },
    {
        .name = "rows-disk", .summary = "registers; failing syncs on one node, full and slow disks, power cuts",
        .options = ROWS,
        .faults = FAULT_SYNC | FAULT_FULL | FAULT_SLOW_DISK | FAULT_POWER | FAULT_KILL,
        .keys = 3, .clients = 2, .steps = 250, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-5", .summary = "registers on 5 replicas; every fault",
        .options = { ROW_NODES(6, 5) },
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK |
                  FAULT_CLOCK | FAULT_SYNC | FAULT_FULL,
        .keys = 3, .clients = 1, .steps = 200, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-purge", .summary = "registers, many deletes; tombstones are purged while nodes come and go",
        .options = ROWS, .faults = FAULT_KILL | FAULT_POWER | FAULT_PARTITION | FAULT_BREAK,
        .keys = 4, .clients = 1, .steps = 200, .think_ms = 400, .deletes = true, .step = rows_step,
        .verify = rows_verify,
    },
    {
        .name = "rows-p", .summary = "registers in a network that is cut",
        .options = ROWS, .faults = FAULT_PARTITION | FAULT_BREAK,
        .keys = 3, .clients = 2, .steps = 250, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-cp", .summary = "registers; clocks jump and drift, the network is cut",
        .options = ROWS, .faults = FAULT_CLOCK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 3, .clients = 2, .steps = 250, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-r", .summary = "registers whose replicas move all the time; only the network misbehaves",
        .options = ROWS_MOVE(5, 3), .faults = FAULT_BREAK,
        .keys = 3, .clients = 2, .steps = 400, .think_ms = 150, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-pr", .summary = "registers whose replicas move, in a network that is cut",
        .options = ROWS_MOVE(5, 3), .faults = FAULT_PARTITION | FAULT_BREAK,
        .keys = 3, .clients = 2, .steps = 400, .think_ms = 150, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-cpr", .summary = "registers whose replicas move; clocks jump and drift, the network is cut",
        .options = ROWS_MOVE(5, 3), .faults = FAULT_CLOCK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 3, .clients = 2, .steps = 400, .think_ms = 150, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-dpr", .summary = "registers whose replicas move; kills, power cuts, blackouts, slow disks, partitions",
        .options = ROWS_MOVE(5, 3),
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 3, .clients = 2, .steps = 400, .think_ms = 150, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-dpr-5", .summary = "the same with 5 replicas and many deletes",
        .options = ROWS_MOVE(7, 5),
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK | FAULT_CLOCK,
        .keys = 3, .clients = 1, .steps = 300, .think_ms = 150, .deletes = true, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-widen", .summary = "registers whose one replica becomes three or five; kills, power cuts, partitions, clocks",
        .options = { ROW_NODES(6, 3), .moves_ms = 1000, .widens = true },
        .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK | FAULT_CLOCK,
        .calm = 3, .keys = 12, .clients = 1, .steps = 300, .think_ms = 300, .deletes = true, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "set-cpr", .summary = "a set that only grows, whose replicas move; clocks jump and drift, the network is cut",
        .options = ROWS_MOVE(5, 3), .faults = FAULT_CLOCK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 200, .clients = 2, .steps = 200, .think_ms = 300, .step = rows_set_step, .verify = rows_verify,
    },
    {
        .name = "set-dpr", .summary = "the same set; kills, power cuts, blackouts, slow disks, partitions",
        .options = ROWS_MOVE(5, 3),
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 200, .clients = 2, .steps = 200, .think_ms = 300, .step = rows_set_step, .verify = rows_verify,
    },
    {
        .name = "rows-grow", .summary = "registers whose ring gets more partitions while their replicas move; kills, power cuts, partitions",
        .options = { ROW_NODES(6, 3), .moves_ms = 100, .grows = true },
        .faults = FAULT_KILL | FAULT_POWER | FAULT_PARTITION | FAULT_BREAK,
        .calm = 2, .keys = 3, .clients = 1, .steps = 300, .think_ms = 300, .step = rows_step, .verify = rows_verify,
    },
    {
        .name = "rows-cuts", .summary = "registers of a shard of which cuts are taken; no faults, so no write may fail",
        .options = ROWS,
        .keys = 12, .clients = 2, .steps = 400, .think_ms = 100, .step = rows_cuts_step, .prepare = rows_prepare, .verify = rows_verify,
        .free_workload = rows_cuts_free,
    },
    {
        .name = "rows-cuts-pieces", .summary = "the same in a shard that is divided; kills, power cuts, slow disks, partitions, clocks",
        .options = { ROW_NODES(6, 3), .piece_rows = 6 },
        .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK | FAULT_CLOCK, .calm = 2,
        .keys = 12, .clients = 2, .steps = 400, .think_ms = 100, .step = rows_cuts_step, .prepare = rows_prepare, .verify = rows_verify,
        .free_workload = rows_cuts_free,
    },
    {
        .name = "rows-pieces", .summary = "registers of a shard that is divided and joined again; only the network misbehaves",
        .options = ROWS_PIECES, .faults = FAULT_PARTITION | FAULT_BREAK,
        .keys = 7, .clients = 2, .steps = 400, .think_ms = 100, .deletes = true, .step = rows_step, .prepare = rows_prepare, .verify = rows_verify,
    },
    {
        .name = "rows-pieces-crash", .summary = "the same; kills, power cuts, blackouts, slow disks, partitions, clocks",
        .options = ROWS_PIECES,
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK | FAULT_CLOCK,
        .keys = 7, .clients = 2, .steps = 400, .think_ms = 100, .step = rows_step, .prepare = rows_prepare, .verify = rows_verify,
    },
    {
        .name = "rows-pieces-r", .summary = "the same, while the replicas of each piece move, too",
        .options = { ROW_NODES(6, 3), .piece_rows = 2, .moves_ms = 400 },
        .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 7, .clients = 2, .steps = 300, .think_ms = 200, .deletes = true, .step = rows_step, .prepare = rows_prepare, .verify = rows_verify,
    },
    {
        .name = "rows-pieces-load", .summary = "the same; any replica divides what is busy",
        .options = { ROW_NODES(6, 3), .piece_rows = 100, .piece_requests_s = 4 },
        .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .calm = 2, .keys = 7, .clients = 2, .steps = 400, .think_ms = 600, .step = rows_step, .prepare = rows_prepare, .verify = rows_verify,
    },
    {
        .name = "rows-tides", .summary = "a shard fills and empties, and splits and merges while it is written; kills, power cuts, partitions",
        .options = { ROW_NODES(6, 3), .piece_rows = 8 }, .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .calm = 4, .keys = 20, .clients = 1, .steps = 800, .think_ms = 400, .step = rows_tide_step, .prepare = rows_prepare, .verify = rows_verify,
    },
    {
        .name = "rows-queue-pieces", .summary = "the queue in a shard that splits while a replica is down: a page reads few rows",
        .options = { ROW_NODES(3, 3), .piece_rows = 30 }, .faults = FAULT_KILL, .script = rows_queue_script, .keys = 1, .clients = 1, .steps = 250,
        .step = rows_queue_step, .prepare = rows_prepare, .verify = rows_queue_verify, .free_workload = rows_queue_free,
    },
    {
        .name = "rows-settings", .summary = "two registers of a shard whose settings change, without faults: no outcome stays unknown",
        .options = ROWS, .keys = 2, .clients = 2, .steps = 120, .step = rows_settings_step, .prepare = rows_settings_prepare, .verify = rows_verify,
    },
    {
        .name = "rows-settings-pieces", .summary = "the same with one writer a key, while the shard is divided and joined again",
        .options = ROWS_PIECES, .keys = 12, .clients = 2, .steps = 600, .think_ms = 50, .deletes = true,
        .step = rows_settings_step, .prepare = rows_settings_prepare, .verify = rows_verify,
    },
    {
        .name = "rows-settings-crash", .summary = "settings change and pieces move; kills, power cuts, slow disks, partitions, clocks",
        .options = ROWS_PIECES, .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK | FAULT_CLOCK,
        .keys = 5, .clients = 2, .steps = 400, .think_ms = 100, .step = rows_settings_step, .prepare = rows_settings_prepare, .verify = rows_verify,
    },
    {
        .name = "rows-rot", .summary = "registers; records in one node's index rot, while nodes are killed and cut off",
        .options = { ROW_NODES(3, 3), .scrub_s = 10 }, .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .calm = 3, .keys = 4, .clients = 2, .steps = 400, .think_ms = 400, .deletes = true, .step = rows_damage_step,
        .verify = rows_verify, .orphans = rows_damage_left,
    },
    {
        .name = "rows-rot-5", .summary = "the same on 5 replicas that move",
        .options = { ROW_NODES(6, 5), .moves_ms = 400, .scrub_s = 10 }, .faults = FAULT_KILL | FAULT_POWER | FAULT_PARTITION | FAULT_BREAK,
        .calm = 3, .keys = 4, .clients = 1, .steps = 400, .think_ms = 400, .step = rows_damage_step, .verify = rows_verify,
        .orphans = rows_damage_left,
    },
    {
        .name = "rows-rot-pieces", .summary = "the same in a shard that is divided and joined, so that configurations rot, too",
        .options = { ROW_NODES(4, 3), .piece_rows = 2, .scrub_s = 10 }, .faults = FAULT_KILL | FAULT_POWER | FAULT_PARTITION | FAULT_BREAK,
        .calm = 3, .keys = 7, .clients = 2, .steps = 400, .think_ms = 400, .step = rows_damage_step, .prepare = rows_prepare,
        .verify = rows_verify, .orphans = rows_damage_left,
    },
    {
        .name = "control", .summary = "keys of the control store; its node is killed, its disk loses power, its clients are cut off",
        .options = { .nodes = 3, .row_replicas = 3, .control = true, .disk_bytes = 64 * 1024 * 1024,
                     .journal_segment_bytes = 256 * 1024, .journal_segments = 3, .volume_bytes = 1024 * 1024 },
        .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK | FAULT_CLOCK,
        .keys = 4, .clients = 2, .steps = 250, .step = control_step, .verify = control_verify,
    },
    {
        .name = "containers", .summary = "containers made, filled, emptied and deleted at once from every node",
        .options = OBJECTS,
        .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK | FAULT_CLOCK,
        .keys = 2, .clients = 1, .steps = 150, .step = containers_step, .prepare = containers_prepare,
        .verify = containers_verify,
    },
    {
        .name = "objects-calm", .summary = "objects of edge sizes in both policies; only the network misbehaves",
        .options = OBJECTS, .faults = FAULT_PARTITION | FAULT_BREAK,
        .keys = 6, .clients = 1, .steps = 80, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-crash", .summary = "objects; kills, power cuts, blackouts, slow disks, partitions",
        .options = OBJECTS,
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 6, .clients = 1, .steps = 80, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-disk", .summary = "objects; failing syncs, lost and rotten sectors on one node, full disks",
        .options = OBJECTS,
        .faults = FAULT_SYNC | FAULT_ROT | FAULT_FULL | FAULT_SLOW_DISK | FAULT_POWER | FAULT_KILL | FAULT_CLOCK,
        .keys = 6, .clients = 1, .steps = 80, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-drives", .summary = "objects on drives of random sizes and fill levels, which fill up and hang: deleted space returns",
        .options = { OBJECT_NODES(7), .gc_ms = 250, .uneven = true },
        .faults = FAULT_HANG | FAULT_FULL | FAULT_SLOW_DISK | FAULT_POWER | FAULT_KILL,
        .calm = 4, .keys = 12, .clients = 1, .steps = 80, .think_ms = 8000, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .orphans = objects_orphans, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-outage", .summary = "objects on machines of random sizes; the health verdict agrees with what can be read during an outage",
        .options = { OBJECT_NODES(8), .gc_ms = 250, .shaped = true }, .faults = FAULT_KILL | FAULT_POWER | FAULT_HANG,
        .calm = 4, .keys = 12, .clients = 1, .steps = 40, .think_ms = 2000, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "garbage-flood", .summary = "one shard is overwritten as fast as it goes, without faults: collection keeps up",
        .options = { OBJECT_NODES(3), .gc_ms = 250 }, .keys = 6, .clients = 2, .steps = 900, .think_ms = 60,
        .step = garbage_flood_step, .verify = garbage_flood_verify, .free_workload = garbage_free,
    },
    {
        .name = "garbage-expiry", .summary = "rows expire in bulk while some are written again; kills, power cuts, slow disks, partitions",
        .options = ROWS, .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .calm = 4, .keys = 1, .clients = 3, .steps = 80, .step = garbage_expiry_step, .verify = garbage_expiry_verify,
        .orphans = garbage_expiry_left, .free_workload = garbage_free,
    },
    {
        .name = "objects-orphans", .summary = "objects; writers die at any moment: what no row names goes, and nothing else",
        .options = OBJECTS, .faults = FAULT_KILL | FAULT_POWER | FAULT_PARTITION | FAULT_BREAK | FAULT_CLOCK,
        .keys = 6, .clients = 2, .steps = 80, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .orphans = objects_orphans, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-cluster-time", .summary = "objects; one clock is up to years off, or all jump: garbage keeps its grace period; kills, partitions",
        .options = { OBJECT_NODES(6), .cluster_time = true, .gc_ms = 1000, .purge_ms = 20000 }, .faults = FAULT_KILL | FAULT_PARTITION | FAULT_BREAK,
        .calm = 6, .keys = 6, .clients = 1, .steps = 150, .think_ms = 2000, .step = clocks_objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-cut", .summary = "objects, while the network is cut in two for long: nobody takes for garbage what he can't see",
        .options = OBJECTS, .faults = FAULT_PARTITION,
        .calm = 3, .keys = 6, .clients = 1, .steps = 80, .think_ms = 4000, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .orphans = objects_orphans, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-heal", .summary = "objects; one device rots and loses all blobs again and again, rings change: all fragments come back to their places",
        .options = HEALING,
        .faults = FAULT_LOSS | FAULT_RING | FAULT_ROT | FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .calm = 2, .keys = 8, .clients = 1, .steps = 120, .think_ms = 400, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .orphans = objects_orphans, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-degraded", .summary = "erasure-coded objects on as many devices as fragments; one loses all blobs while others are away",
        .options = { OBJECT_NODES(6), .policies = { "ec-4-2" }, .gc_ms = 250 },
        .faults = FAULT_LOSS | FAULT_KILL | FAULT_POWER | FAULT_PARTITION | FAULT_BREAK,
        .calm = 2, .keys = 8, .clients = 1, .steps = 100, .think_ms = 400, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .orphans = objects_orphans, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-host-slow", .summary = "objects written while a machine of several drives is slow survive the loss of another, unrepaired",
        .options = { OBJECT_NODES(9), .hosts = true, .gc_ms = 250 }, .faults = FAULT_SLOW_DISK, .script = hosts_write_beside_slow,
        .keys = 16, .clients = 1, .steps = 400, .think_ms = 200, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .orphans = objects_orphans, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-host-away", .summary = "objects written while a machine of several drives is away survive the loss of another, unrepaired",
        .options = { OBJECT_NODES(9), .hosts = true, .gc_ms = 250 }, .faults = FAULT_POWER, .script = hosts_write_while_away,
        .keys = 16, .clients = 1, .steps = 150, .think_ms = 400, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .orphans = objects_orphans, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-host-stops", .summary = "a machine goes while it stands in for a slow one, and no blob is refused",
        .options = { OBJECT_NODES(9), .hosts = true, .gc_ms = 250 }, .faults = FAULT_SLOW_DISK | FAULT_POWER, .script = hosts_lose_one_beside_slow,
        .keys = 32, .clients = 1, .steps = 240, .think_ms = 200, .step = objects_step_blobs, .prepare = objects_prepare,
        .verify = objects_verify, .orphans = objects_orphans, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-catch-up", .summary = "objects; devices come and go and never scan: the backlog alone completes every blob",
        .options = { OBJECT_NODES(3), .gc_ms = 250, .no_scans = true },
        .faults = FAULT_KILL | FAULT_POWER | FAULT_PARTITION | FAULT_BREAK,
        .calm = 4, .keys = 16, .clients = 1, .steps = 60, .think_ms = 2000, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-catch-up-r", .summary = "the same with handoffs, erasure codes and rings that change",
        .options = { OBJECT_NODES(7), .gc_ms = 250, .no_scans = true },
        .faults = FAULT_RING | FAULT_KILL | FAULT_POWER | FAULT_PARTITION | FAULT_BREAK,
        .calm = 4, .keys = 16, .clients = 1, .steps = 60, .think_ms = 2000, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-single", .summary = "objects in one copy follow rings that nodes learn of late: no other copy hides one that is dropped too soon",
        .options = { OBJECT_NODES(4), .policies = { "replicated-1" }, .gc_ms = 50 },
        .faults = FAULT_RING | FAULT_SLOW_DISK | FAULT_BREAK,
        .calm = 2, .keys = 24, .clients = 1, .steps = 80, .think_ms = 3000, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-single-cut", .summary = "objects in one copy, on a device that is cut off from their rows",
        .options = { OBJECT_NODES(8), .policies = { "replicated-1" }, .gc_ms = 50 }, .faults = FAULT_PARTITION,
        .calm = 2, .keys = 60, .clients = 1, .steps = 200, .think_ms = 200, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-regions", .summary = "objects are written in one of two regions and reach the other later; kills, power cuts, partitions, rings change",
        .options = { OBJECT_NODES(8), .regions = 2, .policies = { "replicated-3-async", "ec-2-2-async" }, .gc_ms = 250 },
        .faults = FAULT_RING | FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .calm = 2, .keys = 8, .clients = 1, .steps = 100, .think_ms = 400, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .orphans = objects_orphans, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "objects-pieces", .summary = "objects, while the rows of their containers are divided and joined again",
        .options = { OBJECT_NODES(6), .gc_ms = 250, .piece_rows = 2 },
        .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 10, .clients = 1, .steps = 100, .think_ms = 300, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .orphans = objects_orphans, .free_workload = s3_workload_free,
    },
    {
        .name = "s3-pieces", .summary = "versions and their marks, while the rows of their container are divided",
        .options = { OBJECT_NODES(6), .gc_ms = 250, .purge_ms = 20000, .piece_rows = 4 },
        .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 3, .clients = 1, .steps = 200, .step = s3_versions_step, .prepare = s3_versions_prepare,
        .verify = s3_versions_verify, .orphans = s3_versions_strays, .free_workload = s3_workload_free,
    },
    {
        .name = "s3-uploads", .summary = "multipart uploads: every pair of calls crosses and is repeated; kills, power cuts, partitions",
        .options = S3_OBJECTS,
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 4, .clients = 1, .steps = 150, .step = s3_uploads_step, .prepare = s3_uploads_prepare,
        .verify = s3_uploads_verify, .orphans = s3_uploads_strays, .free_workload = s3_workload_free,
    },
    {
        .name = "s3-copies", .summary = "objects copied onto others and themselves, overwritten, deleted and collected",
        .options = S3_OBJECTS,
        .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 4, .clients = 1, .steps = 120, .step = s3_copies_step, .prepare = s3_uploads_prepare,
        .verify = s3_uploads_verify, .orphans = s3_uploads_strays, .free_workload = s3_workload_free,
    },
    {
        .name = "s3-copies-calm", .summary = "the same with few faults, so that garbage collection keeps up; containers are divided",
        .options = { OBJECT_NODES(6), .gc_ms = 250, .purge_ms = 20000, .piece_rows = 6 }, .faults = FAULT_KILL | FAULT_BREAK,
        .calm = 6, .keys = 4, .clients = 1, .steps = 120, .think_ms = 500, .step = s3_copies_step, .prepare = s3_uploads_prepare,
        .verify = s3_uploads_verify, .orphans = s3_uploads_strays, .free_workload = s3_workload_free,
    },
    {
        .name = "s3-shares", .summary = "copies that share blobs race with garbage collection; no faults, so every object must be readable",
        .options = { OBJECT_NODES(3), .gc_ms = 250, .purge_ms = 20000 },
        .keys = 7, .clients = 2, .steps = 200, .think_ms = 1500, .step = s3_shares_step, .prepare = s3_uploads_prepare,
        .verify = s3_uploads_verify, .orphans = s3_uploads_strays, .free_workload = s3_workload_free,
    },
    {
        .name = "s3-settings", .summary = "bursts of writes beside changes of their containers' settings; no faults, so nothing may fail",
        .options = { OBJECT_NODES(6), .gc_ms = 1000, .purge_ms = 20000 },
        .keys = 2, .clients = 1, .steps = 60, .step = s3_settings_step, .prepare = s3_uploads_prepare,
        .verify = s3_uploads_verify, .orphans = s3_uploads_strays, .free_workload = s3_workload_free,
    },
    {
        .name = "s3-contended", .summary = "bursts of writes, with and without versions, and slow reads; no faults, so nothing may fail",
        .options = { OBJECT_NODES(6), .gc_ms = 1000, .purge_ms = 20000 },
        .keys = 2, .clients = 1, .steps = 60, .step = s3_slow_reads_step, .prepare = s3_uploads_prepare,
        .verify = s3_uploads_verify, .orphans = s3_uploads_strays, .free_workload = s3_workload_free,
    },
    {
        .name = "s3-bursts", .summary = "bursts of writes to one object, whose garbage is collected at once; slow disks, kills, clocks",
        .options = { OBJECT_NODES(3), .gc_ms = 1, .purge_ms = 20000 }, .faults = FAULT_SLOW_DISK | FAULT_CLOCK | FAULT_KILL,
        .calm = 5, .keys = 1, .clients = 2, .steps = 200, .step = s3_bursts_step, .prepare = s3_uploads_prepare,
        .verify = s3_uploads_verify, .free_workload = s3_workload_free,
    },
    {
        .name = "s3-migration", .summary = "versions follow their container from policy to policy; kills, power cuts, partitions",
        .options = S3_OBJECTS,
        .faults = FAULT_KILL | FAULT_POWER | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .calm = 3, .keys = 4, .clients = 1, .steps = 100, .step = s3_migration_step, .prepare = s3_versions_prepare,
        .verify = s3_migration_verify, .orphans = s3_versions_strays, .free_workload = s3_workload_free,
    },
    {
        .name = "s3-versions", .summary = "versions made, read, marked, listed and deleted while versioning is switched",
        .options = S3_OBJECTS,
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .keys = 2, .clients = 1, .steps = 200, .step = s3_versions_step, .prepare = s3_versions_prepare,
        .verify = s3_versions_verify, .orphans = s3_versions_strays, .free_workload = s3_workload_free,
    },
    {
        .name = "disks", .summary = "virtual disks: writes that meet, snapshots, clones, reverts; kills, power cuts, partitions",
        .options = DISKS(6),
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .calm = 3, .keys = DISKS_MAX, .clients = 2, .steps = 150, .step = disks_step, .prepare = disks_prepare,
        .verify = disks_verify, .orphans = disks_leftovers, .free_workload = disks_free,
    },
    {
        .name = "disks-audit", .summary = "virtual disks whose writers are killed: the segments said to be needed are there, and suffice",
        .options = DISKS(6), .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_PARTITION,
        .calm = 3, .keys = DISKS_MAX, .clients = 2, .steps = 150, .step = disks_step, .prepare = disks_prepare,
        .verify = disks_audit_verify, .orphans = disks_excess, .free_workload = disks_free,
    },
    {
        .name = "disks-handover", .summary = "virtual disks that move from node to node; the old one may not know and go on",
        .options = DISKS(6),
        .faults = FAULT_KILL | FAULT_POWER | FAULT_PARTITION | FAULT_BREAK | FAULT_CLOCK,
        .calm = 3, .keys = DISKS_MAX, .clients = 2, .steps = 150, .step = disks_handover_step, .prepare = disks_prepare,
        .verify = disks_verify, .orphans = disks_leftovers, .free_workload = disks_free,
    },
    {
        .name = "disks-cluster-time", .summary = "virtual disks; one clock is up to years off, or all jump: each disk opens on any node within 10 s",
        .options = DISKS_WITH(6, .cluster_time = true),
        .keys = DISKS_MAX, .clients = 1, .steps = 120, .think_ms = 1000, .step = clocks_disks_step, .prepare = disks_prepare,
        .verify = disks_verify, .orphans = disks_excess, .free_workload = disks_free,
    },
    {
        .name = "disks-migrate", .summary = "as disks, while they change their storage policy and compression", .migrates = true,
        .options = DISKS(6),
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .calm = 3, .keys = DISKS_MAX, .clients = 2, .steps = 150, .step = disks_step, .prepare = disks_prepare,
        .verify = disks_verify, .orphans = disks_leftovers, .free_workload = disks_free,
    },
    {
        .name = "disks-removal", .summary = "as disks-migrate, while two of three storage policies are removed", .migrates = true,
        .options = DISKS_WITH(6, .policies = { "replicated-3", "ec-4-2", "ec-3-2" }),
        .faults = FAULT_KILL | FAULT_POWER | FAULT_BLACKOUT | FAULT_SLOW_DISK | FAULT_PARTITION | FAULT_BREAK,
        .calm = 3, .keys = DISKS_MAX, .clients = 2, .steps = 150, .step = disks_removal_step, .prepare = disks_prepare,
        .verify = disks_removal_verify, .orphans = disks_leftovers, .free_workload = disks_free,
    },
    {
        .name = "disks-together", .summary = "virtual disks whose snapshots are of one moment, while writes go from disk to disk",
        .options = DISKS(6),
        .faults = FAULT_SLOW_DISK,
        .calm = 3, .keys = DISKS_MAX, .clients = 2, .steps = 40, .step = disks_together_step, .prepare = disks_prepare,
        .verify = disks_verify, .orphans = disks_leftovers, .free_workload = disks_free,
    },
    {
        .name = "disks-hang", .summary = "virtual disks on drives that hang; kills, power cuts",
        .options = DISKS(6), .faults = FAULT_HANG | FAULT_POWER | FAULT_KILL,
        .calm = 5, .keys = DISKS_MAX, .clients = 1, .steps = 100, .think_ms = 3000, .step = disks_step, .prepare = disks_prepare,
        .verify = disks_verify, .orphans = disks_leftovers, .free_workload = disks_free,
    },
    {
        .name = "disks-host-away", .summary = "virtual disks written while a machine of several drives is away survive the loss of another, unrepaired",
        .options = { .nodes = 9, .row_replicas = 5, .objects = true, .disks = true, .hosts = true, .disk_bytes = 256 * 1024 * 1024,
                     .journal_segment_bytes = 512 * 1024, .journal_segments = 3, .volume_bytes = 8 * 1024 * 1024, .gc_ms = 250, .purge_ms = 20000 },
        .faults = FAULT_POWER, .script = hosts_write_while_away,
        .keys = DISKS_MAX, .clients = 1, .steps = 100, .think_ms = 400, .step = disks_step, .prepare = disks_prepare,
        .verify = disks_verify, .orphans = disks_leftovers, .free_workload = disks_free,
    },
    {
        .name = "disks-damage", .summary = "virtual disks; failing syncs, lost and rotten sectors on one node, full devices",
        .options = DISKS(6),
        .faults = FAULT_SYNC | FAULT_ROT | FAULT_FULL | FAULT_SLOW_DISK | FAULT_POWER | FAULT_KILL,
        .calm = 3, .keys = DISKS_MAX, .clients = 2, .steps = 150, .step = disks_step, .prepare = disks_prepare,
        .verify = disks_verify, .orphans = disks_leftovers, .free_workload = disks_free,
    },
    {
        .name = "objects-classes", .summary = "objects while drives change their class, and metadata and policies follow; kills, power cuts, partitions",
        .options = { OBJECT_NODES(9), .gc_ms = 250, .moves_ms = 1000, .classes = true },
        .faults = FAULT_RING | FAULT_KILL | FAULT_POWER | FAULT_PARTITION,
        .calm = 2, .keys = 8, .clients = 1, .steps = 100, .think_ms = 1000, .step = objects_step, .prepare = objects_prepare,
        .verify = objects_verify, .orphans = objects_orphans, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "disks-year", .summary = "a year of snapshots, clones and overwrites on drives that are 80% full, then full; kills, power cuts",
        .options = { .nodes = 6, .row_replicas = 5, .objects = true, .disks = true, .aged = true, .disk_bytes = 48 * 1024 * 1024,
                     .journal_segment_bytes = 256 * 1024, .journal_segments = 3, .volume_bytes = 8 * 1024 * 1024, .gc_ms = 250, .purge_ms = 20000 },
        .faults = FAULT_KILL | FAULT_POWER, .script = disks_year_faults,
        .keys = 1, .clients = 1, .steps = 365, .step = disks_year_step, .prepare = disks_year_prepare,
        .verify = disks_year_verify, .orphans = disks_year_excess, .free_workload = disks_year_free,
    },
    {
        .name = "disks-wear", .summary = "one guest writes at any rate: at most 8 bytes are written for each byte, and none once it stops",
        .options = DISKS_WITH(6, .to_scale = true), .script = disks_wear_script, .steps = 1500, .orphans = disks_wear_excess,
    },
    {
        .name = "disks-outage", .summary = "a volume on well-filled drives takes every write while a machine is away, and after its return",
        .options = { .nodes = 9, .row_replicas = 5, .objects = true, .disks = true, .hosts = true, .to_scale = true, .aged = true,
                     .disk_bytes = 48 * 1024 * 1024, .journal_segment_bytes = 256 * 1024, .journal_segments = 3,
                     .volume_bytes = 8 * 1024 * 1024, .gc_ms = 2000, .purge_ms = 20000 },
        .faults = FAULT_POWER, .script = disks_outage_script, .steps = 1,
    },
    {
        .name = "nodes-crash", .summary = "whole nodes with health, rebuild, ok-to-stop and the public address; kills, power cuts",
        .whole_nodes = true, .faults = FAULT_KILL | FAULT_POWER, .steps = 12,
    },
    {
        .name = "nodes", .summary = "the same; also frozen nodes, uneven partitions and wrong clocks",
        .whole_nodes = true, .faults = FAULT_KILL | FAULT_POWER | FAULT_FREEZE | FAULT_PARTITION | FAULT_CLOCK, .steps = 12,
    },
    {
        .name = "neighbours", .summary = "small requests, bulk transfers and jobs share drives and links; a step is 1 MiB of bulk work",
        .options = { .nodes = 3, .row_replicas = 3, .objects = true, .disks = true, .timed = true, .disk_bytes = UINT64_C(64) << 30,
                     .journal_segment_bytes = 512 * 1024, .journal_segments = 3, .volume_bytes = 256 * 1024 * 1024, .gc_ms = 15000 },
        .script = neighbours_run, .keys = NEIGHBOURS_KEYS, .steps = 64, .prepare = objects_prepare,
        .verify = objects_verify, .free_workload = s3_workload_free,
    },
    {
        .name = "rows-repair", .summary = "a replica misses writes, and nodes restart: repair reads only those rows; a step is a row",
        .options = { .nodes = 3, .row_replicas = 3, .disk_bytes = 64 * 1024 * 1024, .journal_segment_bytes = 1024 * 1024,
                     .journal_segments = 3, .volume_bytes = 1024 * 1024, .gc_ms = ROWS_REPAIR_GC_MS },
        .faults = FAULT_KILL | FAULT_POWER, .script = rows_repair_run, .keys = 1, .steps = 300, .verify = rows_verify,
    },
    {   /* The last three: see scenario_of() in cmd/sim.c. */
        .name = "repair-slow", .summary = "a drive is refilled, returns or joins behind a slow link, or is slow itself; a step is 1 MiB of objects",
        .options = { OBJECT_NODES(5), .timed = true, .gc_ms = 1000, .policies = { "replicated-3", "ec-2-2" } },
        .faults = FAULT_BREAK, .script = slow_repair_run, .keys = SLOW_REPAIR_KEYS, .steps = 40, .prepare = objects_prepare,
        .verify = objects_verify, .unwhole = motion_unwhole, .free_workload = s3_workload_free,
    },
    {
        .name = "servers", .summary = "whole nodes with guests and routers: leases, fencing, restarts and failover",
        .servers = site_servers_run, .steps = 9,
    },
    {
        .name = "rooms", .summary = "two rooms and a witness: the loss of each, every cut among them, and a second fault meanwhile",
        .servers = site_rooms_run, .steps = 2,
    },
};
const uint32_t scenarios_count = sizeof scenarios / sizeof scenarios[0];
