"""Operators of replicas fare at least as well as on Apache Kafka."""

import json
import shutil
import signal
import time
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer
from harness import programs
from harness.cluster import CLUSTER_ID, Cluster
from harness.lab import Process, Settings, run
from harness.link import Link, errors, request
from harness.schema import Message
from harness.servers import Servers
from harness.waiting import PATIENCE_SECONDS, until, until_equal

BROKER = 4
METADATA_LOG = "__cluster_metadata-0"
MOVE_RATE = "replica.alter.log.dirs.io.max.bytes.per.second"


class Brokers(Servers):
    """Node 1 is the only controller, so the others can all be down. Their topic is `t`."""

    def voters(self) -> list[str]:
        return super().voters()[:1]

    def basics(self, node: int) -> dict[str, object]:
        only_broker = {"process.roles": "broker", "listeners": f"PLAINTEXT://127.0.0.1:{self.ports[node]}"}
        return {**super().basics(node), "http.listeners": "", **(only_broker if node > 1 else {})}

    def ask(self, api: str, node: int = 1, /, **fields: object) -> Message:
        with closing(Link(self.ports[node])) as link:
            return link.exchange(request(api, **fields))

    def milena(self, *arguments: str) -> str:
        return run([programs.milena(), *arguments, "-b", f"127.0.0.1:{self.ports[1]}"], check=arguments[0] != "doctor")

    def create(self, replicas: list[int], min_isr: int) -> bytes:
        """Returns the topic's id."""
        topic = {
            "Name": "t",
            "NumPartitions": -1,
            "ReplicationFactor": -1,
            "Assignments": [{"PartitionIndex": 0, "BrokerIds": replicas}],
            "Configs": [{"Name": "min.insync.replicas", "Value": str(min_isr)}],
        }
        created = self.ask("CreateTopics", Topics=[topic])
        assert not errors(created)
        until("the topic exists", self.partition)
        return bytes(created["Topics"][0]["TopicId"].bytes)

    def configure(self, kind: int, name: str, settings: Settings) -> None:
        configs = [{"Name": key, "Value": str(value)} for key, value in settings.items()]
        assert not errors(self.ask("IncrementalAlterConfigs", Resources=[{"ResourceType": kind, "ResourceName": name, "Configs": configs}]))

    def reassign(self, *targets: list[int] | None) -> set[int]:
        partitions = [{"PartitionIndex": 0, "Replicas": target} for target in targets]
        return errors(self.ask("AlterPartitionReassignments", Topics=[{"Name": "t", "Partitions": partitions}]))

    def partition(self) -> Any:
        [topic] = self.ask("Metadata", Topics=[{"Name": "t"}], AllowAutoTopicCreation=False)["Topics"]
        return next(iter(topic["Partitions"]), None)

    def until_in_sync(self, *nodes: int) -> None:
        until_equal("the ISR", lambda: sorted(self.partition()["IsrNodes"]), list(nodes))

    def until_listed(self, *nodes: int) -> None:
        until_equal("the brokers", lambda: {broker["NodeId"] for broker in self.ask("Metadata", Topics=[])["Brokers"]}, set(nodes))

    def write(self, numbers: range, size: int = 1) -> None:
        failures: list[object] = []
        producer = Producer({"bootstrap.servers": self.bootstrap(), "enable.idempotence": True, "log_level": 0})
        for number in numbers:
            producer.produce("t", str(number).ljust(size), on_delivery=lambda error, _: failures.append(error))
        assert producer.flush(PATIENCE_SECONDS) == 0
        assert not any(failures)

    def read(self) -> list[int]:
        return [int(number) for number in self.milena("consume", "t", "--from", "beginning", "--exit").split()]

    def volume(self, node: int) -> Path:
        return self.lab.folder / str(node)

    def rescued(self, node: int) -> list[int]:
        [directory] = self.volume(node).glob("t-0.*-stray")
        lines = run([programs.milena(), "cluster", "aside", "read", directory]).splitlines()
        return [int(json.loads(line)["value"]) for line in lines]

    def snapshot_with(self, content: bytes) -> Path | None:
        snapshots = (self.volume(1) / METADATA_LOG).glob("*.checkpoint")
        return next((file for file in snapshots if content in file.read_bytes()), None)

    def take_snapshot(self, node: int) -> None:
        self.processes[node].freeze()
        run(["cp", "-a", self.volume(node), self.lab.folder / f"snapshot-{node}"], check=False)
        self.processes[node].process.send_signal(signal.SIGCONT)

    def start_from_snapshot(self, node: int) -> None:
        shutil.rmtree(self.volume(node))
        (self.lab.folder / f"snapshot-{node}").rename(self.volume(node))
        self.start(node)


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL], ids=["stopped", "killed"])
def test_a_broker_with_an_old_volume_erases_nothing(server: str, how: signal.Signals) -> None:
    with Brokers(server, nodes=3) as cluster:
        cluster.create([2, 3], min_isr=2)
        cluster.write(range(100))
        cluster.take_snapshot(3)
        cluster.write(range(100, 200))

        cluster.processes[3].kill(how)
        cluster.until_listed(1, 2)
        cluster.processes[2].kill(how)
        cluster.until_listed(1)

        cluster.start_from_snapshot(3)
        cluster.until_listed(1, 3)
        cluster.start(2)
        cluster.until_in_sync(2, 3)
        until_equal("the records", cluster.read, list(range(200)))


