"""One sick node never stops a healthy majority, and one sick disk no other disk."""

import contextlib
import functools
import json
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable
from typing import Any
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, Settings, run
from harness.link import Link, request
from harness.waiting import until, until_equal
from proofs.sick_node.faults import Disk, slow_syncs
from proofs.sick_node.trial import TOPIC, Nodes, Traffic

# No timeout of a server or of the producer ends the wait in these tests.
NO_LAG_LIMIT = {"replica.lag.time.max.ms": 3_600_000}
ALONE = {
    "offsets.topic.num.partitions": 1,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.num.partitions": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
}
PATIENT_PRODUCER = {"socket.timeout.ms": 300_000, "request.timeout.ms": 900_000, "message.timeout.ms": 0}


def partitions(cluster: Cluster, topic: str) -> list[dict[str, Any]]:
    return list(json.loads(cluster.milena("topic", "describe", topic, "--json"))[0]["partitions"])


def only_node_1_votes(cluster: Cluster, node: int) -> Settings:
    voters = {"controller.quorum.voters": f"1@{cluster.addresses['controller1']}", "controller.listener.names": "CONTROLLER"}
    if node == 1:
        return voters
    return {**voters, "process.roles": "broker", "listeners": f"PLAINTEXT://{cluster.addresses[f'client{node}']}"}


@pytest.mark.parametrize(
    ("sickness", "is_controller", "cause"),
    [
        ("frozen", True, "hangs"),
        ("hung", True, "hangs"),
        ("slow", False, "is far slower"),
        ("full", False, "is full"),
        ("unreachable", False, "connections between it and other brokers fail"),
    ],
)
def test_a_sick_node_steps_aside_and_returns(lab: Lab, sickness: str, is_controller: bool, cause: str) -> None:
    nodes = Nodes(lab, NO_LAG_LIMIT)
    cluster = nodes.cluster
    traffic = Traffic(cluster, PATIENT_PRODUCER)
    node = nodes.choose(is_controller)

    def output_of(*command: str) -> str:
        return run([programs.milena(), *command, "-b", cluster.bootstrap], check=False)

    with nodes.sick(node, sickness):
        cluster.nodes[node].until_printed("this broker is sidelined")
        traffic.until_prompt()

        # A tool that asks only once gets an answer, also from the sick node.
        assert TOPIC in Producer({"bootstrap.servers": cluster.addresses[f"client{node}"]}).list_topics().topics
        until("doctor names the cause", lambda: cause in output_of("doctor"))
        if sickness == "unreachable":
            until("it still follows", lambda: all(len(partition["isr"]) == 3 for partition in partitions(cluster, TOPIC)))
        else:
            until("explain names the cause", lambda: cause in output_of("explain", "topic", TOPIC))
        until("the list of brokers shows it", lambda: output_of("cluster", "brokers").count("sidelined") == 1)

    until("all are in sync", lambda: all(len(partition["isr"]) == 3 for partition in partitions(cluster, TOPIC)))
    until("doctor is calm", lambda: "stay out of the ISR" not in output_of("doctor"))
    traffic.check()


def test_a_leader_with_a_hung_disk_hands_over_all_that_it_has_taken_with_acks_1(lab: Lab) -> None:
    nodes = Nodes(lab, NO_LAG_LIMIT)
    traffic = Traffic(nodes.cluster, {**PATIENT_PRODUCER, "enable.idempotence": False, "acks": 1})
    node = nodes.choose(is_controller=False)

    with nodes.sick(node, "hung"):
        nodes.cluster.nodes[node].until_printed("this broker is sidelined")
        traffic.until_prompt()
    traffic.check()


def test_tools_show_and_avoid_a_sick_broker(lab: Lab) -> None:
    disk = Disk(lab, "sick")
    cluster = Cluster(lab, 3, settings_of=lambda _, node: {"log.dirs": disk.path / "data"} if node == 3 else {})

    def brokers() -> list[tuple[bool, bool]]:
        listed = json.loads(cluster.milena("cluster", "brokers", "--json"))
        return [(broker["cordoned"], broker["sidelined"] is not None) for broker in listed]

    with disk.full():
        cluster.nodes[3].until_printed("this broker is sidelined")
        cluster.bootstrap = cluster.addresses["client1"]
        cluster.milena("topic", "create", "t", "--partitions", "6", "--replication-factor", "1")
        until("balance leaves it out", lambda: "sidelined" in cluster.milena("cluster", "balance"))

        cluster.milena("cluster", "drain", "2", "--wait")
        until("all is on broker 1", lambda: [partition["replicas"] for partition in partitions(cluster, "t")] == [[1]] * 6)
        until("the list shows both", lambda: brokers() == [(False, False), (True, False), (False, True)])


