"""Sets quotas with kafka-configs, and measures what greedy clients get from Milena and from Apache Kafka.

The clients of quotas_wire.py ignore throttle times, so their rates show what the broker enforces. Java's producer and
consumer, kcat and milena's own commands show that real clients get through. Takes about two minutes.
"""

import concurrent.futures
import os
import subprocess
import time

import pytest
from harness.link import errors
from harness.servers import SMALL, Servers
from harness.waiting import until

from proofs.groups import clients
from proofs.security import quotas_wire as wire
from proofs.security import support

pytestmark = pytest.mark.section("quotas", "security")

RATE, RECORD, SECONDS, BURST_SECONDS = 100_000, 20_000, 33, 11
USERS = ["admin", "ann", "bob", "cay", "dan", "eve", "java", "kcat", "milena"]
QUOTAS = [
    f"--user ann --add-config producer_byte_rate={RATE},consumer_byte_rate={RATE}",
    f"--client batch --add-config producer_byte_rate={RATE}",
    f"--user bob --client-defaults --add-config producer_byte_rate={RATE // 2}",
    "--user cay --add-config request_percentage=0.1",
    "--user dan --add-config controller_mutation_rate=1",
    f"--user eve --add-config consumer_byte_rate={RECORD // 15}",
    "--ip 127.0.0.2 --add-config connection_creation_rate=2",
    *(f"--user {user} --add-config producer_byte_rate={RATE},consumer_byte_rate={RATE}" for user in USERS[-3:]),
]
# name: what the clients do, their users and client ids, and the bytes per second that they may get together
GREEDY = {
    "produce, by user, two client ids": (wire.Client.produce, [("ann", "a"), ("ann", "b")], RATE),
    "produce, by client id, two users": (wire.Client.produce, [("admin", "batch"), ("eve", "batch")], RATE),
    "produce, by user and default client id, two ids": (wire.Client.produce, [("bob", "a"), ("bob", "batch")], RATE),
    "produce with acks=0, by user and client id": (wire.Client.produce_unanswered, [("bob", "c")], RATE // 2),
    "fetch, by user": (wire.Client.fetch, [("ann", "a")], RATE),
}
# real clients move this many records, which takes at least ten seconds beyond the burst
RECORDS = 2 * BURST_SECONDS * RATE // RECORD


def check(name, holds, seen):
    print(f"  {name}: {seen}", flush=True)
    assert holds, name


def client_file(folder, user):
    settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": support.jaas("PLAIN", user, user)}
    return support.write_properties(os.path.join(folder, f"{user}.properties"), settings)


class Tools:
    """Apache Kafka's tools in one JVM."""

    def __init__(self, port, folder):
        self.address, self.folder = f"127.0.0.1:{port}", folder
        command = clients.java(os.path.join(clients.HERE, "Tools.java"), "error")
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def run(self, tool, user, arguments):
        login = f"--bootstrap-server {self.address} --command-config {client_file(self.folder, user)}"
        print(tool, login, arguments, file=self.process.stdin, flush=True)
        printed = ""
        for line in self.process.stdout:
            if line.startswith("== exit "):
                if line.strip() == "== exit 0":
                    return printed
                break
            printed += line
        raise SystemExit(f"{tool} {arguments} has failed: {printed}")

    def configs(self, arguments):
        return self.run("org.apache.kafka.tools.ConfigCommand", "admin", arguments)


def greedy(port, act, user, client_id):
    """Repeats `act` for SECONDS. Returns the bytes that got through, and the throttle times."""
    client, total, throttles = wire.Client(port, user, client_id), 0, []
    end = time.monotonic() + SECONDS
    while True:
        size, throttle = act(client, "full" if act == wire.Client.fetch else "sink", RECORD)
        if time.monotonic() > end:
            client.socket.close()
            return total, throttles
        total += size
        throttles += [throttle] * (throttle > 0)


def byte_rates(port, pool):
    started = {name: [pool.submit(greedy, port, act, *one) for one in each] for name, (act, each, _) in GREEDY.items()}
    rates = {}
    for name, (act, _, quota) in GREEDY.items():
        results = [one.result() for one in started[name]]
        rates[name] = sum(total for total, _ in results) / SECONDS
        throttles = sorted(throttle for _, some in results for throttle in some)
        fits = 0.85 * quota <= rates[name] <= 1.05 * quota * (SECONDS + BURST_SECONDS) / SECONDS
        times = f"{len(throttles)} throttled, median {throttles[len(throttles) // 2]} ms" if throttles else "no throttle times"
        check(name, fits and (bool(throttles) or act == wire.Client.produce_unanswered), f"{rates[name]:,.0f} B/s of {quota:,}; {times}")
    return rates


def timed(act):
    began = time.monotonic()
    return act(), time.monotonic() - began


def request_time(port):
    client = wire.Client(port, "cay", "a")
    throttle = next((throttle for throttle in (client.metadata() for _ in range(100_000)) if throttle > 200), 0)
    _, waited = timed(client.metadata)
    check("request time", 200 < throttle <= 1000 and waited > throttle / 2000, f"throttled {throttle} ms, next answer after {waited * 1000:.0f} ms")


def mutations(port):
    first, second = (wire.Client(port, "dan", "a").create_topic(name, size) for name, size in (("wide", 16), ("late", 1)))
    check("mutations are rejected", first[0] == 0 and second[0] == wire.THROTTLING_QUOTA_EXCEEDED and 0 < second[1] <= 5000, f"(error, ms) {first}, {second}")
    client = wire.Client(port, "dan", "a")
    error, throttle = client.create_topic("old", 5, version=5)
    _, waited = timed(client.metadata)
    check("mutations of old clients are throttled", error == 0 and waited > throttle / 2000 > 0, f"{throttle} ms, next answer after {waited * 1000:.0f} ms")


def connections(port):
    def admitted(source):
        try:
            wire.Client(port, "admin", "a", source).socket.close()
            return 1
        except ConnectionError:
            return 0

    limited, seconds = timed(lambda: sum(admitted("127.0.0.2") for _ in range(30)))
    others = sum(admitted("127.0.0.3") for _ in range(30))
    check("connections by address", 20 <= limited <= 2 * (BURST_SECONDS + seconds) and limited < 30 and others == 30, f"{limited} of 30 in {seconds:.1f} s; another address {others}")


def oversized(port, is_milena):
    size, throttle = wire.Client(port, "eve", "a").fetch("full", RECORD)
    check("a batch above the whole window's quota", (size > RECORD) == is_milena and throttle > 0, f"{size} bytes, throttled {throttle} ms")


def change(port, tools):
    """A connection that is open keeps no old quota."""
    client = wire.Client(port, "admin", "changed")

    def is_throttled():
        return any(client.produce("sink", RECORD)[1] for _ in range(60))

    seen = [is_throttled()]
    for how in (f"--add-config producer_byte_rate={RATE}", "--delete-config producer_byte_rate"):
        tools.configs(f"--alter --client changed {how}")
        # Apache Kafka answers before its brokers know the change
        time.sleep(0.5)
        seen.append(is_throttled())
    check("throttled without, with and again without a quota", seen == [False, True, False], seen)


def real_clients(port, tools, pool, milena):
    address, lines = f"127.0.0.1:{port}", (b"x" * RECORD + b"\n") * RECORDS

    def command(write, read):
        run = lambda argv, text: subprocess.run(argv, input=text, stdout=subprocess.PIPE, check=True, timeout=200).stdout  # noqa: E731
        # small requests, as a consumer's fetch has: one large request is throttled only afterwards
        return timed(lambda: run(write, lines))[1], *timed(lambda: run(read, b"").count(b"\n"))

    def java():
        arguments = f"--topic java --num-records {RECORDS} --record-size {RECORD} --throughput -1"
        _, wrote = timed(lambda: tools.run("org.apache.kafka.tools.ProducerPerformance", "java", arguments))
        arguments = f"--topic java --num-records {RECORDS} --timeout 60000 --hide-header --fetch-size 100000"
        printed, read = timed(lambda: tools.run("org.apache.kafka.tools.ConsumerPerformance", "java", arguments))
        return wrote, int(printed.strip().splitlines()[-1].split(",")[4]), read

    kcat = ["kcat", "-q", "-b", address, "-t", "kcat", "-Xsecurity.protocol=SASL_PLAINTEXT", "-Xsasl.mechanism=PLAIN", "-Xsasl.username=kcat", "-Xsasl.password=kcat"]
    own = ["milena", "-b", address, "--command-config", client_file(tools.folder, "milena")]
    started = {
        "Java": pool.submit(java),
        "kcat": pool.submit(command, [*kcat, "-P", "-Xbatch.size=100000"], [*kcat, "-C", f"-c{RECORDS}", "-Xmax.partition.fetch.bytes=100000"]),
        "milena": pool.submit(command, [milena, "produce", *own], [milena, "consume", *own, "--from", "beginning", "-n", str(RECORDS)]),
    }
    return lambda: [report_client(name, *result.result()) for name, result in started.items()]


def report_client(name, wrote, count, read):
    check(f"{name} is slowed and loses nothing", count == RECORDS and min(wrote, read) > 5, f"{count} records written in {wrote:.1f} s, read in {read:.1f} s")


def measure(server, milena):
    print("Apache Kafka" if server == "kafka" else "Milena", flush=True)
    users = support.plain("client", **{user: user for user in USERS})
    settings = {"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", **users}
    with (
        support.workspace() as folder,
        concurrent.futures.ThreadPoolExecutor(20) as pool,
        Servers(server, folder, {"CLIENT": "SASL_PLAINTEXT"}, settings, defaults=SMALL) as cluster,
    ):
        port = cluster.listener_ports[1]["CLIENT"]
        tools = Tools(port, folder)
        admin = wire.Client(port, "admin", "a")
        for topic in ("sink", "full", "java", "kcat", "milena"):
            admin.create_topic(topic, 1)
        until("a record to fetch", lambda: not errors(admin.exchange(wire.one_record("full", RECORD))))
        for quota in QUOTAS:
            tools.configs(f"--alter {quota}")
        described = sorted(line for kind in ("users", "clients", "ips") for line in tools.configs(f"--describe --entity-type {kind}").splitlines())
        change(port, tools)
        finish = real_clients(port, tools, pool, milena)
        rates = byte_rates(port, pool)
        request_time(port)
        mutations(port)
        connections(port)
        oversized(port, server != "kafka")
        finish()
        tools.process.communicate()
    return rates, described


def test_clients_get_the_rates_that_kafka_gives():
    milena = support.milena()
    rates, described = measure(milena, milena)
    kafka_rates, kafka_described = measure("kafka", milena)

    assert described == kafka_described
    for name, rate in rates.items():
        assert 0.9 < rate / kafka_rates[name] < 1.1, name
