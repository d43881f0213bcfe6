#!/usr/bin/env tests/python
"""Goal: the samples of an automatic backup and of a proxy's notes (docs/formats/control-dump.md) keep their meaning."""
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from testkit.cloud import PROGRAM, Report, check

SAMPLES = Path(__file__).resolve().parent
KEY = 'RSK1-CHJPC-SV8D5-N6PV3-DDSQQ-0WBJE-DT7AX-KQT43-33S2C'

report = Report()
with report.test('a backup restores, and the notes name a deleted user'), tempfile.TemporaryDirectory() as data:
    shutil.copy(SAMPLES / 'control-changes', data)
    said = subprocess.run([PROGRAM, 'cluster', 'restore', SAMPLES / 'control-backup', '--recovery-key', '-', '--data',
                           data],
                          input=KEY, stdout=subprocess.PIPE, text=True, check=True).stdout
    check('3 users' in said and re.search(r'^came-back +user +\w+ +dismissed$', said, re.M), said)
report.exit()
