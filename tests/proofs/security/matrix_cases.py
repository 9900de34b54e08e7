"""The users, the resources and the requests of matrix.py.

Users have ACLs on the prefixes `t-` (topics), `g-` (groups) and `x-` (transactional ids), never on `hidden-`. Most
requests name an existing and a missing resource of both kinds. Requests either change nothing, or change it in the same
way on every server, so that the states can be compared at the end.
"""

from uuid import UUID

from harness.schema import NO_ID

from proofs.security.matrix_wire import batch
from proofs.security.support import until

OPERATIONS = dict(All=2, Read=3, Write=4, Create=5, Delete=6, Alter=7, Describe=8, ClusterAction=9, DescribeConfigs=10, AlterConfigs=11, IdempotentWrite=12, CreateTokens=13, DescribeTokens=14)
LITERAL, PREFIXED, DENY, ALLOW = 3, 4, 2, 3
# the type's code, the pattern, and the operations
RESOURCES = {
    "Topic": (2, "t-", PREFIXED, "Read Write Create Delete Alter Describe DescribeConfigs AlterConfigs"),
    "Group": (3, "g-", PREFIXED, "Read Delete Describe DescribeConfigs AlterConfigs"),
    "Cluster": (4, "kafka-cluster", LITERAL, "Create Alter Describe ClusterAction DescribeConfigs AlterConfigs IdempotentWrite"),
    "TransactionalId": (5, "x-", PREFIXED, "Write Describe"),
    "DelegationToken": (6, "*", LITERAL, "Describe"),
    "User": (7, "User:owner", LITERAL, "CreateTokens DescribeTokens"),
}
TOPICS = ["t-data", "t-missing", "hidden-data", "hidden-missing"]
GROUPS = ["g-offsets", "g-missing", "hidden-offsets", "hidden-missing"]
TRANSACTIONS = ["x-open", "x-missing", "hidden-open", "hidden-missing"]
# no such producer: allowed requests fail later, and change nothing
NO_PRODUCER = dict(ProducerId=987654, ProducerEpoch=0)


def acl(user, resource, operation, permission=ALLOW, **other):
    code, name, pattern, _ = RESOURCES[resource]
    return {**dict(ResourceType=code, ResourceName=name, ResourcePatternType=pattern, Principal=f"User:{user}", Host="*", Operation=OPERATIONS[operation], PermissionType=permission), **other}


def users():
    """The ACLs of each user: none, all, all outside the cluster, and for each permission only that or all others."""
    result = {"none": [], "all": [acl("all", resource, "All") for resource in RESOURCES]}
    result["client"] = [acl("client", resource, "All") for resource in ("Topic", "Group", "TransactionalId")]
    for resource, (*_, operations) in RESOURCES.items():
        for operation in operations.split():
            only, without = f"only{resource}{operation}", f"without{resource}{operation}"
            result[only] = [acl(only, resource, operation)]
            result[without] = [acl(without, other, "All") for other in RESOURCES] + [acl(without, resource, operation, DENY)]
    result["here"] = [acl("here", resource, "All", Host="127.0.0.1") for resource in RESOURCES]
    result["elsewhere"] = [acl("elsewhere", resource, "All", Host="127.0.0.9") for resource in RESOURCES]
    return result


def consumer_join(group, member, **subscription):
    return dict(GroupId=group, MemberId=member, MemberEpoch=0, RebalanceTimeoutMs=60000, TopicPartitions=[], **subscription)


def streams_join(group, source, changelogs=()):
    part = dict(SubtopologyId="0", SourceTopics=[source], StateChangelogTopics=[dict(Name=name) for name in changelogs])
    tasks = dict(ActiveTasks=[], StandbyTasks=[], WarmupTasks=[])
    return dict(GroupId=group, MemberId="member", MemberEpoch=0, RebalanceTimeoutMs=60000, ProcessId="process", Topology=dict(Subtopologies=[part]), **tasks)


def error_codes(value):
    if isinstance(value, dict):
        return [code for name, one in value.items() for code in ([one] if name.endswith("ErrorCode") else error_codes(one))]
    return [code for one in value for code in error_codes(one)] if isinstance(value, list) else []


def insist(client, api, version, **message):
    """Asks until there is no error."""
    return until(f"{api} {message}", lambda: None if any(error_codes(answer := client.ask(api, version, **message))) else answer)


def produce(topics, ids, records):
    return dict(Acks=-1, TimeoutMs=30000, TopicData=[dict(Name=name, TopicId=ids[name], PartitionData=[dict(Index=0, Records=records)]) for name in topics])


