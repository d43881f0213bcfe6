/* cluster/cluster_survey.h - what the stored data tolerates, gathered from the surveys of all drives
 * (storage/repair/survey.h). On the control loop, except where a loop is passed. */
#ifndef CLUSTER_CLUSTER_SURVEY_H
#define CLUSTER_CLUSTER_SURVEY_H

#include "base/rpc.h"
#include "storage/repair/survey.h"

struct cloud;
struct device;

enum { SURVEY_WHY_MAX = 160, SURVEY_CAUSE_MAX = 320 };

struct cluster_survey {
    struct survey found;
    char incomplete[SURVEY_WHY_MAX]; /* Why there may be worse; "": every drive in service has reported. */
};

/* What health and status show between two refreshes. */
struct survey_cache {
    uint64_t topology;
    int64_t changed_at;
    struct cluster_survey last;
    int64_t last_since,
        last_at; /* 'last' is of the change at this time, and was taken then; 0: there is none. */
};

/* Asks every storage node that is up for a survey that began after 'since', by env_now(). Those that have none begin one. */
WAITS void cluster_survey_take(struct cloud *cloud, int64_t since, struct cluster_survey *ret);

uint32_t cluster_drives_up_on(const struct cloud *cloud, uint32_t node);
/* When this process noticed the last start, stop or return of a storage node or drive. */
int64_t cluster_survey_changed_at(const struct cloud *cloud);

/* Renews what the next function tells. Just after a change it waits a few seconds for the drives. */
WAITS void cluster_survey_refresh(struct cloud *cloud);

struct stored_tolerance {
    struct ring_tolerance ring;  /* Of the rings, with the drives as they are. */
    uint32_t most[RING_DOMAINS]; /* The same, lowered to the worst data found. */
    bool unreadable;             /* Some data has too few fragments in service. */
    bool verified;               /* Nothing worse is stored. */
    const char *unverified;      /* Why the last refresh could not tell; NULL: it could, or there was none. */
};
struct stored_tolerance cluster_survey_tolerance(const struct cloud *cloud, const struct policy *policy);

/* For health: fills 'cause' if the policy's data tolerates less than its rings do, or could not be verified. */
bool cluster_survey_warns(const struct cloud *cloud, const struct policy *policy,
                          char cause[SURVEY_CAUSE_MAX]);

/* --- A storage node's side: cluster_survey_local.c. --- */

/* For mend_options.survey_journals; 'loop' is a struct cloud_loop. */
WAITS int cluster_survey_journals(void *loop, const struct device *device, struct survey *survey);
/* If the request's payload asks for this node's survey, makes that the reply's. */
WAITS int cluster_survey_answer(struct cloud *cloud, const struct rpc_message *request,
                                struct rpc_message *reply);
int cluster_survey_pack(struct rpc_message *message, const ProtobufCMessage *record);
/* NULL: the payload is malformed, or there is no memory. */
void *cluster_survey_unpack(const struct rpc_message *message, const ProtobufCMessageDescriptor *type,
                            struct arena *arena);
uint32_t cluster_drives_in_service(const struct cloud *cloud);

#endif
