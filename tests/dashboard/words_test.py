#!/usr/bin/env tests/python
"""The dashboard's texts: both languages have each word that the pages use, with the same places for values, and none too many."""
import glob
import json
import os
import re
import sys

from testkit.cloud import TOP

SOURCE = os.path.join(TOP, 'dashboard/src')
COMPUTED = 'state.', 'did.', 'didNot.', 'the.', 'event.', 'kept.'   # The pages put these names together.
failed = 0


def test(name, wrong):
    global failed
    print('%s %s' % ('not ok' if wrong else 'ok', name))
    for w in sorted(wrong):
        print('# ' + w)
    failed += bool(wrong)


def table(language):
    pairs = []
    for path in glob.glob(os.path.join(SOURCE, 'words', '*%s.json' % language)):
        with open(path, encoding='utf-8') as f:
            pairs += json.load(f, object_pairs_hook=list)
    test('%s: no word is there twice' % language, {k for i, (k, _) in enumerate(pairs) if k in dict(pairs[:i])})
    return dict(pairs)


en, ko = table('en'), table('ko')
code = ''.join(open(f, encoding='utf-8').read() for f in glob.glob(SOURCE + '/**/*.ts*', recursive=True))
# t('x'), and names of words in tables: word: 'x', hint: 'x', button: 'x', empty="x" and the like. Every quoted name counts as used.
called = set(re.findall(r"\bt\('([\w.]+)'", code)) | set(re.findall(r"\b(?:word|hint|keeps): '([\w.]+)'", code))
quoted = set(re.findall(r"""['"]([A-Za-z][\w.]*)['"]""", code))
places = lambda text: sorted(re.findall(r'\{\w+\}', text))

test('each word that is used is there', called - set(en))
test('each word that is there is used', {w for w in en if w not in quoted and not w.startswith(COMPUTED)})
test('Korean has all of English, and nothing else', set(en) ^ set(ko))
test('no text is empty', {w for t in (en, ko) for w, text in t.items() if not text.strip()})
test('values have their places in both', {w for w in set(en) & set(ko) if places(en[w]) != places(ko[w])})
sys.exit(1 if failed else 0)
