"""Keeps the values that a condition saw, and shows them when it fails.

The code that rewrite.py makes calls the functions in HOOKS. Their 'site' is the file and line of a check or an assert,
or POLL for the look that until() is taking in this thread. Values are formatted only after a failure."""
import ast
import collections
import collections.abc
import contextlib
import linecache
import re
import sys
import threading
import types

POLL = None
SOURCE_CHARS = 120
VALUE_CHARS = 2000
VALUES_SHOWN = 20
ITEMS_SHOWN = 8
SECRET_CHARS_MIN = 6   # A shorter secret would be found in other words.
SECRET_NAME = r'(?:secret|password|passphrase|token|adminpass|(?:secret|private)[-_]?(?:access[-_]?)?key)'
HIDDEN = '<hidden>'

sites = threading.local()


class Items:
    """The last items that all() or any() took."""

    def __init__(self):
        self.last = collections.deque(maxlen=ITEMS_SHOWN)
        self.count = 0

    def add(self, value):
        self.last.append(keepable(value))
        self.count += 1
        return value


class Words(str):
    """Text that is shown without quotes."""
    __repr__ = str.__str__


def keepable(value):
    """A file or socket that was kept would close later than the test expects."""
    return Words(f'<{type(value).__name__}>') if hasattr(value.__class__, '__del__') else value


def begin(site):
    vars(sites)[site] = {}


def end(site):
    take(site)
    return True


def take(site):
    return vars(sites).pop(site, None) or {}


def note(site, source, value):
    if (values := vars(sites).get(site)) is not None:
        values.pop(source, None)
        values[source] = keepable(value)
    return value


def loop(site, source, iterable):
    note(site, source, Items())
    return iterable


def item(site, source, value):
    """Forgets what was noted for the item before, since a short circuit may not replace all of it."""
    values = vars(sites).get(site) or {}
    if isinstance(items := values.get(source), Items):
        while next(reversed(values)) != source:
            values.popitem()
        items.add(value)
    return True


def each(site, source, iterable):
    """An iterator can be read only once, so its items are noted as they pass."""
    if isinstance(iterable, collections.abc.Iterator):
        return map(note(site, source, Items()).add, iterable)
    return note(site, source, iterable)


def caught():
    """Keeps only text, since an exception holds the variables of its frames."""
    if vars(sites).get(POLL) is not None:
        note(POLL, 'the last exception', Words(safe_repr(sys.exc_info()[1])))


def message(site):
    return ''.join('\n' + line for line in describe(take(site), sys._getframe(1)))


HOOKS = {'_testkit_' + hook.__name__: hook for hook in (begin, end, note, loop, item, each, caught, message)}


@contextlib.contextmanager
def poll():
    """Gives the values that one look of until() notes. A condition may itself call until()."""
    outer = vars(sites).get(POLL)
    values = vars(sites)[POLL] = {}
    try:
        yield values
    finally:
        vars(sites)[POLL] = outer


def names_secret(source):
    """True of `admin.token`, `key['secret']` and `SECRET[:16].encode()`, but not of `status(token)`."""
    return re.search(SECRET_NAME + r'''(['"]\]|\(\))?(\[[-\d:]+\]|\.(encode|decode|strip)\(\))*$''', source, re.I)


def secrets(values, frame):
    """The texts that the condition or the variables of its callers name as secrets, longest first."""
    named = list(values.items())
    while frame:
        named += [*frame.f_globals.items(), *frame.f_locals.items()]
        frame = frame.f_back
    found = set()
    for source, value in named:
        if isinstance(value, (str, bytes, Items)) and names_secret(source):
            for text in value.last if isinstance(value, Items) else [value]:
                if isinstance(text, (str, bytes)) and len(text) >= SECRET_CHARS_MIN:
                    found.add(repr(text).removeprefix('b')[1:-1])
    return sorted(found, key=len, reverse=True)


def safe_repr(value):
    try:
        return repr(value)
    except Exception as error:
        return f'<{type(value).__name__}, whose repr raised {type(error).__name__}>'


def shorten(text, limit):
    """Keeps both ends, since the news of a log is at its end."""
    return text if len(text) <= limit else f'{text[:limit // 2]} ... {text[-(limit // 2):]}'


def show(value, hidden, limit=VALUE_CHARS):
    if isinstance(value, Items):
        shown = ', '.join(show(one, hidden, limit // len(value.last)) for one in value.last)
        earlier = '..., ' if value.count > len(value.last) else ''
        return f'{earlier}{shown} (item {value.count} was the last)' if value.count else '(no items)'
    length = ''
    if type(value) in (str, bytes, bytearray) and len(value) > limit:
        length = f' (length {len(value)})'
        if len(value) > 4 * VALUE_CHARS:   # With a margin, so that no secret is cut before it is hidden.
            value = value[:2 * VALUE_CHARS] + value[-2 * VALUE_CHARS:]
    text = safe_repr(value)
    for secret in hidden:
        text = text.replace(secret, HIDDEN)
    text = re.sub(SECRET_NAME + r'''['"]: ?b?(['"])(?P<value>[^'"]+)(?=\1)''',
                  lambda field: field[0].removesuffix(field['value']) + HIDDEN, text, flags=re.I)
    return shorten(text, limit) + length


def describe(values, frame):
    hidden = secrets(values, frame)
    lines = [f'  {shorten(source, SOURCE_CHARS)} = {show(value, hidden)}'
             for source, value in list(values.items())[-VALUES_SHOWN:]]
    return lines if len(values) <= VALUES_SHOWN else [f'  ({len(values) - VALUES_SHOWN} earlier values)', *lines]


def is_check(node):
    return isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == 'check' and node.args


def variables(frame):
    """Those that the condition of the frame's check names. Code that was not rewritten has no more to show."""
    tree = ast.parse(''.join(linecache.getlines(frame.f_code.co_filename)))
    known = {**frame.f_globals, **frame.f_locals}
    return {node.id: known[node.id] for call in ast.walk(tree) if is_check(call) and call.lineno == frame.f_lineno
            for node in ast.walk(call.args[0]) if isinstance(node, ast.Name) and node.id in known
            if not callable(known[node.id]) and not isinstance(known[node.id], types.ModuleType)}


def failure(text, frame, values):
    error = AssertionError(text)
    for line in describe(values, frame):
        error.add_note(line)
    return error
