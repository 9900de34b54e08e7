"""How the intended differences from Kafka show in a history."""

import re
from collections.abc import Callable
from dataclasses import dataclass

from harness.link import Error

from .facts import Facts


@dataclass
class Scene:
    """A difference and its history as they are printed, and all facts of its step."""

    difference: str
    history: str
    path: str
    kafka: Facts
    milena: Facts
    # The facts on which both servers agreed, for each earlier step.
    earlier: list[Facts]


@dataclass(frozen=True)
class Known:
    # For a listed difference, the beginning of its `what` in docs/reference/deviations.toml.
    what: str
    # A pattern for the difference as it is printed.
    shows: str
    # A pattern for the history up to that step. It keeps other causes of the same symptom visible.
    after: str = ""
    # What the other facts must show.
    only_if: Callable[[Scene], bool] = lambda _: True
    # Whether the states differ afterwards, so that the comparison ends.
    parts: bool = False

    def explains(self, scene: Scene) -> bool:
        return bool(
            re.search(self.shows, scene.difference) and re.search(self.after, scene.history) and self.only_if(scene)
        )


def _is_raised_to_log_start(scene: Scene) -> bool:
    log_start = scene.milena[scene.path.replace("Stable", "Start")]
    return bool(scene.kafka[scene.path] < scene.milena[scene.path] == log_start)


def _member(scene: Scene) -> str:
    """The member that acts in the last step."""
    named = re.search(r"member=(\w+)[^;]*$", scene.history)
    return named[1] if named else "m"


def _is_sync_of_leaving_member(scene: Scene) -> bool:
    sync = f"SyncGroup[{_member(scene)}]"
    return scene.path.startswith(sync) and scene.milena[f"{sync}.ErrorCode"] == Error.UNKNOWN_MEMBER_ID


def _sender(scene: Scene) -> str:
    """The path at which the state has the member that sent the heartbeat."""
    view = "Streams" if scene.difference.startswith("streams") else "Consumer"
    return f"state.{view}.Groups[g].Members[{_member(scene)}]"


def _is_holder_of_instance(scene: Scene) -> bool:
    return scene.kafka.get(_sender(scene) + ".InstanceId") is not None


def _below(facts: Facts, parent: str) -> Facts:
    return {path.removeprefix(parent): value for path, value in facts.items() if path.startswith(parent)}


def _is_short_of_target(scene: Scene) -> bool:
    sender = _sender(scene)
    return _below(scene.kafka, f"{sender}.Assignment") != _below(scene.kafka, f"{sender}.TargetAssignment")


def _is_ahead_while_revoking(scene: Scene) -> bool:
    target_epoch = scene.milena["state.Consumer.Groups[g].AssignmentEpoch"]
    return bool(scene.kafka[scene.path] + 1 == scene.milena[scene.path] < target_epoch)


def _follows_shutdown_of_empty_group(scene: Scene) -> bool:
    """Whether a stranger asked to shut down when the streams group was last empty."""
    steps = zip(scene.history.split("; "), scene.earlier, strict=False)
    is_asked = False
    for step, facts in steps:
        if facts.get(STREAMS_STATE) == "Empty" and step.startswith("streams_depart"):
            is_stranger = facts["StreamsGroupHeartbeat.ErrorCode"] == Error.UNKNOWN_MEMBER_ID
            is_asked = is_stranger and (is_asked or "shutdown=true" in step)
    return is_asked


def _follows_downgrade(scene: Scene) -> bool:
    """Whether the classic group has been stable since it was a KIP-848 group."""
    for facts in reversed(scene.earlier):
        if facts.get("state.Classic.Groups[g].GroupState") != "Stable":
            return facts is not scene.earlier[-1] and bool(facts.get("state.Consumer.Groups[g].Members"))
    return False


def _is_stranger_in_empty_group(scene: Scene) -> bool:
    is_refused = scene.kafka.get(f"JoinGroup[{_member(scene)}].ErrorCode") == Error.UNKNOWN_MEMBER_ID
    return is_refused and scene.milena[scene.path.replace("ErrorCode", "GroupState")] == "Empty"


