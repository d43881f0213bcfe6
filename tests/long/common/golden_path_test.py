#!/usr/bin/env tests/python
"""A user's first hour with the stock command lines, on a fresh cloud with the tiny guest."""
import os
import subprocess
from pathlib import Path

from testkit import images
from testkit.cloud import Cloud, Report

TESTS = Path(__file__).resolve().parents[2]
report = Report()
with Cloud() as cloud, report.test('golden path'):
    subprocess.run(['bash', '-c', '. "$0/openrc" && exec "$1"', cloud.data, TESTS / 'clients/golden-path.sh'],
                   check=True, env=dict(os.environ, GP_IMAGE=images.path('guest.qcow2'), GP_SSH_USER='cirros'))
report.exit()
