/* VMware's lines of 'key = "value"', as a .vmx file and the descriptor of a VMDK have them. Pure. */
#ifndef COMPUTE_IMPORT_DICTIONARY_H
#define COMPUTE_IMPORT_DICTIONARY_H

#include <jansson.h>

#include "compute/import/vm.h"

struct dictionary {
    struct vm *vm;
    struct slice text;    /* With "\n" between lines. Empty: the file is no text. */
    json_t *values;       /* Still encoded, by key in lower case. Of two, the later counts. */
    const char *encoding; /* As the file names it. */
    size_t other_line;    /* The number of the first that is no setting or comment; 0: none. */
};

void dictionary_init(struct dictionary *d, struct vm *vm, struct slice file);
void dictionary_done(struct dictionary *d);
/* Removes a setting, so that those which nobody has read are left. UTF-8 in the arena; "": it is not set. */
const char *dictionary_take(struct dictionary *d, const char *key);
/* Undoes the escapes and the file's encoding. */
const char *dictionary_decode(const struct dictionary *d, struct slice value);

#endif
