"""The results of speed.py, as JSON and as Markdown."""

import json
import os
import statistics
import sys
from pathlib import Path

from speed_rows import KAFKA, LATENCY_ROW, MILENA, ROWS, Run, Server, Usage


class Results:
    """The runs so far, which are also in a file."""

    def __init__(self, path: Path, stream_bytes_per_second: float) -> None:
        self.path = path
        self.stream_bytes_per_second = stream_bytes_per_second
        # For each row and round: records a second or, at a fixed rate, the p99.
        self.plain_loops: dict[str, list[float]] = {}
        self.runs: list[Run] = []
        self.failed_rows: list[str] = []

    def add(self, run: Run) -> None:
        self.runs.append(run)
        self.path.write_text(json.dumps([each._asdict() for each in self.runs], indent=1))

        half = " at half rate" if run.is_half_rate else ""
        print(
            f"{run.row}: {run.server}{half}: {run.rate:,.0f} records/s, "
            f"{run.cpu_seconds_per_gb:.2f} CPU s/GB, p99 {run.p99_ms:.2f} ms",
            file=sys.stderr,
            flush=True,
        )

    def of(self, row: str, server: str, is_half_rate: bool = False) -> list[Run]:
        wanted = (row, server, is_half_rate)
        return [run for run in self.runs if (run.row, run.server, run.is_half_rate) == wanted]


def median(runs: list[Run], field: str) -> float:
    return float(statistics.median(getattr(run, field) for run in runs))


def ratio(runs: list[Run], others: list[Run], field: str) -> str:
    """The median of the ratios within each round."""
    pairs = [(getattr(run, field), getattr(other, field)) for run, other in zip(runs, others)]
    ratios = [value / other for value, other in pairs if other > 0]
    return f"{statistics.median(ratios):.2f}" if ratios else ""


def print_table(title: str, heading: list[str], lines: list[list[str]]) -> None:
    print(f"\n{title}\n")
    for cells in [heading, ["---"] + ["---:"] * (len(heading) - 1), *lines]:
        print(f"| {' | '.join(cells)} |")


def summary_cell(row: str, server: str, results: Results) -> str:
    runs = results.of(row, server)
    kafka = results.of(row, KAFKA)
    if not runs:
        return ""
    if row == LATENCY_ROW:
        return f"{median(runs, 'p50_ms') * 1000:,.0f} µs"
    if ROWS[row].rate:
        return f"{median(runs, 'p99_ms'):,.1f} ms"
    if server == KAFKA or not kafka:
        return f"{median(runs, 'rate'):,.0f}/s"
    return f"{ratio(runs, kafka, 'rate')} ({ratio(runs, kafka, 'cpu_seconds_per_gb')})"


def latency_cell(row: str, server: str, results: Results) -> str:
    runs = results.of(row, server, is_half_rate=True)
    return f"{runs[0].p99_ms:,.2f} ms at {runs[0].rate:,.0f}/s" if runs else ""


def plain_loop_cell(row: str, results: Results) -> str:
    if row not in results.plain_loops:
        return ""

    figure = statistics.median(results.plain_loops[row])
    if row == LATENCY_ROW:
        return f"{1e6 / figure:,.0f} µs"
    return f"{figure:,.1f} ms" if ROWS[row].rate else f"{figure:,.0f}/s"


def account(run: Run, usage: Usage) -> dict[str, float]:
    load = run.report["workload"]
    requests = run.rate / (load["batch_records"] * load["request_batches"])
    return {
        "disk, MB/s": usage.disk_bytes / 1e6,
        "bytes written for one": usage.disk_bytes / run.report["bytes_per_second"],
        "disk busy, %": 100 * usage.disk_busy_seconds,
        "cores busy, %": 100 * (1 - usage.idle_cpu_seconds / os.sysconf("SC_NPROCESSORS_ONLN")),
        "server's µs a request": 1e6 * usage.server_cpu_seconds / requests,
        "thread switches a request": usage.context_switches / requests,
    }


def print_accounts(rows: list[str], names: list[str], results: Results) -> None:
    columns: list[str] = []
    lines = []
    for row in rows:
        for name in names:
            accounts = [account(run, run.usage_per_second) for run in results.of(row, name) if run.usage_per_second]
            if accounts:
                columns = list(accounts[0])
                medians = [statistics.median(each[column] for each in accounts) for column in columns]
                lines.append([row, name, *(f"{figure:,.1f}" for figure in medians)])

    title = f"What was used. With one file and one sync, the disk takes {results.stream_bytes_per_second / 1e6:.0f} MB/s"
    print_table(title, ["row", "server", *columns], lines)


def print_tables(servers: list[Server], results: Results) -> None:
    rows = [row for row in ROWS if any(run.row == row for run in results.runs)]
    names = [server.name for server in servers]

    title = "Rates"
    if KAFKA in names:
        title += " as a multiple of Kafka's, with the brokers' CPU time per GB in brackets"
    lines = [
        [ROWS[row].title, *(summary_cell(row, name, results) for name in names), plain_loop_cell(row, results)]
        for row in rows
    ]
    print_table(title, ["workload", *names, "a plain loop"], lines)
    print_accounts(rows, names, results)

    timed = [server.name for server in servers if not server.is_extra]
    lines = [
        [ROWS[row].title, *(latency_cell(row, name, results) for name in timed)] for row in rows
    ]
    lines = [line for line in lines if any(line[1:])]
    if lines:
        title = "p99 of acknowledgements at half of each server's own rate"
        print_table(title, ["workload", *timed], lines)

    lines = []
    for row in rows:
        for name in names:
            if runs := results.of(row, name):
                rates = "; ".join(f"{run.rate:,.0f}" for run in runs)
                cpu = f"{median(runs, 'cpu_seconds_per_gb'):.2f}"
                ours = ratio(results.of(row, MILENA), runs, "rate") if name != MILENA else ""
                lines.append([row, name, rates, cpu, ours])
    heading = ["row", "server", "records/s", "CPU s/GB", "Milena's rate as a multiple"]
    print_table("Each round", heading, lines)
