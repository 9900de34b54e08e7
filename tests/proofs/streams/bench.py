"""Compares milena-streams with Kafka Streams on Java, on one Milena broker in one run.

    tests/run-python tests/proofs/streams/bench.py BINARY [--records 5000000] [--keys 100000] [--blobs 1000000] [--only count|restore]

count    counts records by key and writes the counts: exactly once, one thread, 4 partitions. The time runs from the start of the
         tasks to the last record.
restore  fills a table from a changelog of --blobs values of 1,000 bytes, into an empty state directory. The time runs from the
         assignment of the tasks to their start.

Both libraries, the JVM and RocksDB have their defaults. CPU time and peak resident memory are those of the whole process.
"""

import argparse
import os
import subprocess
import sys
import tempfile

from proofs.streams.support import ROOT, Commands, broker, example

EXACTLY_ONCE = "processing.guarantee=exactly_once_v2"
PARTITIONS = 4


def measure(argv):
    """The numbers that a program prints, its CPU seconds and its peak memory in MiB."""
    with tempfile.TemporaryDirectory() as state, tempfile.TemporaryFile("w+") as log:
        process = subprocess.Popen([*map(str, argv), f"state.dir={state}"], stdout=subprocess.PIPE, stderr=log, text=True)
        try:
            printed = process.stdout.read()
            _, status, usage = os.wait4(process.pid, 0)
        except BaseException:
            process.kill()
            raise
        if status != 0:
            log.seek(0)
            sys.exit(printed + log.read()[-3000:])
    return [float(word) for word in printed.splitlines()[-1].split()], usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def java(directory):
    fetch = os.path.join(ROOT, "tests", "harness", "peer-kafka", "fetch")
    jars = subprocess.run([fetch, "extras"], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()
    subprocess.run(["javac", "-proc:none", "-cp", f"{jars}/*", "-d", directory, os.path.join(ROOT, "tests", "proofs", "streams", "Load.java")], check=True)
    return ["java", "-cp", f"{jars}/*:{directory}", "Load"]


def compare(title, rows):
    print(f"\n{title}\n{'':16}{'seconds':>10}{'CPU s':>10}{'MiB':>10}")
    for name, row in rows.items():
        print(f"{name:16}" + "".join(f"{number:10.1f}" for number in row))
    print(f"{'ratio':16}" + "".join(f"{ours / theirs:10.2f}" for ours, theirs in zip(*rows.values())), flush=True)


def count(milena, programs, arguments):
    milena.create(PARTITIONS, "numbers")
    subprocess.run([*programs["milena-streams"], "fill", "numbers", str(arguments.records), str(arguments.keys), "0"], check=True)
    rows, results = {}, []
    for number, (name, program) in enumerate(programs.items()):
        milena.create(PARTITIONS, f"count{number}-out")
        (seconds,), *usage = measure([*program, "count", f"count{number}", arguments.records, EXACTLY_ONCE])
        rows[name] = (seconds, *usage)
        verify = [*programs["milena-streams"], "check-counts", f"count{number}-out", str(arguments.records), str(arguments.keys)]
        results.append(subprocess.run(verify, check=True, stdout=subprocess.PIPE, text=True).stdout.strip())
    compare(f"count of {arguments.records} records with {arguments.keys} keys", rows)
    for (name, row), result in zip(rows.items(), results):
        print(f"{name}: {arguments.records / row[0]:,.0f} records a second; {result}")


def restore(milena, programs, arguments):
    milena.create(PARTITIONS, "blobs")
    milena("topic", "create", "restore-blobs-changelog", "--partitions", PARTITIONS, "--set", "cleanup.policy=compact")
    subprocess.run([*programs["milena-streams"], "blobs", "restore-blobs-changelog", str(arguments.blobs), "1000"], check=True)
    rows = {}
    for name, program in programs.items():
        (seconds, records), *usage = measure([*program, "restore", "restore", EXACTLY_ONCE])
        assert records == arguments.blobs, f"{name} has restored {records} records"
        rows[name] = (seconds, *usage)
        if len(rows) < len(programs):
            milena("group", "delete", "restore")
    compare(f"restore of {arguments.blobs} values of 1,000 bytes", rows)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("milena")
    parser.add_argument("--records", type=int, default=5_000_000)
    parser.add_argument("--keys", type=int, default=100_000)
    parser.add_argument("--blobs", type=int, default=1_000_000)
    parser.add_argument("--only", choices=["count", "restore"])
    arguments = parser.parse_args()
    with broker(arguments.milena) as cluster, tempfile.TemporaryDirectory() as classes:
        milena = Commands(arguments.milena, cluster)
        programs = {"milena-streams": [example("streams_load"), milena.address], "Kafka Streams": [*java(classes), milena.address]}
        for benchmark in (count, restore):
            if arguments.only in (None, benchmark.__name__):
                benchmark(milena, programs, arguments)


if __name__ == "__main__":
    main()
