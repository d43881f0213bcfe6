/* base/release.c - see release.h. */
#include "base/release.h"

#include "base/text.h"

uint32_t release_parse(const char *version)
{
    struct slice rest = slice_str(version);
    uint64_t major, minor;

    if (!slice_u64(slice_cut(&rest, '.'), &major) || !slice_u64(slice_cut(&rest, '.'), &minor))
        return 0;
    return (uint32_t)(major * RELEASE_MINORS + minor);
}

uint32_t release_oldest(uint32_t cluster_version)
{
    return cluster_version > RELEASE_PREVIOUS ? cluster_version : RELEASE_PREVIOUS;
}

int release_admit(uint32_t cluster_version, uint32_t release, const char *who, struct error *err)
{
    if (release >= release_oldest(cluster_version))
        return 0;
    const char *or_earlier = release < RELEASE_PREVIOUS ? " or earlier" : "";

    if (release < RELEASE_PREVIOUS)
        release = RELEASE_PREVIOUS - 1; /* A hello does not tell those releases apart. */
    if (cluster_version >= RELEASE_OWN)
        return error_set(err, -E_CONFLICT,
                         "%s runs release " RELEASE_FORMAT "%s, but the cluster has reached " RELEASE_FORMAT
                         "; install " RELEASE_FORMAT " there",
                         who, RELEASE_ARGS(release), or_earlier, RELEASE_ARGS(cluster_version),
                         RELEASE_ARGS(cluster_version));
    return error_set(err, -E_CONFLICT,
                     "%s runs release " RELEASE_FORMAT "%s, which cannot work beside " RELEASE_FORMAT
                     "; stop all machines, upgrade them and start them, or upgrade through " RELEASE_FORMAT,
                     who, RELEASE_ARGS(release), or_earlier, RELEASE_ARGS(RELEASE_OWN),
                     RELEASE_ARGS(RELEASE_PREVIOUS));
}