def fetch(topics, ids, **other):
    partitions = [dict(Partition=0, CurrentLeaderEpoch=0, PartitionMaxBytes=1000)]
    return {**dict(MinBytes=1, Topics=[dict(Topic=name, TopicId=ids[name], Partitions=partitions) for name in topics]), **other}


def prepare(admin):
    """Creates the resources and the ACLs. Returns the ids of topics; those of missing ones are made up."""
    names = ["t-data", "hidden-data", "t-written", "hidden-written"]
    created = insist(admin, "CreateTopics", 7, Topics=[dict(Name=name, NumPartitions=1, ReplicationFactor=1) for name in names], timeoutMs=30000)
    ids = {"t-missing": UUID(bytes=b"1" * 16), "hidden-missing": UUID(bytes=b"2" * 16), **{topic["Name"]: topic["TopicId"] for topic in created["Topics"]}}
    for name in names:
        insist(admin, "Produce", 9, **produce([name], ids, batch()))
    both = names[:2]
    for group in "g-offsets", "hidden-offsets", "g-scratch":
        insist(admin, "FindCoordinator", 3, Key=group)
        insist(admin, "OffsetCommit", 8, GroupId=group, Topics=[dict(Name=name, Partitions=[dict(CommittedOffset=1)]) for name in both])
    for transaction in "x-open", "hidden-open":
        insist(admin, "FindCoordinator", 3, Key=transaction, KeyType=1)
        producer = insist(admin, "InitProducerId", 4, TransactionalId=transaction, TransactionTimeoutMs=3_000_000)
        insist(admin, "AddPartitionsToTxn", 3, V3AndBelowTransactionalId=transaction, V3AndBelowProducerId=producer["ProducerId"], V3AndBelowProducerEpoch=producer["ProducerEpoch"], V3AndBelowTopics=[dict(Name=name, Partitions=[0]) for name in both])
    for topic in both:
        assigned(admin, consumer_join(f"g-consumer-{topic}", "member", SubscribedTopicNames=[topic]))
        insist(admin, "StreamsGroupHeartbeat", 0, **streams_join(f"g-streams-{topic}", topic))
    insist(admin, "CreateDelegationToken", 3, OwnerPrincipalType="User", OwnerPrincipalName="owner", MaxLifetimeMs=-1)
    grant(admin, [one for acls in users().values() for one in acls])
    return ids


def grant(admin, acls):
    insist(admin, "CreateAcls", 3, Creations=acls)
    until("the ACLs", lambda: admin.ask("DescribeAcls", 3, **filter_of(acls[-1]))["Resources"])


def revoke(admin, one):
    insist(admin, "DeleteAcls", 3, Filters=[filter_of(one)])
    until("the end of the ACL", lambda: not admin.ask("DescribeAcls", 3, **filter_of(one))["Resources"])


def filter_of(one):
    texts = dict(ResourceNameFilter=one["ResourceName"], PrincipalFilter=one["Principal"], HostFilter=one["Host"])
    return dict(ResourceTypeFilter=one["ResourceType"], PatternTypeFilter=one["ResourcePatternType"], Operation=one["Operation"], PermissionType=one["PermissionType"], **texts)


def assigned(client, join):
    """Joins a consumer group, and returns the ids of the topics in the first assignment that has any."""
    answers = [insist(client, "ConsumerGroupHeartbeat", 1, **join)]

    def look():
        topics = (answers[-1]["Assignment"] or {}).get("TopicPartitions")
        if not topics:
            answers.append(insist(client, "ConsumerGroupHeartbeat", 1, GroupId=join["GroupId"], MemberId=join["MemberId"], MemberEpoch=answers[-1]["MemberEpoch"]))
        return topics

    return [topic["TopicId"] for topic in until("an assignment", look)]


