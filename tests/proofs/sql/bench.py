"""Scans and aggregates JSON records with `milena sql`, and with DuckDB from a file that has the same lines.

    tests/run-python tests/proofs/sql/bench.py BINARY [--records 10000000] [--runs 3]

Each query also runs on a tenth of the records, to show whether memory grows with the topic. The topic has 4 partitions and no
compression. Both read from the page cache, and DuckDB has its defaults and infers the columns too. Time, CPU time and peak resident
memory are those of the whole process, from the run with the least CPU time. The broker's CPU time is given beside them.
"""

import argparse
import csv
import os
import subprocess
import sys
import tempfile
import time

from harness.programs import python_packages
from harness.usage import cpu_seconds

from proofs.sql.support import expect, running

QUERIES = {
    "group": "SELECT status, COUNT(*) AS n, SUM(cents) AS total FROM {} GROUP BY status ORDER BY status",
    "top": "SELECT customer, SUM(cents) AS total FROM {} WHERE country = 'CZ' GROUP BY customer ORDER BY total DESC, customer LIMIT 10",
}
DUCKDB = "import csv, duckdb, sys; duckdb.sql('SET enable_progress_bar=false'); csv.writer(sys.stdout).writerows(duckdb.sql(sys.argv[1]).fetchall())"
LINE = """json_object('id', i, 'status', ['paid', 'open', 'sent', 'lost'][1 + (hash(i) % 4)::INT], 'cents', hash(i, 1) % 100000,
    'customer', 'c' || (hash(i, 2) % 10000), 'country', ['CZ', 'AT', 'DE'][1 + (hash(i, 3) % 3)::INT], 'note', md5(i::VARCHAR),
    'address', json_object('city', 'Praha', 'zip', 11000 + i % 900))"""


def measure(argv, broker):
    """CPU seconds, seconds, MiB, the CPU seconds of the broker, and the rows."""
    started, before = time.monotonic(), cpu_seconds(broker)
    process = subprocess.Popen(argv, stdout=subprocess.PIPE, text=True)
    rows = list(csv.reader(process.stdout))
    _, status, usage = os.wait4(process.pid, 0)
    expect(f"the exit status of {argv}", status, 0)
    return usage.ru_utime + usage.ru_stime, time.monotonic() - started, usage.ru_maxrss / 1024, cpu_seconds(broker) - before, rows


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("milena")
    parser.add_argument("--records", type=int, default=10_000_000)
    parser.add_argument("--runs", type=int, default=3)
    asked = parser.parse_args()
    os.environ["PYTHONPATH"] = python_packages("duckdb", "duckdb==1.*")
    duckdb = [sys.executable, "-c", DUCKDB]
    print("DuckDB", subprocess.check_output([*duckdb, "SELECT version()"], text=True).strip())
    with running(asked.milena) as cluster, tempfile.TemporaryDirectory() as folder:
        brokers, pid = ["-b", cluster.bootstrap()], cluster.pid(1)
        for count in (asked.records // 10, asked.records):
            topic, path = f"orders{count}", f"{folder}/{count}.json"
            export = f"import duckdb; duckdb.sql('SET enable_progress_bar=false'); duckdb.sql('''COPY (SELECT {LINE} FROM range({count}) t(i)) TO '{path}' (FORMAT csv, HEADER false, QUOTE '', DELIMITER '|') ''')"
            subprocess.run([sys.executable, "-c", export], check=True)
            subprocess.run([asked.milena, "topic", "create", topic, "--partitions", "4", *brokers], check=True, capture_output=True)
            with open(path, "rb") as lines:
                subprocess.run([asked.milena, "produce", topic, *brokers], stdin=lines, check=True, capture_output=True)
            print(f"{count} records, {os.path.getsize(path) / count:.0f} bytes each")
            for name, query in QUERIES.items():
                programs = {
                    "Milena": [asked.milena, "sql", "--format", "csv", query.format(topic), *brokers],
                    "DuckDB": [*duckdb, query.format(f"read_ndjson('{path}')")],
                }
                runs = [{it: measure(argv, pid) for it, argv in programs.items()} for _ in range(asked.runs)]
                expect("the results", runs[0]["Milena"][4][1:], runs[0]["DuckDB"][4])
                for program in programs:
                    cpu, seconds, memory, broker, _ = min(run[program] for run in runs)
                    beside = f" (+ {broker:.2f} in the broker)" if program == "Milena" else ""
                    print(f"  {name:5} {program}: {count / seconds / 1e6:.2f} M records/s, {cpu:.2f} CPU s{beside}, {memory:.0f} MiB", flush=True)
            os.remove(path)


main()
