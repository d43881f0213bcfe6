/* proxy/block/nbd/loan.c - writes the journal of a borrowed socket; see loan.h.
 *
 * The order of the stores to the journal's head is what makes a kill safe. They are atomic, which keeps that order. */
#include "proxy/block/nbd/loan.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "proxy/block/nbd/journal.h"
#include "proxy/block/nbd/nbd.h"
#include "proxy/block/nbd/relay.h"

enum {
    BLOCK = NBD_JOURNAL_BLOCK_BYTES,
    BLOCKS = NBD_JOURNAL_BLOCKS,
    COPY_BYTES = 2 * 1024 * 1024, /* Then other tasks get a turn. */
    IDLE_MS = 5000,
    IDLE_BYTES = 2 * BLOCK /* What an idle connection keeps in each direction. */
};

static_assert((int)NBD_REQUESTS_MAX <= NBD_JOURNAL_ENTRIES, "each request in flight has an entry");
static_assert((int)DISK_REQUEST_MAX + 2 * BLOCK < NBD_JOURNAL_OUT_BYTES, "a reply fits");
static_assert((int)DISK_REQUEST_MAX / BLOCK + 3 < BLOCKS, "a request fits");

struct nbd_loan {
    struct env *env;
    struct conn *relay, *client;
    struct nbd_journal *journal;
    struct nbd_journal_head *head;
    uint64_t given;           /* The position up to which the reader has the stream. */
    uint64_t placed;          /* So many of the stream's blocks have had a slot. */
    uint32_t slots;           /* None from here on was ever used. */
    uint16_t slot_of[BLOCKS]; /* By a block's number modulo BLOCKS, for blocks from 'parsed' on. */
    uint8_t holds[BLOCKS];    /* By slot: the entries that have bytes there. */
    struct waitq room;        /* The reader, until a slot is free. */
    bool cut;
    size_t added;    /* Bytes in 'out' that are being added or sent. */
    size_t out_used; /* The most since it was trimmed. */
    uint32_t answered[NBD_JOURNAL_ENTRIES], answered_count;
};

/* --- Life. --- */

static bool adopt_journal(struct nbd_loan *loan, int fd)
{
    loan->journal = nbd_journal_map(fd);
    /* The kernel gives up a page fault of a process that is being killed, and a tally would then miss a call. */
    if (!loan->journal || mlock(loan->journal, offsetof(struct nbd_journal_head, parsed)))
        return false;
    loan->head = &loan->journal->head;
    loan->placed = (conn_tally_total(&loan->head->received) + BLOCK - 1) / BLOCK;
    loan->added = loan->out_used = loan->head->out_end;
    if (loan->placed > BLOCKS || loan->added > NBD_JOURNAL_OUT_BYTES)
        return false;
    for (; loan->slots < loan->placed; loan->slots++)
        loan->slot_of[loan->slots] = (uint16_t)loan->slots;
    conn_keep_tally(loan->client, &loan->head->received, &loan->head->sent);
    return true;
}

int nbd_loan_take(struct env *env, struct conn *relay, int64_t deadline, struct nbd_loan **ret_loan)
{
    char note[sizeof NBD_LOAN_MAGIC - 1] = {0};
    struct nbd_loan *loan = NULL;
    struct conn *client = NULL;
    int fd = -1, rc = conn_borrow(relay, note, sizeof note, deadline, &client, &fd);

    if (rc && rc != -EBADMSG)
        return rc;
    if (rc == 0 && memcmp(note, NBD_LOAN_MAGIC, sizeof note) == 0)
        loan = malloc(sizeof *loan);
    if (loan)
        *loan = (struct nbd_loan){.env = env, .relay = relay, .client = client};
    else
        conn_free(client);
    if (loan && !adopt_journal(loan, fd))
        loan = nbd_loan_free(loan);
    if (fd >= 0)
        close(fd);
    *ret_loan = loan;
    if (loan || memcmp(note, NBD_NO_LOAN_MAGIC, sizeof note) == 0)
        return 0;
    return conn_write(relay, &(struct iovec){&(uint8_t){NBD_LOAN_DECLINED}, 1}, 1, deadline);
}

