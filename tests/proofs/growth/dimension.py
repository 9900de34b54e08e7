"""What each row of the suite defines."""

from abc import ABC, abstractmethod

from harness.cluster import Cluster
from harness.lab import Lab, Process, Settings
from harness.waiting import PATIENCE_SECONDS

from .messages import (
    commit,
    create_topics,
    end_offset,
    find_coordinator,
    init_producer,
    produce,
)
from .wire import Link

COMMON_SETTINGS = {
    "offsets.topic.num.partitions": 5,
    "transaction.state.log.num.partitions": 5,
    "share.coordinator.state.topic.num.partitions": 5,
    "log.segment.delete.delay.ms": 0,
}


def connect(cluster: Cluster) -> Link:
    link = Link(int(cluster.bootstrap.rpartition(":")[2]), "growth", seconds=PATIENCE_SECONDS)
    cluster.lab.callback(link.close)
    return link


class Dimension(ABC):
    """A thing that piles up in a long life, on a node that starts with the topics `t` and `other`."""

    # N: the smaller of the two sizes.
    small: int

    def __init__(self, lab: Lab, size: int) -> None:
        self.lab = lab
        self.size = size
        self.cluster = Cluster(lab, settings={**COMMON_SETTINGS, **self.settings()})
        self.link = connect(self.cluster)
        # The process whose costs count.
        self.measured: Process = self.cluster.nodes[1]

        for request in create_topics(["t"]), create_topics(["other"]), find_coordinator(False), find_coordinator(True):
            self.link.insist(request)
        self._until_coordinators_serve()

    def settings(self) -> Settings:
        """Those that the node needs for this row."""
        return {}

    def prepare(self) -> None:
        """Work that is not measured."""

    @abstractmethod
    def build(self) -> None:
        """Piles up `size` of the thing."""

    def step(self, number: int) -> None:
        """One more small piece of work."""
        self.link.exchange(produce("t"))

    def restart(self) -> None:
        self.measured.kill()
        self.measured.start()
        self.cluster.nodes[1].until_printed("milena: listening on")
        self.link = connect(self.cluster)
        self._until_coordinators_serve()

    def until_served(self) -> None:
        """Waits until what was built is served again after a restart."""
        self.link.insist(end_offset("t"))

    def remove(self) -> bool:
        """Removes what was built, after the restart. False if a client cannot."""
        return False

    def _until_coordinators_serve(self) -> None:
        # These keys fall into the five partitions of each internal topic.
        for letter in "abcde":
            self.link.insist(commit(letter, "other"))
            self.link.insist(init_producer(letter))
