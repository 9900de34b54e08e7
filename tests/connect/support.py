"""What the proofs of Connect share: Postgres, a broker, and workers of Milena or Apache Kafka, all on 127.0.0.1."""

import contextlib
import glob
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request

sys.dont_write_bytecode = True
HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "bench"))

from first_ack import free_ports  # noqa: E402

PEER = os.path.join(HERE, "..", "peer-kafka")
SOURCE = "io.debezium.connector.postgresql.PostgresConnector"
JSON = "org.apache.kafka.connect.json.JsonConverter"
PATIENCE_SECONDS = int(os.environ.get("PATIENCE", "300"))

signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))


def until(what, reached, pause=0.5):
    """Returns the first true result of `reached`."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not (result := reached()):
        if time.monotonic() > deadline:
            sys.exit(f"FAILED: {what}: not within {PATIENCE_SECONDS} s")
        time.sleep(pause)
    return result


def expect(what, got, expected):
    if got != expected:
        sys.exit(f"FAILED: {what}: {str(got)[:600]}, expected {str(expected)[:600]}")


def install(package, is_there):
    if not is_there:
        subprocess.run(f"apt-get update -qq && apt-get install -qq -y {package}", shell=True, check=True)


def milena():
    if "MILENA" not in os.environ:
        root = os.path.join(HERE, "..", "..")
        subprocess.run(["cargo", "build", "--quiet", "--release", "-p", "milena"], cwd=root, check=True)
        os.environ["MILENA"] = os.path.join(os.environ.get("CARGO_TARGET_DIR", f"{root}/target"), "release", "milena")
    return os.environ["MILENA"]


@contextlib.contextmanager
def scratch():
    """A directory and an ExitStack for processes. The directory stays after a failure, for its logs."""
    install("kcat", shutil.which("kcat"))
    folder = tempfile.mkdtemp(prefix="connect-")
    os.chmod(folder, 0o755)
    try:
        with contextlib.ExitStack() as stack:
            stack.folder = folder
            yield stack
    except BaseException:
        print(f"logs are in {folder}", file=sys.stderr)
        raise
    shutil.rmtree(folder)


class Process:
    """A server that can be killed and started again."""

    def __init__(self, stack, argv, **options):
        self.argv, self.options, self.process = argv, options, None
        self.log = os.path.join(stack.folder, f"{type(self).__name__.lower()}-{self.port}.log")
        stack.callback(self.kill)
        self.start()

    def start(self):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, **self.options)

    def kill(self, how=signal.SIGKILL):
        if self.process:
            self.process.send_signal(how)
            self.process.wait()

    def kill_when(self, what, reached):
        """Lets it run in short steps, so that it is killed soon after `reached`, however fast it is."""

        def step():
            self.process.send_signal(signal.SIGCONT)
            time.sleep(0.03)
            self.process.send_signal(signal.SIGSTOP)
            return reached()

        until(what, step, 0)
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
        with open(f"/proc/{self.process.pid}/status", encoding="ascii") as file:
            return next(int(line.split()[1]) for line in file if line.startswith("VmHWM")) / 1024


class Postgres(Process):
    """Debian's Postgres, or that in $POSTGRES_BIN. The user `postgres` needs no password; `md5` and `plain` use these methods, all others SCRAM."""

    def __init__(self, stack, *further):
        install("postgresql", "POSTGRES_BIN" in os.environ or glob.glob("/usr/lib/postgresql/*/bin/initdb"))
        self.bin, self.port = os.environ.get("POSTGRES_BIN") or max(glob.glob("/usr/lib/postgresql/*/bin")), free_ports(1)[0]
        data = os.path.join(stack.folder, f"postgres-{self.port}")
        os.mkdir(data)
        options = {"cwd": "/"}
        if os.getuid() == 0:
            shutil.chown(data, "postgres")
            options.update(user="postgres", group="postgres", extra_groups=[])
        initdb = [f"{self.bin}/initdb", "-N", "-U", "postgres", "-E", "UTF8", "--locale=C", data]
        subprocess.run(initdb, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, **options)
        methods = {"postgres": "trust", "md5": "md5", "plain": "password", "all": "scram-sha-256"}
        with open(os.path.join(data, "pg_hba.conf"), "w", encoding="ascii") as file:
            file.writelines(f"host all {user} 127.0.0.1/32 {method}\n" for user, method in methods.items())
        settings = ["listen_addresses=127.0.0.1", f"port={self.port}", "unix_socket_directories=", "wal_level=logical", "fsync=off"]
        settings += ["max_replication_slots=40", "max_wal_senders=40", "max_connections=200", "wal_sender_timeout=20s", "password_encryption=scram-sha-256", *further]
        super().__init__(stack, [f"{self.bin}/postgres", "-D", data, *[f"--{line}" for line in settings]], **options)

    def start(self):
        super().start()
        ready = [f"{self.bin}/pg_isready", "-q", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres"]
        until("Postgres starts", lambda: subprocess.run(ready, check=False).returncode == 0, 0.1)

    def kill(self, how=signal.SIGQUIT):
        """SIGQUIT ends all of its processes without a checkpoint, like a crash."""
        super().kill(how)

    def psql(self, database="postgres"):
        return [f"{self.bin}/psql", "-XAtq", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", database]

    def sql(self, text, database="postgres", check=True):
        done = subprocess.run([*self.psql(database), "-v", "ON_ERROR_STOP=1"], input=text, text=True, capture_output=True, check=False)
        if check and done.returncode:
            sys.exit(f"FAILED: {done.stderr}")
        return done.stdout.strip()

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


class Broker(Process):
    def __init__(self, stack, *flags):
        self.port = free_ports(1)[0]
        self.address = f"127.0.0.1:{self.port}"
        data = os.path.join(stack.folder, f"broker-{self.port}")
        super().__init__(stack, [os.environ.get("BROKER") or milena(), "serve", "--set=http.listeners=", "--data", data, "--listen", self.address, *flags])
        until("the broker starts", lambda: self.kcat("-L").returncode == 0)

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


class Worker(Process):
    """`milena connect`. All workers of a broker form one cluster."""

    name = "Milena"

    def __init__(self, stack, broker, **settings):
        self.port = free_ports(1)[0]
        self.url = f"http://127.0.0.1:{self.port}"
        properties = {"bootstrap.servers": broker.address, "group.id": "connect", "listeners": self.url, "key.converter": JSON, "value.converter": JSON}
        properties.update({"offset.flush.interval.ms": 1000, "offset.storage.partitions": 1, "status.storage.partitions": 1, "scheduled.rebalance.max.delay.ms": 0})
        for what in ("config", "offset", "status"):
            properties.update({f"{what}.storage.topic": f"connect-{what}", f"{what}.storage.replication.factor": 1})
        properties.update({key.replace("_", "."): value for key, value in settings.items()})
        file = os.path.join(stack.folder, f"worker-{self.port}.properties")
        with open(file, "w", encoding="utf-8") as out:
            out.writelines(f"{key}={value}\n" for key, value in properties.items())
        super().__init__(stack, self.command(file))

    def command(self, file):
        return [*os.environ.get("WORKER", f"{milena()} connect --config").split(), file]

    def call(self, method, path, body=None):
        """The status and the parsed body; status 0 if the worker cannot be reached."""
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, {"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=100) as response:
                return response.status, parsed(response.read())
        except urllib.error.HTTPError as error:
            return error.code, parsed(error.read())
        except OSError:
            return 0, None

    def put(self, name, config):
        def is_stored():
            status, body = self.call("PUT", f"/connectors/{name}/config", config)
            if status == 400 or self.process.poll() is not None:
                sys.exit(f"FAILED: {self.name} refuses {name}: {body}")
            return status in (200, 201)

        until(f"{self.name} stores {name}", is_stored)

    def trace(self, name):
        """What the status says about the first task."""
        status, body = self.call("GET", f"/connectors/{name}/status")
        return body["tasks"][0].get("trace", "") if status == 200 and body["tasks"] else ""

    def check(self, *names):
        """True, unless a task has failed."""
        for name in names:
            status, body = self.call("GET", f"/connectors/{name}/status")
            for task in body["tasks"] if status == 200 else []:
                if task["state"] == "FAILED":
                    sys.exit(f"FAILED: {name} in {self.name}: {task.get('trace', '')[:3000]}")
        return True


class Debezium(Worker):
    """Apache Kafka's worker with Debezium's connector."""

    name = "Debezium"
    QUICK_START = ["-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
    # those of connect-distributed.sh
    STOCK = ["-Xms256M", "-Xmx2G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"]

    def __init__(self, stack, broker, java=QUICK_START, **settings):
        install("maven", shutil.which("mvn"))
        self.java, self.libs = java, subprocess.check_output([f"{PEER}/fetch"], text=True).strip()
        plugins = subprocess.check_output([f"{PEER}/debezium/fetch"], text=True).strip()
        super().__init__(stack, broker, plugin_path=os.path.realpath(plugins), plugin_discovery="service_load", **settings)

    def command(self, file):
        logging = f"-Dlog4j2.configurationFile={PEER}/log4j2-tools.properties"
        return ["java", *self.java, "-Duser.timezone=UTC", logging, "-cp", f"{self.libs}/*", "org.apache.kafka.connect.cli.ConnectDistributed", file]