def _is_downgrade_while_reconciling(scene: Scene) -> bool:
    return scene.earlier[-1].get("state.Consumer.Groups[g].GroupState") == "Reconciling"


def _is_downgrade_with_member_behind(scene: Scene) -> bool:
    """Whether only Kafka has downgraded, and a member is not in the generation that Kafka gave the group."""
    group = "state.Consumer.Groups[g]"
    if not scene.kafka.get("state.Classic.Groups[g].Members") or not scene.milena.get(f"{group}.Members"):
        return False

    epochs = {scene.milena[f"{group}.Members[{id}].MemberEpoch"] for id in scene.milena[f"{group}.Members"]}
    return epochs != {scene.earlier[-1].get(f"{group}.GroupEpoch")} and f"{group}.GroupEpoch" in scene.earlier[-1]


def _targets(facts: Facts) -> dict[bool, list[int]]:
    """The partitions of "a" in the targets, by whether their members subscribe to it."""
    group = "state.Consumer.Groups[g]"
    targets: dict[bool, list[int]] = {}
    for id in facts[f"{group}.Members"]:
        member = _below(facts, f"{group}.Members[{id}].")
        is_subscriber = "a" in member["SubscribedTopicNames"]
        targets.setdefault(is_subscriber, []).extend(member.get("TargetAssignment.TopicPartitions[a].Partitions", []))
    return targets


def _is_upgrade_with_wrong_targets(scene: Scene) -> bool:
    """Whether only Milena raises the epoch at an upgrade, and Kafka's targets do not fit the subscriptions to "a"."""
    group = "state.Consumer.Groups[g]"
    generation = scene.kafka.get(f"{group}.GroupEpoch", 0)
    was_classic = scene.earlier[-1].get("state.Classic.Groups[g].Members")
    if not was_classic or scene.milena.get(f"{group}.GroupEpoch") != generation + 1:
        return False

    targets = _targets(scene.kafka)
    return bool(targets.get(False)) or (True in targets and sorted(targets[True]) != [0, 1])


def _only_milena_assigns_all(scene: Scene) -> bool:
    return not any(_targets(scene.kafka).values()) and sorted(_targets(scene.milena).get(True, [])) == [0, 1]


def _is_static_member_stripped(scene: Scene) -> bool:
    """Whether Kafka leaves the sender no task, although its target has some."""
    tasks = [scene.kafka.get(f"{_sender(scene)}.Assignment.{role}Tasks") for role in ("Active", "Standby")]
    return tasks == [[], []] and _is_holder_of_instance(scene) and _is_short_of_target(scene)


def _tasks(facts: Facts, parent: str, role: str = r"\w+") -> set[tuple[str, int]]:
    """The tasks below `parent`, each as its subtopology and its partition."""
    tasks = set()
    for path, partitions in facts.items():
        if found := re.fullmatch(re.escape(parent) + rf"\.{role}Tasks\[(\w+)\]\.Partitions", path):
            tasks |= {(found[1], partition) for partition in partitions}
    return tasks


def _reports_own_vanished_task(scene: Scene) -> bool:
    """Whether the sender reports tasks that no target has any more, and all of them were assigned to it."""
    members = "state.Streams.Groups[g].Members"
    vanished = _tasks(scene.kafka, "Reported")
    for member in scene.milena[members]:
        vanished -= _tasks(scene.milena, f"{members}[{member}].TargetAssignment")
    return bool(vanished) and vanished <= _tasks(scene.earlier[-1], f"{_sender(scene)}.Assignment")


def _has_current_endpoints(scene: Scene) -> bool:
    """Whether Milena's member knows the hosts that Kafka describes, each with its active partitions of "a"."""
    group = "state.Streams.Groups[g]"
    readers = [id for id in "01" if "a" in scene.kafka.get(f"{group}.Topology.Subtopologies[{id}].SourceTopics", [])]
    described = {}
    for member in scene.kafka[f"{group}.Members"]:
        if host := scene.kafka.get(f"{group}.Members[{member}].UserEndpoint.Host"):
            tasks = f"{group}.Members[{member}].Assignment.ActiveTasks[{readers[0]}].Partitions"
            described[host] = scene.kafka.get(tasks, [])

    told = {}
    for entry in scene.milena[scene.path]:
        active = {topic["Topic"]: topic["Partitions"] for topic in entry["ActivePartitions"]}
        told[entry["UserEndpoint"]["Host"]] = active.get("a", [])
    return told == described


