/* proxy/target/hazard.c - see hazard.h.
 *
 * The name of a storage class proves nothing: some servers, Ringstack among them, read "GLACIER" at once. */
#include "proxy/target/hazard.h"

#include "proxy/aws/xml.h"
#include "proxy/target/lifecycle.h"
#include "proxy/target/private.h"
#include "proxy/target/state.h"

enum { SAMPLED_OBJECTS = 1000 }; /* Of each folder. The weekly checks of presence cover all objects. */

/* Only a target that stores an object in the class and reads it back shows that the class is harmless. */
WAITS static bool reads_class(struct target_client *client, const char *class, int64_t deadline,
                              struct arena *arena)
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
    struct error ignored;

    if (target_send(client, &put, arena, &answer, &ignored))
        return false;
    bool reads = target_send(client, &call, arena, &answer, &ignored) == 0 &&
                 strcmp(target_answer_header(&answer, header.name), class) == 0;
    call.method = "DELETE";
    (void)target_send(client, &call, arena, &answer, &ignored);
    return reads;
}

WAITS static int check_rules(struct target_client *client, int64_t deadline, struct arena *arena,
                             struct error *err)
{
    const char *prefix = arena_str(arena, slice_str(target_client_record(client)->prefix));
    struct target_answer answer;
    int rc = target_get_setting(client, "lifecycle", deadline, arena, &answer);

    if (prefix == NULL || (rc && answer.status / 100 != 4 && answer.status != 501))
        return error_set(err, -E_UNAVAILABLE, "the bucket's lifecycle rules could not be read");
    if (rc)
        return 0; /* The bucket has no rules, or the key may not see them. */
    if (target_lifecycle_expires_backups(answer.body, prefix, arena))
        return error_set(err, -E_CONFLICT,
                         "a lifecycle rule of the bucket expires current objects, which destroys backups; "
                         "remove that rule");
    const char *class = target_lifecycle_archive_class(answer.body, prefix, arena);
    if (class == NULL || reads_class(client, class, deadline, arena))
        return 0;
    return error_set(err, -E_CONFLICT,
                     "a lifecycle rule of the bucket moves backups to %s, where they cannot be read; remove "
                     "that rule, or choose a class that is read at once, such as GLACIER_IR",
                     class);
}

struct sample {
    struct target_client *client;
    struct arena *arena;
    uint32_t objects;
};

/* -EEXIST ends the folder's sample. */
WAITS static int check_entry(void *ctx, const struct target_entry *entry, struct error *err)
{
    struct sample *sample = ctx;
    const struct target_header range = {"Range", "bytes=0-0"};
    const struct target_call call = {
        .method = "GET", .key = slice_str(entry->key), .headers = &range, .header_count = 1};
    struct target_answer answer;

    if (entry->archive_class == NULL)
        return ++sample->objects < SAMPLED_OBJECTS ? 0 : -EEXIST;
    int rc = target_call(sample->client, &call, sample->arena, &answer, err);
    if (strcmp(answer.code, TARGET_ARCHIVED_CODE) != 0)
        return rc == -E_UNAVAILABLE ? rc : -EEXIST;
    return error_set(err, -E_CONFLICT,
                     "the bucket has backups in the storage class %s, where they cannot be read; have the "
                     "provider bring them back, and copy them to a class that is read at once",
                     entry->archive_class);
}

int target_find_hazard(struct target_client *client, int64_t deadline, struct error *err)
{
    struct arena arena;

    if (target_client_record(client)->bucket[0] == '\0')
        return 0;
    arena_init(&arena, XML_ARENA_BYTES);
    int rc = check_rules(client, deadline, &arena, err);
    for (int i = 0; (rc == 0 || rc == -EEXIST) && target_backup_folders[i]; i++)
        rc = target_list(client, target_backup_folders[i], false, check_entry,
                         &(struct sample){client, &arena, 0}, err);
    arena_done(&arena);
    return rc == -EEXIST ? 0 : rc;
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
