"""Gives a fresh node N, and another 10 N, of each thing that piles up in a long life. Prints a row for each:

  build     CPU seconds of the node to get there
  step      CPU milliseconds of one more small, fixed piece of work
  restart   CPU seconds from a kill until it is all served again, beyond those of an empty node
  memory    MiB that the node has grown by; `left` is what stays of 10 N after it was all removed
  other     the longest wait in seconds of a client that writes to a topic of its own, and its errors

Exits 1 if build, restart or memory grow more than 25 times, or a step more than 4 times; 2 if a row could
not be measured. `left` and `other` are not judged, since they depend on the allocator and on the machine's
load. The data is in memory, so the disk plays no part.
"""

import argparse
import itertools
import re
import resource
import statistics
import sys
import tempfile
import threading
import time
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from harness.cluster import Cluster
from harness.lab import Lab, Process

from . import broker, companions
from .dimension import Dimension, connect
from .messages import produce
from .wire import Refused

FACTOR = 10
TOTAL_GROWTH_MAX = 25.0
STEP_GROWTH_MAX = 4.0
STEPS = 40
# The time for the node and its allocator to release what was removed.
RELEASE_SECONDS = 15

DIMENSIONS: dict[str, type[Dimension]] = {
    "producer-ids": broker.ProducerIds,
    "finished-transactions": broker.FinishedTransactions,
    "open-transactions": broker.OpenTransactions,
    "transactional-ids": broker.TransactionalIds,
    "abandoned-groups": broker.AbandonedGroups,
    "offset-records": broker.OffsetRecords,
    "classic-members": broker.ClassicMembers,
    "consumer-members": broker.ConsumerMembers,
    "connections": broker.Connections,
    "topics": broker.Topics,
    "partitions": broker.Partitions,
    "deleted-topics": broker.DeletedTopics,
    "segments": broker.Segments,
    "acls": broker.Acls,
    "tiered-segments": broker.TieredSegments,
    "share-groups": broker.ShareGroups,
    "share-members": broker.ShareMembers,
    "mirrors": broker.Mirrors,
    "schemas": companions.Schemas,
    "connectors": companions.Connectors,
}


@dataclass(frozen=True)
class Costs:
    build_s: float
    step_ms: float
    restart_s: float
    memory_mib: float
    left_mib: float | None
    other_s: float
    other_errors: int


class OtherClient(threading.Thread):
    def __init__(self, cluster: Cluster) -> None:
        super().__init__(daemon=True)
        self.link = connect(cluster)
        self.is_over = threading.Event()
        self.longest_s = 0.0
        self.errors = 0
        self.start()

    def run(self) -> None:
        while not self.is_over.wait(0.2):
            begun = time.monotonic()
            try:
                self.link.exchange(produce("other"))
            except (Refused, OSError):
                self.errors += 1
            self.longest_s = max(self.longest_s, time.monotonic() - begun)

    def close(self) -> None:
        self.is_over.set()
        self.join()
        self.link.close()


def cpu_s(program: Process) -> float:
    return time.clock_gettime(~program.process.pid << 3 | 2)  # the clock of clock_getcpuclockid(3)


def memory_mib(program: Process) -> float:
    status = Path(f"/proc/{program.process.pid}/status").read_text()
    return int(status.split("RssAnon:")[1].split()[0]) / 1024


def median_step_ms(work: Dimension) -> float:
    """The median leaves out what the node does in the background."""
    readings = []
    for number in range(STEPS + 1):
        work.step(number)
        # The clock of a process is exact only while it rests.
        time.sleep(0.01)
        readings.append(cpu_s(work.measured))
    return 1000 * statistics.median(after - before for before, after in itertools.pairwise(readings))


def measure(kind: type[Dimension], size: int, *, removes: bool) -> Costs:
    with Lab() as lab:
        work = kind(lab, size)
        program = work.measured
        work.restart()
        empty_restart_s = cpu_s(program)

        work.prepare()
        empty_s = cpu_s(program)
        empty_mib = memory_mib(program)
        with closing(OtherClient(work.cluster)) as other:
            work.build()
        build_s = cpu_s(program) - empty_s
        grown_mib = memory_mib(program) - empty_mib

        step_ms = median_step_ms(work)

        work.restart()
        work.until_served()
        restart_s = max(cpu_s(program) - empty_restart_s, 0)

        left_mib = None
        if removes and work.remove():
            with closing(OtherClient(work.cluster)):
                time.sleep(RELEASE_SECONDS)
            left_mib = memory_mib(program) - empty_mib
    return Costs(build_s, step_ms, restart_s, grown_mib, left_mib, other.longest_s, other.errors)


def grown_too_fast(small: Costs, large: Costs) -> list[str]:
    """Small figures are mostly noise, so each has a floor."""
    growths = [
        ("build", large.build_s / max(small.build_s, 0.03), TOTAL_GROWTH_MAX),
        ("step", large.step_ms / max(small.step_ms, 0.3), STEP_GROWTH_MAX),
        ("restart", large.restart_s / max(small.restart_s, 0.05), TOTAL_GROWTH_MAX),
        ("memory", large.memory_mib / max(small.memory_mib, 4), TOTAL_GROWTH_MAX),
    ]
    return [f"{name} x{growth:.0f}" for name, growth, limit in growths if growth > limit]


def row(small: Costs, large: Costs) -> str:
    left = "-" if large.left_mib is None else f"{large.left_mib:.0f}"
    return (
        f"{small.build_s:8.2f}{large.build_s:7.2f}{small.step_ms:8.2f}{large.step_ms:7.2f}"
        f"{small.restart_s:8.2f}{large.restart_s:7.2f}{small.memory_mib:7.0f}{large.memory_mib:5.0f}{left:>6}"
        f"{large.other_s:8.2f}{large.other_errors:3}"
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("regex", nargs="?", default="", help="the dimensions to run")
    parser.add_argument("--scale", type=float, default=1, help="multiplies every N")
    parser.add_argument("--dir", default="/dev/shm", help="where the data lies; needs 500 MB")
    options = parser.parse_args()
    chosen = {name: kind for name, kind in DIMENSIONS.items() if re.search(options.regex, name)}
    if not chosen:
        parser.error(f"the rows are {', '.join(DIMENSIONS)}")

    tempfile.tempdir = options.dir
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))

    print(f"{'at N and 10 N':22}{'N':>8}{'build':>15}{'step':>15}{'restart':>15}{'memory':>12}{'left':>6}{'other':>11}")
    failed = []
    unmeasured = []
    for name, kind in chosen.items():
        size = int(kind.small * options.scale)
        try:
            small = measure(kind, size, removes=False)
            large = measure(kind, size * FACTOR, removes=True)
        except (Refused, OSError, AssertionError) as error:
            unmeasured.append(name)
            print(f"{name:22}{size:8}  not measured: {error!r}", flush=True)
            continue

        if faults := grown_too_fast(small, large):
            failed.append(name)
        print(f"{name:22}{size:8}{row(small, large)}  {', '.join(faults) or 'ok'}", flush=True)

    print(f"{len(chosen)} rows: {len(failed)} grow too fast, and {len(unmeasured)} could not be measured")
    return 1 if failed else 2 if unmeasured else 0


if __name__ == "__main__":
    sys.exit(main())
