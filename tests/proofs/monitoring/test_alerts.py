"""Prometheus watches a cluster with the alert rules and the dashboard of deploy/monitoring.

No alert may fire while the cluster is healthy, and every query of the dashboard must return data. Then the cause of
each alert is made, and the alert must fire. Needs root, for small file systems and for strace.

For further files in $RULES and $DASHBOARDS, such as Strimzi's, it prints which alerts have fired and which queries return nothing.
"""

import contextlib
import json
import math
import os
import re
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from confluent_kafka import Producer
from harness.lab import Lab
from harness.programs import as_root, milena
from harness.waiting import until

from proofs.connect.support import expect
from proofs.monitoring.deployment import (
    CONNECTIONS_MAX,
    GROUP,
    NODES,
    PASSWORD,
    SERVICES,
    SINK,
    USER,
    Deployment,
)
from proofs.monitoring.prometheus import (
    SECONDS_PER_MINUTE,
    Labels,
    Prometheus,
    expressions,
    programs,
)

MONITORING = Path(__file__).parents[3] / "deploy/monitoring"
JOB = "milena"
# Longer than the range of the alert about idle partitions.
QUIET_SECONDS = 12 * SECONDS_PER_MINUTE
# These come from Kubernetes and from Strimzi's operator, so an alert on them does not apply.
FOREIGN_METRICS = re.compile("container_last_seen|kubelet_|strimzi_certificate_")

# The values of the variables in our dashboard and in Strimzi's. Any other variable matches everything.
VARIABLES = {
    "job": JOB,
    "__rate_interval": "1m",
    "kubernetes_namespace": "test",
    "strimzi_cluster_name": "shop",
    "strimzi_connect_cluster_name": "shop",
}


def scrape_job(cluster: Deployment) -> dict[str, Any]:
    """All six listeners. Their labels are those that Strimzi gives its pods; our own files use none of them."""
    pods = {f"metrics{node}": ("Kafka", "kafka", node) for node in NODES}
    pods |= {"connect": ("KafkaConnect", "connect", 0), "registry": ("", "registry", 0), "sql": ("", "sql", 0)}

    targets = []
    for listener, (kind, container, number) in pods.items():
        pod = f"shop-{container}-{number}"
        labels = {"namespace": "test", "pod": pod, "kubernetes_pod_name": pod, "container": container}
        labels |= {"strimzi_io_cluster": "shop", "strimzi_io_kind": kind, "strimzi_io_name": f"shop-{container}"}
        targets.append({"targets": [cluster.address(listener)], "labels": labels})

    return {"job_name": JOB, "basic_auth": {"username": USER, "password": PASSWORD}, "static_configs": targets}


