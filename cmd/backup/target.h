/* cmd/backup/target.h - the options that describe a target, for `ringstack target` and for restores without a cloud. */
#ifndef CMD_BACKUP_TARGET_H
#define CMD_BACKUP_TARGET_H

#include <jansson.h>

#include "base/cli.h"
#include "base/error.h"

/* NULL: not given. */
struct target_options {
    const char *endpoint, *region, *access_key, *secret_file, *ca_file, *bucket, *prefix;
};

/* clang-format off */
#define TARGET_CLI_OPTIONS(o) \
    {"endpoint", CLI_STRING, "URL", "the target's S3 endpoint, such as https://s3.example.org", &(o).endpoint, 0, 0}, \
    {"region", CLI_STRING, "NAME", "its region (default: us-east-1)", &(o).region, 0, 0}, \
    {"access-key", CLI_STRING, "ID", "its access key", &(o).access_key, 0, 0}, \
    {"secret-key-file", CLI_STRING, "FILE", "a file with its secret key; '-' is standard input", &(o).secret_file, 0, 0}, \
    {"ca-file", CLI_STRING, "FILE", "trust these PEM certificates instead of the system's; '' undoes that", &(o).ca_file, 0, 0}, \
    {"bucket", CLI_STRING, "NAME", "an existing bucket there for backups", &(o).bucket, 0, 0}, \
    {"prefix", CLI_STRING, "PATH", "the folder for backups in that bucket", &(o).prefix, 0, 0}
/* clang-format on */

/* Reads the files, and sets the members of the admin call for the options that were given. */
int target_options_request(const struct target_options *options, json_t *request, struct error *err);

#endif
