"""Generated command lines give the same output and exit code with Kafka's tools and with ours. SEED draws others."""

import re
import signal

import pytest
from harness import programs
from harness.cluster import CLUSTER_ID, Cluster
from harness.lab import Lab, Process, free_port, run
from harness.secured import SecuredCluster
from harness.tools import run_tool
from harness.waiting import until

from .pair import Pair, draw

SERIALIZATION = "org.apache.kafka.common.serialization"


@pytest.fixture(scope="module")
def cluster(shared_lab: Lab) -> SecuredCluster:
    cluster = SecuredCluster(shared_lab)
    for topic, partitions in [("orders", 3), ("a-topic-with-a-long-name", 12)]:
        cluster.milena("topic", "create", topic, "--partitions", str(partitions))
        for partition in range(3):
            cluster.milena("produce", topic, "--partition", str(partition), stdin="1234\n" * (partition + 3))
    return cluster


@pytest.fixture
def server(cluster: Cluster) -> str:
    return f"--bootstrap-server {cluster.bootstrap}"


def test_topics(pair: Pair, server: str) -> None:
    for line in draw(
        150,
        "--create --topic{ |=}%{a|b|c.d|c_d|e|f|g!} {|--if-not-exists} {|--partitions {1|2|3|0}} {|--replication-factor 1}"
        " {|--config retention.ms=60000} {|--config cleanup.policy=compact,delete --config segment.ms=900000}",
        "--describe --topic %{a|b|.*|a,%e} {|--if-exists} {|||--topics-with-overrides|--at-min-isr-partitions}"
        " {|--partition-size-limit-per-response 2}",
        "--alter --topic %{a|b|e} --partitions {2|4|3 --replica-assignment 1,1,1} {|--if-exists}",
        "{--list|--list|-list|--li} {|--exclude-internal} {|--topic {%.*|none}} {|||stray|--delete|--partitions 1|--nothing}",
        "{--delete --topic %{a|b|[cef].*} {|--if-exists}|--create --topic %{a|h} --replica-assignment {1,1|7}|--delete}",
    ):
        pair.compare(f"topics {server} {line}", varying=r"TopicId: \S+")
    for line in ["", "--help", "--list", f"{server} --create --topic %x --replication-factor 2", f"{server} --describe"]:
        pair.compare(f"topics {line}", varying="(?s).*" if line == "--help" else "")
    pair.check()


def test_configs(pair: Pair, server: str) -> None:
    pair.compare(f"topics {server} --create --topic %set")
    topic = "{--topic |--entity-type topics --entity-name }%{set|set|none}"
    client = "{--user %u|--client %c|--user %u --client-defaults|--entity-type clients --entity-default --entity-type users --entity-name %u}"
    for line in draw(
        180,
        "--alter " + topic + " {--add-config {retention.ms=5000|cleanup.policy=[compact,delete],segment.ms=70000|x=1|y}|--delete-config retention.ms}",
        "--describe {|--all} " + topic,
        "--alter " + client + " {--add-config {producer_byte_rate=1024|consumer_byte_rate=20000000,request_percentage=2.5|x=1}|--delete-config producer_byte_rate}",
        "--describe " + client,
        "--alter --user %u {--add-config SCRAM-SHA-{256|512}=[{|iterations={5000|1},}password=a=b]|--delete-config SCRAM-SHA-256}",
        "--alter {--broker 1|--broker-defaults|--entity-type brokers} {--add-config log.retention.ms=99000000|--delete-config log.retention.ms}",
        "--describe {--broker {1|7|x}|--broker 1 --all|--broker-defaults|--broker-logger 1|--group %g|--client-metrics %m|--user-defaults}",
        "--alter {--group %g --add-config consumer.session.timeout.ms=50000|--client-metrics %m --add-config interval.ms=5000"
        "|--broker-logger 1 --add-config {kafka.log|none}=ERROR|{--ip 127.0.0.9|--ip-defaults} --add-config connection_creation_rate=9000}",
        "--describe --entity-type {topics|users|clients|brokers|ips|groups|client-metrics|broker-loggers|cats} {||--entity-default}",
    ):
        pair.compare(f"configs {server} {line}")
    pair.check()


def test_acls(pair: Pair, server: str) -> None:
    resource = "{--topic %t|--topic %t --group %g|--topic %u --transactional-id %x|--cluster} {||--resource-pattern-type {prefixed|ANY|match}}"
    entry = (
        "{--allow-principal User:%{a|b} {|--allow-host 127.0.0.9}|--deny-principal User:%a}"
        " {|--operation {Read|describe|DescribeConfigs --operation Alter}|--producer {|--idempotent}|--consumer|--producer --consumer}"
    )
    for line in draw(
        180,
        f"--add {resource} {entry}",
        f"--add {resource} {entry}",
        f"--list {resource}",
        f"--remove --force {resource} {entry}",
        "--list --principal User:%{a|b}",
        "{--remove --force --topic %u|--list|--add --topic %t|--add --allow-principal User:%a}",
    ):
        pair.compare(f"acls {server} {line}")
    pair.check()