class Proof:
    def __init__(self, cluster: Deployment, prometheus: Prometheus) -> None:
        self.cluster, self.prometheus = cluster, prometheus
        # The alerts that have fired for the cause that was made for them.
        self.proven: set[str] = set()

    def fires(self, name: str, **labels: str) -> None:
        wanted = {"alertname": name, **labels}.items()
        until(f"{name} fires", lambda: any(wanted <= alert.items() for alert in self.prometheus.firing()))
        self.proven.add(name)
        print(f"ok: {name} fires", flush=True)

    def ends(self, name: str) -> None:
        until(f"{name} ends", lambda: all(alert["alertname"] != name for alert in self.prometheus.firing()))

    def empty_queries(self, dashboard: Path) -> list[str]:
        empty = []
        for expression in sorted(set(expressions(json.loads(dashboard.read_text())))):
            query = re.sub(r"\$(\w+)", lambda variable: VARIABLES.get(variable[1], ".*"), expression)
            if all(math.isnan(sample.value) for sample in self.prometheus.query(query)):
                empty.append(expression)
        return empty

    def false_alarms(self) -> list[Labels]:
        foreign = {rule["name"] for rule in self.prometheus.rules() if FOREIGN_METRICS.search(rule["query"])}

        alarms = []
        for alert in self.prometheus.firing():
            # Strimzi's alert about idle topics does not leave out the internal ones.
            is_internal = alert.get("topic", "").startswith(("_", "connect-"))
            is_rightly_idle = alert["alertname"] == "NoMessageForTooLong" and is_internal
            if alert["alertname"] not in foreign and not is_rightly_idle:
                alarms.append(alert)
        return alarms

    def healthy_cluster(self) -> None:
        until("all six listeners are scraped", lambda: self.prometheus.value("up") == len(NODES) + len(SERVICES))

        end = time.monotonic() + QUIET_SECONDS
        while time.monotonic() < end:
            expect("the alerts of the healthy cluster", self.false_alarms(), [])
            time.sleep(1)
        print(f"ok: no alert fires in {QUIET_SECONDS} s", flush=True)

    def logins(self) -> None:
        for listener in ("metrics1", *SERVICES):
            status = self.cluster.http(listener, "GET", "/metrics", has_login=False)
            expect(f"the status of {listener} without a login", status, 401)
        print("ok: metrics need a login", flush=True)

    def names_stay_text(self) -> None:
        def label(metric: str, name: str) -> set[str]:
            return {sample.labels[name] for sample in self.prometheus.query(metric)}

        expect("the group is among those with a lag", GROUP in label("kafka_consumergroup_lag", "consumergroup"), True)
        expect("the connectors", label("kafka_connect_connector_task_status", "connector"), {"changes", SINK})

        # No topic can have such a name, and asking for one must not add a series.
        topics = label("kafka_server_brokertopicmetrics_messagesin_total{topic!=''}", "topic")
        expect("a topic with quotes is created", self.cluster.milena("topic", "create", GROUP, check=False), False)
        kcat = ["kcat", "-b", self.cluster.address("client1"), "-L", "-t", GROUP]
        subprocess.run(kcat, check=True, capture_output=True)
        time.sleep(4)
        expect("the topics", label("kafka_server_brokertopicmetrics_messagesin_total{topic!=''}", "topic"), topics)
        expect("the series of kafka_brokers", [sample.value for sample in self.prometheus.query("kafka_brokers")], [3])
        print("ok: names with quotes, backslashes and line breaks stay text", flush=True)

    def dashboard(self) -> None:
        expect("the queries without data", self.empty_queries(MONITORING / "dashboard.json"), [])
        print("ok: every query of the dashboard returns data", flush=True)

    def lagging_group_and_idle_topic(self) -> None:
        self.cluster.milena("topic", "create", "backlog", "--partitions", "1")
        self.cluster.milena("produce", "backlog", stdin="record\n" * 1500)
        self.cluster.milena("group", "reset", "late", "--topic", "backlog", "--to", "earliest", "--execute")

        self.fires("MilenaConsumerGroupLag", consumergroup="late", topic="backlog")
        self.fires("MilenaGroupStalled", consumergroup="late", topic="backlog")

        # The times of the rule are shortened, but not its limit. One group has left an old record unread, and one has read it.
        producer = Producer({"bootstrap.servers": self.cluster.address("client1")})
        self.cluster.milena("topic", "create", "dusty", "--partitions", "1")
        producer.produce("dusty", "record", timestamp=int(1000 * (time.time() - 3600)))
        expect("the records that are not written", producer.flush(60), 0)
        self.cluster.milena("group", "reset", "done", "--topic", "dusty", "--to", "latest", "--execute")
        self.cluster.milena("group", "reset", "stopped", "--topic", "dusty", "--to", "earliest", "--execute")
        self.fires("MilenaGroupLate", consumergroup="stopped", topic="dusty")
        expect("the age on an idle topic", self.prometheus.value('milena_consumergroup_lag_seconds{consumergroup="done"}'), 0)
        expect("its alerts", self.prometheus.query('ALERTS{consumergroup="done"}'), [])

        expect("the lag", self.prometheus.value('kafka_consumergroup_lag{consumergroup="late"}'), 1500)

    def restless_group(self) -> None:
        def has_fired() -> bool:
            self.cluster.milena("consume", "backlog", "--group", "restless", "--from", "beginning", "--exit")
            return "MilenaGroupRebalancing" in self.prometheus.ever_fired()

        until("a member has come and gone often enough", has_fired)
        self.fires("MilenaGroupRebalancing", consumergroup="restless")

    def troubled_queue(self) -> None:
        cluster = self.cluster
        cluster.milena("topic", "create", "jobs", "--partitions", "1")
        letters = ["--set=errors.deadletterqueue.group.enable=true", "--set=max.message.bytes=100"]
        cluster.milena("topic", "create", "dlq.jobs", *letters)
        settings = ["share.auto.offset.reset=earliest", "share.record.lock.duration.ms=1000"]
        settings += ["share.delivery.count.limit=2", "errors.deadletterqueue.topic.name=dlq.jobs"]
        cluster.milena("group", "alter", "troubled", *(f"--set={setting}" for setting in settings))

        # Nobody reads what these workers print, so each hangs with one delivery of the record.
        cluster.milena("produce", "jobs", stdin="x" * 500_000)
        command = [cluster.binary, "consume", "jobs", "--share", "--group", "troubled", "-b", cluster.address("client1")]
        with contextlib.ExitStack() as workers:
            for _ in range(2):
                worker = workers.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
                workers.callback(worker.kill)
            self.fires("MilenaShareLocksExpiring")
            self.fires("MilenaShareWritesFailing")

        cluster.milena("topic", "alter", "dlq.jobs", "--set=max.message.bytes=100000")
        self.fires("MilenaDeadLetters")
        self.ends("MilenaShareWritesFailing")

    def lost_object_store(self) -> None:
        store = self.cluster.folder / "store"
        away = store.rename(store.with_name("away"))
        store.write_text("not a directory")
        reader = self.cluster.consume("archive", "--from", "beginning")

        self.fires("MilenaRemoteReadsFailing")
        self.fires("MilenaTieringFailing")
        self.fires("MilenaTieringBehind", topic="archive")

        reader.kill()
        store.unlink()
        away.rename(store)
        self.ends("MilenaTieringFailing")

    def unreadable_record(self) -> None:
        self.cluster.milena("produce", "orders", stdin="not JSON\n")

        self.fires("MilenaConnectSkippedRecords", connector=SINK)
        self.fires("MilenaSqlSkippedRecords")
        expect("Connect's skipped records", self.prometheus.value("kafka_connect_task_error_total_records_skipped"), 1)
        expect("SQL's skipped records", self.prometheus.value("milena_sql_query_skipped_records_total"), 1)

    def expiring_certificate(self) -> None:
        self.cluster.issue_certificate(days=10)
        self.fires("MilenaCertificateExpiring", listener="SSL")

    def many_connections(self) -> None:
        instance = self.cluster.address("metrics2")
        used = self.prometheus.query(f'max(milena_limit_used{{limit="max.connections",instance="{instance}"}})')[0].value

        with contextlib.ExitStack() as connections:
            for _ in range(int(CONNECTIONS_MAX * 0.95 - used)):
                connections.enter_context(socket.create_connection(("127.0.0.1", self.cluster.ports["client2"])))
            self.fires("MilenaLimitNearlyUsed", limit="max.connections", instance=instance)
        self.ends("MilenaLimitNearlyUsed")

    def failed_task_and_its_slot(self) -> None:
        postgres = self.cluster.postgres
        postgres.sql("INSERT INTO notes (note) VALUES (repeat('too large for the producer', 10000))")
        self.fires("MilenaConnectTaskFailed", connector="changes")
        doctor = [self.cluster.binary, "doctor", "-b", self.cluster.address("client1")]
        checkup = subprocess.run(doctor, capture_output=True, text=True, check=False).stdout
        expect("doctor names the task", 'task 0 of connector "changes" has failed' in checkup, True)

        # Each switch ends a log file of 16 MiB.
        postgres.sql("INSERT INTO notes (note) VALUES ('short'); SELECT pg_switch_wal();" * 66)
        self.fires("MilenaPostgresSlotLag", connector="changes")

    def unreachable_database(self) -> None:
        self.cluster.put_connector("copy", self.cluster.postgres.source("copy"))
        until("the second source streams", lambda: self.cluster.postgres.is_streaming("copy"))
        self.cluster.postgres.kill()

        self.fires("MilenaConnectTaskRetrying", connector="copy")
        until("no old lag is shown", lambda: not self.prometheus.query("milena_connect_postgres_slot_lag_bytes"))

    def worker_without_a_class(self) -> None:
        self.cluster.configure_worker(disabled_classes="FileStreamSink")
        os.kill(self.cluster.pid_of("connect"), signal.SIGKILL)

        self.fires("MilenaServiceRestarted", service="connect")
        self.fires("MilenaConnectorFailed", connector=SINK)

    def query_without_its_topic(self) -> None:
        self.cluster.milena("topic", "create", "doomed")
        self.cluster.sql(
            "CREATE STREAM doomed (amount INT) WITH (kafka_topic='doomed', value_format='JSON');"
            "CREATE STREAM orphan AS SELECT * FROM doomed;"
        )
        self.cluster.milena("topic", "delete", "doomed")
        self.fires("MilenaSqlQueryFailing")

    def full_disk(self) -> None:
        filler = self.cluster.disk(3) / "filler"
        with contextlib.suppress(OSError), open(filler, "wb", buffering=0) as file:
            while True:
                file.write(bytes(1 << 20))

        instance = self.cluster.address("metrics3")
        self.fires("MilenaDiskNearlyFull", instance=instance)
        self.fires("MilenaDiskFull", instance=instance)
        filler.unlink()
        self.ends("MilenaDiskFull")

    @contextlib.contextmanager
    def syncs_of_orders(self, node: int, fault: str) -> Iterator[None]:
        """Lets strace inject `fault` into the syncs of one partition of `node`, and of the journal beside it."""
        segment = next(self.cluster.disk(node).glob("*/orders-0/*.log"))
        injection = ["-e", "trace=fsync,fdatasync", "-e", f"inject=fsync,fdatasync:{fault}", "-P", str(segment)]
        injection += ["-P", str(segment.parents[1] / ".milena-journal")]
        strace = self.cluster.background("strace", "-qq", "-f", "-o", os.devnull, *injection, "-p", str(self.cluster.nodes[node].process.pid))
        yield
        strace.terminate()
        strace.wait()

    def slow_and_failing_disk(self) -> None:
        instance = self.cluster.address("metrics3")
        with self.syncs_of_orders(3, "delay_enter=1s"):
            self.fires("MilenaSlowFsync", instance=instance)
        with self.syncs_of_orders(3, "error=EIO"):
            self.fires("MilenaOfflineLogDirectory", instance=instance)

    def restarting_node(self) -> None:
        instance = self.cluster.address("metrics3")
        for _ in range(2):
            self.cluster.nodes[3].kill()
            killed = time.time()
            self.cluster.nodes[3].start()
            has_started = f'process_start_time_seconds{{instance="{instance}"}} > {killed - 2}'
            until("node 3 is scraped again", lambda query=has_started: self.prometheus.query(query))
            time.sleep(3)

        self.fires("MilenaNodeRestarting", instance=instance)
        self.ends("MilenaOfflineLogDirectory")
        self.ends("MilenaUnderReplicatedPartitions")

    def dead_broker(self) -> None:
        # Three partitions with one replica each are on three brokers.
        self.cluster.milena("topic", "create", "single", "--partitions", "3", "--replication-factor", "1")
        self.cluster.milena("topic", "create", "strict", "--set", "min.insync.replicas=3")
        self.cluster.nodes[3].kill()

        self.fires("MilenaTargetDown", instance=self.cluster.address("metrics3"))
        self.fires("MilenaUnderReplicatedPartitions")
        self.fires("MilenaUnderReplicatedTopic", topic="orders")
        self.fires("MilenaUnderMinIsr")
        self.fires("MilenaOfflinePartitions")

    def lost_quorum(self) -> None:
        self.cluster.nodes[2].kill()
        self.fires("MilenaNoSingleController")

        # Node 1 may lead all that its services read. They outlive it only if it is frozen.
        self.cluster.nodes[1].process.send_signal(signal.SIGSTOP)
        for service in SERVICES:
            self.fires("MilenaServiceNotReady", instance=self.cluster.address(service))

        self.cluster.nodes[1].kill()
        self.fires("MilenaAllNodesDown")

    def small_cluster(self) -> None:
        self.cluster.start_small_cluster()
        self.fires("MilenaSingleVoter")

        self.cluster.milena("topic", "create", "jobs")
        self.cluster.consume("jobs", "--share", "--group", "workers")
        self.fires("MilenaShareStateMissing")

    def every_cause(self) -> None:
        self.lagging_group_and_idle_topic()
        self.restless_group()
        self.troubled_queue()
        self.lost_object_store()
        self.unreadable_record()
        self.expiring_certificate()
        self.many_connections()
        self.failed_task_and_its_slot()
        self.unreachable_database()
        self.worker_without_a_class()
        self.query_without_its_topic()
        self.fires("MilenaIdlePartition", topic="backlog")

        self.full_disk()
        self.slow_and_failing_disk()
        self.restarting_node()
        self.dead_broker()
        self.lost_quorum()
        self.small_cluster()
        self.fires("MilenaBackupOverdue")

    def review_rules(self) -> None:
        fired = self.prometheus.ever_fired()
        for rule in self.prometheus.rules():
            name = rule["name"]
            expect(f"the last error of {name}", rule.get("lastError", ""), "")
            if name.startswith("Milena"):
                expect(f"{name} has fired for its cause", name in self.proven, True)
            elif FOREIGN_METRICS.search(rule["query"]):
                print(f"{name}: does not apply")
            else:
                print(f"{name}: {'has fired' if name in fired else 'has never fired'}")


def test_each_alert_fires_for_its_cause_only() -> None:
    as_root("strace", "strace")
    subprocess.run([programs() / "promtool", "check", "rules", MONITORING / "alerts.yml"], check=True)

    with Lab() as stack:
        cluster = Deployment(stack, milena())
        cluster.start_load()

        rules = [MONITORING / "alerts.yml", *map(Path, os.environ.get("RULES", "").split())]
        prometheus = Prometheus(stack, scrape_job(cluster), rules)

        proof = Proof(cluster, prometheus)
        proof.healthy_cluster()
        proof.logins()
        proof.names_stay_text()
        proof.dashboard()
        for dashboard in map(Path, os.environ.get("DASHBOARDS", "").split()):
            for expression in proof.empty_queries(dashboard):
                print(f"{dashboard.name}: no data: {expression.strip()}", flush=True)

        proof.every_cause()
        proof.review_rules()
