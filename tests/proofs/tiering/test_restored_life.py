"""A restored topic in a new cluster of three nodes, on a store that is a directory.

Its source had higher leader epochs, the same producer ids, and a transaction whose marker is not in the store.

It needs kcat and Java.
"""

import json
import subprocess
from pathlib import Path

import pytest
from harness import programs

from proofs.tiering.stores import KAFKA, Settings, TieredLab, check, until

pytestmark = pytest.mark.section("tiering-restore")

TOPIC = "orders"
NODES = (1, 2, 3)
SMALL: Settings = {"internal.segment.bytes": 2048, "local.retention.ms": 500, "retention.ms": -1}


def values(prefix: str) -> list[str]:
    return [f"{prefix}-{number:03}-{'x' * 100}" for number in range(60)]


def write(lab: TieredLab, prefix: str, *options: str) -> None:
    command = ["kcat", "-b", lab.bootstrap, "-P", "-t", TOPIC, "-X", "batch.num.messages=5", *options]
    command += ["-X", "enable.idempotence=true"]
    subprocess.run(command, input="\n".join(values(prefix)), text=True, check=True, capture_output=True, timeout=120)


def read_committed(lab: TieredLab) -> list[str]:
    command = ["kcat", "-b", lab.bootstrap, "-C", "-t", TOPIC, "-e", "-q", "-X", "isolation.level=read_committed"]
    return subprocess.run(command, text=True, check=True, capture_output=True, timeout=120).stdout.split()


def read_with_java(lab: TieredLab, count: int) -> list[str]:
    command = [KAFKA, "tool", "kafka-console-consumer", "--bootstrap-server", lab.bootstrap, "--topic", TOPIC]
    command += ["--partition", "0", "--offset", "earliest", "--isolation-level", "read_committed"]
    command += ["--max-messages", str(count), "--timeout-ms", "60000"]
    return subprocess.run(command, text=True, check=True, capture_output=True, timeout=180).stdout.split()


def until_remote(lab: TieredLab) -> None:
    def is_remote() -> bool:
        tiers = [partition.get("tiers", {}) for partition in lab.partitions(TOPIC)]
        return any(tier and tier["local_start"] == tier["end"] for tier in tiers)

    until("all records leave the leader's disk", is_remote)


def fill_source(lab: TieredLab, store: Path) -> None:
    lab.one_node({"milena.remote.storage.url": f"file://{store}"})
    lab.create_tiered(TOPIC, 1, 1, SMALL)
    write(lab, "old")
    for _ in range(3):
        lab.restart(1)
    write(lab, "open", "-X", "transactional.id=open")
    until_remote(lab)
    lab.kill(1)

    # The newest segments have the marker, and the last records of the transaction.
    for manifest in sorted(store.glob("*/0/*.rsm-manifest"))[-2:]:
        manifest.unlink()


def move_to_other_directory(lab: TieredLab, node: int) -> None:
    directories = [lab.folder / f"{name}{node}" for name in ("data", "more")]
    target = next(directory for directory in directories if not (directory / f"{TOPIC}-0").exists())
    replicas = lab.partitions(TOPIC)[0]["replicas"]
    places = [str(target) if replica == node else "any" for replica in replicas]

    plan = lab.folder / "move.json"
    partition = {"topic": TOPIC, "partition": 0, "replicas": replicas, "log_dirs": places}
    plan.write_text(json.dumps({"version": 1, "partitions": [partition]}))
    command = [KAFKA, "tool", "kafka-reassign-partitions", "--bootstrap-server", lab.bootstrap, "--execute"]
    subprocess.run([*command, "--reassignment-json-file", str(plan)], check=True, capture_output=True, timeout=180)
    until("the replica has moved", (target / f"{TOPIC}-0").exists)


class TwoDirectories(TieredLab):
    def format(self, node: int, settings: Settings, *options: str) -> None:
        directories = f"{self.folder}/data{node},{self.folder}/more{node}"
        super().format(node, settings | {"log.dirs": directories}, *options)


def live_on(lab: TieredLab, store: Path) -> None:
    url = f"file://{store}"
    lab.cluster(dict.fromkeys(NODES, "broker,controller"), {"milena.remote.storage.url": url})
    settings = [f"--set={key}={value}" for key, value in SMALL.items()]
    print(lab.milena("topic", "restore", TOPIC, "--from", url, "-r", "3", *settings), end="")

    write(lab, "new")
    expected = values("old") + values("new")
    check(read_committed(lab) == expected, "the open transaction is aborted, and a new producer loses nothing")

    leader = lab.partitions(TOPIC)[0]["leader"]
    lab.kill(leader)
    lab.bootstrap = ",".join(lab.address(f"client{node}") for node in NODES if node != leader)
    write(lab, "later")
    expected += values("later")
    check(read_with_java(lab, len(expected)) == expected, "Java reads the same from the next leader")

    lab.start(leader)
    lab.until_serving(leader)
    until_remote(lab)
    leader = lab.partitions(TOPIC)[0]["leader"]
    move_to_other_directory(lab, leader)
    check(read_committed(lab) == expected, "the leader keeps its remote part when it moves to another directory")


def test_a_restored_topic_lives_on() -> None:
    with TieredLab(programs.milena()) as source:
        store = source.folder / "store"
        fill_source(source, store)

        with TwoDirectories(programs.milena()) as lab:
            live_on(lab, store)
