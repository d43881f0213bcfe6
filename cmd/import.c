/* `ringstack import`: lends a machine's files to compute/import, which reads, plans and says what to upload next. */
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/cli.h"
#include "base/json.h"
#include "cmd/api_client.h"
#include "cmd/commands.h"
#include "compute/image/decode.h"
#include "compute/import/bundle.h"

enum {
    READS_MAX = 8 * OVA_MEMBERS_MAX, /* Requests that ask for pieces, before one answer. */
    SCAN_BYTES = 1024 * 1024,
    RECHECK_S = 2,          /* Between looks at the other files during an upload. */
    RUN_BYTES = 128 * 1024, /* Of data in one run of a sparse upload. */
    RUN_HEADER_BYTES = 16,
    PAUSE_MS = 2000,
    LOGIN_S = 60,   /* An import outlasts a token, so it logs in again after this time. */
    PROGRESS_S = 30 /* Between lines, when the output is no terminal. */
};

struct importer {
    struct api_client *api;
    time_t logged_in, reported, checked;
    struct error err;
    bool json;
    json_t *body, *options, *files; /* The first owns the others. */
    json_t *answer;
    const json_t *state; /* In the answer. */
    json_t *paths;       /* Of the files, as keys. */
    int fd; /* Only one file is open, as a machine may have more than a process may open. -1: none. */
    size_t open_index;
    bool is_device[BUNDLE_FILES_MAX];
    bool was_read[BUNDLE_FILES_MAX]; /* The other files are not the machine's. */
    XXH3_state_t *checksum;          /* Of the block device that is being read. */

    /* Of the upload in progress. */
    const json_t *ranges;
    size_t range;
    int64_t range_sent, sent, total; /* Holes count as sent. */
    uint8_t *run;                    /* Of a sparse upload. */
    uint64_t zeros;                  /* Read, and left to the next run. */
    struct slice unsent;             /* In 'run'. */
};

/* --- Files. --- */

static json_int_t modified_ms(const struct stat *st)
{
    return (json_int_t)st->st_mtim.tv_sec * 1000 + st->st_mtim.tv_nsec / 1000000;
}

/* A block device's time does not follow its writes, so this stands in for it. 0 means that the device is not read yet. */
static json_int_t checksum_of(const struct importer *c)
{
    return (json_int_t)(XXH3_64bits_digest(c->checksum) >> 1 | 1);
}

static int open_file(struct importer *c, size_t index, const char *path)
{
    if (c->fd >= 0 && c->open_index == index)
        return 0;
    if (c->fd >= 0)
        close(c->fd);
    c->open_index = index;
    c->fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    return c->fd < 0 ? error_set(&c->err, -EIO, "%s: %s", path, strerror(errno)) : 0;
}

static int add_file(struct importer *c, const char *path)
{
    size_t count = json_array_size(c->files);
    struct stat st;

    if (json_object_get(c->paths, path))
        return 0;
    if (count == BUNDLE_FILES_MAX)
        return error_set(&c->err, -E_LIMIT, "an import takes up to %d files", BUNDLE_FILES_MAX);
    if (open_file(c, count, path))
        return -EIO;
    if (fstat(c->fd, &st))
        return error_set(&c->err, -EIO, "%s: %s", path, strerror(errno));
    if (!S_ISREG(st.st_mode) && !S_ISBLK(st.st_mode))
        return error_set(&c->err, -EINVAL, "%s is neither a file nor a block device", path);
    c->is_device[count] = S_ISBLK(st.st_mode);
    if (json_object_set_new(c->paths, path, json_true()) ||
        json_array_append_new(c->files, json_pack("{s:s, s:I, s:I, s:[]}", "name", path, "size",
                                                  (json_int_t)lseek(c->fd, 0, SEEK_END), "modified",
                                                  c->is_device[count] ? 0 : modified_ms(&st), "pieces")))
        return error_set(&c->err, -EINVAL, "the name %s is not UTF-8", path);
    return 0;
}

