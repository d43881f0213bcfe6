"""What tools/run-tests remembers of each test program: how long it took, and what it was made of when it passed."""
import functools
import hashlib
import json
import os
import re
from pathlib import Path
from typing import TypedDict

SLOWEST = Path(__file__).resolve().parent.parent / 'tests/slowest.txt'
# Guesses for a program that has not run on this machine, and is not among the slowest.
SCRIPT_S, COMPILED_S = 15.0, 2.0
SANITIZED = 'san:'   # Precedes a program that runs under sanitizers.
# What the scripts of a test folder check, besides the program.
SUBJECTS = {'docs': ['docs', 'README.md'], 'dashboard': ['dashboard'], 'program': ['tools'],
            'tools': ['tools', 'Makefile', 'tests/affected.txt', 'tests/main.txt', 'tests/python']}
NAMED_PATH = re.compile(r'"((?:tests|docs|build/guest)[\w./-]*)"')


class Record(TypedDict):
    seconds: float
    passed: str   # The fingerprint, or empty after a failure or a skip.


def name_of(program: str) -> str:
    if program.startswith(SANITIZED):
        return 'san/' + name_of(program.removeprefix(SANITIZED))
    return re.sub(r'^.*?tests/', '', program)


def read_table(path: Path) -> dict[str, list[float]]:
    """Each line of the file has a name and numbers."""
    rows = [line.partition('#')[0].split() for line in path.read_text().splitlines()]
    return {name: list(map(float, numbers)) for name, *numbers in filter(None, rows)}


def is_script(program: str) -> bool:
    return program.endswith(('.py', '.sh'))


def inputs(program: str) -> list[Path]:
    """The files and folders that a program reads. A compiled test names them in its source."""
    if is_script(program):
        folder = Path(program).parent
        return [folder, *map(Path, ['tests/lib/testkit', 'bin/ringstack', *SUBJECTS.get(folder.name, [])])]
    if program.endswith('_fuzz'):
        return [Path('tests/fuzz/corpus', Path(program).name.removesuffix('_fuzz'))]
    source = Path('tests', name_of(program) + '.c')
    text = source.read_text() if source.exists() else ''
    return [Path(path) for path in NAMED_PATH.findall(re.sub(r'#include.*', '', text))]


@functools.cache
def digest(path: Path) -> bytes:
    if path.is_dir():
        children = sorted(child for child in path.iterdir() if child.name not in ('__pycache__', 'node_modules'))
        return hashlib.sha1(b''.join(os.fsencode(child.name) + digest(child) for child in children)).digest()
    if not path.is_file():
        return b''
    with path.open('rb') as file:
        return hashlib.file_digest(file, 'sha1').digest()


def fingerprint(program: str) -> str:
    return hashlib.sha1(b''.join(map(digest, [Path(program), *inputs(program)]))).hexdigest()


class Records:
    """Kept in the folder of the logs. Without a folder, nothing is kept."""

    def __init__(self, folder: str | None) -> None:
        self.path = Path(folder, 'runs.json') if folder else None
        self.by_name = self.load()
        self.slowest = read_table(SLOWEST)

    def load(self) -> dict[str, Record]:
        try:
            found = json.loads(self.path.read_text()) if self.path else {}
            return {name: Record(seconds=float(one['seconds']), passed=one['passed']) for name, one in found.items()}
        except (FileNotFoundError, ValueError, TypeError, KeyError, AttributeError):
            return {}

    def seconds(self, program: str) -> float:
        name = name_of(program)
        if name in self.by_name:
            return self.by_name[name]['seconds']
        if name in self.slowest:
            return self.slowest[name][0]
        if program.startswith(SANITIZED):
            return self.seconds(program.removeprefix(SANITIZED))
        return SCRIPT_S if is_script(program) else COMPILED_S

    def has_passed(self, program: str) -> bool:
        """With the program and the inputs that it has now."""
        record = self.by_name.get(name_of(program))
        return record is not None and record['passed'] == fingerprint(program)

    def add(self, name: str, record: Record) -> None:
        if not self.path:
            return
        self.by_name = self.load() | {name: record}   # Another run may share the folder.
        self.path.parent.mkdir(parents=True, exist_ok=True)
        new = self.path.with_suffix(f'.{os.getpid()}')
        new.write_text(json.dumps(self.by_name, indent=0, sort_keys=True))
        new.replace(self.path)
