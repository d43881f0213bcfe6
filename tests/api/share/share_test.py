#!/usr/bin/env tests/python
"""Shares with a real Ganesha and NFS client, on two hosts in namespaces. tests/long/share has guests and failures."""
import errno
import json
import os
import signal

from testkit.cases import require, run_each
from testkit.cloud import Report, check, until
from testkit.guest_net import run
from testkit.network_lab import Switch, namespaces
from testkit.share_lab import Nfs, ShareLab, files_of, ganesha_of, missing

GIB = 1 << 30
report = Report()


def text_of(path):
    with open(path) as f:
        return f.read()


class Lab(ShareLab):
    def test_one_step(self):
        """the stock client makes a share in one step, and the share admits nobody"""
        made = json.loads(self.openstack('share create NFS 1 --name first -f json'))
        self.share = self.settle(made)
        address = self.addresses(made)[0]
        check(
            address.startswith('10.5.0.') and self.share['mount_command'] == f'mount -t nfs4 {address}:/ /mnt',
            self.share,
        )
        check('NFS4ERR_ACCESS' in self.client(made).write('a', 'hello'))

    def test_rules(self):
        """the narrowest rule decides, and a rule is in force once it is active"""
        near, far = self.client(self.share, 0), self.client(self.share, 1)
        everybody = self.allow(self.share, '0.0.0.0/0')
        check(far.write('a', 'hello') == '' and near.read('a') == 'hello')
        narrow = self.allow(self.share, self.guests[0].ip, 'ro')
        check('NFS4ERR_ROFS' in near.write('b', 'no') and near.read('a') == 'hello' and far.write('b', 'yes') == '')
        self.deny(self.share, everybody)
        check(far.read('a') is None and near.read('b') == 'yes')
        self.deny(self.share, narrow)
        for clients in '::/0', '2001:db8::/99', '2001:db8::7':
            self.allow(self.share, clients)
        check(near.read('a') is None)
        self.allow(self.share, '10.5.0.0/24')

    def test_office(self):
        """a floating IP leads to the share, and its security groups govern"""
        port = self.share['port_id']
        floating = self.neutron.create('floatingip', floating_network_id=self.public, port_id=port)[
            'floating_ip_address'
        ]
        check(self.addresses(self.share)[1:] == [floating])
        self.allow(self.share, '192.0.2.254', 'ro')
        until('the office does not reach it', lambda: Nfs(floating).read('a', 3) == 'hello', 30)
        groups = self.neutron('ports/' + port)['port']['security_groups']
        self.neutron('ports/' + port, 'PUT', {'port': {'security_groups': []}})
        until('no group is needed', lambda: self.client(self.share).read('a', 1) is None, 30)
        self.neutron('ports/' + port, 'PUT', {'port': {'security_groups': groups}})
        until('the group admits nobody', lambda: self.client(self.share).read('a', 3) == 'hello', 30)

    def test_jail(self):
        """Ganesha has only its share, its network and eight capabilities"""
        pid = ganesha_of(self.share)
        status = dict(line.split(':\t') for line in text_of(f'/proc/{pid}/status').splitlines() if ':\t' in line)
        check(int(status['CapBnd'], 16).bit_count() == 8 and status['NoNewPrivs'] == '1', status)
        kinds = {line.split()[2] for line in text_of(f'/proc/{pid}/mounts').splitlines()}
        check(kinds == {'tmpfs', 'ext4', 'overlay', 'proc'}, kinds)
        addresses = run('nsenter', '-n', '-t', str(pid), 'ip', '-4', '-brief', 'address').stdout
        check(
            {word for word in addresses.split() if '/' in word}
            <= {'127.0.0.1/8', self.addresses(self.share)[0] + '/24'},
            addresses,
        )
        check('OFD locks' not in text_of(f'{self.host_of(self.share).data}/shares/{self.share["id"]}/ganesha.log'))

    def test_snapshot(self):
        """a snapshot has what was not synced, its share admits nobody, and a revert returns to it"""
        with open(files_of(self.share) + '/unsynced', 'w') as f:
            f.write('frozen')
        self.kept = self.snapshot(self.share)
        shown = json.loads(self.openstack('share snapshot show -f json', self.kept['id']))
        check((shown['share_id'], shown['export_locations']) == (self.share['id'], []), shown)
        check(self.client(self.share).write('later', 'x') == '')
        copy = self.create(snapshot_id=self.kept['id'], size=2)
        check(self.client(copy).read('a') is None and os.statvfs(files_of(copy)).f_blocks * 4096 > 1.8 * GIB)
        self.allow(copy, '10.5.0.0/24')
        check(self.client(copy).read('unsynced') == 'frozen' and self.client(copy).read('later') is None)
        self.delete('shares', copy)
        before = self.addresses(self.share)
        self.act(self.share, 'revert', snapshot_id=self.kept['id'])
        self.settle(self.share)
        check(
            sorted(os.listdir(files_of(self.share))) == ['a', 'b', 'unsynced'] and self.addresses(self.share) == before
        )

    def test_full(self):
        """a full share gives ENOSPC and is read, and takes more once it has grown"""
        share = self.create(share_network_id=self.network['id'])
        check(share['share_network_id'] == self.network['id'])
        self.allow(share, '10.5.0.0/24')
        check(self.client(share).write('a', 'before') == '')
        free = os.statvfs(files_of(share))
        with open(files_of(share) + '/filler', 'w') as f:
            os.posix_fallocate(f.fileno(), 0, (free.f_bavail - 8) * free.f_bsize)
        complaints = [self.client(share).write(f'more-{i}', 'x' * 3000) for i in range(12)]
        check(complaints[0] == '' and complaints[-1] and self.client(share).read('a') == 'before', complaints)
        with open(files_of(share) + '/more-0', 'a') as f:
            try:
                os.posix_fallocate(f.fileno(), 0, 64 << 20)
                check(False, 'it is not full')
            except OSError as error:
                check(error.errno == errno.ENOSPC)
        self.act(share, 'extend', new_size=3)
        check(self.settle(share)['size'] == 3 and text_of(files_of(share) + '/a') == 'before')
        check(os.statvfs(files_of(share)).f_bavail * free.f_bsize > 1.8 * GIB)
        self.delete('shares', share)

    def test_damage(self):
        """a damaged share says why and is not made anew, and a revert mends it"""
        pid, files = ganesha_of(self.share), files_of(self.share)
        os.rename(files, files + '.lost')
        os.kill(pid, signal.SIGKILL)
        check('lost the directory' in self.settle(self.share, 'error')['fault'])
        check(
            'lost the directory' in self.ok('messages?resource_id=' + self.share['id'])['messages'][0]['user_message']
        )
        self.act(self.share, 'revert', snapshot_id=self.kept['id'])
        self.settle(self.share)
        check(text_of(files_of(self.share) + '/a') == 'hello')

    def test_damage_in_use(self):
        """damage that the file system finds shows in the status, and the files stay"""
        device = next(
            line.split()[0]
            for line in text_of(f'/proc/{ganesha_of(self.share)}/mounts').splitlines()
            if ' ext4 ' in line
        )
        with open(f'/sys/fs/ext4/{os.path.basename(device)}/trigger_fs_error', 'w') as f:
            f.write('test')
        check(
            'recorded damage' in self.settle(self.share, 'error')['fault']
            and text_of(files_of(self.share) + '/a') == 'hello'
        )
        later = self.snapshot(self.share)
        self.refuses(
            409,
            'latest snapshot',
            f'shares/{self.share["id"]}/action',
            body={'revert': {'snapshot_id': self.kept['id']}},
        )
        self.delete('snapshots', later)
        self.act(self.share, 'revert', snapshot_id=self.kept['id'])
        self.settle(self.share)

    def test_refusals(self):
        """what is not offered is refused by name, and so is bad input"""

        def create(status, words, **fields):
            self.refuses(
                status,
                words,
                'shares',
                body={'share': {'share_proto': 'NFS', 'size': 1, 'share_network_id': self.network['id'], **fields}},
            )

        def act(status, words, action, /, **fields):
            self.refuses(status, words, f'shares/{self.share["id"]}/action', body={action: fields})

        create(400, 'CIFS', share_proto='CIFS')
        create(400, 'is_public', is_public=True)
        create(400, 'share_group_id', share_group_id='x')
        self.neutron.create('network')
        create(400, 'several networks', share_network_id=None)
        act(400, 'recycle bin', 'soft_delete')
        create(400, 'up to 32000 GiB', size=32001)
        create(413, 'gigabytes', size=1000)
        act(400, 'shrink', 'shrink', new_size=1)
        act(400, 'only to available', 'reset_status', status='available')
        act(400, 'cephx', 'allow_access', access_type='cephx', access_to='a')
        act(400, 'host bits', 'allow_access', access_type='ip', access_to='10.0.0.1/24')
        act(400, 'IP address', 'allow_access', access_type='ip', access_to='*; Squash = None')
        act(400, '100 bits', 'allow_access', access_type='ip', access_to='2001:db8::/100')
        act(400, 'exists', 'allow_access', access_type='ip', access_to='10.5.0.0/24')
        self.refuses(400, 'share-replicas', 'share-replicas', body={})
        self.refuses(400, 'created_since', 'share-networks?created_since=2020-01-01', 'GET')
        self.refuses(403, 'snapshots', 'shares/' + self.share['id'], 'DELETE')
        check(len(self.ok('shares')['shares']) == 1)

    def test_encrypted(self):
        """a type encrypts its shares, and a share network stays while it has one"""
        specs = {'driver_handles_share_servers': True, 'ringstack:encrypted': True}
        self.ok('types', 'POST', {'share_type': {'name': 'secret', 'extra_specs': specs}})
        named = self.openstack('share network create -f value -c id --neutron-net-id', self.network['id']).strip()
        found = {}
        for kind in 'default', 'secret':
            share, words = self.create(share_type=kind, share_network_id=named), os.urandom(20).hex()
            self.allow(share, '10.5.0.0/24')
            check(self.client(share).write('a', words) == '' and self.client(share).read('a') == words)
            found[share['encrypted']] = (
                run('grep', '-rqF', words, *(f'{self.site.dir}/drive{i}' for i in range(3))).returncode == 0
            )
            self.refuses(409, 'still has shares', 'share-networks/' + named, 'DELETE')
            self.delete('shares', share)
        check(found == {False: True, True: False}, found)

    def test_delete(self):
        """a deleted share leaves no port, process or namespace"""
        self.delete('snapshots', self.kept)
        self.openstack('share delete first')
        until('it stays', lambda: not self.ok('shares')['shares'], 30)
        check(not self.neutron('ports?device_owner=manila:share')['ports'])
        until('its processes stay', lambda: not run('pgrep', '-f', f'share-server {self.site.dir}/').stdout, 30)
        until('its namespace stays', lambda: not [name for name in namespaces('') if self.share['id'] in name], 30)
        check(self.ok('limits')['limits']['absolute']['totalShareGigabytesUsed'] == 0)


def main():
    require(report, 'shares', missing())
    with Switch() as site:
        lab = Lab(site)
        run_each(report, (test for name, test in vars(Lab).items() if name.startswith('test_')), lab)
        if report.failed:
            lab.print_logs()
    report.exit()


if __name__ == '__main__':
    main()
