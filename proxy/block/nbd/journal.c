/* proxy/block/nbd/journal.c - makes a journal, and reads what a node has left in it; see journal.h. */
#include "proxy/block/nbd/journal.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BLOCK = NBD_JOURNAL_BLOCK_BYTES, IN_BYTES = NBD_JOURNAL_BLOCKS * BLOCK };

void nbd_backlog_init(struct nbd_backlog *backlog)
{
    /* The relay adds what it has read by itself. */
    *backlog =
        (struct nbd_backlog){.requests.limit = 2 * (size_t)IN_BYTES, .replies.limit = NBD_JOURNAL_OUT_BYTES};
}

void nbd_backlog_clear(struct nbd_backlog *backlog)
{
    text_done(&backlog->requests);
    text_done(&backlog->replies);
    nbd_backlog_init(backlog);
}

struct nbd_journal *nbd_journal_map(int fd)
{
    struct stat file;

    if (fstat(fd, &file) || file.st_size != sizeof(struct nbd_journal))
        return NULL;
    void *journal = mmap(NULL, sizeof(struct nbd_journal), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (journal == MAP_FAILED)
        return NULL;
    madvise(journal, sizeof(struct nbd_journal), MADV_DONTDUMP); /* A core dump would allocate all of it. */
    return journal;
}

void nbd_journal_unmap(struct nbd_journal *journal)
{
    if (journal)
        munmap(journal, sizeof *journal);
}

struct nbd_journal *nbd_journal_new(const struct nbd_backlog *backlog, int *ret_fd)
{
    const struct text *requests = &backlog->requests, *replies = &backlog->replies;
    int fd = requests->size <= IN_BYTES ? memfd_create("nbd-journal", MFD_CLOEXEC) : -1;

    if (fd < 0)
        return NULL;
    struct nbd_journal *journal = ftruncate(fd, sizeof *journal) ? NULL : nbd_journal_map(fd);
    if (!journal) {
        close(fd);
        return NULL;
    }
    for (size_t at = 0; at < requests->size; at += BLOCK) {
        size_t left = requests->size - at;

        memcpy(journal->blocks[at / BLOCK], requests->data + at, left < BLOCK ? left : BLOCK);
        journal->head.numbers[at / BLOCK] = at / BLOCK + 1;
    }
    journal->head.received.calls[0].before = requests->size;
    if (replies->size > 0)
        memcpy(journal->out, replies->data, replies->size);
    journal->head.out_end = replies->size;
    *ret_fd = fd;
    return journal;
}

static bool unanswered(const struct nbd_journal_head *head, const struct nbd_journal_entry *entry)
{
    return entry->size > 0 && entry->start < head->parsed &&
           (entry->reply_end == 0 || entry->reply_end > head->out_end);
}

bool nbd_journal_owes(const struct nbd_journal *journal)
{
    const struct nbd_journal_head *head = &journal->head;

    for (size_t i = 0; i < NBD_JOURNAL_ENTRIES; i++)
        if (unanswered(head, &head->entries[i]))
            return true;
    return head->parsed < conn_tally_total(&head->received) || conn_tally_total(&head->sent) < head->out_end;
}

struct range {
    uint64_t start, end;
};

static int by_start(const void *a, const void *b)
{
    const struct range *x = a, *y = b;

    return (x->start > y->start) - (x->start < y->start);
}

static int copy_range(const struct nbd_journal *journal, struct range range, struct text *to)
{
    for (uint64_t at = range.start; at < range.end;) {
        uint64_t room = BLOCK - at % BLOCK, size = range.end - at < room ? range.end - at : room;
        size_t slot = 0;

        while (slot < NBD_JOURNAL_BLOCKS && journal->head.numbers[slot] != at / BLOCK + 1)
            slot++;
        if (slot == NBD_JOURNAL_BLOCKS)
            return -EBADMSG;
        text_add(to, slice_of(journal->blocks[slot] + at % BLOCK, size));
        at += size;
    }
    return to->failed ? -ENOMEM : 0;
}

static int recover_requests(const struct nbd_journal *journal, struct text *to)
{
    const struct nbd_journal_head *head = &journal->head;
    struct range ranges[NBD_JOURNAL_ENTRIES + 1];
    size_t count = 0;

    for (const struct nbd_journal_entry *e = head->entries; e < head->entries + NBD_JOURNAL_ENTRIES; e++)
        if (unanswered(head, e))
            ranges[count++] = (struct range){e->start, e->start + e->size};
    qsort(ranges, count, sizeof *ranges, by_start);
    ranges[count++] = (struct range){head->parsed, conn_tally_total(&head->received)};
    for (size_t i = 0; i < count; i++) {
        if (ranges[i].end < ranges[i].start || (i > 0 && ranges[i].start < ranges[i - 1].end))
            return -EBADMSG;
        int rc = copy_range(journal, ranges[i], to);
        if (rc)
            return rc;
    }
    return 0;
}

int nbd_journal_recover(const struct nbd_journal *journal, struct nbd_backlog *backlog)
{
    uint64_t begin = journal->head.out_begin, end = journal->head.out_end;
    uint64_t sent = conn_tally_total(&journal->head.sent);

    if (sent < begin || sent > end || end - begin > NBD_JOURNAL_OUT_BYTES)
        return -EBADMSG;
    text_add(&backlog->replies, slice_of(journal->out + (sent - begin), end - sent));
    return backlog->replies.failed ? -ENOMEM : recover_requests(journal, &backlog->requests);
}
