"""An operator's orders to healing, and the commands for feature levels, disks and set-aside records."""

import json
import secrets
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any

import pytest
from harness import programs
from harness.browser import Browser, expect
from harness.cluster import Cluster
from harness.lab import Lab, Settings, free_port, run
from harness.waiting import until, until_equal


def healing(cluster: Cluster) -> Any:
    return json.loads(cluster.milena("cluster", "heal", "--json"))


def moves(cluster: Cluster) -> Any:
    return json.loads(cluster.milena("topic", "moves", "--json"))


def cluster_with_a_plan(lab: Lab) -> Cluster:
    """Node 3 is lost with two replicas, whose moves would take hours."""
    settings = {
        "milena.healing.absence.ms": 1000,
        "milena.healing.bytes.per.second": 10,
        "milena.healing.disk.percent": 100,
        "replica.fetch.max.bytes": 1000,
    }
    cluster = Cluster(lab, 3, services=("console",), settings=settings)
    cluster.milena("topic", "create", "orders", "--partitions", "2", "--replication-factor", "2")
    cluster.milena("topic", "reassign", "orders", "--to", "1,3", "--wait")
    for partition in "010101":
        cluster.milena("produce", "orders", "--partition", partition, stdin="x" * 100_000 + "\n")

    cluster.nodes[3].kill(signal.SIGTERM)
    until("there is a plan", lambda: [move["problem"] for move in healing(cluster)["moves"]] == ["absent:3"] * 2)
    return cluster


def test_a_plan_is_applied_cancelled_and_applied_again(lab: Lab, browser: Browser) -> None:
    cluster = cluster_with_a_plan(lab)
    until("explain has the advice", lambda: "a person must apply the plan" in cluster.milena("explain", "broker", "3"))
    assert moves(cluster) == []

    page = browser.open(cluster.url("console"))
    page.goto("#/cluster")
    page.get_by_role("link", name="Healing", exact=True).click()

    def change(button: str, preview: str) -> None:
        page.get_by_role("button", name=button).click()
        expect(page.get_by_role("dialog")).to_contain_text(preview)
        page.get_by_role("dialog").get_by_role("button", name="Apply").click()
        expect(page.get_by_role("dialog")).to_have_count(0)

    change("Apply plan", "Repair absent:3 with 2 moves.")
    until("both move", lambda: len(moves(cluster)) == 2)
    change("Pause", "let 2 moves in progress finish")
    assert healing(cluster)["hold"] == "pause"
    change("Cancel moves", "cancel 2 moves")
    until("both are cancelled", lambda: moves(cluster) == [])
    change("Resume", "whose plan has 2 moves")
    assert "a person must apply the plan" in cluster.milena("cluster", "heal")

    cluster.milena("cluster", "heal", "--apply")
    until("both move", lambda: len(moves(cluster)) == 2)
    cluster.milena("cluster", "heal", "--cancel")
    assert moves(cluster) == []

    cluster.milena("cluster", "alter", "--set", "milena.healing.bytes.per.second=10000000")
    cluster.milena("cluster", "heal", "--apply")
    expect(page.get_by_text("Nothing needs to move")).to_be_visible()
    assert len(cluster.records("orders")) == 6
    assert "from broker 3 to broker 2, because" in cluster.milena("explain", "topic", "orders")


def test_a_move_keeps_its_throttle_when_another_is_refused(lab: Lab) -> None:
    cluster = Cluster(lab, 3)
    cluster.milena("topic", "create", "orders", "--partitions", "2", "--replication-factor", "1")
    cluster.milena("topic", "reassign", "orders", "--partition", "0", "--to", "1", "--wait")
    cluster.milena("topic", "reassign", "orders", "--partition", "1", "--to", "2", "--wait")
    cluster.milena("cluster", "alter", "--broker", "1", "--set", "cordoned.log.dirs=*")

    # Only partition 0 may have a replica on the cordoned broker. Its move waits for broker 3.
    cluster.nodes[3].kill(signal.SIGTERM)
    command = cluster.start("reassign", "topic", "reassign", "orders", "--to", "1,3", "--wait", "--throttle", "100000")
    command.until_printed("0 of 1 have arrived")
    command.until("throttles", lambda: "0:3" in cluster.milena("topic", "settings", "orders"))

    cluster.nodes[3].start()
    until_equal("the command fails", command.process.poll, 1)
    assert "cordoned.); 1 have arrived" in command.output()
    assert moves(cluster) == []


def test_replicas_in_sync_do_not_use_up_the_throttle_of_a_move(lab: Lab) -> None:
    cluster = Cluster(lab, nodes=2)
    cluster.milena("cluster", "alter", "--set=follower.replication.throttled.rate=1000")
    throttled = "--set=follower.replication.throttled.replicas=*"
    cluster.milena("topic", "create", "quiet", "--partitions=1", "-r1", throttled)
    cluster.milena("produce", "quiet", stdin="small")

    # Each node follows one partition, and gets more than its throttle allows in ten minutes.
    cluster.milena("topic", "create", "busy", "--partitions=2", throttled)
    for value in ("caught up", secrets.token_urlsafe(700_000)):
        for partition in (0, 1):
            cluster.milena("produce", "busy", f"--partition={partition}", stdin=value)

    cluster.milena("topic", "reassign", "quiet", "--to=1,2", "--wait")


def test_the_cordon_of_a_stopped_broker_is_lifted_as_drain_says(lab: Lab) -> None:
    cluster = Cluster(lab, 3)
    cluster.nodes[3].kill(signal.SIGTERM)
    lift = "cluster alter --broker 3 --unset cordoned.log.dirs"
    assert lift in cluster.milena("cluster", "drain", "3", "--wait")

    cluster.milena(*lift.split())
    cluster.milena("topic", "create", "orders", "--replication-factor", "3")
    with pytest.raises(AssertionError, match="milena: .*99"):
        cluster.milena(*lift.replace("3", "99").split())


