"""Kafka's tools and the variables of its images. tests/proofs/tools compares many more lines with Kafka's own tools."""

import json
import os
import re
import shlex
import shutil

from harness import programs, scenes
from harness.cluster import Cluster
from harness.lab import Lab, Process, free_port, run
from harness.secured import SecuredCluster
from harness.tools import Ended, NodeOfVariables, run_tool
from harness.waiting import until


def call(node: Cluster | NodeOfVariables, line: str, stdin: str = "") -> Ended:
    return run_tool([*shlex.split(line), "--bootstrap-server", node.bootstrap], stdin)


def test_a_script_for_kafka(lab: Lab) -> None:
    cluster = SecuredCluster(lab)
    for line, code, output in [
        ("/opt/kafka/bin/kafka-topics.sh --create --topic parcels", 0, "Created topic parcels.\n"),
        ("kafka-topics --create --topic parcels", 1, "Error while executing topic command : Topic 'parcels' already exists.\n"),
        ("kafka-topics --create --topic parcels --if-not-exists", 0, ""),
        ("kafka-topics -list || exit 1", 0, "parcels\n"),
        ("kafka-configs --alter --topic parcels --add-config cleanup.policy=[compact,delete]", 0, "Completed updating config for topic parcels.\n"),
        ("kafka-console-producer --topic parcels --property parse.key=true --property key.separator=:", 0, ""),
        ("kafka-get-offsets --topic parcels --time -1", 0, "parcels:0:2\n"),
        ("kafka-console-consumer --topic parcels --group g --from-beginning --max-messages 1 --property print.key=true", 0, "a\t1\n"),
        ("kafka-consumer-groups --reset-offsets --group g --all-topics --to-current --export", 0, "parcels,0,1\n\n"),
        ("kafka-acls --list --principal User:ann", 0, "ACLs for principal `User:ann`\n"),
        ("kafka-cluster cluster-id", 0, f"Cluster ID: {cluster.cluster_id}\n"),
        # A compacted topic refuses records without a key. Kafka's tool would end with 0.
        ("kafka-console-producer --topic parcels", 1, ""),
        # The group gets a record again that could not be printed.
        ("kafka-console-consumer --topic parcels --group g --value-deserializer LongDeserializer", 1, ""),
        ("kafka-console-consumer --topic parcels --group g --max-messages 1", 0, "2\n"),
    ]:
        ended = call(cluster, line, "a:1\nb:2\n")
        assert (ended.code, ended.output) == (code, output), f"{line}: {ended.errors}"

    assert run_tool(["cub", "kafka-ready", "-b", cluster.bootstrap, "1", "60"]).code == 0
    assert run_tool(["cub", "kafka-ready", "-b", cluster.bootstrap, "2", "1"]).code == 1


def test_what_a_tool_lacks_is_refused_by_name(cluster: Cluster) -> None:
    file = cluster.lab.properties("client", {"interceptor.classes": "Decrypt"})
    for line, name in [
        ("kafka-topics --list --zookeeper", "--zookeeper"),
        ("kafka-console-producer --topic t --line-reader Mine", "--line-reader"),
        ("kafka-console-producer --topic t --producer-property partitioner.class=Mine", "partitioner.class"),
        (f"kafka-consumer-perf-test --topic t --messages 1 --consumer.config {file}", "interceptor.classes"),
        ("kafka-console-producer --topic t --producer-property interceptor.classes=Encrypt", "interceptor.classes"),
        ("kafka-console-producer --topic t --producer-property transactional.id=t", "transactional.id"),
        ("kafka-console-producer --topic t --producer-property security.protocl=SSL", "security.protocl"),
        ("kafka-console-consumer --topic t --formatter Mine", "--formatter"),
        ("kafka-consumer-groups --delete --group g --dry-run", "--dry-run"),
        ("kafka-streams-groups --describe --group g --topology", "--topology"),
        ("kafka-share-groups --delete-offsets --group g --topic t --all-topics", "--all-topics"),
        ("kafka-console-share-consumer --topic t --command-property isolation.level=read_committed", "isolation.level"),
    ]:
        ended = call(cluster, line)
        assert (ended.code, ended.output) == (1, "")
        assert name in ended.errors


def printed(cluster: Cluster, line: str, stdin: str = "") -> str:
    ended = call(cluster, line, stdin)
    assert ended.code == 0, f"{line}: {ended}"
    return ended.output