def reading(ids):
    """(API, name of the case, request) for requests that change nothing. They come first, because some list everything."""
    by_name = [dict(Name=name) for name in TOPICS + ["__consumer_offsets", "t-in valid"]]
    operations = dict(IncludeClusterAuthorizedOperations=True, IncludeTopicAuthorizedOperations=True, AllowAutoTopicCreation=False)
    yield "ApiVersions", "", dict(ClientSoftwareName="matrix", ClientSoftwareVersion="1")
    yield "SaslAuthenticate", "", {}
    yield "Metadata", "names 4+", dict(Topics=by_name, **operations)
    yield "Metadata", "ids 12+", dict(Topics=[dict(Name=None, TopicId=ids[name]) for name in TOPICS], **operations)
    yield "Metadata", "all 1+", dict(Topics=None, **operations)
    yield "Metadata", "all 0", dict(Topics=[])
    yield "DescribeTopicPartitions", "names", dict(Topics=by_name)
    yield "DescribeTopicPartitions", "all", {}
    yield "DescribeTopicPartitions", "page", dict(ResponsePartitionLimit=1, Cursor=dict(TopicName="hidden-data"))
    yield "DescribeCluster", "", dict(IncludeClusterAuthorizedOperations=True)
    yield "Fetch", "consumer", fetch(TOPICS, ids)
    yield "Fetch", "follower 9-14", fetch(TOPICS, ids, ReplicaId=7)
    yield "Fetch", "follower 15+", fetch(TOPICS, ids, ReplicaState=dict(ReplicaId=7, ReplicaEpoch=1))
    yield "ListOffsets", "", dict(ReplicaId=-1, Topics=[dict(Name=name, Partitions=[dict(Timestamp=-1)]) for name in TOPICS])
    yield "OffsetForLeaderEpoch", "", dict(Topics=[dict(Topic=name, Partitions=[{}]) for name in TOPICS])
    yield "DescribeProducers", "", dict(Topics=[dict(Name=name, PartitionIndexes=[0]) for name in TOPICS])
    yield "DescribeLogDirs", "", dict(Topics=[dict(Topic=name, Partitions=[0]) for name in TOPICS])
    configs = [(2, name, "retention.ms") for name in TOPICS] + [(32, name, "consumer.heartbeat.interval.ms") for name in GROUPS] + [(4, "1", "num.partitions")]
    yield "DescribeConfigs", "", dict(Resources=[dict(ResourceType=kind, ResourceName=name, ConfigurationKeys=[key]) for kind, name, key in configs])
    yield "ListConfigResources", "1+", dict(ResourceTypes=[2])
    yield "DescribeAcls", "", dict(ResourceTypeFilter=2, ResourceNameFilter="t-data", PatternTypeFilter=2, PrincipalFilter="User:withoutTopicRead", HostFilter=None, Operation=1, PermissionType=1)
    yield "DescribeClientQuotas", "", {}
    yield "DescribeUserScramCredentials", "", dict(Users=[dict(Name="owner")])
    yield "DescribeDelegationToken", "", dict(Owners=[dict(PrincipalType="User", PrincipalName="owner")])
    yield "DescribeQuorum", "", dict(Topics=[dict(TopicName="__cluster_metadata", Partitions=[{}])])
    yield "ListPartitionReassignments", "", dict(TimeoutMs=30000, Topics=None)
    for kind, keys in (0, GROUPS), (1, TRANSACTIONS):
        yield "FindCoordinator", f"type-{kind} 4+", dict(KeyType=kind, CoordinatorKeys=keys)
        yield "FindCoordinator", f"type-{kind} {kind}-3", dict(KeyType=kind, Key=keys[0])
    yield "FindCoordinator", "share 6+", dict(KeyType=2, CoordinatorKeys=["no key of a share partition"])
    yield "ListGroups", "", {}
    yield "DescribeGroups", "", dict(Groups=GROUPS, IncludeAuthorizedOperations=True)
    for api, kind in ("ConsumerGroupDescribe", "consumer"), ("StreamsGroupDescribe", "streams"):
        yield api, "", dict(GroupIds=[f"g-{kind}-t-data", f"g-{kind}-hidden-data", "g-missing", "hidden-missing"], IncludeAuthorizedOperations=True)
    topics = [dict(Name=name, TopicId=ids[name], PartitionIndexes=[0]) for name in TOPICS]
    yield "OffsetFetch", "names 1-7", dict(GroupId="g-offsets", Topics=topics)
    yield "OffsetFetch", "all 2-7", dict(GroupId="g-offsets", Topics=None)
    yield "OffsetFetch", "names 8+", dict(Groups=[dict(GroupId=group, Topics=topics) for group in GROUPS])
    yield "OffsetFetch", "all 8+", dict(Groups=[dict(GroupId=group, Topics=None) for group in GROUPS])
    yield "ListTransactions", "", {}
    yield "DescribeTransactions", "", dict(TransactionalIds=TRANSACTIONS)