struct nbd_loan *nbd_loan_free(struct nbd_loan *loan)
{
    if (!loan)
        return NULL;
    conn_free(loan->client);
    nbd_journal_unmap(loan->journal);
    free(loan);
    return NULL;
}

void nbd_loan_cut(struct nbd_loan *loan)
{
    loan->cut = true;
    conn_shutdown(loan->client);
    waitq_wake_all(&loan->room);
}

void nbd_loan_drop(struct nbd_loan *loan)
{
    loan->head->dropped = 1;
}

bool nbd_loan_hung_up(const struct nbd_loan *loan)
{
    return conn_hung_up(loan->client);
}

/* --- Memory. --- */

static bool is_free(const struct nbd_loan *loan, uint32_t slot)
{
    return loan->holds[slot] == 0 && loan->head->numbers[slot] <= loan->head->parsed / BLOCK;
}

static void trim(struct nbd_loan *loan, size_t kept_bytes)
{
    for (uint32_t slot = (uint32_t)(kept_bytes / BLOCK); slot < loan->slots; slot++) {
        if (loan->head->numbers[slot] == 0 || !is_free(loan, slot))
            continue;
        loan->head->numbers[slot] = 0;
        madvise(loan->journal->blocks[slot], BLOCK, MADV_REMOVE);
    }
    if (loan->added > 0 || loan->out_used <= kept_bytes)
        return;
    madvise(loan->journal->out + kept_bytes, NBD_JOURNAL_OUT_BYTES - kept_bytes, MADV_REMOVE);
    loan->out_used = kept_bytes;
}

int nbd_loan_watch(struct nbd_loan *loan)
{
    const int64_t period = IDLE_MS * NS_PER_MS;

    for (;;) {
        uint64_t before = loan->given;
        /* All connections of a loop wake it together. */
        int rc = conn_wait_readable(loan->relay, (env_now(loan->env) / period + 1) * period);

        if (rc != -ETIMEDOUT)
            return rc;
        if (loan->given == before)
            trim(loan, IDLE_BYTES);
    }
}

/* --- Requests. --- */

/* The lowest free slot keeps the journal small, and in the processor's cache. */
WAITS static int place_block(struct nbd_loan *loan, int64_t deadline)
{
    while (!loan->cut) {
        for (uint32_t slot = 0; slot < BLOCKS; slot++) {
            if (!is_free(loan, slot))
                continue;
            loan->slot_of[loan->placed % BLOCKS] = (uint16_t)slot;
            loan->head->numbers[slot] = ++loan->placed;
            loan->slots = slot < loan->slots ? loan->slots : slot + 1;
            return 0;
        }
        int rc = waitq_wait(&loan->room, deadline);
        if (rc)
            return rc;
    }
    return -E_CLOSED;
}

int nbd_loan_read(void *arg, void *data, size_t capacity, int64_t deadline, size_t *ret_size)
{
    struct nbd_loan *loan = arg;
    uint64_t number = loan->given / BLOCK, unread = conn_tally_total(&loan->head->received) - loan->given;
    size_t offset = loan->given % BLOCK, size = capacity < BLOCK - offset ? capacity : BLOCK - offset;
    int rc = number < loan->placed ? 0 : place_block(loan, deadline);

    if (rc)
        return rc;
    uint8_t *place = loan->journal->blocks[loan->slot_of[number % BLOCKS]] + offset;
    if (unread == 0)
        rc = conn_read(loan->client, place, size, deadline, &size);
    else if (unread < size) /* The end of the backlog. */
        size = unread;
    if (rc)
        return rc;
    memcpy(data, place, size);
    loan->given += size;
    *ret_size = size;
    return 0;
}

