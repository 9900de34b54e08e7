"""What a node takes of its disk, and what users can take from each other."""

import itertools
import re
import shutil
import signal
import subprocess
import zlib
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from harness import programs
from harness.lab import Process, run
from harness.link import Link, errors, request
from harness.servers import FEW_PARTITIONS, Servers
from harness.waiting import until, until_equal

from .test_as_kafka_logs import (
    BROKER,
    EARLIEST,
    LATEST,
    NOT_ENOUGH_REPLICAS,
    QUICK,
    TOPIC,
    Node,
    batch,
)

MIB = 1 << 20
GROUP_MAX_SIZE_REACHED = 81
SHARE_SESSION_LIMIT_REACHED = 133
GROUP_BUDGET = "milena.group.coordinator.max.bytes"


def test_the_reserve_does_not_compress_even_after_an_upgrade() -> None:
    servers = Servers(programs.milena())
    reserve = Path(servers.directory, "1", ".milena-reserve")
    reserve.write_bytes(bytes(MIB))

    with servers:
        assert len(zlib.compress(reserve.read_bytes())) >= MIB


@pytest.mark.parametrize("options", ["-t ramfs", "-t tmpfs -o size=8E"])
def test_a_disk_without_a_real_size_is_not_full(options: str) -> None:
    servers = Servers(programs.milena())
    with servers.lab:
        disk = Path(servers.directory, "disk")
        disk.mkdir()
        mounted = ["unshare", "--map-root-user", "--mount", "sh", "-c", f'mount {options} none "$0" && exec "$@"', str(disk)]
        if not shutil.which("unshare") or subprocess.run([*mounted, "true"], check=False).returncode:
            pytest.skip("this user cannot create a mount namespace")

        serve = [servers.binary, "serve", f"--data={disk}", f"--listen={servers.bootstrap()}", "--set=http.listeners="]
        servers.processes[1] = Process(servers.lab, "1", [*mounted, *serve])
        servers.wait(1)

        run([servers.binary, "produce", "t", "-b", servers.bootstrap()], "1\n")
        checkup = run([servers.binary, "doctor", "--json", "-b", servers.bootstrap()], check=False)
        assert '"findings"' in checkup
        assert not re.search("disk-(nearly-)?full", checkup)


def test_deleting_all_records_frees_their_space_and_keeps_their_producer() -> None:
    with Servers(programs.milena(), settings=dict(line.split("=") for line in QUICK)) as servers:
        node = Node(servers)
        node.create("t", {"file.delete.delay.ms": 0})
        records = batch("k", producer=1)
        assert not node.produce("t", records)

        everything = {"Name": "t", "Partitions": [{"Offset": 1}]}
        assert not errors(node.ask("DeleteRecords", 1, Topics=[everything], TimeoutMs=30_000))
        until_equal("the segment is gone", lambda: list(node.data.glob(f"t-0/{0:020}.log*")), [])

        node.stop()
        node.start("t")
        assert not node.produce("t", records)
        assert (node.offset("t", EARLIEST), node.offset("t", LATEST)) == (1, 1), "the retry is recognised"
        node.link.close()


@pytest.mark.skipif(not Path("/proc/self/io").exists(), reason="this system does not count a process's reads")
@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_a_start_skips_the_metadata_that_a_snapshot_covers(how: signal.Signals) -> None:
    with Servers(programs.milena(), settings={"metadata.log.max.record.bytes.between.snapshots": 100_000}) as servers:
        node = Node(servers)
        node.create("t")
        for turn in range(100):
            node.alter(TOPIC, "t", {"leader.replication.throttled.replicas": f"{turn}:1{' ' * 30_000},0:1"})
        node.create("last")
        node.link.close()
        servers.processes[1].kill(how)

        node.start("last")
        counts = dict(line.split(": ") for line in Path(f"/proc/{servers.pid(1)}/io").read_text().splitlines())
        size = sum(segment.stat().st_size for segment in node.data.glob("__cluster_metadata-0/*.log"))
        assert int(counts["rchar"]) < size
        node.link.close()


