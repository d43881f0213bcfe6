"""`ringstack cluster roll` in the background. Its command only notes its arguments, and the test plays the machine."""
import os
import subprocess
import tempfile
from pathlib import Path

from testkit.cloud import check, until

SCRIPT = '''#!/bin/sh
cd "$(dirname "$0")"
echo "$RINGSTACK_NODE $RINGSTACK_HOST $*" >>calls
while [ -e hold ]; do sleep 0.1; done
exit "$(cat "status-$RINGSTACK_NODE" 2>/dev/null || echo 0)"
'''


class Roll:
    """'start' is the program with what runs it on its machine. 'statuses' has the command's exit status by node."""

    def __init__(self, start, data, *options, words=('{node}',), statuses=None, hold=False):
        self.temporary = tempfile.TemporaryDirectory()
        self.dir = Path(self.temporary.name)
        script = self.dir / 'command'
        script.write_text(SCRIPT)
        script.chmod(0o755)
        (self.dir / 'calls').touch()
        if hold:
            (self.dir / 'hold').touch()
        for node, status in (statuses or {}).items():
            (self.dir / f'status-{node}').write_text(str(status))
        with open(self.dir / 'output', 'w') as output:
            self.process = subprocess.Popen(
                ['env', '--default-signal=INT',  # A shell's background job ignores it.
                 *start, 'cluster', 'roll', '--data', data, *map(str, options), '--', script, *words],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def output(self):
        return (self.dir / 'output').read_text()

    def calls(self):
        return (self.dir / 'calls').read_text().splitlines()

    def nodes(self):
        return [int(call.split()[0]) for call in self.calls()]

    def says(self, text, seconds=60):
        until('the roll says: ' + text, lambda: self.process.poll() is not None or text in self.output(), seconds)
        check(text in self.output())

    def release(self):
        os.unlink(self.dir / 'hold')

    def ends(self, status, seconds=60):
        until('the roll ends', lambda: self.process.poll() is not None, seconds)
        check(self.process.returncode == status, self.output())
        return self.output()

    def advice(self):
        """The commands that it has printed."""
        return [line.strip() for line in self.output().splitlines() if line.startswith('  ringstack ')]
