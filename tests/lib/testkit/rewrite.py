"""Rewrites the conditions of check(), until() and assert, so that they note their values in observed.py.

An operand becomes the argument of a call that returns it. `and`, `or`, `not` and comparisons stay in place, so order,
short circuits and tests of truth stay as written. Every node keeps its line."""
import ast
import collections
import importlib.util

from testkit.observed import POLL, is_check

# The results of these say too little without their arguments or receiver. Other calls may be given passwords.
SHOW_ARGUMENTS = {'len', 'bool', 'abs', 'min', 'max', 'sum', 'isinstance'}
SHOW_OPERANDS = {'startswith', 'endswith', 'count', 'find', 'isdigit', 'isalnum', 'issubset', 'issuperset',
                 'isdisjoint', 'match', 'fullmatch', 'search', 'findall', 'exists', 'isfile', 'isdir', 'is_file',
                 'is_dir'}
MODULES = {'re', 'os.path'}
SCOPES = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)


def at(place, kind, *fields):
    return ast.copy_location(kind(*fields), place)


def hook(name, place, constants, *values):
    arguments = [at(place, ast.Constant, constant) for constant in constants]
    return at(place, ast.Call, at(place, ast.Name, '_testkit_' + name, ast.Load()), [*arguments, *values], [])


def last_name(node):
    return getattr(node, 'id', None) or getattr(node, 'attr', '')


def statements(node):
    """Those of one function, without those of the functions in it."""
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, (ast.expr, *SCOPES)):
            yield child
            yield from statements(child)


class Rewriter:
    def __init__(self, source, path):
        self.path = path
        self.tree = ast.parse(source, path)
        self.lines = importlib.util.decode_source(source).encode().split(b'\n')
        self.functions = collections.defaultdict(list)   # By name; a poll removes those that it has rewritten.

    def source(self, node):
        lines = self.lines[node.lineno - 1:node.end_lineno]
        lines[-1] = lines[-1][:node.end_col_offset]
        lines[0] = lines[0][node.col_offset:]
        return b' '.join(line.strip() for line in lines).decode()

    def noting(self, node, site, tested=True):
        """'tested': the condition asks only whether the node is true."""
        if isinstance(node, ast.BoolOp):
            node.values = [self.noting(value, site, tested) for value in node.values]
        elif isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not):
            node.operand = self.noting(node.operand, site)
        elif isinstance(node, ast.IfExp):
            node.test = self.noting(node.test, site)
            node.body, node.orelse = self.noting(node.body, site, tested), self.noting(node.orelse, site, tested)
        elif isinstance(node, ast.Compare):
            node.left, *node.comparators = [self.noting(side, site, False) for side in (node.left, *node.comparators)]
        elif not isinstance(node, (ast.Starred, ast.GeneratorExp, ast.Lambda)):
            return self.operand(node, site, tested)
        return node

    def operand(self, node, site, tested):
        if not any(isinstance(part, ast.Name) for part in ast.walk(node)):
            return node
        call = node.value if isinstance(node, ast.NamedExpr) else node
        if isinstance(call, ast.Call):
            self.look_inside(call, site)
            if tested and site is POLL:
                self.poll(call.func)
        return hook('note', node, [site, self.source(node)], node)

    def look_inside(self, call, site):
        name, is_method = last_name(call.func), isinstance(call.func, ast.Attribute)
        if not is_method and name in ('all', 'any') and len(call.args) == 1:
            call.args[0] = self.items(call.args[0], site)
        elif name in (SHOW_OPERANDS if is_method else SHOW_ARGUMENTS):
            if is_method and self.source(call.func.value) not in MODULES:
                call.func.value = self.noting(call.func.value, site, False)
            count = 1 if name == 'isinstance' else len(call.args)
            call.args[:count] = [self.noting(argument, site, False) for argument in call.args[:count]]

    def items(self, node, site):
        if isinstance(node, ast.Starred):
            return node
        if not isinstance(node, ast.GeneratorExp):
            return hook('each', node, [site, self.source(node)], node)
        for loop in node.generators:
            names = [at(part, ast.Name, part.id, ast.Load()) for part in ast.walk(loop.target)
                     if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store)]
            if not names:
                continue
            value = names[0] if len(names) == 1 else at(loop.target, ast.Tuple, names, ast.Load())
            label = [site, 'each ' + ', '.join(name.id for name in names)]
            loop.iter = hook('loop', loop.iter, label, loop.iter)
            loop.ifs.insert(0, hook('item', loop.target, label, value))
        node.elt = self.noting(node.elt, site)
        return node

    def condition(self, node, site):
        """begin() gives None, so the `or` gives the condition's value, and does not test it."""
        return at(node, ast.BoolOp, ast.Or(), [hook('begin', node, [site]), self.noting(node, site)])

    def assertion(self, node):
        site = (self.path, node.lineno)
        node.msg = hook('message', node, [site])
        node.test = at(node.test, ast.BoolOp, ast.And(), [self.condition(node.test, site), hook('end', node, [site])])

    def poll(self, node):
        """Rewrites a lambda, or the functions of this file that have the node's name."""
        for function in [node] if isinstance(node, ast.Lambda) else self.functions.pop(last_name(node), []):
            if isinstance(function, ast.Lambda):
                function.body = self.noting(function.body, POLL)
                continue
            for statement in list(statements(function)):
                self.poll_statement(statement)

    def poll_statement(self, node):
        if isinstance(node, ast.Return) and node.value:
            node.value = self.noting(node.value, POLL)
        elif isinstance(node, ast.If):
            node.test = self.noting(node.test, POLL)
        elif isinstance(node, ast.ExceptHandler):
            node.body.insert(0, at(node, ast.Expr, hook('caught', node, [])))
        elif isinstance(node, ast.With) and 'suppress(' in self.source(node.items[0].context_expr):
            body = [at(node, ast.Expr, hook('caught', node, [])), at(node, ast.Raise)]
            node.body = [at(node, ast.Try, node.body, [at(node, ast.ExceptHandler, None, None, body)], [], [])]

    def rewrite(self):
        calls, asserts = [], []
        for node in ast.walk(self.tree):
            if isinstance(node, ast.Call):
                calls.append(node)
            elif isinstance(node, ast.FunctionDef):
                self.functions[node.name].append(node)
            elif isinstance(node, ast.Assign) and isinstance(node.value, ast.Lambda):
                self.functions[last_name(node.targets[0])].append(node.value)
            elif isinstance(node, ast.Assert) and not node.msg:
                asserts.append(node)
        self.functions.pop('', None)
        has_own_check = any(isinstance(node, ast.FunctionDef) and node.name == 'check' for node in self.tree.body)
        for call in calls:
            if is_check(call) and not has_own_check and not isinstance(call.args[0], ast.Starred):
                call.args[0] = self.condition(call.args[0], (self.path, call.lineno))
            elif 'until' in last_name(call.func).split('_'):   # Its wrappers too, such as browser.until().
                for argument in [*call.args[1:], *(keyword.value for keyword in call.keywords)]:
                    self.poll(argument)
        for node in asserts:
            self.assertion(node)
        return self.tree


def compile_source(source, path):
    return compile(Rewriter(source, path).rewrite(), path, 'exec', dont_inherit=True)
