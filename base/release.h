/* base/release.h - releases as numbers, and which of them may work together. */
#ifndef BASE_RELEASE_H
#define BASE_RELEASE_H

#include <stdint.h>

#include "base/error.h"

/* 100 times a release's major number, plus its minor number. */
enum release_number {
    RELEASE_0_5 = 5,
    RELEASE_0_6 = 6,
    RELEASE_PREVIOUS = RELEASE_0_5, /* The only other release that this one talks to. */
    RELEASE_OWN = RELEASE_0_6
};

enum { RELEASE_MINORS = 100 };
#define RELEASE_FORMAT "%u.%u"
#define RELEASE_ARGS(release) (unsigned)(release) / RELEASE_MINORS, (unsigned)(release) % RELEASE_MINORS

/* Of a text such as "0.6.0". 0: the text is no version. */
uint32_t release_parse(const char *version);
/* The oldest release that a cluster of this stored version admits. */
uint32_t release_oldest(uint32_t cluster_version);
/* May a node of 'release' be in a cluster of this stored version? -E_CONFLICT: the node is too old.
 * The error names both releases and the upgrade step. 'who' is its first word or words. */
int release_admit(uint32_t cluster_version, uint32_t release, const char *who, struct error *err);

#endif
