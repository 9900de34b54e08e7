"""A leader that its followers cannot reach, while its producers and the controller still can."""

import select
import signal
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress

import pytest
from harness import programs
from harness.lab import Settings, free_port
from harness.link import Link, errors, request
from harness.waiting import until, until_equal

from .test_as_kafka_logs import Node, batch
from .test_as_kafka_replication import Brokers

POLL_SECONDS = 0.05
STAYS = "it keeps leading where no follower gets the records"


@contextmanager
def relay(port: int, target: int) -> Iterator[threading.Event]:
    """Passes connections at `port` on to `target`. Afterwards they are closed, and new ones are refused.

    Once the event is set, only the open connections work.
    """
    has_ended = threading.Event()
    closes_new = threading.Event()

    def pass_on(client: socket.socket) -> None:
        with suppress(OSError), client, socket.create_connection(("127.0.0.1", target)) as server:
            while not has_ended.is_set():
                for source in select.select([client, server], [], [], POLL_SECONDS)[0]:
                    data = source.recv(1 << 16)
                    if not data or has_ended.is_set():
                        return
                    (server if source is client else client).sendall(data)

    def accept() -> None:
        while not has_ended.is_set():
            if select.select([listener], [], [], POLL_SECONDS)[0]:
                client = listener.accept()[0]
                if closes_new.is_set():
                    client.close()
                else:
                    threading.Thread(target=pass_on, args=[client], daemon=True).start()

    with socket.create_server(("127.0.0.1", port)) as listener:
        accepting = threading.Thread(target=accept)
        accepting.start()
        try:
            yield closes_new
        finally:
            has_ended.set()
            accepting.join()


