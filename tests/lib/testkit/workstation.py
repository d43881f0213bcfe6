"""A machine that is no node, with copies of the credential files, on which each stock client stores a marked file."""
import contextlib
import os
import shutil
import subprocess
from pathlib import Path
from types import SimpleNamespace

from testkit import pages
from testkit.automation import PREFIX
from testkit.cloud import TOP, check
from testkit.migration import Shell

MARK = 'MARKED-CONTENT-4f1c'
CUSTOMER_KEY = 'customer-key-of-thirty-two-bytes'
OPERATIONS = Path(TOP, 'docs/operations')
GO = 'export SSL_CERT_FILE=$AWS_CA_BUNDLE; unset AWS_CA_BUNDLE\n'
AWS = 'aws() { /usr/bin/aws --endpoint-url "$AWS_ENDPOINT_URL" "$@"; }\n'
# Each leaves a copy of the file `marked` in `back`. docs/operations/security.md has their settings for the CA.
CLIENTS = {
    'openstack': '''openstack container create by-openstack; openstack object create by-openstack marked
        openstack object save --file back by-openstack marked''',
    'openstack with an image': '''openstack image create --disk-format raw --file marked marked
        openstack image save --file back marked''',
    'swift': 'swift upload by-swift marked; swift download --output back by-swift marked',
    'cinder': '''cinder create --name by-cinder --metadata "mark=$MARK" -- 1
        cinder show by-cinder | grep "$MARK"; cp marked back''',
    'aws with SSE-C': AWS + '''aws s3 mb s3://by-aws
        aws s3 cp --sse-c --sse-c-key "$CUSTOMER_KEY" marked s3://by-aws/marked
        aws s3 cp --sse-c --sse-c-key "$CUSTOMER_KEY" s3://by-aws/marked back''',
    'curl with a signed link': AWS + '''aws s3 mb s3://by-curl; aws s3 cp marked s3://by-curl/marked
        curl -fsS --cacert "$AWS_CA_BUNDLE" -o back "$(aws s3 presign s3://by-curl/marked)"''',
    'boto3': '''python3 -c 'import boto3, os
s3 = boto3.client("s3", endpoint_url=os.environ["AWS_ENDPOINT_URL"])
s3.create_bucket(Bucket="by-boto")
s3.upload_file("marked", "by-boto", "marked")
s3.download_file("by-boto", "marked", "back")' ''',
    's3cmd': '''host=${AWS_ENDPOINT_URL#*//}
        for step in 'mb s3://by-s3cmd' 'put marked s3://by-s3cmd' 'get s3://by-s3cmd/marked back'; do
            s3cmd --host "$host" --host-bucket "$host" --region us-east-1 --ca-certs "$AWS_CA_BUNDLE" $step
        done''',
    'rclone with S3': GO + '''far=":s3,provider=Other,env_auth,endpoint='$AWS_ENDPOINT_URL':by-rclone/marked"
        /usr/bin/rclone copyto marked "$far"; /usr/bin/rclone copyto "$far" back''',
    'rclone with Swift': GO + '''far=:swift,env_auth:by-rclone-swift/marked
        /usr/bin/rclone copyto marked "$far"; /usr/bin/rclone copyto "$far" back''',
    'restic': GO + '''export RESTIC_REPOSITORY=s3:$AWS_ENDPOINT_URL/by-restic RESTIC_PASSWORD=secret
        restic init; restic backup marked; restic dump latest marked >back''',
    'mc': GO + '''mc alias set cloud "$AWS_ENDPOINT_URL" "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"
        mc mb cloud/by-mc; mc cp marked cloud/by-mc; mc cp cloud/by-mc/marked back''',
    's3fs': AWS + '''aws s3 mb s3://by-s3fs; mkdir mounted
        CURL_CA_BUNDLE=$AWS_CA_BUNDLE s3fs by-s3fs mounted -o "url=$AWS_ENDPOINT_URL,use_path_request_style"
        trap 'umount mounted' EXIT; cp marked mounted; aws s3 cp s3://by-s3fs/marked back''',
}
# The provider has the library of Kubernetes' drivers, and gets the settings of their cloud.conf.
OPENSTACK_STACK = '''terraform {
  required_providers {
    openstack = { source = "registry.terraform.io/hashicorp/openstack" }
  }
}
provider "openstack" {
  auth_url = "%s"
  region = "RegionOne"
  application_credential_id = "%s"
  application_credential_secret = "%s"
  cacert_file = "%s"
}
resource "openstack_blockstorage_volume_v3" "claim" { size = 1 }
resource "openstack_networking_secgroup_v2" "service" { name = "service" }
data "openstack_compute_flavor_v2" "node" { name = "m1.small" }
'''


