/* cmd/cluster/node_conf.h - changes lines of a node's configuration. Everything else stays as the operator wrote it. */
#ifndef CMD_CLUSTER_NODE_CONF_H
#define CMD_CLUSTER_NODE_CONF_H

#include "base/error.h"
#include "base/text.h"

#define NODE_CONF_DEFAULT "/etc/ringstack/node.conf"

bool node_conf_has_key(const char *line, const char *key);
/* Replaces the file at once by what edit() adds to the text for each line. A line comes with its end. */
int node_conf_rewrite(const char *path, void (*edit)(void *ctx, const char *line, struct text *text),
                      void *ctx, struct error *err);

#endif
