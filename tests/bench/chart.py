#!/usr/bin/env python3
"""Regenerates results.svg and the tables of docs/benchmarks.md from results.jsonl.

    kommander-bench --mode durable | python3 tests/bench/chart.py -

The lines of the named files, or with - of the standard input, first replace those of the same rows in results.jsonl.
"""
import fileinput
import json
import re
import sys
from html import escape
from pathlib import Path

HERE = Path(__file__).parent

DURABLE = {"spread": "updates, 10,000 actors", "wide": "updates, 2,000,000 actors", "keys": "updates with idempotency keys",
           "hot": "updates, one actor", "transfers": "transfers, until credited", "reads": "reads",
           "single": "one update at a time", "single-transfer": "one transfer at a time",
           "slow": "handlers of 20 ms, 200 in flight", "spread-3": "updates, three partitions",
           "transfers-3": "transfers between three partitions", "smallbank": "SmallBank transactions",
           "smallbank-3": "the same on three partitions", "inserts": "inserts with three indexes",
           "pages": "index queries, 32 in flight"}
# The rows of MORE_DURABLE and MORE_STORE are in the tables, but not in the chart.
MORE_DURABLE = {"smallbank-hot": "contended SmallBank", "smallbank-hot-3": "the same on three partitions",
                "spread-8": "updates, 8 partitions", "transfers-8": "transfers between 8 partitions",
                "spread-64": "updates, 64 partitions", "transfers-64": "transfers between 64 partitions",
                "single-read": "one read at a time", "batched": "updates, 64 per SQL statement",
                "hop": "one message between leaders, 20 ms round trip", "http": "updates over HTTP"}
STORE = {"put-1": "one put at a time", "put-256": "put, 256 in flight", "get-64": "linearizable get, 64 in flight",
         "http-put-256": "put over HTTP, 256 connections", "far-16": "put, 20 ms round trip, 16 in flight",
         "far-256": "the same, 256 in flight", "partitions-1000": "put, 1,000 partitions, 256 in flight"}
MORE_STORE = {"https-put-64": "put over HTTPS, 64 connections", "put-64k": "put of 64 KiB, 16 in flight",
              "put-1m": "put of 1 MiB, 16 in flight"}
LOG = {"single": "one entry at a time", "busy": "64 in flight", "saturated": "256 in flight",
       "large": "256 in flight, 1 KiB", "batches": "batches of 64, 2,048 in flight",
       "follower": "at a follower, 256 in flight", "eight": "8 partitions, 256 in flight",
       "partitions": "64 partitions, 256 in flight"}
FAILOVER = {"killed": "the leader's process dies", "killed_quiesced": "the same, in an idle partition",
            "silent": "the leader stops responding"}

OWN = "Kommander"
WIDTH, MARGIN, BARS_LEFT, BAR_WIDTH_MAX, BAR_STEP = 800, 20, 270, 345, 17

# The picture has its own background, because the theme of a page may differ from that of the browser.
STYLE = """
text { font: 13px system-ui, -apple-system, "Segoe UI", Helvetica, Arial, sans-serif; fill: #1f2328 }
.title { font-size: 15px; font-weight: 600 } .note { fill: #59636e }
.card { fill: #fff; stroke: #d1d9e0 } .own { fill: #0969da } .other { fill: #9aa4af }
@media (prefers-color-scheme: dark) {
  text { fill: #f0f6fc } .note { fill: #9198a1 }
  .card { fill: #0d1117; stroke: #3d444d } .own { fill: #4493f8 } .other { fill: #656c76 }
}
"""


def row_of(line):
    return "cases" if line["bench"] == "peer" else line["bench"], line.get("row") or line.get("case") or line.get("fault")


def key_of(line):
    return row_of(line), line.get("peer"), line.get("through")


def parse(lines):
    return [json.loads(line) for line in lines if line.startswith("{")]


def rounded(number):
    return f"{number:.2g}" if number < 10 else f'{float(f"{number:.3g}"):,.0f}'


def bars_of(results):
    """Returns {(panel, row): {system: value}}. Of several lines for one bar, the last one counts."""
    rows = {}
    for line in results:
        for field, system in (("per_second", OWN), ("etcd_per_second", "etcd 3.4"), ("postgres_per_second", "PostgreSQL"),
                              ("committed_per_second", line.get("peer", OWN)), ("median_milliseconds", OWN)):
            if field in line and line.get("through") != "node":
                rows.setdefault(row_of(line), {})[system] = line[field]
    return rows


