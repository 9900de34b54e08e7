"""Sends every API as users with and without each permission to Milena and to Apache Kafka, and compares the answers.

The newest common version of an API is sent as every user, the older ones as three.
Then ACLs are granted and revoked with Kafka's kafka-acls, and Milena's own rules are checked.
"""

import collections
import json
import re
from uuid import UUID

import pytest
from harness import programs, schema
from harness.schema import NO_ID
from harness.servers import SMALL, Servers

from proofs.security import matrix_cases as cases
from proofs.security.matrix_cases import acl, error_codes, fetch, grant, insist, produce, revoke
from proofs.security.matrix_wire import Client, batch
from proofs.security.support import AUTHORIZER, jaas, plain, tool, until, write_properties

pytestmark = pytest.mark.section("acls", "security")

USERS = cases.users()
HOUR = 3_600_000
SETTINGS = {
    **AUTHORIZER,
    **plain("client", **{user: user for user in ["admin", "ann", "bob", *USERS]}),
    "super.users": "User:admin;User:ANONYMOUS",
    "sasl.enabled.mechanisms": "PLAIN",
    "delegation.token.secret.key": "the key of this test",
    "transaction.max.timeout.ms": HOUR,
    "group.streams.initial.rebalance.delay.ms": 0,
    **{f"group.{kind}.{key}.ms": HOUR for kind in ("consumer", "streams") for key in ("session.timeout", "max.session.timeout")},
}
DENIALS = {29, 30, 31, 53, 65}
TOPIC_DENIED, CLUSTER_DENIED, TOKEN_NOT_FOUND, SESSION_NOT_FOUND = 29, 31, 62, 70

# These differ between two runs of the same server, or are no matter of permissions. Only whether they are there is compared.
VOLATILE = re.compile(r"Port|ProducerId|LogDir|.*Bytes|PartitionSize|.*Timestamp(Ms)?|TransactionStartTimeMs|TokenId|Hmac|.*Epoch|Records|StatusDetail")
# For these only the error codes are compared: the rest describes the server's own software or log.
ONLY_CODES = {"ApiVersions", "DescribeQuorum"}


def normal(value, names):
    """The value without its order, with names for topic ids, and with messages only for denials."""
    if isinstance(value, list):
        return sorted((normal(one, names) for one in value), key=json.dumps)
    if isinstance(value, UUID):
        return names.get(value, "id" if value.int else "")
    if isinstance(value, bytes):
        return "bytes" if value.strip(b"\0") else ""
    if not isinstance(value, dict):
        return value
    result = {}
    for name, one in value.items():
        if name == "ErrorMessage" and one == "Cluster authorization failed." and "ResourceName" in value:
            # for a broker's settings Kafka leaves this default text to the client
            result[name] = ""
        elif name == "ErrorMessage":
            # Kafka prints the whole request
            result[name] = re.sub(r"^Request .* needs", "Request needs", one or "", flags=re.S) if value.get("ErrorCode") in DENIALS else ""
        elif name == "Configs" and "NumPartitions" in value:
            # the settings of a new topic have Milena's own keys and defaults
            result[name] = bool(one)
        elif name in ("AbortedTransactions", "ProtocolName") and value.get("ErrorCode") not in DENIALS:
            # with other errors, one server has null where the other has an empty value
            result[name] = one or None
        elif VOLATILE.fullmatch(name) and not isinstance(one, dict):
            result[name] = one not in (-1, None, b"", "", [])
        else:
            result[name] = normal(one, names)
    return result


def versions_of(admin):
    return {api["ApiKey"]: range(api["MinVersion"], api["MaxVersion"] + 1) for api in admin.ask("ApiVersions", 0)["ApiKeys"]}


def send_all(clients, ids, names):
    answers = {}
    for api, name, request in cases.cases(ids):
        limit = re.search(r"(?:^| )(\d+(\+|-\d+)?)$", name)
        versions = [version for version in schema.versions(api) if not limit or version in schema.span(limit[1])]
        for version in versions:
            for user in USERS if version == versions[0] else ("none", "client", "all"):
                answer = clients[user].ask(api, version, **request)
                answers[f"{api} v{version} [{name}] {user}"] = sorted(set(error_codes(answer))) if api in ONLY_CODES else normal(answer, names)
    return answers


