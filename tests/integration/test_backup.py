"""Backups in a directory: the commands, the service of a node, and what operators see of them."""

import json
import subprocess
import time
from contextlib import closing

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, Process, free_port, run
from harness.link import Link, errors, request
from harness.secured import SecuredCluster
from harness.waiting import PATIENCE_SECONDS, until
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
    assert "not saved: delegation tokens" in old.milena("backup", "run", "--once", "--to", store)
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
    assert "earliest" in new.milena("group", "settings", "workers")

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


def test_a_checkpoint_is_saved_under_steady_writes(lab: Lab, cluster: Cluster) -> None:
    store = str(lab.folder / "backup")
    cluster.milena("topic", "create", "orders", "--partitions=1")

    # Each fetch of the backup also gets batches that were written after its cut.
    writer = cluster.start("writer", "bench", "--topic=orders", "--existing", "--batch-records=1", "--rate=1000", "--duration=1h")
    first = cluster.milena("consume", "orders", "--from=beginning", "--count=1", "--format=%v{hex}")
    cluster.milena("backup", "run", "--once", "--to", store)
    assert writer.process.poll() is None
    writer.kill()

    cluster.milena("backup", "restore", "--from", store, "--topics=orders", "--as=saved")
    assert cluster.milena("consume", "saved", "--from=beginning", "--count=1", "--format=%v{hex}") == first


def test_a_backup_of_format_1_is_restored(lab: Lab) -> None:
    run(["tar", "-xzf", programs.ROOT / "tests/data/stored/backup-1/backup.tar.gz", "-C", lab.folder])
    cluster = Cluster(lab, settings=ACLS | FEW_PARTITIONS)
    cluster.milena("backup", "restore", "--from", str(lab.folder / "backup"))
    assert_filled(cluster)


def test_a_node_reports_its_backup_until_it_works(lab: Lab) -> None:
    store = lab.folder / "backup"
    store.write_text("not a directory")
    config = lab.properties("backup", {"url": store, "interval": "500ms", "rehearse.interval": "2s"})
    cluster = Cluster(lab, services=("metrics",), settings=ACLS | {"milena.backup.config": config, "milena.http.authentication": "none"})

    def findings() -> str:
        return run([programs.milena(), "doctor", "--json", "-b", cluster.bootstrap], check=False)

    until("the doctor reports it", lambda: "backup-overdue" in findings())
    store.unlink()
    cluster.nodes[1].until_printed("the backup has caught up")
    until("the finding ends", lambda: "backup-overdue" not in findings())
    until_age_falls(int(cluster.addresses["metrics"].split(":")[1]))
    assert store.stat().st_mode & 0o777 == 0o700

    cluster.milena("produce", "orders", stdin="a\n")
    until_age_falls(int(cluster.addresses["metrics"].split(":")[1]), "milena_backup_rehearsal_age_seconds")


def test_a_second_writer_is_refused(lab: Lab, cluster: Cluster) -> None:
    command = ["backup", "run", "--to", str(lab.folder / "backup")]
    port = free_port()
    cluster.start("first", *command, "--interval=500ms", f"--metrics=127.0.0.1:{port}").until_printed("not saved")
    until_age_falls(port)

    with pytest.raises(AssertionError, match="another process is writing"):
        cluster.milena(*command, "--once")


def test_damage_fails_a_rehearsal_and_a_restore_goes_past_it_on_request(lab: Lab) -> None:
    cluster = Cluster(lab)
    store = lab.folder / "backup"
    for value in ("first", "second", "third"):
        cluster.milena("produce", "orders", stdin=value)
        cluster.milena("backup", "run", "--once", f"--to={store}")
    rehearse = ["backup", "rehearse", f"--from={store}", f"--directory={lab.folder}", "--json"]
    assert json.loads(cluster.milena(*rehearse))["compared_records"] == 3
    assert json.loads(cluster.milena(*rehearse, "--budget=1B"))["records"] == 1

    for pack in store.glob("series/*/packs/*/*"):
        pack.write_bytes(pack.read_bytes().replace(b"second", b"sekond"))
    restore = ["backup", "restore", f"--from={store}", "--topics=orders", "--as=copy"]
    for command in (rehearse, *[[*rehearse, "--budget=1B"]] * 2, [*restore, "--dry-run"], restore):
        with pytest.raises(AssertionError, match="is cut or changed"):
            cluster.milena(*command)
    assert not list(lab.folder.glob("milena-rehearsal-*"))
    assert "backup-unrehearsed" in run([programs.milena(), "doctor", "--json", "-b", cluster.bootstrap], check=False)

    # Neither a backup nor a reader takes the unfinished topic for a whole one.
    assert "copy, whose restore is unfinished" in cluster.milena("backup", "run", "--once", f"--to={store}")
    reader = cluster.start("reader", "consume", "copy", "--from=beginning", "--exit")
    with pytest.raises(subprocess.TimeoutExpired):
        reader.process.wait(1)

    assert "lost: offsets 1 to 1 of copy-0" in cluster.milena(*restore, "--skip-damage")
    assert [(record["offset"], record["value"]) for record in cluster.records("copy")] == [(0, "first"), (2, "third")]

    # The last run has learnt of the damage from the rehearsal, and made a full copy.
    assert json.loads(cluster.milena(*rehearse))["compared_records"] == 3
    cluster.milena("topic", "alter", "orders", "--set=cleanup.policy=compact")
    cluster.milena("backup", "run", "--once", f"--to={store}")
    with pytest.raises(AssertionError, match="orders became compacted"):
        cluster.milena("backup", "restore", f"--from={store}", "--topics=orders", "--as=events")


