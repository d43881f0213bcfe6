/* Turns PKCS#12, or a certificate and its key in PEM, into one PEM bundle. What OpenSSL writes anew holds nothing else
 * that a user sent. */
#ifndef PROXY_SECRET_BUNDLE_H
#define PROXY_SECRET_BUNDLE_H

#include <openssl/bio.h>

#include "base/slice.h"

enum { BUNDLE_CERTIFICATE, BUNDLE_PRIVATE_KEY, BUNDLE_PASSPHRASE, BUNDLE_INTERMEDIATES, BUNDLE_PARTS };

struct bundle {
    struct slice pkcs12, part[BUNDLE_PARTS]; /* The parts are read if there is no PKCS#12. */
    BIO *pem;                                /* For the caller to free. */
    const char *problem;                     /* NULL: 'pem' is complete. */
};

void bundle_convert(void *bundle); /* A job for a worker. */

#endif
