"""Ages a cluster through real releases of Kafka: age.py FOLDER

A broker runs Kafka 2.8 on ZooKeeper, first with the formats of 0.10. Kafka 3.9 migrates it to KRaft, and Kafka 4.3
takes over. FOLDER gets an archive of the directories of broker and controller, and what clients read from Kafka 4.3.
tests/data/stored/kafka-aged is such a folder.
"""

import sys
from pathlib import Path

from proofs.aged.aged_cluster import (
    ANY_BROKER,
    BRIDGE,
    KRAFT_BROKER,
    KRAFT_CONTROLLER,
    NEWEST,
    OLDEST,
    QUORUM,
    TOPICS,
    ZOOKEEPER_PORT,
    AgedLab,
    java,
)

ZOOKEEPER = {"zookeeper.connect": f"127.0.0.1:{ZOOKEEPER_PORT}", "zookeeper.connection.timeout.ms": "120000"}
ZOOKEEPER_BROKER = ANY_BROKER | ZOOKEEPER | {"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}
MIGRATION = ZOOKEEPER | {"zookeeper.metadata.migration.enable": "true", "inter.broker.listener.name": "PLAINTEXT"}


def live_on_zookeeper(cluster: AgedLab) -> None:
    zookeeper = {
        "dataDir": "zookeeper",
        "clientPortAddress": "127.0.0.1",
        "clientPort": str(ZOOKEEPER_PORT),
        "admin.enableServer": "false",
    }
    cluster.start("zookeeper", BRIDGE, zookeeper, "org.apache.zookeeper.server.ZooKeeperServerMain")
    cluster.wait_for("zookeeper", "binding to port")

    old_formats = {"inter.broker.protocol.version": "0.10.2", "log.message.format.version": "0.10.2"}
    cleaner = {"log.cleaner.enable": "true", "log.cleaner.backoff.ms": "500"}
    cluster.start("broker", OLDEST, ZOOKEEPER_BROKER | old_formats | cleaner)
    cluster.wait_for("broker", "started (kafka.server.KafkaServer)")
    cluster.clients("0.10")
    cluster.wait_for("broker", "cleaned log compacted-0")
    cluster.stop("broker")

    cluster.start("broker", OLDEST, ZOOKEEPER_BROKER)
    cluster.wait_for("broker", "started (kafka.server.KafkaServer)")
    cluster.clients("2.8")
    cluster.stop("broker")


def migrate(cluster: AgedLab) -> None:
    # The upgrade comes first. It gives the logs of the oldest topics their ids, without which the migration fails.
    cluster.start("broker", BRIDGE, ZOOKEEPER_BROKER)
    cluster.wait_for("broker", "Finished loading offsets")
    cluster.stop("broker")

    controller = KRAFT_CONTROLLER | MIGRATION
    path = cluster.properties("controller", controller)
    storage = [*java(BRIDGE, "format.log"), "kafka.tools.StorageTool"]
    cluster.run(*storage, "format", "--config", path, f"--cluster-id={cluster.cluster_id()}")

    cluster.start("controller", BRIDGE, controller)
    cluster.start("broker", BRIDGE, ZOOKEEPER_BROKER | QUORUM | MIGRATION | {"inter.broker.protocol.version": "3.9"})
    cluster.wait_for("controller", "to DUAL_WRITE")
    cluster.clients("migration")
    cluster.stop("broker")

    cluster.start("broker", BRIDGE, KRAFT_BROKER)
    cluster.wait_for("broker", "Kafka Server started")
    cluster.stop("controller", "zookeeper")

    cluster.start("controller", BRIDGE, KRAFT_CONTROLLER)
    cluster.wait_for("controller", "POST_MIGRATION")
    cluster.clients("3.9")
    cluster.stop("broker", "controller")


def upgrade_and_save(cluster: AgedLab, result: Path) -> None:
    cluster.start("controller", NEWEST, KRAFT_CONTROLLER)
    cluster.start("broker", NEWEST, KRAFT_BROKER)
    cluster.wait_for("broker", "Kafka Server started")
    cluster.clients("4.3")

    (result / "dump").mkdir(parents=True, exist_ok=True)
    (result / "state.txt").write_text(cluster.clients("show"))
    for topic in TOPICS:
        (result / f"dump/{topic}.txt").write_text(cluster.records(topic))

    cluster.stop("broker", "controller")
    cluster.run("tar", "--zstd", "-cf", str(result / "cluster.tar.zst"), "broker", "controller")


def age(result: Path) -> None:
    with AgedLab() as cluster:
        live_on_zookeeper(cluster)
        migrate(cluster)
        upgrade_and_save(cluster, result)


if __name__ == "__main__":
    age(Path(sys.argv[1]).resolve())
