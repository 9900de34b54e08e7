"""Measures the time from the start of a server to its first acknowledged record, and its memory when idle.

    tests/run-python tests/bench/first_ack.py --server milena 'target/release/milena serve ...' --kafka --runs 5 [--json]

Each run starts a server on an empty data directory. Then, every millisecond, it tries to do what a client does:
connect, ApiVersions, Metadata (which creates the topic), and Produce of one record with acks=all. The acknowledgement
ends the measurement. After --idle seconds without requests, the resident memory is read, and SIGTERM stops the server.
The servers run in turns, so that other load on the machine affects all of them.

In a command, {dir} is replaced by an empty directory, {port} by a free port for clients, and {port2} by another one.
--kafka also measures Apache Kafka with ../harness/peer-kafka, which needs Java and Maven. Otherwise only Python's standard
library is needed.
"""

import argparse
import json
import os
import platform
import shlex
import socket
import statistics
import subprocess
import sys
import time

from harness.lab import Lab, Process, free_port
from harness.servers import PEER_KAFKA
from harness.usage import cpu_seconds, resident_mib
from proofs.growth.wire import record_batch
from twin.link import Link, errors, request
from twin.schema import layout

RETRY_SECONDS = 0.001
TOPIC = "first-ack"
HELLO = request("ApiVersions", 2)
# It also creates the topic.
METADATA = request("Metadata", 4, Topics=[{"Name": TOPIC}])


def produce_request(value, topic=TOPIC, partition=0):
    data = [{"Name": topic, "PartitionData": [{"Index": partition, "Records": record_batch(value)}]}]
    return request("Produce", 9, Acks=-1, TimeoutMs=30_000, TopicData=data)


def first_ack(process, port, record, deadline):
    """Produces until a record is acknowledged, and returns the time of the acknowledgement."""
    link = None
    while time.monotonic() < deadline:
        assert process.poll() is None, f"the server exited with status {process.returncode}"
        try:
            if link is None:
                link = Link(port)
                assert not errors(link.exchange(HELLO))
            if not errors(link.exchange(METADATA)) and not errors(reply := link.exchange(record)):
                acknowledged = time.monotonic()
                link.close()
                assert reply["Responses"][0]["PartitionResponses"][0]["BaseOffset"] == 0, "the directory was not empty"
                return acknowledged
        except OSError:
            link = None
        time.sleep(RETRY_SECONDS)
    raise AssertionError("no record was acknowledged in time")


class Server:
    """A server that is started on an empty directory for each run."""

    def __init__(self, name, command):
        self.name, self.command = name, command

    def argv(self, directory, port, port2):
        """Prepares the directory and returns the command line."""
        return shlex.split(self.command.format(dir=directory, port=port, port2=port2))


class ApacheKafka(Server):
    """Apache Kafka. Its directory is formatted before the measurement."""

    def __init__(self, heap):
        super().__init__("Apache Kafka", None)
        self.heap = heap

    def argv(self, directory, port, port2):
        prepare = [PEER_KAFKA, "up", "--format-only", "--dir", directory, "--base-port", str(port), "--heap", self.heap]
        subprocess.run(prepare, check=True, stdout=subprocess.DEVNULL)
        printed = subprocess.run([PEER_KAFKA, "argv", "--dir", directory], check=True, stdout=subprocess.PIPE)
        return shlex.split(printed.stdout.decode())

    def ports(self):
        # the controller uses the port after that for clients
        while True:
            port = free_port()
            try:
                socket.create_server(("127.0.0.1", port + 1)).close()
                return port, port + 1
            except OSError:
                continue


def ports_for(server):
    return server.ports() if isinstance(server, ApacheKafka) else (free_port(), free_port())


def run_once(server, idle, limit):
    with Lab() as lab:
        data = os.path.join(lab.folder, "data")
        os.mkdir(data)
        port, port2 = ports_for(server)
        argv = server.argv(data, port, port2)
        record = produce_request(b"the first record")
        # reading the definitions is no part of the measurement
        for sent in (HELLO, METADATA, record):
            layout(f"{sent.api}Response", sent.version)
        began = time.monotonic()
        process = Process(lab, server.name, argv).process
        acknowledged = first_ack(process, port, record, began + limit)
        cpu = cpu_seconds(process.pid)
        time.sleep(idle)
        result = {
            "first_ack_s": acknowledged - began,
            "first_ack_cpu_s": cpu,
            "idle_rss_mib": resident_mib(process.pid),
            "idle_cpu_percent": 100 * (cpu_seconds(process.pid) - cpu) / idle if idle else 0.0,
        }
        began = time.monotonic()
        process.terminate()
        process.wait(timeout=limit)
        result["stop_s"] = time.monotonic() - began
        return result


METRICS = (
    ("first_ack_s", "exec to first acknowledged record", "s", 3),
    ("first_ack_cpu_s", "CPU spent until then", "s", 2),
    ("idle_rss_mib", "resident memory when idle", "MiB", 1),
    ("idle_cpu_percent", "CPU when idle", "% of a core", 1),
    ("stop_s", "SIGTERM to end", "s", 3),
)


def summary(runs):
    def of(key):
        values = [run[key] for run in runs]
        return {"median": statistics.median(values), "min": min(values), "max": max(values)}

    return {key: of(key) for key, *_ in METRICS}


def table(results):
    lines = ["| | " + " | ".join(results) + " |", "|-|" + "-|" * len(results)]
    for key, label, unit, digits in METRICS:
        cells = []
        for entry in results.values():
            of = entry["summary"][key]
            cells.append(f"**{of['median']:.{digits}f}** ({of['min']:.{digits}f} to {of['max']:.{digits}f})")
        lines.append(f"| {label}, {unit} | " + " | ".join(cells) + " |")
    return "\n".join(lines)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", nargs=2, action="append", default=[], metavar=("NAME", "COMMAND"))
    parser.add_argument("--kafka", action="store_true", help="measure Apache Kafka too")
    parser.add_argument("--heap", default="1g", help="heap of Apache Kafka (default: 1g, as in Kafka)")
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--idle", type=float, default=5.0, help="idle seconds before the memory is read")
    parser.add_argument("--limit", type=float, default=60.0, help="seconds after which a server has failed")
    parser.add_argument("--json", action="store_true", help="print JSON instead of a table")
    options = parser.parse_args()
    servers = [Server(name, command) for name, command in options.server]
    if options.kafka:
        servers.append(ApacheKafka(options.heap))
    if not servers or options.runs < 1:
        parser.error("nothing to measure: give --server or --kafka, and at least one run")

    runs = {server.name: [] for server in servers}
    for number in range(options.runs):
        for server in servers:
            result = run_once(server, options.idle, options.limit)
            runs[server.name].append(result)
            shown = ", ".join(f"{key} {result[key]:.3f}" for key, *_ in METRICS)
            print(f"run {number + 1} of {options.runs}, {server.name}: {shown}", file=sys.stderr)

    commands = {server.name: server.command for server in servers}
    results = {
        name: {"command": commands[name], "summary": summary(done), "runs": done} for name, done in runs.items()
    }
    if options.json:
        machine = {"cores": len(os.sched_getaffinity(0)), "kernel": platform.release(), "load": os.getloadavg()}
        print(json.dumps({"machine": machine, "results": results}, indent=2))
    else:
        print(table(results))


if __name__ == "__main__":
    main()
