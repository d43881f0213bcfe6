/* identity/retire.c - see retire.h. */
#include "identity/retire.h"

#include <ctype.h>
#include <stdio.h>

#include "control/pages.h"
#include "identity/resource.h"

#define NOTES "deleted-projects/"
#define NOTES_END "deleted-projects0"

enum { NOTES_PAGE = 1000, GENERATED_ID_SIZE = 32 };

static struct slice key_of(char out[CONTROL_KEY_MAX], const char *prefix, const char *id)
{
    snprintf(out, CONTROL_KEY_MAX, "%s%.255s", prefix, id);
    return slice_str(out);
}

void retire_note(struct txn *txn, char key[CONTROL_KEY_MAX], const char *id)
{
    txn_put_foreign(txn, key_of(key, NOTES, id), SLICE("1"));
}

int retire_forget(struct identity *identity, const char *id)
{
    char key[CONTROL_KEY_MAX];
    int rc = control_delete(identity->model.control, key_of(key, NOTES, id), NULL);

    return rc == -ENOENT ? 0 : rc;
}

int retire_noted(struct identity *identity, json_t *ids)
{
    char key[CONTROL_KEY_MAX];
    struct arena arena;
    struct control_pages pages = {identity->model.control, SLICE(NOTES), SLICE(NOTES_END), NOTES_PAGE,
                                  .arena = &arena};
    int rc = 0;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    while (control_next_page(&pages, &rc)) {
        for (uint32_t i = 0; i < pages.count; i++) {
            snprintf(key, sizeof key, "%.*s", SLICE_ARG(pages.entries[i].key));
            json_object_set_new(ids, key + strlen(NOTES), json_true());
        }
    }
    arena_done(&arena);
    return rc;
}

uint64_t retire_generation(const struct identity *identity)
{
    return identity->model.generation;
}

int retire_is_gone(struct identity *identity, const char *id, bool *ret_gone)
{
    char key[CONTROL_KEY_MAX];
    struct control_entry entry;
    struct arena arena;

    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    int rc =
        control_get(identity->model.control, key_of(key, IDENTITY_PREFIX "project/", id), &arena, &entry);
    arena_done(&arena);
    *ret_gone = rc == -ENOENT;
    return rc == -ENOENT ? 0 : rc;
}

bool retire_is_generated_id(struct slice id)
{
    for (size_t i = 0; i < id.size; i++)
        if (!isdigit(id.data[i]) && (id.data[i] < 'a' || id.data[i] > 'f'))
            return false;
    return id.size == GENERATED_ID_SIZE;
}

bool retire_was_deleted(struct identity *identity, struct slice id)
{
    struct identity_project project;

    return identity_project(identity, id, &project) != 0 && retire_is_generated_id(id);
}

bool retire_names_nobody(struct identity *identity, const char *id)
{
    struct slice text = slice_str(id);

    /* The ID of a user from elsewhere may be longer than a generated one. */
    return text.size >= GENERATED_ID_SIZE && strspn(id, "0123456789abcdef") == text.size &&
           !model_project(&identity->model, id) && !model_user(&identity->model, id);
}

static int disable(void *arg, struct txn *txn, ProtobufCMessage *record)
{
    (void)arg;
    (void)txn;
    ((Rs__IdentityProject *)record)->enabled = false;
    return 0;
}

int retire_begin(struct identity *identity, const char *id, struct error *err)
{
    char key[CONTROL_KEY_MAX];
    struct arena arena;
    int rc = mirror_refresh(&identity->model, key_of(key, IDENTITY_PREFIX "project/", id));

    if (rc != 0)
        return error_set(err, rc, "cannot read the project: %s", error_text(rc));
    const Rs__IdentityProject *project = model_project(&identity->model, id);
    if (!project)
        return 0;
    if (strcmp(project->name, "admin") == 0 && strcmp(project->domain_id, DOMAIN_DEFAULT) == 0)
        return error_set(err, -E_CONFLICT, "the admin logs in to this project; it cannot be removed");
    if (option_is(&project->base, "immutable"))
        return error_set(err, -E_CONFLICT, "the project is immutable");
    if (project_has_children(identity, id))
        return error_set(err, -E_CONFLICT, "the project has projects beneath it; remove those first");
    if (!project->enabled)
        return 0;
    arena_init(&arena, ARENA_LIMIT_DEFAULT);
    rc = api_edit(identity, &arena, MODEL_PROJECT, id, disable, NULL);
    arena_done(&arena);
    return rc != 0 ? error_set(err, rc, "cannot disable the project: %s", error_text(rc)) : 0;
}

int retire_finish(struct identity *identity, const char *id, struct error *err)
{
    int rc = remove_project(identity, id);

    return rc != 0 && rc != -ENOENT ? error_set(err, rc, "cannot delete the project: %s", error_text(rc)) : 0;
}