def test_a_broker_that_is_gone_but_still_listed_can_be_drained(lab: Lab) -> None:
    timeouts = {"broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 500}

    def unreachable(cluster: Cluster, node: int) -> Settings:
        listeners = f"PLAINTEXT://{cluster.addresses[f'client{node}']}"
        advertised = f"PLAINTEXT://127.0.0.1:{free_port()}"
        return {**timeouts, "process.roles": "broker", "listeners": listeners, "advertised.listeners": advertised}

    cluster = Cluster(lab, 1, settings=timeouts)
    cluster.add_node(2, unreachable)
    cluster.nodes[2].freeze()
    assert "broker 2 holds nothing" in cluster.milena("cluster", "drain", "2", "--wait")


def test_a_feature_level_changes_only_with_execute(cluster: Cluster) -> None:
    def level() -> int:
        features = json.loads(cluster.milena("cluster", "features", "--json"))
        return int(next(feature["level"] for feature in features if feature["feature"] == "share.version"))

    lower = ["cluster", "features", "--set", "share.version=1"]
    with pytest.raises(AssertionError, match="add --downgrade"):
        cluster.milena(*lower, "--execute")
    with pytest.raises(AssertionError, match="INVALID_UPDATE_VERSION"):
        cluster.milena("cluster", "features", "--set", "share.version=99")
    cluster.milena(*lower, "--downgrade")
    assert level() == 2

    cluster.milena(*lower, "--downgrade", "--execute")
    assert level() == 1
    assert cluster.milena("cluster", "features", "--release", "4.4", "--execute") == "share.version: 1 -> 2\n"
    assert level() == 2


def test_a_disk_is_emptied_into_another(lab: Lab) -> None:
    first, second = str(lab.folder / "first"), str(lab.folder / "second")
    cluster = Cluster(lab, settings={"log.dirs": f"{first},{second}"})
    cluster.milena("topic", "create", "orders", "--partitions", "4")
    for partition in "0123":
        cluster.milena("produce", "orders", "--partition", partition, stdin=f"{partition}\n")

    aside = next((lab.folder / "first").glob("orders-?")) / "00000000000000000000.log.aside"
    aside.write_text("the only copy")

    with pytest.raises(AssertionError, match="has no log directory /third"):
        cluster.milena("cluster", "move-to-disk", "/third", "--broker", "1", "--topic", "orders")
    assert "2 of 2 have arrived" in cluster.milena("cluster", "move-to-disk", second, "--broker", "1", "--from", first, "--wait")

    disks = json.loads(cluster.milena("cluster", "disks", "--json"))
    assert {disk["directory"]: len(disk["replicas"]) for disk in disks} == {first: 0, second: 4}
    assert sorted(record["value"] for record in cluster.records("orders")) == list("0123")
    assert [file.read_text() for file in (lab.folder / "first").glob("orders-*-stray/*.aside")] == ["the only copy"]


def test_a_running_move_to_a_disk_is_redirected_and_cancelled(lab: Lab) -> None:
    disks = [lab.folder / name for name in ("first", "second", "third")]
    cluster = Cluster(lab, settings={"log.dirs": ",".join(map(str, disks))})
    cluster.milena("topic", "create", "orders", "--partitions", "1")
    value = "x" * 100_000
    cluster.milena("produce", "orders", stdin=f"{value}\n")

    def disks_in_use() -> set[Path]:
        return {log.parent for log in lab.folder.glob("*/orders-0*") if not log.name.endswith("-delete")}

    # At this rate, no move ends by itself.
    cluster.milena("cluster", "alter", "--broker", "1", "--set", "replica.alter.log.dirs.io.max.bytes.per.second=1")
    [origin] = disks_in_use()
    disks.remove(origin)
    for target in [*disks, origin]:
        cluster.milena("cluster", "move-to-disk", str(target), "--broker", "1", "--topic", "orders")
        until_equal("the disks with the log or a copy", disks_in_use, {origin, target})
    assert [record["value"] for record in cluster.records("orders")] == [value]


def test_records_that_are_set_aside_are_read_around_damage(cluster: Cluster) -> None:
    cluster.milena("topic", "create", "orders", "--partitions", "2")
    for value in ("first", "second", "third"):
        cluster.milena("produce", "orders", "--partition", "1", stdin=f"{value}\n")
    records = [{**record, "topic": "unknown"} for record in cluster.records("orders")]

    # A node sets a log aside if its metadata has no such partition.
    node = cluster.nodes[1]
    data = cluster.lab.folder / "node1"
    node.kill(signal.SIGTERM)
    shutil.copytree(data / "orders-1", data / "unknown-1")
    (data / "unknown-1" / "partition.metadata").write_text("version: 0\ntopic_id: dW5rbm93bi10b3BpYy1pZA")
    node.start()
    until("it is set aside", lambda: list(data.glob("*-stray")))

    aside = [programs.milena(), "cluster", "aside"]
    [listed] = json.loads(run([*aside, "list", data, "--json"]))
    assert [json.loads(line) for line in run([*aside, "read", listed["path"]]).splitlines()] == records

    [segment] = data.glob("*-stray/*.log")
    segment.write_bytes(segment.read_bytes().replace(b"second", b"rotten") + bytes(1000))
    read = subprocess.run([*aside, "read", segment], capture_output=True, text=True, check=False)
    assert [json.loads(line)["value"] for line in read.stdout.splitlines()] == ["first", "third"]
    assert (read.returncode, read.stderr.count("are damaged")) == (1, 1)
