/* admin/activity/store.c - see store.h. */
#include "admin/activity/store.h"

#include <assert.h>
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/json.h"

#define LINE_START "{\"id\":\""
#define SEAL_START "#ids "
#define COPY_PREFIX "copy."

enum {
    SEAL_BYTES = sizeof SEAL_START + ACTIVITY_ID_CHARS + 1 + ACTIVITY_ID_CHARS,
    ID_TIME_CHARS = 14, /* An ID begins with microseconds since 1970. */
    NAME_BYTES = 48,
    LINE_BYTES_MAX = 64 * 1024,
    FREE_PERCENT_MIN = 10,
    FILE_BYTES_MAX = ACTIVITY_SEGMENT_BYTES + ACTIVITY_BATCH_BYTES + 1
};

static const struct {
    const char *prefix;
    uint32_t segments;
    uint32_t assured; /* A stream grows past these only while its file system has FREE_PERCENT_MIN. */
} streams[ACTIVITY_STREAMS] = {
    {"changes.", 1024, 32}, {"logins.", 256, 8}, {"attempts.", 64, 8}, {"excess.", 256, 16}};

uint32_t activity_segments_max(enum activity_stream stream)
{
    return streams[stream].segments;
}

/* The segments of one stream. Their numbers begin at 1, and 'newest' is 0 if there is none. */
struct segments {
    DIR *directory;
    enum activity_stream stream;
    uint64_t oldest, newest;
};

/* 'lock' is LOCK_EX or 0. Closing the directory unlocks it. */
static int segments_open(struct segments *s, const char *directory, enum activity_stream stream, int lock)
{
    struct slice prefix = slice_str(streams[stream].prefix);

    *s = (struct segments){.directory = opendir(directory), .stream = stream};
    if (!s->directory)
        return errno ? -errno : -EIO;
    while (lock && flock(dirfd(s->directory), lock) != 0 && errno == EINTR)
        continue;
    for (const struct dirent *entry; (entry = readdir(s->directory));) {
        struct slice name = slice_str(entry->d_name);
        uint64_t number;

        if (!slice_starts(name, prefix) || !slice_u64(slice_from(name, prefix.size), &number) || !number)
            continue;
        s->oldest = s->oldest && s->oldest < number ? s->oldest : number;
        s->newest = s->newest > number ? s->newest : number;
    }
    /* A stray file with a far lower number must not make for a long walk. */
    if (s->newest - s->oldest > 2 * (uint64_t)streams[stream].segments)
        s->oldest = s->newest - 2 * (uint64_t)streams[stream].segments;
    return 0;
}

static const char *segment_name(const struct segments *s, uint64_t number, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "%s%" PRIu64, streams[s->stream].prefix, number);
    return name;
}

static int segment_open(const struct segments *s, uint64_t number, int flags)
{
    char name[NAME_BYTES];

    return openat(dirfd(s->directory), segment_name(s, number, name), flags | O_CLOEXEC | O_NOFOLLOW, 0600);
}

static off_t segment_size(const struct segments *s, uint64_t number)
{
    char name[NAME_BYTES];
    struct stat st;

    return fstatat(dirfd(s->directory), segment_name(s, number, name), &st, 0) == 0 ? st.st_size : 0;
}

/* Returns the bytes read; 0 also for a segment that has just been removed. */
static ssize_t segment_read(const struct segments *s, uint64_t number, uint64_t offset, char *data,
                            size_t size)
{
    int fd = segment_open(s, number, O_RDONLY);

    if (fd < 0)
        return errno == ENOENT ? 0 : -errno;
    ssize_t got = pread(fd, data, size, (off_t)offset);
    got = got < 0 ? -errno : got;
    close(fd);
    return got;
}

/* NULL: the line is no entry. */
static const char *id_of_line(struct slice line)
{
    bool entry = line.size >= strlen(LINE_START) + ACTIVITY_ID_CHARS && slice_starts(line, SLICE(LINE_START));

    return entry ? (const char *)line.data + strlen(LINE_START) : NULL;
}

