"""The tools of runbooks and the formatters, beside Kafka's own on one cluster of three. SEED draws other lines."""

import json
import re
import signal
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, run
from harness.tools import run_tool
from harness.waiting import until

from .pair import Pair, draw

SIDES = ["zzk", "zzm"]
# Each broker chooses between its two directories.
DIRECTORY = r"(?<=/disk\d)[ab]"
DECODERS = {
    "__consumer_offsets": "--offsets-decoder",
    "__transaction_state": "--transaction-log-decoder",
    "__cluster_metadata": "--cluster-metadata-decoder",
    "__share_group_state": "--share-group-state-decoder",
}


@pytest.fixture(scope="module")
def cluster(shared_lab: Lab) -> Cluster:
    settings = {
        "auto.leader.rebalance.enable": "false",
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.num.partitions": 1,
        "share.coordinator.state.topic.num.partitions": 1,
    }
    disk = shared_lab.folder / "disk"
    return Cluster(shared_lab, nodes=3, settings=settings, settings_of=lambda _, node: {"log.dirs": f"{disk}{node}a,{disk}{node}b"})


@pytest.fixture
def server(cluster: Cluster) -> str:
    return f"--bootstrap-server {cluster.addresses['client1']}"


def ours(line: str) -> str:
    """Runs our tool for the topics of both sides."""
    output = ""
    for side in SIDES if "%" in line else [""]:
        ended = run_tool(f"kafka-{line}".replace("%", side).split())
        assert ended.code == 0, ended
        output += ended.output
    return output


def file_of(cluster: Cluster, content: object) -> str:
    for side in SIDES:
        (cluster.lab.folder / f"{side}.json").write_text(json.dumps(content).replace("%", side))
    return f"{cluster.lab.folder}/%.json"


def drawn_files(cluster: Cluster, count: int, *templates: str) -> Iterator[str]:
    """A template has the entries of `partitions`, with `<` and `>` for braces."""
    for entries in draw(count, *templates):
        yield file_of(cluster, {"partitions": json.loads(f"[{entries}]".replace("<", "{").replace(">", "}"))})


def fill(server: str, topic: str, assignment: str, records: int = 20, size: int = 10) -> None:
    ours(f"topics {server} --create --topic {topic} --replica-assignment {assignment}")
    keys = "--key-distribution range --record-key-range 20"
    ours(f"producer-perf-test {server} --topic {topic} --num-records {records} --record-size {size} --throughput -1 {keys}")


def until_moved(server: str) -> None:
    until("all moves have ended", lambda: ours(f"reassign-partitions {server} --list").startswith("No"))
    until("all copies have ended", lambda: '"isFuture":true' not in ours(f"log-dirs {server} --describe"))


@pytest.mark.section("tools", "kafka-tools")
def test_kafkas_tools_have_their_effects(pair: Pair, cluster: Cluster, server: str) -> None:
    """A comparison would not notice a wrong answer that both tools print."""

    def kafkas(tool: str, flags: str) -> str:
        ended = pair.run_kafkas(f"{tool} {server} {flags}".replace("%", "zzk"))
        assert ended.code == 0, ended
        return ended.output

    kafkas("topics", "--create --topic orders --replica-assignment 1:2,2:1")
    topics = file_of(cluster, {"version": 1, "topics": [{"topic": "orders"}]})
    assert "Proposed partition" in kafkas("reassign-partitions", f"--generate --topics-to-move-json-file {topics} --broker-list 2,3")

    moves = [{"topic": "orders", "partition": index, "replicas": replicas} for index, replicas in enumerate([[3, 2], [2, 3]])]
    plan = f"--reassignment-json-file {file_of(cluster, {'partitions': moves})}"
    begun = kafkas("reassign-partitions", f"{plan} --execute --throttle 5000000")
    assert "The inter-broker throttle limit was set to 5000000 B/s" in begun
    assert "Successfully started partition reassignments for orders-0,orders-1" in begun
    until("both have moved", lambda: kafkas("reassign-partitions", f"{plan} --verify").count("is completed") == 2)
    entities = ["--topic orders", "--broker 1", "--broker 3"]
    until("the throttle is gone", lambda: all("throttled" not in kafkas("configs", f"--describe {each}") for each in entities))
    assert "No partition reassignments found" in kafkas("reassign-partitions", "--list")
    until("the old replica is deleted", lambda: not any(cluster.lab.folder.glob("disk1?/orders-0")))

    kafkas("leader-election", "--election-type preferred --all-topic-partitions")
    preferred = r"Leader: 3\sReplicas: 3,2.*Elr: .*\n.*Leader: 2\sReplicas: 2,3"
    until("the preferred replicas lead", lambda: re.search(preferred, kafkas("topics", "--describe --topic orders")))
    assert "N/A" not in kafkas("topics", "--describe --topic orders")

    kafkas("configs", "--alter --broker 1 --add-config log.retention.ms=5000")
    until("the setting shows", lambda: "DYNAMIC_BROKER_CONFIG:log.retention.ms=5000" in kafkas("configs", "--describe --broker 1"))
    kafkas("configs", "--alter --broker 1 --delete-config log.retention.ms")

    kafkas("features", "downgrade --feature share.version=1")
    until("the level shows", lambda: re.search("share.version.*FinalizedVersionLevel: 1", kafkas("features", "describe")))
    kafkas("features", "upgrade --feature share.version=2")

    assert '"partition":"orders-0"' in kafkas("log-dirs", "--describe --broker-list 2,3")
    assert re.search("(?s)LeaderId:.*CurrentVoters:", kafkas("metadata-quorum", "describe --status"))
    assert kafkas("metadata-quorum", "describe --replication").count("Follower") == 2
    assert "Cluster ID:" in kafkas("cluster cluster-id", "")


