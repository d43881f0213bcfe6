#!/usr/bin/env tests/python
"""Goal: the package's restart script restarts every kind of node, and leaves no maintenance of its own behind.
Method: stand-ins for `ringstack` and `systemctl` keep the node's state in files."""
import contextlib
import os
import pathlib
import subprocess
import tempfile

from testkit.cloud import TOP, Report, check

RINGSTACK = r'''#!/bin/sh
cd "$(dirname "$0")"
echo "$2 $3" >>calls
# "failing" has a call and which of its runs fail, as in "status --data:[23]".
if echo "$2 $3:$(grep -cx "$2 $3" calls)" | grep -qxf failing; then
    echo 'the control store does not answer' >&2
    exit 1
fi
case "$2 $3" in
status*) printf 'cluster c, seen by node 2\n\nNODE ADDRESS STATE SINCE VERSION CLOCK ROLES\n'
    echo "1 a:1 up 0 $(cat release) +0.1 ms control storage proxy"
    echo "2 b:1 up $(wc -l <reloads) 0.5 - $(cat roles)"
    [ ! -e reloading ] || mv reloading reloads ;;
"maintenance on") grep -q 'storage\|proxy\|control' roles && [ ! -e refuse ] && touch maintenance ;;
"maintenance off") rm -f maintenance ;;
maintenance*) [ ! -e maintenance ] || echo 'MAINTENANCE of node 2; end it' ;;
ok-to-stop*) [ ! -e refuse ] ;;
*) exit 2 ;;
esac
'''
SYSTEMCTL = r'''#!/bin/sh
cd "$(dirname "$0")"
if [ -e maintenance ]; then echo reserved; else echo plain; fi >>"$([ -e slow ] && echo reloading || echo reloads)"
[ ! -e hang-up ] || kill -KILL $PPID
'''


@contextlib.contextmanager
def machine(roles='control storage proxy'):
    with tempfile.TemporaryDirectory(prefix='ringstack-test-') as name:
        top = pathlib.Path(name)
        for file, text in (('ringstack', RINGSTACK), ('systemctl', SYSTEMCTL), ('roles', roles), ('reloads', ''),
                           ('failing', ''), ('release', '0.5.0'), ('conf', 'data = %s\n' % top)):
            (top / file).write_text(text)
            (top / file).chmod(0o755)
        yield top


def restart(top):
    """Returns whether it succeeded, all reloads so far, and whether the node is in maintenance."""
    env = dict(os.environ, PATH='%s:%s' % (top, os.environ['PATH']), RINGSTACK_CONFIG=str(top / 'conf'))
    done = subprocess.run([TOP + '/tools/deb/restart', '1'], env=env, timeout=60)
    return done.returncode == 0, (top / 'reloads').read_text().split(), (top / 'maintenance').exists()


def expect(got, *wanted):
    check(got == wanted, got)


report = Report()
with report.test('deb_restart__a_compute_node_needs_no_maintenance'), machine('compute') as m:
    expect(restart(m), True, ['plain'], False)
with report.test('deb_restart__a_second_run_ends_the_maintenance_of_an_interrupted_one'), machine() as m:
    (m / 'hang-up').touch()
    expect(restart(m), False, ['reserved'], True)
    (m / 'hang-up').unlink()
    expect(restart(m), True, ['reserved'] * 2, False)
    (m / 'maintenance').touch()   # The operator's stays.
    expect(restart(m), True, ['reserved'] * 3, True)
with report.test('deb_restart__a_refusal_claims_no_later_maintenance'), machine() as m:
    (m / 'refuse').touch()
    expect(restart(m), False, [], False)
    (m / 'refuse').unlink()
    (m / 'maintenance').touch()
    expect(restart(m), True, ['reserved'], True)
with report.test('deb_restart__is_refused_beside_a_node_before_0_5'), machine() as m:
    (m / 'release').write_text('0.4.0+a145e6fa')
    expect(restart(m), False, [], False)
with report.test('deb_preinst__refuses_to_replace_a_running_node_before_0_5'), machine() as m:
    (m / 'run/systemd/system').mkdir(parents=True)
    for old, running, refused in (('0.4.0+20260901', True, True), ('0.1.0', True, True),
                                  ('0.4.0+20260901', False, False), ('0.5.0+20261201', True, False)):
        (m / 'systemctl').write_text('#!/bin/sh\nexit %d\n' % (0 if running else 3))
        done = subprocess.run([TOP + '/tools/deb/preinst', 'upgrade', old], stderr=subprocess.PIPE, text=True,
                              env=dict(os.environ, PATH='%s:%s' % (m, os.environ['PATH']), DPKG_ROOT=str(m)))
        expect((done.returncode != 0, 'upgrade through 0.5' in done.stderr), refused, refused)
with report.test('deb_restart__a_failed_call_skips_no_turn'):
    for calls in ('maintenance --data:.*', 'status --data:[2-9]'):
        with machine() as m:
            (m / 'failing').write_text(calls)
            expect(restart(m), False, [], False)
    for calls in ('maintenance --data:1', 'status --data:2'):
        with machine() as m:
            (m / 'failing').write_text(calls)
            expect(restart(m), True, ['reserved'], False)
    with machine('') as m:
        expect(restart(m), False, [], False)
with report.test('deb_restart__the_old_process_is_not_taken_for_the_new'), machine() as m:
    (m / 'failing').write_text('status --data:3')
    (m / 'slow').touch()   # The old process answers once more after the reload.
    expect(restart(m), True, ['reserved'], False)
    calls = (m / 'calls').read_text().splitlines()
    check(calls[-5:] == ['status --data'] * 4 + ['maintenance off'], calls)
report.exit()
