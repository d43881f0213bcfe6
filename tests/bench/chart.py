"""A chart of ratios as SVG: horizontal bars from 1, on a logarithmic scale."""
import math
from xml.sax.saxutils import escape

WIDTH, ROW, LEFT, RIGHT, TOP = 760, 17, 230, 50, 52
FASTER, SLOWER, GRID, INK = '#1f6fb2', '#c8551b', '#d0d4d9', '#1c2128'


def text(x, y, words, attributes=''):
    return f'<text x="{x:.0f}" y="{y}" {attributes}>{escape(words)}</text>'


def draw(title, groups, show):
    """'groups' maps a heading to (label, ratio) pairs. 'show' formats a ratio."""
    powers = [math.log2(ratio) for bars in groups.values() for _, ratio in bars]
    low, high = math.floor(min([-1, *powers])), math.ceil(max([1, *powers]))
    height = TOP + ROW * (len(powers) + 2 * len(groups))

    def x_of(ratio):
        return LEFT + (math.log2(ratio) - low) / (high - low) * (WIDTH - LEFT - RIGHT)

    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" '
             f'font-family="sans-serif" font-size="12" fill="{INK}" role="img"><title>{escape(title)}</title>',
             '<rect width="100%" height="100%" fill="white"/>', text(10, 20, title, 'font-size="15"')]
    for tick in (2 ** power for power in range(low, high + 1)):
        parts += [f'<path d="M{x_of(tick):.0f} {TOP - 6}V{height - 8}" stroke="{INK if tick == 1 else GRID}"/>',
                  text(x_of(tick), TOP - 10, f'{tick:g}×', 'text-anchor="middle"')]
    y = TOP
    for heading, bars in groups.items():
        parts.append(text(10, y + 12, heading, 'font-weight="bold"'))
        for label, ratio in bars:
            y += ROW
            start, end = sorted((x_of(1), x_of(ratio)))
            parts += [text(LEFT - 8, y + 12, label, 'text-anchor="end"'),
                      f'<rect x="{start:.0f}" y="{y + 2}" width="{end - start:.0f}" height="{ROW - 4}" '
                      f'fill="{FASTER if ratio >= 1 else SLOWER}"/>', text(end + 4, y + 12, show(ratio))]
        y += 2 * ROW
    return '\n'.join([*parts, '</svg>', ''])