static int fail_changed(struct importer *c, const json_t *file)
{
    return error_set(&c->err, -EIO, "%s has changed during the import; shut the machine down first",
                     json_text_of(file, "name"));
}

/* A running machine may write only to a disk that is uploaded already. */
static int check_unchanged(struct importer *c)
{
    const json_t *file;
    struct stat st;

    for (size_t i = 0; (file = json_array_get(c->files, i)); i++) {
        if (c->is_device[i] || !c->was_read[i])
            continue;
        if (stat(json_text_of(file, "name"), &st))
            return error_set(&c->err, -EIO, "%s: %s", json_text_of(file, "name"), strerror(errno));
        if (modified_ms(&st) != json_number_of(file, "modified"))
            return fail_changed(c, file);
    }
    c->checked = time(NULL);
    return 0;
}

static int read_range(struct importer *c, const json_t *range, int64_t skip, void *out, size_t size)
{
    size_t index = (size_t)json_number_of(range, "file");
    const json_t *file = json_array_get(c->files, index);
    struct stat st;

    if (!file)
        return error_set(&c->err, -EINVAL, "the cloud asks for a file that was not given");
    if (open_file(c, index, json_text_of(file, "name")))
        return -EIO;
    c->was_read[index] = true;
    ssize_t got = pread(c->fd, out, size, json_number_of(range, "offset") + skip);
    if (got < 0 || fstat(c->fd, &st))
        return error_set(&c->err, -EIO, "%s: %s", json_text_of(file, "name"), strerror(errno));
    json_int_t expected = json_number_of(file, "modified"),
               modified = c->is_device[index] ? expected : modified_ms(&st);

    if (c->is_device[index] && json_number_of(range, "size") == json_number_of(file, "size")) {
        if (skip == 0)
            XXH3_64bits_reset(c->checksum);
        XXH3_64bits_update(c->checksum, out, (size_t)got);
        if (expected && skip + got == json_number_of(file, "size"))
            modified = checksum_of(c);
    }
    if ((size_t)got != size || modified != expected)
        return fail_changed(c, file);
    return 0;
}

static int add_piece(struct importer *c, const json_t *range)
{
    size_t size = (size_t)json_number_of(range, "size");
    char *bytes = size <= VM_DESCRIPTION_MAX ? malloc(size + BASE64_SIZE(size)) : NULL;

    if (!bytes)
        return error_set(&c->err, -ENOMEM, "the cloud asks for too large a piece of a file");
    int rc = read_range(c, range, 0, bytes, size);
    if (rc == 0) {
        const json_t *file = json_array_get(c->files, (size_t)json_number_of(range, "file"));

        base64_encode(bytes + size, bytes, size);
        json_array_append_new(json_object_get(file, "pieces"),
                              json_pack("{s:I, s:I, s:s}", "offset", json_number_of(range, "offset"), "size",
                                        (json_int_t)size, "data", bytes + size));
    }
    free(bytes);
    return rc;
}

static int add_pieces(struct importer *c)
{
    const json_t *ranges = json_object_get(c->state, "reads");
    int rc = add_piece(c, json_object_get(c->state, "read"));

    for (size_t i = 1; rc == 0 && i < json_array_size(ranges); i++)
        rc = add_piece(c, json_array_get(ranges, i));
    return rc;
}

/* --- Requests. --- */

static bool has_status(const struct importer *c, const char *status)
{
    return same_text(json_text_of(c->state, "status"), status);
}

static int ask(struct importer *c, const char *action)
{
    const struct api_request request = {"POST", "/machine-imports", action, .body = c->body};

    if (!c->api || time(NULL) - c->logged_in > LOGIN_S) {
        api_client_free(c->api);
        c->api = api_client_open("compute", "/v2.1", &c->err);
        c->logged_in = time(NULL);
    }
    for (int reads = 0; reads < READS_MAX; reads++) {
        json_decref(c->answer);
        c->answer = c->api ? api_client_call(c->api, &request, &c->err) : NULL;
        c->state = json_object_get(c->answer, "import");
        if (!c->answer)
            return -EIO;
        if (!c->state)
            break;
        if (!has_status(c, "reading"))
            return 0;
        if (add_pieces(c))
            return -EIO;
    }
    return error_set(&c->err, -EIO, "the cloud gives no plan");
}

