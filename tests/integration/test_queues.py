"""Share groups in a cluster of three processes."""

import re
import signal

import pytest
from harness.cluster import Cluster
from harness.lab import Lab
from harness.waiting import until


@pytest.mark.parametrize("passed_by", ["work", "reset"])
def test_workers_get_the_jobs_that_follow_an_unclean_election(lab: Lab, passed_by: str) -> None:
    cluster = Cluster(lab, nodes=3, settings={"share.coordinator.state.topic.num.partitions": 1})

    def send(name: str, count: int) -> list[str]:
        jobs = [f"{name}-{number}" for number in range(count)]
        cluster.milena("produce", "jobs", stdin="\n".join(jobs))
        return jobs

    def work(count: int) -> list[str]:
        return cluster.milena("consume", "jobs", "--group", "workers", "--share", "--count", str(count)).split()

    def until_described(pattern: str) -> None:
        until(f"the topic shows {pattern}", lambda: re.search(pattern, cluster.milena("topic", "describe", "jobs")))

    cluster.milena("topic", "create", "jobs", "--set", "min.insync.replicas=1")
    cluster.milena("topic", "reassign", "jobs", "--to", "2,3")
    until_described(" 2,3 +(2,3|3,2) ")
    cluster.milena("group", "alter", "workers", "--set", "share.auto.offset.reset=earliest")
    assert send("kept", 10) == work(10)

    cluster.nodes[3].kill(signal.SIGTERM)
    lost = send("lost", 20)
    if passed_by == "work":
        assert work(20) == lost
    else:
        cluster.milena("group", "reset", "workers", "--topic", "jobs", "--to", "latest", "--execute")

    cluster.nodes[2].kill(signal.SIGTERM)
    cluster.nodes[3].start()
    cluster.nodes[3].until_printed("milena: listening on")
    cluster.milena("topic", "alter", "jobs", "--set", "unclean.leader.election.enable=true")
    until_described("jobs +0 +3 ")

    # The log grows past the group's position before a worker returns.
    new = send("new", 25)
    assert work(1) == new[:1]
    assert sorted(work(24)) == sorted(new[1:])

    doctor = cluster.start("doctor", "doctor")
    doctor.process.wait()
    assert "lost its records at offsets 10 to 29" in doctor.output()
