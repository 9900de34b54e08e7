"""The manual's cures for a partition that has stopped. Those for gaps and tombstones run in sim/sites."""

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, free_port, run
from harness.waiting import until

from proofs.aged.aged_cluster import OLDEST

from .source import Kafka

pytestmark = pytest.mark.section("mirror-cures")


def until_described(target: Cluster, words: str) -> None:
    until(f"the mirror says `{words}`", lambda: words in target.milena("mirror", "describe", "old"))


def until_copied(target: Cluster, topic: str, values: list[str]) -> None:
    until(f"{topic} has {values}", lambda: [record["value"] for record in target.records(topic)] == values)


def test_a_replaced_topic_and_a_replaced_cluster() -> None:
    with Lab() as source_lab, Lab() as other_lab, Lab() as lab:
        source = Cluster(source_lab, cluster_id="c291cmNlLW9mLW1pcnJvcg")
        target = Cluster(lab)
        target.milena("mirror", "create", "old", "--from", source.bootstrap, "--topics", "kept|renewed")
        for topic in ("kept", "renewed"):
            source.milena("produce", topic, stdin="old\n")
            until_copied(target, topic, ["old"])
            source.milena("topic", "delete", topic)
            source.milena("produce", topic, stdin="new\n")
            until_described(target, f"{topic}-0: the source topic was deleted and created again")

        assert "created again" in target.milena("mirror", "failover", "old", "--topics", "kept", "--dry-run")
        target.milena("mirror", "failover", "old", "--topics", "kept")
        target.milena("produce", "kept", stdin="own\n")
        until_copied(target, "kept", ["old", "own"])
        target.milena("topic", "delete", "renewed")
        until_copied(target, "renewed", ["new"])

        # The source moves, and another cluster gets its address.
        node = source.nodes[1]
        node.kill()
        Cluster(
            other_lab,
            cluster_id="b3RoZXItY2x1c3Rlci1pZA",
            settings_of=lambda other, _: {"listeners": f"PLAINTEXT://{source.bootstrap},CONTROLLER://{other.addresses['controller1']}"},
        )
        until_described(target, "replaced by another cluster")
        source.bootstrap = f"127.0.0.1:{free_port()}"
        node.command = [*node.command, "--set", f"listeners=PLAINTEXT://{source.bootstrap},CONTROLLER://{source.addresses['controller1']}"]
        node.start()
        node.until_printed(source.READY)

        source.milena("produce", "renewed", stdin="moved\n")
        target.milena("mirror", "alter", "old", "--from", source.bootstrap)
        until_copied(target, "renewed", ["new", "moved"])


def test_an_old_message_format() -> None:
    with Lab() as lab:
        kafka = Kafka(lab, OLDEST)
        target = Cluster(lab)

        def at_source(*arguments: str) -> None:
            run([programs.milena(), *arguments, "-b", kafka.bootstrap])

        for topic in ("emptied", "excluded"):
            at_source("topic", "create", topic, "--partitions", "1", "--set=message.format.version=0.10.2")
            run([programs.kcat(), "-P", "-b", kafka.bootstrap, "-t", topic], stdin="old\n")
        target.milena("mirror", "create", "old", "--from", kafka.bootstrap, "--topics", ".*")
        until_described(target, "emptied-0: the source has message format v0 or v1")

        at_source("topic", "delete-records", "emptied", "--before", "1")
        target.milena("mirror", "alter", "old", "--exclude", "excluded")
        target.milena("topic", "delete", "excluded")
        target.milena("mirror", "promote", "old", "--still-for", "100ms")
        target.milena("produce", "emptied", stdin="new\n")
        until_copied(target, "emptied", ["new"])
