/* base/config.c - parsing and typed look-up of configuration files. */
#include "base/config.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "base/text.h"
#include "base/typed.h"

struct config_key {
    char    *name, *raw;     /* Inside config->text. */
    char    *value;          /* Owned: 'raw' without its comment and quotes. */
    uint32_t line;
    bool     known;
};

struct config_section {
    struct config     *config;
    char              *kind, *name;   /* Inside config->text, or "". */
    uint32_t           line;
    bool               known;
    struct config_key *keys;
    uint32_t           count, capacity;
};

struct config {
    char                   *file_name;
    char                   *text;       /* A copy that is cut into strings. */
    struct config_section **sections;
    uint32_t                count, capacity;
    uint32_t                total;      /* Sections and keys. */
};

static char empty[1];

static int complain(const struct config *config, uint32_t line, int code, struct error *err, const char *what)
{
    return error_set(err, code, "%s:%u: %s", config->file_name, line, what);
}

/* Room for one more of 'size' bytes each, doubling; false when memory is out. */
static bool grow(void **array, uint32_t count, uint32_t *capacity, size_t size)
{
    uint32_t wanted = *capacity ? *capacity * 2 : 8;
    void    *bigger;

    if (count < *capacity)
        return true;
    bigger = realloc(*array, wanted * size);
    if (!bigger)
        return false;
    *array = bigger;
    *capacity = wanted;
    return true;
}

static int section_add(struct config *config, char *kind, char *name, uint32_t line,
                       struct config_section **ret_section, struct error *err)
{
    struct config_section *section;

    if (++config->total > CONFIG_KEYS_MAX)
        return complain(config, line, -E_LIMIT, err, "too many sections and keys");
    for (uint32_t i = 0; i < config->count; i++)
        if (!strcmp(config->sections[i]->kind, kind) && !strcmp(config->sections[i]->name, name))
            return complain(config, line, -E_SYNTAX, err, "this section is there already");
    section = calloc(1, sizeof *section);
    if (!section || !grow((void **)&config->sections, config->count, &config->capacity, sizeof section)) {
        free(section);
        return complain(config, line, -ENOMEM, err, "out of memory");
    }
    *section = (struct config_section) { .config = config, .kind = kind, .name = name, .line = line };
    config->sections[config->count++] = section;
    *ret_section = section;
    return 0;
}

static char *trim(char *s)
{
    char *end;

    s += strspn(s, " \t");
    end = s + strlen(s);
    while (end > s && strchr(" \t\r", end[-1]))
        end--;
    *end = 0;
    return s;
}

/* Cuts off a comment, which follows a blank. */
static char *uncomment(char *s)
{
    for (char *c = s; *c; c++)
        if ((c[0] == ' ' || c[0] == '\t') && (c[1] == '#' || c[1] == ';')) {
            *c = 0;
            break;
        }
    return trim(s);
}

/* What follows the '=' as a value, to free(). Quotes count only around all of it. */
static char *value_of(const char *raw)
{
    char *copy = strdup(raw);

    if (!copy)
        return NULL;
    typed_blanks(copy);
    char *value = copy + strspn(copy, " \t");
    if (strncmp(value, "\xe2\x80", 2) == 0)   /* It may begin with a typographic quote. */
        typed_quotes(value);
    char *quote = *value == '"' || *value == '\'' ? strchr(value + 1, *value) : NULL;
    const char *behind = quote ? quote + 1 + strspn(quote + 1, " \t") : NULL;
    if (behind && (*behind == 0 || *behind == '#' || *behind == ';')) {
        *quote = 0;
        value++;
    } else {
        value = uncomment(copy);
    }
    return memmove(copy, value, strlen(value) + 1);
}

