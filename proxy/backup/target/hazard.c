/* proxy/backup/target/hazard.c - see hazard.h.
 *
 * The name of a storage class proves nothing: some servers, Ringstack among them, read "GLACIER" at once. */
#include "proxy/backup/target/hazard.h"

#include "proxy/aws/xml.h"
#include "proxy/backup/target/lifecycle.h"
#include "proxy/backup/target/private.h"
#include "proxy/backup/target/state.h"

/* Only a target that stores an object in the class and reads it back shows that the class is harmless. */
WAITS static int try_class(struct target_client *client, const char *class, int64_t deadline,
                           struct arena *arena, struct error *err)
{
    const struct target_header header = {"x-amz-storage-class", class};
    const struct slice key = SLICE(TARGET_PROBE_KEY "-class");
    const struct target_call put = {.method = "PUT",
                                    .key = key,
                                    .headers = &header,
                                    .header_count = 1,
                                    .body = SLICE("ringstack\n"),
                                    .deadline = deadline};
    struct target_call call = {.method = "GET", .key = key, .deadline = deadline};
    struct target_answer answer;
    int rc = target_send(client, &put, arena, &answer, err);

    if (rc == 0) {
        rc = target_send(client, &call, arena, &answer, err);
        call.method = "DELETE";
        (void)target_send(client, &call, arena, &(struct target_answer){0}, &(struct error){0});
    }
    if (rc == -E_UNAVAILABLE || answer.status == 0)
        return rc;
    if (rc == 0 && strcmp(target_answer_header(&answer, header.name), class) == 0)
        return 0;
    return error_set(err, -E_CONFLICT,
                     "a lifecycle rule of the bucket moves backups to %s, where they cannot be read; remove "
                     "that rule, or choose a class that is read at once, such as GLACIER_IR",
                     class);
}

WAITS static int check_rules(struct target_client *client, int64_t deadline, struct arena *arena,
                             struct error *err)
{
    const char *prefix = arena_str(arena, slice_str(target_client_record(client)->prefix));
    struct target_answer answer;
    int rc = target_get_setting(client, "lifecycle", deadline, arena, &answer);

    if (prefix == NULL || (rc == -E_UNAVAILABLE && answer.status != 404) || answer.status == 0)
        return error_set(err, -E_UNAVAILABLE, "the bucket's lifecycle rules could not be read");
    if (rc)
        return 0; /* The bucket has no rules, or the key may not see them. */
    if (target_lifecycle_expires_backups(answer.body, prefix, arena))
        return error_set(err, -E_CONFLICT,
                         "a lifecycle rule of the bucket expires current objects, which destroys backups; "
                         "remove that rule");
    const char *class = target_lifecycle_archive_class(answer.body, prefix, arena);
    return class ? try_class(client, class, deadline, arena, err) : 0;
}

/* The first page of a listing is the sample. The weekly checks of presence cover all objects. */
WAITS static int check_folder(struct target_client *client, const char *folder, int64_t deadline,
                              struct arena *arena, struct error *err)
{
    const struct target_header range = {"Range", "bytes=0-0"};
    struct target_page page = {0};
    struct target_answer answer;
    uint32_t at = 0;
    int rc = target_list_page(client, folder, false, SLICE_NONE, deadline, arena, &page, err);

    while (at < page.count && page.entries[at].archive_class == NULL)
        at++;
    if (rc || at == page.count)
        return rc;
    const struct target_call call = {.method = "GET",
                                     .key = slice_str(page.entries[at].key),
                                     .headers = &range,
                                     .header_count = 1,
                                     .deadline = deadline};
    rc = target_send(client, &call, arena, &answer, err);
    if (strcmp(answer.code, TARGET_ARCHIVED_CODE) != 0)
        return rc == -ENOENT ? 0 : rc;
    return error_set(err, -E_CONFLICT,
                     "the bucket has backups in the storage class %s, where they cannot be read; have the "
                     "provider bring them back, and copy them to a class that is read at once",
                     page.entries[at].archive_class);
}

int target_find_hazard(struct target_client *client, int64_t deadline, struct error *err)
{
    struct arena arena;

    if (target_client_record(client)->bucket[0] == '\0')
        return 0;
    arena_init(&arena, XML_ARENA_BYTES);
    int rc = check_rules(client, deadline, &arena, err);
    for (int i = 0; rc == 0 && target_backup_folders[i]; i++) {
        arena_reset(&arena);
        rc = check_folder(client, target_backup_folders[i], deadline, &arena, err);
    }
    arena_done(&arena);
    return rc;
}

static bool set_hazard(Rs__TargetState *state, const void *text)
{
    bool changed = strcmp(state->hazard, text) != 0;

    state->hazard = (char *)text;
    return changed;
}

int target_record_hazard(struct targets *targets, const char *name, int rc, const struct error *found)
{
    if (rc && rc != -E_CONFLICT)
        return 0;
    return target_state_change(targets, name, set_hazard, rc ? found->text : "");
}
