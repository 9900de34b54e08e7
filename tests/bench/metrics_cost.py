"""Measures what metrics cost a node that takes records as fast as it can.

    tests/run-python tests/bench/metrics_cost.py target/release/milena [--pairs 200] [--profile]

Two runs of a benchmark differ by far more than metrics cost, so each part is measured alone:

- The processor time of one scrape.
- The loss of rate by scrapes. Very short rounds with and without a scrape take turns on one node.
  That is many scrapes a second, and the loss and its error are scaled down to one a second.
- With --profile, the share of the node's processor time, in the kernel too, that is spent on
  counting. It needs perf, and a binary with symbols (docs/internals/develop.md).

An error in a response fails the run. No time does.
"""

import argparse
import http.client
import itertools
import math
import random
import re
import statistics
import subprocess
import time
from pathlib import Path

from harness.codec import record_batch
from harness.lab import Lab
from harness.link import Link, framed, produce_request
from harness.waiting import until
from many_partitions import Node

TOPIC = "metrics-cost"
PARTITIONS = 6
IN_FLIGHT = 5
BATCHES = {"one record of 100 bytes": 100, "a batch of 16 KiB": 16_300}
ROUND_SECONDS = 0.02
SCRAPES = 200
PROFILE_SECONDS = 4

# Functions that count, and those that find the errors of a response for that.
COUNTING = re.compile(
    r"milena_metrics|prometheus_client|ListenerMetrics|Traffic|note_bytes|take_errors"
)
CLOCK = re.compile(r"SystemClock as .*>::now")
# The callers that read the clock for a histogram. Their reads for other purposes count too.
TIMING = re.compile(r"milena_rpc::|milena_log::commit")

# The layout of a response to Produce version 3 for one partition, with its length.
ERROR_AT = 4 + 4 + 4 + 2 + len(TOPIC) + 4 + 4
RESPONSE_BYTES = ERROR_AT + 2 + 8 + 8 + 4


class Load:
    """A connection for each partition, which sends prepared requests."""

    def __init__(self, port: int, value: bytes) -> None:
        self.connections = [Link(port) for _ in range(PARTITIONS)]
        self.bursts = [framed(produce_request(value, TOPIC, index, version=3), TOPIC) * IN_FLIGHT for index in range(PARTITIONS)]

    def run(self, seconds: float) -> int:
        """Produces for `seconds`, and returns the number of acknowledged requests."""
        deadline = time.monotonic() + seconds
        for connection, burst in zip(self.connections, self.bursts, strict=True):
            connection.socket.sendall(burst)

        acknowledged = 0
        is_last = False
        while not is_last:
            is_last = time.monotonic() >= deadline
            for connection, burst in zip(self.connections, self.bursts, strict=True):
                check_responses(connection.read(IN_FLIGHT * RESPONSE_BYTES))
                acknowledged += IN_FLIGHT
                if not is_last:
                    connection.socket.sendall(burst)
        return acknowledged


def check_responses(responses: bytes) -> None:
    assert len(responses) == IN_FLIGHT * RESPONSE_BYTES, "the node closed the connection"
    for position in (ERROR_AT, ERROR_AT + 1):
        assert not any(responses[position::RESPONSE_BYTES]), f"a produce failed: {responses!r}"


def finish_scrape(scraper: http.client.HTTPConnection) -> None:
    response = scraper.getresponse()
    if response.status != 200 or b"kafka_server_" not in response.read():
        raise AssertionError(f"a scrape failed with status {response.status}")


def thread_seconds(node: Node) -> dict[str, float]:
    """The processor time of each thread. That of the process counts only in steps of 10 ms."""
    times = {}
    for thread in Path(f"/proc/{node.process.pid}/task").iterdir():
        try:
            times[thread.name] = int((thread / "schedstat").read_text().split()[0]) / 1e9
        except OSError:
            continue  # The thread has ended.
    return times


def seconds_a_scrape(node: Node, scraper: http.client.HTTPConnection) -> float:
    before = thread_seconds(node)
    for _ in range(SCRAPES):
        scraper.request("GET", "/metrics")
        finish_scrape(scraper)

    after = thread_seconds(node)
    return sum(used - before.get(thread, 0) for thread, used in after.items()) / SCRAPES


