"""Stock clients move from Apache Kafka to Milena, after brokers on both sides were killed under load."""

import json
from pathlib import Path

import pytest
from aged_cluster import NEWEST, OLDEST
from harness import programs
from harness.cluster import Cluster
from harness.java import LOGGING, QUICK_START
from harness.lab import Lab, Process, run
from harness.waiting import PATIENCE_SECONDS, until

from .source import Kafka

KEYS = range(10)


class Tally(Process):
    def __init__(self, lab: Lab, name: str, brokers: str) -> None:
        self.folder = lab.folder / name
        self.folder.mkdir()
        jars = run([programs.ROOT / "tests/peer-kafka/fetch", "extras"]).strip()
        java = [programs.java(), *QUICK_START, LOGGING, "-cp", f"{jars}/*"]
        super().__init__(lab, name, [*java, Path(__file__).with_name("Tally.java"), brokers, self.folder])

    def printed(self, verb: str) -> list[str]:
        return [line.removeprefix(f"{verb} ") for line in self.output().splitlines() if line.startswith(f"{verb} ")]

    def goes_on(self) -> None:
        goal = len(self.printed("wrote")) + 20
        self.until("writes", lambda: len(self.printed("wrote")) >= goal)

    def stop(self) -> None:
        (self.folder / "stop").touch()
        (self.folder / "enough").touch()
        assert self.process.wait(PATIENCE_SECONDS) == 0


@pytest.mark.parametrize("release", [NEWEST, OLDEST])
def test_a_group_and_a_streams_application_go_on(release: str) -> None:
    with Lab() as lab:
        kafka = Kafka(lab, release, replicas=2)
        target = Cluster(lab, nodes=3)
        create = [programs.milena(), "topic", "create", "-b", kafka.bootstrap, "--partitions", "3"]
        run([*create, "orders"])
        run([*create, "counts"])
        run([*create, "latest", "--set=cleanup.policy=compact", "--set=segment.ms=2000"])
        target.milena("mirror", "create", "old", "--from", kafka.bootstrap, "--topics", ".*")

        before = Tally(lab, "before", kafka.bootstrap)
        before.until("counts", lambda: target.records("counts"))
        target.nodes[1].kill()
        kafka.others[0].kill()
        before.goes_on()
        target.nodes[1].start()
        kafka.others[0].start()
        before.goes_on()
        kafka.crash()
        before.goes_on()
        until("all partitions follow", lambda: not json.loads(target.milena("mirror", "describe", "old", "--json"))["problems"])
        target.milena("mirror", "verify", "old")

        before.stop()
        target.milena("mirror", "promote", "old")
        print(target.milena("mirror", "verify", "old"))
        kafka.kill()
        kafka.others[0].kill()

        after = Tally(lab, "after", target.bootstrap)
        after.goes_on()
        (after.folder / "enough").touch()
        after.until_printed("has written all")
        rounds = before.printed("wrote") + after.printed("wrote")
        written = sorted(f"{label}-{key}" for label in rounds for key in KEYS)
        after.until("reads all", lambda: len(before.printed("read") + after.printed("read")) >= len(written))
        after.until("counts all", lambda: len(target.records("counts")) >= len(written))
        after.stop()

        assert sorted(before.printed("read") + after.printed("read")) == written
        counts = sorted((record["key"], int(record["value"])) for record in target.records("counts"))
        assert counts == [(f"k{key}", count + 1) for key in KEYS for count in range(len(rounds))]


def test_after_a_failover_the_group_skips_nothing_and_new_writes_arrive() -> None:
    with Lab() as lab:
        kafka = Kafka(lab, NEWEST)
        target = Cluster(lab)
        for topic in ("orders", "counts", "latest"):
            run([programs.milena(), "topic", "create", "-b", kafka.bootstrap, "--partitions", "3", topic])
        target.milena("mirror", "create", "old", "--from", kafka.bootstrap, "--topics", ".*")

        before = Tally(lab, "before", kafka.bootstrap)
        before.until("has a copied group", lambda: "readers" in target.milena("group", "list"))
        before.goes_on()
        kafka.kill()
        before.kill()
        print(target.milena("mirror", "failover", "old"))
        copied = {record["value"] for record in target.records("orders")}
        assert copied

        after = Tally(lab, "after", target.bootstrap)
        after.goes_on()
        written = {f"{label}-{key}" for label in after.printed("wrote") for key in KEYS}
        after.until("reads all", lambda: copied | written <= set(before.printed("read") + after.printed("read")))
        assert "before-0-0" not in after.printed("read"), "the group has started from the beginning"
