/* A host's processor as Nova's cpu_info, and whether guests can move between two processors. */
#ifndef COMPUTE_SERVER_HYPERVISOR_CPU_INFO_H
#define COMPUTE_SERVER_HYPERVISOR_CPU_INFO_H

#include <jansson.h>

#include "base/text.h"

/* Of this machine. */
void cpu_info_write(struct text *out, uint32_t vcpus, uint32_t address_bits);
json_t *cpu_info_read(void); /* Without topology and address width. NULL: no memory. */

/* For a guest under KVM with the cpu-model 'model', and a target that gives its own guests 'target_model'. */
bool cpu_info_can_migrate(const json_t *from, const char *model, const json_t *to, const char *target_model);

#endif