static void report_progress(struct importer *c)
{
    if (c->sent < c->total && time(NULL) == c->reported)
        return;
    bool terminal = isatty(STDERR_FILENO);
    if (c->sent < c->total && !terminal && time(NULL) - c->reported < PROGRESS_S)
        return;
    c->reported = time(NULL);
    fprintf(stderr, "  %.1f of %.1f MiB (%d%%)%c", (double)c->sent / (1 << 20), (double)c->total / (1 << 20),
            (int)(100 * c->sent / c->total), terminal && c->sent < c->total ? '\r' : '\n');
}

/* The range that has the upload's next byte. NULL: the end. */
static const json_t *current_range(struct importer *c)
{
    const json_t *range;

    while ((range = json_array_get(c->ranges, c->range)) && c->range_sent == json_number_of(range, "size")) {
        c->range++;
        c->range_sent = 0;
    }
    return range;
}

static size_t next_bytes(void *ctx, char *out, size_t size)
{
    struct importer *c = ctx;
    const json_t *range = current_range(c);

    if (!range)
        return 0;
    size_t left = (size_t)(json_number_of(range, "size") - c->range_sent);
    size = size < left ? size : left;
    if (read_range(c, range, c->range_sent, out, size))
        return SIZE_MAX;
    c->range_sent += (int64_t)size;
    c->sent += (int64_t)size;
    if ((c->sent == c->total || time(NULL) - c->checked >= RECHECK_S) && check_unchanged(c))
        return SIZE_MAX;
    report_progress(c);
    return size;
}

/* Passes the hole at the upload's place, if there is one, and returns its size. The range's last byte is left to
 * next_bytes(), which notices a file that has changed. A block device tells of no holes. */
static int64_t skip_hole(struct importer *c)
{
    const json_t *range = current_range(c);
    size_t index = (size_t)json_number_of(range, "file");
    int64_t at = json_number_of(range, "offset") + c->range_sent,
            size = json_number_of(range, "size") - c->range_sent - 1;

    if (size <= 0 || index >= json_array_size(c->files) || c->is_device[index] ||
        open_file(c, index, json_text_of(json_array_get(c->files, index), "name")))
        return 0;
    off_t data = lseek(c->fd, at, SEEK_DATA);
    if (data < 0 && errno != ENXIO)
        return 0;
    if (data >= 0 && data - at < size)
        size = data - at;
    c->range_sent += size;
    c->sent += size;
    return size;
}

static bool is_zero(const uint8_t *data, size_t size)
{
    return data[0] == 0 && memcmp(data, data + 1, size - 1) == 0;
}

/* As compute/image/decode.h describes. Zeros that were written are left out like holes. Returns as next_bytes(). */
static size_t make_run(struct importer *c)
{
    uint8_t *data = c->run + RUN_HEADER_BYTES;
    uint64_t zeros = c->zeros + (uint64_t)skip_hole(c);
    size_t count = next_bytes(c, (char *)data, RUN_BYTES), first = 0, end = count;

    if (count == SIZE_MAX || (count == 0 && zeros == 0))
        return count;
    if (count && is_zero(data, count))
        first = count;
    while (first < end && data[first] == 0)
        first++;
    while (first < end && data[end - 1] == 0)
        end--;
    c->zeros = count - end;
    put_u64be(c->run + first, zeros + first);
    put_u64be(c->run + first + sizeof zeros, end - first);
    c->unsent = slice_of(c->run + first, RUN_HEADER_BYTES + end - first);
    return c->unsent.size;
}

static size_t next_sparse_bytes(void *ctx, char *out, size_t size)
{
    struct importer *c = ctx;
    size_t ready = c->unsent.size ? c->unsent.size : make_run(c);

    if (ready == 0 || ready == SIZE_MAX)
        return ready;
    size = size < c->unsent.size ? size : c->unsent.size;
    memcpy(out, c->unsent.data, size);
    c->unsent = slice_from(c->unsent, size);
    return size;
}