def test_log_dirs(pair: Pair, server: str) -> None:
    fill(server, "sized", "1:2,2:3,3:1")
    for line in draw(25, "{--describe|--describe|--describe|} {|--topic-list {sized|none|none,sized,|''}} {|--broker-list {1|3,2|9|x|''}}"):
        pair.compare(f"log-dirs {server} {line}")
    pair.check()


def test_deleted_records(pair: Pair, cluster: Cluster, server: str) -> None:
    fill(server, "%old", "1:2,2:3,3:1")
    ours(f"topics {server} --create --topic %kept --config cleanup.policy=compact")
    entry = '<"topic": "%old", "partition": {0|1|2}, "offset": {0|1|2|3|-1|-2|99|"1"}>'
    for file in drawn_files(cluster, 30, entry, f"{entry}, {entry}", '{|<"topic": "%kept", "partition": 0{|, "offset": 0}>}'):
        pair.compare(f"delete-records {server} --offset-json-file {file}")
        pair.compare(f"get-offsets {server} --topic %old --time earliest")
    pair.compare(f"delete-records {server} --offset-json-file {file_of(cluster, {'version': 2, 'partitions': []})}")
    pair.check()


def test_proposals(pair: Pair, cluster: Cluster, server: str) -> None:
    fill(server, "spread", "1:2,1:2,1:2")
    generate = f"reassign-partitions {server} --generate --topics-to-move-json-file"
    for line in draw(25, "{spread|spread|spread|none|spread spread|}:--broker-list {1,2,3|2,3|1,2,9|1|2,2} {||--disable-rack-aware|--throttle 1}"):
        topics, flags = line.split(":")
        file = file_of(cluster, {"version": 1, "topics": [{"topic": topic} for topic in topics.split()]})
        pair.compare(f"{generate} {file} {flags}", varying=r'\d,\d(?=\],"log_dirs":\["any")')

    file = file_of(cluster, {"topics": [{"topic": "spread"}]})
    proposed = json.loads(ours(f"{generate} {file} --broker-list 1,2,3").splitlines()[-1])["partitions"]
    assert Counter(broker for entry in proposed for broker in entry["replicas"]) == {1: 2, 2: 2, 3: 2}
    pair.check()


def test_moves(pair: Pair, cluster: Cluster, server: str) -> None:
    fill(server, "%moved", "1:2,2:3,3:1")
    entry = '<"topic": "%moved", "partition": {0|1|2}, "replicas": {[1,2]|[3,1]|[2]|[3,2,1]}>'
    wrong = '{|<"topic": "%moved", "partition": {0|0|7}, "replicas": {[]|[1,1]|[9]|[1], "log_dirs": {[]|["/none"]}}>}'
    on_disk = f'<"topic": "%moved", "partition": 1, "replicas": [1,3], "log_dirs": ["any", "{cluster.lab.folder}/disk3{{a|b}}"]>'
    flags = draw(24, "{|--throttle {-1|9000000}} {|--replica-alter-log-dirs-throttle 8000000} {|||--disallow-replication-factor-change}")

    for file in drawn_files(cluster, 24, entry, wrong, f"{entry}, {entry}", on_disk):
        reassign = f"reassign-partitions {server} --reassignment-json-file {file}"
        pair.compare(f"{reassign} --execute --additional {next(flags)}", varying=DIRECTORY)
        until_moved(server)
        pair.compare(f"configs {server} --describe --topic %moved")
        pair.compare(f"{reassign} --verify", varying=DIRECTORY)
    pair.check()


