#!/usr/bin/env tests/python
"""The manual agrees with the program: its commands and config examples parse, and its links lead somewhere."""
import configparser
import fnmatch
import re
import shlex
import subprocess
import tempfile
from pathlib import Path
from types import SimpleNamespace

from osc_lib.command.commandmanager import CommandManager

from testkit import pages
from testkit.cloud import PROGRAM, Report, check

TOP = Path(__file__).resolve().parents[2]
MANUAL = [TOP / 'README.md', *pages.below(TOP / 'docs')]
FRAGMENT = '# Add to node.conf'


def run(*command, **options):
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)


def examples(language):
    return [block for page in MANUAL for block in pages.blocks(page.read_text(), language)]


def invocations(program):
    """The arguments of each documented call of a program."""
    script = ''.join(examples('sh')).replace('\\\n', ' ')
    found = re.findall(r'(?:^|sudo |until |\$\(|&& |; ) *(?:bin/)?%s ((?:[^\n|;&<>)"\']|"[^"]*"|\'[^\']*\')*)'
                       % program, script, re.M)
    check(found, 'no example of ' + program)
    return [shlex.split(line, comments=True) for line in dict.fromkeys(found)]


def test_shell_syntax():
    for script in examples('sh'):
        check(run('bash', '-n', input=script).returncode == 0, script)


def test_ringstack_commands():
    # Options are parsed from left to right, so a final --help is reached only if all others are valid.
    for arguments in invocations('ringstack'):
        if '--' in arguments:   # After it, --help would be an operand, and the example would really run.
            arguments = arguments[:arguments.index('--')]
        result = run(PROGRAM, *arguments, '--help')
        check(result.returncode == 0, result)
        verbs = [word for word in arguments[:2] if re.fullmatch('[a-z][a-z-]*', word)]
        check(all(verb in result.stdout for verb in verbs), result)
    check(run(PROGRAM, 'cluster', 'init', '--no-such-option', '--help').returncode == 2)


def test_make_targets():
    targets = re.findall(r'^([\w-]+):', (TOP / 'Makefile').read_text(), re.M)
    for arguments in invocations('make'):
        check(all(word in targets or '=' in word or word[0] == '-' for word in arguments), arguments)


def test_openstack_commands():
    app = SimpleNamespace(client_manager=SimpleNamespace(is_network_endpoint_enabled=lambda: True))
    manager = CommandManager('openstack.common')
    for group in ('identity.v3', 'image.v2', 'volume.v3', 'network.v2', 'compute.v2', 'object_store.v1', 'share.v2'):
        manager.add_command_group('openstack.' + group)
    for arguments in invocations('openstack'):
        while arguments[0].startswith('--os-'):
            del arguments[:2]
        command, name, rest = manager.find_command(arguments)
        try:
            command(app, None).get_parser(name).parse_args(rest)
        except SystemExit:
            raise AssertionError(arguments)


def test_config_examples():
    base = pages.blocks((TOP / 'docs/reference/configuration.md').read_text(), 'ini')[0]
    for text in examples('ini'):
        with tempfile.NamedTemporaryFile('w') as f:
            if text.startswith(FRAGMENT):
                merged = configparser.RawConfigParser()
                merged.read_string(base)
                merged.read_string(text)
                merged.write(f)
            else:
                f.write(text)
            f.flush()
            result = run(PROGRAM, 'node', '--check', '--config', f.name)
        check(result.returncode == 0, text + result.stdout)


def test_metrics():
    result = run(TOP / 'tools/manual', 'metrics')
    check(result.returncode == 0, result.stdout)
    check('*Metrics:*' not in result.stdout)
    check('| `ringstack_nbd_requests_total` | NBD requests answered |' in result.stdout)


def test_links():
    tracked = run('git', 'ls-files', '*.md', cwd=TOP, check=True).stdout.split()
    broken = pages.broken_links([TOP / name for name in tracked])
    check(not broken, '\n'.join(broken))


def test_readmes_name_files_that_exist():
    tracked = run('git', 'ls-files', cwd=TOP, check=True).stdout.split()
    sources = ['/' + name for name in tracked if name.endswith(('.c', '.h'))]
    named = [(readme, name) for readme in fnmatch.filter(tracked, '*/README.md')
             for name in re.findall(r'`(?:\.\./)*([\w/*-]+\.(?:[ch]|\[ch\]))`', (TOP / readme).read_text())]
    gone = [(readme, name) for readme, name in named if not fnmatch.filter(sources, '*/' + name)]
    check(len(named) > 500 and not gone, gone)


def test_each_promise_names_a_test_on_each_path():
    section = (TOP / 'docs/design/reliability.md').read_text().split('## Promises against paths')[1].split('\n## ')[0]
    cells = re.findall(r'\| `(\w+)`: (.*?) (?=\|)', section)
    check(len(cells) == 6 * 9 + 6)
    for name, case in cells:
        file, = [*TOP.glob(f'tests/api/*/{name}_test.py'), *TOP.glob(f'tests/web/{name}_test.py')]
        check(re.search(r"""(['"]|def )""" + re.escape(case), file.read_text()), (name, case))


report = Report()
for test in (test_shell_syntax, test_ringstack_commands, test_make_targets, test_openstack_commands,
             test_config_examples, test_metrics, test_links, test_readmes_name_files_that_exist,
             test_each_promise_names_a_test_on_each_path):
    with report.test('manual: ' + test.__name__.removeprefix('test_').replace('_', ' ')):
        test()
report.exit()
