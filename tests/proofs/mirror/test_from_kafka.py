"""Stock clients move from Apache Kafka to Milena, after brokers on both sides were killed under load."""

import json
import os

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, run
from harness.waiting import until

from proofs.aged.aged_cluster import NEWEST, OLDEST

from .applications import KEYS, Tally
from .source import Kafka

pytestmark = pytest.mark.section("mirror-kafka")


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
        if release == OLDEST:
            limit = [line for line in target.milena("topic", "settings", "orders").splitlines() if "timestamp.after" in line]
            assert str(2**63 - 1) in limit[0], "Kafka 2.8 takes records of any time"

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


def test_a_mirror_adapts_to_the_rest_of_a_quota() -> None:
    with Lab() as lab:
        kafka = Kafka(lab, NEWEST)
        target = Cluster(lab)
        at_source = ["-b", kafka.bootstrap]
        run([programs.milena(), "topic", "create", "large", "--partitions", "1", *at_source])
        for _ in range(30):
            run([programs.milena(), "produce", "large", *at_source], stdin=os.urandom(25_000).hex() + "\n")
        run([programs.milena(), "quota", "set", "consumer_byte_rate=80000", "--user", "ANONYMOUS", *at_source])

        # This reader uses a part of the quota, so that no response of the largest size fits any more.
        run([programs.milena(), "produce", "side", *at_source], stdin=os.urandom(5_000).hex() + "\n")
        target.milena("mirror", "create", "old", "--from", kafka.bootstrap, "--topics", "large")

        def is_copied() -> bool:
            run([programs.milena(), "consume", "side", "--from", "beginning", "--exit", *at_source])
            return len(target.records("large")) == 30

        until("all is copied", is_copied)
