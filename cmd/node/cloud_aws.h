/* cmd/node/cloud_aws.h - the AWS services that a node offers beside S3. */
#ifndef CMD_CLOUD_AWS_H
#define CMD_CLOUD_AWS_H

#include "proxy/aws/aws.h"

extern const struct aws_service *const aws_services[]; /* services.c; NULL ends them. */

#endif
