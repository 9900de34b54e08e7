"""A wrong value harms at most one pod, and the next upgrade or a rollback mends it."""

import signal

from harness.waiting import until

from .load import under_load
from .release import CONFIG_MAP_COMMIT, Release, refused

# Only a node finds out that its pod lacks this label.
MISSING_LABEL = "typo"


def test_wrong_installs_are_mended(release: Release) -> None:
    with refused("pre-install"):
        release.install("--timeout=10s", image={"tag": "typo"})

    # No claim gets a volume. Without hooks, Helm does not wait for that.
    release.upgrade("--no-hooks", image={"tag": ""}, storage={"className": "typo"})
    with refused("num.partitions"):
        release.upgrade(storage={"className": ""}, settings={"num.partitions": "x"})

    release.upgrade("--wait", storage={"className": ""}, settings={"num.partitions": 2})
    assert release.voters() == [0, 1, 2]
    release.helm("test")


def test_corrected_image_rolls_out(release: Release) -> None:
    release.install_chart_of(CONFIG_MAP_COMMIT, image={"tag": "typo"})
    release.pods()

    release.upgrade("--wait", image={"tag": ""})
    assert release.voters() == [0, 1, 2]


def test_refused_values_harm_no_pod(release: Release) -> None:
    release.install(storage={"className": "rigid"})
    pods = release.pods()

    with refused("num.partitions"):
        release.upgrade(settings={"num.partitions": "x"})
    with refused("/etc/tls"):
        release.upgrade(tls={"secretName": "typo"})
    with refused("storage.size must stay at 10Gi"):
        release.upgrade(storage={"size": "20Gi"})
    with refused("the controllers cannot move"):
        release.upgrade(separateControllers={"enabled": True})
    with refused("the data cannot move"):
        release.upgrade(settings={"log.dirs": "/var/lib/kafka/other"})
    with refused("clusterId must stay"):
        release.upgrade(clusterId="c2hvcC1vZi10aGUtZG9jcw")
    with refused("most controllers are ready"):
        release.upgrade(recovery={"enabled": True})
    with refused("pre-upgrade"):
        release.upgrade("--timeout=10s", image={"tag": "typo"})

    release.crash(1)
    release.until_ready(1)
    assert "WARNING: this chart has no value colour" in release.upgrade(colour="green")
    assert release.pods() == pods


def test_wrong_value_harms_one_pod(release: Release) -> None:
    release.install()
    first = release.pod(0)

    with under_load(release), refused("milena-2 does not start"):
        release.upgrade(rackLabel=MISSING_LABEL)

    release.crash(1)
    release.until_ready(1)
    release.lose_pods(1)
    release.until_ready(1)
    release.write("load", "with two nodes")

    release.helm("rollback", "1", "--wait")
    release.until_ready(0, 1, 2)

    # No machine has room for this pod, so the Job is still waiting when the next upgrade comes.
    with refused("post-upgrade"):
        release.upgrade("--timeout=30s", resources={"requests": {"memory": "1Pi"}})
    until("the Job says why", lambda: "Insufficient memory" in release.kubectl("logs", "job/milena-rollout"))
    assert release.pod(0) is first

    release.upgrade("--wait", resources={"requests": {"memory": "1Gi"}})
    assert release.get("statefulset/milena")["status"]["updatedReplicas"] == 3


def test_wrong_value_while_pod_0_is_down(release: Release) -> None:
    release.install()
    first, *others = release.pods()

    first.sandbox.signal(signal.SIGSTOP)
    until("pod 0 is not ready", lambda: not first.is_ready)
    with refused("milena-0 does not start"):
        release.upgrade(rackLabel=MISSING_LABEL)
    assert others[0].sandbox.execute(["milena", "produce", "orders"], 60, "two nodes\n").returncode == 0

    release.helm("rollback", "1", "--wait")
    assert release.read("orders") == ["two", "nodes"]
    assert release.pods()[1:] == others


def test_failed_shrink_is_undone(release: Release) -> None:
    def is_cordoned(broker: int) -> bool:
        return "cordoned.log.dirs" in release.milena("cluster", "settings", f"--broker={broker}")

    release.install(nodes=4, controllers=4)
    with refused("storage.className cannot change"):
        release.upgrade(nodes=3, controllers=3, storage={"className": "rigid"})
    assert not is_cordoned(3)

    # Only Kubernetes refuses this, after the drain.
    with refused("must be less than or equal to memory limit"):
        release.upgrade(nodes=3, controllers=3, resources={"limits": {"memory": "1Mi"}})
    assert is_cordoned(3)
    assert release.voters() == [0, 1, 2]

    release.milena("cluster", "alter", "--broker=1", "--set=cordoned.log.dirs=*")
    release.helm("rollback", "1")
    assert not is_cordoned(3)
    assert is_cordoned(1)
    assert release.voters() == [0, 1, 2, 3]


def test_reinstall_over_kept_volumes(release: Release) -> None:
    release.install(catchUpSeconds=0)
    release.write("orders", "kept")
    release.helm("uninstall")
    until("the release is gone", lambda: "milena" not in release.kubectl("get", "configmaps,statefulsets"))

    with refused("has partitions or a vote"):
        release.install(nodes=1)
    release.upgrade(nodes=3)
    assert "this pod waits for its cluster" in release.pod(0).log()
    assert release.read("orders") == ["kept"]
