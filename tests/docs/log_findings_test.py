#!/usr/bin/env tests/python
"""Whatever the log asks a person to do is also a health finding.

A line asks for that if it is an error, or has advice in a field. Such a line either has a call of base/attention.h
beside it, or is listed here with the check that covers it."""
import re
from pathlib import Path

from testkit.cloud import TOP, Report, check

ROOMS = 'admin base cluster cmd compute control identity proxy ring storage'.split()
NEARBY_LINES = 6
COVERED = {
    'chunk.quarantined': 'drive_errors', 'device.rotting': 'drive_errors', 'volume.damaged': 'drive_errors',
    'device.failed': 'drive_down', 'device.hung': 'drive_down', 'device.kept_out': 'drive_down',
    'cloud.no_devices': 'drive_down', 'cloud.copy': 'rings_behind', 'ring.undispersed': 'dispersion',
    'control.etcd_ended': 'etcd_member_down', 'control.etcd_hangs': 'etcd_member_down',
    'cloud.waiting': 'starting', 'rest.failed': 'requests_failing', 'network.tap_replaced': 'action_needed',
}
NO_FAULT = {
    'cloud.stop_hung': 'the process ends; drive_down has named the drive',
    'disk.failed': 'the disk is opened again by itself',
    'cloud.no_credentials': 'an operator may remove the file on purpose',
    'cloud.password_kept': 'it explains an option of this start to whoever typed it',
    'cloud.s3_key_kept': 'likewise',
    'cloud.policies_conflict': 'likewise',
}


def unanswered(source):
    """The events that ask for action, and have no call of base/attention.h nearby."""
    lines = source.splitlines()
    for call in re.finditer(r'\b(?:log_|LOG_EVENT\(LOG_)(error|warn)[(,]\s*"([\w.]+)"(.*?)\);\n', source, re.S | re.I):
        at = source.count('\n', 0, call.start())
        nearby = '\n'.join(lines[max(0, at - NEARBY_LINES):at + NEARBY_LINES])
        if (call[1].lower() == 'error' or re.search(r'\b(do|fix|hint)=', call[3])) and 'attention_' not in nearby:
            yield call[2]


report = Report()
with report.test('errors and advice count, and other warnings do not'):
    sample = 'log_error("a.b", "");\nlog_warn("c.d", "fix=x");\nlog_warn("e.f", "");\n'
    check(list(unanswered(sample)) == ['a.b', 'c.d'])
with report.test('every log line that asks for action has a health check'):
    paths = [path for room in ROOMS for path in Path(TOP, room).rglob('*.c')]
    events = {event for path in paths for event in unanswered(path.read_text())}
    check(events == COVERED.keys() | NO_FAULT.keys(), events ^ (COVERED.keys() | NO_FAULT.keys()))
    checks = re.findall(r'X\(CHECK_\w+, "([a-z_]+)"', Path(TOP, 'admin/health/finding.h').read_text())
    check(set(COVERED.values()) <= set(checks), set(COVERED.values()) - set(checks))
report.exit()
