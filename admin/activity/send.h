/* admin/activity/send.h - the ways by which entries leave the cloud. 'entries' is an array, and is not empty. */
#ifndef ADMIN_ACTIVITY_SEND_H
#define ADMIN_ACTIVITY_SEND_H

#include "admin/call.h"
#include "base/env.h"

#define ACTIVITY_ARCHIVE_CONTEXT "activity" /* Of recovery_seal(). */

/* syslog.c */
struct syslog_address {
    bool tls;
    char host[256], address[272];
};
bool syslog_parse(const char *url, struct syslog_address *ret);
/* -E_SYNTAX: the file lacks a certificate or its key. */
WAITS int syslog_check_cert(struct env *env, const char *path, struct error *err);
/* 'settings' is the record of activity_receivers(). Its "ca" is kept as a file in 'directory'. */
WAITS int syslog_send(struct env *env, const json_t *settings, const char *directory, const json_t *entries,
                      struct error *err);

/* archive.c: one object at the target for each call. */
WAITS int activity_archive(struct cloud *cloud, const char *target, const json_t *entries, struct error *err);
/* Deletes the objects whose keep-until date has passed. */
WAITS int activity_archive_prune(struct cloud *cloud, const char *target, struct error *err);

#endif
