"""Volumes are lost."""

import re

from harness.waiting import until

from .load import under_load
from .release import Release, refused


def recover(release: Release, lost: list[int]) -> None:
    release.upgrade(recovery={"enabled": True, "lost": lost})
    [plan] = re.findall(r"recovery\.plan=(\w+)", release.kubectl("logs", "job/milena-plan"))

    with refused("do not give plan"):
        release.upgrade(recovery={"plan": "typo"})
    release.upgrade(recovery={"plan": plan})

    release.upgrade(recovery={"enabled": False, "lost": [], "plan": ""})
    assert "survey" not in release.kubectl("get", "secrets")


def test_pod_0_loses_its_volume(release: Release) -> None:
    # Even with the permission to found a quorum, it must join the one that exists.
    release.install(newCluster=True)
    with under_load(release):
        release.lose_volumes(0)
        release.until_ready(0)

    records = sorted(release.read("load"))
    release.lose_pods(0, 1, 2)
    release.until_ready(0, 1, 2)
    assert sorted(release.read("load")) == records


def test_no_rollback_founds_a_cluster(release: Release) -> None:
    release.install(nodes=1)
    release.upgrade()
    release.helm("rollback", "1")

    release.lose_volumes(0)
    until("pod 0 waits", lambda: "no other controller knows a quorum" in release.pod(0).log())
    assert release.pod(0).passes("livenessProbe") and not release.pod(0).passes("readinessProbe")

    release.upgrade(newCluster=True)
    release.write("orders", "new")


def test_lost_majority_is_recovered(release: Release) -> None:
    release.install()
    release.write("orders", "kept")
    release.lose_volumes(0, 2)

    recover(release, lost=[0, 2])
    assert release.voters() == [0, 1, 2]
    release.write("orders", "new")
    assert release.read("orders") == ["kept", "new"]


def test_all_controllers_are_recovered(release: Release) -> None:
    release.install(nodes=1, separateControllers={"enabled": True})
    release.write("orders", "kept")
    release.lose_volumes("controller-0", "controller-1", "controller-2")

    recover(release, lost=[])
    assert release.voters() == [1000, 1001, 1002]
    assert release.read("orders") == ["kept"]