/* Gives the lowest ID of the segment, a blank and its highest ID, within 'seal'. NULL: it has no seal. */
static const char *read_seal(const struct segments *s, uint64_t number, char seal[SEAL_BYTES + 1])
{
    off_t size = segment_size(s, number);

    memset(seal, 0, SEAL_BYTES + 1);
    /* The newest segment has no seal of its own, but may end in a copied one. */
    if (number == s->newest || size < SEAL_BYTES ||
        segment_read(s, number, (uint64_t)size - SEAL_BYTES, seal, SEAL_BYTES) != SEAL_BYTES ||
        !slice_starts(slice_str(seal), SLICE(SEAL_START)))
        return NULL;
    return seal + strlen(SEAL_START);
}

/* --- Writing. --- */

static int write_lines(int fd, off_t size, struct slice lines)
{
    char last = '\n';

    /* A line that a crash has cut short must not swallow the next. */
    if (size && pread(fd, &last, 1, size - 1) == 1 && last != '\n' && write(fd, "\n", 1) != 1)
        return -errno;
    while (lines.size) {
        ssize_t written = write(fd, lines.data, lines.size);

        if (written < 0)
            return -errno;
        lines = slice_from(lines, (size_t)written);
    }
    return fdatasync(fd) == 0 ? 0 : -errno;
}

static void make_seal(struct slice text, char seal[SEAL_BYTES + 1])
{
    const char *lowest = "ffffffffffffffffffffffff", *highest = "000000000000000000000000";

    while (text.size) {
        const char *id = id_of_line(slice_cut(&text, '\n'));

        if (id && strncmp(id, lowest, ACTIVITY_ID_CHARS) < 0)
            lowest = id;
        if (id && strncmp(id, highest, ACTIVITY_ID_CHARS) > 0)
            highest = id;
    }
    snprintf(seal, SEAL_BYTES + 1, SEAL_START "%-24.24s %-24.24s\n", lowest, highest);
}

/* Ends a full segment with the range of its IDs. A segment that cannot be read gets no seal. */
static int seal_segment(const struct segments *s, uint64_t number)
{
    char *text = malloc(FILE_BYTES_MAX), seal[SEAL_BYTES + 1];

    if (!text)
        return -ENOMEM;
    ssize_t got = segment_read(s, number, 0, text, FILE_BYTES_MAX);
    if (got > 0)
        make_seal(slice_of(text, (size_t)got), seal);
    free(text);
    if (got <= 0)
        return 0;
    int fd = segment_open(s, number, O_RDWR | O_APPEND);
    if (fd < 0)
        return -errno;
    int rc = write_lines(fd, segment_size(s, number), slice_str(seal));
    close(fd);
    return rc;
}

static int append_to_newest(const struct segments *s, struct slice lines)
{
    off_t size = segment_size(s, s->newest);
    int fd = segment_open(s, s->newest, O_RDWR | O_APPEND | O_CREAT);

    if (fd < 0)
        return -errno;
    int rc = write_lines(fd, size, lines);
    if (rc == 0 && size == 0 && fsync(dirfd(s->directory)) != 0)
        rc = -errno;
    close(fd);
    return rc;
}

/* Is there room for the segment after the newest? The control store may share the file system. */
static bool may_grow(const struct segments *s)
{
    uint64_t count = s->newest - s->oldest + 1;
    struct statvfs space;

    if (count < streams[s->stream].assured)
        return true;
    return count < streams[s->stream].segments && fstatvfs(dirfd(s->directory), &space) == 0 &&
           space.f_bavail >= space.f_blocks / 100 * FREE_PERCENT_MIN;
}

bool activity_has_room(const char *directory)
{
    struct segments s;

    if (segments_open(&s, directory, ACTIVITY_CHANGES, 0) != 0)
        return false;
    bool has_room = may_grow(&s);
    closedir(s.directory);
    return has_room;
}