def test_moves_in_progress(pair: Pair, cluster: Cluster, server: str) -> None:
    fill(server, "%slow", "1", records=60, size=100_000)
    file = file_of(cluster, {"partitions": [{"topic": "%slow", "partition": 0, "replicas": [2]}]})
    reassign = f"reassign-partitions {server} --reassignment-json-file {file}"
    controller = f"reassign-partitions --bootstrap-controller {cluster.addresses['controller2']}"
    for line in [
        f"{reassign} --execute --additional --throttle 1",
        f"{reassign} --execute",
        f"{reassign} --execute --additional --throttle 2",
        f"{reassign} --verify",
        f"{reassign} --list",
        f"{reassign} --cancel --throttle 1",
        f"reassign-partitions {server} --list",
        f"{controller} --list",
        f"{controller} --reassignment-json-file {file} --cancel --preserve-throttles",
        f"{reassign} --verify --preserve-throttles",
        f"configs {server} --describe --topic %slow",
        f"{reassign} --cancel",
        f"configs {server} --describe --topic %slow",
    ]:
        pair.compare(line, varying=DIRECTORY)
    pair.check()


def test_rates(pair: Pair, cluster: Cluster, server: str) -> None:
    ours(f"topics {server} --create --topic %rate")
    payloads = cluster.lab.folder / "payloads"
    payloads.write_text("\na,b\n\nc\n")
    # Of a measured figure, only the form is compared.
    figures = r"\d+(?=\.\d+ (records/|MB/|ms))|\d(?=\d* (records/|MB/|ms))"
    for line in draw(
        30,
        f"{{{server}|--producer-props acks=all bootstrap.servers={cluster.bootstrap}}} --num-records {{5|20|20|0}} --throughput {{-1|500.5}}"
        f" {{--record-size 100|--payload-monotonic|--payload-file {payloads} {{|--payload-delimiter ,}}|}}"
        " {||--transactional-id %t|--transaction-duration-ms 60000} {||--warmup-records 5} {|--key-distribution random --record-key-range 3}",
    ):
        pair.compare(f"producer-perf-test --topic %rate --reporting-interval 60000 {line}", varying=figures)
    pair.compare(f"get-offsets {server} --topic %rate")

    keyed = "--payload-monotonic --key-distribution range --record-key-range 3"
    pair.compare(f"producer-perf-test {server} --topic %keyed --num-records 7 --throughput -1 {keyed}", varying=figures)
    pair.compare(f"console-consumer {server} --topic %keyed --from-beginning --max-messages 7 --property print.key=true")

    fill(server, "read", "1", size=1000)
    for line in draw(
        16,
        "{--topic read|--include rea.} {--messages 20|--num-records 20|--num-records 21|} {|--hide-header} {||--group %perf|--from-latest}"
        " {||--show-detailed-stats} {|--date-format yyyy} {|--command-property check.crcs=true} {|--socket-buffer-size 65536}",
    ):
        # The date, the megabytes and the number of records remain.
        figures = r" \d\d:\d\d:\d\d:\d{3}|\d+\.\d{4}(?=, \d+,)|(, \d+){2}(, \d+\.\d{4}){2}$"
        pair.compare(f"consumer-perf-test {server} --timeout 3000 --command-property fetch.max.wait.ms=10 {line}", varying=figures)
    pair.check()


