"""Samples of what releases 0.3 to 0.5 added: targets, recovery points, replication, company logins and protection.

The cloud is its own target, so the archive also has what the release wrote there."""
import json

from probes import DISK_OFFSETS, TARGET
from samples import content
from testkit import nova, replication
from testkit.cloud import until
from testkit.recovery import answer, command, points, reaches, stored
from testkit.targets import add_target, endpoint_of

FEDERATION = '/v3/OS-FEDERATION/'


class BackupSamples:
    def __init__(self, storage):
        self.storage, self.samples, self.probes = storage, storage.samples, storage.probes
        self.read, self.names = storage.read, storage.names

    def store(self):
        self.target()
        for sample in (self.backups_at_target, self.recovery_points, self.replication, self.company_login):
            sample()

    def target(self):
        probes = self.probes
        probes.call('volume', 'PUT', '/v3/os-quota-sets/' + probes.api.project, {'quota_set': {'backups': 100}})
        probes.client('s3').create_bucket(Bucket='vault')
        add_target(probes.cloud.data, TARGET, endpoint_of(probes.cloud), dict(zip(('access', 'secret'), probes.keys)),
                   '--bucket', 'vault', '--prefix', 'site', '--project', probes.api.project)

    def backups_at_target(self):
        """A full backup and an incremental one. They are encrypted and do not compress, so the writes are small."""
        volume = self.names['sent'] = self.storage.volume()
        for step, offset in enumerate(DISK_OFFSETS[:2]):
            self.storage.write(volume, offset + 512, 8192)
            backup = self.samples.create('volume', 'backup', status='available', volume_id=volume,
                                         incremental=step > 0, availability_zone=TARGET)
            self.read('new_volume', {'backup_id': backup})
        self.read('disk', volume)

    def recovery_points(self):
        """One of each method, and one of a schedule. The schedule is disabled, so that it does not run in a test."""
        user, volume = self.probes.nova(), self.storage.volume()
        self.storage.write(volume, 512, 8192)
        made = [answer(user, 'backup', 'create', '--volume', volume, *options)['id']
                for options in ([], ['--snapshot'])]
        schedule = answer(user, 'schedule', 'create', '--volume', volume, '--target', TARGET, '--every', '52w',
                          '--keep-last', '1')['id']
        made.append(answer(user, 'schedule', 'run', schedule)['id'])
        reaches(user, '/recovery-points/' + made[-1], 'available')
        command(user, 'schedule', 'set', schedule, '--disable')
        self.read('get', 'compute', '/v2.1/backup-schedules/' + schedule)
        for point in made:
            self.read('get', 'compute', '/v2.1/recovery-points/' + point)
            self.read('restored', point)
        self.read('disk', volume)
        self.names.update(schedule=schedule, scheduled=volume)

    def replication(self):
        s3 = self.probes.client('s3')
        for bucket in ('origin', 'replica'):
            s3.create_bucket(Bucket=bucket)
            s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration=replication.ON)
        replication.replicate(s3, 'origin', TARGET, replication.rule('replica'))
        s3.put_object(Bucket='origin', Key='sent', Body=content('sent', 20000))
        replication.reaches('COMPLETED', s3, 'origin', 'sent')
        self.read('aws', 's3', 'get_bucket_replication', {'Bucket': 'origin'})
        for bucket in ('origin', 'replica'):
            self.read('aws', 's3', 'get_object', {'Bucket': bucket, 'Key': 'sent'})

    def company_login(self):
        rules = [{'remote': [{'type': 'sub'}], 'local': [{'user': {'name': '{0}'}}]}]
        self.samples.put('identity', FEDERATION + 'mappings/staff', {'mapping': {'rules': rules}})
        provider = FEDERATION + 'identity_providers/corp'
        self.samples.put('identity', provider,
                         {'identity_provider': {'enabled': True, 'remote_ids': ['https://login.example.org']}})
        self.samples.put('identity', provider + '/protocols/openid', {'protocol': {'mapping_id': 'staff'}})

    def store_0_4(self, since_0_5):
        for sample in (self.website, self.restore_in_place, *[self.large_object] * since_0_5, self.protection):
            sample()

    def large_object(self):
        """For the protection of the project demo, which saves the manifest and its segments in two series."""
        account = f'/v1/AUTH_{nova.demo_of(self.probes.cloud).project}/'
        for container in ('dumps', 'dumps_segments'):
            self.probes.call('swift', 'PUT', account + container)
        for number in range(3):
            self.probes.call('swift', 'PUT', f'{account}dumps_segments/dump/{number}', content(number, 30000))
        manifest = json.dumps([{'path': f'dumps_segments/dump/{number}'} for number in range(3)])
        self.probes.call('swift', 'PUT', account + 'dumps/dump?multipart-manifest=put', manifest)
        self.read('swift', account + 'dumps/dump')

    def website(self):
        self.probes.client('s3').put_bucket_website(Bucket='origin',
                                                    WebsiteConfiguration={'IndexDocument': {'Suffix': 'sent'}})
        self.read('aws', 's3', 'get_bucket_website', {'Bucket': 'origin'})

    def restore_in_place(self):
        user = self.probes.nova()
        point, = points(user, 'schedule_id=' + self.names['schedule'])
        restore = answer(user, 'backup', 'restore', point['id'], '--in-place')['id']
        self.read('get', 'compute', '/v2.1/restores/' + restore)

    def protection(self):
        """Of the project demo, since the admin's project has the target's bucket."""
        probes, demo = self.probes, nova.demo_of(self.probes.cloud)
        volume = demo.ok(202, 'POST', '//v3/volumes', {'volume': {'size': 1}}, service='volume')['volume']['id']
        until('the volume is made', lambda: stored(demo, 'volumes')[0]['status'] == 'available')
        self.storage.write(volume, 512, 8192)
        image = nova.image(demo, visibility='private')
        container = f'/v1/AUTH_{demo.project}/protected'
        probes.call('swift', 'PUT', container)
        probes.call('swift', 'PUT', container + '/object', content('protected', 5000))
        probes.command('target', 'set', TARGET, '--all-projects')
        # The point's keep-until date has to outlast the use of the archive.
        probes.command('protect', 'start', TARGET, '--project', 'demo', '--every', '52w', '--keep-last', '30')
        point, = points(demo)
        self.read('get', 'compute', '/v2.1/recovery-points/' + point['id'])
        self.read('swift', container + '/object')
        self.read('disk', volume)
        self.names.update(protected_volume=volume, protected_point=point['id'], protected_image=image)
