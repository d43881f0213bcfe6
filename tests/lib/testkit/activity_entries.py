"""Follows the activity log of a node, for tests that compare each request with its entry."""
import contextlib
from pathlib import Path

from testkit.admin_socket import Operator
from testkit.cloud import check, until_seen


def text_of(entry):
    """The detail, and each change as in 'update user bob; enabled: true -> false'."""
    parts = [entry.get('detail', '')]
    for change in entry.get('changes', ()):
        parts.append(f'{change["op"]} {change["kind"]} {change.get("name", change.get("id"))}')
        parts += [f'{f["field"]}: ' + ('hidden' if f.get('hidden') else f'{f.get("old", "-")} -> {f.get("new", "-")}')
                  for f in change.get('fields', ())]
    return '; '.join(filter(None, parts))


class Entries:
    def __init__(self, node):
        self.node, self.seen = node, set()
        self.take()

    def unseen(self):
        with contextlib.closing(Operator(self.node.data)) as operator:
            status, page = operator.ask('GET', '/activity?limit=200')
        check(status == 200, page)
        return [entry for entry in reversed(page['entries']) if entry['id'] not in self.seen]

    def take(self):
        """The entries since the last look, oldest first."""
        found = self.unseen()
        self.seen |= {entry['id'] for entry in found}
        return found

    def next(self, action, wanted=''):
        """Waits for a new entry of this action whose text has 'wanted'."""
        def of_action():
            return [entry for entry in self.unseen() if entry['action'] == action]

        def fitting(found):
            return [entry for entry in found if wanted in text_of(entry)]
        entry = fitting(until_seen(f'{action} leaves no entry with "{wanted}"', of_action, fitting, 10))[-1]
        self.seen.add(entry['id'])
        return entry

    def check_hides(self, secrets):
        log = ''.join(path.read_text() for path in Path(self.node.data, 'activity').iterdir())
        leaked = [secret for secret in secrets if secret in log]
        check(len(log) > 10000 and not leaked, [log[log.index(s) - 200:log.index(s) + 50] for s in leaked])


def check_complete(listed, tested, excused):
    """Each operation of the program has either a case or a reason, and no reason is stale."""
    reasons = {name for names in excused.values() for name in names.split()}
    check(listed - tested == reasons, f'without a case or a reason: {sorted(listed - tested - reasons)}; '
                                      f'with a needless reason: {sorted(reasons - (listed - tested))}')
    check(tested <= listed, f'not in the tables: {sorted(tested - listed)}')
