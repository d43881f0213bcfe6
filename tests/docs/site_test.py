#!/usr/bin/env tests/python
"""The manual that the dashboard serves has every page, needs no other site, and its links lead somewhere."""
import functools
import html
import re
import subprocess
from pathlib import Path

from testkit import pages
from testkit.cloud import PROGRAM, TOP, Report, check

DOCS, SITE = Path(TOP, 'docs'), Path(TOP, 'build/dashboard/site/manual')
built = {path: path.read_text() for path in SITE.rglob('*.html')}


@functools.cache
def anchors(path):
    return set(re.findall(r' id="([^"]*)"', path.read_text()))


def leads_somewhere(page, link):
    path, _, anchor = html.unescape(link).partition('#')
    target = (SITE.parent / path[1:] if path.startswith('/') else page.parent / path).resolve() if path else page
    return target.is_file() and (not anchor or anchor in anchors(target))


report = Report()
with report.test('site: every page is there', essential=True):
    wanted = {SITE / str(page.relative_to(DOCS).with_suffix('.html')).replace('README', 'index')
              for page in pages.below(DOCS)}
    check(wanted == set(built), 'run `tools/install-deps dashboard` and `make`')
with report.test('site: the reference has the commands and keys that the program prints'):
    for page, arguments, pattern, form in (('commands', ['--help'], r'^  ([a-z-]+)  ', 'id="ringstack-%s"'),
                                           ('configuration', ['node', '--help-keys'], r'^\| `(.*?)`', '<code>%s<')):
        names = re.findall(pattern, subprocess.check_output([PROGRAM, *arguments], text=True), re.M)
        missing = [name for name in names if form % name not in built[SITE / f'reference/{page}.html']]
        check(len(names) > 10 and not missing, missing)
with report.test('site: its links lead somewhere'):
    broken = {f'{page}: {link}' for page, text in built.items()
              for link in re.findall(r' (?:href|src)="(?!https?:|mailto:)([^"]*)"', text.partition('<nav ')[0])
              if not leads_somewhere(page, link)}
    check(not broken, '\n'.join(sorted(broken)))
with report.test('site: no Markdown is left over, and nothing is inline or comes from elsewhere'):
    odd = re.compile(r'```|\| --- \||\]\(|^ *- | src="http| style=|<script>', re.M)
    found = [f'{page}: {match[0]}' for page, text in built.items()
             for match in odd.finditer(re.sub(r'<code.*?</code>', '', text, flags=re.S))]
    check(not found, '\n'.join(found))
with report.test('site: the dashboard links to places that exist'):
    links = re.findall(r"'([\w/-]+\.html[^']*)'", Path(TOP, 'dashboard/src/base/manual.ts').read_text())
    broken = [link for link in links if not leads_somewhere(SITE / 'index.html', link)]
    check(links and not broken, broken)
report.exit()
