"""Records, groups and settings come back from a backup of Apache Kafka, which was killed in between."""

import json
import signal

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, Process, run

from proofs.aged.aged_cluster import NEWEST, OLDEST
from proofs.mirror.applications import Tally
from proofs.mirror.source import Kafka

pytestmark = pytest.mark.section("backup-kafka")


def facts(brokers: str) -> dict[str, object]:
    def milena(*arguments: str) -> str:
        return run([programs.milena(), *arguments, "-b", brokers])

    found: dict[str, object] = {"quotas": milena("quota", "list")}
    for topic in ("orders", "counts", "latest"):
        lines = milena("consume", topic, "--from=beginning", "--read-committed", "--exit", "--json").splitlines()
        last_values = {record["key"]: record["value"] for record in map(json.loads, lines)}
        found[topic] = last_values if topic == "latest" else sorted(lines)
    found["readers"] = milena("group", "reset", "readers", "--all-topics", "--to=current", "--csv")
    return found


@pytest.mark.parametrize("release", [NEWEST, OLDEST])
def test_records_groups_and_settings_come_back(release: str) -> None:
    with Lab() as lab:
        kafka = Kafka(lab, release)
        milena = [programs.milena(), "-b", kafka.bootstrap]
        run([*milena, "topic", "create", "orders", "--partitions=3", "--set=retention.ms=987654321"])
        run([*milena, "topic", "create", "counts"])
        run([*milena, "topic", "create", "latest", "--set=cleanup.policy=compact", "--set=segment.ms=2000"])
        run([*milena, "quota", "set", "producer_byte_rate=1000000", "--user=ann"])

        store = str(lab.folder / "backup")
        backup = Process(lab, "backup", [*milena, "backup", "run", "--to", store, "--interval=1s"])
        clients = Tally(lab, "clients", kafka.bootstrap)
        backup.until_printed("a transaction may come back in part")
        clients.goes_on()
        kafka.crash()
        clients.goes_on()
        clients.until("counts", lambda: run([*milena, "consume", "counts", "--from=beginning", "--read-committed", "--exit"]))
        clients.stop()
        backup.kill(signal.SIGTERM)

        expected = facts(kafka.bootstrap)
        assert all(expected.values())
        print(backup.output(), run([*milena, "backup", "run", "--to", store, "--once"]))
        kafka.kill()

        target = Cluster(lab)
        print(target.milena("backup", "restore", "--from", store))
        assert facts(target.bootstrap) == expected
        assert "987654321" in target.milena("topic", "settings", "orders")
        assert "compact" in target.milena("topic", "settings", "latest")


def test_a_queue_repeats_no_finished_job() -> None:
    """Kafka reports a start that trails the last acknowledgement."""
    with Lab() as lab:
        milena = [programs.milena(), "-b", Kafka(lab, NEWEST).bootstrap]
        store = str(lab.folder / "backup")
        run([*milena, "group", "alter", "workers", "--set=share.auto.offset.reset=earliest"])
        run([*milena, "topic", "create", "jobs", "--partitions=1"])
        run([*milena, "produce", "jobs"], "old\n" * 100)
        run([*milena, "consume", "jobs", "--group=workers", "--share", "--count=100"])
        run([*milena, "backup", "run", "--to", store, "--once"])

        target = Cluster(lab)
        assert "groups with settings: 1" in target.milena("backup", "restore", "--from", store)
        target.milena("produce", "jobs", stdin="new\n")
        assert target.milena("consume", "jobs", "--group=workers", "--share", "--count=1") == "new\n"
