/* cmd/backup/recovery_key_file.h - the recovery key as commands take it: from a file, never from an argument. */
#ifndef CMD_BACKUP_RECOVERY_KEY_FILE_H
#define CMD_BACKUP_RECOVERY_KEY_FILE_H

#include "control/recovery_key.h"

/* 'path' "-" is standard input. */
int recovery_file_read(const char *path, struct recovery_key *ret, struct error *err);
/* Shows a new key, with what to do with it. */
void recovery_key_print(const char *text);

#endif
