"""Three nodes of the last release are upgraded one by one, and no record is lost or doubled."""

import filecmp
import signal
from pathlib import Path

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Command, Lab
from harness.waiting import PATIENCE_SECONDS, until

from .load import PARTITIONS, Copier, Writer

pytestmark = pytest.mark.section("rolling-upgrade")

SETTINGS = {"min.insync.replicas": 2, "share.coordinator.state.topic.num.partitions": 3}
SOURCE_CLUSTER_ID = "AQIDBAUGBwgJCgsMDQ4PEA"
RECORDS_PER_STAGE = 60


class OldCluster(Cluster):
    """The last release formats and starts the nodes."""

    def upgrade(self, node: int) -> None:
        """`milena cluster roll` says when the node may stop, and gives it back its partitions."""
        roll = self.start(f"roll{node}", "cluster", "roll", "--nodes", str(node), "--restart-command", f"touch {self._cue(node)}")
        roll.until("asks for the restart", self._cue(node).exists)

        server = self.nodes[node]
        server.kill(signal.SIGTERM)
        assert server.process.returncode == 0
        server.command = [programs.milena(), *server.command[1:]]
        server.start()

        assert roll.process.wait(PATIENCE_SECONDS) == 0, roll.output()

    def _cue(self, node: int) -> Path:
        return self.lab.folder / f"restart{node}"

    def _serve_command(self, file: Path) -> Command:
        return [programs.last_release(), *super()._serve_command(file)[1:]]

    def _format_command(self, file: Path) -> Command:
        return [programs.last_release(), *super()._format_command(file)[1:]]


def test_a_rolling_upgrade_loses_and_doubles_nothing() -> None:
    assert not filecmp.cmp(programs.last_release(), programs.milena()), "both binaries are the same"

    with Lab() as source_lab, Lab() as lab:
        source = OldCluster(source_lab, cluster_id=SOURCE_CLUSTER_ID)
        source.milena("topic", "create", "events", "--partitions", str(PARTITIONS))

        cluster = OldCluster(lab, nodes=3, settings=SETTINGS)
        cluster.milena("mirror", "create", "site", "--from", source.bootstrap, "--topics", "events")
        for topic in ("orders", "copies"):
            cluster.milena("topic", "create", topic, "--partitions", str(PARTITIONS))
        for group in ("steady", "shifts"):
            cluster.milena("group", "alter", group, "--set", "share.auto.offset.reset=earliest")

        events = Writer(source, "events")
        orders = Writer(cluster, "orders")
        copier = Copier(cluster, "orders", "copies")

        # A queue may repeat a job that a worker holds while its broker stops. So the steady worker must only miss
        # nothing. The shifts work between the restarts, and must get each job once.
        steady = cluster.start("steady", "consume", "orders", "--group", "steady", "--share")
        shift_jobs: list[int] = []

        def catch_up() -> None:
            """Each reader gets all that is acknowledged by now."""
            ordered = set(orders.done)
            mirrored = set(events.done)
            copier.until_done(len(ordered))
            until("the mirror follows", lambda: mirrored <= set(stored(cluster, "events")))
            steady.until("gets each job", lambda: ordered <= set(numbers_in(steady.output())))

            count = str(len(ordered) - len(shift_jobs))
            shift_jobs.extend(numbers_in(cluster.milena("consume", "orders", "--group", "shifts", "--share", "--count", count)))

        orders.until_done(RECORDS_PER_STAGE)
        for node in cluster.ids:
            catch_up()
            cluster.upgrade(node)
            for writer in (orders, events):
                writer.until_done(len(writer.done) + RECORDS_PER_STAGE)

        orders.stop()
        events.stop()
        catch_up()
        copier.stop()

        assert stored(cluster, "orders") == orders.done
        assert stored(cluster, "copies") == orders.done
        assert copier.committed_offsets() == [len(orders.done) // PARTITIONS] * PARTITIONS
        assert sorted(shift_jobs) == orders.done
        assert stored(cluster, "events") == events.done
        cluster.milena("mirror", "verify", "site")


def stored(cluster: Cluster, topic: str) -> list[int]:
    return sorted(int(record["value"]) for record in cluster.records(topic))


def numbers_in(output: str) -> list[int]:
    return [int(line) for line in output.splitlines() if line.isdigit()]
