/* cmd/doctor/doctor.h - what the checks of `ringstack doctor` share. */
#ifndef CMD_DOCTOR_DOCTOR_H
#define CMD_DOCTOR_DOCTOR_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

/* A warning costs speed or one feature. An error keeps the cloud, or all its servers, from running. */
enum doctor_status { DOCTOR_OK, DOCTOR_WARNING, DOCTOR_ERROR, DOCTOR_STATUSES };

struct doctor {
    const char *data, *listen;
    uint64_t port_base;
    bool compute;
    const char *check; /* The name of the check that is running. */
    json_t *findings;
    unsigned counts[DOCTOR_STATUSES];
};

/* 'fix' is NULL exactly when 'status' is DOCTOR_OK. */
void doctor_report(struct doctor *doctor, enum doctor_status status, const char *fix, const char *format, ...)
    PRINTF_LIKE(4, 5);

void doctor_check_firmware(struct doctor *doctor);
void doctor_check_pci(struct doctor *doctor);
/* Moves the process into a scratch network namespace for good, so it must be the last check. */
void doctor_check_kernel(struct doctor *doctor);

#endif
