"""Users of groups do as well as on Apache Kafka. With SERVER=kafka, the tests run there."""

from contextlib import closing

from harness import servers
from harness.link import Link, Request, errors, request
from harness.waiting import until, until_equal

ONE_COORDINATOR = "offsets.topic.num.partitions=1"


def test_a_lag_monitor_gets_replicated_offsets_while_a_commit_waits_for_a_lost_replica(server: str) -> None:
    settings = [ONE_COORDINATOR, "min.insync.replicas=3", "offsets.commit.timeout.ms=1000"]
    with servers.running(server, nodes=3, properties=settings) as cluster:
        with closing(Link(cluster.ports[1])) as link:
            create_topics(link, ["jobs"])
            coordinator = find_coordinator(link)

        with closing(Link(cluster.ports[coordinator])) as link:
            until("one group commits", lambda: not errors(link.exchange(commit("quiet", 7))))
            until("the other group commits", lambda: not errors(link.exchange(commit("busy", 7))))
            follower = coordinator % 3 + 1
            # A killed follower could leave the ISR before the commit is appended.
            cluster.processes[follower].freeze()
            assert errors(link.exchange(commit("busy", 8)))
            cluster.processes[follower].kill()

            assert [offsets(link, "quiet"), offsets(link, "busy")] == [[7], [7]]
            listed = link.exchange(request("ListGroups"))["Groups"]
            assert sorted(group["GroupId"] for group in listed) == ["busy", "quiet"]
            assert not errors(link.exchange(request("DescribeGroups", Groups=["busy"])))

            cluster.start(follower)
            until_equal("the commit is replicated", lambda: offsets(link, "busy"), [8])


def test_a_pattern_gives_the_topics_that_it_matches_in_re2(server: str) -> None:
    expected = {"c|${name}": ["c"], "c|a{,2}": ["c"], "c|[a&&b]": ["a", "b", "c"], "c|[a[b]]": ["c"], r"c|\<a": ["c"]}

    with servers.running(server, properties=[ONE_COORDINATOR]) as node, closing(Link(node.ports[1])) as link:
        names = create_topics(link, ["a", "b", "c"])
        find_coordinator(link)

        def assigned(pattern: str) -> list[str]:
            member = {"GroupId": pattern, "MemberId": "m", "RebalanceTimeoutMs": 60_000, "TopicPartitions": []}
            reply = link.exchange(request("ConsumerGroupHeartbeat", SubscribedTopicRegex=pattern, **member))
            topics = reply["Assignment"]["TopicPartitions"] if reply["Assignment"] else []
            return sorted(names[topic["TopicId"]] for topic in topics)

        until_equal("the patterns are resolved", lambda: {pattern: assigned(pattern) for pattern in expected}, expected)


def create_topics(link: Link, names: list[str]) -> dict[object, str]:
    """Returns the names by the ids of the topics."""
    wishes = [{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1} for name in names]
    reply = link.exchange(request("CreateTopics", Topics=wishes))
    assert not errors(reply), reply
    return {topic["TopicId"]: topic["Name"] for topic in reply["Topics"]}


def find_coordinator(link: Link) -> int:
    def look() -> int | None:
        [found] = link.exchange(request("FindCoordinator", CoordinatorKeys=["any"]))["Coordinators"]
        return None if found["ErrorCode"] else int(found["NodeId"])

    return until("groups have a coordinator", look)


def commit(group: str, offset: int) -> Request:
    partition = {"PartitionIndex": 0, "CommittedOffset": offset}
    return request("OffsetCommit", 9, GroupId=group, Topics=[{"Name": "jobs", "Partitions": [partition]}])


def offsets(link: Link, group: str) -> list[int]:
    reply = link.exchange(request("OffsetFetch", 7, GroupId=group, Topics=[{"Name": "jobs", "PartitionIndexes": [0]}]))
    return [partition["CommittedOffset"] for topic in reply["Topics"] for partition in topic["Partitions"]]
