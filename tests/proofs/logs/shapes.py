"""Each shape returns a topic that no longer changes, on a running server.

`python -m logs.shapes ARCHIVE` stores a log that $MILENA has compacted, for tests/data/stored.
"""

import contextlib
import signal
import sys
from collections.abc import Callable
from pathlib import Path

from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, run
from harness.servers import Servers
from harness.standalone import DefaultNode
from harness.waiting import until_equal

from .topic import SETTINGS, Topic
from .writes import Batch, transactions, unique_keys, updates

NAME = "state"
TARGET_CLUSTER_ID = "AQIDBAUGBwgJCgsMDQ4PEA"
FLAGS = [f"--set={key}={value}" for key, value in {"node.id": 1, **SETTINGS}.items() if key != "http.listeners"]


def compacted(servers: Servers) -> Topic:
    topic = Topic(servers.bootstrap(), "compacted").create()
    topic.write(updates())
    topic.compact(servers.lab.folder / "1")
    return topic


def transactional(servers: Servers) -> Topic:
    topic = Topic(servers.bootstrap(), "transactional").create()
    topic.write(transactions())
    return topic


def compacted_transactions(servers: Servers) -> Topic:
    topic = Topic(servers.bootstrap(), "compacted-transactions").create()
    topic.write(transactions() + unique_keys("last"))
    topic.compact(servers.lab.folder / "1")
    return topic


def truncated(servers: Servers) -> Topic:
    """The log starts inside a batch of its second segment, where two transactions are open."""
    topic = Topic(servers.bootstrap(), "truncated").create()
    topic.write(transactions())
    topic.delete_before(1263)
    return topic


def cleaned_earlier(lab: Lab) -> Topic:
    """Release 9a67e74 left an empty batch at the end of a segment."""
    archive = programs.ROOT / "tests/data/stored/9a67e74/compacted.tar.zst"
    run(["tar", "--use-compress-program", programs.zstd(), "-xf", archive, "-C", lab.folder])
    node = DefaultNode(lab, *FLAGS, data=lab.folder / "node")

    topic = Topic(node.address, NAME)
    for write in updates():
        topic.model.append(write)
    topic.model.compact_before(topic.segment_bases(node.data)[-1])

    topic.until_served()
    return topic


def tiered(lab: Lab) -> Topic:
    """Transactions span the segments in the store, and the border between the tiers."""
    bucket = lab.folder / "bucket"
    bucket.mkdir()
    tiering = {
        "milena.remote.storage.url": bucket.as_uri(),
        "remote.log.manager.task.interval.ms": 200,
        "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
        "log.retention.check.interval.ms": 200,
    }
    topic = Topic(Cluster(lab, settings=SETTINGS | tiering).bootstrap, NAME).create()
    topic.write(transactions())

    directory = lab.folder / "node1"
    *closed, active = topic.segment_bases(directory)
    assert len(closed) > 1
    topic.alter("remote.storage.enable=true", "local.retention.bytes=1")
    until_equal("the local segments", lambda: topic.segment_bases(directory), [active])
    return topic


def mirrored(lab: Lab) -> Topic:
    """A copy that still follows its source."""
    _, copy = _mirror(lab)
    return copy


def promoted(lab: Lab) -> Topic:
    target, copy = _mirror(lab)
    target.milena("mirror", "promote", "site", "--still-for", "100ms")
    return _write_after_cut_over(copy)


def restored(lab: Lab) -> Topic:
    backup = str(lab.folder / "backup")
    with Lab() as source_lab:
        source = Cluster(source_lab, settings=SETTINGS)
        original = _half_compacted(source)
        source.milena("backup", "run", "--to", backup, "--once")

    target = Cluster(lab, settings=SETTINGS, cluster_id=TARGET_CLUSTER_ID)
    target.milena("backup", "restore", "--from", backup)
    return _write_after_cut_over(Topic(target.bootstrap, NAME, original.model))


def repaired(lab: Lab) -> Topic:
    """The leader had a damaged record, and was rebuilt from its peers."""
    cluster = Cluster(lab, nodes=3, settings=SETTINGS)
    topic = _half_compacted(cluster)
    node = cluster.nodes[1]
    node.kill(signal.SIGTERM)

    segment = min(lab.folder.glob(f"node1/{NAME}-0/*.log"))
    sound = segment.read_bytes()
    assert b"stay" in sound
    segment.write_bytes(sound.replace(b"stay", b"STAY", 1))

    def is_replaced() -> bool:
        with contextlib.suppress(FileNotFoundError):
            return b"STAY" not in segment.read_bytes()
        return True

    node.command = [*node.command, "--set=milena.log.scrub.interval.ms=2000"]
    node.start()
    node.until("discards the damaged replica", is_replaced)
    topic.elect(1)
    return topic


# Apache Kafka can make these too.
COMMON: list[Callable[[Servers], Topic]] = [compacted, transactional, truncated, compacted_transactions]
ONLY_MILENA: list[Callable[[Lab], Topic]] = [tiered, cleaned_earlier, mirrored, promoted, repaired, restored]


def _half_compacted(cluster: Cluster) -> Topic:
    """A log with gaps in its first half, and aborted records in its second."""
    topic = Topic(cluster.bootstrap, NAME).create(cluster.ids)
    topic.write(transactions() + unique_keys("middle"))
    topic.compact(*[cluster.lab.folder / f"node{node}" for node in cluster.ids])

    # Copies get this setting too, so no cleaner changes the log while clients read it.
    topic.alter("min.compaction.lag.ms=86400000")
    topic.write(transactions())
    return topic


def _mirror(lab: Lab) -> tuple[Cluster, Topic]:
    original = _half_compacted(Cluster(lab.enter_context(Lab()), settings=SETTINGS))
    target = Cluster(lab, settings=SETTINGS, cluster_id=TARGET_CLUSTER_ID)
    target.milena("mirror", "create", "site", "--from", original.bootstrap, "--topics", NAME)

    copy = Topic(target.bootstrap, NAME, original.model)
    copy.until_served()
    return target, copy


def _write_after_cut_over(copy: Topic) -> Topic:
    # The cut-over has appended a control record, which every client must pass and none may show.
    copy.model.end += 1
    copy.write([Batch(["after"])])
    return copy


def _store(archive: Path) -> None:
    with Lab() as lab:
        node = DefaultNode(lab, *FLAGS, data=lab.folder / "node")
        topic = Topic(node.address, NAME).create()
        topic.write(updates())
        topic.compact(node.data)
        node.kill(signal.SIGTERM)

        options = ["--sparse", "--exclude=*.deleted", "--use-compress-program", programs.zstd()]
        run(["tar", *options, "-cf", archive, "-C", lab.folder, "node"])


if __name__ == "__main__":
    _store(Path(sys.argv[1]).resolve())