class SharedNode(Node):
    """A node with small limits, the topic `t`, and the users `hoarder` and `shop`."""

    def __init__(self, servers: Servers, links: ExitStack) -> None:
        super().__init__(servers)
        self.links = links
        links.callback(self.link.close)
        self.create("t")

    def log_in(self, user: str) -> None:
        """Later requests use a new connection. The earlier ones stay open."""
        self.link = self.links.enter_context(closing(Link(self.running.listener_ports[1]["USERS"])))
        assert not errors(self.ask("SaslHandshake", 1, Mechanism="PLAIN"))
        assert not errors(self.ask("SaslAuthenticate", 1, AuthBytes=f"\0{user}\0secret".encode()))

    def commit(self, group: str) -> set[int]:
        return errors(self.ask("OffsetCommit", 8, GroupId=group, Topics=[{"Name": "t", "Partitions": [{}]}]))

    def open_share_session(self, member: int) -> set[int]:
        return errors(self.link.exchange(request("ShareFetch", GroupId="g", MemberId=str(member))))


@pytest.fixture
def shared() -> Iterator[SharedNode]:
    settings = {
        **FEW_PARTITIONS,
        "offsets.topic.num.partitions": 1,
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.users.plain.sasl.jaas.config": "PlainLoginModule required user_hoarder=secret user_shop=secret;",
        "queued.max.request.bytes": 2 * MIB,
        "socket.request.max.bytes": 2 * MIB,
        GROUP_BUDGET: 10_000,
        "milena.producer.state.max.entries": 100,
        "group.share.max.share.sessions": 10,
        "group.share.max.size": 10,
    }
    listeners = {"PLAINTEXT": "PLAINTEXT", "USERS": "SASL_PLAINTEXT"}
    with Servers(programs.milena(), listeners=listeners, settings=settings) as servers, ExitStack() as links:
        yield SharedNode(servers, links)


def test_the_groups_of_one_user_leave_room_for_another_and_the_budget_can_grow(shared: SharedNode) -> None:
    shared.log_in("hoarder")
    until("a coordinator serves", lambda: not errors(shared.ask("FindCoordinator", 2, Key="0")) and not shared.commit("0"))
    assert [shared.commit(str(group)) for group in range(20)] == [set()] * 19 + [{GROUP_MAX_SIZE_REACHED}]

    shared.log_in("shop")
    assert not shared.commit("orders")
    doctor = [programs.milena(), "doctor", "-b", shared.running.bootstrap()]
    until("doctor names the setting", lambda: GROUP_BUDGET in run(doctor, check=False))

    shared.log_in("hoarder")
    assert shared.commit("19") == {GROUP_MAX_SIZE_REACHED}
    shared.alter(BROKER, "", {GROUP_BUDGET: 20_000})
    until_equal("the budget has grown", lambda: shared.commit("19"), set())


def test_the_share_sessions_of_one_user_leave_room_for_another(shared: SharedNode) -> None:
    shared.log_in("hoarder")
    assert [shared.open_share_session(member) for member in range(11)] == [set()] * 10 + [{SHARE_SESSION_LIMIT_REACHED}]

    shared.log_in("shop")
    assert [shared.open_share_session(member) for member in (11, 12)] == [set(), {SHARE_SESSION_LIMIT_REACHED}]

    shared.alter(BROKER, "", {"milena.extra.share.sessions": 2})
    until_equal("the limit has grown", lambda: shared.open_share_session(12), set())


def test_the_producers_of_one_user_do_not_slow_another(shared: SharedNode) -> None:
    ids = itertools.count()
    shared.log_in("hoarder")
    assert any(shared.produce("t", batch("k", producer=next(ids))) == {NOT_ENOUGH_REPLICAS} for _ in range(1000))

    shared.log_in("shop")
    assert not any(shared.produce("t", batch("k", producer=next(ids))) for _ in range(40))


def test_the_stalled_uploads_of_one_user_do_not_hold_up_another(shared: SharedNode) -> None:
    """A node gives up one of these every 30 seconds."""
    for _ in range(30):
        shared.log_in("hoarder")
        shared.link.socket.sendall((2 * MIB).to_bytes(4, "big") + bytes(100))

    shared.log_in("shop")
    assert not shared.produce("t", batch("k", size=600_000))

    shared.alter(BROKER, "", {"milena.extra.request.bytes": 60 * MIB})
    shared.log_in("hoarder")
    assert not shared.produce("t", batch("k", size=10_000))
