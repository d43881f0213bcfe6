/* cmd/backup/recovery_key_file.c - see recovery_key_file.h. */
#include "cmd/backup/recovery_key_file.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/typed.h"

/* On a terminal the key ends with its line. */
static int read_text(FILE *file, char **ret, struct error *err)
{
    size_t room = 0;

    if (!isatty(fileno(file)))
        return typed_read(file, RECOVERY_FILE_MAX, ret, err);
    fputs("Recovery key: ", stderr);
    return getline(ret, &room, file) > 0 ? 0 : error_set(err, -E_SYNTAX, "no recovery key was typed");
}

int recovery_file_read(const char *path, struct recovery_key *ret, struct error *err)
{
    bool piped = strcmp(path, "-") == 0;
    struct error why = {0};
    char *text = NULL;
    FILE *file = piped ? stdin : fopen(path, "re");

    /* The argument is not repeated, because an error message can end up in a log. */
    if (!file && slice_starts_nocase(slice_str(path), SLICE(RECOVERY_TEXT_PREFIX)))
        return error_set(err, -E_SYNTAX,
                         "give the name of a file with the recovery key, or - for standard input");
    if (!file)
        return error_set(err, -errno, "%.150s: %s", path, strerror(errno));
    int rc = read_text(file, &text, &why);
    if (!piped)
        fclose(file);
    if (rc == 0) {
        rc = recovery_key_parse(slice_str(text), ret, &why);
        explicit_bzero(text, strlen(text));
    }
    free(text);
    return rc ? error_set(err, rc, "%.100s: %s", piped ? "standard input" : path, why.text) : 0;
}

void recovery_key_print(const char *text)
{
    printf("recovery key:  %s\n"
           "Keep it outside the cluster. It is not shown again, and backups cannot be restored without it.\n",
           text);
}
