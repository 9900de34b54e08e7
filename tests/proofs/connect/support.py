"""What the proofs of Connect share: Postgres, a broker, and workers of Milena or Apache Kafka, all on 127.0.0.1."""

import contextlib
import glob
import json
import os
import signal
import subprocess
import time

HERE = os.path.dirname(os.path.abspath(__file__))

from harness import postgres, programs, worker
from harness.debezium import group
from harness.java import LOGGING, RELEASE_WITH_FILE_CONNECTORS
from harness.lab import run
from harness.standalone import DefaultNode
from harness.usage import peak_mib
from harness.waiting import until

SOURCE = "io.debezium.connector.postgresql.PostgresConnector"
JSON = worker.JSON_CONVERTER


def expect(what, got, expected):
    assert got == expected, f"{what}: {str(got)[:600]}, expected {str(expected)[:600]}"


def public_configurations():
    """The JSON files in $CONFIGURATIONS. They come from other projects, and run as they are, apart from addresses."""
    return os.environ.get("CONFIGURATIONS", "").split()


class Postgres(postgres.Postgres):
    LOGIN_METHODS = (("md5", "md5"), ("plain", "password"), *postgres.Postgres.LOGIN_METHODS)

    def __init__(self, stack, *further):
        super().__init__(stack, "max_replication_slots=40", "max_wal_senders=40", "max_connections=200", "wal_sender_timeout=20s", *further)

    def psql(self, database="postgres"):
        return [f"{self.bin}/psql", "-XAtq", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", database]

    def sql(self, text, database="postgres", check=True):
        return run([*self.psql(database), "-v", "ON_ERROR_STOP=1"], text, check).strip()

    def source(self, prefix, database="postgres"):
        """The smallest configuration of a source."""
        address = {"database.hostname": "127.0.0.1", "database.port": str(self.port), "database.dbname": database}
        return {"connector.class": SOURCE, **address, "database.user": "postgres", "topic.prefix": prefix, "slot.name": prefix, "plugin.name": "pgoutput"}

    def sink(self, database, topics):
        """A sink that mirrors Debezium's events."""
        address = {"connection.url": f"jdbc:postgresql://127.0.0.1:{self.port}/{database}", "connection.username": "postgres"}
        modes = {"insert.mode": "upsert", "primary.key.mode": "record_key", "delete.enabled": "true", "schema.evolution": "basic"}
        return {"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "topics": topics, **address, **modes}

    def is_streaming(self, slot):
        return self.sql(f"SELECT state FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid WHERE slot_name = '{slot}'") == "streaming"


class Broker(DefaultNode):
    ids = [1]

    def __init__(self, stack, *flags):
        super().__init__(stack, *flags)
        self.lab, self.bootstrap = stack, self.address

    def kcat(self, *arguments, **options):
        return subprocess.run(["kcat", "-q", "-b", self.address, *arguments], capture_output=True, check=False, **options)

    def topics(self):
        """The number of partitions of each topic."""
        return {topic["topic"]: len(topic["partitions"]) for topic in json.loads(self.kcat("-LJ").stdout)["topics"]}

    def read(self, topic):
        """The committed records with their JSON parsed. The topic may not exist yet."""
        lines = self.kcat("-CeJ", "-t", topic, "-X", "fetch.wait.max.ms=10", "-X", "allow.auto.create.topics=false").stdout.splitlines()
        records = [json.loads(line) for line in lines]
        return [{"key": parsed(r["key"]), "value": parsed(r["payload"]), "headers": [parsed(h) for h in r.get("headers", [])]} for r in records]

    def last_key(self, topic):
        return self.last(topic, "%k")

    def last(self, topic, part):
        """The key (`%k`) or value (`%s`) of the last committed record, unless aborted records follow it."""
        lines = self.kcat("-Ce", "-t", topic, "-o", "-3", "-c", "3", "-f", part + "\n", "-X", "fetch.wait.max.ms=10", "-X", "fetch.max.bytes=1000000", "-X", "allow.auto.create.topics=false").stdout.splitlines()
        return parsed(lines[-1]) if lines else None

    def end_offset(self, topic):
        words = self.kcat("-Q", "-t", f"{topic}:0:-1").stdout.split()
        return int(words[-1]) if words else 0


def parsed(text):
    try:
        return json.loads(text)
    except (TypeError, ValueError):
        return text


class Worker(worker.Worker):
    """`milena connect`. All workers of a broker form one cluster."""

    name = "Milena"

    def __init__(self, broker, **settings):
        properties = dict.fromkeys(["key.converter.schemas.enable", "value.converter.schemas.enable", "exactly.once.source.support"])
        properties.update({**group("connect"), "scheduled.rebalance.max.delay.ms": 0})
        properties.update({key.replace("_", "."): value for key, value in settings.items()})
        super().__init__(broker, properties)
        self.name, self.url = type(self).name, f"http://127.0.0.1:{self.port}"

    def is_ready(self):
        """No start waits, so that a proof can interrupt the first steps of a task."""
        return True

    def kill_when(self, what, reached):
        """Lets it run in short steps, so that it is killed soon after `reached`, however fast it is."""

        def step():
            self.process.send_signal(signal.SIGCONT)
            time.sleep(0.03)
            self.process.send_signal(signal.SIGSTOP)
            return reached()

        until(what, step, pause=0)
        self.kill()

    def cpu_seconds(self):
        """Those of all threads, and those without the compiler threads of a JVM, whose work ends some time after the start."""

        def used(path, name=""):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(path, encoding="utf-8") as file:
                head, rest = file.read().rsplit(")", 1)
                return sum(map(int, rest.split()[11:13])) / os.sysconf("SC_CLK_TCK") if name in head else 0
            return 0

        folder = f"/proc/{self.process.pid}"
        total = used(f"{folder}/stat")
        return total, total - sum(used(path, " Compiler") for path in glob.glob(f"{folder}/task/*/stat"))

    def peak_megabytes(self):
        return peak_mib(self.process.pid)

    def trace(self, name):
        """What the status says about the first task."""
        status, body = self.call("GET", f"/connectors/{name}/status")
        return body["tasks"][0].get("trace", "") if status == 200 and body["tasks"] else ""

    def check(self, *names):
        """True, unless a task has failed."""
        for name in names:
            status, body = self.call("GET", f"/connectors/{name}/status")
            for task in body["tasks"] if status == 200 else []:
                assert task["state"] != "FAILED", f"{name} in {self.name}: {task.get('trace', '')[:3000]}"
        return True


class Stock(Worker):
    """Apache Kafka's worker."""

    name = "Kafka Connect"
    QUICK_START = ["-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
    # those of connect-distributed.sh
    STOCK = ["-Xms256M", "-Xmx2G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"]

    def __init__(self, broker, java=QUICK_START, **settings):
        self.java = java
        super().__init__(broker, plugin_discovery="service_load", **settings)

    def command_for(self, file):
        return ["java", *self.java, "-Duser.timezone=UTC", LOGGING, "-cp", f"{programs.kafka_jars(RELEASE_WITH_FILE_CONNECTORS)}/*", "org.apache.kafka.connect.cli.ConnectDistributed", file]


class Debezium(Stock):
    name = "Debezium"

    def __init__(self, broker, **settings):
        super().__init__(broker, plugin_path=programs.debezium().resolve(), **settings)
