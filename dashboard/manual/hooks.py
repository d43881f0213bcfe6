"""Makes MkDocs read the pages as GitHub does, and write what the dashboard's security policy allows."""
import re
from pathlib import Path
from typing import Any

ITEM = re.compile(r'(?:[-*]|\d+\.) ')


def slug(heading: str, separator: str) -> str:
    return re.sub(r'[^\w -]', '', heading.lower()).replace(' ', separator)


def on_config(config: Any) -> None:
    config['mdx_configs']['toc'] = {'slugify': slug}


def loosen_lists(markdown: str) -> str:
    """Python-Markdown wants an empty line before a list, and an item's content four columns in."""
    lines: list[str] = []
    indent, fenced, last = 0, False, ''
    for line in markdown.split('\n'):
        item = None if fenced else ITEM.match(line)
        if item and (not indent or lines[-1].strip() == '```' or '\n\n' in last):
            lines.append('')
        if item:
            indent, last = item.end(), ''
        elif line and not line.startswith(' ') and not fenced and lines and not lines[-1]:
            indent = 0
        fenced ^= line.lstrip().startswith('```')
        last += line + '\n'
        lines.append('    ' + line[indent:] if indent and line.startswith(' ' * indent) else line)
    return '\n'.join(lines)


def on_page_markdown(markdown: str, page: Any, config: Any, **_: Any) -> str:
    """A page that tools/manual has completed replaces its source. A link to a file outside the manual becomes text."""
    folder, top = Path(page.file.abs_src_path).parent, Path(config['docs_dir']).resolve()
    if folder.name == 'reference' and (completed := top.parent / 'build' / page.file.src_path).exists():
        markdown = completed.read_text()

    def inside(link: re.Match[str]) -> str:
        return link[0] if (folder / link[2]).resolve().is_relative_to(top) else link[1]
    return loosen_lists(re.sub(r'\[([^\]]*)\]\((\.\./[^)#]*)[^)]*\)', inside, markdown))


def on_page_content(html: str, **_: Any) -> str:
    html = re.sub(r' style="text-align: (\w+);"', r' class="\1"', html)
    return re.sub(r'<(pre|table)\b', r'<\1 tabindex="0"', html)
