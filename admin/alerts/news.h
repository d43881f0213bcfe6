/* admin/alerts/news.h - which changes of health are worth a message. Pure.
 *
 * Compares what the watch has seen with what a recipient was told. No decision depends on the words of a cause. */
#ifndef ADMIN_ALERTS_NEWS_H
#define ADMIN_ALERTS_NEWS_H

#include "admin/alerts/told.h"
#include "admin/alerts/watch.h"

enum {
    ALERT_REPEAT_S = 24 * 3600,
    /* Open alerts of one check. Further subjects are counted, and told as room comes free. */
    ALERT_SUBJECTS_MAX = 100
};

/* Starts as zeros. */
struct news {
    struct finding_list problems; /* The errors first. */
    struct finding_list resolved; /* The problems that have ended, each with the worst level that was told. */
    struct finding_list recovered; /* Those of 'resolved' whose check goes on for other subjects. */
    struct finding_list cleared;   /* One entry for each check that passes again. */
};

/* Adds to 'news' what the recipient must hear now, and replaces 'told' by what it knows after that. -ENOMEM: 'told' stays. */
int news_gather(struct news *news, const struct alert_watch *watch, struct told *told, int64_t wall_s,
                int64_t delay_s);
/* Takes out what is below 'least', and brings 'open' (see struct sent_state) up to date. Returns whether any news is left. */
bool news_filter(struct news *news, enum health_level least, bool open[HEALTH_CHECK_COUNT]);
void news_done(struct news *news);

#endif
