"""Draws the chart of `scripts/bench scale`: throughput by number of nodes, as SVG."""

import math

COLORS = ("#0b6bcb", "#1a9a6c", "#c2571a")
PANEL_WIDTH, HEIGHT = 360, 300
LEFT, RIGHT, TOP, BOTTOM = 44, 320, 36, 226  # the plot's edges within a panel
TICKS_MAX = 5


def text(x, y, words, anchor="middle", color="#333"):
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{color}">{words}</text>'


def panel(title, lines):
    """`lines`: for each name, the multiple of one node by number of nodes."""
    counts = sorted({count for line in lines.values() for count in line})
    highest = max(multiple for line in lines.values() for multiple in line.values())
    step = math.ceil(highest / TICKS_MAX)
    top = step * math.ceil(highest / step)

    def x_of(count):
        return LEFT + (RIGHT - LEFT) * count / counts[-1]

    def y_of(multiple):
        return BOTTOM - (BOTTOM - TOP) * multiple / top

    yield text((LEFT + RIGHT) / 2, TOP - 16, f"{title}, projected multiple of one Quoris node")
    for tick in range(0, top + 1, step):
        yield f'<path d="M{LEFT} {y_of(tick):.0f}H{RIGHT}" stroke="#ddd"/>'
        yield text(LEFT - 8, y_of(tick) + 4, tick, "end")
    for count in counts:
        yield text(x_of(count), BOTTOM + 16, count)
    yield text((LEFT + RIGHT) / 2, BOTTOM + 30, "nodes")
    label_y = math.inf
    by_height = sorted(zip(lines.values(), COLORS), key=lambda each: each[0][counts[-1]])
    for line, color in by_height:
        points = [(x_of(count), y_of(multiple)) for count, multiple in line.items()]
        path = " ".join(f"{x:.0f},{y:.0f}" for x, y in points)
        yield f'<polyline points="{path}" fill="none" stroke="{color}" stroke-width="2"/>'
        for x, y in points:
            yield f'<circle cx="{x:.0f}" cy="{y:.0f}" r="3" fill="{color}"/>'
        label_y = min(points[-1][1] + 4, label_y - 12)
        yield text(RIGHT + 8, label_y, f"{line[counts[-1]]:.1f}", "start", color)


def svg(panels):
    """`panels`: the lines of each panel, by its title. All panels have the same lines."""
    width = PANEL_WIDTH * len(panels)
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {HEIGHT}" '
             f'width="{width}" font-family="sans-serif" font-size="12">',
             f'<rect width="{width}" height="{HEIGHT}" fill="#fff"/>']
    for number, (title, lines) in enumerate(panels.items()):
        parts.append(f'<g transform="translate({number * PANEL_WIDTH})">')
        parts += [*panel(title, lines), "</g>"]
    names = list(next(iter(panels.values())))
    for number, (name, color) in enumerate(zip(names, COLORS)):
        parts.append(text(width * (number + 0.5) / len(names), HEIGHT - 14, name, color=color))
    return "\n".join([*parts, "</svg>\n"])
