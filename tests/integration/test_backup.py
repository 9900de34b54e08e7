"""Backups in a directory: the commands, the service of a node, and what operators see of them."""

import json

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, free_port, run
from harness.waiting import until
from harness.web import send

ACLS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
FEW_PARTITIONS = {"share.coordinator.state.topic.num.partitions": 1}
AGE = "milena_backup_checkpoint_age_seconds"


def fill(cluster: Cluster) -> None:
    cluster.milena("topic", "create", "orders", "--partitions=1", "--set=retention.ms=-1", "--set=milena.deletion.protection=true")
    cluster.milena("produce", "orders", stdin="a\nb\nc\n")
    cluster.milena("consume", "orders", "--group=readers", "--from=beginning", "--count=1")
    cluster.milena("group", "alter", "workers", "--set=share.auto.offset.reset=earliest")
    cluster.milena("consume", "orders", "--group=workers", "--share", "--count=2")
    cluster.milena("acl", "deny", "ann", "--topic=orders", "-o", "read")
    cluster.milena("quota", "set", "producer_byte_rate=1000000", "--user=ann")


def assert_filled(cluster: Cluster) -> None:
    assert [(record["offset"], record["value"]) for record in cluster.records("orders")] == [(0, "a"), (1, "b"), (2, "c")]
    assert cluster.milena("consume", "orders", "--group=readers", "--count=1") == "b\n"
    assert cluster.milena("consume", "orders", "--group=workers", "--share", "--count=1") == "c\n"
    assert "User:ann" in cluster.milena("acl", "list")
    assert "milena.deletion.protection" in cluster.milena("topic", "settings", "orders")
    until("the quota is known", lambda: "1000000" in cluster.milena("quota", "list"))


def test_a_cluster_comes_back_whole_and_a_topic_beside_itself(lab: Lab) -> None:
    store = str(lab.folder / "backup")
    old = Cluster(lab.enter_context(Lab()), settings=ACLS | FEW_PARTITIONS | {"message.max.bytes": 7654321})
    fill(old)
    assert "not saved: SCRAM users" in old.milena("backup", "run", "--once", "--to", store)
    old.milena("produce", "orders", stdin="bad\n")
    old.milena("backup", "run", "--once", "--to", store)
    first, _ = json.loads(run([programs.milena(), "backup", "list", "--json", "--from", store]))["checkpoints_ms"]
    restore = ["backup", "restore", "--from", store, f"--at=@{first}"]

    new = Cluster(lab, settings=ACLS | FEW_PARTITIONS)
    assert "would restore" in new.milena(*restore, "--dry-run")
    with pytest.raises(AssertionError, match="cannot be created"):
        new.milena(*restore, "--set=no.such.key=1")
    assert "orders" not in new.milena("topic", "list") + new.milena("acl", "list")
    new.milena(*restore)
    assert_filled(new)
    assert "7654321" in new.milena("topic", "settings", "orders")

    with pytest.raises(AssertionError, match="overwrites nothing"):
        old.milena(*restore)
    with pytest.raises(AssertionError, match="a denial for orders"):
        old.milena(*restore, "--topics=orders", "--as=before")
    old.milena(*restore, "--topics=orders", "--as=before", "--without-acls")
    assert [record["value"] for record in old.records("before")] == ["a", "b", "c"]

    pack = next((lab.folder / "backup").glob("series/*/packs/*/*"))
    pack.write_bytes(b"")
    with pytest.raises(AssertionError, match=f"{pack.relative_to(store)} is cut or changed"):
        run([programs.milena(), "backup", "verify", "--from", store])


def test_a_backup_of_format_1_is_restored(lab: Lab) -> None:
    run(["tar", "-xzf", programs.ROOT / "tests/data/stored/backup-1/backup.tar.gz", "-C", lab.folder])
    cluster = Cluster(lab, settings=ACLS | FEW_PARTITIONS)
    cluster.milena("backup", "restore", "--from", str(lab.folder / "backup"))
    assert_filled(cluster)


def test_a_node_reports_its_backup_until_it_works(lab: Lab) -> None:
    store = lab.folder / "backup"
    store.write_text("not a directory")
    config = lab.properties("backup", {"url": store, "interval": "500ms"})
    cluster = Cluster(lab, services=("metrics",), settings=ACLS | {"milena.backup.config": config, "milena.http.authentication": "none"})

    def findings() -> str:
        return run([programs.milena(), "doctor", "--json", "-b", cluster.bootstrap], check=False)

    until("the doctor reports it", lambda: "backup-overdue" in findings())
    store.unlink()
    cluster.nodes[1].until_printed("the backup has caught up")
    until("the finding ends", lambda: "backup-overdue" not in findings())
    until_checkpoint(int(cluster.addresses["metrics"].split(":")[1]))


def test_a_second_writer_is_refused(lab: Lab, cluster: Cluster) -> None:
    command = ["backup", "run", "--to", str(lab.folder / "backup")]
    port = free_port()
    cluster.start("first", *command, "--interval=500ms", f"--metrics=127.0.0.1:{port}").until_printed("not saved")
    until_checkpoint(port)

    with pytest.raises(AssertionError, match="another process is writing"):
        cluster.milena(*command, "--once")


def until_checkpoint(port: int) -> None:
    """Waits until the metric falls."""
    ages = [0.0]

    def has_fallen() -> bool:
        lines = send(port, "GET", "/metrics", {}).body.decode().splitlines()
        ages.append(next(float(line.split()[-1]) for line in lines if line.startswith(AGE)))
        return ages[-1] < ages[-2]

    until("the age falls", has_fallen)
