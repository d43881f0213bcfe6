#!/usr/bin/env tests/python
"""Goal: a single machine is told that its stop is an outage, and can still be maintained and upgraded."""
import json
import subprocess

from testkit.cloud import PROGRAM, Cloud, Report, check

report = Report()
with Cloud() as cloud:
    def cluster(status, *args):
        done = subprocess.run([PROGRAM, 'cluster', args[0], '--data', cloud.data, *args[1:]], capture_output=True,
                              text=True, timeout=60)
        check(done.returncode == status, done)
        return done.stdout + done.stderr

    with report.test('ok_to_stop__a_single_machine_gets_a_no_without_a_wait'):
        text = cluster(1, 'ok-to-stop', '--wait')
        check('cannot stop without an outage' in text and '--allow-outage' in text, text)
    with report.test('roll__a_single_machine_needs_the_outage_accepted'):
        text = cluster(1, 'roll', '--', 'echo', 'ran')
        check('--allow-outage' in text and 'no machine was touched' in text, text)
        check('is not found' in cluster(2, 'roll', '--allow-outage', '--', 'no-such-program'))
        check('\nran 1\n' in cluster(0, 'roll', '--allow-outage', '--settle', '1', '--', 'echo', 'ran', '{node}'))
        check('MAINTENANCE' not in cluster(0, 'maintenance'))
    with report.test('ok_to_stop__the_outage_can_be_accepted'):
        answer = json.loads(cluster(0, 'ok-to-stop', '--allow-outage', '--json'))
        check(answer['ok'] and 'the control store is on this node alone' in answer['outage'], answer)
        check('WARNING: outage' in cluster(0, 'maintenance', 'on', '--node', str(answer['node'])))
    with report.test('ok_to_stop__bad_options_are_refused'):
        check('one node at a time' in cluster(2, 'ok-to-stop', '--node', '1', '--node=2'))
        check('--timeout needs --wait' in cluster(2, 'ok-to-stop', '--timeout', '5'))
        check('there is no node 7' in cluster(2, 'ok-to-stop', '--node', '7', '--wait'))
        check('--wait goes with' in cluster(2, 'maintenance', 'on', '--wait'))
report.exit()
