"""Three simulated nodes that must answer as Kafka's one node did, while all leaders move after each step.

One node leads every partition, so it is every coordinator too, and clients talk only to that node. A move comes
between a step and the look at the state. So the state that is compared is the one that the next leader has loaded.

The simulator's model of Kafka judges every answer too, and ends the nodes if it objects. The answers are Kafka's
recorded ones, so that is a test of the model.
"""

import json
import re
import subprocess
from collections.abc import Callable
from contextlib import closing

from harness import programs
from harness.lab import Lab, Process, run
from harness.link import Error, Link, errors, request
from harness.schema import Message
from harness.waiting import until

from .facts import Facts
from .history import Step, parse
from .recording import Recording
from .servers import LONG_MS, SETTINGS, Server

# The other themes need a guest, are about the controller, or are about what a move ends: sessions, the locks of
# queues, and a change of protocols.
THEMES = ["log", "producers", "offsets", "classic", "consumer", "streams", "kinds", "pipelines", "crashes"]
ABOUT_NODES = re.compile(
    r"\.(Brokers|ControllerId|CurrentLeader|LeaderId|LeaderEpoch|ReplicaNodes|IsrNodes|NodeEndpoints)\b"
    r"|^CreateTopics.*\.Configs"
)

# Topics begin with one replica, as in the recording. They get the others when they first move.
CLUSTER_SETTINGS = {"default.replication.factor": 1, "min.insync.replicas": 1, "auto.leader.rebalance.enable": "false"}
POLL_SECONDS = 0.01


class MovingCluster(Server):
    is_shared = False

    def __init__(self, lab: Lab) -> None:
        flags = [f"--set={key}={value}" for key, value in {**SETTINGS, **CLUSTER_SETTINGS}.items()]
        serve = [programs.simulator(), "serve", "--for-tests", "--model", *flags]
        process = Process(lab, "sim", serve, stdin=subprocess.PIPE)
        process.until_printed("}\n")
        addresses = next(json.loads(line) for line in process.output().splitlines() if line.startswith("{"))

        self.api = addresses["api"]
        self.ports = [int(address.rpartition(":")[2]) for address in addresses["bootstrap"].split(",")]
        # The replicas of every partition. The first one leads.
        self.replicas = [1, 2, 3]
        self.moves = 0

        _until("the coordinators have their topics", self._finds_coordinators)
        self.gather()

    def connect(self, as_guest: bool = False) -> Link:
        assert not as_guest, "the simulated nodes have no listener for the guest"
        return Link(self.ports[self.replicas[0] - 1])

    def crash(self) -> None:
        control = [programs.simulator(), "ctl", "--api", self.api]
        run([*control, "fault", "kill", str(self.replicas[0]), "down=100ms"])
        run([*control, "heal"])
        self.gather()

    def gather(self) -> None:
        with closing(self.connect()) as link:
            _until("one node leads all partitions", lambda: self._elect(link))
            _until("that node serves them", lambda: not any(_errors_of_logs(link)))
        _until("that node coordinates", self._coordinates)

    def move_on(self, group: str) -> bool:
        describe = request("DescribeGroups", Groups=[group])
        with closing(self.connect()) as former:
            # The rebalance of a classic group is not stored.
            if former.exchange(describe)["Groups"][0]["GroupState"].endswith("Rebalance"):
                return False

            self.replicas.append(self.replicas.pop(0))
            self.gather()
            _until("the former leader refuses", lambda: all(_errors_of_logs(former)))
            _until("the former coordinator refuses", lambda: Error.NOT_COORDINATOR in errors(former.exchange(describe)))
        self.moves += 1
        return True

    def _elect(self, link: Link) -> bool:
        """Whether all partitions are in place. If not, it asks for that."""
        misplaced = [
            (topic["Name"], partition["PartitionIndex"])
            for topic in _topics(link)
            for partition in topic["Partitions"]
            if partition["LeaderId"] != self.replicas[0] or set(partition["IsrNodes"]) != set(self.replicas)
        ]
        if not misplaced:
            return True

        wishes: dict[str, list[Message]] = {}
        for name, index in misplaced:
            wishes.setdefault(name, []).append({"PartitionIndex": index, "Replicas": self.replicas})
        topics = [{"Name": name, "Partitions": partitions} for name, partitions in wishes.items()]
        link.exchange(request("AlterPartitionReassignments", Topics=topics))
        link.exchange(request("ElectLeaders", TopicPartitions=None))
        return False


def suitable(recording: Recording) -> Recording:
    """The histories and facts that hold for any number of nodes, and in any leader epoch."""
    kept = {}
    for line, recorded in recording.items():
        history = parse(line)
        if history.theme not in THEMES:
            continue

        facts = []
        for step, of_step in zip(history.steps, recorded, strict=True):
            if _needs_one_node(step):
                break
            facts.append(_lasting(step, of_step))
        kept[str(history.first(len(facts)))] = facts
    return kept


def _needs_one_node(step: Step) -> bool:
    """Whether it places replicas, or leaves something that a coordinator has only in memory."""
    if step.chosen.get("news") in ("offsets", "shutdown") or step.chosen.get("note") == "n" * 9:
        return True
    # The subscription of a replaced static member counts until the group is loaded.
    if step.name == "join" and step.chosen.get("member") in ("s", "s2") and "wants" in step.chosen:
        return True
    return bool(step.chosen.keys() & {"copies", "placed", "hesitates", "shutdown"})


def _lasting(step: Step, facts: Facts) -> Facts:
    is_read_in_epoch = step.name in ("fetch", "list_offsets") and step.chosen.keys() & {"leader", "last"}
    if is_read_in_epoch or step.name == "epoch_end":
        facts = {path: value for path, value in facts.items() if path.startswith(("state", "Failure"))}
    return {path: value for path, value in facts.items() if not ABOUT_NODES.search(path)}


def _topics(link: Link) -> list[Message]:
    return list(link.exchange(request("Metadata", Topics=None))["Topics"])


def _errors_of_logs(link: Link) -> list[int]:
    """One code for each partition of the cluster."""
    topics = _topics(link)
    for topic in topics:
        for partition in topic["Partitions"]:
            partition["Timestamp"] = -1

    reply = link.exchange(request("ListOffsets", ReplicaId=-1, Topics=topics, TimeoutMs=LONG_MS))
    return [partition["ErrorCode"] for topic in reply["Topics"] for partition in topic["Partitions"]]


def _until(what: str, holds: Callable[[], bool]) -> None:
    until(what, holds, pause=POLL_SECONDS)