def draw_panel(out, y, title, note, unit, groups, scales_each_row):
    """Appends the elements of a panel that begins at `y`, and returns its end."""
    out.append(f'<text x="{MARGIN}" y="{y + 15}"><tspan class="title">{title}</tspan>'
               f'<tspan class="note" dx="10">{note}</tspan></text>')
    y += 30
    top = max(max(bars.values()) for _, bars in groups) or 1
    for label, bars in groups:
        if scales_each_row:  # else the fastest row would shrink the weak ones to a few pixels
            top = max(bars.values()) or 1
        middle = y + len(bars) * BAR_STEP // 2 + 3
        out.append(f'<text x="{BARS_LEFT - 10}" y="{middle}" text-anchor="end">{label}</text>')
        for system in sorted(bars, key=lambda name: (name != OWN, name)):
            width = max(1, round(BAR_WIDTH_MAX * bars[system] / top))
            name = f'<tspan class="note" dx="6">{escape(system)}</tspan>' if len(bars) > 1 else ""
            out.append(f'<rect class="{"own" if system == OWN else "other"}" x="{BARS_LEFT}" y="{y}" '
                       f'width="{width}" height="{BAR_STEP - 3}" rx="2"/>')
            out.append(f'<text x="{BARS_LEFT + width + 6}" y="{y + 12}">'
                       f'{rounded(bars[system])}{unit}{name}</text>')
            y += BAR_STEP
        y += 7
    return y + 12


def draw(results):
    bars, out, y = bars_of(results), [], MARGIN - 4
    for panel, title, note, unit, rows in (
            ("durable", "Durable actors", "sustained rates, 256 in flight unless stated; each row has its own scale", "/s", DURABLE),
            ("store", "The key-value store", "operations per second, values of 128 B", "/s", STORE),
            ("cases", "The log", "commits per second, entries of 128 B", "/s", LOG),
            ("failover", "Failover", "median wait of a client's write with default settings; shorter is better", " ms", FAILOVER)):
        for row in rows:
            if (panel, row) not in bars:
                print(f"the chart lacks the row {row}; add the output of kommander-bench --mode {panel}", file=sys.stderr)
        if groups := [(label, bars[panel, row]) for row, label in rows.items() if (panel, row) in bars]:
            y = draw_panel(out, y, title, note, unit, groups, panel == "durable")
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{y}" viewBox="0 0 {WIDTH} {y}" role="img">',
        "<title>Rates of durable actors, of the store and of the log, and failover times</title>", f"<style>{STYLE}</style>",
        f'<rect class="card" x="0.5" y="0.5" width="{WIDTH - 1}" height="{y - 1}" rx="6"/>', *out, "</svg>\n"])


def cell(*fields, unit="", scale=1):
    return lambda line: " / ".join(rounded(line[x] * scale) for x in fields) + unit if fields[0] in line else ""


def rate(field):
    return cell(field, unit="/s")


DURABLE_COLUMNS = {OWN: rate("per_second"), "PostgreSQL": rate("postgres_per_second"),
                   "Kommander's p50 / p99, ms": cell("p50_microseconds", "p99_microseconds", scale=0.001)}
STORE_COLUMNS = {OWN: rate("per_second"), "etcd": rate("etcd_per_second")}
LOG_COLUMNS = {system: rate(system) for system in (OWN, "NuRaft")}


def with_table(page, name, labels, columns, results):
    """Replaces the table `name` of the page. `labels` and `results` are both keyed by the names of the rows."""
    rows = [["row", "load", *columns], ["---"] * (2 + len(columns))]
    rows += [[f"`{row}`", label, *(show(results[row]) for show in columns.values())]
             for row, label in labels.items() if row in results]
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    return re.sub(f"(<!-- chart.py: {name} -->).*?(<!-- end -->)", rf"\1\n\n{table}\n\2", page, flags=re.S)


def main():
    if any(x.startswith("--") for x in sys.argv):
        sys.exit(__doc__)
    fresh = parse(fileinput.input()) if sys.argv[1:] else []
    replaced = set(map(key_of, fresh))
    results = [x for x in parse((HERE / "results.jsonl").read_text("utf-8").splitlines()) if key_of(x) not in replaced] + fresh
    (HERE / "results.jsonl").write_text("".join(json.dumps(x, separators=(",", ":")) + "\n" for x in results), "utf-8")
    (HERE / "results.svg").write_text(draw(results), "utf-8")
    durable, store = ({x["row"]: x for x in results if x["bench"] == mode} for mode in ("durable", "store"))
    log = {row: rates for (panel, row), rates in bars_of(results).items() if panel == "cases"}
    page = (HERE / "../../docs/benchmarks.md").read_text("utf-8")
    page = with_table(page, "durable", DURABLE | MORE_DURABLE, DURABLE_COLUMNS, durable)
    page = with_table(page, "store", STORE | MORE_STORE, STORE_COLUMNS, store)
    page = with_table(page, "log", LOG, LOG_COLUMNS, log)
    (HERE / "../../docs/benchmarks.md").write_text(page, "utf-8")


main()