class Workstation(Shell):
    def __init__(self, top, files):
        """'files' has the texts of openrc and s3.env."""
        super().__init__(SimpleNamespace(dir=top, data=top))
        for name, text in files.items():
            Path(top, name).write_text(text)
        (self.home / 'marked').write_text((MARK.ljust(31) + '\n') * (1 << 16))
        (self.home / 'tofurc').write_text(
            f'provider_installation {{\n  filesystem_mirror {{ path = "{PREFIX}/plugins" }}\n}}\n')
        self.env |= {'MARK': MARK, 'CUSTOMER_KEY': CUSTOMER_KEY, 'TF_CLI_CONFIG_FILE': str(self.home / 'tofurc'),
                     'TF_INPUT': '0', 'TF_CLI_ARGS': '-no-color', 'AWS_EC2_METADATA_DISABLED': 'true',
                     'AWS_MAX_ATTEMPTS': '2'}

    def output(self, script):
        self.run(f'{{ {script}\n}} >output')
        return (self.home / 'output').read_text().split()

    def use(self, client):
        self.run(f'rm -f back\n{CLIENTS[client]}\ncmp marked back')

    def account_number(self):
        """As OpenTofu's AWS provider is told it."""
        return self.output('''python3 -c 'import boto3, botocore.config, os
config = botocore.config.Config(user_agent="terraform-provider-aws/6")
sts = boto3.client("sts", endpoint_url=os.environ["AWS_ENDPOINT_URL"], config=config)
print(sts.get_caller_identity()["Account"])' ''')[0]

    def use_terraform_page(self):
        provider, = pages.blocks(pages.section(OPERATIONS / 'automation.md', 'The AWS provider'), 'hcl')
        shutil.copytree(Path(TOP, 'tests/long/s3/aws_stack'), self.home / 'aws')
        (self.home / 'aws/provider.tf').write_text(provider)
        for step in 'init', 'apply -auto-approve', 'destroy -auto-approve':
            self.run(f'cd aws; {PREFIX}/bin/tofu {step}')

    def use_kubernetes_page(self):
        """Returns the secret of the application credential."""
        section = pages.section(OPERATIONS / 'kubernetes.md', 'The credential and cloud.conf')
        check('\nca-file=' in pages.blocks(section, 'text')[0])
        create = pages.blocks(section, 'sh')[0].strip()
        url, ca, name, secret = self.output(f'printenv OS_AUTH_URL OS_CACERT; {create} -f value -c id -c secret')
        folder = self.home / 'kubernetes'
        folder.mkdir()
        (folder / 'main.tf').write_text(OPENSTACK_STACK % (url, name, secret, ca))
        for step in ['init'], ['apply', '-auto-approve'], ['destroy', '-auto-approve']:
            done = subprocess.run([os.path.join(PREFIX, 'bin/tofu'), *step], cwd=folder, env=self.env, text=True,
                                  capture_output=True, timeout=600)
            check(done.returncode == 0, done.stderr)
        return secret

    def use_migration_page(self):
        with contextlib.ExitStack() as stack:
            self.start_minio(stack)
            self.run('''mc mb setup/moved setup/history; mc version enable setup/history
                mc cp marked setup/moved; mc cp marked setup/history''')
            for block in pages.blocks(pages.section(OPERATIONS / 'migration.md', 'From MinIO'), 'sh'):
                self.run(block)
        self.run(AWS + 'for bucket in moved history; do aws s3 cp s3://$bucket/marked - | cmp - marked; done')
