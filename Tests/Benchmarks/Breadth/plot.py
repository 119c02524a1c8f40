"""Draws the ratio of every row about processor time, as a self-contained SVG picture."""
import math
import statistics
from collections.abc import Iterable
from html import escape

from results import GOAL, Row

WIDTH, HEIGHT = 720, 420
LEFT, RIGHT, TOP, BOTTOM = 64, 704, 64, 384
RIVALS = {"etcd": ("etcd", "#0072b2"), "zk": ("ZooKeeper", "#e69f00"), "consul": ("Consul", "#009e73")}


def text(x: float, y: float, words: str, style: str = "") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" {style}>{escape(words)}</text>'


def line(x1: float, y1: float, x2: float, y2: float, style: str) -> str:
    return f'<line x1="{x1:.1f}" y1="{y1:.1f}" x2="{x2:.1f}" y2="{y2:.1f}" {style}/>'


def rounded(ratio: float) -> str:
    return f"{float(f'{ratio:.2g}'):g}"


def draw(all_rows: Iterable[Row]) -> str:
    """Each row is a bar from the ratio 1, and the worst is on the left. Rows that Concord has failed are named."""
    timed = [row for row in all_rows if row.is_processor_time or row.ours.has_failed]
    rows = sorted((row for row in timed if not math.isnan(row.ratio)), key=lambda row: row.ratio)
    if not rows:
        raise ValueError("no row has the processor time of both sides")
    # The margins leave room for the names of the worst row and the best.
    low, high = math.log10(min(rows[0].ratio, 1)), math.log10(max(rows[-1].ratio, GOAL))
    low, high = low - (high - low) / 10, high + (high - low) / 10
    step = (RIGHT - LEFT) / len(rows)

    def y(ratio: float) -> float:
        return BOTTOM - (math.log10(ratio) - low) / (high - low) * (BOTTOM - TOP)

    summary = (f"{len(rows)} kinds of work; the median is {rounded(statistics.median(row.ratio for row in rows))}, "
               f"{sum(row.ratio >= GOAL for row in rows)} reach {GOAL}, and {sum(row.ratio < 1 for row in rows)} are "
               "below 1")
    parts = [f'<rect width="{WIDTH}" height="{HEIGHT}" fill="white"/>', text(LEFT, 46, summary),
             text(LEFT, 26, "The other system's processor time, divided by Concord's",
                  'font-size="15" font-weight="bold"'),
             text((LEFT + RIGHT) / 2, BOTTOM + 22, "kinds of work, from Concord's worst to its best",
                  'text-anchor="middle"')]
    for tick in (digit * 10.0**power for power in range(math.floor(low), math.ceil(high)) for digit in (1, 2, 5)):
        if low <= math.log10(tick) <= high:
            parts += [line(LEFT, y(tick), RIGHT, y(tick), 'stroke="#ddd"'),
                      text(LEFT - 8, y(tick) + 4, f"{tick:g}", 'text-anchor="end"')]
    for place, row in enumerate(rows):
        top, bottom = sorted([y(row.ratio), y(1)])
        parts.append(f'<rect x="{LEFT + (place + 0.1) * step:.1f}" y="{top:.1f}" width="{0.8 * step:.1f}" '
                     f'height="{max(bottom - top, 1):.1f}" fill="{RIVALS[row.rival][1]}">'
                     f"<title>{escape(row.name)}: {rounded(row.ratio)}</title></rect>")
    parts.append(line(LEFT, y(1), RIGHT, y(1), 'stroke="black"'))
    worst, best = rows[0], rows[-1]
    parts += [text(LEFT, y(min(worst.ratio, 1)) + 16, f"↑ worst: {worst.name}, {rounded(worst.ratio)}"),
              text(RIGHT, y(max(best.ratio, 1)) - 8, f"best: {best.name}, {rounded(best.ratio)} ↓",
                   'text-anchor="end"')]
    for place, (name, colour) in enumerate(RIVALS.values()):
        parts += [f'<rect x="{LEFT + 12}" y="{TOP + 12 + 18 * place}" width="10" height="10" fill="{colour}"/>',
                  text(LEFT + 28, TOP + 21 + 18 * place, f"beside {name}")]
    for place, row in enumerate(row for row in timed if row.ours.has_failed):
        parts.append(text(RIGHT, BOTTOM - 6 - 16 * place, f"Concord failed: {row.name}", 'text-anchor="end"'))
    head = (f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{HEIGHT}" '
            f'viewBox="0 0 {WIDTH} {HEIGHT}" font-family="sans-serif" font-size="12">')
    return "\n".join([head, *parts, "</svg>\n"])
