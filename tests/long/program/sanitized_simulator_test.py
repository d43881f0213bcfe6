#!/usr/bin/env tests/python
"""The simulator's scenarios under AddressSanitizer and UndefinedBehaviorSanitizer. CI runs them without sanitizers."""
import os
import subprocess

from testkit.cloud import TOP, Report, check

report = Report()
outer_make = ('B', 'T', 'NOT', 'MAKEFLAGS', 'MFLAGS', 'MAKELEVEL')
for name in 'scenario', 'scenario_seeds':
    with report.test(name):
        program = f'build/san-address-undefined/tests/tools/sim/{name}_test'
        subprocess.run(['make', '-j2', 'SAN=address,undefined', program], cwd=TOP, check=True,
                       env={key: value for key, value in os.environ.items() if key not in outer_make})
        done = subprocess.run([program], cwd=TOP, capture_output=True, text=True,
                              env=dict(os.environ, CMOCKA_MESSAGE_OUTPUT='TAP'))
        check(done.returncode == 0 and '\nok 1 ' in done.stdout, done.stdout[-2000:] + done.stderr[-4000:])
report.exit()
