"""A leader that its followers cannot reach, while its producers and the controller still can."""

import select
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from harness.lab import free_port
from harness.waiting import until_equal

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