def test_a_frozen_disk_with_the_audit_log_holds_up_no_other_disk(lab: Lab) -> None:
    disk = Disk(lab, "sick")
    healthy = lab.folder / "healthy"
    settings = {
        "log.dirs": f"{healthy},{disk.path}/data",
        "milena.audit.log": disk.path / "audit",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
    }
    cluster = Cluster(lab, settings=settings)

    # More connections write to the frozen disk than the node has workers.
    count = 2 * (os.cpu_count() or 1) + 4
    cluster.milena("topic", "create", "t", "--partitions", str(count))
    producers = [Producer({"bootstrap.servers": cluster.bootstrap}) for _ in range(count)]

    def write(partition: int) -> None:
        producers[partition].produce("t", "x", partition=partition)

    for partition in range(count):
        write(partition)
    until("all is written", lambda: not any(producer.flush(0.1) for producer in producers))
    on_healthy = {partition for partition in range(count) if (healthy / f"t-{partition}").is_dir()}

    with disk.frozen():
        for partition in set(range(count)) - on_healthy:
            write(partition)
            assert producers[partition].flush(0.2) == 1

        cluster.milena("topic", "alter", "t", "--set", "retention.ms=123456789")
        for partition in on_healthy:
            write(partition)
        until("the other disk takes records", lambda: not any(producers[partition].flush(0.1) for partition in on_healthy))

    until("the audit log catches up", lambda: "retention.ms" in (disk.path / "audit").read_text())
    until("nothing is lost", lambda: len(cluster.records("t")) == 2 * count)


def test_a_shorter_retention_frees_a_full_disk(lab: Lab) -> None:
    disk = Disk(lab, "disk")
    soon = {"log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 0, "log.segment.delete.delay.ms": 0}
    cluster = Cluster(lab, settings={"log.dirs": disk.path / "data", **soon})
    cluster.milena("produce", "t", stdin=f"{os.urandom(50_000).hex()}\n" * 100)

    with disk.full():
        cluster.milena("topic", "alter", "t", "--set", "retention.ms=1")
        until("the segment is freed", lambda: shutil.disk_usage(disk.path).free > 3 << 20)
        cluster.milena("produce", "t", stdin="there is room again")


def test_a_paused_controller_fences_nobody(lab: Lab) -> None:
    cluster = Cluster(lab, 3, settings={"broker.session.timeout.ms": 9000}, settings_of=only_node_1_votes)
    cluster.milena("topic", "create", "t", "--partitions", "3")
    before = partitions(cluster, "t")

    for _ in range(2):
        cluster.nodes[1].process.send_signal(signal.SIGSTOP)
        time.sleep(10)
        cluster.nodes[1].process.send_signal(signal.SIGCONT)
        time.sleep(2)
    assert partitions(cluster, "t") == before


def test_a_paused_node_with_both_roles_gets_a_whole_session_after_the_election(lab: Lab) -> None:
    cluster = Cluster(lab, 3, settings={"broker.session.timeout.ms": 16000, "controller.quorum.fetch.timeout.ms": 15000})
    cluster.milena("topic", "create", "t", "--partitions", "3")
    leaders = [partition["leader"] for partition in partitions(cluster, "t")]
    active = cluster.nodes[int(json.loads(cluster.milena("cluster", "status", "--json"))["leader"])]

    # This is longer than a session, and far shorter than a session after an election.
    active.process.send_signal(signal.SIGSTOP)
    time.sleep(18.5)
    active.process.send_signal(signal.SIGCONT)

    cluster.milena("topic", "create", "later")
    assert [partition["leader"] for partition in partitions(cluster, "t")] == leaders


def test_a_broker_starts_under_a_slow_controller(lab: Lab) -> None:
    # With an empty record twice a second, every answer of the controller waits for a sync.
    cluster = Cluster(lab, 2, settings={"metadata.max.idle.interval.ms": 500}, settings_of=only_node_1_votes)
    cluster.nodes[2].kill(signal.SIGTERM)

    with slow_syncs(cluster.nodes[1], 0.9):
        cluster.nodes[2].start()
        cluster.nodes[2].until_printed("milena: listening on")


def test_a_leader_that_is_cut_off_with_lone_records_is_not_rolled(lab: Lab) -> None:
    nodes = Nodes(lab, NO_LAG_LIMIT)
    cluster = nodes.cluster
    traffic = Traffic(cluster, {"enable.idempotence": False, "acks": 1})

    def refusal() -> bytes:
        with pytest.raises(HTTPError) as refused:
            urlopen(f"http://{nodes.metrics[1]}/safe-to-stop")
        return refused.value.read()

    with nodes.sick(1, "unreachable"):
        cluster.nodes[1].until_printed("a stop loses them")
        roll = subprocess.run([programs.milena(), "cluster", "roll", "--dry-run", "-b", cluster.bootstrap], capture_output=True, text=True, check=False)
        assert "broker 1 is cut off" in roll.stderr
        until("it names the lone records", lambda: b"no follower gets the records" in refusal())
    traffic.check()


def commit_twenty_offsets(cluster: Cluster) -> None:
    """Each has a note, such as `note-005`, by which a test finds it in the log."""
    cluster.milena("topic", "create", "t", "-p", "2")
    with contextlib.closing(billing(cluster)) as group:
        for offset in range(1, 21):
            until("the offset is committed", functools.partial(commits, group, offset))


def commits(group: Consumer, offset: int) -> bool:
    # The client gives up on a coordinator that is still loading.
    with contextlib.suppress(KafkaException):
        group.commit(offsets=[TopicPartition("t", 0, offset, f"note-{offset:03}")], asynchronous=False)
        return True
    return False


def billing(cluster: Cluster) -> Consumer:
    return Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "billing", "log_level": 0})


