/* cmd/node/cloud_https.h - decides whether a proxy serves HTTPS, plain HTTP or both, and follows changes of that. */
#ifndef CMD_NODE_CLOUD_HTTPS_H
#define CMD_NODE_CLOUD_HTTPS_H

#include "cmd/node/assembly.h"

#define CREDENTIALS_MADE_KEY "cloud/credentials" /* The first users exist. */

/* `dev --plain-http`. Before the start. */
void cloud_https_allow_plain(void);
/* Before the services start. Puts a certificate into the plan, where one can be had. */
WAITS int cloud_https_start(struct cloud *cloud, struct error *err);
/* Can other machines reach the APIs? */
bool cloud_is_exposed(const struct cloud *cloud);
/* Once the credential files are written. */
WAITS int cloud_https_follow(struct cloud *cloud);
/* Of the URLs that clients are given: "https" or "http". */
const char *cloud_scheme(const struct cloud *cloud);

/* cloud_credentials.c: moves the credential files to HTTPS where that has become the rule, and back where the CA's
 * certificate has gone. They name the CA only where it has signed. */
WAITS void cloud_credentials_secure(struct cloud *cloud);
/* Once the start has succeeded: writes the URLs that a reload has changed. */
WAITS void cloud_credentials_settle(struct cloud *cloud);

/* dev_certificate.c: issues DATA/tls/public.pem, and first the CA if there is none. */
int dev_certificate_issue(struct cloud *cloud, struct error *err);

#endif
