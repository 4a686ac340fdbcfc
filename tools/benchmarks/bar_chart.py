"""A bar chart of ratios, as SVG."""

from html import escape

WIDTH, LABELS_WIDTH, BARS_WIDTH = 640, 240, 340
MARGIN, ROW_HEIGHT, BAR_HEIGHT = 16, 24, 16
AHEAD, BEHIND, INK = "#2563a8", "#c2570c", "#1f2328"


def text(x: float, y: float, content: str, anchor: str = "start", weight: str = "normal") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" font-weight="{weight}">{escape(content)}</text>'


def ratio_chart(title: str, groups: dict[str, dict[str, float]]) -> str:
    """Bars start at zero, and a line marks 1. The background is opaque, so that dark themes can show it."""
    unit = BARS_WIDTH / max(1, *(ratio for bars in groups.values() for ratio in bars.values()))
    parts, y = [], MARGIN
    for heading, bars in groups.items():
        parts.append(text(MARGIN, y + 13, heading, weight="bold"))
        top = y = y + ROW_HEIGHT
        for label, ratio in bars.items():
            parts += [
                text(LABELS_WIDTH - 8, y + 13, label, "end"),
                f'<rect x="{LABELS_WIDTH}" y="{y}" width="{ratio * unit:.0f}" height="{BAR_HEIGHT}" '
                f'fill="{AHEAD if ratio >= 1 else BEHIND}"/>',
                text(LABELS_WIDTH + max(ratio, 1) * unit + 6, y + 13, f"{ratio:.2f}×"),
            ]
            y += ROW_HEIGHT
        parts.append(f'<path d="M{LABELS_WIDTH + unit:.0f} {top - 4}V{y - 4}" stroke="{INK}" stroke-dasharray="3"/>')
        y += MARGIN // 2
    height = y + MARGIN
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" '
        f'role="img" font-family="sans-serif" font-size="13" fill="{INK}">',
        f"<title>{escape(title)}</title>",
        '<rect width="100%" height="100%" fill="white"/>',
        *parts,
        text(LABELS_WIDTH + unit, y + 4, "equally fast", "middle"),
        "</svg>\n",
    ])  # fmt: skip