static void start_reading(struct importer *c, const json_t *ranges)
{
    c->ranges = ranges;
    c->range = 0;
    c->range_sent = c->sent = c->total = 0;
    c->reported = time(NULL);
    for (size_t i = 0; i < json_array_size(c->ranges); i++)
        c->total += json_number_of(json_array_get(c->ranges, i), "size");
}

static int scan_devices(struct importer *c)
{
    char *buffer = malloc(SCAN_BYTES);
    json_t *file;

    for (size_t i = 0; !c->err.code && (file = json_array_get(c->files, i)); i++) {
        if (!c->is_device[i] || json_number_of(file, "modified") || !json_number_of(file, "size"))
            continue;
        json_t *whole =
            json_pack("[{s:I, s:I}]", "file", (json_int_t)i, "size", json_number_of(file, "size"));

        if (!whole || !buffer)
            error_set(&c->err, -ENOMEM, "out of memory");
        fprintf(stderr, "Computing the checksum of %s.\n", json_text_of(file, "name"));
        for (start_reading(c, whole); c->sent < c->total && !c->err.code;)
            next_bytes(c, buffer, SCAN_BYTES);
        if (!c->err.code)
            json_integer_set(json_object_get(file, "modified"), checksum_of(c));
        json_decref(whole);
    }
    free(buffer);
    return c->err.code;
}

static int upload(struct importer *c, const json_t *what)
{
    struct error err = {0};

    start_reading(c, json_object_get(what, "ranges"));
    struct api_upload source = {next_bytes, c, c->total, "Content-Type: application/octet-stream"};
    if (json_is_true(json_object_get(what, "sparse"))) {
        source = (struct api_upload){next_sparse_bytes, c, -1, "Content-Type: " DECODE_SPARSE_TYPE};
        put_u64be(c->run, (uint64_t)c->total);
        c->unsent = slice_of(c->run, sizeof(uint64_t));
    }
    const struct api_request request = {"PUT", "/images", json_text_of(what, "image_id"), "/encoded/file",
                                        .upload = &source};
    struct api_client *glance = api_client_open("image", "/v2", &err);

    json_decref(glance ? api_client_call(glance, &request, &err) : NULL);
    api_client_free(glance);
    if (!c->err.code) /* A file's own error says more than the aborted request's. */
        c->err = err;
    return c->err.code;
}

static int run(struct importer *c)
{
    char said[ERROR_TEXT_MAX] = "";

    while (ask(c, "run") == 0 && !has_status(c, "completed")) {
        const char *message = json_text_of(c->state, "message");

        if (json_object_get(c->state, "server_id"))
            json_object_set(c->options, "server_id", json_object_get(c->state, "server_id"));
        if (!same_text(said, message))
            fprintf(stderr, "%s\n", message);
        snprintf(said, sizeof said, "%s", message);
        if (!has_status(c, "uploading"))
            poll(NULL, 0, PAUSE_MS);
        else if (upload(c, json_object_get(c->state, "upload")))
            break;
    }
    if (c->err.code)
        fputs("The import has stopped. Remove the cause, and run the same command to resume.\n"
              "With --cancel, the command deletes the uploads.\n",
              stderr);
    return c->err.code;
}

/* --- The plan. --- */

static const char *text_or(const json_t *object, const char *name, const char *otherwise)
{
    return json_text_of(object, name)[0] ? json_text_of(object, name) : otherwise;
}

static void print_list(FILE *out, const char *heading, const json_t *texts, const json_t *except)
{
    if (json_array_size(texts))
        fprintf(out, "\n%s\n", heading);
    for (size_t i = 0; i < json_array_size(texts); i++)
        if (!json_has_text(except, json_string_value(json_array_get(texts, i))))
            fprintf(out, "  - %.*s\n", SLICE_ARG(json_slice(json_array_get(texts, i))));
}

