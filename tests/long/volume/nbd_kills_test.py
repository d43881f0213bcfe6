#!/usr/bin/env tests/python
"""The tests that kill an NBD server under verified I/O, with many more kills."""
import os
import subprocess
from pathlib import Path

from testkit.cloud import TOP, Report, check

report = Report()
for program, kills in ((Path(TOP, os.environ.get('B', 'build'), 'tests/proxy/block/nbd/loan_test'), 3000),
                       (Path(TOP, 'tests/api/volume/nbd_relay_test.py'), 20)):
    with report.test(f'{program.name} with {kills} kills'):
        done = subprocess.run([program], env=os.environ | {'KILLS': str(kills)}, cwd=TOP, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        check(done.returncode == 0, done.stdout[-4000:])
report.exit()
