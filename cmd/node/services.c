/* cmd/node/services.c - the services that POST / leads to. */
#include "proxy/aws/call.h"
#include "proxy/iam/iam.h"

static const struct aws_service sns = { .name = "sns", .version = "2010-03-31", .xmlns = "http://sns.amazonaws.com/doc/2010-03-31/" };

const struct aws_service *const aws_services[] = { &kms_service, &aws_iam, &aws_sts, &sns, NULL };