static void print_plan(FILE *out, const json_t *plan)
{
    const json_t *disks = json_object_get(plan, "disks"), *nics = json_object_get(plan, "interfaces"), *item;

    fprintf(out, "Server     %s\nSize       %lld vCPUs, %lld MiB (flavor %s)\nFirmware   %s\nTPM        %s\n",
            json_text_of(plan, "name"), json_number_of(plan, "vcpus"), json_number_of(plan, "ram"),
            text_or(plan, "flavor", "missing"), json_text_of(plan, "firmware"), text_or(plan, "tpm", "none"));
    if (json_text_of(plan, "uefi_variables")[0])
        fprintf(out, "Variables  %s\n", json_text_of(plan, "uefi_variables"));
    for (size_t i = 0; (item = json_array_get(disks, i)); i++) {
        if (json_is_true(json_object_get(item, "left_out")))
            continue;
        fprintf(out, "Disk       %s: %s, %s", json_text_of(item, "slot"), text_or(item, "file", "blank"),
                json_text_of(item, "bus"));
        if (json_text_of(item, "controller")[0])
            fprintf(out, " (%s)", json_text_of(item, "controller"));
        if (json_number_of(item, "size"))
            fprintf(out, ", %lld GiB", json_number_of(item, "size"));
        fputs(json_is_true(json_object_get(item, "uploaded")) ? ", uploaded\n" : "\n", out);
    }
    for (size_t i = 0; (item = json_array_get(nics, i)); i++)
        fprintf(out, "Interface  %s: '%s' -> %s, %s, %s\n", json_text_of(item, "slot"),
                json_text_of(item, "source_network"), text_or(item, "network", "no network"),
                json_text_of(item, "model"), text_or(item, "mac_address", "new MAC address"));
    print_list(out, "Not carried over:", json_object_get(plan, "notes"), json_object_get(plan, "warnings"));
    print_list(out, "Not carried over, and may stop the boot:", json_object_get(plan, "warnings"), NULL);
    print_list(out, "Problems:", json_object_get(plan, "problems"), NULL);
    fputc('\n', out);
    fflush(out);
}

static int plan_and_run(struct importer *c, bool dry_run, bool yes)
{
    char reply[16];

    if (ask(c, "plan"))
        return -EIO;
    /* A scan takes long, so it precedes the question only if there is an earlier import to compare with. */
    if (json_is_true(json_object_get(c->state, "begun")) && (scan_devices(c) || ask(c, "plan")))
        return -EIO;
    print_plan(c->json ? stderr : stdout, c->state);
    if (json_array_size(json_object_get(c->state, "problems")))
        return error_set(&c->err, -EINVAL,
                         "the plan has problems; see --network, --disk and the other options in --help");
    if (dry_run)
        return 0;
    if (!yes) {
        fputs("Import the machine and start it? [y/N] ", stderr);
        if (!isatty(STDIN_FILENO) || !fgets(reply, sizeof reply, stdin) ||
            (reply[0] != 'y' && reply[0] != 'Y'))
            return error_set(&c->err, -ECANCELED, "nothing was imported; --yes answers the question");
    }
    return scan_devices(c) ? -EIO : run(c);
}

/* --- Options. --- */

/* A network of the source may have '=' in its name, and so may a file. */
static int add_map(struct importer *c, const char *member, const struct cli_list *list)
{
    bool disks = same_text(member, "disks");
    json_t *map = json_object();

    json_object_set_new(c->options, member, map);
    for (uint32_t i = 0; i < list->count; i++) {
        const char *text = list->value[i], *equals = disks ? strchr(text, '=') : strrchr(text, '=');
        const char *key = equals ? text : "*", *value = equals ? equals + 1 : text;
        size_t size = equals ? (size_t)(equals - text) : 1;

        if ((disks && !equals) || !value[0] || json_object_getn(map, key, size) ||
            json_object_setn_new(map, key, size, json_string(value)))
            return error_set(&c->err, -EINVAL, "'%s': give %s once for each", text,
                             disks ? "--disk SLOT=FILE" : "--network FROM=TO");
        if (disks && !same_text(value, "none") && add_file(c, value))
            return -EINVAL;
    }
    return 0;
}