def rows(table: str) -> list[list[str]]:
    """The cells below the heading."""
    return [line.split() for line in table.strip().splitlines()[1:]]


def test_a_share_group(lab: Lab) -> None:
    cluster = Cluster(lab, settings=scenes.SETTINGS)
    cluster.milena("topic", "create", "jobs", "--partitions", "1")
    cluster.milena("produce", "jobs", stdin="a\nb\nc\n")
    assert rows(printed(cluster, "kafka-share-groups --reset-offsets --group g --topic jobs --to-offset 1 --execute")) == [["g", "jobs", "0", "1"]]

    consumer = "kafka-console-share-consumer --topic jobs --group g --max-messages 1 --property print.delivery=true"
    assert printed(cluster, f"{consumer} --release") == "Delivery:1\tb\n"
    assert printed(cluster, consumer) == "Delivery:2\tb\n"
    # The group gets a record again that could not be printed.
    assert call(cluster, f"{consumer} --value-deserializer LongDeserializer").code == 1
    assert printed(cluster, f"{consumer} --reject") == "Delivery:2\tc\n"
    assert rows(printed(cluster, "kafka-share-groups --describe --group g")) == [["g", "jobs", "0", "3", "0"]]

    printed(cluster, "kafka-consumer-groups --reset-offsets --group other --topic jobs --to-earliest --execute")
    assert rows(printed(cluster, "kafka-groups --list --share")) == [["g", "Share", "share"]]
    assert "Group 'other' is not a share group" in printed(cluster, "kafka-share-groups --delete --group g --group other")
    assert rows(printed(cluster, "kafka-groups --list")) == [["other", "Classic"]]


def test_a_streams_group(lab: Lab) -> None:
    cluster = Cluster(lab, settings=scenes.SETTINGS)
    cluster.milena("topic", "create", "words", "--partitions", "1")
    cluster.milena("produce", "words", stdin="a\nb\n")
    scenes.join_streams_group(cluster, "app", "words")
    assert ["app", "words", "0", "2"] in rows(printed(cluster, "kafka-streams-groups --describe --group app"))
    assert "ACTIVE: 0:[0]; 1:[0];" in printed(cluster, "kafka-streams-groups --describe --group app --members")

    # Nothing is deleted while the group runs, or after a refused reset.
    topics = printed(cluster, "kafka-topics --list")
    deletion = "kafka-streams-groups --delete --group app --delete-all-internal-topics"
    assert "is not EMPTY" in printed(cluster, deletion)
    scenes.leave_streams_group(cluster, "app")
    reset = "kafka-streams-groups --reset-offsets --group app --input-topic words --to-earliest --execute --delete-all-internal-topics"
    assert "not part of the group" in printed(cluster, reset)
    assert printed(cluster, "kafka-topics --list") == topics

    printed(cluster, deletion)
    assert printed(cluster, "kafka-topics --list --exclude-internal") == "app-history\nwords\n"
    assert call(cluster, "kafka-streams-groups --describe --group app").code == 1


def test_transactions_and_features(lab: Lab) -> None:
    cluster = Cluster(lab, settings=scenes.SETTINGS)
    cluster.milena("topic", "create", "ledger", "--partitions", "1")
    scenes.write_in_transaction(cluster, 7001, "ledger")
    scenes.begin_transaction(cluster, "billing", "ledger")

    def output_of(tool: str, line: str) -> str:
        ended = run_tool([tool, "--bootstrap-server", cluster.bootstrap, *line.split()])
        assert ended.code == 0, f"{line}: {ended}"
        return ended.output

    [hanging] = rows(output_of("kafka-transactions", "find-hanging --broker-id 1 --max-transaction-timeout 0"))
    assert hanging[:6] == ["ledger", "0", "7001", "0", "-1", "0"]
    assert rows(output_of("kafka-transactions", "describe --transactional-id billing"))[0][-1] == "ledger-0"
    output_of("kafka-transactions", "abort --topic ledger --partition 0 --start-offset 0")
    output_of("kafka-transactions", "forceTerminateTransaction --transactionalId billing")
    assert [row[-1] for row in rows(output_of("kafka-transactions", "describe-producers --topic ledger --partition 0"))] == ["None", "None"]

    assert output_of("kafka-features", "disable --feature share.version --dry-run") == "share.version can be disabled.\n"
    assert output_of("kafka-features", "downgrade --feature share.version=1") == "share.version was downgraded to 1.\n"
    until("the new level", lambda: re.search(r"share\.version .* FinalizedVersionLevel: 1 ", output_of("kafka-features", "describe")))


