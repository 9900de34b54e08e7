"""One node of three is left of a cluster with users, transactions, a mirror and two disks for each node."""

import re
import shutil
from pathlib import Path

from confluent_kafka import Producer
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, Settings, run
from harness.secured import SecuredCluster
from harness.waiting import PATIENCE_SECONDS, until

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