def rate_of_round(load: Load, scraper: http.client.HTTPConnection | None) -> float:
    began = time.monotonic()
    if scraper:
        scraper.request("GET", "/metrics")
    acknowledged = load.run(ROUND_SECONDS)
    if scraper:
        finish_scrape(scraper)
    return acknowledged / (time.monotonic() - began)


def print_loss(load: Load, scraper: http.client.HTTPConnection, pairs: int) -> None:
    # The order within a pair is random, so that nothing periodic can favour one side.
    order = random.Random(1)
    plain = []
    losses = []
    began = time.monotonic()
    for _ in range(pairs):
        turns = order.sample([scraper, None], 2)
        rates = {turn: rate_of_round(load, turn) for turn in turns}
        plain.append(rates[None])
        losses.append(rates[None] - rates[scraper])
    scrapes_a_second = 2 * pairs / (time.monotonic() - began)

    rate = statistics.mean(plain)
    loss = statistics.mean(losses) / rate
    error = 1.96 * statistics.stdev(losses) / math.sqrt(pairs) / rate
    print(f"  requests a second without scrapes: {rate:,.0f}")
    print(f"  loss at {scrapes_a_second:.0f} scrapes a second: {loss:.1%} ± {error:.1%}")
    scaled = f"{loss / scrapes_a_second:.2%} ± {error / scrapes_a_second:.2%}"
    print(f"  loss at one scrape a second: {scaled} (95 % confidence)")


def is_counting(stack: list[str]) -> bool:
    """Whether a sample belongs to metrics. The innermost function comes first."""
    if any(COUNTING.search(function) for function in stack):
        return True

    return any(
        CLOCK.search(function) and TIMING.search(caller)
        for function, caller in itertools.pairwise(stack)
    )


def print_counting_share(node: Node, load: Load) -> None:
    data = str(node.data.parent / "perf.data")
    record = ["perf", "record", "-q", "-F", "5000", "--call-graph", "dwarf,1024"]
    record += ["-o", data, "-p", str(node.process.pid)]
    with subprocess.Popen([*record, "--", "sleep", str(PROFILE_SECONDS)]):
        load.run(PROFILE_SECONDS)

    script = ["perf", "script", "-i", data, "-F", "ip,sym", "--no-inline"]
    printed = subprocess.run(script, capture_output=True, check=True, text=True).stdout
    stacks = [sample.splitlines() for sample in printed.split("\n\n") if sample.strip()]
    counting = sum(is_counting(stack) for stack in stacks)
    assert counting != 0, "no sample is in the code that counts: has the binary symbols?"

    share = counting / len(stacks)
    error = 1.96 * math.sqrt(counting) / len(stacks)
    print(f"  counting: {share:.2%} ± {error:.2%} of {len(stacks):,} samples")


def measure(node: Node, value_bytes: int, options: argparse.Namespace) -> None:
    batch = record_batch(bytes(value_bytes))
    client = node.connect()
    client.create(TOPIC, PARTITIONS)
    batches = dict.fromkeys(range(PARTITIONS), batch)
    until("opening", lambda: len(client.produce(TOPIC, batches)) == PARTITIONS)

    load = Load(node.port, bytes(value_bytes))
    load.run(1)

    scraper = http.client.HTTPConnection("127.0.0.1", node.metrics_port)
    print(f"  processor time of a scrape: {seconds_a_scrape(node, scraper) * 1e3:.2f} ms")
    print_loss(load, scraper, options.pairs)
    if options.profile:
        print_counting_share(node, load)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("milena", metavar="BINARY")
    parser.add_argument("--pairs", type=int, default=200, help="pairs of rounds")
    parser.add_argument("--profile", action="store_true", help="also measure counting")
    options = parser.parse_args()

    for name, value_bytes in BATCHES.items():
        print(f"{name} in each request", flush=True)
        with Lab() as lab:
            measure(Node(lab, options.milena, files=1024), value_bytes, options)


if __name__ == "__main__":
    main()
