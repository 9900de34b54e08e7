"""Programs in Java that use Apache Kafka's jars."""

from pathlib import Path

from . import programs
from .lab import run

# A short program ends before the optimising compiler pays off.
QUICK_START = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
LOGGING = f"-Dlog4j2.configurationFile={programs.ROOT}/tests/harness/peer-kafka/log4j2-tools.properties"
# Maven does not find the file connectors of 4.4.0, and the older ones do not link against its classes.
RELEASE_WITH_FILE_CONNECTORS = "4.3.1"


class Java:
    def __init__(self) -> None:
        self.command = [programs.java(), *QUICK_START, LOGGING, "-cp", f"{programs.kafka_jars()}/*"]

    def run(self, program: Path | str, *arguments: str) -> str:
        """Runs a source file, or a class of Kafka's, and returns its output."""
        return run([*self.command, program, *arguments])
