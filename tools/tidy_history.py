"""Knows the C files that are unchanged since a commit at which clang-tidy passed, for machines without a cache.

RECORD has that commit, clang-tidy's version and its command. Without the commit in the history, or with another
version or command, no file counts as passed."""
import functools
import re
import subprocess
from pathlib import Path

RECORD = Path('tools/lint-passed.txt')
HEADING = '# clang-tidy passed every file at this commit. `tools/lint --record` writes this file.'


def lines_of(*command: str) -> list[str]:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.splitlines()


@functools.cache
def version_of(program: str) -> str:
    return next(line.strip() for line in lines_of(program, '--version') if 'version' in line)


def method_of(command: list[str]) -> list[str]:
    end = command.index('--')
    return [version_of(command[0]), ' '.join(command[:end - 1] + command[end:])]


@functools.cache
def unchanged_since(commit: str) -> frozenset[str]:
    changed = set(lines_of('git', 'diff', '--name-only', '--no-renames', commit, '--'))
    if any(Path(name).name == '.clang-tidy' for name in changed):
        return frozenset()
    return frozenset(lines_of('git', 'ls-tree', '-r', '--name-only', commit)) - changed


@functools.cache
def exempt_at(commit: str) -> frozenset[str]:
    return frozenset(lines_of('git', 'show', f'{commit}:tools/lint-exempt.txt'))


def source_of(path: Path) -> str:
    """A generated header stands for the file that it is made from."""
    return re.sub(r'^.*/gen/(proto/\w+)\.pb-c\.h$', r'\1.proto', str(path))


def has_passed(command: list[str], inputs: list[Path]) -> bool:
    """'command' is 'clang-tidy OPTION... FILE -- FLAG...', and 'inputs' are the files that it reads."""
    source = command[command.index('--') - 1]
    try:
        _, commit, *method = RECORD.read_text().splitlines()
        if method != method_of(command) or source in exempt_at(commit):
            return False
        return {source, *(source_of(path) for path in inputs if not path.is_absolute())} <= unchanged_since(commit)
    except (OSError, ValueError, subprocess.CalledProcessError):
        return False


def clean_head() -> str | None:
    """None: the tree has changes that are not committed."""
    return None if lines_of('git', 'status', '--porcelain') else lines_of('git', 'rev-parse', 'HEAD')[0]


def record(commit: str, command: list[str]) -> None:
    RECORD.write_text('\n'.join([HEADING, commit, *method_of(command), '']))
