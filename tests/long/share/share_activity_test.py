#!/usr/bin/env tests/python
"""Goal: each change of a share that a host serves leaves an entry with its name and values."""
from testkit.activity_entries import Entries, text_of
from testkit.cases import require
from testkit.cloud import Report, check, until_seen
from testkit.network_lab import Switch
from testkit.share_lab import ShareLab, missing

SECRET = 'not-for-the-log-7'
report = Report()


def expect(wanted):
    with report.test(wanted):
        texts = until_seen('no such entry', lambda: [text_of(e) for e in entries.unseen() if e.get('user') == 'admin'],
                           lambda texts: any(wanted in text for text in texts), 10)
        check(any(wanted in text and 'files' in text for text in texts), texts)
    entries.take()


require(report, 'shares', missing())
with Switch() as site:
    lab = ShareLab(site)
    entries = Entries(lab.machines[0])
    share = lab.create(name='files')
    path = 'shares/' + share['id']
    expect('size: - -> 1')
    lab.ok(path, 'PUT', {'share': {'display_description': 'new'}})
    expect('description: - -> new')
    lab.ok(path + '/metadata', 'POST', {'metadata': {'db_password': SECRET}})
    expect('db_password: hidden')
    rule = lab.allow(share, '0.0.0.0/0')
    expect('- -> access_to=0.0.0.0/0')
    lab.deny(share, rule)
    expect('-> access_to=0.0.0.0/0 state=SHARE_RULE_DENYING')
    lab.act(share, 'extend', new_size=2)
    expect('-> 2')
    lab.settle(share)
    snapshot = lab.snapshot(share, name='monday')
    expect('name: - -> monday')
    lab.act(share, 'revert', snapshot_id=snapshot['id'])
    expect('revert_to: - -> monday')
    lab.settle(share)
    lab.delete('snapshots', snapshot)
    lab.delete('shares', share)
    expect('share files; status: available -> ')
    with report.test('the log has no secret'):
        entries.check_hides([SECRET, lab.token])
report.exit()
