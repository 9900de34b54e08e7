"""The queries for replication, and the alerts, on three nodes that stall and crash."""

import os
import signal
import time
from contextlib import closing

from harness.codec import batch
from harness.lab import Lab
from harness.link import Link, errors, request
from harness.waiting import until, until_equal

from proofs.monitoring.dashboards import RATE_SECONDS, Event, Verdicts, Watched
from proofs.monitoring.prometheus import Sample
from proofs.monitoring.witnesses import batches, disk_bytes, partitions

# Longer than the wait of the quorum's fetches, which count under the same name.
FOLLOWER_WAIT_MS = 900
SETTINGS = {
    "unclean.leader.election.interval.ms": 1000,
    "replica.lag.time.max.ms": 5000,
    "replica.fetch.wait.max.ms": FOLLOWER_WAIT_MS,
    "replica.fetch.max.bytes": 1000,
}


def check(lab: Lab, verdicts: Verdicts) -> None:
    cluster = Watched(lab, verdicts, 3, SETTINGS)
    cluster.milena("topic", "create", "orders", "--partitions", "1", "--set=min.insync.replicas=1")
    cluster.milena("topic", "reassign", "orders", "--to", "2", "--wait")
    cluster.milena("topic", "reassign", "orders", "--to", "2,3", "--wait")
    cluster.until_watched_for(RATE_SECONDS)
    cluster.expect('_remotetimems.*"FetchFollower"', FOLLOWER_WAIT_MS, 0.1, instance="2", percentile="0.95")

    check_stalled_follower(cluster)
    check_alerts(cluster)
    check_throttled_follower(cluster)


def write(cluster: Watched, records: int) -> None:
    data = [{"Name": "orders", "PartitionData": [{"Records": batch([int(1000 * time.time())] * records)}]}]
    with closing(Link(cluster.port(partitions(cluster)["orders", 0]["LeaderId"]))) as link:
        assert not errors(link.exchange(request("Produce", 8, Acks=-1, TimeoutMs=60_000, TopicData=data)))


def until_in_sync(cluster: Watched, nodes: set[int]) -> Event:
    until_equal("the ISR", lambda: set(partitions(cluster)["orders", 0]["IsrNodes"]), nodes)
    return Event(time.time(), {"instance": "2"})


def check_stalled_follower(cluster: Watched) -> None:
    cluster.nodes[3].freeze()
    start = time.monotonic()
    write(cluster, 1)
    waited = 1000 * (time.monotonic() - start)
    shrink = until_in_sync(cluster, {2})

    cluster.expect('_remotetimems.*"Produce"', waited, 0.1)
    cluster.until_watched_for(4)
    cluster.expect("isrshrinks", lambda: cluster.rates([shrink]), 0.1)
    cluster.expect("isrexpands", 0)

    cluster.nodes[3].process.send_signal(signal.SIGCONT)
    expansion = until_in_sync(cluster, {2, 3})
    cluster.until_watched_for(4)
    cluster.expect("isrexpands", lambda: cluster.rates([expansion]), 0.1)


def until_firing(cluster: Watched, *names: str) -> None:
    """Waits until exactly these alerts fire."""
    until_equal("the alerts", lambda: {alert["alertname"].split()[0] for alert in cluster.prometheus.firing()}, set(names))


def check_alerts(cluster: Watched) -> None:
    until_firing(cluster)
    cluster.expect("^count.*leadercount", 3)
    cluster.expect("underreplicated|underminisr|offlinepartitions|imbalance|uncleanleader", 0)

    cluster.nodes[3].kill()
    until_firing(cluster, "UnderReplicatedPartitions")
    cluster.expect("^count.*leadercount", 2)
    cluster.expect("underreplicated", 1)

    write(cluster, 1)
    cluster.milena("topic", "alter", "orders", "--set=min.insync.replicas=2")
    until_firing(cluster, "UnderReplicatedPartitions", "UnderMinIsrPartitionCount")
    cluster.expect("underminisr", 1)

    cluster.nodes[2].kill()
    until_firing(cluster, "ActiveControllerCount")

    # As in Kafka, each of the two running controllers counts the partition.
    start_with_cold_cache(cluster, 3)
    until_firing(cluster, "OfflinePartitionCount")
    cluster.expect("offlinepartitions", 2)

    cluster.milena("topic", "alter", "orders", "--set=unclean.leader.election.enable=true")
    until_in_sync(cluster, {3})
    cluster.expect("uncleanleader", 1)
    cluster.expect("offlinepartitions", 0)
    cluster.expect("imbalance", 2)

    # As with Kafka, this alert compares a total with 0, so it lasts until that controller restarts.
    cluster.nodes[2].start()
    until_firing(cluster, "UncleanLeaderElectionsPerSec")


def start_with_cold_cache(cluster: Watched, node: int) -> None:
    for path in cluster.lab.folder.glob(f"node{node}/*/*.log"):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    process = cluster.nodes[node]
    process.start()
    process.until_printed(cluster.READY)
    cluster.expect("disk_read_bytes", lambda: [Sample({}, disk_bytes(process.process.pid, "read"))], instance=str(node))


def check_throttled_follower(cluster: Watched) -> None:
    def stored(node: int) -> int:
        return sum(each.records for each in batches(cluster, node, "orders", 0))

    for _ in range(10):
        write(cluster, 5000)
    cluster.expect("maxlag", 0)

    cluster.start("move", "topic", "reassign", "orders", "--to", "3,2,1", "--wait", "--throttle", "5000")
    until("the new replica has begun", lambda: stored(1))
    cluster.expect("maxlag", lambda: [Sample({"instance": "1"}, stored(3) - stored(1))])
