/* The requests of an import. The files stay with the client, which sends the pieces that an answer asks for. */
#include "base/base64.h"
#include "compute/import/machine_import.h"
#include "compute/import/private.h"
#include "proxy/rest/body_limit.h"

enum { PIECES_MAX = 4 * OVA_MEMBERS_MAX };

struct client_file {
    struct machine_import *import;
    size_t index;
    const json_t *pieces;
    size_t next; /* Pieces are mostly read in their order. */
};

static void ask_for_piece(const struct client_file *file, uint64_t offset, size_t size)
{
    struct machine_import *m = file->import;
    json_t *range = json_pack("{s:I, s:I, s:I}", "file", (json_int_t)file->index, "offset",
                              (json_int_t)offset, "size", (json_int_t)size);

    if (!m->answer)
        m->answer =
            import_keep(m, json_pack("{s:s, s:O, s:[]}", "status", "reading", "read", range, "reads"));
    if (json_array_append_new(json_object_get(m->answer, "reads"), range))
        rest_no_memory(m->call);
}

/* Reading is deterministic, so the next request asks for exactly the same ranges, and more. */
static int read_piece(void *ctx, uint64_t offset, uint8_t *out, size_t size, struct error *err)
{
    struct client_file *file = ctx;
    size_t count = json_array_size(file->pieces), decoded;

    for (size_t i = 0; i < count; i++) {
        const json_t *piece = json_array_get(file->pieces, file->next++ % count);

        if ((uint64_t)json_number_of(piece, "offset") != offset ||
            (uint64_t)json_number_of(piece, "size") != size)
            continue;
        if (base64_decode(out, size, slice_str(json_text_of(piece, "data")), &decoded) || decoded != size)
            return error_set(err, -EINVAL, "The data of a piece is not base64 of its size.");
        return 0;
    }
    ask_for_piece(file, offset, size);
    return error_set(err, -EAGAIN, "A piece is missing.");
}

WAITS static int read_files(struct machine_import *m)
{
    const json_t *files = json_object_get(m->call->body, "files");
    size_t count = json_array_size(files);

    if (count == 0 || count > BUNDLE_FILES_MAX)
        return vm_fail(m->vm, "An import takes 1 to %d files.", BUNDLE_FILES_MAX);
    struct client_file *readers = arena_array(m->call->arena, struct client_file, count);
    m->bundle.files = arena_array(m->call->arena, struct bundle_file, count + OVA_MEMBERS_MAX);
    if (!readers || !m->bundle.files)
        return rest_no_memory(m->call);
    for (size_t i = 0; i < count; i++) {
        const json_t *file = json_array_get(files, i), *pieces = json_object_get(file, "pieces");
        const char *name = json_text_of(file, "name");
        uint64_t size = (uint64_t)json_number_of(file, "size");

        if (!name[0] || strlen(name) > REST_PATH_MAX || size > VM_BYTES_MAX ||
            json_array_size(pieces) > PIECES_MAX || !json_is_integer(json_object_get(file, "modified")))
            return vm_fail(m->vm, "Each file has a 'name', a 'size', 'modified' and up to %d 'pieces'.",
                           PIECES_MAX);
        readers[i] = (struct client_file){m, i, pieces, 0};
        m->bundle.files[i] =
            (struct bundle_file){vm_text(m->vm, "%s", name), {read_piece, &readers[i], 0, size}, i, false};
    }
    m->bundle.file_count = count;
    return bundle_read(&m->bundle, json_object_get(m->call->body, "disks"));
}

WAITS static void act(struct machine_import *m)
{
    const char *action = strrchr(m->call->route->path, '/') + 1;
    struct slice name = slice_str(rest_text(m->call, "name"));
    bool cancel = same_text(action, "cancel");

    if (!(cancel && name.size) && read_files(m))
        return;
    name = slice_trim(name.size ? name : slice_str(m->vm->name));
    import_open(m, vm_text(m->vm, "%.*s", SLICE_ARG(name)));
    if (m->call->status)
        return;
    if (cancel) {
        import_cancel(m);
        return;
    }
    import_plan(m);
    if (m->call->status || same_text(action, "plan"))
        return;
    if (json_array_size(m->problems))
        rest_fail(m->call, 409, "%s", json_string_value(json_array_get(m->problems, 0)));
    else
        import_step(m);
}

WAITS static int handle(struct rest_call *call)
{
    struct machine_import *m = arena_new(call->arena, struct machine_import);

    if (!m)
        return -ENOMEM;
    call->arena->limit = REST_MANY_ARENA_MAX;
    m->call = call;
    m->nova = nova_of(call);
    m->vm = &m->bundle.vm;
    m->vm->arena = call->arena;
    m->kept = json_array();
    m->problems = import_keep(m, json_array());
    act(m);
    if (m->vm->failure.code && m->vm->failure.code != -EAGAIN)
        rest_fail(call, 400, "%s", m->vm->failure.text);
    if (!call->status)
        rest_answer_one(call, "import", json_incref(m->answer));
    json_decref(m->kept);
    return call->status;
}

static const struct rest_field fields[] = {
    {.name = "files", REST_ANY, 0},
    {.name = "name", REST_TEXT, 0},
    {.name = "server_id", REST_TEXT, 0},
    {.name = "flavor", REST_TEXT, 0},
    {.name = "networks", REST_PAIRS, 0},
    {.name = "disks", REST_PAIRS, 0},
    {.name = "firmware", REST_TEXT, 0, .words = "bios uefi secure-boot"},
    {.name = "disk_bus", REST_TEXT, 0, .words = "virtio scsi sata ide"},
    {.name = "nic_model", REST_TEXT, 0, .words = "virtio e1000 e1000e vmxnet3 rtl8139 pcnet ne2k_pci"},
};
static const struct rest_object body = {REST_TABLE(fields)};

static const struct rest_route routes[] = {
    {"machine_import:plan", "POST", "/machine-imports/plan", POLICY_MEMBER, handle, 200, "import", &body, 0,
     0},
    {"machine_import:run", "POST", "/machine-imports/run", POLICY_MEMBER, handle, 200, "import", &body, 0, 0},
    {"machine_import:cancel", "POST", "/machine-imports/cancel", POLICY_MEMBER, handle, 200, "import", &body,
     0, 0},
};

/* Apart from the server service's table, whose bodies are too small for a descriptor. */
const struct rest_api machine_import_api = {.name = "nova",
                                            .path = "/v2.1",
                                            .large_bodies = true,
                                            .routes = routes,
                                            .route_count = REST_COUNT(routes)};

bool machine_import_claims(const struct http_request *rq)
{
    return slice_starts(rq->raw_path, SLICE("/v2.1/machine-imports"));
}

void machine_import_handle(struct nova *nova, struct http_request *rq)
{
    struct rest *rest = arena_new(&rq->arena, struct rest);

    if (!rest)
        return; /* Without a reply it is a 500. */
    rest_borrow(rest, &machine_import_api, &nova->rest);
    rest_allow_file_body(rq);
    rest_handle(rest, rq);
}
