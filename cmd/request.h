/* cmd/request.h - options of a command as members of its request. A text or path that is NULL sets nothing. */
#ifndef CMD_REQUEST_H
#define CMD_REQUEST_H

#include <jansson.h>

#include "base/cli.h"
#include "base/error.h"

int request_set_text(json_t *request, const char *member, const char *text, struct error *err);
/* The text of a file as people write it, without blanks around. "-" is standard input, and "" gives "". */
int request_set_file(json_t *request, const char *member, const char *path, struct error *err);
int request_set_list(json_t *request, const char *member, const struct cli_list *list, struct error *err);

#endif
