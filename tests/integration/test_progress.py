"""`doctor` and the console name what stands still, and fall silent once it moves again."""

import json
import os
import signal
from typing import Any

from harness import programs, web
from harness.browser import Browser, expect
from harness.cluster import Cluster
from harness.lab import Lab, Settings, free_port, run
from harness.user import User
from harness.waiting import until
from harness.worker import Worker
from proofs.sick_node.faults import Disk, slow_syncs


def found(cluster: Cluster, code: str) -> list[Any]:
    command = [programs.milena(), "doctor", "--json", "--older-than", "1s", "-b", cluster.addresses["client1"]]
    checkup = json.loads(run(command, check=False))
    return [finding for finding in checkup["findings"] if finding["code"] == code]


def until_found(cluster: Cluster, code: str, text: str) -> None:
    until(f"doctor finds {code}", lambda: any(text in finding["what"] for finding in found(cluster, code)))


def until_gone(cluster: Cluster, code: str) -> None:
    until(f"doctor no longer finds {code}", lambda: not found(cluster, code))


def megabytes(count: int) -> str:
    return f"{os.urandom(50_000).hex()}\n" * (10 * count)


def test_a_connector_that_keeps_retrying(lab: Lab, browser: Browser) -> None:
    cluster = Cluster(lab, services=("console", "connect"))
    config = {
        "name": "stock",
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "database.hostname": "127.0.0.1",
        "database.port": free_port(),
        "database.user": "ann",
        "database.dbname": "shop",
        "topic.prefix": "shop",
        "plugin.name": "pgoutput",
    }
    cluster.milena("connector", "create", str(lab.properties("stock", config)))
    until_found(cluster, "connector-stalled", "stock")

    page = browser.open(cluster.url("console"))
    page.goto("#/connectors")
    expect(page.get_by_text("1 task not working")).to_be_visible()
    page.get_by_role("link", name="stock").click()
    expect(page.locator(".finding")).to_contain_text("has been failing since")
    expect(page.locator(".finding")).to_contain_text(str(config["database.port"]))

    cluster.milena("connector", "pause", "stock")
    until_gone(cluster, "connector-stalled")


def test_a_running_task_whose_converter_retries_and_a_dead_worker(lab: Lab) -> None:
    cluster = Cluster(lab, settings={"offsets.retention.check.interval.ms": 500})
    worker = Worker(cluster, {"session.timeout.ms": 6000, "heartbeat.interval.ms": 1000})
    registry = f"127.0.0.1:{free_port()}"
    file = cluster.lab.folder / "lines"
    file.write_text("one\n")
    config = {
        "connector.class": "FileStreamSource",
        "file": str(file),
        "topic": "lines",
        "value.converter": "io.confluent.connect.avro.AvroConverter",
        "value.converter.schema.registry.url": f"http://{registry}",
        "errors.retry.timeout": "-1",
        "errors.retry.delay.max.ms": "500",
    }
    worker.put("lines", config)
    until("the task retries", lambda: "failing_since" in str(worker.call("GET", "/connectors/lines/status")))
    until_found(cluster, "connector-stalled", "lines")

    cluster.start("registry", "registry", "--listen", registry)
    until_gone(cluster, "connector-stalled")
    assert len(cluster.records("lines")) == 1

    worker.kill()
    until("the empty group expires", lambda: "connect" not in cluster.milena("group", "list"))
    until_found(cluster, "connector-stalled", "0 groups of workers")

    port = free_port()
    console = cluster.start("console", "console", "--listen", f"127.0.0.1:{port}", "--connect", f"http://127.0.0.1:{worker.port}")
    console.until("misses the worker", lambda: b"service-unreachable" in web.send(port, "GET", "/api/problems", {}).body)


def test_a_query_that_does_not_run_and_the_topics_that_it_leaves(lab: Lab) -> None:
    user = User(lab, ("console", "registry", "sql"))
    order = {"value": {"status": "paid"}}
    user.produce("orders", order)
    user.sql("""CREATE STREAM orders (status STRING) WITH (kafka_topic='orders', value_format='JSON');
        CREATE TABLE totals AS SELECT status, COUNT(*) AS n FROM orders GROUP BY status;""")
    user.produce("orders", order)
    until("the query writes", lambda: user.cluster.records("TOTALS"))
    assert "query-" not in user.get("problems")

    user.sql("PAUSE ALL;")
    user.produce("orders", order, order)
    until_found(user.cluster, "query-stalled", "CTAS_TOTALS")

    user.run("topic", "alter", "TOTALS", "--set", "confluent.value.schema.validation=true")
    user.sql("RESUME ALL;")
    until("the console sees the failure", lambda: "query-failing" in user.get("problems"))

    [changelog] = [word for word in user.run("topic", "list").stdout.split() if word.endswith("-changelog")]
    for topic in changelog, "TOTALS":
        user.run("topic", "alter", topic, "--set", "milena.deletion.protection=true")
    assert f"{changelog} remains" in user.sql("TERMINATE ALL;").stderr
    user.cluster.nodes[1].until_printed(f"{changelog} was not deleted")

    refusal = user.run("sql", "--server", user.cluster.url("sql"), "DROP TABLE totals DELETE TOPIC;", code=1)
    assert "Nothing was dropped" in refusal.stderr
    assert "TOTALS" in user.sql("SHOW TABLES;").stdout