def test_committed_records_that_the_only_eligible_replica_lacks_are_set_aside() -> None:
    with Brokers(programs.milena(), nodes=3) as cluster:
        cluster.create([2, 3], min_isr=1)
        cluster.write(range(100))
        cluster.take_snapshot(3)
        cluster.write(range(100, 200))
        cluster.processes[2].kill(signal.SIGTERM)
        cluster.processes[3].kill(signal.SIGTERM)

        cluster.start_from_snapshot(3)
        cluster.start(2)
        cluster.until_in_sync(2, 3)

        until("the log says so", lambda: "acknowledged records were set aside" in cluster.log(2))
        until("doctor counts them", lambda: "broker 2 has set aside 100 acknowledged records" in cluster.milena("doctor"))

        # They outlast the replica and the process.
        assert not cluster.reassign([3])
        until("the replica is deleted", lambda: not (cluster.volume(2) / "t-0").exists())
        cluster.processes[2].kill(signal.SIGTERM)
        cluster.start(2)
        assert cluster.rescued(2) == list(range(100, 200))
        until("doctor remembers them", lambda: "broker 2 keeps acknowledged records" in cluster.milena("doctor"))

        shutil.rmtree(next(cluster.volume(2).glob("*-stray")))
        until("doctor forgets them", lambda: "acknowledged records" not in cluster.milena("doctor"))


def test_committed_records_that_two_old_volumes_lack_are_set_aside() -> None:
    with Brokers(programs.milena(), nodes=4) as cluster:
        cluster.create([2, 3, 4], min_isr=3)
        cluster.write(range(100))
        cluster.take_snapshot(3)
        cluster.take_snapshot(4)
        cluster.write(range(100, 200))
        for node in (4, 3, 2):
            cluster.processes[node].kill(signal.SIGTERM)

        cluster.start_from_snapshot(3)
        cluster.start_from_snapshot(4)
        cluster.until_in_sync(3, 4)
        cluster.start(2)
        cluster.until_in_sync(2, 3, 4)
        assert cluster.rescued(2) == list(range(100, 200))


def recreate_unnoticed(cluster: Brokers) -> bytes:
    """Leaves brokers 2 and 3 down with the logs of an earlier topic `t`, and only broker 2 eligible. Returns the new id."""
    cluster.create([2, 3], min_isr=1)
    cluster.write(range(1))
    cluster.processes[3].kill(signal.SIGTERM)

    cluster.processes[2].freeze()
    assert not errors(cluster.ask("DeleteTopics", Topics=[{"Name": "t"}], TimeoutMs=10_000))
    topic_id = cluster.create([2, 3], min_isr=1)
    cluster.processes[2].kill()
    return topic_id


def test_a_recreated_topic_gets_a_leader_if_a_snapshot_hides_the_deletion(server: str) -> None:
    with Brokers(server, nodes=3, settings={"metadata.log.max.record.bytes.between.snapshots": 1}) as cluster:
        topic_id = recreate_unnoticed(cluster)
        snapshot = until("a snapshot has the new topic", lambda: cluster.snapshot_with(topic_id))

        # Broker 2 would fetch this snapshot once the controller has deleted the records before it.
        for file in (cluster.volume(2) / METADATA_LOG).glob("0*"):
            file.unlink()
        shutil.copy(snapshot, cluster.volume(2) / METADATA_LOG)

        cluster.start(2)
        cluster.start(3)
        cluster.until_in_sync(2, 3)


def test_the_only_eligible_replica_does_not_lead_with_a_damaged_topic_id() -> None:
    with Brokers(programs.milena(), nodes=3) as cluster:
        cluster.create([2, 3], min_isr=1)
        cluster.write(range(1))
        cluster.processes[3].kill(signal.SIGTERM)
        cluster.until_listed(1, 2)
        cluster.processes[2].kill(signal.SIGTERM)
        cluster.until_listed(1)

        file = cluster.volume(2) / "t-0" / "partition.metadata"
        text = file.read_text()
        file.write_text(f"{text[:-10]}rotten{text[-4:]}")
        cluster.start(2)
        cluster.until_listed(1, 2)
        assert cluster.partition()["LeaderId"] == -1


@pytest.mark.parametrize("new_name", ["replication-offset-checkpoint.unreadable", "../removed"])
def test_a_recreated_topic_gets_a_leader_without_the_high_watermarks(server: str, new_name: str) -> None:
    with Brokers(server, nodes=3) as cluster:
        recreate_unnoticed(cluster)
        (cluster.volume(2) / "replication-offset-checkpoint").rename(cluster.volume(2) / new_name)

        cluster.start(2)
        cluster.start(3)
        cluster.until_in_sync(2, 3)