def test_formatters(pair: Pair, cluster: Cluster, server: str) -> None:
    ours(f"producer-perf-test {server} --topic paid --num-records 9 --record-size 9 --throughput -1 --transactional-id tüll")
    for protocol in ["classic", "consumer"]:
        group = f"--group %{protocol} --command-property group.protocol={protocol}"
        pair.compare(f"console-consumer {server} --topic paid --from-beginning --max-messages 2 {group}")
    ours(f"consumer-groups {server} --delete --group %classic")
    ours(f"configs {server} --alter --group queue --add-config share.auto.offset.reset=earliest")
    cluster.milena("consume", "paid", "--share", "--group", "queue", "--count", "3")

    for topic, names in [
        ("__consumer_offsets", ["Offsets", "GroupMetadata", "ShareGroup", "NoOp"]),
        ("__transaction_state", ["TransactionLog"]),
        ("__share_group_state", ["group.share.ShareGroupState"]),
    ]:
        count = ours(f"get-offsets {server} --topic {topic}").split(":")[2]
        for name in names:
            formatter = f"--formatter org.apache.kafka.tools.consumer.{name}MessageFormatter"
            pair.compare(f"console-consumer {server} --topic {topic} --partition 0 --from-beginning --max-messages {count} {formatter}")
    pair.check()


def test_elections(pair: Pair, cluster: Cluster, server: str) -> None:
    fill(server, "%led", "1:2,1:2,1:2,3:1")
    fill(server, "%lost", "3")
    swapped = [{"topic": "%led", "partition": index, "replicas": [2, 1]} for index in range(3)]
    ours(f"reassign-partitions {server} --execute --additional --reassignment-json-file {file_of(cluster, {'partitions': swapped})}")
    until_moved(server)
    cluster.nodes[3].kill(signal.SIGTERM)
    until("a partition is offline", lambda: ours(f"topics {server} --describe --unavailable-partitions"))

    entry = '<"topic": "%led", "partition": {0|1|2|3}>'
    lines = draw(
        40,
        "--election-type {preferred|PREFERRED|unclean} --path-to-json-file FILE",
        "--election-type {preferred|unclean|unclean|x} {--topic %{led|led|lost|none} --partition {0|0|3|9}|--topic %led|--all-topic-partitions --partition 0}",
    )
    for file in drawn_files(cluster, 40, f"{entry}{{|, {entry}}}"):
        pair.compare(f"leader-election {server} {next(lines).replace('FILE', file)}")
    pair.compare(f"leader-election {server} --election-type unclean --all-topic-partitions")
    pair.compare(f"topics {server} --describe --topic %led", varying=r"TopicId: \S+")
    pair.check()


def compare_dumps(pair: Pair, files: list[Path]) -> None:
    of_logs = draw(len(files), "{|--deep-iteration|--print-data-log} {|--skip-record-metadata} {||--max-bytes {10|700}}")
    of_indexes = draw(len(files), "{||--verify-index-only|--index-sanity-check}")
    for file in files:
        if file.suffix in {".log", ".checkpoint"}:
            topic = file.parent.name.rpartition("-")[0] if file.suffix == ".log" else "__cluster_metadata"
            # Kafka's tool adds these two fields to the records of formats v0 and v1.
            pair.compare(f"dump-log --files {file} {DECODERS.get(topic, '')} {next(of_logs)}", varying=r" isValid: true crc: \d+")
        elif file.suffix in {".index", ".timeindex", ".txnindex", ".snapshot"}:
            pair.compare(f"dump-log --files {file} {next(of_indexes)}")


def test_dumps(pair: Pair, cluster: Cluster) -> None:
    cluster.nodes[3].kill(signal.SIGTERM)
    compare_dumps(pair, sorted(cluster.lab.folder.glob("disk3?/**/*")))

    [metadata] = cluster.lab.folder.glob("disk3?/__cluster_metadata-0/*.log")
    whole = metadata.read_bytes()
    damaged = cluster.lab.folder / metadata.name
    for content in [whole[:-1], whole + b"torn", whole[:-1] + b"x", whole + b"\xff" * 99, b""]:
        damaged.write_bytes(content)
        pair.compare(f"dump-log --files {damaged},unknown.txt")
    pair.compare(f"dump-log --files {metadata} --cluster-metadata-decoder")
    pair.compare("dump-log --files 0.log")
    pair.check()


def test_dumps_of_earlier_releases(pair: Pair) -> None:
    for name in ["kafka-aged/cluster", "9a67e74/compacted", "9a67e74/platform", "15eeccb/queue"]:
        archive = programs.ROOT / f"tests/data/stored/{name}.tar.zst"
        with Lab() as lab:
            run(["tar", "--use-compress-program", programs.zstd(), "-xf", archive, "-C", lab.folder])
            compare_dumps(pair, [file for file in sorted(lab.folder.rglob("*")) if 0 < file.stat().st_size < 500_000])
    pair.check()
