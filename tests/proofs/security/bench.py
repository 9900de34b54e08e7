"""The CPU that a broker needs to take and to serve a GB over TLS: Milena and Apache Kafka, side by side in one run.

kcat writes records of 1,000 bytes with acks=all, and reads them back. Both brokers use TLS 1.3 with AES-256-GCM and their
default durability: Milena syncs before it answers, Kafka does not. The first round warms up the JVM and is not counted.
"""

import argparse
import os
import statistics
import subprocess
import time
from harness.servers import SMALL, Servers

from proofs.security.support import Authority, cpu_seconds, workspace

RECORD_BYTES = 1000
LISTENERS = {"PLAINTEXT": "PLAINTEXT", "SSL": "SSL"}


def one_round(cluster, listener, ca, topic, options):
    """CPU seconds per GB and MB per second, for produce and for fetch."""
    tls = [f"-Xssl.ca.location={ca.certificate}"] if listener == "SSL" else []
    kcat = ["kcat", "-q", "-b", cluster.bootstrap(listener), "-t", topic, f"-Xsecurity.protocol={listener}", *tls]
    pid, records = cluster.pid(1), options.mb * 1_000_000 // RECORD_BYTES
    steps = {
        "produce": ["-P", "-l", options.input, "-Xacks=all", "-Xlinger.ms=20", f"-Xbatch.size={options.batch_bytes}"],
        "fetch": ["-C", "-o", "beginning", "-c", str(records), "-f", "."] + ["-Xqueued.min.messages=1000000", "-Xqueued.max.messages.kbytes=524288"],
    }
    results = {}
    for step, arguments in steps.items():
        before, started = cpu_seconds(pid), time.monotonic()
        output = subprocess.run([*kcat, *arguments], stdout=subprocess.PIPE, check=True, timeout=900).stdout
        results[step] = ((cpu_seconds(pid) - before) * 1000 / options.mb, options.mb / (time.monotonic() - started))
        assert step == "produce" or len(output) == records
    return results


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("milena")
    parser.add_argument("--mb", type=int, default=1000, help="the data of one round")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--batch-bytes", type=int, default=1_000_000, help="the producer's batch.size")
    options = parser.parse_args()
    with workspace() as directory:
        options.input = f"{directory}/records"
        with open(options.input, "w", encoding="ascii") as file:
            megabyte = "".join(os.urandom(RECORD_BYTES // 2).hex() + "\n" for _ in range(1_000_000 // RECORD_BYTES))
            file.writelines(megabyte for _ in range(options.mb))
        ca = Authority(directory)
        settings = {**ca.issue("broker").stores(), "ssl.cipher.suites": "TLS_AES_256_GCM_SHA384"}
        runs = {}
        with Servers(options.milena, directory, LISTENERS, settings, defaults=SMALL) as milena:
            with Servers("kafka", directory, LISTENERS, settings, env={"TOOL_HEAP": "1g"}, defaults=SMALL) as kafka:
                for number in range(options.rounds + 1):
                    for listener in LISTENERS:
                        for name, cluster in ("Milena", milena), ("Kafka", kafka):
                            for step, result in one_round(cluster, listener, ca, f"{listener}-{number}", options).items():
                                runs.setdefault((step, listener, name), []).append(result)
    print("| | Milena, CPU s/GB | Kafka, CPU s/GB | ratio | Milena, MB/s | Kafka, MB/s |\n|---|---|---|---|---|---|")
    for step in "produce", "fetch":
        for listener in reversed(LISTENERS):
            (ours, our_rate), (theirs, their_rate) = (map(statistics.median, zip(*runs[step, listener, name][1:])) for name in ("Milena", "Kafka"))
            print(f"| {step}, {listener} | {ours:.2f} | {theirs:.2f} | {ours / max(theirs, 0.01):.2f} | {our_rate:.0f} | {their_rate:.0f} |")


if __name__ == "__main__":
    main()