int activity_append(const char *directory, enum activity_stream stream, struct slice lines)
{
    struct segments s;
    char name[NAME_BYTES];

    assert(lines.size && lines.size <= ACTIVITY_BATCH_BYTES && lines.data[lines.size - 1] == '\n');
    if (mkdir(directory, 0700) != 0 && errno != EEXIST)
        return -errno;
    int rc = segments_open(&s, directory, stream, LOCK_EX);
    if (rc)
        return rc;
    bool full = s.newest && segment_size(&s, s.newest) >= ACTIVITY_SEGMENT_BYTES;
    if (full && !may_grow(&s)) {
        if (stream == ACTIVITY_CHANGES)
            rc = -E_LIMIT;
        else
            unlinkat(dirfd(s.directory), segment_name(&s, s.oldest, name), 0);
    }
    if (full || !s.newest)
        s.newest++;
    if (rc == 0 && full)
        rc = seal_segment(&s, s.newest - 1);
    if (rc == 0)
        rc = append_to_newest(&s, lines);
    closedir(s.directory);
    return rc;
}

/* --- Copying. --- */

/* Calls 'visit' with the directory of each copy, until it fails. */
static int each_copy(const char *directory, int (*visit)(const char *copy, void *ctx), void *ctx)
{
    DIR *listing = opendir(directory);
    char path[PATH_MAX];
    int rc = 0;

    if (!listing)
        return errno == ENOENT ? 0 : -errno;
    for (const struct dirent *entry; rc == 0 && (entry = readdir(listing));) {
        struct slice name = slice_str(entry->d_name);
        uint64_t node;

        if (!slice_starts(name, SLICE(COPY_PREFIX)) ||
            !slice_u64(slice_from(name, strlen(COPY_PREFIX)), &node))
            continue;
        snprintf(path, sizeof path, "%s/%s", directory, entry->d_name);
        rc = visit(path, ctx);
    }
    closedir(listing);
    return rc;
}

int activity_append_copy(const char *directory, uint32_t node, struct slice lines)
{
    char path[PATH_MAX];

    if (mkdir(directory, 0700) != 0 && errno != EEXIST)
        return -errno;
    snprintf(path, sizeof path, "%s/" COPY_PREFIX "%u", directory, node);
    return activity_append(path, ACTIVITY_CHANGES, lines);
}

static int read_lines(const struct segments *s, struct activity_cursor *cursor, struct text *lines,
                      char *data)
{
    if (cursor->segment < s->oldest || cursor->segment > s->newest ||
        cursor->offset > (uint64_t)segment_size(s, cursor->segment))
        *cursor = (struct activity_cursor){.segment = s->oldest};
    for (size_t room = ACTIVITY_BATCH_BYTES;;
         *cursor = (struct activity_cursor){.segment = cursor->segment + 1}) {
        ssize_t got = segment_read(s, cursor->segment, cursor->offset, data, room);

        if (got < 0)
            return (int)got;
        const char *end = memrchr(data, '\n', (size_t)got);
        size_t size = end ? (size_t)(end + 1 - data) : 0;
        for (size_t i = 0; i < size; i++)
            if (data[i] != '\n' && ((uint8_t)data[i] < ' ' || (uint8_t)data[i] > '~'))
                data[i] = '?';
        text_add(lines, slice_of(data, size));
        /* A whole batch without a newline is damage, and is passed over. */
        cursor->offset += !size && got == ACTIVITY_BATCH_BYTES ? (size_t)got : size;
        if ((size_t)got == room || cursor->segment >= s->newest)
            return lines->failed ? -ENOMEM : 0;
        room -= size;
    }
}

int activity_read(const char *directory, enum activity_stream stream, struct activity_cursor *cursor,
                  struct text *lines, bool *ret_missed)
{
    struct segments s;
    int rc = segments_open(&s, directory, stream, 0);

    *ret_missed = false;
    if (rc)
        return rc == -ENOENT ? 0 : rc;
    *ret_missed = cursor->segment && cursor->segment < s.oldest;
    char *data = calloc(1, ACTIVITY_BATCH_BYTES);
    rc = data ? read_lines(&s, cursor, lines, data) : -ENOMEM;
    free(data);
    closedir(s.directory);
    return rc;
}

/* --- Expiry. --- */

