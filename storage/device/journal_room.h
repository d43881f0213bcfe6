/* storage/device/journal_room.h - what a journal takes on a drive that has no space for another segment. */
#ifndef STORAGE_JOURNAL_ROOM_H
#define STORAGE_JOURNAL_ROOM_H

#include "storage/device/journal.h"

uint64_t journal_bytes_left(const struct journal *journal);

#endif