def change_topics(clients, ids, names):
    """Real creations and deletions, also automatic ones. Each user has its own topics."""
    admin, answers = clients["admin"], {}
    for user in [user for user in USERS if re.fullmatch("none|all|client|.*Topic(Create|Delete|Describe.*)|.*ClusterCreate", user)]:
        client, (by_id, by_name, new, automatic) = clients[user], (f"t-{use}-{user}" for use in ("id", "name", "new", "automatic"))
        topic = dict(NumPartitions=1, ReplicationFactor=1)
        made = insist(admin, "CreateTopics", 7, Topics=[dict(topic, Name=name) for name in (by_id, by_name)], timeoutMs=30000)
        doomed = [dict(Name=None, TopicId=one["TopicId"]) if one["Name"] == by_id else dict(Name=by_name, TopicId=NO_ID) for one in made["Topics"]]
        answers[f"DeleteTopics v6 [existing] {user}"] = normal(client.ask("DeleteTopics", 6, Topics=doomed, TimeoutMs=30000), names)
        answers[f"CreateTopics v7 [really] {user}"] = normal(client.ask("CreateTopics", 7, Topics=[dict(topic, Name=new)], timeoutMs=30000), names)
        # The answer comes before the topic exists.
        answer = client.ask("Metadata", 12, Topics=[dict(Name=automatic)], AllowAutoTopicCreation=True)
        is_denied = answers[f"Metadata v12 [automatic] {user}"] = TOPIC_DENIED in error_codes(answer)
        if not is_denied:
            insist(admin, "Metadata", 12, Topics=[dict(Name=automatic)], AllowAutoTopicCreation=False)
    for user in "client", "withoutTopicCreate", "bob":
        if user == "bob":
            grant(admin, [acl("bob", "Group", "Read"), acl("bob", "Topic", "Describe")])
        answer = clients[user].ask("StreamsGroupHeartbeat", 0, **cases.streams_join(f"g-new-{user}", "t-data", [f"t-changelog-{user}"]))
        is_denied = answers[f"StreamsGroupHeartbeat v0 [creation] {user}"] = any("Unauthorized" in status["StatusDetail"] for status in answer["Status"])
        if not is_denied:
            insist(admin, "Metadata", 12, Topics=[dict(Name=f"t-changelog-{user}")], AllowAutoTopicCreation=False)
    return answers


def change_permissions(clients, ids, names):
    admin, ann, answers = clients["admin"], clients["ann"], {}
    read = acl("ann", "Topic", "Read")
    grant(admin, [read])
    session = ann.ask("Fetch", 16, **fetch(["t-data"], ids, SessionEpoch=0))["SessionId"]
    revoke(admin, read)
    answers["Fetch v16 [session, revoked] ann"] = normal(ann.ask("Fetch", 16, SessionId=session, SessionEpoch=1)["Responses"], names)
    grant(admin, [read])
    answers["Fetch v16 [session, granted] ann"] = normal(ann.ask("Fetch", 16, SessionId=session, SessionEpoch=2)["Responses"], names)
    revoke(admin, read)
    join = cases.consumer_join("g-pattern", "member", SubscribedTopicRegex=".*-data")
    answers["ConsumerGroupHeartbeat v1 [pattern] client"] = normal(cases.assigned(clients["client"], join), names)
    for user, owner in ("none", None), ("onlyUserCreateTokens", "owner"):
        token = clients[user].ask("CreateDelegationToken", 3, OwnerPrincipalType=owner and "User", OwnerPrincipalName=owner, MaxLifetimeMs=-1)
        answers[f"CreateDelegationToken v3 [really] {user}"] = normal(token, names)
        # Kafka's controller finds a token some time after it has created it
        until("the token", lambda: clients["all"].ask("RenewDelegationToken", 2, Hmac=token["Hmac"])["ErrorCode"] != TOKEN_NOT_FOUND)
        for api in "RenewDelegationToken", "ExpireDelegationToken":
            for sender in "all", user:
                answers[f"{api} v2 [of {user}] {sender}"] = normal(clients[sender].ask(api, 2, Hmac=token["Hmac"], RenewPeriodMs=HOUR, ExpiryTimePeriodMs=HOUR), names)
    clients["none"].send("Produce", 9, **dict(produce(["t-written"], ids, batch()), Acks=0))
    answers["Produce v9 [acks=0] none"] = clients["none"].receive()
    return answers


