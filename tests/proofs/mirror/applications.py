"""Programs with stock clients that print what they write and read."""

from pathlib import Path

from harness import programs
from harness.java import LOGGING, QUICK_START
from harness.lab import Command, Lab, Process, run
from harness.waiting import PATIENCE_SECONDS

KEYS = range(10)


class Application(Process):
    """Its last argument is a folder, in which the files `enough` and `stop` end its producer and the rest."""

    def __init__(self, lab: Lab, name: str, command: Command) -> None:
        self.folder = lab.folder / name
        self.folder.mkdir()
        super().__init__(lab, name, [*command, self.folder])

    def printed(self, verb: str) -> list[str]:
        return [line.removeprefix(f"{verb} ") for line in self.output().splitlines() if line.startswith(f"{verb} ")]

    def goes_on(self) -> None:
        goal = len(self.printed("wrote")) + 20
        self.until("writes", lambda: len(self.printed("wrote")) >= goal)

    def stop(self) -> None:
        (self.folder / "stop").touch()
        (self.folder / "enough").touch()
        assert self.process.wait(PATIENCE_SECONDS) == 0


class Tally(Application):
    def __init__(self, lab: Lab, name: str, brokers: str) -> None:
        jars = run([programs.ROOT / "tests/harness/peer-kafka/fetch", "extras"]).strip()
        java = [programs.java(), *QUICK_START, LOGGING, "-cp", f"{jars}/*"]
        super().__init__(lab, name, [*java, Path(__file__).with_name("Tally.java"), brokers])


def file_sink(topic: str, file: Path) -> dict[str, str]:
    file.touch()
    converter = "org.apache.kafka.connect.storage.StringConverter"
    return {"connector.class": "FileStreamSinkConnector", "topics": topic, "file": str(file), "value.converter": converter}
