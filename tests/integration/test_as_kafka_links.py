"""A leader that its followers cannot reach, while its producers and the controller still can."""

import select
import shutil
import signal
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress

import pytest
from harness import programs
from harness.lab import Lab, Settings, free_port, run
from harness.waiting import until, until_equal
from proofs.sick_node.faults import Disk

from .test_as_kafka_logs import Node, batch
from .test_as_kafka_replication import Brokers

POLL_SECONDS = 0.05


@contextmanager
def relay(port: int, target: int) -> Iterator[None]:
    """Passes connections at `port` on to `target`. Afterwards they are closed, and new ones are refused."""
    has_ended = threading.Event()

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
                threading.Thread(target=pass_on, args=[listener.accept()[0]], daemon=True).start()

    with socket.create_server(("127.0.0.1", port)) as listener:
        accepting = threading.Thread(target=accept)
        accepting.start()
        try:
            yield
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
                cluster.until_in_sync(2, 3)
                return

            # This outlasts the patience with a leader whose followers are still in its ISR.
            until("it is sidelined", lambda: "this broker is sidelined" in cluster.log(1))
            time.sleep(13)
            assert cluster.partition()["LeaderId"] == 1

        with relay(port, cluster.ports[1]):
            cluster.until_in_sync(1, 2, 3)
            until("it is committed", lambda: "alone" in cluster.milena("consume", "t", "--from", "beginning", "--exit", "--json"))


@pytest.mark.parametrize("remedy", ["none", "restart", "move"])
def test_a_long_network_fault_sets_aside_what_only_the_leader_has(remedy: str) -> None:
    port = free_port()
    behind_relay = {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}"}
    with Brokers(programs.milena(), nodes=3, settings=lambda node: behind_relay if node == 1 else {}) as cluster:
        with relay(port, cluster.ports[1]):
            cluster.until_listed(1, 2, 3)
            cluster.create([1, 2, 3], min_isr=1)
            cluster.write(range(1))

        leader = Node(cluster)
        with closing(leader.link):
            time.sleep(2 * POLL_SECONDS)
            assert not leader.produce("t", batch("alone"), acks=1)
            until("it is sidelined", lambda: "this broker is sidelined" in cluster.log(1))

            if remedy == "restart":
                until("it is prepared", (cluster.volume(1) / ".milena-sidelined-epochs").exists)
                cluster.processes[1].kill(signal.SIGKILL)
                cluster.start(1)
            elif remedy == "move":
                assert not cluster.reassign([2, 3])
            until("the log says so", lambda: "acknowledged records were set aside" in cluster.log(1))

        [directory] = cluster.volume(1).glob("t-0.*-stray")
        assert any(b"alone" in file.read_bytes() for file in directory.iterdir())

        with relay(port, cluster.ports[1]):
            until("doctor counts it", lambda: "has set aside 1 acknowledged record" in cluster.milena("doctor"))
            shutil.rmtree(directory)
            until("doctor forgets it", lambda: "acknowledged record" not in cluster.milena("doctor"))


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


def test_a_move_keeps_the_whole_log_if_a_full_disk_cannot_set_records_aside(lab: Lab) -> None:
    port = free_port()
    disk = Disk(lab, "disk")
    first = {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{port}", "log.dirs": disk.path / "data", "metadata.log.dir": lab.folder / "metadata"}
    with Brokers(programs.milena(), nodes=3, settings=lambda node: first if node == 1 else {}) as cluster:
        with relay(port, cluster.ports[1]):
            cluster.until_listed(1, 2, 3)
            cluster.create([1, 2, 3], min_isr=1)
            cluster.write(range(1))

        leader = Node(cluster)
        with closing(leader.link):
            time.sleep(2 * POLL_SECONDS)
            # Together, they are larger than the space that a node holds in reserve.
            for _ in range(3):
                assert not leader.produce("t", batch("alone", size=900_000), acks=1)
            until("it is prepared", (disk.path / "data/.milena-sidelined-epochs").exists)

        with disk.full():
            assert not cluster.reassign([2, 3])
            until("the replica is gone", lambda: not (disk.path / "data/t-0").exists())

        [directory] = disk.path.glob("data/t-0.*-stray")
        assert run([programs.milena(), "cluster", "aside", "read", directory]).count("alone") == 3


def test_a_follower_that_reaches_nobody_does_not_cost_its_leader_the_partition() -> None:
    ports = {2: free_port(), 3: free_port()}

    def settings(node: int) -> Settings:
        return {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{ports[node]}"} if node in ports else {}

    with Brokers(programs.milena(), nodes=3, settings=settings) as cluster:
        with relay(ports[2], cluster.ports[2]), relay(ports[3], cluster.ports[3]):
            cluster.until_listed(1, 2, 3)
            cluster.create([2, 1], min_isr=1)
            cluster.write(range(1))

        until("one is sidelined", lambda: "this broker is sidelined" in cluster.log(1) + cluster.log(2))
        assert "this broker is sidelined" not in cluster.log(2)
