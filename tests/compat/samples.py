"""Stores data of every kind in a cloud, and lists the probes that read it back."""
import json
import random

from probes import DISK_OFFSETS, MIB
from testkit.guest_vm import small_image

PREFIXES = {'identity': '/v3', 'volume': '/v3', 'network': '/v2.0', 'compute': '/v2.1'}


def content(seed, size):
    """Repeats with an odd period, so that misplaced bytes show and the archive stays small."""
    return (random.Random(seed).randbytes(251) * (size // 251 + 1))[:size]


def policy(**statement):
    return json.dumps({'Version': '2012-10-17', 'Statement': [{'Effect': 'Allow', **statement}]})


class Samples:
    def __init__(self, probes):
        self.probes, self.reads = probes, []
        self.names = {}   # IDs of the samples that are looked at or changed in a way of their own.

    def read(self, *probe):
        self.reads.append(probe)

    def create(self, service, member, path=None, status=None, **fields):
        path = PREFIXES[service] + (path or '/%ss' % member)
        created = self.probes.call(service, 'POST', path, {member: fields})[member]
        key = created.get('id') or created['name']
        if status:
            self.probes.wait(service, '%s/%s' % (path, key), status)
        self.read('get', service, '%s/%s' % (path, key))
        return key

    def put(self, service, path, body=None):
        self.probes.call(service, 'PUT', path, body)
        self.read('get', service, path)

    def identity(self):
        domain = self.create('identity', 'domain', name='example')
        project = self.create('identity', 'project', name='team', domain_id=domain, tags=['a'])
        user = self.create('identity', 'user', name='user', domain_id=domain, password='sample password')
        group = self.create('identity', 'group', name='group', domain_id=domain)
        role = self.create('identity', 'role', name='auditor')
        self.create('identity', 'region', id='RegionTwo')
        service = self.create('identity', 'service', name='sample', type='sample')
        self.create('identity', 'endpoint', service_id=service, interface='public', url='http://127.0.0.1:1/')
        self.create('identity', 'credential', user_id=user, type='cert', blob='sample blob')
        self.probes.call('identity', 'PUT', f'/v3/groups/{group}/users/{user}')
        self.probes.call('identity', 'PUT', f'/v3/projects/{project}/groups/{group}/roles/{role}')
        self.probes.call('identity', 'POST', '/v3/registered_limits',
                         {'registered_limits': [{'service_id': service, 'resource_name': 'r', 'default_limit': 3}]})
        self.read('get', 'identity', '/v3/registered_limits')
        self.read('get', 'identity', f'/v3/role_assignments?effective&user.id={user}')
        self.read('login', {'methods': ['password'], 'password': {'user': {'id': user, 'password': 'sample password'}}})
        admin = self.probes.call('identity', 'GET', '/v3/users?name=admin')['users'][0]['id']
        self.create('identity', 'trust', '/OS-TRUST/trusts', trustor_user_id=admin, trustee_user_id=user,
                    impersonation=False, project_id=self.probes.api.project, roles=[{'name': 'admin'}])
        kind = 'application_credential'
        key = self.create('identity', kind, f'/users/{admin}/{kind}s', name='robot', secret='sample secret')
        self.read('login', {'methods': [kind], kind: {'id': key, 'secret': 'sample secret'}})

    def swift(self, prefix):
        def put(path, body=None, headers=None, query=''):
            self.probes.call('swift', 'PUT', account + path + query, body, headers)
            self.read('swift', account + path)

        account = '/v1/AUTH_%s/' % self.probes.api.project
        for storage_policy in ('replicated-3', 'ec-4-2'):
            container = prefix + storage_policy
            put(container, None, {'X-Storage-Policy': storage_policy, 'X-Container-Read': '.r:*'})
            for size in (0, 100, 20000, 5 * MIB + 1):
                put(f'{container}/caf%C3%A9/{size}', content(size, size), {'X-Object-Meta-Size': str(size)})
            put(container + '/expires', b'late', {'X-Delete-At': '4000000000'})
            put(container + '/dlo', b'', {'X-Object-Manifest': container + '/caf'})
            put(container + '/slo', [{'path': f'/{container}/caf\xe9/{size}'} for size in (20000, 100)],
                query='?multipart-manifest=put')
            self.probes.call('swift', 'PUT', account + container + '/deleted', content(0, 20000))
            self.probes.call('swift', 'DELETE', account + container + '/deleted')

    def swift_links_and_archives(self):
        def put(path, body=b'', headers=None):
            self.probes.call('swift', 'PUT', account + path, body, headers)
            self.read('swift', account + path.split('?')[0])

        account = '/v1/AUTH_%s/' % self.probes.api.project
        self.probes.call('swift', 'POST', account, None, {'X-Account-Access-Control': '{"read-only": ["a:b"]}',
                                                          'X-Account-Rfc-Compliant-Etags': 'false'})
        self.read('swift', account)
        put('archive')
        put('links', headers={'X-History-Location': 'archive', 'X-Container-Rfc-Compliant-Etags': 'true'})
        for version in b'archived', b'current':
            put('links/o', version)
        put('links/dynamic', headers={'X-Symlink-Target': 'links/o'})
        put('links/inline?multipart-manifest=put', [{'data': 'QQ=='}, {'path': '/links/dynamic'}])
        etag = self.probes.request('swift', 'HEAD', account + 'links/inline')[1]['X-Manifest-Etag']
        put('links/static', headers={'X-Symlink-Target': 'links/inline', 'X-Symlink-Target-Etag': etag})
        for container in 'links', 'archive':
            self.read('get', 'swift', account + container + '?format=json')

    def swift_unlinked_version(self):
        """An administrator's quota, and a name with a version but no current one."""
        account = self.probes.account
        self.probes.call('swift', 'PUT', account + 'unlinked', None,
                         {'X-Versions-Enabled': 'true', 'X-Container-Quota-Bytes': '1000'})
        self.probes.call('swift', 'PUT', account + 'unlinked/o', b'kept')
        self.probes.call('swift', 'DELETE', account + 'unlinked/o?version-id=null')
        self.read('swift', account + 'unlinked?format=json')
        self.read('get', 'swift', account + 'unlinked?versions&format=json')

    def sharded_container(self):
        path = '/v1/AUTH_%s/sharded' % self.probes.api.project
        self.probes.call('swift', 'PUT', path)
        for number in range(300):
            self.probes.call('swift', 'PUT', '%s/%03d' % (path, number), b'x')
        self.read('get', 'swift', path + '?format=json')

    def s3(self):
        s3, kms, bucket = self.probes.client('s3'), self.probes.client('kms'), {'Bucket': 'samples'}
        key = kms.create_key(Description='sample')['KeyMetadata']['KeyId']
        kms.create_alias(AliasName='alias/sample', TargetKeyId=key)
        self.read('aws', 'kms', 'describe_key', {'KeyId': 'alias/sample'})
        self.read('decrypt', kms.encrypt(KeyId=key, Plaintext=b'sealed')['CiphertextBlob'].hex())
        s3.create_bucket(**bucket, ObjectLockEnabledForBucket=True)
        customer_key = {'SSECustomerAlgorithm': 'AES256', 'SSECustomerKey': 'k' * 32}
        for name, options in {'plain': {'Tagging': 'a=b', 'ObjectLockLegalHoldStatus': 'ON',
                                        'ChecksumAlgorithm': 'CRC32'},
                              'sse-s3': {'ServerSideEncryption': 'AES256'}, 'sse-c': customer_key,
                              'sse-kms': {'ServerSideEncryption': 'aws:kms', 'SSEKMSKeyId': key}}.items():
            for size in (100, 70000):
                version = s3.put_object(**bucket, Key=name, Body=content(name, size), **options)['VersionId']
                self.read('aws', 's3', 'get_object', {**bucket, 'Key': name, 'VersionId': version,
                                                      'ChecksumMode': 'ENABLED',
                                                      **(customer_key if name == 'sse-c' else {})})
        s3.delete_object(**bucket, Key='plain')
        for name in ('unfinished', 'multipart'):
            upload = {**bucket, 'Key': name, 'UploadId': s3.create_multipart_upload(**bucket, Key=name)['UploadId']}
            parts = [{'PartNumber': n, 'ETag': s3.upload_part(**upload, PartNumber=n, Body=content(n, size))['ETag']}
                     for n, size in ((1, 5 * MIB), (2, 7))]
            if name == 'unfinished':
                self.read('aws', 's3', 'list_parts', upload)
        s3.complete_multipart_upload(**upload, MultipartUpload={'Parts': parts})
        self.read('aws', 's3', 'get_object', {**bucket, 'Key': 'multipart'})
        self.read('aws', 's3', 'list_object_versions', bucket)
        for name, setting in {
            'tagging': {'Tagging': {'TagSet': [{'Key': 'a', 'Value': 'b'}]}},
            'acl': {'ACL': 'authenticated-read'},
            'policy': {'Policy': policy(Principal='*', Action='s3:GetObject', Resource='arn:aws:s3:::samples/open/*')},
            'cors': {'CORSConfiguration': {'CORSRules': [{'AllowedMethods': ['GET'], 'AllowedOrigins': ['*']}]}},
            'lifecycle_configuration': {'LifecycleConfiguration': {'Rules': [
                {'Status': 'Enabled', 'Filter': {'Prefix': 'tmp/'}, 'Expiration': {'Days': 3}}]}},
        }.items():
            getattr(s3, 'put_bucket_' + name)(**bucket, **setting)
            self.read('aws', 's3', 'get_bucket_' + name, bucket)

    def iam(self):
        iam = self.probes.client('iam')
        user = iam.create_user(UserName='reader')['User']['Arn']
        iam.put_user_policy(UserName='reader', PolicyName='p', PolicyDocument=policy(Action='s3:*', Resource='*'))
        iam.create_role(RoleName='r', AssumeRolePolicyDocument=policy(Action='sts:AssumeRole', Principal={'AWS': user}))
        key = iam.create_access_key(UserName='reader')['AccessKey']
        self.read('aws', 'iam', 'get_role', {'RoleName': 'r'})
        self.read('aws', 's3', 'list_objects_v2', {'Bucket': 'samples'}, (key['AccessKeyId'], key['SecretAccessKey']))

    def made_keys(self):
        iam, path = self.probes.client('iam'), '/v1/AUTH_%s/keyed' % self.probes.api.project
        iam.create_user(UserName='keyed', Tags=[{'Key': 'bucket', 'Value': 'keyed'}])
        iam.attach_user_policy(UserName='keyed', PolicyArn='arn:aws:iam::aws:policy/BucketReadOnlyAccess')
        iam.create_access_key(UserName='keyed')
        for method in 'PUT', 'DELETE', 'PUT':   # The first key is for the first bucket.
            self.probes.call('swift', method, path)
        self.probes.call('swift', 'POST', path, None, {'X-Container-Revoke-Links': 'true'})
        self.probes.call('swift', 'POST', path, None, {'X-Container-Link-Key': 'k' * 32, 'X-Container-Sync-Key': 's',
                                                       'X-Container-Meta-Temp-URL-Key': 't'})
        key = iam.create_access_key(UserName='keyed')['AccessKey']
        self.read('swift', path)
        self.read('aws', 'iam', 'list_access_keys', {'UserName': 'keyed'})
        self.read('aws', 's3', 'list_objects_v2', {'Bucket': 'keyed'}, (key['AccessKeyId'], key['SecretAccessKey']))

    def volumes(self):
        for storage_policy in ('replicated-3', 'ec-4-2'):
            kind = self.create('volume', 'volume_type', '/types', name=storage_policy,
                               extra_specs={'ringstack:storage_policy': storage_policy})
            volume = self.create('volume', 'volume', status='available', size=1, volume_type=kind, metadata={'a': 'b'})
            for step, offset in enumerate(DISK_OFFSETS[:2]):
                with self.probes.disk(volume) as disk:
                    disk.write(offset + 512, content(step, MIB))
                snapshot = self.create('volume', 'snapshot', status='available', volume_id=volume)
                backup = self.create('volume', 'backup', status='available', volume_id=volume, incremental=step > 0)
                self.read('new_volume', {'snapshot_id': snapshot})
            self.read('new_volume', {'backup_id': backup})
            self.read('disk', volume)
            self.read('disk', self.create('volume', 'volume', status='available', size=1, snapshot_id=snapshot))
        self.create('volume', 'qos_specs', '/qos-specs', name='slow', total_iops_sec='100')
        group_type = self.create('volume', 'group_type', name='group')
        self.create('volume', 'group', status='available', group_type=group_type, volume_types=[kind])
        self.put('volume', '/v3/os-quota-sets/' + self.probes.api.project, {'quota_set': {'volumes': 100}})

    def open_volume(self):
        """A flushed write to a volume that stays open is only in the disk log."""
        volume = self.create('volume', 'volume', status='available', size=1)
        self.disk = self.probes.disk(volume)
        self.disk.write(DISK_OFFSETS[2], content(volume, 8192))
        self.disk.request(3, 0, 0)
        self.read('disk', volume)

    def networks(self):
        public = self.probes.call('network', 'GET', '/v2.0/networks?name=public')['networks'][0]['id']
        qos = self.create('network', 'policy', '/qos/policies', name='slow')
        self.create('network', 'bandwidth_limit_rule', f'/qos/policies/{qos}/bandwidth_limit_rules', max_kbps=1000)
        self.create('network', 'subnetpool', name='pool', prefixes=['10.8.0.0/16'])
        network = self.create('network', 'network', name='lab')
        subnet = self.create('network', 'subnet', network_id=network, ip_version=4, cidr='10.0.0.0/24')
        self.create('network', 'subnet', network_id=network, ip_version=6, cidr='fd00:1::/64')
        router = self.create('network', 'router', external_gateway_info={'network_id': public})
        self.probes.call('network', 'PUT', f'/v2.0/routers/{router}/add_router_interface', {'subnet_id': subnet})
        group = self.create('network', 'security_group', '/security-groups', name='web')
        self.create('network', 'security_group_rule', '/security-group-rules', security_group_id=group,
                    direction='ingress', protocol='tcp', port_range_min=80, port_range_max=80)
        port = self.create('network', 'port', network_id=network, security_groups=[group])
        self.create('network', 'floatingip', floating_network_id=public, port_id=port)
        return network

    def image(self, **properties):
        image = self.probes.call('image', 'POST', '/v2/images',
                                 {'disk_format': 'raw', 'container_format': 'bare', **properties})
        self.probes.call('image', 'PUT', image['file'], small_image(), {'Content-Type': 'application/octet-stream'})
        self.read('get', 'image', image['self'])
        self.read('get', 'image', image['file'])
        return image

    def server_parts(self):
        """What needs no compute host. Returns the ids of an image and a flavor."""
        image = self.image()
        self.read('new_volume', {'imageRef': image['id']})
        self.probes.call('compute', 'POST', '/v2.1/os-keypairs', {'keypair': {'name': 'key'}}, version='2.1')
        self.read('get', 'compute', '/v2.1/os-keypairs/key')
        self.create('compute', 'aggregate', '/os-aggregates', name='rack')
        self.create('compute', 'server_group', '/os-server-groups', name='apart', policy='anti-affinity')
        provider = self.probes.call('placement', 'POST', '/resource_providers', {'name': 'pool'})['uuid']
        self.put('placement', f'/resource_providers/{provider}/inventories',
                 {'resource_provider_generation': 0, 'inventories': {'DISK_GB': {'total': 9}}})
        return image['id'], self.create('compute', 'flavor', name='sample', ram=64, vcpus=1, disk=1)

    def server(self, network):
        """Returns the id of a stopped server."""
        image, flavor = self.server_parts()
        return self.stopped_server(name='guest', imageRef=image, flavorRef=flavor, networks=[{'uuid': network}],
                                   key_name='key', config_drive=True, user_data='aGk=')

    def firmware_server(self):
        """Its UEFI variables and TPM state are in the control store."""
        image = self.image(hw_firmware_type='uefi', hw_tpm_version='2.0', os_shutdown_timeout='1')
        flavor = self.create('compute', 'flavor', name='uefi', ram=128, vcpus=1, disk=1)
        self.names['firmware'] = self.stopped_server(name='uefi', imageRef=image['id'], flavorRef=flavor,
                                                     networks='none')
        # Pieces of its seeds and keys, which a new TPM would not have.
        state = self.probes.tpm_state(self.names['firmware'])
        pieces = (state[at:at + 32] for at in range(0, len(state), 32))
        self.names['tpm_secrets'] = [piece.hex() for piece in pieces if len(set(piece)) > 28][:16]

    def stopped_server(self, **fields):
        server = self.create('compute', 'server', status='ACTIVE', **fields)
        self.probes.call('compute', 'POST', f'/v2.1/servers/{server}/action', {'os-stop': None})
        self.probes.wait('compute', '/v2.1/servers/' + server, 'SHUTOFF')
        return server
