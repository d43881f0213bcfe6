"""The tutorial's commands that form a cluster, for drills with other layouts."""
from pathlib import Path

from testkit import pages

TUTORIAL = Path(__file__).resolve().parents[3] / 'docs/tutorial.md'
INIT, JOIN = pages.blocks(pages.section(TUTORIAL, 'Form the cluster'), 'sh')[:2]


def replaced(commands, old, new):
    assert old in commands, f'the tutorial no longer has {old}'
    return commands.replace(old, new)


def init(options):
    """With the drills' gateway, and with `options` in place of the public address."""
    return replaced(replaced(INIT, '--public-address "$ADDRESS"', options), '192.0.2.254', '192.0.2.1')