def state(clients, ids, names):
    """What the requests have left: a denied one must have changed nothing."""
    ask, groups = clients["admin"].ask, [dict(GroupId=group, Topics=None) for group in cases.GROUPS]
    ends = [dict(Name=name, Partitions=[dict(Timestamp=-1)]) for name in ids]
    return {
        "Metadata v12 [state] admin": sorted(topic["Name"] for topic in ask("Metadata", 12, Topics=None)["Topics"]),
        "ListOffsets v7 [state] admin": normal(ask("ListOffsets", 7, ReplicaId=-1, Topics=ends), names),
        "OffsetFetch v8 [state] admin": normal(ask("OffsetFetch", 8, Groups=groups), names),
        "ListGroups v3 [state] admin": normal(ask("ListGroups", 3), names),
        "ListTransactions v0 [state] admin": normal(ask("ListTransactions", 0), names),
        "DescribeAcls v3 [state] admin": normal(ask("DescribeAcls", 3, ResourceTypeFilter=1, ResourceNameFilter=None, PatternTypeFilter=1, PrincipalFilter=None, HostFilter=None, Operation=1, PermissionType=1), names),
    }


def own_rules(cluster, clients, ids):
    """What Apache Kafka does not have, or does differently."""
    admin, ann = clients["admin"], clients["ann"]
    keys = {schema.definition(f"{api}Request")["apiKey"] for api in [api for api, _, _ in cases.cases(ids)] + cases.NOT_COMPARED}
    assert set(versions_of(admin)) == keys, "every API that Milena serves has a case"

    session = clients["client"].ask("Fetch", 12, **fetch(["t-data"], ids, SessionEpoch=0))["SessionId"]
    stolen = clients["all"].ask("Fetch", 12, SessionId=session, SessionEpoch=1)
    clients["all"].ask("Fetch", 12, SessionId=session, SessionEpoch=-1)
    own = clients["client"].ask("Fetch", 12, SessionId=session, SessionEpoch=1)
    assert (stolen["ErrorCode"], own["ErrorCode"]) == (SESSION_NOT_FOUND, 0), "another principal can neither use nor end a fetch session"

    read = acl("ann", "Topic", "Read")
    grant(admin, [read])
    waiting = fetch(["t-data"], ids, MaxWaitMs=60000)
    waiting["Topics"][0]["Partitions"][0]["FetchOffset"] = 1
    ann.send("Fetch", 12, **waiting)
    revoke(admin, read)
    insist(admin, "Produce", 9, **produce(["t-data"], ids, batch()))
    assert TOPIC_DENIED in error_codes(ann.receive()), "a waiting fetch gets no record after its ACL is removed"

    for host, is_inside in ("127.0.0.0/30", True), ("127.0.0.2/31", False):
        grant(admin, [dict(read, Host=host)])
        assert any(error_codes(ann.ask("Fetch", 12, **fetch(["t-data"], ids)))) != is_inside, f"127.0.0.1 is {'in' if is_inside else 'not in'} {host}"
        revoke(admin, dict(read, Host=host))

    def is_logged():
        ann.ask("Heartbeat", 4, GroupId="a\nb")
        return 'principal="User:ann": Read Group "a\\nb"' in cluster.log()

    until("a denial in the audit log", is_logged)
    lines = [line for line in cluster.log().splitlines() if "milena::audit" in line or " api=" in line]
    assert any("suppressed=" in line for line in lines), "the audit log counts the denials that it leaves out"
    assert any("changed api=CreateAcls" in line and "User:ann" in line for line in lines), "the audit log has changes of ACLs"


