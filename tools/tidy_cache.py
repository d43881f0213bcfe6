"""Remembers the runs of clang-tidy that passed, by a hash of everything that they read."""
import contextlib
import hashlib
import os
import shutil
import subprocess
import time
from pathlib import Path

FOLDER = Path(os.environ.get('XDG_CACHE_HOME') or Path.home() / '.cache') / 'ringstack/lint'
KEEP_S = 30 * 86400


def inputs_of(command: list[str]) -> list[Path]:
    """The files that 'clang-tidy OPTION... FILE -- FLAG...' reads. Empty: they are not known."""
    end = command.index('--')
    source, flags = Path(command[end - 1]), command[end + 1:]
    rule = subprocess.run(['cc', '-M', *flags, source], capture_output=True, text=True)
    if rule.returncode != 0:
        return []
    settings = [path for folder in source.parents if (path := folder / '.clang-tidy').exists()]
    return settings + [Path(name) for name in rule.stdout.replace('\\\n', ' ').split()[1:]]


def mark_for(command: list[str], inputs: list[Path]) -> Path | None:
    """The file that exists if the command has passed on these inputs. None: they cannot be read."""
    program = shutil.which(command[0])
    if not program or not inputs:
        return None
    built = os.stat(program)
    digest = hashlib.sha256(repr((command, built.st_size, built.st_mtime)).encode())
    try:
        for path in inputs:
            digest.update(hashlib.sha256(path.read_bytes()).digest())
    except OSError:
        return None
    return FOLDER / digest.hexdigest()


def record(mark: Path) -> None:
    with contextlib.suppress(OSError):   # Without a cache, the next run only takes longer.
        FOLDER.mkdir(parents=True, exist_ok=True)
        mark.touch()


def prune() -> None:
    with contextlib.suppress(OSError):
        for mark in FOLDER.iterdir():
            if mark.stat().st_mtime < time.time() - KEEP_S:
                mark.unlink()
