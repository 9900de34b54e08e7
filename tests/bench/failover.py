"""Measures how long a partition accepts no records after its leader is killed or frozen.

There are three nodes, each broker and controller, and a topic with three replicas and min.insync.replicas=2. Each round kills
the leader's process with SIGKILL. Then it does what a client does: it asks the
other nodes for the leader and produces a record with acks=all, until one is acknowledged. That is the measured time. Then the
node is restarted, and the next round begins when all three replicas are in sync. Sometimes the killed node is also the active
controller. --controller kills the active controller, and measures the time until a topic can be created.
--pauses freezes the leader for each of these numbers of seconds, and measures the time until the next acknowledged record; the
table also shows how often the partition had a new leader by then.

Both servers run with their defaults, one after the other.
"""

import contextlib
import os
import signal
import threading
import time

from first_ack import METADATA, TOPIC
from harness import waiting
from harness.servers import running
from harness.link import Link, errors, produce_request, request
from paired import compare_servers, numbers, parser

ALREADY_EXISTS = 36
# a frozen node accepts connections but never responds
SILENCE_SECONDS = 1.0


class NotYet(Exception):
    """The server responded with a retriable error."""


def ask(port, sent, allowed=None):
    with contextlib.closing(Link(port)) as link:
        link.socket.settimeout(SILENCE_SECONDS)
        reply = link.exchange(sent)
    if errors(reply) - {allowed}:
        raise NotYet(reply)
    return reply


def partition(port):
    """The partition's leader, its port, and the number of in-sync replicas, according to the node on `port`."""
    reply = ask(port, METADATA)
    ports = {broker["NodeId"]: broker["Port"] for broker in reply["Brokers"]}
    [found] = reply["Topics"][0]["Partitions"]
    if found["LeaderId"] not in ports:
        raise NotYet("the partition has no leader")
    return found["LeaderId"], ports[found["LeaderId"]], len(found["IsrNodes"])


def produce(port):
    ask(port, produce_request(b"x" * 100, TOPIC))


def active_controller(port):
    """The leader of the metadata quorum, according to the node on `port`."""
    reply = ask(port, request("DescribeQuorum", 0, Topics=[{"TopicName": "__cluster_metadata", "Partitions": [{}]}]))
    leader = reply["Topics"][0]["Partitions"][0]["LeaderId"]
    return leader if leader > 0 else None


def make_topic(port, name):
    """Creates a topic with one partition, if it does not exist."""
    topic = {"Name": name, "NumPartitions": 1, "ReplicationFactor": 1}
    return ask(port, request("CreateTopics", 4, Topics=[topic], timeoutMs=900), ALREADY_EXISTS)


def until(what, look):
    def attempt():
        with contextlib.suppress(OSError, NotYet):
            return look()

    return waiting.until(what, attempt, pause=0.002)


def measure(cluster, rounds, pause):
    """For each round, the seconds without an acknowledgement and whether the leader changed. Without `pause`, the leader is killed."""
    gaps = []
    ports = list(cluster.ports.values())

    def settled():
        leader, port, in_sync = partition(ports[len(gaps) % 3])
        if in_sync < 3:
            raise NotYet(f"{in_sync} replicas are in sync")
        # a node that was just frozen may still report the old leader, so produce a record to be sure
        produce(port)
        return leader, port

    for _ in range(rounds):
        leader, port = until("a record with three replicas in sync", settled)
        others = [other for other in ports if other != port]
        awake = threading.Event()

        def again():
            _, now, _ = partition(others[int(time.monotonic() * 1000) % 2])
            # a frozen node receives the record but does not respond
            if now == port and not awake.is_set():
                return None
            produce(now)
            return now

        def wake():
            os.kill(cluster.pid(leader), signal.SIGCONT)
            awake.set()

        os.kill(cluster.pid(leader), signal.SIGSTOP if pause else signal.SIGKILL)
        began = time.monotonic()
        alarm = threading.Timer(pause, wake)
        if pause:
            alarm.start()
        now = until("a record after it", again)
        gaps.append((time.monotonic() - began, now != port))
        if pause:
            alarm.join()
            # start the next round after a heartbeat, which Kafka's brokers send every 2 s
            time.sleep(2.5)
        else:
            cluster.start(leader)
    return gaps


def measure_controller(cluster, rounds):
    """For each round, the seconds from the kill of the active controller until a topic can be created."""
    gaps = []
    ports = list(cluster.ports.values())

    def settled():
        _, _, in_sync = partition(ports[len(gaps) % 3])
        if in_sync < 3:
            raise NotYet(f"{in_sync} replicas are in sync")
        return active_controller(ports[len(gaps) % 3])

    for _ in range(rounds):
        active = until("an active controller, and three replicas in sync", settled)
        others = [port for node, port in cluster.ports.items() if node != active]
        os.kill(cluster.pid(active), signal.SIGKILL)
        began = time.monotonic()
        until("creating a topic", lambda: make_topic(others[int(time.monotonic() * 1000) % 2], f"made-{len(gaps)}"))
        gaps.append(time.monotonic() - began)
        cluster.start(active)
    return gaps


def figures(server, options):
    with running(server, 3, [] if server == "kafka" else options.prop, "512m") as cluster:
        if options.controller:
            for gap in measure_controller(cluster, options.rounds):
                yield "active controller killed: seconds until a topic is made", gap
            return

        for pause in options.pauses:
            title = f"leader frozen for {pause} s" if pause else "leader killed"
            rounds = measure(cluster, options.rounds, pause)
            for gap, _ in rounds:
                yield f"{title}: seconds to the next acknowledged record", gap
            yield f"{title}: rounds with a new leader, of {len(rounds)}", sum(moved for _, moved in rounds)


if __name__ == "__main__":
    flags = parser(__doc__)
    flags.add_argument("--rounds", type=int, default=10)
    flags.add_argument("--controller", action="store_true", help="kill the active controller, and create a topic")
    flags.add_argument("--pauses", type=numbers, default=[0], metavar="SECONDS,...", help="freeze the leader for each of these times")
    flags.add_argument("--prop", action="append", default=[], metavar="KEY=VALUE", help="a setting of Milena's nodes")
    compare_servers(figures, flags.parse_args())
