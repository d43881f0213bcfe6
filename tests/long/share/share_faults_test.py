#!/usr/bin/env tests/python
"""A share keeps its files, and says what is wrong, when its host is silent, a job fails or its superblock is lost.

Each case has its own shares, on a host that does not fence itself. ONLY='superblock' picks cases."""
import contextlib
import re
import signal
import subprocess
import time
import types
from pathlib import Path

from testkit.advice import ringstack
from testkit.cases import require, run_named
from testkit.cloud import Report, check, until
from testkit.control_records import control_records, fields
from testkit.failover_lab import set_links
from testkit.network_lab import Switch
from testkit.share_lab import ShareLab, end_shares_below, ganesha_of, missing, note_of, supervisor_of, write_note

WATCH_S = 45  # Longer than a host takes to count as down.
STATUS, SHARE = 7, 200  # Fields of CinderVolume, ...
BLANK, PHASE = 7, 9  # ... and of ShareSettings.
SERVER_BLANK = 8  # Of ShareServer.


def number(value):
    return bytes([value]) if value < 0x80 else bytes([value & 0x7f | 0x80]) + number(value >> 7)


def field(tag, value):
    if isinstance(value, int):
        return number(tag << 3) + number(value)
    return number(tag << 3 | 2) + number(len(value)) + value


class Lab(ShareLab):
    def __init__(self, site):
        super().__init__(site)
        self.first, self.second = self.machines
        self.drain(self.first, '--detach')

    def drain(self, machine, how):
        done = ringstack(self.first, 'cluster', 'drain', machine.host, how)
        check(done.returncode == 0, done)

    def new_share(self):
        """Returns a share whose note is 'new', and a snapshot in which it is 'old'."""
        share = self.create()
        write_note(share, 'old')
        snapshot = self.snapshot(share)
        write_note(share, 'new')
        return share, snapshot

    def record(self, prefix, share):
        return control_records(types.SimpleNamespace(dir=self.site.dir, data=self.first.data))[prefix + share['id']]

    def store(self, share, of_volume=b'', of_settings=b''):
        """Overrides fields of the share's record. Of a field that occurs twice, protobuf takes the last."""
        record, tls = self.record('cinder/volume/', share), self.first.data + '/tls/'
        settings = dict(fields(record))[SHARE]
        record = record.replace(field(SHARE, settings), field(SHARE, settings + of_settings)) + of_volume
        etcd = dict(re.findall(r'^(members|root) = (.*)', Path(self.first.config).read_text(), re.M))
        subprocess.run([*self.first.inside, 'etcdctl', '--endpoints=' + etcd['members'],
                        f'--cacert={tls}ca.pem', f'--cert={tls}node.pem', f'--key={tls}node-key.pem',
                        'put', f'{etcd["root"]}cinder/volume/{share["id"]}'],
                       input=record, stdout=subprocess.DEVNULL, check=True)


@contextlib.contextmanager
def silent(machine):
    """Its shares' processes go on."""
    machine.process.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        machine.process.process.send_signal(signal.SIGCONT)


def test_configuration(lab):
    """A Ganesha that cannot learn of a deleted rule stops."""
    share = lab.create()
    write_note(share, 'kept')
    rule = lab.allow(share, '10.5.0.0/24')
    obstacle = Path(lab.second.data, 'shares', share['id'], 'ganesha.conf.new')
    obstacle.mkdir()
    lab.act(share, 'deny_access', access_id=rule['id'])
    check('configuration cannot be written' in lab.settle(share, 'error')['fault'])
    check(ganesha_of(share) is None and supervisor_of(lab.second, share) is None)
    obstacle.rmdir()
    lab.settle(share)
    check(note_of(share).read_text() == 'kept' and 'NFS4ERR_ACCESS' in lab.client(share).write('a', 'no'))
    lab.delete('shares', share)


