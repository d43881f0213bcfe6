"""Starts a test so that a failed check(), until() or assert shows the values that it saw.

The test's file, and the modules that it imports from tests/ or its own folder, pass through rewrite.py. Rewritten code
is cached in build/explain. It never goes to __pycache__, where a plain Python would load it."""
import builtins
import contextlib
import functools
import importlib.machinery
import importlib.util
import marshal
import os
import re
import sys
import threading
import types
from pathlib import Path

from testkit import observed

KIT = Path(__file__).resolve().parent
TESTS = KIT.parents[1]
CACHE = TESTS.parent / 'build/explain'
CONDITION = re.compile(rb'check\(|until\w*\(|assert\b')


@functools.cache
def rewriter_version():
    sources = [(KIT / name).read_bytes() for name in ('rewrite.py', 'observed.py')]
    return importlib.util.source_hash(b''.join(sources)) + importlib.util.MAGIC_NUMBER + bytes([sys.flags.optimize])


def store(entry, data):
    """Tests start in parallel, so an entry appears whole. A tree that cannot be written only starts slower."""
    draft = entry.with_name(f'{entry.name}.{os.getpid()}.{threading.get_ident()}')
    with contextlib.suppress(OSError):
        CACHE.mkdir(exist_ok=True)
        draft.write_bytes(data)
        draft.replace(entry)


def rewritten(source, path):
    """An entry begins with a hash of its code and of all that the code depends on, so a stale one is never used."""
    inputs = rewriter_version() + os.fsencode(path) + source
    entry = CACHE / importlib.util.source_hash(os.fsencode(path)).hex()
    with contextlib.suppress(OSError):
        digest, _, data = entry.read_bytes().partition(b'\n')
        if digest == digest_of(inputs + data):
            return marshal.loads(data)
    from testkit.rewrite import compile_source
    code = compile_source(source, path)
    if not sys.dont_write_bytecode and Path(path).resolve().is_relative_to(TESTS):
        data = marshal.dumps(code)
        store(entry, digest_of(inputs + data) + b'\n' + data)
    return code


def digest_of(data):
    return importlib.util.source_hash(data).hex().encode()


class Loader(importlib.machinery.SourceFileLoader):
    def get_code(self, name):
        source = self.get_data(self.path)
        if name == 'testkit.rewrite' or not CONDITION.search(source):
            return super().get_code(name)
        return rewritten(source, self.path)


def rewrite_imports(*roots):
    def finder(folder):
        if not os.path.isdir(folder) or not any(Path(folder).resolve().is_relative_to(root) for root in roots):
            raise ImportError('not a folder of tests')
        return importlib.machinery.FileFinder(folder, (Loader, importlib.machinery.SOURCE_SUFFIXES))
    vars(builtins).update(observed.HOOKS)
    sys.path_hooks.insert(0, finder)
    for folder in list(sys.path_importer_cache):
        with contextlib.suppress(ImportError):
            sys.path_importer_cache[folder] = finder(folder)


def run_script():
    """Runs the script sys.argv[1] as Python itself would."""
    del sys.argv[0]
    path = os.path.abspath(sys.argv[0])
    sys.path[0] = os.path.dirname(os.path.realpath(path))
    rewrite_imports(TESTS, sys.path[0])
    code = rewritten(Path(path).read_bytes(), path)
    script = sys.modules['__main__'] = types.ModuleType('__main__')
    script.__file__ = path
    exec(code, vars(script))
