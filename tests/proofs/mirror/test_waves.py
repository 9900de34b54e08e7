"""A company moves from Apache Kafka in three waves. The applications of the other waves run all the time."""

import signal
import sys
from pathlib import Path

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, run
from harness.waiting import until
from harness.worker import Worker

from proofs.aged.aged_cluster import NEWEST

from .applications import KEYS, Application, Tally, file_sink
from .source import Kafka

pytestmark = pytest.mark.section("mirror-waves")

HERE = Path(__file__).parent


class Standby(Worker):
    def is_ready(self) -> bool:
        return "is a read-only copy" in self.output()


def finish(before: Application, after: Application, suffixes: list[str]) -> list[str]:
    """Checks that the two have read exactly what they have written, and returns that."""

    def written() -> list[str]:
        return sorted(label + suffix for label in before.printed("wrote") + after.printed("wrote") for suffix in suffixes)

    def read() -> list[str]:
        return sorted(before.printed("read") + after.printed("read"))

    after.goes_on()
    (after.folder / "enough").touch()
    after.until_printed("has written all")
    after.until("reads all", lambda: set(written()) <= set(read()))
    assert read() == written()
    print(f"{after.name}: {len(before.printed('read'))} records read from Kafka, and {len(after.printed('read'))} from Milena")
    return written()


def test_nothing_is_lost_or_doubled(monkeypatch: pytest.MonkeyPatch) -> None:
    # Without six, kafka-python 2.0.2 does not import on Python 3.12.
    monkeypatch.setenv("PYTHONPATH", programs.python_packages("old-client", "kafka-python==2.0.2", "six==1.17.0"))
    with Lab() as lab:
        run([programs.go(), "build", "-buildvcs=false", "-o", lab.folder / "echo"], cwd=HERE / "echo")
        kafka = Kafka(lab, NEWEST)
        target = Cluster(lab)
        for topic in ("orders", "counts", "latest", "clicks", "mails"):
            run([programs.milena(), "topic", "create", "-b", kafka.bootstrap, "--partitions", "3", topic])

        sink = lab.folder / "sink"
        worker = Worker(target, {"bootstrap.servers": kafka.bootstrap})
        worker.put("archive", file_sink("mails", sink))
        old_java = Tally(lab, "old-java", kafka.bootstrap)
        old_go = Application(lab, "old-go", [lab.folder / "echo", kafka.bootstrap, "clicks"])
        old_python = Application(lab, "old-python", [sys.executable, HERE / "echo.py", kafka.bootstrap, "mails"])
        target.milena("mirror", "create", "old", "--from", kafka.bootstrap, "--topics", ".*")
        Standby(target)

        old_java.until("counts", lambda: target.records("counts"))
        old_java.stop()
        with pytest.raises(AssertionError, match="transactional producer orders writes orders in this wave, and latest outside"):
            target.milena("mirror", "promote", "old", "--topics", "orders", "--dry-run")
        target.milena("mirror", "promote", "old", "--topics", "orders|latest|counts|tally-.*")
        java = Tally(lab, "java", target.bootstrap)

        old_go.until_printed("read ")
        old_go.stop()
        target.milena("mirror", "promote", "old", "--topics", "clicks")
        go = Application(lab, "go", [lab.folder / "echo", target.bootstrap, "clicks"])

        worker.until_done("delivers", sink.read_text)
        worker.kill(signal.SIGTERM)
        old_python.goes_on()
        old_python.stop()
        target.milena("mirror", "promote", "old")
        python = Application(lab, "python", [sys.executable, HERE / "echo.py", target.bootstrap, "mails"])
        print(target.milena("mirror", "verify", "old"))
        target.milena("mirror", "delete", "old")
        kafka.kill()

        finish(old_go, go, [""])
        mails = finish(old_python, python, [""])
        until("the sink has all", lambda: set(mails) <= set(sink.read_text().split()))
        assert sorted(sink.read_text().split()) == mails

        orders = finish(old_java, java, [f"-{key}" for key in KEYS])
        java.until("counts all", lambda: len(target.records("counts")) >= len(orders))
        counts = sorted((record["key"], int(record["value"])) for record in target.records("counts"))
        assert counts == [(f"k{key}", count + 1) for key in KEYS for count in range(len(orders) // len(KEYS))]