/* A file has the machine's time, and its IDs have cluster time. Either can be wrong, so both must be old. */
static bool has_recent_id(const struct segments *s, uint64_t number, int64_t before_s)
{
    char seal[SEAL_BYTES + 1], highest[ID_TIME_CHARS + 1];
    const char *lowest = read_seal(s, number, seal);

    if (!lowest)
        return false;
    snprintf(highest, sizeof highest, "%.*s", ID_TIME_CHARS, lowest + ACTIVITY_ID_CHARS + 1);
    return strtoll(highest, NULL, 16) / 1000000 >= before_s;
}

/* The newest segment stays, since its number is what cursors go by. */
static int expire_streams(const char *directory, void *before_s)
{
    char name[NAME_BYTES];
    struct segments s;
    struct stat st;

    for (enum activity_stream stream = 0; stream < ACTIVITY_STREAMS; stream++) {
        int rc = segments_open(&s, directory, stream, LOCK_EX);

        if (rc)
            return rc == -ENOENT ? 0 : rc;
        for (; s.oldest < s.newest; s.oldest++) {
            if (fstatat(dirfd(s.directory), segment_name(&s, s.oldest, name), &st, 0) != 0)
                continue;
            if (st.st_mtime >= *(int64_t *)before_s || has_recent_id(&s, s.oldest, *(int64_t *)before_s))
                break;
            unlinkat(dirfd(s.directory), name, 0);
        }
        closedir(s.directory);
    }
    return 0;
}

int activity_expire(const char *directory, int64_t before_s)
{
    int rc = expire_streams(directory, &before_s);

    return rc ? rc : each_copy(directory, expire_streams, &before_s);
}

/* --- Searching. --- */

static const char *id_at(const json_t *page, size_t i)
{
    return json_text_of(json_array_get(page, i), "id");
}

void activity_page_add(json_t *page, json_t *entry, uint32_t limit)
{
    const char *id = json_text_of(entry, "id");
    size_t at = json_array_size(page);

    while (at > 0 && strcmp(id_at(page, at - 1), id) < 0)
        at--;
    if (at >= limit || (at > 0 && strcmp(id_at(page, at - 1), id) == 0))
        return;
    json_array_insert(page, at, entry);
    if (json_array_size(page) > limit)
        json_array_remove(page, limit);
}

/* A project learns nothing of the machines, nor where an admin from outside the project sits. Changes name hosts, and
 * the things of other projects. */
static void hide_from_tenant(json_t *entry)
{
    if (json_object_get(entry, "outside"))
        json_object_del(entry, "address");
    json_object_del(entry, "detail");
    json_object_del(entry, "changes");
    json_object_del(entry, "omitted");
    json_object_del(entry, "node");
}

/* A word such as "failed|refused" has alternatives. A bar at either end, or beside another, is only a character. */
static bool contains_word(const char *text, const char *word)
{
    struct slice rest = slice_str(word);
    char alternative[ACTIVITY_FIND_BYTES_MAX + 1];

    if (!strchr(word, '|') || word[0] == '|' || word[rest.size - 1] == '|' || strstr(word, "||"))
        return strcasestr(text, word) != NULL;
    while (rest.size) {
        struct slice next = slice_cut(&rest, '|');

        snprintf(alternative, sizeof alternative, "%.*s", SLICE_ARG(next));
        if (strcasestr(text, alternative))
            return true;
    }
    return false;
}

/* 'skipped' is a member that does not count, or NULL. The parser bounds the nesting. */
static bool has_word(json_t *value, const char *word, const char *skipped) // NOLINT(misc-no-recursion)
{
    for (void *at = json_object_iter(value); at; at = json_object_iter_next(value, at))
        if ((!skipped || strcmp(json_object_iter_key(at), skipped) != 0) &&
            has_word(json_object_iter_value(at), word, NULL))
            return true;
    for (size_t i = 0; i < json_array_size(value); i++)
        if (has_word(json_array_get(value, i), word, NULL))
            return true;
    return json_is_string(value) && contains_word(json_string_value(value), word);
}