def stock_tool(cluster, clients, ids):
    """Grants, lists and revokes with kafka-acls."""
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": jaas("PLAIN", "admin", "admin")}
    options = ["--bootstrap-server", cluster.bootstrap("CLIENT"), "--command-config", write_properties(f"{cluster.directory}/admin.properties", login)]
    producer = ["--allow-principal", "User:ann", "--producer", "--topic", "t-w", "--resource-pattern-type", "prefixed"]

    def written():
        return error_codes(clients["ann"].ask("Produce", 9, **produce(["t-written"], ids, batch())))

    before = written()
    tool("kafka-acls", *options, "--add", *producer)
    granted = written()
    listed = tool("kafka-acls", *options, "--list", "--topic", "t-written", "--resource-pattern-type", "match", "--principal", "User:ann")
    tool("kafka-acls", *options, "--remove", "--force", *producer)
    assert (before, granted, written()) == ([TOPIC_DENIED], [0], [TOPIC_DENIED]), "kafka-acls grants and revokes"
    assert sorted(re.findall(r"User:ann, host=\*, operation=(\w+)", listed)) == ["CREATE", "DESCRIBE", "WRITE"], "kafka-acls lists them"


def answers_of(server, directory, further=()):
    """The answers by request. The `further` checks follow them."""
    with Servers(server, directory, {"INTERNAL": "PLAINTEXT", "CLIENT": "SASL_PLAINTEXT"}, SETTINGS, defaults=SMALL) as cluster:
        clients = {user: Client(cluster.listener_ports[1]["CLIENT"], user) for user in ["admin", "ann", "bob", *USERS]}
        ids = cases.prepare(clients["admin"])
        names, answers = {topic_id: f"id of {name}" for name, topic_id in ids.items()}, {}
        for step in send_all, change_topics, change_permissions, state:
            answers.update(step(clients, ids, names))
        for step in further:
            step(cluster, clients, ids)
        return answers


def differences(kafka, milena, path=""):
    if isinstance(kafka, dict) and isinstance(milena, dict):
        return [found for name in sorted(kafka | milena) for found in differences(kafka.get(name), milena.get(name), f"{path}.{name}")]
    if isinstance(kafka, list) and isinstance(milena, list) and len(kafka) == len(milena):
        # equal elements are paired first
        left, right = [one for one in kafka if one not in milena], [one for one in milena if one not in kafka]
        if left and len(left) == len(right):
            return [found for pair in zip(left, right) for found in differences(*pair, path)]
    return [] if kafka == milena else [f"{path}: Kafka {json.dumps(kafka)[:200]}, Milena {json.dumps(milena)[:200]}"]


def compare(kafka, milena):
    """Prints each kind of difference once, and returns the number of answers that differ."""
    kinds, differing = collections.defaultdict(list), set()
    for request in kafka | milena:
        for difference in set(differences(kafka.get(request), milena.get(request))):
            kinds[request.split()[0], difference].append(request)
            differing.add(request)
    for (_, difference), requests in kinds.items():
        print(f"DIFFERENT {requests[0]} ({len(requests)} answers) {difference}")
    denied = sum(bool(DENIALS.intersection(answer if request.split()[0] in ONLY_CODES else error_codes(answer))) for request, answer in kafka.items())
    apis = len({request.split()[0] for request in kafka})
    print(f"{len(kafka)} requests of {apis} APIs as {len(USERS)} users, {denied} with a denial: {len(differing)} answers differ")
    return len(differing)


def test_every_api_allows_and_denies_what_kafka_does(lab):
    milena = answers_of(programs.milena(), lab.folder, [own_rules, stock_tool])
    assert compare(answers_of("kafka", lab.folder), milena) == 0
