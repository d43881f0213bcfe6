"""What the tests of crashed guests and of a failing libvirtd share. `lab` is a server_lab.ServerLab with one guest."""
import glob
import os

from testkit.cloud import until
from testkit.server_lab import SLOW_S


def crashes(lab, server):
    actions = lab.api.ok(200, 'GET', f'/servers/{server}/os-instance-actions')['instanceActions']
    return [action for action in actions if action['action'] == 'crash']


def await_new_guest(lab, server, old):
    until('no new guest runs', lambda: lab.guests() not in ([], [old]), SLOW_S)
    lab.reach(server, 'ACTIVE')


def daemon_of(lab):
    """The libvirtd that shares the guest's mount namespace."""
    mounts = os.readlink(f'/proc/{lab.guests()[0]}/ns/mnt')
    for path in glob.glob('/proc/[0-9]*'):
        try:
            if os.readlink(path + '/exe') == '/usr/sbin/libvirtd' and os.readlink(path + '/ns/mnt') == mounts:
                return int(os.path.basename(path))
        except OSError:
            continue   # It has just ended.
    return None
