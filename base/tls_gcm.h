/* A faster AES-128-GCM for TLS 1.3 between nodes. Inside base/ only.
 *
 * OpenSSL before 3.1 does not use the vector AES instructions, and is a third as fast as Intel's Multi-Buffer
 * library, which does. This offers that library's cipher to OpenSSL as a provider; TLS itself stays OpenSSL's. */
#ifndef BASE_TLS_GCM_H
#define BASE_TLS_GCM_H

#include <openssl/types.h>
#include <stdbool.h>

/* The property query that prefers it. TLS 1.2 cannot use it. */
#define TLS_GCM_PROPERTIES "?provider=ringstack"

/* A library context with that cipher beside the default ones, for as long as the process runs. NULL: the program
 * was built without it, or the system asks for FIPS algorithms. Any thread. */
OSSL_LIB_CTX *tls_gcm_library(void);
bool tls_gcm_is_faster(void); /* On this processor. */

#endif