def members(ids):
    offsets = [dict(Name=name, TopicId=ids[name], Partitions=[dict(CommittedOffset=0)]) for name in TOPICS]
    for group in "g-scratch", "g-missing-too", "hidden-offsets":
        stranger = dict(GroupId=group, MemberId="stranger", GenerationId=5)
        yield "JoinGroup", group, dict(stranger, SessionTimeoutMs=10000, ProtocolType="consumer", Protocols=[dict(Name="range")])
        yield "SyncGroup", group, dict(stranger, ProtocolType="consumer", ProtocolName="range")
        yield "Heartbeat", group, stranger
        yield "LeaveGroup", group, dict(stranger, Members=[dict(MemberId="stranger")])
        yield "OffsetDelete", group, dict(GroupId=group, Topics=offsets)
    for group in "g-scratch", "hidden-offsets":
        yield "OffsetCommit", group, dict(GroupId=group, Topics=offsets)
    for topic in TOPICS:
        yield "ConsumerGroupHeartbeat", topic, dict(GroupId="g-consumer-t-data", MemberId="stranger", MemberEpoch=5, SubscribedTopicNames=[topic])
        # a blank member id fails after authorization
        yield "StreamsGroupHeartbeat", topic, dict(streams_join("g-scratch", "t-data", [topic]), MemberId=" ")
    yield "StreamsGroupHeartbeat", "internal", streams_join("g-scratch", "__consumer_offsets")
    for group in GROUPS:
        yield "StreamsGroupTopologyDescriptionUpdate", group, dict(GroupId=group, MemberId="stranger")
    yield "DeleteGroups", "", dict(GroupsNames=["g-consumer-t-data", "g-missing", "hidden-offsets", "hidden-missing"])


def producers(ids):
    written = ["t-written", "t-missing", "hidden-written", "hidden-missing"]
    yield "Produce", "plain", produce(written, ids, batch())
    yield "Produce", "id-only", dict(produce(written, ids, batch()), TransactionalId="hidden-open")
    yield "InitProducerId", "idempotent", dict(TransactionalId=None)
    for transaction in "x-open", "x-missing", "hidden-open":
        stranger = dict(NO_PRODUCER, TransactionalId=transaction)
        yield "Produce", transaction, dict(produce(written, ids, batch(NO_PRODUCER["ProducerId"])), TransactionalId=transaction)
        yield "InitProducerId", transaction, dict(TransactionalId=transaction, TransactionTimeoutMs=-5)
        yield "EndTxn", transaction, stranger
        for name, topics in ("one", ["t-data"]), ("all", TOPICS + ["__consumer_offsets"]):
            topics = [dict(Name=topic, Partitions=[0]) for topic in topics]
            old = {f"V3AndBelow{field}": value for field, value in dict(stranger, Topics=topics).items()}
            yield "AddPartitionsToTxn", f"{transaction}-{name} 0-3", old
            yield "AddPartitionsToTxn", f"{transaction}-{name} 4+", dict(Transactions=[dict(stranger, Topics=topics)])
    for transaction, group in ("x-open", "g-scratch"), ("x-open", "hidden-offsets"), ("hidden-open", "g-scratch"):
        stranger = dict(NO_PRODUCER, TransactionalId=transaction, GroupId=group)
        yield "AddOffsetsToTxn", f"{transaction}-{group}", stranger
        yield "TxnOffsetCommit", f"{transaction}-{group}", dict(stranger, Topics=[dict(Name=name, Partitions=[{}]) for name in TOPICS])
    yield "WriteTxnMarkers", "", dict(Markers=[dict(NO_PRODUCER, Topics=[dict(Name="t-missing", PartitionIndexes=[0])])])


def share_groups(ids):
    named = [dict(TopicName=name, Partitions=[0]) for name in TOPICS]
    # only topics that do not exist, since Kafka tells the id of a denied one
    altered = [dict(TopicName=name, Partitions=[{}]) for name in ("t-missing", "hidden-missing")]
    yield "ShareGroupDescribe", "", dict(GroupIds=GROUPS, IncludeAuthorizedOperations=True)
    yield "DescribeShareGroupOffsets", "names", dict(Groups=[dict(GroupId=group, Topics=named) for group in GROUPS])
    yield "DescribeShareGroupOffsets", "all", dict(Groups=[dict(GroupId=group, Topics=None) for group in GROUPS])
    for group in "g-share", "g-offsets", "hidden-offsets":
        yield "AlterShareGroupOffsets", group, dict(GroupId=group, Topics=altered)
        yield "DeleteShareGroupOffsets", group, dict(GroupId=group, Topics=named)
        yield "ShareFetch", group, dict(GroupId=group, MemberId="stranger", ShareSessionEpoch=5)
        yield "ShareAcknowledge", group, dict(GroupId=group, MemberId="stranger", ShareSessionEpoch=5)
    for topic in TOPICS:
        yield "ShareGroupHeartbeat", topic, dict(GroupId="g-missing", MemberId="stranger", MemberEpoch=5, SubscribedTopicNames=[topic])