@pytest.mark.parametrize("saves_logins", [True, False])
def test_users_come_back_or_are_named(lab: Lab, saves_logins: bool) -> None:
    store = str(lab.folder / "backup")
    old = SecuredCluster(lab.enter_context(Lab()), settings={"milena.backup.logins.enable": str(saves_logins).lower()})
    old.milena("user", "create", "billing", stdin="billing-pw")
    old.milena("cluster", "alter", "--set=log.retention.ms=987654321")
    old.milena("produce", "orders", stdin="a\n")
    old.milena("backup", "run", "--once", "--to", store)

    new = SecuredCluster(lab)
    said = new.milena("backup", "restore", "--from", store)
    assert "987654321" in new.milena("cluster", "settings")
    assert ("need a new password after a restore: billing" in said) != saves_logins
    if saves_logins:
        run([programs.milena(), "topic", "list", "--command-config", lab.properties("billing", {**new.login("billing")})])


def test_a_topic_needs_its_schemas(lab: Lab) -> None:
    store = str(lab.folder / "backup")
    old, new = (Cluster(lab.enter_context(Lab()), services=("registry",)) for _ in range(2))
    for cluster, subject, schema in ((old, "orders-value", "int"), (new, "people-value", "string")):
        port = int(cluster.addresses["registry"].split(":")[1])
        body = json.dumps({"schema": json.dumps(schema)}).encode()
        assert json.loads(send(port, "POST", f"/subjects/{subject}/versions", {"Content-Type": "application/json"}, body).body)["id"] == 1
    old.milena("produce", "orders", "--encode", "-r", old.url("registry"), stdin="42\n")
    old.milena("backup", "run", "--once", "--to", store)

    restore = ["backup", "restore", "--from", store, "--topics=orders", "--as=copy"]
    old.milena(*restore)
    with pytest.raises(AssertionError, match="uses the schema with id 1"):
        new.milena(*restore)
    new.milena(*restore, "--without-schemas")


def test_what_would_have_no_effect_or_another_one_is_refused(lab: Lab) -> None:
    cluster = Cluster(lab)
    for url in ('"/mnt/backup"', "~/backup", "$HOME/backup"):
        with pytest.raises(AssertionError, match="quotes"):
            cluster.milena("backup", "run", "--once", f"--config={lab.properties('backup', {'url': url})}")
    with pytest.raises(AssertionError, match="works only on a topic"):
        cluster.milena("cluster", "alter", "--set=milena.deletion.protection=true")


def until_age_falls(port: int, metric: str = AGE) -> None:
    """Waits until the metric falls."""
    ages = [0.0]

    def has_fallen() -> bool:
        lines = send(port, "GET", "/metrics", {}).body.decode().splitlines()
        ages.append(next((float(line.split()[-1]) for line in lines if line.startswith(metric)), 0.0))
        return ages[-1] < ages[-2]

    until("the age falls", has_fallen)


def test_checkpoints_go_on_beside_topics_that_come_and_go(lab: Lab) -> None:
    cluster = Cluster(lab)
    cluster.milena("produce", "orders", stdin="a\n")
    link = lab.enter_context(closing(Link(int(cluster.bootstrap.rpartition(":")[2]), seconds=PATIENCE_SECONDS)))

    # With so many groups, a topic changes during each attempt at a checkpoint.
    offsets = [{"Name": "orders", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 1}]}]
    cluster.milena("consume", "orders", "--group=readers", "--from=beginning", "--count=1")
    for group in range(3000):
        until("it commits", lambda: not errors(link.exchange(request("OffsetCommit", 7, GroupId=f"g{group}", Topics=offsets))))  # noqa: B023

    store = lab.folder / "backup"
    Process(lab, "backup", [programs.milena(), "backup", "run", "--to", store, "--interval=1s", "-b", cluster.bootstrap])

    def checkpoints() -> int:
        return len(list(store.glob("series/*/checkpoints/*/*")))

    wanted = until("the first checkpoint is there", checkpoints) + 6
    deadline = time.monotonic() + PATIENCE_SECONDS
    while checkpoints() < wanted:
        assert time.monotonic() < deadline
        name = f"test-{time.monotonic_ns()}"
        assert not errors(link.exchange(request("CreateTopics", Topics=[{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1}])))
        time.sleep(0.01)
        assert not errors(link.exchange(request("DeleteTopics", 5, TopicNames=[name], TimeoutMs=60_000)))

    run([programs.milena(), "backup", "verify", "--from", store])