static bool is_name(const char *s)
{
    size_t n = strspn(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.");

    return n > 0 && n <= CONFIG_NAME_MAX && s[n] == 0;
}

static int parse_header(struct config *config, char *line, uint32_t number, struct config_section **section,
                        struct error *err)
{
    size_t size = strlen(line);
    char  *kind, *name;

    if (line[size - 1] != ']')
        return complain(config, number, -E_SYNTAX, err, "a section needs a closing ']'");
    line[size - 1] = 0;
    kind = trim(line + 1);
    name = kind + strcspn(kind, " \t");
    if (*name) {
        *name++ = 0;
        name = trim(name);
    } else {
        name = empty;
    }
    if (!is_name(kind) || (*name && !is_name(name)))
        return complain(config, number, -E_SYNTAX, err, "a section is [kind] or [kind name]");
    return section_add(config, kind, name, number, section, err);
}

static int parse_key(struct config *config, char *line, uint32_t number, struct config_section **section,
                     struct error *err)
{
    char *equals = strchr(line, '='), *name;
    int   rc;

    if (!equals)
        return complain(config, number, -E_SYNTAX, err, "expected 'key = value' or '[section]'");
    *equals = 0;
    name = trim(line);
    if (!is_name(name))
        return complain(config, number, -E_SYNTAX, err, "a key is made of letters, digits, '-', '_' and '.'");
    if (!*section && (rc = section_add(config, empty, empty, number, section, err)) < 0)
        return rc;
    if (++config->total > CONFIG_KEYS_MAX || (*section)->count == CONFIG_SECTION_KEYS_MAX)
        return complain(config, number, -E_LIMIT, err, "too many sections and keys");
    for (uint32_t i = 0; i < (*section)->count; i++)
        if (!strcmp((*section)->keys[i].name, name))
            return complain(config, number, -E_SYNTAX, err, "this key is in the section already");
    if (!grow((void **)&(*section)->keys, (*section)->count, &(*section)->capacity, sizeof(struct config_key)))
        return complain(config, number, -ENOMEM, err, "out of memory");
    char *value = value_of(equals + 1);
    if (!value)
        return complain(config, number, -ENOMEM, err, "out of memory");
    (*section)->keys[(*section)->count++] =
        (struct config_key) { .name = name, .raw = trim(equals + 1), .value = value, .line = number };
    return 0;
}

/* Only up to the value, which config_path() also needs as it was written. */
static void plain_blanks(char *line)
{
    char *equals = strchr(line, '=');

    if (equals)
        *equals = 0;
    typed_blanks(line);
    if (!equals)
        return;
    size_t size = strlen(line);
    memset(line + size, ' ', (size_t)(equals - line) - size);
    *equals = '=';
}

static int parse_lines(struct config *config, struct error *err)
{
    struct config_section *section = NULL;
    char                  *next = config->text;
    uint32_t               number = 0;

    while (*next) {
        char *line = next;
        int   rc = 0;

        number++;
        next += strcspn(next, "\n");
        if (next - line > CONFIG_LINE_MAX)
            return complain(config, number, -E_LIMIT, err, "the line is too long");
        if (*next)
            *next++ = 0;
        plain_blanks(line);
        line = trim(line);
        if (*line == '[')
            rc = parse_header(config, uncomment(line), number, &section, err);
        else if (*line && *line != '#' && *line != ';')
            rc = parse_key(config, line, number, &section, err);
        if (rc < 0)
            return rc;
    }
    return 0;
}

int config_parse(struct slice text, const char *file_name, struct config **ret_config, struct error *err)
{
    struct config *config;
    struct error   why;
    int            rc;

    if (text.size > CONFIG_FILE_MAX)
        return error_set(err, -E_LIMIT, "%s: longer than %d bytes", file_name, CONFIG_FILE_MAX);
    config = calloc(1, sizeof *config);
    if (!config)
        return error_set(err, -ENOMEM, "%s: out of memory", file_name);
    config->file_name = strdup(file_name);
    if (!config->file_name)
        rc = error_set(err, -ENOMEM, "%s: out of memory", file_name);
    else if ((rc = typed_text(text, &config->text, &why)) < 0)
        error_set(err, rc, "%s: %s", file_name, why.text);
    else
        rc = parse_lines(config, err);
    if (rc < 0) {
        config_free(config);
        return rc;
    }
    *ret_config = config;
    return 0;
}

int config_load(const char *path, struct config **ret_config, struct error *err)
{
    char  *text = malloc(CONFIG_FILE_MAX + 1);
    size_t size = 0;
    int    fd = -1, rc = 0;

    if (!text)
        return error_set(err, -ENOMEM, "%s: out of memory", path);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        rc = error_set(err, -errno, "%s: %s", path, strerror(errno));
    while (rc == 0 && size <= CONFIG_FILE_MAX) {
        ssize_t n = read(fd, text + size, CONFIG_FILE_MAX + 1 - size);

        if (n < 0 && errno != EINTR)
            rc = error_set(err, -errno, "%s: %s", path, strerror(errno));
        if (n == 0)
            break;
        size += n > 0 ? (size_t)n : 0;
    }
    if (fd >= 0)
        close(fd);
    if (rc == 0)
        rc = config_parse(slice_of(text, size), path, ret_config, err);
    free(text);
    return rc;
}

struct config *config_free(struct config *config)
{
    if (!config)
        return NULL;
    for (uint32_t i = 0; i < config->count; i++) {
        for (uint32_t k = 0; k < config->sections[i]->count; k++)
            free(config->sections[i]->keys[k].value);
        free(config->sections[i]->keys);
        free(config->sections[i]);
    }
    free(config->sections);
    free(config->file_name);
    free(config->text);
    free(config);
    return NULL;
}

uint32_t config_section_count(const struct config *config)
{
    return config->count;
}

struct config_section *config_section_at(struct config *config, uint32_t index)
{
    return index < config->count ? config->sections[index] : NULL;
}

struct config_section *config_find(struct config *config, const char *kind, const char *name)
{
    for (uint32_t i = 0; i < config->count; i++) {
        struct config_section *section = config->sections[i];

        if (!strcmp(section->kind, kind) && !strcmp(section->name, name)) {
            section->known = true;
            return section;
        }
    }
    return NULL;
}

const char *config_section_kind(const struct config_section *section)
{
    return section->kind;
}

const char *config_section_name(const struct config_section *section)
{
    return section->name;
}

void config_section_known(struct config_section *section)
{
    section->known = true;
}

static struct config_key *find_key(struct config_section *section, const char *name)
{
    if (!section)
        return NULL;
    section->known = true;
    for (uint32_t i = 0; i < section->count; i++)
        if (!strcmp(section->keys[i].name, name)) {
            section->keys[i].known = true;
            return &section->keys[i];
        }
    return NULL;
}

int config_string(struct config_section *section, const char *key, const char *fallback, const char **ret_value,
                  struct error *err)
{
    const struct config_key *found = find_key(section, key);

    (void)err;
    *ret_value = found ? found->value : fallback;
    return 0;
}

int config_path(struct config_section *section, const char *key, const char *fallback, const char **ret_value,
                struct error *err)
{
    const struct config_key *found = find_key(section, key);

    if (!found || !strcmp(found->raw, found->value) || access(found->raw, F_OK) != 0)
        return config_string(section, key, fallback, ret_value, err);
    log_warn("config.literal_path", "file=\"%s\" line=%u why=\"a file is named like the whole value, with its comment or quotes, and is used\"",
             section->config->file_name, found->line);
    *ret_value = found->raw;
    return 0;
}

bool config_parse_u64(const char *text, uint64_t *ret_value)
{
    return slice_u64(slice_str(text), ret_value);
}

static int number(struct config_section *section, const char *key, uint64_t fallback, uint64_t min, uint64_t max,
                  bool (*parse)(const char *, uint64_t *), const char *advice, const char *unit, uint64_t *ret_value,
                  struct error *err)
{
    const struct config_key *found = find_key(section, key);
    uint64_t                 v;

    if (!found) {
        *ret_value = fallback;
        return 0;
    }
    if (!parse(found->value, &v))
        return error_set(err, -E_SYNTAX, "%s:%u: '%s' is not a number that can be used: '%.60s'; write %s",
                         section->config->file_name, found->line, key, found->value, advice);
    if (v < min || v > max)
        return error_set(err, -E_LIMIT, "%s:%u: '%s' must be from %llu to %llu%s", section->config->file_name,
                         found->line, key, (unsigned long long)min, (unsigned long long)max, unit);
    *ret_value = v;
    return 0;
}

int config_u64(struct config_section *section, const char *key, uint64_t fallback, uint64_t min, uint64_t max,
               uint64_t *ret_value, struct error *err)
{
    return number(section, key, fallback, min, max, typed_integer, "digits only", "", ret_value, err);
}

int config_real(struct config_section *section, const char *key, double fallback, double max, double *ret_value,
                struct error *err)
{
    const struct config_key *found = find_key(section, key);
    double                   value = fallback;

    if (found && !typed_decimal(found->value, &value))
        return error_set(err, -E_SYNTAX, "%s:%u: '%s' is not a number that can be used: '%.60s'; write one such as 12.5 or 1500",
                         section->config->file_name, found->line, key, found->value);
    if (found && value > max)
        return error_set(err, -E_LIMIT, "%s:%u: '%s' must be from 0 to %.0f", section->config->file_name, found->line, key, max);
    *ret_value = value;
    return 0;
}

int config_mib(struct config_section *section, const char *key, uint64_t fallback, uint64_t min, uint64_t max,
               uint64_t *ret_value, struct error *err)
{
    return number(section, key, fallback, min, max, typed_mib, "a size such as 512M or 4G", " MiB", ret_value, err);
}

int config_seconds(struct config_section *section, const char *key, uint64_t fallback, uint64_t min, uint64_t max,
                   uint64_t *ret_value, struct error *err)
{
    return number(section, key, fallback, min, max, typed_seconds, "a duration such as 90s, 10m or 2h", " seconds", ret_value, err);
}

int config_bool(struct config_section *section, const char *key, bool fallback, bool *ret_value, struct error *err)
{
    const struct config_key *found = find_key(section, key);

    if (!found)
        *ret_value = fallback;
    else if (!typed_bool(found->value, ret_value))
        return error_set(err, -E_SYNTAX, "%s:%u: '%s' must be yes or no", section->config->file_name, found->line,
                         key);
    return 0;
}

int config_unknown(const struct config *config, struct error *err)
{
    for (uint32_t i = 0; i < config->count; i++) {
        const struct config_section *section = config->sections[i];

        if (!section->known)
            return error_set(err, -E_SYNTAX, "%s:%u: unknown section [%s%s%s]", config->file_name, section->line,
                             section->kind, *section->name ? " " : "", section->name);
        for (uint32_t k = 0; k < section->count; k++)
            if (!section->keys[k].known)
                return error_set(err, -E_SYNTAX, "%s:%u: unknown key '%s'", config->file_name,
                                 section->keys[k].line, section->keys[k].name);
    }
    return 0;
}
