/* proxy/backup/target/private.h - what the files of proxy/backup/target share. */
#ifndef PROXY_BACKUP_TARGET_PRIVATE_H
#define PROXY_BACKUP_TARGET_PRIVATE_H

#include "proxy/backup/target/link.h"
#include "proxy/backup/target/versions.h"

#define TARGET_PROBE_KEY "probe"
#define TARGET_ARCHIVED_CODE "InvalidObjectState"
#define TARGET_UNSIGNED_PAYLOAD "UNSIGNED-PAYLOAD"

enum { TARGET_ARENA_BYTES = 4 * 1024 * 1024, LIST_PAGES_MAX = 1000 * 1000, TARGET_VERSIONS_CACHED = 32 };

/* usage.c */
struct target_link *target_link_of(struct targets *targets, const char *name); /* On the control loop. */
void target_link_count(struct target_link *link, const struct target_traffic *traffic);
WAITS void target_usage_run(void *targets); /* A task that stores the counts. */
uint64_t target_verify_rate(const struct targets *targets,
                            const char *name); /* That keeps up with the period. */

/* target.c. Any loop. */
uint64_t target_revision(const struct targets *targets, const char *name); /* 0: there is no such target. */
/* As target_read(). The link lives as long as the registry. */
WAITS int target_fetch(struct targets *targets, const char *name, struct arena *arena,
                       struct target_settings *ret_settings, uint64_t *ret_revision,
                       struct target_link **ret_link, struct error *err);

/* lifecycle.c: a subresource of the bucket, such as "versioning". */
WAITS int target_get_setting(struct target_client *client, const char *name, int64_t deadline,
                             struct arena *arena, struct target_answer *ret_answer);

/* client.c */
struct target_link *target_client_link(const struct target_client *client);
uint64_t target_client_as_of(const struct target_client *client); /* 0: it reads the present. */
/* As target_call(), but always in the present. */
WAITS int target_send(struct target_client *client, const struct target_call *call, struct arena *arena,
                      struct target_answer *ret_answer, struct error *err);

/* payload.c */
enum { TARGET_LARGE_BODY_BYTES = 1024 * 1024 };
struct target_payload {
    char sha256[65]; /* As it is signed. */
    char md5[25];    /* "": no Content-MD5. */
};
void target_hash_payload(struct slice body, bool md5_only, struct target_payload *ret_payload);
/* The same on a worker. On a busy link, large bodies wait for each other and are hashed together. */
WAITS int target_hash_on_worker(struct env *env, struct target_link *link, struct slice body, bool md5_only,
                                struct target_payload *ret_payload);

/* request.c: a call as libcurl takes it. */
struct target_request {
    const char *url;
    const char **lines;
    uint32_t line_count;
};
int target_request_make(const struct target_settings *settings, const struct target_call *call,
                        const struct target_payload *payload, int64_t now_s, struct arena *arena,
                        struct target_request *ret_request, struct error *err);

/* answer.c */
int target_answer_parse_head(struct slice head, struct arena *arena,
                             struct target_answer *answer); /* -ENOMEM */
/* The result of target_call() for a whole answer; sets its code. -E_UNAVAILABLE is worth a retry. */
int target_answer_judge(const char *name, const struct target_call *call, struct arena *arena,
                        struct target_answer *answer, struct error *err);
bool target_answer_throttles(const struct target_answer *answer);
/* In seconds, up to TARGET_RETRY_AFTER_MAX_S; 0: the answer has none. 'now_s' stands in for a missing Date. */
int64_t target_answer_retry_after(const struct target_answer *answer, int64_t now_s);
/* The class as printable text if its objects may have to be brought back before they can be read; otherwise NULL. */
const char *target_archive_class(struct slice class, struct arena *arena);

/* objects.c: one page of ListObjectsV2. Keys lose 'prefix'. -E_SYNTAX, -ENOMEM. */
struct target_page {
    struct target_entry *entries;
    uint32_t count;
    struct slice token; /* Empty: this is the last page. */
};
int target_page_parse(struct slice xml, const char *prefix, struct arena *arena,
                      struct target_page *ret_page);
WAITS int target_list_page(struct target_client *client, const char *prefix, bool delimited,
                           struct slice token, int64_t deadline, struct arena *arena,
                           struct target_page *ret_page, struct error *err);

/* versions.c: the folders below a prefix that hold backups. Whatever else is there may be somebody else's. */
extern const char *const target_backup_folders[];
int target_folder_of(struct slice key); /* Its index; -1: the key is in none. */
/* One page of ListObjectVersions, by key. Keys lose 'prefix'. -E_SYNTAX, -ENOMEM. */
struct target_version_page {
    struct target_listed_version {
        struct slice key;
        uint32_t position; /* In the answer. */
        struct target_version version;
    } * entries;
    uint32_t count;
    struct slice next_key, next_id; /* An empty key: this is the last page. */
};
int target_versions_parse(struct slice xml, const char *prefix, struct arena *arena,
                          struct target_version_page *ret_page);
/* Of versions with the same time, the newer one has to be added first. */
void target_history_add(struct target_history *history, const struct target_version *version,
                        uint64_t time_us);
/* target_list() and a reading target_call(), as of the client's time. 'cache' has TARGET_VERSIONS_CACHED entries. */
typedef WAITS int target_visit(void *ctx, const struct target_entry *entry, struct error *err);
WAITS int target_list_past(struct target_client *client, const char *prefix, bool delimited,
                           target_visit *visit, void *ctx, struct error *err);
struct target_found_version {
    char key[TARGET_KEY_MAX + 1], id[TARGET_VERSION_ID_MAX + 1];
};
WAITS int target_call_past(struct target_client *client, struct target_found_version *cache,
                           const struct target_call *call, struct arena *arena,
                           struct target_answer *ret_answer, struct error *err);

#endif