def test_host_cannot_grow(lab):
    """A reset cannot hide what the host reports, and its refusal says so."""
    share = lab.create()
    obstacle = Path(lab.second.data, 'shares', share['id'], 'ganesha.conf.new')
    obstacle.mkdir()
    lab.act(share, 'extend', new_size=2)
    lab.settle(share, 'extending_error')
    lab.refuses(400, 'configuration cannot be written', f'shares/{share["id"]}/action',
                body={'reset_status': {'status': 'available'}})
    obstacle.rmdir()
    check(lab.settle(share)['size'] == 2)


def test_superblock(lab):
    """A used disk that begins with zeros is not formatted.

    No client can write a share's disk. So the test marks a new disk as used, before a host gets it."""
    lab.drain(lab.second, '--detach')
    share = lab.ok('shares', 'POST', {'share': {'size': 1}})['share']
    until('it has no port', lambda: lab.show(share)['port_id'], 30)
    lab.store(share, of_settings=field(BLANK, 0))
    until('hosts do not learn of it', lambda: field(SERVER_BLANK, 1) not in lab.record('neutron/share/', share), 30)
    lab.drain(lab.second, '--undo')
    check('the superblock is damaged' in lab.settle(share, 'error')['fault'])
    lab.delete('shares', share)


def test_failed_growth(lab):
    """The test stores what a failed job leaves, because a real job outlasts minutes of an outage."""
    share = lab.create()
    write_note(share, 'kept')
    lab.store(share, field(STATUS, b'error_extending'))
    lab.settle(share, 'extending_error')
    check(note_of(share).read_text() == 'kept')
    lab.act(share, 'reset_status', status='available')
    lab.settle(share)
    lab.act(share, 'extend', new_size=2)
    check(lab.settle(share)['size'] == 2 and note_of(share).read_text() == 'kept')


def test_failed_revert(lab):
    share, snapshot = lab.new_share()
    lab.store(share, field(STATUS, b'error'), field(PHASE, b'reverting'))
    lab.settle(share, 'reverting_error')
    until('it is still served', lambda: not lab.show(share)['host'], 30)
    lab.act(share, 'reset_status', status='available')
    lab.settle(share)
    check(note_of(share).read_text() == 'new')
    lab.act(share, 'revert', snapshot_id=snapshot['id'])
    lab.settle(share)
    check(note_of(share).read_text() == 'old')


def test_silent_host(lab):
    """No job takes the disk from under a mount."""
    (reverted, snapshot), deleted = lab.new_share(), lab.create()
    with silent(lab.second):
        lab.act(reverted, 'revert', snapshot_id=snapshot['id'])
        lab.ok('shares/' + deleted['id'], 'DELETE')
        end = time.monotonic() + WATCH_S
        while time.monotonic() < end:
            seen = [(now['status'], now['host']) for now in map(lab.show, (reverted, deleted))]
            check(seen == [('reverting', lab.second.host), ('deleting', lab.second.host)], seen)
            time.sleep(0.5)
        check('its host is down' in ringstack(lab.first, 'health').stdout)
    lab.settle(reverted)
    check(note_of(reverted).read_text() == 'old')
    until('the deleted share stays', lambda: lab('shares/' + deleted['id']) == 404, 60)


def test_forced_down(lab):
    """The jobs that wait for a host are done once the operator has declared it off."""
    (reverted, snapshot), deleted = lab.new_share(), lab.create()
    set_links(lab.second, 'down')  # So its connections stay open at the proxy.
    lab.second.process.kill()
    end_shares_below(lab.second.data)
    lab.act(reverted, 'revert', snapshot_id=snapshot['id'])
    lab.ok('shares/' + deleted['id'], 'DELETE')
    lab.drain(lab.first, '--undo')
    lab.openstack('compute service set --down', lab.second.host, 'nova-compute')
    lab.settle(reverted)
    check(note_of(reverted).read_text() == 'old')
    until('the deleted share stays', lambda: lab('shares/' + deleted['id']) == 404, 60)


def main():
    report = Report()
    require(report, 'faults of shares', missing())
    with Switch() as site:
        lab = Lab(site)
        run_named(report, globals(), lab)
        if report.failed:
            lab.print_logs()
    report.exit()


main()