int nbd_loan_read_ahead(struct nbd_loan *loan, size_t size, int64_t deadline)
{
    uint64_t end = loan->given + size;

    for (uint64_t at = conn_tally_total(&loan->head->received); at < end; at += size) {
        uint64_t number = at / BLOCK, room = BLOCK - at % BLOCK;
        int rc = number < loan->placed ? 0 : place_block(loan, deadline);

        if (rc)
            return rc;
        uint8_t *place = loan->journal->blocks[loan->slot_of[number % BLOCKS]] + at % BLOCK;
        rc = conn_read(loan->client, place, end - at < room ? end - at : room, deadline, &size);
        if (rc || size == 0)
            return rc ? rc : -E_CLOSED;
    }
    return 0;
}

int nbd_loan_note(struct nbd_loan *loan, uint64_t size, uint32_t *ret_entry)
{
    struct nbd_journal_head *head = loan->head;
    uint64_t start = head->parsed;
    uint32_t i = 0;

    assert(size > 0 && start + size <= loan->given);
    while (i < NBD_JOURNAL_ENTRIES && head->entries[i].size > 0)
        i++;
    if (i == NBD_JOURNAL_ENTRIES)
        return -ECANCELED;
    for (uint64_t number = start / BLOCK; number <= (start + size - 1) / BLOCK; number++)
        loan->holds[loan->slot_of[number % BLOCKS]]++;
    head->entries[i].reply_end = 0;
    head->entries[i].start = start;
    head->entries[i].size = size;
    head->parsed = start + size; /* This store moves the request from the unparsed rest to its entry. */
    *ret_entry = i;
    return 0;
}

/* Returns the request's size. */
static uint64_t release(struct nbd_loan *loan, struct nbd_journal_entry *entry)
{
    uint64_t size = entry->size, first = entry->start / BLOCK + 1,
             last = (entry->start + size - 1) / BLOCK + 1;

    entry->size = 0;
    for (uint32_t slot = 0; slot < loan->slots; slot++) {
        uint64_t number = loan->head->numbers[slot];

        if (number < first || number > last)
            continue;
        assert(loan->holds[slot] > 0);
        loan->holds[slot]--;
    }
    return size;
}

/* --- Replies. --- */

int nbd_loan_add_reply(struct nbd_loan *loan, uint32_t entry, const struct iovec *iov, uint32_t count)
{
    struct nbd_journal_head *head = loan->head;
    size_t turn_end = loan->added + COPY_BYTES;

    assert(conn_tally_total(&head->sent) == head->out_end && loan->answered_count < NBD_JOURNAL_ENTRIES);
    head->out_begin = head->out_end;
    for (uint32_t i = 0; i < count; i++) {
        if (loan->added >= turn_end) {
            turn_end = loan->added + COPY_BYTES;
            if (task_yield())
                return -ECANCELED;
        }
        assert(iov[i].iov_len <= NBD_JOURNAL_OUT_BYTES - loan->added);
        memcpy(loan->journal->out + loan->added, iov[i].iov_base, iov[i].iov_len);
        loan->added += iov[i].iov_len;
    }
    head->entries[entry].reply_end = head->out_begin + loan->added;
    loan->answered[loan->answered_count++] = entry;
    return 0;
}

int nbd_loan_send(struct nbd_loan *loan, int64_t deadline)
{
    struct nbd_journal_head *head = loan->head;
    bool large = loan->added > NBD_RELAYED_BYTES;

    head->out_end = head->out_begin + loan->added; /* This store answers all of their requests. */
    loan->out_used = loan->added > loan->out_used ? loan->added : loan->out_used;
    while (loan->answered_count > 0)
        large |= release(loan, &head->entries[loan->answered[--loan->answered_count]]) > NBD_RELAYED_BYTES;
    waitq_wake_all(&loan->room);
    int rc = conn_write(loan->client, &(struct iovec){loan->journal->out, loan->added}, 1, deadline);
    if (rc)
        return rc;
    loan->added = 0;
    if (large) /* Only requests in flight count against the room that all connections share. */
        trim(loan, NBD_RELAYED_BYTES + 16 * BLOCK);
    return 0;
}
