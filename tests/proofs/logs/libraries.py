"""The client libraries, which are installed on first use.

Each has a program in `readers`, with the arguments BROKERS TOPIC COUNT. It reads that many committed records from
the start, and prints OFFSET KEY VALUE for each. Keys and values are in hexadecimal, and `-` is null.
"""

import functools
import os
import subprocess
import sys
from pathlib import Path

from harness import programs
from harness.lab import Command, run

from proofs.groups import clients

from .model import ABORT_KEY, COMMIT_KEY, Kind, Record
from .topic import Topic

LIBRARIES = ["java", "librdkafka", "kafkajs", "kafka-go", "sarama", "franz-go", "kafka-python", "aiokafka"]
READERS = Path(__file__).with_name("readers")
PYPI_VERSIONS = {"kafka-python": "3.0.13", "aiokafka": "0.14.0"}


def expected_records(library: str, topic: Topic) -> list[Record]:
    # kafka-go ignores the aborted transactions in a response, and takes markers for records, on Apache Kafka too.
    if library == "kafka-go":
        return topic.model.records(*Kind)
    return topic.model.records(Kind.COMMITTED)


def read(library: str, topic: Topic, count: int) -> list[Record]:
    """If the reader gets stuck, returns the records up to there."""
    try:
        output = run([*_reader(library), topic.bootstrap, topic.name, str(count)])
    except subprocess.TimeoutExpired as stuck:
        print(stuck, (stuck.stderr or b"").decode(), file=sys.stderr)
        output = (stuck.stdout or b"").decode()

    records = []
    for line in output.splitlines():
        offset, *fields = line.split(" ")
        key, value = (None if field == "-" else bytes.fromhex(field) for field in fields)
        records.append(Record(int(offset), key, None if key in (ABORT_KEY, COMMIT_KEY) else value))
    return records


@functools.cache
def _reader(library: str) -> Command:
    python: Command = [sys.executable, READERS / "log_reader.py", library]
    match library:
        case "java":
            programs.java()
            programs.kafka_jars()
            return list(clients.java(str(READERS / "LogReader.java")))
        case "librdkafka":
            return python
        case "kafka-python" | "aiokafka":
            package = f"{library}=={PYPI_VERSIONS[library]}"
            install = [sys.executable, "-m", "pip", "install", "--quiet", package, "--target"]
            packages = clients.once(package.replace("==", "-"), lambda folder: clients.run(*install, folder))
            return ["env", f"PYTHONPATH={packages}", *python]
        case "kafkajs":
            node = programs.node()
            _, variables = clients.kafkajs_member()
            return ["env", f"NODE_PATH={variables['NODE_PATH']}", node, READERS / "reader.js"]
        case _:
            built = f"{clients.TARGET}/log-readers/{library}"
            build = [programs.go(), "build", "-buildvcs=false", "-o", built, f"./{library}"]
            clients.run(*build, cwd=READERS, env=os.environ | {"CGO_ENABLED": "0"})
            return [built]