def test_offsets(pair: Pair, server: str) -> None:
    for line in draw(
        50,
        "{|--topic {orders|a-.*|none}} {|--partitions {0|1,11|x}} {|--time {-1|-2|earliest|max-timestamp|-4|5|9999999999999|x}}",
        "--topic-partitions {orders|a-.*|}:{1|1-3|2-|-2}{|,orders} {|--exclude-internal-topics}",
    ):
        pair.compare(f"get-offsets {server} {line}")
    pair.compare(f"get-offsets {server.replace('127.0.0.1', '')} --topic orders")
    pair.check()


def test_producer_and_consumer(pair: Pair, server: str) -> None:
    pair.compare(f"topics {server} --create --topic %lines")
    for line in draw(
        25,
        "{|--sync} {|--compression-codec {|lz4}} {|--request-required-acks {1|-1}} {|--producer-property linger.ms=1} --timeout 1"
        " {|--property parse.key=true {|--property key.separator=:}} {|--property parse.headers=true}"
        " {|--property null.marker=NIL} {|--property ignore.error=true}",
    ):
        pair.compare(f"console-producer {server} --topic %lines {line}", "a:1,b:NIL\tk:ü\tv\rNIL\tNIL\tx:\r\nplain\n\nNIL")
    pair.compare(f"get-offsets {server} --topic %lines")

    consumer = f"console-consumer {server} --consumer-property fetch.max.wait.ms=10"
    everything = "--property print.key=true --property print.headers=true --from-beginning --timeout-ms 3000"
    pair.compare(f"{consumer} --topic %lines {everything}")
    for line in draw(
        40,
        "{--topic %lines {|--group %reader|--partition 0}|--include %li.*} --from-beginning --max-messages {1|2}"
        " {|--property print.{key|offset|partition|headers|epoch}=true} {|--property {print.value=false|null.literal=-|line.separator=;}}",
        "--topic orders {--partition 2|--partition 1|} --offset {1|earliest|-3} --max-messages 2 {|--property print.timestamp=true}"
        " {|--isolation-level read_committed} {|--value-deserializer " + SERIALIZATION + ".{String|Integer|Float|Long}Deserializer}"
        " {|--skip-message-on-error}",
    ):
        pair.compare(f"{consumer} {line}")
    pair.compare(f"consumer-groups {server} --describe --group %reader")
    pair.check()


def test_groups(pair: Pair, cluster: Cluster, server: str) -> None:
    for group, setting in [("classic", "group.instance.id=one"), ("modern", "group.protocol=consumer")]:
        line = f"kafka-console-consumer {server} --topic orders --from-beginning --group {group}"
        line += f" --command-property {setting} --command-property enable.auto.commit=false"
        Process(cluster.lab, group, line.split(), executable=programs.milena()).until_printed("1234")
    plan = cluster.lab.folder / "plan.csv"
    plan.write_text("orders,0,1\norders,2,99\n")

    for line in draw(
        160,
        "--reset-offsets --group {%a|%a|%b|classic} {--topic orders|--topic a-topic-with-a-long-name:0,2|--all-topics}"
        " {--to-{earliest|latest|current|offset {2|99}|datetime 20{01|99}-01-01T00:00:00.000}|--shift-by -1|--by-duration PT1H"
        f"|--from-file {plan}" + "} {--execute|--execute|--dry-run|} {|||--export}",
        "--describe {--group {%a|%b|classic|modern|none}|--all-groups} {|--offsets|--members|--state} {|--verbose}",
        "--list {|--state {|stable|Empty,Stable|x}} {|--type {|consumer|classic|share}}",
        "{--delete --group {%b|classic}|--delete-offsets --group {%a|none|modern} --topic orders{|:1}|--validate-regex a.*|--describe}",
    ):
        pair.compare(f"consumer-groups {server} {line}")
    plan.write_text("another,orders,0,1\n")
    pair.compare(f"consumer-groups {server} --reset-offsets --group %a --from-file {plan} --dry-run")
    pair.check()


def test_a_user_without_rights(pair: Pair, cluster: SecuredCluster) -> None:
    login = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="ann-pw";'
    settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256", "sasl.jaas.config": login}
    flags = f"--bootstrap-server {cluster.addresses['users1']} --command-config {cluster.lab.properties('ann', settings)}"
    for line in [
        "topics --list",
        "topics --create --topic no",
        "acls --list",
        "cluster cluster-id",
        "consumer-groups --list",
        "log-dirs --describe",
        "leader-election --election-type preferred --all-topic-partitions",
        "reassign-partitions --list",
        "broker-api-versions",
        "consumer-groups --delete --group no",
        "console-producer --sync --topic orders",
        "groups --list",
        "share-groups --list",
        "share-groups --describe --group no",
        "streams-groups --list",
        "streams-groups --describe --group no",
    ]:
        pair.compare(f"{line} {flags}", "a record\n", varying="(?<=GroupAuthorizationException).*")
    for line in ["transactions {} list", "transactions {} describe --transactional-id no", "features {} describe"]:
        pair.compare(line.format(flags))
    pair.compare(f"features {flags} upgrade --feature share.version=2")
    pair.check()


