"""Follows the advice of health checks. tests/tools/advice_test.py demands a use of following() for each check.

    with following(node, repair_paused='ringstack repair resume') as advice:
        advice.run()

A node is whatever has a data directory `data`, or a function that runs `ringstack WORDS` on a machine."""
import contextlib
import json
import re
import shlex
import subprocess
import sys

from testkit.cloud import PROGRAM, check, until_seen

PATIENCE_S = 150


def ringstack(node, *words):
    if callable(node):
        return node(*words)
    return subprocess.run([PROGRAM, *words, '--data', node.data], capture_output=True, text=True, timeout=300,
                          stdin=subprocess.DEVNULL)


def findings(node):
    return json.loads(ringstack(node, 'health', '--json').stdout)['checks']


def names(node):
    return {finding['name'] for finding in findings(node)}


def carry_out(node, line, **values):
    """Runs `ringstack ... && ringstack ...`, with values for words such as FILE. Returns the last output."""
    for command in line.split(' && '):
        program, *words = shlex.split(re.sub(r'\b[A-Z]{2,}\b', lambda word: str(values[word[0]]), command),
                                      comments=True)
        check(program == 'ringstack', command)
        done = ringstack(node, *words)
        check(done.returncode == 0, done)
    return done.stdout


class Advice:
    def __init__(self, node, quotes):
        self.node, self.found = node, {}
        self.quotes = {name: [words] if isinstance(words, str) else words for name, words in quotes.items()}

    def is_given(self, seen):
        for finding in seen:
            name = finding['name']
            if name in self.quotes and all(words in finding['fix'] for words in self.quotes[name]):
                self.found[name] = finding
        return self.found.keys() == self.quotes.keys()

    def run(self, node=None, **values):
        """Runs the quotes that are commands, in order. Returns the last output."""
        commands = [words for quotes in self.quotes.values() for words in quotes if words.startswith('ringstack ')]
        check(commands, self.quotes)
        return carry_out(node or self.node, ' && '.join(dict.fromkeys(commands)), **values)


@contextlib.contextmanager
def following(node, **quotes):
    """Waits until each named check advises the quoted words. The block does as they say, and the checks must end."""
    advice = Advice(node, quotes)
    until_seen(f'health does not advise {quotes}', lambda: findings(node), advice.is_given, PATIENCE_S, pause=0.5)
    yield advice
    until_seen('the advice did not help', lambda: [f for f in findings(node) if f['name'] in quotes],
               lambda left: not left, PATIENCE_S, pause=0.5)


def picked(*cases):
    """Those whose function's name has one of the program's arguments, or all without arguments."""
    return [case for case in cases if any(word in case.__name__ for word in sys.argv[1:] or [''])]
