"""One node of three is left of a cluster with users, transactions, a mirror and two disks for each node."""

import re
import shutil
import signal
from pathlib import Path

import pytest
from confluent_kafka import Producer
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, Settings, run
from harness.secured import SecuredCluster
from harness.waiting import PATIENCE_SECONDS, until

pytestmark = pytest.mark.section("recovery-features")

PARTITIONS = 4
LOST = (2, 3)


class TwoDisks(SecuredCluster):
    def _format(self, node: int, settings: Settings) -> Path:
        folder = self.lab.folder / f"node{node}"
        return super()._format(node, {**settings, "log.dirs": f"{folder}/a,{folder}/b"})


def write_in_transaction(cluster: SecuredCluster, value: str) -> Producer:
    producer = Producer({**cluster.login("ann"), "transactional.id": "till", "log_level": 0})
    producer.init_transactions(PATIENCE_SECONDS)
    producer.begin_transaction()
    for partition in range(PARTITIONS):
        producer.produce("orders", value, partition=partition)
    assert producer.flush(PATIENCE_SECONDS) == 0
    return producer


def recover_with_empty_nodes(cluster: Cluster) -> None:
    folder = cluster.lab.folder
    configs = {node: f"--config={folder}/node{node}.properties" for node in cluster.ids}
    for node in LOST:
        shutil.rmtree(folder / f"node{node}")
        run([programs.milena(), "format", configs[node], "--cluster-id", cluster.cluster_id])

    recover = [programs.milena(), "cluster", "recover"]
    for config in configs.values():
        run([*recover, "survey", folder / "surveys", config])
    plan = run([*recover, "plan", folder / "surveys"])
    print(plan)
    [plan_id] = re.findall(r"Plan (\w{8})", plan)
    for config in configs.values():
        run([*recover, "apply", folder / "surveys", "--plan", plan_id, config])


def test_users_transactions_and_mirrors_outlast_a_lost_quorum() -> None:
    with Lab() as lab:
        source = Cluster(lab.enter_context(Lab()), cluster_id="c291cmNlLW9mLW1pcnJvcg")
        source.milena("topic", "create", "copied", "--partitions=1")
        source.milena("produce", "copied", stdin="a\n")

        cluster = TwoDisks(lab, nodes=3)
        cluster.milena("topic", "create", "orders", f"--partitions={PARTITIONS}")
        cluster.milena("acl", "allow", "ann", "--topic=orders", "--transactional-id=till", "-o", "write")
        cluster.milena("mirror", "create", "old", "--topics=copied", "--from", source.bootstrap)
        until("the record is copied", lambda: cluster.records("copied"))
        write_in_transaction(cluster, "before").commit_transaction(PATIENCE_SECONDS)
        write_in_transaction(cluster, "open")

        for node in cluster.nodes.values():
            node.kill()
        recover_with_empty_nodes(cluster)
        for node in cluster.nodes.values():
            node.start()

        write_in_transaction(cluster, "later").commit_transaction(PATIENCE_SECONDS)
        until("the commit shows", lambda: len(cluster.records("orders")) >= 2 * PARTITIONS)
        values = sorted(record["value"] for record in cluster.records("orders"))
        assert values == ["before"] * PARTITIONS + ["later"] * PARTITIONS

        source.milena("produce", "copied", stdin="b\n")
        until("the mirror goes on", lambda: len(cluster.records("copied")) == 2)
        cluster.milena("mirror", "verify", "old")


def recover_alone(cluster: Cluster, node: int) -> None:
    config = cluster.lab.folder / f"node{node}.properties"
    controllers = ",".join(cluster.addresses[f"controller{other}"] for other in cluster.ids)
    config.write_text(re.sub("controller.quorum.voters=.*", f"controller.quorum.bootstrap.servers={controllers}", config.read_text()))

    recover = [programs.milena(), "cluster", "recover"]
    surveys = cluster.lab.folder / f"surveys{node}"
    lost = "--lost=" + ",".join(str(other) for other in cluster.ids if other != node)
    run([*recover, "survey", surveys, "--config", config])
    [plan_id] = re.findall(r"Plan (\w{8})", run([*recover, "plan", surveys, lost]))
    run([*recover, "apply", surveys, lost, "--plan", plan_id, "--config", config])


def test_a_recovered_cluster_fences_the_old_quorum_and_another_half() -> None:
    with Lab() as lab:
        cluster = Cluster(lab, nodes=3, settings={"min.insync.replicas": 1})

        def start(*nodes: int) -> None:
            for node in nodes:
                cluster.nodes[node].start()
            for node in nodes:
                cluster.nodes[node].until_printed(cluster.READY)

        def save_and_kill(node: int) -> None:
            try:
                run([programs.milena(), "backup", "run", "--once", "--to", lab.folder / "backup", "-b", cluster.addresses[f"client{node}"]])
            finally:
                for process in cluster.nodes.values():
                    process.kill()

        cluster.milena("produce", "orders", stdin="a\n")
        save_and_kill(1)
        recover_alone(cluster, 1)
        start(1)
        save_and_kill(1)

        start(2, 3)
        with pytest.raises(AssertionError, match="has replaced this one"):
            save_and_kill(2)
        recover_alone(cluster, 2)
        start(2)
        with pytest.raises(AssertionError, match="recovered apart"):
            save_and_kill(2)

        # Both halves lead before they can reach each other.
        halves = [cluster.nodes[1], cluster.nodes[2]]
        start(1)
        halves[0].process.send_signal(signal.SIGSTOP)
        start(2)
        halves[0].process.send_signal(signal.SIGCONT)
        until("the half with the lower offsets stops", lambda: halves[0].process.poll())
        assert "recovered apart" in halves[0].output()
        assert halves[1].process.poll() is None