def test_a_queue_whose_worker_hangs(lab: Lab) -> None:
    cluster = Cluster(lab, settings={"share.coordinator.state.topic.num.partitions": 1})
    cluster.milena("produce", "jobs", stdin="first")
    cluster.milena("group", "alter", "workers", "--set", "share.auto.offset.reset=earliest")
    cluster.milena("consume", "jobs", "--group", "workers", "--share", "--count", "1")
    cluster.milena("produce", "jobs", stdin="next")
    worker = cluster.start("worker", "consume", "jobs", "--group", "workers", "--share")
    worker.until_printed("next")

    worker.process.send_signal(signal.SIGSTOP)
    cluster.milena("produce", "jobs", stdin="last")
    until_found(cluster, "lagging", "workers")

    worker.process.send_signal(signal.SIGCONT)
    until_gone(cluster, "lagging")


def test_a_move_that_its_throttle_holds_back(lab: Lab) -> None:
    cluster = Cluster(lab, 2)
    cluster.milena("topic", "create", "t", "--replication-factor", "1")
    cluster.milena("produce", "t", stdin=megabytes(5))

    cluster.start("move", "topic", "reassign", "t", "--to", "1,2", "--wait", "--throttle", "1024")
    until_found(cluster, "move-stalled", "t-0")
    cluster.milena("topic", "reassign", "t", "--cancel")
    until_gone(cluster, "move-stalled")


def test_copies_that_their_quota_holds_back(lab: Lab) -> None:
    store = lab.folder / "store"
    store.mkdir()
    quota = "remote.log.manager.copy.max.bytes.per.second"
    settings = {
        "remote.log.storage.system.enable": "true",
        "milena.remote.storage.url": store.as_uri(),
        "remote.log.manager.task.interval.ms": 100,
        quota: 1,
    }
    cluster = Cluster(lab, settings=settings)
    cluster.milena("topic", "create", "t", "-c", "remote.storage.enable=true", "-c", "segment.bytes=1048576")
    cluster.milena("produce", "t", stdin=megabytes(4))
    until_found(cluster, "tiering-stalled", "has copied none")

    cluster.milena("cluster", "alter", "--set", f"{quota}={1 << 30}")
    until_gone(cluster, "tiering-stalled")


def test_a_log_that_cannot_be_compacted(lab: Lab) -> None:
    cluster = Cluster(lab, settings={"log.cleaner.backoff.ms": 100})
    cluster.milena("topic", "create", "t", "-c", "segment.bytes=1048576")
    cluster.milena("produce", "t", "--key", "k", stdin=megabytes(3))
    assert not found(cluster, "cleaner-stalled")

    with min((lab.folder / "node1/t-0").glob("*.log")).open("r+b") as segment:
        segment.seek(1000)
        segment.write(b"damage")
    cluster.milena("topic", "alter", "t", "--set", "cleanup.policy=compact")
    until_found(cluster, "cleaner-stalled", "cannot compact 1 partition")


def test_disks_that_are_all_slow(lab: Lab) -> None:
    cluster = Cluster(lab, 2)
    with slow_syncs(cluster.nodes[1], 0.18), slow_syncs(cluster.nodes[2], 0.18):
        until("doctor names both disks", lambda: len(found(cluster, "disk-slow")) == 2)
    until_gone(cluster, "disk-slow")


class WithSeparateControllers(Cluster):
    READY = "milena: "


def test_the_full_disks_of_separate_controllers(lab: Lab) -> None:
    disk = Disk(lab, "disk")

    def settings_of(cluster: Cluster, node: int) -> Settings:
        listener = f"CONTROLLER://{cluster.addresses[f'controller{node}']}"
        separate = {"process.roles": "controller", "listeners": listener, "log.dirs": disk.path / str(node)}
        return {} if node == 1 else separate

    cluster = WithSeparateControllers(lab, 3, settings={"controller.listener.names": "CONTROLLER"}, settings_of=settings_of)
    cluster.nodes[1].until_printed(Cluster.READY)

    # At least one of the two is not the active controller.
    with disk.full():
        until_found(cluster, "disk-full", "controller 2")
        until_found(cluster, "disk-full", "controller 3")
    until_gone(cluster, "disk-full")