def test_three_nodes(pair: Pair) -> None:
    with Lab() as lab:
        cluster = Cluster(lab, nodes=3, settings={"broker.rack": "r1"})
        server = f"--bootstrap-server {cluster.addresses['client1']}"
        pair.compare(f"topics {server} --create --topic %wide --replica-assignment 1:2:3,3:2:1 --config min.insync.replicas=2")
        pair.compare(f"topics {server} --create --topic %narrow --replica-assignment 1,3")
        pair.compare(f"broker-api-versions {server}")

        for nodes in [server, *(f"--bootstrap-controller {cluster.addresses[f'controller{node}']}" for node in (1, 2))]:
            pair.compare(f"cluster cluster-id {nodes}")
            pair.compare(f"cluster list-endpoints {nodes}")
            pair.compare(f"configs {nodes} --alter --broker-defaults --add-config log.retention.ms=99000000")
            pair.compare(f"configs {nodes} --describe --broker-logger 2")
            pair.compare(f"metadata-quorum {nodes} describe --status", varying=r"^(High|Max)\S+ +-?\d+")
            for view in ["--replication", "--replication --human-readable", "", "--status --human-readable"]:
                pair.compare(f"metadata-quorum {nodes} describe {view}", varying=r"(?<=\t)\d+( ms ago)? *(?=\t)")

        cluster.nodes[3].kill(signal.SIGTERM)
        offline = f"kafka-topics {server} --describe --unavailable-partitions".split()
        until("a partition is offline", lambda: run_tool(offline).output)
        for trouble in ["under-replicated", "unavailable", "under-min-isr", "at-min-isr"]:
            pair.compare(f"topics {server} --describe --{trouble}-partitions")
        pair.compare(f"cluster list-endpoints {server} --include-fenced-brokers")
        pair.compare(f"cluster unregister {server} --id 9")
        assert run_tool(f"kafka-cluster unregister {server} --id 3".split()).output == "Broker 3 is no longer registered.\n"
    pair.check()


def test_storage_and_voters(pair: Pair) -> None:
    with Lab() as lab:
        leader = f"127.0.0.1:{free_port()}"
        for node, name in enumerate(["first", "zzk", "zzm"], 1):
            address = leader if node == 1 else f"127.0.0.1:{free_port()}"
            roles = {"node.id": node, "process.roles": "controller", "controller.listener.names": "CONTROLLER"}
            places = {"listeners": f"CONTROLLER://{address}", "log.dirs": lab.folder / name}
            lab.properties(name, {**roles, **places, "controller.quorum.bootstrap.servers": leader})

        own = r"(?<=id[= ])\S+|(?<=controller )\d|\d+$"
        file = f"{lab.folder}/%.properties"
        formatting = f"format -t {CLUSTER_ID} -c {file} -r 4.3"
        for line in [f"info -c {file}", formatting, f"{formatting} -N", f"{formatting} -N", f"{formatting} -N -g", f"info -c {file}"]:
            pair.compare(f"storage {line}", varying=own)
        for release in ["4.0", "4.1-IV1", "4.2", "4.3.1", "9.9"]:
            pair.compare(f"storage version-mapping -r {release}")
        for side in ["zzk", "zzm"]:
            (lab.folder / f"{side}-alone").write_text(f"{(lab.folder / 'first.properties').read_text()}log.dirs={lab.folder}/{side}-data")
        pair.compare(f"storage format -t {CLUSTER_ID} -c {lab.folder}/%-alone -r 4.1 --standalone")
        pair.compare("storage random-uuid", varying=r"^[\w-]{22}$")

        run([programs.milena(), "format", "-t", CLUSTER_ID, "-c", lab.folder / "first.properties", "--standalone"])
        for name in ["first", "zzk", "zzm"]:
            Process(lab, name, [programs.milena(), "serve", "-c", lab.folder / f"{name}.properties"]).until_printed(Cluster.READY)

        quorum = f"metadata-quorum --bootstrap-controller {leader}"
        for flag in ["--dry-run", "", ""]:
            pair.compare(f"{quorum} --command-config {file} add-controller {flag}", varying=own)
        pair.compare(f"{quorum} describe --status", varying=r"^(High|Max)\S+ +-?\d+")

        [directory] = re.findall("directory.id=(.*)", (lab.folder / "zzm/meta.properties").read_text())
        removal = f"{quorum} remove-controller -i 3 --controller-directory-id={directory}"
        pair.compare(f"{removal} --dry-run")
        assert run_tool(f"kafka-{removal}".split()).code == 0
        pair.compare(removal)
    pair.check()
