/* cmd/node/cloud_fallback.h - keeps a node running when a reload brings settings that cannot be applied.
 *
 * A node with data ends before its successor starts, and only that start shows whether a port is free or a peer
 * answers. So the successor is given the text of the configuration that worked, and starts once more with that text
 * if the file's fails. The files that the settings name have no such copy, and are checked before the node ends. */
#ifndef CMD_NODE_CLOUD_FALLBACK_H
#define CMD_NODE_CLOUD_FALLBACK_H

#include "base/config.h"
#include "cluster/cloud.h"

/* 'https': the running process serves HTTPS. Blocks. */
int fallback_check_files(const struct cloud_plan *plan, bool https, struct error *err);

/* Loads the file, or the previous configuration if the file's has just failed. Before there are threads. */
int fallback_load_config(const char *file, struct config **ret, struct error *err);
/* Is this the start of a reload that has changed the configuration? */
bool fallback_is_possible(void);
/* Makes the next program in this process use the previous configuration. */
void fallback_choose(const char *why);
/* Just before the next program starts. */
void fallback_hand_on(void);
/* Ends the start. Returns why this process runs with the previous configuration, or NULL. */
const char *fallback_settle(void);

#endif