def share_state(ids):
    state = dict(GroupId="g-missing", Topics=[dict(TopicId=ids["t-missing"], Partitions=[dict(Partition=0)])])
    yield "InitializeShareGroupState", "", state
    # for a missing topic, the code of these two is a listed deviation
    uninitialized = dict(state, Topics=[dict(TopicId=ids["t-data"], Partitions=[dict(Partition=0)])])
    yield "ReadShareGroupState", "", uninitialized
    yield "WriteShareGroupState", "", uninitialized
    yield "DeleteShareGroupState", "", state
    yield "ReadShareGroupStateSummary", "", state


def administration(ids):
    wait = dict(TimeoutMs=30000)
    yield "CreateTopics", "", dict(Topics=[dict(Name=name, NumPartitions=1, ReplicationFactor=1) for name in TOPICS], timeoutMs=30000, validateOnly=True)
    yield "CreatePartitions", "", dict(wait, Topics=[dict(Name=name, Count=2, Assignments=None) for name in TOPICS], ValidateOnly=True)
    missing = ["t-missing", "hidden-missing"]
    yield "DeleteTopics", "names", dict(wait, TopicNames=missing, Topics=[dict(Name=name, TopicId=NO_ID) for name in missing])
    yield "DeleteTopics", "ids 6+", dict(wait, Topics=[dict(Name=None, TopicId=ids[name]) for name in missing])
    yield "DeleteRecords", "", dict(wait, Topics=[dict(Name=name, Partitions=[dict(Offset=0)]) for name in TOPICS])
    configs = [(2, name, "retention.ms", "1000") for name in TOPICS] + [(32, name, "consumer.heartbeat.interval.ms", "6000") for name in GROUPS] + [(4, "", "log.retention.ms", "1000")]
    resources = [dict(ResourceType=kind, ResourceName=name, Configs=[dict(Name=key, Value=value)]) for kind, name, key, value in configs]
    yield "AlterConfigs", "", dict(Resources=resources, ValidateOnly=True)
    yield "IncrementalAlterConfigs", "", dict(Resources=resources, ValidateOnly=True)
    yield "AlterReplicaLogDirs", "", dict(Dirs=[dict(Path="/no/such/directory", Topics=[dict(Name="t-data", Partitions=[0])])])
    yield "ElectLeaders", "", dict(wait, TopicPartitions=[dict(Topic=name, Partitions=[0]) for name in TOPICS])
    yield "AlterPartitionReassignments", "", dict(wait, Topics=[dict(Name=name, Partitions=[dict(Replicas=None)]) for name in TOPICS])
    yield "UnregisterBroker", "", dict(BrokerId=77)
    yield "UnregisterController", "", dict(ControllerId=77)
    yield "UpdateFeatures", "", dict(timeoutMs=30000, FeatureUpdates=[dict(Feature="group.version", MaxVersionLevel=1)])
    voter = dict(ClusterId="another", VoterId=77, VoterDirectoryId=UUID(bytes=b"7" * 16))
    yield "AddRaftVoter", "", dict(wait, **voter, Listeners=[dict(Name="CONTROLLER", Host="127.0.0.1", Port=0)])
    yield "RemoveRaftVoter", "", voter
    yield "CreateAcls", "", dict(Creations=[acl("unused", "Topic", "Read")])
    yield "DeleteAcls", "", dict(Filters=[filter_of(acl("unused", "Topic", "Read"))])
    yield "AlterClientQuotas", "", dict(Entries=[dict(Entity=[dict(EntityType="user", EntityName="unused")], Ops=[dict(Key="producer_byte_rate", Value=1e6)])], ValidateOnly=True)
    yield "AlterUserScramCredentials", "", dict(Deletions=[dict(Name="unused", Mechanism=1)])
    # the renewer fails after authorization; a hundred tokens would keep Kafka busy for minutes
    renewers = [dict(PrincipalType="Group", PrincipalName="invalid")]
    yield "CreateDelegationToken", "other 3+", dict(OwnerPrincipalType="User", OwnerPrincipalName="owner", Renewers=renewers)
    yield "CreateDelegationToken", "own", dict(OwnerPrincipalType=None, OwnerPrincipalName=None, Renewers=renewers)
    yield "RenewDelegationToken", "", dict(Hmac=b"none")
    yield "ExpireDelegationToken", "", dict(Hmac=b"none")


# SaslHandshake is sent by every user when it logs in.
# GetTelemetrySubscriptions and PushTelemetry need no permission, and these clusters do not offer them.
NOT_COMPARED = ["SaslHandshake"]


def cases(ids):
    """All cases. A name that ends in a range of versions is only for those."""
    for part in reading, members, producers, share_groups, share_state, administration:
        yield from part(ids)