int cmd_import(int argc, char **argv)
{
    static const char *const members[] = {"name", "flavor", "firmware", "disk_bus", "nic_model"};
    const char *values[sizeof members / sizeof members[0]] = {0};
    struct cli_list networks = {0}, disks = {0};
    struct importer c = {.fd = -1};
    bool dry_run = false, yes = false, cancel = false;
    const struct cli_option options[] = {
        {"network", CLI_LIST, "[FROM=]TO",
         "connect a network or interface of the machine, or all, to TO, or to none", &networks, 0, 0},
        {"disk", CLI_LIST, "SLOT=FILE",
         "take this disk from FILE; none leaves it out (default: by file name)", &disks, 0, 0},
        {"name", CLI_STRING, "NAME", "the server's name (default: the machine's)", &values[0], 0, 0},
        {"flavor", CLI_STRING, "FLAVOR", "name or ID (default: one with the machine's CPUs and memory)",
         &values[1], 0, 0},
        {"firmware", CLI_STRING, "TYPE", "bios, uefi or secure-boot (default: the machine's)", &values[2], 0,
         0},
        {"disk-bus", CLI_STRING, "BUS", "virtio, scsi, sata or ide (default: the machine's, or else sata)",
         &values[3], 0, 0},
        {"nic-model", CLI_STRING, "MODEL", "such as virtio or e1000 (default: the machine's, or else e1000)",
         &values[4], 0, 0},
        {"dry-run", CLI_BOOL, NULL, "only show the plan", &dry_run, 0, 0},
        {"yes", CLI_BOOL, NULL, "do not ask after showing the plan", &yes, 0, 0},
        {"cancel", CLI_BOOL, NULL, "delete what an unfinished import has uploaded", &cancel, 0, 0},
        {"json", CLI_BOOL, NULL, "print JSON", &c.json, 0, 0},
        CLI_END};
    const struct cli_command command = {
        .name = "ringstack import",
        .summary = "Make a server from an OVA, or from a .vmx file, OVF descriptor, libvirt domain or "
                   "Proxmox VE configuration and its disks. Run it again to resume. Logs in with the OS_* "
                   "variables.",
        .operands = "FILE...",
        .operands_max = UINT32_MAX,
        .options = options};
    int operands = 0, status = cli_parse(&command, argc, argv, &operands), rc = 0;

    if (status >= 0)
        return status;
    if (cancel && dry_run)
        return cli_usage(&command, "--cancel has no --dry-run");
    if (operands == 0 && !(cancel && values[0]))
        return cli_usage(&command, "name the machine's files");
    c.body = json_pack("{s:{s:[]}}", "import", "files");
    c.options = json_object_get(c.body, "import");
    c.files = json_object_get(c.options, "files");
    c.paths = json_object();
    c.checksum = XXH3_createState();
    c.run = malloc(RUN_HEADER_BYTES + RUN_BYTES);
    if (!c.paths || !c.checksum || !c.run)
        rc = error_set(&c.err, -ENOMEM, "out of memory");
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++)
        if (values[i] && json_object_set_new(c.options, members[i], json_string(values[i])))
            rc = error_set(&c.err, -EINVAL, "'%s' is not UTF-8", values[i]);
    for (int i = 1; i <= operands && rc == 0; i++)
        rc = add_file(&c, argv[i]);
    if (rc == 0 && add_map(&c, "networks", &networks) == 0 && add_map(&c, "disks", &disks) == 0)
        rc = cancel ? ask(&c, "cancel") : plan_and_run(&c, dry_run, yes);
    if (c.json && c.state) {
        json_dumpf(c.state, stdout, JSON_INDENT(2));
        putchar('\n');
    } else if (rc == 0 && json_text_of(c.state, "message")[0]) {
        puts(json_text_of(c.state, "message"));
    }
    json_decref(c.answer);
    json_decref(c.body);
    json_decref(c.paths);
    if (c.fd >= 0)
        close(c.fd);
    XXH3_freeState(c.checksum);
    free(c.run);
    api_client_free(c.api);
    return c.err.code ? cli_failed(&command, &c.err) : 0;
}