def test_a_pause_of_six_seconds_moves_no_leader(server: str) -> None:
    with Brokers(server, nodes=2) as cluster:
        cluster.create([2, 1], min_isr=1)
        cluster.write(range(1))
        before = cluster.partition()

        cluster.processes[2].freeze()
        time.sleep(6)
        cluster.processes[2].process.send_signal(signal.SIGCONT)

        cluster.write(range(1, 2))
        assert cluster.partition() == before


def test_a_move_can_be_cancelled_while_an_old_replica_is_down(server: str) -> None:
    with Brokers(server, nodes=4) as cluster:
        cluster.create([1, 2], min_isr=2)
        cluster.processes[2].kill(signal.SIGTERM)
        cluster.processes[4].kill(signal.SIGTERM)
        assert not cluster.reassign([3, 4])
        cluster.until_in_sync(1, 3)

        assert not cluster.reassign(None)
        until_equal("the replicas", lambda: cluster.partition()["ReplicaNodes"], [1, 2])

        # Of two targets in one request, the last one counts.
        assert not cluster.reassign([1, 2, 4], [1, 2, 3])
        until_equal("the replicas", lambda: cluster.partition()["ReplicaNodes"], [1, 2, 3])


class TwoDisks(Brokers):
    def basics(self, node: int) -> dict[str, object]:
        return {**super().basics(node), "log.dirs": f"{self.directory}/a,{self.directory}/b"}


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL], ids=["stopped", "killed"])
def test_a_move_between_disks_keeps_its_progress_through_a_restart(server: str, how: signal.Signals) -> None:
    with TwoDisks(server) as node:
        node.create([1], min_isr=1)
        node.write(range(40), size=100_000)
        [target] = [node.lab.folder / disk for disk in "ab" if not (node.lab.folder / disk / "t-0").exists()]

        node.configure(BROKER, "1", {MOVE_RATE: 1000})
        assert not errors(node.ask("AlterReplicaLogDirs", Dirs=[{"Path": str(target), "Topics": [{"Name": "t", "Partitions": [0]}]}]))
        [segment] = until("a part is copied", lambda: [file for file in target.glob("*-future/*.log") if file.stat().st_size])
        begun = node.lab.folder / "begun"
        begun.hardlink_to(segment)

        node.processes[1].kill(how)
        node.start(1)
        node.wait(1)
        node.configure(BROKER, "1", {MOVE_RATE: 10**9})
        until("the move ends", (target / "t-0").exists)
        assert begun.samefile(target / "t-0" / segment.name)
        until_equal("the records", node.read, list(range(40)))


def test_a_lone_node_that_gets_company_names_the_offsets_with_one_copy() -> None:
    """On Apache Kafka a lone node has no groups until its operator asks for the same single copy."""
    cluster = Brokers(programs.milena(), nodes=2)
    with cluster.lab as lab:
        for node in cluster.ports:
            shutil.rmtree(cluster.volume(node))

        flags = [f"--data={cluster.volume(1)}", f"--listen=127.0.0.1:{cluster.ports[1]}", "--set=http.listeners="]
        alone = Process(lab, "alone", [programs.milena(), "serve", *flags])
        alone.until_printed(Cluster.READY)
        until("groups work", lambda: not errors(cluster.ask("FindCoordinator", CoordinatorKeys=["g"])))
        share_key = f"g:{CLUSTER_ID}:0"
        until("queues work", lambda: not errors(cluster.ask("FindCoordinator", KeyType=2, CoordinatorKeys=[share_key])))
        cluster_id = cluster.ask("Metadata", Topics=[])["ClusterId"]
        run([programs.milena(), "format", f"--cluster-id={cluster_id}", "--config", cluster.file(2)])
        alone.kill(signal.SIGTERM)

        with cluster:
            cluster.until_listed(1, 2)
            until("doctor names both topics", lambda: "__consumer_offsets (1), __share_group_state (1)" in cluster.milena("doctor"))


def test_the_topic_of_groups_gets_no_more_partitions() -> None:
    with Brokers(programs.milena(), nodes=1, settings=lambda _: {"offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 2}) as cluster:
        until("there is a coordinator", lambda: not errors(cluster.ask("FindCoordinator", CoordinatorKeys=["g"])))
        more = {"Name": "__consumer_offsets", "Count": 3, "Assignments": None}
        [result] = cluster.ask("CreatePartitions", TimeoutMs=60_000, Topics=[more])["Results"]
        assert "find coordinators by the number of partitions" in result["ErrorMessage"]


def test_a_start_says_that_the_stored_minimum_of_replicas_hides_that_of_its_file() -> None:
    with Brokers(programs.milena(), nodes=1, settings=lambda _: {"min.insync.replicas": 2}) as cluster:
        assert "has no effect" not in cluster.log(1)
        cluster.milena("cluster", "alter", "--set", "min.insync.replicas=1")
        cluster.processes[1].kill(signal.SIGTERM)
        cluster.start(1)
        until("it says so", lambda: "min.insync.replicas=2 has no effect, as the cluster has stored the value 1" in cluster.log(1))
