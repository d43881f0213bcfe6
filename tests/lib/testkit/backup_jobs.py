"""Two proxies whose backups and restores a test holds up at the target."""
import os
import re
import subprocess
import threading
from pathlib import Path

from testkit.cloud import PROGRAM, check, until
from testkit.fake_s3 import KEYS, FakeS3
from testkit.target_backups import TargetLab


class HoldingS3(FakeS3):
    """Requests for the parts of chosen backups hang."""

    def __init__(self):
        super().__init__()
        self.server.socket.listen(256)
        self.changed, self.refuse = threading.Condition(self.lock), self.wait_if_held
        self.holds, self.hung = lambda method, backup: False, set()
        self.vault = self.make('vault')

    def wait_if_held(self, method, key, query):
        while '/part-' in key and self.holds(method, key.split('/')[-2]):
            self.hung.add(key.split('/')[-2])
            self.changed.wait()

    def hold(self, which):
        with self.changed:
            self.holds, self.hung = which, set()
            self.changed.notify_all()

    def release(self):
        self.hold(lambda method, backup: False)

    def until_hung(self, count):
        until('%d jobs hang' % count, lambda: len(self.hung) >= count, 60)


class TwoSite(TargetLab):
    def __init__(self, cloud):
        cloud.data, self.s3 = os.path.join(cloud.dir, 'node1'), HoldingS3()
        super().__init__(cloud, self.s3.url, KEYS)
        subprocess.run([PROGRAM, 'cluster', 'recovery-key', 'create', '--data', cloud.data], check=True,
                       stdout=subprocess.DEVNULL)

    def begin_held(self, volumes, running):
        """Returns the IDs of the new backups."""
        self.s3.hold(lambda method, backup: method in ('PUT', 'POST'))
        backups = [self.begin(volume).split('/')[-1] for volume in volumes]
        self.s3.until_hung(running)
        return backups

    def finish(self, backups):
        """Returns the nodes that have made them."""
        self.s3.release()
        for backup in backups:
            self.api.until('/backups/' + backup, 'available', looks=5000)
        nodes = [node for node, process in enumerate(self.cloud.processes, 1)
                 for backup in re.findall(r'backup\.done .*backup=(\S+) job=1 ', Path(process.log).read_text())
                 if backup in backups]
        check(len(nodes) == len(backups), ('a backup was made twice', nodes))
        return set(nodes)
