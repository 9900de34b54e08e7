"""Runs Apache Kafka's own integration tests on $MILENA, or else on a new release build.

Fails if a result differs from expected.txt, also when the test runs alone.
"""

import argparse
import re
import signal
import sys
import tempfile
from pathlib import Path

from . import build, lists
from .results import Results
from .verdicts import has_panic
from .workers import PORTS_PER_JVM, Pool, java_command

ATTEMPTS_ALONE = 2


def main() -> int:
    options = parse_options()
    catalogs = {release: build.catalog(release) for release in (build.NEWEST, build.PREVIOUS)}
    known = [test for catalog in catalogs.values() for batch in catalog for test in batch]
    tests = {test for test in lists.runnable(known) if re.search(options.pattern, test)}
    if options.part is not None:
        tests &= lists.part(options.part)

    if not tests:
        sys.exit("no test matches")
    if options.list:
        print(*sorted(tests), sep="\n")
        return 0

    folder = Path(tempfile.mkdtemp(prefix="kafka-suite-", dir=build.TARGET))
    results = Results(folder, {} if options.kafka else lists.expected())
    milena = None if options.kafka else build.milena()
    print(f"running {len(tests)} of Apache Kafka's tests; results and logs are in {folder}")

    suspects = []
    for release, catalog in catalogs.items():
        batches = lists.batches(catalog, tests)
        if not batches:
            continue

        pool = Pool(java_command(release, milena), options.first_port, folder, results.add)
        pool.run(batches, options.jobs)

        for test in results.unexpected():
            if test not in suspects:
                suspects.append(test)
                repeat_alone(test, pool, results)

    for test in suspects:
        if problem := results.surprise(test):
            print(*(run.details for run in results.runs[test]), f"FAILED: {test}: {problem}", sep="\n")
        else:
            print(f"UNSTEADY: {test} gave the expected result only when it ran again alone")
    print(results.summary())
    return 1 if results.unexpected() else 0


def repeat_alone(test: str, pool: Pool, results: Results) -> None:
    """Kafka's tests have races of their own, which show on a busy machine. A panic is never one of them."""
    for _ in range(ATTEMPTS_ALONE):
        if results.surprise(test) and not has_panic(results.runs[test]):
            print(f"again, alone: {test}")
            pool.run([[test]], jobs=1)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run-python -m proofs.kafka_suite", description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", help="a regular expression for class#method")
    parser.add_argument("--list", action="store_true", help="only print the names")
    parser.add_argument("--kafka", action="store_true", help="run on Apache Kafka, and expect no difference")
    parser.add_argument("--part", type=int, metavar="N", help="run the part of rotation.txt that any number N chooses")
    parser.add_argument("--jobs", type=int, default=4, help="the number of JVMs (default: %(default)s)")
    parser.add_argument("--first-port", type=int, default=25500, help=f"each JVM takes {PORTS_PER_JVM} loopback ports (default: %(default)s)")
    return parser.parse_args()


if __name__ == "__main__":
    # End the JVMs and their nodes as after Ctrl-C.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    sys.exit(main())
