/* compute/server/hypervisor/secure_boot.c - see secure_boot.h. */
#include "compute/server/hypervisor/secure_boot.h"

#include <fcntl.h>
#include <fts.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"

#define PACKAGED_FOLDER "/usr/lib/python3/dist-packages/virt/firmware/certs"
#define DATABASE_GUID SLICE("\xcb\xb2\x19\xd7\x3a\x3d\x96\x45\xa3\xbc\xda\xd0\x0e\x67\x65\x6f")
#define X509_GUID SLICE("\xa1\x59\xc0\xa5\xe4\x94\xa7\x4a\x87\xb5\xab\x15\x5c\x2b\xf0\x72")
#define MICROSOFT_GUID SLICE("\xbd\x9a\xfa\x77\x59\x03\x32\x4d\xbd\x60\x28\xf4\xe7\x8f\x78\x4b")

enum {
    /* An EFI_SIGNATURE_LIST with one entry. */
    LIST_SIZE_AT = 16,
    ENTRY_SIZE_AT = 24,
    OWNER_AT = 28,
    CERTIFICATE_AT = 44,

    CERTIFICATE_BYTES_MAX = 4096,
    CERTIFICATE_FILE_BYTES_MAX = 64 * 1024,
    FOLDER_ENTRIES_MAX = 10000
};

static const struct authority {
    const char *name, *variable;
    bool optional; /* Only the firmware of new PCI cards needs it, and Debian 13 lacks it. */
} authorities[] = {
    {"Windows UEFI CA 2023", "db", false},
    {"Microsoft UEFI CA 2023", "db", false},
    {"Microsoft Corporation KEK 2K CA 2023", "KEK", false},
    {"Microsoft Option ROM UEFI CA 2023", "db", true},
};
enum { AUTHORITIES = sizeof authorities / sizeof authorities[0] };

struct enrolment {
    struct uefi_store *store;
    uint32_t found;
    bool full;
};

int uefi_template_load(const char *path, struct uefi_template **ret, struct error *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return error_set(err, -errno, "cannot read %s: %s", path, error_text(errno));
    struct uefi_template *template = malloc(sizeof *template);
    ssize_t size = template ? read(fd, template->bytes, sizeof template->bytes) : -1;
    close(fd);
    if (size <= 0 || size == UEFI_FILE_BYTES_MAX ||
        !uefi_store_open(&template->store, template->bytes, (size_t)size)) {
        free(template);
        return error_set(err, -ENOTSUP, "cannot read %s as UEFI variables", path);
    }
    template->size = (size_t)size;
    *ret = template;
    return 0;
}

static struct slice vendor_of(const struct authority *authority)
{
    return strcmp(authority->variable, "db") == 0 ? DATABASE_GUID : UEFI_GLOBAL_GUID;
}

static bool is_enrolled(const struct uefi_store *store, const struct authority *authority)
{
    struct slice lists = uefi_store_get(store, vendor_of(authority), authority->variable);

    return memmem(lists.data, lists.size, authority->name, strlen(authority->name)) != NULL;
}

const char *secure_boot_find_missing(const struct uefi_store *store)
{
    for (const struct authority *a = authorities; a < authorities + AUTHORITIES; a++)
        if (!a->optional && !is_enrolled(store, a))
            return a->name;
    return NULL;
}

/* By subject, because every source names its files differently, and keeps other vendors' certificates beside them. */
static const struct authority *find_authority(const X509 *certificate)
{
    char name[128] = "";

    X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, name, sizeof name);
    for (const struct authority *a = authorities; a < authorities + AUTHORITIES; a++)
        if (strcmp(a->name, name) == 0)
            return a;
    return NULL;
}

static void enrol_certificate(struct enrolment *e, const X509 *certificate)
{
    uint8_t list[CERTIFICATE_AT + CERTIFICATE_BYTES_MAX] = {0}, *end = list + CERTIFICATE_AT;
    const struct authority *a = find_authority(certificate);

    if (!a || i2d_X509(certificate, NULL) > CERTIFICATE_BYTES_MAX || i2d_X509(certificate, &end) <= 0)
        return;
    e->found++;
    struct slice lists = uefi_store_get(e->store, vendor_of(a), a->variable);
    if (lists.size == 0 || is_enrolled(e->store, a))
        return;
    uint32_t size = (uint32_t)(end - list);
    slice_put(list, X509_GUID);
    put_u32le(list + LIST_SIZE_AT, size);
    put_u32le(list + ENTRY_SIZE_AT, size - OWNER_AT);
    slice_put(list + OWNER_AT, MICROSOFT_GUID);
    e->full |= !uefi_store_set(e->store, vendor_of(a), a->variable, lists, slice_of(list, size));
}

/* Microsoft publishes DER. A PEM file may hold several certificates. */
static void enrol_file(struct enrolment *e, const char *path)
{
    FILE *file = fopen(path, "rbe");

    if (!file)
        return;
    X509 *certificate = d2i_X509_fp(file, NULL);
    if (!certificate)
        rewind(file);
    do {
        if (certificate)
            enrol_certificate(e, certificate);
        X509_free(certificate);
    } while ((certificate = PEM_read_X509(file, NULL, NULL, "")) != NULL);
    fclose(file);
    ERR_clear_error();
}

static int compare_names(const FTSENT **a, const FTSENT **b)
{
    return strcmp((*a)->fts_name, (*b)->fts_name);
}

static void enrol_folder(struct enrolment *e, const char *folder)
{
    FTS *walk = fts_open((char *[]){(char *)folder, NULL}, FTS_LOGICAL | FTS_NOCHDIR, compare_names);
    const FTSENT *entry;

    if (!walk)
        return;
    for (int i = 0; i < FOLDER_ENTRIES_MAX && (entry = fts_read(walk)) != NULL; i++)
        if (entry->fts_info == FTS_F && entry->fts_statp->st_size <= CERTIFICATE_FILE_BYTES_MAX)
            enrol_file(e, entry->fts_path);
    fts_close(walk);
}

int secure_boot_enrol(struct uefi_store *store, const char *folder, struct error *err)
{
    struct enrolment e = {.store = store};

    if (folder) {
        if (access(folder, R_OK) != 0)
            return error_set(err, -EINVAL, "secure-boot-certificates: cannot read %s: %s", folder,
                             error_text(errno));
        enrol_folder(&e, folder);
        if (e.found == 0)
            return error_set(err, -EINVAL,
                             "secure-boot-certificates: %s has none of Microsoft's certificates of 2023, "
                             "such as '%s'",
                             folder, authorities[0].name);
    }
    enrol_folder(&e, PACKAGED_FOLDER);
    return e.full ? error_set(err, -E_LIMIT, "OVMF's variables have no room for more certificates") : 0;
}