def _is_assignment_repeated(scene: Scene) -> bool:
    tasks = "StreamsGroupHeartbeat.ActiveTasks"
    assignment = f"{_sender(scene)}.Assignment"
    is_same = _below(scene.kafka, assignment) == _below(scene.milena, assignment)
    return is_same and scene.kafka[tasks] is None and scene.milena[tasks] is not None


def _offsets_in_batches(scene: Scene) -> set[int]:
    """The offsets in Milena's batches for the partition that differs."""
    records = scene.path.rpartition(".")[0] + ".Records"
    offsets: set[int] = set()
    for first in map(int, scene.milena[records] or []):
        offsets.update(range(first, first + scene.milena[f"{records}[{first}].Count"]))
    return offsets


def _has_all_acquired_records(scene: Scene) -> bool:
    acquired = {int(delivery.partition("x")[0]) for delivery in scene.milena["ShareFetch.Deliveries"].split()}
    return acquired <= _offsets_in_batches(scene)


def _only_kafka_repeats_beyond_the_limit(scene: Scene) -> bool:
    """Whether Milena fills the fetch, and Kafka adds only records that were delivered before."""
    most = re.search(r"most=(\d+)[^;]*$", scene.history)
    ours = scene.milena[scene.path].split()
    further = scene.kafka[scene.path].split()[len(ours) :]
    return len(ours) >= (int(most[1]) if most else 9) and not any(delivery.endswith("x1") for delivery in further)


STREAMS_STATE = "state.Streams.Groups[g].GroupState"

# Kafka differs from itself in these, since it follows random ids.
FREE = [
    Known(
        "any member may follow a leader that left",
        r"JoinGroup.*\.Leader: kafka 'id\d+', milena 'id",
        after="leave|beat",
        parts=True,
    ),
    Known("an assignor may choose the owners", r" Owners:", parts=True),
]

