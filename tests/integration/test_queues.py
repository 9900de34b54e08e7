"""Share groups in a cluster of several processes."""

import re
import signal

import pytest
from harness.cluster import Cluster
from harness.lab import Lab
from harness.waiting import until


class Queue(Cluster):
    """The topic `jobs` on the nodes 2 and 3. The group `workers` has finished its first ten jobs."""

    def __init__(self, lab: Lab, nodes: int) -> None:
        super().__init__(lab, nodes=nodes, settings={"share.coordinator.state.topic.num.partitions": 1})
        self.milena("topic", "create", "jobs", "--set", "min.insync.replicas=1")
        self.milena("topic", "reassign", "jobs", "--to", "2,3")
        self.until_described(" 2,3 +(2,3|3,2) ")
        self.milena("group", "alter", "workers", "--set", "share.auto.offset.reset=earliest")
        assert self.send("kept", 10) == self.work(10)

    def send(self, name: str, count: int) -> list[str]:
        jobs = [f"{name}-{number}" for number in range(count)]
        self.milena("produce", "jobs", stdin="\n".join(jobs))
        return jobs

    def work(self, count: int) -> list[str]:
        return self.milena("consume", "jobs", "--group", "workers", "--share", "--count", str(count)).split()

    def until_described(self, pattern: str) -> None:
        until(f"the topic shows {pattern}", lambda: re.search(pattern, self.milena("topic", "describe", "jobs")))

    def replace_leader(self, old: int, new: int) -> None:
        """Stops `old` before it starts `new`, which then leads with the records that it has."""
        self.nodes[old].kill(signal.SIGTERM)
        self.nodes[new].start()
        self.nodes[new].until_printed("milena: listening on")
        self.milena("topic", "alter", "jobs", "--set", "unclean.leader.election.enable=true")
        self.until_described(f"jobs +0 +{new} ")


@pytest.mark.parametrize("passed_by", ["work", "reset"])
def test_workers_get_the_jobs_that_follow_an_unclean_election(lab: Lab, passed_by: str) -> None:
    cluster = Queue(lab, nodes=3)
    cluster.nodes[3].kill(signal.SIGTERM)
    lost = cluster.send("lost", 20)
    if passed_by == "work":
        assert cluster.work(20) == lost
    else:
        cluster.milena("group", "reset", "workers", "--topic", "jobs", "--to", "latest", "--execute")

    cluster.replace_leader(2, 3)

    # The log grows past the group's position before a worker returns.
    new = cluster.send("new", 25)
    assert cluster.work(1) == new[:1]
    assert sorted(cluster.work(24)) == sorted(new[1:])

    doctor = cluster.start("doctor", "doctor")
    doctor.process.wait()
    assert "lost its records at offsets 10 to 29" in doctor.output()


def test_workers_get_the_jobs_that_return_after_many_epochs(lab: Lab) -> None:
    # Five nodes keep their quorum while both replicas are stopped.
    cluster = Queue(lab, nodes=5)
    cluster.nodes[3].kill(signal.SIGTERM)
    dropped = cluster.send("dropped", 20)
    cluster.replace_leader(2, 3)

    between = []
    for restart in range(34):
        between += cluster.send(f"restart{restart}", 1)
        cluster.replace_leader(3, 3)
    assert sorted(cluster.work(len(between))) == sorted(between)

    cluster.replace_leader(3, 2)
    assert cluster.work(1) == dropped[:1]
    assert sorted(cluster.work(19)) == sorted(dropped[1:])