def test_a_short_network_fault_costs_no_record_that_only_the_leader_has(server: str) -> None:
    port = free_port()
    behind_relay = {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"}
    with Brokers(server, nodes=3, settings=lambda node: behind_relay if node == 1 else {}) as cluster:
        leader = Node(cluster)
        with relay(port, cluster.ports[1]):
            cluster.until_listed(1, 2, 3)
            cluster.create([1, 2, 3], min_isr=1)
            cluster.write(range(1))
            assert not leader.produce("t", batch("before"), acks=1)

        assert not leader.produce("t", batch("alone"), acks=1)
        time.sleep(7)

        with relay(port, cluster.ports[1]):
            until_equal("the committed records", lambda: leader.offsets("t"), [0, 1, 2])
        leader.link.close()


@pytest.mark.parametrize("acks", [-1, 1])
def test_a_leader_that_is_alone_in_its_isr_is_replaced_only_if_no_record_is_lost(acks: int) -> None:
    port = free_port()
    short_lag = {"replica.lag.time.max.ms": 2000}
    first = {**short_lag, "advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"}
    with Brokers(programs.milena(), nodes=3, settings=lambda node: first if node == 1 else short_lag) as cluster:
        leader = Node(cluster)
        with relay(port, cluster.ports[1]):
            cluster.until_listed(1, 2, 3)
            cluster.create([1, 2, 3], min_isr=2)
            cluster.write(range(1))
            cluster.until_in_sync(1, 2, 3)

        with closing(leader.link):
            time.sleep(2 * POLL_SECONDS)
            refusals = leader.produce("t", batch("alone"), acks=acks, timeout=100)
            assert bool(refusals) == (acks == -1)
            if refusals:
                until("another one leads", lambda: cluster.partition()["LeaderId"] in (2, 3))
                return

            until("it says why it stays", lambda: STAYS in cluster.log(1))
            assert cluster.partition()["LeaderId"] == 1

        with relay(port, cluster.ports[1]):
            cluster.until_in_sync(1, 2, 3)
            until("it is committed", lambda: "alone" in cluster.milena("consume", "t", "--from", "beginning", "--exit", "--json"))


def test_a_long_network_fault_costs_no_record_that_only_the_leader_has() -> None:
    port = free_port()
    # Clients have a listener of their own, so that `doctor` reaches the leader.
    peers = {node: free_port() for node in (1, 2, 3)}

    class TwoListeners(Brokers):
        def basics(self, node: int) -> dict[str, object]:
            basics = super().basics(node)
            return {
                **basics,
                "listeners": f"{basics['listeners']},BROKERS://127.0.0.1:{peers[node]}",
                "advertised.listeners": f"PLAINTEXT://127.0.0.1:{self.ports[node]},BROKERS://127.0.0.1:{port if node == 1 else peers[node]}",
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
                "inter.broker.listener.name": "BROKERS",
            }

    with TwoListeners(programs.milena(), nodes=3) as cluster, closing((leader := Node(cluster)).link):
        with relay(port, peers[1]):
            cluster.until_listed(1, 2, 3)
            cluster.create([1, 2, 3], min_isr=1)
            cluster.write(range(1))

        assert not leader.produce("t", batch("alone"), acks=1)
        until("doctor says why it stays", lambda: STAYS in " ".join(cluster.milena("doctor").split()))
        assert not leader.produce("t", batch("alone"), acks=1)

        with relay(port, peers[1]):
            until_equal("the committed records", lambda: cluster.milena("consume", "t", "--from", "beginning", "--exit", "--json").count("alone"), 2)


def test_a_leader_keeps_the_lone_records_of_its_predecessor() -> None:
    port = free_port()
    behind_relay = {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"}
    with Brokers(programs.milena(), nodes=3, settings=lambda node: behind_relay if node == 2 else {}) as cluster:
        with relay(port, cluster.ports[2]), closing((first := Node(cluster)).link):
            cluster.until_listed(1, 2, 3)
            cluster.create([1, 2, 3], min_isr=1)
            cluster.write(range(1))
            assert not cluster.reassign([2, 3, 1])

            # Broker 3 gets only what its open fetches have asked for.
            cluster.processes[3].freeze()
            for _ in range(5):
                assert not first.produce("t", batch("alone"), acks=1)
                time.sleep(4 * POLL_SECONDS)

            # A follower answers the replica id -2 with the end of its log.
            latest = [{"Name": "t", "Partitions": [{"Timestamp": -1}]}]
            until_equal("broker 2 has all", lambda: cluster.ask("ListOffsets", 2, ReplicaId=-2, Topics=latest)["Topics"][0]["Partitions"][0]["Offset"], 6)

        assert not errors(cluster.ask("ElectLeaders", TopicPartitions=[{"Topic": "t", "Partitions": [0]}]))
        until_equal("the leader", lambda: cluster.partition()["LeaderId"], 2)
        cluster.processes[3].process.send_signal(signal.SIGCONT)

        until("it stays, or hands over", lambda: STAYS in cluster.log(2) or cluster.partition()["LeaderId"] != 2)
        with relay(port, cluster.ports[2]):
            cluster.until_in_sync(1, 2, 3)
            until_equal("the committed records", lambda: cluster.milena("consume", "t", "--from", "beginning", "--exit", "--json").count("alone"), 5)


def test_a_move_keeps_set_aside_files_that_a_crash_has_left_inside_the_log() -> None:
    with Brokers(programs.milena(), nodes=3) as cluster:
        cluster.until_listed(1, 2, 3)
        cluster.create([1, 2, 3], min_isr=1)
        cluster.write(range(1))

        volume = cluster.volume(1)
        until("the log is there", (volume / "t-0/partition.metadata").exists)
        cluster.processes[1].kill(signal.SIGKILL)
        (volume / ".milena-sidelined-epochs").write_text("0\n1\nt 0 0\n")
        (volume / "t-0/00000000000000000001.log.aside").write_text("alone")
        cluster.start(1)
        cluster.wait(1)
        cluster.until_listed(1, 2, 3)
        cluster.until_in_sync(1, 2, 3)

        assert not cluster.reassign([2, 3])
        until("the replica is gone", lambda: not (volume / "t-0").exists())
        assert [file.read_text() for file in volume.glob("t-0.*-stray/*.aside")] == ["alone"]


def test_one_broken_link_does_not_cost_a_leader_its_partition() -> None:
    port = free_port()
    lag = {"replica.lag.time.max.ms": 7000}
    first = {**lag, "advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"}
    with Brokers(programs.milena(), nodes=3, settings=lambda node: first if node == 1 else lag) as cluster:
        with relay(port, cluster.ports[1]):
            cluster.until_listed(1, 2, 3)
            cluster.create([1, 2], min_isr=1)
            cluster.write(range(1))

        leader = Node(cluster)
        with closing(leader.link):
            assert not leader.produce("t", batch("waits for the follower to leave"))
        assert cluster.partition()["LeaderId"] == 1


def test_brokers_that_cannot_make_new_connections_outlive_a_third_one() -> None:
    ports = {node: free_port() for node in (1, 2, 3)}

    def settings(node: int) -> Settings:
        return {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{ports[node]}"}

    with Brokers(programs.milena(), nodes=3, settings=settings) as cluster, ExitStack() as stack:
        switches = [stack.enter_context(relay(port, cluster.ports[node])) for node, port in ports.items()]
        cluster.until_listed(1, 2, 3)
        cluster.create([1, 2, 3], min_isr=2)

        # Each broker follows both others.
        others = [{"BrokerIds": [2, 1, 3]}, {"BrokerIds": [3, 1, 2]}]
        assert not errors(cluster.ask("CreatePartitions", TimeoutMs=60_000, Topics=[{"Name": "t", "Count": 3, "Assignments": others}]))

        def all_take_records(*leaders: int) -> bool:
            for index, node in enumerate(leaders):
                data = {"Name": "t", "PartitionData": [{"Index": index, "Records": batch("all")}]}
                with closing(Link(cluster.ports[node])) as link:
                    if errors(link.exchange(request("Produce", 7, Acks=-1, TimeoutMs=1000, TopicData=[data]))):
                        return False
            return True

        until("all take records", lambda: all_take_records(1, 2, 3))
        for closes_new in switches:
            closes_new.set()
        cluster.processes[3].freeze()

        cluster.until_listed(1, 2)
        until("all take records again", lambda: all_take_records(1, 2, 1))
        assert "this broker is sidelined" not in cluster.log(1) + cluster.log(2)
        cluster.processes[3].kill(signal.SIGKILL)
