#!/usr/bin/python3
"""A user's first hour with the stock command lines, on a fresh cloud with the tiny guest."""
import os
import subprocess
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / 'api'), str(TESTS / 'guest')]
import images   # noqa: E402
from cloud import Cloud, Report   # noqa: E402

report = Report()
with Cloud() as cloud, report.test('golden path'):
    subprocess.run(['bash', '-c', '. "$0/openrc" && exec "$1"', cloud.data, TESTS / 'clients/golden-path.sh'],
                   check=True, env=dict(os.environ, GP_IMAGE=images.path('guest.qcow2'), GP_SSH_USER='cirros'))
report.exit()