def committed(cluster: Cluster) -> int | None:
    # The call fails if the coordinator moves meanwhile.
    with contextlib.suppress(KafkaException), contextlib.closing(billing(cluster)) as reader:
        return int(reader.committed([TopicPartition("t", 0)], 5)[0].offset)
    return None


def damage_offsets(lab: Lab, cluster: Cluster, node: int, find: Callable[[bytes], int]) -> None:
    """Restarts `node` with one wrong bit in its log of offsets, at the position that `find` gives."""
    cluster.nodes[node].kill(signal.SIGTERM)
    (segment,) = (lab.folder / f"node{node}" / "__consumer_offsets-0").glob("*.log")
    log = bytearray(segment.read_bytes())
    log[find(bytes(log))] ^= 1
    segment.write_bytes(log)
    cluster.nodes[node].start()
    cluster.nodes[node].until_printed(Cluster.READY)


def fifth_commit(log: bytes) -> int:
    return log.index(b"note-005")


def end_of_first_marker(log: bytes) -> int:
    start = 0
    while True:
        end = start + 12 + int.from_bytes(log[start + 8 : start + 12])
        is_control = log[start + 22] & 0x20
        if is_control:
            return end - 2
        start = end


def test_a_coordinator_with_a_damaged_log_is_replaced(lab: Lab) -> None:
    cluster = Cluster(lab, 3, settings={"offsets.topic.num.partitions": 1, "milena.log.scrub.interval.ms": -1})
    commit_twenty_offsets(cluster)

    # After a clean stop, nothing reads the log again until its broker leads.
    first, second, _ = partitions(cluster, "__consumer_offsets")[0]["replicas"]
    damage_offsets(lab, cluster, second, fifth_commit)

    # Another broker could still show the ISR from before the restart.
    def in_sync() -> int:
        with contextlib.closing(Link(int(cluster.addresses[f"client{second}"].rpartition(":")[2]))) as link:
            reply = link.exchange(request("Metadata", Topics=[{"Name": "__consumer_offsets"}]))
        return len(reply["Topics"][0]["Partitions"][0]["IsrNodes"])

    until_equal("all are in sync", in_sync, 3)

    cluster.nodes[first].kill(signal.SIGTERM)
    cluster.nodes[first].start()
    cluster.nodes[second].until_printed("is created again from the other replicas")
    until_equal("the group has its offset", lambda: committed(cluster), 20)


def test_the_only_coordinator_serves_its_groups_without_a_damaged_commit(lab: Lab) -> None:
    cluster = Cluster(lab, 1, settings=ALONE)
    commit_twenty_offsets(cluster)

    damage_offsets(lab, cluster, 1, fifth_commit)
    until_equal("the group has its last offset", lambda: committed(cluster), 20)
    cluster.nodes[1].until_printed("the groups are loaded without these damaged records")


def test_a_damaged_abort_lets_no_later_transaction_commit_the_aborted_offset(lab: Lab) -> None:
    cluster = Cluster(lab, 1, settings=ALONE)
    commit_twenty_offsets(cluster)

    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "biller", "log_level": 0})
    producer.init_transactions(60)
    with contextlib.closing(billing(cluster)) as group:
        for partition, end in ((0, producer.abort_transaction), (1, producer.commit_transaction)):
            producer.begin_transaction()
            producer.send_offsets_to_transaction([TopicPartition("t", partition, 99)], group.consumer_group_metadata())
            end(60)
        until_equal("the commit is complete", lambda: group.committed([TopicPartition("t", 1)], 60)[0].offset, 99)

    damage_offsets(lab, cluster, 1, end_of_first_marker)
    cluster.nodes[1].until_printed("the groups are loaded without these damaged records")
    assert until("the group has an offset", lambda: committed(cluster)) == 20
