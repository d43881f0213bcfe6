/* cmd/cluster/node_conf.c - see node_conf.h. */
#include "cmd/cluster/node_conf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/config.h"
#include "base/typed.h"
#include "cluster/ring_file.h"

bool node_conf_has_key(const char *line, const char *key)
{
    const char *start = line + strspn(line, " \t");
    size_t length = strlen(key);

    return strncmp(start, key, length) == 0 && start[length + strspn(start + length, " \t")] == '=';
}

int node_conf_rewrite(const char *path, void (*edit)(void *ctx, const char *line, struct text *text),
                      void *ctx, struct error *err)
{
    struct text text = {.limit = CONFIG_FILE_MAX};
    char line[CONFIG_LINE_MAX + 2];
    FILE *file = fopen(path, "re");

    if (!file)
        return error_set(err, -errno, "%.150s: %s", path, strerror(errno));
    char *all = NULL;
    bool failed = typed_read(file, CONFIG_FILE_MAX, &all, NULL) != 0;
    fclose(file);
    for (const char *at = failed ? "" : all; *at; at += strlen(line)) {
        snprintf(line, sizeof line, "%.*s", (int)strcspn(at, "\n") + 1, at);
        edit(ctx, line, &text);
    }
    free(all);
    failed |= text.failed;
    int rc = failed ? error_set(err, -EIO, "cannot read %.150s", path)
                    : ring_file_write(path, text_slice(&text), false, err);
    text_done(&text);
    return rc;
}
