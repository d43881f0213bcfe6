/* tools/sim/disks_replace.h - the operator replaces a dead drive that a virtual disk waits for. */
#ifndef SIM_DISKS_REPLACE_H
#define SIM_DISKS_REPLACE_H

#include "tools/sim/scenario.h"

struct head;

/* Remembers where the journals on this life's drive end, since the drive may never open again. */
void disks_note_journal_ends(const struct life *life);
/* Whether the drives bear the head out: 'dead' has held the batch that was shown, and no other journal has it. */
bool disks_wait_is_justified(const struct cluster *cluster, const struct disk_id *id, const struct head *head,
                             uint32_t dead);

/* Call after healing. Does nothing unless a drive has stayed dead, the last refusal advises replacing it, and a
 * disk's wait for it is justified. */
WAITS void disks_replace_awaited_drive(struct run *run, struct life *life);

#endif
