"""Measures the time from the start of a server to its first acknowledged record, and its memory when idle.

Each run starts a server on an empty data directory. Then, every millisecond, it tries to do what a client does:
connect, ApiVersions, Metadata (which creates the topic), and Produce of one record with acks=all. The acknowledgement
ends the measurement. After five seconds without requests, the resident memory is read, and SIGTERM stops the server.
The servers run in turns, so that other load on the machine affects both. Kafka's directory is formatted beforehand.
"""

import time

from harness.servers import running
from harness.usage import cpu_seconds, resident_mib
from harness.link import Link, errors, produce_request, request
from harness.schema import layout
from paired import compare_servers, parser

RETRY_SECONDS = 0.001
IDLE_SECONDS = 5
LIMIT_SECONDS = 60
TOPIC = "first-ack"
HELLO = request("ApiVersions", 2)
# It also creates the topic.
METADATA = request("Metadata", 4, Topics=[{"Name": TOPIC}])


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


def measure(server, _):
    record = produce_request(b"the first record", TOPIC)
    # reading the definitions is no part of the measurement
    for sent in (HELLO, METADATA, record):
        layout(f"{sent.api}Response", sent.version)

    node = running(server, heap="1g")
    with node.lab:
        began = time.monotonic()
        node.start(1)
        process = node.processes[1].process
        yield "seconds to the first acknowledged record", first_ack(process, node.ports[1], record, began + LIMIT_SECONDS) - began
        cpu = cpu_seconds(process.pid)
        yield "CPU seconds until then", cpu

        time.sleep(IDLE_SECONDS)
        yield "idle memory, MiB", resident_mib(process.pid)
        yield "idle CPU, % of a core", 100 * (cpu_seconds(process.pid) - cpu) / IDLE_SECONDS

        began = time.monotonic()
        process.terminate()
        process.wait(LIMIT_SECONDS)
        yield "seconds from SIGTERM to the end", time.monotonic() - began


if __name__ == "__main__":
    flags = parser(__doc__)
    flags.add_argument("--runs", type=int, default=9)
    options = flags.parse_args()
    compare_servers(measure, options, options.runs)
