/* `cluster roll` does not survive the reboot of its own machine. It leaves a note in the data directory, by which the
 * node ends the roll's drain and maintenance at its next start. The note is locked while the roll lives. */
#ifndef CMD_NODE_CLOUD_ROLL_H
#define CMD_NODE_CLOUD_ROLL_H

#include "base/env.h"

struct cloud;

/* 'turn' is the roll_turn of GET /rebuild. 'host' is the one to reopen, or NULL. Returns the descriptor that holds the lock. */
int roll_note_write(const char *data, uint64_t turn, const char *host, struct error *err);
void roll_note_remove(const char *data);

void cloud_roll_start(struct cloud *cloud); /* Once the node is ready. */
WAITS void cloud_roll_stop(void);

#endif
