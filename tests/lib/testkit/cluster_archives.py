"""Stopped clusters of earlier releases, in tests/compat/clusters. tests/compat/record-cluster makes them.

    enclose()
    with ArchivedRack('0.2') as rack:
        rack.start(*rack.machines)

An archive has each machine's configuration, data directory and drives, and expected.json. The paths and addresses in
it are those of rack.py, which are the same in every run. Its keys and passwords belong to that throwaway cluster."""
import datetime
import functools
import json
import re
import time
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from testkit.hosts import ROOM, TOP, run
from testkit.rack import Rack

ARCHIVES = Path(TOP, 'tests/compat/clusters')
LEFT_OUT = '*.sock', 'LOG*', 'state/etcd/log*'
CERTIFICATE = re.compile(rb'-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----\n', re.S)


def pack(rack, name, expected):
    """The rack is stopped. 'expected' becomes ArchivedRack.expected."""
    Path(ROOM, 'expected.json').write_text(json.dumps({**expected, 'stopped_at': int(time.time())}, indent=1))
    kept = [Path(path).relative_to(ROOM) for m in rack.machines for path in (m.dir + '/conf', m.data, *m.drives)]
    run('tar', '--create', '--sparse', '--use-compress-program=xz -9', '--file', f'{ARCHIVES}/{name}.tar.xz',
        '-C', ROOM, '--sort=name', *('--exclude=' + pattern for pattern in LEFT_OUT), 'expected.json', *map(str, kept))


def postpone_certificates(files, ca_key, seconds):
    """Signs each certificate again with later dates. Nothing else in it changes, because nodes know its serial."""
    @functools.cache   # All copies of a certificate stay equal.
    def postponed(pem):
        old, later = x509.load_pem_x509_certificate(pem), datetime.timedelta(seconds=seconds)
        new = x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), old.serial_number,
                                      old.not_valid_before + later, old.not_valid_after + later, list(old.extensions))
        return new.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)

    key = serialization.load_pem_private_key(ca_key.read_bytes(), None)
    for file in files:
        file.write_bytes(CERTIFICATE.sub(lambda found: postponed(found[0]), file.read_bytes()))


class ArchivedRack(Rack):
    """The machines have this build, and do not run yet. 'drives' is the number that each was recorded with.

    A cluster's CA expires, and etcd goes by the kernel's clock, so the certificates are made as young as they were at
    the stop. With back_in_time, the machines' clocks are set to the stop instead, which suits no cluster with etcd."""

    def __init__(self, name, drives=2, back_in_time=False):
        super().__init__(drives=drives, logs='archive-' + name)
        run('tar', '--extract', '--file', f'{ARCHIVES}/{name}.tar.xz', '-C', ROOM)
        self.expected = json.loads(Path(ROOM, 'expected.json').read_text())
        self.age_s = int(time.time()) - self.expected['stopped_at'] - 1
        if back_in_time:
            for machine in self.machines:
                machine.shift_clock(-self.age_s)
        else:
            files = [file for machine in self.machines for file in Path(machine.data).rglob('*.pem')]
            postpone_certificates(files, Path(self.machines[0].data, 'tls/ca-key.pem'), self.age_s)

    def form(self):
        """The release has formed the cluster."""

    def start(self, *machines):
        for machine, start in [(machine, machine.launch()) for machine in machines]:
            machine.await_ready(start)