LISTED = [
    Known("flush.messages (log.flush", r"Configs\[flush.messages\]"),
    Known("max.decompressed.message.bytes limits", r"Configs\[max.decompressed.message.bytes\]"),
    Known("the stored start offset of a share partition moves", r"state.Queue.*StartOffset", after=r"take"),
    Known(
        "a KIP-848 group with only classic members",
        r"^join state.Classic.*GroupState: kafka 'Stable', milena 'Preparing",
        only_if=_is_downgrade_while_reconciling,
        parts=True,
    ),
    Known(
        "a KIP-848 group with only classic members",
        r"Heartbeat.ErrorCode: kafka 0, milena 27|JoinGroup\[\w+\].(Waits: kafka False|Leader: .*milena '')",
        only_if=_follows_downgrade,
        parts=True,
    ),
    Known(
        "a KIP-848 group with only classic members",
        r"state.Classic.Groups\[g\].ErrorCode: kafka 0, milena 69|^join JoinGroup\[\w+\].GenerationId",
        only_if=_is_downgrade_with_member_behind,
        parts=True,
    ),
    Known(
        "a KIP-848 group takes the SyncGroup",
        r"SyncGroup.*ErrorCode: kafka 23, milena (0|27)",
        after=r"^(?=.* beat).*sticky range",
        parts=True,
    ),
    Known(
        "a streams group heeds ShutdownApplication",
        r"StreamsGroupHeartbeat.Status: kafka .*'4'.*, milena [^4]*$",
        only_if=_follows_shutdown_of_empty_group,
    ),
    Known(
        "the epoch of a member of a KIP-848 group rises with each release",
        r"^beat ConsumerGroupHeartbeat.MemberEpoch",
        only_if=_is_ahead_while_revoking,
        parts=True,
    ),
    Known(
        "a classic group that becomes a KIP-848 group",
        r"^beat state.Consumer.*GroupState: kafka '\w+', milena 'Assigning",
        only_if=_is_upgrade_with_wrong_targets,
        parts=True,
    ),
    Known(
        "a member that joins a KIP-848 group without a subscription",
        r"^beat state.Consumer.*TargetAssignment.TopicPartitions: kafka \[\]",
        after=r"wants=''[^;]*$",
        only_if=_only_milena_assigns_all,
        parts=True,
    ),
    Known(
        "an empty KIP-848 or streams group outlasts a JoinGroup",
        r"^join state.(Consumer|Streams).Groups\[g\].ErrorCode: kafka 69, milena 0",
        only_if=_is_stranger_in_empty_group,
        parts=True,
    ),
    Known("a KIP-848 heartbeat with a member epoch", r"ConsumerGroupHeartbeat.ErrorCode: kafka 69, milena 25"),
    Known(
        "a KIP-848 heartbeat with a member epoch",
        r"ConsumerGroupHeartbeat.ErrorCode: kafka 111, milena 0",
        only_if=_is_holder_of_instance,
        parts=True,
    ),
    Known(
        "a transaction ends although a partition has a later epoch",
        r"Failure: kafka '.* waited in vain: a transaction ends', milena None",
        after=r"epoch=more[^;]*outside=true",
        parts=True,
    ),
    Known("a commit that arrives after the coordinator aborted", r"EndTxn.*ErrorCode: kafka 48, milena 90"),
    Known(
        "no answer names a deleted offset: the last stable offset is at least the",
        r"state.Stable.*Offset",
        only_if=_is_raised_to_log_start,
        after=r"delete_records[^;]*$",
        parts=True,
    ),
    Known(
        "no answer names a deleted offset: the last stable offset is at least the",
        r"^list_offsets .*\.(Offset|Timestamp|LeaderEpoch):",
        after=r"delete_records.*when=(-3|\d)[^;]*$",
    ),
    Known(
        "fields without a meaning may have other values: those beside an error, and",
        r"(AbortedTransactions|ProtocolName|LogStartOffset): .* beside error",
    ),
    Known(
        "fields without a meaning may have other values: those beside an error, and",
        r"Share.*CurrentLeader.*kafka 0, milena -1",
    ),
    Known(
        "InitProducerId with the epoch of a fenced producer changes nothing",
        r"^init InitProducerId.ErrorCode: kafka 0, milena (47|90)",
        after=r"epoch=[^;]*$",
        parts=True,
    ),
    Known(
        "InitProducerId with the epoch of a fenced producer changes nothing",
        r"^init state.(Transactions.*'CompleteAbort', milena 'Ongoing'|End|Offsets.*milena 88)",
        after=r"epoch=[^;]*$",
        parts=True,
    ),
    Known(
        "InitProducerId with the epoch of the last transaction keeps the state",
        r"^init state.Transactions.*State: kafka 'Empty', milena 'Complete",
        after=r"epoch=[^;]*$",
        parts=True,
    ),
    Known(
        "EndTxn with the epoch before the current one counts as a retry only if the",
        r"EndTxn.*ErrorCode: kafka 0, milena 90",
        after=r"(end|burst) producer=old.*; (end|burst)(?! producer=old)[^;]*$",
        parts=True,
    ),
    Known(
        "a share reply may", r"ShareFetch.*\.AcquiredRecords"
    ),
    Known(
        "a share reply may",
        r"ShareFetch.*\.Records:",
        only_if=_has_all_acquired_records,
    ),
    Known(
        "a batch of a transaction is accepted if it has the next sequence",
        r"Produce.*ErrorCode: kafka 45, milena 0 at offset [1-9]",
        after=r"(sequence=|epoch=|resend|order=|unannounced).*;(?![^;]*sequence=)[^;]*$",
        parts=True,
    ),
    Known(
        "the waiting SyncGroup of a member that leaves",
        r"^leave SyncGroup\[\w+\].Waits: kafka True, milena False",
        only_if=_is_sync_of_leaving_member,
    ),
    Known(
        "a share partition skips deleted records within the fetch that meets them",
        r"^take ShareFetch.(Deliveries: kafka '',|Responses: kafka \[\])",
        after=r"delete_records",
        parts=True,
    ),
    Known(
        "a share partition skips deleted records within the fetch that meets them",
        r"state.Queue.*Lag",
        after=r"delete_records.*take",
        parts=True,
    ),
    Known(
        "a share fetch ends with the batch",
        r"^take ShareFetch.Deliveries: kafka '(.+) .*', milena '\1'",
        only_if=_only_kafka_repeats_beyond_the_limit,
        parts=True,
    ),
    Known(
        "before version 4, TxnOffsetCommit outside of a transaction gets",
        r"TxnOffsetCommit.*ErrorCode: kafka 120, milena 48",
        after=r"producer=old age=[1-46-8][^;]*$",
    ),
    Known(
        "a classic group can become a KIP-848 group while",
        r"ConsumerGroupHeartbeat.ErrorCode: kafka -1, milena 0",
        after=r"join[^;]*sticky.*join",
        parts=True,
    ),
    Known(
        "a streams heartbeat that reports other tasks than those assigned",
        r"StreamsGroupHeartbeat\.\w+Tasks: kafka None, milena \[",
        after=r"streams_beat[^;]*unheard=true|(owns=\[|epoch=(earlier|less))[^;]*$",
        only_if=_is_assignment_repeated,
    ),
    Known(
        "a streams heartbeat that reports other tasks than those assigned",
        r"state.Told.\w+Tasks",
        after=r"streams_beat[^;]*unheard=true",
        only_if=_is_assignment_repeated,
        parts=True,
    ),
    Known(
        "a static member of a streams group may repeat its join",
        r"StreamsGroupHeartbeat.ErrorCode: kafka 111, milena 0",
        only_if=_is_holder_of_instance,
        parts=True,
    ),
    Known(
        "a static member of a streams group may repeat its join",
        r"StreamsGroupHeartbeat.ErrorCode: kafka 111, milena 42",
        after=r"streams_beat[^;]*topology",
        only_if=_is_holder_of_instance,
    ),
    Known(
        "a streams group keeps what its first heartbeat reports",
        r"StreamsGroupHeartbeat.Status: kafka [^4]*, milena .*'4'",
        after=r"news=shutdown.*;",
    ),
    Known(
        "a streams group keeps what its first heartbeat reports",
        r"state.Streams.*\.Task(End)?Offsets: kafka \[\]",
        after=r"news=offsets",
    ),
    Known(
        "a streams member is told the endpoints whenever",
        r"state.Told.Endpoints",
        only_if=_has_current_endpoints,
    ),
    Known(
        "a streams member is told the endpoints whenever",
        r"StreamsGroupHeartbeat.ErrorCode: kafka -1, milena 0",
        after=r"news=endpoint",
        only_if=lambda scene: scene.milena[STREAMS_STATE] == "NotReady",
        parts=True,
    ),
    Known(
        "StreamsGroupDescribe shows the partitions that internal topics have",
        r"Topology.*Topics\[\w\].Partitions: kafka 0,",
        only_if=lambda scene: scene.kafka[STREAMS_STATE] != "NotReady",
    ),
    Known(
        "StreamsGroupDescribe shows the partitions that internal topics have",
        r"Topology.*Topics\[\w\].Partitions:",
        after=r"owns=\[\d|(delete|grow) [^;]*topic=b",
    ),
    Known(
        "a static member of a streams group keeps its tasks",
        r"StreamsGroupHeartbeat\.(MemberEpoch|\w+Tasks)|^streams_beat state.Streams.*GroupState",
        after=r"^(?=.*streams_beat[^;]*member=s\b)(?=.*streams_beat[^;]*member=s2)",
        only_if=_is_static_member_stripped,
        parts=True,
    ),
    Known(
        "a streams member may report a task of its own",
        r"^streams_beat StreamsGroupHeartbeat.ErrorCode: kafka 42, milena 0",
        after=r"; (recreate|delete)\b",
        only_if=_reports_own_vanished_task,
        parts=True,
    ),
    Known(
        "a client that was given a member id and then joins with an instance id",
        r"JoinGroup\[s2?\].ErrorCode: kafka -1, milena (82|25)",
        after=r"join version=4 member=s[^;]*hesitates=true",
        parts=True,
    ),
]
