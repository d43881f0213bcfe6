/* Compares the processor of a joining machine with those of the cluster's compute hosts. */
#ifndef ADMIN_API_JOIN_CPU_H
#define ADMIN_API_JOIN_CPU_H

#include <jansson.h>

struct cloud;

/* 'compute' is that member of the request. Describes a host with which live migration would fail; NULL: none. */
json_t *join_find_unlike_cpu(struct cloud *cloud, const json_t *compute, const char *inherited_model);

#endif
