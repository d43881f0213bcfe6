/* storage/device/mutant.h - deliberately broken variants, to test the simulator itself.
 *
 * Built only with -DRINGSTACK_MUTANTS; otherwise every mutant() is constant
 * false and the compiler drops the code. `make sim-mutants` expects each to be
 * found. */
#ifndef STORAGE_MUTANT_H
#define STORAGE_MUTANT_H

#include <stdbool.h>

enum mutant {
    MUTANT_NONE,
    MUTANT_SKIP_WRITE_BACK,        /* A read answers without repairing the quorum. */
    MUTANT_ACK_BEFORE_SYNC,        /* A replica answers before its journal is durable. */
    MUTANT_RETRY_AFTER_TIMEOUT,    /* A write takes another ballot after silence. */
    MUTANT_PURGE_EARLY,            /* Tombstones go while a replica may lack them. */
    MUTANT_READ_ONE,               /* A read trusts one replica. */
    MUTANT_JOINT_WRITE_OLD,        /* While a partition moves, writes need a majority of the old replicas only. */
    MUTANT_JOINT_READ_OLD,         /* The same of reads. */
    MUTANT_COPY_UNDATED,           /* Who takes rows over reads them without an epoch: older writes go on. */
    MUTANT_COPY_FROM_ONE,          /* ... or from any one of those that hold them. */
    MUTANT_NEW_REPLICAS_VOTE,      /* Replicas that a ring gains count as old members, though they are empty. */
    MUTANT_OLDER_ACKED,            /* A write under an older ballot than the row's is answered as done, and dropped. */
    MUTANT_NAMES_UNSYNCED,         /* Directories are never synced, so that a power cut takes new files away. */
    MUTANT_ORPHAN_EARLY,           /* Blobs that no row names go while their writer lives. */
    MUTANT_ARCHIVE_BLIND,          /* A version is archived though it was deleted meanwhile. */
    MUTANT_COMPLETE_AGAIN,         /* A decided completion is carried out over another object than was judged. */
    MUTANT_GROUP_EARLY,            /* Parts go with their upload's row though an object has them. */
    MUTANT_MIGRATE_CURRENT_ONLY,   /* Noncurrent versions stay in the policy that their container had. */
    MUTANT_REPAIR_TIMID,           /* A replica never gets a row that its promises or a floor keep out. */
    MUTANT_DISK_UNFENCED,          /* A virtual disk's new writer leaves the journals to the old one, too. */
    MUTANT_DISK_ACK_EARLY,         /* A write is acknowledged though a journal did not take it. */
    MUTANT_DISK_RELEASE_EARLY,     /* Segments go though a snapshot needs them. */
    MUTANT_DISK_HOLD_LATE,         /* Disks of a group's snapshots go on before all are held. */
    MUTANT_DISK_MOVE_BLIND,        /* A block is moved though it was written meanwhile. */
    MUTANT_DISK_TRIM_EARLY,        /* Journals forget what is not in segments yet. */
    MUTANT_DISK_FREE_EARLY,        /* Segments go before the checkpoint that does without them counts. */
    MUTANT_DISK_PAGE_LOST,         /* A page of the segment table is dropped, and what it said is not repeated. */
    MUTANT_DISK_LOCK_SKIPPED,      /* Writes of parts of a block don't wait for each other. */
    MUTANT_MEND_DROP_EARLY,        /* A fragment is dropped after one push, or one look, without a proof and whatever ring others know. */
    MUTANT_ORPHAN_PARTIAL,         /* A blob is garbage when none of the replicas that answer names it. */
    MUTANT_HASH_UNDATED,           /* Replicas are compared by their values, without ballots. */
    MUTANT_PIECE_BLIND,            /* Who does not know that a shard was divided is served where its rows were. */
    MUTANT_PIECE_OPEN_EARLY,       /* Rows that move to another piece are used there before all are copied. */
    MUTANT_PIECE_LOG_IGNORED,      /* What was written while its range was copied stays behind. */
    MUTANT_PIECE_PURGED,           /* Tombstones are purged while their range is copied. */
    MUTANT_DEGRADED_THIN,          /* A degraded write is acknowledged though one more lost drive would lose it. */
    MUTANT_SURVEY_TRUSTS_RING,     /* Blobs with fragments missing are said to tolerate what their ring does. */
    MUTANT_LAYOUT_DRIVES_ONLY,     /* While all drives are up, any of them may stand in for a slow one. */
    MUTANT_OUTAGE_ONE_DRIVE,       /* While a host is away, a write survives one more drive, but not another host. */
    MUTANT_MINORITY_GIVES_UP,      /* A blob that lost most copies while it was written is refused, though others can be made. */
    MUTANT_BACKLOG_FORGETS,        /* Repair forgets a blob whose missing fragments are all on drives that are away. */
    MUTANT_OUTCOME_NO_LINEAGE,     /* A write counts as lost although another writer built on it. */
    MUTANT_SHARE_UNCHECKED,        /* A copy does not check that its source still has the blobs. */
    MUTANT_SHARE_COLLECTED,        /* The blobs of a replaced object are collected though a copy shares them. */
    MUTANT_SHARE_ORPHANED,         /* ... or are taken for orphans. */
    MUTANT_SHARE_OWNER_IGNORED,    /* The blobs go with their last copy though the source still has them. */
    MUTANT_SHARE_SWEEP_EARLY,      /* A holder is removed while its copy is still being made. */
    MUTANT_HEIRS_IN_ROOT,          /* Versions are looked for in a container's first shard only. */
    MUTANT_DISK_NEEDS_NAMED,       /* A virtual disk is taken to need every segment that its rows name. */
    MUTANT_DAMAGED_ROW_VOTES,      /* A replica takes a damaged row for one that was never written. */
    MUTANT_RESTORE_FROM_ONE,       /* A damaged row is restored from the first other replica that answers. */
    MUTANT_READ_UNPINNED,          /* A long read does not pin its blobs. */
    MUTANT_GC_FIXED_PACE,          /* Garbage is collected at 128 entries a second, however much there is. */
    MUTANT_EXPIRE_BLIND,           /* Rows expire in bulk though they were written again. */
    MUTANT_BALLOT_FENCED,          /* A replica refuses ballots that are ahead of its clock. */
    MUTANT_FUTURE_WINS,            /* What a failed write left on a minority, ahead of the clocks, is written back. */
    MUTANT_OWN_CLOCK,              /* A node believes its machine's clock. */
    MUTANT_DISK_PINNED_STAYS,      /* The cleaner leaves disks with snapshots alone. */
    MUTANT_DISK_MOVES_UNPAID,      /* A disk is defragmented however little its clients have written. */
    MUTANT_DISK_FULL_HANGS,        /* A write waits for space for ever. */
    MUTANT_STOP_RINGS_UNCHECKED,   /* ok-to-stop does not count the replicas that would be left. */
    MUTANT_HEALTH_MILD,            /* Health reports errors as warnings. */
    MUTANT_PROBE_STICKS,           /* A probe that has failed counts as failing for ever. */
    MUTANT_REBUILD_EARLY,          /* A drive is marked out as soon as it is down. */
    MUTANT_REBUILD_IN_MAINTENANCE, /* Drives of a node in maintenance are marked out. */
    MUTANT_REBUILD_WIDE,           /* Drives are marked out however many are down. */
    MUTANT_VOTE_UNBOUND,           /* A node votes for a second holder of the public address. */
    MUTANT_REPAIR_ONE_STEP,        /* Repair sends every fragment at once, under one deadline. */
    MUTANT_REPAIR_RESTARTS,        /* An interrupted transfer begins again at the first chunk. */
    MUTANT_REPAIR_UNCLAIMED,       /* Several drives may send the same fragment at once. */
    MUTANT_DISK_SCAN_HOLDS,        /* The cleaner overlooks snapshots that are being made. */
    MUTANT_DISK_SCAN_CLONES,       /* The cleaner overlooks the clones of a deleted snapshot. */
    MUTANT_DISK_DISCARD_STUCK,     /* On full drives, a discard stays behind a write that the journals refuse. */
    MUTANT_CUT_UNASKED,            /* A writer does not ask whether an armed cut has been taken. */
    MUTANT_SHELVE_UNCHOSEN,        /* A replica leaves a deletion out of listings as soon as it has accepted it. */
    MUTANT_SHELVE_NEVER,           /* Listings pass over every tombstone and delete marker. */
    MUTANT_STALE_RESENT,           /* A write that only a lagging replica took is sent again under the new settings. */
    MUTANT_MOVED_IS_LOST,          /* A write that was moved with its range and then replaced counts as lost. */
    MUTANT_COUNT_
};

#ifdef RINGSTACK_MUTANTS
extern enum mutant mutant_now;
static inline bool mutant(enum mutant which) { return mutant_now == which; }
#else
static inline bool mutant(enum mutant which)
{
    (void)which;
    return false;
}
#endif

#endif