/* Is the word written in a line as it is, without escapes? */
static bool is_literal(const char *word)
{
    for (; *word; word++)
        if ((uint8_t)*word < ' ' || (uint8_t)*word > '~' || *word == '"' || *word == '\\')
            return false;
    return true;
}

/* Could an ID of this range get onto the page? */
static bool wants_ids(const struct activity_query *query, const json_t *page, const char *lowest,
                      const char *highest)
{
    if (strncmp(highest, query->from, strlen(query->from)) < 0 ||
        (query->before[0] && strncmp(lowest, query->before, strlen(query->before)) >= 0))
        return false;
    return json_array_size(page) < query->limit ||
           strncmp(highest, id_at(page, query->limit - 1), ACTIVITY_ID_CHARS) > 0;
}

static bool wants_segment(const struct activity_query *query, const json_t *page, const struct segments *s,
                          uint64_t number)
{
    char seal[SEAL_BYTES + 1];
    const char *lowest = read_seal(s, number, seal);

    return !lowest || wants_ids(query, page, lowest, lowest + ACTIVITY_ID_CHARS + 1);
}

/* Parsing is slow, so most lines are turned down by their text. */
static bool may_match(const struct activity_query *query, const json_t *page, const char *line, size_t size)
{
    const char *id = id_of_line(slice_of(line, size));

    if (!id || !wants_ids(query, page, id, id) || !strstr(line, query->project))
        return false;
    for (const char *const *word = query->words; *word; word++)
        if (is_literal(*word) && !contains_word(line, *word))
            return false;
    return true;
}

static void search_line(const struct activity_query *query, json_t *page, const char *line, size_t size)
{
    json_t *entry = NULL;

    if (!may_match(query, page, line, size) || json_parse(slice_of(line, size), LINE_BYTES_MAX, &entry, NULL))
        return;
    bool matches = !query->project[0] || strcmp(json_text_of(entry, "project_id"), query->project) == 0;
    if (query->tenant)
        hide_from_tenant(entry);
    for (const char *const *word = query->words; *word && matches; word++)
        matches = has_word(entry, *word, "id");
    if (matches)
        activity_page_add(page, entry, query->limit);
    json_decref(entry);
}

/* From the last line back, so that the page is full early. A clock can go back, so every line is looked at. */
static void search_text(const struct activity_query *query, json_t *page, char *text, size_t size)
{
    while (size) {
        const char *newline = memrchr(text, '\n', size);
        size_t start = newline ? (size_t)(newline + 1 - text) : 0;

        text[size] = '\0';
        search_line(query, page, text + start, size - start);
        size = start ? start - 1 : 0;
    }
}

static int search_stream(const char *directory, enum activity_stream stream,
                         const struct activity_query *query, json_t *page, char *text)
{
    struct segments s;
    int rc = segments_open(&s, directory, stream, 0);

    if (rc)
        return rc == -ENOENT ? 0 : rc;
    for (uint64_t number = s.newest; rc == 0 && number && number >= s.oldest; number--) {
        if (!wants_segment(query, page, &s, number))
            continue;
        ssize_t got = segment_read(&s, number, 0, text, FILE_BYTES_MAX);
        if (got < 0)
            rc = (int)got;
        else
            search_text(query, page, text, (size_t)got);
    }
    closedir(s.directory);
    return rc;
}

struct copy_search {
    const struct activity_query *query;
    json_t *page;
    char *text;
};

static int search_copy(const char *copy, void *arg)
{
    const struct copy_search *s = arg;

    return search_stream(copy, ACTIVITY_CHANGES, s->query, s->page, s->text);
}

int activity_search(const char *directory, const struct activity_query *query, json_t *page)
{
    assert(query->limit > 0 && (query->project[0] || !query->tenant));
    char *text = malloc(FILE_BYTES_MAX + 1);
    int rc = text ? 0 : -ENOMEM;

    for (enum activity_stream stream = 0; rc == 0 && stream < ACTIVITY_STREAMS; stream++)
        rc = search_stream(directory, stream, query, page, text);
    if (rc == 0)
        rc = each_copy(directory, search_copy, &(struct copy_search){query, page, text});
    free(text);
    return rc;
}