def test_a_runbook(lab: Lab) -> None:
    cluster = Cluster(lab, settings={"log.dirs": f"{lab.folder}/a,{lab.folder}/b"})
    cluster.milena("topic", "create", "orders", "--partitions", "1")
    sending = "kafka-producer-perf-test --topic orders --num-record 100 --payload-monotonic --throughput -1"
    assert printed(cluster, sending).splitlines()[-1].startswith("100 records sent")
    assert printed(cluster, "kafka-consumer-perf-test --topic orders --messages 100 --hide-header --timeout 300000").split(", ")[4] == "100"

    election = "kafka-leader-election --election-type preferred --topic orders --partition 0"
    assert printed(cluster, election) == "Valid replica already elected for partitions orders-0\n"

    file = lab.folder / "plan.json"
    file.write_text('{"version": 1, "topics": [{"topic": "orders"}]}')
    lines = printed(cluster, f"kafka-reassign-partitions --generate --topics-to-move-json-file {file} --broker-list 1").splitlines()
    plan = json.loads(lines[-1])
    assert plan == {"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1], "log_dirs": ["any"]}]}

    [other] = {f"{lab.folder}/a", f"{lab.folder}/b"} - set(json.loads(lines[1])["partitions"][0]["log_dirs"])
    plan["partitions"][0]["log_dirs"] = [other]
    file.write_text(json.dumps(plan))
    reassign = f"kafka-reassign-partitions --reassignment-json-file {file}"
    printed(cluster, f"{reassign} --execute --replica-alter-log-dirs-throttle 7654321")
    until("the throttle is set", lambda: "7654321" in printed(cluster, "kafka-configs --describe --broker 1"))
    until("the replica has moved", lambda: "orders-0-1 completed successfully" in printed(cluster, f"{reassign} --verify"))
    until("the throttle is removed", lambda: "7654321" not in printed(cluster, "kafka-configs --describe --broker 1"))

    [broker] = json.loads(printed(cluster, "kafka-log-dirs --describe --topic-list orders").splitlines()[-1])["brokers"]
    assert [directory["logDir"] for directory in broker["logDirs"] if directory["partitions"]] == [other]

    segment = lab.folder / f"{0:020}.log"
    batches = (lab.folder / other / "orders-0" / segment.name).read_bytes()
    for tail, last_line in [(bytes(100), "payload: 99"), (b"torn", f"invalid bytes at the end of {segment.name}")]:
        segment.write_bytes(batches + tail)
        assert run_tool(["kafka-dump-log", "--print-data-log", "--files", str(segment)]).output.endswith(f"{last_line}\n")

    # The first batch claims to be compressed.
    segment.write_bytes(batches[:22] + b"\x01" + batches[23:] + batches)
    damaged = run_tool(["kafka-dump-log", "--print-data-log", "--files", str(segment)])
    assert damaged.code == 1 and damaged.output.endswith("payload: 99\n")

    index = segment.with_suffix(".index")
    for content, last_line in [(b"", "is empty."), (bytes(19) + b"\x07" + bytes(60), "offset: 7 position: 0")]:
        index.write_bytes(content)
        assert run_tool(["kafka-dump-log", "--files", str(index)]).output.endswith(f"{last_line}\n")

    file.write_text('{"partitions": [{"topic": "absent", "partition": 0, "offset": 1}, {"topic": "orders", "partition": 0, "offset": 98}]}')
    assert printed(cluster, f"kafka-delete-records --offset-json-file {file}").endswith("partition: orders-0\tlow_watermark: 98\n")
    assert [record["value"] for record in cluster.records("orders")] == ["98", "99"]


def test_lines_may_end_with_cr(cluster: Cluster) -> None:
    printed(cluster, "kafka-console-producer --topic letters", "a\rb\r\n\rc\n")
    assert [record["value"] for record in cluster.records("letters")] == ["a", "b", "", "c"]


def test_a_property_without_effect_gets_a_warning(cluster: Cluster) -> None:
    printed(cluster, "kafka-console-producer --topic letters --producer-property send.buffer.bytes=65536", "a")
    for key, value in [
        ("exclude.internal.topics", "false"),
        ("interceptor.classes", ""),
        ("partition.assignment.strategy", "org.apache.kafka.clients.consumer.StickyAssignor"),
    ]:
        ended = call(cluster, f"kafka-console-consumer --topic letters --from-beginning --max-messages 1 --consumer-property {key}={value}")
        assert (ended.code, ended.output) == (0, "a\n")
        assert f"`{key}` is ignored" in ended.errors


def test_formatters_show_commits_and_transactions(cluster: Cluster) -> None:
    printed(cluster, "kafka-producer-perf-test --topic letters --num-records 3 --record-size 1 --throughput -1 --transactional-id till")
    printed(cluster, "kafka-console-consumer --topic letters --group readers --from-beginning --max-messages 1")

    for topic, name, text in [
        ("__consumer_offsets", "org.apache.kafka.tools.consumer.Offsets", '{"group":"readers","topic":"letters","partition":0}},"value":{"version":4,"data":{"offset":1,'),
        ("__transaction_state", "kafka.coordinator.transaction.TransactionLog$TransactionLog", '"transactionStatus":"CompleteCommit"'),
    ]:
        line = f"kafka-console-consumer --bootstrap-server {cluster.bootstrap} --topic {topic} --from-beginning"
        line += f" --formatter {name}MessageFormatter"
        Process(cluster.lab, topic, line.split(), executable=programs.milena()).until_printed(text)


def test_bash_runs_the_script_of_a_tool(lab: Lab) -> None:
    (lab.folder / "kafka-topics").symlink_to(programs.milena())
    shutil.copy(programs.ROOT / "deploy/tool.sh", lab.folder / "kafka-topics.sh")
    for shell in [[], ["bash"]]:
        assert "Milena" in run(["env", f"PATH={lab.folder}:{os.environ['PATH']}", *shell, "kafka-topics.sh", "--version"])


def test_a_tool_waits_for_its_broker(lab: Lab, cluster: Cluster) -> None:
    cluster.nodes[1].kill()
    assert call(cluster, "kafka-broker-api-versions").code == 1

    line = ["kafka-topics", "--create", "--topic", "early", "--bootstrap-server", cluster.bootstrap]
    tool = Process(lab, "tool", line, executable=programs.milena())
    tool.until_printed("still waiting")
    cluster.nodes[1].start()
    assert tool.process.wait() == 0


def test_topics_and_log_levels_from_variables(lab: Lab) -> None:
    node = NodeOfVariables(
        lab,
        KAFKA_CREATE_TOPICS="parcels:3:1, owners:1:1:compact,wide:1:2",
        KAFKA_LOG4J_ROOT_LOGLEVEL="info",
        KAFKA_LOG4J_LOGGERS="kafka.log=ERROR,kafka.controller=LOUD",
        KAFKA_AUTHORIZER_CLASS_NAME="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    )
    for text in ["created topic owners", "tries again: creating topic wide", "`LOUD` is not a level"]:
        node.until_printed(text)

    node.kill()
    node.variables["KAFKA_SUPER_USERS"] = "User:ANONYMOUS"
    node.start()
    node.until_printed(Cluster.READY)
    assert "PartitionCount: 3" in call(node, "kafka-topics --describe --topic parcels").output
    assert "cleanup.policy=compact" in call(node, "kafka-topics --describe --topic owners").output
    assert {"root=INFO", "kafka.log=ERROR"} < set(call(node, "kafka-configs --describe --broker-logger 1").output.split())

    assert "`parcels:x` is not NAME" in NodeOfVariables(lab, KAFKA_CREATE_TOPICS="parcels:x").refusal()


def test_only_a_single_broker_for_zookeeper_starts(lab: Lab) -> None:
    zookeeper = f"127.0.0.1:{free_port()}"
    one_of_two = NodeOfVariables(lab, KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper, KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR="2")
    assert "\n  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: " in one_of_two.refusal()

    single = NodeOfVariables(lab, KAFKA_ZOOKEEPER_CONNECT=zookeeper, KAFKA_BROKER_ID="1001")
    single.until_printed(Cluster.READY)

    # A suspicion does not lock data away.
    single.kill()
    single.variables["KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR"] = "2"
    single.start()
    single.until_printed(Cluster.READY)
