/* cluster/release.h - which release a node runs. */
#ifndef CLUSTER_RELEASE_H
#define CLUSTER_RELEASE_H

struct release {
    const char *version;
    const char *commit; /* Abbreviated; "unknown" for a build outside of a Git checkout. */
};

struct release release_own(void);

#endif
