#!/usr/bin/env tests/python
"""Each subcommand that a message of the program advises exists."""
import re
from pathlib import Path

from testkit.cloud import TOP, Report, check

ROOMS = 'admin base cluster cmd compute control identity proxy ring storage'.split()

report = Report()
with report.test(__doc__):
    reference = Path(TOP, 'build/reference/commands.md').read_text()
    commands = set(re.findall(r'^#+ ringstack (\S+) (\S+)', reference, re.M))
    groups = {group for group, _ in commands}
    advised = {words for room in ROOMS for path in Path(TOP, room).rglob('*.c')
               for words in re.findall(r"'ringstack ([a-z-]+) ([a-z][a-z-]*)[ ']", path.read_text())}
    check(len(advised) > 20 and len(groups) > 10)
    check({words for words in advised if words[0] in groups} - commands == set())
report.exit()
