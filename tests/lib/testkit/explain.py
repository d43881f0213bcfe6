"""Makes a failed check() show the values that it saw.

tests/python starts a test through this module, which wraps each operand of a check's condition in a call that notes
its value. Nothing is evaluated twice. A check in an imported module shows the variables of its condition instead."""
import ast
import builtins
import linecache
import os
import sys
import threading
import types

VALUE_CHARS = 2000
NOTE = '_testkit_note'
noted = threading.local()


def note(line, source, value):
    vars(noted).setdefault(line, {})[source] = value
    return value


def take(frame):
    """Forgets and returns what was noted for the check that this frame is calling."""
    return vars(noted).pop(frame.f_lineno, {}) if frame.f_globals['__name__'] == '__main__' else {}


def is_check(node):
    return isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == 'check' and node.args


def noting(node, line):
    if isinstance(node, ast.BoolOp):
        node.values = [noting(value, line) for value in node.values]
    elif isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not):
        node.operand = noting(node.operand, line)
    elif isinstance(node, ast.Compare):
        node.left, *node.comparators = [noting(side, line) for side in (node.left, *node.comparators)]
    elif not isinstance(node, ast.Starred) and any(isinstance(part, ast.Name) for part in ast.walk(node)):
        arguments = [ast.Constant(line), ast.Constant(ast.unparse(node)), node]
        return ast.copy_location(ast.Call(ast.Name(NOTE, ast.Load()), arguments, []), node)
    return node


def variables(frame):
    """Those that the condition of the frame's check names."""
    tree = ast.parse(''.join(linecache.getlines(frame.f_code.co_filename)))
    known = {**frame.f_globals, **frame.f_locals}
    return {node.id: known[node.id] for call in ast.walk(tree) if is_check(call) and call.lineno == frame.f_lineno
            for node in ast.walk(call.args[0]) if isinstance(node, ast.Name) and node.id in known
            if not callable(known[node.id]) and not isinstance(known[node.id], types.ModuleType)}


def failure(text, frame, values):
    error = AssertionError(text)
    for source, value in (values or variables(frame)).items():
        error.add_note(f'  {source} = {repr(value)[:VALUE_CHARS]}')
    return error


def run_script():
    """Runs the script sys.argv[1] as Python itself would."""
    del sys.argv[0]
    path = os.path.abspath(sys.argv[0])
    with open(path, 'rb') as file:
        tree = ast.parse(file.read(), path)
    for call in [node for node in ast.walk(tree) if is_check(node)]:
        call.args[0] = noting(call.args[0], call.lineno)
    setattr(builtins, NOTE, note)
    sys.path[0] = os.path.dirname(os.path.realpath(path))
    script = sys.modules['__main__'] = types.ModuleType('__main__')
    script.__file__ = path
    exec(compile(ast.fix_missing_locations(tree), path, 'exec'), vars(script))
